// The patterns of LIKE: `%` stands for any characters, and `_` for one character of UTF-8. A match
// takes at most as many steps as the product of the sizes of pattern and text. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_LIKE_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_LIKE_H

#include "runtime/arena.h"

struct filter_like {
    const uint16_t *items;  // bytes, and the two wildcards
    size_t count;
};

// `escape` is one character, or empty. In front of `%`, `_` or itself it makes that character an
// ordinary one. Elsewhere it is an ordinary character itself, as in ActiveMQ.
struct filter_like filter_like_compile(struct rt_bytes pattern, struct rt_bytes escape,
                                       struct rt_arena *arena);
// Subtracts its steps from `*work`, and gives up when that is negative.
bool filter_like_matches(struct filter_like like, struct rt_bytes text, int64_t *work);

#endif
