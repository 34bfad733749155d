// The ledgers of a standby, and the work of bringing them to the ends of a cut: opening their
// copies (bookie/client/ledger_copy.h), fetching entries from the primary, appending, and closing.
//
// Loop: the pair's.
#ifndef GEMINGA_BROKER_STANDBY_COPIES_H
#define GEMINGA_BROKER_STANDBY_COPIES_H

#include "bookie/client/cut.h"
#include "broker/standby/pair_internal.h"
#include "runtime/hash.h"

struct standby_copy {
    UT_hash_handle hh;
    struct ledger_cut_end written;  // the last add that has completed; of a closed ledger, its end
    struct ledger_cut_end target;
    // The end at the last complete cut, if the ledger was open in it. A promotion closes the ledger
    // there.
    struct ledger_cut_end complete;
    bool is_in_complete_cut;
    bool is_closed;
    bool is_own;      // open and no copy: it is from a time when this cluster served
    bool closes;      // at `target`
    bool is_present;  // in the whole cut or the survey that is being compared
    uint64_t identity;
    struct rt_buf metadata;  // encoded, of the original or of the copy; empty once it is closed
    struct ledger *writer;   // NULL: none
    struct rt_list work;     // private
};

enum { STANDBY_WORKERS = 4 };

struct standby_copies {
    // Set by the owner, who zeroes all others and calls standby_copies_init.
    struct standby_pair *pair;
    // After an error the remaining work is dropped, and `why` has the reason.
    void (*done)(struct standby_copies *copies, rt_err err);
    // ----
    struct standby_copy *table;
    struct rt_why why;

    int64_t cut;  // private from here
    struct rt_list queued, hungry, workers;
    size_t hungry_count;
    unsigned openings, worker_count;
    struct rt_task begun;
    bool is_running;
    rt_err err;
};

void standby_copies_init(struct standby_copies *self);
void standby_copies_fini(struct standby_copies *self);  // while no `done` is due

struct standby_copy *standby_copy_find(const struct standby_copies *self, int64_t id);
struct standby_copy *standby_copy_add(struct standby_copies *self, int64_t id);
void standby_copy_remove(struct standby_copies *self, struct standby_copy *copy);
// Returns a hash that is equal for a copy and its original, but differs for any other ledger with
// that id.
uint64_t standby_identity_of(const struct proto_ledger_metadata *metadata);

// Adds the ledger to the next run, with its `target` and `closes`. It is closed only once `written`
// has reached the target.
void standby_copy_queue(struct standby_copies *self, struct standby_copy *copy);
bool standby_copies_have_work(const struct standby_copies *self);
// `cut` is the number of the cut that has the entries. `done` follows in a later turn.
void standby_copies_run(struct standby_copies *self, int64_t cut);
void standby_copies_cancel(struct standby_copies *self);  // a `done` that is due follows

#endif
