// FindCoordinator, for groups and transactional ids.
#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/core/txn_check.h"
#include "broker/listeners/kafka/groups/handlers.h"
#include "broker/listeners/kafka/topics/nodes.h"
#include "broker/service/identity/ownership.h"
#include "proto/kafka/groups.h"

enum { KEY_GROUP, KEY_TRANSACTION };
enum { SEVERAL_KEYS_SINCE = 4 };

struct search {
    struct broker_machine_call call;
    struct kafka_request *request;
    struct broker_machines *machines;
    const struct kafka_nodes *nodes;
    size_t at;
    bool is_for_groups;
    bool lacks_metadata;  // each further call would wait for seconds
};

static void response_send(struct kafka_request *request) {
    struct proto_kafka_find_coordinator_response *response = request->response;
    if (request->header.api_version < SEVERAL_KEYS_SINCE) {
        response->error_code = response->coordinators->error_code;
        response->error_message = response->coordinators->error_message;
        response->node_id = response->coordinators->node_id;
        response->host = response->coordinators->host;
        response->port = response->coordinators->port;
    }
    kafka_request_answer(request);
}

static void next_coordinator_find(struct search *search) {
    struct kafka_request *request = search->request;
    const struct proto_kafka_find_coordinator_response *response = request->response;
    for (; search->at < response->coordinators_count; search->at++) {
        struct proto_kafka_find_coordinator_response_coordinator *item =
            &response->coordinators[search->at];
        if (item->error_code) continue;
        item->error_code = PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE;
        if (search->lacks_metadata || request->conn->is_closed || request->server->is_stopping)
            continue;
        search->call.key = search->is_for_groups
                               ? coord_group_key(request->conn->space, item->key, &request->arena)
                               : kafka_txn_key(request->conn->space, item->key, &request->arena);
        return broker_machine_call_start(search->machines, &search->call);
    }
    response_send(request);
}

static void on_coordinator_found(struct broker_machine_call *call,
                                 const struct broker_refusal *refusal,
                                 const struct broker_location *owner) {
    struct search *search = rt_container_of(call, struct search, call);
    const struct proto_kafka_find_coordinator_response *response = search->request->response;
    struct proto_kafka_find_coordinator_response_coordinator *item =
        &response->coordinators[search->at++];
    const struct kafka_node *node = refusal ? NULL : search->nodes->self;
    if (owner) node = kafka_node_at(search->nodes, owner);
    if (node) {
        item->error_code = 0;
        item->node_id = node->id;
        item->host = node->host;
        item->port = node->port;
    } else if (refusal) {
        item->error_message = rt_arena_copy(&search->request->arena, rt_bytes_of(refusal->why));
        search->lacks_metadata = refusal->reason == BROKER_REASON_NO_METADATA;
    }
    next_coordinator_find(search);
}

static void on_brokers_listed(struct kafka_request *request, const struct kafka_nodes *nodes) {
    struct search *search = request->state;
    search->nodes = nodes;
    next_coordinator_find(search);
}

static void on_access_checked(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    const struct proto_kafka_find_coordinator_response *response = request->response;
    const struct search *search = request->state;
    int16_t denial = search->is_for_groups ? PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED
                                           : PROTO_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    for (size_t i = 0; i < response->coordinators_count; i++) {
        if (verdicts[i] != KAFKA_PERMITTED)
            response->coordinators[i].error_code =
                verdicts[i] == KAFKA_DENIED ? denial : PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE;
        if (verdicts[i] == KAFKA_DENIED)
            response->coordinators[i].error_message =
                RT_BYTES_LITERAL("Authorization failed. " BROKER_OWNERSHIP_RULE);
    }
    kafka_request_find_nodes(request, on_brokers_listed);
}

static void all_keys_refuse(struct kafka_request *request, int16_t error, const char *why) {
    const struct proto_kafka_find_coordinator_response *response = request->response;
    for (size_t i = 0; i < response->coordinators_count; i++) {
        response->coordinators[i].error_code = error;
        response->coordinators[i].error_message = rt_bytes_of(why);
    }
    response_send(request);
}

void kafka_find_coordinator_handle(struct kafka_request *request) {
    const struct proto_kafka_find_coordinator_request *body = request->body;
    struct proto_kafka_find_coordinator_response *response = request->response;
    bool has_several = request->header.api_version >= SEVERAL_KEYS_SINCE,
         is_for_groups = body->key_type == KEY_GROUP;
    size_t count = response->coordinators_count = has_several ? body->coordinator_keys_count : 1;
    struct broker_access *accesses = rt_arena_zero(&request->arena, count + 1, sizeof(*accesses));
    response->coordinators =
        PROTO_KAFKA_NEW(&request->arena, find_coordinator_response_coordinator, count);
    for (size_t i = 0; i < count; i++) {
        const struct rt_bytes key = has_several ? body->coordinator_keys[i] : body->key;
        response->coordinators[i].key = key;
        response->coordinators[i].node_id = response->coordinators[i].port = -1;
        accesses[i] = is_for_groups ? kafka_group_access(request->conn, key, BROKER_OP_DESCRIBE)
                                    : kafka_txn_access(request->conn, key, BROKER_OP_DESCRIBE);
    }
    if (!is_for_groups && body->key_type != KEY_TRANSACTION)
        return all_keys_refuse(request, PROTO_KAFKA_INVALID_REQUEST,
                               "The type of the key is not known");
    // This is the only error on which all clients give up at once.
    if (!is_for_groups && !request->server->transaction_machines)
        return all_keys_refuse(request, PROTO_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
                               "Transactions are not enabled on this broker");
    struct search *search = request->state = rt_arena_alloc(&request->arena, sizeof(*search));
    *search = (struct search){.call = {.listener = KAFKA_LISTENER, .done = on_coordinator_found},
                              .request = request,
                              .machines = is_for_groups ? kafka_group_machines(request->server)
                                                        : request->server->transaction_machines,
                              .is_for_groups = is_for_groups};
    kafka_request_check_access(request, accesses, count, on_access_checked);
}
