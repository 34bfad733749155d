// The payloads of a shard, by number and by their place in the log.
#include <assert.h>

#include "broker/listeners/mqtt/log/internal.h"

enum { BUCKETS_MIN = 64, BUCKETS_PER_PAYLOAD_MAX = 8 };

// THE TABLE has one pointer in each payload, where uthash would double the size of the struct.

static struct mqtt_payload **bucket_of(const struct mqtt_payloads *self, uint64_t number) {
    const uint64_t golden_ratio = UINT64_C(0x9e3779b97f4a7c15);
    return &self->buckets[(number * golden_ratio >> 32) & (self->bucket_count - 1)];
}

static void bucket_push(struct mqtt_payloads *self, struct mqtt_payload *payload) {
    struct mqtt_payload **bucket = bucket_of(self, payload->number);
    payload->next_in_bucket = *bucket;
    *bucket = payload;
}

static void table_resize(struct mqtt_payloads *self, size_t bucket_count) {
    rt_free(self->buckets);
    self->buckets = rt_alloc_zero(bucket_count, sizeof(struct mqtt_payload *));
    self->bucket_count = bucket_count;
    rt_list_each (node, &self->by_place) bucket_push(self, mqtt_payload_at(node));
    rt_list_each (node, &self->replayed) bucket_push(self, mqtt_payload_at(node));
}

struct mqtt_payload *mqtt_payload_find(const struct mqtt_shard *shard, uint64_t number) {
    struct mqtt_payload *payload = *bucket_of(&mqtt_log_of(shard)->payloads, number);
    while (payload && payload->number != number) payload = payload->next_in_bucket;
    return payload;
}

static struct mqtt_payload *payload_new(struct mqtt_payloads *self, uint64_t number,
                                        uint32_t size) {
    struct mqtt_payload *payload = rt_alloc(sizeof(*payload));
    *payload = (struct mqtt_payload){.number = number, .size = size, .holds = 1};
    rt_list_init(&payload->link);
    if (++self->count > self->bucket_count) table_resize(self, 2 * self->bucket_count);
    bucket_push(self, payload);
    self->bytes += size;
    if (number > self->last_number) self->last_number = number;
    return payload;
}

static void payload_free(struct mqtt_log *log, struct mqtt_payload *payload) {
    struct mqtt_payloads *self = &log->payloads;
    struct mqtt_payload **at = bucket_of(self, payload->number);
    while (*at != payload) at = &(*at)->next_in_bucket;
    *at = payload->next_in_bucket;
    if (self->walk == &payload->link) self->walk = payload->link.next;
    rt_list_remove(&payload->link);
    mqtt_cache_remove(log->shard.shards->cache, payload);
    self->bytes -= payload->size;
    rt_free(payload);
    if (--self->count * BUCKETS_PER_PAYLOAD_MAX < self->bucket_count &&
        self->bucket_count > BUCKETS_MIN)
        table_resize(self, self->bucket_count / 2);
}

void mqtt_payload_drop(struct mqtt_shard *shard, struct mqtt_payload *payload) {
    assert(payload->holds);
    if (!--payload->holds) payload_free(mqtt_log_of(shard), payload);
}

// WRITING AND READING

void mqtt_payload_move(struct mqtt_log *log, struct mqtt_payload *payload) {
    const struct mqtt_extent extent =
        mqtt_batch_add_message(log, RT_BYTES(payload->cached->bytes, payload->size));
    payload->entry = extent.entry;
    payload->offset = extent.offset;
    rt_list_remove(&payload->link);
    rt_list_push_back(&log->payloads.by_place, &payload->link);
}

void mqtt_payload_write_record(struct mqtt_log *log, const struct mqtt_payload *payload,
                               bool is_image) {
    const uint64_t values[] = {payload->number, payload->entry, payload->offset, payload->size};
    mqtt_batch_add_log_layer_record(log, MQTT_LOG_PAYLOAD, is_image, values,
                                    sizeof(values) / sizeof(values[0]));
}

