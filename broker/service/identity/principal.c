// The login of a principal, and the renewal of its credentials.
#include <assert.h>
#include <string.h>

#include "broker/auth/auth.h"
#include "broker/service/identity.h"
#include "broker/service/identity/grant_watch.h"
#include "broker/service/identity/role_share.h"

enum { ARENA_BYTES = 256 };

// CREDENTIALS

void broker_principal_set_credentials(struct broker_principal *principal, struct rt_bytes method,
                                      struct rt_bytes data) {
    rt_buf_clear(&principal->method);
    rt_buf_clear(&principal->data);
    if (!data.size) return;
    rt_buf_append(&principal->method, method);
    rt_buf_append(&principal->data, data);
}

static bool is_same_text(const char *a, const char *b) {
    return a && b ? strcmp(a, b) == 0 : a == b;
}

static const char *optional_copy(const char *text) {
    return text ? rt_strdup(text) : NULL;
}

static void role_lists_free(struct broker_role_lists lists) {
    rt_free((char *)lists.client);
    rt_free((char *)lists.proxy);
}

void broker_principal_set_role_lists(struct broker_principal *principal,
                                     struct broker_role_lists lists) {
    const struct broker_role_lists former = principal->lists;
    principal->lists.host = lists.host;
    if (is_same_text(former.client, lists.client) && is_same_text(former.proxy, lists.proxy))
        return;
    principal->lists = (struct broker_role_lists){optional_copy(lists.client),
                                                  optional_copy(lists.proxy), lists.host};
    role_lists_free(former);
    if (principal->has_grants) grant_watch_recheck(principal);
}

// EXPIRY. A client that can renew its credentials has until the next check to do so.

static void on_expired(struct broker_expiry *expiry) {
    struct broker_principal *principal = rt_container_of(expiry, struct broker_principal, expiry);
    if (principal->attempt) return;
    if (principal->can_renew && !principal->is_renewing && !expiry->is_revoked) {
        principal->is_renewing = true;
        return principal->lost(principal, BROKER_ACCESS_NEEDS_RENEWAL, NULL);
    }
    broker_expiry_stop(expiry);
    principal->has_expired = true;
    principal->is_renewing = false;
    principal->lost(principal, BROKER_ACCESS_EXPIRED, NULL);
}

// LOGGING IN. The client's credentials are checked, then the credentials that a proxy passes on.

struct broker_login_attempt {
    struct broker_principal *principal;
    struct broker_login login;  // Of its texts, only `peer` and the original credentials are kept.
    struct broker_login_check *check;
    const char *proxy, *proxy_list;  // set once the credentials of a proxy were accepted
    uint64_t proxy_password_id;
    struct rt_arena arena;
};

// A client that can renew its credentials is asked at their expiry, without the leeway for clock
// skew.
static void identity_accept(const struct broker_login_attempt *attempt,
                            const struct broker_identity *identity) {
    struct broker_principal *principal = attempt->principal;
    const bool is_prompt = attempt->login.expires_promptly;
    principal->expires_s = identity->expires_s;
    if (identity->expires_s) principal->expires_s += broker_auth_leeway_s(principal->service->auth);
    principal->is_renewing = false;
    if (!attempt->login.forgets_credentials)
        broker_principal_set_credentials(principal, identity->method, identity->data);
    broker_expiry_set(
        &principal->expiry,
        is_prompt || principal->can_renew ? identity->expires_s : principal->expires_s, is_prompt);
    broker_expiry_watch(&principal->expiry, BROKER_EXPIRY_CLIENT, principal->role,
                        identity->password_id);
}

static bool is_fixed_superuser(const struct broker_auth *auth, const char *role, const char *list) {
    const struct broker_authority by = broker_auth_authority(auth);
    struct rt_bytes found;
    return !broker_auth_authorizes(auth) || !broker_superuser_find(&by, role, list, false, &found);
}

// A configured superuser must remain one after a renewal, since what it has opened has no grants
// that could be revoked.
static rt_err renewal_accept(const struct broker_login_attempt *attempt,
                             const struct broker_identity *identity, struct rt_why *why) {
    struct broker_principal *principal = attempt->principal;
    if (!is_same_text(identity->role, principal->role))
        return rt_why_set(why, RT_EACCESS, "the new credentials are for another role");
    if (broker_principal_needs_no_grants(principal) &&
        !is_fixed_superuser(principal->service->auth, principal->role, identity->role_list))
        return rt_why_set(why, RT_ERESET, "the new token has no role of a superuser");
    broker_principal_set_role_lists(principal, (struct broker_role_lists){identity->role_list,
                                                                          principal->lists.proxy,
                                                                          principal->lists.host});
    identity_accept(attempt, identity);
    return RT_OK;
}

