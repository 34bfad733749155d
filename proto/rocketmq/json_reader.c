#include "proto/rocketmq/json_reader.h"

#include <string.h>

#include "runtime/text/hex.h"
#include "runtime/utf8.h"

enum { DEPTH_MAX = 32, HEX_DIGITS = 4 };

int rocketmq_json_peek(struct rocketmq_json_reader *reader) {
    while (reader->rest.size && memchr(" \t\r\n", reader->rest.data[0], 4))
        reader->rest = rt_bytes_skip(reader->rest, 1);
    return reader->rest.size ? reader->rest.data[0] : -1;
}

static bool skip_byte(struct rocketmq_json_reader *reader, int c) {
    if (rocketmq_json_peek(reader) != c) return false;
    reader->rest = rt_bytes_skip(reader->rest, 1);
    return true;
}

// STRINGS

static bool hex_read(struct rocketmq_json_reader *reader, unsigned *value) {
    *value = 0;
    if (reader->rest.size < HEX_DIGITS) return false;
    for (unsigned i = 0; i < HEX_DIGITS; i++) {
        int digit = rt_hex_digit(reader->rest.data[i]);
        if (digit < 0) return false;
        *value = *value * 16 + (unsigned)digit;
    }
    reader->rest = rt_bytes_skip(reader->rest, HEX_DIGITS);
    return true;
}

// Reads the digits of \u, and the escape behind them if the two are a surrogate pair.
static bool code_read(struct rocketmq_json_reader *reader, unsigned *code) {
    if (!hex_read(reader, code)) return false;
    if (*code < 0xd800 || *code > 0xdfff) return true;
    struct rocketmq_json_reader second = {.rest = rt_bytes_skip(reader->rest, 2)};
    unsigned low = 0;
    bool is_pair = *code < 0xdc00 && rt_bytes_starts_with(reader->rest, RT_BYTES_LITERAL("\\u")) &&
                   hex_read(&second, &low) && low >= 0xdc00 && low <= 0xdfff;
    if (is_pair) reader->rest = second.rest;
    *code = is_pair ? 0x10000 + ((*code - 0xd800) << 10) + (low - 0xdc00) : 0xfffd;
    return true;
}

static bool escape_read(struct rocketmq_json_reader *reader, uint8_t *out, size_t *size) {
    static const char names[] = "\"\\/bfnrt", values[] = "\"\\/\b\f\n\r\t";
    unsigned code;
    if (!reader->rest.size) return false;
    int c = reader->rest.data[0];
    reader->rest = rt_bytes_skip(reader->rest, 1);
    if (c == 'u') {
        if (!code_read(reader, &code)) return false;
        *size += rt_utf8_encode(code, out + *size);
        return true;
    }
    const char *name = c ? strchr(names, c) : NULL;
    if (!name) return false;
    out[(*size)++] = (uint8_t)values[name - names];
    return true;
}

bool rocketmq_json_read_string(struct rocketmq_json_reader *reader, struct rt_bytes *text) {
    if (!skip_byte(reader, '"')) return false;
    // An escape sequence is never shorter than its value, so the raw length is enough.
    size_t size = 0, most = 0;
    while (most < reader->rest.size && reader->rest.data[most] != '"')
        most += reader->rest.data[most] == '\\' ? 2 : 1;
    uint8_t *out = rt_arena_zero(reader->arena, most + 1, 1);
    while (reader->rest.size) {
        uint8_t c = reader->rest.data[0];
        reader->rest = rt_bytes_skip(reader->rest, 1);
        if (c == '"') {
            *text = RT_BYTES(out, size);
            return true;
        }
        if (c != '\\')
            out[size++] = c;
        else if (!escape_read(reader, out, &size))
            return false;
    }
    return false;
}

// VALUES

bool rocketmq_json_read_object(struct rocketmq_json_reader *reader,
                               rocketmq_json_member_fn *member) {
    struct rt_bytes name;
    if (!skip_byte(reader, '{')) return false;
    if (skip_byte(reader, '}')) return true;
    do {
        if (!rocketmq_json_read_string(reader, &name) || !skip_byte(reader, ':') ||
            !member(reader, name))
            return false;
    } while (skip_byte(reader, ','));
    return skip_byte(reader, '}');
}

bool rocketmq_json_skip_value(struct rocketmq_json_reader *reader) {
    struct rt_bytes text;
    unsigned depth = 0;
    do {
        int c = rocketmq_json_peek(reader);
        if (c < 0) return false;
        if (c == '"') {
            if (!rocketmq_json_read_string(reader, &text)) return false;
            continue;
        }
        if (depth == 0 && (c == ',' || c == '}' || c == ']')) return false;
        if ((c == '{' || c == '[') && ++depth > DEPTH_MAX) return false;
        if (c == '}' || c == ']') depth--;
        reader->rest = rt_bytes_skip(reader->rest, 1);
        if (strchr("{}[],:", c)) continue;
        while (reader->rest.size && !memchr(",]} \t\r\n", reader->rest.data[0], 7))
            reader->rest = rt_bytes_skip(reader->rest, 1);
    } while (depth > 0);
    return true;
}
