// Who a client is, what it may do, and whether it still may. Knows no protocol.
//
// A listener embeds a principal in each connection and logs it in with the client's credentials. It
// checks a permission before each action on a topic or namespace. For an action that lasts, such as
// producing, it then holds a grant, which is revoked when the records no longer give it.
//
// Without authentication a principal has no role, and without authorization it is a superuser.
//
// Loop: that of the principal's service. Another loop gets its own principal by
// broker_principal_assume.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_H

#include "broker/auth/rules/ruling.h"
#include "broker/service/identity/expiry.h"
#include "broker/service/identity/logins.h"
#include "broker/service/service.h"
#include "broker/types/roles.h"
#include "runtime/account.h"
#include "runtime/arena.h"

struct broker_allowance;
struct broker_grant;
struct broker_principal;

// PRINCIPALS

enum broker_access_loss {
    // The credentials have expired, and the login has `can_renew`. The listener asks the client for
    // new ones. Without them BROKER_ACCESS_EXPIRED follows at the next check.
    BROKER_ACCESS_NEEDS_RENEWAL,
    // The credentials have expired, or their user has changed (broker_expiry_reason). The listener
    // closes the connection; every later check is refused.
    BROKER_ACCESS_EXPIRED,
    BROKER_ACCESS_REVOKED  // `grant` has ended, and the listener ends what needed it
};
// `grant` is NULL unless the loss is BROKER_ACCESS_REVOKED. The function may end the principal.
typedef void broker_access_lost_fn(struct broker_principal *principal, enum broker_access_loss loss,
                                   struct broker_grant *grant);

struct broker_principal {
    struct broker_service *service;
    const char *role;   // NULL: none
    const char *proxy;  // the role of the proxy that acts on behalf of `role`; NULL: none
    struct broker_role_lists lists;  // the roles in the tokens of the two; a renewal replaces them
    const char *protocol;            // static, for the audit log; that of the login
    uint64_t expires_s;              // when the credentials expire, in seconds since 1970; 0: never
    // The newest credentials of `role`, by which it reaches a topic of another broker. Empty: it
    // has none that can be passed on, as with a certificate.
    struct rt_buf method, data;
    bool is_known;     // it has logged in, or has assumed a role
    bool is_renewing;  // BROKER_ACCESS_NEEDS_RENEWAL was reported, and nothing was renewed since

    // Called when broker_principal_account has changed. Set by the listener; may be NULL.
    void (*account_changed)(struct broker_principal *principal);

    bool is_broker, can_renew, has_expired, knows_share;  // private from here
    broker_access_lost_fn *lost;
    struct rt_arena arena;
    struct broker_expiry expiry;
    struct broker_login_attempt *attempt;  // a login or renewal that waits
    bool has_grants;                       // it has held one
    struct broker_role_share *share;
    uint64_t blocks_seen;
    struct rt_account *account, *tenant;  // both held
    bool has_more_tenants;
    struct rt_conn *stream;
    struct rt_charge state;
};

// `lost` may be NULL if the principal never logs in and its grants have their own `revoked`.
void broker_principal_init(struct broker_principal *principal, struct broker_service *service,
                           broker_access_lost_fn *lost);
// Fails with RT_EACCESS if the credentials prove no role, with RT_EREFUSED if the roles of proxy
// and client do not fit together, and with RT_EUNREACHABLE or RT_EBUSY if the credentials cannot be
// checked now, so that the client should retry later. `why` is for the client and has no secret.
// After an error the principal is not known, and may try again. After RT_EAGAIN, `done` of the
// login gets one of the other results in a later turn, unless the principal stops; no other login
// may begin until then.
rt_err broker_principal_login(struct broker_principal *principal, const struct broker_login *login,
                              struct rt_why *why);
// Replaces the credentials of a known principal at any time. Fails with RT_EACCESS, and changes
// nothing, if they are invalid or prove another role. Fails with RT_ERESET if they are valid but
// end a superuser's rights, so that the client has to reconnect. The other results are those of
// broker_principal_login.
rt_err broker_principal_renew(struct broker_principal *principal, const struct broker_login *login,
                              struct rt_why *why);
static inline bool broker_principal_is_logging_in(const struct broker_principal *principal) {
    return principal->attempt != NULL;
}
// Takes over roles that were proven elsewhere: on another loop, or by an HTTP request. The texts
// are copied and may be NULL. Such a principal does not expire; the original one does.
void broker_principal_assume(struct broker_principal *principal, const char *role,
                             const char *proxy);
