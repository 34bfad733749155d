// The chunked messages that expiry has seen on one subscription. Each chunk has a deadline of its
// own, but a client needs all chunks in their order. So a message is sent whole if its first chunk
// is in time, and otherwise all its chunks expire together. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_EXPIRY_CHUNK_FATES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_EXPIRY_CHUNK_FATES_H

#include "broker/topic/chunks.h"

struct expiry_chunked {
    struct broker_chunk_key key;
    UT_hash_handle hh;
    enum { EXPIRY_UNDECIDED, EXPIRY_SENT, EXPIRY_EXPIRED } fate;
    struct broker_ordinal_queue live;  // chunks that were seen and have not expired
    bool has_first;                    // its first chunk was seen
};

struct expiry_chunks {                // zero: empty
    struct expiry_chunked *messages;  // uthash by key, the oldest first
    struct broker_ordinal_set live;   // of all messages
    unsigned prune_at;                // number of messages
    uint64_t seen_upto;               // each unacknowledged entry up to here was seen
    bool has_forgotten;               // a message
};

void expiry_chunks_clear(struct expiry_chunks *chunks);
// Returns the message of a chunk, valid until the next call. Old messages are forgotten: first
// those without an unacknowledged live chunk.
struct expiry_chunked *expiry_chunks_get(struct expiry_chunks *chunks,
                                         const struct broker_chunk_key *key,
                                         const struct broker_acks *acks);
// Records that an entry was seen. Returns true if every unacknowledged chunk before it belongs to a
// message in the table.
bool expiry_chunks_mark_seen(struct expiry_chunks *chunks, const struct broker_acks *acks,
                             uint64_t ordinal);
void expiry_chunks_add_live(struct expiry_chunks *chunks, struct expiry_chunked *message,
                            uint64_t ordinal);
// Removes and returns the first live chunk; 0: there is none.
uint64_t expiry_chunks_take_live(struct expiry_chunks *chunks, struct expiry_chunked *message);

#endif
