// Carries out the decisions (rules.h) about a transactional id, with one change at a time.
//
// Loop: the machine's.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_JOBS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_JOBS_H

#include "broker/listeners/kafka/transactions/ids.h"

// The memory that `input` points to is borrowed until `done`, or until the machine closes.
struct kafka_txn_job {
    struct kafka_txn_input input;
    const char *role;  // of the client, which owns a new transaction; may be NULL
    bool is_limited;   // the role is no superuser
    // May be NULL. Runs at most once, possibly immediately, and not if the machine closes first.
    // `record` is valid during the call.
    void (*done)(void *context, int16_t error, const struct kafka_txn_record *record);
    void *context;
};
// Copies the job and its role. A list of just one member is copied too.
void kafka_txn_job_start(struct kafka_txn_ids *ids, struct rt_bytes key,
                         const struct kafka_txn_job *job);
// Continues to end a transaction that is aborting or long past its time-out.
void kafka_txn_jobs_resume(struct kafka_txn_ids *ids, struct kafka_txn_id *id);
// Called when the machine closes.
void kafka_txn_jobs_drop(struct kafka_txn_ids *ids);

#endif
