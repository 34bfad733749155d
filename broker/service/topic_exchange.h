// Routes a device's message to the queues that are bound to AMQP's exchange amq.topic. AMQP's
// listener implements this on each loop, and MQTT's listener calls it; neither includes the other.
//
// Loop: the service's.
#ifndef GEMINGA_BROKER_SERVICE_TOPIC_EXCHANGE_H
#define GEMINGA_BROKER_SERVICE_TOPIC_EXCHANGE_H

#include "broker/service/operator_call.h"

#define BROKER_TOPIC_EXCHANGE "amq.topic"

// All memory is borrowed during the call.
struct broker_exchange_message {
    struct rt_bytes name;        // MQTT's topic
    struct rt_bytes data_topic;  // the full name of the topic that has stored it
    struct rt_bytes payload;
    struct rt_bytes properties;  // as in MQTT 5, without the length in front
    struct rt_bytes role;        // of the device; empty: none
    uint64_t identity;           // not 0; the same when another broker repeats the message
    uint32_t expiry_s;           // if `expires`
    uint8_t qos;
    bool expires;
    bool is_copy;     // another broker may have passed it on
    bool is_patient;  // it waits for a queue that refuses it; otherwise that queue does not get it
};

// Embedded by the caller, and zeroed at first.
struct broker_exchange_call {
    // Runs in a later turn, when each queue has stored the message, is deleted, or is not to get
    // it. It does not run while the broker stops.
    void (*done)(struct broker_exchange_call *call);
    // Runs before `done`, each time that a queue has refused the message or has not answered.
    void (*stalled)(struct broker_exchange_call *call);
    void *state;  // the exchange's; not NULL while the call is under way
};

// It stays valid until the listeners are destroyed. `space` is "tenant/namespace".
struct broker_topic_exchange {
    struct broker_operator_door door;  // only names it; no request of an operator is run
    // Returns false if it is known that the exchange has no binding. Nothing is under way then.
    bool (*may_route)(struct broker_topic_exchange *exchange, struct rt_bytes space);
    // Whether a message with `is_patient` would go to a queue that already has too many messages
    // waiting. Reads only the message's name and properties.
    bool (*is_congested)(struct broker_topic_exchange *exchange, struct rt_bytes space,
                         const struct broker_exchange_message *message);
    // Called after `may_route`. The first attempts for the messages of a namespace are made in the
    // order of these calls.
    void (*publish)(struct broker_topic_exchange *exchange, struct rt_bytes space,
                    const struct broker_exchange_message *message,
                    struct broker_exchange_call *call);
    // Abandons a call that is under way. `done` is not called, and no further attempt is made.
    void (*abandon)(struct broker_exchange_call *call);
};

// Returns NULL if this broker does not run AMQP's listener.
static inline struct broker_topic_exchange *broker_topic_exchange_of(
    struct broker_service *service) {
    struct broker_operator_door *door = broker_operator_door_find(service, BROKER_TOPIC_EXCHANGE);
    return door ? rt_container_of(door, struct broker_topic_exchange, door) : NULL;
}

#endif
