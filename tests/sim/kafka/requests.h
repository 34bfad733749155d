// The frequent requests of Kafka's clients, each for one partition. They borrow their arguments.
#ifndef GEMINGA_TESTS_SIM_KAFKA_REQUESTS_H
#define GEMINGA_TESTS_SIM_KAFKA_REQUESTS_H

#include "proto/kafka/fetch.h"
#include "proto/kafka/metadata.h"
#include "proto/kafka/offsets.h"
#include "proto/kafka/produce.h"

enum { SIM_KAFKA_LATEST = -1, SIM_KAFKA_EARLIEST = -2 };
enum sim_kafka_coordinator { SIM_KAFKA_OF_GROUP, SIM_KAFKA_OF_TRANSACTION };

struct sim_kafka_partition {
    const char *topic;
    int32_t index;
};

// Gives the array `member` of `parent` one new item, and returns that.
#define SIM_KAFKA_ONE(arena, parent, member, name) \
    ((parent)->member##_count = 1, (parent)->member = PROTO_KAFKA_NEW(arena, name, 1))

struct proto_kafka_metadata_request *sim_kafka_metadata(struct rt_arena *arena, const char *topic,
                                                        bool creates);
// Returns the host that leads a partition of the first topic; empty: there is none.
struct rt_bytes sim_kafka_leader_host(const struct proto_kafka_metadata_response *response,
                                      int32_t partition);
struct proto_kafka_produce_request *sim_kafka_produce(struct rt_arena *arena,
                                                      struct sim_kafka_partition partition,
                                                      struct rt_bytes batch);
// Reads uncommitted records, and does not wait.
struct proto_kafka_fetch_request *sim_kafka_fetch(struct rt_arena *arena,
                                                  struct sim_kafka_partition partition,
                                                  int64_t offset);
struct proto_kafka_list_offsets_request *sim_kafka_list_offsets(
    struct rt_arena *arena, struct sim_kafka_partition partition, int64_t timestamp);
// For a group without members.
struct proto_kafka_offset_commit_request *sim_kafka_offset_commit(
    struct rt_arena *arena, const char *group, struct sim_kafka_partition partition,
    int64_t offset);
// Up to version 7.
struct proto_kafka_offset_fetch_request *sim_kafka_offset_fetch(
    struct rt_arena *arena, const char *group, struct sim_kafka_partition partition);

#endif
