// Load follows the brokers of an autoscaler, and a steady load stays where it is.
#include "tests/lib/seeds.h"
#include "tests/unit/broker_placement/model.h"

#define EACH_SEED(standard)                                        \
    struct test_seeds seeds = test_seeds_begin(standard, NULL, 0); \
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);)

static void open_partitions(uint64_t seed, unsigned brokers) {
    model_open(seed, brokers, 24);
    for (unsigned i = 0; i < model.topic_count; i++) model.topics[i].rate = 2000.0 / 24;
    model.noise = 0.1;
}

// The brokers [from, to) start at once or one after another.
static void grow(unsigned from, unsigned to) {
    unsigned pause_s = model_below(2) ? 20 : 1;
    for (unsigned i = from; i < to; i++) {
        model_live(model_below(pause_s));
        model_start(i);
    }
}

static void shrink(unsigned from, unsigned to) {
    for (unsigned i = from; i > to; i--) {
        model_stop(i - 1);
        model_live(model_below(10));
    }
}

// A broker may be above the limit if it has little but one large topic.
static void expect_spread(unsigned brokers) {
    double mean = 0, largest = 0;
    for (unsigned i = 0; i < model.topic_count; i++) {
        mean += model.topics[i].rate / brokers;
        if (model.topics[i].rate > largest) largest = model.topics[i].rate;
    }
    double most = largest < 0.4 * mean ? 1.5 * mean : mean + 1.5 * largest;
    for (unsigned i = 0; i < brokers; i++)
        cr_assert(model_work(i) > 0 && model_work(i) < most,
                  "seed %llu: at %u s b%u of %u has %.0f, the mean is %.0f", model.seed,
                  model.now_s, i, brokers, model_work(i), mean);
}

static void expect_still(unsigned seconds) {
    unsigned before = model.moves + model.splits;
    model_live(seconds);
    cr_assert_eq(model.moves + model.splits, before, "seed %llu: bundles move", model.seed);
}

Test(broker_load_spreading, partitions_follow_two_peaks_within_a_minute,
     .description = TEST_SEEDED) {
    EACH_SEED(200) {
        open_partitions(seed, 3);
        model_live(10 + model_below(100));
        grow(3, 5);
        model_live(60);
        expect_spread(5);
        shrink(5, 2);
        model_live(model_below(100));
        grow(2, 6);
        if (model_below(2)) model_change_leader();
        model_live(60);
        expect_spread(6);
        model_close();
    }
}

static void rates_draw(void) {
    unsigned kind = model_below(3);
    for (unsigned i = 0; i < model.topic_count; i++) {
        if (kind == 0) model.topics[i].rate = 10 + model_below(200);
        if (kind == 1) model.topics[i].rate = 5000.0 / (i + 1);
        if (kind == 2) model.topics[i].rate = i ? 20 : 20.0 * model.topic_count;
    }
}

// The time is longer than a hold, which would hide moves that go round in circles.
Test(broker_load_spreading, any_load_is_spread_and_then_stays_despite_noise,
     .description = TEST_SEEDED) {
    static const uint64_t known[] = {443, 1023};
    struct test_seeds seeds = test_seeds_begin(30, known, sizeof(known) / sizeof(known[0]));
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        model_open(seed, 1, 40 + (unsigned)(seed * 37 % 120));
        unsigned brokers = 2 + model_below(MODEL_BROKERS - 1);
        rates_draw();
        model.noise = 0.3;
        model_live(15);
        grow(1, brokers);
        model_live(60);
        expect_spread(brokers);
        model_live(2100);
        expect_still(2100);
        model_close();
    }
}

Test(broker_load_spreading, topics_that_cannot_be_evened_stay, .description = TEST_SEEDED) {
    EACH_SEED(20) {
        model_open(seed, 1, 1 + (unsigned)(seed % 7));
        for (unsigned i = 0; i < model.topic_count; i++) model.topics[i].rate = 1000;
        model.noise = 0.3;
        grow(1, 2 + model_below(3));
        model_live(2100);
        expect_still(2100);
        cr_assert_leq(model.bundle_count, 8 + model.topic_count - 1, "seed %llu: too many bundles",
                      model.seed);
        model_close();
    }
}

Test(broker_load_spreading, many_peaks_of_the_same_topics_need_few_bundles) {
    open_partitions(1, 2);
    for (unsigned peak = 0; peak < 50; peak++) {
        unsigned brokers = 3 + model_below(6);
        model_live(30);
        grow(2, brokers);
        model_live(60);
        expect_spread(brokers);
        shrink(brokers, 2);
    }
    cr_expect_lt(model.bundle_count, 8 + 24);
    model_close();
}

Test(broker_load_spreading, load_that_begins_later_reaches_brokers_with_held_bundles,
     .description = TEST_SEEDED) {
    EACH_SEED(20) {
        model_open(seed, 1, 24);
        model_live(15);
        grow(1, 6);
        model_live(100);
        cr_assert_eq(model.splits, 0, "seed %llu: idle bundles were split", model.seed);
        for (unsigned i = 0; i < model.topic_count; i++) model.topics[i].rate = 100;
        model_live(240);
        expect_spread(6);
        model_close();
    }
}

Test(broker_load_spreading, a_new_broker_that_is_unreachable_at_first_gets_its_share) {
    open_partitions(1, 2);
    model_live(100);
    model_start(2);
    model.brokers[2].refuses_until_s = model.now_s + 20;
    model_live(60);
    expect_spread(3);
    model_close();
}

