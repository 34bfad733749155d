// How long topics are away when their broker is killed or gives them up. Time is virtual and
// processors cost nothing, so what is measured are the round trips, the writes to disks and the
// timers of brokers and clients.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/node/node.h"
#include "client/consumer.h"
#include "client/producer.h"
#include "tests/sim/ledger/world.h"

enum { BROKERS = 3, BOOKIES = 3, CLIENTS = 4, TOPICS = 100, PACE_MS = 100, TIMEOUT_S = 60 };
#define SERVICE_URL "pulsar://x1:6650,x2:6650,x3:6650"

// BROKERS with the default configuration

struct server {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct broker_config config;
    struct broker_node *broker;
    struct broker_admin *admin;
    struct broker_node_owner owner;
    char host[8];
};

static struct world world;
static struct server servers[BROKERS];
static const char *load_manager;  // flag of the brokers
static bool moves_by_hand;        // the leader moves and splits no bundle by itself

static void on_serving(struct broker_node *node) {
    (void)node;
}

static void on_failed(struct broker_node *node, rt_err err, const char *what) {
    (void)node;
    rt_sim_fail(world.sim, "a broker fails: %s: %s", what, rt_err_name(err));
}

static void server_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const char *const flags[] = {"--clusterName=c", "--metadataStoreUrl=m:2181", load_manager,
                                 "--loadBalancerSheddingEnabled=false"};
    struct server *self = rt_container_of(program, struct server, program);
    const struct rt_config_source source = {.argc = moves_by_hand ? 4 : 3,
                                            .argv = (const char **)flags};
    struct rt_config_report report = {0};
    struct rt_why why = {{0}};
    self->config = (struct broker_config){0};
    cr_assert(!rt_config_load(&broker_options, &self->config, &source, &report, NULL, NULL));
    rt_config_report_fini(&report);
    const struct broker_admin_options admin = {
        .listen = "tcp://0.0.0.0:8080", .host = self->host, .version = "simulated"};
    cr_assert(!broker_admin_open(rt_machine_loop(machine, 0), &admin, &self->admin, &why));
    const struct broker_node_options options = {.listen = "tcp://0.0.0.0:6650",
                                                .host = self->host,
                                                .version = "simulated",
                                                .config = &self->config,
                                                .founds = true,
                                                .serving = on_serving,
                                                .failed = on_failed,
                                                .owner = &self->owner,
                                                .admin = self->admin};
    cr_assert(!broker_node_open(machine, &options, &self->broker, &why), "%s", why.text);
}

static void server_init(unsigned index) {
    struct server *self = &servers[index];
    *self = (struct server){.program.boot = server_boot, .owner.name = "test"};
    snprintf(self->host, sizeof(self->host), "x%u", index + 1);
    self->node = rt_sim_node_add(world.sim, self->host, 1, &self->program);
}

// PRODUCERS. Each sends a message every 100 ms.

struct line {
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct client_send send;
    struct rt_timer pace;
    uint64_t stored_ns, longest_ns;  // longest_ns: between two stored messages
    bool is_open, is_sending;
};

static struct user {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct client *client;
} users[CLIENTS];
static struct line lines[TOPICS];

static void on_opened(struct client_producer_owner *owner, client_result result, const char *why) {
    if (result) rt_sim_fail(world.sim, "no producer: %s %s", client_result_name(result), why);
    rt_container_of(owner, struct line, owner)->is_open = true;
}

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    struct line *line = rt_container_of(send, struct line, send);
    (void)id;
    if (result) rt_sim_fail(world.sim, "a send fails: %s", client_result_name(result));
    line->is_sending = false;
    uint64_t now_ns = rt_sim_now(world.sim), pause_ns = now_ns - line->stored_ns;
    if (line->longest_ns < pause_ns) line->longest_ns = pause_ns;
    line->stored_ns = now_ns;
}

