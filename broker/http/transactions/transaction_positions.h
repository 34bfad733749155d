// Finds the positions of a transaction's messages and acknowledgements by asking its topics, which
// may be on several brokers. Private to broker/http.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_HTTP_TRANSACTIONS_TRANSACTION_POSITIONS_H
#define GEMINGA_BROKER_HTTP_TRANSACTIONS_TRANSACTION_POSITIONS_H

#include "broker/http/call/forward.h"

struct txn_positions {
    void (*done)(struct txn_positions *self);
    struct admin_call *call;
    json_t *transaction;           // as in the answer to transactionMetadata; borrowed
    struct admin_forward forward;  // private from here
    struct txn_position_request *requests;
    size_t count, at;
};
// Adds positions to producedPartitions and ackedPartitions, as far as the brokers of these topics
// answer, then calls `done`.
void txn_positions_add(struct txn_positions *self, uint64_t most, uint64_t least);

#endif
