// Growths of a topic and deletions of a namespace, while one of two brokers fails.
#include <stdio.h>

#include "broker/features/features.h"
#include "broker/topic/entry.h"
#include "tests/sim/service/managing.h"

#define P "/admin/v2/persistent/public/default/p"
#define GROWTH(...) REQUEST(GROW, .topic = "p", .request.partitions = PARTITIONS, __VA_ARGS__)
enum { PARTITIONS = 8, SESSION_END_MS = 45000 };

static const char *const flags[] = {"--loadBalancerSheddingEnabled=false",
                                    "--forceDeleteNamespaceAllowed=true",
                                    "--maxTopicsPerNamespace=8", NULL};

static void start(void *managing) {
    managing_start(managing);
}

static unsigned owner_of(unsigned partition) {
    char name[MANAGING_NAME_SIZE];
    return managing_load(managing_partition(name, "p", partition));
}

// Both brokers keep the bundles of the deleted topic. Returns the owner of the only partition.
static unsigned topic_open(void) {
    cluster_open(7, flags);
    EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = "p", .request.partitions = PARTITIONS));
    unsigned of_second = managing_load_partitions("p", PARTITIONS);
    cr_assert(of_second > 0 && of_second < PARTITIONS, "one broker has all partitions");
    EXPECT_OK(REQUEST(DELETE, .topic = "p"));
    EXPECT_OK(REQUEST(CREATE_PARTITIONED, .topic = "p", .request.partitions = 1));
    cr_assert_eq(cluster_admin(0, "PUT", P "/subscription/s", "{\"properties\":{\"a\":\"1\"}}"),
                 204);
    return owner_of(0);
}

// Checks the partitions that clients know, and returns their number.
static unsigned expect_subscription(const char *subscription, size_t properties) {
    char name[MANAGING_NAME_SIZE];
    unsigned partitions = managing_run(REQUEST(DESCRIBE, .topic = "p"))->partitions;
    for (unsigned i = 0; i < partitions; i++) {
        unsigned owner = managing_load(managing_partition(name, "p", i));
        const struct broker_subscription *found =
            broker_topic_subscription(cluster_topic(owner, name), rt_bytes_of(subscription));
        size_t count = 0;
        cr_assert(found, "%s lacks %s", name, subscription);
        managed_cursor_properties(found->cursor, &count);
        cr_assert_eq(count, properties, "%s has %zu properties", name, count);
    }
    return partitions;
}

// The growth stands still at the first partition of the other broker.
static void growth_stall(struct managing *growth) {
    rt_sim_pause(cluster.brokers[1 - growth->broker].sim_node);
    cluster_run(cluster_service(growth->broker, 0)->loop, start, growth);
    cluster_pass_ms(1000);
    cr_assert(!growth->is_done);
}

Test(manage, only_force_deletes_a_topic_whose_last_ledger_cannot_be_recovered) {
    const unsigned owner = topic_open(), other = 1 - owner;
    cr_assert_eq(cluster_admin(owner, "POST", "/topics/persistent/public/default/p",
                               "{\"messages\":[{\"payload\":\"m\"}]}"),
                 200);
    cluster_kill(owner);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++)
        rt_sim_crash(cluster.world.sim_nodes[i], RT_SIM_KILL);
    cluster_pass_ms(SESSION_END_MS);
    EXPECT_ERROR(UNAVAILABLE, REQUEST(DELETE, .broker = other, .topic = "p"));
    EXPECT_TEXT("persistent://public/default/p-partition-0 ", REQUEST(LIST, .broker = other));
    EXPECT_OK(REQUEST(DELETE, .broker = other, .topic = "p", .request.is_forced = true));
    EXPECT_TEXT("", REQUEST(LIST, .broker = other));
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_start(cluster.world.sim_nodes[i]);
    cluster_close();
}

Test(manage, a_growth_that_cannot_read_the_subscriptions_changes_nothing) {
    const unsigned owner = topic_open();
    cr_assert_eq(cluster_admin(owner, "POST", "/topics/persistent/public/default/p",
                               "{\"messages\":[{\"payload\":\"m\"}]}"),
                 200);
    cluster_kill(owner);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_pause(cluster.world.bookies[i].sim_node);
    cluster_pass_ms(SESSION_END_MS);
    EXPECT_ERROR(UNAVAILABLE, GROWTH(.broker = 1 - owner));
    cr_assert_eq(managing_run(REQUEST(DESCRIBE, .broker = 1 - owner, .topic = "p"))->partitions, 1);
    EXPECT_TEXT("persistent://public/default/p-partition-0 ", REQUEST(LIST, .broker = 1 - owner));
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_resume(cluster.world.bookies[i].sim_node);
    cluster_close();
}

