// Other clusters, as the topics of a loop see them: the address of each, and a client that all
// replicators to that cluster share.
//
// The record of a cluster is read when the first replicator needs it, and again when it changes.
// Then there is a new client, and replicators move to it. The old one is closed when the last of
// them has left it.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_REMOTE_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_REMOTE_H

#include "broker/features/replication/cluster_data.h"
#include "broker/topic/topic.h"
#include "client/producer.h"

struct replication_remote;
struct replication_remotes;
struct replication_tenant;

// A client of another cluster, with the addresses and credentials of one version of its record.
struct replication_peer {
    struct client *client;
    struct replication_cluster_data data;
    struct replication_remote *remote;  // private from here
    struct rt_arena arena;
    unsigned users;
    bool is_former;
    struct rt_timer timeout;  // of producers that are being closed, when it is a former one
    struct rt_task closed;
};

// A replicator, which wants to know when the client changes.
struct replication_remote_user {
    void (*changed)(struct replication_remote_user *user);
    struct rt_bytes tenant_name;  // gets a client only if this tenant may use the cluster; or empty
    struct replication_remote *remote;  // private from here
    const struct replication_tenant *tenant;
    const char *objection;  // of the tenant; NULL: none
    struct rt_list link;
    size_t held_bytes;  // of the memory that the replicators to this cluster share
};

// Registers a user of the cluster, which stays known until replication_remote_leave. `changed` is
// called later if the client is not open yet.
void replication_remote_join(struct replication_remotes *remotes, const char *cluster,
                             struct replication_remote_user *user);
void replication_remote_leave(struct replication_remote_user *user);
// Returns the current client; NULL: there is none, and replication_remote_stall_reason says why.
struct replication_peer *replication_peer_hold(struct replication_remote_user *user);
void replication_peer_drop(struct replication_peer *peer);
// While memory is scarce: reserves part of the memory that the replicators to this cluster share
// (memory_share.h). Returns false if none is left.
[[nodiscard]]
bool replication_memory_reserve(struct replication_remote_user *user, size_t bytes);
void replication_memory_set(struct replication_remote_user *user, size_t bytes);  // 0: all is free
// The setting createTopicToRemoteClusterForReplication.
bool replication_peer_creates_topics(const struct replication_peer *peer);
const char *replication_remote_stall_reason(const struct replication_remote_user *user);

// Shared by all topics of a loop. It is freed when the last cluster has no user and no client.
struct replication_remotes *replication_remotes_new(struct broker_topics *topics);
// `config` is borrowed; NULL: none. Takes effect for the next client of each cluster.
void replication_remotes_configure(struct replication_remotes *remotes,
                                   const struct broker_config *config);
// For clients of the broker's own cluster: resolves every cluster name to these addresses, even if
// no cluster record has them. url_tls may be NULL.
void replication_remotes_set_own_urls(struct replication_remotes *remotes, const char *url,
                                      const char *url_tls);
// The interval of PINGs, for clients that are opened afterwards.
void replication_remotes_set_keep_alive(struct replication_remotes *remotes, uint64_t interval_ms);
// NULL: Pulsar's defaults.
const struct broker_config *replication_remotes_config(const struct replication_remotes *remotes);
void replication_remotes_close(struct replication_remotes *remotes);

#endif
