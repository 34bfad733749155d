// Finds the ledgers of bookies that an operator drains, and marks them, so that replicators move
// their replicas to other bookies while the drained ones still run.
//
// Every process reads the record of drains once a second. One of them searches the ledgers: the one
// that holds the lock at <root>/underreplication/drainlock. It need not be the elected auditor,
// because BookKeeper's auditors know nothing of drains. BookKeeper's replicators remove the marks
// again, as no replica is missing, so the search is repeated until no ledger names these bookies.
//
// Loop: that of the access.
#ifndef GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_DRAIN_CHECK_H
#define GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_DRAIN_CHECK_H

#include "bookie/client/access.h"
#include "bookie/client/autorecovery/ledger_scan.h"
#include "bookie/client/autorecovery/mark_pool.h"
#include "bookie/client/autorecovery/settings.h"

enum { DRAIN_CHECK_MARKS = 1 << 16 };

struct drain_check_stats {
    uint64_t checks, ledgers;  // searches completed; ledgers still to be moved, in the last one
};

struct drain_check {
    struct drain_check_stats stats;

    struct ledger_access *access;  // private, as are all below
    const struct recovery_settings *settings;
    struct meta_record_op op, lock;
    struct rt_arena arenas[2];  // of the record in use and of the one being read
    unsigned arena;
    struct rt_bytes record;
    unsigned leaving;  // number of drained bookies that are read-only or do not run
    struct rt_buf path;
    struct rt_timer tick;
    struct ledger_scan scan;
    int64_t *found;  // ledgers to be marked
    size_t found_count, found_at;
    struct mark_pool marks;
    uint64_t left, since_ns, took_ns, due_ns;
    unsigned clean;  // number of the last searches that found no ledger
    bool is_reading, is_searching, has_lock;
    struct rt_task *closed;
};

void drain_check_open(struct drain_check *check, struct ledger_access *access,
                      const struct recovery_settings *settings);
// True if the replicas of this bookie have to move: an operator drains it, and it is read-only or
// does not run.
bool drain_check_is_leaving(const struct drain_check *check, struct rt_bytes bookie);
void drain_check_session_changed(struct drain_check *check);  // from the access's `session`
void drain_check_close(struct drain_check *check, struct rt_task *closed);

#endif
