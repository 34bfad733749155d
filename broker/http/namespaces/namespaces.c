// Creates, lists and deletes namespaces. namespace_policies.c has their policies.
#include <string.h>

#include "broker/auth/tables/tables.h"
#include "broker/http/call/bundle_list.h"
#include "broker/http/call/known_rules.h"
#include "broker/http/namespaces/namespace_call.h"
#include "broker/http/namespaces/policy_check.h"
#include "broker/http/topics/manage_call.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/records/namespace_sharing.h"

// LISTING AND READING

static void on_namespaces_listed(struct admin_call *call, rt_err err) {
    const char *tenant = admin_param(call, "tenant"),
               *cluster = rt_http_param(call->http, "cluster");
    json_t *names = json_array();
    for (size_t i = 0; !err && i < call->space_count; i++) {
        struct rt_bytes of = broker_namespace_cluster(rt_bytes_of(call->spaces[i]));
        if (!cluster || rt_bytes_equal(of, rt_bytes_of(cluster)))
            json_array_append_new(names, json_sprintf("%s/%s", tenant, call->spaces[i]));
    }
    if (!err) return admin_reply_json(call, names);
    json_decref(names);
    admin_refuse_err(call, err, "Tenant not found");
}

static void list_namespaces(struct admin_call *call) {
    admin_list_spaces(call, admin_param(call, "tenant"), on_namespaces_listed);
}

static void on_cluster_read(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "Cluster does not exist");
    admin_list_spaces(call, admin_param(call, "tenant"), on_namespaces_listed);
}

static void list_namespaces_of_cluster(struct admin_call *call) {
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read);
}

// If the namespace does not set is_allow_auto_update_schema, the broker's default is returned,
// because clients take the value as the one in force.
static void on_namespace_read(struct admin_call *call, rt_err err) {
    static const char updates[] = "is_allow_auto_update_schema";
    json_t *record = admin_namespace_record(call, err);
    if (!record) return;
    json_object_del(record, BROKER_NAMESPACE_ID);
    json_object_del(record, BROKER_NAMESPACE_SHARES);
    json_object_del(record, BROKER_NAMESPACE_SHARING_CHANGED);
    json_object_set(record, "bundles", call->body);
    json_t *empty = json_pack("{s:[], s:{}, s:{}}", "allowed_clusters", "clusterDispatchRate",
                              "latency_stats_sample_rate");
    json_object_update_missing(record, empty);
    json_decref(empty);
    json_t *migrated =
        json_object_get(json_object_get(record, "migratedFrom"), call->site->cluster);
    if (migrated) json_object_set(record, "migrated", migrated);
    if (!json_is_boolean(json_object_get(record, updates)))
        json_object_set_new(record, updates,
                            json_boolean(call->site->topics->spaces.settings.updates_schemas));
    admin_reply_json(call, json_incref(record));
}

static void on_bundles_read(struct admin_call *call, rt_err err) {
    if (err) return admin_finish_namespace(call, err);
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}

static void get_namespace(struct admin_call *call) {
    admin_bundles_read(call, on_bundles_read);
}

// CREATING. The client's policies override the defaults.

// Returns the cluster in the name of a namespace, or "" if there is none or it is "global".
static const char *own_cluster(struct admin_call *call) {
    const char *cluster = admin_path_is_old(call) ? admin_param(call, "cluster") : "";
    return strcmp(cluster, "global") == 0 ? "" : cluster;
}

static json_t *default_policies_new(const struct admin_call *call) {
    return json_pack(
        "{s:{s:{}, s:{}, s:{}}, s:[s], s:{}, s:{}, s:{}, s:{}, s:{}, s:{}, s:{}, s:b, s:b, s:s, "
        "s:i, s:i, s:s, s:b, s:[], s:{}, s:b}",
        "auth_policies", "namespace_auth", "destination_auth", "subscription_auth_roles",
        "replication_clusters", call->site->cluster, "bundles", "backlog_quota_map",
        "topicDispatchRate", "subscriptionDispatchRate", "replicatorDispatchRate",
        "clusterSubscribeRate", "publishMaxMessageRate", "deleted", 0, "encryption_required", 0,
        "subscription_auth_mode", "None", "offload_threshold", -1, "offload_threshold_in_seconds",
        -1, "schema_compatibility_strategy", "UNDEFINED", "schema_validation_enforced", 0,
        "subscription_types_enabled", "properties", "migrated", 0);
}

