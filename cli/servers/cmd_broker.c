// `geminga broker`: a broker that is configured by a broker.conf.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/config/functions.h"
#include "broker/node/listener_table.h"
#include "broker/node/start_checks.h"
#include "broker/node/supervisor.h"
#include "cli/servers/broker_login.h"
#include "cli/servers/broker_stores.h"
#include "cli/servers/changed_defaults.h"
#include "cli/servers/loops.h"
#include "cli/servers/open_ports.h"
#include "cli/servers/serving.h"
#include "cli/servers/sizing.h"
#include "cli/shared/command.h"
#include "runtime/address.h"
#include "runtime/host.h"
#include "runtime/latch.h"
#include "runtime/log.h"
#include "runtime/metrics/machine_metrics.h"
#include "runtime/metrics/process_metrics.h"
#include "runtime/real/real.h"

static const char command_name[] = "broker";

// Kubernetes kills a pod 30 s after SIGTERM. A broker that cannot close its topics, since the
// metadata service does not answer, exits before that.
enum {
    PORT_PLAIN = 6650,
    WEB_PORT_PLAIN = 8080,
    ADDRESS_SIZE = 320,
    CUT_OFF_MS = 20000,
    STALLED_MS = 10000,
    CHECK_MS = 1000
};

struct process {
    struct rt_config_report report;
    struct broker_config config;
    char host[RT_HOST_TEXT_SIZE];
    struct cli_open_ports open_ports;
    struct rt_buf changed_defaults;
    struct rt_log *log;
    struct rt_machine *machine;
    struct broker_admin *admin;
    struct rt_tls tls;  // for HTTPS
    struct broker_supervisor broker;
    struct rt_signals signals;
    struct rt_why why;
    rt_err err;
    struct rt_task start, node_closed, admin_closed, said, asked;
    struct rt_latch *stopped;
    struct rt_timer limit;  // runs while the broker closes
    uint64_t stopping_ns;   // start of closing
    unsigned topics_left;   // while the broker closes
    uint64_t progress_ns;   // when topics_left changed last
    bool closing, is_over, is_closed, has_failed;
};

// STOPPING

// Lets the main thread end the process. After the first call the loop does not touch the latch
// again, because the main thread frees it.
static void process_end(struct process *p, bool is_closed) {
    if (p->is_over) return;
    p->is_over = true;
    p->is_closed = is_closed;
    rt_latch_open(p->stopped);
}

static void on_admin_closed(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, admin_closed);
    rt_log_info(command_name, "stopped");
    process_end(p, true);
}

static void on_node_closed(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, node_closed);
    rt_timer_cancel(&p->limit);
    broker_admin_close(p->admin, &p->admin_closed);
}

// Returns a reason to end the process although topics may still be open, or NULL. That loses no
// message, but acknowledgements that are not stored yet, so a broker that can still close its
// topics gets all of brokerShutdownTimeoutMs. It does not wait that long for a few that hang, since
// their bundles are free only when its session ends.
static const char *reason_to_end(struct process *p, uint64_t now_ns, unsigned topics_left) {
    uint64_t took_ms = (now_ns - p->stopping_ns) / RT_NS_PER_MS;
    if (topics_left != p->topics_left) p->progress_ns = now_ns;
    p->topics_left = topics_left;
    if (took_ms >= p->config.shutdown_ms) return "brokerShutdownTimeoutMs";
    if (took_ms < CUT_OFF_MS) return NULL;
    if (p->broker.node && broker_node_is_cut_off(p->broker.node))
        return "metadata or bookies do not answer";
    bool is_stalled = now_ns - p->progress_ns >= STALLED_MS * RT_NS_PER_MS;
    return is_stalled ? "the last topics do not close" : NULL;
}

