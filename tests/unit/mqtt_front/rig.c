#include "tests/unit/mqtt_front/rig.h"

#include <assert.h>

#include "broker/auth/auth.h"
#include "broker/listeners/mqtt/front/front.h"
#include "broker/listeners/mqtt/front/state.h"
#include "broker/service/listener_internal.h"
#include "runtime/sim/sim.h"
#include "tests/unit/mqtt_front/echo_session.h"

static const struct broker_config config = {.port_tls = -1, .web_port_tls = -1};
static const struct broker_listener_kind kind = {
    .name = MQTT_LISTENER, .statistics = mqtt_statistics, .statistic_count = MQTT_STATISTICS};
static const struct mqtt_settings settings = {.packet_bytes_max = 8192,
                                              .levels_max = 4,
                                              .aliases_max = 2,
                                              .receive_max = 2,
                                              .filters_max = 3,
                                              .buffer_bytes = 1 << 20,
                                              .output_bytes_max = 1024,
                                              .connect_timeout_ms = 10000};

static struct {
    struct rt_sim *sim;
    struct rt_sim_program program;
    struct broker_connection_gate gate;
    struct broker_listener listener;
    struct mqtt_endpoints endpoints;
    struct mqtt_server server;
    struct rt_conn device;
    struct rt_budget device_budget;
    struct rt_buf received;

    struct rt_task act;  // with its arguments
    struct rt_bytes bytes;
    bool is_gradual, is_done;
} rig;

// ACTS run on the loop.

static void act_end(struct rt_task *task) {
    (void)task;
    rig.is_done = true;
}

static void act_await(void) {
    for (rig.is_done = false; !rig.is_done;) {
        bool went_on = rt_sim_step(rig.sim);
        assert(went_on);
    }
}

static void act_perform(void (*run)(struct rt_task *task)) {
    rt_task_init(&rig.act, run, "rig");
    rt_post(rig.server.loop, &rig.act);
    act_await();
}

void rig_wait_ms(uint64_t duration_ms) {
    rt_sim_run_for(rig.sim, duration_ms * RT_NS_PER_MS);
}

// THE DEVICE

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    (void)conn;
    rt_buf_append(&rig.received, rt_frame_bytes(frame, 0, frame->size));
}

static void on_open(struct rt_conn *conn) {
    (void)conn;
    rig.is_done = true;
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    (void)conn, (void)why;
}

static void send_run(struct rt_task *task) {
    rt_conn_send(&rig.device, rig.bytes);
    act_end(task);
}

void rig_send(struct rt_bytes bytes) {
    rig.bytes = bytes;
    act_perform(send_run);
}

static void hang_up_run(struct rt_task *task) {
    rt_conn_finish(&rig.device);
    act_end(task);
}

void rig_hang_up(void) {
    act_perform(hang_up_run);
}

struct rt_bytes rig_take(void) {
    struct rt_bytes bytes = rt_buf_bytes(&rig.received);
    rig.received.size = 0;
    return bytes;
}

bool rig_is_connected(void) {
    return rt_conn_is_open(&rig.device);
}

// THE FRONT

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct rt_conn_events events = {
        .name = "device", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    struct rt_loop *loop = rig.gate.loop = rt_machine_loop(machine, 0);
    struct broker_auth *auth = NULL;
    (void)program;
    rt_err err = broker_auth_open(machine, &config, &auth, NULL);
    assert(!err);
    rig.listener = (struct broker_listener){.kind = &kind, .gate = &rig.gate};
    broker_listener_meters_open(&rig.listener);
    rig.server = (struct mqtt_server){.loop = loop,
                                      .listener = &rig.listener,
                                      .settings = &settings,
                                      .config = &config,
                                      .auth = auth,
                                      .logins = broker_logins_open(loop, auth),
                                      .endpoints = &rig.endpoints,
                                      .all = &rig.server,
                                      .count = 1};
    mqtt_front_net_new(&rig.server);
    mqtt_front_open(&rig.server, &(struct mqtt_caller){.loop = loop});
    err = broker_net_listen(rig.server.net, rig.endpoints.items, rig.endpoints.count, "a",
                            &(struct broker_address){0}, NULL);
    assert(!err);
    rt_budget_init(&rig.device_budget, "device", SIZE_MAX);
    rt_conn_dial(
        &rig.device, loop, "tcp://a:1883", &events,
        &(struct rt_stream_options){.framing = RT_FRAMES_RAW, .budget = &rig.device_budget});
}

void rig_open(bool has_websocket) {
    memset(&rig, 0, sizeof(rig));
    echo_session = (struct echo_session){.room = 100};
    rig.endpoints.items[rig.endpoints.count++] =
        (struct broker_endpoint){.scheme = RT_BYTES_LITERAL("mqtt"),
                                 .host = RT_BYTES_LITERAL("a"),
                                 .port = 1883,
                                 .space = "t/n",
                                 .has_websocket = has_websocket};
    rig.program.boot = boot;
    rig.sim = rt_sim_new(&(struct rt_sim_options){.seed = 1});
    rt_sim_start(rt_sim_node_add(rig.sim, "a", 1, &rig.program));
    act_await();
}

static void rules_run(struct rt_task *task) {
    struct mqtt_rules *rules = NULL;
    rt_err err = mqtt_rules_decode(rig.bytes, &rules, NULL);
    assert(!err);
    mqtt_front_set_rules(&rig.server, rules);
    mqtt_rules_drop(rules);
    act_end(task);
}

void rig_set_rules(bool has_namespace) {
    rig.bytes = rt_bytes_of(
        has_namespace ? "{\"space\":\"t/n\",\"authorizes\":false,\"records\":{\"t/n\":{}}}"
                      : "{\"space\":\"t/n\",\"authorizes\":false}");
    act_perform(rules_run);
}

size_t rig_peak_bytes(void) {
    return atomic_load(&rt_loop_machine(rig.server.loop)->budget.peak_bytes);
}

static void stop_run(struct rt_task *task) {
    rt_task_init(task, act_end, "rig");
    (rig.is_gradual ? broker_net_drain : broker_net_close)(rig.server.net, task);
}

void rig_stop(bool is_gradual) {
    rig.is_gradual = is_gradual;
    act_perform(stop_run);
}

static void close_run(struct rt_task *task) {
    assert(!rig.server.front->reserved_bytes);
    rt_task_init(task, act_end, "rig");
    mqtt_front_close(&rig.server);
    broker_logins_close(rig.server.logins, task);
    broker_net_free(rig.server.net);
    broker_listener_meters_close(&rig.listener);
}

void rig_close(void) {
    rig_stop(false);
    act_perform(close_run);
    rt_sim_free(rig.sim);
}
