// The timer for the expiry of a connection's credentials. A principal has one; a connection without
// a principal embeds its own.
//
// Loop: that of the init.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_EXPIRY_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_EXPIRY_H

#include "runtime/loop.h"

struct broker_auth;
struct broker_expiry;
// Called at each check that finds the credentials expired, until they are replaced or the timer is
// stopped. So an owner that waits for new credentials just returns. It may also stop and free.
typedef void broker_expired_fn(struct broker_expiry *expiry);

struct broker_expiry {  // private
    struct rt_timer timer;
    const struct broker_auth *auth;
    broker_expired_fn *expired;
    uint64_t expires_s;
    bool is_prompt;
};

void broker_expiry_init(struct broker_expiry *expiry, struct rt_loop *loop,
                        const struct broker_auth *auth, broker_expired_fn *expired);
// `expires_s` is that of struct broker_identity. The checks have the interval
// authenticationRefreshCheckSeconds (0: no checks), as in Pulsar. If `is_prompt`, the first check
// is at `expires_s` plus the permitted skew of clocks, and the others follow each second.
void broker_expiry_set(struct broker_expiry *expiry, uint64_t expires_s, bool is_prompt);
void broker_expiry_stop(struct broker_expiry *expiry);

#endif
