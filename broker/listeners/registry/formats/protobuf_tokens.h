// The tokens of a .proto file. After an error every token is the end. Private to this folder. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_FORMATS_PROTOBUF_TOKENS_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_FORMATS_PROTOBUF_TOKENS_H

#include "runtime/bytes.h"

enum pb_token { PB_END, PB_WORD, PB_NUMBER, PB_TEXT, PB_SIGN };

struct pb_tokens {
    enum pb_token kind;
    struct rt_bytes token;  // a word includes its dots, and a text its quotes
    struct rt_bytes rest;
    unsigned line;
    bool has_failed;
    struct rt_why *why;
};

void pb_tokens_start(struct pb_tokens *self, struct rt_bytes text, struct rt_why *why);
void pb_tokens_next(struct pb_tokens *self);
// Only the first error is kept.
void pb_tokens_fail(struct pb_tokens *self, const char *problem);
bool pb_tokens_are_at(const struct pb_tokens *self, const char *token);
// Skips the token if it is this one.
bool pb_tokens_accept(struct pb_tokens *self, const char *token);
void pb_tokens_expect(struct pb_tokens *self, const char *token);
// Appends the bytes of adjacent texts.
void pb_tokens_text(struct pb_tokens *self, struct rt_buf *out);
// Reads a whole number in any base. Returns false, and skips nothing, for another token.
bool pb_tokens_unsigned(struct pb_tokens *self, uint64_t *value);
// Reads any number with its sign, also inf and nan. Returns false for other tokens.
bool pb_tokens_real(struct pb_tokens *self, double *value);

// These append a literal. With `is_string`, valid UTF-8 is not escaped.
void pb_text_print(struct rt_bytes bytes, bool is_string, struct rt_buf *out);
void pb_real_print(double value, bool is_double, struct rt_buf *out);

#endif
