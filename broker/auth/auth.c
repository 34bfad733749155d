#include "broker/auth/auth.h"

#include <assert.h>
#include <string.h>

#include "broker/auth/audit_log.h"
#include "broker/auth/grant_records.h"
#include "broker/auth/known_users.h"
#include "broker/auth/openid.h"
#include "broker/auth/origin_notes.h"
#include "broker/auth/origins.h"
#include "broker/auth/own_login.h"
#include "broker/auth/owners.h"
#include "broker/auth/password_file.h"
#include "broker/auth/rule_index.h"
#include "broker/auth/user.h"
#include "runtime/digest/password_hash.h"
#include "runtime/log.h"
#include "runtime/text/comma_list.h"
#include "runtime/text/suffix.h"

struct broker_auth {
    struct rt_machine *machine;
    const struct broker_config *config;
    struct audit_log *audit;  // may be NULL
    struct broker_tables *tables;
    struct origin_notes *origin_notes;
    struct rt_task tables_stopped, *stopped;
    struct broker_tokens tokens;
    struct broker_password_file *password_file;
    struct broker_known_users *known_users;
    struct broker_openid openid;
    bool takes_openid, prefers_openid;  // The second says that it stands before the other tokens.
    bool takes_tokens, takes_certificates, takes_passwords;
    struct broker_grant_records *records;  // by the index of the loop that uses it
    struct broker_rule_index *indexes;     // likewise
    unsigned loop_count;
};

// OPENING

static rt_err rules_parse(struct rt_bytes principal, const json_t *json, struct rt_arena *arena,
                          void **value, struct rt_why *why) {
    struct broker_rules *rules = NULL;
    rt_err err = broker_rules_parse(principal, json, arena, &rules, why);
    *value = rules;
    return err;
}

static void rules_release(void *value) {
    broker_rules_release(value);
}

static size_t rules_outside_bytes(const void *value) {
    return ((const struct broker_rules *)value)->outside_bytes;
}

static const struct broker_table_form rules_form = {rules_parse, rules_release,
                                                    rules_outside_bytes};
static const struct broker_table_form *const forms[BROKER_TABLE_KINDS] = {
    [BROKER_TABLE_USERS] = &broker_user_form,
    [BROKER_TABLE_RULES] = &rules_form,
    [BROKER_TABLE_OWNERS] = &broker_owners_form,
    [BROKER_TABLE_ORIGINS] = &broker_origins_form};

static rt_err providers_take(struct broker_auth *auth, struct rt_why *why) {
    const char *list = auth->config->auth_providers;
    for (struct rt_bytes item = rt_comma_list_next(&list); item.size;
         item = rt_comma_list_next(&list)) {
        if (rt_bytes_ends_with(item, "AuthenticationProviderToken"))
            auth->takes_tokens = true;
        else if (rt_bytes_ends_with(item, "AuthenticationProviderOpenID"))
            auth->takes_openid = true;
        else if (rt_bytes_ends_with(item, "AuthenticationProviderTls"))
            auth->takes_certificates = true;
        else if (rt_bytes_ends_with(item, "AuthenticationProviderBasic"))
            auth->takes_passwords = true;
        else
            return rt_why_set(why, RT_EUNSUPPORTED,
                              "authenticationProviders: %.*s is not supported; "
                              "AuthenticationProviderToken, AuthenticationProviderOpenID, "
                              "AuthenticationProviderTls and "
                              "AuthenticationProviderBasic are",
                              (int)item.size, (const char *)item.data);
        auth->prefers_openid |= auth->takes_openid && !auth->takes_tokens;
    }
    return RT_OK;
}

static rt_err passwords_take(struct broker_auth *auth, struct rt_why *why) {
    const char *given = auth->takes_passwords ? auth->config->passwords : "";
    rt_err err = broker_password_file_open(auth->machine, given, &auth->password_file, why);
    if (!err)
        auth->known_users =
            broker_known_users_new(auth->loop_count, auth->password_file, broker_auth_tables(auth));
    return err;
}

// Returns the claim with the list of roles, or NULL if tokens have one role.
static const char *roles_claim_of(const struct broker_config *config) {
    const char *provider = config->authorization_provider;
    if (!config->authorizes || !provider ||
        !rt_bytes_ends_with(rt_bytes_of(provider), "MultiRolesTokenAuthorizationProvider"))
        return NULL;
    return config->token_role_claim[0] ? config->token_role_claim : "sub";
}

static rt_err openid_take(struct broker_auth *auth, struct rt_why *why) {
    auth->openid.roles_claim = roles_claim_of(auth->config);
    return broker_openid_open(&auth->openid, auth->machine, &auth->config->openid, why);
}

