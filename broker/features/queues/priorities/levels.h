// The priority of each entry of a topic, by ordinal. It takes a byte for each entry, and almost
// nothing where 4096 entries in a row have the same priority. Pure.
//
// The index stores what the messages say, independent of the topic's settings. So it stays valid
// when the highest or the default priority is changed, unless the scale switches between wide and
// narrow (priority_values.h).
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_LEVELS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_LEVELS_H

#include "broker/features/queues/priorities/priority_values.h"
#include "broker/storage/log/acks.h"

enum { PRIORITY_BLOCK_ENTRIES = 4096 };

// The extra data that a block needs once it has a label of a wide scale.
struct priority_extension {
    uint16_t counts[PRIORITY_WIDE_LABELS - PRIORITY_LABELS];
    uint64_t ninth_bits[PRIORITY_BLOCK_ENTRIES / 64];  // of the labels
};

struct priority_block {
    uint16_t counts[PRIORITY_LABELS];
    bool is_unsaved;
    uint16_t common;                       // the label of all entries if `labels` is NULL
    uint8_t *labels;                       // the low byte of each entry's label
    struct priority_extension *extension;  // may be NULL
};

// A zeroed struct is empty.
struct priority_levels {
    struct priority_block **blocks;  // blocks[0] has the number `first`; NULL: all are unknown
    uint64_t first;
    size_t span;
    bool is_wide;            // set by the owner while it is empty
    unsigned highest_label;  // of all that were set
};

// Returns an upper bound: no entry has had this label or a higher one.
static inline unsigned priority_levels_end(const struct priority_levels *levels) {
    return levels->highest_label < PRIORITY_LABELS ? PRIORITY_LABELS : levels->highest_label + 1;
}

// The number of labels that are possible.
static inline unsigned priority_levels_width(const struct priority_levels *levels) {
    return levels->is_wide ? PRIORITY_WIDE_LABELS : PRIORITY_LABELS;
}

void priority_levels_clear(struct priority_levels *levels);  // also frees its memory
// Labels the unknown entries from `first` to `last`. A label never changes.
void priority_levels_set(struct priority_levels *levels, uint64_t first, uint64_t last,
                         unsigned label);
// Like priority_levels_set, for labels that are saved already.
void priority_levels_restore(struct priority_levels *levels, uint64_t first, uint64_t last,
                             unsigned label);
unsigned priority_levels_get(const struct priority_levels *levels, uint64_t ordinal);
// Returns the first entry from `from` to `last` that has the label and is not acknowledged, or 0.
uint64_t priority_levels_next(const struct priority_levels *levels, const struct broker_acks *acks,
                              unsigned label, uint64_t from, uint64_t last);
// Counts the entries up to `last` that are not acknowledged. No later entry may have a label.
void priority_levels_count(const struct priority_levels *levels, const struct broker_acks *acks,
                           uint64_t last, uint64_t counts[PRIORITY_WIDE_LABELS]);
// Frees the blocks that have no entry after `ordinal`. Their entries become unknown.
void priority_levels_forget(struct priority_levels *levels, uint64_t ordinal);

#endif
