// Listing, creating, growing, configuring and deleting topics by broker/service/manage, from each
// loop of two brokers.
#include <stdio.h>
#include <string.h>

#include "client/consumer.h"
#include "tests/lib/seeds.h"
#include "tests/sim/service/managing.h"

#define T "persistent://public/default/"
enum { PLACES = CLUSTER_BROKERS * CLUSTER_LOOPS, PARTITIONS = 12 };
// The designators of the broker and the loop with this number.
#define FROM(place) \
    .broker = (place) / CLUSTER_LOOPS % CLUSTER_BROKERS, .loop = (place) % CLUSTER_LOOPS

// The tests look at loaded topics, which must not move meanwhile.
static const char *const steady[] = {"--loadBalancerSheddingEnabled=false", NULL};

static void spread_topic_create(const char *local) {
    EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = local, .request.partitions = PARTITIONS));
    unsigned of_second = managing_load_partitions(local, PARTITIONS);
    cr_assert(of_second > 0 && of_second < PARTITIONS, "one broker has all partitions");
}

// A CONSUMER

static struct user {
    struct client *client;
    struct client_consumer *consumer;
    struct client_consumer_owner owner;
    struct rt_task closed;
    const char *topic, *subscription;
    bool is_open, is_closed;
} user;

static void on_opened(struct client_consumer_owner *owner, client_result result, const char *why) {
    (void)owner;
    cr_assert(!result, "%s", why);
    user.is_open = true;
}

static void on_arrived(struct client_consumer_owner *owner) {
    (void)owner;
}

static void user_open(void *unused) {
    const struct client_options options = {.service_url = "pulsar://x1:6650"};
    const struct client_consumer_options consumer = {
        .topics = &user.topic, .topic_count = 1, .subscription = user.subscription};
    struct rt_why why = {{0}};
    (void)unused;
    cr_assert(!client_open(cluster.user_loop, &options, &user.client, &why), "%s", why.text);
    user.owner = (struct client_consumer_owner){.opened = on_opened, .arrived = on_arrived};
    user.consumer = client_consumer_open(user.client, &consumer, &user.owner);
}

static void consumer_open(const char *topic, const char *subscription) {
    user = (struct user){.topic = topic, .subscription = subscription};
    cluster_run(cluster.user_loop, user_open, NULL);
    cluster_await(&user.is_open);
}

static void on_client_closed(struct rt_task *task) {
    (void)task;
    user.is_closed = true;
}

static void on_consumer_closed(struct rt_task *task) {
    rt_task_init(task, on_client_closed, "test.client_closed");
    client_close(user.client, task);
}

static void user_close(void *unused) {
    (void)unused;
    rt_task_init(&user.closed, on_consumer_closed, "test.consumer_closed");
    client_consumer_close(user.consumer, &user.closed);
}

static void consumer_close(void) {
    cluster_run(cluster.user_loop, user_close, NULL);
    cluster_await(&user.is_closed);
}

// CREATING AND LISTING

Test(manage, a_topic_is_created_described_listed_and_deleted_from_each_loop) {
    cluster_open(1, NULL);
    for (unsigned i = 0; i < PLACES; i++) {
        EXPECT_OK(REQUEST(CREATE, FROM(i), .topic = "a b+%", .json = "{\"k\":\"v\"}"));
        EXPECT_OK(REQUEST(CREATE_PARTITIONED, FROM(i), .topic = "p", .request.partitions = 2));
        EXPECT_ERROR(EXISTS, REQUEST(CREATE, FROM(i + 1), .topic = "p"));
        EXPECT_ERROR(EXISTS, REQUEST(CREATE_PARTITIONED, FROM(i + 2), .topic = "a b+%",
                                     .request.partitions = 1));
        EXPECT_TEXT(T "a b+% " T "p-partition-0 " T "p-partition-1 ", REQUEST(LIST, FROM(i + 3)));
        EXPECT_TEXT(T "p ", REQUEST(LIST_PARTITIONED, FROM(i + 1)));
        cr_assert_eq(managing_run(REQUEST(DESCRIBE, FROM(i + 2), .topic = T "p"))->partitions, 2);
        EXPECT_TEXT("{\"partitions\":0,\"deleted\":false}",
                    REQUEST(DESCRIBE, FROM(i), .topic = "a b+%"));
        EXPECT_TEXT("{\"k\":\"v\"}", REQUEST(GET_PROPERTIES, FROM(i), .topic = "a b+%"));
        EXPECT_ERROR(WRONG_KIND, REQUEST(DELETE_PLAIN, FROM(i), .topic = "p"));
        EXPECT_ERROR(WRONG_KIND, REQUEST(DELETE_PARTITIONED, FROM(i), .topic = "a b+%"));
        EXPECT_OK(REQUEST(DELETE, FROM(i), .topic = "a b+%"));
        EXPECT_OK(REQUEST(DELETE, FROM(i), .topic = "p"));
        EXPECT_ERROR(NOT_FOUND, REQUEST(DELETE, FROM(i), .topic = "a b+%"));
        EXPECT_ERROR(NOT_FOUND, REQUEST(DESCRIBE, FROM(i), .topic = "p"));
        EXPECT_TEXT("", REQUEST(LIST, FROM(i)));
    }
    cluster_close();
}

