// The life of connections: accepting, reading and starting requests, backpressure, and the end.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_SERVING_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_SERVING_H

#include "broker/listeners/kafka/core/conn.h"

// `endpoint` is borrowed while the connection lives.
void kafka_server_accept(struct kafka_server *server, const struct kafka_endpoint *endpoint,
                         struct rt_incoming *incoming);
// Starts no further request, and closes each connection when its requests have ended.
void kafka_server_drain(struct kafka_server *server);
// Closes all connections at once.
void kafka_server_disconnect(struct kafka_server *server);

#endif
