// Transactions of the client library with a coordinator that does not answer, is not ready, or does
// not know a transaction any more.
#include <criterion/criterion.h>
#include <string.h>

#include "client/transaction.h"
#include "tests/sim/client/brokers.h"

enum { SEND_TIMEOUT_MS = 500, OPERATION_TIMEOUT_MS = 1000, TIMEOUT_S = 60 };

static struct {
    struct fake_world brokers;
    struct rt_sim_program program;
    struct rt_loop *loop;
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct client_txn_beginning beginning;
    struct client_call ending;
    struct client_send sends[3];
    client_result results[3];
    unsigned sent, begins, ends;
    client_result result;
    struct rt_sim_node *node;
    struct rt_sim_event reset;
    bool is_silent;
    bool refuses, is_over;  // refuses: all requests, as if it were not loaded
} world;

// THE COORDINATOR

// ADD_PARTITION_TO_TXN gets no answer.
static bool answers(const struct proto_pulsar_command *command,
                    struct proto_pulsar_command *answer) {
    if (world.is_silent) return false;
    *answer = (struct proto_pulsar_command){.type = (enum proto_pulsar_type)(command->type + 1)};
    if (command->type == PROTO_PULSAR_TC_CLIENT_CONNECT_REQUEST) {
        answer->tc_connect_response.request_id = command->tc_connect.request_id;
    } else if (command->type == PROTO_PULSAR_NEW_TXN) {
        world.begins++;
        answer->txn_response.request_id = command->new_txn.request_id;
        answer->txn_response.has_error = world.refuses;
        answer->txn_response.error = PROTO_PULSAR_ERR_TRANSACTION_COORDINATOR_NOT_FOUND;
    } else if (command->type == PROTO_PULSAR_END_TXN) {
        answer->txn_response.request_id = command->end_txn.request_id;
        answer->txn_response.has_error = true;
        answer->txn_response.error = world.ends++ && !world.refuses
                                         ? PROTO_PULSAR_ERR_TRANSACTION_NOT_FOUND
                                         : PROTO_PULSAR_ERR_TRANSACTION_COORDINATOR_NOT_FOUND;
    } else {
        return false;
    }
    return true;
}

// THE CLIENT

static void (*on_begun)(void);

static void begun(struct client_txn_beginning *beginning, client_result result, const char *why) {
    (void)beginning;
    (void)why;
    world.result = result;
    on_begun();
}

static void opened(struct client_producer_owner *owner, client_result result, const char *why) {
    (void)owner;
    cr_assert_eq(result, CLIENT_OK, "%s", why);
    world.beginning.done = begun;
    client_txn_begin(world.client, &world.beginning);
    if (world.reset.run) rt_sim_schedule(world.brokers.sim, &world.reset, 970 * RT_NS_PER_MS);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const struct client_options options = {.service_url = "pulsar://b1",
                                           .operation_timeout_ms = OPERATION_TIMEOUT_MS};
    const struct client_producer_options producing = {
        .topic = "t0", .no_batching = true, .send_timeout_ms = SEND_TIMEOUT_MS};
    struct rt_why why = {{0}};
    (void)program;
    world.loop = rt_machine_loop(machine, 0);
    world.owner.opened = opened;
    rt_err err = client_open(world.loop, &options, &world.client, &why);
    cr_assert(!err, "%s", why.text);
    world.producer = client_producer_open(world.client, &producing, &world.owner);
}

static bool is_over(struct rt_sim_condition *condition) {
    (void)condition;
    return world.is_over;
}

static void over(void) {
    world.is_over = true;
}

static void world_run(void) {
    struct rt_sim_condition condition = {is_over};
    world.brokers.sim = rt_sim_new(&(struct rt_sim_options){.seed = 1});
    world.brokers.answers = answers;
    fake_brokers_start(&world.brokers);
    world.program.boot = boot;
    world.node = rt_sim_node_add(world.brokers.sim, "client", 1, &world.program);
    rt_sim_start(world.node);
    cr_expect(rt_sim_run_until(world.brokers.sim, &condition, TIMEOUT_S * RT_NS_PER_S));
    cr_expect(!rt_sim_failed(world.brokers.sim), "%s", rt_sim_failure(world.brokers.sim));
    rt_sim_free(world.brokers.sim);
}

