#include <criterion/criterion.h>

#include "broker/cluster/owners/bundles.h"

static json_t *parse(const char *text) {
    return json_loads(text, 0, NULL);
}

static void expect_range(const json_t *bundles, uint32_t hash, const char *wanted) {
    struct broker_range range = {0, 0};
    char text[BROKER_RANGE_TEXT_SIZE];
    cr_assert(broker_bundle_of(bundles, hash, &range));
    broker_range_print(&range, text);
    cr_expect_str_eq(text, wanted);
}

Test(broker_bundles, a_topic_has_the_one_that_pulsar_gives_it) {
    const struct broker_range range = {0x80000000, 0xc0000000};
    cr_expect_eq(broker_bundle_hash(RT_BYTES_LITERAL("123456789")), 0xcbf43926);  // CRC-32
    cr_expect(!broker_range_has(&range, RT_BYTES_LITERAL("123456789")));
}

Test(broker_bundles, the_last_one_has_the_last_hash) {
    json_t *bundles = broker_bundles_new(4);
    expect_range(bundles, 0, "0x00000000_0x40000000");
    expect_range(bundles, 0x3fffffff, "0x00000000_0x40000000");
    expect_range(bundles, 0x40000000, "0x40000000_0x80000000");
    expect_range(bundles, 0xc0000000, "0xc0000000_0xffffffff");
    expect_range(bundles, UINT32_MAX, "0xc0000000_0xffffffff");
    json_decref(bundles);
    bundles = broker_bundles_new(1);
    expect_range(bundles, UINT32_MAX, "0x00000000_0xffffffff");
    json_decref(bundles);
}

Test(broker_bundles, every_hash_has_one_also_when_they_differ_in_size) {
    json_t *given =
        parse("{\"boundaries\":[\"0x00000000\",\"0x00000010\",\"0x7fffffff\",\"0xffffffff\"]}");
    json_t *bundles = broker_bundles_normalize(given, 4);
    cr_assert_not_null(bundles);
    cr_expect_eq(broker_bundles_count(bundles), 3);
    expect_range(bundles, 0xf, "0x00000000_0x00000010");
    expect_range(bundles, 0x10, "0x00000010_0x7fffffff");
    expect_range(bundles, 0x7fffffff, "0x7fffffff_0xffffffff");
    json_decref(bundles);
    json_decref(given);
}

Test(broker_bundles, what_makes_no_sense_is_refused) {
    static const char *const broken[] = {
        "{\"boundaries\":[\"0x00000000\"]}",
        "{\"boundaries\":[\"0x00000000\",\"0xfffffffe\"]}",
        "{\"boundaries\":[\"0x00000001\",\"0xffffffff\"]}",
        "{\"boundaries\":[\"0x00000000\",\"0x80000000\",\"0x80000000\",\"0xffffffff\"]}",
        "{\"boundaries\":[\"0x00000000\",\"0x8000000g\",\"0xffffffff\"]}",
        "{\"boundaries\":[\"0x00000000\",7,\"0xffffffff\"]}",
        "{\"numBundles\":-1}",
        "{\"numBundles\":70000}",
    };
    for (size_t i = 0; i < sizeof(broken) / sizeof(broken[0]); i++) {
        json_t *given = parse(broken[i]);
        cr_assert_not_null(given, "%s", broken[i]);
        cr_expect_null(broker_bundles_normalize(given, 4), "%s", broken[i]);
        json_decref(given);
    }
}

Test(broker_bundles, one_is_split_where_it_does_not_begin) {
    json_t *bundles = broker_bundles_new(2);
    cr_expect(!broker_bundles_split(bundles, 0));
    cr_expect(!broker_bundles_split(bundles, 0x80000000));
    cr_expect(!broker_bundles_split(bundles, UINT32_MAX));
    cr_expect(broker_bundles_split(bundles, 0xc0000000));
    cr_expect_eq(json_integer_value(json_object_get(bundles, "numBundles")), 3);
    expect_range(bundles, 0x80000000, "0x80000000_0xc0000000");
    expect_range(bundles, 0xc0000000, "0xc0000000_0xffffffff");
    json_decref(bundles);
}

Test(broker_bundles, splitting_a_copy_leaves_the_original_whole) {
    json_t *given = broker_bundles_new(1), *taken = broker_bundles_normalize(given, 1);
    cr_assert(broker_bundles_split(taken, 0x80000000));
    cr_expect_eq(broker_bundles_count(taken), 2);
    cr_expect_eq(broker_bundles_count(given), 1);
    json_decref(taken);
    json_decref(given);
}

Test(broker_bundles, names_of_ranges_are_read_as_they_are_written) {
    struct broker_range range = {0, 0};
    cr_expect(broker_range_parse("0x40000000_0xffffffff", &range));
    cr_expect(range.low == 0x40000000 && range.high == UINT32_MAX);
    cr_expect(!broker_range_parse("0x40000000_0xfffffff", &range));
    cr_expect(!broker_range_parse("LARGEST", &range));
}
