// One check of a permission against the records of tenant and namespace.
#include <assert.h>
#include <string.h>

#include "broker/auth/auth.h"
#include "broker/service/identity.h"

// Has copies of all that it needs, since it may outlive its caller and the principal.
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

static void check_finish(struct broker_permission_check *check, rt_err err) {
    struct broker_permission *permission = check->permission;
    struct broker_service *service = check->service;
    broker_permission_fn *done = check->done;
    broker_deadline_stop(&check->deadline);
    if (permission)
        *permission = (struct broker_permission){.tenant = check->permit.tenant_record,
                                                 .space = check->permit.space_record};
    rt_free(check);
    if (permission) done(permission, err);
    broker_service_unref(service);
}

static void on_decided(struct rt_task *task) {
    struct broker_permission_check *check =
        rt_container_of(task, struct broker_permission_check, task);
    check_finish(check, check->err);
}

static void on_permit(struct broker_permit *permit, rt_err err) {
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

static void object_copy(struct broker_permission_check *check, const struct broker_access *access) {
    struct broker_permit *permit = &check->permit;
    permit->wish.action = access->action;
    permit->wish.accepts_any_topic = access->accepts_any_topic;
    permit->wish.subscription = rt_arena_copy(&permit->arena, access->subscription);
    if (access->topic) {
        rt_err err =
            broker_name_parse(rt_arena_copy(&permit->arena, access->topic->full), &check->name);
        assert(!err);
        permit->tenant = check->name.tenant;
        permit->space = check->name.space;
        permit->wish.topic = &check->name;
        return;
    }
    struct rt_bytes text = rt_arena_copy(&permit->arena, access->space);
    const uint8_t *slash = memchr(text.data, '/', text.size);
    size_t size = slash ? (size_t)(slash - text.data) : text.size;
    permit->tenant = RT_BYTES(text.data, size);
    permit->space = rt_bytes_skip(text, slash ? size + 1 : size);
}

static void records_ask(struct broker_permission_check *check,
                        const struct broker_principal *principal,
                        const struct broker_access *access) {
    struct broker_permit *permit = &check->permit;
    const char *const roles[] = {principal->role, principal->proxy};
    permit->auth = check->service->auth;
    for (size_t i = 0; i < 2; i++)
        permit->roles[i] = roles[i] ? rt_arena_text(&permit->arena, rt_bytes_of(roles[i])) : NULL;
    permit->lists = broker_role_lists_copy(&permit->arena, principal->lists);
    object_copy(check, access);
    check->reads = true;
    broker_deadline_start(&check->deadline, check->service, 0, on_deadline);
    broker_permit_ask(permit, broker_service_records(check->service), on_permit);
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
    else if (!principal->is_known || principal->has_expired ||
             (!access->topic && !access->space.size))
        check->err = RT_EACCESS;
    else if (check->service->is_closing)
        check->err = RT_ECANCELED;
    else
        return records_ask(check, principal, access);
    rt_task_init(&check->task, on_decided, "broker.permission");
    rt_defer(check->service->loop, &check->task);
}

bool broker_permission_also_allows(const struct broker_permission *permission,
                                   const struct broker_principal *principal,
                                   const struct broker_access *access) {
    const char *const roles[] = {principal->role, principal->proxy};
    const struct broker_access_request wish = {.action = access->action,
                                               .topic = access->topic,
                                               .subscription = access->subscription,
                                               .accepts_any_topic = access->accepts_any_topic};
    if (broker_principal_is_superuser(principal)) return true;
    return principal->is_known && !principal->has_expired &&
           broker_auth_allows(principal->service->auth, roles, principal->lists, permission->tenant,
                              permission->space, &wish);
}

void broker_permission_abandon(struct broker_permission *permission) {
    struct broker_permission_check *check = permission->check;
    if (!check) return;
    permission->check = NULL;
    check->permission = NULL;
    if (check->reads && !check->err) broker_permit_cancel(&check->permit);
    broker_deadline_stop(&check->deadline);
}
