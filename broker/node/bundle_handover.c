#include "broker/node/bundle_handover.h"

#include "broker/coordinators/transactions/coordinators.h"
#include "broker/topic/departures.h"
#include "runtime/log.h"

struct round;

// A task that is posted to the loop of a shard and back.
struct visit {
    struct round *round;
    struct broker_topics *topics;
    struct txn_eviction coordinators;
    struct broker_bundle_closing evicting;
    bool moves;          // to a given broker
    bool closes_topics;  // that has begun
    unsigned open;       // of the two parts: coordinators and topics
    struct rt_task there, back;
    struct rt_task late;  // names the topics that are still open
};

struct round {
    struct rt_loop *loop;
    struct broker_eviction *eviction;  // NULL: completed at the time limit
    struct rt_buf space;
    struct rt_arena arena;
    struct broker_urls urls;  // in the arena
    bool has_urls;
    struct rt_timer limit;
    uint64_t limit_ms;
    unsigned count, left;
    struct visit visits[];
};

static void shard_count_down(struct round *round) {
    struct broker_eviction *eviction = round->eviction;
    if (--round->left) return;
    rt_timer_cancel(&round->limit);
    rt_buf_fini(&round->space);
    rt_arena_fini(&round->arena);
    rt_free(round);
    if (eviction) eviction->done(eviction);
}

static void on_shard_evicted(struct rt_task *task) {
    shard_count_down(rt_container_of(task, struct visit, back)->round);
}

static void closing_count_down(struct visit *visit) {
    if (--visit->open) return;
    rt_task_init(&visit->back, on_shard_evicted, "broker.evicted");
    rt_post(visit->round->loop, &visit->back);
}

static void on_bundle_topics_closed(struct broker_bundle_closing *evicting) {
    closing_count_down(rt_container_of(evicting, struct visit, evicting));
}

static void topics_close(struct visit *visit) {
    const struct broker_urls *urls = visit->round->has_urls ? &visit->round->urls : NULL;
    if (visit->closes_topics) return;
    visit->closes_topics = true;
    if (visit->moves)
        broker_departure_begin(visit->topics, visit->evicting.space, &visit->evicting.range, urls);
    broker_topics_evict(visit->topics, &visit->evicting);
}

static void on_coordinators_closed(struct txn_eviction *coordinators) {
    struct visit *visit = rt_container_of(coordinators, struct visit, coordinators);
    topics_close(visit);
    closing_count_down(visit);
}

static void bundle_evict_on_shard(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, there);
    visit->coordinators = (struct txn_eviction){.space = visit->evicting.space,
                                                .range = visit->evicting.range,
                                                .done = on_coordinators_closed};
    if (!visit->topics->coordinators) return on_coordinators_closed(&visit->coordinators);
    txn_coordinators_evict(visit->topics->coordinators, &visit->coordinators);
}

// TIME LIMIT. One topic that hangs, for example because its bookies do not answer, must not keep
// the rest of the bundle from being opened elsewhere. Its clients are disconnected already. When
// another broker opens it, the bookies refuse all that this broker may still write.

static void on_unclosed_topics_logged(struct rt_task *task) {
    shard_count_down(rt_container_of(task, struct visit, late)->round);
}

static void on_evict_overdue(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, late);
    visit->moves = false;  // clients cannot wait for a move that has ended
    topics_close(visit);   // a coordinator may be what hangs
    broker_topics_log_unclosed(visit->topics, &visit->evicting);
    broker_topics_refuse_waiting(visit->topics, &visit->evicting);
    rt_task_init(&visit->late, on_unclosed_topics_logged, "broker.open_named");
    rt_post(visit->round->loop, &visit->late);
}

static void on_eviction_timeout(struct rt_timer *timer) {
    struct round *round = rt_container_of(timer, struct round, limit);
    struct broker_eviction *eviction = round->eviction;
    char range[BROKER_RANGE_TEXT_SIZE];
    broker_range_print(&eviction->range, range);
    rt_log_warn("broker", "gives up a bundle before all its topics are closed name=%.*s/%s ms=%llu",
                (int)round->space.size, (const char *)round->space.data, range,
                (unsigned long long)round->limit_ms);
    round->eviction = NULL;
    for (unsigned i = 0; i < round->count; i++) {
        struct visit *visit = &round->visits[i];
        round->left++;
        rt_task_init(&visit->late, on_evict_overdue, "broker.open_name");
        rt_post(visit->topics->loop, &visit->late);
    }
    eviction->done(eviction);
}

void broker_shards_evict(struct rt_loop *loop, struct broker_topics *const *shards, unsigned count,
                         struct broker_eviction *eviction, uint64_t limit_ms,
                         const struct broker_urls *urls) {
    struct round *round = rt_alloc_zero(1, sizeof(*round) + count * sizeof(round->visits[0]));
    round->loop = loop;
    round->eviction = eviction;
    round->count = round->left = count;
    round->limit_ms = limit_ms;
    rt_buf_append(&round->space, eviction->space);
    round->has_urls = urls != NULL;
    if (urls) round->urls = broker_urls_copy(urls, &round->arena);
    rt_timer_init(&round->limit, loop, on_eviction_timeout, "broker.unload_limit");
    rt_timer_after(&round->limit, limit_ms * RT_NS_PER_MS);
    for (unsigned i = 0; i < count; i++) {
        struct visit *visit = &round->visits[i];
        visit->round = round;
        visit->topics = shards[i];
        visit->moves = eviction->moves;
        visit->open = 2;
        visit->evicting = (struct broker_bundle_closing){.space = rt_buf_bytes(&round->space),
                                                         .range = eviction->range,
                                                         .done = on_bundle_topics_closed};
        rt_task_init(&visit->there, bundle_evict_on_shard, "broker.evict");
        rt_post(shards[i]->loop, &visit->there);
    }
}

// LOADING

struct bundle {
    struct rt_task task;
    struct broker_topics *topics;
    struct broker_range range;
    unsigned shard, shard_count;
    struct rt_buf space;
};

static void bundle_load_on_shard(struct rt_task *task) {
    struct bundle *bundle = rt_container_of(task, struct bundle, task);
    broker_bundle_load(bundle->topics, rt_buf_bytes(&bundle->space), &bundle->range, bundle->shard,
                       bundle->shard_count);
    if (bundle->topics->coordinators)
        txn_coordinators_load(bundle->topics->coordinators, rt_buf_bytes(&bundle->space),
                              &bundle->range);
    rt_buf_fini(&bundle->space);
    rt_free(bundle);
}

void broker_shards_load(struct broker_topics *const *shards, unsigned count, struct rt_bytes space,
                        const struct broker_range *range) {
    for (unsigned i = 0; i < count; i++) {
        struct bundle *bundle = RT_NEW(struct bundle);
        *bundle =
            (struct bundle){.topics = shards[i], .range = *range, .shard = i, .shard_count = count};
        rt_buf_append(&bundle->space, space);
        rt_task_init(&bundle->task, bundle_load_on_shard, "broker.bundle_load");
        rt_post(shards[i]->loop, &bundle->task);
    }
}
