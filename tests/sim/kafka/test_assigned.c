// Time and faults in share groups and in consumer groups that the broker assigns.
#include <assert.h>

#include "broker/listeners/kafka/assigned/config_values.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/topic/blocked_reason.h"
#include "proto/kafka/assigned.h"
#include "proto/kafka/configs.h"
#include "proto/kafka/shares.h"
#include "proto/pulsar/pulsar.h"
#include "tests/lib/seeds.h"
#include "tests/sim/kafka/members.h"

enum { ACCEPT = 1, RELEASE, REJECT, RENEW };
enum { RESOURCE_GROUP = 32, WAIT_MS = 500 };

static void configure(const char *name, const char *value) {
    struct proto_kafka_incremental_alter_configs_request_config config = {
        rt_bytes_of(name), .value = rt_bytes_of(value)};
    struct proto_kafka_incremental_alter_configs_request_resource resource = {
        RESOURCE_GROUP, rt_bytes_of(GROUP), &config, 1};
    const struct proto_kafka_incremental_alter_configs_request request = {&resource, 1, false};
    cr_assert_eq(
        SIM_KAFKA_CALL(&reading, incremental_alter_configs, 1, &request)->responses->error_code, 0);
}

// CONSUMER GROUPS

static int16_t commit(const struct member *member, int32_t epoch) {
    struct proto_kafka_offset_commit_request *request =
        sim_kafka_offset_commit(&reading.arena, GROUP, (struct sim_kafka_partition){"t", 0}, 0);
    request->member_id = id_of(member);
    request->generation_id_or_member_epoch = epoch;
    return SIM_KAFKA_CALL(&reading, offset_commit, 9, request)->topics->partitions->error_code;
}

// Anna has been sent both partitions when Bert joins.
static void rebalance_begin(void) {
    static const char *const flags[] = {SIM_KAFKA_FLAGS, NULL};
    cluster_open(1, flags);
    cr_assert_eq(cluster_admin(0, "PUT", TOPIC_PATH "/partitions", "2"), 204);
    cr_assert(!beat(anna, 0) && anna->partitions == 2);
    cr_assert(!beat(bert, 0) && bert->partitions == 0);
}

// Anna has both partitions, and is told to give one up for Bert.
static void revocation_begin(void) {
    rebalance_begin();
    cr_assert(!beat(anna, 2) && anna->partitions == 1 && anna->epoch == 1);
}

// Anna reports nothing while she is still taking both partitions.
Test(sim_kafka_assigned, a_partition_that_is_not_reported_yet_is_not_given_up) {
    rebalance_begin();
    cr_assert(!beat(anna, 0) && !beat(bert, 0));
    cr_assert_eq(bert->partitions, 0);
    broker_restart(reading.broker);
    cr_assert(!beat(bert, 0));
    cluster_pass_ms(1000);  // the new coordinator makes its plan
    cr_assert(!beat(anna, 0) && anna->partitions == 2);
    cr_assert(!beat(bert, 0) && bert->partitions == 0);
    cr_assert(!beat(anna, 2) && anna->partitions == 1);
    cr_assert(!beat(anna, 1) && !beat(bert, 0) && bert->partitions == 1);
    stage_close();
}

// Anna is told of the revocation before she has taken the partitions. After an error she sends all
// fields, with the assignment that she had before.
Test(sim_kafka_assigned, a_report_of_an_earlier_assignment_confirms_no_revocation) {
    rebalance_begin();
    const struct proto_kafka_consumer_group_heartbeat_request unchanged = {
        rt_bytes_of(GROUP), id_of(anna), anna->epoch, .rebalance_timeout_ms = -1};
    const struct proto_kafka_assignment *told =
        heartbeat(&proto_kafka_consumer_group_heartbeat_api, &unchanged).assignment;
    cr_assert(told && told->topic_partitions->partitions_count == 1);
    cr_assert(!beat(anna, 0) && !beat(bert, 0));
    cr_assert_eq(bert->partitions, 0);
    cr_assert(!beat(anna, 2) && !beat(bert, 0) && bert->partitions == 0);
    cr_assert(!beat(anna, 1) && !beat(bert, 0) && bert->partitions == 1);
    stage_close();
}

