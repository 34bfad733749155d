// What the cursor of a group's subscription stores for geo-replication. A group is a mirror
// (broker/topic/mirror.h) or a share group of Kafka. Its position is replicated automatically,
// including resets and its deletion, but only to Geminga 0.4 or later.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_GROUP_STATE_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_GROUP_STATE_H

#include "broker/topic/subscription.h"

#define REPLICATION_SHARE_MARK "geminga.group.isShared"  // the cursor of a share group has it

// The values are stored.
enum replication_group_flag {
    // The subscription was created while its topic was replicated, for a group created no earlier
    // than its namespace became shared. Two groups of the same name that both lack the flag may be
    // unrelated, and are left alone.
    REPLICATION_GROUP_IS_COMMON = 1 << 0,
    REPLICATION_GROUP_IS_COPY = 1 << 1,  // another cluster has moved it last
    REPLICATION_GROUP_IS_KEPT = 1 << 2,  // an operator keeps it here
    // A share group that has yet to receive compacted messages, which its copy in another cluster
    // would miss.
    REPLICATION_GROUP_READS_COMPACTED = 1 << 3,
    // Messages before its cursor were not consumed: they are compacted or deleted.
    REPLICATION_GROUP_IS_BEHIND_LOG = 1 << 4,
    REPLICATION_GROUP_IS_BEYOND_LOG = 1 << 5,  // its committed offset lies behind the end
    // Actions that another cluster has requested and the mirror's coordinator still has to do.
    REPLICATION_GROUP_ADVANCES = 1 << 6,
    REPLICATION_GROUP_GOES_BACK = 1 << 7,
    REPLICATION_GROUP_IS_DELETED = 1 << 8,
    REPLICATION_GROUP_HAS_WAITED = 1 << 9,      // the next move is newer than the reset or deletion
    REPLICATION_GROUP_HAS_COMMITTED = 1 << 10,  // the coordinator has stored `arrived`
    // The subscription was created for another cluster's Kafka group that lacks IS_COMMON. It
    // follows that group until it is known whether this cluster has an old group of that name, too.
    REPLICATION_GROUP_IS_TENTATIVE = 1 << 11,
    // For any kind of subscription: another cluster has reported one of the same name that it has
    // created itself. The two do not share settings.
    REPLICATION_GROUP_IS_SEPARATE = 1 << 12,
    // Stored flags may have the bits 13 and 14, which mean nothing.
};

struct replication_group {
    int64_t flags;
    int64_t epoch;        // rises with each reset; acknowledgements of a lower one are ignored
    int64_t moved_ms;     // when a client of this cluster last moved it
    int64_t heard_ms;     // `moved_ms` of the cluster that has reported last, by its clock
    int64_t arrived;      // the offset that is committed for another cluster, until its move; or -1
};

bool replication_is_group(const struct broker_subscription *subscription);
struct replication_group replication_group_load(const struct broker_subscription *subscription);
void replication_group_store(struct broker_subscription *subscription,
                             const struct replication_group *group);
// Sets or clears flags.
void replication_group_flag(struct broker_subscription *subscription, int64_t flags, bool is_set);

// Called when a group of this cluster, created at `born_ms`, has created the subscription.
void replication_group_record_creation(struct broker_subscription *subscription, int64_t born_ms);
// Called when a group of this cluster uses the subscription. Returns true if the group is old and
// has taken over a tentative subscription; the caller then moves it to the group's own position.
bool replication_group_claim(struct broker_subscription *subscription, int64_t born_ms);
bool replication_group_is_tentative(const struct broker_subscription *subscription);

// A mirror is displaced if an operator or a quota has moved it without its group: its cursor then
// no longer says what was consumed. These functions ignore subscriptions that are not mirrors.
bool replication_mirror_is_past_trusted(const struct broker_subscription *subscription);
void replication_mirror_trust(struct broker_subscription *subscription);     // where it is now
void replication_mirror_reset_to_trusted(
    struct broker_subscription *subscription);  // if it is displaced

// Whether other clusters are told the position of a subscription of any kind.
bool replication_position_is_replicated(const struct broker_subscription *subscription);
// Whether the namespace is inherited (broker/records/namespace_sharing.h).
bool replication_groups_stay_local(const struct broker_topic *topic);
// Like replication_position_is_replicated, from the numbers of a stored cursor. Returns false if
// they are not a group's. Pure.
bool replication_stored_group_is_replicated(struct rt_bytes name,
                                            const struct proto_ml_number *numbers, size_t count);

// Positions among the numbers of a cursor: NAME.ledger and NAME.entry. -1:-1 if there is none.
struct proto_ml_position replication_cursor_position(const struct managed_cursor *cursor,
                                                     const char *name);
void replication_cursor_position_set(struct managed_cursor *cursor, const char *name,
                                     struct proto_ml_position position);
// Stores the cursor now, without a completion.
void replication_cursor_flush(struct managed_cursor *cursor);

#endif
