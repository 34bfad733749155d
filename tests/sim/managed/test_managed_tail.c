// The cache of a topic's newest entries, whose memory all topics of a loop share.
#include <criterion/criterion.h>

#include "runtime/account.h"
#include "tests/sim/managed/user.h"

static struct user user;

static void trim_after(uint64_t seconds) {
    user_pass_ms(&user, seconds * 1000);
    cr_assert_eq(user_trim(&user), RT_OK);
}

Test(managed_tail, only_an_idle_topic_gives_its_memory_back) {
    struct managed_tails tails = {.bytes_max = 1 << 20};
    user_init(&user);
    user.context.tails = &tails;
    cr_assert_eq(user_open(&user), RT_OK);
    for (unsigned round = 0; round < 3; round++) {
        cr_assert_eq(user_append(&user, 3), 0);
        trim_after(1);
        trim_after(40);
        cr_assert_gt(tails.bytes, 0);
    }
    trim_after(40);
    cr_assert_eq(tails.bytes, 0);
    cr_assert_eq(user_append(&user, 3), 0);
    cr_assert_gt(tails.bytes, 0);
    cr_assert_null(user_check(&user));
    user_fini(&user);
}

Test(managed_tail, a_tenant_that_lacks_memory_gives_its_cached_entries_back) {
    struct managed_tails tails = {.bytes_max = 1 << 20};
    struct rt_charge others = {0};
    user_init(&user);
    user.hand.machine.budget.limit_bytes = 16 << 20;
    user.context.tails = &tails;
    user.options.account = rt_account_get(&user.hand.machine, RT_BYTES_LITERAL("tenant"));
    struct rt_budget *budget = rt_flight_budget(user.context.loop, user.options.account);
    cr_assert_eq(user_open(&user), RT_OK);
    cr_assert_eq(user_append(&user, 25), 0);
    user_pass_ms(&user, 1000);
    cr_assert_gt(tails.bytes, 0);
    cr_assert_geq(rt_budget_used(budget), tails.bytes);
    rt_charge_set(&others, budget, 13 << 20);
    user_pass_ms(&user, 1000);
    cr_assert_eq(tails.bytes, 0);
    cr_assert_null(user_check(&user));
    rt_charge_end(&others);
    user_close(&user);
    cr_assert_null(tails.tenants);
    rt_account_drop(user.options.account);
    user_fini(&user);
}