// The repetition fills the namespace's limit of topics, and meets outdated properties.
Test(manage, a_growth_whose_broker_is_killed_shows_no_partition_without_subscriptions) {
    struct managing growth = *GROWTH(.broker = topic_open());
    growth_stall(&growth);
    cluster_kill(growth.broker);
    rt_sim_resume(cluster.brokers[1 - growth.broker].sim_node);
    cluster_pass_ms(SESSION_END_MS);
    cluster_start(growth.broker);
    cr_assert_eq(expect_subscription("s", 1), 1);
    cr_assert_eq(cluster_admin(0, "PUT", P "/subscription/s/properties", "{}"), 204);
    EXPECT_OK(GROWTH(.broker = growth.broker));
    cr_assert_eq(expect_subscription("s", 0), PARTITIONS);
    cluster_close();
}

Test(manage, a_subscription_that_is_made_during_a_growth_gets_the_new_partitions) {
    struct managing growth = *GROWTH(.broker = topic_open());
    growth_stall(&growth);
    cr_assert_eq(cluster_admin(growth.broker, "PUT", P "-partition-0/subscription/late", NULL),
                 204);
    rt_sim_resume(cluster.brokers[1 - growth.broker].sim_node);
    cluster_await(&growth.is_done);
    cr_assert_eq(growth.error, BROKER_MANAGE_OK, "%s", growth.why);
    cr_assert_eq(expect_subscription("s", 1), PARTITIONS);
    cr_assert_eq(expect_subscription("late", 0), PARTITIONS);
    cluster_close();
}

// The replicator of each new partition asks for the growth until it sees the number.
Test(manage, few_of_the_growths_that_replicators_ask_for_run_at_once) {
    struct managing growths[PARTITIONS];
    const unsigned owner = topic_open();
    unsigned refused = 0;
    rt_sim_pause(cluster.brokers[1 - owner].sim_node);
    for (unsigned i = 0; i < PARTITIONS; i++) {
        const bool is_by_user = i == PARTITIONS - 1;
        growths[i] = *GROWTH(.broker = owner, .request.is_local = !is_by_user);
        cluster_run(cluster_service(owner, 0)->loop, start, &growths[i]);
        cluster_pass_ms(200);
    }
    rt_sim_resume(cluster.brokers[1 - owner].sim_node);
    for (unsigned i = 0; i < PARTITIONS; i++) {
        cluster_await(&growths[i].is_done);
        refused += growths[i].error == BROKER_MANAGE_UNAVAILABLE;
    }
    cr_assert_eq(refused, 3, "%u were refused", refused);
    cr_assert_eq(growths[PARTITIONS - 1].error, BROKER_MANAGE_OK);
    cr_assert_eq(expect_subscription("s", 1), PARTITIONS);
    cluster_close();
}

Test(manage, a_subscription_that_is_made_during_a_growth_is_copied_before_the_number) {
    struct managing growth = *GROWTH(.broker = topic_open());
    const unsigned other = 1 - growth.broker;
    growth_stall(&growth);
    cr_assert_eq(cluster_admin(growth.broker, "PUT", P "-partition-0/subscription/late", NULL),
                 204);
    rt_sim_resume(cluster.brokers[other].sim_node);
    while (managing_run(REQUEST(DESCRIBE, .broker = other, .topic = "p"))->partitions == 1)
        cr_assert(!growth.is_done || growth.error == BROKER_MANAGE_OK, "%s", growth.why);
    cluster_kill(growth.broker);
    cluster_pass_ms(SESSION_END_MS);
    cluster_start(growth.broker);
    cr_assert_eq(expect_subscription("late", 0), PARTITIONS);
    cluster_close();
}

static void publish_to(unsigned partition) {
    char name[MANAGING_NAME_SIZE], path[MANAGING_NAME_SIZE];
    snprintf(path, sizeof(path), "/topics/persistent/public/default/p/partitions/%u", partition);
    cr_assert_eq(cluster_admin(managing_load(managing_partition(name, "p", partition)), "POST",
                               path, "{\"messages\":[{\"payload\":\"m\"}]}"),
                 200);
}

