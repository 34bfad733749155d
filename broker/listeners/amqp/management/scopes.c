#include "broker/listeners/amqp/management/scopes.h"

#include "broker/listeners/amqp/core/names.h"
#include "broker/service/manage/table_edits.h"

struct amqp_scope *amqp_scope_next(const struct amqp_call *call, struct amqp_scope *after) {
    for (size_t i = after ? (size_t)(after - call->scopes) + 1 : 0; i < call->scope_count; i++) {
        if (call->scopes[i].vhost) return &call->scopes[i];
    }
    return NULL;
}

// RIGHTS

enum { TAG_RIGHTS = AMQP_RIGHT_MONITOR | AMQP_RIGHT_POLICIES | AMQP_RIGHT_ADMINISTER };

struct amqp_guard amqp_scope_guard(const struct amqp_scope *scope) {
    return (struct amqp_guard){.principal = &scope->call->principal,
                               .vhost = scope->vhost,
                               .user = rt_bytes_of(scope->call->user),
                               .rights = scope->rights};
}

unsigned amqp_call_tag_rights(const struct amqp_call *call) {
    const struct broker_principal *principal = &call->principal;
    if (amqp_principal_has_tag(principal, "administrator")) return TAG_RIGHTS;
    return (amqp_principal_has_tag(principal, "monitoring") ? AMQP_RIGHT_MONITOR : 0) |
           (amqp_principal_has_tag(principal, "policymaker") ? AMQP_RIGHT_POLICIES : 0);
}

static bool has_management_tag(const struct amqp_call *call) {
    return amqp_call_tag_rights(call) || amqp_principal_has_tag(&call->principal, "management");
}

bool amqp_call_lacks_tags(const struct amqp_call *call) {
    const struct broker_user *user;
    return !broker_principal_is_superuser(&call->principal) && !has_management_tag(call) &&
           !broker_user_find(broker_service_tables(call->server->service), rt_bytes_of(call->user),
                             &user, NULL);
}

// Adds the rights that the caller's tags give. A tag counts only in vhosts where the caller has a
// permission, since other vhosts may be another tenant's.
static unsigned rights_with_tags(const struct amqp_call *call, unsigned rights) {
    if (rights & AMQP_RIGHT_MANAGE) return rights | TAG_RIGHTS;
    if (!(rights & AMQP_RIGHT_RULED)) return rights;
    return has_management_tag(call) ? rights | amqp_call_tag_rights(call) : 0;
}

static void tags_check(struct amqp_call *call) {
    if (!amqp_scope_next(call, NULL) && amqp_call_lacks_tags(call))
        amqp_call_refuse(call, 401, "Not management user");
}

// NAMESPACES

struct amqp_scope *amqp_cluster_scope(struct amqp_call *call) {
    struct amqp_scope *cluster = rt_arena_alloc(&call->arena, sizeof(*cluster));
    *cluster = (struct amqp_scope){.call = call, .space = "/"};
    return cluster;
}

struct managed {
    struct broker_manage_request request;
    struct amqp_scope *scope;
    amqp_managed_fn *done;
};

static void on_manage_request_done(struct broker_manage_request *request) {
    struct managed *managed = rt_container_of(request, struct managed, request);
    struct amqp_call *call = managed->scope->call;
    if (call->server->is_stopping)
        amqp_call_refuse(call, 503, "the broker is stopping");
    else
        managed->done(managed->scope, &request->result);
    broker_manage_fini(request);
    amqp_call_arrive(call);
}

void amqp_scope_manage(struct amqp_scope *scope, enum broker_manage_action action,
                       amqp_managed_fn *done) {
    amqp_scope_manage_value(scope, action, NULL, done);
}

void amqp_scope_manage_value(struct amqp_scope *scope, enum broker_manage_action action,
                             json_t *value, amqp_managed_fn *done) {
    struct amqp_call *call = scope->call;
    struct managed *managed = rt_arena_alloc(&call->arena, sizeof(*managed));
    size_t tenant_size = strcspn(scope->space, "/");
    *managed = (struct managed){
        .request = {.action = action,
                    .tenant = rt_arena_text(&call->arena, RT_BYTES(scope->space, tenant_size)),
                    .space = scope->space + tenant_size + 1,
                    .value = value,
                    .is_dry_run = scope->is_dry_run,
                    .is_permitted = action == BROKER_MANAGE_LIST_NAMESPACES ||
                                    (action == BROKER_MANAGE_EDIT_RULES &&
                                     scope->rights & AMQP_RIGHT_ADMINISTER),
                    .authorization = call->authorization,
                    .done = on_manage_request_done},
        .scope = scope,
        .done = done};
    amqp_call_await(call);
    broker_manage_start(&managed->request, &call->principal);
}

void amqp_scope_refuse(struct amqp_scope *scope, const struct broker_manage_result *result) {
    amqp_call_refuse(scope->call, broker_manage_status(result->error), "namespace %s: %s",
                     scope->space, result->why);
}

// OPENING

static void vhost_opening_end(struct amqp_scope *scope, rt_err err) {
    struct amqp_call *call = scope->call;
    if (err == RT_ENOTFOUND) {
        if (!call->is_of_all_vhosts && !call->accepts_missing_vhosts)
            amqp_call_refuse(call, 404, "no vhost '%s'", scope->name);
    } else if (err == RT_EACCESS) {
        if (!call->is_of_all_vhosts)
            amqp_call_refuse(call, 401, "user '%s' may not do this in vhost '%s'", call->user,
                             scope->name);
    } else if (err) {
        amqp_call_refuse(call, 503, "a vhost cannot be read now: %s", rt_err_text(err));
    }
    amqp_call_arrive(call);
}

