// Retries, step by step, on whole brokers.
#include <stdio.h>
#include <string.h>

#include "broker/features/features.h"
#include "broker/features/queues/retries/retries.h"
#include "broker/features/queues/retries/retrying.h"
#include "broker/features/queues/shared/stats.h"
#include "tests/lib/seeds.h"
#include "tests/sim/queues/retries/workers.h"

static struct worker *const one = &workers.all[0], *const other = &workers.all[1];

static struct job expect(struct worker *worker, unsigned number, uint32_t count) {
    struct job job = worker_take(worker);
    cr_assert(job.number == number && job.count == count, "got %u with count %u, not %u with %u",
              job.number, job.count, number, count);
    return job;
}

static void expect_and_ack(struct worker *worker, unsigned number, uint32_t count) {
    struct job job = expect(worker, number, count);
    worker_ack(worker, &job);
}

static uint64_t expect_and_nack(struct worker *worker, unsigned number, uint32_t count) {
    struct job job = expect(worker, number, count);
    uint64_t at_ms = cluster_now_ms();
    worker_nack(worker, &job);
    return at_ms;
}

static void expect_nothing(const struct worker *worker, uint64_t for_ms) {
    cluster_pass_ms(for_ms);
    cr_assert_eq(worker->received, worker->taken);
}

static uint64_t backlog(void) {
    return broker_subscription_backlog(workers_subscription());
}

Test(retries, follow_their_schedule_and_end_as_a_dead_letter) {
    static const uint64_t delays_ms[] = {1000, 5000, 5000};
    workers_open(1, "{\"queue.retry.delays\":\"1s,5s\",\"queue.retry.max\":\"3\"}", 1);
    worker_join(one, BROKER_SUB_SHARED, 10);
    for (uint32_t count = 0; count < 3; count++) {
        uint64_t failed_ms = expect_and_nack(one, 0, count);
        cluster_pass_ms(500);
        cr_assert_str_eq(workers_blocked_by(), "retryWaiting");
        cr_assert_eq(workers_stat(BROKER_STAT_RETRY_WAITING), 1);
        UNTIL(one->received > one->taken);
        uint64_t waited_ms = one->inbox[one->taken].at_ms - failed_ms;
        cr_assert(waited_ms >= delays_ms[count] && waited_ms < delays_ms[count] + 100);
    }
    (void)expect_and_nack(one, 0, 3);
    UNTIL(!backlog());
    workers_read_letters(other);
    cr_assert(other->received == 1 && strcmp(other->inbox[0].reason, "refused") == 0);
    cr_assert_eq(workers_stat(BROKER_STAT_RETRY_BYTES), 0);
    driver_close();
}

Test(retries, count_and_time_survive_an_unload_and_a_kill) {
    struct broker_retry_status status;
    workers_open(2, "{\"queue.retry.delays\":\"1m\"}", 2);
    worker_join(one, BROKER_SUB_SHARED, 10);
    uint64_t failed_ms = expect_and_nack(one, 0, 0);
    driver_unload();
    worker_join(one, BROKER_SUB_SHARED, 10);
    expect_and_ack(one, 1, 0);
    cr_assert(broker_retries_get_status(workers_subscription(), 1, &status));
    cr_assert(status.failures == 1 && status.due_ms && strcmp(status.cause, "refused") == 0);
    cr_assert_geq(expect(one, 0, 1).at_ms, failed_ms + 60000);
    workers_kill_broker();
    worker_join(one, BROKER_SUB_SHARED, 10);
    (void)expect(one, 0, 1);
    driver_close();
}

Test(retries, wait_while_their_count_cannot_be_stored) {
    workers_open(3, "{\"queue.retry.max\":\"5\"}", 1);
    worker_join(one, BROKER_SUB_SHARED, 10);
    struct job job = expect(one, 0, 0);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++)
        rt_sim_crash(cluster.world.sim_nodes[i], RT_SIM_KILL);
    worker_nack(one, &job);
    UNTIL(strcmp(workers_blocked_by(), "retryLogUnavailable") == 0);
    expect_nothing(one, 5000);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_start(cluster.world.sim_nodes[i]);
    (void)expect(one, 0, 1);
    driver_close();
}

Test(retries, a_time_out_and_an_abort_are_failures_and_a_close_is_none) {
    workers_open(4, "{\"queue.ackTimeout\":\"2s\"}", 1);
    worker_join(one, BROKER_SUB_SHARED, 10);
    struct job first = expect(one, 0, 0), second = expect(one, 0, 1);
    cr_assert(second.at_ms >= first.at_ms + 2000 && second.at_ms < first.at_ms + 2500);
    worker_abort(one, &second);
    (void)expect(one, 0, 2);
    worker_leave(one, false);
    worker_join(one, BROKER_SUB_SHARED, 10);
    expect_and_ack(one, 0, 2);
    expect_nothing(one, 5000);
    cr_assert_eq(workers_stat(BROKER_STAT_RETRY_TIMEOUTS), 1);
    driver_close();
}

