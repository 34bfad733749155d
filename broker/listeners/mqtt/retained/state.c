// The retained topics of a shard: their records, their images, and the removal of expired ones.
#include "broker/listeners/mqtt/core/server.h"
#include "broker/listeners/mqtt/link/wire.h"
#include "broker/listeners/mqtt/retained/internal.h"
#include "broker/service/rpc/remote_wire.h"
#include "proto/mqtt/names.h"
#include "runtime/log.h"
#include "runtime/tick.h"
#include "runtime/resident_size.h"

enum { RECORD_SET = 1, RECORD_CLEAR = 2 };
enum { SWEEP_INTERVAL_MS = 5000, SWEEP_STEP_MS = 100 };
enum { MICROSECOND_BITS = 32 - BROKER_ORIGIN_BITS };
#define DELETIONS_KEPT_MAX_MS (UINT64_C(30) * 24 * 3600 * 1000)

// TOPICS

static uint64_t stored_size(const struct mqtt_retained_value *value) {
    return value->payload ? value->payload->size : 0;
}

// Charges nothing during a replay: it applies values that were replaced long ago, and these must
// not use up the tenant's limit.
static void storage_charge(struct mqtt_retained_space *space) {
    if (space->retained->has_started)
        mqtt_storage_hold(&space->topics, &space->held_bytes, space->stored_bytes);
}

static void value_replace(struct mqtt_retained_space *space, struct mqtt_retained_topic *topic,
                          const struct mqtt_retained_value *value) {
    struct mqtt_shard *shard = space->retained->shard;
    int more = (value->payload != NULL) - (topic->value.payload != NULL);
    space->stored_bytes += stored_size(value) - stored_size(&topic->value);
    storage_charge(space);
    if (value->payload) mqtt_payload_hold(value->payload);
    if (topic->value.payload) mqtt_payload_drop(shard, topic->value.payload);
    topic->value = *value;
    space->count += (uint64_t)more;
    if (!more) return;
    int64_t more_bytes = more * (int64_t)mqtt_retained_cost(mqtt_retained_name(topic));
    space->message_bytes += (uint64_t)more_bytes;
    space->deletion_bytes -= (uint64_t)more_bytes;
    mqtt_count(shard->shards->server, MQTT_STATISTIC_RETAINED, more);
    mqtt_count(shard->shards->server, MQTT_STATISTIC_RETAINED_BYTES, more_bytes);
}

static size_t topic_bytes(struct rt_bytes name) {
    return rt_resident_size(sizeof(struct mqtt_retained_topic) + name.size) + MQTT_PAYLOAD_BYTES;
}

// A topic without a value counts as a deletion.
static struct mqtt_retained_topic *topic_add(struct mqtt_retained_space *space,
                                             struct rt_bytes name) {
    uint64_t priority = rt_random_u64(rt_loop_random(space->retained->shard->loop));
    space->deletion_bytes += mqtt_retained_cost(name);
    mqtt_usage_add(&space->topics, topic_bytes(name));
    return mqtt_retained_insert(&space->index, name, (uint32_t)priority);
}

static void topic_remove(struct mqtt_retained_space *space, struct mqtt_retained_topic *topic) {
    value_replace(space, topic, &(struct mqtt_retained_value){0});
    space->deletion_bytes -= mqtt_retained_cost(mqtt_retained_name(topic));
    mqtt_usage_remove(&space->topics, topic_bytes(mqtt_retained_name(topic)));
    mqtt_retained_remove(&space->index, topic);
}

static void walk_begin(struct mqtt_retained_walk *walk, struct mqtt_retained_space *space) {
    walk->space = space;
    rt_buf_clear(&walk->after);
}

static struct mqtt_retained_topic *walk_next(struct mqtt_retained_walk *walk) {
    for (; walk->space; walk_begin(walk, walk->space->hh.next)) {
        struct mqtt_retained_topic *topic =
            mqtt_retained_after(&walk->space->index, rt_buf_bytes(&walk->after));
        if (!topic) continue;
        rt_buf_clear(&walk->after);
        rt_buf_append(&walk->after, mqtt_retained_name(topic));
        return topic;
    }
    return NULL;
}

// EXPIRY needs no record: a replay finds the same deadline, and searches check it themselves.

static void sweep_schedule_no_later_than(struct mqtt_retained *self, uint64_t deadline_ms) {
    if (deadline_ms < self->sweep_due_ms) self->sweep_due_ms = deadline_ms;
}

// Deletions with a version are kept in case another cluster sends an older value. While they take
// half of their memory limit, each sweep shortens the time for which they are kept.
static void tombstone_retention_adjust(struct mqtt_retained *self) {
    for (struct mqtt_retained_space *space = self->spaces; space; space = space->hh.next) {
        uint64_t kept_ms =
            space->deletions_kept_ms ? space->deletions_kept_ms / 4 : DELETIONS_KEPT_MAX_MS;
        if (kept_ms < MQTT_DELETION_KEPT_MS) kept_ms = MQTT_DELETION_KEPT_MS;
        space->deletions_kept_ms = mqtt_retained_has_many_deletions(space) ? kept_ms : 0;
        if (space->deletions_kept_ms) self->sweep_due_ms = 0;
    }
}

