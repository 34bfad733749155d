#include "broker/balancer/measuring.h"

#include <stdlib.h>
#include <string.h>

#include "broker/topic/sampled.h"

// loadBalancerReportUpdateMinIntervalMillis. With very many topics a round takes milliseconds on
// each loop, so it is repeated less often.
enum { ROUND_MS = 5000, TOPICS_PER_MS = 4, TOPICS_AT_ONCE = 2000, STEP_MS = 1 };

// ONE LOOP

// A bundle name, split for comparisons: "tenant/namespace" and the range.
struct broker_bundle_place {
    struct rt_bytes space;
    struct broker_range range;
};

static bool bundle_name_parse(const char *name, struct broker_bundle_place *place) {
    const char *text = strrchr(name, '/');
    if (!text || !broker_range_parse(text + 1, &place->range)) return false;
    place->space = RT_BYTES(name, (size_t)(text - name));
    return true;
}

// Finds the last bundle that begins at or before the hash.
static struct broker_load_stats *stats_of(const struct broker_bundle_place *places, size_t count,
                                          struct broker_load_stats *stats,
                                          const struct broker_name *name) {
    struct rt_bytes space = broker_name_namespace(name);
    uint32_t hash = broker_bundle_hash(name->full);
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = rt_bytes_compare(places[middle].space, space);
        if (order > 0 || (!order && places[middle].range.low > hash))
            high = middle;
        else
            low = middle + 1;
    }
    if (!low || !rt_bytes_equal(places[low - 1].space, space)) return NULL;
    return broker_range_has(&places[low - 1].range, name->full) ? &stats[low - 1] : NULL;
}

static void hot_spot_add(struct broker_measuring *measuring, const struct broker_load_stats *stats,
                         const struct broker_name *name, double work) {
    if (work <= 0) return;
    const struct broker_load_spot spot = {.bundle = (uint32_t)(stats - measuring->stats),
                                          .hash = broker_bundle_hash(name->full),
                                          .work = work / measuring->seconds};
    rt_buf_append(&measuring->spots, RT_BYTES((const uint8_t *)&spot, sizeof(spot)));
}

void broker_measuring_add(struct broker_measuring *measuring, const struct broker_name *name,
                          double work) {
    const struct broker_load_stats *stats =
        stats_of(measuring->places, measuring->count, measuring->stats, name);
    if (stats) hot_spot_add(measuring, stats, name, work);
}

static double topic_work_read(struct broker_traffic *traffic) {
    if (!traffic) return 0;
    union broker_sampled *sampled = broker_traffic_sampled(traffic);
    double sum = broker_load_work((double)traffic->messages.count, (double)traffic->bytes.count);
    return broker_load_meter_read(&sampled->topic.meter, sum + sampled->topic.work);
}

// Adds a topic's load to its bundle. Topics bound to the leader do not count as hot spots, because
// they do not move with their bundle.
static void topic_add(struct broker_measuring *measuring, const struct broker_topic *topic) {
    double work = topic_work_read(topic->in) + topic_work_read(topic->out);
    struct broker_load_stats *stats =
        stats_of(measuring->places, measuring->count, measuring->stats, &topic->name);
    if (!stats) return;
    if (!broker_name_is_leader_topic(&topic->name))
        hot_spot_add(measuring, stats, &topic->name, work);
    const struct broker_subscription *item = topic->subscriptions;
    uint64_t now_ns = rt_loop_now(topic->loop);
    stats->topics++;
    stats->producers += topic->admission.count;
    stats->traffic.messages_in += BROKER_RATE(topic->in, messages, now_ns);
    stats->traffic.bytes_in += BROKER_RATE(topic->in, bytes, now_ns);
    stats->traffic.messages_out += BROKER_RATE(topic->out, messages, now_ns);
    stats->traffic.bytes_out += BROKER_RATE(topic->out, bytes, now_ns);
    for (; item; item = item->hh.next) stats->consumers += item->consumer_count;
}

// A ROUND

static void round_end(struct broker_measuring *measuring) {
    rt_arena_clear(&measuring->arena);
    rt_buf_fini(&measuring->spots);
    measuring->is_busy = false;
    if (measuring->closed) {
        rt_arena_fini(&measuring->arena);
        return rt_defer(measuring->loop, measuring->closed);
    }
    rt_timer_after(&measuring->timer,
                   (ROUND_MS + measuring->topics / TOPICS_PER_MS) * RT_NS_PER_MS);
}

static void on_usage_read(struct rt_work *work) {
    struct broker_measuring *measuring = rt_container_of(work, struct broker_measuring, reading);
    struct broker_load_usage usage[BROKER_LOAD_RESOURCES];
    measuring->now_ns = rt_loop_now(measuring->loop);
    double seconds = (double)(measuring->now_ns - measuring->before_ns) / RT_NS_PER_S;
    broker_host_usage(&measuring->before, &measuring->now, measuring->before_ns ? seconds : 0,
                      &rt_loop_machine(measuring->loop)->budget, usage);
    measuring->before = measuring->now;
    measuring->before_ns = measuring->now_ns;
    double pinned = broker_load_meter_read(&measuring->pinned, measuring->pinned_sum);
    if (!measuring->closed)
        broker_owners_record_load(measuring->owners, usage, measuring->names, measuring->stats,
                                  measuring->count, pinned / measuring->seconds);
    round_end(measuring);
}

