// The one check of credentials, for all listeners, HTTP and the proxy. It keeps nothing for a
// client that has logged in, and needs no service. A connection with a principal uses it through
// broker_principal_login.
//
// A password is a token, with or without "token:" in front, or else the password of a user
// (broker/auth/known_users.h). Passwords are hashed on another thread (password_queue.h). A wrong
// one is refused after a delay. Each refusal goes to the audit log.
//
// Loop: that of the open.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_LOGINS_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_LOGINS_H

#include "broker/auth/tokens.h"
#include "runtime/loop.h"

struct broker_auth;
struct broker_login_check;
struct broker_logins;
struct broker_principal;
struct rt_http_request;

// What a client presents. All members may be empty. The functions copy what they need later.
struct broker_login {
    // The method as Pulsar's providers name it: "token", "basic" (data is "user:password"), "tls".
    struct rt_bytes method, data;
    struct rt_bytes user, password;  // for protocols that have only these two, and no `method`
    struct rt_bytes wanted_role;     // the credentials have to prove this role
    const char *certificate;         // the common name of a verified certificate; NULL or "": none
    const char *peer;                // "host:port"; wrong passwords count against the host
    const char *protocol;            // static; for the audit log
    // If the listener has run SCRAM for `user`, this is the static name of the mechanism.
    const char *scram;
    uint64_t proven_password_id;  // of the password that the client proved there; 0: it failed
    bool allows_proxy;            // the role may be one of proxyRoles; the caller judges it
    bool uses_known_keys;         // the check does not wait for the keys of a token's issuer

    // The other members are for broker_principal_login and broker_principal_renew only.
    bool can_renew;         // the protocol can ask this client for new credentials
    bool expires_promptly;  // see struct broker_expiry
    // A proxy names the role on whose behalf it connects, and may pass on that role's credentials.
    struct rt_bytes original_role, original_method, original_data;
    bool claims_proxy;  // the client says that it is a proxy
    // The client follows redirects, so the principal need not keep `method` and `data`.
    bool forgets_credentials;
    // Gets the result after RT_EAGAIN, and may end the principal. If NULL, the login does not wait:
    // tokens are checked with the keys already fetched, and a password may fail with RT_EBUSY.
    void (*done)(struct broker_principal *principal, rt_err err, const char *why);
};
// The credentials of a request, in its arena. A WebSocket may have its token in the query.
struct broker_login broker_login_of_http(struct rt_http_request *request, bool is_websocket);

// A broker has one on each loop: `logins` of the service.
struct broker_logins *broker_logins_open(struct rt_loop *loop, const struct broker_auth *auth);
// All checks must have ended or been abandoned.
void broker_logins_close(struct broker_logins *logins, struct rt_task *closed);

// Gets RT_EACCESS if the credentials prove no role. After the other errors the client should retry:
// RT_EUNREACHABLE if the keys of the token's issuer, or the users, are unavailable, and RT_EBUSY if
// the password has waited too long for its turn. `why` is for the client. The arguments are
// borrowed, and the check has ended.
typedef void broker_login_checked_fn(void *owner, rt_err err,
                                     const struct broker_identity *identity, const char *why);
// `checked` is called once in a later turn. A turn runs only a few checks.
struct broker_login_check *broker_login_check_start(struct broker_logins *logins,
                                                    const struct broker_login *login, void *owner,
                                                    broker_login_checked_fn *checked);
void broker_login_check_abandon(struct broker_login_check *check);  // `checked` is not called

struct broker_identity broker_identity_copy(const struct broker_identity *identity,
                                            struct rt_arena *arena);

// Gives the result of a login check at once; `identity` borrows from `login` and `arena`. Returns
// RT_EAGAIN if a password has to wait or keys have to be fetched; the caller then starts a check.
// Without `why` this is only a trial, whose refusal is not written to the audit log.
rt_err broker_login_try(struct broker_logins *logins, const struct broker_login *login,
                        struct rt_arena *arena, struct broker_identity *identity,
                        struct rt_why *why);

#endif
