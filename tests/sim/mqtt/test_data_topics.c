// Data topics under policies, operators' acts and faults, for a session and a shared group.
#include <stdio.h>
#include <stdlib.h>

#include "broker/service/holds/holds.h"
#include "broker/service/rpc/remote.h"
#include "tests/lib/seeds.h"
#include "tests/sim/mqtt/scene.h"

#define SPACE "/admin/v2/namespaces/public/default"
#define TOPICS "/admin/v2/persistent/public/default/"
#define RULES "/admin/v3/mqtt/public/default/rules"
#define FIRST "persistent://public/default/mqtt-partition-0"
#define SIDE "persistent://public/default/side-partition-0"
#define SIDE_RULE "[{\"filter\":\"t/#\",\"topic\":\"side\"}]"

enum { MESSAGES_MAX = 1000, KEYS = 7, SETTLING_MS = 8000 };

static struct story {
    struct rt_random *random;
    struct device *sender, *reader, *member;
    struct device_request *requests[MESSAGES_MAX];
    unsigned count, checked;
} story;

static void admin(const char *method, const char *path, const char *body) {
    int status = 307;
    for (unsigned i = 0; status == 307 && i < CLUSTER_BROKERS; i++)
        status = cluster_admin(i, method, path, body);
    cr_assert_lt(status, 300, "%s %s: %d", method, path, status);
}

static struct broker_topic *topic_of(const char *name) {
    return cluster_topic(cluster_owner(name), name);
}

static void story_open(uint64_t seed) {
    static const char *const flags[] = {"--geminga.mqttShards=4",
                                        "--allowAutoTopicCreation=false",
                                        "--allowAutoSubscriptionCreation=false",
                                        "--maxProducersPerTopic=1",
                                        "--loadBalancerSheddingEnabled=false",
                                        "--managedLedgerMaxEntriesPerLedger=50",
                                        "--managedLedgerMinLedgerRolloverTimeMinutes=0",
                                        "--retentionCheckIntervalInSeconds=2",
                                        "--backlogQuotaCheckIntervalInSeconds=2",
                                        "--brokerDeleteInactiveTopicsFrequencySeconds=2",
                                        "--subscriptionExpirationTimeMinutes=1",
                                        NULL};
    char sender[DEVICE_TEXT_SIZE];
    scene_open(seed, flags);
    snprintf(sender, sizeof(sender), "sender-%llu", (unsigned long long)seed);
    story = (struct story){.random = rt_loop_random(cluster.user_loop),
                           .sender = scene_device(sender, 0),
                           .reader = scene_device("reader", 1),
                           .member = scene_device("member", 0)};
    cr_assert(!scene_connect(story.sender) && !scene_connect(story.reader));
    cr_assert(!scene_connect(story.member));
    cr_assert_eq(scene_subscribe(story.reader, "t/#", 2), 2);
    cr_assert_eq(scene_subscribe(story.member, "$share/g/t/#", 1), 1);
}

// Returns at a random moment, when the last messages may still be under way.
static void send_some(unsigned count) {
    for (; count; count--, story.count++) {
        struct device_message message = {.qos = 2};
        snprintf(message.topic, sizeof(message.topic), "t/%u", story.count % KEYS);
        snprintf(message.text, sizeof(message.text), "%u", story.count);
        story.requests[story.count] = device_publish(story.sender, &message);
        cluster_pass_ms(rt_random_below(story.random, 4));
    }
}

static void await_stored(void) {
    for (unsigned i = story.checked; i < story.count; i++)
        cr_assert_eq(scene_await(story.requests[i]), 0);
}

static void expect_all(struct device *device) {
    bool seen[MESSAGES_MAX] = {0};
    for (unsigned missing = story.count - story.checked; missing;) {
        const struct device_delivery delivery = scene_receive(device);
        unsigned long number = strtoul(delivery.message.text, NULL, 10);
        bool is_new = number >= story.checked && !seen[number];
        cr_assert(is_new || device == story.member, "message %lu came twice", number);
        cr_assert(device == story.member || number < story.checked + KEYS || seen[number - KEYS],
                  "message %lu came before an earlier one of its topic", number);
        seen[number] = true;
        missing -= is_new;
    }
}

// The session gets each message once and in the order of its topic, and the group at least once.
static void story_check(void) {
    await_stored();
    expect_all(story.reader);
    if (story.member) expect_all(story.member);
    story.checked = story.count;
    cluster_pass_ms(SETTLING_MS);
    cr_assert_eq(scene_unread(story.reader), 0);
}

static void stories_run(unsigned count, void (*tell)(void)) {
    struct test_seeds seeds = test_seeds_begin(count, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        story_open(seed);
        tell();
        story_check();
        scene_close();
    }
}

