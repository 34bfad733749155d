// The load manager: brokers that come, go and die under changing load. Requests of the leader to
// other brokers are carried out by the test.
#include <stdio.h>
#include <string.h>

#include "broker/balancer/manager.h"
#include "tests/lib/seeds.h"
#include "tests/sim/owners/stage.h"

// MEASURED_S: time between measurements; STEADY_S: while neither load nor owners change.
enum { REQUESTS = 64, MEASURED_S = 5, STEADY_S = 60, CHANGING_S = 120 };

static struct {
    struct process *leader;
    struct broker_load_request *request;
} requests[REQUESTS];
static unsigned request_count, moves, seconds;
static unsigned changed_at;  // in seconds: a bundle was moved, or the load has changed
static unsigned joined_at;   // in seconds: a broker has started
static unsigned long long current_seed;
static unsigned moved_at[STAGE_BUNDLES];    // in seconds; 0: never
static double (*load_of)(unsigned bundle);  // messages per second

// MANAGERS

static void send(void *context, struct broker_load_request *request) {
    cr_assert_lt(request_count, REQUESTS);
    requests[request_count].leader = context;
    requests[request_count++].request = request;
}

static void booted(struct process *broker) {
    const struct broker_load_manager_options options = {.owners = broker->owners,
                                                        .settings = &broker_load_defaults,
                                                        .send = send,
                                                        .context = broker};
    for (unsigned i = 0; i < request_count; i++) {  // those of its former life
        if (requests[i].leader == broker) requests[i].request = NULL;
    }
    joined_at = seconds;
    broker->manager = broker_load_manager_open(broker->loop, &options);
}

static unsigned bundle_at(uint32_t low) {
    return (unsigned)(low / (UINT32_MAX / bundle_count + 1));
}

static void measure_act(struct process *broker) {
    struct broker_load_usage usage[BROKER_LOAD_RESOURCES] = {{20, 400}};
    struct broker_load_stats stats[STAGE_BUNDLES] = {{.topics = 0}};
    struct rt_arena arena = {0};
    size_t count = 0;
    const char **names = broker_owners_list_held_bundles(broker->owners, &arena, &count);
    for (size_t i = 0; i < count; i++) {
        struct broker_range range = {0, 0};
        cr_assert(broker_range_parse(strrchr(names[i], '/') + 1, &range));
        double load = load_of(bundle_at(range.low));
        stats[i] = (struct broker_load_stats){
            .traffic = {.messages_in = load, .bytes_in = 200 * load}, .topics = 6, .work = load};
        usage[0].used += load / 100;
    }
    broker_owners_record_load(broker->owners, usage, names, stats, count, 0);
    rt_arena_fini(&arena);
    act.is_done = true;
}

// CARRYING OUT what the leader asks for

static struct broker_load_request *answered;

static void answer_act(struct process *broker) {
    (void)broker;
    answered->done(answered, 204);
    act.is_done = true;
}

static unsigned broker_with(const char *id) {
    for (unsigned i = 0; i < STAGE_BROKERS; i++) {
        if (strstr(id, brokers[i].id)) return i;
    }
    cr_assert(false, "no broker has this id: %s", id);
    return STAGE_BROKERS;
}

static void carry_out(struct process *leader, struct broker_load_request *request) {
    static const char begin[] = "/admin/v2/namespaces/t/n/";
    char range[BROKER_RANGE_TEXT_SIZE] = {0};
    cr_assert_eq(strncmp(request->path, begin, strlen(begin)), 0);
    memcpy(range, request->path + strlen(begin), 21);
    unsigned from = broker_with(request->urls.web), to = broker_with(strchr(request->path, '='));
    if (!rt_sim_is_running(brokers[from].node) || !rt_sim_is_running(brokers[to].node)) return;
    cr_assert(broker_range_parse(range, &act.range));
    unsigned bundle = bundle_at(act.range.low);
    cr_expect(!moved_at[bundle] || seconds - moved_at[bundle] >= 1800 || seconds - joined_at <= 61,
              "seed %llu: bundle %u moved twice", current_seed, bundle);
    moved_at[bundle] = changed_at = seconds;
    moves++;
    act_do(from, release_act);
    act.ask = (struct broker_ask){
        .space = SPACE, .hash = act.range.low, .is_authoritative = true, .done = on_answer};
    act_do(to, ask_act);
    if (!rt_sim_is_running(leader->node)) return;
    answered = request;
    act_do((unsigned)(leader - brokers), answer_act);
}

