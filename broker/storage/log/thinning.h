// Thinning drops consumed ledgers that follow an entry that is still needed, so that a few old
// entries retain only their own ledgers. The topic's record then lacks the dropped ledgers, as
// after the loss of a ledger in Pulsar, and the next owner never counts their entries.
//
// The current owner keeps their ordinals. Reading one ends with RT_ENOTFOUND and `gone`.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_THINNING_H
#define GEMINGA_BROKER_STORAGE_LOG_THINNING_H

#include "broker/storage/log/managed.h"

// The newest ledgers are never thinned: they may be part of a mirror, and show which resent entries
// are stored.
enum { MANAGED_UNTHINNED_LEDGERS = 2 };

struct managed_thinning {
    struct managed_op op;  // private
    uint64_t last;         // No later entry is dropped.
    // Returns whether no cursor needs an entry of the ledger. Called when the record is changed.
    bool (*is_consumed)(struct managed_thinning *thinning, const struct broker_ledger_span *span);
};
// Drops the consumed ledgers that neither retention nor a tie keeps.
void managed_ledger_thin(struct managed_ledger *ledger, struct managed_thinning *thinning,
                         managed_op_done_fn *done);

// Adds a tie: the entries from `first` to `last` belong together, as the chunks of a message do. If
// a kept ledger has one of them, thinning also keeps the later ledgers of the range. Ties are not
// stored.
void managed_ledger_link_chunks(struct managed_ledger *ledger, uint64_t first, uint64_t last);
// Whether a tie begins at or before the ordinal `kept`, and reaches this later ledger.
bool managed_ledger_has_linked_chunks(const struct managed_ledger *ledger, uint64_t kept,
                                      const struct broker_ledger_span *span);

// If the entry's ledger was dropped, returns the ordinal of that ledger's last entry; otherwise 0.
uint64_t managed_ledger_thinned_upto(const struct managed_ledger *ledger, uint64_t ordinal);
// Whether the entry was dropped on purpose: by thinning, or at the front of the log.
bool managed_ledger_has_dropped(const struct managed_ledger *ledger, uint64_t ordinal);
// Returns the ordinal of an entry, or 0 if the log has never had it or has dropped it.
uint64_t managed_ledger_kept_ordinal(const struct managed_ledger *ledger,
                                     struct proto_ml_position position);
// Returns the ordinal of the last entry that is followed by a dropped ledger, even one that a
// former owner has dropped; 0 if the log has no gap.
uint64_t managed_ledger_last_before_gap(const struct managed_ledger *ledger);
// Whether a reader that begins at this ordinal gets entries from before a gap.
static inline bool managed_ledger_has_gap_from(const struct managed_ledger *ledger,
                                               uint64_t ordinal) {
    uint64_t last = managed_ledger_last_before_gap(ledger);
    return last && last >= ordinal;
}
// Fills an empty list with the ledgers that were not dropped, from the one that has the ordinal
// `first` up to the first one that reaches `last`. The list's ordinals may have gaps.
void managed_ledger_list_kept(const struct managed_ledger *ledger, uint64_t first, uint64_t last,
                              struct broker_ledger_list *kept);

#endif
