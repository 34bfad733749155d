#include "proto/amqp/tables.h"

#include <assert.h>
#include <float.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct type {
    const char *name;  // NULL: the letter is unknown
    enum proto_amqp_kind kind;
    uint8_t width;  // of the number, or of the size before the bytes
    bool is_signed;
};

static const struct type types['x' + 1] = {
    ['V'] = {"void", PROTO_AMQP_VOID, 0, false},
    ['t'] = {"bool", PROTO_AMQP_BOOL, 1, false},
    ['b'] = {"byte", PROTO_AMQP_INTEGER, 1, true},
    ['B'] = {"unsignedbyte", PROTO_AMQP_INTEGER, 1, false},
    ['s'] = {"short", PROTO_AMQP_INTEGER, 2, true},
    ['u'] = {"unsignedshort", PROTO_AMQP_INTEGER, 2, false},
    ['I'] = {"signedint", PROTO_AMQP_INTEGER, 4, true},
    ['i'] = {"unsignedint", PROTO_AMQP_INTEGER, 4, false},
    ['l'] = {"long", PROTO_AMQP_INTEGER, 8, true},
    ['L'] = {"long", PROTO_AMQP_INTEGER, 8, true},
    ['f'] = {"float", PROTO_AMQP_REAL, 4, false},
    ['d'] = {"double", PROTO_AMQP_REAL, 8, false},
    ['D'] = {"decimal", PROTO_AMQP_DECIMAL, 4, true},
    ['S'] = {"longstr", PROTO_AMQP_STRING, 4, false},
    ['x'] = {"binary", PROTO_AMQP_STRING, 4, false},
    ['T'] = {"timestamp", PROTO_AMQP_TIMESTAMP, 8, false},
    ['A'] = {"array", PROTO_AMQP_ARRAY, 4, false},
    ['F'] = {"table", PROTO_AMQP_TABLE, 4, false},
};

static const struct type *type_of(uint8_t letter) {
    return letter < sizeof(types) / sizeof(types[0]) && types[letter].name ? &types[letter] : NULL;
}

static uint8_t letter_of(const struct proto_amqp_value *value) {
    static const uint8_t usual[] = {
        [PROTO_AMQP_VOID] = 'V',      [PROTO_AMQP_BOOL] = 't',    [PROTO_AMQP_INTEGER] = 'l',
        [PROTO_AMQP_REAL] = 'd',      [PROTO_AMQP_DECIMAL] = 'D', [PROTO_AMQP_STRING] = 'S',
        [PROTO_AMQP_TIMESTAMP] = 'T', [PROTO_AMQP_ARRAY] = 'A',   [PROTO_AMQP_TABLE] = 'F'};
    const uint8_t letter = value->letter ? value->letter : usual[value->kind];
    assert(type_of(letter) && types[letter].kind == value->kind);
    return letter;
}

static bool is_nested(enum proto_amqp_kind kind) {
    return kind == PROTO_AMQP_ARRAY || kind == PROTO_AMQP_TABLE;
}

static bool has_bytes(enum proto_amqp_kind kind) {
    return kind == PROTO_AMQP_STRING || is_nested(kind);
}

union single_bits {
    uint32_t bits;
    float real;
};

union double_bits {
    uint64_t bits;
    double real;
};

// READING

static uint64_t number_read(struct rt_reader *r, const struct type *type) {
    const struct rt_bytes bytes = rt_read_bytes(r, type->width);
    uint64_t number = type->is_signed && bytes.size && bytes.data[0] > INT8_MAX ? UINT64_MAX : 0;
    for (size_t i = 0; i < bytes.size; i++) number = number << 8 | bytes.data[i];
    return number;
}

