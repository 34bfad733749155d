// Logging in, and the expiry of credentials.
#include <assert.h>
#include <string.h>

#include "broker/auth/auth.h"
#include "broker/service/identity.h"
#include "broker/service/identity/grant_watch.h"
#include "broker/service/identity/role_share.h"

// CREDENTIALS

// What a login has proven, and by which credentials.
struct proof {
    struct broker_identity identity;
    struct rt_bytes method, data;
    bool has_waited;  // The caller sets it before the credentials are checked.
};

static rt_err credentials_prove(const struct broker_auth *auth, struct broker_credentials given,
                                struct rt_arena *arena, struct proof *proof, struct rt_why *why) {
    if (!given.certificate) given.certificate = "";
    given.has_waited = proof->has_waited;
    proof->method = given.method;
    proof->data = given.data;
    return broker_auth_identify(auth, &given, arena, &proof->identity, why);
}

// The error of the password is reported if both fail, since a user name suggests a password.
static rt_err password_prove(const struct broker_auth *auth, const struct broker_login *login,
                             struct rt_arena *arena, struct proof *proof, struct rt_why *why) {
    const struct broker_credentials token = {.method = RT_BYTES_LITERAL("token"),
                                             .data = login->password,
                                             .certificate = login->certificate};
    struct rt_why token_why = {{0}};
    if (!login->user.size || !broker_auth_takes_passwords(auth))
        return credentials_prove(auth, token, arena, proof, why);
    size_t size = login->user.size + 1 + login->password.size;
    uint8_t *joined = rt_arena_alloc(arena, size);
    memcpy(joined, login->user.data, login->user.size);
    joined[login->user.size] = ':';
    memcpy(joined + login->user.size + 1, login->password.data, login->password.size);
    const struct broker_credentials basic = {.method = RT_BYTES_LITERAL("basic"),
                                             .data = RT_BYTES(joined, size),
                                             .certificate = login->certificate};
    rt_err err = credentials_prove(auth, basic, arena, proof, why);
    if (!err || !broker_auth_takes_tokens(auth)) return err;
    err = credentials_prove(auth, token, arena, proof, &token_why);
    return err == RT_EUNREACHABLE ? rt_why_set(why, err, "%s", token_why.text) : err;
}

static rt_err login_prove(const struct broker_auth *auth, const struct broker_login *login,
                          struct rt_arena *arena, struct proof *proof, struct rt_why *why) {
    const struct broker_credentials given = {
        .method = login->method, .data = login->data, .certificate = login->certificate};
    if (!login->method.size && login->password.size)
        return password_prove(auth, login, arena, proof, why);
    return credentials_prove(auth, given, arena, proof, why);
}

void broker_principal_set_credentials(struct broker_principal *principal, struct rt_bytes method,
                                      struct rt_bytes data) {
    rt_buf_clear(&principal->method);
    rt_buf_clear(&principal->data);
    if (!data.size) return;
    rt_buf_append(&principal->method, method);
    rt_buf_append(&principal->data, data);
}

// WAITING FOR THE KEYS OF AN ISSUER

struct broker_login_wait {
    struct broker_key_wait keys;
    struct broker_principal *principal;
    void (*arrived)(struct broker_principal *principal);
};

static void wait_end(struct broker_principal *principal) {
    if (principal->wait) (void)broker_key_wait_cancel(&principal->wait->keys);
    rt_free(principal->wait);
    principal->wait = NULL;
}

static void on_keys(struct broker_key_wait *keys) {
    const struct broker_login_wait wait = *rt_container_of(keys, struct broker_login_wait, keys);
    wait_end(wait.principal);
    wait.arrived(wait.principal);
}

static bool has_waited(const struct broker_principal *principal, const struct broker_login *login,
                       bool is_original) {
    return !login->keys_arrived || principal->has_waited[is_original];
}