// A dispatch rate keeps the next messages from being routed.
static void feed_block(void) {
    admin("POST", SPACE "/dispatchRate",
          "{\"dispatchThrottlingRateInMsg\":1,\"dispatchThrottlingRateInByte\":-1,"
          "\"ratePeriodInSecond\":3600}");
    cluster_pass_ms(1000);
}

static void feed_unblock(void) {
    cr_assert_lt(scene_unread(story.reader), story.count - story.checked);
    admin("DELETE", SPACE "/dispatchRate", NULL);
}

static void brokers_fail(void) {
    for (unsigned round = 0; round < 4; round++) {
        unsigned broker = (unsigned)rt_random_below(story.random, CLUSTER_BROKERS);
        send_some(40);
        if (round == 0) admin("PUT", TOPICS "mqtt/unload", NULL);
        if (round == 1) admin("PUT", "/admin/v2/namespaces/pulsar/system/unload", NULL);
        if (round == 2) {
            cluster_kill(broker);
            cluster_start(broker);
        } else if (round == 3) {
            rt_sim_pause(cluster.brokers[broker].sim_node);
            cluster_pass_ms(60000);
            rt_sim_resume(cluster.brokers[broker].sim_node);
        }
        send_some(10);
        story_check();
    }
}

Test(mqtt_data_topics, qos_2_is_stored_once_through_unloads_kills_and_pauses,
     .description = TEST_SEEDED) {
    stories_run(3, brokers_fail);
}

static void policies_discard(void) {
    cr_assert_eq(scene_await(device_unsubscribe(story.member, "$share/g/t/#")), 0);
    story.member = NULL;
    feed_block();
    send_some(120);
    await_stored();
    admin("POST", SPACE "/messageTTL", "1");
    admin("POST", SPACE "/backlogQuota",
          "{\"limitSize\":1,\"policy\":\"consumer_backlog_eviction\"}");
    admin("POST", SPACE "/clearBacklog", NULL);
    admin("DELETE", TOPICS "mqtt/truncate", NULL);
    cluster_pass_ms(70000);
    feed_unblock();
    story_check();
    const struct broker_topic *topic = topic_of(FIRST);
    cr_assert_eq(HASH_COUNT(topic->subscriptions), 1);
    cr_assert_eq(broker_subscription_backlog(topic->subscriptions), 0);
    cr_assert_leq(managed_ledger_spans(topic->log)->count, 1);
}

Test(mqtt_data_topics, no_policy_discards_unrouted_messages, .description = TEST_SEEDED) {
    stories_run(1, policies_discard);
}

static void quota_fills(void) {
    scene_leave(story.member, DEVICE_DISCONNECTS);
    send_some(60);
    await_stored();
    admin("POST", SPACE "/backlogQuota", "{\"limitSize\":1000,\"policy\":\"producer_exception\"}");
    cluster_pass_ms(SETTLING_MS);
    send_some(3);
    cluster_pass_ms(70000);
    admin("PUT", RULES, "[{\"filter\":\"u/#\",\"topic\":\"side\"}]");
    for (char client[] = "other-0"; client[6] < '8'; client[6]++) {  // one is on the sender's shard
        struct device *other = scene_device(client, 0);
        scene_connect(other);
        cr_assert_eq(scene_publish(other, "u/a", "", 1), 0);
    }
    cr_assert_not(story.requests[60]->is_answered);
    cr_assert(scene_connect(story.member));
}

Test(mqtt_data_topics, a_full_quota_delays_publishers_until_the_group_returns,
     .description = TEST_SEEDED) {
    stories_run(1, quota_fills);
}

static void topic_changes(void) {
    send_some(20);
    admin("POST", TOPICS "mqtt/partitions", "3");
    send_some(100);
    story_check();
    send_some(20);
    story_check();
    cr_assert(topic_of("persistent://public/default/mqtt-partition-2")->published_ms);
    admin("DELETE", TOPICS "mqtt/partitions?force=true", NULL);
    cluster_pass_ms(rt_random_below(story.random, 2) * SETTLING_MS);
    cr_assert(!cluster_topic(0, FIRST) && !cluster_topic(1, FIRST));
    if (rt_random_below(story.random, 2)) admin("PUT", TOPICS "mqtt", NULL);
    send_some(30);
}

Test(mqtt_data_topics, a_topic_grows_is_deleted_and_made_again, .description = TEST_SEEDED) {
    stories_run(4, topic_changes);
}

static void rules_change(void) {
    scene_leave(story.member, DEVICE_DISCONNECTS);
    for (unsigned round = 0; round < 3; round++) {
        send_some(20);
        admin("PUT", RULES, SIDE_RULE);
        send_some(50);
        admin("DELETE", RULES, NULL);
        cluster_pass_ms(rt_random_below(story.random, 3000));
    }
    await_stored();
    cluster_pass_ms(SETTLING_MS);
    cr_assert_eq(HASH_COUNT(topic_of(SIDE)->subscriptions), 2);
    cr_assert(scene_connect(story.member));
    story_check();
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++)
        cr_assert(!cluster_topic(i, SIDE) || !cluster_topic(i, SIDE)->subscriptions);
}

