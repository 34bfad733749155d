// The part of a shard that keeps retained messages: what it takes from the feed, and what operators
// do.
#include <assert.h>

#include "broker/listeners/mqtt/retained/internal.h"

// Another cluster may send an older value at any time, so a deletion with a version has no
// deadline.
static uint64_t deletion_deadline_ms(const struct mqtt_retained_space *space,
                                     const struct mqtt_retained_value *value, uint64_t now_ms) {
    if (!mqtt_retained_may_keep_deletion(space)) return 0;
    return value->origin ? UINT64_MAX : now_ms + MQTT_DELETION_KEPT_MS;
}

// OFFERS

static struct broker_version version_of(const struct mqtt_retained_topic *topic) {
    if (!topic || !topic->value.origin) return (struct broker_version){0};
    return (struct broker_version){
        .time_us = topic->value.published_ms * US_PER_MS + topic->value.microseconds,
        .origin = topic->value.origin};
}

// Backdates a will to the start of its connection. Otherwise a region that returns from an outage
// would publish a will that replaces the device's newer message from another region. A will is
// never dated before a value from its own cluster.
static struct broker_version offered_message_version(const struct mqtt_offer *offer,
                                                     struct broker_version held) {
    const struct mqtt_message *message = offer->message;
    struct broker_version version = offer->version;
    uint64_t age_ms = message->will_since_ms && message->will_since_ms < message->published_ms
                          ? message->published_ms - message->will_since_ms
                          : 0;
    if (age_ms < version.time_us / US_PER_MS) version.time_us -= age_ms * US_PER_MS;
    if (version.time_us && version.origin == held.origin && version.time_us < held.time_us)
        version.time_us = held.time_us;
    return version;
}

// Within a partition, one cluster's messages arrive in order. Messages from different partitions
// can only be compared by time.
static bool is_outdated(const struct mqtt_retained_topic *topic, const struct mqtt_offer *offer,
                        struct broker_version version) {
    const struct broker_version held = version_of(topic);
    version.is_estimate &=
        topic && topic->value.source == offer->source && !offer->message->will_since_ms;
    if (broker_versions_compete(version, held)) return !broker_version_replaces(version, held);
    if (!topic || topic->value.source == offer->source) return false;
    return held.time_us && version.time_us
               ? held.time_us > offer->version.time_us
               : topic->value.published_ms > offer->message->published_ms;
}

static void on_message_offered(struct mqtt_shard *shard, const struct mqtt_offer *offer) {
    const struct mqtt_message *message = offer->message;
    struct mqtt_retained *self = shard->parts[MQTT_PART_RETAINED];
    if (!*offer->cache) *offer->cache = mqtt_retained_space_ensure(self, offer->space);
    struct mqtt_retained_space *space = *offer->cache;
    mqtt_retained_record_arrival(space, offer);
    if (!mqtt_shard_has(shard, offer->space, message->topic)) return;
    const struct mqtt_retained_topic *held = mqtt_retained_find(&space->index, message->topic);
    const struct broker_version version = offered_message_version(offer, version_of(held));
    if (is_outdated(held, offer, version)) return;
    uint64_t now_ms = mqtt_retained_now_ms(self);
    // Caps the time at now: a producer whose clock is ahead must not keep others from replacing its
    // message.
    struct mqtt_retained_value value = {
        .source = offer->source,
        .position = offer->position,
        .published_ms = message->published_ms < now_ms ? message->published_ms : now_ms,
        .qos = message->qos};
    if (version.time_us) {
        value.published_ms = version.time_us / US_PER_MS;
        value.microseconds = (uint16_t)(version.time_us % US_PER_MS);
        value.origin = version.origin;
    }
    value.deadline_ms = deletion_deadline_ms(space, &value, now_ms);
    if (message->payload.size && !mqtt_message_has_expired(message, now_ms)) {
        if (!mqtt_retained_admit(space, message->topic)) return;
        value.payload = mqtt_payload_add(shard, message);
        value.deadline_ms = mqtt_message_deadline_ms(message);
    }
    mqtt_retained_set(space, message->topic, &value);
    if (value.payload) mqtt_payload_drop(shard, value.payload);
}

// OPERATORS

