#include "runtime/text/base64.h"

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
enum { LINE_GROUPS = 16 };  // of four characters

static int digit_of(uint8_t c) {
    if (c >= 'A' && c <= 'Z') return c - 'A';
    if (c >= 'a' && c <= 'z') return c - 'a' + 26;
    if (c >= '0' && c <= '9') return c - '0' + 52;
    if (c == '+' || c == '-') return 62;
    return c == '/' || c == '_' ? 63 : -1;
}

rt_err rt_base64_decode(struct rt_bytes text, struct rt_buf *out) {
    size_t before = out->size;
    uint32_t word = 0;
    unsigned held = 0, padding = 0;  // held: digits in `word`
    rt_buf_reserve(out, text.size / 4 * 3);
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c == ' ' || c == '\n' || c == '\r' || c == '\t') continue;
        int digit = digit_of(c);
        padding += c == '=';
        if (c == '=' && padding <= 2) continue;
        if (digit < 0 || padding) goto refuse;
        word = word << 6 | (uint32_t)digit;
        if (++held < 4) continue;
        for (int shift = 16; shift >= 0; shift -= 8)
            out->data[out->size++] = (uint8_t)(word >> shift);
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
    for (size_t i = 0; i < bytes.size; i += 3) {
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
