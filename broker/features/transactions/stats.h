// Statistics of transactions on topics and subscriptions, for the admin API and metrics.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_STATS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_STATS_H

#include "broker/topic/topic.h"

// The low watermark of a coordinator: its transactions up to this number have ended.
struct broker_txn_watermark {
    uint64_t coordinator;
    UT_hash_handle hh;
    int64_t low;
};

struct broker_txn_stats {
    const char *state;  // as Pulsar names it
    uint64_t open;
    uint64_t committed, aborted;  // since the topic was loaded
    struct proto_ml_position last_readable;
    uint64_t snapshot_ms;                   // wall clock of the latest snapshot; 0: none
    uint64_t replay_began_ms, replayed_ms;  // 0: nothing was replayed
    // The oldest open transaction, which holds back the messages after its first one.
    struct broker_txn_id oldest;  // valid if open > 0
    uint64_t oldest_ms;  // how long it has done so since the topic was loaded; 0: none is open
    const struct broker_txn_watermark *watermarks;  // uthash by coordinator
};
// Whether the topic had transactions since it was loaded.
bool broker_txn_is_used(const struct broker_topic *topic);
// Number of aborted transactions whose messages may still be stored.
uint64_t broker_txn_aborted_count(const struct broker_topic *topic);
void broker_txn_topic_stats(const struct broker_topic *topic, struct broker_txn_stats *stats);
// Returns false if the topic does not know the transaction. Sets `first` to the position of its
// first message, or to -1:-1 if that is not known any more.
bool broker_txn_is_on_topic(const struct broker_topic *topic, const struct broker_txn_id *id,
                            struct proto_ml_position *first, bool *is_aborted);

struct broker_ack_stats {
    const char *state;
    uint64_t open, committed, aborted;
    uint64_t commit_ms;  // sum of the times from the request to commit until it was stored
    uint64_t replay_began_ms, replayed_ms;
    const struct broker_txn_watermark *watermarks;  // uthash by coordinator
};
void broker_txn_ack_stats(const struct broker_subscription *subscription,
                          struct broker_ack_stats *stats);
// Returns the log of the acknowledgements. NULL: it does not exist, or is being opened.
const struct managed_ledger *broker_txn_ack_ledger(const struct broker_subscription *subscription);
// Returns false if the transaction has acknowledged nothing here. Sets `upto` to its cumulative
// acknowledgement, or to -1:-1 if it has none.
bool broker_txn_is_on_subscription(const struct broker_subscription *subscription,
                                   const struct broker_txn_id *id, struct proto_ml_position *upto);
// Whether a transaction has acknowledged the message `index` of the entry, or with -1 any of its
// messages.
bool broker_txn_holds_entry(const struct broker_subscription *subscription, uint64_t ordinal,
                            int64_t index);
// Adds the entries of which transactions have acknowledged a message.
void broker_txn_held_collect(const struct broker_subscription *subscription,
                             struct broker_ordinal_set *set);

#endif
