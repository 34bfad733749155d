// What the permissions of a request with many topics cost, and the end of groups and transactional
// ids with their namespace.
#include "broker/auth/auth.h"
#include "broker/auth/tables/tables_private.h"
#include "proto/kafka/configs.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/groups.h"
#include "proto/kafka/shares.h"
#include "proto/kafka/transactions.h"
#include "tests/sim/kafka/client.h"
#include "tests/sim/service/tokens.h"

static unsigned permits_asked;
static struct sim_kafka_client client;

__typeof__(broker_permit_ask) __real_broker_permit_ask, __wrap_broker_permit_ask;

void __wrap_broker_permit_ask(struct broker_permit *permit, struct meta_records *records,
                              broker_permit_done_fn *done) {
    permits_asked++;
    __real_broker_permit_ask(permit, records, done);
}

static void begin(void) {
    static const char *const flags[] = {
        SIM_KAFKA_FLAGS,
        TOKEN_FLAGS,
        "--anonymousUserRole=guest",
        "--brokerClientAuthenticationPlugin=token",
        ("--brokerClientAuthenticationParameters=token:" ADMIN_TOKEN),
        NULL};
    cluster_open(1, flags);
    cluster.token = ADMIN_TOKEN;
}

static void end(void) {
    sim_kafka_close(&client);
    cluster_close();
}

static void guest_permit(const char *method) {
    cr_assert_eq(cluster_admin(0, method, "/admin/v2/namespaces/public/default/permissions/guest",
                               "[\"consume\"]"),
                 204);
    cluster_pass_ms(1000);
}

// The topics are named by the prefixes in turn, and their numbers.
static const struct proto_kafka_metadata_response_topic *topics_ask(const char *const *prefixes,
                                                                    size_t prefix_count,
                                                                    size_t count) {
    const struct proto_kafka_metadata_request request = {
        .topics = PROTO_KAFKA_NEW(&client.arena, metadata_request_topic, count),
        .topics_count = count};
    for (size_t i = 0; i < count; i++)
        request.topics[i].name =
            rt_bytes_of(rt_arena_print(&client.arena, "%s%zu", prefixes[i % prefix_count], i));
    const struct proto_kafka_metadata_response *response =
        SIM_KAFKA_CALL(&client, metadata, 9, &request);
    cr_assert(response && response->topics_count == count);
    return response->topics;
}

static void expect_many(int16_t error) {
    enum { TOPICS = 600 };
    permits_asked = 0;
    const struct proto_kafka_metadata_response_topic *topics =
        topics_ask((const char *const[]){"t"}, 1, TOPICS);
    for (size_t i = 0; i < TOPICS; i++) cr_assert_eq(topics[i].error_code, error);
    cr_assert_lt(permits_asked, 10);
}

