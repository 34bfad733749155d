// Half messages on two whole brokers, under faults that are drawn from a seed.
#include <stdio.h>

#include "broker/names/staging_topics.h"
#include "broker/features/queues/halves/halves.h"
#include "broker/storage/log/managed_internal.h"
#include "tests/lib/seeds.h"
#include "tests/sim/queues/halves/shop.h"

#define QUICK_CHECKS "{\"queue.half.checkAfter\":\"500ms\",\"queue.half.checkInterval\":\"1s\""

#define LETTERS STAGING BROKER_HALF_LETTERS_SUFFIX

enum { ORDERS = 120 };

static unsigned draw(unsigned below) {
    return (unsigned)rt_random_below(rt_sim_random(cluster.world.sim), below);
}

static void world_open(uint64_t seed, bool deduplicates, const char *settings) {
    static const char *flags[] = {"--defaultRetentionTimeInMinutes=0", NULL, NULL};
    flags[1] = deduplicates ? "--brokerDeduplicationEnabled=true" : NULL;
    memset(&shop, 0, sizeof(shop));
    cluster_open(seed, flags);
    SHOP_ASSERT(shop_admin("PUT", SPACE_PATH "/properties", settings) == 204, "");
    // It keeps the target's messages for the reader, while the staging topic is trimmed.
    SHOP_ASSERT(shop_admin("PUT", TARGET_PATH "/subscription/keeps", NULL) == 204, "");
}

// Returns `trouble` NULL while the staging topic is not loaded.
static struct broker_halves_summary summary(void) {
    const struct broker_topic *topic = shop_topic(STAGING);
    const struct broker_halves *halves = topic ? broker_halves_of(topic) : NULL;
    return halves ? broker_halves_summary(halves) : (struct broker_halves_summary){0};
}

static bool has_only_parked(uint64_t count) {
    const struct broker_halves_summary now = summary();
    return now.trouble && !now.open && !now.moving && !now.letters && now.parked == count;
}

static void bookies_restart(unsigned first, unsigned end) {
    for (unsigned i = first; i < end; i++)
        rt_sim_crash(cluster.world.sim_nodes[i], RT_SIM_POWER_LOSS);
    cluster_pass_ms(draw(3) ? draw(1500) : draw(45000));  // the longer outage lets appends fail
    for (unsigned i = first; i < end; i++) rt_sim_start(cluster.world.sim_nodes[i]);
}

static void fault_inject(void) {
    unsigned broker = draw(CLUSTER_BROKERS), bookie = draw(CLUSTER_BOOKIES);
    switch (draw(8)) {
    case 0: return (void)shop_admin("PUT", STAGING_PATH "/unload", NULL);
    case 1: return (void)shop_admin("PUT", TARGET_PATH "/unload", NULL);
    case 2: return (void)shop_admin("PUT", SPACE_PATH "/unload", NULL);
    case 3: return bookies_restart(bookie, bookie + 1);
    case 4: return bookies_restart(0, CLUSTER_BOOKIES);
    case 5:  // it may outlast its session, and then goes on as a former owner
        rt_sim_pause(cluster.brokers[broker].sim_node);
        cluster_pass_ms(draw(9000));
        return rt_sim_resume(cluster.brokers[broker].sim_node);
    default:
        cluster_kill(broker);
        cluster_pass_ms(draw(2) ? draw(500) : draw(9000));
        cluster_start(broker);
    }
}

static bool are_rows_delivered(void) {
    for (unsigned i = 0; i < shop.count; i++) {
        const struct order *order = &shop.orders[i];
        if (order->row == ROW_NONE && order->plan != PLAN_NEVER_KNOWN) return false;
        if (order->row == ROW_ORDER && !order->deliveries) return false;
    }
    return !shop.sending;
}

static void operator_decide(unsigned number) {
    char path[128];
    bool commits = draw(2);
    shop.orders[number].row = commits ? ROW_ORDER : ROW_CANCELLED;
    snprintf(path, sizeof(path), STAGING_PATH "/halves/%u/%s", number,
             commits ? "commit" : "rollback");
    SHOP_ASSERT(shop_admin("POST", path, NULL) == 200, "");
    snprintf(path, sizeof(path), STAGING_PATH "/halves/%u/%s", number,
             commits ? "rollback" : "commit");
    SHOP_ASSERT(shop_admin("POST", path, NULL) == 409, "");
}

