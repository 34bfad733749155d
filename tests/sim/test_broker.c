// A cluster with one broker under random faults of processes, networks and disks. Clients get
// correct replies and all messages, as their type of subscription promises.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/seeds.h"
#include "tests/sim/broker/drill.h"
#include "tests/sim/broker/world.h"

// A sanitizer makes the simulator many times slower.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { SEEDS = 10 };
#else
enum { SEEDS = 500 };
#endif
enum { EXTENSIBLE_SEEDS = 10 };
enum { PLANTED_MAX = 1000 };  // each planted bug is found within the first ten seeds
enum { TROUBLE_MS = 5000, SLICE_MS = 250, TIMEOUT_S = 600 };

static const char replay[] = "GEMINGA_SEED=%llu build/tests/sim/sim_broker";
static struct broker_world world;

static bool is_empty(struct rt_sim_condition *condition) {
    (void)condition;
    for (unsigned i = 0; i < CONSUMERS; i++) {
        if (!world.is_empty[i]) return false;
    }
    return true;
}

// In calm runs only the broker and its clients fail, and the connections from the broker to storage
// stay intact.
static void trouble(void) {
    struct rt_sim_node *nodes[PEERS + BOOKIES + 2];
    unsigned count = 0;
    nodes[count++] = world.broker.sim_node;
    for (unsigned i = 0; i < PEERS; i++) nodes[count++] = world.peers[i].node;
    if (!world.is_calm) nodes[count++] = world.base.service.sim_node;
    for (unsigned i = 0; i < BOOKIES && !world.is_calm; i++)
        nodes[count++] = world.base.sim_nodes[i];
    const struct rt_sim_chaos chaos = {.nodes = nodes,
                                       .node_count = count,
                                       .mean_interval_ns = 250 * RT_NS_PER_MS,
                                       .crashes = true,
                                       .power_losses = true,
                                       .pauses = !world.is_calm,
                                       .partitions = !world.is_calm,
                                       .one_way_cuts = true,
                                       .slow_links = true,
                                       .resets = true,
                                       .half_opens = true,
                                       .disk_errors = !world.is_calm};
    struct rt_random *random = rt_sim_random(world.base.sim);
    rt_sim_chaos_start(world.base.sim, &chaos);
    for (unsigned i = 0; i < TROUBLE_MS / SLICE_MS; i++) {
        rt_sim_run_for(world.base.sim, SLICE_MS * RT_NS_PER_MS);
        if (rt_random_below(random, 6) || !rt_sim_is_running(world.broker.sim_node)) continue;
        uint64_t draw = rt_random_below(random, 3);
        if (draw == 0) {
            broker_process_stop(&world.broker);
            continue;
        }
        rt_sim_crash(world.broker.sim_node, draw == 1 ? RT_SIM_KILL : RT_SIM_POWER_LOSS);
        rt_sim_start(world.broker.sim_node);
    }
    rt_sim_chaos_stop(world.base.sim);
}

