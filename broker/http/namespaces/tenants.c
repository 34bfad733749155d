// Tenants: the record /admin/policies/<tenant> is {"adminRoles":[...],"allowedClusters":[...]}.
#include <string.h>

#include "broker/catalog/policies/values.h"
#include "broker/http/call/call.h"
#include "broker/http/namespaces/namespace_call.h"
#include "broker/names/former_standby.h"
#include "broker/names/user_input.h"

static const struct broker_value_member members[] = {
    {"adminRoles", &broker_value_texts, "[]"}, {"allowedClusters", &broker_value_texts, "[]"}, {0}};
static const struct broker_value_shape shape = {.kind = BROKER_VALUE_OBJECT, .members = members};

// LISTING AND READING

static void list_tenants(struct admin_call *call) {
    if (admin_path_set(call, "/admin/policies")) admin_list(call, admin_reply_names);
}

static void on_tenant_read(struct admin_call *call, rt_err err) {
    struct rt_why why = {{0}};
    json_t *record = admin_found_record(call, err, "Tenant does not exist");
    if (!record) return;
    json_t *value = broker_value_shape_parse(&shape, record, &why);
    if (!value) return admin_refuse(call, 500, "The record of the tenant is invalid: %s", why.text);
    admin_reply_json(call, value);
}

static void get_tenant(struct admin_call *call) {
    if (admin_tenant_path_set(call)) admin_read(call, on_tenant_read);
}

// WRITING. The clusters in allowedClusters must exist.

// Drops empty roles, which tools send to mean none.
static bool roles_are_valid(struct admin_call *call) {
    json_t *roles = json_object_get(call->body, "adminRoles");
    struct rt_why why = {{0}};
    for (size_t i = json_array_size(roles); i-- > 0;) {
        const struct rt_bytes role = rt_bytes_of(json_string_value(json_array_get(roles, i)));
        if (!role.size) {
            json_array_remove(roles, i);
        } else if (role.data[0] <= ' ' || role.data[role.size - 1] <= ' ') {
            admin_refuse(call, 412, "AdminRoles contains whitespace in the beginning or end.");
            return false;
        } else if (broker_typed_name_check("A role of adminRoles", role, &why)) {
            admin_refuse(call, 412, "%s", why.text);
            return false;
        }
    }
    return true;
}

static bool tenant_body_parse(struct admin_call *call) {
    if (!admin_body_parse(call)) return false;
    if (!call->body) call->body = json_object();
    if (!admin_body_shape_check(call, &shape)) return false;
    const json_t *clusters = json_object_get(call->body, "allowedClusters");
    bool is_empty = json_array_size(clusters) == 0;
    size_t i = 0;
    const json_t *name;
    json_array_foreach(clusters, i, name) is_empty |= !*json_string_value(name);
    if (is_empty) admin_refuse(call, 412, "Clusters can not be empty");
    return !is_empty && roles_are_valid(call);
}

static bool clusters_exist(struct admin_call *call, rt_err err) {
    size_t i = 0;
    const json_t *name;
    if (err && err != RT_ENOTFOUND) {
        admin_refuse_err(call, err, NULL);
        return false;
    }
    json_array_foreach(json_object_get(call->body, "allowedClusters"), i, name) {
        if (!err && admin_has_name(call, json_string_value(name))) continue;
        admin_refuse(call, 412, "Clusters do not exist");
        return false;
    }
    return true;
}

static void on_tenant_created(struct admin_call *call, rt_err err) {
    if (err == RT_EEXIST)
        return admin_replace_default(call, "Tenant already exist");  // Pulsar's spelling
    admin_finish(call, err);
}

static void create_if_below_limit(struct admin_call *call, rt_err err) {
    int64_t most = call->site->config->tenants_max;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err && most && call->steps.record.name_count >= (size_t)most)
        return admin_refuse(call, 412, "Exceed the maximum number of tenants");
    if (admin_tenant_path_set(call)) admin_create(call, call->body, on_tenant_created);
}

static void on_clusters_listed_for_create(struct admin_call *call, rt_err err) {
    if (!clusters_exist(call, err)) return;
    if (admin_path_set(call, "/admin/policies")) admin_list(call, create_if_below_limit);
}

static void put_tenant(struct admin_call *call) {
    if (!tenant_body_parse(call)) return;
    if (!admin_name_is_valid(admin_param(call, "tenant")))
        return admin_refuse(call, 412, "Tenant name is not valid");
    if (admin_path_set(call, "/admin/clusters")) admin_list(call, on_clusters_listed_for_create);
}

static bool tenant_change(struct admin_call *call, json_t *record) {
    json_object_update(record, call->body);
    return true;
}

static void on_tenant_updated(struct admin_call *call, rt_err err) {
    if (err == RT_ENOTFOUND)
        return admin_refuse(call, 404, "Tenant %s not found", admin_param(call, "tenant"));
    admin_finish(call, err);
}

static void on_clusters_listed_for_update(struct admin_call *call, rt_err err) {
    if (clusters_exist(call, err) && admin_tenant_path_set(call))
        admin_update(call, tenant_change, on_tenant_updated);
}

static void post_tenant(struct admin_call *call) {
    if (tenant_body_parse(call) && admin_path_set(call, "/admin/clusters"))
        admin_list(call, on_clusters_listed_for_update);
}

// DELETING. Deletes the namespaces if `force` is set, then the leftover records of deleted
// namespaces.

