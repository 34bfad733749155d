// One check of a permission against the records of tenant and namespace.
#include <assert.h>

#include "broker/auth/auth.h"
#include "broker/auth/copies.h"
#include "broker/auth/known_users.h"
#include "broker/auth/origin_notes.h"
#include "broker/auth/tables/tables.h"
#include "broker/names/tenant.h"
#include "broker/service/identity/asking.h"
#include "broker/service/identity/further.h"

// A check has copies of all that it needs, since it may outlive its caller and the principal.
struct broker_permission_check {
    struct broker_permit permit;
    struct broker_permission *permission;  // NULL: abandoned
    broker_permission_fn *done;
    struct broker_service *service;
    struct broker_deadline deadline;
    struct broker_name name;
    struct rt_task task;  // completes a check that reads no records
    rt_err err;           // decided without the records
    bool reads;
};

// Returns whether the principal's login has ended. A lagging broker sees a user and its rules
// removed together, before it closes the user's connections. Meanwhile the role's grants would
// wrongly decide in place of the rules.
static bool login_has_ended(const struct broker_principal *principal) {
    return principal->has_expired ||
           broker_user_watch_has_lost_password(principal->expiry.users[BROKER_EXPIRY_CLIENT]);
}

static void check_finish(struct broker_permission_check *check, rt_err err) {
    struct broker_permission *permission = check->permission;
    struct broker_service *service = check->service;
    broker_permission_fn *done = check->done;
    broker_deadline_stop(&check->deadline);
    if (permission)
        *permission =
            (struct broker_permission){.tenant = check->permit.tenant_record,
                                       .space = check->permit.space_record,
                                       .is_refused_shadow = err && check->permit.source_count};
    rt_free(check);
    if (permission) done(permission, err);
    broker_service_unref(service);
}

static void on_deferred_decision(struct rt_task *task) {
    struct broker_permission_check *check =
        rt_container_of(task, struct broker_permission_check, task);
    check_finish(check, check->err);
}

static void on_permit_decided(struct broker_permit *permit, rt_err err) {
    struct broker_permission_check *check =
        rt_container_of(permit, struct broker_permission_check, permit);
    check_finish(check, err == RT_ECANCELED && check->err ? check->err : err);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    struct broker_permission_check *check =
        rt_container_of(deadline, struct broker_permission_check, deadline);
    check->err = err;
    broker_permit_cancel(&check->permit);
}

static void access_request_copy(struct broker_permission_check *check,
                                const struct broker_access *access) {
    struct broker_permit *permit = &check->permit;
    permit->access_request = permission_access_of(access);
    permit->access_request.query = broker_request_copy(&permit->arena, &access->query);
    permit->access_request.subscription = rt_arena_copy(&permit->arena, access->subscription);
    if (access->topic) {
        rt_err err =
            broker_name_parse(rt_arena_copy(&permit->arena, access->topic->full), &check->name);
        assert(!err);
        permit->tenant = check->name.tenant;
        permit->space = check->name.space;
        permit->access_request.topic = &check->name;
        return;
    }
    const struct rt_bytes text = permit->access_request.space =
        rt_arena_copy(&permit->arena, access->space);
    permit->tenant = broker_tenant_of(text);
    const size_t size = permit->tenant.size;
    permit->space = rt_bytes_skip(text, size < text.size ? size + 1 : size);
}

static void permit_start(struct broker_permission_check *check,
                         const struct broker_principal *principal,
                         const struct broker_access *access) {
    struct broker_permit *permit = &check->permit;
    const char *const roles[] = {principal->role, principal->proxy};
    permit->auth = check->service->auth;
    for (size_t i = 0; i < 2; i++)
        permit->roles[i] = roles[i] ? rt_arena_text(&permit->arena, rt_bytes_of(roles[i])) : NULL;
    permit->lists = broker_role_lists_copy(&permit->arena, principal->lists);
    permit->is_audited = !access->is_quiet;
    permit->protocol = principal->protocol;
    access_request_copy(check, access);
    check->reads = true;
    broker_deadline_start(&check->deadline, check->service, 0, on_deadline);
    broker_permit_ask(permit, broker_service_records(check->service), on_permit_decided);
}

void broker_permission_check(struct broker_permission *permission,
                             const struct broker_principal *principal,
                             const struct broker_access *access, broker_permission_fn *done) {
    struct broker_permission_check *check = RT_NEW(struct broker_permission_check);
    assert(!permission->check);
    permission->check = check;
    check->permission = permission;
    check->done = done;
    check->service = principal->service;
    broker_service_ref(check->service);
    if (broker_principal_is_superuser(principal))
        check->err = RT_OK;
    else if (!principal->is_known || login_has_ended(principal) ||
             (!access->topic && !access->space.size))
        check->err = RT_EACCESS;
    else if (check->service->is_closing)
        check->err = RT_ECANCELED;
    else
        return permit_start(check, principal, access);
    rt_task_init(&check->task, on_deferred_decision, "broker.permission");
    rt_defer(check->service->loop, &check->task);
}

