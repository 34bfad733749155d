// Barriers, and the encoding of a shard's positions. A barrier waits for one round (state.h) of
// each topic that can match its filters. All barriers that begin during a round share the next
// round.
#include <assert.h>

#include "broker/listeners/mqtt/feed/state.h"

enum { FILTERS_COMPARED_MAX = 1000 };  // with more, a barrier waits for every topic

struct goal {
    struct rt_list link;  // in a list of its topic
    struct mqtt_barrier *barrier;
};

struct mqtt_barrier {
    struct rt_list link;  // in a list of its feed
    struct mqtt_feed *feed;
    struct mqtt_feed_wait *wait;
    mqtt_feed_wait_fn *done;
    struct goal *goals;
    size_t goal_count, open_count;
};

// COMPLETING

static void barrier_free(struct mqtt_barrier *barrier) {
    for (size_t i = 0; i < barrier->goal_count; i++) rt_list_remove(&barrier->goals[i].link);
    barrier->wait->barrier = NULL;
    rt_list_remove(&barrier->link);
    rt_free(barrier->goals);
    rt_free(barrier);
}

void mqtt_feed_wait_abandon(struct mqtt_feed_wait *wait) {
    if (wait->barrier) barrier_free(wait->barrier);
}

// Puts the barrier into the list for its state.
static void barrier_enqueue(struct mqtt_barrier *barrier) {
    struct mqtt_feed *feed = barrier->feed;
    rt_list_remove(&barrier->link);
    if (!feed->watch.rules) return rt_list_push_back(&feed->early, &barrier->link);
    rt_list_push_back(barrier->open_count ? &feed->waiting : &feed->due, &barrier->link);
    if (!barrier->open_count) rt_flush_later(feed->shard->loop, &feed->completion);
}

static void due_barriers_complete(struct rt_flush *flush) {
    struct mqtt_feed *feed = rt_container_of(flush, struct mqtt_feed, completion);
    struct rt_list due;
    rt_list_init(&due);
    rt_list_splice(&due, &feed->due);
    for (struct rt_list *node; (node = rt_list_pop_front(&due));) {
        struct mqtt_barrier *barrier = rt_container_of(node, struct mqtt_barrier, link);
        struct mqtt_feed_wait *wait = barrier->wait;
        mqtt_feed_wait_fn *done = barrier->done;
        barrier_free(barrier);
        done(wait);
    }
}

void mqtt_barriers_init(struct mqtt_feed *feed) {
    rt_list_init(&feed->early);
    rt_list_init(&feed->waiting);
    rt_list_init(&feed->due);
    rt_flush_init(&feed->completion, due_barriers_complete, "mqtt.barriers");
}

// The shard's parts that wait for barriers close before the feed, so no barrier is left.
void mqtt_barriers_fini(struct mqtt_feed *feed) {
    assert(rt_list_is_empty(&feed->early) && rt_list_is_empty(&feed->waiting));
    assert(rt_list_is_empty(&feed->due));
    rt_flush_forget(feed->shard->loop, &feed->completion);
}

// ROUNDS

static bool barrier_round_is_over(const struct mqtt_feed_topic *topic) {
    if (topic->is_read && topic->partitions.state == MQTT_TOPIC_UNKNOWN) return false;
    for (const struct mqtt_tap *tap = topic->taps; tap; tap = tap->hh.next) {
        if (!tap->is_dormant && tap->round < topic->round) return false;
    }
    return true;
}

static void barrier_round_begin(struct mqtt_feed_topic *topic) {
    topic->is_round_open = true;
    topic->round++;
    topic->round_version = topic->feed->dependents_version;
    rt_list_splice(&topic->in_round, &topic->before_round);
    if (topic->is_read && mqtt_partitions_may_have_grown(&topic->partitions))
        mqtt_partitions_refresh(&topic->partitions);
    for (struct mqtt_tap *tap = topic->taps; tap; tap = tap->hh.next) mqtt_tap_step_later(tap);
}

void mqtt_topic_advance_barrier_rounds(struct mqtt_feed_topic *topic) {
    while (!topic->is_round_open || barrier_round_is_over(topic)) {
        topic->is_round_open = false;
        for (struct rt_list *node; (node = rt_list_pop_front(&topic->in_round));) {
            struct mqtt_barrier *barrier = rt_container_of(node, struct goal, link)->barrier;
            if (--barrier->open_count == 0) barrier_enqueue(barrier);
        }
        if (rt_list_is_empty(&topic->before_round)) return;
        barrier_round_begin(topic);
    }
}

// BEGINNING

static bool can_match(const struct mqtt_feed_topic *topic, const struct rt_bytes *filters,
                      size_t count) {
    const struct mqtt_rules *rules = topic->feed->watch.rules;
    if (!count || count > FILTERS_COMPARED_MAX || !topic->is_read) return true;
    const struct mqtt_data_topic *listed =
        mqtt_rules_find_topic(rules, topic->partitions.name.full);
    for (size_t i = 0; i < count; i++) {
        if (mqtt_rules_topic_can_match(rules, listed, filters[i])) return true;
    }
    return false;
}

static struct mqtt_barrier *barrier_new(struct mqtt_feed *feed, struct mqtt_feed_wait *wait,
                                        mqtt_feed_wait_fn *done) {
    assert(!wait->barrier);
    struct mqtt_barrier *barrier = wait->barrier = RT_NEW(struct mqtt_barrier);
    *barrier = (struct mqtt_barrier){.feed = feed, .wait = wait, .done = done};
    rt_list_init(&barrier->link);
    return barrier;
}

