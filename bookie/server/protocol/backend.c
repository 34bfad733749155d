#include "bookie/server/protocol/backend.h"

#include <assert.h>

enum {
    RECEIPT_BYTES = 1 << 20,
    ADD_BYTES_MIN = 512  // what the core charges for a small add that waits
};

static bool is_backend_on_same_loop(const struct bookie_link *link) {
    return link->loop == link->backend->loop;
}

// RECEIPTS

struct receipt {
    struct rt_task task;
    struct rt_list held;  // in backend->receipts
    struct bookie_link *link;
};

static void on_flow_receipt_returned(struct rt_task *task) {
    struct receipt *receipt = rt_container_of(task, struct receipt, task);
    struct bookie_link *link = receipt->link;
    rt_free(receipt);
    assert(link->receipts > 0);
    link->receipts--;
    link->receipt_returned(link);
}

static void flow_receipt_return(struct receipt *receipt) {
    rt_task_init(&receipt->task, on_flow_receipt_returned, "bookie.receipt");
    rt_post(receipt->link->loop, &receipt->task);
}

static void on_flow_receipt_at_backend(struct rt_task *task) {
    struct receipt *receipt = rt_container_of(task, struct receipt, task);
    struct bookie_backend *backend = receipt->link->backend;
    if (backend->is_congested)
        rt_list_push_back(&backend->receipts, &receipt->held);
    else
        flow_receipt_return(receipt);
}

static void flow_receipt_send(struct bookie_link *link) {
    struct receipt *receipt = RT_NEW(struct receipt);
    receipt->link = link;
    link->receipts++;
    rt_task_init(&receipt->task, on_flow_receipt_at_backend, "bookie.receipt");
    rt_post(link->backend->loop, &receipt->task);
}

bool bookie_link_is_blocked(const struct bookie_link *link) {
    return link->receipts >=
           (is_backend_on_same_loop(link) ? 1 : BOOKIE_LINK_BYTES_MAX / RECEIPT_BYTES);
}

void bookie_backend_init(struct bookie_backend *backend, struct rt_loop *loop,
                         struct bookie_core *core) {
    *backend = (struct bookie_backend){.loop = loop, .core = core};
    rt_list_init(&backend->receipts);
}

void bookie_backend_set_congested(struct bookie_backend *backend, bool is_congested) {
    backend->is_congested = is_congested;
    while (!is_congested && !rt_list_is_empty(&backend->receipts))
        flow_receipt_return(
            rt_container_of(rt_list_pop_front(&backend->receipts), struct receipt, held));
}

// A CORE ON THE SAME LOOP

static void on_same_loop_call_done(struct bookie_call *core_call) {
    struct bookie_link_call *call = rt_container_of(core_call, struct bookie_link_call, call);
    call->done(call);
}

static bool same_loop_call_run(struct bookie_link *link, struct bookie_link_call *call) {
    call->call.done = on_same_loop_call_done;
    bool is_answered = bookie_core_call(link->backend->core, &call->call);
    if (link->backend->is_congested && !link->receipts) flow_receipt_send(link);
    return is_answered;
}

// A CORE ON ANOTHER LOOP

static void round_trip_end(struct bookie_link_call *call) {
    assert(call->trips > 0);
    if (--call->trips == 0) call->done(call);
}

static void on_cross_loop_answer(struct rt_task *task) {
    round_trip_end(rt_container_of(task, struct bookie_link_call, trip));
}

static void on_cross_loop_call_done(struct bookie_call *core_call) {
    struct bookie_link_call *call = rt_container_of(core_call, struct bookie_link_call, call);
    call->is_at_core = false;
    rt_task_init(&call->trip, on_cross_loop_answer, "bookie.answer");
    rt_post(call->link->loop, &call->trip);
}

static void on_call_at_backend(struct rt_task *task) {
    struct bookie_link_call *call = rt_container_of(task, struct bookie_link_call, trip);
    struct rt_slice frame = call->call.frame, payload = call->call.payload;
    call->is_at_core = true;
    if (bookie_core_call(call->link->backend->core, &call->call))
        on_cross_loop_call_done(&call->call);
    rt_slice_drop(&frame);
    rt_slice_drop(&payload);
}

static void cross_loop_call_post(struct bookie_link *link, struct bookie_link_call *call) {
    size_t size = call->call.frame.size + call->call.payload.size;
    if (call->call.request.kind == PROTO_BK_ADD)
        link->bytes += size > ADD_BYTES_MIN ? size : ADD_BYTES_MIN;
    call->call.frame = rt_slice_hold(call->call.frame);
    call->call.payload = rt_slice_hold(call->call.payload);
    call->call.done = on_cross_loop_call_done;
    call->trips = 1;
    call->is_abandoned = false;
    rt_task_init(&call->trip, on_call_at_backend, "bookie.call");
    rt_post(link->backend->loop, &call->trip);
    for (; link->bytes >= RECEIPT_BYTES; link->bytes -= RECEIPT_BYTES) flow_receipt_send(link);
}

static void on_abandon_acknowledged(struct rt_task *task) {
    round_trip_end(rt_container_of(task, struct bookie_link_call, abandon));
}

// The answer may be on its way back already.
static void on_abandon_at_backend(struct rt_task *task) {
    struct bookie_link_call *call = rt_container_of(task, struct bookie_link_call, abandon);
    if (call->is_at_core) bookie_core_abandon(call->link->backend->core, &call->call);
    rt_task_init(task, on_abandon_acknowledged, "bookie.abandon");
    rt_post(call->link->loop, task);
}

// CALLS

bool bookie_link_call(struct bookie_link *link, struct bookie_link_call *call) {
    call->link = link;
    if (is_backend_on_same_loop(link)) return same_loop_call_run(link, call);
    cross_loop_call_post(link, call);
    return false;
}

void bookie_link_abandon(struct bookie_link_call *call) {
    struct bookie_backend *backend = call->link->backend;
    if (is_backend_on_same_loop(call->link)) return bookie_core_abandon(backend->core, &call->call);
    if (call->is_abandoned) return;
    call->is_abandoned = true;
    call->trips++;
    rt_task_init(&call->abandon, on_abandon_at_backend, "bookie.abandon");
    rt_post(backend->loop, &call->abandon);
}
