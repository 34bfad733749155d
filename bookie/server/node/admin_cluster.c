// Endpoints that read the cluster's state from the metadata service: registered bookies,
// auto-recovery.
#include <string.h>

#include "bookie/server/node/admin.h"
#include "runtime/address.h"

// REQUESTS TO THE METADATA SERVICE

struct meta_client *bookie_admin_metadata(struct rt_http_request *request) {
    struct bookie_node *node = bookie_admin_node(request);
    struct meta_client *client = node->registrar ? bookie_registrar_client(node->registrar) : NULL;
    if (!client)
        rt_http_reply_reason(request, 503, "there is no connection to the metadata service");
    return client;
}

bool bookie_admin_is_refused(struct rt_http_request *request, const struct meta_client_op *op,
                             rt_err err) {
    if (!err || (err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE)) return false;
    const char *text = err == RT_EREFUSED ? proto_zk_err_text(op->zk_err) : rt_err_text(err);
    rt_http_reply_reason(
        request, err == RT_EREFUSED ? 500 : 503,
        rt_arena_print(rt_http_arena(request), "the metadata service does not answer: %s", text));
    return true;
}

struct rt_bytes bookie_admin_path(struct rt_http_request *request, const char *below) {
    const char *root = bookie_admin_node(request)->options.config->root;
    return rt_bytes_of(rt_arena_print(rt_http_arena(request), "%s%s", root, below));
}

// LIST_BOOKIES: the bookie ids, with print_hostnames=true also the hosts

struct bookies {
    struct rt_http_request *request;
    struct meta_client_op op;
    const char *parent;
    struct rt_bytes *ids;
    size_t count, at;
    json_t *json;
};

static void bookie_infos_read(struct bookies *bookies);

static struct rt_bytes host_of(struct rt_http_request *request, struct rt_bytes id,
                               struct rt_bytes data) {
    struct proto_bookie_info info = {0};
    if (proto_bookie_info_decode(data, rt_http_arena(request), &info)) info.endpoint_count = 0;
    for (size_t i = 0; i < info.endpoint_count; i++) {
        if (rt_bytes_equal(info.endpoints[i].protocol, RT_BYTES_LITERAL("bookie-rpc")))
            return info.endpoints[i].host;
    }
    return rt_host_of_id(id);
}

static void bookie_info_read(struct meta_client_op *op, rt_err err,
                             const struct proto_zk_reply *reply) {
    struct bookies *bookies = rt_container_of(op, struct bookies, op);
    json_t *json = bookies->json;  // a reply frees `bookies`
    if (bookie_admin_is_refused(bookies->request, op, err)) return json_decref(json);
    struct rt_bytes id = bookies->ids[bookies->at++];
    if (!err) rt_json_set(json, id, rt_json_text(host_of(bookies->request, id, reply->body.data)));
    bookie_infos_read(bookies);
}

static void bookie_infos_read(struct bookies *bookies) {
    struct rt_http_request *request = bookies->request;
    json_t *json = bookies->json;  // a reply frees `bookies`
    if (bookies->at == bookies->count) return bookie_admin_reply(request, json);
    struct meta_client *client = bookie_admin_metadata(request);
    if (!client) return json_decref(json);
    struct rt_bytes id = bookies->ids[bookies->at];
    const char *below = rt_arena_print(rt_http_arena(request), "%s/%.*s", bookies->parent,
                                       (int)id.size, (const char *)id.data);
    meta_client_get(client, &bookies->op, bookie_admin_path(request, below), NULL,
                    bookie_info_read);
}

static void bookies_listed(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct bookies *bookies = rt_container_of(op, struct bookies, op);
    struct rt_http_request *request = bookies->request;
    if (bookie_admin_is_refused(request, op, err)) return;
    const char *hosts = rt_http_query(request, "print_hostnames");
    bool with_hosts = hosts && strcmp(hosts, "true") == 0;
    size_t count = err ? 0 : reply->body.names.count;
    bookies->ids = rt_arena_zero(rt_http_arena(request), count + 1, sizeof(struct rt_bytes));
    bookies->json = json_object();
    for (size_t i = 0; i < count; i++) {
        struct rt_bytes id = reply->body.names.items[i];
        if (rt_bytes_equal(id, RT_BYTES_LITERAL("readonly"))) continue;
        if (with_hosts)
            bookies->ids[bookies->count++] = rt_arena_copy(rt_http_arena(request), id);
        else
            rt_json_set(bookies->json, id, json_null());
    }
    bookie_infos_read(bookies);
}

