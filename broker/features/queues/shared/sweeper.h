// A sweeper lets a feature judge the entries of a durable subscription that dispatch does not
// reach: the subscription has no consumers, they have no permits, or the entries are kept back. So
// the backlog shrinks without consumers.
//
// It goes through the unacknowledged entries once, in their order, up to the last readable one. New
// entries come from the topic's memory. It reads at most 1 MiB at a time, pauses after 2 ms of
// work, and rests while dispatch is reading for a consumer or memory is scarce.
//
// The feature does not get markers, undecodable entries, entries that a consumer has, or entries
// that an earlier feature stops in its `filter_entry`. If that earlier feature skips them (as for
// an aborted transaction), the sweeper acknowledges them. Entries that a consumer had are judged
// when the last consumer has left.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_SWEEPER_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_SWEEPER_H

#include "broker/topic/topic.h"

struct queue_sweeper;

// Embedded in the feature's state of the subscription.
struct queue_sweeper_owner {
    const struct broker_feature_kind *kind;  // the row
    // Returns true if the entry is to be acknowledged. It must not close the sweeper.
    bool (*removes)(struct queue_sweeper_owner *owner, const struct managed_entry *entry,
                    const struct broker_entry_facts *facts);
    // The sweeper waits while it has passed this many unacknowledged entries; 0 means no limit. The
    // feature may change it at any time.
    uint64_t kept_max;
    // Whether an entry is passed without being read. May be NULL.
    bool (*skips)(struct queue_sweeper_owner *owner, uint64_t ordinal);
};

// Creates a sweeper, which starts by itself at the mark-delete position.
struct queue_sweeper *queue_sweeper_new(struct broker_subscription *subscription,
                                        struct queue_sweeper_owner *owner);
// To be called when the subscription (`before_subscription_close`) or the topic (`on_topic_close`)
// closes, or earlier. The owner is not used any more. NULL: does nothing.
void queue_sweeper_close(struct queue_sweeper *sweeper);

// Tells the sweeper that there may be new entries (`on_dispatch_wake`). The call is cheap.
void queue_sweeper_wake(struct queue_sweeper *sweeper);
// Begins again at the mark-delete position: after a reset (`on_cursor_reset`), or when the
// feature's rule changes.
void queue_sweeper_rewind(struct queue_sweeper *sweeper);
// Judges this entry once more, unless it is acknowledged by then.
void queue_sweeper_revisit(struct queue_sweeper *sweeper, uint64_t ordinal);
// Returns the number of unacknowledged entries that the sweeper has not reached yet.
uint64_t queue_sweeper_unexamined(const struct queue_sweeper *sweeper);
// Returns an ordinal before which the sweeper has reached all entries.
uint64_t queue_sweeper_first_unexamined(const struct queue_sweeper *sweeper);

#endif