static bool value_read(struct rt_reader *r, struct proto_amqp_value *value) {
    const uint8_t letter = rt_read_u8(r);
    const struct type *type = type_of(letter);
    if (!type) {
        rt_reader_fail(r);
        return false;
    }
    *value = (struct proto_amqp_value){.kind = type->kind, .letter = letter};
    if (letter == 'D') value->scale = rt_read_u8(r);
    if (has_bytes(type->kind))
        value->bytes = proto_amqp_read_long(r);
    else if (letter == 'f')
        value->real = (double)(union single_bits){.bits = rt_read_be32(r)}.real;
    else if (letter == 'd')
        value->real = (union double_bits){.bits = rt_read_be64(r)}.real;
    else if (letter == 't')
        value->integer = rt_read_u8(r) != 0;
    else
        value->integer = (int64_t)number_read(r, type);
    return !rt_reader_failed(r);
}

bool proto_amqp_table_next(struct rt_reader *r, struct rt_bytes *name,
                           struct proto_amqp_value *value) {
    if (!rt_reader_left(r)) return false;
    *name = proto_amqp_read_short(r);
    return value_read(r, value);
}

bool proto_amqp_array_next(struct rt_reader *r, struct proto_amqp_value *value) {
    return rt_reader_left(r) && value_read(r, value);
}

static bool content_is_valid(struct rt_bytes content, enum proto_amqp_kind kind, unsigned level) {
    struct rt_reader r = rt_reader_over(content);
    struct proto_amqp_value value;
    if (level > PROTO_AMQP_NESTING_MAX) return false;
    while (rt_reader_left(&r)) {
        if (kind == PROTO_AMQP_TABLE) proto_amqp_read_short(&r);
        if (!value_read(&r, &value)) return false;
        if (is_nested(value.kind) && !content_is_valid(value.bytes, value.kind, level + 1))
            return false;
    }
    return true;
}

bool proto_amqp_table_is_valid(struct rt_bytes table) {
    return content_is_valid(table, PROTO_AMQP_TABLE, 1);
}

bool proto_amqp_table_find(struct rt_bytes table, struct rt_bytes name,
                           struct proto_amqp_value *value) {
    struct rt_reader r = rt_reader_over(table);
    struct proto_amqp_value candidate;
    for (struct rt_bytes found; proto_amqp_table_next(&r, &found, &candidate);) {
        if (!rt_bytes_equal(found, name)) continue;
        *value = candidate;
        return true;
    }
    return false;
}

bool proto_amqp_find_string(struct rt_bytes table, const char *name, struct rt_bytes *text) {
    struct proto_amqp_value value;
    if (!proto_amqp_table_find(table, rt_bytes_of(name), &value) || value.kind != PROTO_AMQP_STRING)
        return false;
    *text = value.bytes;
    return true;
}

// TEXT

const char *proto_amqp_value_type_name(const struct proto_amqp_value *value) {
    return types[letter_of(value)].name;
}

// Prints FLT_DIG or DBL_DIG digits, or full precision if those would not parse back to the same
// value.
static void real_print(struct rt_buf *out, double real, bool is_single) {
    char text[32];
    snprintf(text, sizeof(text), "%.*g", is_single ? FLT_DIG : DBL_DIG, real);
    if ((is_single ? (double)strtof(text, NULL) : strtod(text, NULL)) != real)
        snprintf(text, sizeof(text), "%.*g", is_single ? FLT_DECIMAL_DIG : DBL_DECIMAL_DIG, real);
    rt_buf_append(out, rt_bytes_of(text));
}

static void decimal_print(struct rt_buf *out, int64_t digits, uint8_t scale) {
    rt_buf_print(out, "%.*" PRId64 "%s", scale + 1, digits, scale ? "." : "");
    if (!scale) return;
    uint8_t *fraction = out->data + out->size - scale;
    memmove(fraction, fraction - 1, scale);
    fraction[-1] = '.';
}

