// Shares of memory, and turns on a loop whose clock the test moves.
#include <criterion/criterion.h>
#include <stdio.h>

#include "runtime/account.h"
#include "runtime/accounts/roles.h"
#include "runtime/budget_reserve.h"
#include "runtime/cgroup.h"
#include "tests/lib/hand_machine.h"

enum { LIMIT = 1600 };

static struct hand_machine hand;
static struct rt_loop *loop;
static struct rt_account *heavy, *light;

static struct rt_account *account_of(const char *name) {
    return rt_account_get(&hand.machine, rt_bytes_of(name));
}

static void begin(void) {
    hand_machine_init(&hand, 1);
    hand.machine.budget.limit_bytes = LIMIT;
    loop = hand_loop(&hand, 0);
    heavy = account_of("heavy");
    light = account_of("light");
}

static void end(void) {
    rt_account_drop(heavy);
    rt_account_drop(light);
    cr_expect_null(hand.machine.accounts.table);
    cr_expect_eq(rt_budget_used(&hand.machine.budget), 0);
    hand_machine_fini(&hand);
}

// MEMORY

static size_t fill(struct rt_charge *charge, struct rt_account *account) {
    while (rt_charge_try_set(charge, rt_flight_budget(loop, account), charge->bytes + 1)) {
    }
    return charge->bytes;
}

Test(runtime_account, one_that_is_alone_gets_nearly_all_and_leaves_room_for_a_light_one) {
    struct rt_charge much = {0}, little = {0};
    begin();
    cr_expect_eq(fill(&much, heavy), LIMIT / 8 * 7);
    cr_expect(rt_budget_is_tight(rt_flight_budget(loop, heavy)));
    cr_expect(rt_charge_try_set(&little, rt_flight_budget(loop, light), 90));
    cr_expect_not(rt_budget_is_scarce(rt_flight_budget(loop, light)));
    cr_expect_eq(rt_budget_used(&hand.machine.budget), much.bytes + 90);
    rt_charge_end(&much);
    rt_charge_end(&little);
    end();
}

Test(runtime_account, heavy_ones_whose_memory_comes_back_end_up_with_equal_parts) {
    struct rt_charge first = {0}, second = {0};
    begin();
    for (unsigned round = 0; round < 50; round++) {
        rt_charge_set(&first, first.budget, first.bytes - first.bytes / 8);
        (void)fill(&first, heavy);
        rt_charge_set(&second, second.budget, second.bytes - second.bytes / 8);
        (void)fill(&second, light);
    }
    cr_expect_leq(first.bytes + second.bytes, LIMIT);
    cr_expect(first.bytes > LIMIT / 20 * 9 && second.bytes > LIMIT / 20 * 9);
    rt_charge_end(&first);
    rt_charge_end(&second);
    end();
}

Test(runtime_account, a_light_one_has_room_until_the_budget_is_exceeded_by_half) {
    struct rt_charge forced = {0};
    begin();
    rt_charge_set(&forced, rt_flight_budget(loop, heavy), LIMIT + LIMIT / 2);
    cr_expect(rt_budget_admits(rt_flight_budget(loop, light), LIMIT / 20));
    cr_expect_not(rt_budget_admits(rt_flight_budget(loop, light), LIMIT / 16));
    rt_charge_set(&forced, forced.budget, forced.bytes + 1);
    cr_expect_not(rt_budget_admits(rt_flight_budget(loop, light), 1));
    cr_expect(rt_budget_is_tight(rt_flight_budget(loop, light)));
    rt_charge_end(&forced);
    end();
}

// Takes all that the share admits, and then all that a use within it is assured of.
static void state_fill(struct rt_charge *charge, unsigned tenant) {
    char name[16];
    snprintf(name, sizeof(name), "%u", tenant);
    struct rt_account *account = account_of(name);
    struct rt_budget *share = rt_state_budget(loop, account);
    for (size_t step = (size_t)1 << 40; step; step /= 2)
        (void)rt_charge_try_set(charge, share, charge->bytes + step);
    const size_t piece = rt_budget_assured(share) / 64 + 1;
    while (charge->bytes + piece <= rt_budget_assured(share))
        rt_charge_set(charge, share, charge->bytes + piece);
    rt_account_drop(account);
}

