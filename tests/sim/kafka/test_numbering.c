// Offsets last: through moves, kills, trimming, and brokers that know none.
#include <inttypes.h>
#include <stdio.h>

#include "broker/features/features.h"
#include "tests/sim/kafka/reading.h"

#define WIDE (INT64_C(1) << 40)

static void topic_unload(void) {
    cr_assert_eq(cluster_admin(reading.broker, "PUT", TOPIC_PATH "/unload", NULL), 204);
}

static void owner_kill(void) {
    unsigned owner = cluster_owner(TOPIC);
    cluster_kill(owner);
    cluster_start(owner);
}

static uint64_t stored_entries(void) {
    const struct broker_ledger_list *spans =
        managed_ledger_spans(cluster_topic(cluster_owner(TOPIC), TOPIC)->log);
    return broker_ledger_list_last(spans) - broker_ledger_list_first(spans);
}

static void expect_range(int64_t start, int64_t end) {
    int64_t first = reading_offset_at(SIM_KAFKA_EARLIEST),
            last = reading_offset_at(SIM_KAFKA_LATEST);
    cr_assert(first == start && last == end,
              "%" PRId64 " to %" PRId64 ", not %" PRId64 " to %" PRId64, first, last, start, end);
}

// The message with this number as its value has the offset `base` + number.
static void expect_number(int64_t base, unsigned number) {
    char word[48], text[CLUSTER_TEXT_SIZE];
    snprintf(word, sizeof(word), " %" PRId64 ":%u ", base + number, number);
    snprintf(text, sizeof(text), " %.1000s ", reading_from(base + number));
    cr_assert(strstr(text, word), "%s is not in%s", word, text);
}

// Loads the topic again with or without the feature, which earlier releases lack.
static void offsets_support(bool is_supported) {
    static const struct broker_feature_kind *others[64];
    for (size_t from = 0, to = 0; broker_features[from]; from++) {
        if (broker_features[from] != &broker_feature_offsets) others[to++] = broker_features[from];
    }
    for (unsigned i = 0; i < CLUSTER_BROKERS * CLUSTER_LOOPS; i++)
        cluster_service(i / CLUSTER_LOOPS, i % CLUSTER_LOOPS)->topics->features =
            is_supported ? broker_features : others;
    topic_unload();
}

Test(sim_kafka_numbering, a_small_old_topic_is_counted_from_zero) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL);
    publish("a,b,c d");
    cr_assert_str_eq(reading_from(0), "0:a 1:b 2:c 3:d");
    publish("e,f");
    owner_kill();
    publish("g");
    cr_assert_str_eq(reading_from(3), "3:d 4:e 5:f 6:g");
    cr_assert_str_eq(reading_from(5), "4:e 5:f 6:g");
    expect_range(0, 7);
    reading_close();
}

Test(sim_kafka_numbering, an_old_topic_with_a_compacted_ledger_is_counted_backwards) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL);
    publish("k=0,k=1,k=2");
    publish_numbers(3, 32);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/compaction", NULL), 204);
    cluster_pass_ms(2000);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), WIDE);
    owner_kill();
    publish_numbers(35, 3);
    expect_range(WIDE - 35, WIDE + 3);
    for (unsigned number = 38; number--;) expect_number(WIDE - 35, number);
    cr_assert_str_eq(reading_from(0), "error 1");
    reading_close();
}

Test(sim_kafka_numbering, entries_of_an_earlier_release_in_the_middle_are_counted) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL, NUMBERS);
    expect_range(0, 0);
    publish_numbers(0, 5);
    offsets_support(false);
    publish("5,6,7");
    publish_numbers(8, 15);
    offsets_support(true);
    publish_numbers(23, 4);
    for (unsigned load = 0; load < 2; load++) {
        for (unsigned number = 27; number--;) expect_number(0, number);
        expect_range(0, 27);
        owner_kill();
    }
    reading_close();
}

Test(sim_kafka_numbering, offsets_that_an_earlier_release_has_trimmed_are_not_given_again) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL);
    expect_range(0, 0);
    publish_numbers(0, 8);
    offsets_support(false);
    publish("unseen");
    cr_assert_eq(owner_admin("DELETE", TOPIC_PATH "/truncate", NULL), 204);
    publish("0");
    offsets_support(true);
    int64_t start = reading_offset_at(SIM_KAFKA_EARLIEST);
    cr_assert_geq(start, 8);
    publish("1");
    owner_kill();
    expect_range(start, start + 2);
    expect_number(start, 0);
    reading_close();
}

Test(sim_kafka_numbering, the_end_outlasts_all_entries) {
    BEGIN(SIM_KAFKA_FLAGS);
    expect_range(0, 0);
    publish_numbers(0, 14);
    cr_assert_eq(owner_admin("DELETE", TOPIC_PATH "/truncate", NULL), 204);
    owner_kill();
    expect_range(14, 14);
    publish_numbers(14, 13);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/properties", "{\"kafka.retention.ms\":\"1\"}"),
                 204);
    topic_unload();
    cluster_pass_ms(5000);
    cr_assert_eq(stored_entries(), 0);
    owner_kill();
    expect_range(27, 27);
    cr_assert_str_eq(reading_from(26), "error 1");
    publish("next");
    cr_assert_str_eq(reading_from(27), "27:next");
    reading_close();
}

