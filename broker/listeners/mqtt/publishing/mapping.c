// Keeps the messages of an MQTT topic in order when they move to another partition. Shards read
// partitions in parallel. So new rules, or a new number of partitions, take effect only when the
// earlier messages are stored and have been offered to all shards. The log records the mapping in
// use, for the next owner.
#include "broker/listeners/mqtt/publishing/state.h"
#include "runtime/digest/siphash.h"

// The timeout outlasts a failover. When it expires, ordering is given up, so that a blocked topic
// or a stuck shard no longer holds up the namespace.
enum { VALUE_BITS = 32, TIMEOUT_S = 60 };

struct mqtt_used_mapping {
    UT_hash_handle hh;
    uint32_t key;  // has its highest bit set, as the record needs
    uint32_t value;
};

static struct mqtt_used_mapping *used_mapping_find(const struct mqtt_publishing *self,
                                                   uint32_t key) {
    struct mqtt_used_mapping *used = NULL;
    HASH_FIND(hh, self->mappings, &key, sizeof(key), used);
    return used;
}

// RECORDS. Geminga 0.3 misreads a mapping record as an epoch, so a record with the real epoch
// follows each one.

void mqtt_mappings_apply(struct mqtt_publishing *self, uint64_t number) {
    uint32_t key = (uint32_t)(number >> VALUE_BITS);
    struct mqtt_used_mapping *used = used_mapping_find(self, key);
    if (!used) {
        used = RT_NEW(struct mqtt_used_mapping);
        used->key = key;
        HASH_ADD(hh, self->mappings, key, sizeof(key), used);
    }
    used->value = (uint32_t)number;
}

static void mapping_record_add(struct mqtt_publishing *self, uint32_t key, uint32_t value) {
    const uint64_t numbers[] = {(uint64_t)key << VALUE_BITS | value, self->epoch};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        rt_write_varint(mqtt_record_begin(self->shard, MQTT_PART_PUBLISHING, MQTT_PUBLISHING_EPOCH),
                        numbers[i]);
        mqtt_record_end(self->shard);
    }
    self->epoch_mark = mqtt_shard_current_batch(self->shard);
}

void mqtt_mappings_write_images(const struct mqtt_publishing *self) {
    for (const struct mqtt_used_mapping *used = self->mappings; used; used = used->hh.next) {
        rt_write_varint(mqtt_image_begin(self->shard, MQTT_PART_PUBLISHING, MQTT_PUBLISHING_EPOCH),
                        (uint64_t)used->key << VALUE_BITS | used->value);
        mqtt_record_end(self->shard);
    }
}

void mqtt_mappings_free(struct mqtt_publishing *self) {
    struct mqtt_used_mapping *used = self->mappings;
    HASH_CLEAR(hh, self->mappings);
    for (struct mqtt_used_mapping *next; used; used = next) {
        next = used->hh.next;
        rt_free(used);
    }
}

// CHANGES

void mqtt_mapping_fini(struct mqtt_mapping *mapping) {
    mqtt_catch_up_abandon(&mapping->catch_up);
    rt_timer_cancel(&mapping->timeout);
}

static void mapping_change_allow(struct mqtt_mapping *self) {
    mqtt_mapping_fini(self);
    self->may_change = true;
    rt_flush_later(self->publisher->shard->loop, &self->publisher->step);
}

static void on_shards_caught_up(struct mqtt_catch_up *catch_up) {
    mapping_change_allow(rt_container_of(catch_up, struct mqtt_mapping, catch_up));
}

static void on_mapping_change_timeout(struct rt_timer *timer) {
    struct mqtt_mapping *self = rt_container_of(timer, struct mqtt_mapping, timeout);
    const struct mqtt_publisher *publisher = self->publisher;
    rt_log_warn("mqtt",
                "new rules or partitions are used although earlier messages are not stored or "
                "read, so later ones may overtake them namespace=%.*s shard=%u",
                (int)publisher->space.size, (const char *)publisher->space.data,
                publisher->shard->index);
    mapping_change_allow(self);
}

void mqtt_mapping_init(struct mqtt_mapping *mapping, struct mqtt_publisher *publisher,
                       struct rt_bytes topic) {
    uint64_t hash = rt_siphash(rt_siphash(0, 0, rt_buf_bytes(&publisher->space)), 0, topic);
    mapping->publisher = publisher;
    mapping->key = (uint32_t)((hash | MQTT_MAPPING_BIT) >> VALUE_BITS);
    rt_timer_init(&mapping->timeout, publisher->shard->loop, on_mapping_change_timeout,
                  "mqtt.mapping");
}

// Restarts the catch-up if the rules have changed, since shards reply only while they have the
// rules of the call.
static void catch_up_ensure(struct mqtt_mapping *self) {
    const struct mqtt_publisher *publisher = self->publisher;
    uint32_t digest = mqtt_rules_digest(mqtt_feed_rules(publisher->feed));
    if (self->catch_up.calls && self->catch_up.digest == digest) return;
    mqtt_catch_up_abandon(&self->catch_up);
    self->catch_up = (struct mqtt_catch_up){.space = rt_buf_bytes(&publisher->space),
                                            .shard_count = publisher->shard->count,
                                            .digest = digest,
                                            .feed = publisher->feed,
                                            .done = on_shards_caught_up};
    mqtt_catch_up_start(&self->catch_up, publisher->shard->shards);
}

bool mqtt_mapping_is_in_use(struct mqtt_mapping *mapping, uint32_t value) {
    struct mqtt_publishing *publishing = mapping->publisher->publishing;
    if (!mapping->used) mapping->used = used_mapping_find(publishing, mapping->key);
    if (!mapping->used || (mapping->may_change && mapping->used->value != value)) {
        mapping_record_add(publishing, mapping->key, value);
        mapping->used = used_mapping_find(publishing, mapping->key);
    }
    if (mapping->used->value != value) return false;
    mapping->may_change = false;
    if (rt_timer_is_armed(&mapping->timeout)) mqtt_mapping_fini(mapping);  // it has changed back
    return true;
}

void mqtt_mapping_change(struct mqtt_mapping *mapping, bool is_drained) {
    if (!rt_timer_is_armed(&mapping->timeout))
        rt_timer_after(&mapping->timeout, TIMEOUT_S * RT_NS_PER_S);
    if (is_drained) return catch_up_ensure(mapping);
    mapping->publisher->awaits_results = true;
}
