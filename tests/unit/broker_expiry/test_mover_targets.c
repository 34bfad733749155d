#include <criterion/criterion.h>

#include "broker/features/queues/shared/mover_targets.h"

static struct broker_name source(void) {
    struct broker_name name;
    cr_assert(!broker_name_parse(RT_BYTES_LITERAL("persistent://a/n/t-partition-2"), &name));
    return name;
}

static bool is_permitted(const char *given, bool is_of_subscription) {
    const struct broker_name name = source();
    struct rt_buf full = {0};
    queue_target_complete(&name, rt_bytes_of(given), &full);
    const char *objection =
        queue_target_refusal_reason(&name, rt_buf_bytes(&full), is_of_subscription);
    rt_buf_fini(&full);
    return !objection;
}

Test(mover_targets, the_default_is_shared_by_the_partitions_and_stays_in_the_namespace) {
    const struct broker_name name = source();
    struct rt_buf full = {0};
    queue_target_of_dead_letters(&name, RT_BYTES_LITERAL("x/y"), &full);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&full), RT_BYTES_LITERAL("persistent://a/n/t-x_y-DLQ")));
    rt_buf_fini(&full);
}

Test(mover_targets, an_administrator_names_ordinary_topics_of_the_tenant) {
    static const char *const refused[] = {"b/n/dead",
                                          "persistent://ab/n/dead",
                                          "non-persistent://a/n/dead",
                                          "__change_events",
                                          "__half.g.t",
                                          "t",
                                          "t-partition-0",
                                          "x-s__transaction_pending_ack",
                                          "a/dead"};
    cr_expect(is_permitted("dead", false) && is_permitted("a/other/t", false));
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
        cr_expect_not(is_permitted(refused[i], false), "%s", refused[i]);
}

Test(mover_targets, a_subscription_names_only_dead_letter_topics_of_its_own_topic) {
    static const char *const refused[] = {"dead", "t-orders", "u-s-DLQ", "tt-s-DLQ",
                                          "a/other/t-s-DLQ"};
    cr_expect(is_permitted("t-all-DLQ", true) && is_permitted("persistent://a/n/t-DLQ", true));
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
        cr_expect_not(is_permitted(refused[i], true), "%s", refused[i]);
}