static rt_err tokens_take(struct broker_auth *auth, struct rt_why *why) {
    const struct broker_config *config = auth->config;
    bool has_key = config->token_secret[0] || config->token_public_key[0];
    if (!has_key)
        return rt_why_set(why, RT_EINVAL,
                          "authenticationProviders has AuthenticationProviderToken: set "
                          "tokenSecretKey or tokenPublicKey");
    auth->tokens.role_claim = config->token_role_claim;
    auth->tokens.roles_claim = roles_claim_of(config);
    auth->tokens.audience_claim = config->token_audience_claim;
    auth->tokens.audience = config->token_audience;
    auth->tokens.skew_s = config->token_skew_s;
    bool has_both = config->token_secret[0] && config->token_public_key[0];
    if (has_both)
        rt_log_warn("broker",
                    "tokenPublicKey is not used: tokenSecretKey is set, and it wins as in "
                    "Pulsar; tokens signed with a private key are refused");
    return broker_tokens_open(&auth->tokens, auth->machine, config->token_secret,
                              has_both ? "" : config->token_public_key, why);
}

rt_err broker_auth_open(struct rt_machine *machine, const struct broker_config *config,
                        struct broker_auth **opened, struct rt_why *why) {
    struct broker_auth *auth = RT_NEW(struct broker_auth);
    rt_err err = RT_OK;
    auth->machine = machine;
    auth->config = config;
    auth->tables = broker_tables_new(machine, forms);
    auth->origin_notes = origin_notes_new(machine, auth->tables);
    auth->loop_count = machine ? machine->loop_count : 1;
    auth->records = rt_alloc_zero(auth->loop_count, sizeof(*auth->records));
    auth->indexes = rt_alloc_zero(auth->loop_count, sizeof(*auth->indexes));
    if (config->authenticates) err = providers_take(auth, why);
    if (!err && auth->takes_tokens) err = tokens_take(auth, why);
    if (!err && auth->takes_openid) err = openid_take(auth, why);
    if (!err) err = passwords_take(auth, why);
    if (!err && config->authorizes && !config->authenticates)
        err = rt_why_set(why, RT_EINVAL,
                         "authorizationEnabled needs authenticationEnabled: without it nobody "
                         "has a role");
    bool has_tls = config->port_tls >= 0 || config->web_port_tls >= 0;
    if (!err && has_tls && !broker_config_has_certificate(config))
        err = rt_why_set(why, RT_EINVAL,
                         "brokerServicePortTls and webServicePortTls need tlsCertificateFilePath");
    if (!err) err = audit_log_open(machine, config, &auth->audit, why);
    if (err) {
        broker_auth_close(auth);
        return err;
    }
    *opened = auth;
    return RT_OK;
}

void broker_auth_start(struct broker_auth *auth) {
    broker_password_file_start(auth->password_file);
    if (auth->takes_openid) issuers_start(auth->openid.issuers);
}

static void on_tables_stopped(struct rt_task *task) {
    struct broker_auth *auth = rt_container_of(task, struct broker_auth, tables_stopped);
    struct rt_task *stopped = auth->stopped;
    if (auth->audit) stopped = audit_log_stop_task(auth->audit, stopped);
    stopped = broker_password_file_stop_task(auth->password_file, stopped);
    if (auth->takes_openid) return issuers_stop(auth->openid.issuers, stopped);
    rt_defer(rt_loop_current(), stopped);
}

static void on_notes_stopped(struct rt_task *task) {
    rt_task_init(task, on_tables_stopped, "auth.tables_stopped");
    broker_tables_stop(rt_container_of(task, struct broker_auth, tables_stopped)->tables, task);
}

void broker_auth_stop(struct broker_auth *auth, struct rt_task *stopped) {
    auth->stopped = stopped;
    rt_task_init(&auth->tables_stopped, on_notes_stopped, "auth.notes_stopped");
    origin_notes_stop(auth->origin_notes, &auth->tables_stopped);
}

struct origin_notes *broker_auth_origin_notes(const struct broker_auth *auth) {
    return auth->origin_notes;
}

struct broker_tables *broker_auth_tables(const struct broker_auth *auth) {
    return auth->tables;
}

void broker_auth_close(struct broker_auth *auth) {
    for (unsigned i = 0; i < auth->loop_count; i++) broker_rule_index_fini(&auth->indexes[i]);
    rt_free(auth->indexes);
    if (auth->openid.issuers) issuers_free(auth->openid.issuers);
    if (auth->audit) audit_log_close(auth->audit);
    broker_tokens_close(&auth->tokens);
    broker_known_users_free(auth->known_users);
    broker_password_file_close(auth->password_file);
    for (unsigned i = 0; i < auth->loop_count; i++) broker_grant_records_fini(&auth->records[i]);
    rt_free(auth->records);
    rt_free(auth->origin_notes);
    broker_tables_free(auth->tables);
    rt_free(auth);
}

