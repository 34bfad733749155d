// The cache of a topic's newest entries, whose memory all topics of a loop share.
#include <criterion/criterion.h>

#include "broker/storage/log/managed_internal.h"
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

// The topic has a tenant, and its cache has room for ten entries unless it grows.
static void small_tail_open(struct managed_tails *tails) {
    user_init(&user);
    user.hand.machine.budget.limit_bytes = 64 << 20;
    user.context.tails = tails;
    user.options.tail_bytes = 1000;
    user.options.account = rt_account_get(&user.hand.machine, RT_BYTES_LITERAL("tenant"));
    cr_assert_eq(user_open(&user), RT_OK);
}

static void small_tail_close(const struct managed_tails *tails) {
    cr_assert_null(user_check(&user));
    user_close(&user);
    cr_assert_eq(tails->bytes, 0);
    rt_account_drop(user.options.account);
    user_fini(&user);
}

static void append_and_read(unsigned count) {
    uint64_t gone;
    cr_assert_eq(user_append(&user, count), 0);
    cr_assert_eq(user_read(&user, user.numbers - count + 1, &gone), RT_OK);
}

Test(managed_tail, the_cache_follows_the_lag_of_a_reader_but_not_a_backlog) {
    struct managed_tails tails = {.bytes_max = 1 << 20};
    small_tail_open(&tails);
    append_and_read(170);
    cr_assert_eq(user_append(&user, 30), 0);
    cr_assert_eq(user.ledger->tail.count, 10);
    append_and_read(30);
    cr_assert_eq(user_append(&user, 30), 0);
    cr_assert_geq(user.ledger->tail.count, 30);
    user_pass_ms(&user, 3000);
    cr_assert_eq(user.ledger->tail.count, 10);
    small_tail_close(&tails);
}

Test(managed_tail, a_cache_that_grows_leaves_memory_for_other_topics) {
    struct managed_tails tails = {.bytes_max = 40 << 10};
    small_tail_open(&tails);
    append_and_read(60);
    cr_assert_eq(user_append(&user, 60), 0);
    cr_assert_gt(user.ledger->tail.count, 10);
    cr_assert_leq(tails.bytes, 32 << 10);
    small_tail_close(&tails);
}

Test(managed_tail, an_idle_topic_gives_way_as_soon_as_a_busy_one_lacks_room) {
    static const uint8_t body[100];
    static struct managed_ledger idle;
    struct managed_tails tails = {.bytes_max = 1 << 20};
    small_tail_open(&tails);
    append_and_read(1);
    idle = (struct managed_ledger){.context = &user.context,
                                   .options = user.options,
                                   .tail = {.all = &tails, .bytes_max = tails.bytes_max}};
    rt_list_init(&idle.read_cache);
    managed_tenant_join(&idle);
    struct managed_entry entry = {.payload = rt_slice_static(RT_BYTES(body, sizeof(body)))};
    for (entry.ordinal = 1; managed_tail_may_cache(&idle.tail, sizeof(body)); entry.ordinal++)
        managed_tail_put(&idle.tail, &entry, NULL);
    managed_tenant_on_cached(&idle);
    user_pass_ms(&user, 2000);
    cr_assert_gt(idle.tail.count, 0, "no other topic needs the memory yet");
    for (unsigned round = 0; round < 4; round++) {
        append_and_read(5);
        user_pass_ms(&user, 200);
    }
    cr_assert_eq(user_append(&user, 10), 0);
    cr_assert_eq(idle.tail.count, 0);
    cr_assert_eq(user.ledger->tail.count, 10);
    managed_tail_fini(&idle.tail);
    managed_tenant_leave(&idle);
    small_tail_close(&tails);
}
