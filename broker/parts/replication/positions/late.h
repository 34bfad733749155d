// A subscription of a standby namespace is LATE if it begins to travel behind some entries. It
// counts them as acknowledged, and they may be the backlog of a namesake in the other cluster that
// had not arrived. So that cluster takes its positions and its deletion only for a subscription
// that it has made as a follower since: as a copy, or for a client of the standby. A snapshot is in
// an old epoch, so a subscription keeps to the late epoch of the report that made or last reached
// it.
//
// One that begins to travel in a conflict is late wherever it stands, and also after a reset. Its
// namesake may be the copy of a subscription that this cluster has lost, and would follow it.
//
// Such a conflict need not be known. A copy is never older than its original, so both store the
// epoch of the namespace SINCE which they travel, and tell it in their reports. It is 0 for one
// that a client has made in the active cluster, which may be the successor of its namesake.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_LATE_H
#define GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_LATE_H

#include "broker/parts/replication/positions/report.h"
#include "broker/topic/subscription.h"

#define REPLICATION_START_ID "geminga.start.id"  // random; 0: the start has yet to be found

// Its start (starts.c) has to be found, and told before the next switch.
void replication_start_forget(struct broker_subscription *subscription);
// The same unless it has one. Whatever lets a namesake take its positions has to call this.
void replication_start_ensure(struct broker_subscription *subscription);
// Returns the epoch of the namespace in which it began to travel, or 0 if it is not late.
uint64_t replication_late_epoch(const struct broker_subscription *subscription);
// Whether it travels only because of standby mode, and the other cluster's namesake is another one.
bool replication_is_apart(const struct broker_subscription *subscription);
// It begins to travel. To be called before the cursor is stored with that mark.
void replication_late_note(struct broker_subscription *subscription);
void replication_late_forget(struct broker_subscription *subscription);  // it was reset
// The other cluster has just created the subscription, or a client has while this one is not
// active.
void replication_follower_note(struct broker_subscription *subscription);
// Whether standby mode has been turned off, and the subscription is older than that.
bool replication_outlasts_mode(const struct broker_subscription *subscription);
// The subscription was created as a copy of the one that `head` names, or has taken its report.
void replication_twin_note(struct broker_subscription *subscription,
                           const struct report_item *head);
// Returns the epoch since which it travels, or -1 if none is stored.
int64_t replication_since(const struct broker_subscription *subscription);
void replication_since_set(struct broker_subscription *subscription, int64_t epoch);  // or -1
// Stores the present epoch, or `least` if that is higher.
void replication_since_now(struct broker_subscription *subscription, uint64_t least);
// Whether the subscription is older than the late one that `head` or a tombstone names, or one of
// the two is a copy that is older than the other.
// `epoch_min`: see positions_epoch_min.
bool replication_precedes(const struct broker_subscription *subscription,
                          const struct report_item *head, int64_t epoch_min);

#endif
