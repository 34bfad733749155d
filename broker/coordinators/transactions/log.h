// The log of a transaction coordinator: a managed ledger with the cursor transaction.subscription,
// as Pulsar's brokers have it. A record is needed until the cursor acknowledges it.
//
// If an append fails, the record may have been stored or not. Then the log is lost, as when another
// broker has opened it: the owner closes it and finds out by opening it again.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_LOG_H
#define GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_LOG_H

#include "broker/coordinators/transactions/table.h"
#include "broker/storage/log/cursor.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/storage/log/record_writer.h"

struct txn_log;

struct txn_log_events {
    // Called for each record that is needed, whether replayed or just stored, in the order of the
    // log.
    void (*stored)(struct txn_log *log, const struct txn_record *record, struct txn_place place);
    // Called when the log has been replayed. After an error the owner closes the log. RT_ENOTFOUND
    // means that it does not exist.
    void (*opened)(struct txn_log *log, rt_err err, const char *why);
    // Called once, when nothing can be appended any more. The owner closes the log.
    void (*lost)(struct txn_log *log, rt_err err);
};

struct txn_log_options {
    const struct managed_context *context;  // borrowed
    const struct managed_options *ledger;   // of the broker's topics
    struct managed_batching batching;
    uint64_t coordinator;
    bool creates;
    // autoSkipNonRecoverableData: go on without records that are lost. Otherwise opening fails.
    bool skips_lost;
};

struct txn_log {
    const struct txn_log_events *events;
    struct managed_ledger *ledger;  // NULL: not open
    struct managed_cursor *cursor;
    uint64_t next_sequence;  // all numbers below may have been given out
    uint64_t appended;       // number of records since it was opened

    struct txn_log_options options;  // private from here
    struct managed_record_writer writer;
    struct managed_context context;
    struct managed_options ledger_options;
    struct managed_events ledger_events;
    struct managed_open open;
    struct managed_cursor_open open_cursor;
    struct managed_scan scan;
    struct managed_op op;
    struct rt_arena arena;
    uint64_t end;      // the last ordinal of the replay
    uint64_t trimmed;  // ordinal up to which ledgers were trimmed last
    char highest[24];  // value of the property max_local_txn_id
    bool is_busy;      // an operation is under way
    bool has_rolled;   // the log has a new ledger, and the highest number is not stored yet
    bool is_open, is_lost;
    struct rt_task *closed, step, losing;
    rt_err loss;
};

void txn_log_open(struct txn_log *log, const struct txn_log_options *options,
                  const struct txn_log_events *events);

struct txn_append {
    void (*done)(struct txn_append *append);  // after `stored`; not called if the log is lost
    struct txn_log *log;                      // private from here
    struct managed_record record;
    struct rt_slice payload;
};
// Appends a record. Returns false if the log is lost or overloaded, or the record is too large; the
// client then retries its request. In any case the log frees `append`, after `done`, so it must be
// the first member of its allocation.
bool txn_log_append(struct txn_log *log, struct txn_append *append, const struct txn_record *record,
                    void (*done)(struct txn_append *append));
void txn_log_ack(struct txn_log *log, struct txn_place place);
// Deletes ledgers whose records are all acknowledged. First stores `next`, the next sequence
// number, since the log may be empty afterwards.
void txn_log_trim(struct txn_log *log, uint64_t next);
// Ends everything; the memory belongs to the caller again when `closed` runs.
void txn_log_close(struct txn_log *log, struct rt_task *closed);

#endif
