// Converts messages to entries and back: batches, compression, checksums. No I/O. See
// docs/protocols/pulsar-wire-behaviour.md, 8.
#ifndef GEMINGA_CLIENT_BATCHING_H
#define GEMINGA_CLIENT_BATCHING_H

#include "client/consumer.h"
#include "client/producer.h"
#include "proto/pulsar/pulsar.h"

// Limits of the payload of an entry, also after decompression, and of the messages in a batch.
enum { CLIENT_BODY_MAX = 256 << 20, CLIENT_BATCH_MAX = 1 << 20 };

// A batch that is being filled. Zero-initialised it is empty.
struct client_batch {
    struct rt_buf body;               // the serialized messages
    struct rt_buf key, ordering_key;  // of the first message, for the broker
    bool has_key, has_ordering_key, key_is_base64;
    uint32_t count;
    uint64_t first_sequence, last_sequence;
};
size_t client_batch_cost(const struct client_payload *payload);  // bytes it adds to the body
void client_batch_add(struct client_batch *batch, const struct client_payload *payload,
                      uint64_t sequence_id);
bool client_batch_has_key(const struct client_batch *batch, const struct client_payload *payload);
void client_batch_clear(struct client_batch *batch);  // keeps the memory
void client_batch_fini(struct client_batch *batch);

// Return the metadata of an entry with this batch, or with a single message.
struct proto_pulsar_metadata client_batch_metadata(const struct client_batch *batch);
struct proto_pulsar_metadata client_payload_metadata(const struct client_payload *payload,
                                                     uint64_t sequence_id);
// Compresses the payload and sets the metadata. The result is borrowed from `scratch`, or is
// `plain` if it was not compressed.
struct rt_bytes client_compress(enum proto_pulsar_compression compression, struct rt_bytes plain,
                                struct rt_buf *scratch, struct proto_pulsar_metadata *metadata);
// Serializes the entry with its checksum.
struct rt_slice client_entry_make(struct rt_slab_pool *pool,
                                  const struct proto_pulsar_metadata *metadata,
                                  struct rt_bytes payload);

// Returns the number of messages according to the metadata, which is the number of permits that the
// entry used. 1 if the metadata is malformed.
uint32_t client_entry_messages(struct rt_bytes entry);

// An entry while its messages are read one by one.
struct client_unpacking {
    struct rt_slice entry, plain;  // plain: the decompressed payload
    struct rt_slice joined;        // payload of a message assembled from chunks
    struct rt_arena arena;         // memory of the metadata
    struct rt_arena message_arena;
    struct proto_pulsar_metadata metadata;
    struct proto_pulsar_broker_metadata broker;
    struct rt_bytes payload;  // compressed and partial if the entry is a chunk
    struct rt_reader r;
    int32_t index, count;  // of the next message; count -1: not a batch
    size_t plain_max;      // set by the caller; 0: CLIENT_BODY_MAX
    bool is_open;
    bool is_too_large;  // with plain_max: the next message of the batch has too many properties
    bool is_broken;     // the batch ended before its last message
};
// Opens an entry for reading, and takes a reference to it. Fails with RT_ECORRUPT for a wrong
// checksum, RT_EPROTO for a malformed entry, and RT_ETOOBIG if it expands to more than plain_max.
rt_err client_unpack(struct client_unpacking *unpacking, struct rt_slab_pool *pool,
                     struct rt_slice entry, enum proto_pulsar_validation_error *fault);
bool client_unpacking_is_chunk(const struct client_unpacking *unpacking);
// Whether the payload is encrypted. It was then not decompressed, and this client cannot read it.
bool client_unpacking_is_encrypted(const struct client_unpacking *unpacking);
// Decompresses `payload`. Completes client_unpack() for a message that was assembled from chunks.
rt_err client_unpack_payload(struct client_unpacking *unpacking, struct rt_slab_pool *pool,
                             struct rt_bytes payload, enum proto_pulsar_validation_error *fault);
// Reads the next message, borrowed until the next call. Sets only the batch fields of its id.
// Returns false if none is left.
bool client_unpack_next(struct client_unpacking *unpacking, struct client_message *message);
// Skips the filler messages after the current one. A broker's filter pads batches with them.
void client_unpack_skip_fillers(struct client_unpacking *unpacking);
void client_unpacking_close(struct client_unpacking *unpacking);  // keeps the memory
void client_unpacking_fini(struct client_unpacking *unpacking);

#endif
