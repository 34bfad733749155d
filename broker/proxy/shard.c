#include "broker/proxy/shard.h"

#include <assert.h>

void proxy_shard_hold(struct proxy_shard *shard) {
    assert(shard->holds > 0 && rt_loop_is_current(shard->loop));
    shard->holds++;
}

void proxy_shard_drop(struct proxy_shard *shard) {
    assert(shard->holds > 0 && rt_loop_is_current(shard->loop));
    if (--shard->holds == 0) rt_defer(shard->loop, &shard->released);
}

void proxy_count(const struct proxy_shard *shard, enum proxy_counter counter, uint64_t count) {
    rt_counter_add(&shard->site->metrics.counters[counter], count);
}

static void broadcast_visit_next(struct rt_task *task) {
    struct proxy_broadcast *broadcast = rt_container_of(task, struct proxy_broadcast, task);
    struct proxy_shard *home = broadcast->home, *shards = home->site->shards;
    if (broadcast->next == broadcast->end) {
        broadcast->returned(broadcast);
        return proxy_shard_drop(home);
    }
    broadcast->visit(broadcast, &shards[broadcast->next++]);
    rt_post(broadcast->next == broadcast->end ? home->loop : shards[broadcast->next].loop, task);
}

void proxy_broadcast_start(struct proxy_broadcast *broadcast, struct proxy_shard *home,
                           unsigned count) {
    assert(count > 0 && count <= home->site->shard_count);
    broadcast->home = home;
    broadcast->next = 0;
    broadcast->end = count;
    proxy_shard_hold(home);
    rt_task_init(&broadcast->task, broadcast_visit_next, "proxy.broadcast");
    rt_post(home->site->shards[0].loop, &broadcast->task);
}
