// Groups and their offsets through faults and long times.
#include <stdio.h>

#include "broker/service/offsets/uncommitted.h"
#include "broker/topic/mirror.h"
#include "proto/kafka/groups.h"
#include "proto/kafka/records/batch.h"
#include "proto/kafka/transactions.h"
#include "tests/lib/seeds.h"
#include "tests/sim/kafka/client.h"

#define GROUP RT_BYTES_LITERAL("g")
#define TOPIC "persistent://public/default/t-partition-0"

enum { MINUTE_MS = 60000, LOST = 1000, TRIES_MAX = 100 };

static const struct sim_kafka_partition partition = {"t", 0};
static struct sim_kafka_client client;
static struct rt_bytes member;
static int32_t generation;

static void coordinator_find(void) {
    sim_kafka_find_coordinator(&client, SIM_KAFKA_OF_GROUP, "g");
}

static void begin(uint64_t seed, const char *flag) {
    static const char *flags[] = {SIM_KAFKA_FLAGS, NULL, NULL};
    flags[sizeof(flags) / sizeof(flags[0]) - 2] = flag;
    cluster_open(seed, flags);
    member = RT_BYTES_LITERAL("");
    generation = -1;
    sim_kafka_find_leader(&client, partition);
    coordinator_find();
}

static void end(void) {
    sim_kafka_close(&client);
    cluster_close();
}

static bool is_passing(int error) {
    return error == LOST || (error >= PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS &&
                             error <= PROTO_KAFKA_NOT_COORDINATOR);
}

static void join_send(struct sim_kafka_client *sender, struct rt_bytes group) {
    struct proto_kafka_join_group_request_protocol protocol = {
        rt_bytes_of("range"), RT_BYTES_LITERAL("\0\0\0\0\0\1\0\1t")};
    const struct proto_kafka_join_group_request request = {.group_id = group,
                                                           .session_timeout_ms = 10 * MINUTE_MS,
                                                           .rebalance_timeout_ms = MINUTE_MS,
                                                           .protocol_type = rt_bytes_of("consumer"),
                                                           .protocols = &protocol,
                                                           .protocols_count = 1};
    sim_kafka_send(sender, &proto_kafka_join_group_api, 2, &request);
}

static void join_as(struct rt_bytes group, struct rt_bytes assignment) {
    join_send(&client, group);
    const struct proto_kafka_join_group_response *joined = sim_kafka_receive(&client);
    cr_assert_eq(joined->error_code, 0);
    member = joined->member_id;
    generation = joined->generation_id;
    struct proto_kafka_sync_group_request_assignment own = {.member_id = member,
                                                            .assignment = assignment};
    const struct proto_kafka_sync_group_request request = {.group_id = group,
                                                           .generation_id = generation,
                                                           .member_id = member,
                                                           .assignments = &own,
                                                           .assignments_count = 1};
    cr_assert_eq(SIM_KAFKA_CALL(&client, sync_group, 5, &request)->error_code, 0);
}

static void join(void) {
    join_as(GROUP, RT_BYTES_LITERAL("\0\0\0\0\0\1\0\1t\0\0\0\1\0\0\0\0"));
}

static void leave(void) {
    const struct proto_kafka_leave_group_request request = {.group_id = GROUP, .member_id = member};
    coordinator_find();
    cr_assert_eq(SIM_KAFKA_CALL(&client, leave_group, 1, &request)->error_code, 0);
}

static int heartbeat(void) {
    const struct proto_kafka_heartbeat_request request = {
        .group_id = GROUP, .generation_id = generation, .member_id = member};
    const struct proto_kafka_heartbeat_response *response =
        SIM_KAFKA_CALL(&client, heartbeat, 4, &request);
    return response ? response->error_code : LOST;
}

static void commit_send(const char *group, int64_t offset) {
    struct proto_kafka_offset_commit_request *request =
        sim_kafka_offset_commit(&client.arena, group, partition, offset);
    request->member_id = member;
    request->generation_id_or_member_epoch = generation;
    sim_kafka_send(&client, &proto_kafka_offset_commit_api, 8, request);
}

static int commit_receive(void) {
    const struct proto_kafka_offset_commit_response *response = sim_kafka_receive(&client);
    return response ? response->topics->partitions->error_code : LOST;
}

