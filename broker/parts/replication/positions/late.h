// A subscription is LATE if a promoted cluster has created it behind some entries. It counts them
// as acknowledged, and they may be the backlog of a namesake that had not arrived. So the other
// cluster takes its positions only for a subscription from the time of that promotion or later.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_LATE_H
#define GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_LATE_H

#include "broker/topic/subscription.h"

// Returns the epoch of the namespace in which it was created, or 0 if it is not late.
uint64_t replication_late_epoch(const struct broker_subscription *subscription);
void replication_late_note(struct broker_subscription *subscription, bool is_late);
// The other cluster has just created the subscription, or a client has on the standby.
void replication_follower_note(struct broker_subscription *subscription);
// Whether the subscription is older than a late one of the other cluster.
bool replication_precedes(const struct broker_subscription *subscription, uint64_t late_epoch);

#endif
