// Fetch: waiting, limits, sessions, transactions, and the errors of bad days.
#include <stdio.h>

#include "broker/storage/log/managed_proof.h"
#include "broker/storage/log/managed_stats.h"
#include "tests/sim/kafka/reading.h"

static void wait_begin(int64_t offset, int32_t min_bytes) {
    struct proto_kafka_fetch_request *request = reading_request(offset);
    request->max_wait_ms = 20000;
    request->min_bytes = min_bytes;
    sim_kafka_send(&reading, &proto_kafka_fetch_api, READING_VERSION, request);
    cluster_pass_ms(3000);
    cr_assert(!sim_kafka_has_response(&reading));
}

static const char *wait_ends_at_once(void) {
    cluster_pass_ms(50);
    cr_assert(sim_kafka_has_response(&reading));
    return reading_text(reading_partition(sim_kafka_receive(&reading)));
}

static const char *text_of(const struct proto_kafka_fetch_request *request) {
    return reading_text(reading_partition(reading_call(request)));
}

Test(sim_kafka_fetch, waits_for_enough_bytes_or_for_its_time) {
    BEGIN(SIM_KAFKA_FLAGS);
    reading_find_leader();
    wait_begin(0, 1);
    publish("a");
    cr_assert_str_eq(wait_ends_at_once(), "0:a");
    wait_begin(0, 1000);
    publish_bytes(1000);
    cr_assert(strncmp(wait_ends_at_once(), "0:a 1:xxx", 9) == 0);
    wait_begin(2, 1000);
    publish("b");
    cluster_pass_ms(16000);
    cr_assert(!sim_kafka_has_response(&reading));
    cluster_pass_ms(1000);
    cr_assert_str_eq(wait_ends_at_once(), "2:b");
    reading_close();
}

Test(sim_kafka_fetch, does_not_wait_with_records_while_the_memory_of_its_tenant_is_scarce) {
    struct rt_charge charge = {0};
    BEGIN(SIM_KAFKA_FLAGS);
    publish("a");
    reading_find_leader();
    wait_begin(0, 1000);
    const struct broker_topic *topic = cluster_topic(cluster_owner(TOPIC), TOPIC);
    struct rt_budget *budget = rt_flight_budget(topic->loop, topic->account);
    rt_charge_set(&charge, budget, rt_budget_room(budget) / 8 * 5);
    cluster_pass_ms(100);
    cr_assert_str_eq(wait_ends_at_once(), "0:a");
    rt_charge_end(&charge);
    reading_close();
}

Test(sim_kafka_fetch, an_unload_ends_the_wait_and_a_stop_does_not_wait_for_it) {
    BEGIN(SIM_KAFKA_FLAGS);
    reading_find_leader();
    wait_begin(0, 1);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    cr_assert_str_eq(wait_ends_at_once(), "error 6");
    wait_begin(0, 1);
    uint64_t began_ms = cluster_now_ms();
    cluster_stop(reading.broker);
    cr_assert_lt(cluster_now_ms() - began_ms, 10000);
    reading_close();
}

Test(sim_kafka_fetch, the_first_batch_may_exceed_the_limits) {
    BEGIN(SIM_KAFKA_FLAGS);
    publish("a,b c d e");
    reading_find_leader();
    struct proto_kafka_fetch_request *request = reading_request(1);
    request->max_bytes = 0;
    cr_assert_str_eq(text_of(request), "0:a 1:b");
    request = reading_request(2);
    request->topics->partitions->partition_max_bytes = 1;
    cr_assert_str_eq(text_of(request), "2:c");
    request->topics->partitions->partition_max_bytes = 200;
    cr_assert_str_eq(text_of(request), "2:c 3:d");
    reading_close();
}

static unsigned log_reads_of_fetch(int64_t offset, int32_t max_bytes) {
    struct proto_kafka_fetch_request *request = reading_request(offset);
    request->max_bytes = max_bytes;
    unsigned before = reading_log_reads;
    cr_assert_eq(reading_partition(reading_call(request))->error_code, 0);
    return reading_log_reads - before;
}

// After a small entry, another one of its size would still fit into the response.
Test(sim_kafka_fetch, begins_no_read_for_the_last_bytes_of_a_response) {
    BEGIN(SIM_KAFKA_FLAGS, "--managedLedgerMaxEntriesPerLedger=1000");
    for (unsigned i = 0; i < 60; i++) publish_bytes(i % 2 ? 10 : 1500);
    reading_find_leader();
    (void)log_reads_of_fetch(0, 1 << 20);  // counts the offsets, and finds the mean size
    unsigned reads = 0;
    for (int32_t max_bytes = 32000; max_bytes < 35000; max_bytes += 400)
        reads += log_reads_of_fetch(0, max_bytes);
    cr_assert_leq(reads, 30, "%u reads", reads);  // filling the last bytes would take 41
    reading_close();
}