static void usage_read(struct rt_work *work) {
    struct broker_measuring *measuring = rt_container_of(work, struct broker_measuring, reading);
    broker_host_read(rt_loop_machine(work->loop), measuring->gigabits, &measuring->now);
}

static void shard_measure(struct rt_task *task);

static void on_shards_visited(struct rt_task *task) {
    struct broker_measuring *measuring = rt_container_of(task, struct broker_measuring, travel);
    measuring->topics = 0;
    for (size_t i = 0; i < measuring->count; i++) measuring->topics += measuring->stats[i].topics;
    broker_load_spots_sum((void *)measuring->spots.data,
                          measuring->spots.size / sizeof(struct broker_load_spot),
                          measuring->stats);
    rt_work_submit(&measuring->reading, measuring->loop, usage_read, on_usage_read,
                   "broker.host_usage");
}

static void next_shard_post(struct broker_measuring *measuring) {
    bool is_over = measuring->shard == measuring->shard_count;
    rt_task_init(&measuring->travel, is_over ? on_shards_visited : shard_measure,
                 "broker.measuring");
    rt_post(is_over ? measuring->loop : measuring->shards[measuring->shard]->loop,
            &measuring->travel);
}

// Adds the load of the next topics of a loop to that of their bundles.
static void topics_measure_fire(struct rt_timer *timer) {
    struct broker_measuring *measuring = rt_container_of(timer, struct broker_measuring, step);
    struct broker_walk *walk = &measuring->walk;
    for (unsigned i = 0; i < TOPICS_AT_ONCE && walk->next; i++, walk->next = walk->next->hh.next) {
        if (walk->next->state == BROKER_TOPIC_READY) topic_add(measuring, walk->next);
    }
    if (walk->next) return rt_timer_after(timer, STEP_MS * RT_NS_PER_MS);
    broker_walk_end(measuring->shards[measuring->shard++], walk);
    next_shard_post(measuring);
}

static void shard_measure(struct rt_task *task) {
    struct broker_measuring *measuring = rt_container_of(task, struct broker_measuring, travel);
    struct broker_topics *topics = measuring->shards[measuring->shard];
    measuring->pinned_sum += measuring->visit(measuring, measuring->shard);
    measuring->walk.next = topics->items;
    broker_walk_add(topics, &measuring->walk);
    rt_timer_init(&measuring->step, topics->loop, topics_measure_fire, "broker.measuring");
    topics_measure_fire(&measuring->step);
}

// By namespace, then by range.
static int name_compare(const void *a, const void *b) {
    const char *x = *(const char *const *)a, *y = *(const char *const *)b;
    const char *range_x = strrchr(x, '/'), *range_y = strrchr(y, '/');
    int order =
        rt_bytes_compare(RT_BYTES(x, (size_t)(range_x - x)), RT_BYTES(y, (size_t)(range_y - y)));
    return order ? order : strcmp(range_x, range_y);
}

// The names are copied, since a bundle may be given up during the round.
static void round_fire(struct rt_timer *timer) {
    struct broker_measuring *measuring = rt_container_of(timer, struct broker_measuring, timer);
    struct rt_arena *arena = &measuring->arena;
    measuring->names = broker_owners_list_held_bundles(measuring->owners, arena, &measuring->count);
    measuring->stats = rt_arena_zero(arena, measuring->count + 1, sizeof(*measuring->stats));
    for (size_t i = 0; i < measuring->count; i++)
        measuring->names[i] = rt_arena_text(arena, rt_bytes_of(measuring->names[i]));
    if (measuring->count)
        qsort(measuring->names, measuring->count, sizeof(*measuring->names), name_compare);
    measuring->places = rt_arena_zero(arena, measuring->count + 1, sizeof(*measuring->places));
    for (size_t i = 0; i < measuring->count; i++) {
        struct broker_bundle_place *place = &measuring->places[i];
        if (!bundle_name_parse(measuring->names[i], place))
            place->space = rt_bytes_of(measuring->names[i]);
    }
    uint64_t now_ns = rt_loop_now(measuring->loop);
    measuring->seconds = (double)(now_ns - measuring->began_ns[0]) / RT_NS_PER_S;
    measuring->began_ns[0] = measuring->began_ns[1];
    measuring->began_ns[1] = now_ns;
    measuring->pinned_sum = 0;
    measuring->shard = 0;
    measuring->is_busy = true;
    next_shard_post(measuring);
}

void broker_measuring_open(struct broker_measuring *measuring, struct rt_loop *loop) {
    measuring->loop = loop;
    measuring->began_ns[0] = measuring->began_ns[1] = rt_loop_now(loop);
    rt_timer_init(&measuring->timer, loop, round_fire, "broker.measuring");
    rt_timer_after(&measuring->timer, ROUND_MS * RT_NS_PER_MS);
}

void broker_measuring_close(struct broker_measuring *measuring, struct rt_task *closed) {
    measuring->closed = closed;
    if (measuring->is_busy) return;
    rt_timer_cancel(&measuring->timer);
    rt_arena_fini(&measuring->arena);
    rt_defer(measuring->loop, closed);
}
