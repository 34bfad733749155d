#include "broker/features/queues/shared/waiting_set.h"

#include "broker/features/queues/priorities/priorities.h"

void queue_waiting_clear(struct queue_waiting_set *set) {
    for (unsigned level = 0; level < set->level_count; level++)
        broker_ordinal_set_clear(&set->levels[level]);
    rt_free(set->levels);
    *set = (struct queue_waiting_set){0};
}

// The settings may have changed since an entry was added, so any level may have it.
static bool has_ordinal(const struct queue_waiting_set *set, uint64_t ordinal) {
    for (unsigned level = 0; level < set->level_count; level++) {
        if (broker_ordinal_set_has(&set->levels[level], ordinal)) return true;
    }
    return false;
}

void queue_waiting_add(struct queue_waiting_set *set,
                       const struct broker_subscription *subscription, uint64_t ordinal) {
    unsigned level = 0;
    if (has_ordinal(set, ordinal)) return;
    if (subscription->is_ranked && subscription->type == BROKER_SUB_SHARED)
        (void)broker_priority_of(subscription->topic, ordinal, &level);
    if (level >= set->level_count)
        set->levels = rt_realloc(set->levels, (level + 1) * sizeof(*set->levels));
    while (set->level_count <= level)
        set->levels[set->level_count++] = (struct broker_ordinal_set){0};
    set->count += broker_ordinal_set_add(&set->levels[level], ordinal);
}

void queue_waiting_remove(struct queue_waiting_set *set, uint64_t ordinal) {
    for (unsigned level = 0; level < set->level_count; level++) {
        if (!broker_ordinal_set_remove(&set->levels[level], ordinal)) continue;
        set->count--;
        set->removed++;
    }
}

uint64_t queue_waiting_first(const struct queue_waiting_set *set,
                             const struct broker_subscription *subscription) {
    uint32_t fairness = broker_priorities_fairness(subscription);
    bool takes_oldest = fairness && set->removed % fairness == fairness - 1;
    uint64_t first = 0;
    for (unsigned level = set->level_count; level-- && (!first || takes_oldest);) {
        uint64_t oldest = broker_ordinal_set_next(&set->levels[level], 1);
        if (oldest && (!first || oldest < first)) first = oldest;
    }
    return first;
}

bool queue_waiting_has_higher_priority(const struct queue_waiting_set *set,
                                       const struct broker_subscription *subscription,
                                       uint64_t ordinal) {
    unsigned level = 0;
    if (!subscription->is_ranked || broker_priorities_fairness(subscription) ||
        !broker_priority_of(subscription->topic, ordinal, &level))
        return false;
    while (++level < set->level_count) {
        if (set->levels[level].count) return true;
    }
    return false;
}
