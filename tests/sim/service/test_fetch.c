// Fetches on whole brokers: from both loops of the topic's owner, and from the other broker.
#include <stdio.h>
#include <stdlib.h>

#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/offsets.h"
#include "broker/service/handles/handle.h"
#include "broker/service/identity.h"
#include "broker/storage/log/managed_proof.h"
#include "broker/storage/log/managed_stats.h"
#include "runtime/file.h"
#include "runtime/machine.h"
#include "tests/sim/service/fetching.h"
#include "tests/sim/service/tokens.h"

static const struct broker_ledger_list *ledgers(void) {
    return managed_ledger_spans(cluster_topic(cluster_owner(TOPIC), TOPIC)->log);
}

static void waiting_start(struct fetching *fetching, unsigned broker, size_t bytes_min) {
    static const struct broker_handle_user anybody = {.client = "test"};
    *fetching = (struct fetching){
        .fetch = {.range = {.start = BROKER_FETCH_LATEST, .wait_ms = 60000, .bytes_min = bytes_min},
                  .user = &anybody}};
    fetching_start(fetching, cluster_service(broker, 0));
    cluster_pass_ms(1000);
    cr_assert(!fetching->is_done, "%s", fetching->why);
}

// STARTS AND SIZES

Test(sim_fetch, goes_on_behind_a_position_here_and_at_another_broker) {
    BEGIN(KEEPS_ALL);
    expect_words(fetch_here(EARLIEST()), "");
    expect_words(fetch_there(EARLIEST()), "");
    publish("a b,c d");
    for (unsigned is_remote = 0; is_remote < 2; is_remote++) {
        const struct fetching *(*fetch)(struct broker_fetch_range) =
            is_remote ? fetch_there : fetch_here;
        const struct fetching *got = fetch(EARLIEST(.bytes_max = 1));
        expect_words(got, "a");
        cr_assert(!got->fetched.is_at_end);
        expect_words(got = fetch(AFTER(got->fetched.last)), "b,c d");
        cr_assert(got->fetched.is_at_end);
        expect_words(got = fetch(AFTER(got->fetched.last)), "");
        cr_assert(got->fetched.is_at_end && got->took_ms < 1000);
    }
    cluster_pass_ms(100);
    cr_assert_null(cluster_topic(cluster_owner(TOPIC), TOPIC)->subscriptions);
    cluster_close();
}

Test(sim_fetch, stays_within_its_bytes_and_misses_nothing) {
    BEGIN(KEEPS_ALL);
    publish_numbers(0, 45);
    for (unsigned is_remote = 0; is_remote < 2; is_remote++) {
        struct proto_ml_position last = {-1, -1};
        for (unsigned long next = 0; next < 45;) {
            const struct fetching *got =
                (is_remote ? fetch_there : fetch_here)(AFTER(last, .bytes_max = 500));
            cr_assert(got->fetched.count > 1 || next == 44);
            cr_assert_leq(got->fetched.bytes, 500);
            for (char *at = (char *)got->words; *at; next++)
                cr_assert_eq(strtoul(at, &at, 10), next);
            last = got->fetched.last;
        }
    }
    cluster_close();
}

Test(sim_fetch, takes_many_small_entries_from_memory_in_few_turns) {
    BEGIN(KEEPS_ALL, "--managedLedgerMaxEntriesPerLedger=10000");
    struct fetching waiting;  // a reader makes the topic keep its newest entries in memory
    uint64_t turns[2];
    waiting_start(&waiting, cluster_owner(TOPIC), 1 << 19);
    const struct rt_loop *loop = cluster_topic(cluster_owner(TOPIC), TOPIC)->loop;
    for (unsigned round = 0, count = 0; round < 2; round++) {
        for (; count < 1 + round * 1500; count++) publish("a");
        uint64_t before = rt_loop_stats(loop).turns;
        cr_assert_eq(fetch_here(EARLIEST())->fetched.count, count);
        turns[round] = rt_loop_stats(loop).turns - before;
    }
    cr_assert_lt(turns[1], turns[0] + 10, "%lu against %lu", turns[1], turns[0]);
    cluster_pass_ms(60000);
    cluster_close();
}