// Sets or replaces the role lists of a principal that has assumed a role. They are copied. Its
// grants are checked again.
void broker_principal_set_role_lists(struct broker_principal *principal,
                                     struct broker_role_lists lists);
// Sets `method` and `data` of a principal that has assumed a role. They are not checked.
void broker_principal_set_credentials(struct broker_principal *principal, struct rt_bytes method,
                                      struct rt_bytes data);
// Takes over the roles and credentials of a known principal. Called on the loop of `from`;
// `principal` may have been initialised there for another service, and is then posted to that loop.
void broker_principal_copy(struct broker_principal *principal, const struct broker_principal *from);
// For the broker's own work, such as state machines on system topics: a superuser without a role.
void broker_principal_assume_broker(struct broker_principal *principal);
// Called when the client has gone. A login waits no longer, and expiry is not reported. Everything
// else still works.
void broker_principal_stop(struct broker_principal *principal);
// The principal's grants must have ended, and what was charged to it must be released. Checks may
// still be under way.
void broker_principal_fini(struct broker_principal *principal);

// Whether the principal needs no permissions now. A stored user can lose its superuser status, so
// it still holds a grant for a lasting action, like any other role.
bool broker_principal_is_superuser(const struct broker_principal *principal);
// Whether it is a superuser by the configuration, so that no permission can be revoked.
bool broker_principal_needs_no_grants(const struct broker_principal *principal);
// Whether it may publish messages of other clusters (geminga.replicatorRoles).
bool broker_principal_may_replicate(const struct broker_principal *principal);
bool broker_service_authenticates(const struct broker_service *service);
bool broker_service_authorizes(const struct broker_service *service);

// PERMISSIONS

// An action (broker/auth/grants.h) and its object. The functions below copy what it points to.
struct broker_access {
    enum broker_action action;
    const struct broker_name *topic;  // NULL: the action is on `space`
    struct rt_bytes space;            // "tenant/namespace", or only "tenant"
    // BROKER_CONSUME: the subscription; "": any. BROKER_PRODUCE: a subscription that the producer
    // wants created; "": none.
    struct rt_bytes subscription;
    bool accepts_any_topic;  // the permission on any one topic of `space` is enough
    // The query for the access rules (broker/auth/rules/request.h). If no rule decides, a grant
    // must give what the members above describe.
    struct broker_request query;
    bool asks_only_denials;  // it is permitted unless a rule denies it, as for a copy of messages
    bool is_quiet;           // a refusal is no denial for the audit log, as when a list is filtered
};
// Returns the namespace of `topic`, or `space` if there is no topic.
static inline struct rt_bytes broker_access_space(const struct broker_access *access) {
    const struct broker_name *topic = access->topic;
    if (!topic) return access->space;
    return broker_name_namespace(topic);
}

struct broker_permission;
// Gets RT_EACCESS if the records were read and do not give the permission, RT_ENOTFOUND if the
// tenant does not exist, and RT_EUNREACHABLE if the metadata service cannot be reached. After the
// last, and any other error, nothing is known, and the client may try again.
typedef void broker_permission_fn(struct broker_permission *permission, rt_err err);
struct broker_permission {  // private; zeroed or used before
    struct broker_permission_check *check;
    const json_t *tenant, *space;
    bool is_refused_shadow;
};
// `done` is called once in a later turn, also for a superuser. A caller that wants to go on in the
// same turn asks broker_principal_is_superuser first.
void broker_permission_check(struct broker_permission *permission,
                             const struct broker_principal *principal,
                             const struct broker_access *access, broker_permission_fn *done);
// Decides another access in the same namespace from the records that this check has read. Call it
// only within a `done` that got RT_OK, RT_EACCESS or RT_ENOTFOUND.
bool broker_permission_also_allows(const struct broker_permission *permission,
                                   const struct broker_principal *principal,
                                   const struct broker_access *access);
// Whether broker_permission_also_allows can decide this access after the check of another. False if
// the access reads a topic and the role has a Deny rule, since the topic may be a shadow of the
// denied topic.
bool broker_permission_covers(const struct broker_principal *principal,
                              const struct broker_access *access);
// `done` is not called, and the struct may be freed at once. Harmless if no check is under way.
void broker_permission_abandon(struct broker_permission *permission);

