#include "broker/features/queues/priorities/ranking.h"

#include "broker/topic/blocked_reason.h"

enum { ROOM_FIRST = 16, ROOM_MAX = MANAGED_GATHER_MAX };

// The state of one call of priority_ranking_choose.
struct round {
    struct priority_ranking *ranking;
    struct priority_index *index;
    struct broker_subscription *subscription;
    const struct broker_acks *acks;
    uint64_t last;  // readable
};

static void returned_entries_clear(struct priority_ranking *ranking) {
    for (unsigned label = 0; label < ranking->width; label++)
        broker_ordinal_set_clear(&ranking->returned[label]);
}

void priority_ranking_fini(struct priority_ranking *ranking) {
    returned_entries_clear(ranking);
    broker_ordinal_set_clear(&ranking->oldest);
    rt_free(ranking->chosen);
    rt_free(ranking->marks);
    rt_free(ranking->returned);
    rt_free(ranking->heads);
}

// TAKING OVER

static void arrays_allocate(struct priority_ranking *ranking, unsigned width) {
    ranking->width = width;
    ranking->marks = rt_alloc_zero(width, sizeof(*ranking->marks));
    ranking->returned = rt_alloc_zero(width, sizeof(*ranking->returned));
    ranking->heads = rt_alloc_zero(width, sizeof(*ranking->heads));
    ranking->chosen = rt_alloc_zero(ROOM_MAX, sizeof(*ranking->chosen));
}

// Called when dispatch begins, or begins again at the mark-delete position.
static void ranking_restart(const struct round *round) {
    struct priority_ranking *ranking = round->ranking;
    if (!ranking->chosen) arrays_allocate(ranking, priority_levels_width(&round->index->levels));
    returned_entries_clear(ranking);
    for (unsigned label = 0; label < ranking->width; label++)
        ranking->marks[label] = round->subscription->next;
    ranking->known = round->acks->done + 1;
    ranking->awaited = 0;
    ranking->chosen_count = 0;
    ranking->room = ROOM_FIRST;
}

// Adapts the size of the next choice to how much of the last one was dispatched. Chosen entries
// that are still in `again` were not dispatched, as under a rate limit.
static void round_capacity_adapt(const struct round *round) {
    struct priority_ranking *ranking = round->ranking;
    unsigned count = ranking->chosen_count, left = 0;
    for (unsigned i = 0; i < count; i++)
        left += broker_ordinal_set_has(&round->subscription->again, ranking->chosen[i]);
    broker_ordinal_set_clear(&ranking->oldest);
    if (left)
        ranking->room = left < count ? count - left : 1;
    else if (count == ranking->room)
        ranking->room = 2 * count < ROOM_MAX ? 2 * count : ROOM_MAX;
    ranking->chosen_count = 0;
}

// Moves the entries of `set` to the `returned` sets of their labels. An entry at or after its
// label's mark is left out, since the mark will reach it.
static void returned_entries_sort_by_label(const struct round *round,
                                           struct broker_ordinal_set *set) {
    struct broker_ordinal_set taken = *set;
    *set = (struct broker_ordinal_set){0};
    for (uint64_t ordinal = 0; (ordinal = broker_ordinal_set_next(&taken, ordinal + 1));) {
        unsigned label = priority_levels_get(&round->index->levels, ordinal);
        if (ordinal < round->ranking->marks[label] && !broker_acks_has(round->acks, ordinal))
            (void)broker_ordinal_set_add(&round->ranking->returned[label], ordinal);
    }
    broker_ordinal_set_clear(&taken);
}

// Returns whether the round must wait for unknown labels. On a shadow topic unlabelled entries keep
// coming, so a wait covers only the entries that existed when it began. The round then stops before
// the first newer unlabelled entry.
static bool must_wait_for_unknown_labels(struct round *round) {
    struct priority_ranking *ranking = round->ranking;
    uint64_t unknown = priority_levels_next(&round->index->levels, round->acks, PRIORITY_UNKNOWN,
                                            ranking->known, round->last);
    uint64_t awaited = ranking->awaited ? ranking->awaited : round->last;
    if (!unknown) {
        if (ranking->known <= round->last) ranking->known = round->last + 1;
        ranking->awaited = 0;
        return false;
    }
    priority_index_schedule_scan(round->index);
    ranking->known = unknown;
    ranking->awaited = unknown <= awaited ? awaited : round->last;
    round->last = unknown - 1;
    return unknown <= awaited;
}

// CHOOSING

// Returns the label's next new entry, or 0. Skips entries that a feature keeps back; the feature
// returns them with broker_subscription_mark_due.
static uint64_t next_new_entry(const struct round *round, unsigned label) {
    uint64_t *mark = &round->ranking->marks[label];
    for (uint64_t found; (found = priority_levels_next(&round->index->levels, round->acks, label,
                                                       *mark, round->last));) {
        *mark = broker_features_next(round->subscription, found);
        if (*mark == found) return found;
        if (*mark > round->last) *mark = round->last + 1;
    }
    if (*mark <= round->last) *mark = round->last + 1;
    return 0;
}