Test(sim_fetch, refuses_what_it_cannot_read) {
    BEGIN(KEEPS_ALL);
    publish("a");
    const struct fetching *got = fetch_here(AFTER(((struct proto_ml_position){1000, 0})));
    cr_assert(got->is_refused && got->fetch.is_out_of_range);
    static const char *const names[] = {"missing", "a/b"};
    static const struct broker_handle_user anybody = {.client = "test"};
    for (unsigned i = 0; i < 4; i++) {
        struct fetching fetching = {
            .fetch = {.topic = rt_bytes_of(names[i / 2]), .user = &anybody}};
        fetching_start(&fetching, cluster_service(i % 2, 1));
        cluster_await(&fetching.is_done);
        expect_refusal(&fetching, i / 2 ? BROKER_REASON_TOPIC_NAME : BROKER_REASON_NO_TOPIC);
    }
    struct fetching local = {0};
    fetching_start(&local, cluster_service(!cluster_owner(TOPIC), 0));
    cluster_await(&local.is_done);
    expect_refusal(&local, BROKER_REASON_NOT_READY);
    cluster_close();
}

// OWNERS AND SHADOWS

static void bookies_each(void (*act)(struct rt_sim_node *node)) {
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) act(cluster.world.sim_nodes[i]);
}

static const struct fetching *shadow_fetch(struct broker_fetch_range range) {
    static struct fetching fetching;
    fetching = (struct fetching){.fetch = {.topic = RT_BYTES_LITERAL(TOPIC "2"), .range = range}};
    fetching_start(&fetching, cluster_service(cluster_owner(TOPIC "2"), 0));
    cluster_await(&fetching.is_done);
    return &fetching;
}

Test(sim_fetch, reads_a_shadow_topic) {
    BEGIN(KEEPS_ALL, NUMBERS);
    publish("0");
    int status = 307;
    for (unsigned i = 0; status == 307 && i < 2 * CLUSTER_BROKERS; i++)
        status = cluster_admin(i % CLUSTER_BROKERS, "PUT", TOPIC_PATH "2?authoritative=true",
                               "{\"PULSAR.SHADOW_SOURCE\":\"" TOPIC "\"}");
    cr_assert_eq(status, 204);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/shadowTopics", "[\"" TOPIC "2\"]"), 204);
    cluster_pass_ms(2000);
    publish("1 2,3 4");
    cluster_pass_ms(2000);
    const struct fetching *got = shadow_fetch(EARLIEST(.bytes_max = 1));
    expect_words(got, "0");
    expect_words(got = shadow_fetch(AFTER(got->fetched.last)), "1 2,3 4");
    expect_words(shadow_fetch(AFTER(got->fetched.last)), "");
    cluster_close();
}

Test(sim_fetch, a_broker_without_metadata_does_not_say_where_the_topic_ends) {
    struct fetching stale = {.fetch.range = AFTER(((struct proto_ml_position){1000, 0}))};
    BEGIN(KEEPS_ALL, NUMBERS);
    publish("0");
    unsigned former = cluster_owner(TOPIC);
    producer_close();
    rt_sim_cut(cluster.world.sim, cluster.world.service.sim_node, cluster.brokers[former].sim_node);
    rt_sim_cut(cluster.world.sim, cluster.brokers[former].sim_node, cluster.world.service.sim_node);
    cluster_pass_ms(15000);  // the other broker may have the topic by now, and more messages
    fetching_start(&stale, cluster_service(former, 0));
    cluster_await(&stale.is_done);
    cr_assert(stale.is_refused && !stale.fetch.is_out_of_range, "%s", stale.why);
    rt_sim_heal_all(cluster.world.sim);
    cluster_pass_ms(5000);
    cluster_close();
}

static int32_t record_version(void) {
    struct managed_stats stats;
    managed_ledger_stats(cluster_topic(cluster_owner(TOPIC), TOPIC)->log, &stats);
    return stats.version;
}

