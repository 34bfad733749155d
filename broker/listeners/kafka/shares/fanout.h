// Describes, resets or deletes a share group's subscriptions on many partitions, on whichever
// brokers own them.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_FANOUT_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_FANOUT_H

#include "broker/listeners/kafka/assigned/requests.h"
#include "broker/listeners/kafka/topics/directory.h"
#include "broker/service/leases/leases.h"
#include "broker/service/rpc/fan_out.h"

enum { KAFKA_FANOUT_STOPS_MAX = 200000 };

struct kafka_fanout_stop {
    int32_t partition;
    int64_t offset, lag;  // results, but a reset takes the first
    int16_t error;
    struct rt_bytes message;
};

struct kafka_fanout_topic {
    struct rt_bytes name;
    int16_t error;  // if it is set at the start, the topic is left out. Its stops get it, too.
    struct kafka_fanout_stop *stops;  // NULL: the fan-out makes one for each partition
    size_t stop_count;
    struct proto_kafka_uuid id;
};

// Owned by the caller, who sets the inputs and zeroes the rest. The inputs are borrowed until
// `done`.
struct kafka_fanout {
    struct kafka_server *server;
    struct rt_arena *arena;
    const char *space;
    struct rt_bytes group;
    int64_t born_ms;  // of the group, for a reset
    enum broker_lease_act act;
    struct kafka_fanout_topic *topics;
    size_t topic_count;
    void (*done)(struct kafka_fanout *fanout);  // in a later turn
    bool is_undecided;  // result: a topic or partition could not be reached, and the rest was left

    struct kafka_lookup lookup;  // private from here
    struct broker_fan_out fan_out;
    struct kafka_fanout_target *targets;
};
void kafka_fanout_start(struct kafka_fanout *fanout);
void kafka_fanout_abandon(struct kafka_fanout *fanout);
// Returns the first error of the topic or of its partitions.
int16_t kafka_fanout_topic_error(const struct kafka_fanout_topic *topic);

void kafka_fanout_handler_register(struct kafka_server *server);  // on every loop

#endif
