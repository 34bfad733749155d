// What a poll has read from one topic (poll.h). It may be handed to another loop.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_POLLED_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_POLLED_H

#include "broker/features/offsets/segments.h"
#include "runtime/account.h"

struct broker_polled_entry {
    struct rt_slice bytes;  // as it is stored
    int64_t offset;         // of its first message
    struct broker_walk_place behind;
    // For the last chunk of a message: the payloads of all its chunks. A message whose first chunks
    // are known to be gone is left out.
    struct rt_buf chunks;
    struct rt_charge chunks_charge;
    // The entry is a last chunk, but `chunks` is empty: they exceed the poll's limit
    // (broker_poll_limit_chunked), or lie too far apart.
    bool is_partial;
};

enum { BROKER_POLL_CHUNKED_BYTES_MAX = 64 << 20 };

// All visible entries with offsets from `begin` to below `end`. The first may begin earlier.
struct broker_polled {
    int64_t begin, end;
    struct broker_polled_entry *entries;
    size_t count, capacity;
    size_t bytes;  // about what a client gets, with Pulsar's compression undone
};

// Takes the entry over.
void broker_polled_add(struct broker_polled *polled, struct broker_polled_entry entry);
// Moves the entries of `later`, which must begin where `polled` ends, to `polled`. `later` then
// begins at its own end.
void broker_polled_join(struct broker_polled *polled, struct broker_polled *later);
// Releases everything, and leaves an empty range at this offset.
void broker_polled_reset(struct broker_polled *polled, int64_t offset);

#endif
