// `geminga broker`: a broker that is configured by a broker.conf.
#include <inttypes.h>
#include <stdio.h>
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
#include "cli/servers/process.h"
#include "cli/servers/sizing.h"
#include "cli/shared/command.h"
#include "runtime/address.h"
#include "runtime/host.h"
#include "runtime/log.h"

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
    struct cli_process base;
    struct rt_config_report report;
    struct broker_config config;
    char host[RT_HOST_TEXT_SIZE];
    struct cli_open_ports open_ports;
    struct rt_buf changed_defaults;
    struct broker_admin *admin;
    struct rt_tls tls;  // for HTTPS
    struct broker_supervisor broker;
    struct rt_task node_closed, admin_closed, asked;
    struct rt_timer limit;  // runs while the broker closes
    uint64_t stopping_ns;   // start of closing
    unsigned topics_left;   // while the broker closes
    uint64_t progress_ns;   // when topics_left changed last
};

// STOPPING

static void on_admin_closed(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, admin_closed);
    rt_log_info(command_name, "stopped");
    cli_process_end(&p->base, true);
}

static void on_node_closed(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, node_closed);
    rt_timer_cancel(&p->limit);
    broker_admin_close(p->admin, &p->admin_closed);
}

// Returns a reason to exit while topics may still be open, or NULL. Exiting loses no messages, but
// does lose unstored acknowledgements. So a broker that is still closing topics gets all of
// brokerShutdownTimeoutMs. If the last topics hang, it exits sooner, since their bundles are free
// only when its session ends.
static const char *forced_exit_reason(struct process *p, uint64_t now_ns, unsigned topics_left) {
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
    const char *reason = forced_exit_reason(p, now, topics_left);
    if (!reason) return rt_timer_after(timer, CHECK_MS * RT_NS_PER_MS);
    rt_log_warn(command_name,
                "stopped before everything was closed reason=%s topics=%u ms=%" PRIu64, reason,
                topics_left, (now - p->stopping_ns) / RT_NS_PER_MS);
    cli_process_end(&p->base, false);
}

static void stop_timeout_start(struct process *p) {
    struct rt_loop *loop = p->base.loop;
    uint64_t first_ms = p->config.shutdown_ms < CHECK_MS ? p->config.shutdown_ms : CHECK_MS;
    p->stopping_ns = p->progress_ns = rt_loop_now(loop);
    rt_timer_init(&p->limit, loop, stop_timeout_fire, "broker.limit");
    rt_timer_after(&p->limit, first_ms * RT_NS_PER_MS);
}

static void shutdown_begin(struct cli_process *base) {
    struct process *p = rt_container_of(base, struct process, base);
    stop_timeout_start(p);
    rt_task_init(&p->node_closed, on_node_closed, "broker.closed");
    rt_task_init(&p->admin_closed, on_admin_closed, "broker.admin_closed");
    broker_supervisor_close(&p->broker, &p->node_closed);
}

// A signal for a broker that closes already, as after a failure, ends it at once.
static void on_stop_signal(struct rt_signals *signals, int number) {
    struct cli_process *base = rt_container_of(signals, struct cli_process, signals);
    if (base->is_stopping) return cli_process_end(base, false);
    cli_process_on_signal(signals, number);
}

static void on_stop_requested(struct rt_task *task) {
    cli_process_stop(&rt_container_of(task, struct process, asked)->base);
}

static void on_broker_failed(struct broker_supervisor *broker, rt_err err, const char *what) {
    struct process *p = rt_container_of(broker, struct process, broker);
    fprintf(stderr, "geminga broker: %s: %s\n", what, rt_err_text(err));
    cli_process_fail(&p->base);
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

static void on_broker_ready(struct broker_supervisor *broker, const char *hindrance) {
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

static rt_err node_open(struct cli_process *base) {
    struct process *p = rt_container_of(base, struct process, base);
    struct rt_why *why = &base->why;
    char http[ADDRESS_SIZE], listen[ADDRESS_SIZE], https[ADDRESS_SIZE], secure[ADDRESS_SIZE];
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
    rt_err err = broker_admin_open(base->loop, &admin, &p->admin, why);
    if (err) return rt_why_prefix(why, err, "webServicePort");
    const struct broker_node_options node = {.listen = p->config.port < 0 ? NULL : listen,
                                             .listen_tls = p->config.port_tls < 0 ? NULL : secure,
                                             .host = p->host,
                                             .version = cli_version(),
                                             .config = &p->config,
                                             .founds = true,
                                             .admin = p->admin};
    p->broker = (struct broker_supervisor){.ready = on_broker_ready, .failed = on_broker_failed};
    return broker_supervisor_open(&p->broker, p->base.machine, &node, why);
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
    struct rt_why *why = &p->base.why;
    p->config.loops = cli_loops(p->config.loops);
    struct rt_real_options machine = {.loop_count = (unsigned)p->config.loops};
    rt_err err = config_resolve(p, why);
    if (!err) err = broker_worker_check(&p->config, why);
    if (!err) err = cli_process_open(&p->base, source, machine);
    if (err) return err;
    cli_size_state_budget(p->base.machine, &p->config, false);
    if (cli_is_rehearsal(source)) {
        struct broker_auth *auth = NULL;
        cli_print_report(command_name, &p->report);
        err = broker_start_check_now(p->base.machine, &p->config, &auth, why);
        open_ports_list(p, p->config.port, p->config.web_port);
        if (!err && cli_should_list_ports(source)) cli_open_ports_print(&p->open_ports);
        return err;
    }
    cli_log_report(&p->report);
    cli_changed_defaults_attach(&p->config, source, &p->changed_defaults);
    cli_process_add_metrics(&p->base);
    p->base.signals.on_stop = on_stop_signal;
    err = cli_process_start(&p->base, node_open);
    if (!err) cli_process_wait(&p->base);
    return err;
}

static int broker_process_run(const struct rt_config_source *source) {
    struct process *p = RT_NEW(struct process);
    p->base = (struct cli_process){.name = command_name, .stop = shutdown_begin};
    rt_signals_block();
    if (broker_node_config_load(&p->config, source, &p->report)) {
        cli_print_report(command_name, &p->report);
        return CLI_USAGE;
    }
    cli_size_broker(&p->config, source, &p->report);
    if (machine_run(p, source)) return cli_process_refuse(&p->base);
    if (cli_is_rehearsal(source)) return CLI_OK;
    const int status = cli_process_close(&p->base);
    cli_broker_stores_free(&p->config);
    cli_broker_login_close(&p->config);
    cli_open_ports_fini(&p->open_ports);
    rt_buf_fini(&p->changed_defaults);
    broker_node_config_fini(&p->config);
    rt_config_report_fini(&p->report);
    rt_free(p);
    return status;
}

static int run_broker(const struct cli_call *call) {
    return cli_serve_from_file(call, broker_process_run);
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