static uint64_t number_from_environment(const char *name, uint64_t otherwise) {
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

static void world_build(const struct broker_world_options *options) {
    memset(&world, 0, sizeof(world));
    world.options = *options;
    world.base.sim =
        rt_sim_new(&(struct rt_sim_options){.seed = options->seed,
                                            .replay = options->replay,
                                            .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    struct rt_random *random = rt_sim_random(world.base.sim);
    world.deduplicates = rt_random_below(random, 2) != 0 || options->deduplicates;
    world.is_failover = rt_random_below(random, 2) != 0;
    world.hashes_keys = rt_random_below(random, 2) != 0;
    world.is_wild = rt_random_below(random, 4) == 0;
    world.is_calm = rt_random_below(random, 3) == 0 || options->is_calm;
    world.has_ranges = rt_random_below(random, 3) == 0;
    world.unacked_max = rt_random_below(random, 3) ? 0 : 10 + (unsigned)rt_random_below(random, 50);
    world.loops = (unsigned)number_from_environment("GEMINGA_LOOPS", 1);
    world.delays_long = rt_random_below(random, 5) == 0;
    world.send_max = SENDS_MAX;
    world.base.options.disks_fail = true;
    world_service_init(&world.base);
    cr_assert(world_found(&world.base), "%s", rt_sim_failure(world.base.sim));
    for (unsigned i = 0; i < BOOKIES; i++) {
        world_bookie_init(&world.base, i);
        rt_sim_start(world.base.sim_nodes[i]);
    }
    broker_process_init(&world);
    rt_sim_start(world.broker.sim_node);
    for (unsigned i = 0; i < PEERS; i++) {
        peer_init(&world, i);
        rt_sim_start(world.peers[i].node);
    }
}

// Fails the run, and says what each client is waiting for.
static void stands_still(void) {
    static const char *const states[] = {"away", "coming", "there", "leaving"};
    struct rt_buf why = {0};
    for (unsigned i = 0; i < PEERS; i++) {
        const struct peer *peer = &world.peers[i];
        rt_buf_print(&why, " c%u: connected=%d, producer %s with %u,", i + 1, peer->is_connected,
                     states[peer->producer.state], peer->producer.waiting_count);
        for (unsigned k = 0; k < CONSUMERS; k++)
            rt_buf_print(&why, " %s%s has %u permits=%lld", states[peer->consumers[k].state],
                         world.is_empty[k] ? "(done)" : "", peer->consumers[k].held_count,
                         (long long)peer->consumers[k].permits);
    }
    rt_sim_fail(world.base.sim, "no progress:%.*s", (int)why.size, (const char *)why.data);
    rt_buf_fini(&why);
}

static void world_run(const struct broker_world_options *options) {
    struct rt_sim_condition empty = {is_empty};
    world_build(options);
    rt_sim_run_for(world.base.sim, 500 * RT_NS_PER_MS);
    if (options->seed > 1) trouble();
    world.is_ending = true;
    bool is_over = rt_sim_run_until(world.base.sim, &empty, TIMEOUT_S * RT_NS_PER_S);
    if (!is_over && !rt_sim_failed(world.base.sim)) stands_still();
    if (is_over) check_order(&world);
}

// GEMINGA_LOOPS sets the number of the broker's loops.
Test(sim_broker, clients_get_all_messages_as_their_subscription_type_promises, .timeout = 100000,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    uint64_t delivered = 0, refused = 0, doubted = 0, lives = 0, moves = 0, resubscribed = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        world_run(&(struct broker_world_options){.seed = seed, .replay = replay});
        cr_assert(!rt_sim_failed(world.base.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.base.sim));
        delivered += world.delivered;
        refused += world.refused;
        doubted += world.doubted;
        lives += world.lives;
        moves += world.moves;
        resubscribed += world.resubscribed;
        rt_sim_free(world.base.sim);
    }
    fprintf(stderr,
            "%llu delivered, %llu refused, %llu doubts, %llu crashes, %llu moves, %llu "
            "resubscribed\n",
            (unsigned long long)delivered, (unsigned long long)refused, (unsigned long long)doubted,
            (unsigned long long)lives, (unsigned long long)moves, (unsigned long long)resubscribed);
}

// Its ownership table is in a topic of the same broker.
Test(sim_broker, a_broker_with_the_extensible_load_manager_keeps_the_same_promises, .timeout = 600,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(EXTENSIBLE_SEEDS, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        world_run(
            &(struct broker_world_options){.seed = seed, .replay = replay, .is_extensible = true});
        cr_assert(!rt_sim_failed(world.base.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.base.sim));
        rt_sim_free(world.base.sim);
    }
}

// ERROR DRILL: one call to storage or to the metadata service fails, in a run without other faults.
// The broker is shut down once and killed once, so it also has to load everything again.

enum { DRILL_SEEDS = 2, DRILL_SENDS = 60, DRILL_SLICE_MS = 700 };

static void drill_run(uint64_t seed, uint64_t number) {
    struct rt_sim_condition empty = {is_empty};
    world_build(&(struct broker_world_options){.seed = seed, .replay = replay});
    world.is_wild = world.is_calm = false;
    world.send_max = DRILL_SENDS;
    drill_start(number);
    rt_sim_run_for(world.base.sim, DRILL_SLICE_MS * RT_NS_PER_MS);
    broker_process_stop(&world.broker);
    rt_sim_run_for(world.base.sim, DRILL_SLICE_MS * RT_NS_PER_MS);
    rt_sim_crash(world.broker.sim_node, RT_SIM_KILL);
    rt_sim_start(world.broker.sim_node);
    world.is_ending = true;
    bool is_over = rt_sim_run_until(world.base.sim, &empty, TIMEOUT_S * RT_NS_PER_S);
    if (!is_over && !rt_sim_failed(world.base.sim)) stands_still();
    if (is_over) check_order(&world);
}

// GEMINGA_SEED and GEMINGA_DRILL select the seed and the number of the call that fails first.
Test(sim_broker, no_single_failed_call_loses_a_message, .timeout = 600) {
    uint64_t first = number_from_environment("GEMINGA_SEED", 1), failed = 0;
    uint64_t count = number_from_environment("GEMINGA_SEEDS", DRILL_SEEDS);
    for (uint64_t seed = first; seed < first + count; seed++) {
        uint64_t only = number_from_environment("GEMINGA_DRILL", 0), calls = only + 1;
        for (uint64_t number = only; number <= calls; number++) {
            drill_run(seed, number);
            if (!number) calls = drill_count();
            cr_assert(!rt_sim_failed(world.base.sim), "seed %llu, call %llu of %llu, %s: %s",
                      (unsigned long long)seed, (unsigned long long)number,
                      (unsigned long long)calls, drill_what(), rt_sim_failure(world.base.sim));
            rt_sim_free(world.base.sim);
        }
        failed += calls;
    }
    drill_start(0);
    fprintf(stderr, "%llu calls failed, one at a time\n", (unsigned long long)failed);
}

// While the metadata service elects a leader for some seconds, a broker that closes its topics goes
// on waiting. It counts as cut off only after a longer outage.
Test(sim_broker, closing_broker_is_cut_off_only_by_a_long_metadata_outage) {
    world_build(&(struct broker_world_options){.seed = 1, .is_calm = true, .replay = replay});
    rt_sim_run_for(world.base.sim, 2 * RT_NS_PER_S);
    struct broker_node *node = world.broker.node;
    cr_assert(node && !broker_node_is_cut_off(node));
    rt_sim_crash(world.base.service.sim_node, RT_SIM_KILL);
    broker_process_stop(&world.broker);
    rt_sim_run_for(world.base.sim, 9 * RT_NS_PER_S);
    cr_expect(!broker_node_is_cut_off(node));
    rt_sim_run_for(world.base.sim, 11 * RT_NS_PER_S);
    cr_expect(broker_node_is_cut_off(node));
    cr_expect_eq(broker_node_topics_left(node), 1);
    rt_sim_free(world.base.sim);
}

// MANY TOPICS AT ONCE. A client asks for the schemas of topics that are not loaded, while the
// metadata service is away, so that each of them stays in loading.

// LOADS_MAX: a connection may load about 400 topics of each loop at a time.
enum { ASKED = 1200, LOADS_MAX = 600 };

struct asker {
    struct rt_sim_program program;
    struct rt_conn conn;
    struct rt_task ask;
    struct rt_loop *loop;
    unsigned answers, successes, errors;
    bool is_connected;
};
static struct asker asker;

static void asker_send(const struct proto_pulsar_command *command) {
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    proto_pulsar_command_encode(command, 0, &w);
    rt_conn_send(&asker.conn, rt_buf_bytes(&out));
    rt_buf_fini(&out);
}

static void asker_on_open(struct rt_conn *conn) {
    (void)conn;
    asker_send(
        &(struct proto_pulsar_command){.type = PROTO_PULSAR_CONNECT,
                                       .connect = {.client_version = RT_BYTES_LITERAL("simulated"),
                                                   .protocol_version = PROTO_PULSAR_VERSION,
                                                   .has_protocol_version = true}});
}

static void asker_on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct proto_pulsar_frame parts;
    enum proto_pulsar_type type = PROTO_PULSAR_PING;
    struct rt_bytes body;
    (void)conn;
    cr_assert_eq(proto_pulsar_frame_decode(rt_frame_bytes(frame, 0, frame->size), &parts), RT_OK);
    cr_assert_eq(proto_pulsar_command_peek(parts.command, &type, &body), RT_OK);
    asker.is_connected |= type == PROTO_PULSAR_CONNECTED;
    asker.answers += type == PROTO_PULSAR_GET_OR_CREATE_SCHEMA_RESPONSE;
    asker.successes += type == PROTO_PULSAR_SUCCESS;
    asker.errors += type == PROTO_PULSAR_ERROR;
    if (type == PROTO_PULSAR_PING)
        asker_send(&(struct proto_pulsar_command){.type = PROTO_PULSAR_PONG});
}

static void asker_on_closed(struct rt_conn *conn, rt_err why) {
    (void)conn;
    cr_assert(false, "connection lost: %s", rt_err_name(why));
}

static void asker_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct rt_conn_events events = {.name = "test",
                                                 .on_open = asker_on_open,
                                                 .on_frame = asker_on_frame,
                                                 .on_closed = asker_on_closed};
    static const struct rt_stream_options streams = {0};
    (void)program;
    asker.loop = rt_machine_loop(machine, 0);
    rt_conn_dial(&asker.conn, asker.loop, "tcp://x:6650", &events, &streams);
}

