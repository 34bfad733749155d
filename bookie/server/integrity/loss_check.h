// The loss check: runs at start-up, before the bookie serves, if it may have lost acknowledged
// entries (docs/protocols/bookkeeper.md, 5.9): after a crash without a journal, with new disks, and
// after damage (node/salvage.h). It reads the metadata of all ledgers and handles each ledger that
// names this bookie:
//
// - Each of them gets a ledger record. Else a ledger whose entries are all lost would be answered
//   with "no such ledger".
// - A ledger that is not closed and has this bookie in its last segment is fenced and put into
//   limbo. It accepts no new adds, and "no such entry" is not answered. With a write quorum of 1 it
//   is only fenced: no other bookie has copies, and limbo would prevent the ledger from being
//   opened.
// - A ledger that is closed or being recovered is fenced, also if it no longer names this bookie
// but
//   has a record. Its old writer may still run, and the fence may be lost.
// - With a write quorum of 1, what is missing is lost for good, and is reported (loss_report.h).
//
// THE MILD CHECK runs if only the latest writes may be lost, which ordinary crashes can cause too:
// a last write did not verify (BOOKIE_STORE_UNSURE). All bookies of a ledger may be in this state
// at once, so it must end without an operator. An open ledger is then neither fenced nor put into
// limbo, but UNSURE: it accepts adds, and only "no such entry" is not answered. That ends when the
// bookie has copied entries from the other replicas up to one that none of them has
// (upkeep/repair.h).
//
// It uses a session of its own, which ends before `done`. If the metadata service is not reachable,
// the check waits.
//
// Loop: the store's.
#ifndef GEMINGA_BOOKIE_SERVER_INTEGRITY_LOSS_CHECK_H
#define GEMINGA_BOOKIE_SERVER_INTEGRITY_LOSS_CHECK_H

#include "bookie/server/protocol/shard_rule.h"
#include "bookie/server/store/store.h"
#include "meta/client/client.h"
#include "runtime/damage/damage_log.h"

struct bookie_loss_check;

struct bookie_loss_check_events {
    // Called once, after the check has been freed.
    void (*done)(struct bookie_loss_check_events *events, rt_err err, const char *why);
    void (*lost)(struct bookie_loss_check_events *events, const char *what);  // as in node/node.h
    // Result: the number of ledgers that name this bookie. The mild check counts only ledgers with
    // other replicas.
    uint64_t ledgers;
};

struct bookie_loss_check_options {
    const char *servers, *root, *bookie_id;  // borrowed until done
    uint64_t session_timeout_ms;
    const struct meta_security *security;  // borrowed, too; NULL: none
    struct bookie_store *store;
    const struct bookie_shard_rule *rule;  // borrowed until done
    unsigned shard;                        // of the store; ledgers of other shards are skipped
    bool is_first_start;  // the cluster does not know this bookie; only changes what is logged
    bool is_mild;
    bool is_behind;  // the data is an older copy, as that of the other replicas may be
    struct rt_damage_log *damage;
    struct bookie_loss_check_events *events;
};

// On an error `why` tells what is wrong with the list of servers.
rt_err bookie_loss_check_start(struct rt_loop *loop,
                               const struct bookie_loss_check_options *options,
                               struct bookie_loss_check **loss_check, struct rt_why *why);
// Ends the check early. `done` is called with RT_ECLOSED.
void bookie_loss_check_stop(struct bookie_loss_check *loss_check);

#endif
