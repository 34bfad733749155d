#include "broker/topic/entry_properties.h"

#include "broker/topic/property_inline.h"

// READING

struct broker_properties broker_entry_properties(const struct proto_pulsar_entry *entry) {
    return (struct broker_properties){entry->metadata, PROTO_METADATA_PROPERTIES};
}

struct proto_pulsar_property broker_property_decode(struct rt_bytes encoded) {
    struct proto_pulsar_property property = {0};
    struct rt_reader r = rt_reader_over(encoded);
    struct proto_pb_item item;
    while (proto_pb_next(&r, &item)) {
        if (item.wire != PROTO_PB_LENGTH) continue;
        if (item.number == BROKER_PAIR_KEY) property.key = item.bytes;
        if (item.number == BROKER_PAIR_VALUE) property.value = item.bytes;
    }
    return property;
}

bool broker_property_next(struct broker_properties *rest, struct proto_pulsar_property *property) {
    struct rt_reader r = rt_reader_over(rest->metadata);
    bool is_found = broker_property_next_inline(&r, rest->field, property);
    rest->metadata = is_found ? rt_read_rest(&r) : (struct rt_bytes){0};
    return is_found;
}

bool broker_property_find(struct broker_properties properties, struct rt_bytes name,
                          struct rt_bytes *value) {
    struct proto_pulsar_property property;
    bool is_found = false;
    while (broker_property_next(&properties, &property)) {
        if (!rt_bytes_equal(property.key, name)) continue;
        *value = property.value;
        is_found = true;
    }
    return is_found;
}

struct rt_bytes broker_entry_prefix(const struct proto_pulsar_entry *entry) {
    enum { MAGIC_AND_SIZE = 6 };
    if (!entry->broker_metadata.data) return (struct rt_bytes){0};
    return RT_BYTES(entry->broker_metadata.data - MAGIC_AND_SIZE,
                    entry->broker_metadata.size + MAGIC_AND_SIZE);
}

// WRITING

enum { HEAD_SIZE = 10 };  // of an entry: magic, checksum, and the size of the metadata

void broker_field_write_number(struct rt_writer *w, uint32_t field, uint64_t value) {
    rt_write_varint(w, (uint64_t)field << 3 | PROTO_PB_VARINT);
    rt_write_varint(w, value);
}

static void length_write(struct rt_writer *w, uint32_t field, size_t size) {
    rt_write_varint(w, (uint64_t)field << 3 | PROTO_PB_LENGTH);
    rt_write_varint(w, size);
}

void broker_field_write_bytes(struct rt_writer *w, uint32_t field, struct rt_bytes value) {
    length_write(w, field, value.size);
    rt_write_bytes(w, value);
}

static void additions_write(const struct broker_entry_edit *edit, struct rt_writer *w) {
    for (size_t i = 0; i < edit->added_count; i++) {
        length_write(w, PROTO_METADATA_PROPERTIES,
                     proto_pb_size(&proto_pulsar_property_message, &edit->added[i]));
        proto_pb_encode(&proto_pulsar_property_message, &edit->added[i], w);
    }
}

static bool is_field_dropped_by_edit(const struct broker_entry_edit *edit,
                                     const struct proto_pb_item *item) {
    if (item->number < 64 && edit->dropped_fields & BROKER_METADATA_BIT(item->number)) return true;
    if (item->number != PROTO_METADATA_PROPERTIES || item->wire != PROTO_PB_LENGTH) return false;
    struct rt_bytes name = broker_property_decode(item->bytes).key;
    for (size_t i = 0; i < edit->added_count; i++) {
        if (rt_bytes_equal(name, edit->added[i].key)) return true;
    }
    for (size_t i = 0; i < edit->removed_count; i++) {
        if (rt_bytes_equal(name, edit->removed[i])) return true;
    }
    return false;
}

static bool metadata_write(struct rt_bytes metadata, const struct broker_entry_edit *edit,
                           struct rt_writer *w) {
    struct rt_reader r = rt_reader_over(metadata);
    struct proto_pb_item item;
    bool has_added = false;
    for (const uint8_t *begin = r.at; proto_pb_next(&r, &item); begin = r.at) {
        if (!has_added && item.number >= PROTO_METADATA_PROPERTIES) {
            additions_write(edit, w);
            has_added = true;
        }
        if (!is_field_dropped_by_edit(edit, &item))
            rt_write_bytes(w, RT_BYTES(begin, (size_t)(r.at - begin)));
    }
    if (!has_added) additions_write(edit, w);
    rt_write_bytes(w, edit->fields);
    return !rt_reader_failed(&r);
}

rt_err broker_entry_edit(const struct proto_pulsar_entry *entry,
                         const struct broker_entry_edit *edit, struct rt_buf *out) {
    struct rt_buf metadata = {0};
    struct rt_writer w = rt_writer_into(&metadata);
    rt_buf_reserve(&metadata, entry->metadata.size + edit->fields.size);
    bool is_valid = metadata_write(entry->metadata, edit, &w);
    if (is_valid) {
        const struct rt_bytes prefix =
            edit->drops_broker_metadata ? (struct rt_bytes){0} : broker_entry_prefix(entry);
        rt_buf_reserve(out, prefix.size + HEAD_SIZE + metadata.size + entry->payload.size);
        w = rt_writer_into(out);
        rt_write_bytes(&w, prefix);
        proto_pulsar_entry_head_encode(rt_buf_bytes(&metadata), entry->payload, &w);
        rt_write_bytes(&w, entry->payload);
    }
    rt_buf_fini(&metadata);
    return is_valid ? RT_OK : RT_EPROTO;
}

rt_err broker_entry_join_chunks(struct proto_pulsar_entry last, struct rt_bytes payloads,
                                struct rt_buf *out) {
    static const struct broker_entry_edit whole = {
        .dropped_fields = BROKER_METADATA_BIT(PROTO_METADATA_NUM_CHUNKS) |
                          BROKER_METADATA_BIT(PROTO_METADATA_CHUNK_ID)};
    last.payload = payloads;
    return broker_entry_edit(&last, &whole, out);
}
