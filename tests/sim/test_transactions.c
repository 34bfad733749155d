// Transactions on topics and subscriptions under random faults of processes, networks and disks.
// Each message of one topic is copied once to another one, and no reader ever gets a message of a
// transaction that was not committed.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/transaction_parts.h"
#include "meta/client/records.h"
#include "tests/lib/seeds.h"
#include "tests/sim/transactions/world.h"

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { SEEDS = 5 };
#else
enum { SEEDS = 60 };
#endif
enum { TROUBLE_MS = 4000, SLICE_MS = 200, TIMEOUT_S = 300 };

static const char replay[] = "GEMINGA_SEED=%llu build/tests/sim/sim_transactions";
static struct txn_world world;

// THE BROKER

static void on_serving(struct broker_node *node) {
    (void)node;
}

static void on_failed(struct broker_node *node, rt_err err, const char *what) {
    (void)node;
    (void)err;
    (void)what;  // the test starts it again
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const char *const flags[] = {"--clusterName=c",
                                 "--metadataStoreUrl=m:2181",
                                 "--metadataStoreSessionTimeoutMillis=6000",
                                 "--keepAliveIntervalSeconds=2",
                                 "--managedLedgerMaxEntriesPerLedger=40",
                                 "--managedLedgerMinLedgerRolloverTimeMinutes=0",
                                 "--retentionCheckIntervalInSeconds=1",
                                 "--brokerDeleteInactiveTopicsEnabled=false",
                                 "--brokerDeduplicationEnabled=true",
                                 "--transactionCoordinatorEnabled=true"};
    struct rt_config_report report = {0};
    const struct rt_config_source source = {.argc = (int)(sizeof(flags) / sizeof(flags[0])),
                                            .argv = (const char **)flags};
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    struct rt_why why = {{0}};
    (void)program;
    if (rt_config_load(&broker_options, &world.config, &source, &report, NULL, NULL))
        rt_sim_fail(world.base.sim, "the broker's configuration is refused");
    rt_config_report_fini(&report);
    const struct broker_admin_options admin = {
        .listen = "tcp://0.0.0.0:8080", .host = "x", .version = "simulated"};
    rt_err err = broker_admin_open(loop, &admin, &world.admin, &why);
    const struct broker_node_options options = {.listen = "tcp://0.0.0.0:6650",
                                                .host = "x",
                                                .version = "simulated",
                                                .config = &world.config,
                                                .founds = true,
                                                .serving = on_serving,
                                                .failed = on_failed,
                                                .owner = &world.owner,
                                                .admin = world.admin};
    if (!err) err = broker_node_open(machine, &options, &world.node, &why);
    if (err) rt_sim_fail(world.base.sim, "the broker does not start: %s", why.text);
}

static void crashed(struct rt_sim_program *program) {
    (void)program;
    world.node = NULL;
    world.admin = NULL;
    world.config = (struct broker_config){0};
}

static void restart(enum rt_sim_crash_kind how) {
    if (rt_sim_is_running(world.sim_node)) rt_sim_crash(world.sim_node, how);
    rt_sim_start(world.sim_node);
}

// THE RUN

