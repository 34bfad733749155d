// A run offloads ledgers of one topic, oldest first, one at a time. Each ledger takes two changes
// of the topic's record: the first names the attempt by a new UUID, the second says that the upload
// is complete. So an interrupted attempt is always known. The next attempt first deletes its
// leftovers, or leaves that to a later try.
//
// A run never deletes a completed copy. If the reply to the second change is lost, the record may
// list the copy as complete, so nothing is deleted until another change proves otherwise.
//
// Metadata that were rolled back can list an attempt as unfinished although it was completed later,
// and its ledger has left the bookies. So an earlier attempt is deleted only if it has no index
// object, or after all entries were read from the bookies. If the bookies lack an entry, the
// attempt is marked as complete instead.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_RUN_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_RUN_H

#include "broker/storage/log/managed.h"
#include "broker/storage/offload/upload.h"

struct offload_run {
    // Set by the caller.
    const struct managed_context *context;
    struct managed_ledger *log;
    const struct offload_settings *settings;  // with a driver
    struct rt_bytes password;                 // of ledgers; borrowed until done
    int64_t before;  // offloads closed ledgers below this id; -1: those that the thresholds select
    bool cleans;     // only deletes what attempts that ended half-way have left
    // The low half of the UUID of an attempt whose ledger is known to have another copy; 0: none.
    // The run updates it. Passing it to the next run of the same `log` saves reads while a store is
    // failing.
    int64_t spare_attempt;
    void (*done)(struct offload_run *run, rt_err err);  // the first error
    // ----
    struct rt_why why;
    int64_t failed_ledger;  // the first one; -1: none
    unsigned offloaded;     // number of ledgers
    int64_t last_ledger;    // the last one that was offloaded; -1: none
    // Private.
    struct offload_attempt *attempt;  // NULL: between two ledgers
    struct rt_buf ids;                // of ledgers, the newest one first
    size_t next;
    struct managed_op op;
    struct rt_timer again;
    unsigned tries;
    bool is_begun, is_canceled, is_gone, stops;
    rt_err err;
};
void offload_run_start(struct offload_run *run);
// Ends the run soon, even while the store does not respond. `done` is still called.
void offload_run_cancel(struct offload_run *run);
// Lets the run end after the present ledger.
void offload_run_stop(struct offload_run *run);
// Whether the record names an attempt that is not complete.
bool offload_has_leftovers(const struct managed_ledger *log);
// Whether the thresholds select a ledger now.
bool offload_is_due(const struct managed_context *context, const struct managed_ledger *log,
                    const struct offload_settings *settings);

#endif
