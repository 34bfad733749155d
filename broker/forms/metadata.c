#include "broker/forms/metadata.h"

#include "proto/protobuf/item_inline.h"
#include "runtime/codec.h"

enum { PAIR_KEY = 1, PAIR_VALUE = 2 };  // fields of KeyValue

// READING

struct proto_pulsar_property form_property_decode(struct rt_bytes encoded) {
    struct proto_pulsar_property property = {RT_BYTES_LITERAL(""), RT_BYTES_LITERAL("")};
    struct rt_reader r = rt_reader_over(encoded);
    struct proto_pb_item item;
    while (proto_pb_next_inline(&r, &item)) {
        if (item.wire != PROTO_PB_LENGTH) continue;
        if (item.number == PAIR_KEY) property.key = item.bytes;
        if (item.number == PAIR_VALUE) property.value = item.bytes;
    }
    return property;
}

bool form_is_property_of_form(const struct proto_pb_item *field) {
    if (field->number != PROTO_METADATA_PROPERTIES) return false;
    struct proto_pulsar_property property = form_property_decode(field->bytes);
    return rt_bytes_equal(property.key, FORM_PROPERTY.key) &&
           rt_bytes_equal(property.value, FORM_PROPERTY.value);
}

static void event_time_set(struct form_message *message, uint64_t event_ms) {
    message->timestamp = (int64_t)event_ms;
    message->has_timestamp = message->timestamp > 0;
}

// Reads our header and timestamp fields, which have the same numbers in an entry's and a batched
// message's metadata.
static void headers_or_timestamp_apply(struct form_message *message,
                                       const struct proto_pb_item *item) {
    if (item->number == BROKER_FORM_HEADERS_FIELD) message->exact_headers = item->bytes;
    if (item->number != BROKER_FORM_TIMESTAMP_FIELD) return;
    message->timestamp = (int64_t)item->value;
    message->has_timestamp = true;
}

static void entry_field_apply(struct form_metadata *self, const struct proto_pb_item *item) {
    struct form_message *message = &self->message;
    bool is_number = item->wire == PROTO_PB_VARINT;
    switch (item->number) {
    case PROTO_METADATA_PUBLISH_TIME: self->publish_ms = (int64_t)(item->value & INT64_MAX); break;
    case PROTO_METADATA_PROPERTIES:
        message->has_properties = true;
        self->has_form_property |= form_is_property_of_form(item);
        break;
    case PROTO_METADATA_REPLICATED_FROM:
        self->is_replicated |= item->wire == PROTO_PB_LENGTH;
        break;
    case PROTO_METADATA_COMPRESSION: self->compression = item->value; break;
    case PROTO_METADATA_UNCOMPRESSED_SIZE: self->plain_size = item->value; break;
    case PROTO_METADATA_NUM_MESSAGES:  // counted as the topic counts it when it gives out offsets
        if (!is_number) break;
        self->is_batch = true;
        self->count = item->value > 0 && item->value <= INT32_MAX ? (uint32_t)item->value : 1;
        break;
    case PROTO_METADATA_ENCRYPTION_KEYS: self->is_encrypted = true; break;
    case PROTO_METADATA_MARKER_TYPE: self->is_marker |= is_number; break;
    case PROTO_METADATA_NUM_CHUNKS: self->chunks = item->value; break;
    case PROTO_METADATA_CHUNK_ID: self->chunk = item->value; break;
    case BROKER_FORM_MARK_FIELD: self->mark = item->bytes; break;
    case PROTO_METADATA_PARTITION_KEY: message->key = item->bytes; break;
    case PROTO_METADATA_PARTITION_KEY_IS_BASE64: message->is_base64 = item->value != 0; break;
    case PROTO_METADATA_PARTITION_KEY_IS_NULL: message->has_null_key = item->value != 0; break;
    case PROTO_METADATA_ORDERING_KEY: message->ordering_key = item->bytes; break;
    case PROTO_METADATA_EVENT_TIME: event_time_set(message, item->value); break;
    case PROTO_METADATA_NULL_VALUE: message->has_null_value = item->value != 0; break;
    default: headers_or_timestamp_apply(message, item); break;
    }
}

struct form_metadata form_metadata_read(const struct proto_pulsar_entry *entry) {
    struct form_metadata self = {
        .message = {.metadata = entry->metadata, .properties_field = PROTO_METADATA_PROPERTIES},
        .count = 1};
    struct rt_reader r = rt_reader_over(entry->metadata);
    struct proto_pb_item item;
    while (proto_pb_next_inline(&r, &item)) entry_field_apply(&self, &item);
    return self;
}

