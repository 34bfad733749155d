// What a compaction reads: the whole former compacted ledger, then the topic's log behind it, up to
// an end that is fixed at the start. Keys whose messages were trimmed from the log are only in the
// compacted ledger. Markers, messages of aborted transactions and entries that cannot be decoded
// are left out, as for consumers. The end moves back to the first message of an open transaction.
//
// Loop: the topic's, which is not freed before `ended`.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_STREAM_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_STREAM_H

#include "broker/features/compaction/compacted_ledger.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/topic.h"

struct broker_compaction_stream {
    struct broker_topic *topic;
    struct broker_subscription *cursor;  // `__compaction`
    struct broker_compacted *former;     // held by the owner; NULL: none
    uint64_t first, end;                 // ordinals in the log
    bool counts_offsets;
    int64_t first_offset;  // of the entry at `first`, unless that begins a ledger
    // Returns false to pause before this entry, until broker_compaction_stream_continue.
    bool (*take)(struct broker_compaction_stream *stream, const struct managed_entry *entry);
    void (*ended)(struct broker_compaction_stream *stream, rt_err err);
    // With `counts_offsets`: the offset of the entry for `take`, and the offset after all earlier
    // entries.
    int64_t offset, next_offset;
    unsigned taken;     // messages in this turn, counted by `take`
    bool is_cancelled;  // set by the owner: `ended` follows with RT_ECANCELED
    int64_t index;      // private from here: next entry of `former`
    uint64_t ordinal;   // next entry of the log
    struct managed_scan scan;
    struct managed_read read;  // the entries that are being offered
    unsigned at;
    bool has_entries, is_reading;
    struct rt_timer retry;
    struct rt_task task;
};

// The caller has set the members up to `ended`.
void broker_compaction_stream_begin(struct broker_compaction_stream *self);
// Continues after a pause.
void broker_compaction_stream_continue(struct broker_compaction_stream *self);

#endif
