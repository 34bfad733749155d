// One compaction of a topic:
//
//   READING, one or more passes --> CREATING --> WRITING --> done
//
// The passes find the last message of each key (survivors.h). Then everything is read once more,
// and what survives is written to a new ledger. Nothing that readers see changes before `done`.
//
// Loop: the topic's, which is not freed before `done`.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_RUN_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_RUN_H

#include "broker/cluster/unit_table/units.h"
#include "broker/features/compaction/chunks.h"
#include "broker/features/compaction/cleanup.h"
#include "broker/features/compaction/messages.h"
#include "broker/features/compaction/output.h"
#include "broker/features/compaction/snapshot_owners.h"
#include "broker/features/compaction/stream.h"
#include "broker/features/compaction/survivors.h"
#include "broker/features/replication/settling.h"
#include "runtime/account.h"

struct broker_compaction_run;
typedef void broker_compaction_done_fn(struct broker_compaction_run *run, rt_err err);
struct broker_compaction_run {
    struct broker_compaction_stream stream;
    struct broker_compaction_output output;  // the new ledger; its id is -1 if nothing is new
    size_t key_bytes_max;                    // memory for keys
    bool keeps_keyless;                      // topicCompactionRetainNullKey
    bool is_by_event_time;                   // the newest event of a key survives
    bool is_cleanup;  // `cleanup` decides what survives, in place of Pulsar's rules
    struct broker_cleanup cleanup;
    // Set if the topic is replicated. A tombstone then stays until a reply in `settled` covers it.
    bool has_partners;
    struct replication_settled settled[2];
    broker_compaction_done_fn *done;
    uint64_t read_entries, read_bytes, keys, removed;  // results
    unsigned passes;
    uint64_t began_ns;
    bool is_writing;       // private from here
    bool has_met_version;  // of another cluster
    uint64_t number;       // of the last message
    uint64_t total;        // messages of the pass before; 0: this is the first one
    struct proto_ml_position last_read;
    struct broker_survivors *survivors;
    struct rt_charge key_charge;
    // Only for the topic with the ownership table of bundles: a row that brokers reject must not
    // replace an accepted one.
    struct broker_unit_row *units;
    struct broker_snapshot_owners owners;
    struct broker_chunks chunks;
    struct broker_entry_messages messages;
    struct rt_buf bytes;
    struct rt_task task;
    rt_err err;
};

// The caller has set the stream's members up to `end`, and the run's up to `done`.
void broker_compaction_run_begin(struct broker_compaction_run *self);
// `done` follows with RT_ECANCELED, unless the new ledger is complete.
void broker_compaction_run_cancel(struct broker_compaction_run *self);

#endif
