// Policies of namespaces over REST. One implementation of GET, POST (or PUT) and DELETE serves all
// rows of the table in broker/catalog/policies/policies.c.
#include <string.h>

#include "broker/http/namespaces/namespace_call.h"
#include "broker/http/namespaces/offload_policies.h"
#include "broker/http/namespaces/policy_check.h"
#include "broker/features/queues/shared/mover_targets.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "runtime/json/members.h"

enum { POST = BROKER_POLICY_POST, PUT = BROKER_POLICY_PUT, DELETE = BROKER_POLICY_DELETE };

static const struct broker_policy *policy_of(struct admin_call *call) {
    return broker_policy_of_namespace(admin_param(call, "policy"));
}

// GET

// Returns `value`, or the broker's setting for the two schema policies where Pulsar returns that.
static json_t *value_in_force(struct admin_call *call, const char *path, json_t *value) {
    const struct broker_settings *settings = &call->site->topics->spaces.settings;
    if (!value && strcmp(path, "isAllowAutoUpdateSchema") == 0)
        return json_boolean(settings->updates_schemas);
    bool is_forced = strcmp(path, "schemaValidationEnforced") == 0 &&
                     settings->always_demands_schemas &&
                     admin_query_is_true(call, "applied", false);
    return is_forced ? json_true() : value;
}

static void on_policy_read(struct admin_call *call, rt_err err) {
    const struct broker_policy *policy = policy_of(call);
    json_t *record = admin_namespace_record(call, err);
    if (!record) return;
    json_t *value = json_object_get(record, policy->namespace.member);
    if (policy->is_by_cluster) value = json_object_get(value, call->site->cluster);
    value = admin_offload_get(record, policy->namespace.member, value);
    value = value_in_force(call, policy->namespace.path, json_is_null(value) ? NULL : value);
    if (value)
        json_incref(value);
    else if (policy->unset)
        value = json_loads(policy->unset, JSON_DECODE_ANY, NULL);
    if (value)
        admin_reply_json(call, value);
    else
        admin_reply_empty(call);
}

static void get_policy(struct admin_call *call) {
    const struct broker_policy *policy = policy_of(call);
    if (!policy) return admin_refuse(call, 404, "There is no such policy");
    if (policy->namespace.methods == DELETE && !policy->unset &&
        strncmp(policy->namespace.path, "remove", 6) == 0)
        return admin_refuse(call, 405, "Method not allowed");
    if (admin_namespace_path_set(call)) admin_read(call, on_policy_read);
}

// CHANGING. call->body is the new value; NULL removes the policy.

static bool fits_quotas(const json_t *record, const json_t *retention) {
    return broker_retention_fits(retention, json_object_get(record, "backlog_quota_map"));
}

// Records the time if keeps_queues_local has changed. `former` is from before the record's
// properties were changed.
static void sharing_change_note(struct admin_call *call, json_t *record,
                                struct broker_sharing former) {
    if (broker_sharing_of(record).keeps_queues_local != former.keeps_queues_local)
        broker_sharing_note_change(record, broker_stats_now_ms(call->site->topics));
}

static bool policy_change(struct admin_call *call, json_t *record) {
    const struct broker_sharing former = broker_sharing_of(record);
    const struct broker_policy *policy = policy_of(call);
    json_t *value = call->body ? json_incref(call->body) : json_null();
    admin_offload_set(record, policy->namespace.member, value);
    if (policy->value == &broker_value_retention && !fits_quotas(record, value)) {
        json_decref(value);
        admin_refuse(call, 412,
                     "Retention Quota must exceed configured backlog quota for namespace.");
        return false;
    }
    if (policy->is_by_cluster) {
        json_t *clusters = rt_json_object_ensure(record, policy->namespace.member);
        if (call->body) json_object_set(clusters, call->site->cluster, value);
        if (!call->body) json_object_del(clusters, call->site->cluster);
        json_decref(value);
    } else if (policy->value == &broker_value_text_map && call->body) {
        // Merges into a copy, because after a conflict the body is merged with a newer record.
        json_t *merged = json_copy(value);
        json_object_update_missing(merged, json_object_get(record, policy->namespace.member));
        json_object_set_new(record, policy->namespace.member, merged);
        json_decref(value);
    } else {
        json_object_set_new(record, policy->namespace.member, value);
    }
    sharing_change_note(call, record, former);
    return true;
}

