// The feature `positions`: replicates the exact positions of subscriptions between clusters that
// run Geminga 0.4. README.md says how. A topic that is not replicated sends nothing.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_POSITIONS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_POSITIONS_H

#include "broker/features/replication/positions/group_state.h"
#include "broker/topic/topic.h"

struct replicated_subscriptions;

// Called when a client of this cluster has moved a group's position. `goes_back`: back to messages
// that were consumed.
void replication_on_group_moved(struct broker_subscription *subscription, bool goes_back);
// Sets, for an operator, whether the group and the groups of that name in other clusters are one
// group.
void replication_group_replicate(struct broker_subscription *subscription, bool is_wanted);
// Called when a client of this cluster deletes a group, before its subscription is deleted.
void replication_on_group_deleted(struct broker_subscription *subscription);

// Whether other clusters have ever been told the position of this durable subscription.
bool replication_position_was_reported(const struct broker_subscription *subscription);
// Withholds the subscription's acknowledgements up to this ordinal from other clusters. A snapshot
// would include them. So reports list only single entries, until another cluster has consumed that
// far by itself.
void replication_position_withhold(struct broker_subscription *subscription, uint64_t ordinal);

// MIRRORS. Their offsets belong to group coordinators, which only broker/service can reach.

enum replication_commit {
    REPLICATION_COMMIT_PENDING,  // what the flags of the group ask for, if anything
    REPLICATION_COMMIT_RENEWS    // and the mirror is checked, and its offset must not expire
};
// Asks the coordinator to commit the mirror's offset, and calls replication_on_mirror_committed in
// a later turn. Returns false instead if there is nothing to do.
typedef bool replication_commit_fn(void *context, struct broker_subscription *mirror,
                                   enum replication_commit commit);
void replication_serve_mirrors(struct broker_topics *topics, replication_commit_fn *commit,
                               void *context);
// Called when a commit has ended. Unless `is_done`, it is repeated.
void replication_on_mirror_committed(struct broker_subscription *mirror, bool is_done);
// Called when the coordinator has moved the mirror. A commit that it refused before may now
// succeed.
void replication_mirror_commit_later(struct broker_subscription *mirror);

// FOR THE REST OF broker/features/replication

// Adds the feature to a topic. `snapshots` lasts as long as the topic.
void replication_positions_add(struct broker_topic *topic,
                               struct replicated_subscriptions *snapshots, uint64_t tick_ms);
// Reports all positions again. A cluster that was just added, or was unreachable, may lack them.
void replication_positions_repeat_reports(struct broker_topic *topic);
// Called when a report may not have been stored. The subscriptions stay active. They report their
// state again only once the log accepts entries, since doing so delays the trimming that full
// bookies need.
void replication_positions_record_lost(struct broker_topic *topic);
void replication_positions_repeat_after_loss(struct broker_topic *topic);
// Whether a group needs snapshots, and another cluster accepts reports.
bool replication_positions_need_snapshots(const struct broker_topic *topic);
void replication_positions_on_search_done(
    struct broker_topic *topic);  // a search for snapshots has ended

// Logs and reports that another cluster has an independent subscription of the same name.
void replication_record_conflict(struct broker_subscription *subscription);

#endif
