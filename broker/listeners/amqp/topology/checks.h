// The checks of declarations, with RabbitMQ's codes and words. Pure. Each function returns 0, or
// the code that it has set in the resource's error.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_CHECKS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_CHECKS_H

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/topology/change.h"

// The subject of a check.
struct amqp_resource {
    const char *kind;  // "queue", "exchange" or "policy"
    struct rt_bytes name;
    const char *vhost;
    struct proto_amqp_error *error;
};
// A printf format and its arguments.
#define AMQP_RESOURCE "%s '%.*s' in vhost '%s'"
#define AMQP_RESOURCE_OF(resource) (resource)->kind, AMQP_TEXT((resource)->name), (resource)->vhost

enum proto_amqp_code amqp_refuse_missing(const struct amqp_resource *resource);
enum proto_amqp_code amqp_refuse_locked(const struct amqp_resource *queue);

// For a server-named queue, the request's name is empty.
enum proto_amqp_code amqp_check_new_queue(const struct amqp_resource *queue, struct rt_bytes space,
                                          const struct amqp_change_request *request);
enum proto_amqp_code amqp_check_same_queue(const struct amqp_resource *queue,
                                           const struct amqp_queue_definition *current,
                                           const struct amqp_change_request *request);
enum proto_amqp_code amqp_check_new_exchange(const struct amqp_resource *exchange,
                                             const struct amqp_change_request *request);
enum proto_amqp_code amqp_check_same_exchange(const struct amqp_resource *exchange,
                                              const struct amqp_exchange *current,
                                              const struct amqp_change_request *request);
enum proto_amqp_code amqp_check_policy(const struct amqp_resource *policy,
                                       const struct amqp_change_request *request);

#endif