Test(broker_load_spreading, moves_to_a_broker_that_stays_unreachable_become_rare) {
    open_partitions(1, 2);
    model_live(100);
    model_start(2);
    model.brokers[2].refuses_until_s = UINT32_MAX;
    model_live(600);
    model.moves = 0;
    model_live(600);
    cr_expect_leq(model.moves, 16);
    model_close();
}

Test(broker_load_spreading, bundles_leave_a_broker_with_pinned_work) {
    open_partitions(1, 3);
    model_live(2000);
    model.brokers[0].pinned = 1000;
    model_live(300);
    cr_expect_lt(model_work(0), 200);
    model_close();
}

// SETTINGS AND RULES

static void peak(void) {
    model_live(15);
    grow(1, 6);
    model_live(300);
}

Test(broker_load_spreading, splits_keep_to_their_settings) {
    open_partitions(1, 1);
    model.settings.splits = false;
    peak();
    cr_expect(model.moves && !model.splits);
    model_close();
    open_partitions(1, 1);
    model.settings.namespace_bundles_max = 6;
    peak();
    cr_expect_eq(model.bundle_count, MODEL_IDLE_BUNDLES + 6);
    model_close();
    open_partitions(1, 1);
    model.settings.excluded = "t/busy";
    peak();
    cr_expect(!model.splits && model_work(0) > 1999);
    model_close();
}

static void expect_spread_by_defaults(void) {
    peak();
    model_live(2100);
    model.settings = broker_load_defaults;
    model_live(300);
    expect_spread(6);
    model_close();
}

Test(broker_load_spreading, a_steady_load_is_spread_once_the_settings_allow_it) {
    open_partitions(1, 1);
    model.settings.splits = false;
    expect_spread_by_defaults();
    open_partitions(1, 1);
    model.settings.namespace_bundles_max = 4;
    expect_spread_by_defaults();
    open_partitions(1, 1);
    model.settings.excluded = "t/busy";
    expect_spread_by_defaults();
}

Test(broker_load_spreading, only_the_brokers_of_an_isolation_policy_get_parts) {
    json_t *record = json_loads(
        "{\"p\":{\"namespaces\":[\"t/busy\"],\"primary\":[\"b[012]\"],\"secondary\":[],"
        "\"auto_failover_policy\":{\"policy_type\":\"min_available\","
        "\"parameters\":{\"min_limit\":\"1\",\"usage_threshold\":\"80\"}}}}",
        0, NULL);
    open_partitions(1, 1);
    broker_load_rules_set_isolation(&model.rules, &model.views[0].cluster,
                                    broker_isolation_open(record));
    json_decref(record);
    peak();
    expect_spread(3);
    cr_expect_float_eq(model_work(0) + model_work(1) + model_work(2), 2000, 1);
    expect_still(2100);
    model_close();
}

// All bundles are held at the second broker when the third one joins.
static double third_gets(bool holds_yield) {
    open_partitions(1, 1);
    model.settings.holds_yield = holds_yield;
    model.settings.splits = false;
    model.brokers[0].pinned = 3000;
    model_start(1);
    model_live(100);
    cr_assert_float_eq(model_work(1), 2000, 1);
    model_start(2);
    model_live(60);
    double work = model_work(2);
    model_close();
    return work;
}

Test(broker_load_spreading, holds_yield_to_a_new_broker_unless_they_are_strict) {
    cr_expect_gt(third_gets(true), 0);
    cr_expect_eq(third_gets(false), 0);
}

// RESTARTS

// Returns the work that the broker has when it ends.
static double life(unsigned broker, unsigned seconds) {
    model_start(broker);
    model_live(seconds);
    double work = model_work(broker);
    model_stop(broker);
    model_live(10);
    return work;
}

Test(broker_load_spreading, a_broker_in_a_crash_loop_gets_bundles_only_when_it_stays) {
    open_partitions(1, 2);
    model_live(100);
    for (unsigned i = 0; i < 2; i++) cr_expect_gt(life(2, 30), 0);
    model_change_leader();
    for (unsigned i = 0; i < 20; i++) {
        if (i == 10) model.moves = 0;  // the others have evened what the last crash left them
        cr_expect_eq(life(2, 30), 0);
    }
    cr_expect_eq(model.moves, 0);
    model_start(2);
    model_live(300);
    expect_spread(3);
    model_stop(2);
    cr_expect_gt(life(2, 30), 0);
    model_close();
}

Test(broker_load_spreading, a_broker_that_waits_delays_no_other_and_is_the_last_resort) {
    open_partitions(1, 1);
    model_live(100);
    for (unsigned i = 0; i < 5; i++) (void)life(2, 5);
    model_start(2);
    model_start(1);
    model_live(60);
    cr_expect(model_work(0) > 600 && model_work(1) > 600);
    model_stop(1);
    cr_expect_eq(model_work(2), 0);
    model_stop(0);
    cr_expect_float_eq(model_work(2), 2000, 1);
    model_close();
}

Test(broker_load_spreading, a_crash_loop_is_forgotten_after_a_long_absence) {
    open_partitions(1, 2);
    for (unsigned i = 0; i < 5; i++) (void)life(2, 5);
    model_live(600);
    cr_expect_gt(life(2, 30), 0);
    model_close();
}

Test(broker_load_spreading, a_rolling_restart_of_new_brokers_is_not_delayed) {
    open_partitions(1, 3);
    for (unsigned i = 0; i < 3; i++) {
        model_stop(i);
        model_start(i);
        model_live(25);
        cr_expect_gt(model_work(i), 0);
    }
    model_close();
}
