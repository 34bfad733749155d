#include "tests/lib/kafka_samples.h"

#define DRAW(self, values) \
    (values)[rt_random_below(&(self)->random, sizeof(values) / sizeof((values)[0]))]

static void struct_fill(struct kafka_sampler *self, const struct proto_kafka_table *table,
                        uint8_t *value);

static bool has_bytes(const struct proto_kafka_field *field) {
    return field->kind == PROTO_KAFKA_KIND_STRING || field->kind == PROTO_KAFKA_KIND_BYTES ||
           field->kind == PROTO_KAFKA_KIND_RECORDS;
}

static void item_fill(struct kafka_sampler *self, const struct proto_kafka_field *field,
                      void *item) {
    static const int64_t integers[] = {0,         1,         2,         3,
                                       100,       -1,        -2,        -3,
                                       INT8_MAX,  INT16_MAX, INT16_MIN, INT32_MAX,
                                       INT32_MIN, INT64_MAX, INT64_MIN, 0x0102030405060708};
    static const size_t sizes[] = {0, 0, 1, 2, 5, 5, 16, 127};
    if (field->table) return struct_fill(self, field->table, item);
    if (has_bytes(field)) {
        size_t size = DRAW(self, sizes);
        void *data = rt_arena_alloc(self->arena, size);
        rt_random_fill(&self->random, data, size);
        *(struct rt_bytes *)item = RT_BYTES(data, size);
    } else if (field->kind <= PROTO_KAFKA_KIND_INT64) {
        proto_kafka_integer_set(field->kind, item, DRAW(self, integers));
    } else {
        rt_random_fill(&self->random, item, field->item_size);
    }
    if (self->adjust) self->adjust(self, field, item);
}

static void field_fill(struct kafka_sampler *self, const struct proto_kafka_field *field,
                       void *member) {
    static const size_t counts[] = {0, 1, 1, 1, 1, 2, 2, 3};
    if (field->shape == PROTO_KAFKA_SHAPE_ONE) return item_fill(self, field, member);
    bool is_array = field->shape == PROTO_KAFKA_SHAPE_ARRAY;
    struct proto_kafka_array array = {.count = is_array && !field->tagged ? DRAW(self, counts) : 1};
    array.items = field->table ? proto_kafka_new(self->arena, field->table, array.count)
                               : rt_arena_zero(self->arena, array.count, field->item_size);
    for (size_t i = 0; i < array.count; i++)
        item_fill(self, field, array.items + i * field->item_size);
    memcpy(member, &array, is_array ? sizeof(array) : sizeof(array.items));
}

static void struct_fill(struct kafka_sampler *self, const struct proto_kafka_table *table,
                        uint8_t *value) {
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        bool may_be_absent = field->tagged || field->shape == PROTO_KAFKA_SHAPE_OPTIONAL ||
                             (proto_kafka_field_is_nullable(field, self->version) &&
                              field->kind != PROTO_KAFKA_KIND_RECORDS);
        if (may_be_absent && rt_random_below(&self->random, 3) == 0) continue;
        if (proto_kafka_field_exists(field, self->version))
            field_fill(self, field, value + field->offset);
    }
}

void *kafka_sample(struct kafka_sampler *sampler, const struct proto_kafka_table *table) {
    void *value = proto_kafka_new(sampler->arena, table, 1);
    struct_fill(sampler, table, value);
    return value;
}

struct proto_kafka_array kafka_field_items(const struct proto_kafka_field *field, void *value) {
    uint8_t *member = (uint8_t *)value + field->offset;
    struct proto_kafka_array array = {member, 1};
    if (field->shape == PROTO_KAFKA_SHAPE_ARRAY) memcpy(&array, member, sizeof(array));
    if (field->shape == PROTO_KAFKA_SHAPE_OPTIONAL) memcpy(&array, member, sizeof(void *));
    if (!array.items) array.count = 0;
    return array;
}

static bool items_equal(const struct proto_kafka_field *field, void *a, void *b) {
    if (field->table) return kafka_structs_equal(field->table, a, b);
    if (!has_bytes(field)) return memcmp(a, b, field->item_size) == 0;
    const struct rt_bytes *x = a, *y = b;
    return rt_bytes_equal(*x, *y) &&
           (!x->data == !y->data || field->kind == PROTO_KAFKA_KIND_RECORDS);
}

// Null differs from empty, except for records and tagged arrays.
bool kafka_structs_equal(const struct proto_kafka_table *table, void *a, void *b) {
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        struct proto_kafka_array x = kafka_field_items(field, a), y = kafka_field_items(field, b);
        if (x.count != y.count || (!x.items != !y.items && !field->tagged)) return false;
        for (size_t at = 0; x.items && y.items && at < x.count * field->item_size;
             at += field->item_size) {
            if (!items_equal(field, x.items + at, y.items + at)) return false;
        }
    }
    return true;
}
