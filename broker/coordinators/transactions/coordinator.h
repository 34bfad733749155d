// A transaction coordinator: creates transactions, records which topics and subscriptions take part
// in them, and ends them on all of these. See docs/protocols/pulsar-transactions.md, 2 to 4.
//
// END_TXN is answered after all participants have confirmed the end. Once the record COMMITTING or
// ABORTING is stored, the outcome cannot change, and the coordinator asks the participants until
// they confirm it. After a restart the replay of the log goes on with this.
//
// Loop: the log's.
#ifndef GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_COORDINATOR_H
#define GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_COORDINATOR_H

#include "broker/coordinators/transactions/log.h"
#include "broker/coordinators/transactions/participants.h"
#include "broker/coordinators/transactions/roles.h"
#include "broker/records/recovery.h"
#include "proto/pulsar/pulsar_enums.h"

enum txn_request_kind {
    TXN_CONNECT,  // completes when the coordinator is ready (coordinators.h)
    TXN_BEGIN,
    TXN_JOIN,  // adds topics and subscriptions
    TXN_END
};

enum txn_result {
    TXN_DONE,
    TXN_NOT_OWNER,         // another broker has the coordinator: look it up again
    TXN_NO_COORDINATOR,    // it is not ready, or it has moved: connect again and repeat the request
    TXN_UNKNOWN,           // no such transaction, or the client may not use it
    TXN_WRONG_STATUS,      // it has begun to end
    TXN_TIMEOUT_TOO_LONG,  // this and the next two: beyond struct txn_limits
    TXN_TOO_MANY_OPEN,
    TXN_TOO_MANY_PARTICIPANTS,
    TXN_TOO_LATE  // the client does not wait for the answer any more: it gets none
};

// Owned by the caller, borrowed until `done`, which is called once, in a later turn.
struct txn_request {
    enum txn_request_kind kind;
    void (*done)(struct txn_request *request, enum txn_result result);
    // Returns whether the client still waits for the reply. Called before a delayed transaction is
    // created.
    bool (*is_wanted)(const struct txn_request *request);
    uint64_t sequence;  // of the transaction; result of TXN_BEGIN
    uint64_t client;    // number of the client's connection; 0: none
    const char *role;   // of the client; NULL: not authenticated
    bool is_superuser;
    uint64_t timeout_ms;  // TXN_BEGIN
    bool commits;         // TXN_END
    // TXN_JOIN; borrowed during the call only.
    const struct rt_bytes *partitions;
    const struct proto_pulsar_txn_subscription *subscriptions;
    size_t partition_count, subscription_count;
    struct rt_list link;  // private from here
    struct rt_task task;
    uint64_t began_ns;
    enum txn_result result;
};

// Completes a request in a later turn.
void txn_request_end(struct rt_loop *loop, struct txn_request *request, enum txn_result result);

enum txn_coordinator_state { TXN_COORDINATOR_OPENING, TXN_COORDINATOR_READY, TXN_COORDINATOR_OVER };

// Upper limits in milliseconds of the buckets of the metric pulsar_txn_execution_latency; the last
// bucket has no limit.
enum { TXN_LATENCIES = 14 };
extern const uint64_t txn_latencies_ms[TXN_LATENCIES - 1];

struct txn_counts {
    uint64_t created, committed, aborted, timed_out;
    uint64_t latencies[TXN_LATENCIES];  // number of transactions by their duration
};

struct txn_coordinator;
struct txn_coordinator_events {
    void (*ready)(struct txn_coordinator *coordinator);
    // Called when the coordinator's log could not be opened or was lost. The owner closes the
    // coordinator.
    void (*failed)(struct txn_coordinator *coordinator, rt_err err, const char *why);
};

struct txn_coordinator_options {
    uint64_t id;
    const struct managed_context *context;  // borrowed, as are the next two
    const struct managed_options *ledger;
    struct txn_participants *participants;
    struct managed_batching batching;
    uint64_t active_max;  // maxActiveTransactionsPerCoordinator; 0: no limit
    struct txn_limits limits;
    struct broker_recovery recovery;
    bool creates, skips_lost;
};

struct txn_coordinator {
    uint64_t id;
    enum txn_coordinator_state state;
    struct txn_table table;
    struct txn_counts counts;
    uint64_t recovery_began_ms, recovery_ended_ms;  // wall clock

    const struct txn_coordinator_events *events;  // private from here
    struct txn_coordinator_options options;
    struct txn_log log;
    struct rt_list requests;  // struct txn_request that wait for the log
    struct rt_list held;      // TXN_BEGIN above the limit, oldest first
    uint64_t creating;        // transactions whose first record is being stored
    struct txn_role *roles;   // owners of transactions; uthash by name
    struct rt_timer trimming;
};

void txn_coordinator_open(struct txn_coordinator *self,
                          const struct txn_coordinator_options *options,
                          const struct txn_coordinator_events *events);
void txn_coordinator_ask(struct txn_coordinator *self, struct txn_request *request);
// Requests end with TXN_NO_COORDINATOR. The memory belongs to the caller again when `closed` runs.
void txn_coordinator_close(struct txn_coordinator *self, struct rt_task *closed);

// Returns why a participant has not confirmed the transaction's end, and sets `participant` to it.
// Returns NULL if all have confirmed, or it was not asked yet.
const char *txn_coordinator_last_error(const struct txn *txn,
                                       const struct txn_participant **participant);

#endif
