// DescribeQuorum. The voters are the metadata servers, numbered from 0 in the order of
// metadataStoreUrl, and their offsets are zxids. The requests of a loop share one fan-out query, so
// clients cannot make the broker flood these servers with connections.
#include <stdlib.h>

#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/service/reach/metadata_survey.h"
#include "proto/kafka/metadata.h"

#define METADATA_TOPIC "__cluster_metadata"

enum { VOTERS_MAX = 32, KEEP_MS = 1000, UNKNOWN = -1 };

struct kafka_quorum {
    struct broker_metadata_survey survey;
    struct rt_loop *loop;
    struct rt_list waiters;
    uint64_t stale_ns;  // from then on, the following results are not used
    struct proto_kafka_describe_quorum_response_replica voters[VOTERS_MAX];
    size_t count;
    int32_t leader;
};

struct waiter {
    struct rt_list link;
    struct kafka_request *request;
};

static void quorum_describe(struct kafka_request *request, struct kafka_quorum *quorum) {
    struct proto_kafka_describe_quorum_response *response = request->response;
    const bool has_leader = quorum->leader != UNKNOWN;
    response->topics_count = 1;
    response->topics = PROTO_KAFKA_NEW(&request->arena, describe_quorum_response_topic, 1);
    response->topics->topic_name = RT_BYTES_LITERAL(METADATA_TOPIC);
    response->topics->partitions_count = 1;
    response->topics->partitions =
        PROTO_KAFKA_NEW(&request->arena, describe_quorum_response_partition, 1);
    *response->topics->partitions = (struct proto_kafka_describe_quorum_response_partition){
        .error_code = has_leader ? PROTO_KAFKA_NONE : PROTO_KAFKA_LEADER_NOT_AVAILABLE,
        .leader_id = quorum->leader,
        .leader_epoch = UNKNOWN,
        .high_watermark = has_leader ? quorum->voters[quorum->leader].log_end_offset : UNKNOWN,
        .current_voters = memcpy(rt_arena_alloc(&request->arena, sizeof(quorum->voters)),
                                 quorum->voters, sizeof(quorum->voters)),
        .current_voters_count = quorum->count};
    kafka_request_answer(request);
}

// If several servers claim to lead, the highest zxid wins: a former leader may not have noticed its
// successor.
static void voters_parse(struct kafka_quorum *quorum, const json_t *servers) {
    int64_t leader_zxid = UNKNOWN;
    quorum->leader = UNKNOWN;
    quorum->count = json_array_size(servers) < VOTERS_MAX ? json_array_size(servers) : VOTERS_MAX;
    for (size_t i = 0; i < quorum->count; i++) {
        const char *mode = json_string_value(json_object_get(json_array_get(servers, i), "mode"));
        const char *text = json_string_value(json_object_get(json_array_get(servers, i), "zxid"));
        const int64_t zxid = text ? strtoll(text, NULL, 0) : UNKNOWN;
        quorum->voters[i] = (struct proto_kafka_describe_quorum_response_replica){(int32_t)i, zxid,
                                                                                  UNKNOWN, UNKNOWN};
        if (!mode || (strcmp(mode, "leader") != 0 && strcmp(mode, "standalone") != 0) ||
            zxid <= leader_zxid)
            continue;
        quorum->leader = (int32_t)i;
        leader_zxid = zxid;
    }
}

static void on_servers_queried(struct broker_metadata_survey *survey, json_t *servers,
                               struct rt_bytes damage) {
    struct kafka_quorum *quorum = rt_container_of(survey, struct kafka_quorum, survey);
    (void)damage;
    voters_parse(quorum, servers);
    json_decref(servers);
    quorum->stale_ns = rt_loop_now(quorum->loop) + KEEP_MS * RT_NS_PER_MS;
    while (!rt_list_is_empty(&quorum->waiters))
        quorum_describe(
            rt_container_of(rt_list_pop_front(&quorum->waiters), struct waiter, link)->request,
            quorum);
}

static void quorum_find(struct kafka_request *request) {
    struct kafka_server *server = request->server;
    struct kafka_quorum *quorum = kafka_directory_of(server)->quorum;
    if (server->is_stopping) return kafka_request_disconnect(request, "the broker is stopping");
    if (!quorum) {
        quorum = kafka_directory_of(server)->quorum = RT_NEW(struct kafka_quorum);
        quorum->survey.done = on_servers_queried;
        quorum->loop = server->loop;
        rt_list_init(&quorum->waiters);
    }
    if (rt_loop_now(server->loop) < quorum->stale_ns) return quorum_describe(request, quorum);
    struct waiter *waiter = rt_arena_zero(&request->arena, 1, sizeof(*waiter));
    if (rt_list_is_empty(&quorum->waiters))
        broker_metadata_survey_start(&quorum->survey, server->service);
    waiter->request = request;
    rt_list_push_back(&quorum->waiters, &waiter->link);
}

static void on_cluster_access_checked(struct kafka_request *request,
                                      const enum kafka_verdict *verdict) {
    const struct proto_kafka_describe_quorum_request *body = request->body;
    struct proto_kafka_describe_quorum_response *response = request->response;
    response->error_code = kafka_cluster_verdict_error(*verdict);
    if (response->error_code) return kafka_request_answer(request);
    if (body->topics_count == 1 &&
        rt_bytes_equal(body->topics->topic_name, RT_BYTES_LITERAL(METADATA_TOPIC)) &&
        body->topics->partitions_count == 1 && !body->topics->partitions->partition_index)
        return quorum_find(request);
    response->error_code = PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    kafka_request_answer(request);
}

void kafka_describe_quorum_handle(struct kafka_request *request) {
    kafka_request_check_one(request, kafka_cluster_access(request->conn, BROKER_OP_DESCRIBE),
                            on_cluster_access_checked);
}