static void cluster_build(uint64_t seed) {
    memset(&world, 0, sizeof(world));
    world.base.sim = rt_sim_new(&(struct rt_sim_options){
        .seed = seed, .replay = replay, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    world.base.options.disks_fail = true;
    world_service_init(&world.base);
    cr_assert(world_found(&world.base), "%s", rt_sim_failure(world.base.sim));
    for (unsigned i = 0; i < BOOKIES; i++) {
        world_bookie_init(&world.base, i);
        rt_sim_start(world.base.sim_nodes[i]);
    }
    world.owner.name = "test";
    world.program = (struct rt_sim_program){boot, crashed};
    world.sim_node = rt_sim_node_add(world.base.sim, "x", 1, &world.program);
    rt_sim_start(world.sim_node);
}

static void world_build(uint64_t seed) {
    cluster_build(seed);
    for (unsigned i = 0; i < CLIENTS; i++) {
        client_peer_init(&world, i);
        rt_sim_start(world.clients[i].node);
    }
}

// In every second run storage does not fail, so that more transactions are under way when the
// broker or a client does.
static void trouble(bool is_calm) {
    struct rt_sim_node *nodes[CLIENTS + BOOKIES + 2];
    unsigned count = 0;
    nodes[count++] = world.sim_node;
    for (unsigned i = 0; i < CLIENTS; i++) nodes[count++] = world.clients[i].node;
    if (!is_calm) nodes[count++] = world.base.service.sim_node;
    for (unsigned i = 0; i < BOOKIES && !is_calm; i++) nodes[count++] = world.base.sim_nodes[i];
    const struct rt_sim_chaos chaos = {.nodes = nodes,
                                       .node_count = count,
                                       .mean_interval_ns = 300 * RT_NS_PER_MS,
                                       .crashes = true,
                                       .power_losses = true,
                                       .pauses = !is_calm,
                                       .partitions = !is_calm,
                                       .one_way_cuts = true,
                                       .slow_links = true,
                                       .resets = true,
                                       .half_opens = true,
                                       .disk_errors = !is_calm};
    struct rt_random *random = rt_sim_random(world.base.sim);
    rt_sim_chaos_start(world.base.sim, &chaos);
    for (unsigned i = 0; i < TROUBLE_MS / SLICE_MS; i++) {
        rt_sim_run_for(world.base.sim, (1 + rt_random_below(random, SLICE_MS)) * RT_NS_PER_MS);
        if (rt_random_below(random, 4) == 0)
            restart(rt_random_below(random, 2) ? RT_SIM_KILL : RT_SIM_POWER_LOSS);
    }
    rt_sim_chaos_stop(world.base.sim);
    restart(RT_SIM_KILL);
}

static bool is_over(struct rt_sim_condition *condition) {
    (void)condition;
    return world.committed == INPUTS && world.seen == INPUTS;
}

static void stands_still(void) {
    struct rt_buf why = {0};
    for (unsigned i = 0; i < CLIENTS; i++) {
        const struct client_peer *client = &world.clients[i];
        rt_buf_print(&why,
                     " c%u: connected=%d joining=%u waiting=%u txn=%llu outcome=%d acks=%d "
                     "messages=%d unanswered=%u;",
                     i + 1, client->is_connected, client->joining, client->waiting_count,
                     (unsigned long long)client->number, world.outcomes[i][client->number],
                     client->is_acks_ended, client->is_messages_ended, client->unanswered);
    }
    rt_sim_fail(world.base.sim, "%u inputs published, %u committed, %u seen:%.*s",
                world.clients[0].published, world.committed, world.seen, (int)why.size,
                (const char *)why.data);
    rt_buf_fini(&why);
}

Test(sim_transactions, each_message_is_copied_once, .timeout = 1000, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    uint64_t committed = 0, aborted = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct rt_sim_condition over = {is_over};
        world_build(seed);
        rt_sim_run_for(world.base.sim, 300 * RT_NS_PER_MS);
        if (seed > 1) trouble(seed % 2);
        bool ends = rt_sim_run_until(world.base.sim, &over, TIMEOUT_S * RT_NS_PER_S);
        if (!ends && !rt_sim_failed(world.base.sim)) stands_still();
        cr_assert(!rt_sim_failed(world.base.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.base.sim));
        committed += world.committed;
        aborted += world.aborted;
        rt_sim_free(world.base.sim);
    }
    fprintf(stderr, "%llu messages committed, %llu transactions aborted\n",
            (unsigned long long)committed, (unsigned long long)aborted);
}

// ABORTING OVER HTTP a transaction with a topic that cannot be opened, because its record is
// damaged

static struct {
    struct rt_sim_program program;
    struct rt_loop *loop;
    struct meta_client *meta;
    struct meta_client_owner owner;
    struct meta_record_op op;
    struct client *client;
    struct client_txn_beginning beginning;
    struct rt_timer joined;
    struct rt_conn conn;
    char answer[16];
} admin;

static void http_open(struct rt_conn *conn) {
    struct rt_buf request = {0};
    rt_buf_print(&request,
                 "POST /admin/v3/transactions/abortTransaction/%llu/%llu HTTP/1.1\r\n"
                 "Host: x\r\nContent-Length: 0\r\n\r\n",
                 (unsigned long long)client_txn_id_most_bits(admin.beginning.txn),
                 (unsigned long long)client_txn_id_least_bits(admin.beginning.txn));
    rt_conn_send(conn, rt_buf_bytes(&request));
    rt_buf_fini(&request);
}

static void http_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    const struct rt_bytes answer = rt_frame_bytes(frame, 0, frame->size);
    snprintf(admin.answer, sizeof(admin.answer), "%.*s", (int)answer.size,
             (const char *)answer.data);
    rt_conn_close(conn, RT_OK);
}

static void http_closed(struct rt_conn *conn, rt_err why) {
    (void)conn;
    (void)why;
}

static void post(struct rt_timer *timer) {
    static const struct rt_conn_events events = {
        .name = "http", .on_open = http_open, .on_frame = http_frame, .on_closed = http_closed};
    static const struct rt_stream_options streams = {.framing = RT_FRAMES_RAW};
    (void)timer;
    rt_conn_dial(&admin.conn, admin.loop, "tcp://x:8080", &events, &streams);
}

