#include "broker/features/queues/filters/like.h"

enum { ANY_CHARACTER = 256, ANY_TEXT = 257 };

// Returns the size of the character that the escape character at the start of `rest` protects, or
// 0.
static size_t escaped_size(struct rt_bytes rest, struct rt_bytes escape) {
    if (!escape.size || !rt_bytes_starts_with(rest, escape)) return 0;
    rest = rt_bytes_skip(rest, escape.size);
    if (rt_bytes_starts_with(rest, escape)) return escape.size;
    return rest.size && (rest.data[0] == '%' || rest.data[0] == '_');
}

struct filter_like filter_like_compile(struct rt_bytes pattern, struct rt_bytes escape,
                                       struct rt_arena *arena) {
    uint16_t *items = rt_arena_zero(arena, pattern.size + 1, sizeof(*items));
    size_t count = 0;
    for (size_t at = 0; at < pattern.size;) {
        size_t escaped = escaped_size(rt_bytes_skip(pattern, at), escape);
        if (escaped) {
            for (at += escape.size; escaped; escaped--) items[count++] = pattern.data[at++];
            continue;
        }
        uint8_t byte = pattern.data[at++];
        items[count++] = (uint16_t)(byte == '%' ? ANY_TEXT : byte == '_' ? ANY_CHARACTER : byte);
    }
    return (struct filter_like){items, count};
}

static size_t character_end(struct rt_bytes text, size_t at) {
    size_t end = at + 1;
    while (end < text.size && end - at < 4 && (text.data[end] & 0xc0) == 0x80) end++;
    return end;
}

// After a mismatch only the latest `%` is extended by one character. An earlier `%` never needs
// that, because the latest can match the same characters.
bool filter_like_matches(struct filter_like like, struct rt_bytes text, int64_t *work) {
    size_t item = 0, at = 0;
    size_t retry_item = 0, retry_at = 0;  // behind the latest `%`; item 0: there was none
    while (--*work >= 0) {
        bool has_item = item < like.count, has_text = at < text.size;
        if (has_item && like.items[item] == ANY_TEXT) {
            retry_item = ++item;
            retry_at = at;
            if (item == like.count) return true;
        } else if (!has_text) {
            return !has_item;
        } else if (has_item && like.items[item] == ANY_CHARACTER) {
            item++;
            at = character_end(text, at);
        } else if (has_item && like.items[item] == text.data[at]) {
            item++;
            at++;
        } else if (retry_item) {
            item = retry_item;
            at = retry_at = character_end(text, retry_at);
        } else {
            return false;
        }
    }
    return false;
}