// A heartbeat with only the changed fields. `owned` is the member's one partition, or NULL. Returns
// how many partitions the answer assigns, or -1 if it has no assignment.
static int brief_beat(const struct member *member, int32_t *owned) {
    struct proto_kafka_topic_id_partitions partitions = {topic_id, owned, 1};
    const struct proto_kafka_consumer_group_heartbeat_request request = {
        rt_bytes_of(GROUP),
        id_of(member),
        member->epoch,
        .rebalance_timeout_ms = -1,
        .topic_partitions = owned ? &partitions : NULL,
        .topic_partitions_count = owned != NULL};
    const struct proto_kafka_consumer_group_heartbeat_response response =
        heartbeat(&proto_kafka_consumer_group_heartbeat_api, &request);
    cr_assert_eq(response.error_code, 0);
    if (!response.assignment) return -1;
    return response.assignment->topic_partitions_count
               ? (int)response.assignment->topic_partitions->partitions_count
               : 0;
}

// After a time-out librdkafka repeats a heartbeat as it was, and not with all fields.
Test(sim_kafka_assigned, an_assignment_is_repeated_until_the_member_reports_it) {
    rebalance_begin();
    cr_assert(!beat(anna, 2));
    cr_assert_eq(brief_beat(anna, NULL), 1);
    cr_assert(!beat(anna, 1));
    cr_assert_eq(brief_beat(anna, NULL), -1);
    cr_assert_eq(brief_beat(bert, NULL), 1);
    cr_assert_eq(brief_beat(bert, NULL), 1);
    broker_restart(reading.broker);
    cr_assert_eq(brief_beat(bert, NULL), 1);
    cr_assert_eq(brief_beat(bert, &(int32_t){1}), -1);
    cr_assert_eq(brief_beat(bert, NULL), -1);
    stage_close();
}

Test(sim_kafka_assigned, partitions_of_a_deleted_topic_need_no_report) {
    rebalance_begin();
    cr_assert_eq(cluster_admin(0, "DELETE", TOPIC_PATH "/partitions", NULL), 204);
    cluster_pass_ms(3000);
    cr_assert(!beat(anna, 0) && anna->partitions == 0 && anna->epoch == 3);
    stage_close();
}

Test(sim_kafka_assigned, a_revocation_goes_on_at_the_next_coordinator) {
    revocation_begin();
    broker_restart(reading.broker);
    cr_assert(!beat(bert, 0) && bert->partitions == 0);
    cr_assert_eq(commit(anna, 1), 0);
    cluster_pass_ms(1000);
    cr_assert(!beat(anna, 1) && anna->partitions == 1 && anna->epoch == 2);
    cr_assert(!beat(bert, 0) && bert->partitions == 1 && bert->epoch == 2);
    cr_assert_eq(commit(anna, 1), PROTO_KAFKA_STALE_MEMBER_EPOCH);
    cr_assert_eq(commit(anna, 2), 0);
    stage_close();
}

Test(sim_kafka_assigned, members_that_are_slow_or_silent_are_removed) {
    revocation_begin();
    configure("consumer.session.timeout.ms", "20000");
    cluster_pass_ms(8000);
    cr_assert(!beat(anna, 2) && !beat(bert, 0) && bert->partitions == 0);
    cluster_pass_ms(4000);
    cr_assert_eq(beat(anna, 2), PROTO_KAFKA_UNKNOWN_MEMBER_ID);
    cr_assert(!beat(bert, 0) && bert->partitions == 2);
    cluster_pass_ms(19000);
    cr_assert(!beat(bert, 2));
    cluster_pass_ms(21000);
    cr_assert_eq(beat(bert, 2), PROTO_KAFKA_UNKNOWN_MEMBER_ID);
    stage_close();
}

// REMOVING MEMBERS

