// `geminga perf canary`: its flags, its port for metrics, and the pace of its messages.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/names/topic.h"
#include "cli/perf/canary_checks.h"
#include "runtime/address.h"
#include "runtime/http/http_gate.h"
#include "runtime/http/metrics_http.h"
#include "runtime/backoff.h"

enum { MEASURE_MS = 250, NAMESPACE_SIZE_MAX = 500 };

static const char command_name[] = "perf canary";

#define AT(member) .offset = offsetof(struct canary_config, member)
static const struct rt_option options[] = {
    {.name = "adminUrl",
     .also = "webServiceUrl",
     .type = RT_OPTION_TEXT,
     AT(admin_url),
     .fallback = "http://localhost:8080",
     .help = "HTTP addresses of brokers: http://host:port[,host:port..], or https:// for TLS."},
    {.name = "namespace",
     .type = RT_OPTION_TEXT,
     AT(space),
     .fallback = "public/canary",
     .help = "Namespace for this canary alone, since it moves the bundles. It is created if it is "
             "missing."},
    {.name = "rate",
     .type = RT_OPTION_INT,
     AT(rate),
     .fallback = "10",
     .min = 1,
     .max = 1000,
     .help = "-r: messages per second on each topic. There is a topic for each broker."},
    {.name = "checkInterval",
     .type = RT_OPTION_DURATION,
     AT(check_ms),
     .fallback = "10s",
     .min = 100,
     .max = 60000,
     .unit_ns = RT_NS_PER_MS,
     .help = "Time between two looks at the list of brokers and the owners of the topics."},
    {.name = "metricsHost",
     .type = RT_OPTION_TEXT,
     AT(metrics_host),
     .fallback = "127.0.0.1",
     .help = "Address on which /metrics is served, without authentication. 0.0.0.0 is all."},
    {.name = "metricsPort",
     .type = RT_OPTION_INT,
     AT(metrics_port),
     .fallback = "9650",
     .max = UINT16_MAX,
     .help = "Port of /metrics. 0 is any free port."},
    {.name = "testDuration",
     .type = RT_OPTION_DURATION,
     AT(duration_s),
     .fallback = "0",
     .max = INT64_C(1) << 32,
     .unit_ns = RT_NS_PER_S,
     .help = "-time: time after which the canary ends. 0 is no limit."},
    PULSAR_ACCESS_OPTIONS,
};
static const struct rt_option_table table = {
    .name = command_name, .options = options, .count = sizeof(options) / sizeof(options[0])};

static const struct cli_alias aliases[] = {
    {"-r", "--rate"}, {"-time", "--test-duration"}, {"-u", "--service-url"}, {0}};

struct process {
    struct canary canary;
    struct canary_checks checks;
    struct rt_http_gate gate;
    struct rt_http_server *http;
    struct rt_http_closing closing;
    struct rt_gauge check_age;
    struct rt_timer send, measure, end;
};

static const struct rt_http_route routes[] = {
    {"GET", "/metrics", rt_metrics_reply, "metrics in the Prometheus text format"}};

// RUNNING

static void on_send_timer(struct rt_timer *timer) {
    struct canary *canary = &rt_container_of(timer, struct process, send)->canary;
    rt_timer_after(timer, RT_NS_PER_S / (uint64_t)canary->config->rate);
    rt_list_each (node, &canary->probes) canary_probe_send(canary_probe_of(node));
}

static void on_gauge_update_timer(struct rt_timer *timer) {
    struct process *self = rt_container_of(timer, struct process, measure);
    uint64_t age_ns = rt_loop_now(self->canary.run.loop) - self->canary.checked_ns;
    rt_timer_after(timer, MEASURE_MS * RT_NS_PER_MS);
    canary_brokers_measure(&self->canary);
    rt_gauge_set(&self->check_age, (int64_t)(age_ns / RT_NS_PER_S));
}

// ENDING

// The run fails if no message arrived, since it has then proved nothing.
static void totals_print(struct canary *canary) {
    uint64_t sums[CANARY_COUNTERS] = {0};
    rt_list_each (node, &canary->probes) {
        for (unsigned i = 0; i < CANARY_COUNTERS; i++) sums[i] += canary_probe_of(node)->totals[i];
    }
    printf("stored=%" PRIu64 " received=%" PRIu64 " gaps=%" PRIu64 " copies=%" PRIu64
           " redeliveries=%" PRIu64 " send_errors=%" PRIu64 "\n",
           sums[CANARY_STORED], sums[CANARY_RECEIVED], sums[CANARY_GAPS], sums[CANARY_COPIES],
           sums[CANARY_REDELIVERIES], sums[CANARY_SEND_ERRORS]);
    if (!sums[CANARY_RECEIVED]) canary->status = CLI_FAILED;
}

static void on_shutdown_hold_released(struct canary *canary) {
    struct process *self = rt_container_of(canary, struct process, canary);
    if (canary->holds) return;
    totals_print(canary);
    while (!rt_list_is_empty(&canary->probes))
        canary_probe_free(canary_probe_of(canary->probes.next));
    canary_brokers_fini(canary);
    rt_metric_unregister(&self->check_age.metric);
    pulsar_run_end(&canary->run, canary->status);
}

