// Long polls and piggyback reads (docs/protocols/bookkeeper.md, 1.8): v3 reads that contain the LAC
// known to the client.
//
// A read with a timeout waits until the LAC is higher than that, the ledger is fenced, an explicit
// LAC is written, or the timeout has passed. Then it is answered like any other read. With
// PIGGYBACK the answer contains the LAC and the entry after the client's LAC.
#include "bookie/server/core/core_internal.h"

enum { TIMEOUT_MAX_S = 24 * 60 * 60 };

static void piggybacked(struct bookie_call *call, rt_err err) {
    enum proto_bk_code code = bookie_entry_code(call, err);
    if (code == PROTO_BK_NO_ENTRY)
        bookie_call_finish(call, PROTO_BK_OK);  // other bookies store the entry
    else
        bookie_entry_answer(call, err);
}

void bookie_poll_answer(struct bookie_call *call) {
    struct proto_bk_response *response = &call->response;
    const struct bookie_ledger *ledger = call->ledger;
    bool wants_entry = call->request.flags & (unsigned)PROTO_BK_PIGGYBACK;
    int64_t previous = call->request.previous_lac;
    if (!ledger->exists || ledger->limbo || !wants_entry) {
        bookie_read_go(call);
        return;
    }
    response->max_lac = bookie_lac_known(ledger);
    response->has_max_lac = true;
    if (response->max_lac <= previous) {
        bookie_call_finish(call, PROTO_BK_OK);
        return;
    }
    response->entry = previous + 1;
    bookie_entry_read(call, previous + 1, piggybacked);
}

// WAITING

static void timed_out(struct rt_timer *timer) {
    bookie_call_wake(rt_container_of(timer, struct bookie_call, timer));
}

static uint64_t timeout_ns(const struct bookie_call *call) {
    const struct proto_bk_request *request = &call->request;
    if (!(request->flags & (unsigned)PROTO_BK_HAS_TIMEOUT) || request->timeout_ms <= 0) return 0;
    if (request->timeout_ms > TIMEOUT_MAX_S * INT64_C(1000)) return TIMEOUT_MAX_S * RT_NS_PER_S;
    return (uint64_t)request->timeout_ms * RT_NS_PER_MS;
}

static void poll_wait(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    struct core_ledger *state = bookie_ledger_state_ensure(call->ledger);
    call->state = CALL_POLLING;
    rt_list_push_back(&state->polls, &call->link);
    rt_list_push_back(&core->polls, &call->poll_link);
    core->stats.long_polls++;
    bookie_call_release_frame(call);
    rt_timer_init(&call->timer, core->loop, timed_out, "bookie.poll");
    rt_timer_after(&call->timer, timeout_ns(call));
}

static void poll_decide(struct bookie_call *call) {
    const struct bookie_ledger *ledger = call->ledger;
    bool is_news =
        bookie_lac_known(ledger) > call->request.previous_lac || ledger->fenced || !ledger->exists;
    bool may_wait = timeout_ns(call) && !call->core->closed && !call->is_abandoned;
    if (is_news || !may_wait)
        bookie_poll_answer(call);
    else
        poll_wait(call);
}

// After a restart the LAC is unknown until an entry is added, so it is taken from the last stored
// entry.
static void last_entry_read(struct bookie_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) {
        bookie_call_finish(call, bookie_entry_code(call, err));
        return;
    }
    int64_t lac = err ? -1 : bookie_entry_lac(call->body_one);
    rt_slice_drop(&call->body_one);
    if (lac > call->ledger->lac) call->ledger->lac = lac;
    poll_decide(call);
}

void bookie_poll_run(struct bookie_call *call) {
    const struct bookie_ledger *ledger = call->ledger;
    if (!ledger->exists)
        bookie_call_finish(call, PROTO_BK_NO_LEDGER);
    else if (ledger->limbo)
        bookie_call_finish(call, PROTO_BK_UNKNOWN_LEDGER_STATE);
    else if (bookie_lac_known(ledger) > call->request.previous_lac || ledger->lac >= 0)
        poll_decide(call);
    else
        bookie_entry_read(call, -1, last_entry_read);
}
