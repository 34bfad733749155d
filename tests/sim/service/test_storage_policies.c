// Policies that decide where a topic's ledgers lie, and how large a cursor's state may become.
#include <string.h>

#include "broker/storage/log/managed_internal.h"
#include "tests/sim/service/fetching.h"

#define SPACE_PATH "/admin/v2/namespaces/public/default"

static void change(const char *method, const char *path, const char *body) {
    cr_assert_eq(owner_admin(method, path, body), 204, "%s", path);
    cluster_pass_ms(1000);
}

static struct broker_topic *topic_now(void) {
    return cluster_topic(cluster_owner(TOPIC), TOPIC);
}

// Publishes over several ledgers, and returns a bit for each bookie that has got an entry.
static unsigned bookies_used(void) {
    unsigned used = 0;
    publish("a");  // an empty ledger is not replaced
    for (unsigned i = 0; i < 100; i++) {
        publish("a");
        const struct managed_handle *current = topic_now()->log->current;
        if (!current) continue;
        const struct proto_ledger_metadata *metadata = ledger_metadata(current->writer);
        const struct rt_bytes *bookies = metadata->segments[metadata->segment_count - 1].bookies;
        for (unsigned k = 0; k < metadata->ensemble_size; k++)
            used |= 1U << (bookies[k].data[1] - '1');
    }
    return used;
}

Test(storage_policies, ledgers_lie_on_the_bookies_of_the_affinity_group) {
    BEGIN(KEEPS_ALL);
    change("POST", "/admin/v2/bookies/racks-info/b1%3A3181?group=one", "{\"rack\":\"/r\"}");
    change("POST", "/admin/v2/bookies/racks-info/b2%3A3181?group=two", "{\"rack\":\"/r\"}");
    change("POST", "/admin/v2/bookies/racks-info/b3%3A3181?group=three", "{\"rack\":\"/r\"}");
    cluster_pass_ms(6000);
    change("POST", SPACE_PATH "/persistence/bookieAffinity",
           "{\"bookkeeperAffinityGroupPrimary\":\"one,two\"}");
    cr_expect_eq(bookies_used(), 0x3);
    change("POST", SPACE_PATH "/persistence/bookieAffinity",
           "{\"bookkeeperAffinityGroupPrimary\":\"three\","
           "\"bookkeeperAffinityGroupSecondary\":\"two\"}");
    cr_expect_eq(bookies_used(), 0x6);
    change("PUT", TOPIC_PATH "/unload", NULL);
    cr_expect_eq(bookies_used(), 0x6);
    change("DELETE", SPACE_PATH "/persistence/bookieAffinity", NULL);
    cr_expect_eq(bookies_used(), 0x7);
    change("POST", SPACE_PATH "/persistence",
           "{\"bookkeeperEnsemble\":3,\"bookkeeperWriteQuorum\":3,\"bookkeeperAckQuorum\":2}");
    publish_numbers(0, 15);
    cr_expect_eq(ledger_metadata(topic_now()->log->current->writer)->write_quorum, 3);
    producer_close();
    cluster_close();
}

static void folder_create(void *loop) {
    cr_assert(!rt_dir_create_now(rt_loop_machine(loop), "/tier", NULL));
}

static const struct proto_ml_ledger *oldest_after(uint64_t seconds) {
    cluster_pass_ms(seconds * 1000);
    return &managed_ledger_info(topic_now()->log)->ledgers[0];
}

Test(storage_policies, ledgers_are_offloaded_by_age_and_leave_the_bookies_after_the_lag) {
    BEGIN(KEEPS_ALL, "--managedLedgerOffloadDriver=filesystem", "--fileSystemURI=file:///tier");
    cluster_run(topic_now()->loop, folder_create, topic_now()->loop);
    change("PUT", SPACE_PATH "/offloadThresholdInSeconds", "20");
    change("PUT", SPACE_PATH "/offloadDeletionLagMs", "30000");
    publish_numbers(0, 15);
    cr_expect_not(oldest_after(10)->offload.complete);
    cr_expect(oldest_after(20)->offload.complete);
    cr_expect_not(oldest_after(10)->offload.bookkeeper_deleted);
    cr_expect(oldest_after(30)->offload.bookkeeper_deleted);
    producer_close();
    cluster_close();
}

Test(storage_policies, a_topic_is_replicated_only_to_the_allowed_clusters_of_its_namespace) {
    BEGIN(KEEPS_ALL);
    change("PUT", "/admin/v2/clusters/far", "{}");
    change("POST", "/admin/v2/tenants/public", "{\"allowedClusters\":[\"c\",\"far\"]}");
    change("POST", SPACE_PATH "/allowedClusters", "[\"c\"]");
    cr_expect_eq(owner_admin("POST", TOPIC_PATH "/replication", "[\"c\",\"far\"]"), 403);
    producer_close();
    cluster_close();
}

enum { LARGE_BATCHES = 7, BATCH_WORDS = 60000 };

static struct broker_subscription *subscription_now(void) {
    return broker_topic_subscription(topic_now(), RT_BYTES_LITERAL("s"));
}

static void batches_begin(void *subscription) {
    static uint64_t words[BATCH_WORDS];
    memset(words, 0xfe, sizeof(words));
    for (uint64_t ordinal = 1; ordinal <= LARGE_BATCHES; ordinal++)
        (void)broker_subscription_ack(subscription, ordinal, words, BATCH_WORDS);
}

static void batch_finish(void *subscription) {
    (void)broker_subscription_ack(subscription, 1, NULL, 0);
}

Test(storage_policies, a_cursor_is_full_before_its_state_is_too_large_to_store) {
    BEGIN(KEEPS_ALL);
    change("PUT", TOPIC_PATH "/subscription/s", NULL);
    change("POST", SPACE_PATH "/dispatcherPauseOnAckStatePersistent", NULL);
    cr_expect(topic_now()->settings.pauses_on_ack_state);
    publish_numbers(0, 9);
    cluster_run(topic_now()->loop, batches_begin, subscription_now());
    cluster_pass_ms(3000);
    cr_expect_eq(managed_cursor_full_until(subscription_now()->cursor), LARGE_BATCHES);
    cluster_run(topic_now()->loop, batch_finish, subscription_now());
    cluster_pass_ms(3000);
    cr_expect_eq(managed_cursor_full_until(subscription_now()->cursor), 0);
    producer_close();
    cluster_close();
}