rt_err broker_permission_decide_further(const struct broker_permission *permission,
                                        const struct broker_principal *principal,
                                        const struct broker_access *access) {
    if (broker_principal_is_superuser(principal)) return RT_OK;
    if (!principal->is_known || login_has_ended(principal)) return RT_EACCESS;
    const struct broker_authority by = broker_auth_authority(principal->service->auth);
    const struct broker_access_request access_request = permission_access_of(access);
    const struct broker_asking asking =
        permission_asking_of(principal, permission->tenant, permission->space, &access_request);
    struct broker_decision decision = broker_decide(&by, &asking);
    if (!decision.err && permission->is_refused_shadow && broker_may_be_denied(&by, &asking))
        decision = (struct broker_decision){.err = RT_EACCESS};
    if (decision.err == RT_EACCESS && !access->is_quiet)
        broker_auth_audit_denial(principal->service->auth, &asking, &decision, principal->protocol);
    return decision.err;
}

bool broker_permission_also_allows(const struct broker_permission *permission,
                                   const struct broker_principal *principal,
                                   const struct broker_access *access) {
    return !broker_permission_decide_further(permission, principal, access);
}

bool broker_permission_covers(const struct broker_principal *principal,
                              const struct broker_access *access) {
    const struct broker_authority by = broker_auth_authority(principal->service->auth);
    const struct broker_access_request access_request = permission_access_of(access);
    const struct broker_asking asking =
        permission_asking_of(principal, NULL, NULL, &access_request);
    return !broker_may_be_denied(&by, &asking);
}

void broker_permission_abandon(struct broker_permission *permission) {
    struct broker_permission_check *check = permission->check;
    if (!check) return;
    permission->check = NULL;
    check->permission = NULL;
    if (check->reads && !check->err) broker_permit_cancel(&check->permit);
    broker_deadline_stop(&check->deadline);
}

// WITHOUT RECORDS

bool broker_principal_is_superuser(const struct broker_principal *principal) {
    const struct broker_auth *auth = principal->service->auth;
    if (principal->is_broker) return true;
    if (principal->has_expired) return false;
    if (!principal->is_known) return !broker_auth_authenticates(auth);
    return broker_auth_is_superuser(auth, principal->role, principal->lists.client) &&
           (!principal->proxy ||
            broker_auth_is_superuser(auth, principal->proxy, principal->lists.proxy));
}

struct broker_ruling broker_principal_ruling(const struct broker_principal *principal,
                                             const struct broker_access *access) {
    if (principal->is_broker) return (struct broker_ruling){.verdict = BROKER_RULES_ALLOW};
    if (login_has_ended(principal)) return (struct broker_ruling){.verdict = BROKER_RULES_DENY};
    const struct broker_authority by = broker_auth_authority(principal->service->auth);
    const struct broker_access_request access_request = permission_access_of(access);
    const struct broker_asking asking =
        permission_asking_of(principal, NULL, NULL, &access_request);
    return broker_decide_by_rules(&by, &asking);
}

bool broker_principal_is_denied(const struct broker_principal *principal, enum broker_action action,
                                struct rt_bytes topic) {
    const struct broker_authority by = broker_auth_authority(principal->service->auth);
    return !principal->is_broker &&
           broker_topic_is_denied(&by, permission_asking_of(principal, NULL, NULL, NULL), action,
                                  topic);
}

rt_err broker_rules_subject(const struct broker_service *service, struct rt_bytes space,
                            struct rt_bytes role, struct broker_subject *subject) {
    const struct broker_authority by = broker_auth_authority(service->auth);
    return broker_subject_find(&by, space, role, subject);
}

bool broker_role_is_superuser(const struct broker_service *service, const char *role,
                              const char *list) {
    return broker_auth_is_superuser(service->auth, role, list);
}

bool broker_rules_permit_copy(const struct broker_service *service, struct rt_bytes source,
                              struct rt_bytes target) {
    return broker_copy_keeps_denials(service->auth, source, target);
}

bool broker_letter_origin_record(const struct broker_service *service, struct rt_bytes source,
                                 struct rt_bytes target) {
    return broker_origin_record(service->auth, source, target, true);
}

uint64_t broker_rules_generation(const struct broker_service *service) {
    return *broker_tables_generation(broker_auth_tables(service->auth));
}

void broker_denial_audit(const struct broker_principal *principal,
                         const struct broker_access *access) {
    const struct broker_access_request access_request = permission_access_of(access);
    const struct broker_asking asking =
        permission_asking_of(principal, NULL, NULL, &access_request);
    struct broker_decision decision = {.err = RT_EACCESS};
    const struct broker_ruling ruling = broker_principal_ruling(principal, access);
    if (ruling.rule && ruling.verdict != BROKER_RULES_ALLOW) {
        decision.ground = BROKER_BY_RULE;
        decision.ruling = ruling;
    }
    broker_auth_audit_denial(principal->service->auth, &asking, &decision, principal->protocol);
}
