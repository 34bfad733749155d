#include "bookie/server/node/shard_repair.h"

#include <assert.h>

// BACK ON THE SHARD'S LOOP

static void on_settled_notice(struct rt_task *task) {
    struct bookie_repair_relay *relay = rt_container_of(task, struct bookie_repair_relay, settled);
    if (relay->request) relay->request->settled(relay->request);
}

static void on_repair_result(struct rt_task *task) {
    struct bookie_repair_relay *relay = rt_container_of(task, struct bookie_repair_relay, trip);
    struct bookie_repair_request *request = relay->request;
    if (!request) return;
    relay->request = NULL;
    request->entries = relay->copy.entries;
    request->lost_first = relay->copy.lost_first;
    request->lost_last = relay->copy.lost_last;
    request->is_only_replica = relay->copy.is_only_replica;
    request->done(request, relay->err);
}

// ON THE BOOKIE'S LOOP

static void next_repair_start(struct bookie_repair_queue *queue) {
    if (queue->running || rt_list_is_empty(&queue->waiting)) return;
    queue->running =
        rt_container_of(rt_list_pop_front(&queue->waiting), struct bookie_repair_relay, link);
    queue->repairer->run(queue->repairer, &queue->running->copy);
}

static void on_relayed_request_settled(struct bookie_repair_request *copy) {
    struct bookie_repair_relay *relay = rt_container_of(copy, struct bookie_repair_relay, copy);
    if (relay->is_settled) return;
    relay->is_settled = true;
    rt_task_init(&relay->settled, on_settled_notice, "bookie.repair_settled");
    rt_post(relay->loop, &relay->settled);
}

static void on_relayed_request_done(struct bookie_repair_request *copy, rt_err err) {
    struct bookie_repair_relay *relay = rt_container_of(copy, struct bookie_repair_relay, copy);
    struct bookie_repair_queue *queue = relay->queue;
    assert(queue->running == relay);
    queue->running = NULL;
    relay->err = err;
    rt_task_init(&relay->trip, on_repair_result, "bookie.repair_done");
    rt_post(relay->loop, &relay->trip);
    next_repair_start(queue);
}

static void on_repair_request(struct rt_task *task) {
    struct bookie_repair_relay *relay = rt_container_of(task, struct bookie_repair_relay, trip);
    if (relay->queue->is_stopped) return;
    rt_list_push_back(&relay->queue->waiting, &relay->link);
    next_repair_start(relay->queue);
}

void bookie_repair_queue_init(struct bookie_repair_queue *queue, struct rt_loop *loop,
                              struct bookie_repairer *repairer) {
    *queue = (struct bookie_repair_queue){.loop = loop, .repairer = repairer};
    rt_list_init(&queue->waiting);
}

void bookie_repair_queue_stop(struct bookie_repair_queue *queue) {
    queue->is_stopped = true;
    rt_list_init(&queue->waiting);
    if (queue->running) queue->repairer->forget(queue->repairer, &queue->running->copy);
    queue->running = NULL;
}

// ON THE SHARD'S LOOP

static void relay_submit(struct bookie_repairer *base, struct bookie_repair_request *request) {
    struct bookie_repair_relay *relay = rt_container_of(base, struct bookie_repair_relay, base);
    assert(!relay->request);
    relay->request = request;
    relay->copy = *request;
    relay->copy.settled = request->settled ? on_relayed_request_settled : NULL;
    relay->copy.done = on_relayed_request_done;
    relay->is_settled = false;
    rt_task_init(&relay->trip, on_repair_request, "bookie.repair");
    rt_post(relay->queue->loop, &relay->trip);
}

static void relay_cancel(struct bookie_repairer *base, struct bookie_repair_request *request) {
    struct bookie_repair_relay *relay = rt_container_of(base, struct bookie_repair_relay, base);
    assert(relay->request == request);
    relay->request = NULL;
}

void bookie_repair_relay_init(struct bookie_repair_relay *relay, struct rt_loop *loop,
                              struct bookie_repair_queue *queue) {
    *relay = (struct bookie_repair_relay){
        .base = {.run = relay_submit, .forget = relay_cancel}, .loop = loop, .queue = queue};
}
