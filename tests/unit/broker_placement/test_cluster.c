#include "tests/unit/broker_placement/cluster.h"

static const struct load one[] = {{"t/n/0x00000000_0x80000000", 10, 1, 3}, {0}};
static const struct load none[] = {{0}};
#define BUNDLE one[0].name

Test(broker_load_cluster, a_report_of_apaches_broker_is_understood) {
    static const char text[] =
        "{\"cpu\":{\"usage\":50.0,\"limit\":200.0},\"bandwidthIn\":{\"usage\":9.0,\"limit\":10.0},"
        "\"bandwidthOut\":{\"usage\":5.0,\"limit\":0.0},\"lastUpdate\":7,\"numTopics\":2,"
        "\"lastStats\":{\"public/default/0x00000000_0x10000000\":{\"msgRateIn\":1.5,"
        "\"msgThroughputIn\":300.0,\"msgRateOut\":3.0,\"msgThroughputOut\":600.0,\"consumerCount\":"
        "4,"
        "\"producerCount\":1,\"topics\":2,\"cacheSize\":0}},"
        "\"bundles\":[\"public/default/0x00000000_0x10000000\"]}";
    json_t *record = json_loads(text, 0, NULL);
    broker_load_cluster_apply_report(&cluster, "b1:8080", record, 1);
    json_decref(record);
    const struct broker_load_member *member = broker_load_member_find(&cluster, "b1:8080");
    const struct broker_load_bundle *bundle =
        broker_load_bundle_get(&cluster, "public/default/0x00000000_0x10000000");
    cr_expect_float_eq(broker_load_usage(member, &broker_load_defaults), 0.9, 1e-9);
    cr_expect_eq(member->reported_ms, 7);
    cr_expect_eq(member->topics, 2);
    cr_expect_eq(bundle->at, member);
    cr_expect_eq(bundle->stats.consumers, 4);
    cr_expect_float_eq(broker_load_bundle_rate(bundle), 4.5, 1e-9);
    cr_expect_float_eq(bundle->weight.now, 4.5 + 900.0 / 1024, 1e-9);
    broker_load_cluster_fini(&cluster);
}

Test(broker_load_cluster, an_older_report_does_not_undo_an_assignment) {
    report("a", 0, one);
    report("b", 0, none);
    struct broker_load_bundle *bundle = broker_load_bundle_get(&cluster, BUNDLE);
    broker_load_bundle_promise(bundle, broker_load_member_find(&cluster, "b"), 1);
    report("a", 0, one);
    cr_expect_str_eq(where(BUNDLE), "b");
    report("b", 0, none);  // written before the bundle was taken
    cr_expect_str_eq(where(BUNDLE), "b");
    report("b", 0, one);
    cr_expect(!bundle->is_promised);
    report("a", 0, one);  // it has come back
    cr_expect_str_eq(where(BUNDLE), "a");
    cr_expect_gt(bundle->moved_ns, 0);
    broker_load_cluster_fini(&cluster);
}

Test(broker_load_cluster, bundles_that_are_given_up_or_left_behind_are_nowhere) {
    report("a", 0, one);
    report("a", 0, none);
    cr_expect_str_eq(where(BUNDLE), "");
    report("a", 0, one);
    broker_load_cluster_leave(&cluster, "a", 5);
    cr_expect_str_eq(where(BUNDLE), "");
    broker_load_cluster_forget_unowned(&cluster, 5);
    cr_expect_eq(HASH_COUNT(cluster.bundles), 1);
    broker_load_cluster_forget_unowned(&cluster, 6);
    cr_expect_eq(HASH_COUNT(cluster.bundles), 0);
    broker_load_cluster_fini(&cluster);
}

Test(broker_load_cluster, a_hold_ends_with_its_broker) {
    report("a", 0, one);
    report("b", 0, one);
    const struct broker_load_bundle *bundle = broker_load_bundle_get(&cluster, BUNDLE);
    broker_load_cluster_leave(&cluster, "a", 5);
    cr_expect_gt(bundle->moved_ns, 0);
    broker_load_cluster_leave(&cluster, "b", 5);
    report("c", 0, one);
    cr_expect_eq(bundle->moved_ns, 0);
    broker_load_cluster_fini(&cluster);
}

static const struct broker_load_stats *with_cuts(const char *cuts) {
    json_t *record = json_pack("{s:[s], s:{s:{s:f, s:o}}}", "bundles", BUNDLE, "lastStats", BUNDLE,
                               "gemingaWork", 7.0, "gemingaCuts", json_loads(cuts, 0, NULL));
    broker_load_cluster_apply_report(&cluster, "a", record, 1);
    json_decref(record);
    return &broker_load_bundle_get(&cluster, BUNDLE)->stats;
}

Test(broker_load_cluster, cuts_are_read_up_to_the_first_invalid_one) {
    static const char *const invalid[] = {"[[5,250],[5,500]]",  "[[5,250],[9,100]]",
                                          "[[5,250],[9,1001]]", "[[5,250],[4294967295,500]]",
                                          "[[5,250],[-1,500]]", "[[5,250],[9]]",
                                          "[[5,250],\"x\"]"};
    const struct broker_load_stats *stats = with_cuts("[[5,250],[9,500]]");
    cr_expect(stats->work == 7 && stats->cut_count == 2);
    cr_expect(stats->cuts[1].at == 9 && stats->cuts[1].below == 0.5F);
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
        cr_expect_eq(with_cuts(invalid[i])->cut_count, 1, "%s", invalid[i]);
    cr_expect_eq(with_cuts("{}")->cut_count, 0);
    broker_load_cluster_fini(&cluster);
}

Test(broker_load_cluster, a_mean_forgets_slowly_once_it_has_all_samples) {
    struct broker_load_mean mean = {0};
    for (unsigned i = 0; i < 20; i++)
        broker_load_mean_add(&mean, 10, &(struct broker_load_traffic){.messages_in = 100});
    broker_load_mean_add(&mean, 10, &(struct broker_load_traffic){.messages_in = 0});
    cr_expect_float_eq(mean.traffic.messages_in, 90, 1e-9);
}
