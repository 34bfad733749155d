// A series of cuts (broker/backup/cut.h), each as its differences from the one before: the nodes
// of the metadata that have changed, and the open ledgers that have grown. The end of a closed
// ledger is in its node.
//
// Loop: that of the access.
#ifndef GEMINGA_BROKER_STANDBY_SERIES_H
#define GEMINGA_BROKER_STANDBY_SERIES_H

#include "bookie/client/access.h"
#include "bookie/client/cut.h"
#include "broker/backup/cut.h"

struct standby_series {
    // Set by the owner, who zeroes all others.
    struct ledger_access *access;
    const char *broker;               // as in struct backup_cut
    int64_t alone_since_ms;           // likewise
    // After an error, the next cut has the differences from the last one that succeeded.
    void (*done)(struct standby_series *series, rt_err err);
    // ---- The result, until the next cut is taken.
    struct backup_cut cut;  // the changed nodes are `cut.tree.changes`
    // The cut lists all nodes and all ends, and no deletions. This happens for the first cut, and
    // after the connection to the metadata service was lost.
    bool is_whole;
    struct rt_buf ends;  // struct ledger_cut_end
    size_t foreign;      // open ledgers of other programs, whose ends are unknown until they close
    size_t recovered;    // ledgers that no broker wrote any more, and that were closed for this cut
    unsigned attempts;
    struct rt_why why;

    struct standby_ledger *ledgers;  // private from here; the open ones, by id
    struct rt_list unwritten, grown;
    struct rt_list *next_stray;
    unsigned cuts, recoveries;
    rt_err err;
    bool is_open, is_taking, was_taken;
    struct rt_task closed;
};

// A ledger as it is in the last cut.
struct standby_original {
    const struct backup_node *node;
    struct proto_ledger_metadata metadata;
    struct ledger_cut_end end;
};
// Finds a ledger of the last cut. Fails with RT_ENOTFOUND if there is none, RT_ELOCKED if it is one
// of the `foreign` ones, and RT_ECORRUPT if its metadata are damaged.
rt_err standby_series_ledger(const struct standby_series *series, int64_t id,
                             struct rt_arena *arena, struct standby_original *original);
bool standby_series_has_writers(
    const struct standby_series *series);  // a broker has an open ledger

void standby_series_take(struct standby_series *series);    // not while a `done` is due
void standby_series_cancel(struct standby_series *series);  // a `done` that is due follows
// Must not be called while a `done` is due.
void standby_series_close(struct standby_series *series, struct rt_task *closed);
void standby_series_fini(struct standby_series *series);  // after the close

#endif
