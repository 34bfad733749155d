#include "broker/listeners/kafka/transactions/module.h"

#include "broker/listeners/kafka/core/access.h"
#include "broker/service/unique_ids.h"
#include "proto/kafka/transactions.h"

struct init {
    struct kafka_request *request;
    struct broker_access access;
    struct broker_unique_id id;
};

static void init_answer(struct kafka_request *request, int16_t error, int64_t id) {
    struct proto_kafka_init_producer_id_response *response = request->response;
    response->error_code = error;
    response->producer_id = id;
    response->producer_epoch = error ? -1 : 0;
    kafka_request_answer(request);
}

static void on_id(struct broker_unique_id *taken, int64_t id) {
    init_answer(rt_container_of(taken, struct init, id)->request,
                id < 0 ? PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS : 0, id);
}

static void on_verdict(struct kafka_request *request, const enum kafka_verdict *verdict) {
    struct init *self = request->state;
    if (*verdict == KAFKA_DENIED)
        return init_answer(request, PROTO_KAFKA_CLUSTER_AUTHORIZATION_FAILED, -1);
    if (*verdict == KAFKA_UNDECIDED) return on_id(&self->id, -1);
    broker_unique_id_take(request->server->states[KAFKA_TRANSACTIONS], &self->id);
}

static void init_handle(struct kafka_request *request) {
    const struct proto_kafka_init_producer_id_request *body = request->body;
    if (body->transactional_id.data) return init_answer(request, PROTO_KAFKA_INVALID_REQUEST, -1);
    struct init *self = request->state = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct init){request, kafka_producer_access(request->conn), {.done = on_id}};
    kafka_request_check_access(request, &self->access, 1, on_verdict);
}

static void module_open(struct kafka_server *server) {
    server->states[KAFKA_TRANSACTIONS] =
        broker_unique_ids_open(server->service, "/counters/kafka-producer-id");
}

static const struct kafka_handler handlers[] = {
    {.api = &proto_kafka_init_producer_id_api, .version_max = 4, .handle = init_handle}};

const struct kafka_module kafka_transactions_module = {
    .handlers = handlers, .handler_count = 1, .open = module_open};
