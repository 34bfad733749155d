// Shared by all kinds of requests: the packet that a waiting call holds, the response, and work
// that runs in a later turn.
#include <assert.h>

#include "bookie/server/core/core_internal.h"

enum { PARKED_CHARGE_MIN = 512 };

// RECEIVED PACKETS THAT WAITING CALLS HOLD

static size_t parked_bytes_of(const struct bookie_call *call) {
    size_t size = call->frame.size + call->payload.size;
    if (size > BOOKIE_LARGE_BYTES) return 0;  // limited by the server, for each connection
    return size > PARKED_CHARGE_MIN ? size : PARKED_CHARGE_MIN;
}

void bookie_call_hold_frame(struct bookie_call *call) {
    if (call->holds_frame) return;
    call->frame = rt_slice_hold(call->frame);
    call->payload = rt_slice_hold(call->payload);
    call->holds_frame = true;
    call->core->stats.parked_bytes += parked_bytes_of(call);
    call->core->stats.parked++;
}

bool bookie_call_try_hold_frame(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    if (!call->holds_frame &&
        core->stats.parked_bytes + parked_bytes_of(call) > core->options.parked_bytes_max)
        return false;
    bookie_call_hold_frame(call);
    return true;
}

void bookie_call_release_frame(struct bookie_call *call) {
    if (!call->holds_frame) return;
    call->core->stats.parked_bytes -= parked_bytes_of(call);
    call->core->stats.parked--;
    call->holds_frame = false;
    rt_slice_drop(&call->frame);
    rt_slice_drop(&call->payload);
}

// ANSWERS

static void answer_stats_record(struct bookie_call *call, enum proto_bk_code code) {
    struct bookie_core *core = call->core;
    struct bookie_core_kind_stats *kind = &core->stats.kinds[call->request.kind];
    uint64_t now = rt_loop_now(core->loop);
    uint64_t ns = now > call->since_ns ? now - call->since_ns : 0;
    struct rt_histogram *latencies = core->latencies[call->request.kind];
    if (latencies) rt_histogram_record(&latencies[code == PROTO_BK_OK], ns);
    kind->calls++;
    kind->failures += code != PROTO_BK_OK;
    core->stats.rejected += code == PROTO_BK_TOO_MANY_REQUESTS;
}

static void entry_bodies_drop(struct bookie_call *call) {
    for (unsigned i = 0; i < call->body_count; i++) rt_slice_drop(&call->bodies[i]);
    call->bodies = NULL;
    call->body_count = 0;
    rt_slice_drop(&call->body_one);
}

void bookie_call_fini(struct bookie_call *call) {
    assert(call->state == CALL_IDLE);
    entry_bodies_drop(call);
    rt_free(call->body_array);
    call->body_array = NULL;
    call->body_capacity = 0;
    rt_buf_fini(&call->scratch);
}

void bookie_call_finish(struct bookie_call *call, enum proto_bk_code code) {
    struct bookie_core *core = call->core;
    assert(call->state != CALL_IDLE);
    answer_stats_record(call, code);
    if (call->is_counted) core->stats.adds_in_progress--;
    call->is_counted = false;
    if (code != PROTO_BK_OK) entry_bodies_drop(call);
    bookie_call_release_frame(call);
    if (call->ledger) bookie_ledger_release(core->options.store, call->ledger);
    call->ledger = NULL;
    call->response.code = code;
    call->state = CALL_IDLE;
    if (core->options.adds_in_progress_max &&
        !(rt_list_is_empty(&core->parked) && rt_list_is_empty(&core->parked_large)))
        bookie_core_run_later(core);
    if (!call->is_starting) call->done(call);
    core->under_way--;  // after `done`, which may close the core
    bookie_core_maybe_closed(core);
}

// WORK FOR THE DEFERRED TASK (core.c)

void bookie_core_run_later(struct bookie_core *core) {
    core->is_retry_due = true;
    if (core->task_queued) return;
    core->task_queued = true;
    rt_defer(core->loop, &core->task);
}

// Updates whether the bookie is congested. A read-only bookie ignores calls that wait for a
// journal; otherwise a journal on a full disk would block reads too. Such a bookie refuses adds, so
// few calls wait.
void bookie_core_update_congestion(struct bookie_core *core) {
    bool is_congested = !rt_list_is_empty(&core->parked);
    for (unsigned i = 0; i < core->options.journal_count && !core->read_only; i++)
        is_congested |= !rt_list_is_empty(&core->journals[i].appends);
    if (is_congested == core->is_congested) return;
    core->is_congested = is_congested;
    struct bookie_core_events *events = core->options.events;
    if (events && is_congested) events->congested(events);
    if (events && !is_congested) events->relieved(events);
}

void bookie_core_on_failed(struct bookie_core *core) {
    core->has_failed = true;
    bookie_core_run_later(core);
}

// CLOSING

void bookie_core_maybe_closed(struct bookie_core *core) {
    if (!core->closed || core->under_way || core->task_queued) return;
    assert(!core->loads && rt_list_is_empty(&core->parked) && rt_list_is_empty(&core->reads));
    assert(rt_list_is_empty(&core->parked_large));
    bookie_recently_deleted_fini(&core->deleted_fenced);
    bookie_recently_deleted_fini(&core->deleted);
    rt_defer(core->loop, core->closed);
    rt_free(core->journals);
    rt_free(core);
}