static void topic_sweep(struct mqtt_retained_space *space, struct mqtt_retained_topic *topic,
                        uint64_t now_ms) {
    struct mqtt_retained_value value = topic->value;
    uint64_t age_ms =
        now_ms > value.published_ms ? now_ms - value.published_ms : value.published_ms - now_ms;
    if (value.origin && !value.payload && space->deletions_kept_ms &&
        age_ms > space->deletions_kept_ms)
        return topic_remove(space, topic);
    if (value.deadline_ms > now_ms)
        return sweep_schedule_no_later_than(space->retained, value.deadline_ms);
    if (!value.origin || !mqtt_retained_may_keep_deletion(space)) return topic_remove(space, topic);
    value.payload = NULL;
    value.deadline_ms = UINT64_MAX;
    value_replace(space, topic, &value);
}

static void on_sweep_timer(struct rt_timer *timer) {
    struct mqtt_retained *self = rt_container_of(timer, struct mqtt_retained, sweep_timer);
    uint64_t now_ms = mqtt_retained_now_ms(self);
    if (!self->sweep.space) tombstone_retention_adjust(self);
    if (!self->sweep.space && self->sweep_due_ms <= now_ms) {
        self->sweep_due_ms = UINT64_MAX;
        walk_begin(&self->sweep, self->spaces);
    }
    for (size_t visits = 0; visits < MQTT_RETAINED_VISITS_MAX; visits++) {
        struct mqtt_retained_topic *topic = walk_next(&self->sweep);
        if (!topic) return rt_timer_at_tick(timer, SWEEP_INTERVAL_MS * RT_NS_PER_MS);
        topic_sweep(self->sweep.space, topic, now_ms);
    }
    rt_timer_after(timer, SWEEP_STEP_MS * RT_NS_PER_MS);
}

// NAMESPACES

static void namespace_clear(struct mqtt_retained_space *space) {
    while (space->index.root) topic_remove(space, space->index.root);
}

static void on_rules_changed(struct mqtt_rules_watch *watch) {
    struct mqtt_retained_space *space = rt_container_of(watch, struct mqtt_retained_space, watch);
    struct mqtt_shard *shard = space->retained->shard;
    if (mqtt_rules_space_exists(watch->rules) || !space->index.root) return;
    rt_log_info("mqtt", "retained messages are deleted with their namespace=%.*s shard=%u",
                (int)space->name.size, (const char *)space->name.data, shard->index);
    broker_sized_write(mqtt_record_begin(shard, MQTT_PART_RETAINED, RECORD_CLEAR), space->name);
    mqtt_record_end(shard);
}

static void namespace_watch(struct mqtt_retained_space *space) {
    mqtt_rules_watch_start(&space->watch, space->retained->shard->shards->service, space->name,
                           on_rules_changed);
}

static bool namespace_is_valid(struct rt_bytes name) {
    return mqtt_link_space_is_valid(name) && proto_mqtt_level_count(name) == 2;
}

struct mqtt_retained_space *mqtt_retained_space_find(const struct mqtt_retained *retained,
                                                     struct rt_bytes name) {
    struct mqtt_retained_space *space = NULL;
    if (name.size) HASH_FIND(hh, retained->spaces, name.data, name.size, space);
    return space;
}

struct mqtt_retained_space *mqtt_retained_space_ensure(struct mqtt_retained *retained,
                                                       struct rt_bytes name) {
    struct mqtt_retained_space *space = mqtt_retained_space_find(retained, name);
    if (space || !namespace_is_valid(name)) return space;
    space = rt_alloc_zero(1, sizeof(*space) + name.size);
    memcpy(space->name_bytes, name.data, name.size);
    space->name = RT_BYTES(space->name_bytes, name.size);
    space->retained = retained;
    mqtt_usage_open_state_budget(&space->topics, retained->shard->loop, name);
    mqtt_usage_open_flight_budget(&space->pages, retained->shard->loop, name);
    rt_list_init(&space->fetchings);
    HASH_ADD_KEYPTR(hh, retained->spaces, space->name_bytes, name.size, space);
    if (retained->has_started) namespace_watch(space);
    return space;
}

// RECORDS

static void value_record_write(struct rt_writer *w, const struct mqtt_retained_space *space,
                               struct rt_bytes name, const struct mqtt_retained_value *value) {
    broker_sized_write(w, space->name);
    broker_sized_write(w, name);
    rt_write_varint(w, value->payload ? value->payload->number : 0);
    rt_write_be64(w, value->source);
    rt_write_signed_varint(w, value->position.ledger);
    rt_write_signed_varint(w, value->position.entry);
    uint64_t version = (uint64_t)value->origin << MICROSECOND_BITS | value->microseconds;
    rt_write_varint(w, version << 32 | value->position.index);
    rt_write_varint(w, value->published_ms);
    rt_write_varint(w, value->deadline_ms + 1);  // "never" takes one byte
    rt_write_u8(w, value->qos);
}

