// The brokers as Kafka's clients see them. A broker keeps its node id for as long as it keeps its
// host and HTTP port.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_NODES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_NODES_H

#include "broker/listeners/kafka/core/request.h"
#include "broker/service/resolve.h"

struct kafka_node {
    int32_t id, port;
    struct rt_bytes host;
    const char *url;  // all its advertised endpoints
};

// The live brokers that have an endpoint with the name of the connection's, by ascending id.
struct kafka_nodes {
    const struct kafka_node *items;
    size_t count;                   // 0: they are not known now
    const struct kafka_node *self;  // NULL: this broker is not registered now
};

// `nodes` lives as long as the request.
typedef void kafka_nodes_fn(struct kafka_request *request, const struct kafka_nodes *nodes);
// `done` is called once in a later turn, after a few seconds at most.
void kafka_request_find_nodes(struct kafka_request *request, kafka_nodes_fn *done);
// Returns the node at `location`, which is the result of an owner query with the listener
// KAFKA_LISTENER. Returns NULL if that broker is not among the nodes; the client then has to ask
// again.
const struct kafka_node *kafka_node_at(const struct kafka_nodes *nodes,
                                       const struct broker_location *location);

#endif