void broker_audit(const struct broker_auth *auth, const struct broker_audit_event *event) {
    if (auth && auth->audit) audit_log_add(auth->audit, event);
}

// AUTHENTICATION

static bool is_method(struct rt_bytes method, const char *name) {
    return rt_bytes_equal(method, rt_bytes_of(name));
}

// If both providers refuse a token of an allowed issuer, the reason is that of OpenID Connect.
static rt_err token_identify(const struct broker_auth *auth,
                             const struct broker_credentials *credentials, struct rt_arena *arena,
                             struct broker_identity *identity, struct rt_why *why) {
    const struct broker_openid_request request = {credentials->data, broker_auth_now_s(auth),
                                                  credentials->has_waited};
    struct rt_why openid_why = {{0}};
    rt_err openid_err = RT_ENOTFOUND;
    if (auth->prefers_openid)
        openid_err = broker_openid_check(&auth->openid, &request, arena, identity, &openid_why);
    if (!openid_err) return RT_OK;
    if (auth->takes_tokens &&
        !broker_token_check(&auth->tokens, request.token, request.now_s, arena, identity, why))
        return RT_OK;
    if (auth->takes_openid && !auth->prefers_openid)
        openid_err = broker_openid_check(&auth->openid, &request, arena, identity, &openid_why);
    if (!openid_err) return RT_OK;
    if (openid_err == RT_ENOTFOUND && auth->takes_tokens) return RT_EACCESS;
    return rt_why_set(why, openid_err == RT_ENOTFOUND ? RT_EACCESS : openid_err, "%s",
                      openid_why.text);
}

void broker_auth_await_keys(const struct broker_auth *auth, struct broker_key_wait *wait,
                            struct rt_bytes token, broker_key_wait_fn *done) {
    assert(auth->takes_openid);
    broker_openid_await_keys(&auth->openid, token, wait, done);
}

// Commands and the console look for these words (cli/shared/pulsar_auth.c).
static const char *methods_named(const struct broker_auth *auth) {
    if (auth->takes_passwords && broker_auth_takes_tokens(auth))
        return "; the server takes a password or a token";
    if (auth->takes_passwords) return "; the server takes a password";
    if (broker_auth_takes_tokens(auth)) return "; the server takes a token";
    return auth->takes_certificates ? "; the server takes a client certificate" : "";
}

static rt_err providers_identify(const struct broker_auth *auth,
                                 const struct broker_credentials *credentials,
                                 struct rt_arena *arena, struct broker_identity *identity,
                                 struct rt_why *why) {
    struct rt_bytes method = credentials->method;
    if (broker_auth_takes_tokens(auth) && is_method(method, "token"))
        return token_identify(auth, credentials, arena, identity, why);
    if (auth->takes_certificates && credentials->certificate[0] &&
        (is_method(method, "tls") || is_method(method, "none") || !method.size)) {
        identity->role = rt_arena_text(arena, rt_bytes_of(credentials->certificate));
        return RT_OK;
    }
    if (is_method(method, "tls") && auth->takes_certificates)
        return rt_why_set(why, RT_EACCESS, "no client certificate was given");
    // As in Pulsar, this also applies to clients with an authentication method that is not
    // configured.
    if (auth->config->anonymous_role[0]) {
        identity->role = auth->config->anonymous_role;
        return RT_OK;
    }
    if (!method.size || is_method(method, "none"))
        return rt_why_set(why, RT_EACCESS, "authentication is required%s", methods_named(auth));
    return rt_why_set(why, RT_EACCESS, "unsupported authentication method %.*s%s",
                      (int)(method.size < 32 ? method.size : 32), (const char *)method.data,
                      methods_named(auth));
}

struct broker_known_users *broker_auth_known_users(const struct broker_auth *auth) {
    return auth->known_users;
}

// Returns the role, or one of the list, that is among the configured ones. It is empty if none is.
static struct rt_bytes role_among(const char *configured, const char *role, const char *list) {
    if (role && rt_comma_list_has(configured, rt_bytes_of(role))) return rt_bytes_of(role);
    for (struct rt_bytes item; broker_role_list_next(&list, &item);) {
        if (rt_comma_list_has(configured, item)) return item;
    }
    return RT_BYTES("", 0);
}