struct tenant_call {
    struct namespace_call space;
    size_t checked, removed;
};
static struct tenant_call *tenant_call_of(struct admin_call *call) {
    return rt_container_of(namespace_call_of(call), struct tenant_call, space);
}

static void tenant_deletion_reply(struct admin_call *call, rt_err err) {
    if (err == RT_EBUSY) return admin_refuse(call, 409, "The tenant still has active namespaces");
    admin_finish(call, err);
}

// Deletes the standby records of deleted namespaces, which Geminga 0.4 may have left.
static void on_standby_records_listed(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return tenant_deletion_reply(call, err);
    const size_t count = err ? 0 : call->steps.record.name_count;
    char **paths = rt_arena_zero(call->arena, count + 2, sizeof(*paths));
    paths[count] = rt_arena_text(call->arena, rt_bytes_of(call->steps.path));
    paths[count + 1] =
        rt_arena_print(call->arena, "/admin/policies/%s", admin_param(call, "tenant"));
    for (size_t i = 0; i < count; i++) {
        const struct rt_bytes name = call->steps.record.names[i];
        paths[i] = rt_arena_print(call->arena, "%s/%.*s", paths[count], (int)name.size,
                                  (const char *)name.data);
    }
    admin_delete_all(call, paths, count + 2, tenant_deletion_reply);
}

static void on_tenant_folders_deleted(struct admin_call *call, rt_err err) {
    if (err) return tenant_deletion_reply(call, err);
    if (admin_path_set(call, BROKER_STANDBY_PATH "/%s", admin_param(call, "tenant")))
        admin_list(call, on_standby_records_listed);
}

static void tenant_folders_delete(struct admin_call *call) {
    static const char *const roots[] = {"/managed-ledgers",
                                        "/admin/partitioned-topics",
                                        "/admin/topic-policies/local",
                                        "/admin/topic-policies/global",
                                        "/admin/local-policies",
                                        "/namespace",
                                        "/schemas",
                                        "/side-logs",
                                        "/admin/listener-documents",
                                        "/admin/listener-records"};
    enum { ROOTS = sizeof(roots) / sizeof(roots[0]) };
    char **paths = rt_arena_zero(call->arena, ROOTS, sizeof(*paths));
    for (size_t i = 0; i < ROOTS; i++)
        paths[i] = rt_arena_print(call->arena, "%s/%s", roots[i], admin_param(call, "tenant"));
    admin_delete_all(call, paths, ROOTS, on_tenant_folders_deleted);
}

static void next_namespace_remove(struct admin_call *call, rt_err err) {
    struct tenant_call *self = tenant_call_of(call);
    if (err && err != RT_ENOTFOUND) return tenant_deletion_reply(call, err);
    if (self->removed == call->space_count) return tenant_folders_delete(call);
    self->space.space = call->spaces[self->removed++];
    namespace_remove(&self->space, true, next_namespace_remove);
}

static void next_namespace_check(struct admin_call *call);

static void on_namespace_read(struct admin_call *call, rt_err err) {
    const char *space = call->spaces[tenant_call_of(call)->checked++];
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (err || namespace_may_be_removed(call, space)) next_namespace_check(call);
}

// Nothing is deleted if one of the namespaces has to stay.
static void next_namespace_check(struct admin_call *call) {
    const struct tenant_call *self = tenant_call_of(call);
    if (self->checked == call->space_count) return next_namespace_remove(call, RT_OK);
    if (admin_path_set(call, "/admin/policies/%s/%s", self->space.tenant,
                       call->spaces[self->checked]))
        admin_read(call, on_namespace_read);
}

static void on_namespaces_listed(struct admin_call *call, rt_err err) {
    struct tenant_call *self = tenant_call_of(call);
    bool deletes_topics = admin_query_is_true(call, "force", false);
    if (err) return admin_refuse_err(call, err, "Tenant doesn't exist");
    if (call->space_count && !deletes_topics) return tenant_deletion_reply(call, RT_EBUSY);
    if (call->space_count && !call->site->config->forces_namespaces)
        return admin_refuse(call, 405, "Broker doesn't allow forced deletion of namespaces");
    self->space.tenant = admin_param(call, "tenant");
    next_namespace_check(call);
}

static void delete_tenant(struct admin_call *call) {
    if (admin_query_is_true(call, "force", false) && !call->site->config->forces_tenants)
        return admin_refuse(call, 405, "Broker doesn't allow forced deletion of tenants");
    admin_list_spaces(call, admin_param(call, "tenant"), on_namespaces_listed);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/tenants", ADMIN_SUPERUSER, list_tenants, .help = "List the tenants"},
    {"GET", "/admin/v2/tenants/:tenant", ADMIN_SUPERUSER, get_tenant, .help = "Get a tenant"},
    {"PUT", "/admin/v2/tenants/:tenant", ADMIN_SUPERUSER, put_tenant, .help = "Create a tenant"},
    {"POST", "/admin/v2/tenants/:tenant", ADMIN_SUPERUSER, post_tenant, .help = "Update a tenant"},
    {"DELETE", "/admin/v2/tenants/:tenant", ADMIN_SUPERUSER, delete_tenant,
     .call_size = sizeof(struct tenant_call), .help = "Delete a tenant"},
};
const struct admin_table admin_tenants = ADMIN_TABLE(routes);
