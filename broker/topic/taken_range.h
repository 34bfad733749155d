// The range of entries that were removed from the backlog of a replicator, stored as numbers of its
// cursor.
#ifndef GEMINGA_BROKER_TOPIC_TAKEN_RANGE_H
#define GEMINGA_BROKER_TOPIC_TAKEN_RANGE_H

#include <stdint.h>

struct broker_subscription;

// One range of ordinals around all entries that a time to live, a quota or an operator has removed
// from the backlog. It is empty unless `before` is below `last`. The cursor must be durable.
struct broker_taken {
    uint64_t before, last;
};
struct broker_taken broker_taken_load(const struct broker_subscription *cursor);
// Adds the entries that the cursor has passed since `before`. Call it in the turn that has moved
// the cursor, so that both are stored at once. It ignores subscriptions, and a backward move.
void broker_taken_add(const struct broker_subscription *cursor, uint64_t before);
// Like broker_taken_add, for entries that a time to live or a quota removes, wherever the cursor
// is.
void broker_taken_widen(const struct broker_subscription *cursor, struct broker_taken added);
// Cuts the range at `ordinal`, since the entries after it are sent again.
void broker_taken_cut(const struct broker_subscription *cursor, uint64_t ordinal);

#endif
