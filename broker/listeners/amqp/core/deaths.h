// Dead letters, and the headers that the broker adds to a delivery. No I/O.
//
// The history of deaths is kept apart from the publisher's headers, so an `x-death` that a client
// publishes is neither continued nor taken for a cycle.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_DEATHS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_DEATHS_H

#include "broker/listeners/amqp/core/message.h"

// Stored values; never renumber.
enum amqp_death_reason : uint8_t {
    AMQP_DEATH_REJECTED,
    AMQP_DEATH_EXPIRED,
    AMQP_DEATH_MAXLEN,
    AMQP_DEATH_DELIVERY_LIMIT,
    AMQP_DEATH_REASONS
};

const char *amqp_death_reason_name(enum amqp_death_reason reason);  // "delivery_limit"

// Each name has at most 255 bytes.
struct amqp_death {
    enum amqp_death_reason reason;
    struct rt_bytes queue;
    struct rt_bytes exchange;     // the queue's dead-letter exchange
    struct rt_bytes routing_key;  // replaces all keys of the message, with `has_routing_key`
    bool has_routing_key;
    uint64_t now_ms;        // wall clock
    struct rt_bytes topic;  // the queue's x-pulsar-topic, of any length; empty: none
};

// Returns the message to publish to the dead-letter exchange. It has the death in its history, and
// neither expiration nor delay. Its `headers` lack `x-death`. The topic in which it died is
// appended to the header `x-death-topics`, so that it is known even after the queue is gone.
const struct amqp_message *amqp_message_dead_letter(struct rt_slab_pool *pool,
                                                    const struct amqp_message *message,
                                                    const struct amqp_death *death);
// Whether this dead letter would cycle if it entered `queue`: it has died there before, with no
// rejection then or since.
bool amqp_message_would_cycle(const struct amqp_message *letter, struct rt_bytes queue);
// Whether `accepts` holds for each queue in which the message has died. It stops at the first
// false.
bool amqp_message_origins_pass(const struct amqp_message *message,
                               bool (*accepts)(void *context, struct rt_bytes queue),
                               void *context);
// Like amqp_message_origins_pass, for each topic in `x-death-topics`.
bool amqp_message_topics_pass(const struct amqp_message *message,
                              bool (*accepts)(void *context, struct rt_bytes topic), void *context);

// The following results borrow from the message, or from `scratch`, whose content is replaced.

// The encoded properties for a consumer, with `x-death`, `x-first-death-*` and `x-last-death-*`.
// A `delivery_count` above 0 is added as `x-delivery-count`; only quorum queues have that header.
struct rt_bytes amqp_message_delivery_properties(const struct amqp_message *message,
                                                 uint32_t delivery_count, struct rt_buf *scratch);

#endif
