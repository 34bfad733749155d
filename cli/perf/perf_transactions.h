// The transactions of `geminga perf produce`: each one has a fixed number of messages. The next
// ones are begun in advance, and commits go on while messages are sent.
#ifndef GEMINGA_CLI_PERF_PERF_TRANSACTIONS_H
#define GEMINGA_CLI_PERF_PERF_TRANSACTIONS_H

#include "client/transaction.h"

struct perf_txns {
    // Called when a transaction is available again after perf_txns_take has returned NULL.
    void (*ready)(struct perf_txns *self);
    // Called when a transaction has begun that will be used later.
    void (*prepare)(struct perf_txns *self, struct client_txn *txn);
    void (*broken)(struct perf_txns *self);  // no transaction can begin
    void (*closed)(struct perf_txns *self);  // after perf_txns_close
    uint64_t committed, failed;
    struct client *client;  // private from here
    uint64_t size, used;    // messages: maximum, and in the current one
    struct client_txn *current;
    struct rt_list spare;  // struct perf_txn that have begun
    unsigned beginning, ending;
    bool is_closing, was_refused;
};

void perf_txns_open(struct perf_txns *self, struct client *client, uint64_t size);
// Returns the transaction for the next message; NULL: none has begun yet. After the message was
// accepted, call perf_txns_sent.
struct client_txn *perf_txns_take(struct perf_txns *self);
void perf_txns_sent(struct perf_txns *self);
void perf_txns_close(struct perf_txns *self);  // commits what was sent

#endif
