// What a topic with offsets keeps in memory. Private to this folder.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_STATE_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_STATE_H

#include "broker/forms/offset_stamp.h"
#include "broker/features/offsets/chunk_lookback.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/offsets/segments.h"
#include "broker/topic/entry.h"
#include "broker/topic/topic.h"

// The number of offsets that are skipped where an unknown number of entries is gone or not counted
// yet.
#define BROKER_OFFSETS_WIDE_GAP (INT64_C(1) << 40)

enum { BROKER_ENTRY_OFFSETS_MAX = 1 << 24, BROKER_OFFSET_MARKS = 8 };

struct broker_offsets {
    struct broker_feature feature;
    struct broker_segments segments;  // `end` is the high watermark
    int64_t next;                     // the offset of the next entry that is appended
    int64_t floor;                    // after a restore: no new message gets a lower one
    struct rt_buf jumps;              // struct broker_offset_jump (jumps.h)
    bool has_origin;                  // `segments.end` is set
    bool is_known;                    // the segments have reached the end, and entries get stamps
    bool holds_load, holds_publishes;

    // Counting (survey.h).
    struct broker_offset_survey *survey;  // NULL: none is under way
    uint64_t survey_goal;                 // the last ordinal when the present round began
    struct rt_timer timer;                // of the next step
    rt_err last_err;                      // is not logged again
    unsigned survey_rounds;
    struct rt_timer timeout;  // is armed while a count from 0 depends on the object store

    // The record (record.h).
    int64_t deleted_below;
    int64_t saved_ledger;  // has the stored frontier, and must not be trimmed; -1: no ledger has
    uint64_t trimmable;    // the record suffices without the entries up to this ordinal
    struct broker_offsets_save *save;  // NULL: none is under way, but perhaps those of queries
    uint64_t saved_ns;                 // when the last of those began
    // Set while the topic's next owner would compute different offsets. Clients get no offsets
    // meanwhile.
    bool is_unrecorded;
    bool wants_save, trims_after_save;

    // Chunked messages (chunk_ranges.h).
    bool has_stamped_chunk;          // since the load
    int64_t copy_end;                // a stamped copy is pending while the segments end below it
    struct broker_chunk_ranges *ranges;  // NULL: no chunk is known
    int64_t began_ms;                // the time of the load, or when the topic got offsets
    struct broker_unnoted {
        uint64_t last;  // the entries up to this ordinal may have chunks without a chunk range
        int64_t until_ms;     // their messages may go on until then
        uint64_t from, upto;  // those behind `from` have been read and noted up to `upto`
        bool is_reading, is_unsaved;
        bool has_failed;  // the last read has; only the first failure in a row is logged
    } unnoted;
    struct broker_lookback lookback;

    // Pages of ledgers (paged.h).
    bool has_counted_pages;  // the summary of one with counted entries may be left
    bool is_at_page;         // one is being read or written
    uint64_t refine_ns;      // a summary could not be replaced, and is left alone until then
    int64_t noted_from;      // pages from this ledger on have been given their segments

    // For the timestamp bounds of stamps: the entries that are stored in the current ledger, and
    // two generations of entries that are being stored.
    int64_t stored_ledger, stored_timestamp;
    struct broker_timestamp_window {
        int64_t timestamp;
        size_t count;
    } windows[2];
    unsigned window;

    // The point before the oldest open transaction, as last found (bounds.c).
    bool has_stable;
    struct broker_offset_point stable;
    struct broker_stable_search *stable_search;  // NULL: none is under way

    struct broker_offset_point marks[BROKER_OFFSET_MARKS];  // where readers have stopped lately
    unsigned oldest_mark;
    struct broker_probes *probes;  // of searches by time (walk.c); NULL: there was none
    struct rt_list queries;  // struct broker_offsets_waiter
};

// `step` is requested whenever the topic is woken or closes.
struct broker_offsets_waiter {
    struct rt_list link;
    struct rt_flush step;
};

// Returns NULL if the topic has no offsets.
static inline struct broker_offsets *broker_offsets_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_offsets);
    return feature ? rt_container_of(feature, struct broker_offsets, feature) : NULL;
}

static inline const struct broker_ledger_list *broker_offsets_spans(
    const struct broker_offsets *self) {
    return managed_ledger_spans(self->feature.topic->log);
}

// Whether the log has entries before the first segment.
static inline bool broker_offsets_lack_start(const struct broker_offsets *self) {
    return broker_segments_begin(&self->segments).ordinal >
           broker_ledger_list_first(broker_offsets_spans(self));
}

// Returns the ordinal before the oldest open transaction, or else that of the last known entry.
static inline uint64_t broker_offsets_last_stable(const struct broker_offsets *self) {
    uint64_t readable = broker_topic_last_readable(self->feature.topic);
    return readable < self->segments.end.ordinal ? readable : self->segments.end.ordinal;
}

#endif
