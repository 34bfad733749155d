// The canonical form of tables, and the comparisons that build on it.
#include <math.h>
#include <stdlib.h>

#include "proto/amqp/tables.h"

// Names of one table. Equal names keep their order.
static int names_compare(const void *left, const void *right) {
    const struct rt_bytes *a = left, *b = right;
    const int order = rt_bytes_compare(*a, *b);
    return order ? order : (a->data > b->data) - (a->data < b->data);
}

static void value_canonicalize(struct rt_buf *out, struct proto_amqp_value value) {
    if (value.kind != PROTO_AMQP_TABLE && value.kind != PROTO_AMQP_ARRAY) {
        value.letter = 0;
        if (isnan(value.real)) value.real = (double)NAN;
        if (value.real == 0) value.real = 0;  // drops the sign
        proto_amqp_put_value(out, NULL, &value);
        return;
    }
    const size_t begun = proto_amqp_put_begin(out, NULL, value.kind);
    if (value.kind == PROTO_AMQP_TABLE) {
        proto_amqp_table_canonicalize(out, value.bytes);
    } else {
        struct rt_reader r = rt_reader_over(value.bytes);
        while (proto_amqp_array_next(&r, &value)) value_canonicalize(out, value);
    }
    proto_amqp_put_end(out, begun);
}

void proto_amqp_table_canonicalize(struct rt_buf *out, struct rt_bytes table) {
    struct rt_reader r = rt_reader_over(table);
    struct rt_writer w = rt_writer_into(out);
    struct rt_buf list = {0};
    struct proto_amqp_value value;
    for (struct rt_bytes name; proto_amqp_table_next(&r, &name, &value);)
        rt_buf_append(&list, RT_BYTES(&name, sizeof(name)));

    struct rt_bytes *names = (void *)list.data;
    const size_t count = list.size / sizeof(*names);
    if (count) qsort(names, count, sizeof(*names), names_compare);
    for (size_t i = 0; i < count; i++) {
        if (i && rt_bytes_equal(names[i], names[i - 1])) continue;
        const size_t value_offset = (size_t)(names[i].data - table.data) + names[i].size;
        r = rt_reader_over(rt_bytes_skip(table, value_offset));
        proto_amqp_array_next(&r, &value);
        proto_amqp_write_short(&w, names[i]);
        value_canonicalize(out, value);
    }
    rt_buf_fini(&list);
}

static bool contents_equal(const struct proto_amqp_value *a, const struct proto_amqp_value *b) {
    if (rt_bytes_equal(a->bytes, b->bytes)) return true;
    struct rt_buf left = {0}, right = {0};
    value_canonicalize(&left, *a);
    value_canonicalize(&right, *b);
    const bool is_equal = rt_bytes_equal(rt_buf_bytes(&left), rt_buf_bytes(&right));
    rt_buf_fini(&left);
    rt_buf_fini(&right);
    return is_equal;
}

bool proto_amqp_value_equal(const struct proto_amqp_value *a, const struct proto_amqp_value *b) {
    if (a->kind != b->kind) return false;
    switch (a->kind) {
    case PROTO_AMQP_BOOL:
    case PROTO_AMQP_INTEGER:
    case PROTO_AMQP_TIMESTAMP:
    case PROTO_AMQP_DECIMAL: return a->integer == b->integer && a->scale == b->scale;
    case PROTO_AMQP_REAL: return a->real == b->real || (isnan(a->real) && isnan(b->real));
    case PROTO_AMQP_STRING: return rt_bytes_equal(a->bytes, b->bytes);
    case PROTO_AMQP_ARRAY:
    case PROTO_AMQP_TABLE: return contents_equal(a, b);
    case PROTO_AMQP_VOID: break;
    }
    return true;
}

bool proto_amqp_table_equal(struct rt_bytes a, struct rt_bytes b) {
    return contents_equal(&(struct proto_amqp_value){.kind = PROTO_AMQP_TABLE, .bytes = a},
                          &(struct proto_amqp_value){.kind = PROTO_AMQP_TABLE, .bytes = b});
}
