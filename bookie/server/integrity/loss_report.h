// The part of the loss check for a ledger with a write quorum of 1: compares the entries that the
// bookie has with the ledger's metadata, and reports missing entries as lost, with the topic.
//
// An open ledger is shortened to its last remaining entry, so that it can be recovered. Without the
// store flag BOOKIE_STORE_ENDS_KNOWN, the report says that the ledger may have had further entries.
// With the flag, the ledger's end is only logged, and the caller makes one report for all ledgers.
//
// Loop: the store's.
#ifndef GEMINGA_BOOKIE_SERVER_INTEGRITY_LOSS_REPORT_H
#define GEMINGA_BOOKIE_SERVER_INTEGRITY_LOSS_REPORT_H

#include "bookie/server/integrity/loss_check.h"
#include "proto/bookkeeper/ledger_metadata.h"

// Owned by the caller. What its members point to is borrowed until `done`, which is called later.
struct bookie_loss_report {
    struct rt_list link;  // for the caller
    const struct bookie_loss_check_options *options;
    struct bookie_ledger *ledger;
    const struct proto_ledger_metadata *metadata;
    void (*done)(struct bookie_loss_report *report, rt_err err);
    bool is_end_logged;  // result: the ledger is open, and its end was only logged

    struct bookie_entries_op entries;  // private, as is the next
    struct bookie_read_op read;
};

void bookie_loss_report_start(struct bookie_loss_report *report);
// Logs where an open ledger ends. This does not report a loss.
void bookie_loss_log_open_ledger_end(const struct bookie_ledger *ledger,
                                     const struct proto_ledger_metadata *metadata);

#endif
