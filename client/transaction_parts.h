// What producers and consumers need of a transaction. Private to client/.
//
// Before the first message to a topic, and the first acknowledgement on a subscription, the
// transaction's coordinator has to know about it.
#ifndef GEMINGA_CLIENT_TRANSACTION_PARTS_H
#define GEMINGA_CLIENT_TRANSACTION_PARTS_H

#include "client/transaction.h"
#include "proto/pulsar/pulsar_types.h"

// A message or acknowledgement that waits until the coordinator knows its topic or subscription.
struct client_txn_wait {
    void (*joined)(struct client_txn_wait *wait, client_result result);
    struct rt_list link;  // private
};
// Registers a subscription with the coordinator, or the topic if `subscription` is NULL. Returns
// true if the coordinator knows it already; then `joined` does not run. `wait` may be NULL.
bool client_txn_join(struct client_txn *txn, const char *topic, const char *subscription,
                     struct client_txn_wait *wait);
// Records that a message or acknowledgement is under way. The transaction ends only after
// client_txn_complete_one.
void client_txn_hold(struct client_txn *txn);
void client_txn_complete_one(struct client_txn *txn, client_result result);

#endif
