// Transactions: messages and acknowledgements that take effect together, or not at all. They behave
// as in Pulsar's Java client (docs/protocols/pulsar-transactions.md, 8.1).
//
//   client_txn_begin      -> client_payload.txn, client_txn_ack -> client_txn_commit or _abort
//
// Loop: the client's.
#ifndef GEMINGA_CLIENT_TRANSACTION_H
#define GEMINGA_CLIENT_TRANSACTION_H

#include "client/consumer.h"
#include "client/producer.h"

struct client_txn;

struct client_txn_beginning {
    // `why` is valid during the call.
    void (*done)(struct client_txn_beginning *beginning, client_result result, const char *why);
    uint64_t timeout_ms;     // [60000] after this time the broker aborts the transaction
    struct client_txn *txn;  // result
};
void client_txn_begin(struct client *client, struct client_txn_beginning *beginning);

// Tells the coordinator in advance that the transaction will publish to the producer's topic.
// Otherwise its first message to each partition waits for that.
void client_txn_prepare(struct client_txn *txn, struct client_producer *producer);

// Acknowledges a message when the transaction is committed. If this fails, the commit fails. Until
// then no consumer of the subscription gets the message; after an abort it is delivered again.
void client_txn_ack(struct client_txn *txn, struct client_consumer *consumer,
                    const struct client_id *id);

// Commits after all messages and acknowledgements of the transaction were stored. If one of them
// has failed, the transaction is aborted and `call` gets that failure. In any case the transaction
// is freed before `call` is done.
void client_txn_commit(struct client_txn *txn, struct client_call *call);
void client_txn_abort(struct client_txn *txn, struct client_call *call);

// Return the two halves of the transaction's id, as in the admin API.
uint64_t client_txn_id_most_bits(const struct client_txn *txn);
uint64_t client_txn_id_least_bits(const struct client_txn *txn);

#endif
