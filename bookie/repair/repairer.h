// Restores entries that a bookie has lost, by copying them from other replicas. It carries out the
// requests of bookie/server (struct bookie_repair_request) with a ledger client and writes to the
// bookie through its normal port.
//
// No connection is opened before the first request; most bookies never send one.
//
// Loop: that of the bookie.
#ifndef GEMINGA_BOOKIE_REPAIR_REPAIRER_H
#define GEMINGA_BOOKIE_REPAIR_REPAIRER_H

#include "bookie/client/access.h"
#include "bookie/client/autorecovery/copy.h"
#include "bookie/server/upkeep/repairer.h"

struct ledger_repairer_options {
    const char *servers, *root;  // borrowed until closed
    uint64_t session_timeout_ms;
    const struct meta_security *security;  // borrowed, as is the next; NULL: none
    const struct rt_tls *bookie_tls;
    uint64_t bytes_per_s;  // 0: unlimited
};

enum { LEDGER_MENDER_ID_SIZE = 512 };

struct ledger_repairer {
    struct bookie_repairer base;  // to be set in the bookie's options

    struct rt_loop *loop;  // private, as are all below
    struct ledger_repairer_options options;
    char bookie_id[LEDGER_MENDER_ID_SIZE];
    struct ledger_access access;
    bool is_open, is_busy;
    struct bookie_repair_request *repair_request;  // NULL: none, or cancelled by the bookie
    struct rt_timer pause;
    struct rt_arena arena;
    struct ledger_store_op store;
    const struct proto_ledger_metadata *metadata;
    struct ledger_open open;
    struct bookies_op op;
    struct rt_buf present;  // groups of the entries that the bookie has
    struct segment_copy copy;
    struct copy_pace pace;
    size_t segment;      // being repaired
    int64_t next, last;  // the entries that are still to be checked
    int64_t complete;    // the last entry that no writer adds any more
    bool is_settled, is_cut, has_lost;
    struct rt_task *closed;
};

void ledger_repairer_init(struct ledger_repairer *repairer, struct rt_loop *loop,
                          const struct ledger_repairer_options *options);
// To be called after the bookie has closed. Waits for the current step, which may wait for the
// metadata service.
void ledger_repairer_close(struct ledger_repairer *repairer, struct rt_task *closed);

#endif
