// DescribeCluster, and permissions as Kafka's operations.
#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/listeners/kafka/topics/nodes.h"
#include "proto/kafka/metadata.h"

enum {
    MAY_READ = 1 << 3,
    MAY_WRITE = 1 << 4,
    MAY_CREATE = 1 << 5,
    MAY_DELETE = 1 << 6,
    MAY_ALTER = 1 << 7,
    MAY_DESCRIBE = 1 << 8,
    MAY_DESCRIBE_CONFIGS = 1 << 10,
    MAY_ALTER_CONFIGS = 1 << 11,
    MAY_WRITE_IDEMPOTENTLY = 1 << 12
};
enum { ENDPOINTS_OF_BROKERS = 1, ENDPOINTS_OF_CONTROLLERS = 2 };

// AUTHORIZED OPERATIONS

// INT32_MIN tells a client that they are not known.
static int32_t operations_of(const enum kafka_verdict *verdicts, const int32_t *granted,
                             size_t count) {
    int32_t operations = MAY_DESCRIBE | MAY_DESCRIBE_CONFIGS;
    for (size_t i = 0; i < count; i++) {
        if (verdicts[i] == KAFKA_UNDECIDED) return INT32_MIN;
        if (verdicts[i] == KAFKA_PERMITTED) operations |= granted[i];
    }
    return operations;
}

void kafka_topic_accesses(const struct broker_name *topic, struct broker_access *accesses) {
    accesses[0] = (struct broker_access){.action = BROKER_CONSUME, .topic = topic};
    accesses[1] = (struct broker_access){.action = BROKER_PRODUCE, .topic = topic};
    accesses[2] = (struct broker_access){.action = BROKER_MANAGE, .topic = topic};
}

int32_t kafka_topic_operations(const enum kafka_verdict *verdicts) {
    static const int32_t granted[] = {MAY_READ, MAY_WRITE,
                                      MAY_CREATE | MAY_DELETE | MAY_ALTER | MAY_ALTER_CONFIGS};
    return operations_of(verdicts, granted, KAFKA_TOPIC_ACCESSES);
}

void kafka_cluster_accesses(const struct kafka_conn *conn, struct broker_access *accesses) {
    accesses[0] = kafka_producer_access(conn);
    accesses[1] = kafka_admin_access(conn);
}

int32_t kafka_cluster_operations(const enum kafka_verdict *verdicts) {
    static const int32_t granted[] = {MAY_WRITE_IDEMPOTENTLY, MAY_CREATE | MAY_ALTER};
    return operations_of(verdicts, granted, KAFKA_CLUSTER_ACCESSES);
}

// DESCRIBE CLUSTER

static void on_verdicts(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    struct proto_kafka_describe_cluster_response *response = request->response;
    response->cluster_authorized_operations = kafka_cluster_operations(verdicts);
    kafka_request_answer(request);
}

static void on_nodes(struct kafka_request *request, const struct kafka_nodes *nodes) {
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
    struct broker_access *accesses =
        rt_arena_zero(&request->arena, KAFKA_CLUSTER_ACCESSES, sizeof(*accesses));
    kafka_cluster_accesses(request->conn, accesses);
    kafka_request_check_access(request, accesses, KAFKA_CLUSTER_ACCESSES, on_verdicts);
}

void kafka_describe_cluster_handle(struct kafka_request *request) {
    const struct proto_kafka_describe_cluster_request *body = request->body;
    struct proto_kafka_describe_cluster_response *response = request->response;
    if (body->endpoint_type == ENDPOINTS_OF_BROKERS)
        return kafka_request_find_nodes(request, on_nodes);
    response->error_code = body->endpoint_type == ENDPOINTS_OF_CONTROLLERS
                               ? PROTO_KAFKA_MISMATCHED_ENDPOINT_TYPE
                               : PROTO_KAFKA_UNSUPPORTED_ENDPOINT_TYPE;
    response->error_message = RT_BYTES_LITERAL("This cluster has only endpoints of brokers.");
    kafka_request_answer(request);
}