static int commit(const char *group, int64_t offset) {
    sim_kafka_find_coordinator(&client, SIM_KAFKA_OF_GROUP, group);
    commit_send(group, offset);
    return commit_receive();
}

static int fetch_once(int64_t *offset) {
    struct proto_kafka_offset_fetch_request *request =
        sim_kafka_offset_fetch(&client.arena, "g", partition);
    request->require_stable = true;
    const struct proto_kafka_offset_fetch_response *response =
        SIM_KAFKA_CALL(&client, offset_fetch, 7, request);
    *offset = response ? response->topics->partitions->committed_offset : -1;
    return response ? response->topics->partitions->error_code : LOST;
}

// Returns the offset, or a lasting error with a minus.
static int64_t fetch(void) {
    int64_t offset;
    int error;
    for (unsigned tries = 0; is_passing(error = fetch_once(&offset)) && tries < TRIES_MAX;
         tries++) {
        cluster_pass_ms(300);
        coordinator_find();
    }
    return error ? -error : offset;
}

static size_t groups_listed(void) {
    const struct proto_kafka_list_groups_request request = {0};
    coordinator_find();
    const struct proto_kafka_list_groups_response *response =
        SIM_KAFKA_CALL(&client, list_groups, 5, &request);
    cr_assert_eq(response->error_code, 0);
    return response->groups_count;
}

static int64_t mirrored(void) {
    const struct broker_subscription *mirror = broker_topic_subscription(
        cluster_topic(cluster_owner(TOPIC), TOPIC), rt_bytes_of("kafka.g"));
    return mirror && mirror->is_mirror ? broker_mirror_state(mirror).offset : -1;
}

static void broker_restart(unsigned broker) {
    cluster_kill(broker);
    cluster_start(broker);
}

static void fault_inject(struct rt_random *random) {
    unsigned broker = (unsigned)rt_random_below(random, CLUSTER_BROKERS);
    char path[128];
    rt_sim_run_for(cluster.world.sim, rt_random_below(random, 8 * RT_NS_PER_MS));
    snprintf(path, sizeof(path),
             "/admin/v2/persistent/pulsar/system/__kafka_groups-partition-%u/%s", broker,
             rt_random_below(random, 2) ? "unload" : "compaction");
    switch (rt_random_below(random, 4)) {
    case 0: return broker_restart(broker);
    case 1: cluster_stop(broker); return cluster_start(broker);
    default: (void)cluster_admin(client.broker, "PUT", path, NULL);
    }
}

Test(sim_kafka_groups, faults_of_the_coordinator_cost_no_offset_and_no_rebalance,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(12, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        struct rt_random random;
        int64_t known = -1;
        rt_random_seed(&random, seed);
        begin(seed, NULL);
        join();
        for (int64_t offset = 1; offset <= 10; offset++) {
            commit_send("g", offset);
            fault_inject(&random);
            int error = commit_receive();
            int64_t found = fetch();
            cr_assert(!error || is_passing(error), "error %d", error);
            cr_assert(found == offset || (error && found == known), "offset %d", (int)found);
            known = found;
            error = heartbeat();
            cr_assert(!error || is_passing(error), "error %d", error);
            cluster_pass_ms(rt_random_below(&random, 1500));
        }
        end();
    }
}

Test(sim_kafka_groups, a_broker_that_has_lost_the_partition_does_not_deny_a_new_offset) {
    int64_t offset;
    begin(2, NULL);
    cr_assert_eq(fetch(), -1);
    unsigned former = client.broker;
    struct rt_sim_node *node = cluster.brokers[former].sim_node;
    rt_sim_clock_rate(node, -500000);  // so that it notices the end of its session late
    rt_sim_cut(cluster.world.sim, node, cluster.world.service.sim_node);
    rt_sim_cut(cluster.world.sim, cluster.world.service.sim_node, node);
    cluster_pass_ms(6000);
    client.broker = !former;
    for (unsigned tries = 0; fetch_once(&offset) && tries < TRIES_MAX; tries++)
        cluster_pass_ms(200);
    cr_assert(offset == -1 && !commit("g", 2));
    client.broker = former;
    cr_assert(is_passing(fetch_once(&offset)), "offset %d", (int)offset);
    cluster_kill(former);
    end();
}

