// Opens the ledger of a job for reading, on the bookies or in object storage.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_BACKUP_READER_H
#define GEMINGA_BROKER_BACKUP_READER_H

#include "broker/backup/plan.h"
#include "broker/catalog/topic_policies/topic_policies.h"
#include "broker/storage/log/managed.h"

struct backup_reader {
    // Set by the caller, who zeroes all others.
    const struct managed_context *context;
    struct topic_policies *policies;  // may name the credentials of an offloaded ledger; or NULL
    void (*opened)(struct backup_reader *reader, rt_err err);
    // ----
    struct managed_source *source;  // NULL: none is open
    bool is_tiered;

    struct backup_job *job;  // private from here
    struct rt_arena arena;
    struct ledger_open following;
    struct meta_record_op space;
    struct topic_policies_ask ask;
    struct managed_source_open open;
    const struct managed_source_kind *opening;
    struct broker_name name;
    struct rt_task task;
    bool is_reading_space, is_canceled;
    rt_err err;
};

// Opens the ledger's preferred copy. Sets the job's end if it is unknown.
void backup_reader_open(struct backup_reader *self, struct backup_job *job);
// After a failure: begins to open the other copy, or returns false if there is none.
bool backup_reader_fall_back(struct backup_reader *self);
void backup_reader_cancel(struct backup_reader *self);  // the opening or the read ends soon
void backup_reader_close(struct backup_reader *self);   // nothing is in flight

#endif