static void live(unsigned count) {
    for (unsigned i = 0; i < count; i++, seconds++) {
        run(1000);
        if (seconds % 3600 == 0) changed_at = seconds;  // shifting()
        unsigned every_s = seconds - changed_at < CHANGING_S ? MEASURED_S : STEADY_S;
        for (unsigned k = 0; k < STAGE_BROKERS && seconds % every_s == 0; k++) {
            if (rt_sim_is_running(brokers[k].node)) act_do(k, measure_act);
        }
        for (unsigned k = 0; k < request_count; k++) {
            if (requests[k].request) carry_out(requests[k].leader, requests[k].request);
        }
        request_count = 0;
    }
}

// Each broker of the first `count` has its share of the messages, within a part of it.
static void expect_even(unsigned count, double part) {
    double loads[STAGE_BROKERS + 1] = {0}, sum = 0;
    for (unsigned i = 0; i < bundle_count; i++) {
        double load = load_of(i);
        loads[owner_of(hash_in(i), 0)] += load;
        sum += load;
    }
    for (unsigned i = 0; i < count; i++)
        cr_expect_float_eq(loads[i], sum / count, part * sum / count,
                           "seed %llu: b%u has %.0f of %.0f", current_seed, i + 1, loads[i], sum);
}

static void open(uint64_t seed, unsigned count, unsigned bundles, double (*load)(unsigned bundle)) {
    current_seed = seed;
    bundle_count = bundles;
    load_of = load;
    broker_booted = booted;
    seconds = changed_at = 1;
    stage_open(seed, count);
    for (unsigned i = 0; i < bundle_count; i++) (void)owner_of(hash_in(i), i % count);
}

static double slightly_different(unsigned bundle) {
    return 50 + 5 * (bundle % 5);
}

// THE TESTS

Test(sim_load, brokers_that_join_get_their_share_within_a_minute) {
    open(1, 3, 16, slightly_different);
    live(120);
    cr_expect_eq(moves, 0);
    expect_even(3, 0.25);
    rt_sim_start(brokers[3].node);
    rt_sim_start(brokers[4].node);
    live(60);
    expect_even(5, 0.25);
    cr_expect_leq(moves, 8);
    unsigned before = moves;
    live(600);
    cr_expect_eq(moves, before);
    world_close(&world);
}

static double idle(unsigned bundle) {
    (void)bundle;
    return 0;
}

Test(sim_load, a_broker_that_joins_an_idle_cluster_gets_bundles) {
    unsigned count = 0;
    open(2, 2, 8, idle);
    live(20);
    rt_sim_start(brokers[2].node);
    live(60);
    for (unsigned i = 0; i < bundle_count; i++) count += owner_of(hash_in(i), 0) == 2;
    cr_expect(count == 2 || count == 3, "%u", count);
    world_close(&world);
}

// Each hour other bundles are busy. carry_out() checks that none moves twice within 30 minutes,
// except in the minute after a broker has joined.
static double shifting(unsigned bundle) {
    return 10 + 10 * ((bundle * 7 + seconds / 3600 * 13) % 20);
}

Test(sim_load, ten_brokers_with_shifting_load_converge, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(3, NULL, 0);
    stage_tick_ms = 20000;  // no broker dies, and most of what happens would be pings of sessions
    stage_session_ms = 400000;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        memset(moved_at, 0, sizeof(moved_at));
        open(seed, 10, 64, shifting);
        live(3 * 3600 - 2);
        expect_even(10, 0.4);
        world_close(&world);
    }
}

Test(sim_load, another_leader_goes_on_when_the_first_is_killed_while_it_moves_bundles) {
    unsigned regained = 0;
    open(20, 2, 16, slightly_different);
    live(20);
    rt_sim_start(brokers[2].node);
    while (request_count == 0) run(100);
    unsigned leader = (unsigned)(requests[0].leader - brokers);
    live(1);
    rt_sim_crash(brokers[leader].node, RT_SIM_KILL);
    live(10);
    for (unsigned i = 0; i < bundle_count; i++) {
        unsigned owner = owner_of(hash_in(i), 2);
        cr_expect_neq(owner, leader);
        cr_expect_eq(owner_of(hash_in(i), 1 - leader), owner);
    }
    rt_sim_start(brokers[leader].node);
    live(70);
    for (unsigned i = 0; i < bundle_count; i++) regained += owner_of(hash_in(i), 2) == leader;
    cr_expect_gt(regained, 1);
    live(2000);  // until bundles that have moved may move again
    expect_even(3, 0.3);
    world_close(&world);
}

