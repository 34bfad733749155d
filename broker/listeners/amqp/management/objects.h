// Exchanges, queues, bindings and policies in the JSON of RabbitMQ's definitions. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_OBJECTS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_OBJECTS_H

#include "broker/listeners/amqp/management/values.h"
#include "broker/listeners/amqp/topology/change.h"

json_t *amqp_vhost_json(const char *name, const char *queue_type, struct rt_bytes metadata);
// `vhost` may be NULL, which leaves that member out.
json_t *amqp_exchange_json(const struct amqp_exchange *exchange, const char *vhost);
json_t *amqp_queue_json(const struct amqp_queue_definition *queue, const char *vhost);
json_t *amqp_binding_json(const struct amqp_binding *binding, const char *vhost);
json_t *amqp_policy_json(const struct amqp_policy *policy, const char *vhost);
// Returns the key by which a path identifies one binding between a source and a destination.
json_t *amqp_binding_properties_key(struct rt_bytes key, struct rt_bytes arguments);

// Gives the queue this type, unless it is NULL or the arguments name one.
void amqp_queue_type_add(json_t *queue, const char *type);
// Reads the object that `action` creates. The request borrows from the object and the arena.
struct amqp_change_request amqp_object_read(struct amqp_members *members, enum amqp_action action);

#endif
