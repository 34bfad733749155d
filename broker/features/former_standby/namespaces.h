// Ends standby mode in all namespaces when a broker starts, and keeps what their topics need for
// their conversion. A cluster that never had such a namespace pays one request.
//
// Loop: that of the records.
#ifndef GEMINGA_BROKER_FEATURES_FORMER_STANDBY_NAMESPACES_H
#define GEMINGA_BROKER_FEATURES_FORMER_STANDBY_NAMESPACES_H

#include "broker/features/former_standby/record.h"
#include "broker/records/tree_walk.h"
#include "meta/client/records.h"

struct broker_topics;

struct former_standby_space {
    struct rt_bytes name;  // TENANT/NAMESPACE
    struct former_standby_rule rule;
    bool is_damaged;  // its record
    const struct former_standby_space *next;
};

struct former_standby {
    struct meta_records *records;
    int64_t now_ms;                                         // since 1970
    bool is_recovered;                                      // the cluster has a recovery record
    void (*done)(struct former_standby *self, rt_err err);  // called once, later

    const struct former_standby_space *spaces;  // the result; constant after `done`

    struct meta_record_op op;  // private from here
    struct rt_arena arena;
    struct broker_tree_walk tree;
    struct former_standby_space *space;
    bool is_busy, is_canceled;
};

// The caller has set the first four members.
void former_standby_begin(struct former_standby *self);
// Returns false if nothing is under way. Otherwise `done` is called soon.
bool former_standby_cancel(struct former_standby *self);
void former_standby_fini(struct former_standby *self);

// Called on the loop of the topics, before the first one is loaded. The topics borrow `ended`.
void former_standby_attach_to_loop(struct broker_topics *topics,
                                   const struct former_standby *ended);

#endif
