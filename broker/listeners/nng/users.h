// On whose behalf a request acts. nng connects anew without telling its program, so a connection
// has no login: every request carries its token.
#ifndef GEMINGA_BROKER_LISTENERS_NNG_USERS_H
#define GEMINGA_BROKER_LISTENERS_NNG_USERS_H

#include "broker/listeners/nng/server.h"
#include "broker/service/handles/handle.h"
#include "runtime/hash.h"

// What all programs of one role hold together. It lives as long as it has references.
struct broker_nng_account {
    UT_hash_handle hh;
    char *role;                 // "" without authentication
    struct rt_account *memory;  // held; has the input and the unread replies of its connections
    bool is_superuser;
    unsigned refs;
    size_t handles, pending_bytes;
    struct broker_nng_push_share pushes;
    size_t receives;  // waiting requests, and messages that are not acknowledged yet
};

// A token that was found valid. Borrowed until the end of the turn's callback.
struct broker_nng_login {
    UT_hash_handle hh;
    char *token;  // "": none was given, or none is needed
    char *role_list;
    struct broker_nng_account *account;
    struct broker_handle_user user;
};

// Logs in with the issuer keys that are already known. The errors are those of
// broker_principal_login.
rt_err broker_nng_log_in(struct broker_nng_server *server, struct rt_bytes token,
                         const struct broker_nng_login **login, struct rt_why *why);
// Clears the cached logins. Called every second, so that a token is verified once a second, and not
// for each request.
void broker_nng_logins_forget(struct broker_nng_server *server);

struct broker_nng_account *broker_nng_account_ref(struct broker_nng_account *account);
void broker_nng_account_unref(struct broker_nng_server *server, struct broker_nng_account *account);
// Returns the part of one of the listener's limits that the account may use.
size_t broker_nng_account_limit(const struct broker_nng_account *account, int64_t limit);

#endif