// The consumer of `late` has asked for the number of partitions before the growth.
Test(manage, an_added_partition_takes_missing_subscriptions_before_its_first_message_only) {
    char name[MANAGING_NAME_SIZE];
    const unsigned owner = topic_open();
    EXPECT_OK(GROWTH(.broker = owner));
    cr_assert_eq(cluster_admin(owner, "PUT", P "-partition-0/subscription/late",
                               "{\"properties\":{\"a\":\"1\",\"b\":\"2\"}}"),
                 204);
    for (unsigned i = 1; i < PARTITIONS; i++) publish_to(i);
    cr_assert_eq(expect_subscription("late", 2), PARTITIONS);
    unsigned at = managing_load(managing_partition(name, "p", 1));
    struct broker_topic *topic = cluster_topic(at, name);
    cr_expect_eq(broker_subscription_backlog(broker_topic_subscription(topic, rt_bytes_of("late"))),
                 1);
    cr_assert_eq(cluster_admin(at, "DELETE", P "-partition-1/subscription/late", NULL), 204);
    cr_assert_eq(cluster_admin(at, "PUT", P "-partition-1/unload", NULL), 204);
    publish_to(1);
    topic = cluster_topic(managing_load(name), name);
    cr_expect(!broker_topic_subscription(topic, rt_bytes_of("late")));
    EXPECT_TEXT("{\"partitions\":8,\"deleted\":false}", REQUEST(DESCRIBE, .topic = "p"));
    cluster_close();
}

static void second_unload(void) {
    cr_assert_eq(cluster_admin(owner_of(1), "PUT", P "-partition-1/unload", NULL), 204);
}

// Returns -1 if the second partition lacks the subscription.
static int64_t second_backlog(const char *subscription) {
    char name[MANAGING_NAME_SIZE];
    const struct broker_subscription *found = broker_topic_subscription(
        cluster_topic(owner_of(1), managing_partition(name, "p", 1)), rt_bytes_of(subscription));
    return found ? (int64_t)broker_subscription_backlog(found) : -1;
}

static void subscribe_at_end(unsigned partition, const char *subscription) {
    char path[2 * MANAGING_NAME_SIZE];
    snprintf(path, sizeof(path), P "-partition-%u/subscription/%s", partition, subscription);
    cr_assert_eq(cluster_admin(owner_of(partition), "PUT", path, NULL), 204);
}

Test(manage, a_subscription_that_reaches_an_added_partition_late_misses_no_message) {
    EXPECT_OK(GROWTH(.broker = topic_open()));
    publish_to(1);
    cluster_pass_ms(10000);
    subscribe_at_end(0, "late");
    subscribe_at_end(0, "moved");
    publish_to(1);
    publish_to(1);
    cluster_pass_ms(60000);
    subscribe_at_end(1, "late");
    cr_expect_eq(second_backlog("late"), 2);
    publish_to(1);
    cluster_pass_ms(100);
    subscribe_at_end(0, "prompt");
    subscribe_at_end(1, "prompt");
    cr_expect_eq(second_backlog("prompt"), 0);
    subscribe_at_end(1, "alone");
    cr_expect_eq(second_backlog("alone"), 0);
    second_unload();
    subscribe_at_end(1, "moved");
    cr_expect_geq(second_backlog("moved"), 3);
    cluster_close();
}

Test(manage, an_added_partition_allows_for_the_clock_of_the_metadata_service) {
    EXPECT_OK(GROWTH(.broker = topic_open()));
    rt_sim_clock_jump(cluster.world.service.sim_node, 3 * (int64_t)RT_NS_PER_S);
    for (unsigned is_moved = 0; is_moved < 2; is_moved++) {
        publish_to(1);
        if (is_moved) second_unload();
        cluster_pass_ms(10000);
        subscribe_at_end(0, is_moved ? "b" : "a");
        publish_to(1);
        subscribe_at_end(1, is_moved ? "b" : "a");
        cr_expect_eq(second_backlog(is_moved ? "b" : "a"), 1, "moved %u", is_moved);
    }
    cluster_close();
}

static void taking_begin(void *topic) {
    struct broker_publish publish = {.producer =
                                         &(struct broker_producer){.state = BROKER_PRODUCER_IN},
                                     .facts = &(struct broker_entry_facts){.messages = 1}};
    struct broker_feature *self = broker_feature_of(topic, &broker_feature_added_partition);
    cr_assert_eq(self->kind->check_publish(self, &publish, RT_BYTES(NULL, 0)), BROKER_PUBLISH_WAIT);
}