static int16_t instance_join(const struct member *member) {
    const struct proto_kafka_consumer_group_heartbeat_request request = {
        rt_bytes_of(GROUP),
        id_of(member),
        .instance_id = rt_bytes_of("pod"),
        .rebalance_timeout_ms = 10000,
        .subscribed_topic_regex = rt_bytes_of("t"),
        .topic_partitions = &(struct proto_kafka_topic_id_partitions){.partitions_count = 0}};
    return heartbeat(&proto_kafka_consumer_group_heartbeat_api, &request).error_code;
}

Test(sim_kafka_assigned, leave_group_removes_members_for_good) {
    revocation_begin();
    cr_assert_eq(leave(id_of(anna), NULL), 0);
    cr_assert_eq(leave(id_of(anna), NULL), PROTO_KAFKA_UNKNOWN_MEMBER_ID);
    broker_restart(reading.broker);
    cr_assert_eq(beat(anna, 1), PROTO_KAFKA_UNKNOWN_MEMBER_ID);
    cr_assert_eq(instance_join(anna), 0);
    cr_assert_eq(instance_join(&members[2]), PROTO_KAFKA_UNRELEASED_INSTANCE_ID);
    cr_assert_eq(leave(id_of(bert), "pod"), PROTO_KAFKA_FENCED_INSTANCE_ID);
    cr_assert_eq(leave(rt_bytes_of(""), "pod"), 0);
    cr_assert_eq(instance_join(&members[2]), 0);
    struct proto_kafka_offset_commit_request *late =
        sim_kafka_offset_commit(&reading.arena, GROUP, (struct sim_kafka_partition){"t", 0}, 0);
    late->member_id = id_of(anna);
    late->group_instance_id = rt_bytes_of("pod");
    cr_assert_eq(SIM_KAFKA_CALL(&reading, offset_commit, 7, late)->topics->partitions->error_code,
                 PROTO_KAFKA_FENCED_INSTANCE_ID);
    stage_close();
}

// PATTERNS

// The member keeps what it has. Returns how many partitions it has then.
static size_t pattern_beat(struct member *member) {
    struct proto_kafka_consumer_group_heartbeat_request request = {
        rt_bytes_of(GROUP), id_of(member), member->epoch, .rebalance_timeout_ms = 10000};
    struct proto_kafka_topic_id_partitions none = {0};
    if (!member->epoch) {
        request.subscribed_topic_regex = rt_bytes_of("t.*");
        request.topic_partitions = &none;
    }
    const struct proto_kafka_consumer_group_heartbeat_response response =
        heartbeat(&proto_kafka_consumer_group_heartbeat_api, &request);
    cr_assert_eq(response.error_code, 0);
    member->epoch = response.member_epoch;
    if (response.assignment && response.assignment->topic_partitions_count)
        member->partitions = response.assignment->topic_partitions->partitions_count;
    return member->partitions;
}

static void patterns_begin(void) {
    static const char *const flags[] = {SIM_KAFKA_FLAGS, NULL};
    cluster_open(1, flags);
    cr_assert(!pattern_beat(anna) && !pattern_beat(bert));
    cluster_pass_ms(5000);
    cr_assert_eq(cluster_admin(0, "PUT", TOPIC_PATH "/partitions", "4"), 204);
    cr_assert_eq(pattern_beat(anna), 0);
    cluster_pass_ms(4000);
    cr_assert_eq(pattern_beat(anna), 0);
}

Test(sim_kafka_assigned, a_new_topic_of_a_pattern_is_divided_without_a_revocation) {
    patterns_begin();
    cr_assert_leq(pattern_beat(bert), 2);
    cluster_pass_ms(1000);
    cr_assert(pattern_beat(anna) == 2 && pattern_beat(bert) == 2);
    stage_close();
}

Test(sim_kafka_assigned, a_silent_member_withholds_a_new_topic_for_two_intervals_at_most) {
    patterns_begin();
    cluster_pass_ms(7000);
    cr_assert_eq(pattern_beat(anna), 4);
    stage_close();
}

// SHARE GROUPS

