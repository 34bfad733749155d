// Destroys kept logs of deleted topics (broker/storage/log/kept/kept.h).
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_FEATURES_UPKEEP_PURGE_H
#define GEMINGA_BROKER_FEATURES_UPKEEP_PURGE_H

#include "bookie/client/ledger_store.h"
#include "broker/storage/log/kept/kept.h"
#include "broker/topic/topic.h"
#include "meta/client/records_commit.h"

// Deletes one log's record, then its ledgers, and starts deleting its objects. Its pages, and
// anything left by an interruption, become orphans (orphans.h).
struct broker_purge {
    // Set by the caller, who zeroes all others.
    const struct managed_context *context;
    const char *path;  // borrowed
    // Runs once, in a later turn. RT_ENOTFOUND and RT_EAGAIN mean that the log was already purged,
    // or was restored.
    void (*done)(struct broker_purge *purge, rt_err err);

    struct meta_record_op record;  // private from here
    struct meta_record_arguments removal;
    struct ledger_store_op op;
    struct rt_arena arena;
    json_t *kept;
    struct broker_kept_log log;
    size_t at;
    bool is_canceled;
};
void broker_purge_start(struct broker_purge *self);
void broker_purge_cancel(struct broker_purge *self);

// Starts the periodic purge, until the topics close. The cluster's leader purges logs that have
// expired or exceed the budget of records, and all logs while a bookie's disks are nearly full.
// Called on one loop.
void broker_purges_start(struct broker_topics *topics);
void broker_purges_trigger(struct broker_topics *topics);  // the time may have changed

#endif
