#include "broker/http/stats/key_stats.h"

#include "broker/topic/key_stats.h"

static void ranges_add(struct stats_value *out, const struct broker_keys *keys,
                       const struct broker_member *member) {
    struct broker_slot_range *ranges;
    size_t count = broker_key_stats_ranges(keys, member, &ranges);
    struct stats_value *list = stats_add(out, "keyHashRangeArrays", STATS_ARRAY);
    for (size_t i = 0; i < count; i++) {
        struct stats_value *range = stats_add(list, NULL, STATS_ARRAY);
        stats_integer(range, NULL, ranges[i].first);
        stats_integer(range, NULL, ranges[i].last);
    }
    rt_free(ranges);
}

static void slot_add(struct stats_value *list, const struct broker_draining_slot *slot) {
    struct stats_value *out = stats_add(list, NULL, STATS_OBJECT);
    stats_count(out, "hash", slot->number);
    stats_count(out, "unackMsgs", slot->unacked);
    stats_count(out, "blockedAttempts", slot->waiting);
}

// Returns the index of the holder's first slot. The slots are sorted by the addresses of holders.
static size_t first_slot_index_of(const struct broker_member *holder,
                                  const struct broker_draining_slot *slots, size_t count) {
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if ((uintptr_t)slots[middle].holder < (uintptr_t)holder)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

// Adds the draining slots of a consumer.
static void draining_hashes_add(struct stats_value *out, const struct broker_member *member,
                                const struct broker_draining_slot *slots, size_t count) {
    const size_t first = first_slot_index_of(member, slots, count);
    size_t end = first;
    uint64_t unacked = 0;
    for (; end < count && slots[end].holder == member; end++) unacked += slots[end].unacked;
    stats_count(out, "drainingHashesCount", end - first);
    stats_count(out, "drainingHashesClearedTotal", member->drained);
    stats_count(out, "drainingHashesUnackedMessages", unacked);
    struct stats_value *list = stats_add(out, "drainingHashes", STATS_ARRAY);
    for (size_t i = first; i < end; i++) slot_add(list, &slots[i]);
}

void key_stats_add(struct stats_value *out, const struct stats_value *consumers,
                   const struct broker_subscription *subscription) {
    const struct broker_keys *keys = &subscription->keys;
    struct broker_draining_slot *slots;
    uint64_t cleared = 0, unacked = 0;
    struct stats_value *one = consumers->first;
    if (subscription->type != BROKER_SUB_KEY_SHARED) return;
    size_t count = broker_key_stats_draining_slots(keys, &slots);
    for (size_t j = 0; j < count; j++) unacked += slots[j].unacked;
    rt_list_each (node, &subscription->consumers) {
        const struct broker_member *member =
            &rt_container_of(node, struct broker_consumer, link)->member;
        cleared += member->drained;
        if (!one) continue;
        draining_hashes_add(one, member, slots, count);
        ranges_add(one, keys, member);
        one = one->next;
    }
    stats_count(out, "drainingHashesCount", count);
    stats_count(out, "drainingHashesClearedTotal", cleared);
    stats_count(out, "drainingHashesUnackedMessages", unacked);
    rt_free(slots);
}
