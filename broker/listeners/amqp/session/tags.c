#include "broker/listeners/amqp/session/tags.h"

#include <assert.h>
#include <stdlib.h>

#include "runtime/mem.h"

enum { SPARE_ITEMS = 8, EMPTY_CAPACITY_MAX = 1024 };

void amqp_tags_fini(struct amqp_tags *tags) {
    rt_free(tags->items);
    *tags = (struct amqp_tags){0};
}

// Removes the gaps, and leaves room for as many items again.
static void tags_repack(struct amqp_tags *tags) {
    size_t kept = 0;
    for (size_t i = tags->first; i < tags->end; i++) {
        if (tags->items[i].held) tags->items[kept++] = tags->items[i];
    }
    assert(kept == tags->count);
    tags->first = 0;
    tags->end = kept;
    tags->capacity = 2 * kept + SPARE_ITEMS;
    tags->items = rt_realloc(tags->items, tags->capacity * sizeof(*tags->items));
}

void amqp_tags_add(struct amqp_tags *tags, struct amqp_unacked item) {
    assert(item.held);
    if (tags->end == tags->capacity) tags_repack(tags);
    tags->items[tags->end++] = item;
    tags->count++;
}

static int tag_compare(const void *left, const void *right) {
    const struct amqp_unacked *a = left, *b = right;
    return (a->tag > b->tag) - (a->tag < b->tag);
}

void amqp_tags_sort(struct amqp_tags *tags) {
    tags_repack(tags);
    qsort(tags->items, tags->end, sizeof(*tags->items), tag_compare);
}

struct amqp_unacked *amqp_tags_oldest(const struct amqp_tags *tags) {
    return tags->count ? &tags->items[tags->first] : NULL;
}

struct amqp_unacked *amqp_tags_find(const struct amqp_tags *tags, uint64_t tag) {
    const struct amqp_unacked key = {.tag = tag};
    struct amqp_unacked *item = amqp_tags_oldest(tags);
    if (!item || item->tag == tag) return item;
    item = bsearch(&key, item, tags->end - tags->first, sizeof(key), tag_compare);
    return item && item->held ? item : NULL;
}

const struct amqp_unacked *amqp_tags_most_urgent(const struct amqp_tags *tags) {
    const struct amqp_unacked *found = amqp_tags_oldest(tags);
    for (size_t i = tags->first; found && i < tags->end; i++) {
        const struct amqp_unacked *item = &tags->items[i];
        if (item->held && item->deadline_ns < found->deadline_ns) found = item;
    }
    return found;
}

struct amqp_unacked amqp_tags_take(struct amqp_tags *tags, struct amqp_unacked *item) {
    const struct amqp_unacked taken = *item;
    assert(taken.held);
    item->held = NULL;
    if (--tags->count) {
        while (!tags->items[tags->first].held) tags->first++;
    } else if (tags->capacity > EMPTY_CAPACITY_MAX) {
        amqp_tags_fini(tags);
    } else {
        tags->first = tags->end = 0;
    }
    return taken;
}
