// Producer ids and transactions.
#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/transactions/coordinator.h"
#include "broker/listeners/kafka/transactions/handlers.h"
#include "broker/service/unique_ids.h"

#define PRODUCER_IDS_PATH "/counters/kafka-producer-id"

static void module_open(struct kafka_server *server) {
    struct kafka_transactions *self = RT_NEW(struct kafka_transactions);
    server->states[KAFKA_TRANSACTIONS] = self;
    self->producer_ids = broker_unique_ids_open(server->service, PRODUCER_IDS_PATH);
    if (server->settings->has_transactions) kafka_txn_coordinators_open(server);
}

static void module_destroy(struct kafka_server *server) {
    rt_free(server->states[KAFKA_TRANSACTIONS]);
}

static bool has_transactions(const struct kafka_server *server) {
    return server->settings->has_transactions;
}

static const struct kafka_handler handlers[] = {
    {&proto_kafka_init_producer_id_api, 0, 5, .handle = kafka_init_producer_id_handle},
    {&proto_kafka_add_partitions_to_txn_api, 0, 3, .handle = kafka_add_partitions_to_txn_handle,
     .is_offered = has_transactions},
    {&proto_kafka_add_offsets_to_txn_api, 0, 4, .handle = kafka_add_offsets_to_txn_handle,
     .is_offered = has_transactions},
    {&proto_kafka_end_txn_api, 0, 5, .handle = kafka_end_txn_handle,
     .is_offered = has_transactions},
    {&proto_kafka_describe_transactions_api, 0, 0, .handle = kafka_describe_transactions_handle,
     .is_offered = has_transactions},
    {&proto_kafka_list_transactions_api, 0, 1, .handle = kafka_list_transactions_handle,
     .is_offered = has_transactions},
};

const struct kafka_module kafka_transactions_module = {.handlers = handlers,
                                                       .handler_count =
                                                           sizeof(handlers) / sizeof(handlers[0]),
                                                       .open = module_open,
                                                       .destroy = module_destroy};
