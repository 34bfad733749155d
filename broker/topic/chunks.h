// Chunked messages. A client needs all chunks of a message, in order, and acknowledges the chunks
// of an incomplete message after a minute. See docs/protocols/pulsar-wire-behaviour.md, 8.4.
//
// So Shared and Key_Shared do not send a chunk at once. They note its ordinal, which makes the
// chunk *loose*, and go on. The consumer is chosen when the last chunk arrives. All chunks then
// become pending there at once, are read again (delivery.h), and are redelivered together. Like a
// batch, they may exceed permits and limits.
//
// A queue or share group joins the chunks in the broker's memory, and could end up waiting for
// memory that it holds itself. So a message waits for memory only before its first read, and then
// reserves its whole size.
//
// Exclusive and Failover send each chunk at once. A durable subscription still notes it as loose
// until its message is complete. For cumulative acknowledgements see chunk_index.h.
//
// A loose chunk is acknowledged if no message can need it: it is a duplicate within an acknowledged
// message, or its message's first chunk is gone. If a message stays incomplete for an hour, its
// first chunk is sent alone. The broker never discards a first chunk itself, since the producer may
// send the rest at any later time.
//
// The state is a broker_note of the subscription, from its first chunk until its last consumer
// leaves.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_CHUNKS_H
#define GEMINGA_BROKER_TOPIC_CHUNKS_H

#include "broker/topic/entry.h"
#include "broker/topic/feature.h"
#include "broker/topic/subscription.h"
#include "runtime/account.h"

// Beyond these numbers of loose chunks and of their messages, the oldest message is forgotten. Its
// chunks stay in the backlog, and are read again when dispatch starts at the mark-delete position.
enum { BROKER_LOOSE_CHUNKS_MAX = 1 << 18, BROKER_INCOMPLETE_MAX = 10000 };

// What the chunks of one message have in common.
struct broker_chunk_key {
    uint32_t uuid_hashes[2];
    uint32_t count;  // of the chunks
    uint32_t slot;   // Key_Shared
};

struct broker_chunk {
    struct broker_chunk_key key;
    uint32_t index;
    uint64_t message_bytes;  // as its producer announces; 0: it does not
    bool is_replicated;
};
// Returns false unless the entry is one of several chunks of a message. The slot is left at 0.
bool broker_chunk_read(const struct broker_entry_facts *facts, struct broker_chunk *chunk);

// A complete message whose chunks are pending at a consumer.
struct broker_chunked_message {
    struct broker_note note;  // of the consumer, while chunks remain to be sent
    struct rt_list link;      // in `sending`, for the same time
    struct broker_consumer *consumer;
    struct broker_chunk_key key;
    uint32_t sent;      // chunks that were sent, or acknowledged before that
    uint32_t returned;  // while the message comes back: chunks that have come back before
    uint32_t holds;     // one for each pending chunk
    size_t unreserved;  // the bytes that its first read reserves; 0: none, or they are reserved
    struct rt_charge reserved;  // for the chunks that remain to be sent
    struct broker_chunked_entry {
        uint64_t ordinal;
        UT_hash_handle hh;
        struct broker_chunked_message *message;
    } chunks[];  // their ordinals ascend
};

struct broker_loose_group;
struct broker_chunk_route;

typedef void broker_chunk_discard_fn(struct broker_subscription *subscription, uint64_t ordinal);

struct broker_chunk_reading {
    struct managed_read read;
    struct broker_topic *topic;
    struct broker_chunking *chunks;  // NULL: they were freed
};

struct broker_chunking {
    struct broker_note note;
    struct broker_subscription *subscription;
    struct rt_list sending;                // struct broker_chunked_message
    struct broker_chunk_reading *reading;  // NULL: no read is under way
    struct broker_ordinal_set loose;       // some may be acknowledged meanwhile
    broker_chunk_discard_fn *discard;      // private from here
    struct broker_loose_group *groups;     // uthash by key, the oldest first
    struct broker_chunked_entry *entries;  // uthash by ordinal
    struct broker_ordinal_set abandoned;   // first chunks that are to be sent alone
    struct broker_chunk_route *routes;
    unsigned next_route;
    struct rt_timer review;
};

// Returns NULL if the subscription has had no chunk.
struct broker_chunking *broker_chunking_of(const struct broker_subscription *subscription);
// `discard` acknowledges a loose chunk. It is NULL on a non-persistent topic.
struct broker_chunking *broker_chunking_get(struct broker_subscription *subscription,
                                            broker_chunk_discard_fn *discard);
// Called when the consumer has left, and has returned its entries.
void broker_chunking_remove_consumer(struct broker_consumer *consumer);

// Returns true, once, for a chunk that is to be sent without the rest of its message.
bool broker_chunking_take_abandoned(struct broker_chunking *chunks, uint64_t ordinal);
// Whether the subscription has acknowledged the first chunk of an incomplete message, or sends it
// alone.
bool broker_chunk_is_given_up(const struct broker_subscription *subscription, uint64_t ordinal);
// Called when another chunk of the message that begins at `first` is about to be stored. The
// subscription waits a further hour for the message, even if it reads that chunk late.
void broker_chunking_restart_timeout(struct broker_subscription *subscription, uint64_t first);
// Notes a chunk that `consumer` could get now. If that completes a message, returns it: the caller
// makes all its chunks pending.
struct broker_chunked_message *broker_chunking_add(struct broker_chunking *chunks,
                                                   const struct broker_chunk *chunk,
                                                   uint64_t ordinal,
                                                   struct broker_consumer *consumer);

// Whether the entry is a loose duplicate of a chunk of an acknowledged message. It will be
// acknowledged within seconds.
bool broker_chunk_is_spent(const struct broker_subscription *subscription,
                           const struct broker_chunk *chunk, uint64_t ordinal);

// Notes a chunk that Exclusive or Failover sends.
void broker_chunking_track_sent_chunk(struct broker_chunking *chunks,
                                      const struct broker_chunk *chunk, uint64_t ordinal);

// Returns the message at a consumer that has this entry as a chunk, or NULL.
struct broker_chunked_message *broker_chunked_of(const struct broker_subscription *subscription,
                                                 uint64_t ordinal);
static inline uint64_t broker_chunked_last(const struct broker_chunked_message *message) {
    return message->chunks[message->key.count - 1].ordinal;
}
// Counts the next chunk as sent.
void broker_chunked_advance(struct broker_chunked_message *message);
// Drops a reference. Dropping the last one frees the message.
void broker_chunked_drop(struct broker_chunked_message *message);
// Whether chunks remain to be sent to the consumer. It gets no other entries until then.
bool broker_consumer_awaits_chunks(const struct broker_consumer *consumer);

// Non-persistent topics cannot read a chunk again, so they remember which consumers got the latest
// first chunks. broker_chunking_route_find returns NULL if it knows no consumer for the message.
void broker_chunking_route_add(struct broker_consumer *consumer, const struct broker_chunk *first);
struct broker_consumer *broker_chunking_route_find(const struct broker_subscription *subscription,
                                                   const struct broker_chunk *chunk);

#endif