static void group_open(const char *start) {
    struct rt_bytes topic = rt_bytes_of("t");
    const struct proto_kafka_share_group_heartbeat_request request = {
        rt_bytes_of(GROUP), id_of(anna), .subscribed_topic_names = &topic,
        .subscribed_topic_names_count = 1};
    cr_assert_eq(heartbeat(&proto_kafka_share_group_heartbeat_api, &request).error_code, 0);
    configure("share.auto.offset.reset", start);
}

static void fetch_send(struct member *member, int32_t count, int32_t wait_ms) {
    struct proto_kafka_share_topic topic = {topic_id, &(struct proto_kafka_share_partition){0}, 1};
    if (!member->epoch)
        sim_kafka_find_leader(&member->client, (struct sim_kafka_partition){"t", 0});
    const struct proto_kafka_share_fetch_request request = {
        rt_bytes_of(GROUP),     id_of(member),        member->epoch++,         wait_ms,
        .max_bytes = INT32_MAX, .max_records = count, .share_acquire_mode = 1, .topics = &topic,
        .topics_count = 1};
    sim_kafka_send(&member->client, &proto_kafka_share_fetch_api, 2, &request);
}

static const struct proto_kafka_share_fetch_response_partition *fetch(struct member *member,
                                                                      int32_t count) {
    for (unsigned attempt = 0;; attempt++, cluster_pass_ms(PAUSE_MS)) {
        cr_assert_lt(attempt, ATTEMPTS);
        fetch_send(member, count, WAIT_MS);
        const struct proto_kafka_share_fetch_response *response =
            sim_kafka_receive(&member->client);
        if (response && !response->error_code && !response->responses->partitions->error_code)
            return response->responses->partitions;
        member->epoch = 0;
    }
}

// `wanted` has "OFFSET:VALUE#DELIVERIES " for each acquired record.
static void expect(struct member *member, int32_t count, const char *wanted) {
    const char *got = "";
    for (unsigned round = 0; round < 4 && count; round++) {
        const struct proto_kafka_share_fetch_response_partition *part = fetch(member, count);
        const char *records =
            reading_text(&(struct proto_kafka_fetch_response_partition){.records = part->records});
        for (size_t i = 0; i < part->acquired_records_count; i++) {
            const struct proto_kafka_share_fetch_response_acquired *run =
                &part->acquired_records[i];
            for (long long at = run->first_offset; at <= run->last_offset; at++, count--) {
                const char *word = strstr(records, rt_arena_print(&reading.arena, "%lld:", at));
                cr_assert(word, "%lld is not in %s", at, records);
                got = rt_arena_print(&reading.arena, "%s%.*s#%d ", got, (int)strcspn(word, " "),
                                     word, run->delivery_count);
            }
        }
    }
    cr_assert_str_eq(got, wanted);
}

static void ack_send(struct member *member, int64_t offset, int8_t type) {
    struct proto_kafka_acknowledgement_batch batch = {offset, offset, &type, 1};
    struct proto_kafka_share_topic topic = {topic_id,
                                            &(struct proto_kafka_share_partition){0, &batch, 1}, 1};
    const struct proto_kafka_share_acknowledge_request request = {
        rt_bytes_of(GROUP), id_of(member), member->epoch++, type == RENEW, &topic, 1};
    sim_kafka_send(&member->client, &proto_kafka_share_acknowledge_api, 2, &request);
}

static int ack_receive(struct member *member) {
    const struct proto_kafka_share_acknowledge_response *response =
        sim_kafka_receive(&member->client);
    if (!response) return PROTO_KAFKA_NETWORK_EXCEPTION;
    return response->error_code ? response->error_code
                                : response->responses->partitions->error_code;
}

static int ack(struct member *member, int64_t offset, int8_t type) {
    ack_send(member, offset, type);
    return ack_receive(member);
}

