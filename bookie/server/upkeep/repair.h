// Restores entries that this bookie has lost, with copies from other bookies.
//
// DAMAGED EXTENTS are found by reads and by the scrubber. Their entries are copied and put again;
// after a flush the damaged extent is removed from the index.
//
// A store is IN DOUBT if it may have lost acknowledged entries in a crash. Every ledger is checked
// and its missing entries are copied. The doubt ends when this has succeeded for all ledgers.
//
// A ledger leaves limbo when its end was determined without this bookie. If that is impossible,
// because too many bookies lost entries at once, an operator can accept the loss. Then all ledgers
// leave limbo, and the doubt also ends for ledgers whose other bookies are gone.
//
// UNSURE LEDGERS may hold up a failover. So they go before the other ledgers, and have shorter
// pauses. The doubt does not end before they have caught up with their other replicas.
//
// What fails is tried again, with pauses that grow to 30 s. Private to bookie/server/upkeep.
// Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_UPKEEP_REPAIR_H
#define GEMINGA_BOOKIE_SERVER_UPKEEP_REPAIR_H

#include "bookie/server/upkeep/upkeep.h"

// Embedded in its owner; zero-initialised except for `options`, `loop` and `mended`.
struct bookie_repair {
    const struct bookie_upkeep_options *options;
    struct rt_loop *loop;
    void (*mended)(struct bookie_repair *repair, const struct bookie_damage *damage);
    bool is_busy, is_stopped, in_doubt;
    struct rt_timer due;
    unsigned failed_rounds;  // in a row
    struct bookie_repair_request repair_request;
    bool has_repair_request;
    struct bookie_flush_op flush;
    // Damaged extents, and how many of them were tried since the last pause.
    struct rt_buf damages;  // of struct bookie_damage
    size_t tried;
    struct bookie_drop_op forget;
    // Ledgers in doubt: the ids of a batch, or of those that failed before.
    bool is_resting, has_all, accepts_loss;
    struct bookie_ledger_list_op list;
    size_t next;
    struct rt_buf failed;  // of int64_t: ledgers to try again
    struct bookie_ledger_op acquire;
    struct bookie_ledger *ledger;  // held while the repairer works on it
    // Rounds over the unsure ledgers of the store.
    struct rt_timer unsure_due;
    unsigned unsure_rounds;
    size_t unsure_next, unsure_count;  // count: the ledgers that are still unsure
    // Since the start of the bookie.
    uint64_t mended_ranges, lost_ranges, checked_ledgers, entries;
};

void bookie_repair_start(struct bookie_repair *repair);
void bookie_repair_add(struct bookie_repair *repair, const struct bookie_damage *damage);
void bookie_repair_accept_loss(struct bookie_repair *repair);
void bookie_repair_stop(struct bookie_repair *repair);
void bookie_repair_fini(struct bookie_repair *repair);

#endif