Test(sim_fetch, many_starts_behind_the_end_cause_few_writes_of_the_record) {
    enum { FETCHES = 50, PAUSE_MS = 10 };
    static struct fetching all[FETCHES];
    BEGIN(KEEPS_ALL);
    publish("0");
    const int32_t version = record_version();
    for (unsigned i = 0; i < FETCHES; i++) {
        all[i].fetch.range = AFTER(((struct proto_ml_position){1000, i}));
        fetching_start(&all[i], cluster_service(cluster_owner(TOPIC), 0));
        cluster_pass_ms(PAUSE_MS);
    }
    for (unsigned i = 0; i < FETCHES; i++) {
        cluster_await(&all[i].is_done);
        cr_assert(all[i].is_refused && all[i].fetch.is_out_of_range, "%s", all[i].why);
    }
    const int32_t writes = record_version() - version;
    cr_expect(writes > 1 && writes <= FETCHES * PAUSE_MS / MANAGED_PROOF_INTERVAL_MS + 1, "%d",
              writes);
    cluster_close();
}

// WAITING

static void hurry(void *argument) {
    broker_fetch_hurry(argument);
}

static void abandon(void *argument) {
    broker_fetch_abandon(argument);
}

Test(sim_fetch, waits_for_entries_until_its_time_is_over_or_it_is_hurried) {
    struct fetching waiting;
    BEGIN(KEEPS_ALL);
    publish("old");
    for (unsigned broker = 0; broker < CLUSTER_BROKERS; broker++) {
        waiting_start(&waiting, broker, 0);
        publish("a");
        cluster_pass_ms(50);
        expect_words(&waiting, "a");
        waiting_start(&waiting, broker, 10000);
        publish("b c");
        cluster_pass_ms(1000);
        cr_assert(!waiting.is_done);
        cluster_run(waiting.service->loop, hurry, &waiting.fetch);
        cluster_pass_ms(50);
        expect_words(&waiting, "b c");
        waiting_start(&waiting, broker, 0);
        cluster_run(waiting.service->loop, abandon, &waiting.fetch);
        publish("d");
        cluster_pass_ms(50);
        cr_assert(!waiting.is_done);
        waiting_start(&waiting, broker, 0);
        cluster_await(&waiting.is_done);
        expect_words(&waiting, "");
        cr_assert(waiting.took_ms >= 60000 && waiting.took_ms < 60100 && waiting.fetched.is_at_end);
        publish("e");
        expect_words(fetch_here(AFTER(waiting.fetched.last)), "e");
    }
    cluster_close();
}

Test(sim_fetch, reads_no_further_once_it_is_abandoned) {
    struct fetching reading = {0};
    BEGIN(KEEPS_ALL);
    publish("a b c");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    publish("d");
    bookies_each(rt_sim_pause);
    fetching_start(&reading, cluster_service(cluster_owner(TOPIC), 0));
    cluster_pass_ms(100);
    cluster_run(reading.service->loop, abandon, &reading.fetch);
    cluster_pass_ms(100);
    bookies_each(rt_sim_resume);
    cluster_pass_ms(1000);
    const struct broker_topic *topic = cluster_topic(cluster_owner(TOPIC), TOPIC);
    cr_assert(!reading.is_done && (!topic->out || !topic->out->messages.count));
    cluster_close();
}

Test(sim_fetch, ends_when_the_topic_is_unloaded_or_a_broker_ends) {
    struct fetching here, there;
    BEGIN(KEEPS_ALL);
    publish("a");
    unsigned owner = cluster_owner(TOPIC);
    waiting_start(&here, owner, 0);
    waiting_start(&there, !owner, 0);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    cluster_pass_ms(1000);
    expect_refusal(&here, BROKER_REASON_NOT_READY);
    expect_refusal(&there, BROKER_REASON_NOT_READY);
    waiting_start(&there, !owner, 0);
    cluster_stop(!owner);
    expect_refusal(&there, BROKER_REASON_NOT_READY);
    cluster_start(!owner);
    waiting_start(&there, !owner, 0);
    cluster_kill(owner);
    cluster_pass_ms(10000);
    expect_refusal(&there, BROKER_REASON_NOT_READY);
    publish("b");
    expect_words(fetch_here(EARLIEST()), "a b");
    waiting_start(&here, !owner, 0);
    cluster_close();
    expect_refusal(&here, BROKER_REASON_NOT_READY);
}

// FEATURES OF THE TOPIC

struct records_deletion {
    struct broker_offset_query query;
    bool is_done;
};

static void on_records_deleted(struct broker_offset_query *query, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_container_of(query, struct records_deletion, query)->is_done = true;
}

static void records_deletion_start(void *query) {
    broker_offsets_query(cluster_topic(cluster_owner(TOPIC), TOPIC), query);
}