// Copies the client's policies into `space`. Returns false after refusing the call.
static bool namespace_fill(struct admin_call *call, json_t *space) {
    const char *name;
    json_t *given;
    json_object_foreach(call->body, name, given) {
        const struct broker_policy *policy = broker_policy_of_member(name);
        const json_t *standard = json_object_get(space, name);
        bool is_known = standard && json_typeof(standard) == json_typeof(given);
        if (policy) is_known = !broker_value_shape_is_absent(policy->value, given);
        if (is_known) json_object_set(space, name, given);
    }
    json_t *bundles = broker_bundles_normalize(json_object_get(space, "bundles"),
                                               call->site->config->bundles_default);
    if (bundles) json_object_set_new(space, "bundles", bundles);
    if (!bundles) admin_refuse(call, 412, "Invalid number of bundles, or invalid boundaries");
    return bundles != NULL;
}

// Checks that a namespace with a cluster in its name is not replicated. Clients list that cluster
// itself when they create one. Returns false after refusing the call.
static bool clusters_fit_name(struct admin_call *call, const json_t *clusters) {
    bool is_own =
        json_array_size(clusters) == 1 && (rt_json_has_text(clusters, call->site->cluster) ||
                                           rt_json_has_text(clusters, own_cluster(call)));
    if (!*own_cluster(call) || is_own) return true;
    admin_refuse(call, 412, "Cannot set replication on a non-global namespace");
    return false;
}

// Returns false after refusing the call.
static bool queue_settings_are_valid(struct admin_call *call) {
    const struct broker_name owner = admin_namespace_name(call);
    struct rt_why why = {{0}};
    if (!broker_queue_properties_check(&owner, json_object_get(call->body, "properties"),
                                       BROKER_QUEUE_OF_TOPICS, &why))
        return true;
    admin_refuse(call, 412, "%s", why.text);
    return false;
}

static void on_namespace_created(struct admin_call *call, rt_err err) {
    if (err == RT_EEXIST) return admin_replace_default(call, "Namespace already exists");
    admin_finish(call, err);
}

static void create_if_below_limit(struct admin_call *call, rt_err err) {
    int64_t most = call->site->config->namespaces_max;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err && most && call->space_count >= (size_t)most) {
        return admin_refuse(call, 412, "Exceed the maximum number of namespace in tenant :%s",
                            admin_param(call, "tenant"));
    }
    if (admin_namespace_path_set(call)) admin_create(call, call->body, on_namespace_created);
}

// Checks the tenant, after the policies were checked. A v1 name includes a cluster, which the
// tenant must allow.
static void on_tenant_read_for_create(struct admin_call *call, rt_err err) {
    const char *own = own_cluster(call), *name = admin_param(call, "tenant");
    json_t *tenant = admin_found_record(call, err, "Tenant does not exist");
    if (!tenant) return;
    bool is_allowed = !*own || rt_json_has_text(json_object_get(tenant, "allowedClusters"), own);
    if (is_allowed) return admin_list_spaces(call, name, create_if_below_limit);
    admin_refuse(call, 403,
                 "Cluster [%s] is not in the list of allowed clusters list for tenant [%s]", own,
                 name);
}

static void on_policies_checked(struct admin_call *call) {
    if (admin_tenant_path_set(call)) admin_read(call, on_tenant_read_for_create);
}

static void namespace_create(struct admin_call *call) {
    size_t size = strlen(admin_param(call, "tenant")) + 1 + strlen(admin_param(call, "namespace"));
    if (!admin_name_is_valid(rt_http_param(call->http, "namespace")) || size > BROKER_NAME_MAX)
        return admin_refuse(call, 412, "Namespace name is not valid");
    if (call->body && !json_is_object(call->body))
        return admin_refuse(call, 400,
                            "The body must be a JSON object with the policies of the namespace");
    json_t *space = default_policies_new(call);
    if (admin_path_is_old(call)) json_array_clear(json_object_get(space, "replication_clusters"));
    if (!namespace_fill(call, space)) {
        json_decref(space);
        return;
    }
    json_decref(call->body);
    call->body = space;
    if (broker_sharing_of(space).is_inherited)
        json_object_set_new(space, BROKER_NAMESPACE_SHARES, json_true());
    const json_t *clusters = json_object_get(space, "replication_clusters");
    bool is_nowhere = json_is_array(clusters) && json_array_size(clusters) == 0;
    if (is_nowhere && !admin_path_is_old(call))
        json_object_set_new(space, "replication_clusters", json_pack("[s]", call->site->cluster));
    if (!is_nowhere && !clusters_fit_name(call, clusters)) return;
    if (queue_settings_are_valid(call)) admin_policies_check(call, on_policies_checked);
}