static rt_err roles_check(const struct broker_auth *auth, const struct broker_login *login,
                          const char *role, const char *proxy, struct rt_why *why) {
    const char *shown = proxy ? proxy : role;
    struct rt_bytes original = proxy ? rt_bytes_of(role) : login->original_role;
    const char *fault = broker_auth_original_fault(auth, shown, original, false);
    if (!fault && login->claims_proxy && !broker_auth_is_proxy(auth, shown) &&
        broker_auth_authorizes(auth))
        fault =
            "Must not set proxyVersion without connecting as a ProxyRole. "
            "Add the role of the proxy to proxyRoles of the brokers.";
    return fault ? rt_why_set(why, RT_EREFUSED, "%s", fault) : RT_OK;
}

static rt_err login_accept(const struct broker_login_attempt *attempt,
                           const struct broker_identity *identity, struct rt_why *why) {
    struct broker_principal *principal = attempt->principal;
    const struct broker_auth *auth = principal->service->auth;
    rt_err err = identity->role
                     ? roles_check(auth, &attempt->login, identity->role, attempt->proxy, why)
                     : RT_OK;
    if (err) return err;
    broker_principal_assume(principal, identity->role, attempt->proxy);
    principal->protocol = attempt->login.protocol;
    const struct rt_ip host = broker_host_of(attempt->proxy ? NULL : attempt->login.peer);
    broker_principal_set_role_lists(
        principal, (struct broker_role_lists){identity->role_list, attempt->proxy_list, host});
    // A proxy that keeps its client's credentials to itself cannot pass on new ones.
    principal->can_renew =
        attempt->login.can_renew && (!attempt->proxy || broker_auth_checks_original(auth));
    broker_expiry_watch(&principal->expiry, BROKER_EXPIRY_PROXY, attempt->proxy,
                        attempt->proxy_password_id);
    identity_accept(attempt, identity);
    return RT_OK;
}

static rt_err credentials_check(struct broker_login_attempt *attempt, struct broker_login given,
                                struct rt_why *why);

// If the broker checks the original credentials behind a proxy, they determine the role. Otherwise
// the checked credentials are the proxy's, and cannot be passed on.
static rt_err identity_apply(struct broker_login_attempt *attempt,
                             const struct broker_identity *identity, struct rt_why *why) {
    const struct broker_login *login = &attempt->login;
    if (attempt->principal->is_known) return renewal_accept(attempt, identity, why);
    if (attempt->proxy || !identity->role || !login->original_role.size ||
        broker_auth_is_websocket(login->original_role))
        return login_accept(attempt, identity, why);
    attempt->proxy = rt_arena_optional_text(&attempt->arena, identity->role);
    attempt->proxy_list = rt_arena_optional_text(&attempt->arena, identity->role_list);
    attempt->proxy_password_id = identity->password_id;
    const struct broker_login original = {.method = login->original_method,
                                          .data = login->original_data,
                                          .peer = login->peer,
                                          .protocol = login->protocol};
    if (broker_auth_checks_original(attempt->principal->service->auth))
        return credentials_check(attempt, original, why);
    const struct broker_identity named = {.role =
                                              rt_arena_text(&attempt->arena, login->original_role),
                                          .expires_s = identity->expires_s};
    return login_accept(attempt, &named, why);
}

static void attempt_end(struct broker_principal *principal) {
    struct broker_login_attempt *attempt = principal->attempt;
    if (!attempt) return;
    if (attempt->check) broker_login_check_abandon(attempt->check);
    rt_arena_fini(&attempt->arena);
    rt_free(attempt);
    principal->attempt = NULL;
}

static void on_login_checked(void *owner, rt_err err, const struct broker_identity *identity,
                             const char *refusal) {
    struct broker_login_attempt *attempt = owner;
    struct broker_principal *principal = attempt->principal;
    const struct broker_login login = attempt->login;
    struct rt_why why = {{0}};
    attempt->check = NULL;
    err = err ? rt_why_set(&why, err, "%s", refusal) : identity_apply(attempt, identity, &why);
    if (err == RT_EAGAIN) return;
    attempt_end(principal);
    login.done(principal, err, why.text);
}

static rt_err credentials_check(struct broker_login_attempt *attempt, struct broker_login given,
                                struct rt_why *why) {
    struct broker_logins *logins = attempt->principal->service->logins;
    struct broker_identity identity;
    given.allows_proxy = true;
    given.uses_known_keys = !attempt->login.done;
    rt_err err = broker_login_try(logins, &given, &attempt->arena, &identity, why);
    if (!err) return identity_apply(attempt, &identity, why);
    if (err != RT_EAGAIN) return err;
    if (!attempt->login.done) return rt_why_set(why, RT_EBUSY, "a password cannot be checked here");
    attempt->check = broker_login_check_start(logins, &given, attempt, on_login_checked);
    return RT_EAGAIN;
}

