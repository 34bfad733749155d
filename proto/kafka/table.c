#include "proto/kafka/table.h"

#include <assert.h>

int64_t proto_kafka_integer_get(enum proto_kafka_kind kind, const void *member) {
    switch (kind) {
    case PROTO_KAFKA_KIND_BOOL: return *(const bool *)member;
    case PROTO_KAFKA_KIND_INT8: return *(const int8_t *)member;
    case PROTO_KAFKA_KIND_INT16: return *(const int16_t *)member;
    case PROTO_KAFKA_KIND_INT32: return *(const int32_t *)member;
    default: assert(kind == PROTO_KAFKA_KIND_INT64); return *(const int64_t *)member;
    }
}

void proto_kafka_integer_set(enum proto_kafka_kind kind, void *member, int64_t value) {
    switch (kind) {
    case PROTO_KAFKA_KIND_BOOL: *(bool *)member = value != 0; break;
    case PROTO_KAFKA_KIND_INT8: *(int8_t *)member = (int8_t)value; break;
    case PROTO_KAFKA_KIND_INT16: *(int16_t *)member = (int16_t)value; break;
    case PROTO_KAFKA_KIND_INT32: *(int32_t *)member = (int32_t)value; break;
    default: assert(kind == PROTO_KAFKA_KIND_INT64); *(int64_t *)member = value;
    }
}

static void set_defaults(const struct proto_kafka_table *table, uint8_t *zeroed) {
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        if (field->initial) {
            proto_kafka_integer_set(field->kind, zeroed + field->offset, field->initial);
        } else if (field->table && field->shape == PROTO_KAFKA_SHAPE_ONE) {
            set_defaults(field->table, zeroed + field->offset);
        }
    }
}

void *proto_kafka_new(struct rt_arena *arena, const struct proto_kafka_table *table, size_t count) {
    uint8_t *items = rt_arena_zero(arena, count, table->size);
    if (count) set_defaults(table, items);
    for (size_t i = 1; i < count; i++) memcpy(items + i * table->size, items, table->size);
    return items;
}
