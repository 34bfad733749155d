// The window of a tenant, in front of a bookie that syncs whatever it has got, at 100 MB/s.
#include <criterion/criterion.h>

#include "broker/storage/log/window.h"
#include "tests/lib/hand_machine.h"

enum { ENTRY = 64 << 10, LOGS = 4, PENDING = 256, NS_PER_BYTE = 10, STEP_NS = 100000 };

static struct hand_machine hand;
static struct rt_account *heavy, *light;
static struct managed_window window;
static struct rt_task task;

static struct log {
    struct managed_window_user user;
    unsigned queued, syncing;  // at the bookie
    uint64_t stored;
    size_t entry;
    bool hangs;
} logs[LOGS];

static struct {
    uint64_t sync_ns, done_ns, longest_ns;
    bool has_neighbour, is_stopping;
} bookie;

static void log_send(struct managed_window_user *user) {
    struct log *log = rt_container_of(user, struct log, user);
    while (!bookie.is_stopping && log->queued + log->syncing < PENDING &&
           !managed_window_is_overdue(user) && managed_window_admits(user, log->entry)) {
        managed_window_enter(user, log->entry);
        log->queued++;
    }
}

static void step(struct rt_task *unused) {
    uint64_t took_ns = bookie.sync_ns;
    (void)unused;
    if (bookie.has_neighbour)
        (void)rt_account_contends(light, hand_loop(&hand, 0), RT_RESOURCE_STORAGE);
    if (hand.now_ns < bookie.done_ns) return;
    for (struct log *log = logs; log < logs + LOGS; log++) {
        log->stored += log->syncing;
        for (; log->syncing; log->syncing--) managed_window_leave(&log->user, log->entry);
        log_send(&log->user);
        if (log->hangs) continue;
        took_ns += (uint64_t)log->queued * log->entry * NS_PER_BYTE;
        log->syncing = log->queued;
        log->queued = 0;
    }
    if (took_ns == bookie.sync_ns) return;
    bookie.done_ns = hand.now_ns + took_ns;
    if (took_ns > bookie.longest_ns) bookie.longest_ns = took_ns;
}

static void pass_s(uint64_t seconds) {
    for (uint64_t i = 0; i < seconds * RT_NS_PER_S / STEP_NS; i++) {
        hand.now_ns += STEP_NS;
        hand_in_turn(&hand, step, &task);
    }
}

// Returns megabytes a second.
static uint64_t run(uint64_t sync_ms, bool has_neighbour) {
    enum { SECONDS = 12 };
    uint64_t stored = 0;
    hand_machine_init(&hand, 1);
    heavy = rt_account_get(&hand.machine, RT_BYTES_LITERAL("heavy"));
    light = rt_account_get(&hand.machine, RT_BYTES_LITERAL("light"));
    managed_window_init(&window, hand_loop(&hand, 0), heavy);
    for (unsigned i = 0; i < LOGS; i++) {
        logs[i].user = (struct managed_window_user){.window = &window, .resume = log_send};
        if (!logs[i].entry) logs[i].entry = ENTRY;
    }
    bookie.sync_ns = sync_ms * RT_NS_PER_MS;
    bookie.has_neighbour = has_neighbour;
    pass_s(SECONDS);
    for (unsigned i = 0; i < LOGS; i++) stored += logs[i].stored * logs[i].entry;
    uint64_t longest_ns = bookie.longest_ns;
    bookie.is_stopping = true;
    logs[0].hangs = false;
    pass_s(2);
    bookie.longest_ns = longest_ns;
    for (unsigned i = 0; i < LOGS; i++) managed_window_user_end(&logs[i].user);
    rt_account_drop(heavy);
    rt_account_drop(light);
    hand_machine_fini(&hand);
    return stored / SECONDS / 1000000;
}

Test(managed_window, a_tenant_that_is_alone_sends_all_that_it_has) {
    cr_expect_geq(run(1, false), 90);
    cr_expect_geq(bookie.longest_ns, 600 * RT_NS_PER_MS);
}

Test(managed_window, beside_another_tenant_syncs_stay_short_and_logs_take_turns) {
    cr_expect_geq(run(1, true), 75);
    cr_expect_leq(bookie.longest_ns, 15 * RT_NS_PER_MS);
    for (unsigned i = 1; i < LOGS; i++)
        cr_expect(logs[i].stored > logs[0].stored / 2 && logs[i].stored < logs[0].stored * 2);
}

Test(managed_window, it_grows_with_a_slow_disk) {
    cr_expect_geq(run(20, true), 45);
    cr_expect_leq(bookie.longest_ns, 70 * RT_NS_PER_MS);
}

Test(managed_window, a_log_whose_bookie_hangs_does_not_stop_the_others) {
    logs[0].hangs = true;
    cr_expect_geq(run(1, true), 70);
}

// Without pauses each round has one large entry and at most a window of small ones.
Test(managed_window, small_entries_pass_large_ones_that_pause) {
    logs[0].entry = logs[1].entry = 4 << 20;
    cr_expect_geq(run(1, true), 75);
    const uint64_t large = (logs[0].stored + logs[1].stored) * logs[0].entry;
    const uint64_t small = (logs[2].stored + logs[3].stored) * ENTRY;
    cr_expect(small > large / 3 && large > small / 3, "%llu and %llu bytes",
              (unsigned long long)large, (unsigned long long)small);
    cr_expect(logs[0].stored > logs[1].stored / 2 && logs[0].stored < logs[1].stored * 2);
}
