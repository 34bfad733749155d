// The order in which a Shared subscription delivers its entries.
//
// The ranking takes over all readable entries from dispatch. Before each read it puts the next few
// into `again`, the subscription's redelivery set. For each label it has a mark, from which on no
// entry has been chosen, and a set of entries before the mark that were returned.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_RANKING_H
#define GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_RANKING_H

#include "broker/features/queues/priorities/level_index.h"
#include "broker/storage/log/readers/scattered_read.h"

struct priority_ranking {
    struct broker_note note;
    uint32_t fairness;  // each n-th delivery is the oldest entry; 0: strict
    uint64_t awaited;   // the ranking waits for unknown entries up to this one; 0: none

    uint64_t taken_over;  // private from here; the subscription's `next` after the last call
    uint64_t known;       // no open entry before this one is unknown
    unsigned width;       // the number of labels, and so of the items of the next three
    uint64_t *marks;
    struct broker_ordinal_set *returned;
    uint64_t *heads;  // during a choice, the oldest waiting entry of each label; 0: none
    // Fairness credit: +1 for each entry sent by level, -(fairness - 1) for each sent for being the
    // oldest.
    int64_t credit;
    // The last choice, and those of its entries that were chosen as the oldest.
    uint64_t *chosen;
    unsigned chosen_count;
    struct broker_ordinal_set oldest;
    unsigned room;  // for the next choice; it shrinks if dispatch takes less
};

void priority_ranking_fini(struct priority_ranking *ranking);
// Replaces the entries in `again` by the next entries to be delivered. Chooses none while the label
// of an unacknowledged entry is unknown.
void priority_ranking_choose(struct priority_ranking *ranking, struct priority_index *index,
                             struct broker_subscription *subscription);
void priority_ranking_count_sent(struct priority_ranking *ranking, uint64_t ordinal);
// Whether an entry with a higher level than this one waits to be chosen.
bool priority_ranking_has_higher(const struct priority_ranking *ranking,
                                 const struct priority_index *index,
                                 const struct broker_subscription *subscription, unsigned level);

#endif