static const struct proto_kafka_fetch_response_partition *committed_from(int64_t offset) {
    struct proto_kafka_fetch_request *request = reading_request(offset);
    request->isolation_level = 1;
    request->max_wait_ms = 500;
    return reading_partition(reading_call(request));
}

Test(sim_kafka_fetch, read_committed_ends_at_an_open_transaction_and_passes_an_aborted_one) {
    BEGIN(SIM_KAFKA_FLAGS, "--transactionCoordinatorEnabled=true");
    cr_assert_str_eq(reading_from(0), "");
    publish("a,b");
    txn_begin();
    publish("open");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    cr_assert_str_eq(reading_from(0), "0:a 1:b 2:open");
    const struct proto_kafka_fetch_response_partition *partition = committed_from(0);
    cr_assert(partition->last_stable_offset == 2 && partition->high_watermark == 3);
    cr_assert_str_eq(reading_text(partition), "0:a 1:b");
    cr_assert_str_eq(reading_text(committed_from(3)), "");
    txn_end(false);
    cr_assert_str_eq(reading_text(committed_from(2)), "3:-");
    txn_begin();
    publish("kept");
    txn_end(true);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    cr_assert_str_eq(reading_from(2), "2:open 4:kept 5:-");
    cr_assert_str_eq(reading_text(committed_from(2)), "4:kept 5:-");
    reading_close();
}

Test(sim_kafka_fetch, a_session_names_only_partitions_with_news) {
    BEGIN(SIM_KAFKA_FLAGS);
    reading_find_leader();
    struct proto_kafka_fetch_request *request = reading_request(0);
    request->session_epoch = 0;
    request->session_id = reading_call(request)->session_id;
    cr_assert_gt(request->session_id, 0);
    request->topics_count = 0;
    request->session_epoch = 1;
    cr_assert_eq(reading_call(request)->responses_count, 0);
    cr_assert_eq(reading_call(request)->error_code, PROTO_KAFKA_INVALID_FETCH_SESSION_EPOCH);
    publish("a");
    for (request->session_epoch = 2; request->session_epoch < 4; request->session_epoch++)
        cr_assert_str_eq(text_of(request), "0:a", "it is sent until the client moves on");
    int32_t index = 0;
    *SIM_KAFKA_ONE(&reading.arena, request, forgotten_topics_data, fetch_request_forgotten_topic) =
        (struct proto_kafka_fetch_request_forgotten_topic){
            .topic = RT_BYTES_LITERAL("t"), .partitions = &index, .partitions_count = 1};
    const struct proto_kafka_fetch_response *response = reading_call(request);
    cr_assert(!response->error_code && !response->responses_count);
    request->session_id ^= 1;
    cr_assert_eq(reading_call(request)->error_code, PROTO_KAFKA_FETCH_SESSION_ID_NOT_FOUND);
    reading_close();
}

Test(sim_kafka_fetch, names_what_is_certainly_wrong_and_creates_no_topic) {
    BEGIN(SIM_KAFKA_FLAGS);
    publish("a");
    cr_assert_str_eq(reading_from(2), "error 1");
    cr_assert_str_eq(reading_from(INT64_MIN), "error 1");
    struct proto_kafka_fetch_request *request = reading_request(0);
    request->topics->partitions->partition = 1;
    cr_assert_str_eq(text_of(request), "error 3");
    request = reading_request(0);
    request->topics->topic = RT_BYTES_LITERAL("absent");
    for (unsigned i = 0; i < 2; i++) cr_assert_str_eq(text_of(request), "error 3");
    reading.broker = !reading.broker;
    cr_assert_str_eq(text_of(reading_request(2)), "error 6");
    reading_close();
}

Test(sim_kafka_fetch, a_broker_that_has_lost_the_topic_unawares_calls_no_offset_out_of_range) {
    BEGIN(SIM_KAFKA_FLAGS);
    publish("a");
    cr_assert_str_eq(reading_from(0), "0:a");
    struct rt_sim_node *owner = cluster.brokers[reading.broker].sim_node;
    rt_sim_cut(cluster.world.sim, owner, cluster.world.service.sim_node);
    // The other broker would tell it to step aside.
    rt_sim_cut(cluster.world.sim, owner, cluster.brokers[!reading.broker].sim_node);
    for (unsigned i = 0; i < 15; i++) {
        const char *text = text_of(reading_request(2));
        cr_assert(!*text || strcmp(text, "error 6") == 0, "%s", text);
        cluster_pass_ms(1000);
    }
    rt_sim_heal_all(cluster.world.sim);
    reading_close();
}

static int32_t record_version(void) {
    struct managed_stats stats;
    managed_ledger_stats(cluster_topic(cluster_owner(TOPIC), TOPIC)->log, &stats);
    return stats.version;
}