static void on_begun(struct client_txn_beginning *beginning, client_result result,
                     const char *why) {
    if (result) return rt_sim_fail(world.base.sim, "no transaction: %s", why);
    client_txn_join(beginning->txn, "persistent://public/default/bad", NULL, NULL);
    rt_timer_init(&admin.joined, admin.loop, post, "test");
    rt_timer_after(&admin.joined, RT_NS_PER_S);
}

static void on_damaged(struct meta_record_op *op, rt_err err) {
    const struct client_options options = {.service_url = "pulsar://x:6650"};
    struct rt_why why = {{0}};
    (void)op;
    if (!err) err = client_open(admin.loop, &options, &admin.client, &why);
    if (err) return rt_sim_fail(world.base.sim, "%s %s", rt_err_name(err), why.text);
    admin.beginning.done = on_begun;
    client_txn_begin(admin.client, &admin.beginning);
}

static void admin_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const struct meta_client_options options = {.servers = world_servers(&world.base),
                                                .owner = &admin.owner};
    struct rt_why why = {{0}};
    (void)program;
    admin.owner.name = "admin";
    admin.loop = rt_machine_loop(machine, 0);
    if (meta_client_open(admin.loop, &options, &admin.meta, &why))
        return rt_sim_fail(world.base.sim, "%s", why.text);
    meta_record_create(meta_records_open(admin.loop, admin.meta), &admin.op,
                       RT_BYTES_LITERAL("/managed-ledgers/public/default/persistent/bad"),
                       RT_BYTES_LITERAL("damaged"), on_damaged);
}

static bool is_answered(struct rt_sim_condition *condition) {
    (void)condition;
    return admin.answer[0] != '\0';
}

Test(sim_transactions, an_abort_over_http_ends_although_a_topic_does_not_answer, .timeout = 100) {
    struct rt_sim_condition answered = {is_answered};
    cluster_build(1);
    rt_sim_run_for(world.base.sim, 2 * RT_NS_PER_S);
    admin.program.boot = admin_boot;
    rt_sim_start(rt_sim_node_add(world.base.sim, "admin", 1, &admin.program));
    cr_expect(rt_sim_run_until(world.base.sim, &answered, 30 * RT_NS_PER_S));
    cr_expect_str_eq(admin.answer, "HTTP/1.1 504 Ga");
    cr_expect(!rt_sim_failed(world.base.sim), "%s", rt_sim_failure(world.base.sim));
    rt_sim_free(world.base.sim);
}

// THE CLIENT LIBRARY, while its connections and the broker fail

static bool is_copied(struct rt_sim_condition *condition) {
    (void)condition;
    return !copying_left();
}

static void broker_trouble(struct rt_sim_node *client) {
    struct rt_sim_node *nodes[] = {world.sim_node, client};
    const struct rt_sim_chaos chaos = {.nodes = nodes,
                                       .node_count = 2,
                                       .mean_interval_ns = 500 * RT_NS_PER_MS,
                                       .one_way_cuts = true,
                                       .slow_links = true,
                                       .resets = true,
                                       .half_opens = true};
    struct rt_random *random = rt_sim_random(world.base.sim);
    rt_sim_chaos_start(world.base.sim, &chaos);
    for (unsigned i = 0; i < 60; i++) {
        rt_sim_run_for(world.base.sim, (1 + rt_random_below(random, 1000)) * RT_NS_PER_MS);
        if (rt_random_below(random, 6) == 0)
            restart(rt_random_below(random, 2) ? RT_SIM_KILL : RT_SIM_POWER_LOSS);
    }
    rt_sim_chaos_stop(world.base.sim);
    restart(RT_SIM_KILL);
}

Test(sim_transactions, the_client_library_copies_each_message_once, .timeout = 1000,
     .description = TEST_SEEDED) {
    // A message that had waited for the transaction buffer counted as a duplicate. An
    // acknowledgement that arrived after the end of its transaction was held for ever.
    static const uint64_t known[] = {164, 683};
    struct test_seeds seeds = test_seeds_begin(1, known, 2);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct rt_sim_condition copied = {is_copied};
        cluster_build(seed);
        rt_sim_run_for(world.base.sim, 2 * RT_NS_PER_S);
        broker_trouble(copying_start(&world));
        rt_sim_run_until(world.base.sim, &copied, TIMEOUT_S * RT_NS_PER_S);
        if (copying_left())
            rt_sim_fail(world.base.sim, "%u messages are not copied", copying_left());
        rt_sim_run_for(world.base.sim, 30 * RT_NS_PER_S);  // until transactions have timed out
        if (copying_repeated())
            rt_sim_fail(world.base.sim, "%u messages were copied twice", copying_repeated());
        cr_assert(!rt_sim_failed(world.base.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.base.sim));
        rt_sim_free(world.base.sim);
    }
}
