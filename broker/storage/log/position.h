// The order of positions (ledger_list.h). Pure.
#ifndef GEMINGA_BROKER_STORAGE_LOG_POSITION_H
#define GEMINGA_BROKER_STORAGE_LOG_POSITION_H

#include "proto/pulsar/managed_ledger.h"

static inline int broker_position_compare(struct proto_ml_position a, struct proto_ml_position b) {
    if (a.ledger != b.ledger) return a.ledger < b.ledger ? -1 : 1;
    return (a.entry > b.entry) - (a.entry < b.entry);
}

static inline struct proto_ml_position broker_position_next(struct proto_ml_position position) {
    position.entry++;
    return position;
}

#endif
