// The HTTP ports of RabbitMQ's management API: the arguments of calls, and the form of answers.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_PORT_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_PORT_H

#include "broker/listeners/amqp/management/call.h"

// Opens `calls->port` as the settings ask. It must be closed also after an error.
rt_err amqp_api_open(struct amqp_calls *calls, struct rt_why *why);

#endif
