// The ledger that a compaction writes. It is listed in the topic's property
// BROKER_COMPACTION_LEDGERS before it is created. So if the broker dies before the cursor
// `__compaction` names the ledger, the topic's next owner deletes it.
//
// Loop: the topic's, which is not freed while an operation is under way.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_OUTPUT_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_OUTPUT_H

#include "broker/topic/topic.h"

// Ids of ledgers, separated by commas, that are deleted unless the cursor names them.
#define BROKER_COMPACTION_LEDGERS "geminga.compaction"

// Returns the value of that property, which is empty if there are no such ledgers.
struct rt_bytes broker_compaction_ledgers(const struct broker_topic *topic);

struct broker_compaction_output {
    struct broker_topic *topic;
    void (*ready)(struct broker_compaction_output *output);             // there is room again
    void (*done)(struct broker_compaction_output *output, rt_err err);  // after each operation
    int64_t id;  // of the ledger; -1: not created
    uint64_t entries, bytes;
    // A histogram of the entries' write latencies, as in struct broker_writes, and their sum.
    uint64_t latency[BROKER_WRITE_TIMES], latency_us;
    rt_err err;  // private from here: the first failure
    int64_t former;
    struct ledger_store_op id_op;
    struct ledger *ledger;
    struct ledger_open open;
    struct ledger_op op;
    struct managed_op naming;
    struct rt_buf names, last_id;  // last_id: encoded id of the last message
    struct rt_buf leftovers;       // ledgers that could not be deleted after earlier compactions
    struct rt_slice busy;          // an entry that is written once the bookies have time
    struct rt_timer retry;
    unsigned adds;  // under way
    size_t add_bytes;
    bool is_closing, is_full;
};

// The caller has set the first three members. `former` is -1 if there is no former compacted
// ledger.
void broker_compaction_output_create(struct broker_compaction_output *self,
                                     struct proto_ml_position last, int64_t former);
// Whether to wait for `ready` before the next entry.
bool broker_compaction_output_is_full(struct broker_compaction_output *self);
void broker_compaction_output_add(struct broker_compaction_output *self, struct rt_slice entry);
// Waits for all entries and closes the ledger.
void broker_compaction_output_close(struct broker_compaction_output *self);
// Gives up: waits for all entries and deletes the ledger.
void broker_compaction_output_abandon(struct broker_compaction_output *self);
void broker_compaction_output_fini(struct broker_compaction_output *self);

#endif
