// What the core knows of a ledger: its master key, its LAC (last add confirmed), and the calls that
// wait for it.
#include <assert.h>
#include <string.h>

#include "bookie/server/core/core_internal.h"

// MASTER KEYS

static bool is_key_unset(struct rt_bytes key) {
    for (size_t i = 0; i < key.size; i++) {
        if (key.data[i]) return false;
    }
    return true;
}

static struct rt_bytes key_of(const struct bookie_ledger *ledger) {
    return RT_BYTES(ledger->key, ledger->key_size);
}

bool bookie_key_is_accepted(const struct bookie_ledger *ledger, struct rt_bytes key) {
    if (key.size > BOOKIE_KEY_MAX) return false;
    if (rt_bytes_equal(key_of(ledger), key)) return true;
    return is_key_unset(key_of(ledger));
}

bool bookie_key_is_new(const struct bookie_ledger *ledger, struct rt_bytes key) {
    return !is_key_unset(key) && !rt_bytes_equal(key_of(ledger), key);
}

bool bookie_key_adopt(struct bookie_core *core, struct bookie_ledger *ledger, struct rt_bytes key,
                      bool is_new) {
    assert(bookie_key_is_accepted(ledger, key));
    if (!is_new && !bookie_key_is_new(ledger, key)) return false;
    if (key.size) memcpy(ledger->key, key.data, key.size);
    ledger->key_size = (uint8_t)key.size;
    bookie_ledger_changed(core->options.store, ledger);
    return true;
}

// LACS

int64_t bookie_explicit_lac_of(struct rt_bytes body) {
    struct rt_reader r = rt_reader_over(body);
    (void)rt_read_be64(&r);  // the ledger
    int64_t lac = (int64_t)rt_read_be64(&r);
    return rt_reader_failed(&r) ? -1 : lac;
}

int64_t bookie_lac_known(const struct bookie_ledger *ledger) {
    int64_t explicit_lac = bookie_explicit_lac_of(rt_buf_bytes(&ledger->explicit_lac));
    return explicit_lac > ledger->lac ? explicit_lac : ledger->lac;
}

// An explicit LAC that arrives late never replaces a higher one.
bool bookie_lac_set(struct bookie_core *core, struct bookie_ledger *ledger, struct rt_bytes body) {
    struct rt_bytes known = rt_buf_bytes(&ledger->explicit_lac);
    if (known.size && bookie_explicit_lac_of(body) < bookie_explicit_lac_of(known)) return false;
    rt_buf_clear(&ledger->explicit_lac);
    rt_buf_append(&ledger->explicit_lac, body);
    ledger->exists = true;
    bookie_ledger_changed(core->options.store, ledger);
    return true;
}

// CALLS THAT WAIT FOR A LEDGER

struct core_ledger *bookie_ledger_state_ensure(struct bookie_ledger *ledger) {
    if (ledger->user) return ledger->user;
    struct core_ledger *state = RT_NEW(struct core_ledger);
    rt_list_init(&state->fences);
    rt_list_init(&state->polls);
    ledger->user = state;
    return state;
}

void bookie_ledger_free_idle_state(struct bookie_ledger *ledger) {
    struct core_ledger *state = ledger->user;
    if (!state || state->fence_writes || !rt_list_is_empty(&state->fences) ||
        !rt_list_is_empty(&state->polls))
        return;
    rt_free(state);
    ledger->user = NULL;
}

void bookie_call_wake(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    if (call->state == CALL_POLLING) {
        core->stats.long_polls--;
        rt_timer_cancel(&call->timer);
        rt_list_remove(&call->poll_link);
        rt_list_remove(&call->link);
        bookie_ledger_free_idle_state(call->ledger);
    }
    rt_list_remove(&call->link);
    call->state = CALL_WOKEN;
    rt_list_push_back(&core->woken, &call->link);
    bookie_core_run_later(core);
}

void bookie_polls_wake(struct bookie_core *core, struct bookie_ledger *ledger, bool all) {
    struct core_ledger *state = ledger->user;
    if (!state || rt_list_is_empty(&state->polls)) return;
    int64_t lac = bookie_lac_known(ledger);
    int64_t now_ms = (int64_t)(rt_machine_wall_ns(core->machine) / RT_NS_PER_MS);
    struct rt_list polls;
    rt_list_init(&polls);
    rt_list_splice(&polls, &state->polls);
    // bookie_call_wake() may free `state`, so it is looked up again for each call.
    while (!rt_list_is_empty(&polls)) {
        struct bookie_call *call =
            rt_container_of(rt_list_pop_front(&polls), struct bookie_call, link);
        bool is_news = lac > call->request.previous_lac;
        if (is_news) {
            call->response.update_time_ms = now_ms;
            call->response.has_update_time = true;
        }
        if (is_news || all)
            bookie_call_wake(call);
        else
            rt_list_push_back(&bookie_ledger_state_ensure(ledger)->polls, &call->link);
    }
}