// Also by a broker that makes no plans: a single one, or one that is not the leader.
Test(sim_load, bundles_of_deleted_namespaces_are_forgotten) {
    open(30, 1, 8, idle);
    live(20);
    const struct broker_peers *peers = broker_owners_peers(brokers[0].owners);
    cr_expect_eq(HASH_COUNT(peers->cluster.bundles), 8);
    record_write("/admin/policies/t/n", "{\"deleted\":true}");
    live(3800);
    cr_expect_eq(HASH_COUNT(peers->cluster.bundles), 0);
    world_close(&world);
}

// AVERAGES in the metadata

#define BROKER_AVERAGES "/loadbalance/broker-time-average/"

static double rate_of(unsigned broker, unsigned bundle) {
    char name[64];
    const struct broker_range range = {(uint32_t)bundle << 29, (uint32_t)(bundle + 1) << 29};
    char text[BROKER_RANGE_TEXT_SIZE];
    struct broker_load_bundle *found = NULL;
    broker_range_print(&range, text);
    snprintf(name, sizeof(name), "t/n/%s", text);
    HASH_FIND_STR(broker_owners_peers(brokers[broker].owners)->cluster.bundles, name, found);
    return found && found->usual.samples ? broker_load_bundle_rate(found) : -1;
}

static double steady(unsigned bundle) {
    return 10 * (bundle + 1);
}

Test(sim_load, averages_survive_a_restart_of_all_brokers) {
    open(40, 2, 8, steady);
    record_put(BROKER_AVERAGES "gone:8080", "{}");
    live(920);
    for (unsigned i = 0; i < 2; i++) rt_sim_crash(brokers[i].node, RT_SIM_KILL);
    run(6000);
    for (unsigned i = 0; i < 2; i++) rt_sim_start(brokers[i].node);
    run(10000);
    unsigned leader = broker_peers_is_self_leader(broker_owners_peers(brokers[1].owners));
    for (unsigned i = 0; i < 7; i++)
        cr_expect_float_eq(rate_of(leader, i), steady(i), 0.1 * steady(i));
    cr_expect_eq(record_get(BROKER_AVERAGES "b1:8080"), RT_OK);
    cr_expect_eq(record_get(BROKER_AVERAGES "gone:8080"), RT_ENOTFOUND);
    world_close(&world);
}

#define BUNDLE_AVERAGES "/loadbalance/bundle-data/"

// After the restart no bundle has a broker, and the new leader has read all records.
Test(sim_load, averages_of_split_bundles_and_deleted_namespaces_are_deleted) {
    static const char split[] = BUNDLE_AVERAGES "t/n/0x00000000_0x20000000",
                      kept[] = BUNDLE_AVERAGES "t/n/0x20000000_0x40000000",
                      deleted[] = BUNDLE_AVERAGES "t/gone/0x00000000_0xffffffff";
    open(41, 2, 8, steady);
    live(920);
    cr_assert_eq(record_get(split), RT_OK);
    record_put(deleted, "{\"shortTermData\":{},\"longTermData\":{}}");
    record_write("/admin/local-policies/t/n",
                 "{\"bundles\":{\"boundaries\":[\"0x00000000\",\"0x10000000\",\"0x20000000\","
                 "\"0x40000000\",\"0xffffffff\"],\"numBundles\":4}}");
    for (unsigned i = 0; i < 2; i++) rt_sim_crash(brokers[i].node, RT_SIM_KILL);
    run(6000);
    for (unsigned i = 0; i < 2; i++) rt_sim_start(brokers[i].node);
    live(920);
    cr_expect_eq(record_get(split), RT_ENOTFOUND);
    cr_expect_eq(record_get(deleted), RT_ENOTFOUND);
    cr_expect_eq(record_get(kept), RT_OK);
    world_close(&world);
}
