#include <criterion/criterion.h>

#include "broker/names/staging_topics.h"

Test(halves_names, a_name_says_its_role_and_its_target) {
    static const struct {
        const char *full;
        enum broker_half_role role;
        const char *target;
    } cases[] = {
        {"persistent://a/b/half.g.t", BROKER_HALF_NONE, ""},
        {"persistent://a/b/__half.g.t", BROKER_HALF_STAGING, "persistent://a/b/t"},
        {"persistent://a/b/__half.g.t.u", BROKER_HALF_STAGING, "persistent://a/b/t.u"},
        {"persistent://a/b/__half.g.t-DLQ", BROKER_HALF_LETTERS, "persistent://a/b/t"},
        {"persistent://a/b/__half.", BROKER_HALF_INVALID, ""},
        {"persistent://a/b/__half.g", BROKER_HALF_INVALID, ""},
        {"persistent://a/b/__half..t", BROKER_HALF_INVALID, ""},
        {"persistent://a/b/__half.g.", BROKER_HALF_INVALID, ""},
        {"persistent://a/b/__half.g.-DLQ", BROKER_HALF_INVALID, ""},
        {"persistent://a/b/__half.g.t-partition-0", BROKER_HALF_INVALID, ""},
        {"persistent://a/b/__half.g.__half.g.t", BROKER_HALF_INVALID, ""},
        {"persistent://a/b/__half.g.__change_events", BROKER_HALF_INVALID, ""},
        {"persistent://pulsar/system/__half.g.loadbalancer-service-unit-state", BROKER_HALF_INVALID,
         ""},
        {"persistent://a/b/__delay.t.0.0123456789abcdef", BROKER_HALF_DELAYS, ""},
        {"persistent://a/b/__delay.t.0.0123456789abcdef-unsent", BROKER_HALF_UNSENT_DELAYS, ""},
        {"persistent://a/b/__delay.", BROKER_HALF_NONE, ""},
        {"persistent://a/b/__delay.t.0.0123", BROKER_HALF_NONE, ""},
        {"persistent://a/b/__delay.0.0123456789abcdef", BROKER_HALF_NONE, ""},
        {"persistent://a/b/__delay.t.01.0123456789abcdef", BROKER_HALF_NONE, ""},
        {"persistent://a/b/__delay.__half.g.t.all.0123456789abcdef", BROKER_HALF_NONE, ""},
        {"persistent://a/b/__delay.__change_events.all.0123456789abcdef", BROKER_HALF_NONE, ""},
        {"non-persistent://a/b/__half.g.t", BROKER_HALF_INVALID, ""}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct broker_name name;
        struct rt_buf target = {0};
        cr_assert(!broker_name_parse(rt_bytes_of(cases[i].full), &name));
        cr_assert_eq(broker_half_role_of(&name, NULL), cases[i].role, "%s", cases[i].full);
        cr_assert_eq(broker_half_target(&name, &target), cases[i].target[0] != '\0');
        cr_assert(rt_bytes_equal(rt_buf_bytes(&target), rt_bytes_of(cases[i].target)));
        rt_buf_fini(&target);
    }
}

Test(half_names, a_companion_with_delays_names_its_partition) {
    static const char *const cases[][2] = {
        {"persistent://a/b/t", "persistent://a/b/__delay.t.all.00000000000000ff"},
        {"persistent://a/b/t.u-partition-12", "persistent://a/b/__delay.t.u.12.00000000000000ff"},
        {"persistent://a/b/__t-unsent", "persistent://a/b/__delay.__t-unsent.all.00000000000000ff"},
        {"persistent://a/b/t-partition-x",
         "persistent://a/b/__delay.t-partition-x.all.00000000000000ff"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct broker_name name;
        struct rt_buf staging = {0}, target = {0};
        cr_assert(!broker_name_parse(rt_bytes_of(cases[i][0]), &name));
        broker_delays_staging_name(&name, 255, &staging);
        cr_assert(rt_bytes_equal(rt_buf_bytes(&staging), rt_bytes_of(cases[i][1])), "%s",
                  cases[i][1]);
        cr_assert(!broker_name_parse(rt_buf_bytes(&staging), &name));
        cr_assert(broker_name_holds_delays(&name) && !broker_name_is_staging(&name));
        broker_delays_target_name(&name, &target);
        cr_assert(rt_bytes_equal(rt_buf_bytes(&target), rt_bytes_of(cases[i][0])));
        rt_buf_fini(&staging);
        rt_buf_fini(&target);
    }
}