static rt_err attempt_start(struct broker_principal *principal, const struct broker_login *login,
                            struct rt_why *why) {
    assert(principal->lost && !principal->attempt);
    struct broker_login_attempt *attempt = principal->attempt = RT_NEW(struct broker_login_attempt);
    struct rt_arena *arena = &attempt->arena;
    arena->chunk_size = ARENA_BYTES;
    attempt->principal = principal;
    attempt->login = *login;
    attempt->login.peer = rt_arena_optional_text(arena, login->peer);
    attempt->login.original_role = rt_arena_copy(arena, login->original_role);
    attempt->login.original_method = rt_arena_copy(arena, login->original_method);
    attempt->login.original_data = rt_arena_copy(arena, login->original_data);
    rt_err err = credentials_check(attempt, *login, why);
    if (err != RT_EAGAIN) attempt_end(principal);
    return err;
}

rt_err broker_principal_login(struct broker_principal *principal, const struct broker_login *login,
                              struct rt_why *why) {
    assert(!principal->is_known);
    return attempt_start(principal, login, why);
}

rt_err broker_principal_renew(struct broker_principal *principal, const struct broker_login *login,
                              struct rt_why *why) {
    assert(principal->is_known);
    if (principal->has_expired)
        return rt_why_set(why, RT_EACCESS, "%s", broker_expiry_reason(&principal->expiry));
    return attempt_start(principal, login, why);
}

void broker_principal_assume(struct broker_principal *principal, const char *role,
                             const char *proxy) {
    assert(!principal->is_known);
    principal->role = role ? rt_arena_text(&principal->arena, rt_bytes_of(role)) : NULL;
    principal->proxy = proxy ? rt_arena_text(&principal->arena, rt_bytes_of(proxy)) : NULL;
    principal->is_known = true;
}

void broker_principal_copy(struct broker_principal *principal,
                           const struct broker_principal *from) {
    broker_principal_assume(principal, from->role, from->proxy);
    broker_principal_set_role_lists(principal, from->lists);
    broker_principal_set_credentials(principal, rt_buf_bytes(&from->method),
                                     rt_buf_bytes(&from->data));
    principal->is_known = from->is_known;
    principal->protocol = from->protocol;
    principal->is_broker = from->is_broker;
    principal->has_expired = from->has_expired;
    principal->account = rt_account_hold(from->account);
    principal->tenant = rt_account_hold(from->tenant);
    principal->has_more_tenants = from->has_more_tenants;
}

void broker_principal_assume_broker(struct broker_principal *principal) {
    broker_principal_assume(principal, NULL, NULL);
    principal->is_broker = true;
}

// RIGHTS THAT NEED NO RECORDS

bool broker_principal_needs_no_grants(const struct broker_principal *principal) {
    const struct broker_auth *auth = principal->service->auth;
    if (principal->is_broker || principal->has_expired || !principal->is_known)
        return broker_principal_is_superuser(principal);
    return is_fixed_superuser(auth, principal->role, principal->lists.client) &&
           (!principal->proxy ||
            is_fixed_superuser(auth, principal->proxy, principal->lists.proxy));
}

bool broker_principal_may_replicate(const struct broker_principal *principal) {
    return principal->is_broker ||
           broker_auth_may_replicate(principal->service->auth, principal->role,
                                     principal->lists.client);
}

bool broker_service_authenticates(const struct broker_service *service) {
    return broker_auth_authenticates(service->auth);
}

bool broker_service_authorizes(const struct broker_service *service) {
    return broker_auth_authorizes(service->auth);
}

// CREATION AND END

void broker_principal_init(struct broker_principal *principal, struct broker_service *service,
                           broker_access_lost_fn *lost) {
    enum { ROLES_BYTES = 128 };
    *principal = (struct broker_principal){
        .service = service, .lost = lost, .arena.chunk_size = ROLES_BYTES};
    broker_expiry_init(&principal->expiry, service->loop, service->auth, on_expired);
}

void broker_principal_stop(struct broker_principal *principal) {
    principal->stream = NULL;
    attempt_end(principal);
    broker_expiry_stop(&principal->expiry);
}

void broker_principal_fini(struct broker_principal *principal) {
    broker_principal_stop(principal);
    role_share_leave(principal);
    role_lists_free(principal->lists);
    principal->lists = (struct broker_role_lists){0};
    rt_buf_fini(&principal->method);
    rt_buf_fini(&principal->data);
    rt_arena_fini(&principal->arena);
}
