// One connection to a whole simulated broker. All its answers must decode, none may be an internal
// error, and the broker must stop afterwards, where it asserts that the connection holds nothing.
//
// INPUT: one byte with the ending and NO_HANDSHAKE, then steps (script.h).
#include <assert.h>
#include <stdlib.h>

#include "broker/node/listener_table.h"
#include "broker/node/node.h"
#include "proto/amqp/frames.h"
#include "proto/amqp/methods.h"
#include "tests/fuzz/amqp/connection/script.h"
#include "tests/fuzz/fuzz.h"
#include "tests/sim/ledger/world.h"

enum { INPUT_MAX = 2048, NO_HANDSHAKE = 0x80, BOOKIES = 2, LOOPS = 2, PATIENCE_S = 120 };
enum ending { CLIENT_CLOSES, CLIENT_DROPS, BROKER_STOPS, ENDINGS };

static struct {
    struct world world;
    struct rt_sim_program broker, client;
    struct broker_config config;
    struct broker_node *node;
    struct rt_loop *broker_loop;
    struct rt_task stop;
    struct rt_conn conn;
    struct rt_timer pace;
    struct rt_reader input;
    struct rt_buf output;
    uint8_t form;
    bool is_serving, is_over, is_stopped;
} run;

// THE BROKER

static void on_serving(struct broker_node *node) {
    (void)node;
    run.is_serving = true;
}

static void on_failed(struct broker_node *node, rt_err err, const char *what) {
    (void)node;
    rt_panic("the broker fails: %s: %s", what, rt_err_name(err));
}

static void broker_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const char *flags[] = {"--clusterName=c", "--metadataStoreUrl=m:2181",
                                  "--numIOThreads=2", "--amqpListeners=amqp://:5672",
                                  "--geminga.amqpMaxPendingPublishBytes=16384"};
    static struct broker_node_owner owner = {"fuzz"};
    const struct rt_config_source source = {.argv = flags,
                                            .argc = sizeof(flags) / sizeof(flags[0])};
    const struct broker_node_options options = {.listen = "tcp://0.0.0.0:6650",
                                                .host = "x",
                                                .version = "simulated",
                                                .config = &run.config,
                                                .is_alone = true,
                                                .founds = true,
                                                .serving = on_serving,
                                                .failed = on_failed,
                                                .owner = &owner};
    struct rt_config_report report = {0};
    (void)program;
    run.broker_loop = machine->loops[0];
    rt_err err = broker_node_config_load(&run.config, &source, &report);
    if (!err) err = broker_node_open(machine, &options, &run.node, NULL);
    assert(!err);
    rt_config_report_fini(&report);
}

static void on_stopped(struct rt_task *task) {
    (void)task;
    run.is_stopped = true;
}

static void broker_stop(struct rt_task *task) {
    rt_task_init(task, on_stopped, "fuzz.stopped");
    broker_node_close(run.node, task);
}

// THE CLIENT

static void output_send(void) {
    rt_conn_send(&run.conn, rt_buf_bytes(&run.output));
    rt_buf_fini(&run.output);
}

static void on_pace(struct rt_timer *pace) {
    struct rt_writer w = rt_writer_into(&run.output);
    if (rt_reader_left(&run.input))
        rt_timer_after(pace, script_write_step(&run.input, &w) * RT_NS_PER_US);
    else if (run.form % ENDINGS == CLIENT_DROPS)
        rt_conn_finish(&run.conn);
    else if (run.form % ENDINGS == BROKER_STOPS || run.form & NO_HANDSHAKE)
        run.is_over = true;
    else
        proto_amqp_method_encode(&w, 0,
                                 &(struct proto_amqp_method){.id = PROTO_AMQP_CONNECTION_CLOSE});
    output_send();
}

static void on_open(struct rt_conn *conn) {
    struct rt_writer w = rt_writer_into(&run.output);
    (void)conn;
    if (!(run.form & NO_HANDSHAKE)) script_write_handshake(&w);
    on_pace(&run.pace);
}

static rt_err on_measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    (void)conn;
    *size = proto_amqp_frame_measure(have);
    return RT_OK;
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *bytes) {
    struct rt_writer w = rt_writer_into(&run.output);
    struct proto_amqp_frame frame;
    struct proto_amqp_method method = {0};
    rt_err err = proto_amqp_frame_decode(rt_frame_bytes(bytes, 0, bytes->size), &frame);
    if (!err && frame.type == PROTO_AMQP_FRAME_METHOD)
        err = proto_amqp_method_decode(frame.payload, &method);
    assert(!err && method.code != PROTO_AMQP_INTERNAL_ERROR);
    if (method.id == PROTO_AMQP_CHANNEL_CLOSE) script_write_reopening(&w, frame.channel);
    if (method.id == PROTO_AMQP_CONNECTION_CLOSE) rt_conn_finish(conn);
    output_send();
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    (void)conn;
    assert(why != RT_EREFUSED);
    rt_timer_cancel(&run.pace);
    run.is_over = true;
}

static void client_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct rt_conn_events events = {
        .name = "fuzz", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    const struct rt_stream_options options = {.framing = RT_FRAMES_MEASURED, .measure = on_measure};
    (void)program;
    rt_timer_init(&run.pace, machine->loops[0], on_pace, "fuzz.pace");
    rt_conn_dial(&run.conn, machine->loops[0], "tcp://x:5672", &events, &options);
}

// A RUN

static void run_until(const bool *is_done) {
    const uint64_t limit_ns = rt_sim_now(run.world.sim) + PATIENCE_S * RT_NS_PER_S;
    while (!*is_done) {
        bool went_on = rt_sim_step(run.world.sim);
        assert(went_on && rt_sim_now(run.world.sim) < limit_ns);
    }
}

static void storage_start(struct world *world) {
    world->options = (struct world_options){.seed = 1, .is_calm = true};
    world->sim = rt_sim_new(
        &(struct rt_sim_options){.seed = 1, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    world_service_init(world);
    bool is_founded = world_found(world);
    assert(is_founded);
    for (unsigned i = 0; i < BOOKIES; i++) {
        world_bookie_init(world, i);
        rt_sim_start(world->sim_nodes[i]);
    }
    rt_sim_run_for(world->sim, RT_NS_PER_S);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    memset(&run, 0, sizeof(run));
    run.input = rt_reader_over(RT_BYTES(data, size < INPUT_MAX ? size : INPUT_MAX));
    run.form = rt_read_u8(&run.input);
    run.broker.boot = broker_boot;
    run.client.boot = client_boot;
    storage_start(&run.world);
    rt_sim_start(rt_sim_node_add(run.world.sim, "x", LOOPS, &run.broker));
    run_until(&run.is_serving);
    rt_sim_start(rt_sim_node_add(run.world.sim, "user", 1, &run.client));
    run_until(&run.is_over);
    rt_task_init(&run.stop, broker_stop, "fuzz.stop");
    rt_post(run.broker_loop, &run.stop);
    run_until(&run.is_stopped);
    rt_sim_free(run.world.sim);
    return 0;
}
