// Makes sure that a topic exists in another cluster in the same form: with at least as many
// partitions, or non-partitioned. See docs/protocols/pulsar-geo-replication.md, 3.3.
//
// Readers of a topic with offsets have no cursors, so the other cluster is told to retain the
// messages. A topic that this check creates also gets the configs. A topic that was deleted for all
// clusters (broker/records/topic_identity.h) is not created again, and gets no messages of a later
// topic with its name.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_REMOTE_TOPIC_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_REMOTE_TOPIC_H

#include "broker/features/replication/web_request.h"
#include "broker/topic/topic.h"

// The property of a replicator's producer that must not create its topic.
#define REPLICATION_EXPECTS_TOPIC "geminga.expectsTopic"

struct replication_remote_topic {
    // Called once, in a later turn. `why` is NULL if the topic exists.
    void (*done)(struct replication_remote_topic *self, const char *why);
    struct broker_topic *topic;  // private from here
    const struct replication_cluster_data *cluster;
    enum replication_topic_step {
        TOPIC_IDENTIFYING,
        TOPIC_COMPARING,
        TOPIC_CREATING,
        TOPIC_GROWING,
        TOPIC_READING_CONFIGS,
        TOPIC_CONFIGURING
    } step;
    bool creates, is_cancelled, is_asking;
    bool has_collided;  // another client created the topic first
    bool has_created;
    bool has_offsets;  // when the check began
    uint32_t partitions;  // here
    // This topic's identity, and the last deletion of its name that this cluster knows of.
    json_t *identity, *deletion;
    bool knows_identities, existed;  // the other cluster does; the topic did there
    struct meta_record_op record;
    struct rt_arena arena;
    struct replication_web_request request;
    char why[256];
};

// `creates`: create the topic or partitions if missing (createTopicToRemoteClusterForReplication).
// The cluster must have an address for HTTP.
void replication_remote_topic_check(struct replication_remote_topic *self,
                                    struct broker_topic *topic,
                                    const struct replication_cluster_data *cluster, bool creates);
// Whether the topic has got offsets since the last check began. False if there was no check.
bool replication_remote_topic_is_outdated(const struct replication_remote_topic *self);
// Whether the last check has found or created a non-partitioned topic that has an identity. A
// replicator never creates a partition without its partitioned topic.
static inline bool replication_remote_topic_is_identified(
    const struct replication_remote_topic *self) {
    return self->knows_identities && self->topic->name.partition < 0;
}
void replication_remote_topic_cancel(struct replication_remote_topic *self);

#endif
