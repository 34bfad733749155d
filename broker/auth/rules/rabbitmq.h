// RabbitMQ's permissions and topic permissions. Pure.
#ifndef GEMINGA_BROKER_AUTH_RULES_RABBITMQ_H
#define GEMINGA_BROKER_AUTH_RULES_RABBITMQ_H

#include "broker/auth/rules/ruling.h"

// Checks the expressions, whose texts end with a NUL, and sets `compiled`, which all loops use
// concurrently. On RT_EINVAL, `why` is for the client, and nothing has to be freed.
rt_err broker_rabbitmq_compile(struct rt_bytes principal,
                               struct broker_rabbitmq_permission *permission, struct rt_why *why);
void broker_rabbitmq_free(struct broker_rabbitmq_permission *permission);  // also if not compiled

// Evaluates RabbitMQ's permissions for a request on a vhost, a queue, an exchange or a routing key.
struct broker_ruling broker_rabbitmq_ask(const struct broker_subject *subject,
                                         const struct broker_request *query);

#endif