// Returns what the rules alone say, at once and without reading records. The ruling is valid in
// this turn, and its verdict until broker_rules_generation changes. A superuser gets
// BROKER_RULES_ALLOW.
struct broker_ruling broker_principal_ruling(const struct broker_principal *principal,
                                             const struct broker_access *access);
// Whether a rule denies the action on the topic with this full name, so that lists must omit it.
bool broker_principal_is_denied(const struct broker_principal *principal, enum broker_action action,
                                struct rt_bytes topic);
// Finds the rules of a namespace for one role, for broker_rules_ask. They are valid until
// broker_rules_generation changes. After an error nothing is known.
rt_err broker_rules_subject(const struct broker_service *service, struct rt_bytes space,
                            struct rt_bytes role, struct broker_subject *subject);
// Whether the role is a superuser, by the configuration or as a user of the cluster. `list` is as
// in broker/types/roles.h, or NULL.
bool broker_role_is_superuser(const struct broker_service *service, const char *role,
                              const char *list);
uint64_t broker_rules_generation(const struct broker_service *service);
// Writes a denial to the audit log, after a listener has refused by broker_principal_ruling.
// Permission checks log their own.
void broker_denial_audit(const struct broker_principal *principal,
                         const struct broker_access *access);

// GRANTS. After a change of the tenant's or the namespace's record, all grants in the namespace are
// checked again, and after a change of rules or superusers the grants that it can affect. Nothing
// is checked per message. While the records cannot be read, grants last.

struct broker_grant {  // zeroed at first
    // Called instead of the principal's `lost` if it is set. The grant has ended, and may be freed.
    void (*revoked)(struct broker_grant *grant);
    struct broker_grant_entry *entry;  // private
};
// Watches for the revocation of a permitted action that has begun; `access` names a topic or a
// namespace. Also notices a revocation between the check and this call. Never calls back before it
// returns. Ends the grant's previous watch, and starts no new one if the principal needs no grants.
void broker_grant_watch(struct broker_grant *grant, struct broker_principal *principal,
                        const struct broker_access *access);
void broker_grant_end(struct broker_grant *grant);  // harmless if it watches nothing

// ACCOUNTS (runtime/account.h). A tenant's account has the tenant's name. A principal is charged to
// the account of its role ("role/NAME"; "role/" without one) until it uses a tenant, then to that
// tenant's. If it uses a second tenant, as a proxy's or another broker's connection does, it goes
// back to its role's. A topic and what is read from it are always charged to the topic's tenant.

// Returns the principal's account, valid until that changes. NULL for the broker's own principal,
// and before a required login.
struct rt_account *broker_principal_account(struct broker_principal *principal);
// Called only after a permission in this tenant was checked, so that no client can charge a tenant
// on which it has no right. broker_grant_watch calls it. The tenant `pulsar` does not count.
void broker_principal_use_tenant(struct broker_principal *principal, struct rt_bytes tenant);
// Called after the login: the stream is charged to the principal's account, and follows it until
// broker_principal_stop. Both belong to one loop.
void broker_principal_charge_stream(struct broker_principal *principal, struct rt_conn *stream);

// THE SHARE OF A ROLE in a loop: memory (geminga.roleMemoryBytes) and time. The principals of a
// role share it across all listeners. Superusers have no limits. What is charged here is also
// charged to the state of the principal's account, and is admitted only if that has capacity.

// For the consumers of broker/topic. Valid as long as the principal. NULL: no limit.
struct broker_allowance *broker_principal_allowance(struct broker_principal *principal);
// Whether the role may hold this much more. A refusal is logged with `peer`.
bool broker_principal_admits(struct broker_principal *principal, size_t bytes, const char *peer);
extern const char broker_role_memory_used_up[];  // the text for the client
void broker_principal_charge(struct broker_principal *principal, size_t bytes);
void broker_principal_release(struct broker_principal *principal, size_t bytes);
// Whether a consumer of the role was blocked by the allowance since the last call.
bool broker_principal_was_blocked(struct broker_principal *principal);
// Records that the client's requests have held the loop for `spent_ns` since `began_ns`. Returns
// for how long the client should not be read, so that slow requests of a role take at most half of
// the loop's time.
uint64_t broker_principal_charge_time(struct broker_principal *principal, uint64_t began_ns,
                                      uint64_t spent_ns);

#endif
