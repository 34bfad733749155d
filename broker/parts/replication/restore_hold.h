// A restored cluster lacks messages that other clusters have. Between clusters of Geminga 0.4 one
// of the two notices that (dedup/source_gaps.h, positions/lacks.h). With an older partner neither
// may, and the position of a subscription here would acknowledge those messages there.
//
// So after `geminga restore adopt`, a topic with such a partner HOLDS the positions of its
// subscriptions: they tell no snapshots. The hold of a subscription ends when another cluster has
// consumed beyond the restore by itself, or when an operator says so. Replicators and subscriptions
// that are created more than a day after the adoption have nothing to do with it.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_RESTORE_HOLD_H
#define GEMINGA_BROKER_PARTS_REPLICATION_RESTORE_HOLD_H

#include "broker/topic/topic.h"

// The cluster of this replicator's cursor is Apache's or older than 0.4. Returns true if that
// begins a hold, which is not stored yet.
bool replication_hold_begin(struct broker_subscription *cursor);
bool replication_is_held(const struct broker_subscription *subscription);
// Another cluster has consumed up to this ordinal. UINT64_MAX: an operator ends the hold.
void replication_hold_release(struct broker_subscription *subscription, uint64_t ordinal);

#endif
