#include "runtime/escape.h"

#include "runtime/utf8.h"

static bool is_display_control(uint32_t code) {
    // From U+2028: separators of lines and paragraphs, then embeddings and overrides of direction.
    return code < 0x20 || (code >= 0x7f && code < 0xa0) || (code >= 0x2028 && code <= 0x202e) ||
           (code >= 0x2066 && code <= 0x2069);
}

void rt_escape_text(struct rt_buf *out, struct rt_bytes text, bool has_lines) {
    while (text.size > 0) {
        uint32_t code = 0;
        size_t size = rt_utf8_decode(text, &code);
        if (size == 0) {
            rt_buf_print(out, "\\x%02x", text.data[0]);
        } else if (!is_display_control(code) || (has_lines && (code == '\n' || code == '\t'))) {
            rt_buf_append(out, RT_BYTES(text.data, size));
        } else if (code == '\n' || code == '\r' || code == '\t') {
            rt_buf_print(out, "\\%c", code == '\n' ? 'n' : code == '\r' ? 'r' : 't');
        } else {
            rt_buf_print(out, "\\u%04x", (unsigned)code);
        }
        text = rt_bytes_skip(text, size ? size : 1);
    }
}

static bool needs_quotes(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i], lower = c | 32;
        bool is_plain =
            (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || (c && strchr("-_./:", c));
        if (!is_plain) return true;
    }
    return text.size == 0;
}

// Puts ' and \ outside the single quotes, because the fish shell reads them differently inside.
void rt_escape_shell_word(struct rt_buf *out, struct rt_bytes text) {
    if (!needs_quotes(text)) return rt_buf_append(out, text);
    rt_buf_print(out, "'");
    while (text.size > 0) {
        uint32_t code = 0;
        size_t size = rt_utf8_decode(text, &code);
        if (size == 0 || is_display_control(code)) {
            size = size ? size : 1;
            rt_buf_print(out, "'$'");
            for (size_t i = 0; i < size; i++) rt_buf_print(out, "\\x%02x", text.data[i]);
            rt_buf_print(out, "''");
        } else if (code == '\'' || code == '\\') {
            rt_buf_print(out, "'\\%c'", (char)code);
        } else {
            rt_buf_append(out, RT_BYTES(text.data, size));
        }
        text = rt_bytes_skip(text, size);
    }
    rt_buf_print(out, "'");
}