Test(sim_kafka_shares, locks_end_with_their_time_or_their_session) {
    BEGIN(SIM_KAFKA_FLAGS);
    cr_assert_str_eq(reading_from(0), "");
    publish("old");
    group_open("latest");
    configure("share.record.lock.duration.ms", "10000");
    expect(anna, 1, "");
    publish("a,b,c");
    expect(anna, 2, "1:a#1 2:b#1 ");
    expect(bert, 1, "3:c#1 ");
    cr_assert_eq(ack(bert, 1, ACCEPT), PROTO_KAFKA_INVALID_RECORD_STATE);
    cluster_pass_ms(7000);
    cr_assert(!ack(anna, 1, RENEW) && !ack(bert, 3, REJECT));
    cluster_pass_ms(4000);
    cr_assert_eq(ack(anna, 2, ACCEPT), PROTO_KAFKA_INVALID_RECORD_STATE);
    expect(bert, 9, "2:b#2 ");
    sim_kafka_close(&anna->client);
    expect(bert, 1, "1:a#2 ");
    bert->epoch++;
    cr_assert_eq(ack(bert, 1, ACCEPT), PROTO_KAFKA_INVALID_SHARE_SESSION_EPOCH);
    bert->epoch = -1;
    cr_assert_eq(ack(bert, 1, ACCEPT), 0);
    expect(anna, 9, "2:b#3 ");
    fetch_send(anna, 1, 50000);
    cluster_pass_ms(100);
    uint64_t began_ms = cluster_now_ms();
    cluster_stop(anna->client.broker);
    cr_assert_lt(cluster_now_ms() - began_ms, 10000);
    stage_close();
}

Test(sim_kafka_shares, parts_of_batches_and_counts_outlast_a_kill) {
    BEGIN(SIM_KAFKA_FLAGS);
    cr_assert_str_eq(reading_from(0), "");
    publish("x,a,b,c d");
    cr_assert_eq(reading_delete_below(1), 1);
    group_open("earliest");
    configure("share.delivery.count.limit", "2");
    expect(anna, 4, "1:a#1 2:b#1 3:c#1 4:d#1 ");
    cr_assert(!ack(anna, 2, ACCEPT) && !ack(anna, 3, RELEASE));
    broker_restart(anna->client.broker);
    expect(bert, 9, "1:a#1 3:c#2 4:d#1 ");
    cr_assert(!ack(bert, 3, RELEASE));
    expect(bert, 9, "");
    stage_close();
}

Test(sim_kafka_shares, the_isolation_level_decides_about_transactions) {
    BEGIN(SIM_KAFKA_FLAGS, "--transactionCoordinatorEnabled=true");
    cr_assert_str_eq(reading_from(0), "");
    group_open("earliest");
    txn_begin();
    publish("open");
    expect(anna, 1, "0:open#1 ");
    publish("ahead");
    configure("share.isolation.level", "read_committed");
    expect(bert, 9, "");
    txn_end(false);
    txn_begin();
    publish("good");
    expect(bert, 9, "");
    txn_end(true);
    expect(bert, 9, "3:good#1 ");
    stage_close();
}

Test(sim_kafka_shares, a_confirmed_isolation_level_holds_for_a_running_member) {
    BEGIN(SIM_KAFKA_FLAGS, "--transactionCoordinatorEnabled=true");
    cr_assert_str_eq(reading_from(0), "");
    group_open("earliest");
    expect(anna, 1, "");
    fetch_send(anna, 1, 30000);
    configure("share.isolation.level", "read_committed");
    txn_begin();
    publish("aborted");
    const struct proto_kafka_share_fetch_response *response = sim_kafka_receive(&anna->client);
    cr_assert(!response->responses_count ||
              !response->responses->partitions->acquired_records_count);
    txn_end(false);
    expect(anna, 1, "");
    stage_close();
}

Test(sim_kafka_shares, the_expiry_of_subscriptions_spares_a_group) {
    BEGIN(SIM_KAFKA_FLAGS, "--subscriptionExpirationTimeMinutes=1");
    cr_assert_str_eq(reading_from(0), "");
    group_open("latest");
    expect(anna, 1, "");
    sim_kafka_close(&anna->client);
    publish("waiting");
    cluster_pass_ms(400000);
    expect(bert, 1, "0:waiting#1 ");
    stage_close();
}