struct mqtt_payload *mqtt_payload_add(struct mqtt_shard *shard,
                                      const struct mqtt_message *message) {
    struct mqtt_log *log = mqtt_log_of(shard);
    size_t size = mqtt_message_size(message);
    assert(shard->is_serving && size <= UINT32_MAX);
    struct mqtt_payload *payload =
        payload_new(&log->payloads, log->payloads.last_number + 1, (uint32_t)size);
    struct rt_writer w = rt_writer_over(mqtt_cache_add(shard->shards->cache, payload), size);
    mqtt_message_write(&w, message);
    assert(w.written == size);
    mqtt_payload_move(log, payload);
    mqtt_payload_write_record(log, payload, false);
    return payload;
}

struct rt_bytes mqtt_payload_bytes(struct mqtt_shard *shard, struct mqtt_payload *payload) {
    assert(payload->cached);
    // Unpinning again makes the payload the most recently used one.
    if (rt_list_is_linked(&payload->cached->link)) mqtt_cache_unpin(shard->shards->cache, payload);
    return RT_BYTES(payload->cached->bytes, payload->size);
}

bool mqtt_payload_peek(struct mqtt_shard *shard, struct mqtt_payload *payload,
                       struct mqtt_message *message) {
    if (!payload->cached) return false;
    *message = mqtt_message_decode_valid(mqtt_payload_bytes(shard, payload));
    return true;
}

uint64_t mqtt_payloads_first_entry(const struct mqtt_log *log) {
    const struct rt_list *list = &log->payloads.by_place;
    uint64_t first = rt_list_is_empty(list) ? UINT64_MAX : mqtt_payload_at(list->next)->entry;
    return first < log->batches.next_entry ? first : log->batches.next_entry;
}

// THE REPLAY holds each payload until the replay ends, since a later image may name it.

rt_err mqtt_payloads_apply(struct mqtt_log *log, const struct mqtt_record *record) {
    struct mqtt_payloads *self = &log->payloads;
    struct rt_reader r = rt_reader_over(record->body);
    uint64_t number = rt_read_varint(&r);
    uint64_t entry = rt_read_varint(&r);
    uint64_t offset = rt_read_varint(&r);
    uint64_t size = rt_read_varint(&r);
    if (!rt_reader_done(&r) || entry >= log->batches.next_entry || offset >= MQTT_PIECE_BYTES ||
        !size || size > UINT32_MAX || mqtt_payload_find(&log->shard, number))
        return RT_ECORRUPT;
    struct mqtt_payload *payload = payload_new(self, number, (uint32_t)size);
    payload->entry = entry;
    payload->offset = (uint32_t)offset;
    rt_list_push_back(record->is_image ? &self->by_place : &self->replayed, &payload->link);
    return RT_OK;
}

bool mqtt_payloads_finish_replay(struct mqtt_log *log, uint64_t first, uint64_t last) {
    struct mqtt_payloads *self = &log->payloads;
    rt_list_splice(&self->by_place, &self->replayed);
    rt_list_each_safe (node, &self->by_place) mqtt_payload_drop(&log->shard, mqtt_payload_at(node));
    rt_list_each (node, &self->by_place) {
        const struct mqtt_extent extent = mqtt_payload_extent(mqtt_payload_at(node));
        if (extent.entry < first || mqtt_extent_last_entry(extent) > last) return false;
        first = extent.entry;
    }
    return true;
}

void mqtt_payloads_init(struct mqtt_log *log) {
    rt_list_init(&log->payloads.by_place);
    rt_list_init(&log->payloads.replayed);
    table_resize(&log->payloads, BUCKETS_MIN);
}

void mqtt_payloads_fini(struct mqtt_log *log) {
    struct mqtt_payloads *self = &log->payloads;
    rt_list_splice(&self->by_place, &self->replayed);
    rt_list_each_safe (node, &self->by_place) payload_free(log, mqtt_payload_at(node));
    rt_free(self->buckets);
}