bool proto_amqp_value_print(struct rt_buf *out, const struct proto_amqp_value *value) {
    switch (value->kind) {
    case PROTO_AMQP_BOOL: rt_buf_append(out, rt_bytes_of(value->integer ? "true" : "false")); break;
    case PROTO_AMQP_INTEGER: rt_buf_print(out, "%" PRId64, value->integer); break;
    case PROTO_AMQP_TIMESTAMP: rt_buf_print(out, "%" PRIu64, (uint64_t)value->integer); break;
    case PROTO_AMQP_REAL: real_print(out, value->real, value->letter == 'f'); break;
    case PROTO_AMQP_DECIMAL: decimal_print(out, value->integer, value->scale); break;
    case PROTO_AMQP_STRING: rt_buf_append(out, value->bytes); break;
    case PROTO_AMQP_VOID:
    case PROTO_AMQP_ARRAY:
    case PROTO_AMQP_TABLE: return false;
    }
    return true;
}

// WRITING

void proto_amqp_write_short(struct rt_writer *w, struct rt_bytes text) {
    assert(text.size <= UINT8_MAX);
    rt_write_u8(w, (uint8_t)text.size);
    rt_write_bytes(w, text);
}

void proto_amqp_write_long(struct rt_writer *w, struct rt_bytes text) {
    assert(text.size <= UINT32_MAX);
    rt_write_be32(w, (uint32_t)text.size);
    rt_write_bytes(w, text);
}

static void number_write(struct rt_writer *w, uint64_t number, size_t width) {
    number = RT_BIG_ENDIAN(64, number);
    rt_write_bytes(w, rt_bytes_skip(RT_BYTES(&number, sizeof(number)), sizeof(number) - width));
}

static void value_write(struct rt_writer *w, const struct proto_amqp_value *value) {
    const uint8_t letter = letter_of(value);
    rt_write_u8(w, letter);
    if (letter == 'D') rt_write_u8(w, value->scale);
    if (has_bytes(value->kind))
        proto_amqp_write_long(w, value->bytes);
    else if (letter == 'f')
        rt_write_be32(w, (union single_bits){.real = (float)value->real}.bits);
    else if (letter == 'd')
        rt_write_be64(w, (union double_bits){.real = value->real}.bits);
    else
        number_write(w, (uint64_t)value->integer, types[letter].width);
}

void proto_amqp_put(struct rt_buf *table, struct rt_bytes name,
                    const struct proto_amqp_value *value) {
    struct rt_writer w = rt_writer_into(table);
    proto_amqp_write_short(&w, name);
    value_write(&w, value);
}

void proto_amqp_put_value(struct rt_buf *out, const char *name,
                          const struct proto_amqp_value *value) {
    struct rt_writer w = rt_writer_into(out);
    if (name) proto_amqp_write_short(&w, rt_bytes_of(name));
    value_write(&w, value);
}

void proto_amqp_put_bool(struct rt_buf *out, const char *name, bool value) {
    const struct proto_amqp_value field = {.kind = PROTO_AMQP_BOOL, .integer = value};
    proto_amqp_put_value(out, name, &field);
}

void proto_amqp_put_integer(struct rt_buf *out, const char *name, int64_t value) {
    const struct proto_amqp_value field = {.kind = PROTO_AMQP_INTEGER, .integer = value};
    proto_amqp_put_value(out, name, &field);
}

void proto_amqp_put_string(struct rt_buf *out, const char *name, struct rt_bytes value) {
    const struct proto_amqp_value field = {.kind = PROTO_AMQP_STRING, .bytes = value};
    proto_amqp_put_value(out, name, &field);
}

size_t proto_amqp_put_begin(struct rt_buf *out, const char *name, enum proto_amqp_kind kind) {
    assert(is_nested(kind));
    proto_amqp_put_value(out, name, &(struct proto_amqp_value){.kind = kind});
    return out->size;
}

void proto_amqp_put_end(struct rt_buf *out, size_t begun) {
    assert(begun > sizeof(uint32_t) && begun <= out->size && out->size - begun <= UINT32_MAX);
    struct rt_writer w = rt_writer_over(out->data + begun - sizeof(uint32_t), sizeof(uint32_t));
    rt_write_be32(&w, (uint32_t)(out->size - begun));
}
