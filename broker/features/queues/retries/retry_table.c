#include "broker/features/queues/retries/retry_table.h"

#include <assert.h>

#include "runtime/heap.h"
#include "runtime/mem.h"

enum { CAPACITY_FIRST = 16 };

static_assert(sizeof(struct retry_item) == 16, "the header states this size");

void retry_table_clear(struct retry_table *table) {
    rt_free(table->items);
    rt_free(table->heap);
    broker_ordinal_set_clear(&table->known);
    broker_ordinal_set_clear(&table->kept);
    *table = (struct retry_table){0};
}

size_t retry_table_bytes(const struct retry_table *table) {
    return table->capacity * sizeof(*table->items) + table->heap_capacity * sizeof(*table->heap) +
           broker_ordinal_set_bytes(&table->known) + broker_ordinal_set_bytes(&table->kept);
}

// ITEMS: open addressing with linear probing

static size_t home_slot(const struct retry_table *table, uint64_t ordinal) {
    uint64_t hash = ordinal * UINT64_C(0x9e3779b97f4a7c15);
    hash = (hash ^ hash >> 32) * UINT64_C(0xd6e8feb86659fd93);
    return (size_t)(hash >> 32) & (table->capacity - 1);
}

// Returns the item, or the free place at which it would be added.
static struct retry_item *slot_of(const struct retry_table *table, uint64_t ordinal) {
    size_t at = home_slot(table, ordinal);
    while (table->items[at].ordinal && table->items[at].ordinal != ordinal)
        at = (at + 1) & (table->capacity - 1);
    return &table->items[at];
}

static void items_resize(struct retry_table *table, size_t capacity) {
    struct retry_item *old = table->items;
    size_t old_capacity = table->capacity;
    table->items = rt_alloc_zero(capacity, sizeof(*table->items));
    table->capacity = capacity;
    for (size_t i = 0; i < old_capacity; i++) {
        if (old[i].ordinal) *slot_of(table, old[i].ordinal) = old[i];
    }
    rt_free(old);
}

struct retry_item *retry_table_find(const struct retry_table *table, uint64_t ordinal) {
    return broker_ordinal_set_has(&table->known, ordinal) ? slot_of(table, ordinal) : NULL;
}

struct retry_item *retry_table_get_or_add(struct retry_table *table, uint64_t ordinal) {
    assert(ordinal && ordinal <= RETRY_ORDINAL_MAX);
    if (!broker_ordinal_set_add(&table->known, ordinal)) return slot_of(table, ordinal);
    if (table->known.count > table->capacity / 4 * 3)
        items_resize(table, table->capacity ? 2 * table->capacity : CAPACITY_FIRST);
    struct retry_item *item = slot_of(table, ordinal);
    *item = (struct retry_item){.ordinal = ordinal & RETRY_ORDINAL_MAX};
    return item;
}

static void heap_compact(struct retry_table *table);

// Later items of the same run move into the gap, unless that would put them before their home slot.
void retry_table_remove(struct retry_table *table, uint64_t ordinal) {
    if (!broker_ordinal_set_remove(&table->known, ordinal)) return;
    if (!table->known.count) return retry_table_clear(table);
    size_t mask = table->capacity - 1, gap = (size_t)(slot_of(table, ordinal) - table->items);
    for (size_t at = (gap + 1) & mask; table->items[at].ordinal; at = (at + 1) & mask) {
        size_t home = home_slot(table, table->items[at].ordinal);
        if (((at - home) & mask) < ((at - gap) & mask)) continue;
        table->items[gap] = table->items[at];
        gap = at;
    }
    table->items[gap] = (struct retry_item){0};
    (void)broker_ordinal_set_remove(&table->kept, ordinal);
    if (table->capacity == CAPACITY_FIRST || table->known.count >= table->capacity / 8) return;
    items_resize(table, table->capacity / 2);
    heap_compact(table);
}

// THE HEAP

static bool is_before(const void *left, const void *right, const void *) {
    const struct retry_due *a = left, *b = right;
    return a->at_ms < b->at_ms || (a->at_ms == b->at_ms && a->ordinal < b->ordinal);
}

static const struct rt_pqueue_order order = {.item_size = sizeof(struct retry_due),
                                             .precedes = is_before};

static bool is_heap_item_current(const struct retry_table *table, const struct retry_due *due) {
    if (!broker_ordinal_set_has(&table->kept, due->ordinal)) return false;
    const struct retry_item *item = slot_of(table, due->ordinal);
    return item->due_ms == due->at_ms && !item->is_unstored && !item->is_dead;
}

// The heap must have capacity for one more element.
static void heap_push(struct retry_table *table, struct retry_due due) {
    size_t at = table->heap_count++;
    rt_pqueue_settle(order, table->heap, table->heap_count, at, &due);
}

static void heap_drop_first(struct retry_table *table) {
    const struct retry_due last = table->heap[--table->heap_count];
    rt_pqueue_settle(order, table->heap, table->heap_count, 0, &last);
}

// Removes outdated elements, and leaves spare capacity for half as many as remain.
static void heap_compact(struct retry_table *table) {
    size_t count = table->heap_count;
    table->heap_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (is_heap_item_current(table, &table->heap[i])) heap_push(table, table->heap[i]);
    }
    table->heap_capacity = table->heap_count + table->heap_count / 2 + CAPACITY_FIRST;
    table->heap = rt_realloc(table->heap, table->heap_capacity * sizeof(*table->heap));
}

void retry_table_schedule(struct retry_table *table, const struct retry_item *item) {
    assert(!item->is_unstored && !item->is_dead);
    if (table->heap_count == table->heap_capacity) heap_compact(table);
    (void)broker_ordinal_set_add(&table->kept, item->ordinal);
    heap_push(table, (struct retry_due){item->due_ms, item->ordinal});
}

uint64_t retry_table_next_ms(struct retry_table *table) {
    while (table->heap_count && !is_heap_item_current(table, &table->heap[0]))
        heap_drop_first(table);
    return table->heap_count ? table->heap[0].at_ms : UINT64_MAX;
}

uint64_t retry_table_pop_due(struct retry_table *table, uint64_t now_ms) {
    if (retry_table_next_ms(table) > now_ms || !table->heap_count) return 0;
    uint64_t ordinal = table->heap[0].ordinal;
    heap_drop_first(table);
    (void)broker_ordinal_set_remove(&table->kept, ordinal);
    return ordinal;
}
