// The half-message ids that a staging topic knows, indexed by hash, and the priority queues (lines)
// in which they wait. Pure.
//
// An item takes 56 bytes, its slot in the index 5 to 11, and its place in a line 4 to 8.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_HALVES_ITEMS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_HALVES_ITEMS_H

#include "runtime/bytes.h"

// The first 128 bits of the id's SHA-256.
struct half_key {
    uint64_t words[2];
};
struct half_key half_key_of(struct rt_bytes id);

// A line is a priority queue. An item is in at most one, and the item with the lowest rank is
// first.
enum half_line {
    HALF_LINE_NONE,
    HALF_LINE_CHECKS,   // open; the rank is the time of the next check
    HALF_LINE_UNASKED,  // open and due, but no checker takes it; the rank is the time of its
                        // prepare
    HALF_LINE_MOVES,  // committed; the rank is the ordinal of the record that completed the commit
    HALF_LINE_OUTCOMES,  // settled; the rank is the time since which it is remembered
    HALF_LINES
};

struct half_item {
    struct half_key key;
    uint64_t message;  // the ordinal of the newest copy of the half message; 0: none is needed
    uint64_t verdict;  // the ordinal of the record that has the outcome; 0: none
    uint64_t rank;
    uint32_t number, place;  // private
    uint32_t prepared_s;     // the wall clock at the prepare
    uint16_t checks;
    uint16_t state : 3;      // enum half_state
    uint16_t line : 3;       // enum half_line; read only
    uint16_t intervals : 4;  // for how many intervals the last check has been unacknowledged
    // The commit was stored before the half message, so the commit record alone does not prove that
    // the message arrived.
    uint16_t has_early_commit : 1;
    uint16_t has_letter : 1;  // it is still open, and the dead letter for its parking is stored
    // Which records of the item are being appended to the log.
    uint16_t stores_message : 1, stores_verdict : 1, stores_copy : 1;
};

// A zeroed struct is empty, but `seed` should be random, so that clients cannot choose ids that
// collide.
struct half_items {
    uint64_t seed;
    size_t count;
    struct half_item **chunks;  // private from here
    uint32_t numbers;           // how many were ever used since it was empty
    uint32_t first_free;        // numbers count from 1; 0: none
    uint32_t *slots;
    size_t slot_count;
    struct half_heap {
        uint32_t *numbers;
        size_t count, capacity;
    } lines[HALF_LINES];
};

void half_items_clear(struct half_items *items);  // frees all memory
// Items keep their address until they are removed.
struct half_item *half_items_find(const struct half_items *items, struct half_key key);
struct half_item *half_items_add(struct half_items *items, struct half_key key);  // a new key
void half_items_remove(struct half_items *items, struct half_item *item);

// Moves the item to a line, or to another place in its line.
void half_items_set_queue(struct half_items *items, struct half_item *item, enum half_line line,
                          uint64_t rank);
struct half_item *half_items_first(const struct half_items *items, enum half_line line);
static inline size_t half_items_line_length(const struct half_items *items, enum half_line line) {
    return items->lines[line].count;
}
size_t half_items_bytes(const struct half_items *items);  // of memory

#endif
