// Splits the text of an SQL condition or JMS selector into tokens. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_TOKENS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_TOKENS_H

#include "broker/features/queues/filters/values.h"
#include "runtime/arena.h"

enum filter_token_kind {
    FILTER_TOKEN_END,
    FILTER_TOKEN_WORD,         // a keyword or a name
    FILTER_TOKEN_QUOTED_NAME,  // a name in double quotes
    FILTER_TOKEN_TEXT,
    FILTER_TOKEN_NUMBER,  // without a sign
    FILTER_TOKEN_SIGN,    // an operator, a parenthesis or a comma
    FILTER_TOKEN_FAULT
};

struct filter_token {
    enum filter_token_kind kind;
    size_t offset;         // of its first byte
    struct rt_bytes text;  // without quotes
    const char *fault;
};

struct filter_tokens {
    struct rt_bytes text;
    struct rt_arena *arena;  // for quoted texts
    size_t at;
    bool is_in_last_line;  // a search for the end of the line has failed
};

struct filter_token filter_token_next(struct filter_tokens *self);
// Returns the value of a number token, or NULL if it is malformed or too large. With `has_octals` a
// leading 0 begins an octal number, as in Java.
struct filter_value filter_token_number(struct rt_bytes text, bool is_negative, bool has_octals);
bool filter_is_space(uint8_t byte);

#endif
