// Checks a client's credentials with the broker's providers, for both protocols of the proxy.
#ifndef GEMINGA_BROKER_PROXY_LOGIN_H
#define GEMINGA_BROKER_PROXY_LOGIN_H

#include "broker/proxy/shard.h"

// The caller zeroes it once and sets `done`.
struct proxy_login {
    // RT_EACCESS means that the credentials are refused, and another error that they cannot be
    // checked now. `why` is for the client. Without authentication the role is NULL. The arguments
    // are valid during the call, which may free the login.
    void (*done)(struct proxy_login *login, rt_err err, const struct broker_identity *identity,
                 const char *why);
    // Private
    struct proxy_shard *shard;
    struct broker_login_check *check;
};

// `done` is called once: before this returns, unless the check has to wait.
void proxy_login_start(struct proxy_login *login, struct proxy_shard *shard,
                       struct broker_login given);
// `done` is not called. Harmless for a login that is not waiting.
void proxy_login_cancel(struct proxy_login *login);

#endif
