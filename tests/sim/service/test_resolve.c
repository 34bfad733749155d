// From names to partitions, owners and lists, on a loop that is not the owners'.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/service/identity.h"
#include "broker/service/resolve.h"
#include "broker/topic/topic.h"
#include "tests/lib/seeds.h"
#include "tests/sim/service/stage.h"
#include "tests/sim/service/resolve_batch.h"

#define PARTITIONED "/admin/partitioned-topics/public/default/persistent/"
#define LOGS "/managed-ledgers/public/default/persistent/"
#define PARTITIONS(count) "{\"partitions\":" #count "}"

enum { NAMES_MAX = 3000, OWNERS_MAX = 400, URL_SIZE = 32 };

// The inputs of a query, and copies of its results. `owners` are those of the first name.
static struct {
    struct test_resolve query;
    const char *role;  // NULL: no permission is checked
    struct rt_bytes names[NAMES_MAX];
    rt_err errs[NAMES_MAX];
    uint32_t partitions[NAMES_MAX];
    struct kept_owner {
        rt_err err;
        enum broker_location_kind kind;
        bool has_listener;
        char url[URL_SIZE], url_tls[URL_SIZE];
    } owners[OWNERS_MAX];
    bool is_done;
} asked;

static void on_resolved(struct test_resolve *query, const struct test_resolved *topics) {
    cr_assert_not(asked.is_done);
    asked.is_done = true;
    for (size_t i = 0; i < query->count; i++) {
        asked.errs[i] = topics[i].err;
        asked.partitions[i] = topics[i].partitions;
        cr_expect_eq(topics[i].why != NULL, topics[i].err != RT_OK);
    }
    for (uint32_t i = 0; query->count && topics->owners && (!i || i < topics->partitions); i++) {
        const struct test_resolved_owner *owner = &topics->owners[i];
        struct kept_owner *kept = &asked.owners[i];
        *kept = (struct kept_owner){.err = owner->err,
                                    .kind = owner->location.kind,
                                    .has_listener = owner->location.has_listener};
        if (owner->err) continue;
        snprintf(kept->url, URL_SIZE, "%s", owner->location.url);
        snprintf(kept->url_tls, URL_SIZE, "%s", owner->location.url_tls);
    }
}

static void query_begin(struct broker_service *service) {
    struct broker_principal principal;
    broker_principal_init(&principal, service, NULL);
    broker_principal_assume(&principal, asked.role, NULL);
    asked.query.principal = asked.role ? &principal : NULL;
    asked.query.names = asked.names;
    asked.query.done = on_resolved;
    asked.is_done = false;
    test_resolve(service, &asked.query);
    broker_principal_fini(&principal);
    asked.query.principal = NULL;
    cr_assert_not(asked.is_done);
}

static void query_run(unsigned broker) {
    stage_call(stage_service(broker, 1), query_begin);
    stage_wait(&asked.is_done);
}

static rt_err name_resolve(const char *name, bool creates) {
    asked.names[0] = rt_bytes_of(name);
    asked.query.count = 1;
    asked.query.creates = creates;
    query_run(0);
    return asked.errs[0];
}

// PARTITIONS

static void creation_set(unsigned partitions) {
    char record[256];
    snprintf(record, sizeof(record),
             "{\"replication_clusters\":[\"c\"],\"autoTopicCreationOverride\":{"
             "\"allowAutoTopicCreation\":%s,\"topicType\":\"partitioned\","
             "\"defaultNumPartitions\":%u}}",
             partitions ? "true" : "false", partitions);
    stage_record_set("/admin/policies/public/default", record);
    stage_pass_ms(1000);
}

Test(service_resolve, a_topic_is_created_only_if_query_and_namespace_permit_it) {
    stage_open(
        &(struct stage_options){.seed = 1, .flag = "--maxNumPartitionsPerPartitionedTopic=8"});
    creation_set(3);
    cr_expect_eq(name_resolve("t", false), RT_ENOTFOUND);
    cr_expect_eq(stage_record_find(PARTITIONED "t"), RT_ENOTFOUND);
    cr_expect(!name_resolve("t", true) && asked.partitions[0] == 3);
    cr_expect(!name_resolve("public/default/t", false) && asked.partitions[0] == 3);
    cr_expect(!name_resolve("t-DLQ", true) && asked.partitions[0] == 0);
    stage_record_set(LOGS "plain", "x");
    cr_expect(!name_resolve("plain", true) && asked.partitions[0] == 0);
    creation_set(9);
    cr_expect_eq(name_resolve("large", true), RT_ETOOBIG);
    creation_set(0);
    cr_expect_eq(name_resolve("other", true), RT_ENOTFOUND);
    stage_record_set(PARTITIONED "broken", "{\"partit");
    cr_expect_eq(name_resolve("broken", true), RT_EIO);
    stage_close();
}