static rt_err value_record_apply(struct mqtt_retained_space *space, struct rt_reader *r) {
    struct mqtt_shard *shard = space->retained->shard;
    const struct rt_bytes name = broker_sized_read(r);
    uint64_t number = rt_read_varint(r);
    struct mqtt_retained_value value = {.payload = mqtt_payload_find(shard, number)};
    value.source = rt_read_be64(r);
    value.position.ledger = rt_read_signed_varint(r);
    value.position.entry = rt_read_signed_varint(r);
    uint64_t index = rt_read_varint(r);
    value.position.index = (uint32_t)index;
    value.microseconds = (uint16_t)(index >> 32 & ((1 << MICROSECOND_BITS) - 1));
    value.origin = (uint32_t)(index >> (32 + MICROSECOND_BITS));
    value.published_ms = rt_read_varint(r);
    value.deadline_ms = rt_read_varint(r) - 1;
    value.qos = rt_read_u8(r);
    if (!rt_reader_done(r) || (number && !value.payload) || !proto_mqtt_name_is_valid(name))
        return RT_ECORRUPT;
    struct mqtt_retained_topic *topic = mqtt_retained_find(&space->index, name);
    if (!topic) topic = topic_add(space, name);
    value_replace(space, topic, &value);
    if (value.deadline_ms)
        sweep_schedule_no_later_than(space->retained, value.deadline_ms);
    else
        topic_remove(space, topic);
    return RT_OK;
}

rt_err mqtt_retained_apply(void *state, uint8_t type, struct rt_bytes body) {
    struct rt_reader r = rt_reader_over(body);
    struct mqtt_retained_space *space = mqtt_retained_space_ensure(state, broker_sized_read(&r));
    if (!space) return RT_ECORRUPT;
    if (type == RECORD_SET) return value_record_apply(space, &r);
    if (type != RECORD_CLEAR || !rt_reader_done(&r)) return RT_ECORRUPT;
    namespace_clear(space);
    return RT_OK;
}

rt_err mqtt_retained_change_read(uint8_t type, struct rt_bytes body,
                                 struct mqtt_retained_change *change) {
    struct rt_reader r = rt_reader_over(body);
    *change = (struct mqtt_retained_change){.space = broker_sized_read(&r)};
    if (type == RECORD_SET) {
        change->topic = broker_sized_read(&r);
        change->payload = rt_read_varint(&r);
    }
    const bool is_known = type == RECORD_CLEAR || change->topic.size;
    return is_known && change->space.size && !rt_reader_failed(&r) ? RT_OK : RT_ECORRUPT;
}

void mqtt_retained_set(struct mqtt_retained_space *space, struct rt_bytes name,
                       const struct mqtt_retained_value *value) {
    struct mqtt_shard *shard = space->retained->shard;
    value_record_write(mqtt_record_begin(shard, MQTT_PART_RETAINED, RECORD_SET), space, name,
                       value);
    mqtt_record_end(shard);
    // Marks the topic as done in the running checkpoint pass. Otherwise new topics could keep the
    // pass from ever ending.
    struct mqtt_retained_topic *topic = mqtt_retained_find(&space->index, name);
    if (topic) topic->pass = space->retained->pass;
}

bool mqtt_retained_write_images(void *state, bool is_first_step) {
    struct mqtt_retained *self = state;
    if (is_first_step) {
        self->pass++;
        walk_begin(&self->images, self->spaces);
    }
    while (!mqtt_shard_checkpoint_step_is_full(self->shard)) {
        struct mqtt_retained_topic *topic = walk_next(&self->images);
        if (!topic) return true;
        if (topic->pass == self->pass) continue;
        topic->pass = self->pass;
        value_record_write(mqtt_image_begin(self->shard, MQTT_PART_RETAINED, RECORD_SET),
                           self->images.space, mqtt_retained_name(topic), &topic->value);
        mqtt_record_end(self->shard);
    }
    return false;
}

// OPENING AND CLOSING

void mqtt_retained_state_init(struct mqtt_retained *retained) {
    retained->sweep_due_ms = UINT64_MAX;
    rt_timer_init(&retained->sweep_timer, retained->shard->loop, on_sweep_timer,
                  "mqtt.retained_sweep");
}

void mqtt_retained_state_start(struct mqtt_retained *retained) {
    retained->has_started = true;
    rt_timer_after(&retained->sweep_timer, 0);
    for (struct mqtt_retained_space *space = retained->spaces; space; space = space->hh.next) {
        namespace_watch(space);
        storage_charge(space);
    }
}

void mqtt_retained_state_fini(struct mqtt_retained *retained) {
    struct mqtt_retained_space *space, *next;
    HASH_ITER (hh, retained->spaces, space, next) {
        mqtt_rules_watch_end(&space->watch);
        namespace_clear(space);
        HASH_DEL(retained->spaces, space);
        mqtt_usage_close(&space->topics);
        mqtt_usage_close(&space->pages);
        rt_free(space->allowances);
        rt_free(space);
    }
    rt_timer_cancel(&retained->sweep_timer);
    rt_buf_fini(&retained->images.after);
    rt_buf_fini(&retained->sweep.after);
}
