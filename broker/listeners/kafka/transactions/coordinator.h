// The state machines of transactional ids. Their state is a struct kafka_txn_ids.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_COORDINATOR_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_COORDINATOR_H

#include "broker/listeners/kafka/core/server.h"
#include "broker/service/machines/machines.h"

// The state of the module on one loop.
struct kafka_transactions {
    struct broker_unique_ids *producer_ids;
    struct broker_machine_kind kind;
};

// Sets `transaction_machines` of the server.
void kafka_txn_coordinators_open(struct kafka_server *server);

#endif