static void stop_timeout_fire(struct rt_timer *timer) {
    struct process *p = rt_container_of(timer, struct process, limit);
    uint64_t now = rt_loop_now(timer->loop);
    unsigned topics_left = p->broker.node ? broker_node_topics_left(p->broker.node) : 0;
    const char *reason = reason_to_end(p, now, topics_left);
    if (!reason) return rt_timer_after(timer, CHECK_MS * RT_NS_PER_MS);
    rt_log_warn(command_name,
                "stopped before everything was closed reason=%s topics=%u ms=%" PRIu64, reason,
                topics_left, (now - p->stopping_ns) / RT_NS_PER_MS);
    process_end(p, false);
}

static void stop_timeout_start(struct process *p) {
    struct rt_loop *loop = p->machine->loops[0];
    uint64_t first_ms = p->config.shutdown_ms < CHECK_MS ? p->config.shutdown_ms : CHECK_MS;
    p->stopping_ns = p->progress_ns = rt_loop_now(loop);
    rt_timer_init(&p->limit, loop, stop_timeout_fire, "broker.limit");
    rt_timer_after(&p->limit, first_ms * RT_NS_PER_MS);
}

static void stop(struct process *p) {
    if (p->closing) return;
    p->closing = true;
    stop_timeout_start(p);
    rt_task_init(&p->node_closed, on_node_closed, "broker.closed");
    rt_task_init(&p->admin_closed, on_admin_closed, "broker.admin_closed");
    broker_supervisor_close(&p->broker, &p->node_closed);
}

static void on_stop(struct rt_signals *signals, int number) {
    struct process *p = rt_container_of(signals, struct process, signals);
    if (p->closing) return process_end(p, false);  // already closing after a failure: end now
    rt_log_info(command_name, "stopping signal=%d", number);
    stop(p);
}

static void on_reload(struct rt_signals *signals) {
    rt_log_reopen(rt_container_of(signals, struct process, signals)->log);
}

static void on_stop_requested(struct rt_task *task) {
    stop(rt_container_of(task, struct process, asked));
}

static void on_stop_task(struct rt_task *task) {
    stop(rt_container_of(task, struct process, said));
}

// Ends the process, so that its supervisor (systemd, Kubernetes) notices the failure.
static void on_failed(struct broker_supervisor *broker, rt_err err, const char *what) {
    struct process *p = rt_container_of(broker, struct process, broker);
    fprintf(stderr, "geminga broker: %s: %s\n", what, rt_err_text(err));
    if (p->has_failed) return;
    p->has_failed = true;
    rt_task_init(&p->said, on_stop_task, "broker.stop");
    rt_defer(p->machine->loops[0], &p->said);
}

// RUNNING

static void open_ports_list(struct process *p, int64_t port, int64_t web_port) {
    cli_broker_ports_add(&p->open_ports, &p->config,
                         (struct cli_client_port){"brokerServicePort", port, false},
                         (struct cli_client_port){"webServicePort", web_port, true});
}

static void serving_print(struct process *p, const struct broker_node *node) {
    char place[RT_ADDRESS_SIZE];
    if (broker_node_port(node))
        rt_address_print(place, sizeof(place), NULL, p->host, broker_node_port(node));
    else
        snprintf(place, sizeof(place), "%s",
                 strstr(broker_node_addresses(node)->url_tls, "://") + 3);
    open_ports_list(p, p->config.port < 0 ? -1 : broker_node_port(node),
                    p->config.web_port < 0 ? -1 : broker_admin_port(p->admin));
    cli_open_ports_log(&p->open_ports, command_name,
                       "set authenticationEnabled and authenticateMetricsEndpoint, or bindAddress");
    printf(
        "geminga broker is ready broker=%s http=%s cluster=%s metadata=%s pid=%d "
        "start_ms=%" PRIu64 "\n",
        place, admin_any_web_url(p->admin), p->config.cluster, p->config.metadata, rt_process_id(),
        rt_process_age_ms());
}