static void policy_write(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_update(call, policy_change, admin_finish_namespace);
}

static void set_policy(struct admin_call *call) {
    const struct broker_policy *policy = policy_of(call);
    unsigned verb = strcmp(call->route->method, "PUT") == 0 ? PUT : POST;
    if (!policy) return admin_refuse(call, 404, "There is no such policy");
    if (!(policy->namespace.methods & verb)) return admin_refuse(call, 405, "Method not allowed");
    if (!admin_body_parse(call)) return;
    if (strcmp(policy->namespace.path, "dispatcherPauseOnAckStatePersistent") == 0) {
        json_decref(call->body);
        call->body = json_true();  // this policy can only be switched on
    }
    const struct broker_name space = admin_namespace_name(call);
    struct rt_why why = {{0}};
    if (strcmp(policy->namespace.path, "properties") == 0 &&
        broker_queue_properties_check(&space, call->body, BROKER_QUEUE_OF_TOPICS, &why))
        return admin_refuse(call, 412, "%s", why.text);
    admin_policy_check(call, policy, policy_write);
}

// An unknown name is taken as that of a bundle, as Pulsar does.
static void delete_policy(struct admin_call *call) {
    const struct broker_policy *policy = policy_of(call);
    if (!policy) return admin_refuse(call, 412, "Invalid bundle range");
    if (!(policy->namespace.methods & DELETE)) return admin_refuse(call, 405, "Method not allowed");
    admin_policy_check(call, policy, policy_write);
}

// BACKLOG QUOTAS. There is one for size and one for age.

static bool quota_change(struct admin_call *call, json_t *record) {
    json_t *quotas = rt_json_object_ensure(record, "backlog_quota_map");
    if (call->body)
        json_object_set(quotas, admin_quota_kind(call), call->body);
    else
        json_object_del(quotas, admin_quota_kind(call));
    if (fits_quotas(record, json_object_get(record, "retention_policies"))) return true;
    admin_refuse(call, 412,
                 "Backlog Quota exceeds configured retention quota for namespace. Please increase "
                 "retention quota and retry");
    return false;
}

static void quota_write(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_update(call, quota_change, admin_finish_namespace);
}

static void delete_quota(struct admin_call *call) {
    if (admin_quota_kind(call))
        admin_policy_check(call, broker_policy_of_member("backlog_quota_map"), quota_write);
}

static void set_quota(struct admin_call *call) {
    if (admin_quota_kind(call) && admin_body_parse(call))
        admin_policy_check(call, broker_policy_of_member("backlog_quota_map"), quota_write);
}

// SINGLE PROPERTIES. Key and value are in the path.

static const char *key_of(struct admin_call *call) {
    return rt_arena_text(call->arena, admin_param_text(call, "key"));
}

static bool property_set(struct admin_call *call, json_t *record) {
    const struct broker_sharing former = broker_sharing_of(record);
    struct rt_bytes value = admin_param_text(call, "value");
    json_object_set_new(rt_json_object_ensure(record, "properties"), key_of(call),
                        json_stringn((const char *)value.data, value.size));
    sharing_change_note(call, record, former);
    return true;
}

static void put_property(struct admin_call *call) {
    const struct broker_name space = admin_namespace_name(call);
    struct rt_bytes key = admin_param_text(call, "key"), value = admin_param_text(call, "value");
    struct rt_why why = {{0}};
    if (broker_queue_property_check(key, value, BROKER_QUEUE_OF_TOPICS, &why) ||
        (rt_bytes_equal(key, RT_BYTES_LITERAL(QUEUE_DEAD_LETTER_TOPIC)) &&
         queue_target_check_permitted(&space, value, false, &why)))
        return admin_refuse(call, 412, "%s", why.text);
    if (admin_namespace_path_set(call)) admin_update(call, property_set, admin_finish_namespace);
}