// The log is replaced by the compacted ledger, and deleted.
static void compacted_publish(const char *words) {
    cr_assert_eq(
        owner_admin("PUT", TOPIC_PATH "/properties",
                    "{\"kafka.cleanup.policy\":\"compact,delete\",\"kafka.segment.ms\":\"1000\"}"),
        204);
    publish(words);
    cluster_pass_ms(70000);
    const struct broker_topic *topic = cluster_topic(cluster_owner(TOPIC), TOPIC);
    cr_assert_eq(managed_ledger_bytes_behind(topic->log, 0), 0);
}

Test(sim_kafka_shares, compacted_records_are_lent_and_their_acknowledgements_outlast_a_kill) {
    BEGIN(SIM_KAFKA_FLAGS);
    cr_assert_str_eq(reading_from(0), "");
    compacted_publish("a=old 0=gone,b=b,c=c d=d a=a");
    cr_assert_eq(reading_delete_below(2), 2);
    publish("e=e");
    group_open("earliest");
    expect(anna, 4, "2:b#1 3:c#1 4:d#1 5:a#1 ");
    cr_assert(!ack(anna, 3, ACCEPT) && !ack(anna, 4, ACCEPT) && !ack(anna, 5, RELEASE));
    broker_restart(anna->client.broker);
    expect(bert, 9, "2:b#1 5:a#2 ");
    cr_assert(!ack(bert, 2, ACCEPT) && !ack(bert, 5, ACCEPT));
    expect(bert, 9, "6:e#1 ");
    broker_restart(bert->client.broker);
    expect(anna, 9, "6:e#1 ");
    stage_close();
}

static void on_chunk_stored(struct managed_add *add, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_free(add);
}

// Two small chunks that announce a message above 256 MiB.
static void huge_append(void *argument) {
    const struct broker_topic *topic = argument;
    for (int32_t i = 0; i < 2; i++) {
        struct rt_buf bytes = {0};
        struct rt_writer w = rt_writer_into(&bytes);
        const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                       .publish_time =
                                                           broker_stats_now_ms(topic->topics),
                                                       .partition_key = RT_BYTES_LITERAL("k"),
                                                       .has_partition_key = true,
                                                       .uuid = RT_BYTES_LITERAL("u"),
                                                       .has_uuid = true,
                                                       .chunk_id = i,
                                                       .has_chunk_id = true,
                                                       .num_chunks_from_msg = 2,
                                                       .has_num_chunks_from_msg = true,
                                                       .total_chunk_msg_size = 300 << 20,
                                                       .has_total_chunk_msg_size = true};
        proto_pulsar_entry_encode(&metadata, RT_BYTES_LITERAL("x"), &w);
        rt_buf_append(&bytes, RT_BYTES_LITERAL("x"));
        struct rt_slice entry =
            rt_slice_copy(rt_loop_slabs(topic->loop), NULL, rt_buf_bytes(&bytes));
        cr_assert(
            !managed_ledger_append(topic->log, RT_NEW(struct managed_add), entry, on_chunk_stored));
        rt_slice_drop(&entry);
        rt_buf_fini(&bytes);
    }
}

Test(sim_kafka_shares, a_group_names_the_compacted_message_that_is_too_large_for_it) {
    struct broker_blocked_reason whys[BROKER_WHYS_MAX];
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL);
    struct broker_topic *topic = cluster_topic(cluster_owner(TOPIC), TOPIC);
    cluster_run(topic->loop, huge_append, topic);
    cluster_pass_ms(1000);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 2);
    cr_assert_eq(
        owner_admin("PUT", TOPIC_PATH "/properties", "{\"kafka.cleanup.policy\":\"compact\"}"),
        204);
    publish("a=a");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/compaction", NULL), 204);
    cluster_pass_ms(5000);
    group_open("earliest");
    expect(anna, 9, "");
    (void)broker_subscription_blocked_reason(
        broker_topic_subscription(topic, RT_BYTES_LITERAL("kafka-share." GROUP)), whys);
    cr_expect_eq(whys[0].block, BROKER_BLOCK_TOO_LARGE, "%s", broker_block_name(whys[0].block));
    stage_close();
}

// FAULTS. The entries are older than the topic's offsets.

enum { RECORDS = 41 };
enum fate { UNSETTLED, IN_DOUBT, CONFIRMED };