Test(sim_kafka_access, topics_of_one_namespace_share_the_reads_of_its_records) {
    begin();
    expect_many(PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    guest_permit("POST");
    expect_many(PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    guest_permit("DELETE");
    expect_many(PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    end();
}

Test(sim_kafka_access, the_records_of_one_namespace_decide_nothing_about_another) {
    static const char *const prefixes[] = {"t", "public/other/t", "t", "other/default/t"};
    begin();
    guest_permit("POST");
    const struct proto_kafka_metadata_response_topic *topics = topics_ask(prefixes, 4, 5);
    for (size_t i = 0; i < 5; i++)
        cr_assert_eq(topics[i].error_code, i % 2 ? PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED
                                                 : PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    end();
}

Test(sim_kafka_access, topics_without_partitions_count_for_the_limit_of_a_request) {
    enum { TOPICS = 100001 };
    begin();
    const struct proto_kafka_list_offsets_request listing = {
        .topics = PROTO_KAFKA_NEW(&client.arena, list_offsets_request_topic, TOPICS),
        .topics_count = TOPICS};
    const struct proto_kafka_delete_records_request deletion = {
        .topics = PROTO_KAFKA_NEW(&client.arena, delete_records_request_topic, TOPICS),
        .topics_count = TOPICS};
    cr_assert_null(SIM_KAFKA_CALL(&client, list_offsets, 7, &listing));
    cr_assert_null(SIM_KAFKA_CALL(&client, delete_records, 2, &deletion));
    end();
}

// GROUPS

#define SPACE "/admin/v2/namespaces/public/default"
#define NAME RT_BYTES_LITERAL

static const struct sim_kafka_partition jobs = {"jobs", 0};

// Repeats the step while its coordinator is not ready, and returns its error.
static int16_t step_run(int16_t (*step)(const char *key), enum sim_kafka_coordinator type,
                        const char *key) {
    for (unsigned tries = 0;; tries++, cluster_pass_ms(200)) {
        cr_assert_lt(tries, 100);
        sim_kafka_find_coordinator(&client, type, key);
        int16_t error = step(key);
        if (error < PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS || error > PROTO_KAFKA_NOT_COORDINATOR)
            return error;
    }
}

static int16_t offset_commit(const char *group) {
    return SIM_KAFKA_CALL(&client, offset_commit, 8,
                          sim_kafka_offset_commit(&client.arena, group, jobs, 0))
        ->topics->partitions->error_code;
}

static int16_t share_group_make(const char *group) {
    struct proto_kafka_alter_share_group_offsets_request_partition partition = {0};
    struct proto_kafka_alter_share_group_offsets_request_topic topic = {NAME("jobs"), &partition,
                                                                        1};
    const struct proto_kafka_alter_share_group_offsets_request request = {rt_bytes_of(group),
                                                                          &topic, 1};
    return SIM_KAFKA_CALL(&client, alter_share_group_offsets, 0, &request)->error_code;
}

static int16_t group_delete(const char *group) {
    struct rt_bytes name = rt_bytes_of(group);
    const struct proto_kafka_delete_groups_request request = {&name, 1};
    return SIM_KAFKA_CALL(&client, delete_groups, 2, &request)->results->error_code;
}

static int16_t producer_init(const char *id) {
    const struct proto_kafka_init_producer_id_request request = {rt_bytes_of(id), 60000, -1, -1};
    return SIM_KAFKA_CALL(&client, init_producer_id, 4, &request)->error_code;
}

static int16_t transaction_describe(const char *id) {
    struct rt_bytes name = rt_bytes_of(id);
    const struct proto_kafka_describe_transactions_request request = {&name, 1};
    return SIM_KAFKA_CALL(&client, describe_transactions, 0, &request)
        ->transaction_states->error_code;
}

static void config_set(void) {
    struct proto_kafka_incremental_alter_configs_request_config config = {
        NAME("share.auto.offset.reset"), .value = NAME("earliest")};
    struct proto_kafka_incremental_alter_configs_request_resource resource = {32, NAME("workers"),
                                                                              &config, 1};
    const struct proto_kafka_incremental_alter_configs_request request = {&resource, 1, false};
    cr_assert_eq(
        SIM_KAFKA_CALL(&client, incremental_alter_configs, 1, &request)->responses->error_code, 0);
}

static bool config_is_set(void) {
    struct rt_bytes key = NAME("share.auto.offset.reset");
    struct proto_kafka_describe_configs_request_resource resource = {32, NAME("workers"), &key, 1};
    const struct proto_kafka_describe_configs_request request = {.resources = &resource,
                                                                 .resources_count = 1};
    const struct proto_kafka_describe_configs_response_result *result =
        SIM_KAFKA_CALL(&client, describe_configs, 4, &request)->results;
    cr_assert_eq(result->error_code, 0);
    return rt_bytes_equal(result->configs->value, NAME("earliest"));
}

Test(sim_kafka_access, a_reader_of_another_topic_cannot_delete_a_share_group) {
    static const char jobs_grant[] = "/admin/v2/persistent/public/default/jobs/permissions/guest";
    begin();
    guest_permit("POST");
    sim_kafka_find_leader(&client, jobs);
    sim_kafka_find_leader(&client, (struct sim_kafka_partition){"news", 0});
    cr_assert_eq(step_run(share_group_make, SIM_KAFKA_OF_GROUP, "workers"), 0);
    cr_assert_eq(cluster_admin(0, "POST",
                               "/admin/v2/persistent/public/default/news/permissions/guest",
                               "[\"consume\"]"),
                 204);
    guest_permit("DELETE");
    cr_assert_eq(step_run(group_delete, SIM_KAFKA_OF_GROUP, "workers"),
                 PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    cr_assert_eq(cluster_admin(0, "POST", jobs_grant, "[\"consume\"]"), 204);
    cr_assert_eq(step_run(group_delete, SIM_KAFKA_OF_GROUP, "workers"), 0);
    end();
}

static void state_make(const char *group, const char *id) {
    sim_kafka_find_leader(&client, jobs);
    cr_assert_eq(step_run(offset_commit, SIM_KAFKA_OF_GROUP, group), 0);
    cr_assert_eq(step_run(producer_init, SIM_KAFKA_OF_TRANSACTION, id), 0);
}

static size_t groups_count(void) {
    size_t count = 0;
    for (client.broker = 0; client.broker < CLUSTER_BROKERS; client.broker++) {
        const struct proto_kafka_list_groups_response *response =
            SIM_KAFKA_CALL(&client, list_groups, 5, &(struct proto_kafka_list_groups_request){0});
        cr_assert_eq(response->error_code, 0);
        count += response->groups_count;
    }
    client.broker = 0;
    return count;
}

Test(sim_kafka_access, groups_ids_and_configs_end_with_their_namespace_and_later_ones_stay) {
    cluster_open(
        2, (const char *const[]){SIM_KAFKA_FLAGS, "--forceDeleteNamespaceAllowed=true", NULL});
    state_make("former", "former");
    cr_assert_eq(step_run(share_group_make, SIM_KAFKA_OF_GROUP, "workers"), 0);
    config_set();
    cr_assert(config_is_set() && groups_count() == 2);
    cr_assert_eq(cluster_admin(0, "DELETE", SPACE "?force=true", NULL), 204);
    cluster_pass_ms(200);
    cr_assert_eq(offset_commit("homeless"), PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED);
    cr_assert_eq(producer_init("homeless"), PROTO_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    cr_assert_eq(cluster_admin(0, "PUT", SPACE, NULL), 204);
    cr_assert(groups_count() == 0 && !config_is_set());
    state_make("later", "later");
    for (unsigned broker = 0; broker < CLUSTER_BROKERS; broker++) {
        sim_kafka_close(&client);
        cluster_stop(broker);
        cluster_start(broker);
        cluster_pass_ms(20000);
        cr_assert_eq(step_run(transaction_describe, SIM_KAFKA_OF_TRANSACTION, "former"),
                     PROTO_KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
        cr_assert_eq(step_run(transaction_describe, SIM_KAFKA_OF_TRANSACTION, "later"), 0);
        cr_assert_eq(step_run(group_delete, SIM_KAFKA_OF_GROUP, "workers"),
                     PROTO_KAFKA_GROUP_ID_NOT_FOUND);
        cr_assert_eq(groups_count(), 1);
    }
    end();
}

static void space_renew(void) {
    cr_assert_eq(cluster_admin(0, "DELETE", SPACE "?force=true", NULL), 204);
    cluster_pass_ms(200);
    cr_assert_eq(cluster_admin(0, "PUT", SPACE, NULL), 204);
}

static void clocks_jump(int64_t seconds) {
    for (unsigned broker = 0; broker < CLUSTER_BROKERS; broker++)
        rt_sim_clock_jump(cluster.brokers[broker].sim_node, seconds * (int64_t)RT_NS_PER_S);
}

Test(sim_kafka_access, an_id_ends_only_with_a_later_deletion_while_the_clocks_are_behind) {
    cluster_open(
        2, (const char *const[]){SIM_KAFKA_FLAGS, "--forceDeleteNamespaceAllowed=true", NULL});
    clocks_jump(600);
    space_renew();
    clocks_jump(-600);
    cr_assert_eq(step_run(producer_init, SIM_KAFKA_OF_TRANSACTION, "later"), 0);
    cluster_pass_ms(20000);
    cr_assert_eq(step_run(transaction_describe, SIM_KAFKA_OF_TRANSACTION, "later"), 0);
    space_renew();
    cr_assert_eq(step_run(transaction_describe, SIM_KAFKA_OF_TRANSACTION, "later"),
                 PROTO_KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
    end();
}

// The copy of the tables reaches the loops of one broker late.
static struct {
    const struct rt_loop *loop;  // its first
    struct broker_tables *tables;
    struct rt_task *published;
    struct rt_timer timer;
} lag;

__typeof__(tables_publish) __real_tables_publish, __wrap_tables_publish;

static void lag_end(struct rt_timer *timer) {
    (void)timer;
    __real_tables_publish(lag.tables, lag.published);
}

void __wrap_tables_publish(struct broker_tables *tables, struct rt_task *published) {
    if (lag.loop != rt_loop_current()) return __real_tables_publish(tables, published);
    lag.loop = NULL;
    lag.tables = tables;
    lag.published = published;
    rt_timer_init(&lag.timer, rt_loop_current(), lag_end, "test.lag");
    rt_timer_after(&lag.timer, 1900 * RT_NS_PER_MS);
}

Test(sim_kafka_access, an_id_stays_if_its_broker_learns_late_of_an_earlier_deletion) {
    cluster_open(
        2, (const char *const[]){SIM_KAFKA_FLAGS, "--forceDeleteNamespaceAllowed=true", NULL});
    cr_assert_eq(step_run(producer_init, SIM_KAFKA_OF_TRANSACTION, "late"), 0);
    const unsigned coordinator = client.broker;
    rt_sim_clock_jump(cluster.brokers[coordinator].sim_node, -600 * (int64_t)RT_NS_PER_S);
    cluster_pass_ms(3000);
    lag.loop = cluster_service(coordinator, 0)->loop;
    cr_assert_eq(cluster_admin(!coordinator, "DELETE", SPACE "?force=true", NULL), 204);
    cr_assert_eq(cluster_admin(!coordinator, "PUT", SPACE, NULL), 204);
    cluster_pass_ms(200);
    cr_assert(!lag.loop && rt_timer_is_armed(&lag.timer));
    cr_assert_eq(step_run(producer_init, SIM_KAFKA_OF_TRANSACTION, "late"), 0);
    cluster_pass_ms(20000);
    cr_expect_eq(step_run(transaction_describe, SIM_KAFKA_OF_TRANSACTION, "late"), 0);
    end();
}