Test(manage, a_recreated_subscription_hides_no_other_from_an_added_partition) {
    char name[MANAGING_NAME_SIZE], path[2 * MANAGING_NAME_SIZE];
    const unsigned first = topic_open(), other = 1 - first;
    unsigned added = 1;
    EXPECT_OK(GROWTH(.broker = first));
    while (managing_load(managing_partition(name, "p", added)) == first) added++;
    struct broker_topic *topic = cluster_topic(other, name);
    for (const char *at = "abcd"; *at; at++) subscribe_at_end(0, at);
    cluster_run(topic->loop, taking_begin, topic);
    while (HASH_COUNT(topic->subscriptions) < 2) cluster_pass_ms(1);
    rt_sim_pause(cluster.brokers[other].sim_node);
    cr_assert_eq(cluster_admin(first, "PUT", P "-partition-0/subscription/late", NULL), 204);
    for (const char *at = "abcd"; *at; at++) {
        snprintf(path, sizeof(path), P "-partition-0/subscription/%s", at);
        cr_assert_eq(cluster_admin(first, "DELETE", path, NULL), 204);
        cr_assert_eq(cluster_admin(first, "PUT", path, NULL), 204);
    }
    rt_sim_resume(cluster.brokers[other].sim_node);
    publish_to(added);
    subscribe_at_end(added, "late");
    cr_expect_eq(broker_subscription_backlog(broker_topic_subscription(topic, rt_bytes_of("late"))),
                 1);
    cluster_close();
}

Test(manage, a_moved_added_partition_gives_a_late_subscription_no_old_message) {
    EXPECT_OK(GROWTH(.broker = topic_open()));
    publish_to(1);
    second_unload();
    cluster_pass_ms(10000);
    subscribe_at_end(0, "late");
    subscribe_at_end(0, "absent");
    publish_to(1);
    const unsigned owner = owner_of(1);
    cluster_kill(owner);
    cluster_pass_ms(SESSION_END_MS);
    cluster_start(owner);
    subscribe_at_end(1, "late");
    cr_expect_eq(second_backlog("late"), 1);
    cluster_pass_ms(13 * 60000);
    cr_expect_eq(second_backlog("absent"), 1);
    cluster_close();
}

Test(manage, an_added_partition_keeps_messages_for_a_consumer_that_never_learns_of_it) {
    char name[MANAGING_NAME_SIZE];
    EXPECT_OK(GROWTH(.broker = topic_open()));
    subscribe_at_end(0, "deleted");
    publish_to(1);
    cr_assert_eq(cluster_admin(owner_of(1), "DELETE", P "-partition-1/subscription/deleted", NULL),
                 204);
    subscribe_at_end(0, "late");
    for (unsigned i = 0; i < 2; i++) {
        publish_to(1);
        second_unload();
    }
    cr_assert_eq(cluster_admin(owner_of(1), "POST", P "-partition-1/subscription/s/skip_all", NULL),
                 204);
    cluster_pass_ms(13 * 60000);
    cr_assert_eq(second_backlog("late"), 3);
    cr_expect_eq(second_backlog("deleted"), -1);
    cr_assert_eq(
        cluster_admin(owner_of(1), "POST", P "-partition-1/subscription/late/skip_all", NULL), 204);
    cluster_pass_ms(3 * 60000);
    const struct broker_topic *topic = cluster_topic(owner_of(1), managing_partition(name, "p", 1));
    cr_expect_gt(broker_ledger_list_first(managed_ledger_spans(topic->log)), 0,
                 "nothing is trimmed");
    cluster_close();
}

Test(manage, a_deletion_removes_the_partitions_of_a_failed_growth) {
    struct managing growth = *GROWTH(.broker = topic_open());
    growth_stall(&growth);
    cluster_kill(growth.broker);
    rt_sim_resume(cluster.brokers[1 - growth.broker].sim_node);
    cluster_pass_ms(SESSION_END_MS);
    cluster_start(growth.broker);
    EXPECT_OK(REQUEST(DELETE, .topic = "p"));
    EXPECT_TEXT("", REQUEST(LIST));
    cluster_close();
}

// A SHARED CONFIGURATION STORE. Each broker is a cluster of its own.