Test(manage, bad_requests_get_their_own_errors_and_change_nothing) {
    cluster_open(2, (const char *const[]){"--maxNumPartitionsPerPartitionedTopic=8",
                                          "--maxTopicsPerNamespace=4", NULL});
    EXPECT_ERROR(BAD_NAME, REQUEST(CREATE, .topic = "a/b"));
    EXPECT_ERROR(BAD_NAME, REQUEST(CREATE, .topic = "persistent://public/../x"));
    EXPECT_ERROR(BAD_NAME, REQUEST(CREATE, .topic = "x-partition-0"));
    EXPECT_ERROR(BAD_NAME, REQUEST(LIST, .request.space = ""));
    EXPECT_ERROR(RESERVED_NAME, REQUEST(CREATE, .topic = "pulsar/system/__transaction_log_0"));
    EXPECT_ERROR(NOT_FOUND, REQUEST(CREATE, .topic = "public/none/x"));
    EXPECT_ERROR(NOT_FOUND, REQUEST(LIST, .request.space = "none"));
    EXPECT_ERROR(INVALID, REQUEST(CREATE, .topic = "x", .json = "{\"geminga.x\":\"1\"}"));
    EXPECT_ERROR(BAD_PARTITIONS, REQUEST(CREATE_PARTITIONED, .topic = "x"));
    EXPECT_ERROR(BAD_PARTITIONS,
                 REQUEST(CREATE_PARTITIONED, .topic = "x", .request.partitions = 9));
    EXPECT_ERROR(LIMIT, REQUEST(CREATE_PARTITIONED, .topic = "x", .request.partitions = 5));
    EXPECT_ERROR(WRONG_KIND, REQUEST(GROW, .topic = "x", .request.partitions = 2));
    EXPECT_TEXT("", REQUEST(LIST, .request.lists_system = true));
    EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = "x", .request.partitions = 2));
    EXPECT_ERROR(BAD_GROWTH, REQUEST(GROW, .topic = "x", .request.partitions = 1));
    EXPECT_ERROR(BAD_GROWTH, REQUEST(GROW, .topic = "x", .request.partitions = -1));
    EXPECT_ERROR(BAD_GROWTH, REQUEST(GROW, .topic = "x", .request.partitions = 9));
    EXPECT_ERROR(LIMIT, REQUEST(GROW, .topic = "x", .request.partitions = 5));
    EXPECT_ERROR(MALFORMED, REQUEST(SET_PROPERTIES, .topic = "x", .json = "[]"));
    EXPECT_ERROR(NOT_FOUND, REQUEST(GET_POLICY, .topic = "x"));
    EXPECT_ERROR(NOT_FOUND, REQUEST(SET_POLICY, .topic = "x", .request.policy = "colour"));
    EXPECT_ERROR(BAD_NAME,
                 REQUEST(GET_POLICY, .topic = "x-partition-0", .request.policy = "retention"));
    EXPECT_ERROR(INVALID,
                 REQUEST(SET_POLICY, .topic = "x", .request.policy = "messageTTL", .json = "-1"));
    EXPECT_ERROR(MALFORMED,
                 REQUEST(SET_POLICY, .topic = "x", .request.policy = "messageTTL", .json = "[]"));
    EXPECT_ERROR(FORBIDDEN, REQUEST(SET_POLICY, .topic = "x", .request.policy = "replication",
                                    .json = "[\"far\"]"));
    EXPECT_TEXT("", REQUEST(READ_POLICIES, .topic = "x"));
    EXPECT_TEXT(T "x-partition-0 " T "x-partition-1 ", REQUEST(LIST, .loop = 1));
    cluster_close();
}

