// Where a subscription with readCompacted is. Until the end of the last compaction it gets entries
// of the compacted ledger (broker/features/compaction). Their originals may have been deleted from
// the log, and then they have no ordinals, so the place is a position.
//
// A durable subscription stores `start` with the position of its cursor. It also remembers the
// entries that it has dispatched: what lies before the first unacknowledged one was acknowledged or
// left out by a compaction, and counts as acknowledged.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_PLACE_H
#define GEMINGA_BROKER_TOPIC_PLACE_H

#include "proto/pulsar/managed_ledger.h"

struct broker_subscription;
struct managed_entry;

struct broker_place {
    struct proto_ml_position next;   // the first position that was not dispatched yet
    struct proto_ml_position start;  // the first one that is not acknowledged

    struct proto_ml_position
        passed;  // private from here; all before it were dispatched or left out
    // Dispatched entries from this position on were too many to be remembered.
    struct proto_ml_position untracked;
    bool has_untracked;
    struct broker_place_entry *entries;  // dispatched, in order, from index `first` on
    size_t first, count, capacity;
};

// Gives a durable subscription the place that its cursor has stored, if any.
void broker_place_load(struct broker_subscription *subscription);
// Removes the place, since the subscription is read without readCompacted from now on.
void broker_place_remove(struct broker_subscription *subscription);
void broker_place_free(struct broker_place *place);

// Called when an operator has skipped to the mark-delete position, or with `is_all` to the end of
// the topic. A durable subscription without consumers gets a place, because its first consumer with
// readCompacted cannot tell a skipped log that was trimmed from one that the subscription never
// had. Returns whether dispatch has to be rewound, since it is at skipped entries.
bool broker_place_skip(struct broker_subscription *subscription, bool is_all);

// Whether a durable subscription may have to acknowledge compacted entries that were trimmed from
// the log.
bool broker_place_is_before_log(const struct broker_subscription *subscription);

// The following functions do nothing for a subscription without a place. broker_place_rewind
// restarts dispatch at the first position that is not acknowledged.
void broker_place_rewind(struct broker_subscription *subscription);
// Called when the mark-delete position was set or skipped to, so nothing before it is to be
// delivered.
void broker_place_follow_mark(struct broker_subscription *subscription);
// Called when the subscription was reset to the mark-delete position, which may lie before its
// place.
void broker_place_reset(struct broker_subscription *subscription);
// Called when a new entry was dispatched. `is_owed`: a consumer has to acknowledge it.
void broker_place_dispatched(struct broker_subscription *subscription,
                             const struct managed_entry *entry, bool is_owed);
// Called when all entries up to this position were dispatched or left out by a compaction.
void broker_place_passed(const struct broker_subscription *subscription,
                         struct proto_ml_position last);
// Called when entries of the log were acknowledged.
void broker_place_update(struct broker_subscription *subscription);
// Called when the entry at this position, which the log may no longer have, was acknowledged, or
// with `is_cumulative` all up to it.
void broker_place_ack(struct broker_subscription *subscription, struct proto_ml_position position,
                      bool is_cumulative);

#define BROKER_POSITION_LATEST ((struct proto_ml_position){INT64_MAX, 0})

static inline int broker_position_compare(struct proto_ml_position a, struct proto_ml_position b) {
    if (a.ledger != b.ledger) return a.ledger < b.ledger ? -1 : 1;
    return (a.entry > b.entry) - (a.entry < b.entry);
}

static inline struct proto_ml_position broker_position_next(struct proto_ml_position position) {
    position.entry++;
    return position;
}

#endif
