// The message record that listeners work with, and its conversion to and from Pulsar's entry, which
// is the one stored format. No I/O.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_MESSAGE_H
#define GEMINGA_BROKER_SERVICE_HANDLES_MESSAGE_H

#include "proto/pulsar/pulsar_types.h"
#include "runtime/codec.h"
#include "runtime/slab.h"

struct broker_message_id {
    // The position of the entry; of the last chunk if the message has several.
    int64_t ledger, entry;
    int32_t partition;    // -1: the topic has no partitions
    int32_t batch_index;  // -1: the message is not in a batch
    int32_t batch_size;
    // The number of the topic within its subscriber. With one topic it is the partition, or 0.
    uint32_t source;
    bool is_chunked;
    int64_t first_ledger, first_entry;  // the position of the first chunk, if is_chunked
};

// All memory is borrowed. A receiver keeps the payload with rt_slice_hold(), and copies the rest.
struct broker_message {
    // A sender that has plain bytes uses rt_slice_static(): they are read during the call only.
    struct rt_slice payload;
    struct rt_bytes key, ordering_key;
    const struct proto_pulsar_property *properties;
    size_t properties_count;
    // The clusters that get the message, instead of those in the topic's policies.
    const struct rt_bytes *replicate_to;
    size_t replicate_to_count;
    uint64_t event_time_ms;  // 0: none
    uint64_t deliver_at_ms;  // 0: at once
    uint64_t sequence_id;    // a sender sets it with has_sequence_id; it must not decrease
    bool has_key, has_ordering_key, has_sequence_id;
    bool key_is_base64;  // the key is Base64 of bytes
    bool is_null;        // the message has no value, which deletes its key in a compacted topic
    bool is_single;      // a writer that batches gives it an entry of its own

    // The members from here on are set in received messages only.
    struct broker_message_id id;
    const char *topic;  // the full name, with the partition
    struct rt_bytes producer_name, schema_version;
    struct rt_bytes replicated_from;  // the cluster in which it was published; empty: this one
    uint64_t publish_time_ms;
    struct rt_bytes entry;           // as it is stored; valid only until the next message is taken
    uint64_t index, broker_time_ms;  // set with has_index; a scan sets only the time
    uint32_t redelivery_count;
    bool has_index;
    // The message has an id and no content. One that is too large stays unacknowledged; a damaged
    // one was discarded.
    bool is_too_large, is_damaged;
};

// The property that carries the message key in a protocol that has no other place for it.
#define BROKER_KEY_PROPERTY "pulsar.key"
// The suffix of a property's name whose value is in Base64, because it could not pass as text.
#define BROKER_BASE64_SUFFIX ".base64"

// Returns the key, which is empty if there is none. A key in Base64 is decoded into `decoded`.
struct rt_bytes broker_message_key_bytes(const struct broker_message *message,
                                         struct rt_buf *decoded);

// FROM MESSAGES TO AN ENTRY

struct broker_entry_header {
    struct rt_bytes producer_name;
    struct rt_bytes schema_version;  // empty: none
    uint64_t publish_time_ms;
    // The sequence id of the first message, unless it has its own. Later messages count on from the
    // one before.
    uint64_t sequence_id;
    enum rt_codec compression;
    // When deduplication replays the topic after a crash, it does not count this entry for
    // `producer_name`. Only for a single message of a direct writer (writer.h).
    bool is_unnumbered;
};

// Returns an entry with its checksum, which the caller drops. Several messages become a batch, and
// must then have neither deliver_at_ms nor replicate_to.
struct rt_slice broker_entry_encode(struct rt_slab_pool *pool,
                                    const struct broker_entry_header *header,
                                    const struct broker_message *messages, size_t count);

// FROM ENTRIES TO MESSAGES. A decoder expands compressed payloads, splits batches, leaves out
// messages that compaction has removed, and joins chunks.

struct broker_entry_decoder;

// `message_bytes_max` limits a message after it was expanded or joined; 0: 256 MiB.
struct broker_entry_decoder *broker_entry_decoder_new(struct rt_slab_pool *pool,
                                                      size_t message_bytes_max);
void broker_entry_decoder_free(struct broker_entry_decoder *decoder);
// From now on broker_entry_decode() returns RT_EAGAIN for a chunk, and does not keep it.
void broker_entry_decoder_refuse_chunks(struct broker_entry_decoder *decoder);
// Finds the first chunk of the oldest incomplete message. Returns false if there is none.
bool broker_entry_decoder_oldest_chunk(const struct broker_entry_decoder *decoder,
                                       struct broker_message_id *id);
void broker_entry_decoder_drop_oldest(struct broker_entry_decoder *decoder);  // there must be one
// Begins the next entry of a topic, and keeps a reference to it. `id` has its position and
// partition. Fails with RT_ECORRUPT or RT_EPROTO if it is damaged, RT_ETOOBIG if it is above the
// limit, and RT_EUNSUPPORTED if it is encrypted. After an error the entry has no messages.
rt_err broker_entry_decode(struct broker_entry_decoder *decoder, struct rt_slice entry,
                           const struct broker_message_id *id);
// Returns the next message of the entry, valid until the next call, or NULL at its end. A chunk has
// a message only if it is the last one. If the rest of a batch is unreadable, `err` is set as by
// broker_entry_decode.
const struct broker_message *broker_entry_next_message(struct broker_entry_decoder *decoder,
                                                       rt_err *err);

#endif
