// Geo-replication of topics: which replicators a topic has. docs/geo-replication.md is the manual,
// docs/protocols/pulsar-geo-replication.md the protocol.
//
// A topic has one replicator for each other cluster in its list (replication_clusters of the
// namespace, or the topic's own list). The cursors of new clusters are created while the topic is
// loaded, before the first message can be published. When a cluster leaves the list, its replicator
// ends and the cursor is deleted, as in Pulsar: its backlog is gone.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_REPLICATION_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_REPLICATION_H

#include <string.h>

#include "broker/features/replication/replicator.h"

#define REPLICATION_CURSOR_PREFIX "pulsar.repl."  // followed by the remote cluster

// The number with which the cursor of a replicated subscription is marked.
#define REPLICATION_SUBSCRIPTION_MARK "pulsar.replicated.subscription"
// A position in the cursor of a replicator: the last message that it has left out, because its
// producer has restricted it to other clusters.
#define REPLICATION_LEFT_OUT "geminga.leftOut"

// `config` is borrowed while the topics exist. Also called when dynamic options have changed.
void broker_replication_configure(struct broker_topics *topics, const struct broker_config *config);

// What operators see of a replicator.
struct broker_replication_view {
    bool is_connected;
    uint64_t connected_ms;  // wall clock; 0: not connected
    uint64_t dropped;       // entries of a non-persistent topic that could not be sent
    uint64_t delay_s;       // age of the oldest entry in flight, or of the next one to be sent
    uint64_t held_up_ns;    // since the trouble was logged; 0: there is none
    bool has_confirmed;     // any message, ever
    enum replicated_queue queue;
    const char *trouble;  // why nothing is sent; "": nothing is wrong. Valid in this turn
};
// `cursor` is one of topic->cursors. Returns false if it is not that of a replicator.
bool broker_replication_view(const struct broker_subscription *cursor,
                             struct broker_replication_view *view);
// Returns the remote cluster of a replicator's cursor, or NULL.
static inline const char *broker_replication_cluster(const struct broker_subscription *cursor) {
    const size_t size = strlen(REPLICATION_CURSOR_PREFIX);
    return strncmp(cursor->name, REPLICATION_CURSOR_PREFIX, size) == 0 ? cursor->name + size : NULL;
}

// Makes a durable subscription a replicated one, as clients can ask for (SUBSCRIBE). The other
// clusters create it.
void broker_subscription_replicate(struct broker_subscription *subscription);
// Like broker_subscription_replicate, but also announces a subscription that is replicated already,
// before the next message. An earlier marker may have failed together with the messages after it.
void broker_subscription_replicate_again(struct broker_subscription *subscription);
// Replicates acknowledgements that were made without a consumer. Normally they are replicated only
// while the subscription has one.
void broker_subscription_record_consumed(struct broker_subscription *subscription);
// Called when the broker has dropped an entry that no consumer would get; that is not an operator's
// skip. `done` is the subscription's position before that.
void replication_record_swept(struct broker_subscription *subscription, uint64_t done);
// Called when an entry has failed, and its new count is stored (broker/features/queues/retries).
void replication_record_retry(struct broker_subscription *subscription, uint64_t ordinal);

// Called when the replicator of another cluster asks for admission. `last` is its last message that
// this topic has, and `latest_ms` the latest date of its ledgers. Returns false if it has to wait
// until a loss of messages in that cluster is recorded; broker_topic_admit follows.
bool broker_replication_admits(const struct broker_producer *producer,
                               struct proto_ml_position last, uint64_t latest_ms);

// Called when a stored marker may be a reply for a snapshot of replicated subscriptions, although
// this topic lacks earlier messages of that cluster. No consumer here can have read those.
void broker_replication_void_snapshot(struct broker_topic *topic);

#endif
