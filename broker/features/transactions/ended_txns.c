#include "broker/features/transactions/ended_txns.h"

#include "broker/features/transactions/buffer.h"

enum { ITEMS_MAX = 4096 };

struct broker_ended_txn {
    struct broker_txn_id id;
    UT_hash_handle hh;
};

static void ended_txn_forget(struct broker_ended_txns *self, struct broker_ended_txn *item) {
    HASH_DEL(self->items, item);
    rt_free(item);
}

void broker_ended_txns_fini(struct broker_ended_txns *self) {
    while (self->items) ended_txn_forget(self, self->items);
    broker_txn_watermarks_free(&self->watermarks);
}

void broker_ended_txns_add(struct broker_ended_txns *self, const struct broker_txn_id *id,
                           int64_t low_watermark) {
    if (low_watermark >= 0) broker_txn_watermark_raise(&self->watermarks, id->most, low_watermark);
    while (self->items && (HASH_COUNT(self->items) >= ITEMS_MAX ||
                           broker_txn_is_over(self->watermarks, &self->items->id)))
        ended_txn_forget(self, self->items);
    if (broker_ended_txns_has(self, id)) return;
    struct broker_ended_txn *item = RT_NEW(struct broker_ended_txn);
    item->id = *id;
    HASH_ADD(hh, self->items, id, sizeof(item->id), item);
}

bool broker_ended_txns_has(const struct broker_ended_txns *self, const struct broker_txn_id *id) {
    struct broker_ended_txn *item = NULL;
    if (broker_txn_is_over(self->watermarks, id)) return true;
    HASH_FIND(hh, self->items, id, sizeof(*id), item);
    return item != NULL;
}