Test(manage, a_non_persistent_topic_is_created_and_deleted_at_its_owner) {
    static const char name[] = "non-persistent://public/default/n";
    cluster_open(3, steady);
    EXPECT_OK(REQUEST(CREATE, .topic = name));
    unsigned owner = cluster_owner(name), other = 1 - owner;
    EXPECT_ERROR(EXISTS, REQUEST(CREATE, .broker = other, .topic = name));
    EXPECT_TEXT("non-persistent://public/default/n ",
                REQUEST(LIST, .broker = owner, .loop = 1, .request.lists_non_persistent = true));
    EXPECT_ERROR(UNSUPPORTED, REQUEST(GET_PROPERTIES, .topic = name));
    EXPECT_OK(REQUEST(DELETE, .broker = other, .loop = 1, .topic = name));
    cr_assert(!cluster_topic(owner, name));
    EXPECT_OK(REQUEST(CREATE, .broker = other, .topic = name));
    cr_assert(cluster_topic(owner, name));
    cluster_close();
}

// CONFIGURING

Test(manage, properties_are_changed_at_the_owner) {
    cluster_open(4, NULL);
    EXPECT_OK(REQUEST(CREATE, .topic = "t"));
    EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = "p", .request.partitions = 2));
    for (unsigned i = 0; i < 2 * PLACES; i++) {
        const char *topic = i < PLACES ? "t" : "p";
        EXPECT_OK(REQUEST(SET_PROPERTIES, FROM(i), .topic = topic, .json = "{\"a &+=\":\"1\"}"));
        EXPECT_TEXT("{\"a &+=\":\"1\"}", REQUEST(GET_PROPERTIES, FROM(i + 2), .topic = topic));
        EXPECT_ERROR(INVALID, REQUEST(SET_PROPERTIES, FROM(i), .topic = topic,
                                      .json = "{\"" BROKER_SHADOW_SOURCE "\":\"x\"}"));
        EXPECT_OK(REQUEST(REMOVE_PROPERTY, FROM(i), .topic = topic, .request.key = "a &+="));
        EXPECT_TEXT("{}", REQUEST(GET_PROPERTIES, FROM(i + 1), .topic = topic));
    }
    cluster_close();
}

static void expect_ttl(const char *local, uint32_t ttl_s) {
    char name[MANAGING_NAME_SIZE];
    cluster_pass_ms(1000);
    for (unsigned i = 0; i < PARTITIONS; i++) {
        managing_partition(name, local, i);
        cr_assert_eq(cluster_topic(cluster_owner(name), name)->settings.ttl_s, ttl_s, "%s", name);
    }
}

#define POLICY(name) .topic = "p", .request.policy = (name)

Test(manage, a_policy_reaches_the_partitions_of_both_brokers) {
    cluster_open(5, steady);
    spread_topic_create("p");
    cr_assert_eq(cluster_admin(0, "POST", "/admin/v2/namespaces/public/default/messageTTL", "70"),
                 204);
    for (unsigned i = 0; i < PLACES; i++) {
        EXPECT_OK(REQUEST(SET_POLICY, FROM(i), POLICY("messageTTL"), .json = "\"60\""));
        expect_ttl("p", 60);
        EXPECT_TEXT("60", REQUEST(GET_POLICY, FROM(i + 2), POLICY("messageTTL")));
        EXPECT_TEXT("",
                    REQUEST(GET_POLICY, FROM(i), POLICY("messageTTL"), .request.is_global = true));
        EXPECT_OK(REQUEST(REMOVE_POLICY, FROM(i), POLICY("messageTTL")));
        expect_ttl("p", 70);
        EXPECT_TEXT("", REQUEST(GET_POLICY, FROM(i), POLICY("messageTTL")));
        EXPECT_TEXT("70",
                    REQUEST(GET_POLICY, FROM(i), POLICY("messageTTL"), .request.is_applied = true));
    }
    cluster_close();
}

