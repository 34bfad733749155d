// Clusters: docs/protocols/pulsar-admin.md, 2. The record /admin/clusters/<cluster> is ClusterData
// as JSON and has more records below it.
#include <string.h>

#include "broker/catalog/policies/values.h"
#include "broker/http/call/call.h"
#include "broker/http/call/fields.h"

static const char *cluster_name_of(struct admin_call *call) {
    return admin_param(call, "cluster");
}

static void cluster_result_reply(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "Cluster does not exist");
    admin_reply_empty(call);
}

// CLUSTERS

static void on_clusters_listed(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    json_t *names = err ? json_array() : admin_names(call);
    for (size_t i = json_array_size(names); i-- > 0;) {
        const char *name = json_string_value(json_array_get(names, i));
        if (name && strcmp(name, "global") == 0) json_array_remove(names, i);
    }
    admin_reply_json(call, names);
}

static void list_clusters(struct admin_call *call) {
    if (admin_path_set(call, "/admin/clusters")) admin_list(call, on_clusters_listed);
}

// Members that a client has not set have Pulsar's defaults.
static json_t *cluster_defaults(void) {
    return json_pack("{s:b, s:b, s:b, s:s, s:s, s:s}", "brokerClientTlsEnabled", 0,
                     "tlsAllowInsecureConnection", 0, "brokerClientTlsEnabledWithKeyStore", 0,
                     "brokerClientTlsTrustStoreType", "JKS", "brokerClientTlsKeyStoreType", "JKS",
                     "brokerClientSslFactoryPlugin",
                     "org.apache.pulsar.common.util.DefaultPulsarSslFactory");
}

static void on_cluster_read(struct admin_call *call, rt_err err) {
    json_t *record = admin_found_record(call, err, "Cluster does not exist");
    if (!record) return;
    bool is_ours = strcmp(cluster_name_of(call), call->site->cluster) == 0;
    if (is_ours && !json_object_get(record, "serviceUrl")) {
        field_text(record, admin_web_url(call->admin)[0] ? "serviceUrl" : "serviceUrlTls",
                   rt_bytes_of(admin_any_web_url(call->admin)));
        bool has_plain = call->site->service_url[0] != '\0';
        field_text(record, has_plain ? "brokerServiceUrl" : "brokerServiceUrlTls",
                   rt_bytes_of(has_plain ? call->site->service_url : call->site->service_tls_url));
    }
    json_t *defaults = cluster_defaults();
    json_object_update_missing(record, defaults);
    json_decref(defaults);
    admin_reply_json(call, json_incref(record));
}

// The stored record of this broker's cluster has no addresses, since they may change with every
// start. The broker adds its own to the answer.
static void get_cluster(struct admin_call *call) {
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read);
}

static bool cluster_body_parse(struct admin_call *call) {
    if (!admin_body_parse(call)) return false;
    if (json_is_object(call->body)) return true;
    admin_refuse(call, 400, "cluster data is required");
    return false;
}

// Checks that each address has the scheme of its protocol. The error texts are Pulsar's.
static bool urls_are_valid(struct admin_call *call) {
    static const struct {
        const char *member, *scheme, *other, *why;
    } urls[] = {{"serviceUrl",
                 "http:", "http:", "Illegal service url, example: http://pulsar.example.com:8080"},
                {"serviceUrlTls", "https:", "https:",
                 "Illegal service tls url, example: https://pulsar.example.com:8443"},
                {"brokerServiceUrl", "pulsar:", "pulsar:",
                 "Illegal broker service url, example: pulsar://pulsar.example.com:6650"},
                {"brokerServiceUrlTls", "pulsar+ssl:", "pulsar+ssl:",
                 "Illegal broker service tls url, example: pulsar+ssl://pulsar.example.com:6651"},
                {"proxyServiceUrl", "pulsar:", "pulsar+ssl:",
                 "Illegal proxy service url, example: pulsar+ssl://ats-proxy.example.com:4443 or "
                 "pulsar://ats-proxy.example.com:4080"}};
    for (size_t i = 0; i < sizeof(urls) / sizeof(urls[0]); i++) {
        const char *url = json_string_value(json_object_get(call->body, urls[i].member));
        if (!url || !*url || strncmp(url, urls[i].scheme, strlen(urls[i].scheme)) == 0 ||
            strncmp(url, urls[i].other, strlen(urls[i].other)) == 0)
            continue;
        admin_refuse(call, 400, "%s", urls[i].why);
        return false;
    }
    return true;
}

