// Calls to a transaction coordinator, on whichever broker. The caller has checked permissions.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_TRANSACTIONS_CALLS_H
#define GEMINGA_BROKER_SERVICE_TRANSACTIONS_CALLS_H

#include "broker/service/rpc/remote.h"
#include "broker/service/transactions/call_wire.h"

// Owned by the caller, and zeroed except for `done` before its first use.
struct service_txn_call {
    // Runs once, in a later turn. BROKER_REASON_NO_TXN: the transaction has ended everywhere.
    // BROKER_REASON_TXN_NOT_OPEN: it is ending; for a commit or abort, with the opposite outcome.
    // BROKER_REASON_NOT_ALLOWED: the role has reached a limit.
    void (*done)(struct service_txn_call *call, const struct broker_refusal *refusal);
    struct broker_txn_id txn;  // the result

    struct broker_service *service;  // private from here
    struct broker_partitions_query coordinators;
    struct broker_remote_call remote;
    struct rt_buf order;
};
// The order is copied.
void service_txn_call_start(struct broker_service *service, struct service_txn_call *call,
                            const struct service_txn_order *order);
// `done` is not called, and the struct may be freed at once. Harmless if it is not under way.
void service_txn_call_abandon(struct service_txn_call *call);

// FOR broker/node, on each loop that has coordinators

void service_txn_calls_serve(struct broker_service *service);
// Makes the coordinators, which have started, reach this broker by posts instead of through its
// port.
void service_txn_keep_in_process(struct broker_service *service);

#endif