static void pace_fire(struct rt_timer *timer) {
    struct line *line = rt_container_of(timer, struct line, pace);
    const struct client_payload payload = {.data = RT_BYTES_LITERAL("x")};
    if (line->is_open && !line->is_sending)
        line->is_sending = !client_producer_send(line->producer, &payload, &line->send, on_sent);
    rt_timer_after(timer, PACE_MS * RT_NS_PER_MS);
}

static void user_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct user *self = rt_container_of(program, struct user, program);
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    const struct client_options options = {.service_url = SERVICE_URL};
    struct rt_why why = {{0}};
    cr_assert(!client_open(loop, &options, &self->client, &why), "%s", why.text);
    for (unsigned i = (unsigned)(self - users); i < TOPICS; i += CLIENTS) {
        struct line *line = &lines[i];
        char topic[64];
        snprintf(topic, sizeof(topic), "persistent://public/default/t%u", i);
        line->owner = (struct client_producer_owner){.opened = on_opened};
        line->producer = client_producer_open(
            self->client, &(struct client_producer_options){.topic = topic}, &line->owner);
        rt_timer_init(&line->pace, loop, pace_fire, "test.pace");
        rt_timer_after(&line->pace, PACE_MS * RT_NS_PER_MS);
    }
}

// A CONSUMER of all topics. Unlike a producer, it looks a topic up as soon as that is closed.

static struct reading {
    struct rt_sim_program program;
    struct client *client;
    struct client_consumer *consumer;
    struct client_consumer_owner owner;
    unsigned received;
} reading;

static void on_subscribed(struct client_consumer_owner *owner, client_result result,
                          const char *why) {
    (void)owner;
    if (result) rt_sim_fail(world.sim, "no consumer: %s %s", client_result_name(result), why);
}

static void on_arrived(struct client_consumer_owner *owner) {
    (void)owner;
    for (const struct client_message *at; (at = client_consumer_take(reading.consumer));) {
        client_consumer_ack(reading.consumer, &at->id);
        reading.received++;
    }
}

static void reading_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const struct client_options options = {.service_url = SERVICE_URL};
    const struct client_consumer_options wanted = {.pattern = "persistent://public/default/t.*",
                                                   .subscription = "s"};
    (void)program;
    cr_assert(!client_open(rt_machine_loop(machine, 0), &options, &reading.client, NULL));
    reading.owner = (struct client_consumer_owner){.opened = on_subscribed, .arrived = on_arrived};
    reading.consumer = client_consumer_open(reading.client, &wanted, &reading.owner);
}

// MEASURING

static uint64_t since_ns;

static bool all_stored(struct rt_sim_condition *condition) {
    (void)condition;
    for (unsigned i = 0; i < TOPICS; i++) {
        if (lines[i].stored_ns <= since_ns) return false;
    }
    return true;
}

static void expect_all(void) {
    struct rt_sim_condition condition = {all_stored};
    since_ns = rt_sim_now(world.sim);
    cr_assert(rt_sim_run_until(world.sim, &condition, TIMEOUT_S * RT_NS_PER_S), "%s",
              rt_sim_failed(world.sim) ? rt_sim_failure(world.sim) : "some topics are away");
}

// Returns the longest pause of a topic since the last call, in ms.
static uint64_t longest_ms(void) {
    uint64_t longest_ns = 0;
    for (unsigned i = 0; i < TOPICS; i++) {
        if (longest_ns < lines[i].longest_ns) longest_ns = lines[i].longest_ns;
        lines[i].longest_ns = 0;
    }
    return longest_ns / RT_NS_PER_MS;
}

