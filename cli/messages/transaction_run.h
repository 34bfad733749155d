// The transaction of a command that sends or consumes messages, and the error texts if it fails.
#ifndef GEMINGA_CLI_MESSAGES_TRANSACTION_RUN_H
#define GEMINGA_CLI_MESSAGES_TRANSACTION_RUN_H

#include "client/transaction.h"

struct pulsar_txn {
    const char *command;  // for error messages
    // Each is called once, in a later turn.
    void (*begun)(struct pulsar_txn *self, bool has_begun);
    void (*ended)(struct pulsar_txn *self, bool has_ended);  // as it was asked to
    struct client_txn *txn;                                  // NULL: it has not begun
    struct client_txn_beginning beginning;                   // private from here
    struct client_call ending;
    bool is_beginning, is_over, commits;
};

void pulsar_txn_begin(struct pulsar_txn *self, struct client *client, uint64_t timeout_ms);
// Ends the transaction, even while it is beginning; `begun` is not called then.
void pulsar_txn_end(struct pulsar_txn *self, bool commits);

#endif
