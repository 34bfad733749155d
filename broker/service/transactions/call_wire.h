// The requests to a coordinator or participant, and their encoding between brokers. Pure.
#ifndef GEMINGA_BROKER_SERVICE_TRANSACTIONS_CALL_WIRE_H
#define GEMINGA_BROKER_SERVICE_TRANSACTIONS_CALL_WIRE_H

#include "broker/service/attach/transactions.h"
#include "runtime/arena.h"

#define SERVICE_TXN_HANDLER "transactions"

// The numbers are sent between brokers.
enum service_txn_step {
    SERVICE_STEP_WAKE,
    SERVICE_STEP_BEGIN,  // also adds `topics` and `participant`
    SERVICE_STEP_JOIN,   // adds `topics`
    SERVICE_STEP_END,    // is answered when all participants have confirmed the end
    SERVICE_STEP_END_ON_TOPIC,
    SERVICE_STEP_END_ON_SUBSCRIPTION
};

struct service_txn_order {
    enum service_txn_step step;
    // For SERVICE_STEP_BEGIN, `txn.most` is an arbitrary number that selects the coordinator.
    struct broker_txn_id txn;
    const char *role;  // the owner of the transaction; NULL: none
    bool is_limited;   // the role is no superuser
    uint64_t timeout_ms;
    bool commits;
    int64_t low_watermark;
    struct proto_pulsar_txn_subscription participant;
    const struct rt_bytes *topics;  // full names
    size_t topic_count;
};

void service_txn_order_encode(const struct service_txn_order *order, struct rt_buf *out);
// The order borrows from `bytes` and the arena.
bool service_txn_order_decode(struct rt_bytes bytes, struct rt_arena *arena,
                              struct service_txn_order *order);

#endif
