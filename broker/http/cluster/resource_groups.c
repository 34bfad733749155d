// Resource groups, in which namespaces share a rate limit: docs/scaling.md.
#include <string.h>

#include "broker/catalog/policies/values.h"
#include "broker/http/call/call.h"

// The state of a search for a namespace that uses the group.
struct group_call {
    struct admin_call call;
    char **tenants;
    size_t tenant_count, tenant, space;
};
static struct group_call *group_call_of(struct admin_call *call) {
    return rt_container_of(call, struct group_call, call);
}

static bool group_path(struct admin_call *call) {
    return admin_path_set(call, "/admin/resourcegroups/%s", admin_param(call, "group"));
}

static void group_finish(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "ResourceGroup does not exist");
    admin_reply_empty(call);
}

// READING

static void groups_listed(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    admin_reply_json(call, err ? json_array() : admin_names(call));
}

static void list_groups(struct admin_call *call) {
    if (admin_path_set(call, "/admin/resourcegroups")) admin_list(call, groups_listed);
}

static void on_group_read(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "ResourceGroup does not exist");
    json_t *record = admin_record(call);
    if (record) admin_reply_json(call, record);
}

static void get_group(struct admin_call *call) {
    if (group_path(call)) admin_read(call, on_group_read);
}

// CREATING AND CHANGING. Rates that a new group does not set are -1, which is no limit. Rates that
// a change does not name keep their value.

static const struct broker_value_member rates[] = {{"publishRateInMsgs", &broker_value_int, NULL},
                                                   {"publishRateInBytes", &broker_value_int, NULL},
                                                   {"dispatchRateInMsgs", &broker_value_int, NULL},
                                                   {"dispatchRateInBytes", &broker_value_int, NULL},
                                                   {0}};
static const struct broker_value_shape shape = {.kind = BROKER_VALUE_OBJECT, .members = rates};

static bool rates_merge(struct admin_call *call, json_t *record) {
    json_object_update(record, call->body);
    for (const struct broker_value_member *rate = rates; rate->name; rate++) {
        if (!json_object_get(record, rate->name))
            json_object_set_new(record, rate->name, json_integer(-1));
    }
    return true;
}

static void put_group(struct admin_call *call) {
    if (!admin_body_parse(call)) return;
    if (!json_is_object(call->body))
        return admin_refuse(call, 412, "The body must be a JSON object");
    if (admin_body_shape_check(call, &shape) && group_path(call))
        admin_update_or_create(call, rates_merge, admin_finish);
}

// DELETING. Reads all namespaces first, because one that uses the group would lose its limit.

static void tenant_next(struct group_call *own);
static void namespace_next(struct group_call *own);

static void on_namespace_read(struct admin_call *call, rt_err err) {
    struct group_call *own = group_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    json_t *record = err ? json_object() : admin_record(call);
    if (!record) return;
    const char *group = json_string_value(json_object_get(record, "resource_group_name"));
    bool is_used = group && strcmp(group, admin_param(call, "group")) == 0;
    json_decref(record);
    if (is_used) return admin_refuse(call, 412, "ResourceGroup is in use");
    namespace_next(own);
}

static void namespace_next(struct group_call *own) {
    struct admin_call *call = &own->call;
    if (own->space == call->space_count) return tenant_next(own);
    if (admin_path_set(call, "/admin/policies/%s/%s", own->tenants[own->tenant - 1],
                       call->spaces[own->space++]))
        admin_read(call, on_namespace_read);
}

static void namespaces_listed(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (err) call->space_count = 0;
    group_call_of(call)->space = 0;
    namespace_next(group_call_of(call));
}

static void tenant_next(struct group_call *own) {
    struct admin_call *call = &own->call;
    if (own->tenant < own->tenant_count)
        return admin_list_spaces(call, own->tenants[own->tenant++], namespaces_listed);
    if (group_path(call)) admin_delete(call, group_finish);
}

static void tenants_listed(struct admin_call *call, rt_err err) {
    struct group_call *own = group_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    own->tenant_count = err ? 0 : call->steps.record.name_count;
    own->tenants = rt_arena_zero(call->arena, own->tenant_count + 1, sizeof(char *));
    for (size_t i = 0; i < own->tenant_count; i++)
        own->tenants[i] = rt_arena_text(call->arena, call->steps.record.names[i]);
    tenant_next(own);
}

static void on_group_for_delete(struct admin_call *call, rt_err err) {
    if (err) return group_finish(call, err);
    if (admin_path_set(call, "/admin/policies")) admin_list(call, tenants_listed);
}

static void delete_group(struct admin_call *call) {
    if (group_path(call)) admin_read(call, on_group_for_delete);
}

#define G "/admin/v2/resourcegroups"
static const struct admin_route routes[] = {
    {"GET", G, ADMIN_SUPERUSER, list_groups, .help = "List the resource groups"},
    {"GET", G "/:group", ADMIN_SUPERUSER, get_group, .help = "Get a resource group"},
    {"PUT", G "/:group", ADMIN_SUPERUSER, put_group, .help = "Create or update a resource group"},
    {"DELETE", G "/:group", ADMIN_SUPERUSER, delete_group, .call_size = sizeof(struct group_call),
     .help = "Delete a resource group"},
};
const struct admin_table admin_resource_groups = ADMIN_TABLE(routes);
