// ElectLeaders. A partition's leader is always its first replica, and the owner lookup assigns a
// leader to each partition that has none. So an election is needed only if that assignment fails.
#include "broker/listeners/kafka/topics/handlers.h"
#include "proto/kafka/metadata.h"

enum { PREFERRED, UNCLEAN };

static int16_t leaderless_error(const struct kafka_request *request) {
    const struct proto_kafka_elect_leaders_request *body = request->body;
    return body->election_type == PREFERRED ? PROTO_KAFKA_PREFERRED_LEADER_NOT_AVAILABLE
                                            : PROTO_KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE;
}

static struct proto_kafka_elect_leaders_response_topic *topic_result_add(
    struct kafka_request *request, struct rt_bytes name, size_t room) {
    struct proto_kafka_elect_leaders_response *response = request->response;
    struct proto_kafka_elect_leaders_response_topic *result =
        &response->replica_election_results[response->replica_election_results_count++];
    result->topic = name;
    result->partition_result =
        PROTO_KAFKA_NEW(&request->arena, elect_leaders_response_partition, room);
    return result;
}

static void partition_result_add(struct proto_kafka_elect_leaders_response_topic *result,
                                 int32_t partition, int16_t error) {
    result->partition_result[result->partition_result_count++] =
        (struct proto_kafka_elect_leaders_response_partition){partition, .error_code = error};
}

static bool has_leader(const struct broker_location *location) {
    return location && (location->kind == BROKER_LOCATION_HERE ||
                        (location->kind == BROKER_LOCATION_THERE && location->has_listener));
}

// Partitions that `topic` does not have get `error`. `topic` may be NULL.
static void named_topic_add(struct kafka_request *request, size_t at,
                            const struct broker_surveyed_topic *topic, int16_t error) {
    const struct proto_kafka_elect_leaders_request *body = request->body;
    const struct proto_kafka_topic_partitions *asked = &body->topic_partitions[at];
    struct proto_kafka_elect_leaders_response_topic *result =
        topic_result_add(request, asked->topic, asked->partitions_count);
    for (size_t i = 0; i < asked->partitions_count; i++) {
        const int32_t index = asked->partitions[i];
        if (!topic || (index && (uint32_t)index >= topic->partitions))
            partition_result_add(result, index, error);
        else if (has_leader(topic->locations[index]))
            partition_result_add(result, index, PROTO_KAFKA_ELECTION_NOT_NEEDED);
        else
            partition_result_add(result, index, leaderless_error(request));
    }
}

// As in Kafka, an election for all partitions lists only the partitions that need one.
static void listed_topic_add(struct kafka_request *request, const struct kafka_topic *topic,
                             const struct broker_location *const *locations) {
    struct proto_kafka_elect_leaders_response_topic *result = NULL;
    for (uint32_t i = 0; i < topic->partitions; i++) {
        if (has_leader(locations[i])) continue;
        if (!result)
            result = topic_result_add(request, kafka_topic_name(topic, &request->arena),
                                      topic->partitions - i);
        partition_result_add(result, (int32_t)i, leaderless_error(request));
    }
}

static void on_partition_owners_found(struct broker_owners_query *query) {
    struct kafka_view *view = rt_container_of(query, struct kafka_view, owners);
    struct kafka_request *request = view->request;
    struct proto_kafka_elect_leaders_response *response = request->response;
    response->replica_election_results =
        PROTO_KAFKA_NEW(&request->arena, elect_leaders_response_topic, view->lookup.count);
    for (size_t i = 0, found = 0; i < view->lookup.count; i++) {
        int16_t error = view->errors[i];
        const struct broker_surveyed_topic *topic = error ? NULL : &query->topics[found++];
        if (error == PROTO_KAFKA_LEADER_NOT_AVAILABLE) error = PROTO_KAFKA_REQUEST_TIMED_OUT;
        if (!error || error == PROTO_KAFKA_INVALID_TOPIC_EXCEPTION)
            error = PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        if (!view->lookup.lists)
            named_topic_add(request, i, topic, error);
        else if (topic)
            listed_topic_add(request, &view->lookup.topics[i], topic->locations);
        else if (error == PROTO_KAFKA_REQUEST_TIMED_OUT)
            response->error_code = error;
    }
    kafka_request_answer(request);
}

static void on_topics_found(struct kafka_view *view) {
    if (view->lookup.is_list_undecided)
        return kafka_request_disconnect(view->request, "the topics cannot be listed now");
    kafka_view_find_owners(view, on_partition_owners_found);
}

static void all_partitions_refuse(struct kafka_request *request, int16_t error) {
    const struct proto_kafka_elect_leaders_request *body = request->body;
    struct proto_kafka_elect_leaders_response *response = request->response;
    response->error_code = error;
    response->replica_election_results = PROTO_KAFKA_NEW(
        &request->arena, elect_leaders_response_topic, body->topic_partitions_count);
    for (size_t i = 0; i < body->topic_partitions_count; i++)
        named_topic_add(request, i, NULL, error);
    kafka_request_answer(request);
}

static void on_cluster_access_checked(struct kafka_request *request,
                                      const enum kafka_verdict *verdict) {
    const struct proto_kafka_elect_leaders_request *body = request->body;
    const size_t count = body->topic_partitions_count;
    if (*verdict != KAFKA_PERMITTED)
        return all_partitions_refuse(request, kafka_cluster_verdict_error(*verdict));
    if (body->election_type != PREFERRED && body->election_type != UNCLEAN)
        return all_partitions_refuse(request, PROTO_KAFKA_INVALID_REQUEST);
    struct kafka_topic_key *keys = rt_arena_zero(&request->arena, count + 1, sizeof(*keys));
    struct kafka_view *view = request->state = rt_arena_alloc(&request->arena, sizeof(*view));
    for (size_t i = 0; i < count; i++) keys[i].name = body->topic_partitions[i].topic;
    *view = (struct kafka_view){
        .request = request,
        .lookup = {.keys = keys, .count = count, .lists = !body->topic_partitions},
        .or_cluster = BROKER_OP_ALTER};
    kafka_view_find(view, on_topics_found);
}

void kafka_elect_leaders_handle(struct kafka_request *request) {
    kafka_request_check_one(request, kafka_cluster_access(request->conn, BROKER_OP_ALTER),
                            on_cluster_access_checked);
}