static void on_property_read(struct admin_call *call, rt_err err) {
    json_t *record = admin_namespace_record(call, err);
    if (!record) return;
    const char *value = json_string_value(
        json_object_get(rt_json_object_ensure(record, "properties"), key_of(call)));
    const char *text = value ? rt_arena_text(call->arena, rt_bytes_of(value)) : NULL;
    if (text)
        admin_reply_text(call, 200, text);
    else
        admin_reply_empty(call);
}

static void get_property(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, on_property_read);
}

static bool property_delete(struct admin_call *call, json_t *record) {
    const struct broker_sharing former = broker_sharing_of(record);
    json_t *pairs = rt_json_object_ensure(record, "properties");
    json_t *old = json_object_get(pairs, key_of(call));
    json_decref(call->body);
    call->body = old ? json_incref(old) : NULL;
    if (old) json_object_del(pairs, key_of(call));
    sharing_change_note(call, record, former);
    return true;
}

static void on_property_deleted(struct admin_call *call, rt_err err) {
    if (err || !call->body) return admin_finish_namespace(call, err);
    admin_reply_text(call, 200,
                     rt_arena_text(call->arena, rt_bytes_of(json_string_value(call->body))));
}

static void delete_property(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_update(call, property_delete, on_property_deleted);
}

// RESOURCE GROUPS. The name of the group is in the path.

static bool resource_group_change(struct admin_call *call, json_t *record) {
    return json_object_set(record, "resource_group_name", call->body) == 0;
}

static void resource_group_write(struct admin_call *call) {
    if (admin_namespace_path_set(call))
        admin_update(call, resource_group_change, admin_finish_namespace);
}

static void set_resource_group(struct admin_call *call) {
    call->body = json_string(admin_param(call, "group"));
    if (!call->body) return admin_refuse(call, 412, "ResourceGroup does not exist");
    admin_policy_check(call, broker_policy_of_member("resource_group_name"), resource_group_write);
}

#define N "/admin/v2/namespaces/:tenant/:namespace"
static const struct admin_route routes[] = {
    {"GET", N "/:policy", ADMIN_NAMESPACE_POLICY, get_policy,
     .help = "Get a policy of a namespace"},
    {"POST", N "/:policy", ADMIN_NAMESPACE_POLICY, set_policy,
     .help = "Set a policy of a namespace"},
    {"PUT", N "/:policy", ADMIN_NAMESPACE_POLICY, set_policy,
     .help = "Set a policy of a namespace"},
    {"DELETE", N "/:policy", ADMIN_NAMESPACE_POLICY, delete_policy,
     .help = "Remove a policy of a namespace"},
    {"POST", N "/backlogQuota", ADMIN_NAMESPACE_POLICY, set_quota,
     .help = "Set a backlog quota of a namespace"},
    {"DELETE", N "/backlogQuota", ADMIN_NAMESPACE_POLICY, delete_quota,
     .help = "Remove a backlog quota of a namespace"},
    {"GET", N "/property/:key", ADMIN_OF_TENANT, get_property,
     .help = "Get a property of a namespace"},
    {"PUT", N "/property/:key/:value", ADMIN_OF_TENANT, put_property,
     .help = "Set a property of a namespace"},
    {"DELETE", N "/property/:key", ADMIN_OF_TENANT, delete_property,
     .help = "Remove a property of a namespace"},
    {"POST", N "/resourcegroup/:group", ADMIN_NAMESPACE_POLICY, set_resource_group,
     .help = "Set the resource group of a namespace"},
};
const struct admin_table admin_policies = ADMIN_TABLE(routes);
