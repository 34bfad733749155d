// Creates the metadata of the cluster if they do not exist: the records that
// `pulsar initialize-cluster-metadata` writes and that a first start needs. See
// docs/protocols/pulsar-broker.md, 2.1. Existing records are not changed, and nothing is written
// before the store guard has accepted the addresses. In a cluster that an earlier release has
// founded, it logs the defaults that have changed.
//
// Loop: that of the records.
#ifndef GEMINGA_BROKER_NODE_FOUNDING_H
#define GEMINGA_BROKER_NODE_FOUNDING_H

#include "broker/node/store_guard.h"

struct broker_founding {
    struct meta_records *records;
    const struct broker_config *config;  // borrowed
    // Called once, later. `what` is the step that failed.
    void (*done)(struct broker_founding *founding, rt_err err, const char *what);

    struct broker_store_guard guard;  // private from here
    struct meta_record_op op;
    struct rt_arena arena;
    unsigned count;  // number of records that exist
    bool is_busy, is_guarded;
};

// The caller has set the first three members.
void broker_founding_begin(struct broker_founding *founding);
// Returns false if nothing is under way. Otherwise `done` is called soon.
bool broker_founding_cancel(struct broker_founding *founding);

#endif
