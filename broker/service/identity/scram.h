// The server's side of SCRAM (RFC 5802 and 7677), without channel binding.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_SCRAM_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_SCRAM_H

#include "broker/auth/hashes.h"
#include "runtime/arena.h"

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
// Returns the server's first message. `nonce` is random and has no comma. If `hash` is not of the
// exchange's kind, the client is shown `decoy_salt`, and fails at the end as with a wrong password.
struct rt_bytes broker_scram_challenge(struct broker_scram *scram, struct rt_bytes hash,
                                       struct rt_bytes decoy_salt, struct rt_bytes nonce);
// Returns the server's last message, or empty bytes if the client has not proven the password.
struct rt_bytes broker_scram_verify(struct broker_scram *scram, struct rt_bytes message);

struct broker_auth;
// Like broker_scram_challenge, with the hash of the user `name` and a nonce of the current loop.
// Sets `password_id` to that of the hash. Returns empty bytes if the users cannot be read now.
struct rt_bytes broker_scram_challenge_user(struct broker_scram *scram,
                                            const struct broker_auth *auth, struct rt_bytes name,
                                            uint64_t *password_id);

#endif
