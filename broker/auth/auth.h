// Authentication of clients, and authorization of their requests, as configured in broker.conf.
//
// Without authentication, clients have no role (NULL). Without authorization, every client may do
// everything.
//
// Loop: any of the machine's. Checking a permission asks the metadata service for two records.
// Superusers need no check (broker_auth_is_superuser).
#ifndef GEMINGA_BROKER_AUTH_AUTH_H
#define GEMINGA_BROKER_AUTH_AUTH_H

#include "broker/auth/decision.h"
#include "broker/auth/key_wait.h"
#include "broker/auth/tokens.h"
#include "broker/config/config.h"
#include "broker/types/roles.h"
#include "meta/client/records.h"

struct broker_auth;
struct broker_tables;

// Reads key files, which blocks; without keys `machine` may be NULL. `config` is borrowed.
// RT_EINVAL, RT_EUNSUPPORTED: `why` names the
// option.
rt_err broker_auth_open(struct rt_machine *machine, const struct broker_config *config,
                        struct broker_auth **auth, struct rt_why *why);
// These two run on the first loop. The start fetches the keys of issuers, and does not wait for
// them. The stop follows when no client is identified any more, and always before the close.
void broker_auth_start(struct broker_auth *auth);
void broker_auth_stop(struct broker_auth *auth, struct rt_task *stopped);
void broker_auth_close(struct broker_auth *auth);
// The server starts them (tables/tables.h), and broker_auth_stop stops them.
struct broker_tables *broker_auth_tables(const struct broker_auth *auth);

// What a client presents to prove its role.
struct broker_credentials {
    struct rt_bytes method;  // "token", "basic", "tls", "none", ""
    struct rt_bytes data;
    const char *certificate;  // the common name of a certificate that was verified; "": none
    bool has_waited;          // broker_auth_await_keys has ended for these credentials
};
// Providers of one method are tried in their configured order. `why` is for the client.
// RT_EACCESS: the credentials prove no role. RT_EAGAIN: the token's key is unknown; the caller
// waits with broker_auth_await_keys and tries again. RT_EUNREACHABLE, after that wait: the issuer
// could not be asked, so nothing is known, and the client should try again later.
rt_err broker_auth_identify(const struct broker_auth *auth,
                            const struct broker_credentials *credentials, struct rt_arena *arena,
                            struct broker_identity *identity, struct rt_why *why);
// The users that have passwords (known_users.h). The method "basic" is checked against them, and
// not by broker_auth_identify.
struct broker_known_users *broker_auth_known_users(const struct broker_auth *auth);

// `done` is called once on the caller's loop, in a later turn and after 8 s at the latest.
void broker_auth_await_keys(const struct broker_auth *auth, struct broker_key_wait *wait,
                            struct rt_bytes token, broker_key_wait_fn *done);

// `list` has further roles of the client (broker/types/roles.h), or is NULL. True for all roles if
// authorization is off.
bool broker_auth_is_superuser(const struct broker_auth *auth, const char *role, const char *list);
// Valid for the calling loop.
struct broker_authority broker_auth_authority(const struct broker_auth *auth);
// Whether the role may publish messages of other clusters (geminga.replicatorRoles).
bool broker_auth_may_replicate(const struct broker_auth *auth, const char *role, const char *list);
bool broker_auth_is_proxy(const struct broker_auth *auth, const char *role);
// A proxy names the role on whose behalf it connects or sends a request: the original principal.
// Returns why Pulsar refuses this combination, or NULL if it is valid. may_be_equal: a client that
// is no proxy may repeat its own role, as Pulsar's proxy does over HTTP.
const char *broker_auth_original_fault(const struct broker_auth *auth, const char *role,
                                       struct rt_bytes original, bool may_be_equal);
// Apache's WebSocket proxy authenticates its users itself and sends this constant as the original
// principal. Only the role of the proxy is authorized then.
bool broker_auth_is_websocket(struct rt_bytes original);
// authenticateOriginalAuthData: whether the original principal's own credentials are checked.
bool broker_auth_checks_original(const struct broker_auth *auth);
bool broker_auth_authenticates(const struct broker_auth *auth);
bool broker_auth_takes_tokens(const struct broker_auth *auth);
bool broker_auth_takes_passwords(const struct broker_auth *auth);
bool broker_auth_authorizes(const struct broker_auth *auth);
bool broker_auth_guards_metrics(const struct broker_auth *auth);
// Interval of the checks for expired credentials.
uint64_t broker_auth_refresh_ms(const struct broker_auth *auth);
// For how long an expired token may still be accepted, because clocks differ.
uint64_t broker_auth_leeway_s(const struct broker_auth *auth);
uint64_t broker_auth_now_s(const struct broker_auth *auth);

// AUTHORIZATION

struct broker_permit;
typedef void broker_permit_done_fn(struct broker_permit *permit, rt_err err);
// Owned by the caller. What it points to is borrowed until `done` is called.
struct broker_permit {
    const struct broker_auth *auth;
    // All of these roles need the permission; NULL: none. The second is a proxy's.
    const char *roles[2];
    struct broker_role_lists lists;  // of each list that is given, one role needs it instead
    struct rt_bytes tenant, space;   // space "": only the tenant's record is read
    struct broker_access_request access_request;
    bool is_audited;                  // a refusal goes to the audit log
    const char *protocol;             // for that log; may be NULL
    struct rt_buf *reason;            // gets the ground of the decision for people; may be NULL
    struct broker_decision decision;  // valid until `done` returns
    json_t *tenant_record, *space_record;  // as far as they were read; valid until `done` returns
    broker_permit_done_fn *done;           // private from here
    struct meta_records *records;
    struct meta_record_op record;
    struct rt_arena arena;
    const char *path;           // of the record that is being read
    struct broker_name source;  // the topic whose record is being read, or its source
    unsigned source_count;
    bool has_tenant, is_canceled;
};
// Errors: RT_EACCESS: the records were read and do not grant the permission. RT_ENOTFOUND: the
// tenant does not exist. Any other error: the records could not be read, so nothing is known.
// `done` is called once, in a later turn.
void broker_permit_ask(struct broker_permit *permit, struct meta_records *records,
                       broker_permit_done_fn *done);
// `done` is called later with RT_ECANCELED, unless the permit has completed already.
void broker_permit_cancel(struct broker_permit *permit);

// Writes a refusal to the audit log. `protocol` may be NULL.
void broker_auth_audit_denial(const struct broker_auth *auth, const struct broker_asking *asking,
                              const struct broker_decision *decision, const char *protocol);
// Parses a record of /admin/policies. RT_ECORRUPT: it is invalid, so nothing is known.
rt_err broker_auth_record_parse(struct rt_bytes data, json_t **record);

#endif
