// The flags --user, --auth-plugin and --auth-params of commands, made ready for
// client/credentials.h. Without a plugin the parameters are a token.
#ifndef GEMINGA_CLI_SHARED_PULSAR_AUTH_H
#define GEMINGA_CLI_SHARED_PULSAR_AUTH_H

#include "runtime/arena.h"
#include "runtime/tls.h"

#define PULSAR_AUTH_PLUGIN_HELP                                                                 \
    "Authentication plugin, as in Pulsar's tools: token, oauth2, basic or tls, or the name of " \
    "its Java class."
#define PULSAR_AUTH_PARAMS_HELP                                                                   \
    "Token for authentication: the token itself, token:TOKEN, or file:PATH of a file with it. "   \
    "For other plugins, their parameters; for oauth2, JSON with issuerUrl, privateKey, audience " \
    "and scope."
#define PULSAR_USER_HELP "Name of the user who logs in. The terminal asks for the password."
#define PULSAR_PASSWORD_FILE_HELP \
    "File whose first line is the password of --user; - is standard input."

struct pulsar_auth_flags {
    const char *plugin, *params, *user, *password_file;
};

struct pulsar_tls_flags {
    const char *ca_file, *cert_file, *key_file;  // "": not given
    bool allow_insecure, verify_host;
};

struct pulsar_auth {
    const char *plugin, *params;  // Both are NULL if the command has no credentials.
    struct rt_arena arena;
};

// Reads a password, and a token that comes from stdin or a pipe. The texts are borrowed. After an
// error there is nothing to free.
rt_err pulsar_auth_read(struct pulsar_auth *auth, struct pulsar_auth_flags flags,
                        struct rt_why *why);
// Returns a hint about login flags, to be appended to the reason of a refused login; "": none. The
// hint follows what the reason says the server accepts. `is_anonymous`: the command has no
// credentials.
const char *pulsar_auth_advice(const char *reason, bool is_anonymous);
// Returns the settings of TLS, which borrow the texts. The certificate and key in the parameters of
// the plugin tls replace those of the flags.
struct rt_tls pulsar_auth_tls(struct pulsar_auth *auth, struct pulsar_tls_flags flags);
void pulsar_auth_fini(struct pulsar_auth *auth);

#endif