void bookie_admin_list_bookies(struct rt_http_request *request) {
    const char *type = rt_http_query(request, "type");
    struct meta_client *client = bookie_admin_metadata(request);
    if (!client) return;
    struct bookies *bookies = rt_arena_zero(rt_http_arena(request), 1, sizeof(*bookies));
    bookies->request = request;
    bookies->parent = type && strcmp(type, "ro") == 0 ? "/available/readonly" : "/available";
    meta_client_children(client, &bookies->op, bookie_admin_path(request, bookies->parent), NULL,
                         bookies_listed);
}

// CLUSTER_INFO: reads all nodes at the same time and replies after the last answer

enum fact { FACT_WRITABLE, FACT_READ_ONLY, FACT_COOKIES, FACT_AUDITOR, FACT_WORK, FACT_OFF, FACTS };

static const char *const fact_paths[FACTS] = {
    [FACT_WRITABLE] = "/available",
    [FACT_READ_ONLY] = "/available/readonly",
    [FACT_COOKIES] = "/cookies",
    [FACT_AUDITOR] = "/underreplication/auditorelection",
    [FACT_WORK] = "/underreplication/ledgers",
    [FACT_OFF] = "/underreplication/disable",
};

struct cluster_info {
    struct rt_http_request *request;
    struct cluster_fact {
        struct meta_client_op op;
        struct cluster_info *info;
        bool exists;
        int32_t children;
        struct rt_bytes data;
    } facts[FACTS];
    unsigned left;
    bool is_refused;
};

// The data of the node is: bookieId: "ID"
struct rt_bytes bookie_admin_auditor(struct rt_bytes record, int32_t votes) {
    const uint8_t *end = record.data + record.size;
    const uint8_t *first = record.data ? memchr(record.data, '"', record.size) : NULL;
    const uint8_t *last = first ? memchr(first + 1, '"', (size_t)(end - first - 1)) : NULL;
    bool is_there = last && votes > 0;
    return is_there ? RT_BYTES(first + 1, (size_t)(last - first - 1)) : RT_BYTES_LITERAL("");
}

static void cluster_reply(struct cluster_info *info) {
    const struct cluster_fact *facts = info->facts;
    struct rt_bytes auditor =
        bookie_admin_auditor(facts[FACT_AUDITOR].data, facts[FACT_AUDITOR].children);
    // The child "readonly" of "available" is not a bookie.
    int32_t writable = facts[FACT_WRITABLE].children - (facts[FACT_READ_ONLY].exists ? 1 : 0);
    int32_t read_only = facts[FACT_READ_ONLY].children, all = facts[FACT_COOKIES].children;
    int32_t absent = all > writable + read_only ? all - writable - read_only : 0;
    json_t *json = json_object();
    rt_json_set_bool(json, "auditorElected", auditor.size > 0);
    json_object_set_new(json, "auditorId", auditor.data ? rt_json_text(auditor) : json_null());
    rt_json_set_bool(json, "clusterUnderReplicated", facts[FACT_WORK].children > 0);
    rt_json_set_bool(json, "ledgerReplicationEnabled", !facts[FACT_OFF].exists);
    rt_json_set_number(json, "totalBookiesCount", all);
    rt_json_set_number(json, "writableBookiesCount", writable);
    rt_json_set_number(json, "readonlyBookiesCount", read_only);
    rt_json_set_number(json, "unavailableBookiesCount", absent);
    bookie_admin_reply(info->request, json);
}

static void recovery_node_read(struct meta_client_op *op, rt_err err,
                               const struct proto_zk_reply *reply) {
    struct cluster_fact *fact = rt_container_of(op, struct cluster_fact, op);
    struct cluster_info *info = fact->info;
    if (!err) {
        fact->exists = true;
        fact->children = reply->body.stat.children;
        fact->data = rt_arena_copy(rt_http_arena(info->request), reply->body.data);
    }
    bool is_last = --info->left == 0;
    bool is_answer = !err || (err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE);
    info->is_refused = info->is_refused || !is_answer;
    if (is_last && info->is_refused)
        rt_http_reply_reason(info->request, 503, "the metadata service does not answer");
    else if (is_last)
        cluster_reply(info);
}

void bookie_admin_cluster_info(struct rt_http_request *request) {
    struct meta_client *client = bookie_admin_metadata(request);
    if (!client) return;
    struct cluster_info *info = rt_arena_zero(rt_http_arena(request), 1, sizeof(*info));
    info->request = request;
    info->left = FACTS;
    for (unsigned i = 0; i < FACTS; i++) {
        info->facts[i].info = info;
        meta_client_get(client, &info->facts[i].op, bookie_admin_path(request, fact_paths[i]), NULL,
                        recovery_node_read);
    }
}
