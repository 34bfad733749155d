// The table of a channel's unacknowledged deliveries, against an array of flags.
#include <criterion/criterion.h>

#include "broker/listeners/amqp/session/tags.h"
#include "runtime/random.h"

enum { STEPS = 20000 };

static void tag_add(struct amqp_tags *tags, uint64_t tag) {
    amqp_tags_add(tags, (struct amqp_unacked){.tag = tag, .held = (void *)tags});
}

Test(amqp_tags, any_order_of_acknowledgements_and_rollbacks_is_followed) {
    static bool is_held[STEPS + 1];
    struct amqp_tags tags = {0};
    struct rt_random random;
    rt_random_seed(&random, 1);
    for (uint64_t last = 1; last <= STEPS; last++) {
        tag_add(&tags, last);
        is_held[last] = true;
        uint64_t tag = rt_random_between(&random, 1, last);
        struct amqp_unacked *item = amqp_tags_find(&tags, tag);
        cr_assert_eq(item != NULL, is_held[tag]);
        is_held[tag] = !item && last % 500 == 0;
        if (item) cr_assert_eq(amqp_tags_take(&tags, item).tag, tag);
        if (!is_held[tag]) continue;
        tag_add(&tags, tag);
        amqp_tags_sort(&tags);
    }
    for (uint64_t tag = 1; tag <= STEPS; tag++) {
        if (is_held[tag]) cr_assert_eq(amqp_tags_take(&tags, amqp_tags_oldest(&tags)).tag, tag);
    }
    cr_assert_null(amqp_tags_oldest(&tags));
    amqp_tags_fini(&tags);
}

Test(amqp_tags, one_old_delivery_does_not_make_the_table_grow) {
    struct amqp_tags tags = {0};
    tag_add(&tags, 1);
    for (uint64_t tag = 2; tag < STEPS; tag++) {
        tag_add(&tags, tag);
        amqp_tags_take(&tags, amqp_tags_find(&tags, tag));
    }
    cr_assert_lt(tags.capacity, 32);
    amqp_tags_fini(&tags);
}
