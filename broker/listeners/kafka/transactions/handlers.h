// The handlers of this folder's APIs. Loop: the connection's.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_HANDLERS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_HANDLERS_H

#include "broker/listeners/kafka/core/access.h"
#include "proto/kafka/transactions.h"

// Returns the error for a verdict, with `denial` for KAFKA_DENIED.
static inline int16_t kafka_txn_access_error(enum kafka_verdict verdict, int16_t denial) {
    return kafka_verdict_error(verdict, denial, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
}

// requests.c
void kafka_init_producer_id_handle(struct kafka_request *request);
void kafka_add_partitions_to_txn_handle(struct kafka_request *request);
void kafka_add_offsets_to_txn_handle(struct kafka_request *request);
void kafka_end_txn_handle(struct kafka_request *request);
// listing.c
void kafka_describe_transactions_handle(struct kafka_request *request);
void kafka_list_transactions_handle(struct kafka_request *request);

#endif
