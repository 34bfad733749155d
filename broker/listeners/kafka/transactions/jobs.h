// Carries out the decisions (rules.h) about a transactional id, with one change at a time.
//
// Loop: the machine's.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_JOBS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_JOBS_H

#include "broker/listeners/kafka/transactions/ids.h"

// What its input points to is borrowed until `done`, or until the machine closes.
struct kafka_txn_job {
    struct kafka_txn_input input;
    const char *role;  // of the client, which owns a new transaction; may be NULL
    bool is_limited;   // the role is no superuser
    // Runs at most once, perhaps at once; not if the machine closes first. `record` is valid during
    // the call. May be NULL.
    void (*done)(void *context, int16_t error, const struct kafka_txn_record *record);
    void *context;
};
// The job is copied. So are its role and a single member.
void kafka_txn_job_start(struct kafka_txn_ids *ids, struct rt_bytes key,
                         const struct kafka_txn_job *job);
// Continues to end a transaction that is aborting or long past its time-out.
void kafka_txn_jobs_resume(struct kafka_txn_ids *ids, struct kafka_txn_id *id);
// The machine closes.
void kafka_txn_jobs_drop(struct kafka_txn_ids *ids);

#endif
