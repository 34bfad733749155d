// The newest ledgers of a source topic from which this topic has stored entries. A source that was
// restored more than once can return with a backlog that lies below the highest stored position and
// date, but was never sent. Only a ledger that both sides know by id and date proves how much of
// the source's present log is stored. Pure.
#ifndef GEMINGA_BROKER_FEATURES_DEDUP_SOURCE_LEDGERS_H
#define GEMINGA_BROKER_FEATURES_DEDUP_SOURCE_LEDGERS_H

#include "proto/pulsar/managed_ledger.h"

// By default a ledger fills for at least ten minutes, so these outlast the recent backups. The
// backlog of an older backup is stored again.
enum { BROKER_SOURCE_LEDGERS_MAX = 16 };

struct broker_source_ledger {
    struct proto_ml_position last;  // the highest stored entry
    uint64_t date_ms;               // 0: none
};

struct broker_source_ledgers {
    struct broker_source_ledger items[BROKER_SOURCE_LEDGERS_MAX];  // each id once
    unsigned count;
};

// Returns NULL if the id is unknown.
const struct broker_source_ledger *broker_source_ledgers_find(
    const struct broker_source_ledgers *ledgers, int64_t id);
// Records a stored entry. Beyond the limit, the oldest ledger other than `kept_id` is forgotten.
void broker_source_ledgers_record(struct broker_source_ledgers *ledgers,
                                  struct broker_source_ledger stored, int64_t kept_id);
// Sets `end` to the position up to which the log that a replicator describes (positions/lacks.h) is
// known to be stored or confirmed. Returns false if `log` names no ledger.
bool broker_source_ledgers_match(const struct broker_source_ledgers *ledgers, struct rt_bytes log,
                                 struct proto_ml_position *end);

#endif
