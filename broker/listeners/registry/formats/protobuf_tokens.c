#include "broker/listeners/registry/formats/protobuf_tokens.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/listeners/registry/formats/schema.h"
#include "runtime/text/hex.h"
#include "runtime/utf8.h"

enum { SHOWN_MAX = 40 };

void pb_tokens_fail(struct pb_tokens *self, const char *problem) {
    const int shown = (int)(self->token.size < SHOWN_MAX ? self->token.size : SHOWN_MAX);
    if (!self->has_failed && self->kind == PB_END)
        rt_why_write(self->why, "Line %u, at the end: %s", self->line, problem);
    else if (!self->has_failed)
        rt_why_write(self->why, "Line %u, at '%.*s': %s", self->line, shown,
                     (const char *)self->token.data, problem);
    self->has_failed = true;
    self->kind = PB_END;
    self->token = self->rest = RT_BYTES_LITERAL("");
}

static bool is_digit(uint8_t c) {
    return c >= '0' && c <= '9';
}

static bool is_of_word(uint8_t c) {
    return is_digit(c) || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '_' || c == '.';
}

static void skip_until(struct pb_tokens *self, const char *end) {
    const struct rt_bytes rest = self->rest;
    size_t size = 0;
    for (; size < rest.size; size++) {
        if (rest.data[size] == (uint8_t)*end &&
            rt_bytes_starts_with(rt_bytes_skip(rest, size), rt_bytes_of(end)))
            break;
        self->line += rest.data[size] == '\n';
    }
    self->rest = rt_bytes_skip(rest, size);
}

static void blanks_skip(struct pb_tokens *self) {
    while (self->rest.size) {
        const uint8_t c = self->rest.data[0];
        if (rt_bytes_strip(&self->rest, "//")) {
            skip_until(self, "\n");
        } else if (rt_bytes_strip(&self->rest, "/*")) {
            skip_until(self, "*/");
            if (!rt_bytes_strip(&self->rest, "*/")) pb_tokens_fail(self, "a comment has no end");
        } else if (c == ' ' || (c >= '\t' && c <= '\r')) {
            self->line += c == '\n';
            self->rest = rt_bytes_skip(self->rest, 1);
        } else {
            return;
        }
    }
}

// Returns 0 if the text has no end in its line.
static size_t text_size(struct rt_bytes rest) {
    for (size_t i = 1; i < rest.size && rest.data[i] != '\n'; i++) {
        if (rest.data[i] == rest.data[0]) return i + 1;
        i += rest.data[i] == '\\';
    }
    return 0;
}

static size_t word_size(struct rt_bytes rest, bool is_number) {
    size_t size = 1;
    for (; size < rest.size; size++) {
        const uint8_t c = rest.data[size];
        const bool is_of_exponent = (c == '-' || c == '+') && (rest.data[size - 1] | 0x20) == 'e';
        if (!is_of_word(c) && !(is_number && is_of_exponent)) break;
    }
    return size;
}

void pb_tokens_next(struct pb_tokens *self) {
    blanks_skip(self);
    const struct rt_bytes rest = self->rest;
    size_t size = rest.size ? 1 : 0;
    const uint8_t c = size ? rest.data[0] : 0;
    self->kind = size ? PB_SIGN : PB_END;
    if (c == '"' || c == '\'') {
        self->kind = PB_TEXT;
        size = text_size(rest);
    } else if (is_of_word(c)) {
        const bool is_number = is_digit(c) || (c == '.' && rest.size > 1 && is_digit(rest.data[1]));
        self->kind = is_number ? PB_NUMBER : PB_WORD;
        size = word_size(rest, is_number);
    }
    self->token = RT_BYTES(rest.data, size);
    self->rest = rt_bytes_skip(rest, size);
    if (self->kind == PB_TEXT && !size) pb_tokens_fail(self, "a string has no end");
}

void pb_tokens_start(struct pb_tokens *self, struct rt_bytes text, struct rt_why *why) {
    *self = (struct pb_tokens){.rest = text, .line = 1, .why = why};
    rt_bytes_strip(&self->rest, "\xEF\xBB\xBF");
    pb_tokens_next(self);
}

bool pb_tokens_are_at(const struct pb_tokens *self, const char *token) {
    return rt_bytes_equal(self->token, rt_bytes_of(token));
}

bool pb_tokens_accept(struct pb_tokens *self, const char *token) {
    if (!pb_tokens_are_at(self, token)) return false;
    pb_tokens_next(self);
    return true;
}

void pb_tokens_expect(struct pb_tokens *self, const char *token) {
    char problem[32];
    if (pb_tokens_accept(self, token)) return;
    snprintf(problem, sizeof(problem), "'%s' is expected", token);
    pb_tokens_fail(self, problem);
}

// LITERALS

