#include "broker/listeners/nng/users.h"

#include <assert.h>

#include "broker/service/identity.h"
#include "broker/service/identity/role_account.h"

// ACCOUNTS

struct broker_nng_account *broker_nng_account_ref(struct broker_nng_account *account) {
    account->refs++;
    return account;
}

void broker_nng_account_unref(struct broker_nng_server *server,
                              struct broker_nng_account *account) {
    if (--account->refs) return;
    assert(!account->handles && !account->pending_bytes && !account->receives);
    HASH_DEL(server->accounts, account);
    rt_account_drop(account->memory);
    rt_free(account->role);
    rt_free(account);
}

size_t broker_nng_account_limit(const struct broker_nng_account *account, int64_t limit) {
    return (size_t)(account->is_superuser ? limit : limit / 2);
}

static struct broker_nng_account *account_acquire(struct broker_nng_server *server,
                                                  const struct broker_principal *principal) {
    const char *role = principal->role ? principal->role : "";
    struct broker_nng_account *account = NULL;
    HASH_FIND(hh, server->accounts, role, strlen(role), account);
    if (!account) {
        account = RT_NEW(struct broker_nng_account);
        account->role = rt_strdup(role);
        account->memory = broker_role_account_get(server->loop, role);
        HASH_ADD_KEYPTR(hh, server->accounts, account->role, strlen(role), account);
    }
    account->is_superuser = broker_principal_is_superuser(principal);
    return broker_nng_account_ref(account);
}

// LOGINS

// Never called: a principal that has logged in ends in the same turn. Handles watch expiry and
// grants.
static void on_access_lost(struct broker_principal *principal, enum broker_access_loss loss,
                           struct broker_grant *grant) {
    (void)principal, (void)loss, (void)grant;
    rt_panic("a principal of the nng listener has outlived its login");
}

static struct broker_nng_login *login_add(struct broker_nng_server *server, const char *token,
                                          const struct broker_principal *principal) {
    struct broker_nng_login *login = RT_NEW(struct broker_nng_login);
    login->token = rt_strdup(token);
    struct rt_bytes bare = rt_bytes_of(login->token);
    (void)rt_bytes_strip(&bare, "token:");
    if (principal->lists.client) login->role_list = rt_strdup(principal->lists.client);
    login->account = account_acquire(server, principal);
    login->user =
        (struct broker_handle_user){.role = principal->role ? login->account->role : NULL,
                                    .lists.client = login->role_list,
                                    .expires_s = principal->expires_s,
                                    .auth_method = token[0] ? "token" : NULL,
                                    .auth_data = token[0] ? (const char *)bare.data : NULL,
                                    .client = "nng"};
    HASH_ADD_KEYPTR(hh, server->logins, login->token, strlen(token), login);
    return login;
}

rt_err broker_nng_log_in(struct broker_nng_server *server, struct rt_bytes token,
                         const struct broker_nng_login **login, struct rt_why *why) {
    if (!token.size || !broker_service_authenticates(server->service)) token = RT_BYTES_LITERAL("");
    struct broker_nng_login *known = NULL;
    HASH_FIND(hh, server->logins, token.data, token.size, known);
    *login = known;
    if (known) return RT_OK;
    struct broker_principal principal;
    const struct broker_login presented = {
        .method = rt_bytes_of(token.size ? "token" : ""), .data = token, .protocol = "nng"};
    broker_principal_init(&principal, server->service, on_access_lost);
    rt_err err = broker_principal_login(&principal, &presented, why);
    if (!err)
        *login = login_add(server, (const char *)token.data, &principal);
    else if (!token.size)
        rt_why_write(why, "this broker needs the option token=TOKEN in each request");
    broker_principal_fini(&principal);
    return err;
}

void broker_nng_logins_forget(struct broker_nng_server *server) {
    struct broker_nng_login *login = server->logins;
    HASH_CLEAR(hh, server->logins);
    for (struct broker_nng_login *next = NULL; login; login = next) {
        next = login->hh.next;
        broker_nng_account_unref(server, login->account);
        rt_free(login->token);
        rt_free(login->role_list);
        rt_free(login);
    }
}
