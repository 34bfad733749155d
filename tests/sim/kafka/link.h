// A connection of a Kafka client in a simulated node. All calls and callbacks are on its loop.
#ifndef GEMINGA_TESTS_SIM_KAFKA_LINK_H
#define GEMINGA_TESTS_SIM_KAFKA_LINK_H

#include "proto/kafka/codec.h"
#include "runtime/loop.h"

enum { SIM_KAFKA_PENDING_MAX = 64, SIM_KAFKA_HOST_SIZE = 32 };

struct sim_kafka_link {
    // The owner sets these.
    struct rt_loop *loop;
    struct rt_arena *arena;  // gets the responses
    uint64_t timeout_ms;     // for the next response
    // In the order of the requests. A response that cannot be decoded ends the process.
    void (*answered)(struct sim_kafka_link *link, void *response);
    // The connection has ended, and its requests get no response.
    void (*lost)(struct sim_kafka_link *link, rt_err why);

    struct sim_kafka_socket *socket;  // NULL: not connected
    char host[SIM_KAFKA_HOST_SIZE];
};

// Connects to port 9092 of `host`, unless the link is connected to it.
void sim_kafka_link_dial(struct sim_kafka_link *link, const char *host);
// Expects no response to a Produce with acks=0.
void sim_kafka_link_send(struct sim_kafka_link *link, const struct proto_kafka_api *api,
                         int version, const void *request);
unsigned sim_kafka_link_pending(const struct sim_kafka_link *link);  // responses
void sim_kafka_link_drop(struct sim_kafka_link *link);               // no callback follows

#endif
