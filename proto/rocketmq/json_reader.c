#include "proto/rocketmq/json_reader.h"

#include <string.h>

#include "runtime/json/strings.h"

enum { DEPTH_MAX = 32 };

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

bool rocketmq_json_read_string(struct rocketmq_json_reader *reader, struct rt_bytes *text) {
    struct rt_json_literal literal;
    if (!skip_byte(reader, '"') || !rt_json_find_literal(reader->rest, &literal)) return false;
    uint8_t *out = rt_arena_alloc(reader->arena, literal.body.size + 1);
    const struct rt_json_unescaped value = rt_json_unescape(literal.body, out);
    out[value.size] = 0;
    *text = RT_BYTES(out, value.size);
    reader->rest = rt_bytes_skip(reader->rest, literal.body.size + 1);
    return value.is_valid;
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
