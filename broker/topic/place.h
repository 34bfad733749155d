// The "place": the read position of a subscription with readCompacted. Up to the end of the last
// compaction, the subscription gets entries of the compacted ledger (broker/features/compaction).
// Originals that were deleted from the log have no ordinals, so the place is a (ledger, entry)
// position.
//
// A durable subscription stores `start` with the position of its cursor. The cursor also keeps the
// later positions that were acknowledged, or that dispatch has passed because a compaction had
// removed them (broker/storage/log/cursor_positions.h). `start` advances over them.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_PLACE_H
#define GEMINGA_BROKER_TOPIC_PLACE_H

#include "broker/storage/log/position.h"

struct broker_subscription;
struct managed_entry;

struct broker_place {
    struct proto_ml_position next;   // the first position that was not dispatched yet
    struct proto_ml_position start;  // the first one that is not acknowledged
    // Private. All positions before it were dispatched or left out.
    struct proto_ml_position passed;
};

// Gives a durable subscription the place that its cursor has stored, if any.
void broker_place_load(struct broker_subscription *subscription);
// Removes the place, since the subscription is read without readCompacted from now on.
void broker_place_remove(struct broker_subscription *subscription);
void broker_place_free(struct broker_place *place);

// Called when an operator has skipped to the mark-delete position, or to the end of the topic if
// `is_all`. Returns whether dispatch is at skipped entries and must be rewound. A durable
// subscription without consumers is given a place here. Otherwise its first readCompacted consumer
// could not tell skipped and trimmed entries from entries that the subscription never had.
bool broker_place_skip(struct broker_subscription *subscription, bool is_all);

// Whether a durable subscription may have to acknowledge compacted entries that were trimmed from
// the log.
bool broker_place_is_before_log(const struct broker_subscription *subscription);

// Whether a durable subscription has acknowledged the entry, which may be gone from the log.
bool broker_place_has_acked(const struct broker_subscription *subscription,
                            struct proto_ml_position position);

// The following functions do nothing for a subscription without a place. broker_place_rewind
// restarts dispatch at the first position that is not acknowledged.
void broker_place_rewind(struct broker_subscription *subscription);
// Called after a set or skip of the mark-delete position. Earlier entries must not be delivered.
void broker_place_follow_mark(struct broker_subscription *subscription);
// Called after a reset of the subscription. The new mark-delete position may lie before its place.
void broker_place_reset(struct broker_subscription *subscription);
// Called when a new entry was dispatched. `is_owed`: a consumer has to acknowledge it.
void broker_place_dispatched(struct broker_subscription *subscription,
                             const struct managed_entry *entry, bool is_owed);
// Called when all entries up to this position were dispatched or left out by a compaction.
void broker_place_passed(const struct broker_subscription *subscription,
                         struct proto_ml_position last);
// Called when entries of the log were acknowledged.
void broker_place_update(struct broker_subscription *subscription);
// Called when the entry at `position` was acknowledged, or all entries up to it if `is_cumulative`.
// The entry may be gone from the log.
void broker_place_ack(struct broker_subscription *subscription, struct proto_ml_position position,
                      bool is_cumulative);

#define BROKER_POSITION_LATEST ((struct proto_ml_position){INT64_MAX, 0})

#endif
