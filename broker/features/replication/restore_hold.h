// A restored cluster lacks messages that other clusters have. Between clusters of Geminga 0.4 one
// of the two notices that (dedup/source_gaps.h, positions/lacks.h). With an older partner neither
// may, and the position of a subscription here would acknowledge those messages there.
//
// So after `geminga restore adopt`, a topic with such a partner HOLDS the positions of its
// subscriptions: they tell no snapshots. The hold of a subscription ends when another cluster has
// consumed beyond the restore by itself, or when an operator says so. A subscription or topic that
// is created here later may be one that the restore has lost, so it is held, too, unless `geminga
// restore finish` has run before.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_RESTORE_HOLD_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_RESTORE_HOLD_H

#include "broker/topic/topic.h"

// Called when the replicator of this cursor is connected. `is_old` means that its cluster is
// Apache's or older than 0.4. Returns true if that begins a hold, which is not stored yet.
bool replication_hold_decide(struct broker_subscription *cursor, bool is_old);
// Whether the cursor is of a replicator that has not been connected since the doubt or the
// adoption began.
bool replication_hold_is_undecided(const struct broker_subscription *cursor);
// Whether an undecided replicator may yet hold the subscription. An update would wait in its
// backlog.
bool replication_may_be_held(const struct broker_subscription *subscription);
bool replication_is_held(const struct broker_subscription *subscription);
// Called when another cluster has consumed up to this ordinal, or with UINT64_MAX when an operator
// ends the hold.
void replication_hold_release(struct broker_subscription *subscription, uint64_t ordinal);

#endif
