#include "broker/features/queues/filters/tokens.h"

#include "runtime/text/hex.h"

#include <stdckdint.h>

bool filter_is_space(uint8_t byte) {
    return byte == ' ' || (byte >= '\t' && byte <= '\r');
}

static bool is_digit(uint8_t byte) {
    return byte >= '0' && byte <= '9';
}

// All characters beyond ASCII count as letters.
static bool is_letter(uint8_t byte) {
    return ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z') || byte == '_' || byte == '$' ||
           byte >= 0x80;
}

// Returns 0 at the end of the text.
static uint8_t peek(const struct filter_tokens *self, size_t ahead) {
    return self->at + ahead < self->text.size ? self->text.data[self->at + ahead] : 0;
}

// Skips a comment if one begins here and has an end.
static bool comment_skip(struct filter_tokens *self, const char *opening, const char *closing) {
    struct rt_bytes rest = rt_bytes_skip(self->text, self->at);
    if (!rt_bytes_starts_with(rest, rt_bytes_of(opening))) return false;
    rest = rt_bytes_skip(rest, strlen(opening));
    const uint8_t *end = memmem(rest.data, rest.size, closing, strlen(closing));
    if (end) self->at = (size_t)(end - self->text.data) + strlen(closing);
    return end != NULL;
}

// As in ActiveMQ, "--" on the last line is two minus signs, not a comment.
static bool line_comment_skip(struct filter_tokens *self) {
    if (self->is_in_last_line || peek(self, 0) != '-' || peek(self, 1) != '-') return false;
    self->is_in_last_line = !comment_skip(self, "--", "\n");
    return !self->is_in_last_line;
}

static void spaces_skip(struct filter_tokens *self) {
    do {
        while (filter_is_space(peek(self, 0))) self->at++;
    } while (line_comment_skip(self) || comment_skip(self, "/*", "*/"));
}

// Within the quotes, two quotes stand for one. Returns false if the closing quote is missing.
static bool quoted_read(struct filter_tokens *self, struct rt_bytes *text) {
    uint8_t quote = peek(self, 0);
    size_t first = ++self->at, size = 0;
    for (; peek(self, 0) != quote || peek(self, 1) == quote; size++) {
        if (self->at >= self->text.size) return false;
        self->at += peek(self, 0) == quote ? 2 : 1;
    }
    uint8_t *copy = rt_arena_alloc(self->arena, size + 1);
    for (size_t i = 0, at = first; i < size; i++) {
        copy[i] = self->text.data[at];
        at += copy[i] == quote ? 2 : 1;
    }
    self->at++;
    *text = RT_BYTES(copy, size);
    return true;
}

static void word_skip(struct filter_tokens *self) {
    while (is_letter(peek(self, 0)) || is_digit(peek(self, 0)) || peek(self, 0) == '.') self->at++;
}

static void number_skip(struct filter_tokens *self) {
    bool is_hexadecimal = (peek(self, 1) | 0x20) == 'x';
    word_skip(self);
    bool has_exponent = !is_hexadecimal && (self->text.data[self->at - 1] | 0x20) == 'e';
    if (!has_exponent || (peek(self, 0) != '+' && peek(self, 0) != '-')) return;
    self->at++;
    word_skip(self);
}

// Returns 0 if no operator, parenthesis or comma begins here.
static size_t sign_size(const struct filter_tokens *self) {
    uint8_t first = peek(self, 0), second = peek(self, 1);
    if (second == '=' && (first == '<' || first == '>' || first == '!')) return 2;
    if (first == '<' && second == '>') return 2;
    return first && strchr("=<>+-*/%(),", first);
}

struct filter_token filter_token_next(struct filter_tokens *self) {
    spaces_skip(self);
    struct filter_token token = {.kind = FILTER_TOKEN_END, .offset = self->at};
    uint8_t first = peek(self, 0);
    if (self->at == self->text.size) return token;
    if (first == '\'' || first == '"') {
        token.kind = first == '"' ? FILTER_TOKEN_QUOTED_NAME : FILTER_TOKEN_TEXT;
        if (quoted_read(self, &token.text)) return token;
        token.fault = "the closing quote is missing";
    } else if (is_digit(first) || (first == '.' && is_digit(peek(self, 1)))) {
        token.kind = FILTER_TOKEN_NUMBER;
        number_skip(self);
    } else if (is_letter(first)) {
        token.kind = FILTER_TOKEN_WORD;
        word_skip(self);
    } else if (sign_size(self)) {
        token.kind = FILTER_TOKEN_SIGN;
        self->at += sign_size(self);
    } else {
        token.fault = "this character is not allowed";
    }
    if (token.fault) token.kind = FILTER_TOKEN_FAULT;
    token.text = RT_BYTES(self->text.data + token.offset, self->at - token.offset);
    return token;
}

// NUMBERS

static struct filter_value digits_read(struct rt_bytes digits, int base, bool is_negative) {
    int64_t integer = 0;
    for (size_t i = 0; i < digits.size; i++) {
        int digit = rt_hex_digit(digits.data[i]);
        if (digit < 0 || digit >= base || ckd_mul(&integer, integer, base) ||
            ckd_add(&integer, integer, is_negative ? -digit : digit))
            return FILTER_UNKNOWN;
    }
    return digits.size ? filter_integer(integer) : FILTER_UNKNOWN;
}

struct filter_value filter_token_number(struct rt_bytes text, bool is_negative, bool has_octals) {
    size_t digits = 0;
    bool is_long = (text.data[text.size - 1] | 0x20) == 'l';
    text.size -= is_long;
    if (text.size > 1 && text.data[0] == '0' && (text.data[1] | 0x20) == 'x')
        return digits_read(rt_bytes_skip(text, 2), 16, is_negative);
    while (digits < text.size && is_digit(text.data[digits])) digits++;
    if (is_long || digits == text.size)
        return digits_read(text, has_octals && text.data[0] == '0' ? 8 : 10, is_negative);
    struct filter_value real = filter_number_parse(text);
    return is_negative ? filter_calculate('-', filter_integer(0), real) : real;
}