static void asker_ask(struct rt_task *task) {
    char topic[64];
    (void)task;
    for (unsigned i = 0; i < ASKED; i++) {
        snprintf(topic, sizeof(topic), "persistent://public/default/missing-%u", i);
        asker_send(&(struct proto_pulsar_command){
            .type = PROTO_PULSAR_GET_OR_CREATE_SCHEMA,
            .get_or_create_schema = {.request_id = i, .topic = rt_bytes_of(topic)}});
    }
}

static void asker_open(void) {
    world_build(&(struct broker_world_options){.seed = 1, .is_calm = true, .replay = replay});
    rt_sim_run_for(world.base.sim, 2 * RT_NS_PER_S);
    asker = (struct asker){.program = {.boot = asker_boot}};
    rt_sim_start(rt_sim_node_add(world.base.sim, "asker", 1, &asker.program));
    rt_sim_run_for(world.base.sim, RT_NS_PER_S);
    cr_assert(asker.is_connected);
}

static void asker_act(void (*run)(struct rt_task *task), uint64_t seconds) {
    rt_task_init(&asker.ask, run, "test.ask");
    rt_post(asker.loop, &asker.ask);
    rt_sim_run_for(world.base.sim, seconds * RT_NS_PER_S);
}

Test(sim_broker, client_that_asks_for_many_schemas_loads_only_some_topics_at_a_time) {
    asker_open();
    rt_sim_crash(world.base.service.sim_node, RT_SIM_KILL);
    asker_act(asker_ask, 8);
    cr_expect(asker.answers && asker.answers < LOADS_MAX * world.loops, "%u answers",
              asker.answers);
    rt_sim_start(world.base.service.sim_node);
    rt_sim_run_for(world.base.sim, 60 * RT_NS_PER_S);
    cr_expect_eq(asker.answers, ASKED, "%u answers", asker.answers);
    rt_sim_free(world.base.sim);
}