Test(manage, each_form_of_policy_means_the_same_at_the_owner_and_elsewhere) {
    static const char pause[] = "dispatcherPauseOnAckStatePersistent";
    cluster_open(6, NULL);
    EXPECT_OK(REQUEST(CREATE, .topic = "p"));
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) {
        EXPECT_OK(REQUEST(SET_POLICY, .broker = i, POLICY(pause), .json = "true"));
        EXPECT_OK(REQUEST(SET_POLICY, .broker = i, POLICY(pause), .json = "false"));
        EXPECT_TEXT("", REQUEST(GET_POLICY, POLICY(pause)));
        EXPECT_OK(REQUEST(SET_POLICY, .broker = i, POLICY("schemaCompatibilityStrategy"),
                          .json = "\"FULL\""));
        EXPECT_OK(REQUEST(SET_POLICY, .broker = i, POLICY("dispatchRate"),
                          .request.subscription = "a+b/%41",
                          .json = "{\"dispatchThrottlingRateInMsg\":7}"));
        EXPECT_OK(REQUEST(SET_POLICY, .broker = i, POLICY("backlogQuota"),
                          .request.quota_kind = "message_age",
                          .json = "{\"limitTime\":9,\"policy\":\"producer_exception\"}"));
        EXPECT_OK(REQUEST(SET_POLICY, .broker = i, POLICY("retention"),
                          .json = "{\"retentionTimeInMinutes\":1,\"retentionSizeInMB\":1}"));
        EXPECT_ERROR(INVALID,
                     REQUEST(SET_POLICY, .broker = i, POLICY("backlogQuota"),
                             .json = "{\"limitSize\":9000000,\"policy\":\"producer_exception\"}"));
        cluster_pass_ms(1000);
        struct managing *all = managing_run(REQUEST(READ_POLICIES, .topic = "p"));
        cr_assert(strstr(all->text, "\"a+b/%41\"") && strstr(all->text, "\"message_age\"") &&
                      strstr(all->text, "\"FULL\"") && !strstr(all->text, "destination_storage"),
                  "%s", all->text);
        EXPECT_OK(REQUEST(REMOVE_POLICY, .broker = i, POLICY("policies")));
        EXPECT_TEXT("{}", REQUEST(GET_POLICY, .broker = i, POLICY("backlogQuotaMap")));
    }
    cluster_close();
}

Test(manage, a_topic_with_a_cluster_in_its_name_has_policies_too) {
    static const char name[] = "persistent://public/c/old/t";
    cluster_open(12, steady);
    EXPECT_OK(REQUEST(CREATE, .topic = name));
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) {
        const char *seconds = i ? "7" : "8";
        EXPECT_OK(REQUEST(SET_POLICY, .broker = i, .topic = name, .request.policy = "messageTTL",
                          .json = seconds));
        EXPECT_TEXT(seconds, REQUEST(GET_POLICY, .broker = i, .topic = name,
                                     .request.policy = "messageTTL"));
    }
    cr_assert_eq(cluster_topic(managing_load(name), name)->settings.ttl_s, 7);
    cluster_close();
}

static void start(void *managing) {
    managing_start(managing);
}

static void changes_at_once_run(uint64_t seed) {
    static const char *const names[PLACES] = {"maxProducers", "maxConsumers", "messageTTL",
                                              "maxUnackedMessagesOnConsumer"};
    struct managing changes[PLACES];
    cluster_open(seed, NULL);
    EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = "p", .request.partitions = 2));
    for (unsigned i = 0; i < PLACES; i++) {
        changes[i] = *REQUEST(SET_POLICY, FROM(i), POLICY(names[i]), .json = "5");
        cluster_run(cluster_service(changes[i].broker, changes[i].loop)->loop, start, &changes[i]);
    }
    for (unsigned i = 0; i < PLACES; i++) cluster_await(&changes[i].is_done);
    for (unsigned i = 0; i < PLACES; i++) {
        struct managing *got = managing_run(REQUEST(GET_POLICY, FROM(i), POLICY(names[i])));
        cr_assert(!changes[i].error && strcmp(got->text, "5") == 0, "seed %llu: %s is lost: %s",
                  (unsigned long long)seed, names[i], changes[i].why);
    }
    cluster_close();
}

Test(manage, policies_that_both_brokers_change_at_once_are_all_kept, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(3, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) changes_at_once_run(seed);
}

// GROWING AND DELETING

