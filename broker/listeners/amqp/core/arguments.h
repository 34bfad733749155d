// A queue's definition: its declaration, and the terms (effective settings) that follow from its
// arguments and policies. Pure. Tables are valid and in the form of proto/amqp/tables.h.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_ARGUMENTS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_ARGUMENTS_H

#include "broker/listeners/amqp/core/queue_events.h"
#include "proto/amqp/codes.h"

#define AMQP_NO_LIMIT UINT64_MAX

enum amqp_overflow {
    AMQP_OVERFLOW_DROP_HEAD,
    AMQP_OVERFLOW_REJECT_PUBLISH,
    AMQP_OVERFLOW_REJECT_PUBLISH_DLX
};

// The bits of x-delayed-retry-type: which requeued messages wait.
enum { AMQP_RETRY_RETURNED = 1, AMQP_RETRY_FAILED = 2 };

struct amqp_queue_terms {
    // These are AMQP_NO_LIMIT if nothing sets them.
    uint64_t message_ttl_ms, expires_ms, length_max, bytes_max, consumer_timeout_ms;
    uint64_t delivery_limit;  // a quorum queue has 20 by default
    enum amqp_overflow overflow;
    bool has_dead_letter_exchange, has_dead_letter_key;
    bool is_at_least_once;  // a dead letter without a route stays in its queue
    struct rt_bytes dead_letter_exchange, dead_letter_key;
    unsigned retries;  // AMQP_RETRY_...
    uint64_t retry_min_ms, retry_max_ms;
    // The limits of a stream. Of the other limits, only the consumer timeout applies to it.
    struct {
        uint64_t age_ms, bytes, segment_bytes;
    } stream;

    // No policy changes the members from here on.
    uint8_t priority_max;  // 0: no priorities
    bool is_quorum, is_stream, has_single_active_consumer;
    struct rt_bytes pulsar_topic;  // the full name of x-pulsar-topic; empty: none
};

static inline const char *amqp_queue_type_name(const struct amqp_queue_terms *terms) {
    if (terms->is_stream) return "stream";
    return terms->is_quorum ? "quorum" : "classic";
}

struct amqp_queue_definition {
    struct amqp_queue_address address;  // The id is random, positive as an int64_t, and not 0.
    bool is_durable, is_exclusive, is_auto_delete;
    struct rt_bytes arguments;
    uint64_t owner;  // the connection of an exclusive queue

    // A stored queue has a topic. A queue in memory has none, but a broker and a loop.
    struct rt_bytes topic;   // a full name
    struct rt_bytes broker;  // broker/service/rpc/brokers.h
    uint32_t loop;

    struct amqp_queue_terms terms;
};

// Returns a copy that borrows nothing, in one allocation for rt_free.
struct amqp_queue_definition *amqp_queue_definition_copy(const struct amqp_queue_definition *queue);
// Whether the queue has work to do while no client uses it.
bool amqp_queue_has_timers(const struct amqp_queue_definition *queue);

// The definitions of the policies that apply to a queue; empty: none.
struct amqp_queue_policies {
    struct rt_bytes of_user, of_operator;
};
// The terms borrow from the tables. `pulsar_topic` is the name as it was declared.
struct amqp_queue_terms amqp_queue_terms_of(struct rt_bytes arguments,
                                            struct amqp_queue_policies policies);
// Appends the full name for a value of x-pulsar-topic. A local name is resolved in the namespace
// `space`.
void amqp_pulsar_topic_complete(struct rt_bytes space, struct rt_bytes given, struct rt_buf *full);

#endif