// Ends an attempt to log in or to renew, and begins a wait if its proof needs one.
static rt_err attempt_end(struct broker_principal *principal, const struct broker_login *login,
                          const struct proof *proof, bool is_original, rt_err err) {
    if (err != RT_EAGAIN) {
        principal->has_waited[0] = principal->has_waited[1] = false;
        return err;
    }
    assert(!principal->wait);
    principal->has_waited[is_original] = true;
    principal->wait = RT_NEW(struct broker_login_wait);
    principal->wait->principal = principal;
    principal->wait->arrived = login->keys_arrived;
    broker_auth_await_keys(principal->service->auth, &principal->wait->keys, proof->data, on_keys);
    return err;
}

// EXPIRY. Credentials are checked at the interval authenticationRefreshCheckSeconds. A client that
// can renew them gets one more interval to do so.

static void expiry_arm(struct broker_principal *principal) {
    if (!principal->expires_s) return rt_timer_cancel(&principal->expiry);
    if (rt_timer_is_armed(&principal->expiry)) return;
    rt_timer_after(&principal->expiry,
                   broker_auth_refresh_ms(principal->service->auth) * RT_NS_PER_MS);
}

static void expiry_check(struct rt_timer *timer) {
    struct broker_principal *principal = rt_container_of(timer, struct broker_principal, expiry);
    if (principal->wait || broker_auth_now_s(principal->service->auth) < principal->expires_s)
        return expiry_arm(principal);
    if (principal->can_renew && !principal->is_renewing) {
        principal->is_renewing = true;
        expiry_arm(principal);
        return principal->lost(principal, BROKER_ACCESS_NEEDS_RENEWAL, NULL);
    }
    principal->has_expired = true;
    principal->is_renewing = false;
    principal->lost(principal, BROKER_ACCESS_EXPIRED, NULL);
}

static void proof_accept(struct broker_principal *principal, const struct broker_login *login,
                         const struct proof *proof) {
    principal->expires_s = proof->identity.expires_s;
    principal->is_renewing = false;
    if (!login->forgets_credentials)
        broker_principal_set_credentials(principal, proof->method, proof->data);
    expiry_arm(principal);
}

// LOGGING IN

struct roles {
    const char *role, *proxy;
    struct broker_role_lists lists;
    bool is_original_checked;
};

// Finds the role on whose behalf a proxy connects. If the broker checks the original credentials,
// they determine the role. Otherwise the proof is the proxy's, and cannot be passed on.
static rt_err original_prove(const struct broker_auth *auth, const struct broker_login *login,
                             struct rt_arena *arena, struct proof *proof, struct roles *roles,
                             struct rt_why *why) {
    const struct broker_credentials original = {.method = login->original_method,
                                                .data = login->original_data};
    if (!login->original_role.size || broker_auth_is_websocket(login->original_role)) return RT_OK;
    roles->proxy = roles->role;
    roles->lists = (struct broker_role_lists){.proxy = roles->lists.client};
    roles->role = rt_arena_text(arena, login->original_role);
    proof->method = proof->data = (struct rt_bytes){0};
    if (!broker_auth_checks_original(auth)) return RT_OK;
    rt_err err = credentials_prove(auth, original, arena, proof, why);
    roles->role = proof->identity.role;
    roles->lists.client = proof->identity.role_list;
    roles->is_original_checked = true;
    return err;
}

static rt_err roles_check(const struct broker_auth *auth, const struct broker_login *login,
                          const struct roles *roles, struct rt_why *why) {
    const char *shown = roles->proxy ? roles->proxy : roles->role;
    struct rt_bytes original = roles->proxy ? rt_bytes_of(roles->role) : login->original_role;
    const char *fault = broker_auth_original_fault(auth, shown, original, false);
    if (!fault && login->claims_proxy && !broker_auth_is_proxy(auth, shown) &&
        broker_auth_authorizes(auth))
        fault = "Must not set proxyVersion without connecting as a ProxyRole.";
    return fault ? rt_why_set(why, RT_EREFUSED, "%s", fault) : RT_OK;
}

