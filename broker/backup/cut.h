// A cut is a snapshot of the metadata and of the end of each open ledger, as a power failure of the
// whole cluster could have left them. A broker's usual recovery therefore makes them consistent.
//
// Every loop of every broker stops completing adds and notes the ends of its ledgers (member.h).
// When all have done so, the copy of the metadata (tree.h) is frozen as soon as no read of it is
// pending, and the loops resume. All adds completed by that moment are within the ends, and neither
// the ends nor the metadata can depend on a later add. An attempt that takes too long is repeated.
//
// A backup takes one cut. A SERIES takes cuts repeatedly, at a cost proportional to the changes:
// the copy of the metadata stays open and collects them, and the loops report only the ledgers that
// have grown. At most one backup and one series may run in a cluster. They take turns.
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
    // The id of this broker, which takes part even if it is not registered. NULL if this process is
    // not a broker.
    const char *broker;
    int64_t alone_since_ms;  // registrations and calls from before this time do not count
    bool is_series;
    // If set, replaces the pause: it is called with the frozen copy of the metadata and fills in
    // the results. For a cluster in which no loop writes, and whose metadata already describe a
    // cut. If it is NULL, the loops pause.
    rt_err (*derive)(struct backup_cut *cut);
    // Fails with RT_ETIMEDOUT if a broker does not take part, or no attempt was fast enough. `why`
    // says which.
    void (*done)(struct backup_cut *cut, rt_err err);
    // ----
    struct backup_tree tree;  // frozen until the next cut is taken
    struct rt_buf ends;       // struct ledger_cut_end, in no order
    // Set if `ends` omits the ledgers that have not grown since the last cut, in which the same
    // loops took part. If `ends` is empty and the tree is unchanged, no loop has paused.
    bool is_partial;
    // The zxid of the PAUSE call (records.h) or, if no loop has paused, of the READY call. A ledger
    // that was created later had no entries at the cut.
    int64_t pause_zxid;
    int64_t zxid;       // of the frozen metadata
    uint64_t wall_ms;   // all that was confirmed before this time is within the cut
    int64_t next_ledger;  // above the ids of the cut; 0: the counter of this cluster tells
    uint64_t pause_ms;  // from the call to pause to the last answer that a loop has gone on
    unsigned failures;  // attempts that were given up
    rt_err lost;        // the copy has failed, so no further cut can be taken
    struct rt_why why;

    int64_t attempt;  // private from here
    enum backup_stage stage;
    bool is_taking, is_called;
    uint64_t began_ns, paused_ns;
    int64_t awaited_zxid;  // of the last change of another cut's call, and when it was first seen
    uint64_t awaited_ns;
    struct rt_arena arena;  // of `members`
    struct rt_buf members;  // const char *: the paths of the answers at the cut
    uint64_t members_hash;
    int64_t last_attempt;  // that of the last cut with a pause, and its `members_hash`
    uint64_t last_members_hash;
    struct rt_timer timer;
    struct rt_task finished;
    rt_err err;
};

void backup_cut_open(struct backup_cut *cut);    // begins to copy the metadata
void backup_cut_take(struct backup_cut *cut);    // not after `lost`, nor while a `done` is due
void backup_cut_cancel(struct backup_cut *cut);  // a `done` that is due follows soon
// Must not be called while a `done` is pending. Keeps the result of the last cut.
void backup_cut_close(struct backup_cut *cut, struct rt_task *closed);
void backup_cut_fini(struct backup_cut *cut);  // after the close, on any thread

#endif
