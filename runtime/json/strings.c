#include "runtime/json/strings.h"

#include <string.h>

#include "runtime/text/decimal.h"
#include "runtime/text/hex.h"
#include "runtime/utf8.h"

enum { HEX_DIGITS = 4, REPLACEMENT = 0xfffd };

// The short escape sequences: the letter behind the backslash, and the byte that it stands for.
static const char escape_letters[] = "\"\\/bfnrt", escape_values[] = "\"\\/\b\f\n\r\t";

// SEARCHING

static bool needs_escape(uint8_t c) {
    return c < ' ' || c == '"' || c == '\\';
}

// Returns the number of leading bytes that need no escape. The compiler turns the vector type into
// SSE2 on x86-64 and into NEON on arm64; every processor of these families has them.
static inline size_t unescaped_prefix_size(struct rt_bytes text) {
    static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the first byte is the lowest");
    uint8_t block __attribute__((vector_size(16)));
    size_t at = 0;
    for (; text.size - at >= sizeof(block); at += sizeof(block)) {
        uint64_t halves[2];
        memcpy(&block, text.data + at, sizeof(block));
        auto matches = (block < ' ') | (block == '"') | (block == '\\');
        memcpy(halves, &matches, sizeof(halves));
        if (halves[0]) return at + (size_t)__builtin_ctzll(halves[0]) / 8;
        if (halves[1]) return at + 8 + (size_t)__builtin_ctzll(halves[1]) / 8;
    }
    while (at < text.size && !needs_escape(text.data[at])) at++;
    return at;
}

bool rt_json_find_literal(struct rt_bytes text, struct rt_json_literal *literal) {
    *literal = (struct rt_json_literal){0};
    for (size_t at = 0; at < text.size; at++) {
        at += unescaped_prefix_size(RT_BYTES(text.data + at, text.size - at));
        if (at == text.size) break;
        if (text.data[at] == '"') {
            literal->body = RT_BYTES(text.data, at);
            return true;
        }
        if (text.data[at] == '\\') {
            literal->has_escapes = true;
            at++;
        } else {
            literal->has_controls = true;
        }
    }
    return false;
}

// ESCAPING

// Returns the index of `c` in one of the two lists of short escapes, or -1.
static int escape_index(const char *list, uint8_t c) {
    for (int i = 0; list[i]; i++) {
        if ((uint8_t)list[i] == c) return i;
    }
    return -1;
}

static void escape_print(uint8_t c, struct rt_buf *out) {
    const int index = escape_index(escape_values, c);
    if (index >= 0) {
        const char escape[] = {'\\', escape_letters[index]};
        rt_buf_append(out, RT_BYTES(escape, sizeof(escape)));
    } else {
        const char escape[] = {'\\', 'u', '0', '0', "01"[c >> 4], "0123456789ABCDEF"[c & 15]};
        rt_buf_append(out, RT_BYTES(escape, sizeof(escape)));
    }
}

static void utf8_print(struct rt_bytes text, struct rt_buf *out) {
    while (text.size) {
        const size_t plain = unescaped_prefix_size(text);
        rt_buf_append(out, RT_BYTES(text.data, plain));
        if (plain == text.size) return;
        escape_print(text.data[plain], out);
        text = rt_bytes_skip(text, plain + 1);
    }
}

void rt_json_print_string(struct rt_bytes text, struct rt_buf *out) {
    rt_buf_reserve(out, text.size + 2);
    rt_buf_append(out, RT_BYTES_LITERAL("\""));
    while (text.size) {
        const size_t valid = rt_utf8_valid_size(text);
        utf8_print(valid ? RT_BYTES(text.data, valid) : RT_BYTES_LITERAL("\ufffd"), out);
        text = rt_bytes_skip(text, valid ? valid : 1);
    }
    rt_buf_append(out, RT_BYTES_LITERAL("\""));
}

void rt_json_print_number(int64_t number, struct rt_buf *out) {
    char digits[RT_DECIMAL_SIZE];
    rt_buf_append(out, rt_decimal_print(number, digits));
}

// UNESCAPING

// Reads \uXXXX from the start of `rest`.
static bool utf16_unit_read(struct rt_bytes *rest, uint32_t *unit) {
    if (!rt_bytes_starts_with(*rest, RT_BYTES_LITERAL("\\u")) || rest->size < 2 + HEX_DIGITS)
        return false;
    *unit = 0;
    for (size_t i = 0; i < HEX_DIGITS; i++) {
        const int digit = rt_hex_digit(rest->data[2 + i]);
        if (digit < 0) return false;
        *unit = *unit * 16 + (uint32_t)digit;
    }
    *rest = rt_bytes_skip(*rest, 2 + HEX_DIGITS);
    return true;
}

// Reads the second half of a surrogate pair from the start of `rest`, and joins it with `code`.
static bool surrogate_pair_read(struct rt_bytes *rest, uint32_t *code) {
    struct rt_bytes after = *rest;
    uint32_t low = 0;
    if (*code >= 0xdc00 || !utf16_unit_read(&after, &low) || low < 0xdc00 || low > 0xdfff)
        return false;
    *code = 0x10000 + ((*code - 0xd800) << 10) + (low - 0xdc00);
    *rest = after;
    return true;
}

// `rest` begins with a backslash.
static bool escape_read(struct rt_bytes *rest, uint8_t *out, struct rt_json_unescaped *result) {
    const int index = rest->size > 1 ? escape_index(escape_letters, rest->data[1]) : -1;
    uint32_t code = 0;
    if (index >= 0) {
        out[result->size++] = (uint8_t)escape_values[index];
        *rest = rt_bytes_skip(*rest, 2);
        return true;
    }
    if (!utf16_unit_read(rest, &code)) return false;
    if (code >= 0xd800 && code <= 0xdfff && !surrogate_pair_read(rest, &code)) {
        result->has_lone_surrogate = true;
        code = REPLACEMENT;
    }
    result->size += rt_utf8_encode(code, out + result->size);
    return true;
}

struct rt_json_unescaped rt_json_unescape(struct rt_bytes body, uint8_t *out) {
    struct rt_json_unescaped result = {.is_valid = true};
    while (body.size && result.is_valid) {
        if (body.data[0] == '\\') {
            result.is_valid = escape_read(&body, out, &result);
            continue;
        }
        const size_t size = 1 + unescaped_prefix_size(rt_bytes_skip(body, 1));
        memcpy(out + result.size, body.data, size);
        result.size += size;
        body = rt_bytes_skip(body, size);
    }
    return result;
}
