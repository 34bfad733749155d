#include "broker/cluster/placement/averages.h"

#include "tests/unit/broker_placement/cluster.h"

#define BUNDLE "t/n/0x00000000_0x80000000"

static void take(const char *text) {
    json_t *record = json_loads(text, 0, NULL);
    cr_assert(record);
    broker_load_averages_restore(&cluster, BUNDLE, record, 1);
    json_decref(record);
}

static void expect_printed(struct rt_buf *printed, const char *text) {
    json_t *expected = json_loads(text, 0, NULL);
    json_t *found = json_loadb((const char *)printed->data, printed->size, 0, NULL);
    cr_expect(json_equal(expected, found), "%.*s", (int)printed->size, (const char *)printed->data);
    json_decref(expected);
    json_decref(found);
    rt_buf_fini(printed);
}

// Pulsar's classes write these texts.
#define RECORD(samples)                                                                   \
    "{\"shortTermData\":{\"maxSamples\":10,\"numSamples\":10,\"msgThroughputIn\":100.5,"  \
    "\"msgThroughputOut\":200.5,\"msgRateIn\":1.5,\"msgRateOut\":2.5},\"longTermData\":{" \
    "\"maxSamples\":1000,\"numSamples\":" samples                                         \
    ",\"msgThroughputIn\":300.5,"                                                         \
    "\"msgThroughputOut\":400.5,\"msgRateIn\":3.5,\"msgRateOut\":4.5},\"topics\":0}"

Test(broker_load_averages, records_of_pulsar_are_read_and_written) {
    struct rt_buf printed = {0};
    take(RECORD("500"));
    const struct broker_load_bundle *bundle = broker_load_bundle_get(&cluster, BUNDLE);
    cr_expect_float_eq(broker_load_bundle_rate(bundle), 8, 1e-9);
    broker_load_averages_print(bundle, &printed);
    expect_printed(&printed, RECORD("500"));
    broker_load_cluster_fini(&cluster);
}

Test(broker_load_averages, an_average_of_more_samples_is_kept) {
    take(RECORD("500"));
    take("{\"shortTermData\":{\"numSamples\":1},\"longTermData\":{\"numSamples\":499}}");
    take("{\"longTermData\":7}");
    take("[]");
    cr_expect_float_eq(broker_load_bundle_rate(broker_load_bundle_get(&cluster, BUNDLE)), 8, 1e-9);
    broker_load_cluster_fini(&cluster);
}

Test(broker_load_averages, a_broker_has_the_sum_of_its_bundles) {
    struct rt_buf printed = {0};
    report("a", 0, (struct load[]){{BUNDLE, 8, 1, 3}, {"t/n/0x80000000_0xffffffff", 2, 1, 3}, {0}});
    broker_load_averages_sum(&cluster, broker_load_member_find(&cluster, "a"), &printed);
    expect_printed(&printed,
                   "{\"shortTermMsgThroughputIn\":2097152.0,\"shortTermMsgThroughputOut\":0.0,"
                   "\"shortTermMsgRateIn\":10.0,\"shortTermMsgRateOut\":0.0,"
                   "\"longTermMsgThroughputIn\":2097152.0,\"longTermMsgThroughputOut\":0.0,"
                   "\"longTermMsgRateIn\":10.0,\"longTermMsgRateOut\":0.0}");
    broker_load_cluster_fini(&cluster);
}
