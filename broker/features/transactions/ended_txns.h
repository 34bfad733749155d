// Transactions that have ended on a subscription. Their late acknowledgements are refused, because
// no commit or abort would follow. Pure.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_ENDED_TXNS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_ENDED_TXNS_H

#include "broker/features/transactions/stats.h"

struct broker_ended_txns {
    struct broker_txn_watermark *watermarks;  // uthash by coordinator
    // The latest ones above the watermark of their coordinator; uthash by id, in order.
    struct broker_ended_txn *items;
};

void broker_ended_txns_fini(struct broker_ended_txns *self);
// `low_watermark`: transactions of the coordinator up to this number have ended, too. -1: none.
void broker_ended_txns_add(struct broker_ended_txns *self, const struct broker_txn_id *id,
                           int64_t low_watermark);
bool broker_ended_txns_has(const struct broker_ended_txns *self, const struct broker_txn_id *id);

#endif
