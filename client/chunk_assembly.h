// Assembles chunked messages. No I/O. See docs/protocols/pulsar-wire-behaviour.md, 8.4.
#ifndef GEMINGA_CLIENT_CHUNK_ASSEMBLY_H
#define GEMINGA_CLIENT_CHUNK_ASSEMBLY_H

#include "client/batching.h"

// Maximum number of incomplete messages. Above it the oldest is dropped; the broker redelivers it
// later.
enum { CLIENT_INCOMPLETE_MAX = 10 };

struct client_chunked_message {
    struct rt_list link;
    struct rt_buf uuid, body;
    int32_t next, count;       // next: number of chunks received
    struct client_id *chunks;  // their positions, `next` of them
    int32_t chunks_room;
    uint64_t published_ms;  // of the first chunk
};

// Zero-initialise it, then call client_chunk_assembly_init().
struct client_chunk_assembly {
    struct rt_list incomplete;  // oldest first
    unsigned incomplete_count;
    struct rt_list complete;  // chunk positions of complete, unacknowledged messages
    bool has_dropped;         // an incomplete message was dropped
    uint64_t lost_count;      // last chunks that arrived for a dropped message
    bool has_newest;
    struct client_id newest;  // the chunk that was added last
};

void client_chunk_assembly_init(struct client_chunk_assembly *assembly);
void client_chunk_assembly_clear(struct client_chunk_assembly *assembly);
// Adds a chunk. Returns the message if it is complete, else NULL. A complete message stays in
// `complete` until client_chunk_assembly_forget(). Sets `is_spare` if the producer has stored this
// chunk twice; the second copy can then be acknowledged. A redelivered chunk is not spare, since
// acknowledging it would lose a part of the message.
struct client_chunked_message *client_chunk_assembly_add(
    struct client_chunk_assembly *assembly, const struct proto_pulsar_metadata *metadata,
    struct rt_bytes payload, const struct client_id *id, bool *is_spare);
// The memory of the incomplete messages.
size_t client_chunk_assembly_bytes(const struct client_chunk_assembly *assembly);
// Returns the chunk positions of the message whose last chunk has this id, or NULL.
struct client_chunked_message *client_chunk_assembly_find(struct client_chunk_assembly *assembly,
                                                          const struct client_id *id);
void client_chunk_assembly_forget(struct client_chunked_message *message);
// Forgets the complete messages that end at or before this id. Exclusive and Failover only.
void client_chunk_assembly_forget_up_to(struct client_chunk_assembly *assembly,
                                        const struct client_id *id);

#endif