static void records_delete_below(int64_t offset) {
    struct records_deletion deletion = {
        .query = {.query = {BROKER_OFFSET_DELETE_BELOW, .value = offset},
                  .done = on_records_deleted}};
    cluster_run(cluster_topic(cluster_owner(TOPIC), TOPIC)->loop, records_deletion_start,
                &deletion.query);
    cluster_await(&deletion.is_done);
}

Test(sim_fetch, gets_deleted_records_only_if_a_hold_has_not_passed_them) {
    BEGIN(KEEPS_ALL);
    records_delete_below(0);
    publish("a");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/geminga.own.mqtt", NULL), 204);
    publish("b c");
    records_delete_below(2);
    expect_words(fetch_here(EARLIEST()), "b c");
    expect_words(fetch_there(EARLIEST()), "b c");
    cluster_close();
}

Test(sim_fetch, gets_committed_messages_unless_it_asks_for_all) {
    struct fetching waiting;
    BEGIN(KEEPS_ALL, NUMBERS, "--transactionCoordinatorEnabled=true");
    publish("a");
    txn_begin();
    publish("aborted");
    txn_end(false);
    txn_begin();
    publish("open");
    txn_suspend();
    publish("b");
    expect_words(fetch_here(EARLIEST()), "a");
    expect_words(fetch_there(EARLIEST()), "a");
    expect_words(fetch_here(EARLIEST(.reads_uncommitted = true)), "a aborted open b");
    waiting_start(&waiting, cluster_owner(TOPIC), 0);
    txn_end(true);
    cluster_pass_ms(100);
    expect_words(&waiting, "open b");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    publish("c");
    expect_words(fetch_here(EARLIEST(.wait_ms = 5000)), "a open b c");
    expect_words(fetch_there(EARLIEST()), "a open b c");
    cluster_close();
}

Test(sim_fetch, reads_the_compacted_ledger_also_when_the_log_was_trimmed) {
    BEGIN(NUMBERS, "--brokerServiceCompactionThresholdInBytes=1000000");
    publish("k=0 l=1 m=2,n=3 k=4 m=5 l=");
    for (unsigned i = 0; i < 6; i++) publish("z=z");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/compaction", NULL), 204);
    cluster_pass_ms(3000);
    publish("k=13");
    cr_assert_eq(broker_ledger_list_first(ledgers()), 10);
    expect_words(fetch_here(EARLIEST()), "z z 13");
    expect_words(fetch_here(EARLIEST(.reads_compacted = true)), "3 4 5 z 13");
    expect_words(fetch_there(EARLIEST(.reads_compacted = true)), "3 4 5 z 13");
    const struct fetching *got = fetch_here(EARLIEST(.reads_compacted = true, .bytes_max = 1));
    expect_words(fetch_here(AFTER(got->fetched.last, .reads_compacted = true)), "4 5 z 13");
    cluster_close();
}

static void folder_create(void *argument) {
    cr_assert(!rt_dir_create_now(rt_loop_machine(argument), "/tier", NULL));
}

Test(sim_fetch, reads_offloaded_ledgers) {
    BEGIN(KEEPS_ALL, NUMBERS, "--managedLedgerOffloadDriver=filesystem",
          "--fileSystemURI=file:///tier", "--managedLedgerOffloadDeletionLagMs=0",
          "--managedLedgerOffloadAutoTriggerSizeThresholdBytes=0");
    struct rt_loop *loop = cluster_service(cluster_owner(TOPIC), 0)->loop;
    cluster_run(loop, folder_create, loop);
    publish_numbers(0, 25);
    cluster_pass_ms(5000);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    publish("25");
    const struct proto_ml_info *info =
        managed_ledger_info(cluster_topic(cluster_owner(TOPIC), TOPIC)->log);
    cr_assert(info->ledgers[0].offload.bookkeeper_deleted);
    expect_words(fetch_here(EARLIEST(.bytes_max = 1)), "0");
    cr_assert_eq(fetch_here(EARLIEST())->fetched.count, 26);
    cluster_close();
}

