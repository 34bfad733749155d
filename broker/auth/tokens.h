// JSON web tokens: checks a token and returns its role. See docs/protocols/pulsar-broker.md, 17.1.
//
// The permitted algorithms depend on the kind of the configured key, never on the token alone.
// Otherwise anyone could use the public key as if it were a secret, and sign tokens with it. Pure,
// except for opening, which reads files.
#ifndef GEMINGA_BROKER_AUTH_TOKENS_H
#define GEMINGA_BROKER_AUTH_TOKENS_H

#include "runtime/arena.h"
#include "runtime/machine.h"

struct rt_public_key;

struct broker_tokens {
    struct rt_buf secrets[2];  // HS*: the key as given, and decoded if it is Base64; or empty
    struct rt_public_key *public_key;                    // RS*, PS*, ES*; or NULL
    const char *role_claim, *audience_claim, *audience;  // borrowed; "": not checked
    const char *roles_claim;  // has the list of roles; borrowed; NULL: there is none
    uint64_t skew_s;
};

// The result of authentication.
struct broker_identity {
    const char *role;       // allocated in the caller's arena
    const char *role_list;  // as in broker/types/roles.h, in that arena; or NULL
    uint64_t expires_s;     // since 1970; 0: never
    uint64_t password_id;   // of the password that proved the role; 0: none did
    struct rt_bytes method,
        data;  // the credentials that gave this result, as other brokers take them
};

// Reads a key. `given` is file:///path, data:;base64,..., a path, or Base64.
rt_err broker_key_read(struct rt_machine *machine, const char *given, struct rt_buf *out,
                       struct rt_why *why);
// `secret`, `public_key`: as for broker_key_read; "": none. The error says which key is invalid,
// and never shows its content.
rt_err broker_tokens_open(struct broker_tokens *tokens, struct rt_machine *machine,
                          const char *secret, const char *public_key, struct rt_why *why);
void broker_tokens_close(struct broker_tokens *tokens);

// RT_EACCESS: `why` is the reason, for people.
rt_err broker_token_check(const struct broker_tokens *tokens, struct rt_bytes token, uint64_t now_s,
                          struct rt_arena *arena, struct broker_identity *identity,
                          struct rt_why *why);

#endif