Test(mqtt_data_topics, a_topic_without_a_rule_is_read_to_its_end_and_left,
     .description = TEST_SEEDED) {
    stories_run(3, rules_change);
}

// The shards are behind in the first partition, and would read the other ones at once.
static void mapping_change(const char *method, const char *path, const char *body) {
    feed_block();
    send_some(30);
    await_stored();
    admin(method, path, body);
    cluster_pass_ms(1000);
    if (rt_random_below(story.random, 2))
        admin("PUT", "/admin/v2/namespaces/pulsar/system/unload", NULL);
    send_some(30);
    cluster_pass_ms(3000);
    feed_unblock();
    story_check();
}

static void mappings_change(void) {
    mapping_change("POST", TOPICS "mqtt/partitions", "3");
    mapping_change("PUT", RULES, SIDE_RULE);
    mapping_change("DELETE", RULES, NULL);
}

Test(mqtt_data_topics, a_topic_keeps_its_order_when_its_messages_change_their_partition,
     .description = TEST_SEEDED) {
    stories_run(3, mappings_change);
}

// The reports for SIDE. The linker leads them through here.
static struct {
    uint8_t bytes[256];
    size_t size;
} reports[256];
static unsigned report_count;
static bool keeps_reports;

void real_call_start(struct broker_service *service,
                     struct broker_remote_call *call) __asm__("__real_broker_remote_call_start");
void wrap_call_start(struct broker_service *service,
                     struct broker_remote_call *call) __asm__("__wrap_broker_remote_call_start");
void wrap_call_start(struct broker_service *service, struct broker_remote_call *call) {
    if (keeps_reports && rt_bytes_equal(call->topic, rt_bytes_of(SIDE))) {
        cr_assert(report_count < 256 && call->bytes.size <= sizeof(reports[0].bytes));
        memcpy(reports[report_count].bytes, call->bytes.data, call->bytes.size);
        reports[report_count++].size = call->bytes.size;
    }
    real_call_start(service, call);
}

static void reports_repeat(void *service) {
    for (unsigned i = 0; i < report_count; i++) {
        struct broker_remote_call call = {.handler = BROKER_HOLDS_HANDLER,
                                          .topic = rt_bytes_of(SIDE),
                                          .bytes = RT_BYTES(reports[i].bytes, reports[i].size)};
        real_call_start(service, &call);
        broker_remote_call_abandon(&call);
    }
}

static void reports_come_late(void) {
    admin("POST", SPACE "/retention", "{\"retentionTimeInMinutes\":-1,\"retentionSizeInMB\":-1}");
    report_count = 0;
    keeps_reports = true;
    admin("PUT", RULES, SIDE_RULE);
    send_some(20);
    story_check();
    keeps_reports = false;
    admin("DELETE", RULES, NULL);
    cluster_pass_ms(SETTLING_MS);
    cluster_run(cluster_service(0, 0)->loop, reports_repeat, cluster_service(0, 0));
    cluster_pass_ms(1000);
    cr_assert(report_count && !topic_of(SIDE)->subscriptions);
    admin("PUT", RULES, SIDE_RULE);
    send_some(5);
}

Test(mqtt_data_topics, a_late_report_does_not_bring_an_ended_hold_back,
     .description = TEST_SEEDED) {
    stories_run(1, reports_come_late);
}

static void rule_is_set(void) {
    admin("PUT", RULES, SIDE_RULE);
    cr_assert(
        broker_topic_subscription(topic_of(SIDE), rt_bytes_of("geminga.own.mqtt/public/default")));
}

Test(mqtt_data_topics, the_topic_of_a_new_rule_is_followed_when_the_operator_gets_the_answer,
     .description = TEST_SEEDED) {
    stories_run(1, rule_is_set);
}

static uint64_t shard_entries(void) {
    uint64_t entries = 0;
    for (unsigned i = 0; i < 4; i++) {
        char name[80];
        snprintf(name, sizeof(name), "persistent://pulsar/system/__mqtt_sessions-partition-%u", i);
        entries += broker_ledger_list_last(managed_ledger_spans(topic_of(name)->log));
    }
    return entries;
}

static void nothing_happens(void) {
    send_some(10);
    story_check();
    uint64_t entries = shard_entries();
    cluster_pass_ms(100000);
    cr_assert_eq(shard_entries(), entries);
    send_some(10);
}

Test(mqtt_data_topics, idle_shards_write_nothing, .description = TEST_SEEDED) {
    stories_run(1, nothing_happens);
}
