// Counts the connected clients, in total and by address, for brokerMaxConnections and
// brokerMaxConnectionsPerIp. Refused connections do not count; otherwise clients that reconnect all
// the time would keep others out although there is room.
//
// Loop: one.
#ifndef GEMINGA_BROKER_SERVICE_CONNECTION_LIMITS_H
#define GEMINGA_BROKER_SERVICE_CONNECTION_LIMITS_H

#include <stdbool.h>
#include <stdint.h>

#include "runtime/bytes.h"

struct connection_address;

struct broker_connection_limits {
    int64_t max, per_ip_max;               // 0: no limit
    int64_t count;                         // private from here
    struct connection_address *addresses;  // uthash by address
};

bool broker_connections_are_limited(const struct broker_connection_limits *limits);
// `peer` is "host:port". Returns NULL if the connection is permitted; it counts until
// broker_connection_leave. Otherwise returns the text for the client, which gets NotAllowedError.
const char *broker_connection_enter(struct broker_connection_limits *limits, const char *peer);
// Called once for each permitted connection.
void broker_connection_leave(struct broker_connection_limits *limits, const char *peer);

// Returns, for the log, why the stream has closed a client's connection with this error, or NULL if
// it has not.
const char *broker_connection_end_reason(rt_err why);

#endif