Test(sim_kafka_fetch, repeated_fetches_behind_the_end_write_the_record_at_a_bounded_rate) {
    BEGIN(SIM_KAFKA_FLAGS);
    publish("a");
    cr_assert_str_eq(reading_from(0), "0:a");
    const int32_t version = record_version();
    const uint64_t begin_ns = rt_sim_now(cluster.world.sim);
    for (unsigned i = 0; i < 20; i++) cr_assert_str_eq(reading_from(2), "error 1");
    const uint64_t passed_ms = (rt_sim_now(cluster.world.sim) - begin_ns) / RT_NS_PER_MS;
    cr_expect_leq((uint64_t)(record_version() - version),
                  passed_ms / MANAGED_PROOF_INTERVAL_MS + 2);
    reading_close();
}

Test(sim_kafka_fetch, entries_that_cannot_be_read_are_no_gap) {
    BEGIN(SIM_KAFKA_FLAGS);
    publish("a b");
    cr_assert_str_eq(reading_from(2), "");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    cr_assert_str_eq(reading_from(2), "");
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++)
        rt_sim_crash(cluster.world.sim_nodes[i], RT_SIM_KILL);
    const char *text = "";
    for (unsigned i = 0; i < 100 && !*text; i++, cluster_pass_ms(1000)) text = reading_from(0);
    cr_assert_str_eq(text, "error 56");
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_start(cluster.world.sim_nodes[i]);
    cluster_pass_ms(20000);
    cr_assert_str_eq(reading_from(0), "0:a 1:b");
    reading_close();
}

Test(sim_kafka_fetch, the_bounds_are_current_while_a_read_hangs) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL);
    publish("a b c");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    cr_assert_str_eq(reading_from(3), "");
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_pause(cluster.world.sim_nodes[i]);
    cr_assert_str_eq(reading_from(2), "");
    cr_assert_eq(reading_delete_below(1), 1);
    cr_assert_eq(reading_partition(reading_call(reading_request(2)))->log_start_offset, 1);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_resume(cluster.world.sim_nodes[i]);
    cluster_pass_ms(100);
    cr_assert_str_eq(reading_from(2), "2:c");
    reading_close();
}

Test(sim_kafka_fetch, a_dispatch_rate_slows_it_and_is_named_as_throttle_time) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL, "--dispatchThrottlingRatePerTopicInMsg=5");
    publish_numbers(0, 30);
    reading_find_leader();
    uint64_t began_ms = cluster_now_ms();
    for (int64_t offset = 0; offset < 30;) {
        struct proto_kafka_fetch_request *request = reading_request(offset);
        request->max_wait_ms = 10000;
        const struct proto_kafka_fetch_response *response = reading_call(request);
        const char *text = reading_text(reading_partition(response));
        cr_assert(strchr(text, ':') && (offset || response->throttle_time_ms > 0));
        for (; *text; text++) offset += *text == ':';
    }
    cr_assert_geq(cluster_now_ms() - began_ms, 4500);
    cr_assert_eq(cluster_topic(reading.broker, TOPIC)->out->messages.count, 30);
    reading_close();
}

Test(sim_kafka_fetch, partitions_of_all_loops_take_turns_within_the_limit) {
    enum { PARTITIONS = 6 };
    static const char *const flags[] = {SIM_KAFKA_FLAGS, NULL};
    cluster_open(1, flags);
    cluster_stop(1);
    cr_assert_eq(cluster_admin(0, "PUT", TOPIC_PATH "/partitions", "6"), 204);
    producer_open();
    for (unsigned i = 0; i < 60; i++) {
        char word[16];
        snprintf(word, sizeof(word), "%u=v", i);
        publish(word);
    }
    struct proto_kafka_fetch_request *request = reading_request(0);
    request->max_bytes = 1;
    request->topics->partitions_count = PARTITIONS;
    request->topics->partitions =
        PROTO_KAFKA_NEW(&reading.arena, fetch_request_partition, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) request->topics->partitions[i].partition = i;
    unsigned served = 0;
    for (request->session_epoch = 0; request->session_epoch < 3 * PARTITIONS;
         request->session_epoch++) {
        const struct proto_kafka_fetch_response *response = reading_call(request);
        unsigned batches = 0;
        cr_assert_eq(response->responses_count, 1);
        for (size_t i = 0; i < response->responses->partitions_count; i++) {
            const struct proto_kafka_fetch_response_partition *partition =
                &response->responses->partitions[i];
            if (!*reading_text(partition)) continue;
            cr_assert_str_eq(reading_text(partition), "0:v");
            served |= 1u << partition->partition_index;
            batches++;
        }
        cr_assert_eq(batches, 1);
        request->session_id = response->session_id;
        request->topics_count = 0;
    }
    cr_assert_eq(served, (1u << PARTITIONS) - 1);
    reading_close();
}
