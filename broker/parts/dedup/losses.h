// What deduplication knows of replicated messages that a topic has lost.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_DEDUP_LOSSES_H
#define GEMINGA_BROKER_PARTS_DEDUP_LOSSES_H

#include "broker/topic/marker_entry.h"
#include "broker/topic/topic.h"

// Whether another cluster still has messages that this topic had confirmed and does not have.
bool broker_dedup_has_lost(const struct broker_topic *topic);

// The last message of a replicator that the topic has stored, also if it is trimmed.
struct broker_dedup_last {
    struct proto_ml_position position;  // in the source topic; ledger -1: there is none
    uint64_t ledger_ms;                 // the latest date of the source's ledgers; 0: not known
};
// `replicator` is the name of its producer. A topic that is ready has loaded this.
struct broker_dedup_last broker_dedup_last_of(const struct broker_topic *topic,
                                              struct rt_bytes replicator);
// Whether the replicator has passed over the entry with this metadata, and has sent later ones.
// Then sets `next` to the source position that ends the gap.
bool broker_dedup_gap_find(const struct broker_topic *topic, struct rt_bytes replicator,
                           struct rt_bytes metadata, struct proto_ml_position *next);

// Appends " MOST/LEAST" for each transaction of which a standby has only a part (torn.h).
void broker_dedup_torn_print(const struct broker_topic *topic, struct rt_buf *text);
void broker_dedup_torn_forget(struct broker_topic *topic);

#endif