static void on_vhost_synced(struct amqp_vhost_sync *sync, rt_err err) {
    struct amqp_scope *scope = rt_container_of(sync, struct amqp_scope, sync);
    if (scope->is_gone) err = RT_ENOTFOUND;
    if (err)
        amqp_vhost_close(&scope->hold);
    else
        scope->vhost = scope->hold.vhost;
    vhost_opening_end(scope, err);
}

static void on_vhost_opened(struct amqp_vhost_hold *hold, rt_err err) {
    struct amqp_scope *scope = rt_container_of(hold, struct amqp_scope, hold);
    if (err) return vhost_opening_end(scope, err);
    scope->sync.done = on_vhost_synced;
    amqp_vhost_sync_start(&scope->sync, hold->vhost);
}

static void on_vhost_gone(struct amqp_vhost_hold *hold) {
    rt_container_of(hold, struct amqp_scope, hold)->is_gone = true;
}

static void vhost_open(struct amqp_scope *scope) {
    scope->is_gone = false;
    scope->hold = (struct amqp_vhost_hold){.opened = on_vhost_opened, .gone = on_vhost_gone};
    amqp_vhost_open(&scope->hold, scope->call->server, rt_bytes_of(scope->space));
}

static void on_rights_checked(struct amqp_rights_check *check, rt_err err, unsigned rights) {
    struct amqp_scope *scope = rt_container_of(check, struct amqp_scope, check);
    unsigned needed = scope->call->operation->rights;
    rights = rights_with_tags(scope->call, rights);
    if (!err && (!rights || (rights & needed) != needed)) err = RT_EACCESS;
    if (err) return vhost_opening_end(scope, err);
    scope->rights = rights;
    vhost_open(scope);
}

static void next_vhosts_open(struct amqp_call *call) {
    for (size_t i = 0; i < AMQP_CALL_BATCH && call->scopes_begun < call->scope_count; i++) {
        struct amqp_scope *scope = &call->scopes[call->scopes_begun++];
        amqp_call_await(call);
        amqp_rights_check(&scope->check, &call->principal, rt_bytes_of(scope->space),
                          on_rights_checked);
    }
    if (call->is_of_all_vhosts) call->next = tags_check;
    if (call->scopes_begun < call->scope_count) call->next = next_vhosts_open;
}

void amqp_scopes_open(struct amqp_call *call, const json_t *spaces) {
    struct rt_buf name = {0};
    for (size_t i = 0; i < call->scope_count; i++) amqp_vhost_close(&call->scopes[i].hold);
    call->scopes_begun = 0;
    call->scope_count = json_array_size(spaces);
    call->scopes = rt_arena_zero(&call->arena, call->scope_count + 1, sizeof(*call->scopes));
    for (size_t i = 0; i < call->scope_count; i++) {
        struct amqp_scope *scope = &call->scopes[i];
        struct rt_bytes space = rt_bytes_of(json_string_value(json_array_get(spaces, i)));
        rt_buf_clear(&name);
        amqp_namespace_vhost(call->server->settings, space, &name);
        scope->call = call;
        scope->space = rt_arena_text(&call->arena, space);
        scope->name = json_string_value(amqp_call_keep(call, rt_json_text(rt_buf_bytes(&name))));
    }
    rt_buf_fini(&name);
    next_vhosts_open(call);
}

static void on_namespaces_listed(struct amqp_scope *scope,
                                 const struct broker_manage_result *result) {
    struct amqp_call *call = scope->call;
    if (result->error) return amqp_call_refuse(call, 503, "%s", result->why);
    json_t *spaces = amqp_call_keep(call, json_array());
    for (size_t i = 0; i < json_array_size(result->value); i++) {
        json_t *space = json_array_get(result->value, i);
        if (strcmp(json_string_value(space), "pulsar/system") != 0)
            json_array_append(spaces, space);
    }
    amqp_scopes_open(call, spaces);
}

void amqp_step_open_vhosts(struct amqp_call *call) {
    const char *vhost = amqp_call_argument(call, "vhost");
    struct rt_buf space = {0};
    if (call->space) {
        rt_buf_append(&space, rt_bytes_of(call->space));
    } else if (!vhost) {
        call->is_of_all_vhosts = true;
        return amqp_scope_manage(amqp_cluster_scope(call), BROKER_MANAGE_LIST_NAMESPACES,
                                 on_namespaces_listed);
    } else if (!amqp_vhost_namespace(call->server->settings, rt_bytes_of(vhost), &space)) {
        amqp_call_refuse(call, 400, "the name of the vhost is too long");
    }
    if (!call->reason)
        amqp_scopes_open(
            call, amqp_call_keep(call, json_pack("[o]", rt_json_text(rt_buf_bytes(&space)))));
    rt_buf_fini(&space);
}

// CREATING

static void on_namespace_created(struct amqp_scope *scope,
                                 const struct broker_manage_result *result) {
    if (result->error && result->error != BROKER_MANAGE_EXISTS)
        return amqp_scope_refuse(scope, result);
    amqp_call_await(scope->call);
    vhost_open(scope);
}

static void next_vhost_create(struct amqp_call *call) {
    while (call->scopes_begun < call->scope_count) {
        struct amqp_scope *scope = &call->scopes[call->scopes_begun++];
        if (scope->vhost) continue;
        call->next = next_vhost_create;
        return amqp_scope_manage(scope, BROKER_MANAGE_CREATE_NAMESPACE, on_namespace_created);
    }
}

void amqp_step_create_vhosts(struct amqp_call *call) {
    call->accepts_missing_vhosts = false;
    call->scopes_begun = 0;
    next_vhost_create(call);
}
