#include <criterion/criterion.h>

#include "runtime/heap.h"
#include "runtime/list.h"

enum { COUNT = 500, STRIDE = 137 };  // i * STRIDE % COUNT shuffles the keys

struct item {
    struct rt_pqueue_node node;
    unsigned key;
};

static unsigned key_of(const struct rt_pqueue_node *node) {
    return rt_container_of(node, const struct item, node)->key;
}

static bool node_precedes(const struct rt_pqueue_node *a, const struct rt_pqueue_node *b) {
    return key_of(a) < key_of(b);
}

Test(rt_pqueue, objects_come_in_order_after_removals_from_the_middle) {
    struct item items[COUNT];
    struct rt_pqueue heap = {.precedes = node_precedes};
    for (unsigned i = 0; i < COUNT; i++) {
        items[i].key = i * STRIDE % COUNT;
        rt_pqueue_add(&heap, &items[i].node);
    }
    for (unsigned i = 0; i < COUNT; i += 2) rt_pqueue_remove(&heap, &items[i].node);
    for (unsigned key = 1; key < COUNT; key += 2) {
        cr_assert_eq(key_of(heap.first), key);
        rt_pqueue_remove(&heap, heap.first);
    }
    cr_assert(!heap.first && !heap.count);
}

static bool value_precedes(const void *a, const void *b, const void *) {
    return *(const unsigned *)a < *(const unsigned *)b;
}

Test(rt_pqueue, values_come_in_order_after_removals_from_the_middle) {
    const struct rt_pqueue_order order = {.item_size = sizeof(unsigned),
                                          .precedes = value_precedes};
    unsigned items[COUNT] = {0};
    size_t count = COUNT;
    for (unsigned i = 0; i < COUNT; i++)
        rt_pqueue_settle(order, items, i + 1, i, &(unsigned){i * STRIDE % COUNT});
    for (unsigned key = 0; key < COUNT; key += 2) {
        size_t at = 0;
        while (items[at] != key) at++;
        count--;
        rt_pqueue_settle(order, items, count, at, &items[count]);
    }
    for (unsigned key = 1; key < COUNT; key += 2) {
        cr_assert_eq(items[0], key);
        count--;
        rt_pqueue_settle(order, items, count, 0, &items[count]);
    }
}

// The items are indices into `keys`.
struct keyed {
    const unsigned *keys;
    size_t *places;
};

static bool key_precedes(const void *a, const void *b, const void *context) {
    const struct keyed *keyed = context;
    return keyed->keys[*(const unsigned *)a] < keyed->keys[*(const unsigned *)b];
}

static void place_note(const void *item, size_t at, const void *context) {
    const struct keyed *keyed = context;
    keyed->places[*(const unsigned *)item] = at;
}

Test(rt_pqueue, values_learn_their_places_and_settle_again_when_their_keys_change) {
    unsigned items[COUNT] = {0}, keys[COUNT];
    size_t places[COUNT] = {0};
    const struct keyed keyed = {keys, places};
    const struct rt_pqueue_order order = {sizeof(unsigned), key_precedes, place_note, &keyed};
    for (unsigned i = 0; i < COUNT; i++) {
        keys[i] = i;
        rt_pqueue_settle(order, items, i + 1, i, &i);
    }
    for (unsigned i = 0; i < COUNT; i++) {
        cr_assert_eq(items[places[i]], i);
        keys[i] = i * STRIDE % COUNT;
        rt_pqueue_settle(order, items, COUNT, places[i], &i);
    }
    for (size_t count = COUNT; count-- > 0;) {
        cr_assert_eq(keys[items[0]], COUNT - 1 - count);
        rt_pqueue_settle(order, items, count, 0, &items[count]);
    }
}
