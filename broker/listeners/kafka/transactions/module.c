#include "broker/listeners/kafka/transactions/module.h"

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

#define HANDLER(name, highest, offered)                                                            \
    {                                                                                              \
        .api = &proto_kafka_##name##_api, .version_max = highest, .handle = kafka_##name##_handle, \
        .is_offered = offered                                                                      \
    }

static const struct kafka_handler handlers[] = {
    HANDLER(init_producer_id, 5, NULL),
    HANDLER(add_partitions_to_txn, 3, has_transactions),
    HANDLER(add_offsets_to_txn, 4, has_transactions),
    HANDLER(end_txn, 5, has_transactions),
    HANDLER(describe_transactions, 0, has_transactions),
    HANDLER(list_transactions, 1, has_transactions),
};

const struct kafka_module kafka_transactions_module = {.handlers = handlers,
                                                       .handler_count =
                                                           sizeof(handlers) / sizeof(handlers[0]),
                                                       .open = module_open,
                                                       .destroy = module_destroy};