// The last order comes behind every copy that a wrong move could have made.
static void drill_end(void) {
    uint64_t unknown = 0;
    for (unsigned i = 0; i < shop.count; i++) unknown += shop.orders[i].plan == PLAN_NEVER_KNOWN;
    AWAIT(are_rows_delivered() && has_only_parked(unknown));
    fault_inject();
    AWAIT(has_only_parked(unknown));
    for (unsigned i = 0; i < shop.count; i++) {
        if (shop.orders[i].plan != PLAN_NEVER_KNOWN) continue;
        SHOP_ASSERT(shop.orders[i].last_check == 3, "");
        operator_decide(i);
    }
    shop_order(PLAN_PIPELINED, false);
    AWAIT(are_rows_delivered() && has_only_parked(0));
    for (unsigned i = 0; i < shop.count; i++)
        SHOP_ASSERT(shop.orders[i].deliveries == (shop.orders[i].row == ROW_ORDER), "");
}

static void drill_run(uint64_t seed) {
    bool deduplicates = seed % 2;
    world_open(seed, deduplicates,
               seed % 3 ? QUICK_CHECKS ",\"queue.half.maxChecks\":\"3\"}"
                        : QUICK_CHECKS
                   ",\"queue.half.maxChecks\":\"3\",\"queue.half.maxOpen\":\"30\"}");
    shop_open(draw(2));
    shop_checker_open();
    shop_consumer_open();
    for (unsigned i = 0, unknown = 0; i < ORDERS; i++) {
        enum plan plan = (enum plan)draw(unknown < 10 ? PLANS : PLAN_NEVER_KNOWN);
        unknown += plan == PLAN_NEVER_KNOWN;
        shop_order(plan, draw(3) == 0);
        cluster_pass_ms(draw(2) ? 0 : draw(100));
        if (draw(15) == 0) fault_inject();
    }
    drill_end();
    shop_close();
    cluster_close();
}

Test(sim_halves, a_message_is_delivered_if_and_only_if_its_row_exists, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(12, NULL, 0);
    uint64_t seed = 0;
    while (test_seeds_next(&seeds, &seed)) drill_run(seed);
}

Test(sim_halves, messages_are_delivered_in_the_order_of_their_commits) {
    world_open(1, true, "{\"queue.half.checkAfter\":\"1h\"}");
    shop_open(true);
    shop_consumer_open();
    shop_order(PLAN_NEVER_KNOWN, false);
    for (unsigned i = 0; i < 40; i++) shop_order(PLAN_SLOW, false);
    AWAIT(are_rows_delivered());
    for (const struct order *a = shop.orders + 1; a < shop.orders + shop.count; a++) {
        for (const struct order *b = shop.orders + 1; b < a; b++) {
            bool is_earlier = a->commit.ledger != b->commit.ledger
                                  ? a->commit.ledger < b->commit.ledger
                                  : a->commit.entry < b->commit.entry;
            cr_assert_eq(is_earlier, a->turn < b->turn);
        }
    }
    cr_assert_eq(summary().open, 1);
    shop_close();
    cluster_close();
}

Test(sim_halves, a_committed_message_is_moved_although_no_client_connects) {
    world_open(1, false, "{}");
    cr_assert_eq(shop_admin("POST", TARGET_PATH "/maxMessageSize", "1"), 204);
    cluster_pass_ms(2000);
    shop_open(false);
    shop.count = 10;  // the payload has two bytes
    shop_order(PLAN_COMMIT, false);
    AWAIT(summary().moving == 1 && summary().trouble[0]);
    shop_close();
    cluster_kill(cluster_owner(STAGING));
    cluster_pass_ms(7000);
    AWAIT(summary().moving == 1);
    cr_assert_eq(shop_admin("PUT", STAGING_PATH "/unload", NULL), 204);
    cr_assert_eq(shop_admin("DELETE", TARGET_PATH "/maxMessageSize", NULL), 204);
    AWAIT(has_only_parked(0) && shop_topic(TARGET));
    cr_assert_eq(broker_subscription_backlog(
                     broker_topic_subscription(shop_topic(TARGET), RT_BYTES_LITERAL("keeps"))),
                 1);
    cluster_close();
}

