// The unacknowledged deliveries of a channel, by their tags. Any order of acknowledgements takes
// logarithmic time for each. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_TAGS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_TAGS_H

#include "runtime/bytes.h"

struct amqp_unacked {
    uint64_t tag;
    uint64_t deadline_ns;    // of the consumer timeout
    struct amqp_held *held;  // NULL: a gap in the table
    struct amqp_subscriber *subscriber;
};

// Zeroed at first. The items from `first` to `end` are sorted by tag, and the first one is never a
// gap.
struct amqp_tags {
    struct amqp_unacked *items;
    size_t first, end, capacity;
    size_t count;  // without gaps
};

void amqp_tags_fini(struct amqp_tags *tags);
// Unless the item's tag is the largest, call amqp_tags_sort before the next look-up.
void amqp_tags_add(struct amqp_tags *tags, struct amqp_unacked item);
void amqp_tags_sort(struct amqp_tags *tags);
// These return NULL if there is none. An item is valid until the table changes.
struct amqp_unacked *amqp_tags_find(const struct amqp_tags *tags, uint64_t tag);
struct amqp_unacked *amqp_tags_oldest(const struct amqp_tags *tags);
const struct amqp_unacked *amqp_tags_most_urgent(const struct amqp_tags *tags);
struct amqp_unacked amqp_tags_take(struct amqp_tags *tags, struct amqp_unacked *item);

#endif
