// AuthenticationProviderOpenID: tokens that an allowed issuer has signed with one of its published
// keys. See docs/security.md, "OpenID Connect". Private to broker/auth.
#ifndef GEMINGA_BROKER_AUTH_OPENID_H
#define GEMINGA_BROKER_AUTH_OPENID_H

#include "broker/auth/issuers.h"

struct broker_openid {
    const struct broker_openid_config *config;
    const char *roles_claim;  // It has the list of roles; NULL: there is none.
    struct issuers *issuers;
};

// Checks the options, which blocks, and fetches nothing. On RT_EINVAL, `why` names the invalid
// option.
rt_err broker_openid_open(struct broker_openid *openid, struct rt_machine *machine,
                          const struct broker_openid_config *config, struct rt_why *why);

struct broker_openid_request {
    struct rt_bytes token;
    uint64_t now_s;
    bool has_waited;
};
// Verifies a token. Fails with RT_ENOTFOUND if it is not from an allowed issuer, and with
// RT_EACCESS if it claims to be but is invalid. RT_EAGAIN and RT_EUNREACHABLE are as for
// broker_auth_identify. `why` is for the client.
rt_err broker_openid_check(const struct broker_openid *openid,
                           const struct broker_openid_request *request, struct rt_arena *arena,
                           struct broker_identity *identity, struct rt_why *why);
void broker_openid_await_keys(const struct broker_openid *openid, struct rt_bytes token,
                              struct broker_key_wait *wait, broker_key_wait_fn *done);

#endif
