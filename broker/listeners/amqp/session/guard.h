// Checks against the rules what a client may do in a vhost, for connections and for the management
// API. The checks are those that RabbitMQ makes of its permissions. Where no rule applies, the
// grants decide.
//
// A message that reaches a stored queue is written to a topic, so a Deny on that topic counts. A
// RabbitMQ permission gives no right to the topic of x-pulsar-topic. Dead letters have no
// publisher, so the client that configures their route needs these rights for the queues on it.
//
// Loop: the vhost's.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_GUARD_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_GUARD_H

#include "broker/listeners/amqp/core/message.h"
#include "broker/listeners/amqp/session/access.h"
#include "broker/listeners/amqp/topology/change.h"

struct amqp_guard {
    const struct broker_principal *principal;
    const struct amqp_vhost *vhost;
    struct rt_bytes user;
    unsigned rights;  // enum amqp_right
    bool audits;      // A refusal goes to the audit log.
    // Returns whether the client may use the topic of a queue with x-pulsar-topic; false leaves
    // `error` unset. If this is NULL, only administrators of the tenant may.
    bool (*has_permit)(struct amqp_guard *guard, enum broker_action action, struct rt_bytes topic,
                       struct rt_bytes queue);
    struct proto_amqp_error
        error;  // Why a function has returned false: 403, or 541 if it is unknown.
};

// `grants` are the bits of enum amqp_right that a role needs if it has no permission of RabbitMQ.
bool amqp_guard_queue(struct amqp_guard *guard, enum broker_operation operation,
                      struct rt_bytes name, unsigned grants);
bool amqp_guard_publish(struct amqp_guard *guard, struct rt_bytes exchange);
// Checks all keys of a message to an exchange of the type topic.
bool amqp_guard_keys(struct amqp_guard *guard, const struct amqp_message *message);
// Checks BROKER_OP_READ, _WRITE or _DELETE on the topics of a queue.
bool amqp_guard_storage(struct amqp_guard *guard, enum broker_operation operation,
                        const struct amqp_queue_definition *queue);
// Checks a message before delivery. Refuses a dead letter if Read is denied on the topics of a
// queue where it died, even if the Deny was added later.
bool amqp_guard_origins(struct amqp_guard *guard, const struct amqp_message *message);
// Checks declares, the deletion of an exchange, bindings and policies.
bool amqp_guard_change(struct amqp_guard *guard, const struct amqp_change_request *request);

// Whether rules restrict the role's routing keys or topics. A publisher can cache the results until
// broker_rules_generation changes.
bool amqp_guard_limits_keys(const struct amqp_guard *guard, struct rt_bytes exchange);
bool amqp_guard_limits_topics(const struct amqp_guard *guard, enum broker_operation operation);

#endif
