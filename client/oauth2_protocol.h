// The texts of OAuth2's grant of client credentials (RFC 6749, 4.4), with the parameters of
// Pulsar's plugin AuthenticationOAuth2. Pure; private to client/. No error contains a secret or a
// token.
#ifndef GEMINGA_CLIENT_OAUTH2_PROTOCOL_H
#define GEMINGA_CLIENT_OAUTH2_PROTOCOL_H

#include "runtime/arena.h"
#include "runtime/tls.h"

// The texts are in the arena.
struct oauth2_settings {
    const char *discovery_url;
    const char *key_path;          // The file with client_id and client_secret, or NULL.
    struct rt_bytes key;           // The same content if the parameters have it.
    const char *audience, *scope;  // Each may be NULL.
    struct rt_tls tls;
    uint64_t connect_timeout_ms, read_timeout_ms;
};
rt_err oauth2_settings_parse(const char *params, struct rt_arena *arena,
                             struct oauth2_settings *settings, struct rt_why *why);

// Finds the token endpoint in a discovery document. Fails with RT_EPROTO if it has none that may
// receive a secret.
rt_err oauth2_endpoint_parse(const struct oauth2_settings *settings, struct rt_bytes document,
                             struct rt_arena *arena, const char **endpoint, struct rt_why *why);
// Appends the body of the request for a token. Fails with RT_EACCESS if `key` lacks the id or the
// secret.
rt_err oauth2_form_print(const struct oauth2_settings *settings, struct rt_bytes key,
                         struct rt_buf *form, struct rt_why *why);

struct oauth2_token {
    struct rt_bytes text;  // It lies in the arena.
    uint64_t lifetime_ms;  // It counts from the request, and is never 0.
};
// Parses the issuer's response. Fails with RT_EACCESS if the issuer refuses the client, and with
// RT_EUNREACHABLE if it has another problem.
rt_err oauth2_answer_parse(int status, struct rt_bytes body, struct rt_arena *arena,
                           struct oauth2_token *token, struct rt_why *why);

#endif