// The name of the subscription changes if a path has it encoded only once.
Test(manage, new_partitions_of_both_brokers_get_the_subscriptions_of_the_first) {
    static const char subscription[] = "a+b %41";
    char name[MANAGING_NAME_SIZE];
    cluster_open(7, steady);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) {
        const char *local = i ? "q" : "p";
        EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = local, .request.partitions = 1));
        consumer_open(managing_partition(name, local, 0), subscription);
        consumer_close();
        unsigned asked = i ? cluster_owner(name) : 1 - cluster_owner(name);
        EXPECT_OK(REQUEST(GROW, .broker = asked, .loop = 1, .topic = local,
                          .request.partitions = PARTITIONS));
        unsigned of_second = managing_load_partitions(local, PARTITIONS);
        cr_assert(of_second > 0 && of_second < PARTITIONS);
        for (unsigned j = 0; j < PARTITIONS; j++) {
            managing_partition(name, local, j);
            struct broker_topic *topic = cluster_topic(cluster_owner(name), name);
            cr_assert(broker_topic_subscription(topic, rt_bytes_of(subscription)), "%s", name);
            cr_assert_eq(HASH_COUNT(topic->subscriptions), 1);
        }
    }
    cluster_close();
}

Test(manage, a_missing_partition_is_created_again) {
    cluster_open(8, NULL);
    EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = "p", .request.partitions = 2));
    EXPECT_OK(REQUEST(DELETE, .topic = "p-partition-0"));
    EXPECT_TEXT(T "p-partition-1 ", REQUEST(LIST, .loop = 1));
    EXPECT_OK(REQUEST(CREATE_MISSING, FROM(3), .topic = "p"));
    EXPECT_TEXT(T "p-partition-0 " T "p-partition-1 ", REQUEST(LIST, .loop = 1));
    cluster_close();
}

Test(manage, a_consumer_on_either_broker_keeps_all_partitions_unless_the_deletion_is_forced) {
    char name[MANAGING_NAME_SIZE];
    cluster_open(9, (const char *const[]){"--allowAutoTopicCreation=false", steady[0], NULL});
    spread_topic_create("p");
    EXPECT_OK(REQUEST(SET_POLICY, POLICY("messageTTL"), .json = "60"));
    consumer_open(managing_partition(name, "p", PARTITIONS - 1), "s");
    unsigned other = 1 - cluster_owner(name);
    for (unsigned i = 0; i < PLACES; i++) {
        EXPECT_ERROR(IN_USE, REQUEST(DELETE, FROM(i), .topic = "p"));
        EXPECT_ERROR(IN_USE, REQUEST(DELETE, FROM(i), .topic = name));
    }
    expect_ttl("p", 60);
    EXPECT_OK(REQUEST(DELETE, .broker = other, .loop = 1, .topic = "p", .request.is_forced = true));
    consumer_close();
    EXPECT_TEXT("", REQUEST(LIST, .loop = 1));
    EXPECT_TEXT("", REQUEST(LIST_PARTITIONED, .loop = 1));
    EXPECT_OK(REQUEST(CREATE, .topic = "p"));
    EXPECT_TEXT("", REQUEST(GET_POLICY, POLICY("messageTTL")));
    cluster_close();
}

static int schema_call(const char *method, const char *local) {
    char path[MANAGING_NAME_SIZE];
    snprintf(path, sizeof(path), "/admin/v2/schemas/public/default/%s/schema", local);
    bool uploads = strcmp(method, "POST") == 0;
    return cluster_admin(0, method, path, uploads ? "{\"type\":\"STRING\",\"schema\":\"\"}" : NULL);
}

// Schemas are stored without the domain of their topic.
static void twins_delete(bool as_unused) {
    static const char *const locals[] = {"plain", "partitioned", "alone"};
    char name[MANAGING_NAME_SIZE];
    cluster_open(14, (const char *const[]){"--brokerDeleteInactiveTopicsEnabled=true",
                                           "--brokerDeleteInactiveTopicsFrequencySeconds=5", NULL});
    cluster_stop(1);
    EXPECT_OK(REQUEST(CREATE, .topic = "plain"));
    EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = "partitioned", .request.partitions = 1));
    consumer_open(T "plain", "s");
    consumer_close();
    for (unsigned i = 0; i < 3; i++) {
        snprintf(name, sizeof(name), "non-" T "%s", locals[i]);
        cr_assert_eq(schema_call("POST", locals[i]) / 100, 2);
        EXPECT_OK(REQUEST(CREATE, .topic = name));
        if (as_unused)
            cluster_pass_ms(30000);
        else
            EXPECT_OK(REQUEST(DELETE, .topic = name));
        cr_assert(!cluster_topic(0, name));
        cr_assert_eq(schema_call("GET", locals[i]), i < 2 ? 200 : 404, "%s", name);
    }
    cluster_close();
}

