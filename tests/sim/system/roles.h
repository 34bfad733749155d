// Who is who in runs with authorization: applications have the anonymous role, operators and
// brokers are "admin", and proxies act for their clients.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_ROLES_H
#define GEMINGA_TESTS_SIM_SYSTEM_ROLES_H

#include "tests/sim/service/tokens.h"

#define PROXY_TOKEN \
    "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJwcm94eSJ9.PN3rMpyqo0JvZVjLgLcNdWXWFpp8upd7Onb_DO-CevE"

// For brokers and proxies. `token` is their own.
#define AUTHENTICATION_FLAGS(token)                                                   \
    "--authenticationEnabled=true", "--anonymousUserRole=application",                \
        "--authenticationProviders=org.apache.pulsar.broker.authentication."          \
        "AuthenticationProviderToken",                                                \
        "--tokenSecretKey=data:;base64,YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFh", \
        "--brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth."      \
        "AuthenticationToken",                                                        \
        "--brokerClientAuthenticationParameters=token:" token

#endif