static void on_ready(struct broker_supervisor *broker, const char *hindrance) {
    struct process *p = rt_container_of(broker, struct process, broker);
    if (hindrance)
        printf("geminga broker is ready role=%s http=%s cluster=%s metadata=%s pid=%d\n", hindrance,
               admin_any_web_url(p->admin), p->config.cluster, p->config.metadata, rt_process_id());
    else
        serving_print(p, broker->node);
    fflush(stdout);
}

static void address_print(const struct process *p, const char *scheme, int64_t port,
                          char address[ADDRESS_SIZE]) {
    rt_address_print(address, ADDRESS_SIZE, scheme, p->config.bind_address, (unsigned)port);
}

static rt_err node_open(struct process *p, struct rt_why *why) {
    char http[ADDRESS_SIZE], listen[ADDRESS_SIZE], https[ADDRESS_SIZE], secure[ADDRESS_SIZE];
    struct rt_loop *loop = p->machine->loops[0];
    address_print(p, "tcp", p->config.web_port, http);
    address_print(p, "tcp", p->config.port, listen);
    address_print(p, "tls+tcp", p->config.web_port_tls, https);
    address_print(p, "tls+tcp", p->config.port_tls, secure);
    broker_config_web_tls(&p->config, &p->tls);
    rt_task_init(&p->asked, on_stop_requested, "broker.asked");
    const struct broker_admin_options admin = {.listen = p->config.web_port < 0 ? NULL : http,
                                               .stop = &p->asked,
                                               .host = p->host,
                                               .version = cli_version(),
                                               .listen_tls =
                                                   p->config.web_port_tls < 0 ? NULL : https,
                                               .tls = &p->tls,
                                               .config = &p->config};
    rt_err err = broker_admin_open(loop, &admin, &p->admin, why);
    if (err) return rt_why_prefix(why, err, "webServicePort");
    const struct broker_node_options node = {.listen = p->config.port < 0 ? NULL : listen,
                                             .listen_tls = p->config.port_tls < 0 ? NULL : secure,
                                             .host = p->host,
                                             .version = cli_version(),
                                             .config = &p->config,
                                             .founds = true,
                                             .admin = p->admin};
    p->broker = (struct broker_supervisor){.ready = on_ready, .failed = on_failed};
    return broker_supervisor_open(&p->broker, p->machine, &node, why);
}

static void on_start(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, start);
    rt_loop_may_block(p->machine->loops[0]);
    p->err = node_open(p, &p->why);
}

static rt_err serve(struct process *p) {
    struct rt_machine_metrics *machine = rt_machine_metrics_new(p->machine);
    struct rt_process_metrics *process = rt_process_metrics_new(p->machine, cli_version());
    p->stopped = rt_latch_new();
    p->signals = (struct rt_signals){.on_stop = on_stop, .on_reload = on_reload};
    rt_real_start(p->machine);
    rt_task_init(&p->start, on_start, command_name);
    rt_real_call(p->machine->loops[0], &p->start);
    if (!p->err) {
        rt_signals_start(&p->signals, p->machine->loops[0]);
        cli_serve_until(p->stopped, p->machine);
        rt_signals_stop(&p->signals);
    }
    if (p->err || !p->is_closed) return p->err;  // the process is about to end
    rt_latch_free(p->stopped);
    rt_process_metrics_free(process);
    rt_machine_metrics_free(machine);
    return RT_OK;
}

// CONFIGURATION

static rt_err ports_check(const struct broker_config *config, struct rt_why *why) {
    const struct cli_port ports[] = {{"brokerServicePort", config->port},
                                     {"webServicePort", config->web_port},
                                     {"brokerServicePortTls", config->port_tls},
                                     {"webServicePortTls", config->web_port_tls}};
    return cli_ports_check(ports, sizeof(ports) / sizeof(ports[0]), why);
}

