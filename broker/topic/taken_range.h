// The range of entries that were removed from the backlog of a replicator, stored as numbers of its
// cursor.
#ifndef GEMINGA_BROKER_TOPIC_TAKEN_RANGE_H
#define GEMINGA_BROKER_TOPIC_TAKEN_RANGE_H

#include <stdint.h>

struct broker_subscription;

// A single range of ordinals that encloses all entries that a time to live, a quota or an operator
// has removed from the backlog. It is empty if `before` >= `last`. The cursor must be durable.
struct broker_taken {
    uint64_t before, last;
};
struct broker_taken broker_taken_load(const struct broker_subscription *cursor);
// Adds the entries that the cursor has passed since `before`. Call it in the turn that moved the
// cursor, so that both are stored together. Does nothing for a backward move, or if `cursor` is no
// replicator.
void broker_taken_add(const struct broker_subscription *cursor, uint64_t before);
// Like broker_taken_add, but adds a given range that a time to live or a quota removes, regardless
// of the cursor's position.
void broker_taken_widen(const struct broker_subscription *cursor, struct broker_taken added);
// Cuts the range at `ordinal`, since the entries after it are sent again.
void broker_taken_cut(const struct broker_subscription *cursor, uint64_t ordinal);

#endif
