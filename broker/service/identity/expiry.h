// Detects when a connection's credentials end: they expire, or their user changes. A principal has
// a broker_expiry; a connection without a principal embeds its own.
//
// Loop: the one that initialized it.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_EXPIRY_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_EXPIRY_H

#include "runtime/loop.h"

struct broker_auth;
struct broker_expiry;
struct broker_user_watch;
// Called at each check that finds the credentials expired, until they are replaced or the timer is
// stopped. So an owner that waits for new credentials just returns. The callback may also stop and
// free the expiry.
typedef void broker_expired_fn(struct broker_expiry *expiry);

enum broker_expiry_party { BROKER_EXPIRY_CLIENT, BROKER_EXPIRY_PROXY, BROKER_EXPIRY_PARTIES };

struct broker_expiry {
    bool is_revoked;  // a user has changed, so new credentials do not save the connection

    bool is_prompt;  // private from here
    struct rt_timer timer;
    const struct broker_auth *auth;
    broker_expired_fn *expired;
    uint64_t expires_s;
    struct broker_user_watch *users[BROKER_EXPIRY_PARTIES];
};

void broker_expiry_init(struct broker_expiry *expiry, struct rt_loop *loop,
                        const struct broker_auth *auth, broker_expired_fn *expired);
// `expires_s` is that of struct broker_identity. The checks have the interval
// authenticationRefreshCheckSeconds (0: no checks), as in Pulsar. If `is_prompt`, the first check
// is at `expires_s` plus the permitted skew of clocks, and the others follow each second.
void broker_expiry_set(struct broker_expiry *expiry, uint64_t expires_s, bool is_prompt);
// Revokes the credentials when the user `role` loses the password `password_id` (0: none was used)
// or stops being a superuser. `role` is copied and may be NULL. A second call replaces only the
// password.
void broker_expiry_watch(struct broker_expiry *expiry, enum broker_expiry_party party,
                         const char *role, uint64_t password_id);
// Returns why `expired` is called, for the client.
const char *broker_expiry_reason(const struct broker_expiry *expiry);
// Ends the checks and the watches. It has to be called before the struct is freed.
void broker_expiry_stop(struct broker_expiry *expiry);

#endif
