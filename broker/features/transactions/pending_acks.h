// Acknowledgements within transactions. They take effect when the transaction is committed; until
// then the entries count as unacknowledged, but are delivered to no consumer. See
// docs/protocols/pulsar-transactions.md, 6.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_PENDING_ACKS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_PENDING_ACKS_H

#include "broker/features/transactions/transactions.h"

// A request to acknowledge entries within a transaction. `done` is called once, in a later turn.
struct broker_txn_ack {
    struct broker_txn_id id;
    bool is_cumulative;
    const struct broker_entry_id *ids;  // borrowed during the call
    size_t count;
    // With RT_EREFUSED, `refusal` says why, and nothing has changed. After any other error it is
    // not known whether the acknowledgement was stored, and the client has to abort the
    // transaction.
    void (*done)(struct broker_txn_ack *ack, rt_err err);
    struct broker_refusal refusal;
    struct rt_list link;  // private from here
    struct rt_task task;
    struct managed_record stored;
    struct broker_topic *topic;
    struct broker_acked_entry *entries;
    struct rt_arena arena;
    rt_err err;
};
void broker_txn_ack(struct broker_subscription *subscription, struct broker_txn_ack *ack);

// Like managed_cursor_flush, for the cursor of a durable subscription, and cancelled in the same
// way. After a reset it also waits until the logged commits are discarded.
void broker_txn_cursor_flush(const struct broker_subscription *subscription, struct managed_op *op,
                             managed_op_done_fn *done);

// Ends a transaction on a subscription, as broker_txn_end_on_topic does on a topic.
void broker_txn_end_on_subscription(struct broker_topic *topic, struct rt_bytes subscription,
                                    struct broker_txn_end *end);

#endif
