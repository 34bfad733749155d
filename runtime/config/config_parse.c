// JAVA PROPERTIES. A natural line ends in LF, CR LF, CR or at the end of the file. A line is a
// comment if it is blank or if its first non-blank character is # or !. An odd number of
// backslashes at its end joins a line with the next one, whose leading blanks are dropped. A key
// ends at the first unescaped blank, = or :. Blanks, at most one = or :, and more blanks may
// follow; the rest is the value. \t \n \r \f have their Java meaning, \uXXXX is a UTF-16 unit, and
// any other escaped character stands for itself.
//
// Differences from Java: blanks at the end of a value are dropped, as Pulsar does after parsing,
// and the text is UTF-8.
#include <assert.h>
#include <string.h>

#include "runtime/config/config_internal.h"
#include "runtime/text/hex.h"
#include "runtime/utf8.h"

static bool is_blank(uint8_t c) {
    return c == ' ' || c == '\t' || c == '\f';
}

static bool is_separator(uint8_t c) {
    return c == '=' || c == ':';
}

void rt_properties_init(struct rt_properties *properties, struct rt_bytes text) {
    static const struct rt_bytes byte_order_mark = {(const uint8_t *)"\xef\xbb\xbf", 3};
    if (rt_bytes_starts_with(text, byte_order_mark)) text = rt_bytes_skip(text, 3);
    *properties = (struct rt_properties){.left = text, .line = 1};
}

void rt_properties_fini(struct rt_properties *properties) {
    rt_buf_fini(&properties->logical);
    rt_buf_fini(&properties->key);
    rt_buf_fini(&properties->value);
}

// Removes one natural line from the input and returns it without its end and leading blanks.
static struct rt_bytes natural_line_read(struct rt_properties *p) {
    size_t size = 0;
    while (size < p->left.size && p->left.data[size] != '\n' && p->left.data[size] != '\r') size++;
    struct rt_bytes line = {p->left.data, size};
    bool crlf =
        size + 1 < p->left.size && p->left.data[size] == '\r' && p->left.data[size + 1] == '\n';
    p->left = rt_bytes_skip(p->left, size + (crlf ? 2 : 1));
    p->line++;
    while (line.size > 0 && is_blank(line.data[0])) line = rt_bytes_skip(line, 1);
    return line;
}

static bool is_continued(struct rt_bytes line) {
    size_t backslashes = 0;
    while (backslashes < line.size && line.data[line.size - 1 - backslashes] == '\\') backslashes++;
    return backslashes % 2 == 1;
}

// Collects the next entry in p->logical, with escapes unresolved. Returns false at the end of the
// input.
static bool logical_line_read(struct rt_properties *p) {
    rt_buf_clear(&p->logical);
    struct rt_bytes line = {NULL, 0};
    while (p->left.size > 0 && (line.size == 0 || line.data[0] == '#' || line.data[0] == '!')) {
        p->entry_line = p->line;
        line = natural_line_read(p);
    }
    if (line.size == 0 || line.data[0] == '#' || line.data[0] == '!') return false;
    while (is_continued(line)) {
        rt_buf_append(&p->logical, RT_BYTES(line.data, line.size - 1));
        line = natural_line_read(p);
    }
    rt_buf_append(&p->logical, line);
    return true;
}

// Parses four hexadecimal digits at the start of `text`, after "\u".
static bool unit_parse(struct rt_bytes text, uint32_t *unit) {
    *unit = 0;
    if (text.size < 4) return false;
    for (size_t i = 0; i < 4; i++) {
        int digit = rt_hex_digit(text.data[i]);
        if (digit < 0) return false;
        *unit = *unit << 4 | (uint32_t)digit;
    }
    return true;
}

// Resolves "\uXXXX", or a surrogate pair of them, at the start of `text`. Returns the size
// consumed, 0 on error.
static size_t unicode_escape(struct rt_bytes text, struct rt_buf *out, const char **error) {
    uint32_t code = 0;
    uint32_t low = 0;
    size_t size = 6;
    *error = "\\u needs four hexadecimal digits";
    if (!unit_parse(rt_bytes_skip(text, 2), &code)) return 0;
    *error = "unpaired surrogate";
    if (code >= 0xdc00 && code <= 0xdfff) return 0;
    if (code >= 0xd800 && code <= 0xdbff) {
        struct rt_bytes second = rt_bytes_skip(text, 6);
        if (second.size < 6 || second.data[0] != '\\' || second.data[1] != 'u') return 0;
        if (!unit_parse(rt_bytes_skip(second, 2), &low)) return 0;
        if (low < 0xdc00 || low > 0xdfff) return 0;
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        size = 12;
    }
    *error = "\\u0000 is not allowed";
    if (code == 0) return 0;
    *error = NULL;
    uint8_t utf8[RT_UTF8_SIZE_MAX];
    rt_buf_append(out, RT_BYTES(utf8, rt_utf8_encode(code, utf8)));
    return size;
}

