// Namespace isolation policies of a cluster: docs/protocols/pulsar-load-balancing.md, 6. One record
// maps names to policies. After a change the namespaces that may now belong on other brokers are
// unloaded.
#include <string.h>

#include "broker/cluster/placement/isolation.h"
#include "broker/http/call/forward.h"
#include "proto/decimal.h"

struct isolation_call {
    struct admin_call call;
    struct admin_forward forward;
    const char **patterns;  // of the namespaces to unload
    size_t pattern_count;
    size_t next;  // index into call.result, which has all namespaces
};
static struct isolation_call *isolation_of(struct admin_call *call) {
    return rt_container_of(call, struct isolation_call, call);
}

static const char *cluster_name_of(struct admin_call *call) {
    return admin_param(call, "cluster");
}

static bool policies_path_set(struct admin_call *call) {
    return admin_path_set(call, "/admin/clusters/%s/namespaceIsolationPolicies",
                          cluster_name_of(call));
}

static void cluster_error_refuse(struct admin_call *call, rt_err err) {
    if (err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    admin_refuse(call, 412, "Cluster %s does not exist.", cluster_name_of(call));
}

// READING

// Returns NULL after refusing the call.
static json_t *policies_record(struct admin_call *call, rt_err err) {
    const char *not_found =
        rt_arena_print(call->arena, "NamespaceIsolationPolicies for cluster %s does not exist",
                       cluster_name_of(call));
    return admin_found_record(call, err, not_found);
}

static void on_policies_read(struct admin_call *call, rt_err err) {
    json_t *record = policies_record(call, err);
    if (record) admin_reply_json(call, json_incref(record));
}

static void on_cluster_read_for_list(struct admin_call *call, rt_err err) {
    if (err == RT_ENOTFOUND)
        return admin_refuse(call, 404, "Cluster %s does not exist.", cluster_name_of(call));
    if (err) return admin_refuse_err(call, err, NULL);
    if (policies_path_set(call)) admin_read(call, on_policies_read);
}

static void get_policies(struct admin_call *call) {
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read_for_list);
}

static void on_policy_read(struct admin_call *call, rt_err err) {
    json_t *record = policies_record(call, err);
    if (!record) return;
    json_t *policy = json_object_get(record, admin_param(call, "policy"));
    if (!policy)
        return admin_refuse(call, 404, "Cannot find NamespaceIsolationPolicy %s for cluster %s",
                            admin_param(call, "policy"), cluster_name_of(call));
    admin_reply_json(call, json_incref(policy));
}

static void on_cluster_read_for_get(struct admin_call *call, rt_err err) {
    if (err) return cluster_error_refuse(call, err);
    if (policies_path_set(call)) admin_read(call, on_policy_read);
}

static void get_policy(struct admin_call *call) {
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read_for_get);
}

// CHECKING a new policy, as strictly as Pulsar

static bool texts_are_patterns(const json_t *texts, struct rt_why *why) {
    size_t i;
    const json_t *item;
    json_array_foreach(texts, i, item) {
        const char *text = json_string_value(item);
        if (!text) rt_why_write(why, "each item must be a text");
        if (!text || !broker_isolation_is_pattern(text, why)) return false;
    }
    return true;
}

static bool list_is_valid(struct admin_call *call, const char *name, bool may_be_empty) {
    const json_t *list = json_object_get(call->body, name);
    struct rt_why why = {{0}};
    if (json_is_array(list) && (may_be_empty || json_array_size(list)) &&
        texts_are_patterns(list, &why))
        return true;
    admin_refuse(call, 400, "Invalid format of input policy data. policy: %s; %s: %s",
                 admin_param(call, "policy"), name,
                 why.text[0] ? why.text : "must be a list of regular expressions");
    return false;
}

static bool is_number(const json_t *value) {
    int64_t number;
    if (!json_is_string(value)) return json_is_integer(value);
    return proto_decimal_read(rt_bytes_of(json_string_value(value)), &number);
}

