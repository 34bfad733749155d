// The paths of RabbitMQ's HTTP API, and the names of the same operations in the admin API.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_ROUTES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_ROUTES_H

#include "broker/listeners/amqp/management/call.h"

struct amqp_api_route {
    const char *method, *pattern;
    const struct amqp_operation *operation;
    const char *admin_name;  // as in broker/http/cluster/amqp.c; NULL: none
};
extern const struct amqp_api_route amqp_api_routes[];
extern const size_t amqp_api_route_count;

#endif
