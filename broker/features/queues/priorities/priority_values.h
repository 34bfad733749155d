// Reads priorities from messages and settings. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_PRIORITY_VALUES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_PRIORITY_VALUES_H

#include "runtime/bytes.h"

struct broker_entry_facts;

// The LABEL of an entry is the priority that it names, or one of these. The values are stored.
enum {
    PRIORITY_MAX = 31,
    PRIORITY_UNNAMED,
    PRIORITY_MARKER,   // no consumer gets it, so it is passed before all messages
    PRIORITY_UNKNOWN,  // the entry has to be read
    PRIORITY_LABELS,
    // A WIDE scale has all priorities of AMQP. Labels for priorities above PRIORITY_MAX come after
    // the special labels.
    PRIORITY_WIDE_MAX = 255,
    PRIORITY_WIDE_SHIFT = PRIORITY_LABELS - PRIORITY_MAX - 1,
    PRIORITY_WIDE_LABELS = PRIORITY_WIDE_MAX + PRIORITY_WIDE_SHIFT + 1
};

static inline bool priority_is_of_message(unsigned label) {
    return label != PRIORITY_MARKER && label != PRIORITY_UNKNOWN;
}

// The settings of a topic, which give a label its LEVEL.
struct priority_scale {
    uint8_t highest, unnamed;
};

static inline bool priority_scale_is_wide(struct priority_scale scale) {
    return scale.highest > PRIORITY_MAX;
}

// Markers have a level above `highest`, and unknown entries have `highest`.
static inline unsigned priority_level(struct priority_scale scale, unsigned label) {
    if (label == PRIORITY_UNNAMED) return scale.unnamed;
    if (label == PRIORITY_MARKER) return PRIORITY_WIDE_MAX + 1;
    if (label == PRIORITY_UNKNOWN) return scale.highest;
    unsigned priority = label <= PRIORITY_MAX ? label : label - PRIORITY_WIDE_SHIFT;
    return priority < scale.highest ? priority : scale.highest;
}

// Reads `queue.priority`, or else `JMSPriority`; for a wide scale, AMQP's envelope comes first. A
// batch has the highest priority of its messages. Values that are no number count as not named, and
// are added to `*wrong`.
unsigned priority_label_of(const struct broker_entry_facts *facts, struct priority_scale scale,
                           uint64_t *wrong);

// Checks for the table of settings.
rt_err priority_level_check(struct rt_bytes text, struct rt_why *why);
rt_err priority_fairness_check(struct rt_bytes text, struct rt_why *why);

#endif