Test(manage, deleting_a_non_persistent_topic_keeps_the_schema_of_a_persistent_one) {
    twins_delete(false);
}

Test(manage, an_unused_non_persistent_topic_does_not_take_the_schema_of_a_persistent_one) {
    twins_delete(true);
}

// FAILURES

Test(manage, a_deletion_that_an_owner_does_not_answer_is_taken_back_and_can_be_repeated) {
    cluster_open(10, steady);
    spread_topic_create("p");
    cluster_kill(1);
    EXPECT_ERROR(UNAVAILABLE, REQUEST(DELETE, .loop = 1, .topic = "p", .request.is_forced = true));
    EXPECT_TEXT("{\"partitions\":12,\"deleted\":false}", REQUEST(DESCRIBE, .topic = "p"));
    cluster_pass_ms(15000);
    EXPECT_OK(REQUEST(DELETE, .loop = 1, .topic = "p"));
    EXPECT_TEXT("", REQUEST(LIST, .loop = 1));
    cluster_close();
}

Test(manage, a_topic_that_is_being_deleted_gets_no_new_partitions) {
    struct managing deletion = *REQUEST(DELETE, .topic = "p", .request.is_forced = true);
    char name[MANAGING_NAME_SIZE];
    unsigned gone = 0;
    cluster_open(10, steady);
    spread_topic_create("p");
    while (cluster_owner(managing_partition(name, "p", gone)) != 0) gone++;
    rt_sim_pause(cluster.brokers[1].sim_node);
    cluster_run(cluster_service(0, 0)->loop, start, &deletion);
    cluster_pass_ms(1000);
    EXPECT_TEXT("{\"partitions\":12,\"deleted\":true}", REQUEST(DESCRIBE, .topic = "p"));
    EXPECT_ERROR(CONFLICT, REQUEST(CREATE_MISSING, .topic = "p"));
    EXPECT_ERROR(CONFLICT, REQUEST(CREATE, .topic = name));
    EXPECT_ERROR(CONFLICT, REQUEST(GROW, .topic = "p", .request.partitions = PARTITIONS + 1));
    rt_sim_resume(cluster.brokers[1].sim_node);
    cluster_await(&deletion.is_done);
    cr_assert_eq(deletion.error, BROKER_MANAGE_OK, "%s", deletion.why);
    EXPECT_TEXT("", REQUEST(LIST, .loop = 1));
    cluster_close();
}

struct marking {
    struct meta_record_op op;
    bool is_done;
};

static void on_marked(struct meta_record_op *op, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_container_of(op, struct marking, op)->is_done = true;
}

static void namespace_mark(void *op) {
    meta_record_create(broker_service_records(cluster_service(0, 0)), op,
                       RT_BYTES_LITERAL("/admin/policies/public/n"),
                       RT_BYTES_LITERAL("{\"deleted\":true}"), on_marked);
}

// Its deletion may have passed the topics already, and would leave a new one behind.
Test(manage, a_namespace_that_is_being_deleted_gets_no_new_topics) {
    struct marking marking = {.is_done = false};
    cluster_open(10, steady);
    cluster_run(cluster_service(0, 0)->loop, namespace_mark, &marking.op);
    cluster_await(&marking.is_done);
    EXPECT_ERROR(NOT_FOUND, REQUEST(CREATE, .topic = "public/n/t"));
    EXPECT_ERROR(NOT_FOUND,
                 REQUEST(CREATE_PARTITIONED, .topic = "public/n/p", .request.partitions = 2));
    cluster_close();
}

#define GRANTS "/admin/v2/persistent/public/default/p/permissions"

static bool role_is_granted(void) {
    struct cluster_http http = {.request = "GET " GRANTS " HTTP/1.0\r\n\r\n"};
    cr_assert_eq(cluster_http_send(&http), 200, "%s", http.received);
    cluster_await(&http.is_closed);
    return strstr(http.received, "former") != NULL;
}

