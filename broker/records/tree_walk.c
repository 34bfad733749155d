#include "broker/records/tree_walk.h"

// On the stack, each record to visit is its name followed by this. The path of its parent is a
// prefix of every path that is visited before it.
struct pending {
    uint32_t name_size, parent_size, depth;
};

void broker_tree_walk_begin(struct broker_tree_walk *walk, const char *root) {
    rt_buf_clear(&walk->pending);
    rt_buf_clear(&walk->text);
    rt_buf_print(&walk->text, "%s%c", root, 0);
    walk->path = (const char *)walk->text.data;
    walk->depth = 0;
}

void broker_tree_walk_descend(struct broker_tree_walk *walk, const struct meta_record_op *list) {
    struct pending child = {.parent_size = (uint32_t)strlen(walk->path), .depth = walk->depth + 1};
    for (size_t i = 0; i < list->name_count; i++) {
        child.name_size = (uint32_t)list->names[i].size;
        rt_buf_append(&walk->pending, list->names[i]);
        rt_buf_append(&walk->pending, RT_BYTES(&child, sizeof(child)));
    }
}

bool broker_tree_walk_next(struct broker_tree_walk *walk) {
    struct rt_buf *stack = &walk->pending;
    struct pending next;
    if (!stack->size) return false;
    memcpy(&next, stack->data + stack->size - sizeof(next), sizeof(next));
    stack->size -= next.name_size + sizeof(next);
    walk->text.size = next.parent_size;
    rt_buf_print(&walk->text, "/%.*s%c", (int)next.name_size,
                 (const char *)stack->data + stack->size, 0);
    walk->path = (const char *)walk->text.data;
    walk->depth = next.depth;
    return true;
}

void broker_tree_walk_fini(struct broker_tree_walk *walk) {
    rt_buf_fini(&walk->text);
    rt_buf_fini(&walk->pending);
    *walk = (struct broker_tree_walk){0};
}