static void on_cluster_created(struct admin_call *call, rt_err err) {
    if (err == RT_EEXIST) return admin_refuse(call, 409, "Cluster already exists");
    admin_finish(call, err);
}

static void put_cluster(struct admin_call *call) {
    if (!admin_name_is_valid(cluster_name_of(call)))
        return admin_refuse(call, 412, "Cluster name is not valid");
    if (cluster_body_parse(call) && urls_are_valid(call) && admin_cluster_path_set(call))
        admin_create(call, call->body, on_cluster_created);
}

static bool cluster_record_merge(struct admin_call *call, json_t *record) {
    json_object_update(record, call->body);
    return true;
}

static void post_cluster(struct admin_call *call) {
    if (cluster_body_parse(call) && urls_are_valid(call) && admin_cluster_path_set(call))
        admin_update(call, cluster_record_merge, cluster_result_reply);
}

static void on_cluster_deleted(struct admin_call *call, rt_err err) {
    if (err == RT_EBUSY) return admin_refuse(call, 412, "Cluster not empty");
    admin_finish(call, err);
}

static void cluster_delete_if_unused(struct admin_call *call, rt_err err) {
    static const char *const parts[] = {"/namespaceIsolationPolicies", "/failureDomain",
                                        "/policies", ""};
    enum { PARTS = sizeof(parts) / sizeof(parts[0]) };
    char **paths = rt_arena_zero(call->arena, PARTS, sizeof(*paths));
    json_t *record = admin_record_or_empty(call, err);
    if (!record) return;
    if (json_object_size(record)) return admin_refuse(call, 412, "Cluster not empty");
    for (size_t i = 0; i < PARTS; i++)
        paths[i] =
            rt_arena_print(call->arena, "/admin/clusters/%s%s", cluster_name_of(call), parts[i]);
    admin_delete_all(call, paths, PARTS, on_cluster_deleted);
}

static void on_cluster_read_for_delete(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "Cluster does not exist");
    if (admin_path_set(call, "/admin/clusters/%s/namespaceIsolationPolicies",
                       cluster_name_of(call)))
        admin_read(call, cluster_delete_if_unused);
}

static void delete_cluster(struct admin_call *call) {
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read_for_delete);
}

// PEER CLUSTERS: the member peerClusterNames of the record

static void peer_clusters_reply(struct admin_call *call, rt_err err) {
    const json_t *record = admin_found_record(call, err, "Cluster does not exist");
    if (!record) return;
    json_t *peers = json_object_get(record, "peerClusterNames");
    if (json_is_array(peers)) return admin_reply_json(call, json_incref(peers));
    admin_reply_empty(call);
}

static void get_peers(struct admin_call *call) {
    if (admin_cluster_path_set(call)) admin_read(call, peer_clusters_reply);
}

static bool peers_change(struct admin_call *call, json_t *record) {
    json_object_set_new(record, "peerClusterNames",
                        call->body ? json_incref(call->body) : json_null());
    return true;
}

static void on_clusters_listed_for_peers(struct admin_call *call, rt_err err) {
    size_t i = 0;
    const json_t *name;
    if (err) return admin_refuse_err(call, err, "Cluster does not exist");
    json_array_foreach(call->body, i, name) {
        const char *peer = json_string_value(name);
        if (strcmp(peer, cluster_name_of(call)) == 0)
            return admin_refuse(call, 412, "%s itself can't be part of peer-list", peer);
        if (!admin_has_name(call, peer))
            return admin_refuse(call, 412, "Peer cluster %s does not exist", peer);
    }
    if (admin_cluster_path_set(call)) admin_update(call, peers_change, cluster_result_reply);
}

static void post_peers(struct admin_call *call) {
    if (!admin_body_parse(call) ||
        (call->body && !admin_body_shape_check(call, &broker_value_texts)))
        return;
    if (admin_path_set(call, "/admin/clusters")) admin_list(call, on_clusters_listed_for_peers);
}

// MIGRATION to another cluster: broker/features/replication/migration.h

static bool migration_path_set(struct admin_call *call) {
    return admin_path_set(call, "/admin/clusters/%s/policies", cluster_name_of(call));
}