static void fault_maybe(struct rt_random *dice, unsigned broker) {
    if (rt_random_below(dice, 12)) return;
    cluster_pass_ms(rt_random_below(dice, 6));
    if (rt_random_below(dice, 2))
        broker_restart(broker);
    else
        cluster_admin(broker, "PUT", TOPIC_PATH "/unload", NULL);
}

static void round_play(struct rt_random *dice, int64_t base, enum fate *fates, unsigned seed) {
    struct member *member = &members[rt_random_below(dice, MEMBERS)];
    const struct proto_kafka_share_fetch_response_partition *part = fetch(member, 3);
    for (size_t i = 0; i < part->acquired_records_count; i++) {
        for (int64_t at = part->acquired_records[i].first_offset;
             at <= part->acquired_records[i].last_offset; at++) {
            cr_assert(at >= base && at < base + RECORDS && fates[at - base] != CONFIRMED,
                      "seed %u: a record has returned", seed);
            uint64_t choice = rt_random_below(dice, 8);
            fates[at - base] = UNSETTLED;
            if (!choice) continue;
            ack_send(member, at, choice == 1 ? RELEASE : ACCEPT);
            fault_maybe(dice, member->client.broker);
            int error = ack_receive(member);
            if (choice > 1 && error != PROTO_KAFKA_INVALID_RECORD_STATE)
                fates[at - base] = error ? IN_DOUBT : CONFIRMED;
        }
    }
}

Test(sim_kafka_shares, no_record_is_lost_and_no_confirmed_one_returns, .description = TEST_SEEDED) {
    static const char *const flags[] = {SIM_KAFKA_FLAGS, KEEPS_ALL, NULL};
    struct test_seeds seeds = test_seeds_begin(8, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        enum fate fates[RECORDS] = {0};
        struct rt_random dice;
        rt_random_seed(&dice, seed);
        cluster_open(seed, flags);
        producer_open();
        for (unsigned i = 0; i + 1 < RECORDS; i += 8) publish("a,b,c,d,e f g,h");
        (seed % 2 ? compacted_publish : publish)("k=v");
        producer_close();
        group_open("earliest");
        configure("share.record.lock.duration.ms", "3000");
        configure("share.delivery.count.limit", "25");
        int64_t base = reading_offset_at(SIM_KAFKA_EARLIEST);
        for (unsigned settled = 0, round = 0; settled < RECORDS; round++) {
            cr_assert_lt(round, ATTEMPTS, "seed %u: record %u is lost", (unsigned)seed, settled);
            round_play(&dice, base, fates, (unsigned)seed);
            for (settled = 0; settled < RECORDS && fates[settled] != UNSETTLED;) settled++;
        }
        stage_close();
    }
}

// THE CONFIGS OF GROUPS

// Each row has a part of the text of a behaviour without the config, and with it.
static const struct config_row {
    const char *name, *value, *without, *with;
} config_rows[] = {
    {"consumer.heartbeat.interval.ms", "700", "interval=5000 ", "interval=700 "},
    {"consumer.session.timeout.ms", "9000", "silent=0 ", "silent=25 "},
    {"share.auto.offset.reset", "by_duration:PT0S", "acquired=121 ", "acquired=0 "},
    {"share.delivery.count.limit", "2", "redelivered=2 ", "redelivered=1 "},
    {"share.heartbeat.interval.ms", "700", "interval=5000 ", "interval=700 "},
    {"share.isolation.level", "read_committed", "acquired=121 ", "acquired=120 "},
    {"share.partition.max.record.locks", "100", "acquired=121 ", "acquired=100 "},
    {"share.record.lock.duration.ms", "9000", "late=0 ", "late=121 "},
    {"share.renew.acknowledge.enable", "false", "renewed=1 ", "renewed=0 "},
    {"share.session.timeout.ms", "9000", "silent=0 ", "silent=25 "},
};
static_assert(sizeof(config_rows) / sizeof(*config_rows) == KAFKA_GROUP_SETTINGS, "each has a row");

