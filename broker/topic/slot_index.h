// An ordered index of items by numbers below 65536. Items with the same number keep their order of
// insertion. If the numbers are evenly distributed, as hashes are, each call takes constant time.
// Pure.
//
// The nodes are embedded in the items. The index needs about half a pointer of memory for each
// item.
#ifndef GEMINGA_BROKER_TOPIC_SLOT_INDEX_H
#define GEMINGA_BROKER_TOPIC_SLOT_INDEX_H

#include <stddef.h>
#include <stdint.h>

enum { BROKER_PLACES_END = 65536 };

struct broker_slot_item {
    struct broker_slot_item *next;  // private: the next one in the same bucket
    // Private: the last item with the same number; valid only in the first such item.
    struct broker_slot_item *last;
    uint32_t number;  // must not change while it is in the index
};

struct broker_slot_index {
    struct broker_slot_item **heads;  // buckets, each for an equal range of numbers
    uint32_t bits;                    // there are 1 << bits buckets
    uint32_t count;
};

void broker_slot_index_add(struct broker_slot_index *places, struct broker_slot_item *place);
void broker_slot_index_remove(struct broker_slot_index *places, struct broker_slot_item *place);
void broker_slot_index_fini(struct broker_slot_index *places);  // does not free the items

// Returns the first item with this number or a higher one; NULL: none.
struct broker_slot_item *broker_slot_index_from(const struct broker_slot_index *places,
                                                uint32_t number);
struct broker_slot_item *broker_slot_index_next(const struct broker_slot_index *places,
                                                const struct broker_slot_item *place);
// Returns the last item with a lower number; for BROKER_PLACES_END the last of all.
struct broker_slot_item *broker_slot_index_before(const struct broker_slot_index *places,
                                                  uint32_t number);

#endif