Test(retries, a_seek_forgets_counts_and_times_for_good) {
    workers_open(5, "{\"queue.retry.delays\":\"1h\"}", 1);
    worker_join(one, BROKER_SUB_SHARED, 10);
    (void)expect_and_nack(one, 0, 0);
    cluster_pass_ms(500);
    driver_admin("POST", "/subscription/s/resetcursor", "{\"ledgerId\":-1,\"entryId\":-1}");
    worker_join(one, BROKER_SUB_SHARED, 10);
    (void)expect(one, 0, 0);
    driver_unload();
    worker_join(one, BROKER_SUB_SHARED, 10);
    (void)expect(one, 0, 0);
    driver_close();
}

static void switch_off(enum broker_subscription_type type) {
    workers_open(6, "{\"queue.retry.delays\":\"1h\"}", 1);
    worker_join(one, type, 10);
    (void)expect_and_nack(one, 0, 0);
    expect_nothing(one, 500);
    driver_admin("DELETE", "/properties?key=queue.retry.delays", NULL);
    cr_assert_eq(worker_take(one).number, 0);
    UNTIL(!managed_ledger_property(driver.topic->log, "geminga.sideLog.retries.s").size);
    driver_close();
}

Test(retries, switching_them_off_delivers_what_waits_and_deletes_the_log) {
    switch_off(BROKER_SUB_SHARED);
    switch_off(BROKER_SUB_KEY_SHARED);
}

Test(retries, a_key_waits_with_its_entry_and_until_the_retry_is_answered) {
    workers_open(7, "{\"queue.retry.delays\":\"3s\"}", 1);
    worker_join(one, BROKER_SUB_KEY_SHARED, 10);
    (void)expect_and_nack(one, 0, 0);
    workers_publish(KEYS);
    workers_publish(1);
    expect_and_ack(one, 1, 0);
    cluster_pass_ms(500);
    cr_assert_str_eq(workers_blocked_by(), "retryWaiting");
    struct job retry = expect(one, 0, 1);
    expect_nothing(one, 1000);
    worker_ack(one, &retry);
    (void)expect(one, KEYS, 0);
    driver_close();
}

Test(retries, a_key_goes_on_when_its_waiting_entry_is_skipped) {
    workers_open(8, "{\"queue.retry.delays\":\"1h\"}", 1);
    worker_join(one, BROKER_SUB_KEY_SHARED, 10);
    (void)expect_and_nack(one, 0, 0);
    workers_publish(KEYS);
    expect_nothing(one, 500);
    driver_admin("POST", "/subscription/s/skip/1", NULL);
    (void)expect(one, KEYS, 0);
    cr_assert_eq(workers_stat(BROKER_STAT_RETRY_WAITING), 0);
    driver_close();
}

// The worker sends its acknowledgements only when it has nothing more to do, so each crash loses
// all of them. Returns the number of crashes.
static unsigned crash_until_done(enum broker_subscription_type type, unsigned poison) {
    unsigned crashes = 0;
    for (worker_join(one, type, 200); backlog(); cluster_pass_ms(50)) {
        bool dies = false;
        for (unsigned i = one->taken; i < one->received; i++) {
            dies |= one->inbox[i].number == poison;
            cr_assert(one->inbox[i].number == poison || !one->inbox[i].count);
        }
        for (unsigned end = one->received; !dies && one->taken < end;)
            worker_ack(one, &one->inbox[one->taken++]);
        if (!dies) continue;
        worker_leave(one, true);
        worker_join(one, type, 200);
        cr_assert_lt(++crashes, 20);
    }
    return crashes;
}

Test(retries, a_message_that_kills_its_consumer_is_found_among_its_neighbours) {
    for (unsigned i = 0; i < 2; i++) {
        workers_open(9, "{\"queue.retry.max\":\"1\"}", 100);
        cr_assert_leq(crash_until_done(i ? BROKER_SUB_KEY_SHARED : BROKER_SUB_SHARED, 70), 5);
        cr_assert_eq(workers_stat(BROKER_STAT_RETRY_CRASHES), 2);
        workers_read_letters(other);
        cr_assert(other->received == 1 && other->inbox[0].number == 70);
        cr_assert_str_eq(other->inbox[0].reason, "crashed");
        driver_close();
    }
}