static void on_migration_read(struct admin_call *call, rt_err err) {
    json_t *record = admin_found_record(call, err, "Cluster does not exist");
    if (record) admin_reply_json(call, json_incref(record));
}

static void get_migration(struct admin_call *call) {
    if (migration_path_set(call)) admin_read(call, on_migration_read);
}

static bool migration_change(struct admin_call *call, json_t *record) {
    bool is_migrated = admin_query_is_true(call, "migrated", false);
    json_object_set_new(record, "migrated", json_boolean(is_migrated));
    json_object_set(record, "migratedClusterUrl", call->body);
    json_object_set_new(record, "terminatesTopics", json_boolean(is_migrated));
    return true;
}

static void on_migration_written(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "Cluster does not exist");
    admin_reply_text(call, 200, "");
}

static void on_cluster_read_for_migration(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "Cluster does not exist");
    if (migration_path_set(call))
        admin_update_or_create(call, migration_change, on_migration_written);
}

static bool has_address(const json_t *body) {
    static const char *const members[] = {"serviceUrl", "serviceUrlTls", "brokerServiceUrl",
                                          "brokerServiceUrlTls"};
    for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++) {
        const char *text = json_string_value(json_object_get(body, members[i]));
        if (text && *text) return true;
    }
    return false;
}

static void post_migration(struct admin_call *call) {
    if (!cluster_body_parse(call)) return;
    if (admin_query_is_true(call, "migrated", false) && !has_address(call->body))
        return admin_refuse(call, 400, "Cluster url must not be empty");
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read_for_migration);
}

// FAILURE DOMAINS: one record for each

static bool domain_path_set(struct admin_call *call) {
    return admin_path_set(call, "/admin/clusters/%s/failureDomain/%s", cluster_name_of(call),
                          admin_param(call, "name"));
}

static void domain_refuse(struct admin_call *call, rt_err err) {
    admin_refuse_err(call, err,
                     rt_arena_print(call->arena, "Domain %s for cluster %s does not exist",
                                    admin_param(call, "name"), cluster_name_of(call)));
}

static void on_domain_read(struct admin_call *call, rt_err err) {
    if (err) return domain_refuse(call, err);
    json_t *record = admin_record(call);
    if (record) admin_reply_json(call, record);
}

static bool cluster_exists(struct admin_call *call, rt_err err) {
    if (err == RT_ENOTFOUND)
        admin_refuse(call, 412, "Cluster %s does not exist.", cluster_name_of(call));
    else if (err)
        admin_refuse_err(call, err, NULL);
    return !err;
}

static void on_cluster_read_for_get_domain(struct admin_call *call, rt_err err) {
    if (cluster_exists(call, err) && domain_path_set(call)) admin_read(call, on_domain_read);
}

static void get_domain(struct admin_call *call) {
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read_for_get_domain);
}

// Reads all failure domains, one after the other. call->body collects the results, call->put has
// the names that are left.
static void on_listed_domain_read(struct admin_call *call, rt_err err);

static void next_listed_domain_read(struct admin_call *call) {
    size_t left = json_array_size(call->put);
    if (left == 0) return admin_reply_json(call, json_incref(call->body));
    const char *name = json_string_value(json_array_get(call->put, left - 1));
    if (admin_path_set(call, "/admin/clusters/%s/failureDomain/%s", cluster_name_of(call), name))
        admin_read(call, on_listed_domain_read);
}

static void on_listed_domain_read(struct admin_call *call, rt_err err) {
    size_t last = json_array_size(call->put) - 1;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    json_t *record = err ? NULL : admin_record(call);
    if (!err && !record) return;
    if (record) {
        json_object_set_new(call->body, json_string_value(json_array_get(call->put, last)), record);
    }
    json_array_remove(call->put, last);
    next_listed_domain_read(call);
}

static void on_domains_listed(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    call->put = err ? json_array() : admin_names(call);
    call->body = json_object();
    next_listed_domain_read(call);
}

static void get_domains(struct admin_call *call) {
    if (admin_path_set(call, "/admin/clusters/%s/failureDomain", cluster_name_of(call)))
        admin_list(call, on_domains_listed);
}

// A broker can be in one failure domain only, so all others are read first. call->spaces has their
// names.
static void on_other_domain_read(struct admin_call *call, rt_err err);

