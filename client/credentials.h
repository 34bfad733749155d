// The credentials with which a program connects to brokers, given as an authentication plugin of
// Pulsar's clients and its parameters (auth_params.h).
//
// A file with a token is read at each use; if that fails, the token that was read last is used. A
// token of OAuth2 is renewed at the first use after 90 % of its lifetime, and serves until it
// expires if the issuer is down. One request to the issuer is under way at most, and after a
// failure the next one waits for 1 to 10 seconds.
//
// Loop: the one given.
#ifndef GEMINGA_CLIENT_CREDENTIALS_H
#define GEMINGA_CLIENT_CREDENTIALS_H

#include "runtime/bytes.h"
#include "runtime/loop.h"

struct client_credentials;

// Checks plugin and parameters, which may be NULL, without reading a file. Fails with
// RT_EUNSUPPORTED if the plugin is unknown or the parameters ask for a missing feature, and with
// RT_EINVAL if they are invalid.
rt_err client_credentials_check(const char *plugin, const char *params, struct rt_why *why);
// Fails as client_credentials_check does. The texts are copied.
rt_err client_credentials_open(struct rt_loop *loop, const char *plugin, const char *params,
                               struct client_credentials **credentials, struct rt_why *why);
// No request may be under way. `closed` is deferred when the memory is freed.
void client_credentials_close(struct client_credentials *credentials, struct rt_task *closed);

struct client_credentials_request;
// `err` is RT_EACCESS if a file is invalid or the issuer refuses the client, and RT_EUNREACHABLE if
// the issuer gives no answer, so that the caller may retry.
typedef void client_credentials_fn(struct client_credentials_request *request, rt_err err);
// The caller zeroes it once. Its results are valid while `done` runs.
struct client_credentials_request {
    const char *method;    // It is "token", "basic" or "none".
    struct rt_bytes data;  // It is the token, or user:password.
    const char *why;       // It explains an error, and has no secret.
    uint64_t serial;       // It changes with the token, and stays valid after `done`.
    // Private
    client_credentials_fn *done;
    struct rt_list link;
};

// `done` is called once, in a later turn.
void client_credentials_get(struct client_credentials *credentials,
                            struct client_credentials_request *request,
                            client_credentials_fn *done);
// `done` is not called. Returns whether the request was under way.
bool client_credentials_cancel(struct client_credentials_request *request);
// Reports that a broker has refused the token that this request got last. It is renewed at the next
// use.
void client_credentials_reject(struct client_credentials *credentials,
                               const struct client_credentials_request *request);
bool client_credentials_come_from_file(const struct client_credentials *credentials);
// Appends the header Authorization with its CRLF, unless the method is "none".
void client_credentials_print_header(const struct client_credentials_request *request,
                                     struct rt_buf *headers);

#endif
