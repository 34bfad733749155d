// A visit returns to the bookie's loop after each shard. So all posts to a shard come from that
// loop, and arrive in order.
#include "bookie/server/node/shard_visit.h"

#include <assert.h>

#include "bookie/server/node/node_internal.h"

static void visit_continue(struct rt_task *task);

static void visit_callback_call(struct rt_task *task) {
    struct bookie_visit *visit = rt_container_of(task, struct bookie_visit, task);
    if (visit->shard)
        visit->at_shard(visit, visit->shard);
    else
        visit->at_loop(visit, rt_loop_current());
    rt_task_init(task, visit_continue, "bookie.visit");
    rt_post(visit->node->loop, task);
}

static void visit_end(struct bookie_visit *visit) {
    struct bookie_node *node = visit->node;
    if (visit->done) visit->done(visit);
    if (--node->visits > 0 || !node->awaits_visits) return;
    node->awaits_visits = false;
    rt_defer(node->loop, &node->part_closed);
}

static void visit_continue(struct rt_task *task) {
    struct bookie_visit *visit = rt_container_of(task, struct bookie_visit, task);
    const struct bookie_node *node = visit->node;
    unsigned loop_count = node->shard_count > 1 ? node->machine->loop_count : 1;
    rt_task_init(task, visit_callback_call, "bookie.visit");
    if (visit->shards_seen < node->shard_count) {
        visit->shard = node->shards[visit->shards_seen++];
        rt_post(visit->shard->loop, task);
    } else if (visit->at_loop && visit->loops_seen < loop_count) {
        visit->shard = NULL;
        rt_post(rt_machine_loop(node->machine, visit->loops_seen++), task);
    } else {
        visit_end(visit);
    }
}

void bookie_node_visit(struct bookie_node *node, struct bookie_visit *visit) {
    assert(!node->are_shards_closing);
    node->visits++;
    visit->node = node;
    visit->shards_seen = visit->loops_seen = 0;
    rt_task_init(&visit->task, visit_continue, "bookie.visit");
    rt_defer(node->loop, &visit->task);
}
