// The feeds of a shard, and how their topics follow the rules.
#include <assert.h>

#include "broker/listeners/mqtt/feed/state.h"
#include "broker/listeners/mqtt/rules/conversion.h"
#include "broker/service/identity/space_account.h"

// TOPICS

static void taps_schedule_reports(struct mqtt_feed_topic *topic) {
    for (struct mqtt_tap *tap = topic->taps; tap; tap = tap->hh.next) {
        if (!tap->is_dormant) mqtt_tap_schedule_report(tap);
    }
}

static struct mqtt_tap *tap_wake(struct mqtt_feed_topic *topic, int32_t partition) {
    struct mqtt_tap *tap = mqtt_tap_ensure(topic, partition);
    if (tap->is_dormant) mqtt_tap_schedule_report(tap);
    return tap;
}

static void on_partitions_changed(struct mqtt_partitions *partitions) {
    struct mqtt_feed_topic *topic = rt_container_of(partitions, struct mqtt_feed_topic, partitions);
    mqtt_topic_step_later(topic);
    if (!topic->is_read && (!topic->is_swept || partitions->state == MQTT_TOPIC_MISSING)) return;
    if (partitions->state == MQTT_TOPIC_MISSING) return mqtt_topic_record_addition(topic);
    if (!partitions->count) tap_wake(topic, -1);
    for (uint32_t i = 0; i < partitions->count; i++) tap_wake(topic, (int32_t)i);
    topic->was_resolved |= topic->is_read;
}

static void topic_advance(struct rt_flush *flush) {
    struct mqtt_feed_topic *topic = rt_container_of(flush, struct mqtt_feed_topic, step);
    bool is_leaving = !topic->is_read && !topic->uses;
    if (!topic->feed->watch.rules) return;
    if (is_leaving != topic->is_leaving) taps_schedule_reports(topic);
    topic->is_leaving = is_leaving;
    topic->is_swept &= is_leaving;
    mqtt_topic_advance_barrier_rounds(topic);
    const struct mqtt_tap *awake = topic->taps;
    while (awake && awake->is_dormant) awake = awake->hh.next;
    if (!is_leaving || awake) return;
    // Looks for partitions one last time: a partition added since the rules changed has inherited
    // the hold.
    if (!topic->is_swept) mqtt_partitions_refresh(&topic->partitions);
    topic->is_swept = true;
    if (topic->partitions.state == MQTT_TOPIC_UNKNOWN) return;
    if (topic->number) return mqtt_topic_record_removal(topic);
    mqtt_feed_topic_free(topic);
}

static struct mqtt_feed_topic *topic_find(const struct mqtt_feed *feed, struct rt_bytes name) {
    struct mqtt_feed_topic *topic = NULL;
    HASH_FIND(hh, feed->topics, name.data, name.size, topic);
    return topic;
}

struct mqtt_feed_topic *mqtt_feed_topic_ensure(struct mqtt_feed *feed, struct rt_bytes name) {
    struct mqtt_feed_topic *topic = topic_find(feed, name);
    if (topic) return topic;
    topic = RT_NEW(struct mqtt_feed_topic);
    if (!mqtt_partitions_init(&topic->partitions, feed->shard->shards->service, name,
                              on_partitions_changed)) {
        rt_free(topic);
        return NULL;
    }
    topic->feed = feed;
    rt_list_init(&topic->in_round);
    rt_list_init(&topic->before_round);
    rt_flush_init(&topic->step, topic_advance, "mqtt.feed_topic");
    HASH_ADD_KEYPTR(hh, feed->topics, topic->partitions.name.full.data, name.size, topic);
    return topic;
}

void mqtt_feed_topic_free(struct mqtt_feed_topic *topic) {
    struct mqtt_feed *feed = topic->feed;
    assert(rt_list_is_empty(&topic->in_round) && rt_list_is_empty(&topic->before_round));
    while (topic->taps) mqtt_tap_free(topic->taps);
    HASH_DELETE(hh, feed->topics, topic);
    if (topic->number) HASH_DELETE(numbered, feed->feeds->by_number, topic);
    rt_flush_forget(feed->shard->loop, &topic->step);
    mqtt_partitions_fini(&topic->partitions);
    rt_free(topic);
}

// Adds a topic that the rules do not name only with `is_leaving`. Without it, this loop's rules are
// older than the caller's, and would skip the topic's messages.
void mqtt_feed_handle_reminder(struct mqtt_feed *feed, struct rt_bytes name, int32_t partition,
                               bool is_leaving) {
    struct mqtt_feed_topic *topic =
        is_leaving ? mqtt_feed_topic_ensure(feed, name) : topic_find(feed, name);
    if (!topic) return;
    mqtt_tap_schedule_report(mqtt_tap_ensure(topic, partition));
    mqtt_topic_step_later(topic);
}

struct mqtt_feed_topic *mqtt_feed_topic_use(struct mqtt_feed *feed, struct rt_bytes name) {
    struct mqtt_feed_topic *topic = topic_find(feed, name);
    if (topic) topic->uses++;
    return topic;
}

void mqtt_feed_topic_unuse(struct mqtt_feed_topic *topic) {
    assert(topic->uses);
    if (--topic->uses == 0 && !topic->is_read) mqtt_topic_step_later(topic);
}

