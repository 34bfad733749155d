// The priority queue. Objects embed a node of `struct rt_pqueue`; small values, of which there may
// be millions, lie in an array that rt_pqueue_settle() keeps in order. Pure.
#ifndef GEMINGA_RUNTIME_HEAP_H
#define GEMINGA_RUNTIME_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

// OBJECTS: a pairing heap. It allocates nothing, and a removal takes amortised logarithmic time.
// The key of a node must not change while the node is in a heap.

struct rt_pqueue_node {
    struct rt_pqueue_node *child, *next;
    struct rt_pqueue_node *prev;  // the sibling before it, or the parent of a first child
};

// Zeroed at first except for `precedes`.
struct rt_pqueue {
    bool (*precedes)(const struct rt_pqueue_node *a, const struct rt_pqueue_node *b);
    struct rt_pqueue_node *first;  // NULL: the heap is empty
    size_t count;
};

void rt_pqueue_add(struct rt_pqueue *heap, struct rt_pqueue_node *node);
void rt_pqueue_remove(struct rt_pqueue *heap, struct rt_pqueue_node *node);

// VALUES: a binary heap in the caller's array, whose first item precedes all others

struct rt_pqueue_order {
    size_t item_size;
    bool (*precedes)(const void *a, const void *b, const void *context);
    // Tells an item its new index, so that it can be removed or settled again. May be NULL.
    void (*placed)(const void *item, size_t at, const void *context);
    const void *context;
};

__attribute__((always_inline)) static inline void rt_pqueue_place(struct rt_pqueue_order order,
                                                                  void *items, size_t at,
                                                                  const void *item) {
    void *slot = (char *)items + at * order.item_size;
    memcpy(slot, item, order.item_size);
    if (order.placed) order.placed(slot, at, order.context);
}

// Copies `item` into the vacant index `at` of `count` items, sifting it up or down as the order
// demands. `item` must lie outside those items. To add, settle the new item at the last index. To
// remove, settle the former last item at the removed index. After a key change, settle the item at
// its own index. Constant functions in `order` are inlined.
__attribute__((always_inline)) static inline void rt_pqueue_settle(struct rt_pqueue_order order,
                                                                   void *items, size_t count,
                                                                   size_t at, const void *item) {
    const size_t size = order.item_size;
    char *base = items;
    if (at == count) return;  // the last item itself was removed
    for (; at && order.precedes(item, base + (at - 1) / 2 * size, order.context); at = (at - 1) / 2)
        rt_pqueue_place(order, items, at, base + (at - 1) / 2 * size);
    for (size_t child; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count &&
            order.precedes(base + (child + 1) * size, base + child * size, order.context))
            child++;
        if (!order.precedes(base + child * size, item, order.context)) break;
        rt_pqueue_place(order, items, at, base + child * size);
    }
    rt_pqueue_place(order, items, at, item);
}

#endif
