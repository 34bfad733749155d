// Converts between AMQP's messages and the entries of topics. No I/O. README.md has the format.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_ENTRIES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_ENTRIES_H

#include "broker/listeners/amqp/core/message.h"
#include "broker/service/handles/message.h"
#include "proto/pulsar/pulsar.h"

// The name prefix of this listener's producers, which only superusers may use. Messages of other
// producers lose their `user-id`, because no session has checked it.
#define AMQP_PRODUCER_PREFIX "geminga.own.amqp"

// Memory for conversions on one loop. It starts zeroed except for `pool`, and is used for many
// messages.
struct amqp_converter {
    struct rt_slab_pool *pool;
    struct rt_arena arena;  // private from here on
    struct rt_buf header, text, properties, metadata;
    struct rt_slice unused;  // the rest of the slab that entries share
};
void amqp_converter_fini(struct amqp_converter *converter);

// TO A TOPIC

struct amqp_entry_options {
    struct rt_bytes producer_name;
    uint64_t sequence_id;
    bool is_unnumbered;        // deduplication does not count the entry
    uint64_t publish_time_ms;  // is `published_ms` when the entry is read
    bool shares_slab;          // with the entries before and after it, which live about as long
    bool omits_event_time;     // so that a search by time goes by `publish_time_ms`
    // Further properties, such as `queue.priority`. Their names begin with `queue.`, `geminga.` or
    // `amqp.`, which a publisher's headers cannot set.
    const struct proto_pulsar_property *properties;
    size_t property_count;
};

// Returns one entry with its checksum, which the caller drops. The body is copied once.
struct rt_slice amqp_message_to_entry(struct amqp_converter *converter,
                                      const struct amqp_message *message,
                                      const struct amqp_entry_options *options);
// Like amqp_message_to_entry, for a writer. `out` borrows from the message, and from the converter
// until its next use.
void amqp_message_to_broker(struct amqp_converter *converter, const struct amqp_message *message,
                            struct broker_message *out);

// FROM A TOPIC. A message of another protocol's producer gets the default exchange, `queue` as its
// routing key, and its properties as headers.

// `parts` is the parsed `entry`; the body references the entry. Returns NULL unless the entry is
// one plain message. A batch, a chunk, and a compressed, encrypted or damaged entry need
// broker_entry_decode and amqp_message_from_broker.
const struct amqp_message *amqp_message_from_entry(struct amqp_converter *converter,
                                                   struct rt_slice entry,
                                                   const struct proto_pulsar_entry *parts,
                                                   struct rt_bytes queue);
// Never fails. `source` must be neither damaged nor too large.
const struct amqp_message *amqp_message_from_broker(struct amqp_converter *converter,
                                                    const struct broker_message *source,
                                                    struct rt_bytes queue);

#endif