static void label_next_entry_find(const struct round *round, unsigned label) {
    struct broker_ordinal_set *returned = &round->ranking->returned[label];
    uint64_t head = returned->count ? broker_ordinal_set_next(returned, 1) : 0;
    for (; head && broker_acks_has(round->acks, head);
         head = broker_ordinal_set_next(returned, head))
        (void)broker_ordinal_set_remove(returned, head);
    round->ranking->heads[label] =
        head && head <= round->last ? head : next_new_entry(round, label);
}

// Returns the label of the oldest entry, or of the oldest with the highest level.
// PRIORITY_UNKNOWN: no entry waits.
static unsigned label_choose(const struct round *round, bool is_oldest) {
    unsigned best = PRIORITY_UNKNOWN, best_level = 0;
    const uint64_t *heads = round->ranking->heads;
    for (unsigned label = 0; label < priority_levels_end(&round->index->levels); label++) {
        if (!heads[label]) continue;
        unsigned level = is_oldest ? 0 : priority_level(round->index->scale, label);
        if (best != PRIORITY_UNKNOWN &&
            (level < best_level || (level == best_level && heads[label] > heads[best])))
            continue;
        best = label;
        best_level = level;
    }
    return best;
}

static unsigned round_capacity(const struct round *round) {
    const struct broker_ready_consumers *ready_consumers = &round->subscription->ready_consumers;
    uint64_t permits = 0, room = round->ranking->room;
    for (size_t i = 0; i < ready_consumers->count && permits < room; i++) {
        if (broker_consumer_block(ready_consumers->heap[i]) == BROKER_GOES_ON)
            permits += (uint64_t)ready_consumers->heap[i]->permits;
    }
    return (unsigned)(permits < room ? permits : room);
}

// Chooses the entries of the next read. A read delivers in the order of the log, so the choice ends
// before an entry that would overtake one of a higher level. Only entries that are chosen against
// starvation may overtake.
static void entries_choose(const struct round *round) {
    struct priority_ranking *ranking = round->ranking;
    unsigned room = round_capacity(round);
    uint64_t newest = 0;
    int64_t credit = ranking->credit, price = (int64_t)ranking->fairness - 1;
    for (unsigned label = 0; label < priority_levels_end(&round->index->levels); label++) {
        if (label != PRIORITY_UNKNOWN) label_next_entry_find(round, label);
    }
    while (ranking->chosen_count < room) {
        bool is_oldest = ranking->fairness && credit >= price;
        unsigned label = label_choose(round, is_oldest);
        if (label == PRIORITY_UNKNOWN) return;
        uint64_t ordinal = ranking->heads[label];
        if (!is_oldest && ordinal < newest) return;
        if (!is_oldest) newest = ordinal;
        if (!broker_ordinal_set_remove(&ranking->returned[label], ordinal))
            ranking->marks[label] = ordinal + 1;
        ranking->chosen[ranking->chosen_count++] = ordinal;
        if (is_oldest) (void)broker_ordinal_set_add(&ranking->oldest, ordinal);
        credit += is_oldest ? -price : 1;
        label_next_entry_find(round, label);
    }
}

void priority_ranking_choose(struct priority_ranking *ranking, struct priority_index *index,
                             struct broker_subscription *subscription) {
    struct round round = {.ranking = ranking,
                          .index = index,
                          .subscription = subscription,
                          .acks = broker_subscription_acks(subscription),
                          .last = broker_topic_last_readable(subscription->topic)};
    if (!ranking->chosen || subscription->next < ranking->taken_over) ranking_restart(&round);
    if (subscription->next <= round.last) subscription->next = round.last + 1;
    ranking->taken_over = subscription->next;
    // Credit for sending the oldest entry does not accumulate if unused.
    if (ranking->credit >= ranking->fairness) ranking->credit = (int64_t)ranking->fairness - 1;
    priority_index_catch_up(index);
    round_capacity_adapt(&round);
    returned_entries_sort_by_label(&round, &subscription->again);
    if (must_wait_for_unknown_labels(&round)) return;
    returned_entries_sort_by_label(&round, &ranking->returned[PRIORITY_UNKNOWN]);
    entries_choose(&round);
    for (unsigned i = 0; i < ranking->chosen_count; i++)
        (void)broker_ordinal_set_add(&subscription->again, ranking->chosen[i]);
}

// Only deliveries count: a chosen entry may also be skipped, or kept back by another feature.
void priority_ranking_count_sent(struct priority_ranking *ranking, uint64_t ordinal) {
    int64_t price = (int64_t)ranking->fairness - 1;
    if (broker_ordinal_set_remove(&ranking->oldest, ordinal))
        ranking->credit -= price;
    else if (ranking->fairness)
        ranking->credit++;
}

bool priority_ranking_has_higher(const struct priority_ranking *ranking,
                                 const struct priority_index *index,
                                 const struct broker_subscription *subscription, unsigned level) {
    for (unsigned label = 0; label < priority_levels_end(&index->levels); label++) {
        if (!priority_is_of_message(label) || priority_level(index->scale, label) <= level)
            continue;
        if (ranking->returned[label].count ||
            priority_levels_next(&index->levels, broker_subscription_acks(subscription), label,
                                 ranking->marks[label], broker_topic_last_readable(index->topic)))
            return true;
    }
    return false;
}