static void consumer_behave(struct rt_buf *out) {
    struct rt_bytes topic = rt_bytes_of("t");
    const struct proto_kafka_consumer_group_heartbeat_request request = {
        rt_bytes_of(GROUP),
        id_of(anna),
        .rebalance_timeout_ms = 60000,
        .topic_partitions = &(struct proto_kafka_topic_id_partitions){.partitions = NULL},
        .subscribed_topic_names = &topic,
        .subscribed_topic_names_count = 1};
    const struct proto_kafka_consumer_group_heartbeat_response joined =
        heartbeat(&proto_kafka_consumer_group_heartbeat_api, &request);
    anna->epoch = joined.member_epoch;
    cluster_pass_ms(15000);
    rt_buf_print(out, "interval=%d silent=%d ", joined.heartbeat_interval_ms, beat(anna, 1));
}

static int64_t acquired_count(void) {
    int64_t count = 0;
    for (unsigned round = 0; round < 3; round++) {
        const struct proto_kafka_share_fetch_response_partition *part = fetch(anna, 1000);
        for (size_t i = 0; i < part->acquired_records_count; i++)
            count +=
                part->acquired_records[i].last_offset - part->acquired_records[i].first_offset + 1;
    }
    return count;
}

static void sharer_behave(struct rt_buf *out) {
    struct rt_bytes topic = rt_bytes_of("t");
    struct proto_kafka_share_group_heartbeat_request request = {rt_bytes_of(GROUP), id_of(bert),
                                                                .subscribed_topic_names = &topic,
                                                                .subscribed_topic_names_count = 1};
    const struct proto_kafka_consumer_group_heartbeat_response joined =
        heartbeat(&proto_kafka_share_group_heartbeat_api, &request);
    int64_t count = acquired_count();
    rt_buf_print(out, "interval=%d acquired=%d ", joined.heartbeat_interval_ms, (int)count);
    if (count != 121) return;
    rt_buf_print(out, "renewed=%d ", !ack(anna, 2, RENEW));
    count = 0;
    for (int i = 0; i < 2; i++) count += !ack(anna, 0, RELEASE) && acquired_count();
    cluster_pass_ms(15000);
    request.member_epoch = joined.member_epoch;
    rt_buf_print(out, "redelivered=%d late=%d ", (int)count, ack(anna, 1, ACCEPT));
    rt_buf_print(out, "silent=%d ",
                 heartbeat(&proto_kafka_share_group_heartbeat_api, &request).error_code);
}

static void config_expect(const struct config_row *row, bool is_set) {
    struct rt_bytes key = rt_bytes_of(row->name);
    struct proto_kafka_describe_configs_request_resource resource = {RESOURCE_GROUP,
                                                                     rt_bytes_of(GROUP), &key, 1};
    const struct proto_kafka_describe_configs_request request = {&resource, 1, false, false};
    struct rt_buf text = {0};
    BEGIN(SIM_KAFKA_FLAGS, "--loadBalancerEnabled=false");
    cr_assert_str_eq(reading_from(0), "");
    for (int i = 0; i < 15; i++) publish("a,b,c,d,e,f,g,h");
    txn_begin();
    publish("open");
    cluster_pass_ms(1000);
    configure("share.auto.offset.reset", "earliest");
    if (is_set) configure(row->name, row->value);
    struct rt_bytes described =
        SIM_KAFKA_CALL(&reading, describe_configs, 4, &request)->results->configs->value;
    cr_expect_eq(rt_bytes_equal(described, rt_bytes_of(row->value)), is_set, "%s", row->name);
    (row->name[0] == 'c' ? consumer_behave : sharer_behave)(&text);
    const char *found = rt_arena_text(&reading.arena, rt_buf_bytes(&text));
    cr_expect(strstr(found, is_set ? row->with : row->without), "%s: %s", row->name, found);
    rt_buf_fini(&text);
    txn_end(false);
    stage_close();
}

Test(sim_kafka_assigned, each_config_of_a_group_is_read_back_and_takes_effect) {
    for (size_t i = 0; i < KAFKA_GROUP_SETTINGS; i++) {
        config_expect(&config_rows[i], false);
        config_expect(&config_rows[i], true);
    }
}
