#include "proto/protobuf/protobuf.h"

#include <string.h>

#include "proto/protobuf/decode_limit.h"
#include "proto/protobuf/item_inline.h"
#include "proto/protobuf/protobuf_fields.h"

bool proto_pb_next(struct rt_reader *r, struct proto_pb_item *item) {
    return proto_pb_next_inline(r, item);
}

// READING

// Most messages have their fields in the order of the table, so the search starts after the last
// field found.
static const struct proto_pb_field *field_find(const struct proto_pb_message *message,
                                               uint32_t number, size_t *next) {
    for (size_t i = 0; i < message->field_count; i++) {
        size_t at = *next + i < message->field_count ? *next + i : *next + i - message->field_count;
        if (message->fields[at].number != number) continue;
        *next = at + 1 < message->field_count ? at + 1 : 0;
        return &message->fields[at];
    }
    return NULL;
}

static enum proto_pb_wire wire_of(const struct proto_pb_field *field) {
    if (proto_pb_field_is_length(field)) return PROTO_PB_LENGTH;
    return field->type == PROTO_PB_DOUBLE ? PROTO_PB_FIXED64 : PROTO_PB_VARINT;
}

static bool is_packed(const struct proto_pb_field *field, const struct proto_pb_item *item) {
    return field->label == PROTO_PB_REPEATED && item->wire == PROTO_PB_LENGTH &&
           wire_of(field) == PROTO_PB_VARINT;
}

static bool value_is_known(const struct proto_pb_field *field, uint64_t value) {
    return field->type != PROTO_PB_ENUM || proto_pb_name_of(field->names, (int32_t)value);
}

static bool field_accepts_item(const struct proto_pb_field *field,
                               const struct proto_pb_item *item) {
    if (is_packed(field, item)) return true;
    return item->wire == wire_of(field) && value_is_known(field, item->value);
}

static rt_err packed_read(const struct proto_pb_field *field, struct rt_bytes bytes,
                          struct rt_arena *arena, size_t arena_max, void *record) {
    struct rt_reader r = rt_reader_over(bytes);
    while (rt_reader_left(&r)) {
        uint64_t value = rt_read_varint(&r);
        if (rt_reader_failed(&r)) return RT_EPROTO;
        if (!value_is_known(field, value)) continue;
        proto_pb_value_store(field->type, value, proto_pb_field_take(field, arena, record));
        if (arena->used_bytes > arena_max) return RT_ETOOBIG;
    }
    return RT_OK;
}

static rt_err field_read(const struct proto_pb_field *field, const struct proto_pb_item *item,
                         struct rt_arena *arena, size_t arena_max, void *record) {
    if (is_packed(field, item)) return packed_read(field, item->bytes, arena, arena_max, record);
    void *at = proto_pb_field_take(field, arena, record);
    if (field->label == PROTO_PB_REPEATED && arena->used_bytes > arena_max) return RT_ETOOBIG;
    if (field->type == PROTO_PB_MESSAGE) {
        return proto_pb_decode_within(field->message, item->bytes, arena, arena_max, at);
    }
    if (proto_pb_field_is_bytes(field)) {
        *(struct rt_bytes *)at = item->bytes;
    } else {
        proto_pb_value_store(field->type, item->value, at);
    }
    return RT_OK;
}

rt_err proto_pb_decode(const struct proto_pb_message *message, struct rt_bytes bytes,
                       struct rt_arena *arena, void *record) {
    return proto_pb_decode_within(message, bytes, arena, SIZE_MAX, record);
}

rt_err proto_pb_decode_within(const struct proto_pb_message *message, struct rt_bytes bytes,
                              struct rt_arena *arena, size_t arena_max, void *record) {
    memset(record, 0, message->size);
    if (message->has_presets) proto_pb_presets_store(message, record);
    struct rt_reader r = rt_reader_over(bytes);
    struct proto_pb_item item;
    uint64_t seen = 0;
    size_t next = 0;
    while (proto_pb_next(&r, &item)) {
        const struct proto_pb_field *field = field_find(message, item.number, &next);
        if (!field || !field_accepts_item(field, &item)) continue;
        rt_err err = field_read(field, &item, arena, arena_max, record);
        if (err) return err;
        seen |= UINT64_C(1) << (field - message->fields);
    }
    if (rt_reader_failed(&r) || !proto_pb_has_required(message, seen)) return RT_EPROTO;
    return RT_OK;
}

// WRITING

size_t proto_pb_varint_size(uint64_t value) {
    size_t size = 1;
    for (; value >= 0x80; value >>= 7) size++;
    return size;
}

static size_t delimited_item_length(const struct proto_pb_field *field, const void *item) {
    if (proto_pb_field_is_bytes(field)) return ((const struct rt_bytes *)item)->size;
    return proto_pb_size(field->message, item);
}

static size_t item_size(const struct proto_pb_field *field, const void *item) {
    if (field->type == PROTO_PB_DOUBLE) return sizeof(uint64_t);
    if (!proto_pb_field_is_length(field)) {
        return proto_pb_varint_size(proto_pb_value_load(field->type, item));
    }
    size_t size = delimited_item_length(field, item);
    return proto_pb_varint_size(size) + size;
}

static uint32_t tag_of(const struct proto_pb_field *field) {
    return field->number << 3 | wire_of(field);
}

static size_t field_size(const struct proto_pb_field *field, const void *record) {
    size_t count = proto_pb_field_count(field, record);
    if (!count) return 0;
    const char *item = proto_pb_field_items(field, record);
    size_t total = count * proto_pb_varint_size(tag_of(field));
    for (; count; count--, item += proto_pb_field_item_size(field)) total += item_size(field, item);
    return total;
}

size_t proto_pb_size(const struct proto_pb_message *message, const void *record) {
    size_t size = 0;
    for (size_t i = 0; i < message->field_count; i++) {
        size += field_size(&message->fields[i], record);
    }
    return size;
}

static void item_write(const struct proto_pb_field *field, const void *item, struct rt_writer *w) {
    rt_write_varint(w, tag_of(field));
    if (field->type == PROTO_PB_DOUBLE) {
        rt_write_le64(w, proto_pb_value_load(field->type, item));
    } else if (!proto_pb_field_is_length(field)) {
        rt_write_varint(w, proto_pb_value_load(field->type, item));
    } else {
        rt_write_varint(w, delimited_item_length(field, item));
        if (field->type == PROTO_PB_MESSAGE) {
            proto_pb_encode(field->message, item, w);
        } else if (((const struct rt_bytes *)item)->data) {
            rt_write_bytes(w, *(const struct rt_bytes *)item);
        }
    }
}

static void field_write(const struct proto_pb_field *field, const void *record,
                        struct rt_writer *w) {
    size_t count = proto_pb_field_count(field, record);
    if (!count) return;
    const char *item = proto_pb_field_items(field, record);
    for (; count; count--, item += proto_pb_field_item_size(field)) item_write(field, item, w);
}

void proto_pb_encode(const struct proto_pb_message *message, const void *record,
                     struct rt_writer *w) {
    for (size_t i = 0; i < message->field_count; i++) field_write(&message->fields[i], record, w);
}
