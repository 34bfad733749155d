// What a compaction by Kafka's cleanup.policy keeps. Pure.
//
// Keys are compared as Kafka's readers see them. The last record of a key survives, also if it is a
// tombstone, and so do records without a key. Of these survivors, the writing pass then leaves out
// old tombstones and what retention has ended, so an older value never takes their place. A
// tombstone at the topic's last offset stays, since not all clients get over a gap at the end.
//
// Each written entry has its offset (broker/forms/offset_stamp.h). One with a tombstone also has
// the field 1002 in its broker entry metadata: the time of its first compaction, in milliseconds.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_CLEANUP_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_CLEANUP_H

#include "broker/forms/records.h"
#include "broker/features/compaction/chunks.h"
#include "broker/features/compaction/messages.h"
#include "broker/features/compaction/survivors.h"

enum { BROKER_CLEANUP_ENTRY_OVERHEAD = 48 };  // what a compacted ledger adds to an entry, at most

// About a compacted ledger. It is stored with the cursor. Times are 0 if there is no such entry.
struct broker_cleanup_summary {
    int64_t made_ms;
    int64_t oldest_ms, newest_ms;  // publish times
    int64_t oldest_tombstone_ms;   // its first compaction
    int64_t first_entry_bytes;
    int64_t end_offset;  // of the part of the log that it replaces
};

struct broker_cleanup {
    int64_t now_ms, tombstone_ms;
    int64_t retention_ms;  // -1: no limit
    int64_t excess_bytes;  // the first entries are left out, as far as they fit into this size
    int64_t start_offset;  // entries below it are left out
    int64_t end_offset;    // the high watermark of the topic
    struct broker_cleanup_summary summary;  // result
    bool has_needed_tombstone;              // result: one has expired, but stays for other clusters

    struct broker_form_scratch scratch;  // private from here
    struct broker_entry_messages messages;
    struct rt_buf keeps, rewritten;
};

// In both passes, `*number` counts the records.
void broker_cleanup_index_keys(struct broker_cleanup *self, struct rt_bytes entry, uint64_t *number,
                               struct broker_survivors *survivors, struct broker_chunks *chunks);

struct broker_cleanup_input {
    struct rt_bytes entry;
    int64_t offset;
    const struct broker_ordinal_set *survivors;
    bool needs_tombstones;  // another cluster may still send older values of their keys
};
// Appends what remains of the entry, which may be nothing.
void broker_cleanup_write(struct broker_cleanup *self, const struct broker_cleanup_input *input,
                          uint64_t *number, struct rt_buf *out);
void broker_cleanup_fini(struct broker_cleanup *self);

#endif