// Does nothing if the barrier waits for the topic already.
static void barrier_await_topic(struct mqtt_barrier *barrier, struct mqtt_feed_topic *topic) {
    struct rt_list *goals = &topic->before_round;
    if (!rt_list_is_empty(goals) &&
        rt_container_of(goals->prev, struct goal, link)->barrier == barrier)
        return;
    if (!barrier->goals)
        barrier->goals = rt_alloc_zero(HASH_COUNT(barrier->feed->topics), sizeof(struct goal));
    struct goal *goal = &barrier->goals[barrier->goal_count++];
    goal->barrier = barrier;
    barrier->open_count++;
    rt_list_push_back(goals, &goal->link);
    mqtt_topic_step_later(topic);
}

static void barrier_begin(struct mqtt_barrier *barrier, const struct rt_bytes *filters,
                          size_t count) {
    const struct mqtt_feed *feed = barrier->feed;
    for (struct mqtt_feed_topic *topic = feed->topics; topic; topic = topic->hh.next) {
        if (feed->watch.rules && can_match(topic, filters, count))
            barrier_await_topic(barrier, topic);
    }
    barrier_enqueue(barrier);
}

void mqtt_barriers_begin_deferred(struct mqtt_feed *feed) {
    for (struct rt_list *node; (node = rt_list_pop_front(&feed->early));)
        barrier_begin(rt_container_of(node, struct mqtt_barrier, link), NULL, 0);
}

void mqtt_feed_barrier(struct mqtt_feed *feed, const struct rt_bytes *filters, size_t count,
                       struct mqtt_feed_wait *wait, mqtt_feed_wait_fn *done) {
    barrier_begin(barrier_new(feed, wait, done), filters, count);
}

// POSITIONS: source, ledger and entry as be64 and the index as be32, for each partition

static void position_append(struct rt_buf *out, uint64_t source, struct mqtt_position position) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_be64(&w, source);
    rt_write_be64(&w, (uint64_t)position.ledger);
    rt_write_be64(&w, (uint64_t)position.entry);
    rt_write_be32(&w, position.index);
}

void mqtt_feed_positions_encode(const struct mqtt_feed *feed, struct rt_bytes filter,
                                struct rt_buf *out) {
    for (const struct mqtt_feed_topic *topic = feed->topics; topic; topic = topic->hh.next) {
        const struct mqtt_tap *tap = can_match(topic, &filter, 1) ? topic->taps : NULL;
        for (; tap; tap = tap->hh.next) {
            if (tap->has_position) position_append(out, tap->source, tap->position);
        }
    }
}

static bool position_next(struct rt_reader *r, uint64_t *source, struct mqtt_position *position) {
    *source = rt_read_be64(r);
    position->ledger = (int64_t)rt_read_be64(r);
    position->entry = (int64_t)rt_read_be64(r);
    position->index = rt_read_be32(r);
    return !rt_reader_failed(r);
}

// Finds the next position that the feed has not reached. `tap` is NULL for an unknown partition.
static bool unreached_position_next(const struct mqtt_feed *feed, struct rt_reader *r,
                                    struct mqtt_tap **tap) {
    struct mqtt_position position;
    for (uint64_t source; position_next(r, &source, &position);) {
        HASH_FIND(sourced, feed->by_source, &source, sizeof(source), *tap);
        if (!*tap || mqtt_position_compare((*tap)->position, position) < 0) return true;
    }
    return false;
}

bool mqtt_feed_has_reached(const struct mqtt_feed *feed, struct rt_bytes positions) {
    struct rt_reader r = rt_reader_over(positions);
    struct mqtt_tap *tap;
    return !unreached_position_next(feed, &r, &tap);
}

// Waits by a barrier: it covers every message that the other shard was offered, and completes even
// if the positions are wrong.
void mqtt_feed_await_positions(struct mqtt_feed *feed, struct rt_bytes positions,
                               struct mqtt_feed_wait *wait, mqtt_feed_wait_fn *done) {
    struct mqtt_barrier *barrier = barrier_new(feed, wait, done);
    struct rt_reader r = rt_reader_over(positions);
    for (struct mqtt_tap *tap; feed->watch.rules && unreached_position_next(feed, &r, &tap);) {
        if (!tap) return barrier_begin(barrier, NULL, 0);
        barrier_await_topic(barrier, tap->topic);
    }
    barrier_enqueue(barrier);
}

bool mqtt_positions_precede(struct rt_bytes positions, uint64_t source,
                            struct mqtt_position position) {
    struct rt_reader r = rt_reader_over(positions);
    struct mqtt_position own;
    for (uint64_t own_source; position_next(&r, &own_source, &own);) {
        if (own_source == source) return mqtt_position_compare(own, position) < 0;
    }
    return false;
}

void mqtt_positions_extend(struct rt_buf *positions, uint64_t source,
                           struct mqtt_position position) {
    const struct mqtt_position last = {INT64_MAX, INT64_MAX, UINT32_MAX};
    if (mqtt_positions_precede(rt_buf_bytes(positions), source, last)) return;
    if (!position.index) position.entry--;
    position.index = position.index ? position.index - 1 : UINT32_MAX;
    position_append(positions, source, position);
}