rt_err broker_principal_login(struct broker_principal *principal, const struct broker_login *login,
                              struct rt_why *why) {
    const struct broker_auth *auth = principal->service->auth;
    struct rt_arena arena = {0};
    struct proof proof = {.has_waited = has_waited(principal, login, false)};
    assert(!principal->is_known && principal->lost);
    rt_err err = login_prove(auth, login, &arena, &proof, why);
    struct roles roles = {.role = proof.identity.role, .lists.client = proof.identity.role_list};
    proof.has_waited = has_waited(principal, login, true);
    if (!err && roles.role) err = original_prove(auth, login, &arena, &proof, &roles, why);
    err = attempt_end(principal, login, &proof, roles.is_original_checked, err);
    if (!err && roles.role) err = roles_check(auth, login, &roles, why);
    if (!err) {
        broker_principal_assume(principal, roles.role, roles.proxy);
        broker_principal_set_role_lists(principal, roles.lists);
        // A proxy that keeps its client's credentials to itself cannot pass on new ones.
        principal->can_renew = login->can_renew && (!roles.proxy || roles.is_original_checked);
        proof_accept(principal, login, &proof);
    }
    rt_arena_fini(&arena);
    return err;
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
    if (is_same_text(former.client, lists.client) && is_same_text(former.proxy, lists.proxy))
        return;
    principal->lists =
        (struct broker_role_lists){optional_copy(lists.client), optional_copy(lists.proxy)};
    role_lists_free(former);
    if (principal->has_grants) grant_watch_recheck(principal);
}

// What a superuser has opened holds no grant that could be revoked.
static rt_err role_list_renew(struct broker_principal *principal, const char *list,
                              struct rt_why *why) {
    if (broker_principal_is_superuser(principal) &&
        !broker_auth_is_superuser(principal->service->auth, principal->role, list))
        return rt_why_set(why, RT_ERESET, "the new token has no role of a superuser");
    broker_principal_set_role_lists(principal,
                                    (struct broker_role_lists){list, principal->lists.proxy});
    return RT_OK;
}

rt_err broker_principal_renew(struct broker_principal *principal, const struct broker_login *login,
                              struct rt_why *why) {
    struct rt_arena arena = {0};
    struct proof proof = {.has_waited = has_waited(principal, login, false)};
    assert(principal->is_known && principal->lost);
    if (principal->has_expired) return rt_why_set(why, RT_EACCESS, "The credentials have expired");
    rt_err err = login_prove(principal->service->auth, login, &arena, &proof, why);
    if (!err && !is_same_text(proof.identity.role, principal->role))
        err = rt_why_set(why, RT_EACCESS, "the new credentials are for another role");
    err = attempt_end(principal, login, &proof, false, err);
    if (!err) err = role_list_renew(principal, proof.identity.role_list, why);
    if (!err) proof_accept(principal, login, &proof);
    rt_arena_fini(&arena);
    return err;
}

rt_err broker_principal_login_proven(struct broker_principal *principal, const char *role,
                                     struct rt_why *why) {
    if (principal->is_known && (principal->method.size || !is_same_text(role, principal->role)))
        return rt_why_set(why, RT_EACCESS, "the first login had another role or method");
    rt_err err = roles_check(principal->service->auth, &(struct broker_login){0},
                             &(struct roles){.role = role}, why);
    if (!err && !principal->is_known) broker_principal_assume(principal, role, NULL);
    return err;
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
    principal->is_broker = from->is_broker;
    principal->has_expired = from->has_expired;
}

void broker_principal_assume_broker(struct broker_principal *principal) {
    broker_principal_assume(principal, NULL, NULL);
    principal->is_broker = true;
}

// RIGHTS THAT NEED NO RECORDS

bool broker_principal_is_superuser(const struct broker_principal *principal) {
    const struct broker_auth *auth = principal->service->auth;
    if (principal->is_broker) return true;
    if (principal->has_expired) return false;
    if (!principal->is_known) return !broker_auth_authenticates(auth);
    return broker_auth_is_superuser(auth, principal->role, principal->lists.client) &&
           (!principal->proxy ||
            broker_auth_is_superuser(auth, principal->proxy, principal->lists.proxy));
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
    rt_timer_init(&principal->expiry, service->loop, expiry_check, "broker.expiry");
}

void broker_principal_stop(struct broker_principal *principal) {
    wait_end(principal);
    rt_timer_cancel(&principal->expiry);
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