Test(retries, a_suspect_waits_until_its_consumer_has_answered_all_else) {
    workers_open(10, "{\"queue.retry.max\":\"0\"}", 0);
    worker_join(one, BROKER_SUB_SHARED, 1);
    workers_publish(0);
    worker_join(other, BROKER_SUB_SHARED, 10);
    workers_publish(1);
    struct job before = expect(other, 1, 0);
    worker_leave(one, true);
    workers_publish(2);
    expect_nothing(other, 1000);
    cr_assert_str_eq(workers_blocked_by(), "consumerReserved");
    worker_ack(other, &before);
    struct job suspect = expect(other, 0, 0);
    expect_nothing(other, 1000);
    worker_ack(other, &suspect);
    (void)expect(other, 2, 0);
    driver_close();
}

Test(retries, a_consumer_that_answers_no_single_message_gets_more_after_the_time_out) {
    workers_open(11, "{\"queue.retry.max\":\"0\",\"queue.retry.suspectTimeout\":\"5s\"}", 3);
    worker_join(one, BROKER_SUB_SHARED, 10);
    UNTIL(one->received == 3);
    worker_leave(one, true);
    cluster_pass_ms(200);
    driver_unload();
    worker_join(one, BROKER_SUB_SHARED, 10);
    struct job suspect = expect(one, 0, 0);
    cr_assert_geq(expect(one, 1, 0).at_ms, suspect.at_ms + 5000);
    worker_leave(one, true);
    cluster_pass_ms(2000);
    cr_assert_eq(backlog(), 3);
    driver_close();
}

static uint64_t stored_records(void) {
    const struct retrying *state =
        rt_container_of(broker_note_of(workers_subscription()->notes, &broker_feature_retries),
                        struct retrying, note);
    const struct broker_ledger_list *spans = broker_side_log_spans(state->store.log);
    return broker_ledger_list_last(spans) - broker_ledger_list_first(spans);
}

Test(retries, a_snapshot_lets_old_records_go_and_keeps_the_counts) {
    enum { ROUNDS = 150 };
    workers_open(12, "{\"queue.retry.max\":\"1000\"}", 2);
    worker_join(one, BROKER_SUB_SHARED, 1);
    (void)expect_and_nack(one, 0, 0);
    (void)expect(one, 1, 0);
    worker_leave(one, false);
    cluster_pass_ms(500);
    worker_join(one, BROKER_SUB_SHARED, 2);
    (void)expect(one, 0, 1);
    for (uint32_t count = 0; count < ROUNDS; count++) (void)expect_and_nack(one, 1, count);
    driver_unload();
    worker_join(one, BROKER_SUB_SHARED, 2);
    (void)expect(one, 0, 1);
    (void)expect_and_nack(one, 1, ROUNDS);
    cluster_pass_ms(3000);
    workers_kill_broker();
    worker_join(one, BROKER_SUB_SHARED, 2);
    (void)expect(one, 0, 1);
    (void)expect(one, 1, ROUNDS + 1);
    cr_assert_lt(stored_records(), 5);
    driver_close();
}

static void first_entry_abort(void *argument) {
    struct broker_subscription *subscription = argument;
    broker_subscription_return_withheld(subscription,
                                        broker_subscription_acks(subscription)->done + 1);
}

Test(retries, a_consumer_sees_no_count_that_is_not_stored) {
    struct worker *own = &workers.all[0];
    workers_open(1, "{\"queue.retry.max\":\"5\"}", 1);
    cluster_run(workers_subscription()->topic->loop, first_entry_abort, workers_subscription());
    worker_join(own, BROKER_SUB_SHARED, 1);
    struct job job = worker_take(own);
    worker_nack(own, &job);
    cr_assert_eq(worker_take(own).count, job.count + 1);
    driver_close();
}

// EACH LETTER ONCE

static uint64_t letters_in(const char *suffix) {
    char path[96], name[96];
    snprintf(path, sizeof(path), "-s-DLQ%s/lastMessageId?authoritative=true", suffix);
    snprintf(name, sizeof(name), LETTERS_TOPIC "%s", suffix);
    driver_admin("GET", path, NULL);
    const struct broker_topic *topic = cluster_topic(cluster_owner(name), name);
    return broker_ledger_list_last(managed_ledger_spans(topic->log));
}

// Later entries die first. The target gets a partition while the source's broker is down.
Test(retries, a_kill_makes_no_second_letter, .description = TEST_SEEDED) {
    enum { COUNT = 12 };
    struct test_seeds seeds = test_seeds_begin(8, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        workers_open(seed, "{\"queue.retry.max\":\"0\"}", COUNT);
        driver_admin("PUT", "-s-DLQ/partitions", "2");
        worker_join(one, BROKER_SUB_SHARED, COUNT);
        UNTIL(one->received == COUNT);
        for (unsigned i = COUNT; i--;) {
            worker_nack(one, &one->inbox[i]);
            cluster_pass_ms(driver_chance(i == COUNT - 1 ? 400 : 6));
        }
        cluster_kill(driver.owner);
        cluster_start(driver.owner);
        driver_admin("POST", "-s-DLQ/partitions", "3");
        workers_kill_broker();
        worker_join(one, BROKER_SUB_SHARED, COUNT);
        for (unsigned step = 0; backlog(); step++, cluster_pass_ms(10)) {
            cr_assert_lt(step, 12000, "seed %llu: %s", driver.seed, workers_blocked_by());
            if (one->taken < one->received) worker_nack(one, &one->inbox[one->taken++]);
        }
        uint64_t letters =
            letters_in("-partition-0") + letters_in("-partition-1") + letters_in("-partition-2");
        cr_assert_eq(letters, COUNT, "seed %llu: %u letters", driver.seed, (unsigned)letters);
        driver_close();
    }
}