// CASES

static void send_one(struct client_txn *txn);

static void sent(struct client_send *send, client_result result, const struct client_id *id) {
    size_t number = (size_t)(send - world.sends);
    (void)id;
    world.results[number] = result;
    if (number == 0) send_one(NULL);
    world.is_over = number == 2;
}

static void send_one(struct client_txn *txn) {
    const struct client_payload payload = {.data = rt_bytes_of("x"), .txn = txn};
    client_result result =
        client_producer_send(world.producer, &payload, &world.sends[world.sent++], sent);
    cr_assert_eq(result, CLIENT_OK);
}

static void send_two(void) {
    send_one(world.beginning.txn);
    send_one(world.beginning.txn);
}

Test(client_transactions, a_message_sent_after_a_time_out_does_not_wait_for_the_coordinator) {
    memset(&world, 0, sizeof(world));
    on_begun = send_two;
    world_run();
    cr_expect_eq(world.results[0], CLIENT_TIMED_OUT);
    cr_expect_eq(world.results[1], CLIENT_TIMED_OUT);
    cr_expect_eq(world.results[2], CLIENT_OK, "%s", client_result_name(world.results[2]));
}

static void connection_reset(struct rt_sim_event *event, struct rt_sim *sim) {
    (void)event;
    rt_sim_reset_connections(sim, world.brokers.brokers[0].node, world.node);
}

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)send;
    (void)id;
    world.result = result;
    world.is_over = true;
}

// The producer has not heard yet that the connection is lost.
static void send_after_failure(void) {
    const struct client_payload payload = {.data = rt_bytes_of("x")};
    cr_expect_neq(world.result, CLIENT_OK);
    client_result result = client_producer_send(world.producer, &payload, &world.sends[0], on_sent);
    cr_expect_eq(result, CLIENT_OK);
}

Test(client_transactions, a_message_may_be_sent_when_a_lost_connection_ends_a_request) {
    memset(&world, 0, sizeof(world));
    world.is_silent = true;
    world.reset = (struct rt_sim_event){.run = connection_reset, .name = "reset"};
    on_begun = send_after_failure;
    world_run();
    cr_expect_eq(world.result, CLIENT_OK, "%s", client_result_name(world.result));
}

static void ended(struct client_call *call, client_result result, const char *why) {
    (void)call;
    (void)why;
    world.result = result;
    world.is_over = true;
}

static void commit(void) {
    world.ending.done = ended;
    client_txn_commit(world.beginning.txn, &world.ending);
}

Test(client_transactions, a_lost_answer_to_a_commit_does_not_mean_that_it_failed) {
    memset(&world, 0, sizeof(world));
    on_begun = commit;
    world_run();
    cr_expect_eq(world.ends, 2);
    cr_expect_eq(world.result, CLIENT_DISCONNECTED, "%s", client_result_name(world.result));
}

// With some latencies the time is over when the coordinator has just been loaded.
static uint64_t latency_ns;

static void commit_slowly(void) {
    const struct rt_sim_link slow = {.latency_min_ns = latency_ns, .latency_max_ns = latency_ns};
    rt_sim_link_set_all(world.brokers.sim, &slow);
    world.refuses = true;
    commit();
}

Test(client_transactions, a_commit_that_was_not_accepted_in_time_is_no_success) {
    on_begun = commit_slowly;
    for (unsigned ms = 50; ms <= 200; ms += 10) {
        memset(&world, 0, sizeof(world));
        latency_ns = ms * RT_NS_PER_MS;
        world_run();
        cr_expect(world.result == CLIENT_TIMED_OUT || world.result == CLIENT_DISCONNECTED,
                  "%u ms: %s", ms, client_result_name(world.result));
    }
}

Test(client_transactions, a_coordinator_that_is_loaded_but_refuses_is_asked_ever_less_often) {
    memset(&world, 0, sizeof(world));
    world.refuses = true;
    on_begun = over;
    world_run();
    cr_expect_neq(world.result, CLIENT_OK);
    cr_expect_lt(world.begins, 10);
}