static void next_other_domain_check(struct admin_call *call) {
    if (call->space_at == call->space_count) {
        if (domain_path_set(call)) admin_put(call, json_incref(call->body), admin_finish);
        return;
    }
    if (admin_path_set(call, "/admin/clusters/%s/failureDomain/%s", cluster_name_of(call),
                       call->spaces[call->space_at]))
        admin_read(call, on_other_domain_read);
}

static const char *common_broker_find(const json_t *one, const json_t *other) {
    size_t i = 0, j = 0;
    const json_t *item, *same;
    json_array_foreach(json_object_get(one, "brokers"), i, item) {
        json_array_foreach(json_object_get(other, "brokers"), j, same) {
            if (json_is_string(item) && json_equal(item, same)) return json_string_value(item);
        }
    }
    return NULL;
}

static void on_other_domain_read(struct admin_call *call, rt_err err) {
    const char *name = call->spaces[call->space_at++];
    json_t *record = admin_record_or_empty(call, err);
    if (!record) return;
    bool is_itself = strcmp(name, admin_param(call, "name")) == 0;
    const char *broker = is_itself ? NULL : common_broker_find(call->body, record);
    if (broker) return admin_refuse(call, 409, "[%s] already exists in %s", broker, name);
    next_other_domain_check(call);
}

static void on_other_domains_listed(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    call->spaces = err ? NULL : admin_stored_names(call);
    call->space_count = err ? 0 : call->steps.record.name_count;
    next_other_domain_check(call);
}

static void on_cluster_read_for_set_domain(struct admin_call *call, rt_err err) {
    if (!cluster_exists(call, err)) return;
    if (admin_path_set(call, "/admin/clusters/%s/failureDomain", cluster_name_of(call)))
        admin_list(call, on_other_domains_listed);
}

static void post_domain(struct admin_call *call) {
    if (cluster_body_parse(call) && admin_cluster_path_set(call))
        admin_read(call, on_cluster_read_for_set_domain);
}

static void on_domain_deleted(struct admin_call *call, rt_err err) {
    if (err) return domain_refuse(call, err);
    admin_reply_empty(call);
}

static void domain_delete_after_check(struct admin_call *call, rt_err err) {
    if (cluster_exists(call, err) && domain_path_set(call)) admin_delete(call, on_domain_deleted);
}

static void delete_domain(struct admin_call *call) {
    if (admin_cluster_path_set(call)) admin_read(call, domain_delete_after_check);
}

#define C "/admin/v2/clusters/:cluster"
static const struct admin_route routes[] = {
    {"GET", "/admin/v2/clusters", ADMIN_KNOWN, list_clusters, .help = "List the clusters"},
    {"GET", C, ADMIN_SUPERUSER, get_cluster, .help = "Get a cluster"},
    {"PUT", C, ADMIN_SUPERUSER, put_cluster, .help = "Create a cluster"},
    {"POST", C, ADMIN_SUPERUSER, post_cluster, .help = "Update a cluster"},
    {"DELETE", C, ADMIN_SUPERUSER, delete_cluster, .help = "Delete a cluster"},
    {"GET", C "/peers", ADMIN_SUPERUSER, get_peers, .help = "Get the peer clusters of a cluster"},
    {"POST", C "/peers", ADMIN_SUPERUSER, post_peers, .help = "Set the peer clusters of a cluster"},
    {"GET", C "/migrate", ADMIN_SUPERUSER, get_migration,
     .help = "Get the cluster to which a cluster migrates"},
    {"POST", C "/migrate", ADMIN_SUPERUSER, post_migration,
     .help = "Set the cluster to which a cluster migrates"},
    {"GET", C "/failureDomains", ADMIN_SUPERUSER, get_domains, .help = "Get the failure domains"},
    {"GET", C "/failureDomains/:name", ADMIN_SUPERUSER, get_domain, .help = "Get a failure domain"},
    {"POST", C "/failureDomains/:name", ADMIN_SUPERUSER, post_domain,
     .help = "Create or update a failure domain"},
    {"DELETE", C "/failureDomains/:name", ADMIN_SUPERUSER, delete_domain,
     .help = "Delete a failure domain"},
};
const struct admin_table admin_clusters = ADMIN_TABLE(routes);
