// An intrusive priority queue (a pairing heap). It allocates nothing, and a removal takes amortised
// logarithmic time. The key of a node must not change while the node is in a heap.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_HEAP_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_HEAP_H

#include <stdbool.h>
#include <stddef.h>

struct amqp_heap_node {
    struct amqp_heap_node *child, *next;
    struct amqp_heap_node *prev;  // the sibling before it, or the parent of a first child
};

// Zeroed at first but for `precedes`.
struct amqp_heap {
    bool (*precedes)(const struct amqp_heap_node *a, const struct amqp_heap_node *b);
    struct amqp_heap_node *first;  // NULL: the heap is empty
    size_t count;
};

void amqp_heap_add(struct amqp_heap *heap, struct amqp_heap_node *node);
void amqp_heap_remove(struct amqp_heap *heap, struct amqp_heap_node *node);

#endif
