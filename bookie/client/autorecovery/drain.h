// An operator's request to drain a bookie: to move its replicas to other bookies while it runs, so
// that no entry has fewer copies meanwhile.
//
// The request writes the bookie into the record of drains (proto/bookkeeper/underreplication.h).
// The bookie then becomes read-only, and auto-recovery moves the replicas (drain_check.h,
// repair.h). All this goes on without the process that made the request.
//
// Loop: that of the access.
#ifndef GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_DRAIN_H
#define GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_DRAIN_H

#include "bookie/client/access.h"
#include "bookie/client/autorecovery/ledger_scan.h"

enum drain_action { DRAIN_START, DRAIN_STATUS, DRAIN_CANCEL };

enum drain_state {
    DRAIN_NONE,      // the bookie is not being drained
    DRAIN_DRAINING,  // ledgers are still to be moved, or the bookie is not read-only yet
    DRAIN_DRAINED,   // no ledger names the bookie: it can be stopped and decommissioned
    DRAIN_REFUSED    // `why` has the reason; nothing was changed
};
const char *drain_state_name(enum drain_state state);

struct drain {
    // Set by the caller; pointers stay valid until done.
    struct ledger_access *access;
    const char *bookie;
    enum drain_action action;
    bool waits;                             // DRAIN_START: until no ledger names the bookie
    unsigned racks_min;                     // minNumRacksPerWriteQuorum; 1: racks do not matter
    void (*progress)(struct drain *drain);  // while it waits, after each count; may be NULL
    // Called at the end. On an error, `why` has the reason.
    void (*done)(struct drain *drain, rt_err err);

    // The result, and the progress.
    enum drain_state state;
    uint64_t ledgers, bytes;  // that are still on the bookie; bytes: of closed ledgers, about
    bool is_read_only;        // as the bookie is registered, or it does not run
    struct rt_why why;

    struct meta_record_op op;  // private, as are all below
    struct rt_arena arena;
    struct rt_bytes record;
    bool has_record, is_drained, has_started;
    bool was_read_only;  // when the count began
    int32_t version;
    struct rt_buf text, path;
    struct ledger_scan scan;
    uint64_t since_ns;
    struct rt_timer again;
    // The pairs of ensemble size and write quorum used by ledgers that are open or that name the
    // bookie.
    bool is_used[LEDGER_ENSEMBLE_MAX + 1][LEDGER_ENSEMBLE_MAX + 1];
    struct drain_isolation *isolations;  // of these ledgers, in the arena
};

void drain_start(struct drain *drain);  // `done` is called in a later turn

#endif
