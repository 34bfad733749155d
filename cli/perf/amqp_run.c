#include "cli/perf/amqp_run.h"

#include <inttypes.h>
#include <stdio.h>

// Polled because a server that makes no progress causes no event.
enum { PROGRESS_POLL_MS = 100 };

static uint64_t missing_count(const struct perf_amqp_run *run) {
    return run->expected > run->received.count ? run->expected - run->received.count : 0;
}

static bool has_begun(const struct perf_amqp_run *run) {
    return run->connected.count >= run->client_count;
}

// REPORTS

static void report_print(const struct perf_amqp_run *run, const char *kind) {
    bool json = run->config.json;
    const struct perf_total totals[] = {{run->is_closing ? "lost" : "pending", missing_count(run)},
                                        {"repeated", run->repeated},
                                        {"refused", run->refused},
                                        {"unanswered", run->unanswered}};
    printf(json ? "{\"kind\":\"%s\"" : "[%s]\n", kind);
    perf_meter_print(&run->connected, "connected", json);
    perf_meter_print(&run->published, "published", json);
    perf_meter_print(&run->received, "received", json);
    perf_totals_print(totals, sizeof(totals) / sizeof(totals[0]), json);
}

static void on_report_timer(struct rt_timer *timer) {
    const struct perf_amqp_run *run = rt_container_of(timer, struct perf_amqp_run, report);
    report_print(run, "progress");
    rt_timer_after(timer, run->config.report_s * RT_NS_PER_S);
}

// ENDING

// A second call drops the connections that wait for their close-ok.
static void run_close(struct perf_amqp_run *run) {
    if (!run->is_closing) {
        run->is_closing = true;
        run->has_failed |= run->refused || missing_count(run);
        rt_timer_cancel(&run->report);
        rt_timer_cancel(&run->end);
        rt_timer_cancel(&run->pace);
        if (has_begun(run)) report_print(run, "whole");
    }
    for (uint32_t i = 0; i < run->client_count; i++) perf_amqp_client_leave(&run->clients[i]);
}

void perf_amqp_stop(struct perf_load *load) {
    struct perf_amqp_run *run = rt_container_of(load, struct perf_amqp_run, load);
    if (run->is_closing) return;
    run->is_stopping = true;
    rt_flush_later(load->loop, &run->advance);
}

static void on_duration_elapsed(struct rt_timer *timer) {
    perf_amqp_stop(&rt_container_of(timer, struct perf_amqp_run, end)->load);
}

// Closes the run if the server owes something and has made no progress for too long.
static void on_watchdog_timer(struct rt_timer *timer) {
    struct perf_amqp_run *run = rt_container_of(timer, struct perf_amqp_run, watch);
    bool lacks_answers = !has_begun(run) || run->unanswered || run->is_closing;
    uint64_t now_ns = rt_loop_now(run->load.loop);
    if (!lacks_answers && !missing_count(run)) run->progress_ns = now_ns;
    if (now_ns < run->progress_ns + run->config.timeout_s * RT_NS_PER_S)
        return rt_timer_after(timer, PROGRESS_POLL_MS * RT_NS_PER_MS);
    pulsar_complain("perf amqp", "no %s came for %" PRIu64 " s; --timeout sets this time",
                    lacks_answers ? "answer" : "missing message", run->config.timeout_s);
    run->has_failed = true;
    run_close(run);
}

// The reason may be the server's text, so its control characters are kept from the terminal.
static void on_client_failed(struct perf_amqp_client *client, const char *what,
                             struct rt_bytes why) {
    char text[PROTO_AMQP_SHORT_STRING_MAX + 1] = "";
    for (size_t i = 0; i < why.size && i < sizeof(text) - 1; i++)
        text[i] = (char)(why.data[i] >= ' ' && why.data[i] <= '~' ? why.data[i] : '?');
    pulsar_complain("perf amqp", "%s: a client %s: %s", client->run->config.url, what, text);
    client->run->has_failed = true;
    run_close(client->run);
}

static void on_client_closed(struct perf_amqp_client *client) {
    struct perf_amqp_run *run = client->run;
    if (++run->gone_count < run->client_count) return;
    rt_timer_cancel(&run->watch);
    rt_flush_forget(run->load.loop, &run->advance);
    if (run->scenario->close) run->scenario->close(run);
    perf_payloads_fini(&run->payloads);
    rt_buf_fini(&run->body);
    rt_buf_fini(&run->frames);
    rt_free(run->clients);
    rt_latch_open(run->load.over);
}

// RUNNING

static void run_advance(struct rt_flush *flush) {
    struct perf_amqp_run *run = rt_container_of(flush, struct perf_amqp_run, advance);
    if (run->is_closing) return;
    if (has_begun(run) && run->scenario->advance) run->scenario->advance(run);
    if (run->is_stopping && !run->unanswered && !missing_count(run)) run_close(run);
}

static void on_pacing_timer(struct rt_timer *timer) {
    struct perf_amqp_run *run = rt_container_of(timer, struct perf_amqp_run, pace);
    rt_flush_later(run->load.loop, &run->advance);
}

void perf_amqp_on_message_started(struct perf_amqp_run *run) {
    run->unanswered++;
    if (++run->started == (uint64_t)run->config.messages) run->is_stopping = true;
}

void perf_amqp_on_client_ready(struct perf_amqp_client *client) {
    struct perf_amqp_run *run = client->run;
    uint64_t now_ns = rt_loop_now(run->load.loop);
    perf_meter_count(&run->connected, now_ns, run->connected.since_ns);
    if (run->connected.count != run->client_count) return;
    report_print(run, "connected");
    run->published.since_ns = run->received.since_ns = now_ns;
    if (run->config.duration_s) rt_timer_after(&run->end, run->config.duration_s * RT_NS_PER_S);
    for (uint32_t i = 0; i < run->client_count; i++) run->scenario->begin(&run->clients[i]);
}

void perf_amqp_start(struct perf_load *load) {
    static const struct perf_amqp_client_events events = {on_client_failed, on_client_closed};
    struct perf_amqp_run *run = rt_container_of(load, struct perf_amqp_run, load);
    run->events = &events;
    run->id = rt_random_u64(rt_loop_random(load->loop));
    perf_payloads_init(&run->payloads, PERF_PAYLOAD_RANDOM, run->config.size, run->id);
    rt_flush_init(&run->advance, run_advance, "perf amqp advance");
    rt_timer_init(&run->report, load->loop, on_report_timer, "perf amqp report");
    rt_timer_init(&run->watch, load->loop, on_watchdog_timer, "perf amqp watch");
    rt_timer_init(&run->end, load->loop, on_duration_elapsed, "perf amqp end");
    rt_timer_init(&run->pace, load->loop, on_pacing_timer, "perf amqp pace");
    rt_timer_after(&run->report, run->config.report_s * RT_NS_PER_S);
    rt_timer_after(&run->watch, PROGRESS_POLL_MS * RT_NS_PER_MS);
    run->progress_ns = run->connected.since_ns = rt_loop_now(load->loop);
    run->scenario->open(run);
    run->clients = rt_alloc_zero(run->client_count, sizeof(*run->clients));
    for (uint32_t i = 0; i < run->client_count; i++) {
        run->clients[i].run = run;
        run->clients[i].number = i;
        perf_amqp_client_open(&run->clients[i]);
    }
}