size_t mqtt_retained_list(struct mqtt_shard *shard, struct rt_bytes space, struct rt_bytes filter,
                          struct rt_buf *cursor, struct mqtt_retained_view *views,
                          size_t count_max) {
    struct mqtt_retained *self = shard->parts[MQTT_PART_RETAINED];
    const struct mqtt_retained_space *found = mqtt_retained_space_find(self, space);
    struct mqtt_retained_search search = {
        .filter = filter, .visits_left = MQTT_RETAINED_VISITS_MAX, .scratch = &self->scratch};
    uint64_t now_ms = mqtt_retained_now_ms(self);
    size_t count = 0;
    if (found) {
        search.index = &found->index;
        search.next = mqtt_retained_at_or_after(search.index, rt_buf_bytes(cursor));
    }
    while (count < count_max) {
        const struct mqtt_retained_topic *topic = mqtt_retained_search_next(&search);
        if (!topic) break;
        if (!mqtt_retained_is_live(topic, now_ms)) continue;
        views[count++] = (struct mqtt_retained_view){.topic = mqtt_retained_name(topic),
                                                     .published_ms = topic->value.published_ms,
                                                     .size = topic->value.payload->size,
                                                     .qos = topic->value.qos};
    }
    rt_buf_clear(cursor);
    if (search.next) rt_buf_append(cursor, mqtt_retained_name(search.next));
    return count;
}

static void on_payload_loaded(struct mqtt_payload_load *load) {
    struct mqtt_retained *self = rt_container_of(load, struct mqtt_retained, read.load);
    struct mqtt_message message;
    bool is_loaded = mqtt_payload_peek(self->shard, self->read.payload, &message);
    assert(is_loaded);
    self->read.done(self->read.request, &message);
}

void mqtt_retained_read(struct mqtt_shard *shard, struct rt_bytes space, struct rt_bytes topic,
                        struct broker_remote_request *request, mqtt_retained_read_fn *done) {
    static const struct broker_refusal busy = {BROKER_REASON_TOO_MANY_REQUESTS,
                                               "The shard is reading another retained message"};
    struct mqtt_retained *self = shard->parts[MQTT_PART_RETAINED];
    struct mqtt_retained_space *found = mqtt_retained_space_find(self, space);
    const struct mqtt_retained_topic *kept =
        found ? mqtt_retained_find(&found->index, topic) : NULL;
    if (!kept || !mqtt_retained_is_live(kept, mqtt_retained_now_ms(self)))
        return done(request, NULL);
    if (self->read.load.loading) return broker_remote_answer(request, &busy, RT_BYTES(NULL, 0));
    self->read.payload = kept->value.payload;
    self->read.request = request;
    self->read.done = done;
    mqtt_payloads_load(shard, &self->read.load, &self->read.payload, 1, on_payload_loaded);
}

bool mqtt_retained_delete(struct mqtt_shard *shard, struct rt_bytes space, struct rt_bytes topic) {
    struct mqtt_retained *self = shard->parts[MQTT_PART_RETAINED];
    struct mqtt_retained_space *found = mqtt_retained_space_find(self, space);
    const struct mqtt_retained_topic *old = found ? mqtt_retained_find(&found->index, topic) : NULL;
    uint64_t now_ms = mqtt_retained_now_ms(self);
    if (!old || !mqtt_retained_is_live(old, now_ms)) return false;
    struct mqtt_retained_value value = old->value;
    value.payload = NULL;
    value.deadline_ms = deletion_deadline_ms(found, &value, now_ms);
    mqtt_retained_set(found, topic, &value);
    return true;
}

uint64_t mqtt_retained_count(const struct mqtt_shard *shard, struct rt_bytes space) {
    const struct mqtt_retained_space *found =
        mqtt_retained_space_find(shard->parts[MQTT_PART_RETAINED], space);
    return found ? found->count : 0;
}

// THE PART

static void *retained_open(struct mqtt_shard *shard) {
    struct mqtt_retained *self = RT_NEW(struct mqtt_retained);
    self->shard = shard;
    self->secret = rt_random_u64(rt_loop_random(shard->loop));
    rt_list_init(&self->answerings);
    rt_list_init(&self->room_answers);
    self->log_limit.burst = 1;
    mqtt_retained_state_init(self);
    return self;
}

static void retained_start(void *state) {
    struct mqtt_retained *self = state;
    mqtt_retained_state_start(self);
    mqtt_feed_set_receiver(self->shard, MQTT_FEED_RETAINED, on_message_offered);
}

static void retained_close(void *state) {
    struct mqtt_retained *self = state;
    mqtt_retained_answerings_fini(self);
    mqtt_retained_capacity_answers_fini(self);
    for (struct mqtt_retained_space *space = self->spaces; space; space = space->hh.next)
        mqtt_retained_fetchings_fini(space);
    mqtt_retained_state_fini(self);
    rt_buf_fini(&self->scratch);
    rt_free(self);
}

const struct mqtt_part_kind mqtt_retained_part = {
    .open = retained_open,
    .apply = mqtt_retained_apply,
    .start = retained_start,
    .write_images = mqtt_retained_write_images,
    .serve = mqtt_retained_serve,
    .close = retained_close,
};
