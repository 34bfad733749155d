// Permissions of roles in a namespace, on topics and on subscriptions: the member auth_policies of
// the namespace's record. See docs/protocols/pulsar-broker.md, 17.2.
#include <string.h>

#include "broker/auth/admission.h"
#include "broker/catalog/policies/values.h"
#include "broker/http/call/call.h"
#include "runtime/json/members.h"

static json_t *namespace_grants(json_t *record) {
    return rt_json_object_ensure(rt_json_object_ensure(record, "auth_policies"), "namespace_auth");
}

static json_t *subscription_grants(json_t *record) {
    return rt_json_object_ensure(rt_json_object_ensure(record, "auth_policies"),
                                 "subscription_auth_roles");
}

static bool body_list_parse(struct admin_call *call, const struct broker_value_shape *shape) {
    if (!admin_body_parse(call)) return false;
    if (!call->body) call->body = json_array();
    return admin_body_shape_check(call, shape);
}

// Takes ownership of `added`, the new grant in the form of auth_policies. It is NULL if a name is
// not UTF-8.
static bool new_grant_check(struct admin_call *call, json_t *added) {
    struct rt_why why = {{0}};
    const rt_err err = added ? broker_grants_admit_new(call->site->config, added, &why)
                             : rt_why_set(&why, RT_EINVAL, "A name is not UTF-8");
    json_decref(added);
    if (err) admin_refuse(call, err == RT_EUNSUPPORTED ? 501 : 412, "%s", why.text);
    return !err;
}

static void grants_reply(struct admin_call *call, rt_err err, json_t *(*part)(json_t *record)) {
    json_t *record = admin_namespace_record(call, err);
    if (record) admin_reply_json(call, json_incref(part(record)));
}

// PERMISSIONS ON A NAMESPACE

static void namespace_grants_reply(struct admin_call *call, rt_err err) {
    grants_reply(call, err, namespace_grants);
}

static void get_permissions(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, namespace_grants_reply);
}

static bool namespace_grant(struct admin_call *call, json_t *record) {
    json_object_set(namespace_grants(record), admin_param(call, "role"), call->body);
    return true;
}

static void post_permission(struct admin_call *call) {
    if (body_list_parse(call, &broker_value_actions) && admin_namespace_path_set(call) &&
        new_grant_check(
            call, json_pack("{s{sO}}", "namespace_auth", admin_param(call, "role"), call->body)))
        admin_update(call, namespace_grant, admin_finish_namespace);
}

static bool namespace_revoke(struct admin_call *call, json_t *record) {
    json_object_del(namespace_grants(record), admin_param(call, "role"));
    return true;
}

static void delete_permission(struct admin_call *call) {
    if (admin_namespace_path_set(call))
        admin_update(call, namespace_revoke, admin_finish_namespace);
}

// ROLES THAT MAY USE A SUBSCRIPTION

static const char *subscription_of(struct admin_call *call) {
    return rt_arena_text(call->arena, admin_subscription(call));
}

static void subscription_grants_reply(struct admin_call *call, rt_err err) {
    grants_reply(call, err, subscription_grants);
}

static void get_subscription_grants(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, subscription_grants_reply);
}

static bool subscription_grant(struct admin_call *call, json_t *record) {
    json_object_set(subscription_grants(record), subscription_of(call), call->body);
    return true;
}

static void post_subscription_grant(struct admin_call *call) {
    if (body_list_parse(call, &broker_value_texts) && admin_namespace_path_set(call) &&
        new_grant_check(call, json_pack("{s{sO}}", "subscription_auth_roles", subscription_of(call),
                                        call->body)))
        admin_update(call, subscription_grant, admin_finish_namespace);
}

static bool subscription_revoke(struct admin_call *call, json_t *record) {
    json_t *all = subscription_grants(record);
    json_t *roles = json_object_get(all, subscription_of(call));
    for (size_t i = json_array_size(roles); i-- > 0;) {
        const char *role = json_string_value(json_array_get(roles, i));
        if (role && strcmp(role, admin_param(call, "role")) == 0) json_array_remove(roles, i);
    }
    if (roles && json_array_size(roles) == 0) json_object_del(all, subscription_of(call));
    return true;
}

static void delete_subscription_grant(struct admin_call *call) {
    if (admin_namespace_path_set(call))
        admin_update(call, subscription_revoke, admin_finish_namespace);
}

// PERMISSIONS ON SINGLE TOPICS

