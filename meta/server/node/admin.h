// The state of a node, for its HTTP routes. Private to meta/server/node.
#ifndef GEMINGA_META_SERVER_NODE_ADMIN_H
#define GEMINGA_META_SERVER_NODE_ADMIN_H

#include "meta/server/node/metrics.h"
#include "meta/server/node/node.h"
#include "runtime/http/http_gate.h"

struct meta_json;

// As in ZooKeeper.
enum { META_DIGEST_INTERVAL = 128, META_DIGESTS_MAX = 1024, META_TRACE_MASK = 306 };

struct meta_digest {
    int64_t zxid, digest;
};

struct meta_digests {  // ring buffer of the latest digests
    struct meta_digest items[META_DIGESTS_MAX];
    size_t count;  // number of digests ever taken
};

struct meta_node {
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct meta_node_options options;
    struct meta_replica_events events;
    struct rt_damage_log *damage;
    struct meta_replica *replica;
    struct meta_server *server;
    struct meta_metrics *metrics;
    struct rt_scarcity scarcity;
    struct rt_http_server *admin, *metrics_server;  // metricsProvider.httpPort
    struct rt_http_server *metrics_tls;
    struct rt_http_owner admin_owner;
    struct rt_http_gate admin_gate, metrics_gate;
    struct rt_http_closing admin_closing;
    bool served;
    struct rt_task *closed;
    struct rt_task part_closed;
    struct rt_timer transfer_timer;
    uint64_t transfer_end_ns;
    struct meta_digests digests;
    int64_t trace_mask;
};

// admin.c: what metricsProvider.httpPort serves
extern const struct rt_http_route meta_metrics_routes[];
extern const size_t meta_metrics_route_count;

// admin_commands.c
void meta_admin_commands_list(struct rt_http_request *request);
void meta_admin_command(struct rt_http_request *request);

// admin_members.c
void meta_admin_member_put(struct rt_http_request *http);
void meta_admin_member_delete(struct rt_http_request *http);

// admin_cluster.c
void meta_admin_leader(struct meta_node *node, struct meta_json *json);
void meta_admin_voting_view(struct meta_node *node, struct meta_json *json);
void meta_admin_zab_state(struct meta_node *node, struct meta_json *json);
void meta_admin_observers(struct meta_node *node, struct meta_json *json);
void meta_admin_observers_reset(struct meta_node *node, struct meta_json *json);
void meta_admin_digest_note(struct meta_node *node, int64_t zxid);  // after each applied entry
void meta_admin_digests(struct meta_node *node, struct meta_json *json);
void meta_admin_last_snapshot(struct meta_node *node, struct meta_json *json);

// admin_settings.c
void meta_admin_system_properties(struct meta_node *node, struct meta_json *json);
void meta_admin_initial_configuration(struct meta_node *node, struct meta_json *json);
void meta_admin_trace_mask(struct meta_node *node, struct meta_json *json);
void meta_admin_trace_mask_set(struct meta_node *node, struct meta_json *json);

#endif
