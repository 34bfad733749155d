// Finds out whether the brokers of the cluster use the same load manager as this one. Pulsar's
// modular and extensible load managers do not see each other's bundles, so with both a bundle would
// have two owners.
//
// Loop: that of the records.
#ifndef GEMINGA_BROKER_NODE_MANAGER_GUARD_H
#define GEMINGA_BROKER_NODE_MANAGER_GUARD_H

#include "meta/client/records.h"

struct broker_manager_guard {
    struct meta_records *records;
    const char *own_id;  // of this broker, whose former registration does not matter; "": not known
    bool is_extensible;  // the load manager of this broker
    // Called once, later. `problem` is set if another broker has the other load manager. If it is
    // NULL, none has, or `err` says why that is not known.
    void (*done)(struct broker_manager_guard *guard, rt_err err, const char *problem);

    struct meta_record_op op;  // private from here
    struct rt_arena names, record;
    const struct rt_bytes *ids;
    size_t count, at;
    bool is_busy;
};

// Returns what to tell the operator about a broker with the other load manager.
const char *broker_manager_problem(struct rt_arena *arena, struct rt_bytes id, const char *manager,
                                   bool is_extensible);

// The caller has set the first members.
void broker_manager_guard_begin(struct broker_manager_guard *guard);
// Returns false if nothing is under way. Otherwise `done` is called soon.
bool broker_manager_guard_cancel(struct broker_manager_guard *guard);

#endif