bool form_payload_expand(const struct form_metadata *metadata, struct broker_form_scratch *scratch,
                         struct rt_bytes *payload) {
    struct rt_buf *plain = &scratch->plain;
    struct rt_bytes packed = *payload;
    if (metadata->count > BROKER_FORM_RECORDS_MAX) return false;
    if (!metadata->compression) return true;
    if (metadata->compression >= RT_CODEC_COUNT ||
        metadata->plain_size > BROKER_FORM_PULSAR_PLAIN_MAX ||
        (scratch->pulsar_plain_max && metadata->plain_size > scratch->pulsar_plain_max))
        return false;
    rt_buf_clear(plain);
    rt_buf_reserve(plain, metadata->plain_size + 1);
    *payload = RT_BYTES(plain->data, metadata->plain_size);
    return !rt_codec_expand((enum rt_codec)metadata->compression, packed, plain->data,
                            payload->size);
}

bool form_message_next(struct rt_reader *payload, struct form_message *message) {
    *message = (struct form_message){.metadata = rt_read_bytes(payload, rt_read_be32(payload)),
                                     .properties_field = PROTO_SINGLE_PROPERTIES};
    struct rt_reader r = rt_reader_over(message->metadata);
    struct proto_pb_item item;
    uint64_t size = UINT64_MAX;  // the field is required
    while (proto_pb_next_inline(&r, &item)) {
        switch (item.number) {
        case PROTO_SINGLE_PROPERTIES: message->has_properties = true; break;
        case PROTO_SINGLE_PARTITION_KEY: message->key = item.bytes; break;
        case PROTO_SINGLE_PARTITION_KEY_IS_BASE64: message->is_base64 = item.value != 0; break;
        case PROTO_SINGLE_PARTITION_KEY_IS_NULL: message->has_null_key = item.value != 0; break;
        case PROTO_SINGLE_ORDERING_KEY: message->ordering_key = item.bytes; break;
        case PROTO_SINGLE_PAYLOAD_SIZE: size = item.value; break;
        case PROTO_SINGLE_COMPACTED_OUT: message->is_removed = item.value != 0; break;
        case PROTO_SINGLE_EVENT_TIME: event_time_set(message, item.value); break;
        case PROTO_SINGLE_NULL_VALUE: message->has_null_value = item.value != 0; break;
        default: headers_or_timestamp_apply(message, &item); break;
        }
    }
    message->value = rt_read_bytes(payload, (size_t)size);
    return !rt_reader_failed(&r) && !rt_reader_failed(payload);
}

int64_t form_message_timestamp(const struct form_message *message,
                               const struct form_metadata *entry) {
    return message->has_timestamp ? message->timestamp : entry->publish_ms;
}

// WRITING

void form_write_number(struct rt_writer *w, uint32_t field, uint64_t value) {
    rt_write_varint(w, (uint64_t)field << 3 | PROTO_PB_VARINT);
    rt_write_varint(w, value);
}

static void length_write(struct rt_writer *w, uint32_t field, size_t size) {
    rt_write_varint(w, (uint64_t)field << 3 | PROTO_PB_LENGTH);
    rt_write_varint(w, size);
}

void form_write_bytes(struct rt_writer *w, uint32_t field, struct rt_bytes value) {
    length_write(w, field, value.size);
    rt_write_bytes(w, value);
}

// Returns the encoded size of a text field, with its tag and its length.
static size_t pair_field_size(struct rt_bytes text) {
    size_t size = 2 + text.size;
    for (size_t rest = text.size >> 7; rest; rest >>= 7) size++;
    return size;
}

void form_write_property(struct rt_writer *w, uint32_t field,
                         struct proto_pulsar_property property) {
    length_write(w, field, pair_field_size(property.key) + pair_field_size(property.value));
    form_write_bytes(w, PAIR_KEY, property.key);
    form_write_bytes(w, PAIR_VALUE, property.value);
}

void form_write_prefix(struct rt_writer *w, const struct proto_pulsar_entry *entry) {
    enum { MAGIC_AND_SIZE = 6 };
    struct rt_bytes stored = entry->broker_metadata;
    if (stored.data)
        rt_write_bytes(w, RT_BYTES(stored.data - MAGIC_AND_SIZE, stored.size + MAGIC_AND_SIZE));
}

size_t form_sized_begin(struct rt_buf *out) {
    rt_buf_reserve(out, sizeof(uint32_t));
    out->size += sizeof(uint32_t);
    return out->size;
}

void form_sized_end(struct rt_buf *out, size_t start) {
    struct rt_writer w = rt_writer_over(out->data + start - sizeof(uint32_t), sizeof(uint32_t));
    rt_write_be32(&w, (uint32_t)(out->size - start));
}
