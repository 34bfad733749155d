// Migration of this cluster, or of some namespaces, to another cluster (PIP-188; `clusters
// update-cluster-migration`, `namespaces update-migration-state`): clients move there when they
// have consumed this cluster's messages. See docs/protocols/pulsar-geo-replication.md, 10.
//
// Topics are terminated, so producers can publish no more to this cluster. Producers are sent to
// the other cluster when replicators have no backlog. Each consumer follows when its subscription
// has none. System topics and non-persistent topics stay as they are.
//
// Terminating a topic cannot be undone, so `migrated` alone does not trigger it: earlier releases
// stored that without any effect, and Pulsar's brokers may have left it in the namespace. It needs
// a member that only this broker's commands write: `terminatesTopics` of the cluster, or
// `migratedFrom` of the namespace. The latter names clusters, since several may share the record.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_MIGRATION_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_MIGRATION_H

#include "broker/topic/topic.h"

struct broker_migration {
    struct rt_bytes url, url_tls;  // of the other cluster's brokers; empty: none
    // False until the topic is terminated and replicators have no backlog. Also false, without a
    // URL, while the policies of this cluster are being read.
    bool is_replicated;
};
// Returns false unless the topic's clients are to migrate. `target` is valid in this turn.
bool broker_migration_get_target(const struct broker_topic *topic, struct broker_migration *target);

#endif