static bool is_coordinated_by_owner(const char *group) {
    sim_kafka_find_coordinator(&client, SIM_KAFKA_OF_GROUP, group);
    return client.broker == cluster_owner(TOPIC);
}

// The coordinator does not own the topic, so it has not read the policies of single topics.
Test(sim_kafka_groups, a_new_group_is_answered_while_the_metadata_service_is_away) {
    char name[2] = "a";
    unsigned seed = 0;
    for (;; end()) {
        cr_assert_lt(++seed, 20);
        begin(seed, NULL);
        cr_assert_eq(commit("g", 0), 0);
        cluster_pass_ms(3000);
        for (name[0] = 'a'; name[0] < 'f' && is_coordinated_by_owner(name);) name[0]++;
        if (name[0] < 'f') break;
    }
    struct rt_bytes group = rt_bytes_of(name);
    const struct proto_kafka_delete_groups_request deletion = {.groups_names = &group,
                                                               .groups_names_count = 1};
    cr_assert_eq(commit(name, 0), 0);
    cr_assert_eq(SIM_KAFKA_CALL(&client, delete_groups, 2, &deletion)->results->error_code, 0);
    cluster_pass_ms(3000);
    rt_sim_crash(cluster.world.service.sim_node, RT_SIM_KILL);
    cluster_pass_ms(20000);
    const uint64_t began_ms = cluster_now_ms();
    const struct proto_kafka_offset_fetch_response *response = SIM_KAFKA_CALL(
        &client, offset_fetch, 7, sim_kafka_offset_fetch(&client.arena, name, partition));
    cr_assert_eq(response->error_code, 0, "error %d", response->error_code);
    cr_assert_eq(response->topics->partitions->committed_offset, -1);
    cr_assert_lt(cluster_now_ms() - began_ms, 3000);
    rt_sim_start(cluster.world.service.sim_node);
    cluster_pass_ms(20000);
    end();
}

