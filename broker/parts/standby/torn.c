#include "broker/parts/standby/torn.h"

#include <inttypes.h>
#include <string.h>

enum { TORN_MAX = 64, ID_SIZE = sizeof(struct broker_txn_id) };

// Returns the size of `ids` if the transaction is not among them.
static size_t offset_of(const struct torn_txns *self, struct broker_txn_id id) {
    size_t at = 0;
    while (at < self->ids.size && memcmp(self->ids.data + at, &id, ID_SIZE) != 0) at += ID_SIZE;
    return at;
}

static void id_remove(struct torn_txns *self, size_t at) {
    self->ids.size -= ID_SIZE;
    memmove(self->ids.data + at, self->ids.data + at + ID_SIZE, self->ids.size - at);
}

void torn_txns_begin(struct torn_txns *self, struct broker_txn_id id) {
    if (offset_of(self, id) < self->ids.size) return;
    if (self->ids.size / ID_SIZE == TORN_MAX) id_remove(self, 0);
    rt_buf_append(&self->ids, RT_BYTES(&id, ID_SIZE));
}

void torn_txns_end(struct torn_txns *self, struct broker_txn_id id) {
    size_t at = offset_of(self, id);
    if (at < self->ids.size) id_remove(self, at);
}

void torn_txns_print(const struct torn_txns *self, struct rt_buf *text) {
    const struct broker_txn_id *ids = (const void *)self->ids.data;
    for (size_t i = 0; i < self->ids.size / ID_SIZE; i++)
        rt_buf_print(text, " %" PRIu64 "/%" PRIu64, ids[i].most, ids[i].least);
}

void torn_txns_clear(struct torn_txns *self) {
    rt_buf_fini(&self->ids);
}