#define SHARED "/admin/v2/persistent/shop/both/p"
#define SHARER(name)                                          \
    "--clusterName=" name, "--metadataStoreUrl=m:2181/" name, \
        "--configurationMetadataStoreUrl=m:2181", NULL
enum { EAST, WEST };

struct root {
    struct meta_record_op op;
    const char *path;
    bool is_done;
};

static void on_root(struct meta_record_op *op, rt_err err) {
    rt_container_of(op, struct root, op)->is_done = !err;
}

static void root_create(void *argument) {
    struct root *root = argument;
    meta_record_create(broker_service_records(cluster_service(WEST, 0)), &root->op,
                       rt_bytes_of(root->path), RT_BYTES(NULL, 0), on_root);
}

static void change(unsigned broker, const char *method, const char *path, const char *body) {
    int status = cluster_admin(broker, method, path, body);
    cr_assert_eq(status / 100, 2, "%s %s answers %d", method, path, status);
    cluster_pass_ms(500);
}

// Only west has the subscription. A broker that starts afterwards belongs to west.
static void sharers_open(const char *policies) {
    static const char *const own[][4] = {{SHARER("east")}, {SHARER("west")}};
    cluster_open(7, NULL);
    for (unsigned i = EAST; i <= WEST; i++) {
        struct root root = {.path = i == EAST ? "/east" : "/west"};
        cluster_run(cluster_service(WEST, 0)->loop, root_create, &root);
        cluster_await(&root.is_done);
        cluster_stop(i);
        cluster.flags = own[i];
        cluster_start(i);
    }
    change(EAST, "POST", "/admin/v2/clusters/east",
           "{\"serviceUrl\":\"http://x1:8080\",\"brokerServiceUrl\":\"pulsar://x1:6650\"}");
    change(WEST, "POST", "/admin/v2/clusters/west",
           "{\"serviceUrl\":\"http://x2:8080\",\"brokerServiceUrl\":\"pulsar://x2:6650\"}");
    change(EAST, "PUT", "/admin/v2/tenants/shop", "{\"allowedClusters\":[\"east\",\"west\"]}");
    change(EAST, "PUT", "/admin/v2/namespaces/shop/both", policies);
    change(EAST, "PUT", SHARED "/partitions", "1");
    change(WEST, "PUT", SHARED "/subscription/s", NULL);
}

static void expect_in_west(unsigned partitions) {
    char name[MANAGING_NAME_SIZE];
    const unsigned found =
        managing_run(REQUEST(DESCRIBE, .broker = WEST, .topic = "shop/both/p"))->partitions;
    for (unsigned i = 1; i < found; i++) {
        snprintf(name, sizeof(name), SHARED "-partition-%u/subscription/s/properties", i);
        cr_assert_eq(cluster_admin(WEST, "GET", name, NULL), 200, "partition %u lacks s", i);
    }
    cr_assert_eq(found, partitions);
}

Test(manage, a_growth_needs_the_clusters_that_share_its_number_unless_it_is_forced) {
    sharers_open("{\"replication_clusters\":[\"east\",\"west\"]}");
    cluster_stop(WEST);
    const int status = cluster_admin(EAST, "POST", SHARED "/partitions", "3");
    cluster_start(WEST);
    cluster_pass_ms(SESSION_END_MS);
    expect_in_west(1);
    cr_assert_eq(status, 503);
    change(EAST, "POST", SHARED "/partitions", "3");
    expect_in_west(3);
    rt_sim_pause(cluster.brokers[WEST].sim_node);
    cr_assert_eq(cluster_admin(EAST, "POST", SHARED "/partitions", "4"), 503);
    change(EAST, "POST", SHARED "/partitions?force=true", "4");
    cluster_kill(WEST);
    cluster_close();
}

Test(manage, a_cluster_that_a_forced_growth_has_passed_over_misses_no_message) {
    sharers_open("{\"replication_clusters\":[\"east\",\"west\"]}");
    cluster_stop(WEST);
    change(EAST, "POST", SHARED "/partitions?force=true", "2");
    change(EAST, "POST", "/topics/persistent/shop/both/p/partitions/1",
           "{\"messages\":[{\"payload\":\"m\"}]}");
    cluster_start(WEST);
    cluster_pass_ms(2 * SESSION_END_MS);
    struct broker_topic *topic = cluster_topic(WEST, "persistent://shop/both/p-partition-1");
    cr_assert(topic);
    const struct broker_subscription *found = broker_topic_subscription(topic, rt_bytes_of("s"));
    cr_assert(found && broker_subscription_backlog(found) == 1);
    cluster_close();
}

