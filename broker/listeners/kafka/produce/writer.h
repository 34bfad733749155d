// A writer stores the batches of one connection in one partition, in the order in which it gets
// them. To the topic it is a producer, which attaches when a batch needs it.
//
// Loop: the partition's, except where a comment names the connection's.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_WRITER_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_WRITER_H

#include "broker/forms/produced.h"
#include "broker/listeners/kafka/core/conn.h"
#include "broker/service/attach/producer.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/produce.h"

struct kafka_writer;

// What the writers of one connection on one loop share. It outlives them.
struct kafka_sender {
    struct kafka_server *server;  // of that loop; this and the texts never change
    const char *space, *role, *proxy, *address, *software;
    struct broker_principal *principal;  // exists while `attached` is not 0
    size_t attached;
};

// The batches of one request for the partitions of one loop.
struct kafka_packet {
    struct rt_list batches;
    size_t count;  // the batches that have no answer yet
    struct rt_bytes transactional_id;
    bool adds_partitions;  // to the transaction, as in version 2 of its protocol
    struct broker_role_lists role_lists;
    uint64_t throttled_until_ns;  // result
    char refusal[120];            // the first of a topic, for the answers; "": none
    // Called when all batches have their result, possibly before kafka_packet_write returns.
    void (*done)(struct kafka_packet *packet);
};

// A batch that has passed its checks.
struct kafka_batch {
    struct rt_list link;  // in its packet, then in the queue of its writer
    struct kafka_packet *packet;
    struct kafka_writer *writer;
    struct proto_kafka_batch head;
    struct rt_slice frame;  // holds the records of `head` until they are copied or refused
    struct broker_sequenced sequenced;  // if it has a producer id
    size_t acks_min;  // min.insync.replicas, with acks=all; up to 1: any ack quorum suffices
    struct proto_kafka_produce_response_partition *answer;
};

void kafka_packet_write(struct kafka_packet *packet);

// On the connection's loop. The name is copied.
struct kafka_writer *kafka_writer_new(struct kafka_sender *sender, const struct broker_name *name);
// Called on the connection's loop, after the writer's last packet was posted. Batches that have not
// reached the topic fail. Then the writer is freed, and drops its reference to the connection.
void kafka_writer_retire(struct kafka_writer *writer, struct kafka_conn *conn);

#endif
