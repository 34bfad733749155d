#include "broker/standby/token.h"

#include <stdio.h>

static void token_derive(const struct backup_key *key, const char *direction, char *token) {
    const struct backup_key derived = backup_key_derive(key, "standby", rt_bytes_of(direction));
    for (size_t i = 0; i < sizeof(derived.bytes); i++)
        snprintf(token + 2 * i, 3, "%02x", derived.bytes[i]);
}

struct standby_tokens standby_tokens_of(const struct backup_key *key) {
    struct standby_tokens tokens;
    token_derive(key, "request", tokens.request);
    token_derive(key, "answer", tokens.answer);
    return tokens;
}
