// A message, as sessions, links and queues pass it on. No I/O.
//
// A message is counted and never changes, so any loop may hold, read and drop it. Each function
// that returns a message gives the caller one reference. `pool` is the slab pool of the calling
// loop. deaths.h makes dead letters and the properties of a delivery; entries.h has the stored
// form.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_MESSAGE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_MESSAGE_H

#include "proto/amqp/codes.h"
#include "proto/amqp/properties.h"
#include "runtime/slab.h"

#define AMQP_NO_EXPIRATION UINT64_MAX
#define AMQP_EXPIRATION_MS_MAX UINT64_C(315360000000)

struct amqp_message {
    struct rt_bytes exchange, routing_key;  // each has at most 255 bytes
    struct rt_bytes properties;             // encoded and valid, without the header BCC
    struct rt_bytes bcc;                    // the array that this header had
    struct rt_bytes deaths;  // the history (deaths.h); empty: it was never dead-lettered
    struct rt_slice body;
    uint64_t
        published_ms;  // wall clock of the publish or the last death; of the entry, if it was read
    uint64_t deliver_at_ms;  // wall clock, for a delayed message; 0: at once

    // The members from here on are derived from `properties`.
    struct rt_bytes headers;  // a table
    struct rt_bytes cc;       // the array in the header CC
    uint64_t expiration_ms;   // a duration, or AMQP_NO_EXPIRATION
    uint8_t priority;
};

// What a client has published. All memory is borrowed.
struct amqp_publication {
    struct rt_bytes exchange, routing_key;
    // The caller has decoded the properties, and may have changed them, as for direct reply-to.
    const struct proto_amqp_properties *properties;
    struct rt_slice body;  // the message takes its own reference, or copies bytes without a slab
    uint64_t now_ms;       // wall clock
};

// Returns NULL and sets `error` if the expiration, CC or BCC is not valid.
const struct amqp_message *amqp_message_from_publish(struct rt_slab_pool *pool,
                                                     const struct amqp_publication *publication,
                                                     struct proto_amqp_error *error);
// Makes a message from `draft`, and recomputes the derived members. The draft may be a changed copy
// of a message's struct. The body is treated as above, and empty `properties` mean none.
const struct amqp_message *amqp_message_new(struct rt_slab_pool *pool,
                                            const struct amqp_message *draft);
// Returns an equal message for long-term keeping. Its body does not pin a larger buffer, in memory
// or in a budget. It may be the same message.
const struct amqp_message *amqp_message_compact(struct rt_slab_pool *pool,
                                                const struct amqp_message *message);
const struct amqp_message *amqp_message_hold(const struct amqp_message *message);
void amqp_message_drop(const struct amqp_message *message);  // NULL is permitted
// The bytes of memory that the message takes when it is compact.
size_t amqp_message_footprint(const struct amqp_message *message);

// Walks through the routing key, then the keys of CC and BCC. A key may repeat.
struct amqp_key_walk {  // private
    const struct rt_bytes *first;
    struct rt_reader cc, bcc;
};
struct amqp_key_walk amqp_message_keys(const struct amqp_message *message);
bool amqp_message_next_key(struct amqp_key_walk *walk, struct rt_bytes *key);

// ENCODING for links. The encoded message is a head, which knows all lengths, and then the body.

size_t amqp_message_head_size(const struct amqp_message *message);
void amqp_message_write_head(struct rt_writer *w, const struct amqp_message *message);
// Reads and checks head and body. `slab` has the reader's bytes; with NULL the body is copied.
// Returns NULL and fails the reader if the bytes are not valid.
const struct amqp_message *amqp_message_read(struct rt_slab_pool *pool, struct rt_reader *r,
                                             struct rt_slab *slab);

#endif