Test(sim_halves, checks_wait_for_a_checker_and_outcomes_end_after_their_time) {
    world_open(1, false, "{\"queue.half.remember\":\"2m\"}");
    shop_open(false);
    shop_order(PLAN_NEVER_KNOWN, false);
    shop_order(PLAN_ROLLBACK, false);
    cluster_pass_ms(100000);
    cr_assert(summary().open == 1 && summary().outcomes == 1);
    shop_checker_open();
    cluster_pass_ms(29000);
    cr_assert(shop.orders[0].checks == 1 && shop.orders[0].last_check == 1);
    cr_assert(!shop.orders[1].checks && !summary().outcomes);
    cluster_pass_ms(2000);
    cr_assert_eq(shop.orders[0].last_check, 2);
    shop_close();
    cluster_close();
}

static uint64_t partition_backlog(unsigned partition) {
    char text[128];
    snprintf(text, sizeof(text), TARGET_PATH "-partition-%u/lastMessageId", partition);
    SHOP_ASSERT(shop_admin("GET", text, NULL) == 200, "");
    snprintf(text, sizeof(text), TARGET "-partition-%u", partition);
    return broker_subscription_backlog(
        broker_topic_subscription(shop_topic(text), RT_BYTES_LITERAL("keeps")));
}

static void orders_commit(unsigned count) {
    for (unsigned i = 0; i < count; i++) shop_order(i % 2 ? PLAN_EARLY : PLAN_COMMIT, false);
    for (unsigned i = 0; i < shop.count; i++) AWAIT(shop.orders[i].is_decided);
    AWAIT(!shop.sending && has_only_parked(0));
}

// The broker dies before its cursor has stored the last moves.
Test(sim_halves, a_repeated_move_is_deduplicated_after_the_routing_has_changed) {
    for (uint64_t seed = 1; seed <= 4; seed++) {
        world_open(seed, seed > 2, "{}");
        SHOP_ASSERT(shop_admin("DELETE", TARGET_PATH, NULL) == 204, "");
        SHOP_ASSERT(shop_admin("PUT", TARGET_PATH "/partitions", "2") == 204, "");
        SHOP_ASSERT(shop_admin("PUT", TARGET_PATH "/subscription/keeps", NULL) == 204, "");
        shop_open(false);
        orders_commit(20);
        SHOP_ASSERT(shop_admin("POST", TARGET_PATH "/partitions", "3") == 204, "");
        if (seed % 2) (void)shop_admin("PUT", SPACE_PATH "/property/queue.half.hash/murmur3", NULL);
        cluster_kill(cluster_owner(STAGING));
        cluster_pass_ms(7000);
        orders_commit(30);
        SHOP_ASSERT(partition_backlog(0) + partition_backlog(1) + partition_backlog(2) == 50, "");
        SHOP_ASSERT(partition_backlog(2) > 0, "");
        shop_close();
        cluster_close();
    }
}

Test(sim_halves, a_commit_waits_for_a_deleted_target_that_had_partitions) {
    world_open(1, false, "{}");
    SHOP_ASSERT(shop_admin("DELETE", TARGET_PATH, NULL) == 204, "");
    SHOP_ASSERT(shop_admin("PUT", TARGET_PATH "/partitions", "2") == 204, "");
    shop_open(false);
    shop_order(PLAN_NEVER_KNOWN, false);
    AWAIT(shop.orders[0].is_prepared);
    SHOP_ASSERT(shop_admin("DELETE", TARGET_PATH "/partitions", NULL) == 204, "");
    SHOP_ASSERT(shop_admin("PUT", STAGING_PATH "/unload", NULL) == 204, "");
    shop_order(PLAN_COMMIT, false);
    AWAIT(shop.orders[1].is_decided);
    cluster_pass_ms(3000);
    cr_expect_neq(summary().trouble[0], '\0');
    cr_assert_eq(shop_admin("PUT", TARGET_PATH "/partitions", "2"), 204);
    SHOP_ASSERT(shop_admin("PUT", TARGET_PATH "/subscription/keeps", NULL) == 204, "");
    AWAIT(partition_backlog(0) + partition_backlog(1) == 1);
    shop_close();
    cluster_close();
}

