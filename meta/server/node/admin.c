// HTTP for operators: ZooKeeper's AdminServer under /commands (admin_commands.c), information about
// the Raft cluster under /meta, metrics and health checks.
#include "meta/server/node/admin.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "meta/server/node/admin_json.h"
#include "meta/server/node/admin_rights.h"
#include "runtime/http/metrics_http.h"

static struct meta_node *node_of(const struct rt_http_request *request) {
    return rt_container_of(rt_http_owner(request), struct meta_node, admin_owner);
}

// THE CLUSTER

static const char *role_text(unsigned roles) {
    if (roles & RAFT_VOTER) return "participant";
    return roles & RAFT_LEARNER ? "observer" : "leaving";
}

// isConnected says whether this server and the member are connected.
static void members_reply(struct rt_http_request *request, json_t *json) {
    const struct meta_node *node = node_of(request);
    const struct raft_config *config = meta_replica_config(node->replica);
    uint64_t own = node->options.config->node_id;
    json_t *list = rt_json_set(json, RT_BYTES_LITERAL("members"), json_array());
    for (unsigned i = 0; config && i < config->count; i++) {
        const struct raft_member *member = &config->members[i];
        struct raft_peer_status peer = {0};
        struct meta_peer_facts facts;
        bool is_connected =
            member->id == own || meta_replica_peer_facts(node->replica, member->id, &facts);
        json_t *item = json_pack(
            "{s:I,s:s,s:o,s:b}", "id", (json_int_t)member->id, "role", role_text(member->roles),
            "address", rt_json_text(rt_bytes_of(member->address)), "isConnected", is_connected);
        if (meta_replica_peer_status(node->replica, member->id, &peer))
            rt_json_set_number(item, "match", (int64_t)peer.match);
        json_array_append_new(list, item);
    }
    meta_json_send(request, 200, json);
}

static void get_status(struct rt_http_request *request) {
    struct meta_node *node = node_of(request);
    struct meta_replica_status status;
    struct meta_store_totals totals = meta_replica_totals(node->replica);
    json_t *json = json_object();
    meta_replica_status(node->replica, &status);
    rt_json_set_number(json, "id", (int64_t)status.raft.id);
    rt_json_set_text(json, "role", rt_bytes_of(raft_role_name(status.raft.role)));
    rt_json_set_number(json, "term", (int64_t)status.raft.term);
    rt_json_set_number(json, "leader", (int64_t)status.raft.leader);
    rt_json_set_bool(json, "serving", status.is_serving);
    json_object_set_new(json, "cluster", json_sprintf("%016" PRIx64, status.cluster));
    rt_json_set_number(json, "last", (int64_t)status.raft.last);
    rt_json_set_number(json, "commit", (int64_t)status.raft.commit);
    rt_json_set_number(json, "applied", (int64_t)totals.applied.index);
    rt_json_set_number(json, "snapshot", (int64_t)status.raft.snapshot.index);
    rt_json_set_number(json, "peersConnected", status.peers_connected);
    rt_json_set_number(json, "znodes", (int64_t)totals.nodes);
    rt_json_set_number(json, "sessions", (int64_t)meta_replica_session_count(node->replica));
    json_object_set_new(json, "digest", json_sprintf("%016" PRIx64, totals.digest));
    members_reply(request, json);
}

static void get_members(struct rt_http_request *request) {
    struct meta_node *node = node_of(request);
    const struct raft_config *config = meta_replica_config(node->replica);
    members_reply(request, json_pack("{s:I}", "version", (json_int_t)(config ? config->index : 0)));
}

static void done_reply(struct rt_http_request *request, rt_err err, const char *why) {
    if (err)
        rt_http_reply_reason(request, err == RT_EAGAIN || err == RT_EBUSY ? 409 : 400,
                             why && why[0] ? why : rt_err_text(err));
    else
        rt_http_reply(request, 200, "application/json", RT_BYTES_LITERAL("{\"ok\" : true}\n"));
}

// An absent id is 0. Returns false after refusing the request.
static bool id_read(struct rt_http_request *request, const char *name, uint64_t *id) {
    const char *text = rt_http_query(request, name);
    *id = text ? strtoull(text, NULL, 10) : 0;
    if (!text || !text[strspn(text, "0123456789")]) return true;
    done_reply(request, RT_EINVAL, "the id of a member is a number");
    return false;
}