static bool failover_is_valid(struct admin_call *call) {
    const json_t *failover = json_object_get(call->body, "auto_failover_policy");
    const json_t *parameters = json_object_get(failover, "parameters");
    const char *type = json_string_value(json_object_get(failover, "policy_type"));
    if (type && strcmp(type, "min_available") == 0 &&
        is_number(json_object_get(parameters, "min_limit")) &&
        is_number(json_object_get(parameters, "usage_threshold")))
        return true;
    admin_refuse(call, 400,
                 "Invalid format of input policy data. policy: %s; auto_failover_policy must have "
                 "the policy_type min_available, and whole numbers as the parameters min_limit and "
                 "usage_threshold",
                 admin_param(call, "policy"));
    return false;
}

// UNLOADING the namespaces that match, one after the other

static const char *unload_scope(const struct admin_call *call) {
    const char *scope = json_string_value(json_object_get(call->body, "unload_scope"));
    return scope ? scope : "changed";
}

static bool has_same_texts(const json_t *a, const json_t *b) {
    size_t i;
    const json_t *item;
    if (json_array_size(a) != json_array_size(b)) return false;
    json_array_foreach(a, i, item) {
        if (!rt_json_has_text(b, json_string_value(item))) return false;
    }
    return true;
}

static void unload_patterns_add(struct isolation_call *self, const json_t *from,
                                const json_t *other, bool takes_common) {
    size_t i;
    const json_t *item;
    json_array_foreach(from, i, item) {
        const char *text = json_string_value(item);
        if (text && (takes_common || !rt_json_has_text(other, text)))
            self->patterns[self->pattern_count++] =
                rt_arena_text(self->call.arena, rt_bytes_of(text));
    }
}

// Chooses patterns of namespaces to unload. With the scope "changed" these are the patterns that
// were added or removed, or all if the primary brokers have changed.
static void unload_patterns_choose(struct isolation_call *self, const json_t *old) {
    const json_t *policy = self->call.body;
    const json_t *now = json_object_get(policy, "namespaces");
    const json_t *before = json_object_get(old, "namespaces");
    const char *scope = unload_scope(&self->call);
    bool takes_all = strcmp(scope, "all_matching") == 0 ||
                     (old && !has_same_texts(json_object_get(old, "primary"),
                                             json_object_get(policy, "primary")));
    size_t most = json_array_size(now) + json_array_size(before);
    self->pattern_count = 0;
    self->patterns = rt_arena_zero(self->call.arena, most + 1, sizeof(*self->patterns));
    if (strcmp(scope, "none") == 0) return;
    unload_patterns_add(self, now, before, takes_all);
    unload_patterns_add(self, before, now, takes_all);
}

static bool needs_unload(const struct isolation_call *self, const char *space) {
    for (size_t i = 0; i < self->pattern_count; i++) {
        if (broker_isolation_matches(self->patterns[i], rt_bytes_of(space))) return true;
    }
    return false;
}

static void next_namespace_unload(struct admin_call *call);

static void on_unloaded(struct admin_forward *forward) {
    if (!admin_forward_is_ok(forward) && forward->peer.status != 404)
        return admin_forward_refuse(forward);
    next_namespace_unload(forward->call);
}

static void next_namespace_unload(struct admin_call *call) {
    struct isolation_call *self = isolation_of(call);
    while (self->next < json_array_size(call->result)) {
        const char *name = json_string_value(json_array_get(call->result, self->next++));
        if (!needs_unload(self, name)) continue;
        self->forward = (struct admin_forward){.done = on_unloaded};
        return admin_forward(call, &self->forward, admin_any_web_url(call->admin), "PUT",
                             rt_arena_print(call->arena, "/admin/v2/namespaces/%s/unload", name));
    }
    admin_reply_empty(call);
}

// WRITING

static bool policy_change(struct admin_call *call, json_t *record) {
    const char *name = admin_param(call, "policy");
    unload_patterns_choose(isolation_of(call), json_object_get(record, name));
    json_object_set(record, name, call->body);
    return true;
}

// Policies of other clusters have no effect on the brokers of this one.
static void on_policy_written(struct admin_call *call, rt_err err) {
    bool is_ours = strcmp(cluster_name_of(call), call->site->cluster) == 0;
    if (err || !is_ours || !isolation_of(call)->pattern_count) return admin_finish(call, err);
    admin_list_all_spaces(call, next_namespace_unload);
}

static void on_cluster_read_for_write(struct admin_call *call, rt_err err) {
    if (err) return cluster_error_refuse(call, err);
    if (policies_path_set(call)) admin_update_or_create(call, policy_change, on_policy_written);
}