static void put_namespace(struct admin_call *call) {
    if (admin_body_parse(call)) namespace_create(call);
}

// In the old API the body has only the bundles, and policies have a path of their own. This accepts
// both.
static void put_legacy_namespace(struct admin_call *call) {
    if (!admin_body_parse(call)) return;
    if (call->body && !json_object_get(call->body, "bundles"))
        call->body = json_pack("{s:o}", "bundles", call->body);
    namespace_create(call);
}

// REPLICATION

static void on_replication_read(struct admin_call *call, rt_err err) {
    json_t *record = admin_namespace_record(call, err);
    if (!record) return;
    json_t *clusters = json_object_get(record, "replication_clusters");
    admin_reply_json(call, json_is_array(clusters) ? json_incref(clusters) : json_array());
}

static void get_replication(struct admin_call *call) {
    if (*own_cluster(call))
        return admin_refuse(call, 412,
                            "Cannot get the replication clusters for a non-global namespace");
    if (admin_namespace_path_set(call)) admin_read(call, on_replication_read);
}

static bool lists_differ(const json_t *a, const json_t *b) {
    return broker_first_not_allowed(a, b) || broker_first_not_allowed(b, a);
}

static bool replication_change(struct admin_call *call, json_t *record) {
    const json_t *listed = json_object_get(record, "replication_clusters");
    const uint64_t now_ms = broker_stats_now_ms(call->site->topics);
    if (!admin_namespace_allows_clusters(call, record, call->body)) return false;
    if (json_array_size(listed) < 2 && json_array_size(call->body) > 1)
        broker_sharing_begin(record, now_ms);
    else if (lists_differ(listed, call->body))
        broker_sharing_note_change(record, now_ms);
    json_object_set(record, "replication_clusters", call->body);
    return true;
}

static void replication_write(struct admin_call *call) {
    if (admin_namespace_path_set(call))
        admin_update(call, replication_change, admin_finish_namespace);
}

static void post_replication(struct admin_call *call) {
    if (!admin_body_parse(call) ||
        (call->body && !admin_body_shape_check(call, &broker_value_texts)))
        return;
    if (json_array_size(call->body) == 0)
        return admin_refuse(call, 412, "ClusterIds should not be null or empty");
    if (clusters_fit_name(call, call->body))
        admin_policy_check(call, broker_policy_of_member("replication_clusters"),
                           replication_write);
}

// ALLOWED CLUSTERS: the subset of the tenant's clusters that replication may be set to

static bool allowed_clusters_change(struct admin_call *call, json_t *record) {
    const char *missing =
        broker_first_not_allowed(json_object_get(record, "replication_clusters"), call->body);
    if (!missing) return json_object_set(record, "allowed_clusters", call->body) == 0;
    admin_refuse(call, 400,
                 "Allowed clusters do not contain the replication cluster %s. Please remove the "
                 "replication cluster if the cluster is not allowed for this namespace",
                 missing);
    return false;
}

static void allowed_clusters_write(struct admin_call *call) {
    if (admin_namespace_path_set(call))
        admin_update(call, allowed_clusters_change, admin_finish_namespace);
}

static void post_allowed_clusters(struct admin_call *call) {
    if (admin_body_parse(call) && admin_body_shape_check(call, &broker_value_texts))
        admin_policy_check(call, broker_policy_of_member("allowed_clusters"),
                           allowed_clusters_write);
}

// TOPICS, including single partitions

static bool is_listing_mode(struct admin_call *call, const char *wanted) {
    const char *mode = admin_query(call, "mode");
    return strcmp(mode ? mode : "PERSISTENT", wanted) == 0;
}

// Adds the names to call->body. Returns false after refusing the call.
static bool names_add(struct admin_call *call, const struct broker_manage_result *result) {
    if (admin_manage_has_failed(call, result)) return false;
    for (size_t i = 0; i < result->name_count; i++) {
        if (!admin_is_denied(call, BROKER_LOOKUP, rt_bytes_of(result->names[i])))
            json_array_append_new(call->body, json_string(result->names[i]));
        else if (!admin_rules_are_known(call, rt_bytes_of(result->names[i])))
            return false;
    }
    return true;
}

