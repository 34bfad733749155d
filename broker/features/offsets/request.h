// The queries about the offsets of a topic, and their result. Pure.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_REQUEST_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_REQUEST_H

#include "proto/pulsar/managed_ledger.h"

// start <= stable <= end.
struct broker_offset_bounds {
    int64_t start;   // the log start; -1: old entries are still being counted
    int64_t stable;  // the first offset of the oldest open transaction, or else `end`
    int64_t end;     // the high watermark: the offset behind the last stored message
};

// No message has an offset from `from` to before `to`. Smaller gaps do not count as jumps.
enum { BROKER_OFFSET_JUMP_MIN = 1 << 20 };
struct broker_offset_jump {
    int64_t from, to;
};

enum broker_offset_subject {
    BROKER_OFFSET_START,  // `offset` is bounds.start, and `ordinal` that of the last entry
    BROKER_OFFSET_END,    // `offset` is bounds.stable, or with reads_uncommitted bounds.end
    // `offset` is bounds.end, after a write has shown that no other broker has opened the topic.
    BROKER_OFFSET_CONFIRMED_END,
    // Finds the last entry whose messages all have offsets below `value`: the mark-delete position
    // for resuming at `value`. A value outside the log counts as its start or end. Sets `position`
    // and `ordinal`, and `offset` to a lower bound for the offsets of all later messages.
    BROKER_OFFSET_TO_POSITION,
    // `offset` is the one after the entry at `position`, such as a mark-delete position.
    BROKER_OFFSET_BEHIND_POSITION,
    // The first record whose timestamp is at least `value`, or the first with the largest
    // timestamp. Answers `offset` and `timestamp`; both are -1 if there is none.
    BROKER_OFFSET_AT_TIME,
    BROKER_OFFSET_AT_LARGEST_TIME,
    // Raises the log start to `value` (-1: the end), and stores it. `offset` is the new start.
    BROKER_OFFSET_DELETE_BELOW,
    // `offset` is where the part of the log on the bookies begins.
    BROKER_OFFSET_LOCAL_START,
    // `offset` is the last one in tiered storage; -1: there is none.
    BROKER_OFFSET_LAST_TIERED,
    // `offset` is the number of offsets from `value` to bounds.end, without jumps.
    BROKER_OFFSET_LAG,
    // Finds the next record: there is none from `value` to before `offset`. Markers, aborted
    // messages and those removed by compaction are not records; those deleted by DeleteRecords
    // still are. If the query's `messages` is 0, the search has paused or reached the end.
    // Otherwise a record is or may have been at `offset`. Only the topic's own broker can make this
    // query.
    BROKER_OFFSET_NEXT_RECORD
};

struct broker_offset_request {
    enum broker_offset_subject subject;
    int64_t value;
    struct proto_ml_position position;
    bool reads_uncommitted;
    // For BROKER_OFFSET_TO_POSITION: returns an earlier position in the same ledger rather than
    // search tiered storage.
    bool avoids_store;
    // For BROKER_OFFSET_TO_POSITION without `avoids_store`: searches from the log's oldest entry,
    // even if DeleteRecords has deleted its records.
    bool finds_deleted;
    // For BROKER_OFFSET_BEHIND_POSITION: `timestamp` is the publish time of the next entry that is
    // no marker and was not aborted, or -1 if there is none.
    bool dates_next_record;
    // For BROKER_OFFSET_AT_TIME: the publish time of entries counts, as in broker_search_time().
    bool by_publish_time;
    // With `by_publish_time`: no reader starts at the result, so the search may skip entries whose
    // times are out of order.
    bool only_bisects;
};

struct broker_offset_answer {
    struct broker_offset_bounds bounds;  // for each subject
    int64_t offset, timestamp;
    struct proto_ml_position position;
    uint64_t ordinal;  // valid until the topic is closed
};

#endif