Test(sim_kafka_numbering, a_topic_with_offsets_is_not_deleted_for_being_idle) {
    BEGIN(SIM_KAFKA_FLAGS, "--brokerDeleteInactiveTopicsFrequencySeconds=1",
          "--brokerDeleteInactiveTopicsMaxInactiveDurationSeconds=1");
    publish("a");
    expect_range(0, 1);
    producer_close();
    cluster_pass_ms(10000);
    expect_range(0, 1);
    reading_close();
}

Test(sim_kafka_numbering, deleting_records_is_exact_and_durable_and_frees_ledgers) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL);
    expect_range(0, 0);
    publish_numbers(0, 22);
    publish("22,23,24");
    cr_assert_eq(reading_delete_below(26), -PROTO_KAFKA_OFFSET_OUT_OF_RANGE);
    cr_assert_eq(reading_delete_below(23), 23);
    owner_kill();
    cr_assert_eq(reading_delete_below(4), 23);
    cr_assert_str_eq(reading_from(22), "error 1");
    cr_assert_eq(reading_offset_at(0), 23);
    cluster_pass_ms(3000);
    cr_assert_eq(stored_entries(), 3);
    publish("25");
    cr_assert_eq(reading_delete_below(-1), 26);
    cluster_pass_ms(3000);
    cr_assert_eq(stored_entries(), 0);
    owner_kill();
    expect_range(26, 26);
    reading_close();
}

Test(sim_kafka_numbering, deleting_records_keeps_the_backlog_of_a_subscription) {
    BEGIN(SIM_KAFKA_FLAGS);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/s", NULL), 204);
    publish_numbers(0, 25);
    cr_assert_eq(reading_delete_below(-1), 25);
    cluster_pass_ms(3000);
    cr_assert_eq(stored_entries(), 25);
    expect_range(25, 25);
    reading_close();
}

struct loss {
    struct ledger_op op;
    struct broker_topic *topic;
    size_t index;
    bool is_done;
};

static void on_lost(struct ledger_op *op, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_container_of(op, struct loss, op)->is_done = true;
}

static void loss_begin(void *argument) {
    struct loss *loss = argument;
    ledger_delete(loss->topic->topics->storage->context.ledgers, &loss->op,
                  managed_ledger_info(loss->topic->log)->ledgers[loss->index].ledger, on_lost);
}

static void ledger_lose(size_t index) {
    struct loss loss = {.topic = cluster_topic(cluster_owner(TOPIC), TOPIC), .index = index};
    cluster_run(loss.topic->loop, loss_begin, &loss);
    cluster_await(&loss.is_done);
}

Test(sim_kafka_numbering, the_offsets_of_lost_last_entries_are_not_given_again) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL, "--autoSkipNonRecoverableData=true");
    expect_range(0, 0);
    publish_numbers(0, 14);
    cluster_pass_ms(100);
    publish("14,15,16,17");
    offsets_support(false);
    publish("0");
    ledger_lose(1);
    offsets_support(true);
    int64_t end = reading_offset_at(SIM_KAFKA_LATEST);
    cr_assert_gt(end, 18);
    owner_kill();
    char expected[64];
    snprintf(expected, sizeof(expected), "9:9 %" PRId64 ":0", end - 1);
    cr_assert_str_eq(reading_from(9), expected);
    cr_assert_str_eq(reading_from(12), expected + 4);
    reading_close();
}

Test(sim_kafka_numbering, a_transaction_that_is_older_than_the_offsets_holds_the_stable_one) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL, "--transactionCoordinatorEnabled=true");
    txn_begin();
    publish("a,b");
    txn_end(true);
    txn_begin();
    publish("open");
    reading_find_leader();
    cr_assert_eq(reading_partition(reading_call(reading_request(3)))->last_stable_offset, 2);
    txn_end(true);
    cr_assert_str_eq(reading_from(0), "0:a 1:b 2:open 3:-");
    reading_close();
}

static unsigned batch_publish(unsigned first, unsigned count) {
    char words[128];
    int size = 0;
    for (unsigned i = 0; i < count; i++)
        size += snprintf(words + size, sizeof(words) - (size_t)size, ",%u", first + i);
    publish(words + 1);
    return first + count;
}

Test(sim_kafka_numbering, each_offset_keeps_its_message_whatever_happens) {
    static const char *const flags[] = {SIM_KAFKA_FLAGS, KEEPS_ALL, NULL};
    for (uint64_t seed = 1; seed <= 4; seed++) {
        unsigned start = 0, end = 0;
        cluster_open(seed, flags);
        struct rt_random *random = rt_sim_random(cluster.world.sim);
        producer_open();
        for (unsigned step = 0; step < 40; step++) {
            for (uint64_t left = 1 + rt_random_below(random, 8); left--;)
                end = batch_publish(end, 1 + (unsigned)rt_random_below(random, 6));
            unsigned number = start + (unsigned)rt_random_below(random, end - start);
            uint64_t act = rt_random_below(random, 8);
            if (act == 0) owner_kill();
            expect_number(0, number);
            expect_range(start, end);
            if (act == 1) topic_unload();
            if (act == 2) cr_assert_eq(reading_delete_below(start = number), number);
            if (act != 3) continue;
            offsets_support(false);
            end = batch_publish(end, 3);
            offsets_support(true);
        }
        reading_close();
    }
}
