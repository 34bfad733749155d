// Topics whose oldest ledgers are listed in pages, on whole brokers.
#include "broker/features/offsets/state.h"
#include "broker/storage/log/pages/rows.h"
#include "runtime/file.h"
#include "runtime/machine.h"
#include "tests/sim/kafka/reading.h"

#define PAGES                                                                                   \
    SIM_KAFKA_FLAGS, KEEPS_ALL, "--managedLedgerOffloadDriver=filesystem",                      \
        "--fileSystemURI=file:///tier", "--managedLedgerOffloadDeletionLagMs=0",                \
        "--managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "--loadBalancerEnabled=false", \
        "--managedLedgerPageLedgers=3", "--retentionCheckIntervalInSeconds=1"

enum { MESSAGES = 125 };  // in ledgers of ten

static struct broker_topic *the_topic(void) {
    return cluster_topic(cluster_owner(TOPIC), TOPIC);
}

static const struct broker_directory *directory(void) {
    return managed_ledger_directory(the_topic()->log);
}

static void folder_create(void *loop) {
    cr_assert(!rt_dir_create_now(rt_loop_machine(loop), "/tier", NULL));
}

// Returns a time between the messages 44 and 45.
static int64_t paged_publish(void) {
    cluster_run(the_topic()->loop, folder_create, the_topic()->loop);
    publish_numbers(0, 45);
    cluster_pass_ms(1000);
    int64_t time_ms =
        (int64_t)(rt_machine_wall_ns(rt_loop_machine(the_topic()->loop)) / RT_NS_PER_MS);
    cluster_pass_ms(1000);
    publish_numbers(45, MESSAGES - 45);
    cluster_pass_ms(10000);
    cr_assert_eq(directory()->count, 3);
    return time_ms;
}

static void reload(int64_t end) {
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), end);
}

static void expect_at(int64_t offset, unsigned number) {
    char wanted[48];
    snprintf(wanted, sizeof(wanted), "%lld:%u", (long long)offset, number);
    const char *got = reading_from(offset);
    size_t size = strcspn(got, " ");
    cr_expect(size == strlen(wanted) && strncmp(got, wanted, size) == 0, "%s: %s", wanted, got);
}

static unsigned summaries_count(void) {
    const struct broker_segments *segments = &broker_offsets_of(the_topic())->segments;
    unsigned count = 0;
    for (size_t i = 0; i < segments->count; i++) count += segments->items[i].is_summary;
    return count;
}

Test(sim_kafka_pages, a_search_by_offset_or_time_reads_only_its_page) {
    BEGIN(PAGES);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    int64_t time_ms = paged_publish();
    reload(MESSAGES);
    cr_expect_eq(reading_offset_at(SIM_KAFKA_EARLIEST), 0);
    cr_expect_eq(summaries_count(), 3);
    cr_expect_eq(reading_offset_at(time_ms), 45);
    cr_expect_eq(summaries_count(), 2);
    for (unsigned number = 0; number < MESSAGES; number += 15) {
        reload(MESSAGES);
        expect_at(number, number);
    }
    reading_close();
}

Test(sim_kafka_pages, records_are_deleted_within_a_page) {
    BEGIN(PAGES);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    (void)paged_publish();
    reload(MESSAGES);
    cr_assert_eq(reading_delete_below(43), 43);
    cluster_pass_ms(5000);
    cr_expect_eq(directory()->count, 2);
    cr_expect_eq(directory()->pages[0].count, 2);
    reload(MESSAGES);
    cr_expect_eq(reading_offset_at(SIM_KAFKA_EARLIEST), 43);
    expect_at(43, 43);
    reading_close();
}

Test(sim_kafka_pages, pages_from_before_the_offsets_are_counted_once) {
    const int64_t wide = INT64_C(1) << 40;
    BEGIN(PAGES);
    (void)paged_publish();
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), wide);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_EARLIEST), wide - MESSAGES);
    cluster_pass_ms(2000);
    for (size_t i = 0; i < 3; i++) cr_expect(directory()->pages[i].offsets.has_counted);
    reload(wide);
    cr_expect_not(broker_offsets_lack_start(broker_offsets_of(the_topic())));
    cr_expect_eq(summaries_count(), 0);
    expect_at(wide - MESSAGES + 34, 34);
    reading_close();
}

Test(sim_kafka_pages, old_messages_expire_and_are_sought_by_time) {
    char path[200];
    BEGIN(PAGES);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/s", NULL), 204);
    int64_t time_ms = paged_publish();
    for (unsigned expires = 0; expires < 2; expires++) {
        cr_assert_eq(owner_admin("POST", TOPIC_PATH "/subscription/s/resetcursor/1", NULL), 204);
        cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
        publish("more");
        int64_t now_ms =
            (int64_t)(rt_machine_wall_ns(rt_loop_machine(the_topic()->loop)) / RT_NS_PER_MS);
        snprintf(path, sizeof(path), TOPIC_PATH "/subscription/s/%s/%lld",
                 expires ? "expireMessages" : "resetcursor",
                 (long long)(expires ? (now_ms - time_ms + 500) / 1000 : time_ms));
        cr_assert_eq(owner_admin("POST", path, NULL), 204);
        cluster_pass_ms(1000);
        cr_expect_eq(broker_subscription_acks(the_topic()->subscriptions)->done, 45);
    }
    cluster_close();
}
