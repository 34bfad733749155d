// Resource groups, in which namespaces share a rate limit: docs/scaling.md.
#include <string.h>

#include "broker/catalog/policies/values.h"
#include "broker/http/call/call.h"

// The state of a search for a namespace that uses the group.
struct group_call {
    struct admin_call call;
    size_t next;  // index into call.result
};
static struct group_call *group_call_of(struct admin_call *call) {
    return rt_container_of(call, struct group_call, call);
}

static bool group_path_set(struct admin_call *call) {
    return admin_path_set(call, "/admin/resourcegroups/%s", admin_param(call, "group"));
}

static void group_result_reply(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "ResourceGroup does not exist");
    admin_reply_empty(call);
}

// READING

static void list_groups(struct admin_call *call) {
    if (admin_path_set(call, "/admin/resourcegroups")) admin_list(call, admin_reply_names);
}

static void on_group_read(struct admin_call *call, rt_err err) {
    json_t *record = admin_found_record(call, err, "ResourceGroup does not exist");
    if (record) admin_reply_json(call, json_incref(record));
}

static void get_group(struct admin_call *call) {
    if (group_path_set(call)) admin_read(call, on_group_read);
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
    if (admin_body_shape_check(call, &shape) && group_path_set(call))
        admin_update_or_create(call, rates_merge, admin_finish);
}

// DELETING. Reads all namespaces first, because one that uses the group would lose its limit.

static void next_namespace_check(struct admin_call *call);

static void on_namespace_read(struct admin_call *call, rt_err err) {
    const json_t *record = admin_record_or_empty(call, err);
    if (!record) return;
    const char *group = json_string_value(json_object_get(record, "resource_group_name"));
    if (group && strcmp(group, admin_param(call, "group")) == 0)
        return admin_refuse(call, 412, "ResourceGroup is in use");
    next_namespace_check(call);
}

static void next_namespace_check(struct admin_call *call) {
    const json_t *space = json_array_get(call->result, group_call_of(call)->next++);
    if (!space) {
        if (group_path_set(call)) admin_delete(call, group_result_reply);
    } else if (admin_path_set(call, "/admin/policies/%s", json_string_value(space))) {
        admin_read(call, on_namespace_read);
    }
}

static void on_group_read_for_delete(struct admin_call *call, rt_err err) {
    if (err) return group_result_reply(call, err);
    admin_list_all_spaces(call, next_namespace_check);
}

static void delete_group(struct admin_call *call) {
    if (group_path_set(call)) admin_read(call, on_group_read_for_delete);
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
