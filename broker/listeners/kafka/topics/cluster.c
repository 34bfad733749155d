// DescribeCluster.
#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/listeners/kafka/topics/nodes.h"
#include "proto/kafka/metadata.h"

enum { ENDPOINTS_OF_BROKERS = 1, ENDPOINTS_OF_CONTROLLERS = 2 };

static void on_cluster_operations_checked(struct kafka_request *request,
                                          const enum kafka_verdict *verdicts) {
    struct proto_kafka_describe_cluster_response *response = request->response;
    response->cluster_authorized_operations =
        kafka_authorized_operations(BROKER_ON_CLUSTER, verdicts, 0);
    kafka_request_answer(request);
}

static void on_brokers_listed(struct kafka_request *request, const struct kafka_nodes *nodes) {
    const struct proto_kafka_describe_cluster_request *body = request->body;
    struct proto_kafka_describe_cluster_response *response = request->response;
    if (!nodes->count) return kafka_request_disconnect(request, "the brokers are not known now");
    response->cluster_id = rt_bytes_of(broker_service_cluster(request->server->service));
    response->controller_id = nodes->items[0].id;
    response->brokers =
        PROTO_KAFKA_NEW(&request->arena, describe_cluster_response_broker, nodes->count);
    response->brokers_count = nodes->count;
    for (size_t i = 0; i < nodes->count; i++) {
        response->brokers[i].broker_id = nodes->items[i].id;
        response->brokers[i].host = nodes->items[i].host;
        response->brokers[i].port = nodes->items[i].port;
    }
    if (!body->include_cluster_authorized_operations) return kafka_request_answer(request);
    struct broker_access *access = rt_arena_alloc(&request->arena, sizeof(*access));
    *access = kafka_cluster_access(request->conn, BROKER_OP_DESCRIBE);
    kafka_request_check_operations(request, access, 1, on_cluster_operations_checked);
}

void kafka_describe_cluster_handle(struct kafka_request *request) {
    const struct proto_kafka_describe_cluster_request *body = request->body;
    struct proto_kafka_describe_cluster_response *response = request->response;
    if (body->endpoint_type == ENDPOINTS_OF_BROKERS)
        return kafka_request_find_nodes(request, on_brokers_listed);
    response->error_code = body->endpoint_type == ENDPOINTS_OF_CONTROLLERS
                               ? PROTO_KAFKA_MISMATCHED_ENDPOINT_TYPE
                               : PROTO_KAFKA_UNSUPPORTED_ENDPOINT_TYPE;
    response->error_message = RT_BYTES_LITERAL("This cluster has only endpoints of brokers.");
    kafka_request_answer(request);
}
