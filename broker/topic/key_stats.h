// What statistics show of a Key_Shared subscription: which hashes each consumer gets, and which of
// them drain. Pure.
//
// Each function allocates its result, which the caller frees with rt_free, and returns its length.
#ifndef GEMINGA_BROKER_TOPIC_KEY_STATS_H
#define GEMINGA_BROKER_TOPIC_KEY_STATS_H

#include "broker/topic/keys.h"

// The slots of a member, in ascending order. Adjacent ranges are joined.
size_t broker_key_stats_ranges(const struct broker_keys *keys, const struct broker_member *member,
                               struct broker_slot_range **ranges);

// A slot that has moved to another member. Its new entries wait until `holder`, the former member,
// has acknowledged the earlier ones.
struct broker_draining_slot {
    const struct broker_member *holder;
    uint32_t number;
    uint64_t unacked, waiting;  // numbers of entries
};
// All slots that drain, sorted by the addresses of their holders.
size_t broker_key_stats_draining_slots(const struct broker_keys *keys,
                                       struct broker_draining_slot **slots);

#endif
