// A switch does not wait for a broker whose sessions have expired. It fences the broker's ledgers,
// but the broker could create others before its pair (broker/standby/pair.h) has reconnected and
// closes it. So a new session reads the role first, and operations on ledger metadata wait for it.
// They fail while the cluster is neither unpaired nor the primary.
//
// Loop: that of the access.
#ifndef GEMINGA_BROKER_NODE_ROLE_GUARD_H
#define GEMINGA_BROKER_NODE_ROLE_GUARD_H

#include "bookie/client/access.h"

struct broker_role_guard {         // private; zeroed at first
    struct ledger_access *access;  // NULL: not open, or stopped
    struct meta_record_op op;
    struct rt_arena arena;
    struct rt_timer retry;
    bool is_reading, is_outdated;
};

void broker_role_guard_open(struct broker_role_guard *guard, struct ledger_access *access);
void broker_role_guard_check(struct broker_role_guard *guard);  // the session has changed
// Called before the access is closed, which ends the guard's read. Harmless if it is not open.
void broker_role_guard_stop(struct broker_role_guard *guard);

#endif
