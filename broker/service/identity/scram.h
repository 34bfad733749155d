// The server's side of SCRAM (RFC 5802 and 7677), without channel binding. Pure.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_SCRAM_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_SCRAM_H

#include <jansson.h>

#include "runtime/arena.h"

enum {
    BROKER_SCRAM_ITERATIONS_MIN = 4096,
    BROKER_SCRAM_ITERATIONS_MAX = 16384,
    BROKER_SCRAM_KINDS = 2
};

struct broker_scram_kind {
    const char *mechanism, *digest;
    size_t digest_size;
};
// In the order of their numbers in Kafka's admin API, which begin with 1.
extern const struct broker_scram_kind broker_scram_kinds[BROKER_SCRAM_KINDS];

// Returns what the server keeps of a password: "salt", "storedKey" and "serverKey" in base64, and
// "iterations".
json_t *broker_scram_verifier_new(const struct broker_scram_kind *kind, struct rt_bytes salt,
                                  struct rt_bytes salted_password, int32_t iterations);

// One exchange. Zeroed but for `kind`. All its texts are in `arena`, which the caller releases.
struct broker_scram {
    const struct broker_scram_kind *kind;
    struct rt_arena arena;
    struct rt_bytes user;  // after the client's first message

    struct rt_bytes header, client_first, server_first, nonce;  // private from here
    struct rt_bytes stored_key, server_key;
};

// Returns false for a malformed message.
bool broker_scram_read_first(struct broker_scram *scram, struct rt_bytes message);
// Returns the server's first message. `nonce` is random and has no comma. Without a verifier the
// exchange goes on, and fails at its end like one with a wrong password.
struct rt_bytes broker_scram_challenge(struct broker_scram *scram, const json_t *verifier,
                                       struct rt_bytes nonce);
// Returns the server's last message. Empty: the client has not proven the password.
struct rt_bytes broker_scram_verify(struct broker_scram *scram, struct rt_bytes message);

struct broker_principal;
RT_CHECK
rt_err broker_principal_login_proven(struct broker_principal *principal, const char *role,
                                     struct rt_why *why);

#endif
