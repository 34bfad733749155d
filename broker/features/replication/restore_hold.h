// A restored cluster lacks messages that other clusters have. If both clusters run Geminga 0.4, one
// of them notices (dedup/source_gaps.h, positions/lacks.h). With an older partner perhaps neither
// does. A local subscription's position would then acknowledge those messages in the partner.
//
// So after `geminga restore adopt`, a topic with such a partner HOLDS the positions of its
// subscriptions: they send no snapshots. A subscription's hold ends when another cluster has
// consumed beyond the restore by itself, or when an operator ends it. A subscription or topic that
// is created later may be one that the restore has lost. So it is held, too, unless `geminga
// restore finish` has run before.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_RESTORE_HOLD_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_RESTORE_HOLD_H

#include "broker/topic/topic.h"

// Called when the cursor's replicator is connected. `is_old`: the other cluster runs Apache Pulsar,
// or Geminga before 0.4. Returns true if a hold begins; it is not stored yet.
bool replication_hold_decide(struct broker_subscription *cursor, bool is_old);
// Whether the cursor's replicator has not connected since the cluster was adopted or its custody
// came into doubt.
bool replication_hold_is_undecided(const struct broker_subscription *cursor);
// Whether an undecided replicator may still put the subscription on hold. An update written now
// would wait in its backlog.
bool replication_may_be_held(const struct broker_subscription *subscription);
bool replication_is_held(const struct broker_subscription *subscription);
// Called when another cluster has consumed up to this ordinal, or with UINT64_MAX when an operator
// ends the hold.
void replication_hold_release(struct broker_subscription *subscription, uint64_t ordinal);

#endif