Test(manage, a_stopping_broker_does_not_wait_for_the_preparation_of_another_cluster) {
    sharers_open("{\"replication_clusters\":[\"east\"],\"allowed_clusters\":[\"east\",\"west\"]}");
    struct managing growth = *REQUEST(GROW, .broker = EAST, .topic = "shop/both/p",
                                      .request.partitions = 3, .request.is_forced = true);
    growth_stall(&growth);
    const uint64_t began_ms = cluster_now_ms();
    cluster_stop(EAST);
    const unsigned took_ms = (unsigned)(cluster_now_ms() - began_ms);
    cr_assert_lt(took_ms, 10000, "the stop took %u ms", took_ms);
    cr_assert_eq(growth.error, BROKER_MANAGE_UNAVAILABLE);
    rt_sim_resume(cluster.brokers[WEST].sim_node);
    expect_in_west(1);
    cluster_close();
}

Test(manage, a_local_growth_prepares_each_cluster_that_shares_its_number) {
    static const char *const policies[] = {
        "{\"replication_clusters\":[\"east\",\"west\"]}",
        "{\"replication_clusters\":[\"east\"],\"allowed_clusters\":[\"east\",\"west\"]}"};
    for (unsigned i = 0; i < 2; i++) {
        sharers_open(policies[i]);
        change(EAST, "POST", SHARED "/partitions?updateLocalTopicOnly=true", "3");
        expect_in_west(3);
        change(WEST, "POST", SHARED "/sharedPartitions?madeMs=1", "4");  // of another record
        cr_assert(!cluster_topic(WEST, "persistent://shop/both/p-partition-3"));
        expect_in_west(3);
        cluster_close();
    }
}

// The brokers form one cluster. The second one reaches its metadata, but no longer the store.
static void store_cut(void (*prepare)(void)) {
    static const char *const apart[] = {"--metadataStoreUrl=m.own:2181",
                                        "--configurationMetadataStoreUrl=m:2181", NULL};
    static struct world own;
    cluster_open(7, NULL);
    own = (struct world){.suffix = ".own", .sim = cluster.world.sim};
    world_service_init(&own);
    rt_sim_start(own.service.sim_node);
    cluster.flags = apart;
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_stop(i);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
    if (prepare) prepare();
    rt_sim_cut(own.sim, cluster.brokers[1].sim_node, cluster.world.service.sim_node);
    cluster_pass_ms(SESSION_END_MS);
}

static void store_heal(void) {
    rt_sim_heal_all(cluster.world.sim);
    cluster_pass_ms(SESSION_END_MS);
}

static const struct {
    const char *path, *body;
} doomed[] = {{P "/partitions", "2"},
              {"/admin/v2/namespaces/public/n", "{}"},
              {"/admin/v2/tenants/t", "{\"allowedClusters\":[\"c\"]}"}};
enum { DOOMED = sizeof(doomed) / sizeof(*doomed) };

static void doomed_create(void) {
    for (size_t i = 0; i < DOOMED; i++) change(0, "PUT", doomed[i].path, doomed[i].body);
}

Test(manage, a_broker_without_the_store_does_not_say_that_a_deleted_name_is_taken) {
    store_cut(doomed_create);
    for (size_t i = 0; i < DOOMED; i++) {
        change(0, "DELETE", doomed[i].path, NULL);
        const int status = cluster_admin(1, "PUT", doomed[i].path, doomed[i].body);
        cr_expect_eq(status, 503, "%s answers %d", doomed[i].path, status);
    }
    EXPECT_ERROR(UNAVAILABLE, REQUEST(CREATE, .broker = 1, .topic = "p"));
    store_heal();
    for (size_t i = 0; i < DOOMED; i++) {
        change(1, "PUT", doomed[i].path, doomed[i].body);
        cr_expect_eq(cluster_admin(1, "PUT", doomed[i].path, doomed[i].body), 409);
    }
    EXPECT_ERROR(EXISTS, REQUEST(CREATE, .broker = 1, .topic = "p"));
    cluster_close();
}