// Returns false until the tap knows where the earlier owners' messages end. A message stored before
// then would count as one of theirs, and would not be delivered at QoS 0.
bool mqtt_feed_topic_ensure_held(struct mqtt_feed_topic *topic, int32_t partition) {
    const struct mqtt_tap *tap = tap_wake(topic, partition);
    return tap->is_held && !tap->lacks_inherited;
}

// RULES

// A topic is created when a rule first names it. After a deletion only a publish creates it again.
static void topic_configure(struct mqtt_feed_topic *topic, const struct mqtt_data_topic *listed) {
    bool was_read = topic->is_read;
    topic->is_read = listed && listed->is_read;
    size_t count = 0;
    topic->is_written = listed && listed->is_written;
    // Reads the default topic from its beginning. Its history only brings retained messages, since
    // no session subscribes before it is read.
    const bool is_default = listed == mqtt_rules_topics(topic->feed->watch.rules, &count);
    topic->was_resolved |= is_default;
    topic->partitions.creates = topic->is_read && listed->may_create && !topic->number;
    topic->partitions.can_wait = !is_default;
    if (topic->is_read && !was_read) mqtt_partitions_refresh(&topic->partitions);
    for (struct mqtt_tap *tap = topic->taps; tap; tap = tap->hh.next) {
        if (!tap->report.version) mqtt_tap_schedule_report(tap);
    }
    mqtt_topic_step_later(topic);
}

static void on_rules_changed(struct mqtt_rules_watch *watch) {
    struct mqtt_feed *feed = rt_container_of(watch, struct mqtt_feed, watch);
    size_t count = 0;
    const struct mqtt_data_topic *listed = mqtt_rules_topics(watch->rules, &count);
    for (size_t i = 0; i < count; i++) {
        if (listed[i].is_read) mqtt_feed_topic_ensure(feed, listed[i].name);
    }
    for (struct mqtt_feed_topic *topic = feed->topics; topic; topic = topic->hh.next)
        topic_configure(topic, mqtt_rules_find_topic(watch->rules, topic->partitions.name.full));
    mqtt_barriers_begin_deferred(feed);
    mqtt_feed_notify(feed);
}

// FEEDS

void mqtt_feed_start(struct mqtt_feed *feed) {
    if (feed->is_started) return;
    feed->is_started = true;
    mqtt_rules_watch_start(&feed->watch, feed->shard->shards->service, feed->space,
                           on_rules_changed);
}

struct mqtt_feed *mqtt_feed_ensure(struct mqtt_shard *shard, struct rt_bytes space) {
    struct mqtt_feeds *feeds = shard->parts[MQTT_PART_FEED];
    struct mqtt_feed *feed = NULL;
    HASH_FIND(hh, feeds->by_space, space.data, space.size, feed);
    if (feed) return feed;
    feed = RT_NEW(struct mqtt_feed);
    feed->feeds = feeds;
    feed->shard = shard;
    feed->account = broker_space_account(shard->loop, space);
    feed->dependents_version = 1;
    rt_buf_append(&feed->hold_name, RT_BYTES_LITERAL(MQTT_PRODUCER_PREFIX));
    rt_buf_append(&feed->hold_name, space);
    feed->space = rt_bytes_skip(rt_buf_bytes(&feed->hold_name), strlen(MQTT_PRODUCER_PREFIX));
    mqtt_barriers_init(feed);
    HASH_ADD_KEYPTR(hh, feeds->by_space, feed->space.data, space.size, feed);
    if (shard->is_serving) mqtt_feed_start(feed);
    return feed;
}

void mqtt_feed_free(struct mqtt_feed *feed) {
    memset((void *)feed->observers, 0, sizeof(feed->observers));  // they may be freed already
    mqtt_barriers_fini(feed);
    while (feed->topics) mqtt_feed_topic_free(feed->topics);
    mqtt_rules_watch_end(&feed->watch);
    HASH_DEL(feed->feeds->by_space, feed);
    rt_account_drop(feed->account);
    rt_buf_fini(&feed->hold_name);
    rt_free(feed);
}

const struct mqtt_rules *mqtt_feed_rules(const struct mqtt_feed *feed) {
    return feed->watch.rules;
}

struct rt_bytes mqtt_feed_hold_name(const struct mqtt_feed *feed) {
    return rt_buf_bytes(&feed->hold_name);
}

bool mqtt_feed_is_behind(const struct mqtt_feed *feed) {
    return feed->behind_count > 0;
}

void mqtt_feed_observe(struct mqtt_feed *feed, enum mqtt_feed_observer observer,
                       struct rt_flush *changed) {
    feed->observers[observer] = changed;
}

void mqtt_feed_visit_partitions(const struct mqtt_feed *feed,
                                void (*visit)(void *context, const char *partition),
                                void *context) {
    for (const struct mqtt_tap *tap = feed->by_source; tap; tap = tap->sourced.next) {
        if (tap->report.version) visit(context, (const char *)tap->name.data);
    }
}

void mqtt_feed_set_dependents(struct mqtt_feed *feed, mqtt_dependents_fn *list, void *context) {
    feed->list_dependents = list;
    feed->dependents_context = context;
    feed->dependents_version++;
    for (struct mqtt_feed_topic *topic = feed->topics; topic; topic = topic->hh.next)
        taps_schedule_reports(topic);
}