// Takes up to `count` digits, as long as the value fits.
static uint64_t digits_read(struct rt_bytes *text, unsigned base, size_t count) {
    uint64_t value = 0;
    for (; count && text->size; count--) {
        const int digit = rt_hex_digit(text->data[0]);
        if (digit < 0 || (unsigned)digit >= base || value > (UINT64_MAX - (unsigned)digit) / base)
            break;
        value = value * base + (unsigned)digit;
        *text = rt_bytes_skip(*text, 1);
    }
    return value;
}

// `text` begins behind the backslash, and is not empty.
static bool escape_decode(struct rt_bytes *text, struct rt_buf *out) {
    static const char letters[] = "abfnrtv\\'\"?", meanings[] = "\a\b\f\n\r\t\v\\'\"?";
    const uint8_t c = text->data[0];
    const char *letter = memchr(letters, c, sizeof(letters) - 1);
    uint8_t bytes[RT_UTF8_SIZE_MAX];
    size_t size = 1;
    if (c < '0' || c > '7') *text = rt_bytes_skip(*text, 1);
    if (letter) {
        bytes[0] = (uint8_t)meanings[letter - letters];
    } else if (c >= '0' && c <= '7') {
        bytes[0] = (uint8_t)digits_read(text, 8, 3);
    } else if ((c | 0x20) == 'x') {
        bytes[0] = (uint8_t)digits_read(text, 16, 2);
    } else {
        const uint64_t code = digits_read(text, 16, c == 'u' ? 4 : 8);
        if ((c | 0x20) != 'u' || code > 0x10FFFF || (code >= 0xD800 && code < 0xE000)) return false;
        size = rt_utf8_encode((uint32_t)code, bytes);
    }
    rt_buf_append(out, RT_BYTES(bytes, size));
    return true;
}

void pb_tokens_text(struct pb_tokens *self, struct rt_buf *out) {
    if (self->kind != PB_TEXT) pb_tokens_fail(self, "a string is expected");
    for (; self->kind == PB_TEXT; pb_tokens_next(self)) {
        struct rt_bytes text = RT_BYTES(self->token.data + 1, self->token.size - 2);
        while (text.size) {
            const uint8_t c = text.data[0];
            text = rt_bytes_skip(text, 1);
            if (c != '\\')
                rt_buf_append(out, RT_BYTES(&c, 1));
            else if (!text.size || !escape_decode(&text, out))
                return pb_tokens_fail(self, "an escape is not valid");
        }
    }
}

bool pb_tokens_unsigned(struct pb_tokens *self, uint64_t *value) {
    struct rt_bytes text = self->token;
    if (self->kind != PB_NUMBER) return false;
    const bool is_hex = rt_bytes_strip(&text, "0x") || rt_bytes_strip(&text, "0X");
    if (!text.size) return false;
    *value = digits_read(&text, is_hex ? 16 : text.data[0] == '0' ? 8 : 10, text.size);
    if (!text.size) pb_tokens_next(self);
    return !text.size;
}

bool pb_tokens_real(struct pb_tokens *self, double *value) {
    const bool is_negative = pb_tokens_accept(self, "-");
    uint64_t whole = 0;
    bool is_read = pb_tokens_unsigned(self, &whole);
    *value = (double)whole;
    if (!is_read && (self->kind == PB_NUMBER || self->kind == PB_WORD)) {
        struct rt_buf text = {0};
        char *end = NULL;
        rt_buf_print(&text, "%.*s", (int)self->token.size, (const char *)self->token.data);
        *value = strtod((const char *)text.data, &end);
        is_read = end != (char *)text.data && (!*end || ((*end | 0x20) == 'f' && !end[1]));
        rt_buf_fini(&text);
        pb_tokens_next(self);
    }
    if (is_negative) *value = -*value;
    return is_read;
}

// LITERALS OF JAVA'S CLIENT

// Appends the text before `end`, and removes it from `text`.
static void copy_until(struct rt_bytes *text, const uint8_t *end, struct rt_buf *out) {
    const size_t size = (size_t)(end - text->data);
    rt_buf_append(out, RT_BYTES(text->data, size));
    *text = rt_bytes_skip(*text, size);
}

static void literal_misread(struct rt_bytes text, struct rt_buf *out) {
    for (const uint8_t *escape; (escape = memchr(text.data, '\\', text.size));) {
        struct rt_buf meant = {0};
        uint8_t bytes[RT_UTF8_SIZE_MAX];
        copy_until(&text, escape, out);
        text = rt_bytes_skip(text, 1);
        if ((text.data[0] | 0x20) == 'u') continue;
        if (escape_decode(&text, &meant) && meant.data[0] > 127)
            rt_buf_append(out, RT_BYTES(bytes, rt_utf8_encode(meant.data[0], bytes)));
        else
            rt_buf_append(out, RT_BYTES(escape, (size_t)(text.data - escape)));
        rt_buf_fini(&meant);
    }
    rt_buf_append(out, text);
}