Test(manage, a_broker_without_the_store_does_not_say_that_a_new_topic_is_gone) {
    store_cut(NULL);
    change(0, "PUT", P "/partitions", "2");
    cr_expect_eq(cluster_admin(1, "DELETE", P "/partitions", NULL), 503);
    cr_expect_eq(cluster_admin(1, "DELETE", P "/partitions?force=true", NULL), 503);
    store_heal();
    change(1, "DELETE", P "/partitions", NULL);
    cr_expect_eq(cluster_admin(1, "DELETE", P "/partitions", NULL), 404);
    cluster_close();
}

// POLICIES THAT CANNOT BE READ

static void events_damage(void *argument) {
    struct root *root = argument;
    meta_record_create(broker_service_records(cluster_service(0, 0)), &root->op,
                       rt_bytes_of(root->path), RT_BYTES_LITERAL("\x0a\xff"), on_root);
}

// The policies may name shadow topics, which read this topic's ledgers.
Test(manage, force_spares_a_topic_until_its_unreadable_policies_are_deleted) {
    struct root events = {.path = "/managed-ledgers/public/default/persistent/__change_events"};
    cluster_open(7, flags);
    cluster_stop(1);
    EXPECT_OK(REQUEST(CREATE, .topic = "t"));
    cluster_run(cluster_service(0, 0)->loop, events_damage, &events);
    cluster_await(&events.is_done);
    cluster_stop(0);
    cluster_start(0);
    EXPECT_ERROR(UNAVAILABLE, REQUEST(DELETE, .topic = "t", .request.is_forced = true));
    EXPECT_OK(REQUEST(DESCRIBE, .topic = "t"));
    EXPECT_OK(REQUEST(DELETE, .topic = "__change_events", .request.is_forced = true));
    EXPECT_OK(REQUEST(DELETE, .topic = "t"));
    EXPECT_ERROR(NOT_FOUND, REQUEST(DESCRIBE, .topic = "t"));
    cluster_close();
}

// NAMESPACES

static void slow_owner_open(void) {
    topic_open();
    EXPECT_OK(REQUEST(DELETE, .topic = "p"));
    rt_sim_pause(cluster.brokers[1].sim_node);
}

Test(manage, the_deletion_of_a_namespace_waits_for_a_slow_owner_of_its_bundles) {
    for (int is_forced = 0; is_forced < 2; is_forced++) {
        struct managing deletion = *REQUEST(DELETE_NAMESPACE, .request.is_forced = is_forced);
        slow_owner_open();
        cluster_run(cluster_service(0, 0)->loop, start, &deletion);
        cluster_pass_ms(3000);
        rt_sim_resume(cluster.brokers[1].sim_node);
        cluster_await(&deletion.is_done);
        cr_assert_eq(deletion.error, BROKER_MANAGE_OK, "%s", deletion.why);
        cluster_close();
    }
}

Test(manage, a_forced_deletion_of_a_namespace_that_gives_up_can_be_repeated) {
    static const char path[] = "/admin/v2/namespaces/public/default?force=true";
    slow_owner_open();
    int status = cluster_admin(0, "DELETE", path, NULL);
    cr_assert_eq(status, 503, "%d", status);
    rt_sim_resume(cluster.brokers[1].sim_node);
    cr_assert_eq(cluster_admin(0, "DELETE", path, NULL), 204);
    cluster_close();
}

static void root_delete(void *argument) {
    struct root *root = argument;
    root->is_done = false;
    meta_record_delete(broker_service_records(cluster_service(WEST, 0)), &root->op,
                       rt_bytes_of(root->path), -1, on_root);
}

Test(manage, a_forced_deletion_of_a_namespace_names_the_folder_that_it_cannot_empty) {
    struct root foreign = {.path = "/managed-ledgers/public/n/foreign"};
    struct cluster_http deletion = {
        .request =
            "DELETE /admin/v2/namespaces/public/n?force=true HTTP/1.1\r\n"
            "Host: x\r\nConnection: close\r\n\r\n"};
    cluster_open(7, flags);
    change(0, "PUT", "/admin/v2/namespaces/public/n", "{}");
    cluster_run(cluster_service(WEST, 0)->loop, root_create, &foreign);
    cluster_await(&foreign.is_done);
    cr_assert_eq(cluster_http_send(&deletion), 503);
    cluster_await(&deletion.is_closed);
    EXPECT_ERROR(NOT_FOUND, REQUEST(CREATE, .topic = "public/n/t"));
    cr_assert(strstr(deletion.received, "/managed-ledgers/public/n "), "%s", deletion.received);
    cluster_run(cluster_service(WEST, 0)->loop, root_delete, &foreign);
    cluster_await(&foreign.is_done);
    change(0, "DELETE", "/admin/v2/namespaces/public/n?force=true", NULL);
    cluster_close();
}