static void on_http_closed(struct rt_http_closing *closing) {
    struct canary *canary = &rt_container_of(closing, struct process, closing)->canary;
    canary->holds--;
    on_shutdown_hold_released(canary);
}

static void on_stop(struct pulsar_run *run) {
    struct process *self = rt_container_of(run, struct process, canary.run);
    rt_timer_cancel(&self->send);
    rt_timer_cancel(&self->measure);
    rt_timer_cancel(&self->end);
    canary_checks_stop(&self->checks);
    rt_list_each (node, &self->canary.probes) canary_probe_close(canary_probe_of(node));
    self->closing.closed = on_http_closed;
    rt_http_server_close(self->http, &self->closing);
}

static void on_duration_elapsed(struct rt_timer *timer) {
    pulsar_run_stop(&rt_container_of(timer, struct process, end)->canary.run);
}

// STARTING

static bool http_open(struct process *self) {
    const struct canary_config *config = self->canary.config;
    struct rt_why why = {{0}};
    char address[300];
    rt_address_print(address, sizeof(address), "tcp", config->metrics_host,
                     (unsigned)config->metrics_port);
    self->gate = (struct rt_http_gate){.routes = routes, .route_count = 1};
    if (rt_http_gate_open(&self->gate, self->canary.run.loop, address, &self->http, &why)) {
        pulsar_complain(command_name, "--metrics-host and --metrics-port: %s", why.text);
        return false;
    }
    rt_address_print(address, sizeof(address), "http", config->metrics_host,
                     rt_http_server_port(self->http));
    printf("geminga perf canary is running metrics=%s/metrics\n", address);
    fflush(stdout);
    return true;
}

static void on_start(struct pulsar_run *run) {
    struct process *self = rt_container_of(run, struct process, canary.run);
    struct canary *canary = &self->canary;
    if (!http_open(self)) {
        run->is_stopping = true;
        return pulsar_run_end(run, CLI_FAILED);
    }
    canary->holds = 1;  // the HTTP server
    canary->checked_ns = rt_loop_now(run->loop);
    rt_machine_entropy(run->machine, &canary->id, sizeof(canary->id));
    rt_list_init(&canary->probes);
    canary_brokers_init(canary);
    rt_gauge_register(&self->check_age, run->machine->metrics, "geminga_canary_check_age_seconds",
                      "Time since the brokers and the owners of the topics were all found", "");
    rt_timer_init(&self->send, run->loop, on_send_timer, "canary send");
    rt_timer_init(&self->measure, run->loop, on_gauge_update_timer, "canary measure");
    rt_timer_init(&self->end, run->loop, on_duration_elapsed, "canary end");
    on_send_timer(&self->send);
    on_gauge_update_timer(&self->measure);
    if (canary->config->duration_s)
        rt_timer_after(&self->end, canary->config->duration_s * RT_NS_PER_S);
    canary_checks_start(&self->checks, canary);
}

// Returns what is wrong with the flags, or NULL.
static const char *flags_error_text(const struct canary_config *config) {
    struct rt_buf full = {0};
    struct broker_name name;
    rt_buf_print(&full, "persistent://%s/canary", config->space);
    bool is_namespace = full.size <= NAMESPACE_SIZE_MAX &&
                        !broker_name_parse(rt_buf_bytes(&full), &name) &&
                        !broker_namespace_cluster(name.space).size;
    rt_buf_fini(&full);
    if (!is_namespace) return "--namespace must be TENANT/NAMESPACE";
    if (strncmp(config->admin_url, "http://", strlen("http://")) != 0 &&
        strncmp(config->admin_url, "https://", strlen("https://")) != 0)
        return "--admin-url must begin with http:// or https://";
    return NULL;
}

static int run_canary(const struct cli_call *call) {
    struct canary_config config = {0};
    struct process self = {
        .canary = {
            .run = {.start = on_start, .stop = on_stop, .backoff_max_ms = RT_RETRY_CONNECT.max_ms},
            .config = &config,
            .released = on_shutdown_hold_released}};
    int status = pulsar_config_load(call, command_name, &config, NULL, NULL);
    if (status) return status;
    const char *objection = flags_error_text(&config);
    if (objection) pulsar_complain(command_name, "%s", objection);
    status = objection ? CLI_USAGE : pulsar_run(&self.canary.run, command_name, &config.access);
    rt_config_fini(&table, &config);
    return status;
}

const struct cli_command cli_command_perf_canary = {
    .name = "canary",
    .summary = "Send numbered messages through every broker, and export latency, gaps and copies.",
    .usage = "[FLAGS]",
    .about =
        "Runs until it is interrupted, and follows brokers that come and go. It needs the rights "
        "of "
        "a superuser. The exit status is 1 if a message was missing, or if none came. Example:\n"
        "  geminga perf canary --url pulsar://b1:6650,b2:6650 --admin-url http://b1:8080,b2:8080",
    .options = &table,
    .aliases = aliases,
    .run = run_canary,
};