void registry_protobuf_escapes_misread(struct rt_bytes text, struct rt_buf *out) {
    struct pb_tokens in;
    for (pb_tokens_start(&in, text, NULL); in.kind != PB_END; pb_tokens_next(&in)) {
        if (in.kind != PB_TEXT) continue;
        copy_until(&text, in.token.data, out);
        literal_misread(in.token, out);
        text = in.rest;
    }
    rt_buf_append(out, text);
}

// Takes "NAME = NUMBER [" and the options before "default". Returns whether the current token is
// the "=" after "default".
static bool default_option_seek(struct pb_tokens *in) {
    uint64_t number = 0;
    if (in->kind != PB_WORD) return false;
    pb_tokens_next(in);
    if (!pb_tokens_accept(in, "=") || !pb_tokens_unsigned(in, &number)) return false;
    for (bool is_first = true; in->kind != PB_END && !pb_tokens_are_at(in, ";"); is_first = false) {
        if (!pb_tokens_accept(in, is_first ? "[" : ","))
            pb_tokens_next(in);
        else if (pb_tokens_accept(in, "default") && pb_tokens_are_at(in, "="))
            return true;
    }
    return false;
}

// Confluent's Java client ends the line after the value, or after the "];" or "," that follows it.
static struct rt_bytes bare_value_of(struct rt_bytes rest) {
    const uint8_t *end = memchr(rest.data, '\n', rest.size);
    size_t size = end ? (size_t)(end - rest.data) : rest.size;
    if (size >= 2 && memcmp(rest.data + size - 2, "];", 2) == 0)
        return RT_BYTES(rest.data, size - 2);
    return RT_BYTES(rest.data, size && rest.data[size - 1] == ',' ? size - 1 : size);
}

// Whether the value has a quote without a backslash, which would end the literal around it.
static bool has_bare_quote(struct rt_bytes value) {
    for (size_t i = 0; i < value.size; i += value.data[i] == '\\' ? 2 : 1) {
        if (value.data[i] == '"') return true;
    }
    return false;
}

void registry_protobuf_quote_bytes_defaults(struct rt_bytes text, struct rt_buf *out) {
    struct pb_tokens in;
    for (pb_tokens_start(&in, text, NULL); in.kind != PB_END;) {
        if (!pb_tokens_accept(&in, "bytes")) {
            pb_tokens_next(&in);
        } else if (default_option_seek(&in) && rt_bytes_strip(&in.rest, " ") &&
                   !rt_bytes_starts_with(in.rest, RT_BYTES_LITERAL("'"))) {
            const struct rt_bytes value = bare_value_of(in.rest);
            if (has_bare_quote(value)) continue;
            copy_until(&text, value.data, out);
            rt_buf_print(out, "\"%.*s\"", (int)value.size, (const char *)value.data);
            text = in.rest = rt_bytes_skip(text, value.size);
        }
    }
    rt_buf_append(out, text);
}

// PRINTING

void pb_text_print(struct rt_bytes bytes, bool is_string, struct rt_buf *out) {
    const bool keeps_utf8 = is_string && rt_utf8_valid_size(bytes) == bytes.size;
    rt_buf_print(out, "\"");
    for (size_t i = 0; i < bytes.size; i++) {
        const uint8_t c = bytes.data[i];
        if (c == '"' || c == '\\')
            rt_buf_print(out, "\\%c", c);
        else if (c == '\n' || c == '\t' || c == '\r')
            rt_buf_print(out, "\\%c", c == '\n' ? 'n' : c == '\t' ? 't' : 'r');
        else if (c < ' ' || (c > '~' && !keeps_utf8))
            rt_buf_print(out, "\\%03o", c);
        else
            rt_buf_append(out, RT_BYTES(&c, 1));
    }
    rt_buf_print(out, "\"");
}

// As protoc does, prints with the shorter of two precisions if that keeps the value. An exponent
// gets no plus sign, which the parser of Java clients refuses.
void pb_real_print(double value, bool is_double, struct rt_buf *out) {
    char text[32];
    if (isnan(value)) return rt_buf_print(out, "nan");
    if (!is_double) value = (double)(float)value;
    snprintf(text, sizeof(text), "%.*g", is_double ? 15 : 6, value);
    const double again = strtod(text, NULL);
    if ((is_double ? again : (double)(float)again) != value)
        snprintf(text, sizeof(text), "%.*g", is_double ? 17 : 9, value);
    const char *plus = strchr(text, '+');
    rt_buf_print(out, "%.*s%s", (int)strcspn(text, "+"), text, plus ? plus + 1 : "");
}