// The sizes are the defaults of cli/servers/sizing.c.
static void machine_fill(uint64_t memory, bool is_standalone) {
    enum { TENANTS = 1000, TENANTS_WITH_ROOM = 250 };
    static struct rt_charge charges[TENANTS];
    const uint64_t flight = rt_memory_share(memory, 256 << 20);
    const uint64_t caches = rt_memory_share(memory, is_standalone ? 192 << 20 : 0);
    const uint64_t state =
        rt_memory_for_state(memory) + rt_memory_share(memory, is_standalone ? 0 : 128 << 20);
    struct rt_machine sized = {0};
    rt_machine_budgets_init(&sized, flight, rt_memory_for_state(memory));
    const uint64_t rest =
        RT_MEMORY_BASE_BYTES + flight + flight / 2 + sized.login_budget.limit_bytes + caches;
    const size_t small = rt_memory_share(memory, 48 << 10);
    hand.machine.state_budget.limit_bytes = state;
    for (unsigned i = 0; i < TENANTS; i++) {
        state_fill(&charges[i], i);
        cr_assert_leq(rest + rt_budget_used(&hand.machine.state_budget), memory,
                      "%zu MiB, %u tenants", (size_t)(memory >> 20), i + 1);
        cr_assert(i >= TENANTS_WITH_ROOM || rt_budget_admits(rt_state_budget(loop, light), small),
                  "%zu MiB, %u tenants", (size_t)(memory >> 20), i + 1);
    }
    cr_assert_eq(charges[0].bytes, state - state / 8);
    for (unsigned i = 0; i < TENANTS; i++) rt_charge_end(&charges[i]);
}

Test(runtime_account, full_tenants_fit_into_every_machine_and_leave_room_for_a_small_one) {
    begin();
    machine_fill(RT_MEMORY_LEAST_BYTES, false);
    for (uint64_t memory = 256 << 20; memory <= (uint64_t)1 << 40; memory *= 2) {
        for (unsigned quarters = 4; quarters < 8; quarters++) {
            machine_fill(memory / 4 * quarters, false);
            machine_fill(memory / 4 * quarters, true);
        }
    }
    end();
}

Test(runtime_account, an_account_lasts_as_long_as_a_slab_that_is_charged_to_it) {
    begin();
    struct rt_account *passing = account_of("passing");
    struct rt_slab *slab = rt_slab_get(rt_loop_slabs(loop), 100, &hand.machine.budget);
    rt_slab_recharge(slab, &hand.machine.budget, rt_flight_budget(loop, passing));
    rt_slab_recharge(slab, &hand.machine.budget, rt_flight_budget(loop, light));
    rt_account_drop(passing);
    passing = account_of("passing");
    cr_expect_eq(rt_budget_used(rt_flight_budget(loop, passing)), rt_slab_charge_size(100));
    cr_expect_eq(rt_budget_used(&hand.machine.budget), rt_slab_charge_size(100));
    rt_account_drop(passing);
    rt_slab_drop(slab);
    end();
}

// TIME

enum { JOBS = 40 };

static struct job {
    struct rt_account_wait wait;
    struct rt_account *account;
    uint64_t cost_ns;
    unsigned steps, steps_left;
} jobs[JOBS + 1];

static void job_step(struct rt_account_wait *wait) {
    struct job *job = rt_container_of(wait, struct job, wait);
    hand.now_ns += job->cost_ns;
    job->steps++;
    if (--job->steps_left) rt_account_await_turn(job->account, loop, wait, job_step);
}

static void job_start(struct job *job, struct rt_account *account, uint64_t cost_us,
                      unsigned steps) {
    *job = (struct job){.account = account, .cost_ns = cost_us * RT_NS_PER_US, .steps_left = steps};
    rt_account_await_turn(account, loop, &job->wait, job_step);
}

