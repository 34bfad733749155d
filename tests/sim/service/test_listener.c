// What the broker does for a row of the table of listeners.
#include <criterion/criterion.h>
#include <string.h>

#include "runtime/metrics/metrics.h"
#include "tests/sim/service/stage.h"
#include "tests/lib/metrics_text.h"

Test(service_listener, the_steps_of_a_row_run_in_order) {
    stage_open(&(struct stage_options){.seed = 1});
    cr_expect_str_eq(stage.brokers[0].calls, "oLLl");
    cr_expect_str_eq(stage.brokers[0].probe->bind_address, "0.0.0.0");
    cr_expect_str_eq(broker_service_address(stage_service(0, 1), "probe")->url, "probe://x1:7");
    cr_expect_str_eq(stage_service(0, 1)->addresses->url, "pulsar://x1:6650");
    stage_close();
    cr_expect_str_eq(stage.brokers[0].calls, "oLLldcPPY");
}

Test(service_listener, a_broker_closes_whichever_step_has_failed) {
    static const char *const calls[] = {"o", "oLLcPPY", "oLLlcPPY"};
    for (size_t i = 0; i < 3; i++) {
        stage_open(&(struct stage_options){.seed = 1, .failing_call = "oLl"[i]});
        stage_close();
        cr_expect_str_eq(stage.brokers[0].calls, calls[i]);
    }
}

static const char *wanted_line;

static void line_expect(struct broker_service *service) {
    struct rt_buf text = {0};
    test_metrics_render(rt_loop_machine(service->loop)->metrics, &text);
    cr_expect(memmem(text.data, text.size, wanted_line, strlen(wanted_line)), "%s", wanted_line);
    rt_buf_fini(&text);
}

static void expect_metric(const char *line) {
    wanted_line = line;
    stage_call(stage_service(0, 0), line_expect);
}

static void statistics_add(struct broker_service *service) {
    (void)service;
    broker_listener_count(stage.brokers[0].probe, PROBE_REQUESTS, 3);
    broker_listener_count(stage.brokers[0].probe, PROBE_WAITING, -1);
}

Test(service_listener, the_statistics_of_a_row_are_metrics) {
    stage_open(&(struct stage_options){.seed = 1});
    for (unsigned i = 0; i < STAGE_LOOPS; i++) stage_call(stage_service(0, i), statistics_add);
    expect_metric("counter\nprobe_requests_total{listener=\"probe\"} 6\n");
    expect_metric("gauge\nprobe_waiting{listener=\"probe\"} -2\n");
    stage_close();
}

// LIMITS OF CONNECTIONS

static struct visitor {
    struct broker_connection connection;
    const char *peer;
    bool is_decided;
} visitors[4], *current;

static void on_decided(struct broker_connection *connection) {
    rt_container_of(connection, struct visitor, connection)->is_decided = true;
}

static void visitor_arrive(struct broker_service *service) {
    current->connection.decided = on_decided;
    current->is_decided =
        broker_connection_admit(&current->connection, stage.brokers[0].probe, service->loop,
                                current->peer) != BROKER_CONNECTION_PENDING;
    cr_expect_eq(current->is_decided, service->index == 0);
}

static void visitor_leave(struct broker_service *service) {
    (void)service;
    broker_connection_end(&current->connection);
}

static void visitor_pass(struct broker_service *service) {
    visitor_arrive(service);
    visitor_leave(service);
}

// Visitors with odd numbers are on the second loop.
static void visitor_run(unsigned number, void (*run)(struct broker_service *service)) {
    current = &visitors[number];
    stage_call(stage_service(0, number % 2), run);
    stage_pass_ms(10);
}

static bool is_admitted(unsigned number, const char *peer) {
    visitors[number].peer = peer;
    visitor_run(number, visitor_arrive);
    cr_assert(visitors[number].is_decided);
    bool is_in = !visitors[number].connection.refusal;
    if (!is_in) visitor_run(number, visitor_leave);
    return is_in;
}

Test(service_listener, connections_of_all_loops_count_together) {
    stage_open(&(struct stage_options){.seed = 1, .flag = "--brokerMaxConnectionsPerIp=2"});
    cr_expect(is_admitted(0, "a:1"));
    visitors[1].peer = "a:2";
    visitor_run(1, visitor_pass);  // it leaves before the verdict
    cr_expect_not(visitors[1].is_decided);
    cr_expect(is_admitted(1, "a:2"));
    cr_expect_not(is_admitted(2, "a:3"));
    cr_expect_not(is_admitted(3, "a:4"));
    cr_expect(is_admitted(2, "b:3"));
    visitor_run(1, visitor_leave);
    cr_expect(is_admitted(3, "a:4"));
    expect_metric("geminga_listener_connections{listener=\"probe\"} 3\n");
    expect_metric("geminga_listener_connections_total{listener=\"probe\"} 4\n");
    expect_metric("geminga_listener_connections_refused_total{listener=\"probe\"} 2\n");
    for (unsigned i = 0; i < 4; i++) visitor_run(i, visitor_leave);
    expect_metric("geminga_listener_connections{listener=\"probe\"} 0\n");
    stage_close();
}
