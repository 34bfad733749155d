// Sends the exact positions of a topic's replicated subscriptions and Kafka groups to another
// cluster, and waits until that cluster has stored them. A planned switch repeats nothing then.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_HANDOVER_H
#define GEMINGA_BROKER_PARTS_REPLICATION_HANDOVER_H

#include "broker/topic/topic.h"

// Owned by the caller until `done`.
struct replication_handover {
    // Runs once, in a later turn; the topic is held until it returns.
    //   RT_ENOTFOUND     the topic has no replicator to that cluster
    //   RT_EUNSUPPORTED  its broker there is Apache's or older than 0.4
    //   RT_ETIMEDOUT     no confirmation has come
    //   RT_EAGAIN        the topic closes
    void (*done)(struct replication_handover *handover, rt_err err);
};

// Covers what was acknowledged or committed before the call. The request follows the topic's
// backlog, so success also means that all earlier messages have arrived, unless the topic has no
// such subscription or group: then it succeeds at once. The topic must be ready.
void replication_handover_start(struct broker_topic *topic, const char *cluster,
                                uint64_t timeout_ms, struct replication_handover *handover);

#endif
