// Large messages that producers sent in chunks, each of which is an entry of its own with the same
// key. Only the last chunk takes part in the comparison of keys; the others share its fate. Chunks
// of a message whose last chunk has not come yet are kept. Pure.
//
// An id is not unique: a producer sends a message again after a reconnection, and may use the id
// for another message after a restart. So a first chunk behind a last one begins a new message.
// Other chunks behind a last one are copies, and belong to the message before them.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_CHUNKS_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_CHUNKS_H

#include "broker/topic/ordinal_set.h"
#include "runtime/bytes.h"

enum { BROKER_CHUNKS_BYTES_MAX = 32 << 20 };
// When memory is full, only the start of a new message is noted. The note is dropped when its last
// chunk comes, or when this many later messages are incomplete: no reader joins chunks so far
// apart.
enum { BROKER_CHUNKS_BEGUN_MAX = 1 << 17 };

struct broker_chunked;
struct broker_begun;
struct broker_chunks {
    struct broker_chunked *items;  // uthash by id: the newest message of each
    struct broker_chunked *all;    // a list, which owns the messages
    struct broker_begun *begun;    // uthash by the digest of an id, the oldest first
    struct broker_ordinal_set headless;
    size_t bytes;  // memory that the messages take
};
// Returns false if the memory is used up. The caller must then keep the chunk. A last chunk is
// still judged by its key, unless it is headless (below).
[[nodiscard]]
bool broker_chunks_add(struct broker_chunks *chunks, struct rt_bytes id, uint64_t number,
                       bool is_first, bool is_last);
// Whether this is the last chunk of a message whose first chunk is gone. No client can read such a
// message, so it must not replace another.
bool broker_chunks_lacks_first_chunk(const struct broker_chunks *chunks, uint64_t number);
// Adds to `kept` all chunks whose last one is in it. Frees the memory.
void broker_chunks_finish(struct broker_chunks *chunks, struct broker_ordinal_set *kept);

#endif
