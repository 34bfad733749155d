#include <criterion/criterion.h>

#include "broker/names/kafka.h"
#include "broker/names/topic.h"

static rt_err parse(const char *given, struct rt_buf *full, struct broker_name *name) {
    rt_buf_clear(full);
    broker_name_complete(rt_bytes_of(given), full);
    return broker_name_parse(rt_buf_bytes(full), name);
}

static void expect_full(const char *given, const char *full, int32_t partition) {
    struct rt_buf buf = {0};
    struct broker_name name;
    cr_assert_eq(parse(given, &buf, &name), RT_OK, "%s", given);
    cr_expect(rt_bytes_equal(name.full, rt_bytes_of(full)), "%s", given);
    cr_expect_eq(name.partition, partition, "%s", given);
    rt_buf_fini(&buf);
}

Test(broker_names, short_topic_names_are_completed) {
    expect_full("a", "persistent://public/default/a", -1);
    expect_full("t/n/a", "persistent://t/n/a", -1);
    expect_full("non-persistent://t/n/a", "non-persistent://t/n/a", -1);
    expect_full("persistent://t/n/a/b c", "persistent://t/n/a/b c", -1);
}

Test(broker_names, only_kafka_names_that_look_like_partitions_are_escaped) {
    static const char *const cases[][2] = {
        {"a-partition-0", "a-partition=0"},
        {"t/n/a-partition-2147483647", "t/n/a-partition=2147483647"},
        {"a-partition-1-partition-20", "a-partition-1-partition=20"},
        {"a-partition-partition-0", "a-partition-partition=0"},
        {"a-partition-01"},
        {"a-partition-2147483648"},
        {"a-partition-"},
        {"a-partition-1x"},
        {"-partition-0"},
        {"t/n/-partition-0"},
        {"t/n-partition-0/a"},
        {"a-partition=01"},
        {"7"},
        {""}};
    struct rt_arena arena = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char *name = rt_arena_text(&arena, rt_bytes_of(cases[i][0]));
        broker_kafka_name_escape(name, strlen(name));
        cr_expect_str_eq(name, cases[i][1] ? cases[i][1] : cases[i][0]);
        cr_expect_eq(broker_kafka_name_is_escaped(rt_bytes_of(name)), cases[i][1] != NULL, "%s",
                     name);
        cr_expect(rt_bytes_equal(broker_kafka_name_of(rt_bytes_of(name), &arena),
                                 rt_bytes_of(cases[i][0])),
                  "%s", name);
    }
    rt_arena_fini(&arena);
}

Test(broker_names, v1_topic_names_contain_a_cluster) {
    struct rt_buf full = {0}, managed = {0};
    struct broker_name name;
    cr_assert_eq(parse("persistent://t/west/n/a/b-partition-3", &full, &name), RT_OK);
    cr_expect(rt_bytes_equal(name.tenant, RT_BYTES_LITERAL("t")));
    cr_expect(rt_bytes_equal(name.space, RT_BYTES_LITERAL("west/n")));
    cr_expect(rt_bytes_equal(name.local, RT_BYTES_LITERAL("a/b-partition-3")));
    cr_expect_eq(name.partition, 3);
    cr_expect(rt_bytes_equal(broker_namespace_cluster(name.space), RT_BYTES_LITERAL("west")));
    cr_expect(rt_bytes_equal(broker_namespace_local(name.space), RT_BYTES_LITERAL("n")));
    cr_expect_eq(broker_namespace_cluster(RT_BYTES_LITERAL("n")).size, 0);
    cr_expect(rt_bytes_equal(broker_namespace_local(RT_BYTES_LITERAL("n")), RT_BYTES_LITERAL("n")));
    broker_name_to_managed_ledger(&name, &managed);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&managed),
                             RT_BYTES_LITERAL("t/west/n/persistent/a%2Fb-partition-3")));
    rt_buf_clear(&full);
    cr_expect_eq(broker_name_from_managed_ledger(rt_buf_bytes(&managed), &full), RT_OK);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&full),
                             RT_BYTES_LITERAL("persistent://t/west/n/a/b-partition-3")));
    rt_buf_fini(&full);
    rt_buf_fini(&managed);
}