Test(service_resolve, each_of_many_names_has_its_own_answer) {
    static char too_long[BROKER_NAME_MAX + 2];
    const struct {
        const char *name;
        rt_err err;
        uint32_t partitions;
    } cases[] = {{"four", RT_OK, 4},
                 {"persistent://", RT_EINVAL, 0},
                 {"missing", RT_ENOTFOUND, 0},
                 {"pulsar/system/t", RT_EACCESS, 0},
                 {"nobody/space/t", RT_EACCESS, 0},
                 {too_long, RT_ETOOBIG, 0},
                 {"huge", RT_ETOOBIG, 2000000}};
    enum { CASES = sizeof(cases) / sizeof(cases[0]) };
    memset(too_long, 'a', sizeof(too_long) - 1);
    stage_open(&(struct stage_options){.seed = 1});
    stage_record_set("/admin/policies/public/default",
                     "{\"auth_policies\":{\"namespace_auth\":{\"app\":[\"consume\"]}}}");
    stage_record_set(PARTITIONED "four", PARTITIONS(4));
    stage_record_set(PARTITIONED "huge", PARTITIONS(2000000));
    asked.role = "app";
    asked.query = (struct test_resolve){.count = NAMES_MAX, .finds_owners = true};
    for (size_t i = 0; i < NAMES_MAX; i++) asked.names[i] = rt_bytes_of(cases[i % CASES].name);
    query_run(0);
    for (size_t i = 0; i < NAMES_MAX; i++) {
        cr_assert_eq(asked.errs[i], cases[i % CASES].err, "%zu: %s", i, rt_err_name(asked.errs[i]));
        cr_assert_eq(asked.partitions[i], cases[i % CASES].partitions);
    }
    for (size_t i = 0; i < NAMES_MAX; i++) asked.names[i] = rt_bytes_of(cases[1].name);
    query_run(0);
    cr_expect_eq(asked.errs[NAMES_MAX - 1], RT_EINVAL);
    asked.query.count = 0;
    query_run(0);
    stage_close();
}

static void many_names_set(void) {
    asked.query = (struct test_resolve){.count = NAMES_MAX, .finds_owners = true};
    for (size_t i = 0; i < NAMES_MAX; i++) asked.names[i] = RT_BYTES_LITERAL("t");
}

Test(service_resolve, an_outage_ends_all_names_by_one_deadline) {
    stage_open(&(struct stage_options){.seed = 1});
    stage_metadata_cut();
    stage_pass_ms(25000);  // the broker has noticed it
    many_names_set();
    uint64_t began_ns = rt_sim_now(stage.world.sim);
    query_run(0);
    cr_expect_lt(rt_sim_now(stage.world.sim) - began_ns, 6 * RT_NS_PER_S);
    for (size_t i = 0; i < NAMES_MAX; i++) cr_assert_eq(asked.errs[i], RT_EUNREACHABLE);
    stage_close();
}

Test(service_resolve, a_slow_query_ends_at_its_limit_and_creates_nothing_later) {
    stage_open(&(struct stage_options){.seed = 1});
    creation_set(3);
    rt_sim_pause(stage.world.service.sim_node);
    asked.query.limit_ms = 300;
    cr_expect_eq(name_resolve("t", true), RT_ETIMEDOUT);
    rt_sim_resume(stage.world.service.sim_node);
    stage_pass_ms(1000);
    cr_expect_eq(stage_record_find(PARTITIONED "t"), RT_ENOTFOUND);
    stage_close();
}

static void query_abandon(struct broker_service *service) {
    (void)service;
    test_resolve_abandon(&asked.query);
    asked.is_done = true;  // so that a later answer fails the test
}

Test(service_resolve, a_query_can_be_abandoned_at_any_step, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(3, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        stage_open(&(struct stage_options){.seed = seed});
        stage_record_set(PARTITIONED "t", PARTITIONS(40));
        many_names_set();
        asked.query.count = 20;
        for (unsigned round = 0; round < 40; round++) {
            asked.role = round % 2 ? "app" : NULL;
            stage_call(stage_service(0, 1), query_begin);
            rt_sim_run_for(stage.world.sim,
                           rt_random_below(rt_sim_random(stage.world.sim), 2 * RT_NS_PER_MS));
            stage_call(stage_service(0, 1), query_abandon);
        }
        stage_close();
    }
}

