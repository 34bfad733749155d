// A compacted ledger: the last message of each key, up to the position where the compaction ended.
// Its entries have the ids of the original messages and ascend by them. The ledgers of the
// originals may be deleted by now. See docs/protocols/pulsar-broker.md, 9.
//
// Counted, because reads may go on while the next compaction replaces the ledger.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_COMPACTED_LEDGER_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_COMPACTED_LEDGER_H

#include "broker/storage/log/managed.h"

enum { BROKER_COMPACTED_MARKS = 64 };

struct broker_compacted {
    unsigned refs;
    const struct managed_context *context;   // borrowed
    const struct broker_ledger_list *spans;  // of the topic, borrowed
    struct rt_account *account;              // of the topic, borrowed
    struct ledger *ledger;
    int64_t id;
    int64_t count;                  // entries
    struct proto_ml_position last;  // of the last message; count 0: -1:-1
    int32_t last_index;             // its index in a batch; -1: it is no batch
    // Known positions of some entries, which shorten searches. The newest replaces the oldest.
    struct broker_compacted_mark {
        struct proto_ml_position position;
        int64_t index;
    } marks[BROKER_COMPACTED_MARKS];
    unsigned mark_count, next_mark;
};

struct broker_compacted_open;
typedef void broker_compacted_open_done_fn(struct broker_compacted_open *open, rt_err err);
struct broker_compacted_open {
    struct broker_compacted *compacted;  // the result, held; NULL after an error
    broker_compacted_open_done_fn *done;
    struct ledger_open open;  // private from here
    struct managed_read last;
};
// Fails with RT_ENOTFOUND if the ledger does not exist.
void broker_compacted_open(const struct managed_context *context,
                           const struct broker_ledger_list *spans, struct rt_account *account,
                           struct broker_compacted_open *open, int64_t id,
                           broker_compacted_open_done_fn *done);
struct broker_compacted *broker_compacted_hold(struct broker_compacted *compacted);
void broker_compacted_drop(struct broker_compacted *compacted);

// These read entries as managed_ledger_read does: from the entry with this index, or from the first
// one at or after a position. That entry must exist. Entries whose originals were deleted have
// ordinal 0.
void broker_compacted_read_at(struct broker_compacted *compacted, struct managed_read *read,
                              int64_t index, managed_read_done_fn *done);
void broker_compacted_read_from(struct broker_compacted *compacted, struct managed_read *read,
                                struct proto_ml_position position, managed_read_done_fn *done);

#endif
