// Describes, resets or deletes a share group's subscriptions on many partitions, on whichever
// brokers own them.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_TOUR_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_TOUR_H

#include "broker/listeners/kafka/assigned/questions.h"
#include "broker/listeners/kafka/topics/directory.h"
#include "broker/service/leases/leases.h"
#include "broker/service/rpc/fan_out.h"

enum { KAFKA_TOUR_STOPS_MAX = 200000 };

struct kafka_tour_stop {
    int32_t partition;
    int64_t offset, lag;  // results, but a reset takes the first
    int16_t error;
    struct rt_bytes message;
};

struct kafka_tour_topic {
    struct rt_bytes name;
    int16_t error;  // if it is set at the start, the topic is left out. Its stops get it, too.
    struct kafka_tour_stop *stops;  // NULL: the tour makes one for each partition
    size_t stop_count;
    struct proto_kafka_uuid id;
};

// Owned by the caller, and zeroed but for its inputs, which are borrowed until `done`.
struct kafka_tour {
    struct kafka_server *server;
    struct rt_arena *arena;
    const char *space;
    struct rt_bytes group;
    int64_t born_ms;  // of the group, for a reset
    enum broker_lease_act act;
    struct kafka_tour_topic *topics;
    size_t topic_count;
    void (*done)(struct kafka_tour *tour);  // in a later turn
    bool is_undecided;  // result: a topic or partition could not be reached, and the rest was left

    struct kafka_lookup lookup;  // private from here
    struct broker_fan_out fan_out;
    struct kafka_tour_target *targets;
};
void kafka_tour_start(struct kafka_tour *tour);
void kafka_tour_abandon(struct kafka_tour *tour);
// Returns the first error of the topic or its stops.
int16_t kafka_tour_topic_error(const struct kafka_tour_topic *topic);

void kafka_tours_serve(struct kafka_server *server);  // on every loop

#endif