static void on_folder_sought(struct meta_record_op *op, rt_err err) {
    struct root *folder = rt_container_of(op, struct root, op);
    cr_assert_eq(err, RT_ENOTFOUND, "%s exists", folder->path);
    folder->is_done = true;
}

static void folder_seek(void *argument) {
    struct root *folder = argument;
    meta_record_follow(broker_service_records(cluster_service(0, 0)), &folder->op,
                       rt_bytes_of(folder->path), NULL, NULL, on_folder_sought);
}

// Another creation that stalls would put its topic into such a folder.
static void expect_no_folders(void) {
    static const char *const paths[] = {"/managed-ledgers/public/n",
                                        "/admin/partitioned-topics/public/n"};
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        struct root folder = {.path = paths[i]};
        cluster_run(cluster_service(0, 0)->loop, folder_seek, &folder);
        cluster_await(&folder.is_done);
    }
}

struct loading {
    struct broker_wait wait;
    struct broker_name name;
    struct broker_service *service;
    bool is_done;
};

static void on_loaded(struct broker_wait *wait, rt_err err) {
    (void)err;
    rt_container_of(wait, struct loading, wait)->is_done = true;
}

static void load_start(void *argument) {
    struct loading *self = argument;
    self->wait.done = on_loaded;
    broker_topic_get(self->service->topics, &self->name, &self->wait, true);
}

// The owner stands still until its session has ended, so the deletion does not wait for it.
Test(manage, no_topic_that_is_being_loaded_outlives_its_namespace) {
    unsigned overtaken = 0;
    for (unsigned i = 0; i < 12; i++) {
        struct loading loading = {0};
        cluster_open(7, flags);
        cluster_stop(0);
        change(1, "PUT", "/admin/v2/namespaces/public/n", "{}");
        change(1, "GET", "/lookup/v2/topic/persistent/public/n/t", NULL);
        cluster_start(0);
        cr_assert(!broker_name_parse(RT_BYTES_LITERAL("persistent://public/n/t"), &loading.name));
        loading.service = broker_service_of_topic(cluster_service(1, 0), &loading.name);
        cluster_run(loading.service->loop, load_start, &loading);
        rt_sim_run_for(cluster.world.sim, i * i * RT_NS_PER_MS / 8);
        rt_sim_pause(cluster.brokers[1].sim_node);
        overtaken += !loading.is_done;
        cluster_pass_ms(SESSION_END_MS);
        change(0, "DELETE", "/admin/v2/namespaces/public/n?force=true", NULL);
        rt_sim_resume(cluster.brokers[1].sim_node);
        cluster_await(&loading.is_done);
        cluster_pass_ms(2000);
        expect_no_folders();
        cluster_close();
    }
    cr_assert_gt(overtaken, 4);
}

// The second broker stands still at some moment of the creation, for the whole deletion.
Test(manage, no_topic_outlives_the_forced_deletion_of_its_namespace) {
    static const char space[] = "/admin/v2/namespaces/public/n";
    unsigned overtaken = 0;
    cluster_open(7, flags);
    for (unsigned i = 0; i < 48; i++) {
        struct managing creation = i % 2 ? *REQUEST(CREATE, .broker = 1, .topic = "public/n/t")
                                         : *REQUEST(CREATE_PARTITIONED, .broker = 1,
                                                    .topic = "public/n/t", .request.partitions = 3);
        change(0, "PUT", space, "{}");
        EXPECT_TEXT("", REQUEST(LIST, .request.space = "n"));
        EXPECT_ERROR(NOT_FOUND, REQUEST(DESCRIBE, .topic = "public/n/t"));
        cluster_run(cluster_service(1, 0)->loop, start, &creation);
        rt_sim_run_for(cluster.world.sim, i / 2 * (i / 2) * RT_NS_PER_MS / 8);
        rt_sim_pause(cluster.brokers[1].sim_node);
        change(0, "DELETE", "/admin/v2/namespaces/public/n?force=true", NULL);
        overtaken += !creation.is_done;
        rt_sim_resume(cluster.brokers[1].sim_node);
        cluster_await(&creation.is_done);
        expect_no_folders();
    }
    cr_assert_gt(overtaken, 8);
    cluster_close();
}
