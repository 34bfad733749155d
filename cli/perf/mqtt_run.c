#include "cli/perf/mqtt_run.h"

#include <inttypes.h>
#include <stdio.h>

#include "cli/shared/pulsar_run.h"

// Polled because a server that makes no progress causes no event.
enum { PROGRESS_POLL_MS = 100 };

static uint64_t missing_count(const struct perf_mqtt_run *run) {
    return run->expected > run->received.count ? run->expected - run->received.count : 0;
}

// REPORTS

static void report_print(const struct perf_mqtt_run *run, const char *kind) {
    bool json = run->config->json;
    const struct perf_total counts[] = {{run->is_closing ? "lost" : "pending", missing_count(run)},
                                        {"repeated", run->repeated},
                                        {"refused", run->refused},
                                        {"unanswered", run->unanswered},
                                        {"resumed", run->resumed},
                                        {"retries", run->retries}};
    printf(json ? "{\"kind\":\"%s\"" : "[%s]\n", kind);
    perf_meter_print(&run->connected, "connected", json);
    perf_meter_print(&run->published, "published", json);
    perf_meter_print(&run->received, "received", json);
    perf_totals_print(counts, sizeof(counts) / sizeof(counts[0]), json);
}

static void on_report_timer(struct rt_timer *timer) {
    const struct perf_mqtt_run *run = rt_container_of(timer, struct perf_mqtt_run, report);
    report_print(run, "progress");
    rt_timer_after(timer, run->config->report_s * RT_NS_PER_S);
}

// ENDING

void perf_mqtt_close(struct perf_mqtt_run *run) {
    int64_t qos = run->config->qos;
    if (run->is_closing) return;
    run->is_closing = true;
    rt_timer_cancel(&run->report);
    rt_timer_cancel(&run->watch);
    rt_timer_cancel(&run->end);
    if (run->refused || (qos > 0 && missing_count(run)) || (qos != 1 && run->repeated))
        run->has_failed = true;
    if (run->connected.count) report_print(run, "whole");
    rt_list_each (node, &run->devices)
        perf_mqtt_device_leave(rt_container_of(node, struct perf_mqtt_device, link));
}

void perf_mqtt_stop(struct perf_mqtt_run *run) {
    if (!run->is_closing && run->scenario->time_over) return run->scenario->time_over(run);
    perf_mqtt_close(run);
}

static void on_duration_elapsed(struct rt_timer *timer) {
    perf_mqtt_stop(rt_container_of(timer, struct perf_mqtt_run, end));
}

static uint64_t max_ns(uint64_t a_ns, uint64_t b_ns) {
    return a_ns > b_ns ? a_ns : b_ns;
}

// Closes the run if the server still has to answer or deliver something, and has made no progress
// for too long.
static void on_watchdog_timer(struct rt_timer *timer) {
    struct perf_mqtt_run *run = rt_container_of(timer, struct perf_mqtt_run, watch);
    bool lacks_answers = run->connected.count < run->device_count || run->unanswered;
    uint64_t now_ns = rt_loop_now(run->loop);
    if (!lacks_answers && !missing_count(run)) run->waiting_since_ns = now_ns;
    uint64_t since_ns = max_ns(max_ns(run->waiting_since_ns, run->connected.last_ns),
                               max_ns(run->published.last_ns, run->received.last_ns));
    if (now_ns < since_ns + run->config->timeout_s * RT_NS_PER_S)
        return rt_timer_after(timer, PROGRESS_POLL_MS * RT_NS_PER_MS);
    pulsar_complain("perf mqtt", "no %s for %" PRIu64 " s; --timeout sets this time",
                    lacks_answers ? "connection or publish was accepted" : "missing message came",
                    run->config->timeout_s);
    run->has_failed |= lacks_answers;
    perf_mqtt_close(run);
}

// DEVICES

static void devices_start(struct perf_mqtt_run *run) {
    uint64_t done = run->scenario->has_waves ? run->gone_count : run->connected.count;
    while (!run->is_closing && run->started_count < run->device_count &&
           run->started_count - done < (uint64_t)run->config->wave) {
        struct perf_mqtt_device *device = RT_NEW(struct perf_mqtt_device);
        device->run = run;
        device->number = run->started_count++;
        rt_list_init(&device->link);
        rt_list_push_back(&run->devices, &device->link);
        run->scenario->describe(device);
        perf_mqtt_device_open(device);
    }
}

static void on_device_ready(struct perf_mqtt_device *device) {
    struct perf_mqtt_run *run = device->run;
    perf_meter_count(&run->connected, rt_loop_now(run->loop), device->since_ns);
    run->resumed += device->is_resumed;
    if (run->scenario->ready) run->scenario->ready(device);
    devices_start(run);
    if (run->connected.count < run->device_count || run->scenario->has_waves) return;
    report_print(run, "connected");
    if (run->config->duration_s) rt_timer_after(&run->end, run->config->duration_s * RT_NS_PER_S);
    if (run->scenario->all_ready) run->scenario->all_ready(run);
}

static void on_device_failed(struct perf_mqtt_device *device, const char *what, const char *why) {
    pulsar_complain("perf mqtt", "%s: the client %s %s: %s", rt_conn_peer(&device->conn),
                    device->id, what, why);
    device->run->has_failed = true;
    perf_mqtt_close(device->run);
}

static void on_device_closed(struct perf_mqtt_device *device) {
    struct perf_mqtt_run *run = device->run;
    rt_list_remove(&device->link);
    rt_free(device);
    run->gone_count++;
    devices_start(run);
    if (!rt_list_is_empty(&run->devices)) return;
    perf_mqtt_close(run);
    if (run->scenario->close) run->scenario->close(run);
    rt_buf_fini(&run->packet);
    rt_latch_open(run->over);
}

void perf_mqtt_start(struct perf_mqtt_run *run) {
    static const struct perf_mqtt_device_events events = {on_device_ready, on_device_failed,
                                                          on_device_closed};
    run->events = &events;
    rt_list_init(&run->devices);
    rt_timer_init(&run->report, run->loop, on_report_timer, "perf mqtt report");
    rt_timer_init(&run->watch, run->loop, on_watchdog_timer, "perf mqtt watch");
    rt_timer_init(&run->end, run->loop, on_duration_elapsed, "perf mqtt end");
    rt_timer_after(&run->report, run->config->report_s * RT_NS_PER_S);
    rt_timer_after(&run->watch, PROGRESS_POLL_MS * RT_NS_PER_MS);
    run->waiting_since_ns = rt_loop_now(run->loop);
    run->connected.since_ns = run->received.since_ns = run->waiting_since_ns;
    run->scenario->open(run);
    devices_start(run);
}
