// Shadow topics of a topic: one replicator for each name in its policy shadowTopics
// (docs/pulsar.md). Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_SHADOWS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_SHADOWS_H

#include "broker/features/replication/shadow_replicator.h"

// Called once, when the addresses of this broker are known; url_tls may be NULL. `config` is
// borrowed while the topics exist.
void broker_shadows_start(struct broker_topics *topics, const struct broker_config *config,
                          const char *url, const char *url_tls);
// Returns the clients of this cluster, which have the broker's credentials. NULL: the broker has
// not started yet, or stops.
struct replication_remotes *broker_own_cluster(const struct broker_topics *topics);
// Whether the topic has shadow topics, which must be removed before the topic is deleted.
bool broker_shadows_exist(const struct broker_topic *topic);

#endif
