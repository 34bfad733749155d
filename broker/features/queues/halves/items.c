#include "broker/features/queues/halves/items.h"

#include <assert.h>

#include "runtime/digest/sha256.h"
#include "runtime/heap.h"
#include "runtime/mem.h"

enum { CHUNK_ITEMS = 128, SLOTS_MIN = 64, HEAP_MIN = 16 };

struct half_key half_key_of(struct rt_bytes id) {
    uint8_t digest[RT_SHA256_SIZE];
    struct half_key key;
    rt_sha256_of(id, digest);
    memcpy(key.words, digest, sizeof(key.words));
    return key;
}

static struct half_item *item_at(const struct half_items *items, uint32_t number) {
    return &items->chunks[(number - 1) / CHUNK_ITEMS][(number - 1) % CHUNK_ITEMS];
}

static size_t chunk_count(const struct half_items *items) {
    return ((size_t)items->numbers + CHUNK_ITEMS - 1) / CHUNK_ITEMS;
}

void half_items_clear(struct half_items *items) {
    for (size_t i = 0; i < chunk_count(items); i++) rt_free(items->chunks[i]);
    for (size_t i = 0; i < HALF_LINES; i++) rt_free(items->lines[i].numbers);
    rt_free(items->chunks);
    rt_free(items->slots);
    *items = (struct half_items){.seed = items->seed};
}

size_t half_items_bytes(const struct half_items *items) {
    size_t bytes = chunk_count(items) * (CHUNK_ITEMS * sizeof(struct half_item) + sizeof(void *));
    for (size_t i = 0; i < HALF_LINES; i++) bytes += items->lines[i].capacity * sizeof(uint32_t);
    return bytes + items->slot_count * sizeof(*items->slots);
}

// THE INDEX: open addressing with linear probing, at most three quarters full

static size_t home_slot(const struct half_items *items, struct half_key key) {
    uint64_t mixed = (key.words[0] ^ items->seed) * UINT64_C(0x9e3779b97f4a7c15);
    return (size_t)(mixed >> 32) & (items->slot_count - 1);
}

// Returns the slot that has the key, or the empty one that would get it.
static size_t slot_of(const struct half_items *items, struct half_key key) {
    size_t slot = home_slot(items, key);
    while (items->slots[slot] &&
           memcmp(&item_at(items, items->slots[slot])->key, &key, sizeof(key)) != 0)
        slot = (slot + 1) & (items->slot_count - 1);
    return slot;
}

// It walks the items and not the slots, because that reads memory in order.
static void index_grow(struct half_items *items) {
    rt_free(items->slots);
    items->slot_count = items->slot_count ? 2 * items->slot_count : SLOTS_MIN;
    items->slots = rt_alloc_zero(items->slot_count, sizeof(*items->slots));
    for (uint32_t number = 1; number <= items->numbers; number++) {
        const struct half_item *item = item_at(items, number);
        if (!item->number) continue;
        size_t slot = home_slot(items, item->key);
        while (items->slots[slot]) slot = (slot + 1) & (items->slot_count - 1);
        items->slots[slot] = number;
    }
}

// Moves later keys of the same run into the gap, so that searches still reach them.
static void index_remove(struct half_items *items, struct half_key key) {
    size_t mask = items->slot_count - 1, gap = slot_of(items, key);
    for (size_t slot = (gap + 1) & mask; items->slots[slot]; slot = (slot + 1) & mask) {
        size_t home = home_slot(items, item_at(items, items->slots[slot])->key);
        if (((slot - home) & mask) < ((slot - gap) & mask)) continue;
        items->slots[gap] = items->slots[slot];
        gap = slot;
    }
    items->slots[gap] = 0;
}

struct half_item *half_items_find(const struct half_items *items, struct half_key key) {
    uint32_t number = items->count ? items->slots[slot_of(items, key)] : 0;
    return number ? item_at(items, number) : NULL;
}

// Allocates an item number. A free item has `number` 0, and the next free number in `place`.
static uint32_t number_allocate(struct half_items *items) {
    uint32_t number = items->first_free;
    if (number) {
        items->first_free = item_at(items, number)->place;
        return number;
    }
    if (items->numbers % CHUNK_ITEMS == 0) {
        size_t count = chunk_count(items);
        items->chunks = rt_realloc(items->chunks, (count + 1) * sizeof(struct half_item *));
        items->chunks[count] = rt_alloc(CHUNK_ITEMS * sizeof(struct half_item));
    }
    return ++items->numbers;
}

struct half_item *half_items_add(struct half_items *items, struct half_key key) {
    if (4 * (items->count + 1) > 3 * items->slot_count) index_grow(items);
    size_t slot = slot_of(items, key);
    assert(!items->slots[slot]);
    uint32_t number = items->slots[slot] = number_allocate(items);
    struct half_item *item = item_at(items, number);
    *item = (struct half_item){.key = key, .number = number};
    items->count++;
    return item;
}

void half_items_remove(struct half_items *items, struct half_item *item) {
    uint32_t number = item->number;
    half_items_set_queue(items, item, HALF_LINE_NONE, 0);
    index_remove(items, item->key);
    *item = (struct half_item){.place = items->first_free};
    items->first_free = number;
    if (!--items->count) half_items_clear(items);
}

// LINES are binary heaps.

static bool has_lower_rank(const void *a, const void *b, const void *items) {
    return item_at(items, *(const uint32_t *)a)->rank < item_at(items, *(const uint32_t *)b)->rank;
}

static void heap_position_record(const void *number, size_t at, const void *items) {
    item_at(items, *(const uint32_t *)number)->place = (uint32_t)at;
}

static void heap_sift(const struct half_items *items, struct half_heap *heap, size_t place,
                      uint32_t number) {
    const struct rt_pqueue_order order = {sizeof(number), has_lower_rank, heap_position_record,
                                          items};
    rt_pqueue_settle(order, heap->numbers, heap->count, place, &number);
}

static void heap_resize(struct half_heap *heap, size_t capacity) {
    heap->capacity = capacity;
    heap->numbers = rt_realloc(heap->numbers, capacity * sizeof(*heap->numbers));
}

static void heap_remove(const struct half_items *items, struct half_heap *heap,
                        const struct half_item *item) {
    heap_sift(items, heap, item->place, heap->numbers[--heap->count]);
    if (heap->capacity > HEAP_MIN && heap->count < heap->capacity / 4)
        heap_resize(heap, heap->capacity / 2);
}

void half_items_set_queue(struct half_items *items, struct half_item *item, enum half_line line,
                          uint64_t rank) {
    struct half_heap *heap = &items->lines[line];
    if (item->line) heap_remove(items, &items->lines[item->line], item);
    item->line = line & 7;
    item->rank = rank;
    if (line == HALF_LINE_NONE) return;
    if (heap->count == heap->capacity)
        heap_resize(heap, heap->capacity ? 2 * heap->capacity : HEAP_MIN);
    heap_sift(items, heap, heap->count++, item->number);
}

struct half_item *half_items_first(const struct half_items *items, enum half_line line) {
    return items->lines[line].count ? item_at(items, items->lines[line].numbers[0]) : NULL;
}