static void on_last_topics_listed(struct admin_call *call,
                                  const struct broker_manage_result *result) {
    if (names_add(call, result)) admin_reply_json(call, json_incref(call->body));
}

static void topics_list(struct admin_call *call, bool is_persistent, admin_managed *next) {
    struct broker_manage_request *request = admin_manage_namespace(call, BROKER_MANAGE_LIST);
    request->lists_non_persistent = !is_persistent;
    request->lists_system =
        !is_persistent || admin_query_is_true(call, "includeSystemTopic", false);
    admin_manage_run(request, next);
}

static void on_persistent_topics_listed(struct admin_call *call,
                                        const struct broker_manage_result *result) {
    if (names_add(call, result)) topics_list(call, false, on_last_topics_listed);
}

static void on_namespace_read_for_topics(struct admin_call *call, rt_err err) {
    if (err) return admin_finish_namespace(call, err);
    call->body = json_array();
    topics_list(call, !is_listing_mode(call, "NON_PERSISTENT"),
                is_listing_mode(call, "ALL") ? on_persistent_topics_listed : on_last_topics_listed);
}

static void get_topics(struct admin_call *call) {
    const char *mode = admin_query(call, "mode");
    if (mode && strcmp(mode, "ALL") && strcmp(mode, "PERSISTENT") && strcmp(mode, "NON_PERSISTENT"))
        return admin_refuse(call, 400, "mode must be PERSISTENT, NON_PERSISTENT or ALL");
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read_for_topics);
}

// DELETING

static void on_namespace_removed(struct admin_call *call, rt_err err) {
    if (err == RT_EBUSY) return admin_refuse(call, 409, "Cannot delete non empty namespace");
    admin_finish_namespace(call, err);
}

static void on_namespace_read_for_delete(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    if (err) return admin_finish_namespace(call, err);
    if (namespace_may_be_removed(call, self->space))
        namespace_remove(self, admin_query_is_true(call, "force", false), on_namespace_removed);
}

static void delete_namespace(struct admin_call *call) {
    struct namespace_call *self = namespace_call_of(call);
    if (admin_query_is_true(call, "force", false) && !call->site->config->forces_namespaces)
        return admin_refuse(call, 405, "Broker doesn't allow forced deletion of namespaces");
    self->tenant = admin_param(call, "tenant");
    self->space = admin_param(call, "namespace");
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read_for_delete);
}

#define N "/admin/v2/namespaces/:tenant/:namespace"
#define OLD "/admin/namespaces/:tenant/:cluster"
static const struct admin_route routes[] = {
    {"GET", "/admin/v2/namespaces/:tenant", ADMIN_LIST_NAMESPACES, list_namespaces,
     .help = "List the namespaces of a tenant"},
    {"GET", N, ADMIN_NAMESPACE_POLICY, get_namespace, .help = "Get all policies of a namespace"},
    {"PUT", N, ADMIN_CREATE_NAMESPACE, put_namespace, .help = "Create a namespace"},
    {"GET", OLD, ADMIN_LIST_NAMESPACES, list_namespaces_of_cluster,
     .help = "List the namespaces of a tenant in a cluster (names of Pulsar 1)"},
    {"PUT", OLD "/:namespace", ADMIN_CREATE_NAMESPACE, put_legacy_namespace,
     .help = "Create a namespace in a cluster (names of Pulsar 1)"},
    {"PUT", OLD "/:namespace/policy", ADMIN_CREATE_NAMESPACE, put_namespace,
     .help = "Create a namespace with policies (names of Pulsar 1)"},
    {"DELETE", N, ADMIN_DELETE_NAMESPACE, delete_namespace, SPACE_CALL, "Delete a namespace"},
    {"GET", N "/topics", ADMIN_GET_TOPICS, get_topics, .help = "List the topics of a namespace"},
    {"GET", N "/replication", ADMIN_NAMESPACE_POLICY, get_replication,
     .help = "Get the replication clusters of a namespace"},
    {"POST", N "/replication", ADMIN_NAMESPACE_POLICY, post_replication,
     .help = "Set the replication clusters of a namespace"},
    {"POST", N "/allowedClusters", ADMIN_NAMESPACE_POLICY, post_allowed_clusters,
     .help = "Set the clusters to which a namespace may be replicated"},
};
const struct admin_table admin_namespaces = ADMIN_TABLE(routes);