// Takes the same time for all data of one size.
static bool is_own_secret(const char *secrets, struct rt_bytes data) {
    bool is_known = false;
    for (struct rt_bytes secret = {}; secrets && (secret = rt_comma_list_next(&secrets)).size;)
        is_known |= rt_secret_equal(secret, data);
    return is_known;
}

rt_err broker_auth_identify(const struct broker_auth *auth,
                            const struct broker_credentials *credentials, struct rt_arena *arena,
                            struct broker_identity *identity, struct rt_why *why) {
    *identity = (struct broker_identity){0};
    if (!auth->config->authenticates) return RT_OK;
    if (is_own_secret(auth->config->process.secrets, credentials->data)) {
        identity->role = BROKER_OWN_ROLE;
        return RT_OK;
    }
    rt_err err = providers_identify(auth, credentials, arena, identity, why);
    if (err || !role_among(BROKER_OWN_ROLE, identity->role, identity->role_list).size) return err;
    return rt_why_set(why, RT_EACCESS, "the role " BROKER_OWN_ROLE " is reserved for brokers");
}

static unsigned loop_number(void) {
    const struct rt_loop *loop = rt_loop_current();
    return loop ? rt_loop_index(loop) : 0;
}

struct broker_grant_records *broker_auth_grant_records(const struct broker_auth *auth) {
    return &auth->records[loop_number()];
}

struct broker_authority broker_auth_authority(const struct broker_auth *auth) {
    struct broker_rule_index *index = &auth->indexes[loop_number()];
    index->tables = broker_auth_tables(auth);
    index->log_limit.burst = 5;
    return (struct broker_authority){auth->config, index->tables, index};
}

bool broker_auth_is_superuser(const struct broker_auth *auth, const char *role, const char *list) {
    if (!auth->config->authorizes) return true;
    const struct broker_authority by = {auth->config, broker_auth_tables(auth), NULL};
    struct rt_bytes found;
    return !broker_superuser_find(&by, role, list, true, &found);
}

bool broker_auth_may_replicate(const struct broker_auth *auth, const char *role, const char *list) {
    const char *roles = auth->config->replicator_roles;
    return broker_auth_is_superuser(auth, role, list) ||
           (roles && role_among(roles, role, list).size);
}

bool broker_auth_is_proxy(const struct broker_auth *auth, const char *role) {
    return role && rt_comma_list_has(auth->config->proxy_roles, rt_bytes_of(role));
}

bool broker_auth_is_websocket(struct rt_bytes original) {
    return rt_bytes_equal(original, RT_BYTES_LITERAL(BROKER_NO_ORIGINAL_PRINCIPAL));
}

bool broker_auth_checks_original(const struct broker_auth *auth) {
    return auth->config->authenticates && auth->config->authenticates_original;
}

const char *broker_auth_original_fault(const struct broker_auth *auth, const char *role,
                                       struct rt_bytes original, bool may_be_equal) {
    bool is_equal = role && rt_bytes_equal(original, rt_bytes_of(role));
    if (!auth->config->authorizes) return NULL;
    if (broker_auth_is_proxy(auth, role)) {
        if (!original.size)
            return "originalPrincipal must be provided when connecting with a proxy role.";
        return rt_comma_list_has(auth->config->proxy_roles, original)
                   ? "originalPrincipal cannot be a proxy role."
                   : NULL;
    }
    if (!original.size || (is_equal && may_be_equal) || broker_auth_is_websocket(original))
        return NULL;
    return "cannot specify originalPrincipal when connecting without valid proxy role. "
           "Add the role of the proxy to proxyRoles of the brokers.";
}

bool broker_auth_authenticates(const struct broker_auth *auth) {
    return auth->config->authenticates;
}

bool broker_auth_takes_tokens(const struct broker_auth *auth) {
    return auth->takes_tokens || auth->takes_openid;
}

bool broker_auth_takes_passwords(const struct broker_auth *auth) {
    return auth->takes_passwords;
}

bool broker_auth_authorizes(const struct broker_auth *auth) {
    return auth->config->authorizes;
}

bool broker_auth_guards_metrics(const struct broker_auth *auth) {
    return auth->config->authenticates && auth->config->guards_metrics;
}

uint64_t broker_auth_refresh_ms(const struct broker_auth *auth) {
    return auth->config->auth_refresh_s * 1000;
}

uint64_t broker_auth_leeway_s(const struct broker_auth *auth) {
    uint64_t of_openid_s = auth->takes_openid ? auth->config->openid.leeway_s : 0;
    return auth->tokens.skew_s > of_openid_s ? auth->tokens.skew_s : of_openid_s;
}

uint64_t broker_auth_now_s(const struct broker_auth *auth) {
    return rt_machine_wall_ns(auth->machine) / RT_NS_PER_S;
}