// Kills the only broker in a deletion. Returns whether the topic is gone, but not its policy.
static bool deletion_interrupt(uint64_t after_ms) {
    struct managing deletion = *REQUEST(DELETE, .topic = "p");
    cr_assert_eq(cluster_admin(0, "POST", GRANTS "/former", "[\"consume\"]"), 204);
    cr_assert(role_is_granted());
    EXPECT_OK(REQUEST(SET_POLICY, POLICY("messageTTL"), .json = "60"));
    cluster_run(cluster_service(0, 0)->loop, start, &deletion);
    cluster_pass_ms(after_ms);
    cr_assert(!deletion.is_done, "no moment lies between the topic's end and that of its policy");
    cluster_kill(0);
    cluster_pass_ms(15000);
    cluster_start(0);
    return managing_run(REQUEST(DESCRIBE, .topic = "p"))->error == BROKER_MANAGE_NOT_FOUND &&
           managing_run(REQUEST(READ_POLICIES, .topic = "p"))->text[0];
}

Test(manage, a_repeated_deletion_removes_the_policies_and_grants_that_the_first_has_left) {
    cluster_open(13, steady);
    cluster_stop(1);
    for (unsigned partitions = 0; partitions < 2; partitions++) {
        for (uint64_t after_ms = 0;; after_ms += 2) {
            if (partitions)
                EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = "p", .request.partitions = 1));
            else
                EXPECT_OK(REQUEST(CREATE, .topic = "p"));
            if (deletion_interrupt(after_ms)) break;
            managing_run(REQUEST(DELETE, .topic = "p"));
        }
        if (partitions)
            EXPECT_ERROR(NOT_FOUND, REQUEST(DELETE_PARTITIONED, .topic = "p"));
        else
            EXPECT_ERROR(NOT_FOUND, REQUEST(DELETE_PLAIN, .topic = "p"));
        EXPECT_OK(REQUEST(CREATE, .topic = "p"));
        EXPECT_TEXT("", REQUEST(GET_POLICY, POLICY("messageTTL")));
        cr_assert(!role_is_granted());
        EXPECT_OK(REQUEST(DELETE, .topic = "p"));
    }
    cluster_close();
}

Test(manage, a_metadata_service_that_is_away_is_no_evidence_that_a_topic_is_missing) {
    cluster_open(11, (const char *const[]){"--metadataStoreSessionTimeoutMillis=40000", NULL});
    EXPECT_OK(REQUEST(CREATE, .topic = "t"));
    rt_sim_crash(cluster.world.service.sim_node, RT_SIM_KILL);
    uint64_t began_ms = cluster_now_ms();
    EXPECT_ERROR(UNAVAILABLE, REQUEST(DESCRIBE, FROM(1), .topic = "t"));
    EXPECT_ERROR(UNAVAILABLE, REQUEST(LIST, FROM(2)));
    cr_assert_leq(cluster_now_ms() - began_ms, 2 * BROKER_METADATA_CHECK_MS + 1000);
    rt_sim_start(cluster.world.service.sim_node);
    cluster_pass_ms(10000);
    EXPECT_TEXT(T "t ", REQUEST(LIST, FROM(3)));
    cluster_close();
}

// The stop comes at a random moment of the requests, while the other broker stands still.
static void stop_run(uint64_t seed) {
    struct managing requests[] = {
        *REQUEST(DELETE, .loop = 1, .topic = "p", .request.is_forced = true),
        *REQUEST(CREATE_PARTITIONED, .loop = 1, .topic = "q", .request.partitions = 32000),
        *REQUEST(GROW, .topic = "p", .request.partitions = 20),
        *REQUEST(SET_POLICY, .loop = 1, POLICY("messageTTL"), .json = "5")};
    cluster_open(seed, NULL);
    EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = "p", .request.partitions = PARTITIONS));
    managing_load_partitions("p", PARTITIONS);
    rt_sim_pause(cluster.brokers[1].sim_node);
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++)
        cluster_run(cluster_service(0, requests[i].loop)->loop, start, &requests[i]);
    cluster_pass_ms(rt_random_below(rt_sim_random(cluster.world.sim), 60));
    cluster_stop(0);
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++)
        cr_assert(requests[i].is_done, "seed %llu: request %zu has not ended",
                  (unsigned long long)seed, i);
    cr_assert_eq(requests[1].error, BROKER_MANAGE_UNAVAILABLE, "seed %llu: %s",
                 (unsigned long long)seed, requests[1].why);
    cluster_kill(1);
    cluster_close();
}