static void cluster_open(uint64_t seed, const char *manager) {
    load_manager = manager;
    world = (struct world){.options = {.seed = seed, .is_calm = true}};
    world.sim = rt_sim_new(&(struct rt_sim_options){
        .seed = seed, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    world_service_init(&world);
    cr_assert(world_found(&world));
    for (unsigned i = 0; i < BOOKIES; i++) {
        world_bookie_init(&world, i);
        rt_sim_start(world.sim_nodes[i]);
    }
    for (unsigned i = 0; i < BROKERS; i++) {
        server_init(i);
        rt_sim_start(servers[i].node);
    }
    rt_sim_run_for(world.sim, 10 * RT_NS_PER_S);
    for (unsigned i = 0; i < CLIENTS; i++) {
        char name[8];
        snprintf(name, sizeof(name), "c%u", i + 1);
        users[i] = (struct user){.program.boot = user_boot};
        users[i].node = rt_sim_node_add(world.sim, name, 1, &users[i].program);
        rt_sim_start(users[i].node);
    }
    expect_all();
    rt_sim_run_for(world.sim, 10 * RT_NS_PER_S);
}

// MOVING. All brokers are asked, and the one that has the bundle moves it.

#define SUCCESS_HEAD "HTTP/1.1 2"
#define USED_BUNDLE "public/default/0x00000000_0x40000000"

static struct mover {
    struct rt_sim_program program;
    struct rt_conn conns[BROKERS];
    char heads[BROKERS][sizeof(SUCCESS_HEAD)];  // An answer may arrive in pieces of any size.
    const char *bundle;
    unsigned to, moved;
    uint64_t moved_ns;  // of the last success
} mover;

static void mover_open(struct rt_conn *conn) {
    struct rt_buf request = {0};
    rt_buf_print(&request,
                 "PUT /admin/v2/namespaces/%s/unload"
                 "?destinationBroker=x%u:8080 HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n"
                 "Connection: close\r\n\r\n",
                 mover.bundle, mover.to + 1);
    rt_conn_send(conn, rt_buf_bytes(&request));
    rt_buf_fini(&request);
}

// The other brokers redirect the request.
static void mover_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct rt_bytes answer = rt_frame_bytes(frame, 0, frame->size);
    char *head = mover.heads[conn - mover.conns];
    for (size_t i = 0, at = strlen(head); i < answer.size && at < strlen(SUCCESS_HEAD); i++, at++) {
        head[at] = (char)answer.data[i];
        if (strcmp(head, SUCCESS_HEAD) != 0) continue;
        mover.moved++;
        mover.moved_ns = rt_sim_now(world.sim);
    }
}

static void mover_closed(struct rt_conn *conn, rt_err why) {
    (void)conn;
    (void)why;
}

static void mover_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct rt_conn_events events = {.name = "test.mover",
                                                 .on_open = mover_open,
                                                 .on_frame = mover_frame,
                                                 .on_closed = mover_closed};
    static const struct rt_stream_options streams = {.framing = RT_FRAMES_RAW};
    static const char *const urls[BROKERS] = {"tcp://x1:8080", "tcp://x2:8080", "tcp://x3:8080"};
    (void)program;
    for (unsigned i = 0; i < BROKERS; i++)
        rt_conn_dial(&mover.conns[i], rt_machine_loop(machine, 0), urls[i], &events, &streams);
}

static struct rt_sim_node *mover_add(const char *bundle) {
    mover = (struct mover){.program.boot = mover_boot, .bundle = bundle};
    return rt_sim_node_add(world.sim, "mover", 1, &mover.program);
}

static uint64_t move_ms(struct rt_sim_node *node, unsigned to) {
    mover.to = to;
    memset(mover.heads, 0, sizeof(mover.heads));
    longest_ms();
    rt_sim_start(node);
    rt_sim_run_for(world.sim, 5 * RT_NS_PER_S);
    rt_sim_crash(node, RT_SIM_KILL);
    return longest_ms();
}

// THE TESTS

#define MODULAR "--loadManagerClassName=" BROKER_MODULAR_MANAGER
#define EXTENSIBLE "--loadManagerClassName=" BROKER_EXTENSIBLE_MANAGER

// Clients notice it at once. What takes time is the proof that the broker is dead.
static void kill_each(const char *manager, uint64_t most_ms) {
    for (unsigned i = 0; i < BROKERS; i++) {  // one of them leads
        cluster_open(i + 1, manager);
        rt_sim_crash(servers[i].node, RT_SIM_KILL);
        expect_all();
        uint64_t ms = (rt_sim_now(world.sim) - since_ns) / RT_NS_PER_MS;
        cr_expect_leq(ms, most_ms, "x%u was killed", i + 1);
        rt_sim_free(world.sim);
    }
}

