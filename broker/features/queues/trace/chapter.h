// The records of a chapter log (chapter_log.h), and the sets of positions that chapters are about.
// README.md has the format. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_TRACE_CHAPTER_H
#define GEMINGA_BROKER_FEATURES_QUEUES_TRACE_CHAPTER_H

#include "proto/pulsar/managed_ledger.h"

// TRACE_LISTED_MAX: an end record describes its own chapter and the ones before it, so that a new
// owner of the topic reads few records.
enum { TRACE_RANGES_MAX = 6, TRACE_LISTED_MAX = 32 };

#define TRACE_NO_POSITION ((struct proto_ml_position){-1, -1})

struct trace_range {
    struct proto_ml_position first, last;
};

// A superset of the positions that were added: the closest ranges are joined.
struct trace_ranges {
    unsigned count;
    struct trace_range items[TRACE_RANGES_MAX + 1];  // ascending, with room for an insertion
};

bool trace_range_has(struct trace_range range, struct proto_ml_position position);
void trace_ranges_add(struct trace_ranges *ranges, struct trace_range range);
bool trace_ranges_have(const struct trace_ranges *ranges, struct proto_ml_position position);

// The readers fail on numbers that no position has, and on ranges that are out of order.
void trace_position_write(struct rt_writer *w, struct proto_ml_position position);
struct proto_ml_position trace_position_read(struct rt_reader *r);
void trace_ranges_write(struct rt_writer *w, const struct trace_ranges *ranges);
void trace_ranges_read(struct rt_reader *r, struct trace_ranges *ranges);

struct trace_chapter {
    // In the side log: the first body record, and the end record of the chapter before.
    struct proto_ml_position body, link;
    uint32_t body_count;
    uint32_t signature;           // key index: of the names of the indexed properties
    uint32_t opaque_count;        // key index: entries whose keys could not be read
    uint64_t end_ms;              // wall clock: when the chapter was ended
    struct trace_ranges entries;  // of the topic; at least one range
};

// These values are stored.
enum trace_record_kind {
    TRACE_RECORD_BODY,
    TRACE_RECORD_END,
    TRACE_RECORD_LOSS  // an owner had something to write, but was closed before the log was loaded
};

struct trace_record {
    enum trace_record_kind kind;
    struct proto_ml_position link;  // body: the latest end record before it
    struct rt_bytes content;        // body: the owner's bytes; end: the encoded chapters
};

// Writes the head of a body record. The owner appends its own bytes.
void trace_body_begin(struct proto_ml_position link, struct rt_buf *out);
// Encodes 1 to TRACE_LISTED_MAX chapters, the oldest first.
void trace_end_encode(const struct trace_chapter *chapters, size_t count, struct rt_buf *out);
void trace_loss_encode(struct rt_buf *out);

// Both fail with RT_ECORRUPT if the record is malformed, or has a version that this program does
// not know.
rt_err trace_record_decode(struct rt_bytes bytes, struct trace_record *record);
rt_err trace_end_decode(struct rt_bytes content, struct trace_chapter chapters[TRACE_LISTED_MAX],
                        size_t *count);

#endif
