// Fences (docs/protocols/bookkeeper.md, 1.7, 5.8).
//
// A fencing read first sets the fenced flag in memory, so that no later add is accepted. Then it
// writes the fence record, which contains the key, and waits until the record is durable. Only then
// does it read the entry and answer. A fencing read that finds the flag set waits for the record if
// it is still being written, by another fencing read or for an add (add.c). A flag that was loaded
// from the index or replayed from the journal is already durable.
//
// Garbage collection clears the flag, so a second record may begin before the first is durable.
// Waiting reads go on when the last one is.
#include <assert.h>

#include "bookie/server/core/core_internal.h"

void bookie_fence_begin(struct bookie_core *core, struct bookie_ledger *ledger) {
    ledger->fenced = true;
    bookie_ledger_changed(core->options.store, ledger);
    bookie_ledger_state_ensure(ledger)->fence_writes++;
}

static void fence_set(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    struct bookie_ledger *ledger = call->ledger;
    uint64_t now = rt_loop_now(core->loop);
    // Garbage collection may be deleting the ledger record, together with this flag.
    if (bookie_recently_deleted_has(&core->deleted, ledger->id, now))
        bookie_recently_deleted_add(&core->deleted_fenced, ledger->id, now);
    ledger->exists = true;
    bookie_fence_begin(core, ledger);
    core->stats.fences++;
    bookie_polls_wake(core, ledger, true);
    bookie_append_start(call);
}

void bookie_fence_run(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    struct bookie_ledger *ledger = call->ledger;
    struct core_ledger *state = ledger->user;
    if (core->has_failed) {
        bookie_call_finish(call, PROTO_BK_IO);
        return;
    }
    if (!bookie_key_is_accepted(ledger, call->request.key)) {
        bookie_call_finish(call, PROTO_BK_UNAUTHORIZED);
        return;
    }
    bookie_key_adopt(core, ledger, call->request.key, !ledger->exists);
    if (!ledger->fenced) {
        fence_set(call);
    } else if (state && state->fence_writes) {
        call->state = CALL_FENCING;
        rt_list_push_back(&state->fences, &call->link);
    } else {
        bookie_read_go(call);
    }
}

static void read_continue(struct bookie_call *call, bool is_durable) {
    call->state = CALL_RUNNING;
    if (is_durable)
        bookie_read_go(call);
    else
        bookie_call_finish(call, PROTO_BK_IO);
}

void bookie_fence_end(struct bookie_ledger *ledger, struct bookie_call *call, bool is_durable) {
    struct core_ledger *state = ledger->user;
    struct rt_list waiting;
    assert(state && state->fence_writes);
    rt_list_init(&waiting);
    if (!--state->fence_writes) rt_list_splice(&waiting, &state->fences);
    bookie_ledger_free_idle_state(ledger);
    if (call) read_continue(call, is_durable);
    while (!rt_list_is_empty(&waiting)) {
        struct rt_list *node = rt_list_pop_front(&waiting);
        read_continue(rt_container_of(node, struct bookie_call, link), is_durable);
    }
}