// Returns the length of the turn.
static uint64_t turn(void) {
    uint64_t began_ns = hand.now_ns += RT_NS_PER_US;
    (void)hand_turn(&hand, 0);
    return hand.now_ns - began_ns;
}

Test(runtime_account, many_jobs_of_one_account_share_one_slice_and_take_turns) {
    begin();
    job_start(&jobs[JOBS], light, 1, 1);
    for (unsigned i = 0; i < JOBS; i++) job_start(&jobs[i], heavy, 100, 3);
    while (jobs[JOBS - 1].steps_left) {
        cr_assert_leq(turn(), 400 * RT_NS_PER_US);
        cr_assert_leq(jobs[0].steps, jobs[JOBS - 1].steps + 1);
    }
    end();
}

Test(runtime_account, an_account_that_is_alone_is_not_held_up) {
    begin();
    for (unsigned i = 0; i < JOBS; i++) job_start(&jobs[i], heavy, 100, 1);
    cr_expect_eq(turn(), JOBS * 100 * RT_NS_PER_US);
    end();
}

static void crowd_start(struct rt_task *task) {
    (void)task;
    for (unsigned i = 0; i < JOBS; i++) job_start(&jobs[i], heavy, 100, 1);
}

// Returns the length of the first turn of a tenant's jobs, after a role has worked four times.
static uint64_t turn_after_role(uint64_t cost_us) {
    struct rt_task task;
    begin();
    struct rt_account *role = account_of("role/monitor");
    job_start(&jobs[JOBS], role, cost_us, 4);
    while (jobs[JOBS].steps_left) hand.now_ns += 30 * RT_NS_PER_MS + turn();
    hand_in_turn(&hand, crowd_start, &task);
    uint64_t first_ns = turn();
    while (jobs[JOBS - 1].steps_left) (void)turn();
    rt_account_drop(role);
    end();
    return first_ns;
}

Test(runtime_account, a_role_shortens_the_slices_of_a_tenant_only_if_it_works_much) {
    cr_expect_eq(turn_after_role(50), JOBS * 100 * RT_NS_PER_US);
    cr_expect_leq(turn_after_role(3000), 400 * RT_NS_PER_US);
}

Test(runtime_account, work_that_cannot_yield_gets_half_of_the_loop_beside_another_account) {
    begin();
    uint64_t began_ns = hand.now_ns;
    job_start(&jobs[JOBS], light, 1, 1);
    job_start(&jobs[0], heavy, 100000, 10);
    while (jobs[0].steps_left) hand.now_ns += turn() ? 0 : RT_NS_PER_MS;
    cr_expect_geq(hand.now_ns - began_ns, 1800 * RT_NS_PER_MS);
    cr_expect_leq(hand.now_ns - began_ns, 2000 * RT_NS_PER_MS);
    end();
}

Test(runtime_account, a_wait_for_memory_ends_when_another_account_releases_its_own) {
    struct rt_charge own = {0}, other = {0};
    begin();
    rt_charge_set(&own, rt_flight_budget(loop, heavy), LIMIT / 2);
    rt_charge_set(&other, rt_flight_budget(loop, light), LIMIT / 2);
    jobs[0] = (struct job){.steps_left = 1};
    rt_account_await_memory(heavy, loop, &jobs[0].wait, job_step);
    for (unsigned i = 0; i < 100; i++) hand.now_ns += RT_NS_PER_MS + turn();
    cr_expect_eq(jobs[0].steps, 0);
    rt_charge_end(&other);
    for (unsigned i = 0; i < 10; i++) hand.now_ns += RT_NS_PER_MS + turn();
    cr_expect_eq(jobs[0].steps, 1);
    rt_charge_end(&own);
    end();
}

Test(runtime_account, connections_without_a_login_are_no_tenant) {
    cr_expect(rt_account_name_is_role("login/"));
    cr_expect(rt_account_name_is_role(RT_ACCOUNT_ROLE_PREFIX "monitor"));
    cr_expect_not(rt_account_name_is_role("login"));
}
