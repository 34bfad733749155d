// The authentication plugins of Pulsar's clients and their parameters, as in client.conf, in
// brokerClientAuthenticationPlugin and in the records of clusters. Pure.
#ifndef GEMINGA_CLIENT_AUTH_PARAMS_H
#define GEMINGA_CLIENT_AUTH_PARAMS_H

#include "runtime/arena.h"
#include "runtime/tls.h"

enum client_auth_kind {
    CLIENT_AUTH_NONE,
    CLIENT_AUTH_TOKEN,
    CLIENT_AUTH_BASIC,
    CLIENT_AUTH_TLS,
    CLIENT_AUTH_OAUTH2,
    CLIENT_AUTH_UNKNOWN
};

// `plugin` is the name of the Java class, or its short name: token, basic, tls, oauth2; or NULL.
enum client_auth_kind client_auth_kind_of(const char *plugin);
// Finds a parameter in {"name": "value"} or in name:value,name:value. The caller frees the result.
// NULL: not found.
char *client_auth_param(const char *params, const char *name);
// Like client_auth_param, with the result in the arena.
const char *client_auth_param_in(struct rt_arena *arena, const char *params, const char *name);
// If the plugin names a certificate, in PEM files or in a key store, it replaces that of `tls`.
void client_auth_set_certificate(struct rt_arena *arena, const char *plugin, const char *params,
                                 struct rt_tls *tls);
// Returns the path of file:PATH or file:///PATH, or NULL for any other text.
const char *client_auth_file_path(const char *url);
// Returns a token without white space at its end. It is empty if an HTTP header cannot carry it.
struct rt_bytes client_auth_token_trim(struct rt_bytes token);

#endif