// Checks the required options and determines the host name that clients use.
static rt_err config_resolve(struct process *p, struct rt_why *why) {
    struct broker_config *config = &p->config;
    const char *bind = config->bind_address;
    if (!config->cluster[0])
        return rt_why_set(why, RT_EINVAL,
                          "clusterName is missing: set it or add --cluster-name NAME");
    if (config->port < 0 && config->port_tls < 0) config->port = PORT_PLAIN;
    if (config->web_port < 0 && config->web_port_tls < 0) config->web_port = WEB_PORT_PLAIN;
    rt_err err = cli_broker_stores_resolve(config, why);
    if (!err) err = ports_check(config, why);
    if (!err) err = cli_broker_login_open(config, false, &p->report, why);
    if (err) return err;
    config->process.open_ports = &p->open_ports.all;
    if (config->advertised_address[0])
        snprintf(p->host, sizeof(p->host), "%s", config->advertised_address);
    else if (rt_host_is_wildcard(bind))
        rt_host_address(p->host);
    else
        snprintf(p->host, sizeof(p->host), "%s", bind);
    return RT_OK;
}

static rt_err machine_run(struct process *p, const struct rt_config_source *source) {
    struct rt_why *why = &p->why;
    p->config.loops = cli_loops(p->config.loops);
    struct rt_real_options machine = {.loop_count = (unsigned)p->config.loops};
    rt_err err = config_resolve(p, why);
    if (!err) err = broker_worker_check(&p->config, why);
    if (!err) err = cli_log_open(source, &p->log, why);
    machine.log = p->log;
    if (!err) err = rt_real_open(&machine, &p->machine, why);
    if (err) return err;
    cli_size_state(p->machine, &p->config, false);
    if (cli_is_rehearsal(source)) {
        struct broker_auth *auth = NULL;
        cli_print_report(command_name, &p->report);
        err = broker_start_check_now(p->machine, &p->config, &auth, why);
        open_ports_list(p, p->config.port, p->config.web_port);
        if (!err && cli_lists_ports(source)) cli_open_ports_print(&p->open_ports);
        return err;
    }
    cli_log_report(&p->report);
    cli_changed_defaults_attach(&p->config, source, &p->changed_defaults);
    return serve(p);
}

// If opening fails half-way, the process exits at once and the system frees what was opened.
static int serve_with(const struct rt_config_source *source) {
    struct process *p = RT_NEW(struct process);
    rt_signals_block();
    if (broker_node_config_load(&p->config, source, &p->report)) {
        cli_print_report(command_name, &p->report);
        return CLI_USAGE;
    }
    cli_size_broker(&p->config, source, &p->report);
    if (machine_run(p, source)) {
        fprintf(stderr, "geminga broker: %s\n", p->why.text);
        return CLI_FAILED;
    }
    if (cli_is_rehearsal(source)) return CLI_OK;
    int status = p->has_failed ? CLI_FAILED : CLI_OK;
    // Skips the exit handlers: loops still run and may use TLS, which those of OpenSSL would free.
    if (!p->is_closed) quick_exit(status);
    rt_real_close(p->machine);
    cli_broker_stores_free(&p->config);
    cli_broker_login_close(&p->config);
    cli_open_ports_fini(&p->open_ports);
    rt_buf_fini(&p->changed_defaults);
    broker_node_config_fini(&p->config);
    rt_config_report_fini(&p->report);
    rt_log_close(p->log);
    rt_free(p);
    return status;
}

static int run_broker(const struct cli_call *call) {
    return cli_serve_from_file(call, serve_with);
}

const struct cli_command cli_command_broker = {
    .name = command_name,
    .summary = "Run a broker, which serves Pulsar clients.",
    .usage = "[--config] BROKER.CONF [FLAGS]",
    .about =
        "Needs a running metadata service and bookies. Every key of broker.conf is a flag, too.\n"
        "Prints one line when clients can connect. The first broker of a cluster creates the\n"
        "namespace public/default.",
    .options = &broker_options,
    .has_log_flags = true,
    .run = run_broker,
};