Test(manage, a_broker_that_stops_ends_all_requests, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(4, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) stop_run(seed);
}

#define SPREAD_PATH "/admin/v2/persistent/public/default/spread"

// Each partition is with another broker for one of the two that are asked.
Test(manage, a_subscription_is_created_on_all_partitions_that_lack_it) {
    cluster_open(1, NULL);
    cr_assert_eq(cluster_admin(0, "PUT", SPREAD_PATH "/partitions", "2"), 204);
    cr_assert_eq(cluster_admin(0, "PUT", SPREAD_PATH "/subscription/s", NULL), 204);
    unsigned owner = cluster_owner("persistent://public/default/spread-partition-1");
    for (unsigned asked = 0; asked < CLUSTER_BROKERS; asked++) {
        cr_assert_eq(
            cluster_admin(owner, "DELETE", SPREAD_PATH "-partition-1/subscription/s", NULL), 204);
        cr_assert_eq(cluster_admin(asked, "PUT", SPREAD_PATH "/subscription/s", NULL), 204);
        cr_assert_eq(cluster_admin(asked, "PUT", SPREAD_PATH "/subscription/s", NULL), 409);
    }
    cluster_close();
}

// DRY RUNS AND CONDITIONS

static void default_namespace_mark(void *op) {
    meta_record_write(broker_service_records(cluster_service(0, 0)), op,
                      RT_BYTES_LITERAL("/admin/policies/public/default"),
                      RT_BYTES_LITERAL("{\"replication_clusters\":[\"c\"],\"deleted\":true}"), -1,
                      on_marked);
}

// Loading would take the topic away from the deletion of the namespace.
Test(manage, a_dry_run_loads_no_topic_of_a_namespace_that_is_being_deleted) {
    struct marking marking = {.is_done = false};
    cluster_open(7, steady);
    EXPECT_OK(REQUEST(CREATE, .topic = "t"));
    cluster_run(cluster_service(0, 0)->loop, default_namespace_mark, &marking.op);
    cluster_pass_ms(1000);
    const struct managing *dry =
        managing_run(REQUEST(DELETE, .topic = "t", .request.is_dry_run = true));
    cr_assert(strstr(dry->why, "The namespace is being deleted"), "%s", dry->why);
    cr_assert(!cluster_topic(0, T "t") && !cluster_topic(1, T "t"));
    EXPECT_OK(REQUEST(DELETE, .topic = "t"));
    cluster_close();
}

static bool is_reachable(unsigned broker) {
    uint64_t since_ns;
    return meta_records_are_reachable(broker_service_records(cluster_service(broker, 0)),
                                      &since_ns);
}

// The outage outlasts two steps. Their requests are sent at the reconnect, and lost with it.
static void metadata_fails_twice(unsigned broker) {
    struct rt_sim_node *meta = cluster.world.service.sim_node;
    rt_sim_crash(meta, RT_SIM_POWER_LOSS);
    cluster_pass_ms(61000);
    rt_sim_start(meta);
    while (!is_reachable(broker)) rt_sim_run_for(cluster.world.sim, RT_NS_PER_MS / 50);
    rt_sim_crash(meta, RT_SIM_POWER_LOSS);
    rt_sim_start(meta);
    cluster_pass_ms(5000);
}

Test(manage, an_outage_leaves_no_record_of_a_deletion_if_empty) {
    cluster_open(7, steady);
    EXPECT_OK(REQUEST(CREATE, .topic = "t"));
    const unsigned owner = managing_load(T "t");
    cr_assert_eq(cluster_admin(owner, "POST", "/topics/persistent/public/default/t",
                               "{\"messages\":[{\"payload\":\"m\"}]}"),
                 200);
    for (unsigned ms = 1; ms <= 5; ms++) {
        struct managing disturbed =
            *REQUEST(DELETE, .broker = owner, .topic = "t", .request.only_if_empty = true);
        struct managing again = disturbed;
        cluster_run(cluster_service(owner, 0)->loop, start, &disturbed);
        cluster_pass_ms(ms);
        metadata_fails_twice(owner);
        cr_assert(disturbed.is_done);
        EXPECT_ERROR(IN_USE, &again);
    }
    cluster_close();
}
