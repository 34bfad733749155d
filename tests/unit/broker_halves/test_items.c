#include <criterion/criterion.h>

#include "broker/features/queues/halves/items.h"

// Keys that are not hashed make long runs in the index.
static struct half_key key_of(uint64_t number) {
    return (struct half_key){{number / 4, number}};
}

Test(halves_items, a_million_items_take_less_than_100_bytes_each) {
    struct half_items items = {.seed = 7};
    for (uint64_t i = 1; i <= 1100000; i++) {
        struct half_item *item = half_items_add(&items, (struct half_key){{i, 0}});
        half_items_set_queue(&items, item, HALF_LINE_CHECKS, i);
        if (i >= 1000 && i % 1000 == 0) cr_assert_lt(half_items_bytes(&items), 80 * i);
    }
    half_items_clear(&items);
}

Test(halves_items, index_and_lines_agree_with_a_plain_array) {
    enum { COUNT = 700, STEPS = 30000 };
    static uint64_t ranks[COUNT];  // 0: absent
    struct half_items items = {.seed = 3};
    uint64_t random = 1;
    for (unsigned step = 0; step < STEPS; step++) {
        random = random * 6364136223846793005U + 1442695040888963407U;
        size_t number = (random >> 33) % COUNT;
        struct half_item *item = half_items_find(&items, key_of(number));
        cr_assert_eq(item ? item->rank : 0, ranks[number]);
        if (item && (random >> 20) % 2) {
            half_items_remove(&items, item);
            ranks[number] = 0;
            continue;
        }
        if (!item) item = half_items_add(&items, key_of(number));
        ranks[number] = 1 + (random >> 40);
        half_items_set_queue(&items, item, (random >> 21) % 2 ? HALF_LINE_CHECKS : HALF_LINE_MOVES,
                             ranks[number]);
    }
    const enum half_line lines[] = {HALF_LINE_CHECKS, HALF_LINE_MOVES};
    for (size_t i = 0; i < 2; i++) {
        uint64_t last = 0;
        for (struct half_item *item; (item = half_items_first(&items, lines[i]));) {
            cr_assert(item->rank >= last && item->rank == ranks[item->key.words[1]]);
            last = item->rank;
            half_items_remove(&items, item);
        }
    }
    cr_assert(!items.count && !half_items_bytes(&items));
}