static const char *topic_of(struct admin_call *call) {
    struct broker_name name;
    return admin_topic_parse(call, &name) ? rt_arena_text(call->arena, name.full) : "";
}

static json_t *grants_by_topic(json_t *record) {
    return rt_json_object_ensure(rt_json_object_ensure(record, "auth_policies"),
                                 "destination_auth");
}

static bool topic_check_and_set_path(struct admin_call *call) {
    struct broker_name name;
    return admin_topic_require(call, &name) && admin_namespace_path_set(call);
}

static bool has_item(const json_t *list, const json_t *wanted) {
    size_t i = 0;
    const json_t *item;
    json_array_foreach(list, i, item) {
        if (json_equal(item, wanted)) return true;
    }
    return false;
}

// Returns the permissions that apply to a topic, including those on its namespace.
static json_t *topic_grants(json_t *record, const char *topic) {
    json_t *all = json_deep_copy(namespace_grants(record)), *granted, *item;
    const char *role;
    size_t i = 0;
    json_object_foreach(json_object_get(grants_by_topic(record), topic), role, granted) {
        json_t *known = json_object_get(all, role);
        if (!known) json_object_set(all, role, granted);
        json_array_foreach(granted, i, item) {
            if (known && !has_item(known, item)) json_array_append(known, item);
        }
    }
    return all;
}

static void topic_grants_reply(struct admin_call *call, rt_err err) {
    json_t *record = admin_namespace_record(call, err);
    if (record) admin_reply_json(call, topic_grants(record, topic_of(call)));
}

static void get_topic_grants(struct admin_call *call) {
    if (topic_check_and_set_path(call)) admin_read(call, topic_grants_reply);
}

static bool topic_grant(struct admin_call *call, json_t *record) {
    json_object_set(rt_json_object_ensure(grants_by_topic(record), topic_of(call)),
                    admin_param(call, "role"), call->body);
    return true;
}

static void post_topic_grant(struct admin_call *call) {
    if (body_list_parse(call, &broker_value_actions) && topic_check_and_set_path(call) &&
        new_grant_check(call, json_pack("{s{s{sO}}}", "destination_auth", topic_of(call),
                                        admin_param(call, "role"), call->body)))
        admin_update(call, topic_grant, admin_finish_namespace);
}

static bool topic_revoke(struct admin_call *call, json_t *record) {
    json_t *topics = grants_by_topic(record), *roles = json_object_get(topics, topic_of(call));
    bool was_set = json_object_del(roles, admin_param(call, "role")) == 0;
    if (!was_set) admin_refuse(call, 412, "Permissions are not set at the topic level");
    if (was_set && json_object_size(roles) == 0) json_object_del(topics, topic_of(call));
    return was_set;
}

static void delete_topic_grant(struct admin_call *call) {
    if (topic_check_and_set_path(call)) admin_update(call, topic_revoke, admin_finish_namespace);
}

#define T "/admin/v2/:domain/:tenant/:namespace/:topic/permissions"
#define P "/admin/v2/namespaces/:tenant/:namespace/permissions"
static const struct admin_route routes[] = {
    {"GET", P, ADMIN_GET_PERMISSION, get_permissions, .help = "Get the permissions on a namespace"},
    {"POST", P "/:role", ADMIN_GRANT_PERMISSION, post_permission,
     .help = "Grant a role permissions on a namespace"},
    {"DELETE", P "/:role", ADMIN_REVOKE_PERMISSION, delete_permission,
     .help = "Revoke all permissions of a role on a namespace"},
    {"GET", P "/subscription", ADMIN_GET_PERMISSION, get_subscription_grants,
     .help = "Get the roles that may use each subscription"},
    {"POST", P "/subscription/:subscription", ADMIN_GRANT_PERMISSION, post_subscription_grant,
     .help = "Set the roles that may use a subscription"},
    {"DELETE", P "/:subscription/:role", ADMIN_REVOKE_PERMISSION, delete_subscription_grant,
     .help = "Revoke a role's permission to use a subscription"},
    {"GET", T, ADMIN_OF_TENANT, get_topic_grants, .help = "Get the permissions on a topic"},
    {"POST", T "/:role", ADMIN_OF_TENANT, post_topic_grant,
     .help = "Grant a role permissions on a topic"},
    {"DELETE", T "/:role", ADMIN_OF_TENANT, delete_topic_grant,
     .help = "Revoke the permissions of a role on a topic"},
};
const struct admin_table admin_permissions = ADMIN_TABLE(routes);