static void post_policy(struct admin_call *call) {
    if (!admin_body_parse(call)) return;
    if (!list_is_valid(call, "namespaces", false) || !list_is_valid(call, "primary", false) ||
        !list_is_valid(call, "secondary", true) || !failover_is_valid(call))
        return;
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read_for_write);
}

// As in Pulsar, deleting a policy that does not exist succeeds.
static bool policy_remove(struct admin_call *call, json_t *record) {
    json_object_del(record, admin_param(call, "policy"));
    return true;
}

static void on_cluster_read_for_removal(struct admin_call *call, rt_err err) {
    if (err) return cluster_error_refuse(call, err);
    if (policies_path_set(call)) admin_update_or_create(call, policy_remove, admin_finish);
}

static void delete_policy(struct admin_call *call) {
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read_for_removal);
}

// BROKERS and their policies

static bool list_matches(const json_t *patterns, const char *name) {
    size_t i;
    const json_t *item;
    json_array_foreach(patterns, i, item) {
        const char *text = json_string_value(item);
        if (text && broker_isolation_matches(text, rt_bytes_of(name))) return true;
    }
    return false;
}

// Returns the policies that apply to a broker. They name it with or without its port.
static json_t *broker_describe(struct admin_call *call, json_t *record, const char *id) {
    const char *name, *colon = strrchr(id, ':');
    const char *host = rt_arena_text(call->arena, RT_BYTES(id, colon ? (size_t)(colon - id) : 0));
    json_t *spaces = json_array(), *broker = json_object(), *policy;
    json_object_set_new(broker, "brokerName", json_string(id));
    json_object_set_new(broker, "primary", json_false());
    json_object_set_new(broker, "namespaceRegex", spaces);
    json_object_foreach(record, name, policy) {
        const json_t *primary = json_object_get(policy, "primary");
        const json_t *secondary = json_object_get(policy, "secondary");
        bool is_primary = list_matches(primary, host) || list_matches(primary, id);
        if (!is_primary && !list_matches(secondary, host) && !list_matches(secondary, id)) continue;
        json_array_extend(spaces, json_object_get(policy, "namespaces"));
        json_object_set_new(broker, "policyName", json_string(name));
        if (is_primary) json_object_set_new(broker, "primary", json_true());
    }
    return broker;
}

static void on_policies_read_for_brokers(struct admin_call *call, rt_err err) {
    json_t *record = policies_record(call, err), *answer;
    if (!record) return;
    if (rt_http_param(call->http, "broker")) {
        answer = broker_describe(call, record, admin_param(call, "broker"));
    } else {
        json_t *ids = admin_broker_ids(call), *id;
        size_t i;
        answer = json_array();
        json_array_foreach(ids, i, id)
            json_array_append_new(answer, broker_describe(call, record, json_string_value(id)));
        json_decref(ids);
    }
    admin_reply_json(call, answer);
}

static void on_cluster_read_for_brokers(struct admin_call *call, rt_err err) {
    if (err) return cluster_error_refuse(call, err);
    if (policies_path_set(call)) admin_read(call, on_policies_read_for_brokers);
}

static void get_brokers(struct admin_call *call) {
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read_for_brokers);
}

#define POLICIES "/admin/v2/clusters/:cluster/namespaceIsolationPolicies"
static const struct admin_route routes[] = {
    {"GET", POLICIES, ADMIN_SUPERUSER, get_policies,
     .help = "Get the namespace isolation policies"},
    {"GET", POLICIES "/brokers", ADMIN_SUPERUSER, get_brokers,
     .help = "List the brokers with their isolation policies"},
    {"GET", POLICIES "/brokers/:broker", ADMIN_SUPERUSER, get_brokers,
     .help = "Get the isolation policies of a broker"},
    {"GET", POLICIES "/:policy", ADMIN_SUPERUSER, get_policy, .help = "Get an isolation policy"},
    {"POST", POLICIES "/:policy", ADMIN_SUPERUSER, post_policy,
     .call_size = sizeof(struct isolation_call), .help = "Create or update an isolation policy"},
    {"DELETE", POLICIES "/:policy", ADMIN_SUPERUSER, delete_policy,
     .help = "Delete an isolation policy"},
};
const struct admin_table admin_isolation = ADMIN_TABLE(routes);
