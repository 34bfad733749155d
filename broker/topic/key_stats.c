#include "broker/topic/key_stats.h"

#include <stdlib.h>

static const struct broker_slot_item *highest_slot_range(const struct broker_keys *keys) {
    return broker_slot_index_before(&keys->shares, BROKER_SLOTS);
}

// A share's range of slots begins after the previous share's number and ends at its own.
static struct broker_slot_range share_slot_range(const struct broker_keys *keys,
                                                 const struct broker_share *share) {
    uint32_t last = share->place.number;
    const struct broker_slot_item *before = broker_slot_index_before(&keys->shares, last);
    uint32_t first = before ? before->number + 1 : keys->has_halves ? 0 : 1;
    return (struct broker_slot_range){(int32_t)(keys->is_sticky ? share->first : first),
                                      (int32_t)last};
}

static int range_compare(const void *a, const void *b) {
    const struct broker_slot_range *left = a, *right = b;
    return (left->first > right->first) - (left->first < right->first);
}

static size_t ranges_join(struct broker_slot_range *ranges, size_t count) {
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (kept && ranges[kept - 1].last + 1 == ranges[i].first)
            ranges[kept - 1].last = ranges[i].last;
        else
            ranges[kept++] = ranges[i];
    }
    return kept;
}

size_t broker_key_stats_ranges(const struct broker_keys *keys, const struct broker_member *member,
                               struct broker_slot_range **ranges) {
    struct broker_slot_range *list = rt_alloc_zero(member->share_count + 1, sizeof(*list));
    size_t count = 0;
    for (size_t i = 0; i < member->share_count; i++) {
        const struct broker_share *share = &member->shares[i];
        // If points of several members have the same number, the oldest one counts.
        if (broker_slot_index_from(&keys->shares, share->place.number) == &share->place)
            list[count++] = share_slot_range(keys, share);
    }
    // On a ring, the lowest point also has the slots after the highest one.
    const struct broker_slot_item *last = highest_slot_range(keys);
    if (!keys->is_sticky && last && last->number < BROKER_SLOTS - 1 &&
        broker_keys_owner(keys, BROKER_SLOTS - 1) == member)
        list[count++] = (struct broker_slot_range){(int32_t)last->number + 1, BROKER_SLOTS - 1};
    qsort(list, count, sizeof(*list), range_compare);
    *ranges = list;
    return ranges_join(list, count);
}

static int draining_slot_compare(const void *a, const void *b) {
    const struct broker_draining_slot *left = a, *right = b;
    uintptr_t one = (uintptr_t)left->holder, other = (uintptr_t)right->holder;
    if (one != other) return one > other ? 1 : -1;
    return (left->number > right->number) - (left->number < right->number);
}

size_t broker_key_stats_draining_slots(const struct broker_keys *keys,
                                       struct broker_draining_slot **slots) {
    struct broker_draining_slot *list = rt_alloc_zero(keys->slots.count + 1, sizeof(*list));
    const struct broker_slot_item *place = broker_slot_index_from(&keys->slots, 0);
    size_t count = 0;
    for (; place; place = broker_slot_index_next(&keys->slots, place)) {
        const struct broker_slot *slot = rt_container_of(place, struct broker_slot, place);
        if (broker_keys_is_draining(keys, slot))
            list[count++] = (struct broker_draining_slot){slot->holder, place->number, slot->sent,
                                                          slot->waiting.count};
    }
    qsort(list, count, sizeof(*list), draining_slot_compare);
    *slots = list;
    return count;
}
