// What a fetch asks for, and what it gets (fetch.h). Pure.
#ifndef GEMINGA_BROKER_SERVICE_FETCH_RANGE_H
#define GEMINGA_BROKER_SERVICE_FETCH_RANGE_H

#include "proto/pulsar/managed_ledger.h"
#include "runtime/slab.h"

enum {
    BROKER_FETCH_BYTES_DEFAULT = 1 << 20,
    BROKER_FETCH_BYTES_MAX = 64 << 20,
    // A fetch ends when it has looked at this many entries, also if it has left all of them out.
    BROKER_FETCH_ENTRIES_MAX = 10000,
    BROKER_FETCH_WAIT_MAX_MS = 300000
};

enum broker_fetch_start {
    BROKER_FETCH_EARLIEST,
    BROKER_FETCH_LATEST,  // only entries that become readable later
    BROKER_FETCH_AFTER    // behind the position `after`
};

// Values above the limits count as the limits.
struct broker_fetch_range {
    enum broker_fetch_start start;
    struct proto_ml_position after;
    // The size of all entries together; 0: the default. The first entry is returned even if it is
    // larger.
    size_t bytes_max;
    // The fetch waits up to wait_ms while it has no entry, or fewer bytes than bytes_min and memory
    // is not scarce. Entries that are readable already are read however long that takes.
    size_t bytes_min;
    uint64_t wait_ms;
    bool reads_compacted;    // up to the end of the last compaction, the last message of each key
    bool reads_uncommitted;  // also the messages of open and aborted transactions
};

// An entry as it is stored: broker_entry_decode() gives its messages.
struct broker_fetched_entry {
    struct proto_ml_position position;
    struct rt_slice bytes;
    uint32_t messages;
};

struct broker_fetched {
    struct broker_fetched_entry *entries;
    size_t count, capacity, bytes;
    // The next fetch goes on after this position. It may lie past the last returned entry, because
    // markers and aborted messages are left out.
    struct proto_ml_position last;
    bool is_at_end;         // nothing behind `last` is readable now
    uint64_t throttled_ns;  // a dispatch rate has ended the fetch, and permits more after this time
};

// Fills in defaults, and clamps values to their limits.
void broker_fetch_range_limit(struct broker_fetch_range *range);
// Whether an entry of this size may still be added.
bool broker_fetched_has_capacity(const struct broker_fetched *fetched,
                                 const struct broker_fetch_range *range, size_t size);
// Whether the fetch has enough, and need not wait for further entries.
bool broker_fetched_is_enough(const struct broker_fetched *fetched,
                              const struct broker_fetch_range *range);

struct broker_entry_facts;
// Keeps a reference to the bytes.
void broker_fetched_add(struct broker_fetched *fetched, struct proto_ml_position position,
                        struct rt_slice bytes, const struct broker_entry_facts *facts);
size_t broker_fetched_memory(const struct broker_fetched *fetched);  // bytes that it keeps
void broker_fetched_fini(struct broker_fetched *fetched);            // on any loop

#endif