// From this number on, messages are too large for the dead-letter topic.
enum { REFUSED = 10 };

static void refused_publish(unsigned count) {
    driver_admin("PUT", "-s-DLQ", NULL);
    driver_admin("POST", "-s-DLQ/maxMessageSize", "1");
    cluster_pass_ms(200);
    for (unsigned i = 0; i < count; i++) workers_publish(REFUSED + i);
}

Test(retries, a_waiting_letter_is_neither_dropped_nor_doubled_by_its_time_to_live) {
    enum { COUNT = 20 };
    static const char *const fates[] = {"{\"queue.expired\":\"drop\"}",
                                        "{\"queue.expired\":\"deadLetter\"}"};
    for (size_t fate = 0; fate < 2; fate++) {
        workers_open(1, "{\"queue.retry.max\":\"0\",\"queue.ttl\":\"2s\"}", 0);
        driver_admin("PUT", "/properties", fates[fate]);
        refused_publish(COUNT);
        worker_join(one, BROKER_SUB_SHARED, COUNT);
        for (unsigned i = 0; i < COUNT; i++) (void)expect_and_nack(one, REFUSED + i, 0);
        worker_leave(one, false);
        cluster_pass_ms(5000);
        driver_unload();
        cluster_pass_ms(5000);
        driver_admin("DELETE", "-s-DLQ/maxMessageSize", NULL);
        UNTIL(!backlog());
        cluster_pass_ms(6000);
        workers_read_letters(other);
        cr_assert_eq(other->received, COUNT, "%s: %u", fates[fate], other->received);
        for (unsigned i = 0; i < COUNT; i++) cr_assert_str_eq(other->inbox[i].reason, "refused");
        driver_close();
    }
}

// The refused letter stays in the stored plan, which the next letter would complete.
Test(retries, a_seek_takes_back_the_letters_that_were_under_way) {
    workers_open(1, "{\"queue.retry.max\":\"0\"}", 0);
    refused_publish(2);
    worker_join(one, BROKER_SUB_SHARED, 1);
    (void)expect_and_nack(one, REFUSED, 0);
    UNTIL(workers_stat(BROKER_STAT_DEAD_LETTER_FAILURES));
    worker_leave(one, false);
    driver_admin("POST", "/subscription/s/resetcursor", "{\"ledgerId\":-1,\"entryId\":-1}");
    driver_admin("DELETE", "-s-DLQ/maxMessageSize", NULL);
    worker_join(one, BROKER_SUB_SHARED, 2);
    (void)expect(one, REFUSED, 0);
    (void)expect_and_nack(one, REFUSED + 1, 0);
    UNTIL(workers_stat(BROKER_STAT_DEAD_LETTERED));
    workers_read_letters(other);
    cr_assert(other->received == 1 && other->inbox[0].number == REFUSED + 1 && backlog() == 1);
    driver_close();
}

static bool stalls_deletions;

__typeof__(managed_ledger_delete) __real_managed_ledger_delete, __wrap_managed_ledger_delete;

void __wrap_managed_ledger_delete(struct managed_ledger *ledger, struct managed_op *op,
                                  managed_op_done_fn *done) {
    if (!stalls_deletions) __real_managed_ledger_delete(ledger, op, done);
}

// The broker dies after it has confirmed the seek, and before it has deleted the stored counts.
Test(retries, a_seek_brings_a_dead_letter_back_also_through_a_kill) {
    workers_open(1, "{\"queue.retry.max\":\"0\"}", 2);
    worker_join(one, BROKER_SUB_SHARED, 1);
    (void)expect_and_nack(one, 0, 0);
    UNTIL(backlog() == 1);
    worker_leave(one, false);
    stalls_deletions = true;
    driver_admin("POST", "/subscription/s/resetcursor", "{\"ledgerId\":-1,\"entryId\":-1}");
    cluster_pass_ms(100);
    stalls_deletions = false;
    workers_kill_broker();
    worker_join(one, BROKER_SUB_SHARED, 1);
    (void)expect(one, 0, 0);
    driver_close();
}