// Resolves the escape at the start of `text`. Returns the size consumed, 0 on error.
static size_t escape_resolve(struct rt_bytes text, struct rt_buf *out, const char **error) {
    static const char letters[] = "tnrf";
    static const char meanings[] = "\t\n\r\f";
    if (text.size < 2) return text.size;  // a backslash at the end of the file is ignored
    if (text.data[1] == 'u') return unicode_escape(text, out, error);
    const char *letter = strchr(letters, text.data[1]);
    const uint8_t *meaning = &text.data[1];
    if (letter) meaning = (const uint8_t *)&meanings[letter - letters];
    rt_buf_append(out, RT_BYTES(meaning, 1));
    return 2;
}

static struct rt_bytes without_trailing_blanks(struct rt_bytes line) {
    while (line.size > 0 && is_blank(line.data[line.size - 1])) {
        struct rt_bytes shorter = {line.data, line.size - 1};
        if (is_continued(shorter)) break;  // the blank is escaped
        line = shorter;
    }
    return line;
}

// Copies a key (if `comment_at` is NULL) or a whole value, and returns the rest of the text. Sets
// `comment_at` to the value's first unescaped # after a blank.
static struct rt_bytes key_or_value_unescape(struct rt_bytes text, size_t *comment_at,
                                             struct rt_buf *out, const char **error) {
    bool is_key = !comment_at;
    // A value always has its key before it, so data[-1] is valid.
    bool behind_blank = !is_key && text.size > 0 && is_blank(text.data[-1]);
    if (comment_at) *comment_at = SIZE_MAX;
    while (text.size > 0 && !*error) {
        uint8_t c = text.data[0];
        if (is_key && (is_blank(c) || is_separator(c))) break;
        if (!is_key && c == '#' && behind_blank && *comment_at == SIZE_MAX) *comment_at = out->size;
        behind_blank = is_blank(c);
        size_t size = 1;
        if (c == '\\') {
            size = escape_resolve(text, out, error);
        } else {
            rt_buf_append(out, RT_BYTES(text.data, 1));
        }
        text = rt_bytes_skip(text, size);
    }
    if (comment_at && *comment_at == SIZE_MAX) *comment_at = out->size;
    return text;
}

static void nul_terminate(struct rt_buf *buf) {
    rt_buf_reserve(buf, 1);
    buf->data[buf->size] = '\0';
}

rt_err rt_properties_next(struct rt_properties *properties) {
    struct rt_properties *p = properties;
    if (!logical_line_read(p)) return RT_ENOTFOUND;
    rt_buf_clear(&p->key);
    rt_buf_clear(&p->value);
    p->error = NULL;
    struct rt_bytes text = without_trailing_blanks(rt_buf_bytes(&p->logical));
    p->comment_at = 0;
    text = key_or_value_unescape(text, NULL, &p->key, &p->error);
    while (text.size > 0 && is_blank(text.data[0])) text = rt_bytes_skip(text, 1);
    if (text.size > 0 && is_separator(text.data[0])) text = rt_bytes_skip(text, 1);
    while (text.size > 0 && is_blank(text.data[0])) text = rt_bytes_skip(text, 1);
    p->has_quote = text.size > 0 && (text.data[0] == '"' || text.data[0] == '\'');
    if (!p->error) text = key_or_value_unescape(text, &p->comment_at, &p->value, &p->error);
    if (!p->error && p->key.size == 0) p->error = "the line has no key";
    nul_terminate(&p->key);
    nul_terminate(&p->value);
    return p->error ? RT_EPROTO : RT_OK;
}

void rt_properties_escape(struct rt_bytes value, struct rt_buf *out) {
    for (size_t i = 0; i < value.size; i++) {
        uint8_t c = value.data[i];
        bool at_an_end = i == 0 || i + 1 == value.size;
        if (c == '\n' || c == '\r' || c == '\t' || c == '\f') {
            const char *letter = c == '\n' ? "\\n" : c == '\r' ? "\\r" : c == '\t' ? "\\t" : "\\f";
            rt_buf_append(out, RT_BYTES(letter, 2));
            continue;
        }
        bool is_special = is_separator(c) || c == '"' || c == '\'';
        bool escaped = c == '\\' || c == '#' || (c == ' ' && at_an_end) || (i == 0 && is_special);
        if (escaped) rt_buf_append(out, RT_BYTES("\\", 1));
        rt_buf_append(out, RT_BYTES(&c, 1));
    }
}
