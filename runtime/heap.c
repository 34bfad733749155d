#include "runtime/heap.h"

#include <assert.h>

// Joins two trees, of which either may be NULL. It ignores `next` and `prev` of the roots.
static struct rt_pqueue_node *trees_join(const struct rt_pqueue *heap, struct rt_pqueue_node *a,
                                         struct rt_pqueue_node *b) {
    if (!a || !b) return a ? a : b;
    struct rt_pqueue_node *root = heap->precedes(b, a) ? b : a;
    struct rt_pqueue_node *child = root == a ? b : a;
    child->prev = root;
    child->next = root->child;
    if (child->next) child->next->prev = child;
    root->child = child;
    return root;
}

// Joins siblings in pairs, and then the pairs from the last to the first.
static struct rt_pqueue_node *siblings_join(const struct rt_pqueue *heap,
                                            struct rt_pqueue_node *sibling) {
    struct rt_pqueue_node *pairs = NULL, *root = NULL;
    while (sibling) {
        struct rt_pqueue_node *rest = sibling->next ? sibling->next->next : NULL;
        struct rt_pqueue_node *pair = trees_join(heap, sibling, sibling->next);
        pair->next = pairs;
        pairs = pair;
        sibling = rest;
    }
    while (pairs) {
        struct rt_pqueue_node *rest = pairs->next;
        root = trees_join(heap, root, pairs);
        pairs = rest;
    }
    return root;
}

void rt_pqueue_add(struct rt_pqueue *heap, struct rt_pqueue_node *node) {
    *node = (struct rt_pqueue_node){0};
    heap->first = trees_join(heap, heap->first, node);
    heap->count++;
}

void rt_pqueue_remove(struct rt_pqueue *heap, struct rt_pqueue_node *node) {
    assert(heap->count);
    if (node == heap->first) {
        heap->first = NULL;
    } else {
        *(node->prev->child == node ? &node->prev->child : &node->prev->next) = node->next;
        if (node->next) node->next->prev = node->prev;
    }
    heap->first = trees_join(heap, heap->first, siblings_join(heap, node->child));
    heap->count--;
}