// OWNERS

static struct {
    struct broker_owner_query query;
    uint32_t partition;
    bool is_done;
} taking;

static void on_taken(struct broker_owner_query *query, rt_err err) {
    cr_assert_eq(err, RT_OK);
    cr_assert_eq(query->location.kind == BROKER_LOCATION_NOWHERE, query->only_looks);
    taking.is_done = true;
}

static void take_begin(struct broker_service *service) {
    char full[64];
    struct broker_name name;
    snprintf(full, sizeof(full), "persistent://public/default/t-partition-%u", taking.partition);
    cr_assert(!broker_name_parse(rt_bytes_of(full), &name));
    broker_resolve_owner(service, &name, &taking.query);
}

static void partition_ask(struct broker_service *service, uint32_t partition, bool takes) {
    taking.query = (struct broker_owner_query){
        .is_authoritative = takes, .only_looks = !takes, .done = on_taken};
    taking.partition = partition;
    taking.is_done = false;
    stage_call(service, take_begin);
    stage_wait(&taking.is_done);
}

// The second broker takes the bundle of the first partition, and the first broker all others.
static void bundles_assign(struct broker_service *second) {
    stage_record_set(PARTITIONED "t", PARTITIONS(400));
    partition_ask(second, 0, false);
    partition_ask(second, 0, true);
    for (uint32_t i = 1; i < 40; i++) partition_ask(stage_service(0, 1), i, true);
    asked.query.finds_owners = true;
}

static void expect_owners(const char *listener, const char *first, const char *second) {
    unsigned own = 0;
    asked.query.listener = listener;
    cr_assert_eq(name_resolve("t", false), RT_OK);
    cr_expect_eq(asked.owners[0].kind, BROKER_LOCATION_THERE);
    for (size_t i = 0; i < OWNERS_MAX; i++) {
        const struct kept_owner *owner = &asked.owners[i];
        bool is_here = owner->kind == BROKER_LOCATION_HERE;
        own += is_here;
        cr_assert(!owner->err && (is_here || owner->kind == BROKER_LOCATION_THERE));
        cr_assert_str_eq(owner->url, is_here ? first : second);
        cr_assert_eq(owner->has_listener, owner->url[0] != '\0');
        cr_assert_str_eq(owner->url_tls, owner->url[1] == 'r' ? "probe+tls://everywhere:8" : "");
    }
    cr_expect_gt(own, OWNERS_MAX / 2);
}

Test(service_resolve, each_owner_has_its_address_for_the_listener) {
    stage_open(&(struct stage_options){.seed = 1});
    bundles_assign(stage_service(1, 1));
    expect_owners(NULL, "pulsar://x1:6650", "pulsar://x2:6650");
    expect_owners("probe", "probe://x1:7", "probe://x2:7");
    expect_owners("kafka", "", "");
    stage_close();
}

// Returns how many partitions the broker owns, and checks that the other one owns the rest.
static unsigned own_partitions_count(unsigned broker) {
    unsigned own = 0;
    query_run(broker);
    for (size_t i = 0; i < OWNERS_MAX; i++) {
        const struct kept_owner *owner = &asked.owners[i];
        bool is_here = owner->kind == BROKER_LOCATION_HERE;
        cr_assert(!owner->err && (is_here || owner->kind == BROKER_LOCATION_THERE), "seed %llu: %s",
                  (unsigned long long)stage.options.seed, rt_err_name(owner->err));
        cr_assert_str_eq(owner->url, stage.brokers[is_here ? broker : 1 - broker].url);
        own += is_here;
    }
    return own;
}

static void fresh_topic_set(uint64_t seed) {
    stage_open(&(struct stage_options){.seed = seed});
    stage_record_set(PARTITIONED "t", PARTITIONS(400));
    asked.names[0] = RT_BYTES_LITERAL("t");
    asked.query = (struct test_resolve){.count = 1, .finds_owners = true, .listener = "probe"};
}

// Both brokers ask in turn, so one of them is not the leader.
Test(service_resolve, free_bundles_are_spread_without_redirects, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(4, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        fresh_topic_set(seed);
        unsigned own = own_partitions_count(seed % 2);
        cr_expect(own > 0 && own < OWNERS_MAX, "seed %llu: %u", (unsigned long long)seed, own);
        cr_expect_eq(own_partitions_count(1 - seed % 2), OWNERS_MAX - own);
        stage_close();
    }
}

