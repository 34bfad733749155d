// Which broker, and which of its loops, has a transaction coordinator. Coordinator i belongs to the
// owner of partition i of the topic persistent://pulsar/system/transaction_coordinator_assign. That
// topic has partitions and nothing else: no messages, no managed ledger.
#ifndef GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_ASSIGNMENT_H
#define GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_ASSIGNMENT_H

#include "broker/types/topic_loop.h"

// The path of the record with the number of coordinators, and its content in a new cluster.
#define TXN_ASSIGNMENT_PATH \
    "/admin/partitioned-topics/pulsar/system/persistent/transaction_coordinator_assign"
#define TXN_ASSIGNMENT_RECORD "{\"partitions\":16}"
#define TXN_ASSIGNMENT_SPACE "pulsar/system"
#define TXN_ASSIGNMENT_TOPIC "persistent://pulsar/system/transaction_coordinator_assign"

struct txn_assigned {
    char text[BROKER_COORDINATOR_NAME_SIZE];
    struct broker_name name;  // borrows `text`
};
// Gives the partition whose owner runs this coordinator.
void txn_assigned_topic(uint64_t coordinator, struct txn_assigned *assigned);

#endif