Test(sim_fetch, is_charged_to_the_dispatch_rate_of_the_topic) {
    BEGIN(KEEPS_ALL, "--dispatchThrottlingRatePerTopicInMsg=5");
    publish_numbers(0, 30);
    const struct fetching *got = fetch_here(EARLIEST());
    size_t count = got->fetched.count;
    cr_assert(count <= 6 && got->fetched.throttled_ns && !got->fetched.is_at_end);
    uint64_t began_ms = cluster_now_ms();
    while (count < 30) {
        got = fetch_here(AFTER(got->fetched.last, .wait_ms = 10000));
        cr_assert(got->fetched.count);
        count += got->fetched.count;
    }
    cr_assert_geq(cluster_now_ms() - began_ms, 4500);
    cr_assert_eq(cluster_topic(cluster_owner(TOPIC), TOPIC)->out->messages.count, 30);
    cluster_close();
}

Test(sim_fetch, fails_and_skips_nothing_while_the_bookies_are_away) {
    BEGIN(KEEPS_ALL, NUMBERS);
    publish("0 1 2");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    publish("3");
    bookies_each(rt_sim_pause);
    expect_refusal(fetch_here(EARLIEST()), BROKER_REASON_STORAGE);
    expect_refusal(fetch_there(EARLIEST()), BROKER_REASON_STORAGE);
    bookies_each(rt_sim_resume);
    cluster_pass_ms(30000);
    expect_words(fetch_here(EARLIEST()), "0 1 2 3");
    cluster_close();
}

Test(sim_fetch, keeps_a_topic_from_being_deleted_as_unused) {
    struct fetching waiting;
    BEGIN("--brokerDeleteInactiveTopicsEnabled=true",
          "--brokerDeleteInactiveTopicsFrequencySeconds=1",
          "--brokerDeleteInactiveTopicsMaxInactiveDurationSeconds=3");
    publish("a");
    producer_close();
    unsigned owner = cluster_owner(TOPIC);
    for (unsigned i = 0; i < 5; i++) {
        expect_words(fetch_here(EARLIEST()), "a");
        cluster_pass_ms(2000);
    }
    waiting_start(&waiting, owner, 0);
    cr_assert_eq(owner_admin("DELETE", TOPIC_PATH, NULL), 412);
    cluster_await(&waiting.is_done);
    expect_words(&waiting, "");
    cluster_pass_ms(10000);
    cr_assert_null(cluster_topic(owner, TOPIC));
    cluster_close();
}

// PERMISSIONS

static struct broker_principal alice;

static void alice_assume(void *argument) {
    broker_principal_init(&alice, argument, NULL);
    broker_principal_assume(&alice, "alice", NULL);
}

static void alice_end(void *argument) {
    (void)argument;
    broker_principal_fini(&alice);
}

static void alice_fetch(struct fetching *fetching, struct broker_fetch_range range) {
    *fetching = (struct fetching){.fetch = {.range = range, .principal = &alice}};
    fetching_start(fetching, alice.service);
    cluster_pass_ms(1000);
}

Test(sim_fetch, needs_the_permission_to_consume_until_it_ends) {
    static const char *const flags[] = {KEEPS_ALL, TOKEN_FLAGS, NULL};
    static const char grant[] = "/admin/v2/namespaces/public/default/permissions/alice";
    char token[TOKEN_SIZE];
    struct fetching fetching;
    cluster_open(1, flags);
    cluster.token = token_make(token, "admin", 0);
    producer_open();
    publish("a");
    struct broker_service *service = cluster_service(cluster_owner(TOPIC), 1);
    cluster_run(service->loop, alice_assume, service);
    alice_fetch(&fetching, EARLIEST());
    expect_refusal(&fetching, BROKER_REASON_NOT_AUTHORIZED);
    cr_assert_eq(owner_admin("POST", grant, "[\"consume\"]"), 204);
    cluster_pass_ms(100);
    alice_fetch(&fetching, EARLIEST());
    expect_words(&fetching, "a");
    alice_fetch(&fetching, RANGE(.start = BROKER_FETCH_LATEST, .wait_ms = 60000));
    cr_assert(!fetching.is_done);
    cr_assert_eq(owner_admin("DELETE", grant, NULL), 204);
    cluster_pass_ms(1000);
    expect_refusal(&fetching, BROKER_REASON_NOT_AUTHORIZED);
    cluster_run(service->loop, alice_end, NULL);
    cluster_close();
}
