// Deduplicates the bodies that other brokers have sent, until their queues have answered. A message
// arrives separately for each queue whose link was not open yet, or was reopened. Equal bodies are
// kept and charged only once.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_RELAYED_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_RELAYED_H

#include "broker/listeners/amqp/core/message.h"
#include "broker/listeners/amqp/core/tenants.h"

struct amqp_relayed;

// Returns a shared body equal to `body`. It is valid until amqp_relayed_drop.
struct amqp_relayed *amqp_relayed_get(struct amqp_tenant *tenant, struct rt_slice body);
struct rt_slice amqp_relayed_body(const struct amqp_relayed *relayed);
void amqp_relayed_drop(struct amqp_tenant *tenant, struct amqp_relayed *relayed);  // or NULL

#endif
