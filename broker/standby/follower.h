// The worker of a standby, whose steps are in follower.c.
//
//   survey, load, apply the last cut again, then for each cut:
//   fetch its changes, [survey], compare, store its number, copy entries, journal, commit, apply
//
// The COMMIT, one write of the role, completes a cut. Before it only copies of ledgers have grown,
// or been created; after it the changes are applied until that has succeeded once. A promotion is a
// last cut that the cluster makes itself, in the same way.
#ifndef GEMINGA_BROKER_STANDBY_FOLLOWER_H
#define GEMINGA_BROKER_STANDBY_FOLLOWER_H

#include "broker/backup/tree.h"
#include "broker/standby/changes.h"
#include "broker/standby/copies.h"

struct standby_follower;
typedef void standby_step(struct standby_follower *self);

struct standby_follower {
    struct standby_worker worker;
    struct standby_pair *pair;
    struct standby_copies copies;
    struct backup_tree tree;  // the SURVEY: this cluster's metadata as they were when last read
    bool has_tree;
    struct rt_buf fetched;  // the cut as it has come
    struct standby_head head;
    struct rt_buf changes;  // of the cut, as they go into the journal
    bool restates_ends;     // `changes` has every open ledger, so earlier parts can go
    bool has_committed;     // a cut, since this follower began
    int64_t stale_parts;    // the parts of the journal before this one have been deleted
    // The ACL for nodes that the standby creates itself. It is the ACL of the topics' root, since
    // the journal contains secrets.
    struct proto_zk_acls acl;
    struct rt_arena acl_arena;
    int64_t next_ledger;  // takeover.c
    struct rt_why why;

    standby_step *next;  // follows the wait that is under way
    enum { STANDBY_AT_OTHER, STANDBY_AT_PAUSE, STANDBY_AT_SURVEY } waits;
    struct standby_call call;
    struct standby_store store;
    struct rt_timer pause;
    struct rt_task task;
    rt_err survey_err;
    unsigned failures;  // of cuts, in a row
    bool is_canceled;

    struct meta_client_op put;  // journal.c
    struct proto_zk_op *ops;
    size_t op_count, ops_done, batch_count;
    struct rt_arena ops_arena;
};

// waits.c
void standby_follower_cancel(struct standby_worker *worker);
void standby_follower_pause(struct standby_follower *self, uint64_t pause_ns, standby_step *next);
// Called first when a wait has ended. Returns false if the follower has ended, since it is canceled
// or `err` is set. `why` explains the error.
bool standby_follower_continue_or_end(struct standby_follower *self, rt_err err);
void standby_tree_list(struct standby_follower *self, standby_step *next);
void standby_tree_forget(struct standby_follower *self);
void standby_follower_store(struct standby_follower *self, standby_step *next);  // the role

// compare.c. No I/O.
rt_err standby_local_ledgers_index(
    struct standby_follower *self);  // brings the table of ledgers up to date
// Turns the fetched changes into `changes`, and queues the ledgers that lack something. A whole cut
// needs a standby_tree_list first. Fails with RT_ECORRUPT, or with RT_EEXIST if the cut cannot
// follow this cluster's ledgers.
rt_err standby_compare(struct standby_follower *self, struct rt_reader r);
const char *standby_ledger_path(const struct standby_follower *self, int64_t id,
                                struct rt_arena *arena);

// journal.c: appends the parts from `first` up to but not including `next`. Fails with RT_ECORRUPT
// if one is missing.
rt_err standby_journal_parts(const struct backup_tree *tree, int64_t first, int64_t next,
                             struct rt_buf *out, struct rt_why *why);
// Loads the journal after a standby_tree_list: notes the ends of the complete cut, and puts its
// last changes into `changes`.
rt_err standby_journal_load(struct standby_follower *self);
// Appends `changes` to the journal, and then calls `next`, which commits.
void standby_journal_write(struct standby_follower *self, standby_step *next);
void standby_journal_extend(struct standby_follower *self);  // in the role, by what was written
void standby_apply(struct standby_follower *self, standby_step *next);  // `changes`
// Appends nodes FOLDER/FIRST, FOLDER/FIRST+1 and so on, with the parts of `bytes`. Returns their
// number.
int64_t standby_parts_write(struct standby_follower *self, struct rt_buf *out, const char *folder,
                            int64_t first, struct rt_bytes bytes);
// The stat of a node that the follower makes.
struct proto_zk_stat standby_stat_build(const struct standby_follower *self);

void standby_takeover_begin(struct standby_follower *self);  // takeover.c; after the last apply

#endif