Test(service_resolve, a_broker_stops_while_it_waits_for_the_leader) {
    fresh_topic_set(1);
    unsigned other =
        broker_peers_is_self_leader(broker_owners_peers(stage_service(0, 0)->topics->owners));
    rt_sim_cut(stage.world.sim, stage.brokers[other].sim_node, stage.brokers[1 - other].sim_node);
    stage_call(stage_service(other, 1), query_begin);
    stage_pass_ms(4000);
    cr_assert_not(asked.is_done);
    stage_stop(other);
    cr_assert(asked.is_done);
    for (size_t i = 0; i < OWNERS_MAX; i++)
        cr_assert_eq(asked.owners[i].err, RT_ECANCELED, "%zu: %s", i,
                     rt_err_name(asked.owners[i].err));
    stage_close();
}

// LISTS

static struct {
    struct broker_list_query queries[2];
    struct broker_list_watch watch;
    char names[2][128], watched[128];
    rt_err errs[2];
    bool is_done[2];
} listing;

static void names_print(const struct broker_topic_snapshot *snapshot, char out[128]) {
    const size_t prefix = strlen("persistent://public/default/");
    out[0] = '\0';
    for (size_t i = 0; snapshot && i < snapshot->names.count; i++) {
        const struct rt_bytes local = rt_bytes_skip(snapshot->names.items[i], prefix);
        snprintf(out + strlen(out), 128 - strlen(out), "%.*s;", (int)local.size, local.data);
    }
}

static void on_listed(struct broker_list_query *query, rt_err err) {
    size_t index = (size_t)(query - listing.queries);
    listing.errs[index] = err;
    listing.is_done[index] = true;
    names_print(query->snapshot, listing.names[index]);
}

// Starts the first query that is not under way.
static void list_begin(struct broker_service *service) {
    size_t index = listing.queries[0].round ? 1 : 0;
    listing.queries[index] =
        (struct broker_list_query){.kinds = BROKER_LIST_PERSISTENT, .done = on_listed};
    listing.is_done[index] = false;
    broker_resolve_list(service, RT_BYTES_LITERAL("public/default"), &listing.queries[index]);
}

static void list_end(struct broker_service *service) {
    (void)service;
    broker_resolve_list_end(&listing.queries[listing.queries[0].round ? 0 : 1]);
}

Test(service_resolve, a_list_is_newer_than_its_query) {
    stage_open(&(struct stage_options){.seed = 1});
    struct broker_service *service = stage_service(0, 1);
    stage_record_set(LOGS "b%3Ac", "x");
    stage_record_set(LOGS "__change_events", "x");
    stage_call(service, list_begin);
    stage_wait(&listing.is_done[0]);
    cr_expect_str_eq(listing.names[0], "b:c;");
    stage_record_set(LOGS "a", "x");
    stage_call(service, list_begin);
    stage_pass_ms(1000);
    cr_expect_not(listing.is_done[1]);  // only one list of a namespace is in memory
    stage_call(service, list_end);
    stage_wait(&listing.is_done[1]);
    cr_expect_str_eq(listing.names[1], "a;b:c;");
    stage_call(service, list_end);
    stage_metadata_cut();
    stage_call(service, list_begin);
    stage_wait(&listing.is_done[0]);
    cr_expect_eq(listing.errs[0], RT_EUNREACHABLE);
    stage_call(service, list_begin);
    stage_pass_ms(100);
    stage_call(service, list_end);  // while the list is being read
    stage_close();
    cr_expect_not(listing.is_done[0]);
}

static void on_changed(struct broker_list_watch *watch) {
    names_print(broker_list_watch_snapshot(watch), listing.watched);
}

static void watch_begin(struct broker_service *service) {
    listing.watch.changed = on_changed;
    broker_list_watch_start(&listing.watch, service, RT_BYTES_LITERAL("public/default"));
}

static void watch_end(struct broker_service *service) {
    (void)service;
    broker_list_watch_end(&listing.watch);
}

Test(service_resolve, a_watch_follows_a_namespace_across_the_end_of_a_session) {
    stage_open(&(struct stage_options){.seed = 1});
    stage_call(stage_service(0, 1), watch_begin);
    stage_pass_ms(1000);
    stage_record_set(LOGS "a", "x");
    stage_pass_ms(2000);
    cr_expect_str_eq(listing.watched, "a;");
    stage_metadata_cut();
    stage_pass_ms(90000);
    cr_expect_str_eq(listing.watched, "a;");
    rt_sim_heal_all(stage.world.sim);
    stage_record_set(LOGS "b", "x");
    stage_pass_ms(30000);
    cr_expect_str_eq(listing.watched, "a;b;");
    stage_call(stage_service(0, 1), watch_end);
    stage_close();
}