Test(broker_names, only_names_of_managed_ledgers_become_names_of_topics) {
    static const char *const others[] = {"", "t", "/persistent/t", "a/b/t", "a/b/persistent/%4"};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        struct rt_buf full = {0};
        cr_expect_eq(broker_name_from_managed_ledger(rt_bytes_of(others[i]), &full), RT_EINVAL);
        cr_expect_eq(full.size, 0);
        rt_buf_fini(&full);
    }
}

Test(broker_names, partition_numbers_are_read_only_from_valid_suffixes) {
    expect_full("a-partition-0", "persistent://public/default/a-partition-0", 0);
    expect_full("a-partition-12", "persistent://public/default/a-partition-12", 12);
    expect_full("a-partition-01", "persistent://public/default/a-partition-01", -1);
    expect_full("a-partition-", "persistent://public/default/a-partition-", -1);
    expect_full("a-partition-99999999999", "persistent://public/default/a-partition-99999999999",
                -1);
    expect_full("-partition-1", "persistent://public/default/-partition-1", -1);
}

Test(broker_names, invalid_topic_names_are_refused) {
    static const char *const none[] = {"t/n/",
                                       "t/a",
                                       "persistent://t/a",
                                       "other://t/n/a",
                                       "t//a",
                                       "persistent://t/n b/a",
                                       "persistent://t/c/n b/a",
                                       "persistent://t/c//a",
                                       "persistent://t/c/n/",
                                       "a\xff",
                                       "t/n/..",
                                       "../n/a",
                                       "t/./a",
                                       "persistent://t/c/../a",
                                       "non-persistent://t/../n/a",
                                       ".",
                                       "persistent:///n/a"};
    struct rt_buf buf = {0};
    struct broker_name name;
    for (size_t i = 0; i < sizeof(none) / sizeof(none[0]); i++)
        cr_expect_eq(parse(none[i], &buf, &name), RT_EINVAL, "%s", none[i]);
    rt_buf_fini(&buf);
}

Test(broker_names, names_of_producers_and_subscriptions_are_short_valid_utf8) {
    static char long_one[BROKER_NAME_MAX + 1];
    memset(long_one, 'x', sizeof(long_one));
    cr_expect(broker_label_is_valid(RT_BYTES(long_one, BROKER_NAME_MAX)));
    cr_expect(!broker_label_is_valid(RT_BYTES(long_one, sizeof(long_one))));
    cr_expect(broker_label_is_valid(RT_BYTES(NULL, 0)));
    cr_expect(broker_label_is_valid(RT_BYTES_LITERAL("..")));
    cr_expect(!broker_label_is_valid(RT_BYTES_LITERAL("a\0b")));
    cr_expect(!broker_label_is_valid(RT_BYTES_LITERAL("\xed\xa0\x80")));
    cr_expect(broker_subscription_is_valid(RT_BYTES_LITERAL("a/b \xc3\xa4")));
    cr_expect(!broker_subscription_is_valid(RT_BYTES_LITERAL("..")));
    cr_expect(!broker_subscription_is_valid(RT_BYTES(NULL, 0)));
}

Test(broker_names, names_in_metadata_paths_are_encoded_as_by_java_urlencoder) {
    struct rt_buf out = {0}, back = {0};
    struct rt_bytes text = RT_BYTES_LITERAL("a b/c+%\xc3\xa4.-*_Z");
    broker_name_encode(text, &out);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&out), RT_BYTES_LITERAL("a+b%2Fc%2B%25%C3%A4.-*_Z")));
    cr_assert_eq(broker_name_decode(rt_buf_bytes(&out), &back), RT_OK);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&back), text));
    cr_expect_eq(broker_name_decode(RT_BYTES_LITERAL("a%2"), &back), RT_EINVAL);
    cr_expect_eq(broker_name_decode(RT_BYTES_LITERAL("a%"), &back), RT_EINVAL);
    cr_expect_eq(broker_name_decode(RT_BYTES_LITERAL("%zz"), &back), RT_EINVAL);
    rt_buf_fini(&out);
    rt_buf_fini(&back);
}
