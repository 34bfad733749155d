// Converts a cursor's acknowledgements to Pulsar's stored format and back. Pure.
//
// Pulsar has two formats for acknowledged entries after the mark-delete position: ranges of
// positions and, in newer releases, a bitmap for each ledger. The bitmap is exact and small for any
// pattern of acknowledgements, so nothing has to be left out of it.
#ifndef GEMINGA_BROKER_STORAGE_LOG_ACKS_RECORD_H
#define GEMINGA_BROKER_STORAGE_LOG_ACKS_RECORD_H

#include "broker/storage/log/acks.h"
#include "broker/storage/log/ledger_list.h"

enum broker_acks_form {
    BROKER_ACKS_RANGES,
    BROKER_ACKS_BITS,
    BROKER_ACKS_DONE  // only the mark-delete position
};

// Fills the whole record except its properties. Its lists are allocated in the arena.
void broker_acks_save(const struct broker_acks *acks, const struct broker_ledger_list *ledger_list,
                      enum broker_acks_form form, struct rt_arena *arena,
                      struct proto_ml_acks *record);
// Initialises `acks` from a record. Skips entries that do not exist any more. A mark-delete
// position in a deleted ledger becomes the end of the ledger before it.
void broker_acks_load(struct broker_acks *acks, const struct broker_ledger_list *ledger_list,
                      const struct proto_ml_acks *record);

// Returns the newest entry that the record acknowledges, also in part; {-1, -1}: none.
struct proto_ml_position broker_acks_newest(const struct proto_ml_acks *record);
// Whether the record acknowledges entries in ledgers that are newer than all ledgers in
// `ledger_list`.
bool broker_acks_has_unknown_ledger(const struct broker_ledger_list *ledger_list,
                                    const struct proto_ml_acks *record);

#endif