Test(sim_failover, topics_of_a_killed_broker_are_away_for_less_than_half_a_second) {
    kill_each(MODULAR, 500);
}

Test(sim_failover, with_the_extensible_load_manager_they_are_away_a_little_longer) {
    kill_each(EXTENSIBLE, 750);
}

// The moves fall between two sends. A send that meets a move is repeated after a pause.
static void move_around(const char *manager) {
    moves_by_hand = true;
    cluster_open(4, manager);
    struct rt_sim_node *node = mover_add(USED_BUNDLE);
    for (unsigned i = 0; i < 2 * BROKERS; i++) {
        const uint64_t ms = move_ms(node, i % BROKERS);
        cr_expect_leq(ms, 2 * PACE_MS, "to x%u: %llu ms", i % BROKERS + 1, (unsigned long long)ms);
    }
    cr_expect_eq(mover.moved, 2 * BROKERS);
    rt_sim_free(world.sim);
}

Test(sim_failover, topics_of_a_bundle_that_moves_miss_no_beat) {
    move_around(MODULAR);
}

Test(sim_failover, nor_do_they_with_the_extensible_load_manager) {
    move_around(EXTENSIBLE);
}

Test(sim_failover, a_move_ends_although_consumers_are_faster_than_the_brokers) {
    cluster_open(4, MODULAR);
    reading = (struct reading){.program.boot = reading_boot};
    rt_sim_start(rt_sim_node_add(world.sim, "consumer", 1, &reading.program));
    rt_sim_run_for(world.sim, 2 * RT_NS_PER_S);
    cr_assert_gt(reading.received, 0);
    struct rt_sim_link slow = rt_sim_link_get(servers[0].node, servers[1].node);
    slow.latency_min_ns = slow.latency_max_ns = 80 * RT_NS_PER_MS;
    for (unsigned from = 0; from < BROKERS; from++) {
        for (unsigned to = 0; to < BROKERS; to++) {
            if (from != to) rt_sim_link_set(world.sim, servers[from].node, servers[to].node, &slow);
        }
    }
    struct rt_sim_node *node = mover_add(USED_BUNDLE);
    for (unsigned i = 0; i < 2 * BROKERS; i++) {
        mover.moved = 0;
        move_ms(node, i % BROKERS);
        cr_expect_geq(mover.moved, 1, "move %u has not ended", i);
    }
    expect_all();
    rt_sim_free(world.sim);
}

// The hash of the ownership table's topic is in this bundle.
Test(sim_failover, a_move_does_not_hold_up_the_table_that_records_it) {
    cluster_open(4, EXTENSIBLE);
    struct rt_sim_node *node = mover_add("pulsar/system/0x40000000_0x80000000");
    for (unsigned i = 0; i <= BROKERS; i++) {  // one of them leads
        uint64_t began_ns = rt_sim_now(world.sim);
        move_ms(node, i % BROKERS);
        cr_assert_gt(mover.moved_ns, began_ns);
        cr_expect_lt(mover.moved_ns - began_ns, RT_NS_PER_S, "move %u", i);
    }
    rt_sim_free(world.sim);
}

Test(sim_failover, a_move_to_a_broker_that_has_just_died_is_no_success) {
    static const char *const managers[] = {MODULAR, EXTENSIBLE};
    for (unsigned i = 0; i < 2 * BROKERS; i++) {
        unsigned to = i % BROKERS;
        cluster_open(4, managers[i / BROKERS]);
        struct rt_sim_node *node = mover_add(USED_BUNDLE);
        move_ms(node, (to + 1) % BROKERS);
        rt_sim_crash(servers[to].node, RT_SIM_KILL);
        move_ms(node, to);
        cr_expect_eq(mover.moved, 1, "to x%u, %s", to + 1, load_manager);
        expect_all();
        rt_sim_free(world.sim);
    }
}