// A record in the metadata may replicate the topic, and only a loaded topic knows whether the
// group's position has arrived. The coordinator has read __change_events for another topic.
Test(sim_kafka_groups, a_new_group_retries_while_neither_policies_nor_its_topic_can_be_read) {
    char name[2] = "a";
    begin(1, NULL);
    cr_assert_eq(commit("g", 0), 0);
    cluster_pass_ms(3000);
    for (; !is_coordinated_by_owner(name); name[0]++) cr_assert_lt(name[0], 'z');
    cr_assert_eq(commit(name, 0), 0);
    cr_assert_eq(cluster_admin(client.broker, "PUT",
                               "/admin/v2/persistent/public/default/u/partitions", "1"),
                 204);
    const struct proto_kafka_offset_fetch_request *request =
        sim_kafka_offset_fetch(&client.arena, name, (struct sim_kafka_partition){"u", 0});
    cr_assert_eq(SIM_KAFKA_CALL(&client, offset_fetch, 7, request)->error_code, 0);
    rt_sim_crash(cluster.world.service.sim_node, RT_SIM_KILL);
    cluster_pass_ms(2000);
    cr_expect_eq(SIM_KAFKA_CALL(&client, offset_fetch, 7, request)->error_code,
                 PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    const struct proto_kafka_offset_fetch_request *uncached =
        sim_kafka_offset_fetch(&client.arena, name, (struct sim_kafka_partition){"v", 0});
    cr_expect_eq(SIM_KAFKA_CALL(&client, offset_fetch, 7, uncached)->error_code,
                 PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    rt_sim_start(cluster.world.service.sim_node);
    cluster_pass_ms(20000);
    sim_kafka_find_coordinator(&client, SIM_KAFKA_OF_GROUP, name);
    cr_expect_eq(SIM_KAFKA_CALL(&client, offset_fetch, 7, request)->error_code, 0);
    end();
}

Test(sim_kafka_groups, offsets_expire_after_the_last_member_whoever_coordinates) {
    begin(3, "--offsetsRetentionMinutes=2");
    join();
    cr_assert_eq(commit("g", 0), 0);
    cluster_pass_ms(4 * MINUTE_MS);
    cr_assert(fetch() == 0 && mirrored() == 0);
    leave();
    cluster_pass_ms(3 * MINUTE_MS / 2);
    broker_restart(client.broker);
    cr_assert(fetch() == 0 && groups_listed() == 1);
    cluster_pass_ms(3 * MINUTE_MS / 2);
    cr_assert(fetch() == -1 && mirrored() == -1);
    cluster_pass_ms(MINUTE_MS);
    cr_assert_eq(groups_listed(), 0);
    end();
}

Test(sim_kafka_groups, an_old_commit_lengthens_the_retention_until_the_offsets_are_gone) {
    begin(3, "--offsetsRetentionMinutes=1");
    struct proto_kafka_offset_commit_request *request =
        sim_kafka_offset_commit(&client.arena, "g", partition, 0);
    request->retention_time_ms = 4 * MINUTE_MS;
    cr_assert_eq(SIM_KAFKA_CALL(&client, offset_commit, 2, request)->topics->partitions->error_code,
                 0);
    broker_restart(client.broker);
    cluster_pass_ms(3 * MINUTE_MS);
    cr_assert_eq(fetch(), 0);
    cluster_pass_ms(7 * MINUTE_MS / 2);
    cr_assert_eq(fetch(), -1);
    cr_assert_eq(commit("g", 0), 0);
    cluster_pass_ms(5 * MINUTE_MS / 2);
    cr_assert_eq(fetch(), -1);
    end();
}

Test(sim_kafka_groups, the_next_coordinator_removes_the_mirror_of_a_deleted_group) {
    struct rt_bytes name = GROUP;
    const struct proto_kafka_delete_groups_request request = {.groups_names = &name,
                                                              .groups_names_count = 1};
    begin(4, NULL);
    cr_assert_eq(commit("g", 0), 0);
    cluster_pass_ms(3000);
    coordinator_find();
    cr_assert_eq(SIM_KAFKA_CALL(&client, delete_groups, 2, &request)->results->error_code, 0);
    cr_assert_eq(mirrored(), 0);
    broker_restart(client.broker);
    cluster_pass_ms(20000);
    cr_assert(fetch() == -1 && mirrored() == -1);
    cr_assert(!broker_topic_subscription(cluster_topic(cluster_owner(TOPIC), TOPIC),
                                         rt_bytes_of("kafka.g")));
    end();
}

Test(sim_kafka_groups, an_old_group_without_members_loads_its_unloaded_partition) {
    begin(7, NULL);
    cr_assert_eq(commit("g", 0), 0);
    cluster_pass_ms(7 * MINUTE_MS);
    const unsigned owner = cluster_owner(TOPIC);
    (void)cluster_admin(owner, "PUT", "/admin/v2/persistent/public/default/t-partition-0/unload",
                        NULL);
    cr_assert_null(cluster_topic(owner, TOPIC));
    cluster_pass_ms(MINUTE_MS / 2);
    cr_assert_not_null(cluster_topic(owner, TOPIC));
    cr_assert_eq(mirrored(), 0);
    end();
}

static void produce(void) {
    struct sim_kafka_client producer = {0};
    struct rt_buf bytes = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&bytes, 0);
    proto_kafka_builder_add(&builder, PROTO_KAFKA_ABSENT,
                            (struct proto_kafka_record){.value = RT_BYTES_LITERAL("x")});
    proto_kafka_builder_end(&builder);
    sim_kafka_find_leader(&producer, partition);
    cr_assert_not_null(
        SIM_KAFKA_CALL(&producer, produce, 9,
                       sim_kafka_produce(&producer.arena, partition, rt_buf_bytes(&bytes))));
    sim_kafka_close(&producer);
    rt_buf_fini(&bytes);
}

Test(sim_kafka_groups, a_mirror_follows_a_group_without_members_at_once_and_survives_a_crash) {
    begin(5, NULL);
    for (int i = 0; i < 3; i++) produce();
    join();
    cr_assert_eq(commit("g", 1), 0);
    cluster_pass_ms(3000);
    cr_assert_eq(commit("g", 3), 0);
    leave();
    cluster_pass_ms(200);
    cr_expect_eq(mirrored(), 3);
    broker_restart(cluster_owner(TOPIC));
    produce();
    cr_expect_eq(mirrored(), 3);
    cr_assert_eq(fetch(), 3);
    member = RT_BYTES_LITERAL("");
    generation = -1;
    for (int64_t offset = 0; offset < 3; offset++) {
        cr_assert_eq(commit("g", offset), 0);
        cluster_pass_ms(200);
        cr_expect_eq(mirrored(), offset);
    }
    end();
}

static const struct broker_uncommitted *uncommitted(void) {
    return broker_uncommitted_next(cluster_topic(cluster_owner(TOPIC), TOPIC), NULL);
}

Test(sim_kafka_groups, a_group_whose_member_has_hung_before_a_commit_stays_until_it_is_deleted) {
    struct rt_bytes name = GROUP;
    const struct proto_kafka_delete_groups_request request = {.groups_names = &name,
                                                              .groups_names_count = 1};
    begin(8, NULL);
    produce();
    join();
    cluster_pass_ms(5 * MINUTE_MS);
    cr_assert(uncommitted()->records == 1 && uncommitted()->stalled_s > 250);
    cr_assert_not(uncommitted()->is_idle);
    leave();
    cluster_pass_ms(12 * MINUTE_MS);
    cr_assert(uncommitted()->is_idle && uncommitted()->stalled_s > 900);
    sim_kafka_close(&client);
    cr_assert_eq(groups_listed(), 1);
    cr_assert_eq(SIM_KAFKA_CALL(&client, delete_groups, 2, &request)->results->error_code, 0);
    cluster_pass_ms(MINUTE_MS);
    cr_assert_null(uncommitted());
    end();
}

// Wherever the partition and the coordinator were, they lose what they had in memory.
static void brokers_restart(void) {
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_kill(i);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
    cr_assert_geq(fetch(), -1);
    cluster_pass_ms(MINUTE_MS / 2);
    produce();
    cluster_pass_ms(MINUTE_MS / 3);
}

Test(sim_kafka_groups, a_member_that_has_hung_and_left_is_reported_after_changes_of_brokers) {
    struct sim_kafka_client reader = {0};
    begin(11, NULL);
    for (unsigned i = 0; i < 3; i++) produce();
    join();
    sim_kafka_find_leader(&reader, partition);
    cr_assert_not_null(
        SIM_KAFKA_CALL(&reader, fetch, 11, sim_kafka_fetch(&reader.arena, partition, 1)));
    cluster_pass_ms(MINUTE_MS / 2);
    leave();
    cluster_pass_ms(MINUTE_MS / 2);
    sim_kafka_close(&reader);
    cr_assert(uncommitted()->is_idle && uncommitted()->records == 2);
    brokers_restart();
    cr_assert(uncommitted() && uncommitted()->is_idle);
    cr_assert(uncommitted()->offset == 1 && uncommitted()->records == 3);
    cluster_pass_ms(12 * MINUTE_MS);
    cr_assert(uncommitted() && uncommitted()->stalled_s > 700);
    member = RT_BYTES_LITERAL("");
    generation = -1;
    cr_assert_eq(commit("g", 4), 0);
    brokers_restart();
    cr_assert_null(uncommitted());
    end();
}

Test(sim_kafka_groups, a_member_that_has_hung_and_leaves_after_changes_of_brokers_is_reported) {
    begin(12, NULL);
    produce();
    join();
    cluster_pass_ms(3 * MINUTE_MS);
    brokers_restart();
    leave();
    cluster_pass_ms(2 * MINUTE_MS);
    cr_assert(uncommitted() && uncommitted()->is_idle && uncommitted()->records == 2);
    end();
}

Test(sim_kafka_groups, a_member_that_fetches_without_commits_has_no_stall_and_no_lag_once_it_left) {
    struct sim_kafka_client reader = {0};
    begin(9, NULL);
    join();
    sim_kafka_find_leader(&reader, partition);
    for (int64_t offset = 0; offset < 40; offset++) {
        produce();
        cr_assert_not_null(
            SIM_KAFKA_CALL(&reader, fetch, 11, sim_kafka_fetch(&reader.arena, partition, offset)));
        cluster_pass_ms(5000);
        cr_assert(offset < 4 || (uncommitted()->records <= 2 && !uncommitted()->stalled_s));
    }
    leave();
    sim_kafka_close(&reader);
    cluster_pass_ms(MINUTE_MS / 3);
    cr_assert_null(uncommitted());
    cluster_pass_ms(12 * MINUTE_MS);
    sim_kafka_close(&client);
    cr_assert_eq(groups_listed(), 0);
    end();
}

static size_t uncommitted_count(void) {
    const struct broker_topic *topic = cluster_topic(cluster_owner(TOPIC), TOPIC);
    size_t count = 0;
    for (const struct broker_uncommitted *at = NULL; (at = broker_uncommitted_next(topic, at));)
        count++;
    return count;
}

Test(sim_kafka_groups, large_groups_that_start_together_take_turns_at_their_first_probes) {
    // Partition 0 is assigned 2,048 times, so a round takes a turn of 41 s.
    static const uint8_t large[13 + 2048 * 4] = {[5] = 1, [7] = 1, [8] = 't', [11] = 2048 >> 8};
    begin(10, "--offsetsTopicNumPartitions=1");
    join_as(GROUP, RT_BYTES(large, sizeof(large)));
    join_as(RT_BYTES_LITERAL("h"), RT_BYTES(large, sizeof(large)));
    broker_restart(client.broker);
    cr_assert_eq(fetch(), -1);  // the coordinator has both groups again
    produce();
    cluster_pass_ms(MINUTE_MS / 2);
    cr_assert_eq(uncommitted_count(), 1);
    cluster_pass_ms(2 * MINUTE_MS);
    cr_assert_eq(uncommitted_count(), 2);
    end();
}

Test(sim_kafka_groups, each_member_that_leaves_an_unknown_group_gets_its_error) {
    struct proto_kafka_leave_group_request_member leaver = {.member_id = rt_bytes_of("m")};
    const struct proto_kafka_leave_group_request request = {
        .group_id = GROUP, .members = &leaver, .members_count = 1};
    begin(1, NULL);
    const struct proto_kafka_leave_group_response *response =
        SIM_KAFKA_CALL(&client, leave_group, 5, &request);
    cr_assert(!response->error_code && response->members_count == 1);
    cr_assert_eq(response->members->error_code, PROTO_KAFKA_UNKNOWN_MEMBER_ID);
    end();
}

Test(sim_kafka_groups, a_held_join_does_not_delay_the_stop_of_its_broker) {
    begin(5, NULL);
    join();
    struct sim_kafka_client second = {.broker = client.broker};
    join_send(&second, GROUP);
    cluster_pass_ms(500);
    cr_assert_eq(heartbeat(), PROTO_KAFKA_REBALANCE_IN_PROGRESS);
    uint64_t began_ms = cluster_now_ms();
    cluster_stop(client.broker);
    cr_assert_lt(cluster_now_ms() - began_ms, 2000);
    const struct proto_kafka_join_group_response *response = sim_kafka_receive(&second);
    cr_assert(response && response->error_code == PROTO_KAFKA_NOT_COORDINATOR);
    sim_kafka_close(&second);
    end();
}

Test(sim_kafka_groups, a_full_namespace_takes_no_new_group_but_moves_its_offsets) {
    unsigned refusals = 0;
    begin(6, "--geminga.kafkaGroupBytesPerNamespace=4096");
    cr_assert_eq(commit("g", 1), 0);
    for (unsigned i = 0; i < 20; i++)
        refusals += commit(rt_arena_print(&client.arena, "other%u", i), 1) ==
                    PROTO_KAFKA_INVALID_COMMIT_OFFSET_SIZE;
    cr_assert(refusals >= 15 && refusals < 20, "%u refusals", refusals);
    cr_assert(!commit("g", 2) && fetch() == 2);
    end();
}

// TRANSACTIONS

// The commit names a missing topic, too, for which the broker has to ask the metadata service.
static void txn_offset_send(struct proto_kafka_end_txn_request txn, int64_t offset) {
    struct proto_kafka_txn_offset_commit_request_partition item = {.committed_offset = offset};
    struct proto_kafka_txn_offset_commit_request_topic topics[] = {
        {.name = rt_bytes_of("t"), .partitions = &item, .partitions_count = 1},
        {.name = rt_bytes_of("missing")}};
    const struct proto_kafka_txn_offset_commit_request request = {
        .transactional_id = txn.transactional_id,
        .group_id = GROUP,
        .producer_id = txn.producer_id,
        .producer_epoch = txn.producer_epoch,
        .topics = topics,
        .topics_count = 2};
    sim_kafka_send(&client, &proto_kafka_txn_offset_commit_api, 2, &request);
}

static void txn_offset_receive(void) {
    const struct proto_kafka_txn_offset_commit_response *response = sim_kafka_receive(&client);
    cr_assert_eq(response->topics->partitions->error_code, 0);
}

static struct proto_kafka_end_txn_request txn_with_offset(int64_t offset) {
    const struct rt_bytes id = rt_bytes_of("x");
    const struct proto_kafka_init_producer_id_request init = {.transactional_id = id,
                                                              .transaction_timeout_ms = MINUTE_MS};
    sim_kafka_find_coordinator(&client, SIM_KAFKA_OF_TRANSACTION, "x");
    const struct proto_kafka_init_producer_id_response *given =
        SIM_KAFKA_CALL(&client, init_producer_id, 1, &init);
    const struct proto_kafka_add_offsets_to_txn_request add = {id, given->producer_id,
                                                               given->producer_epoch, GROUP};
    cr_assert_eq(SIM_KAFKA_CALL(&client, add_offsets_to_txn, 1, &add)->error_code, 0);
    const struct proto_kafka_end_txn_request txn = {id, add.producer_id, add.producer_epoch, true};
    coordinator_find();
    txn_offset_send(txn, offset);
    txn_offset_receive();
    return txn;
}

static void txn_commit(struct proto_kafka_end_txn_request request) {
    sim_kafka_find_coordinator(&client, SIM_KAFKA_OF_TRANSACTION, "x");
    cr_assert_eq(SIM_KAFKA_CALL(&client, end_txn, 1, &request)->error_code, 0);
    cluster_pass_ms(3000);
}

Test(sim_kafka_groups, pending_offsets_block_until_their_transaction_ends) {
    begin(7, NULL);
    struct proto_kafka_end_txn_request txn = txn_with_offset(5);
    broker_restart(client.broker);
    cluster_pass_ms(25000);
    cr_assert_eq(fetch(), -PROTO_KAFKA_UNSTABLE_OFFSET_COMMIT);
    txn_commit(txn);
    cr_assert_eq(fetch(), 5);
    txn = txn_with_offset(6);
    cr_assert_eq(commit("g", 7), 0);
    txn_commit(txn);
    cr_assert_eq(fetch(), 7, "the later commit wins");
    (void)txn_with_offset(8);
    cluster_pass_ms(2 * MINUTE_MS);
    cr_assert_eq(fetch(), 7, "the timeout aborts");
    end();
}

Test(sim_kafka_groups, an_offset_that_is_stored_after_its_transaction_is_dropped) {
    struct sim_kafka_client producer = {0};
    begin(8, "--managedLedgerMaxEntriesPerLedger=1000");
    cluster_stop(1);
    client.broker = 0;
    cluster_pass_ms(10000);
    txn_commit(txn_with_offset(4));
    const struct proto_kafka_end_txn_request txn = txn_with_offset(5);
    sim_kafka_find_coordinator(&producer, SIM_KAFKA_OF_TRANSACTION, "x");
    rt_sim_pause(cluster.world.service.sim_node);
    txn_offset_send(txn, 6);
    cluster_pass_ms(200);
    cr_assert_eq(SIM_KAFKA_CALL(&producer, end_txn, 1, &txn)->error_code, 0);
    cluster_pass_ms(500);
    rt_sim_resume(cluster.world.service.sim_node);
    txn_offset_receive();
    cr_assert_eq(fetch(), -PROTO_KAFKA_UNSTABLE_OFFSET_COMMIT);
    cluster_pass_ms(15000);
    cr_assert_eq(fetch(), 5);
    sim_kafka_close(&producer);
    end();
}
