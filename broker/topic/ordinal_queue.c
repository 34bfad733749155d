#include "broker/topic/ordinal_queue.h"

#include "runtime/heap.h"
#include "runtime/mem.h"

enum { CAPACITY_FIRST = 16 };

static bool is_lower(const void *a, const void *b, const void *) {
    return *(const uint64_t *)a < *(const uint64_t *)b;
}

static const struct rt_pqueue_order order = {.item_size = sizeof(uint64_t), .precedes = is_lower};

void broker_ordinal_queue_fini(struct broker_ordinal_queue *ordinals) {
    rt_free(ordinals->items);
    *ordinals = (struct broker_ordinal_queue){0};
}

void broker_ordinal_queue_add(struct broker_ordinal_queue *ordinals, uint64_t ordinal) {
    if (ordinals->count == ordinals->capacity) {
        ordinals->capacity = ordinals->capacity ? 2 * ordinals->capacity : CAPACITY_FIRST;
        ordinals->items = rt_realloc(ordinals->items, ordinals->capacity * sizeof(uint64_t));
    }
    size_t at = ordinals->count++;
    rt_pqueue_settle(order, ordinals->items, ordinals->count, at, &ordinal);
}

uint64_t broker_ordinal_queue_first(const struct broker_ordinal_queue *ordinals) {
    return ordinals->count ? ordinals->items[0] : 0;
}

void broker_ordinal_queue_drop_first(struct broker_ordinal_queue *ordinals) {
    uint64_t last = ordinals->items[--ordinals->count];
    rt_pqueue_settle(order, ordinals->items, ordinals->count, 0, &last);
}