// DEAD LETTERS

static bool refuses_parking;
static unsigned refused_parkings;

__typeof__(managed_ledger_append) __real_managed_ledger_append, __wrap_managed_ledger_append;

rt_err __wrap_managed_ledger_append(struct managed_ledger *ledger, struct managed_add *add,
                                    struct rt_slice entry, managed_add_done_fn *done) {
    if (!refuses_parking || !memmem(entry.data, entry.size, "parked ", strlen("parked ")))
        return __real_managed_ledger_append(ledger, add, entry, done);
    refused_parkings++;
    return RT_EBUSY;
}

// The broker dies after the letter is moved, the first time before the message is parked.
Test(sim_halves, a_parked_message_has_one_dead_letter_after_a_kill) {
    for (unsigned round = 0; round < 2; round++) {
        world_open(1, false, "{\"queue.half.maxAge\":\"1s\"}");
        refuses_parking = !round;
        shop_open(false);
        shop_order(PLAN_NEVER_KNOWN, false);
        AWAIT((refuses_parking ? refused_parkings : summary().parked) && summary().trouble &&
              !summary().letters && shop_topic(LETTERS));
        unsigned owner = cluster_owner(STAGING);
        cluster_kill(owner);
        refuses_parking = false;
        cluster_start(owner);
        AWAIT(has_only_parked(1));
        cr_assert_eq(shop_admin("GET", STAGING_PATH BROKER_HALF_LETTERS_SUFFIX "/stats", NULL),
                     200);
        cr_assert_eq(broker_ledger_list_last(managed_ledger_spans(shop_topic(LETTERS)->log)), 1,
                     "round %u", round);
        shop_close();
        cluster_close();
    }
}

// UNREADABLE ENTRIES

static rt_err read_failure;  // what storage answers to each read of the staging topic
static unsigned failed_reads;

__typeof__(managed_absence_judge) __real_managed_absence_judge, __wrap_managed_absence_judge;

rt_err __wrap_managed_absence_judge(struct managed_read *read, rt_err err) {
    bool fails = read_failure && strstr(read->ledger->name, "__half.");
    failed_reads += fails;
    return __real_managed_absence_judge(read, fails ? read_failure : err);
}

static void reload_with_failure(rt_err err) {
    read_failure = err;
    failed_reads = 0;
    cr_assert_eq(shop_admin("PUT", STAGING_PATH "/unload", NULL), 204);
    AWAIT(failed_reads);
    cluster_pass_ms(5000);
}

static void one_order_prepare(void) {
    shop_open(false);
    shop_order(PLAN_NEVER_KNOWN, false);
    AWAIT(shop.orders[0].is_prepared);
}

Test(sim_halves, a_companion_does_not_load_while_a_half_message_is_unreadable) {
    static const rt_err failures[] = {RT_ECORRUPT, RT_ENOTFOUND, RT_EUNREACHABLE};
    world_open(1, false, "{}");
    one_order_prepare();
    for (size_t i = 0; i < sizeof(failures) / sizeof(*failures); i++) {
        reload_with_failure(failures[i]);
        cr_assert_null(shop_topic(STAGING), "%s", rt_err_name(failures[i]));
        read_failure = RT_OK;
        AWAIT(summary().open == 1);
    }
    shop_close();
    cluster_close();
}

Test(sim_halves, an_operator_can_give_up_damaged_half_messages_but_not_unreachable_ones) {
    static const char *const flags[] = {"--autoSkipNonRecoverableData=true", NULL};
    cluster_open(1, flags);
    cr_assert_eq(shop_admin("PUT", TARGET_PATH, NULL), 204);
    one_order_prepare();
    reload_with_failure(RT_EUNREACHABLE);
    cr_assert_null(shop_topic(STAGING));
    read_failure = RT_ECORRUPT;
    AWAIT(has_only_parked(0));
    shop_close();
    cluster_close();
}
