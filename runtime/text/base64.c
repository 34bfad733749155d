#include "runtime/text/base64.h"

#include "runtime/text/base64_wide.h"

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
enum { LINE_GROUPS = 16 };  // of four characters

// Maps a digit to its value plus 1, so that all other bytes map to 0.
static const uint8_t places[256] = {
    ['A'] = 1,  ['B'] = 2,  ['C'] = 3,  ['D'] = 4,  ['E'] = 5,  ['F'] = 6,  ['G'] = 7,  ['H'] = 8,
    ['I'] = 9,  ['J'] = 10, ['K'] = 11, ['L'] = 12, ['M'] = 13, ['N'] = 14, ['O'] = 15, ['P'] = 16,
    ['Q'] = 17, ['R'] = 18, ['S'] = 19, ['T'] = 20, ['U'] = 21, ['V'] = 22, ['W'] = 23, ['X'] = 24,
    ['Y'] = 25, ['Z'] = 26, ['a'] = 27, ['b'] = 28, ['c'] = 29, ['d'] = 30, ['e'] = 31, ['f'] = 32,
    ['g'] = 33, ['h'] = 34, ['i'] = 35, ['j'] = 36, ['k'] = 37, ['l'] = 38, ['m'] = 39, ['n'] = 40,
    ['o'] = 41, ['p'] = 42, ['q'] = 43, ['r'] = 44, ['s'] = 45, ['t'] = 46, ['u'] = 47, ['v'] = 48,
    ['w'] = 49, ['x'] = 50, ['y'] = 51, ['z'] = 52, ['0'] = 53, ['1'] = 54, ['2'] = 55, ['3'] = 56,
    ['4'] = 57, ['5'] = 58, ['6'] = 59, ['7'] = 60, ['8'] = 61, ['9'] = 62, ['+'] = 63, ['/'] = 64,
    ['-'] = 63, ['_'] = 64};

// Returns -1 for a byte that is no digit.
static int digit_of(uint8_t c) {
    return places[c] - 1;
}

static void group_append(uint32_t word, struct rt_buf *out) {
    uint8_t *to = out->data + out->size;
    out->size += 3;
    to[0] = (uint8_t)(word >> 16);
    to[1] = (uint8_t)(word >> 8);
    to[2] = (uint8_t)word;
}

// Decodes the leading groups that consist of four digits, and returns the size of their text.
static size_t groups_decode(struct rt_bytes text, struct rt_buf *out) {
    size_t at = 4 * rt_base64_decode_wide(text, out->data + out->size);
    struct rt_buf local = *out;  // stays in registers, as no store can alias it
    local.size += at / 4 * 3;
    for (; text.size - at >= 4; at += 4) {
        const uint8_t *from = text.data + at;
        const int a = digit_of(from[0]), b = digit_of(from[1]);
        const int c = digit_of(from[2]), d = digit_of(from[3]);
        if ((a | b | c | d) < 0) break;
        group_append((uint32_t)(a << 18 | b << 12 | c << 6 | d), &local);
    }
    out->size = local.size;
    return at;
}

rt_err rt_base64_decode(struct rt_bytes text, struct rt_buf *out) {
    size_t before = out->size;
    uint32_t word = 0;
    unsigned held = 0, padding = 0;  // held: digits in `word`
    rt_buf_reserve(out, text.size / 4 * 3);
    for (size_t i = 0; i < text.size; i++) {
        if (!held && !padding && text.size - i >= 4)
            i += groups_decode(rt_bytes_skip(text, i), out);
        if (i == text.size) break;
        uint8_t c = text.data[i];
        if (c == ' ' || c == '\n' || c == '\r' || c == '\t') continue;
        int digit = digit_of(c);
        padding += c == '=';
        if (c == '=' && padding <= 2) continue;
        if (digit < 0 || padding) goto refuse;
        word = word << 6 | (uint32_t)digit;
        if (++held < 4) continue;
        group_append(word, out);
        word = held = 0;
    }
    if (held == 1) goto refuse;
    if (held) {
        word <<= 6 * (4 - held);
        const uint8_t rest[] = {(uint8_t)(word >> 16), (uint8_t)(word >> 8)};
        rt_buf_append(out, RT_BYTES(rest, held - 1));
    }
    return RT_OK;
refuse:
    out->size = before;
    return RT_EINVAL;
}

void rt_base64_encode(struct rt_bytes bytes, bool has_lines, struct rt_buf *out) {
    size_t groups = (bytes.size + 2) / 3;
    if (!groups) return;
    rt_buf_reserve(out, 4 * groups + (has_lines ? groups / LINE_GROUPS + 1 : 0));
    char *at = (char *)out->data + out->size;
    const size_t done = has_lines ? 0 : rt_base64_encode_wide(bytes, (uint8_t *)at);
    at += 4 * done;
    for (size_t i = 3 * done; i < bytes.size; i += 3) {
        size_t left = bytes.size - i;
        uint32_t word = (uint32_t)bytes.data[i] << 16;
        if (left > 1) word |= (uint32_t)bytes.data[i + 1] << 8;
        if (left > 2) word |= bytes.data[i + 2];
        *at++ = digits[word >> 18];
        *at++ = digits[word >> 12 & 63];
        *at++ = left > 1 ? digits[word >> 6 & 63] : '=';
        *at++ = left > 2 ? digits[word & 63] : '=';
        if (has_lines && ((i / 3 + 1) % LINE_GROUPS == 0 || left <= 3)) *at++ = '\n';
    }
    out->size = (size_t)(at - (char *)out->data);
}

void rt_base64_encode_url(struct rt_bytes bytes, struct rt_buf *out) {
    size_t begin = out->size;
    rt_base64_encode(bytes, false, out);
    while (out->size > begin && out->data[out->size - 1] == '=') out->size--;
    for (size_t i = begin; i < out->size; i++) {
        if (out->data[i] == '+') out->data[i] = '-';
        if (out->data[i] == '/') out->data[i] = '_';
    }
}
