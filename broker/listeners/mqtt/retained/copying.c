#include "broker/listeners/mqtt/retained/copying.h"

#include "broker/listeners/mqtt/retained/internal.h"
#include "broker/service/rpc/remote_wire.h"
#include "proto/mqtt/names.h"

enum { RANGE_BYTES = 256 << 10, LOAD_COUNT_MAX = 1024 };

// ONE VALUE

void mqtt_retained_copy_write(struct rt_writer *w, const struct mqtt_retained_copy *copy) {
    broker_sized_write(w, copy->name);
    rt_write_be64(w, copy->value.source);
    rt_write_varint(w, copy->value.published_ms);
    rt_write_varint(w, copy->value.microseconds);
    rt_write_varint(w, copy->value.origin);
    rt_write_varint(w, copy->value.deadline_ms + 1);
    rt_write_u8(w, copy->message.topic.size != 0);
    if (copy->message.topic.size) mqtt_message_write(w, &copy->message);
}

bool mqtt_retained_copy_read(struct rt_reader *r, struct mqtt_retained_copy *copy) {
    *copy = (struct mqtt_retained_copy){.name = broker_sized_read(r)};
    copy->value.source = rt_read_be64(r);
    copy->value.published_ms = rt_read_varint(r);
    const uint64_t microseconds = rt_read_varint(r), origin = rt_read_varint(r);
    copy->value.microseconds = (uint16_t)microseconds;
    copy->value.origin = (uint32_t)origin;
    copy->value.deadline_ms = rt_read_varint(r) - 1;
    const bool has_message = rt_read_u8(r);
    if (has_message) mqtt_message_read(r, &copy->message);
    copy->value.qos = copy->message.qos;
    return !rt_reader_failed(r) && microseconds < US_PER_MS && !(origin >> BROKER_ORIGIN_BITS) &&
           proto_mqtt_name_is_valid(copy->name) &&
           (!has_message || rt_bytes_equal(copy->message.topic, copy->name));
}

// WRITING

static const struct mqtt_retained_topic *topic_after(const struct mqtt_retained_space *space,
                                                     struct rt_bytes name) {
    return space ? mqtt_retained_after(&space->index, name) : NULL;
}

static size_t payloads_list(const struct mqtt_retained_space *space,
                            const struct mqtt_retained_topic *topic,
                            struct mqtt_payload *payloads[LOAD_COUNT_MAX]) {
    size_t count = 0, bytes = 0;
    for (size_t i = 0; topic && i < LOAD_COUNT_MAX && bytes < RANGE_BYTES; i++) {
        if (topic->value.payload) {
            payloads[count++] = topic->value.payload;
            bytes += topic->value.payload->size;
        }
        topic = topic_after(space, mqtt_retained_name(topic));
    }
    return count;
}

bool mqtt_retained_range_write(struct mqtt_shard *shard, struct rt_bytes name,
                               struct rt_buf *cursor, struct rt_buf *out,
                               struct mqtt_payload_load *load,
                               void (*loaded)(struct mqtt_payload_load *load)) {
    const struct mqtt_retained_space *space =
        mqtt_retained_space_find(shard->parts[MQTT_PART_RETAINED], name);
    const struct mqtt_retained_topic *topic = topic_after(space, rt_buf_bytes(cursor));
    struct rt_buf values = {0};
    struct rt_writer w = rt_writer_into(&values);
    struct rt_bytes last = {0};
    for (; topic && values.size < RANGE_BYTES; topic = topic_after(space, last)) {
        struct mqtt_retained_copy copy = {.name = mqtt_retained_name(topic), .value = topic->value};
        if (copy.value.payload && !mqtt_payload_peek(shard, copy.value.payload, &copy.message))
            break;
        mqtt_retained_copy_write(&w, &copy);
        last = copy.name;
    }
    if (topic && !last.size) {
        struct mqtt_payload *payloads[LOAD_COUNT_MAX];
        mqtt_payloads_load(shard, load, payloads, payloads_list(space, topic, payloads), loaded);
        return false;
    }
    w = rt_writer_into(out);
    broker_sized_write(&w, rt_buf_bytes(cursor));
    rt_write_u8(&w, !topic);
    rt_write_bytes(&w, rt_buf_bytes(&values));
    rt_buf_fini(&values);
    rt_buf_clear(cursor);
    if (topic) rt_buf_append(cursor, last);
    return true;
}

uint64_t mqtt_retained_replicated_count(const struct mqtt_shard *shard, struct rt_bytes name) {
    const struct mqtt_retained_space *space =
        mqtt_retained_space_find(shard->parts[MQTT_PART_RETAINED], name);
    return space ? space->replicated_count : 0;
}

// APPLYING

// Forgets the writer's topics between two names. An empty `before` is the end.
static void gap_clear(struct mqtt_retained_space *space, const struct mqtt_retained_range *range,
                      struct rt_bytes after, struct rt_bytes before) {
    const struct mqtt_retained_topic *end =
        before.size ? mqtt_retained_from(&space->index, before) : NULL;
    struct rt_buf name = {0};
    for (const struct mqtt_retained_topic *topic;
         (topic = topic_after(space, after)) && topic != end;) {
        rt_buf_clear(&name);
        rt_buf_append(&name, mqtt_retained_name(topic));
        after = rt_buf_bytes(&name);
        if (mqtt_placement(space->name, after) % range->shards == range->shard)
            mqtt_retained_set(space, after, &(struct mqtt_retained_value){0});
    }
    rt_buf_fini(&name);
}

// The position lies before all subscriptions, since that of the original is of another log.
static void copy_set(struct mqtt_retained_space *space, struct mqtt_retained_copy *copy) {
    struct mqtt_shard *shard = space->retained->shard;
    copy->value.position = (struct mqtt_position){-1, -1, 0};
    if (copy->message.topic.size) {
        if (!mqtt_retained_admit(space, copy->name)) return;
        copy->value.payload = mqtt_payload_add(shard, &copy->message);
    }
    mqtt_retained_set(space, copy->name, &copy->value);
    if (copy->value.payload) mqtt_payload_drop(shard, copy->value.payload);
}

rt_err mqtt_retained_range_apply(struct mqtt_shard *shard, struct rt_bytes name,
                                 struct mqtt_retained_range *range) {
    struct mqtt_retained_space *space =
        mqtt_retained_space_get(shard->parts[MQTT_PART_RETAINED], name);
    struct rt_reader r = rt_reader_over(range->bytes);
    struct rt_bytes after = broker_sized_read(&r);
    range->is_last = rt_read_u8(&r);
    if (!space || rt_reader_failed(&r)) return RT_ECORRUPT;
    for (struct mqtt_retained_copy copy; rt_reader_left(&r); after = copy.name) {
        if (!mqtt_retained_copy_read(&r, &copy)) return RT_ECORRUPT;
        if (range->removes) gap_clear(space, range, after, copy.name);
        if (mqtt_shard_has(shard, name, copy.name)) copy_set(space, &copy);
    }
    if (range->removes && range->is_last) gap_clear(space, range, after, RT_BYTES(NULL, 0));
    return RT_OK;
}
