// Finds out which values of a replicated topic are final: no other cluster still has an older value
// to send. Compaction keeps each tombstone until it is final.
//
// Each cluster's admin API is asked where its topic ends, and whether its replicator to this
// cluster has come that far. Both Apache's brokers and Geminga's can answer that.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_SETTLING_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_SETTLING_H

#include "broker/topic/topic.h"

// An entry is final if it lies at or before `sent` and its version is at most `time_us`: all older
// values are in the log up to the ordinal `arrived`. In a zeroed struct no entry is final.
struct replication_settled {
    struct proto_ml_position sent;
    uint64_t time_us, arrived;
};

struct replication_settling;
// `settled` is NULL if a cluster has a backlog or does not answer.
typedef void replication_settled_fn(struct broker_topic *topic,
                                    const struct replication_settled *settled);

// `done` runs once, in a later turn and within a few seconds. Returns NULL, and nothing follows, if
// the topic has no partners, or one of them cannot be asked now.
struct replication_settling *replication_settling_start(struct broker_topic *topic,
                                                        replication_settled_fn *done);
void replication_settling_cancel(struct replication_settling *self);  // `done` follows soon

bool replication_has_peers(const struct broker_topic *topic);

#endif