// A SEEK while the metadata service is away, so that the cursor gets no ledger for its position.

static void asker_subscribe(struct rt_task *task) {
    (void)task;
    asker_send(&(struct proto_pulsar_command){
        .type = PROTO_PULSAR_SUBSCRIBE,
        .subscribe = {.topic = RT_BYTES_LITERAL("persistent://public/default/sought"),
                      .subscription = RT_BYTES_LITERAL("s"),
                      .consumer_id = asker.successes,
                      .durable = true,
                      .has_durable = true,
                      .force_topic_creation = true,
                      .has_force_topic_creation = true}});
}

static void asker_seek(struct rt_task *task) {
    (void)task;
    asker_send(&(struct proto_pulsar_command){.type = PROTO_PULSAR_SEEK,
                                              .seek = {.has_message_id = true, .consumer_id = 0}});
}

Test(sim_broker, consumers_go_on_after_a_seek_without_the_metadata_service) {
    asker_open();
    asker_act(asker_subscribe, 2);
    cr_assert_eq(asker.successes, 1);
    rt_sim_crash(world.base.service.sim_node, RT_SIM_KILL);
    asker_act(asker_seek, 8);
    cr_expect_eq(asker.errors, 1);
    asker_act(asker_subscribe, 1);
    cr_expect_eq(asker.successes, 2);
    rt_sim_start(world.base.service.sim_node);
    rt_sim_run_for(world.base.sim, 10 * RT_NS_PER_S);
    cr_expect_eq(asker.successes + asker.errors, 3, "one answer to each request");
    rt_sim_free(world.base.sim);
}

// PLANTED BUGS: the checks detect each of them and report the right error.

static void expect_found(struct broker_world_options options, const char *what,
                         const char *or_what) {
    const char *failure = NULL;
    options.replay = replay;
    while (!failure && options.seed++ < PLANTED_MAX) {
        world_run(&options);
        failure = rt_sim_failure(world.base.sim);
        if (failure) cr_assert(strstr(failure, what) || strstr(failure, or_what), "%s", failure);
        rt_sim_free(world.base.sim);
    }
    cr_assert(failure, "not found in %d seeds", PLANTED_MAX);
}

Test(sim_broker, receipt_before_the_entry_is_stored_is_detected, .timeout = 600) {
    expect_found((struct broker_world_options){.planted_bugs = BROKER_BUG_EARLY_RECEIPT,
                                               .deduplicates = true},
                 "was confirmed", "is lost");
}

Test(sim_broker, acknowledgements_that_are_never_stored_are_detected, .timeout = 600) {
    expect_found(
        (struct broker_world_options){.planted_bugs = BROKER_BUG_UNWRITTEN_ACKS, .is_calm = true},
        "which were acknowledged", "which were acknowledged");
}

Test(sim_broker, key_held_by_two_consumers_is_detected, .timeout = 600) {
    expect_found((struct broker_world_options){.planted_bugs = BROKER_BUG_LOOSE_KEYS},
                 "two consumers hold a key", "two consumers hold a key");
}

Test(sim_broker, redelivery_out_of_order_is_detected, .timeout = 600) {
    expect_found((struct broker_world_options){.planted_bugs = BROKER_BUG_LATE_AGAIN},
                 "of the same key", "of the same key");
}
