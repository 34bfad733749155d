// The partitions to which a connection produces, each with its writer. A partition that has had no
// batch for some minutes is forgotten.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_ROUTES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_ROUTES_H

#include "broker/listeners/kafka/produce/writer.h"
#include "broker/listeners/kafka/topics/directory.h"

struct kafka_routes {
    // Requests whose batches have not gone to their writers yet, the oldest first.
    struct rt_list requests;

    struct kafka_conn *conn;       // private from here
    struct kafka_route *items;     // uthash
    struct kafka_sender *senders;  // by loop
    size_t writerless_count;
    bool is_exhausted;
    struct rt_buf key;
    struct rt_timer sweep;
};

struct kafka_routes *kafka_routes_of(struct kafka_conn *conn);
void kafka_routes_forget(struct kafka_conn *conn);

// The topic must have a legal name. May return NULL if the partition is not known to exist and the
// connection has named too many such partitions. If the connection's account is out of memory,
// closes the connection and returns NULL from then on, so that no batch overtakes the refused one.
struct kafka_route *kafka_route_get(struct kafka_routes *routes, const struct kafka_topic *topic,
                                    int32_t partition);
// Records the producer id, epoch and sequence of a batch, whatever its outcome. Returns whether it
// directly follows the previous batch.
bool kafka_route_track_sequence(struct kafka_route *route, const struct proto_kafka_batch *batch);
// Returns the writer of a partition that exists, and the index of its loop.
struct kafka_writer *kafka_route_writer(struct kafka_routes *routes, struct kafka_route *route,
                                        const struct kafka_topic *topic, unsigned *loop);

#endif
