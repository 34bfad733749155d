// The single messages of an entry: one, or those of a batch, which may be compressed. See
// docs/protocols/pulsar-wire-behaviour.md, 8. Pure.
#ifndef GEMINGA_BROKER_TOPIC_MESSAGES_H
#define GEMINGA_BROKER_TOPIC_MESSAGES_H

#include "broker/topic/entry_properties.h"

enum { BROKER_PLAIN_BYTES_MAX = 16 << 20, BROKER_BATCH_COUNT_MAX = 1 << 20 };

struct broker_entry_message {
    struct rt_bytes key, ordering_key;
    struct broker_properties properties;
    uint64_t event_time_ms;  // 0: none
    // If a message of a batch names no sequence id, this is the entry's plus the message's index.
    uint64_t sequence;
    bool has_key, has_ordering_key;
    bool has_sequence;  // in a batch: the message names its sequence id
    bool is_base64;     // the key is encoded in base64
    bool is_empty;      // its value is null or has no bytes
    bool is_removed;    // a compaction has left only a placeholder
    // Only in a batch: the whole message with its size and metadata, and its value.
    struct rt_bytes encoded, value;
};

enum broker_entry_form {
    BROKER_ENTRY_SINGLE,
    BROKER_ENTRY_BATCH,
    // A batch whose messages cannot be read: encrypted, damaged, or beyond a limit. The only item
    // describes the entry's own metadata, which say nothing about the messages.
    BROKER_ENTRY_OPAQUE
};

// An entry with its messages. It borrows the entry. A zeroed struct is ready for use.
struct broker_entry_messages {
    // Limits that the caller may set: the size of a payload that is expanded, and the number of
    // messages. 0: BROKER_PLAIN_BYTES_MAX and BROKER_BATCH_COUNT_MAX.
    size_t plain_max;
    uint32_t count_max;

    enum broker_entry_form form;
    struct broker_entry_message *items;
    uint32_t count;       // 1 unless it is a batch that can be read
    uint32_t batch_size;  // as the producer says; 0: not a batch
    uint64_t publish_ms;  // as the producer says
    bool is_encrypted;
    bool is_converted;  // from another form; all members describe the copy in Pulsar's form
    // One part of a large message.
    bool is_chunk, is_first_chunk, is_last_chunk;
    struct rt_bytes chunked;  // the id of the large message
    struct proto_pulsar_entry parts;
    uint32_t compression, plain_size;  // enum rt_codec; the size that the producer states
    struct rt_buf plain, converted;    // private from here
    struct rt_arena arena;
};

// Decodes an entry, reusing the memory of the previous one. Fails with RT_EPROTO if the bytes are
// not an entry.
rt_err broker_entry_messages_read(struct broker_entry_messages *self, struct rt_bytes entry);
void broker_entry_messages_fini(struct broker_entry_messages *messages);
// Returns false if the value of one of the messages cannot be read. It is borrowed until the next
// entry is read.
bool broker_entry_value(struct broker_entry_messages *messages,
                        const struct broker_entry_message *message, struct rt_bytes *value);

// Replaces the contents of `out` by `plain`, compressed with the codec of an entry. Returns false
// if there is no such codec, or if it fails.
bool broker_payload_compress(uint32_t compression, struct rt_bytes plain, struct rt_buf *out);

#endif
