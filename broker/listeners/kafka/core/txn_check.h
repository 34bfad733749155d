// Asks the coordinator of a transactional id, on any broker, whether a producer's open transaction
// includes a partition or group (KIP-890). The answer also has the transaction's Pulsar id. With
// version 2 of the protocol, the coordinator first adds the partition or group, and opens a
// transaction for it.
//
// A producer's next transaction opens only after the previous one has ended on all its partitions
// and groups. So a partition may cache the answer while that transaction is open on it.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_TXN_CHECK_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_TXN_CHECK_H

#include "broker/service/attach/transactions.h"
#include "broker/service/rpc/remote.h"

enum kafka_txn_verdict {
    KAFKA_TXN_OPEN,
    // The verdict is not known now. Produce answers NOT_ENOUGH_REPLICAS, TxnOffsetCommit
    // COORDINATOR_NOT_AVAILABLE.
    KAFKA_TXN_UNDECIDED,
    // After any of the following verdicts, no group will be told the end of an earlier transaction.
    KAFKA_TXN_NOT_ADDED,         // INVALID_TXN_STATE
    KAFKA_TXN_FENCED,            // INVALID_PRODUCER_EPOCH
    KAFKA_TXN_UNKNOWN_PRODUCER,  // INVALID_PRODUCER_ID_MAPPING
    KAFKA_TXN_OVER_LIMIT         // POLICY_VIOLATION; only with `adds`
};

// Owned by the caller. What it points to is copied at the start.
struct kafka_txn_check {
    const char *space;
    struct rt_bytes transactional_id;
    int64_t producer_id;
    int16_t epoch;
    // The full name of a partition, or of a non-partitioned topic. If it is empty, `group` is
    // checked.
    struct rt_bytes topic;
    struct rt_bytes group;
    bool adds;             // the caller has checked the client's permissions for that
    struct rt_bytes role;  // with `adds`: owns a new transaction; may be empty
    bool is_limited;       // with `adds`: the role is no superuser
    void (*done)(struct kafka_txn_check *check, enum kafka_txn_verdict verdict);  // in a later turn
    struct broker_txn_id txn;  // the result of KAFKA_TXN_OPEN

    struct broker_remote_call call;  // private from here
};
void kafka_txn_check_start(struct broker_service *service, struct kafka_txn_check *check);
// `done` is not called, and the struct may be freed at once. Harmless if it is not under way.
void kafka_txn_check_abandon(struct kafka_txn_check *check);

// FOR THE COORDINATOR, AND FOR FindCoordinator

#define KAFKA_TXN_CHECK_HANDLER "kafka.check"
#define KAFKA_TXN_ADD_HANDLER "kafka.add"

// Returns the key of a transactional id among the machines of `transaction_machines`.
struct rt_bytes kafka_txn_key(const char *space, struct rt_bytes transactional_id,
                              struct rt_arena *arena);
// The caller has set `adds`. The texts borrow from `bytes`.
bool kafka_txn_check_decode(struct rt_bytes bytes, struct kafka_txn_check *check);
void kafka_txn_check_answer(struct broker_remote_request *request, enum kafka_txn_verdict verdict,
                            struct broker_txn_id txn);

#endif
