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

// The numeric cursor property that marks a replicated subscription.
#define REPLICATION_SUBSCRIPTION_MARK "pulsar.replicated.subscription"
// A property of a replicator's cursor: the position of the last message that was skipped because
// its producer had restricted it to other clusters.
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
// Like broker_subscription_replicate, but announces even an already replicated subscription before
// the next message. The earlier announcement may have failed together with the messages after it.
void broker_subscription_replicate_again(struct broker_subscription *subscription);
// Replicates acknowledgements that were made without a consumer. Normally they are replicated only
// while the subscription has one.
void broker_subscription_record_consumed(struct broker_subscription *subscription);
// Called when the broker has dropped an entry that no consumer would get; that is not an operator's
// skip. `done` is the subscription's position before that.
void replication_record_swept(struct broker_subscription *subscription, uint64_t done);
// Called when an entry's delivery has failed, and its new retry count is stored
// (broker/features/queues/retries).
void replication_record_retry(struct broker_subscription *subscription, uint64_t ordinal);

// Called when another cluster's replicator connects. `last` is the last message that this topic has
// from it, in a ledger with a date from `earliest_ms` to `latest_ms`. Returns false if the producer
// must wait until that cluster's loss of messages is recorded; broker_topic_admit is called then.
bool broker_replication_admit_producer(const struct broker_producer *producer,
                                       struct proto_ml_position last, uint64_t earliest_ms,
                                       uint64_t latest_ms);

// Discards the pending snapshot of replicated subscriptions. Called when a stored marker may be a
// reply to it, but this topic lacks earlier messages of that cluster, which no local consumer can
// have read.
void broker_replication_void_snapshot(struct broker_topic *topic);

#endif
