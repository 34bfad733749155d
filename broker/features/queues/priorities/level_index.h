// Maintains the priority labels (priority_values.h) of a topic's entries: records those of new
// entries, saves them in the side log, and reads entries whose labels a subscription needs but the
// side log lacks.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_LEVEL_INDEX_H
#define GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_LEVEL_INDEX_H

#include "broker/features/queues/priorities/levels.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/topic.h"

struct broker_side_log;

struct priority_saved {
    struct proto_ml_position position;  // of a record in the side log
    uint64_t last;                      // it has no entry behind this ordinal
};

struct priority_index {
    struct broker_topic *topic;
    struct priority_scale scale;
    struct priority_levels levels;
    uint64_t wrong;         // values that were no number
    uint64_t read_entries;  // entries that were read for their labels

    struct broker_side_log *log;  // private from here; NULL: the index is closed
    uint64_t newest;              // the last entry that was stored before, or reported since
    uint64_t unsaved_entries, unsaved_bytes;
    struct priority_saved *saved;
    size_t saved_count;
    bool is_reading;
    uint64_t scanned;  // reading goes on behind this ordinal
    struct managed_scan reading;
    struct rt_timer scan;
};

void priority_index_init(struct priority_index *index, struct broker_topic *topic);
// Opens the index. Its scale cannot change between wide and narrow while it is open.
void priority_index_open(struct priority_index *index);
// Frees all labels. The index may be opened again at once. A read under way holds the topic.
void priority_index_close(struct priority_index *index);
// Deletes the side log, if there is one. The index must not be open.
void priority_index_delete(struct broker_topic *topic);

// Called when a publish has stored this entry. `label` may be PRIORITY_UNKNOWN.
void priority_index_add(struct priority_index *index, uint64_t ordinal, unsigned label,
                        size_t bytes);
// Labels the entries at the end of the log that no publish has stored.
void priority_index_catch_up(struct priority_index *index);
// Reads the unknown entries that subscriptions have not acknowledged, and wakes the topic.
void priority_index_schedule_scan(struct priority_index *index);
// Frees the labels and records that no subscription needs.
void priority_index_trim(struct priority_index *index);

// Whether the subscription delivers by priority, or may do so when it gets consumers.
static inline bool priority_applies_to(const struct broker_subscription *subscription) {
    if (subscription->is_system || subscription->is_mirror) return false;
    return subscription->consumer_count ? subscription->type == BROKER_SUB_SHARED
                                        : subscription->cursor != NULL;
}

#endif
