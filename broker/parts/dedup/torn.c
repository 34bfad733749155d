#include "broker/parts/dedup/torn.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/storage/log/cursor_numbers.h"

// The numbers of a snapshot are this prefix and 0, 1, 2 and so on: the most and the least bits of
// each id. Tables take them for those of a replicator, and drop them.
#define NUMBER_PREFIX "pulsar.repl.torn_T"

enum { TORN_MAX = 64 };

struct torn_txn {
    struct broker_txn_id id;
    const void *write;  // of its end; NULL: none is under way
};

static struct torn_txn *items_of(const struct torn_txns *self) {
    return (void *)self->items.data;
}

static size_t count_of(const struct torn_txns *self) {
    return self->items.size / sizeof(struct torn_txn);
}

// Returns the count if the transaction is not among them.
static size_t index_of(const struct torn_txns *self, struct broker_txn_id id) {
    size_t at = 0;
    while (at < count_of(self) && memcmp(&items_of(self)[at].id, &id, sizeof(id)) != 0) at++;
    return at;
}

static void item_remove(struct torn_txns *self, size_t at) {
    struct torn_txn *items = items_of(self);
    self->items.size -= sizeof(*items);
    memmove(items + at, items + at + 1, (count_of(self) - at) * sizeof(*items));
}

void torn_txns_begin(struct torn_txns *self, struct broker_txn_id id) {
    const struct torn_txn item = {.id = id};
    if (index_of(self, id) < count_of(self)) return;
    if (count_of(self) == TORN_MAX) item_remove(self, 0);
    rt_buf_append(&self->items, RT_BYTES(&item, sizeof(item)));
}

void torn_txns_end(struct torn_txns *self, struct broker_txn_id id, const void *write) {
    const size_t at = index_of(self, id);
    if (at == count_of(self)) return;
    if (!write) return item_remove(self, at);
    items_of(self)[at].write = write;
}

void torn_txns_written(struct torn_txns *self, const void *write, bool has_arrived) {
    for (size_t at = 0; at < count_of(self); at++) {
        if (items_of(self)[at].write != write) continue;
        items_of(self)[at].write = NULL;
        if (has_arrived) return item_remove(self, at);
    }
}

void torn_txns_print(const struct torn_txns *self, struct rt_buf *text) {
    for (size_t i = 0; i < count_of(self); i++)
        rt_buf_print(text, " %" PRIu64 "/%" PRIu64, items_of(self)[i].id.most,
                     items_of(self)[i].id.least);
}

void torn_txns_clear(struct torn_txns *self) {
    rt_buf_fini(&self->items);
}

// SNAPSHOTS

const struct proto_ml_number *torn_txns_save(const struct torn_txns *self,
                                             const struct proto_ml_number *numbers, size_t *count,
                                             struct rt_arena *arena) {
    if (!count_of(self)) return numbers;
    struct proto_ml_number *all = rt_arena_zero(arena, *count + 2 * count_of(self), sizeof(*all));
    if (*count) memcpy(all, numbers, *count * sizeof(*all));
    for (size_t i = 0; i < 2 * count_of(self); i++) {
        const struct broker_txn_id id = items_of(self)[i / 2].id;
        all[(*count)++] =
            (struct proto_ml_number){rt_bytes_of(rt_arena_print(arena, NUMBER_PREFIX "%zu", i)),
                                     (int64_t)(i % 2 ? id.least : id.most)};
    }
    return all;
}

void torn_txns_load(struct torn_txns *self, const struct managed_cursor *cursor) {
    int64_t halves[2];
    char name[40];
    for (unsigned i = 0; i < 2 * TORN_MAX; i++) {
        snprintf(name, sizeof(name), NUMBER_PREFIX "%u", i);
        if (!managed_cursor_number(cursor, name, &halves[i % 2])) return;
        if (i % 2 == 0) continue;
        torn_txns_begin(self, (struct broker_txn_id){.most = (uint64_t)halves[0],
                                                     .least = (uint64_t)halves[1]});
    }
}
