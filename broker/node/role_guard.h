// A switchover does not wait for a broker whose sessions have expired. Such a broker could write to
// a cluster that has become the standby, before broker/standby/pair.h reconnects and stops it. So
// each session reads the cluster's role first, and all other operations wait for that.
//
// A session may write and use ledgers only if the cluster is unpaired, or is the primary and was
// not promoted since the guard's first read.
//
// Loop: that of the access.
#ifndef GEMINGA_BROKER_NODE_ROLE_GUARD_H
#define GEMINGA_BROKER_NODE_ROLE_GUARD_H

#include "bookie/client/access.h"

struct broker_role_guard {         // private; zeroed at first
    struct ledger_access *access;  // NULL: not open, or stopped
    struct meta_client_op op;
    struct rt_timer retry;
    int64_t epoch;  // in which the broker serves; -1: not read yet
    bool is_reading, is_outdated;
};

// Called before the first operation on `access`.
void broker_role_guard_open(struct broker_role_guard *guard, struct ledger_access *access);
void broker_role_guard_check(struct broker_role_guard *guard);  // the session has changed
// Called before the access is closed, which ends the guard's read. Harmless if it is not open.
void broker_role_guard_stop(struct broker_role_guard *guard);

#endif
