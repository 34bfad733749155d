#include "broker/http/search/found.h"

#include <inttypes.h>

#include "broker/forms/offset_stamp.h"
#include "broker/http/call/fields.h"
#include "proto/protobuf/item_inline.h"
#include "runtime/json/base64_text.h"
#include "runtime/json/json.h"

enum { NAME_BYTES_MAX = 4 << 10, PROPERTIES_BYTES_MAX = 32 << 10 };
// The bytes that JSON adds to a message and to a property.
enum { MESSAGE_BYTES = 256, PROPERTY_BYTES = 32 };

struct proto_pb_item search_field_find(struct rt_bytes metadata, uint32_t number) {
    struct rt_reader r = rt_reader_over(metadata);
    struct proto_pb_item item, found = {0};
    while (proto_pb_next_inline(&r, &item)) {
        if (item.number == number) found = item;
    }
    return found;
}

json_t *search_bound_json(struct search_bound bound, bool has_index) {
    const struct proto_ml_position at = bound.position;
    return has_index ? json_sprintf("%" PRId64 ":%" PRId64 ":%u", at.ledger, at.entry, bound.index)
                     : json_sprintf("%" PRId64 ":%" PRId64, at.ledger, at.entry);
}

static struct rt_bytes bytes_cut(struct rt_bytes bytes, size_t size_max) {
    return RT_BYTES(bytes.data, bytes.size < size_max ? bytes.size : size_max);
}

static size_t base64_add(json_t *object, const char *name, struct rt_bytes bytes) {
    json_t *text = rt_json_base64(bytes);
    json_object_set_new(object, name, text);
    return json_string_length(text);
}

static size_t key_add(json_t *object, const struct broker_entry_message *message) {
    struct rt_buf scratch = {0};
    struct rt_bytes key = search_message_key(message, &scratch);
    size_t bytes = base64_add(object, "key", bytes_cut(key, NAME_BYTES_MAX));
    field_int(object, "keySize", key.size);
    rt_buf_fini(&scratch);
    return bytes;
}

static size_t properties_add(json_t *object, struct broker_properties rest) {
    json_t *pairs = json_array();
    struct proto_pulsar_property pair;
    size_t bytes = 0, omitted = 0;
    while (broker_property_next(&rest, &pair)) {
        size_t size = PROPERTY_BYTES + pair.key.size + pair.value.size;
        if (bytes + size > PROPERTIES_BYTES_MAX) {
            omitted++;
            continue;
        }
        bytes += size;
        json_array_append_new(
            pairs, json_pack("[o, o]", rt_json_text(pair.key), rt_json_text(pair.value)));
    }
    json_object_set_new(object, "properties", pairs);
    if (omitted) field_int(object, "omittedProperties", omitted);
    return bytes;
}

static size_t entry_fields_add(json_t *object, const struct search_found *found) {
    const struct broker_entry_facts *facts = found->facts;
    struct rt_bytes metadata = found->messages->parts.metadata;
    struct rt_bytes version = search_field_find(metadata, PROTO_METADATA_SCHEMA_VERSION).bytes;
    struct rt_bytes producer = bytes_cut(facts->producer, NAME_BYTES_MAX);
    struct rt_reader r = rt_reader_over(version);
    struct broker_offset_stamp stamp;
    if (broker_offset_stamp_read(&facts->parts, &stamp))
        field_int(object, "offset", (uint64_t)stamp.offset + found->id.index);
    field_int(object, "publishTime", facts->publish_ms);
    field_text(object, "producer", producer);
    if (facts->deliver_at_ms > 0) field_int(object, "deliverAt", (uint64_t)facts->deliver_at_ms);
    if (version.size == sizeof(uint64_t)) field_int(object, "schemaVersion", rt_read_be64(&r));
    if (found->messages->is_chunk)
        field_int(object, "chunks", search_field_find(metadata, PROTO_METADATA_NUM_CHUNKS).value);
    if (found->transaction) field_text(object, "transaction", rt_bytes_of(found->transaction));
    return producer.size;
}

json_t *search_found_json(const struct search_found *found, size_t payload_max, size_t *bytes) {
    const struct broker_entry_message *message = &found->messages->items[found->id.index];
    bool is_batch = found->messages->form == BROKER_ENTRY_BATCH;
    uint32_t null_field = is_batch ? (uint32_t)PROTO_SINGLE_NULL_VALUE : PROTO_METADATA_NULL_VALUE;
    json_t *object = json_pack("{s:o}", "id", search_bound_json(found->id, is_batch));
    *bytes += MESSAGE_BYTES + entry_fields_add(object, found);
    field_int(object, "sequenceId", message->sequence);
    if (message->event_time_ms) field_int(object, "eventTime", message->event_time_ms);
    if (message->has_key) *bytes += key_add(object, message);
    *bytes += properties_add(object, message->properties);
    if (found->fault) {
        field_text(object, "fault", rt_bytes_of(found->fault));
    } else if (search_field_find(message->properties.metadata, null_field).value) {
        json_object_set_new(object, "payload", json_null());
    } else {
        field_int(object, "size", found->payload.size);
        *bytes += base64_add(object, "payload", bytes_cut(found->payload, payload_max));
    }
    return object;
}
