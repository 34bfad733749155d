// The cut: the metadata and the end of each open ledger, as a power failure of the whole cluster
// could have left them. The usual recovery of a broker therefore makes them consistent.
//
// Every loop of every broker stops completing adds and notes the ends of its ledgers (member.h).
// When all have, the copy of the metadata (tree.h) is frozen at its next quiet moment, and the
// loops go on. All adds that had completed by that moment are within the ends, and nothing in the
// ends or the metadata can depend on a later add. An attempt that takes too long is repeated.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_BACKUP_CUT_H
#define GEMINGA_BROKER_BACKUP_CUT_H

#include "broker/backup/records.h"
#include "broker/backup/tree.h"

struct backup_cut {
    // Set by the caller, who zeroes all others.
    struct rt_loop *loop;
    const struct meta_client_options *session;
    const char *ledgers_root;
    const char *broker;      // the id of this one, which takes part also if it is not registered
    int64_t alone_since_ms;  // registrations from before this time do not count
    // RT_ETIMEDOUT: a broker takes no part, or no attempt was fast enough. `why` says which.
    void (*done)(struct backup_cut *cut, rt_err err);
    // ----
    struct backup_tree tree;  // closed
    struct rt_buf ends;       // struct ledger_cut_end, in no order
    // Of the call to pause. A ledger that was created later had no entries at the cut.
    int64_t pause_zxid;
    int64_t zxid;       // of the frozen metadata
    uint64_t wall_ms;   // all that was confirmed before this time is within the cut
    uint64_t pause_ms;  // from the call to pause to the last answer that a loop has gone on
    struct rt_why why;

    int64_t attempt;  // private from here
    enum backup_stage stage;
    unsigned failures;
    bool is_called;
    uint64_t paused_ns;
    struct rt_arena arena;  // of `members`
    struct rt_buf members;  // const char *: the paths of the answers at the cut
    struct rt_timer timer;
    struct rt_task closed;
    rt_err err;
};

void backup_cut_take(struct backup_cut *cut);
void backup_cut_cancel(struct backup_cut *cut);  // before done, which follows soon
void backup_cut_fini(struct backup_cut *cut);    // after done, on any thread

#endif
