#include "tests/sim/kafka/requests.h"

enum { ACKS_ALL = -1, NO_REPLICA = -1, TIMEOUT_MS = 30000, PARTITION_BYTES_MAX = 1 << 20 };

struct proto_kafka_metadata_request *sim_kafka_metadata(struct rt_arena *arena, const char *topic,
                                                        bool creates) {
    struct proto_kafka_metadata_request *request = PROTO_KAFKA_NEW(arena, metadata_request, 1);
    SIM_KAFKA_ONE(arena, request, topics, metadata_request_topic)->name = rt_bytes_of(topic);
    request->allow_auto_topic_creation = creates;
    return request;
}

struct rt_bytes sim_kafka_leader_host(const struct proto_kafka_metadata_response *response,
                                      int32_t partition) {
    int32_t leader = -1;
    for (size_t i = 0; response->topics_count && i < response->topics->partitions_count; i++) {
        if (response->topics->partitions[i].partition_index == partition)
            leader = response->topics->partitions[i].leader_id;
    }
    for (size_t i = 0; i < response->brokers_count; i++) {
        if (response->brokers[i].node_id == leader) return response->brokers[i].host;
    }
    return RT_BYTES(NULL, 0);
}

struct proto_kafka_produce_request *sim_kafka_produce(struct rt_arena *arena,
                                                      struct sim_kafka_partition partition,
                                                      struct rt_bytes batch) {
    struct proto_kafka_produce_request *request = PROTO_KAFKA_NEW(arena, produce_request, 1);
    request->acks = ACKS_ALL;
    request->timeout_ms = TIMEOUT_MS;
    SIM_KAFKA_ONE(arena, request, topic_data, produce_request_topic)->name =
        rt_bytes_of(partition.topic);
    struct proto_kafka_produce_request_partition *item =
        SIM_KAFKA_ONE(arena, request->topic_data, partition_data, produce_request_partition);
    item->index = partition.index;
    item->records.bytes = batch;
    return request;
}

struct proto_kafka_fetch_request *sim_kafka_fetch(struct rt_arena *arena,
                                                  struct sim_kafka_partition partition,
                                                  int64_t offset) {
    struct proto_kafka_fetch_request *request = PROTO_KAFKA_NEW(arena, fetch_request, 1);
    request->min_bytes = 1;
    SIM_KAFKA_ONE(arena, request, topics, fetch_request_topic)->topic =
        rt_bytes_of(partition.topic);
    struct proto_kafka_fetch_request_partition *item =
        SIM_KAFKA_ONE(arena, request->topics, partitions, fetch_request_partition);
    item->partition = partition.index;
    item->fetch_offset = offset;
    item->partition_max_bytes = PARTITION_BYTES_MAX;
    return request;
}

struct proto_kafka_list_offsets_request *sim_kafka_list_offsets(
    struct rt_arena *arena, struct sim_kafka_partition partition, int64_t timestamp) {
    struct proto_kafka_list_offsets_request *request =
        PROTO_KAFKA_NEW(arena, list_offsets_request, 1);
    request->replica_id = NO_REPLICA;
    request->timeout_ms = TIMEOUT_MS;
    SIM_KAFKA_ONE(arena, request, topics, list_offsets_request_topic)->name =
        rt_bytes_of(partition.topic);
    struct proto_kafka_list_offsets_request_partition *item =
        SIM_KAFKA_ONE(arena, request->topics, partitions, list_offsets_request_partition);
    item->partition_index = partition.index;
    item->timestamp = timestamp;
    return request;
}

struct proto_kafka_offset_commit_request *sim_kafka_offset_commit(
    struct rt_arena *arena, const char *group, struct sim_kafka_partition partition,
    int64_t offset) {
    struct proto_kafka_offset_commit_request *request =
        PROTO_KAFKA_NEW(arena, offset_commit_request, 1);
    request->group_id = rt_bytes_of(group);
    SIM_KAFKA_ONE(arena, request, topics, offset_commit_request_topic)->name =
        rt_bytes_of(partition.topic);
    struct proto_kafka_offset_commit_request_partition *item =
        SIM_KAFKA_ONE(arena, request->topics, partitions, offset_commit_request_partition);
    item->partition_index = partition.index;
    item->committed_offset = offset;
    return request;
}

struct proto_kafka_offset_fetch_request *sim_kafka_offset_fetch(
    struct rt_arena *arena, const char *group, struct sim_kafka_partition partition) {
    struct proto_kafka_offset_fetch_request *request =
        PROTO_KAFKA_NEW(arena, offset_fetch_request, 1);
    request->group_id = rt_bytes_of(group);
    struct proto_kafka_offset_fetch_request_topic *topic =
        SIM_KAFKA_ONE(arena, request, topics, offset_fetch_request_topic);
    topic->name = rt_bytes_of(partition.topic);
    topic->partition_indexes = rt_arena_alloc(arena, sizeof(int32_t));
    topic->partition_indexes[topic->partition_indexes_count++] = partition.index;
    return request;
}