static void post_add(struct rt_http_request *request) {
    struct meta_node *node = node_of(request);
    const struct raft_config *now = meta_replica_config(node->replica);
    const char *address = rt_http_query(request, "address");
    struct meta_server_line line;
    struct rt_why why = {{0}};
    if (!meta_admin_allows(node, request, META_ADMIN_MEMBERS)) return;
    if (!now || !address) {
        done_reply(request, RT_EINVAL, "give id and address (host:peerPort:electionPort[:role])");
        return;
    }
    uint64_t id;
    if (!id_read(request, "id", &id)) return;
    struct raft_config to = *now;
    rt_err err = meta_server_line_parse(rt_bytes_of(address), &line, &why);
    if (!err) err = raft_config_put(&to, id, line.is_observer ? RAFT_LEARNER : RAFT_VOTER, address);
    if (!err) err = meta_replica_change_members(node->replica, &to, &why);
    done_reply(request, err, why.text);
}

static void post_remove(struct rt_http_request *request) {
    struct meta_node *node = node_of(request);
    const struct raft_config *now = meta_replica_config(node->replica);
    uint64_t id;
    struct rt_why why = {{0}};
    struct raft_config to = {0};
    if (!meta_admin_allows(node, request, META_ADMIN_MEMBERS) || !id_read(request, "id", &id))
        return;
    if (!now || !raft_config_find(now, id)) {
        done_reply(request, RT_EINVAL, "there is no such member");
        return;
    }
    for (unsigned i = 0; i < now->count; i++) {
        if (now->members[i].id != id) to.members[to.count++] = now->members[i];
    }
    done_reply(request, meta_replica_change_members(node->replica, &to, &why), why.text);
}

static void post_transfer(struct rt_http_request *request) {
    if (!meta_admin_allows(node_of(request), request, META_ADMIN_CHANGE)) return;
    uint64_t to;
    if (!id_read(request, "to", &to)) return;
    done_reply(request, meta_replica_transfer(node_of(request)->replica, to), NULL);
}

static void post_snapshot(struct rt_http_request *request) {
    if (!meta_admin_allows(node_of(request), request, META_ADMIN_CHANGE)) return;
    bool begun = meta_replica_snapshot(node_of(request)->replica);
    done_reply(request, begun ? RT_OK : RT_EBUSY, "a snapshot is being taken already");
}

// HEALTH

static void get_health(struct rt_http_request *request) {
    rt_http_reply(request, 200, "text/plain; charset=utf-8", RT_BYTES_LITERAL("ok\n"));
}

static void get_ready(struct rt_http_request *request) {
    bool ready = meta_replica_has_leader_ready(node_of(request)->replica);
    rt_http_reply(request, ready ? 200 : 503, "text/plain; charset=utf-8",
                  rt_bytes_of(ready ? "ready\n" : "no leader\n"));
}

const struct rt_http_route meta_admin_routes[] = {
    {"GET", "/commands", meta_admin_commands_list, "the AdminServer's commands"},
    {"GET", "/commands/:name", meta_admin_command, "one of them"},
    {"GET", "/meta/status", get_status, "role, term and positions of this node"},
    {"GET", "/meta/members", get_members, "who belongs to the cluster"},
    {"PUT", "/meta/members/:id", meta_admin_member_put, "one step towards a member: address"},
    {"DELETE", "/meta/members/:id", meta_admin_member_delete, "one step towards its removal"},
    {"POST", "/meta/add", post_add, "on the leader: adds a member at once: id, address"},
    {"POST", "/meta/remove", post_remove, "on the leader: removes a member at once: id"},
    {"POST", "/meta/transfer", post_transfer, "gives leadership away: to"},
    {"POST", "/meta/snapshot", post_snapshot, "takes a snapshot"},
    {"GET", "/metrics", rt_metrics_reply, "metrics in the Prometheus text format"},
    {"GET", "/health", get_health, "200 while the process runs"},
    {"GET", "/ready", get_ready, "200 while clients are served"},
};
const size_t meta_admin_route_count = sizeof(meta_admin_routes) / sizeof(meta_admin_routes[0]);

const struct rt_http_route meta_metrics_routes[] = {
    {"GET", "/metrics", rt_metrics_reply, "metrics in the Prometheus text format"},
};
const size_t meta_metrics_route_count =
    sizeof(meta_metrics_routes) / sizeof(meta_metrics_routes[0]);
