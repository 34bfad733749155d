// Segments, a coarse map from a log's entries to offsets, and their text in the topic's record
// (README.md). Pure.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_SEGMENTS_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_SEGMENTS_H

#include "broker/storage/log/ledger_list.h"

// A place between two entries. Messages up to the entry `ordinal` have offsets below `offset`; all
// later ones have `offset` or more. If the next entry has no stamp, it begins at exactly `offset`.
struct broker_offset_point {
    uint64_t ordinal;
    int64_t offset;
};

// Where a walk (walk.h) stands, valid until the topic is closed. Zeroed: none.
struct broker_walk_place {
    // In a compacted ledger, `ordinal` counts its entries from 1.
    struct broker_offset_point point;
    int64_t compacted_ledger;  // -1: the place is in the log
    bool is_set;
};

// Consecutive entries of one ledger.
struct broker_segment {
    int64_t ledger;
    struct broker_offset_point begin, end;
    int64_t timestamp_bound;  // none of its records is later
    bool is_counted;          // its entries have no stamps
    bool is_summary;          // of a whole page of ledgers, of which `ledger` is the last (paged.h)
};

// Each segment begins where the one before it ends.
struct broker_segments {
    struct broker_segment *items;
    size_t count, capacity;
    struct broker_offset_point end;  // of the last segment; also valid without one
};

void broker_segments_fini(struct broker_segments *segments);
struct broker_offset_point broker_segments_begin(const struct broker_segments *segments);
// Adds the entries up to `more.end`, and ignores `more.begin`. They join the last segment if it is
// of their ledger and kind, unless `stands_alone`.
void broker_segments_extend(struct broker_segments *segments, struct broker_segment more,
                            bool stands_alone);
// Moves the end, to leave a gap or to take one back.
void broker_segments_end_at(struct broker_segments *segments, int64_t offset);
void broker_segments_shift(struct broker_segments *segments, int64_t distance);
// `earlier` must end where `segments` begin. It is left empty.
void broker_segments_prepend(struct broker_segments *segments, struct broker_segments *earlier);
// Puts `finer` in place of the segment at `index`.
void broker_segments_replace(struct broker_segments *segments, size_t index,
                             const struct broker_segments *finer);
// Removes the segments up to this ordinal.
void broker_segments_trim(struct broker_segments *segments, uint64_t ordinal);
// Returns the index of the first segment that ends after both members of `point`, or `count`.
size_t broker_segments_find(const struct broker_segments *segments,
                            struct broker_offset_point point);
// Returns the last ordinal of the segments that lie wholly below this offset; 0: there is none.
uint64_t broker_segments_last_below(const struct broker_segments *segments, int64_t offset);

// THE TOPIC'S RECORD

// Appends the segments of one ledger, if it has any.
void broker_segments_encode(const struct broker_segments *segments,
                            const struct broker_ledger_span *span, struct rt_buf *text);
// Adds the segments of the next ledger. Earlier segments that do not connect to them are removed.
// Returns false at the first invalid segment.
bool broker_segments_decode(struct broker_segments *segments, const struct broker_ledger_span *span,
                            struct rt_bytes text);

// How far the topic's record covers the log.
struct broker_offset_frontier {
    struct proto_ml_position position;  // of the last entry
    int64_t offset;                     // behind that entry
    int64_t deleted_below;
    bool may_be_trimmed;  // the ledger of `position`
};
void broker_offset_frontier_encode(const struct broker_offset_frontier *frontier,
                                   struct rt_buf *text);
bool broker_offset_frontier_decode(struct rt_bytes text, struct broker_offset_frontier *frontier);

#endif
