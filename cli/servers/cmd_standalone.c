// The process of `geminga standalone`: configuration, log, machine, signals.
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/config/listeners.h"
#include "broker/node/listener_table.h"
#include "cli/servers/broker_login.h"
#include "cli/servers/changed_defaults.h"
#include "cli/servers/loops.h"
#include "cli/servers/open_ports.h"
#include "cli/servers/serving.h"
#include "cli/servers/sizing.h"
#include "cli/servers/standalone.h"
#include "cli/servers/standalone_listeners.h"
#include "cli/servers/standalone_options.h"
#include "cli/shared/command.h"
#include "runtime/address.h"
#include "runtime/config/config_stated.h"
#include "runtime/host.h"
#include "runtime/latch.h"
#include "runtime/log.h"
#include "runtime/metrics/machine_metrics.h"
#include "runtime/metrics/process_metrics.h"
#include "runtime/real/real.h"
#include "runtime/tls/tls_expiry.h"
#include "runtime/work.h"

static const char command_name[] = "standalone";

// On SIGHUP, a worker reads the file again, and reloadable options take effect on the loop.
struct reload {
    struct rt_work work;
    struct standalone_config fresh;
    struct rt_config_report report;
    rt_err err;
    bool running, again;
};

struct process {
    const struct cli_call *call;
    struct standalone_config config;
    uint64_t loaded_memory_bytes;  // before it was fitted to the memory limit
    struct broker_config broker;
    struct bookie_values bookie;
    struct rt_config_report report;
    struct cli_open_ports open_ports;
    struct rt_buf changed_defaults;
    struct rt_log *log;
    struct rt_machine *machine;
    struct rt_machine_metrics *machine_metrics;
    struct rt_process_metrics *process_metrics;
    struct standalone node;
    struct rt_task announce;
    struct rt_signals signals;
    struct reload reload;
    int stop_signal;
    bool node_closed, has_failed;
    struct rt_task fail, salvaged;
    struct rt_latch *stopped;
};

// CONFIGURATION

struct other_keys {
    struct rt_config_extra extra;
    struct rt_option_table broker;
};

// Like Pulsar's standalone.conf, the file contains keys of three option tables. Each key must be
// known to at least one of them.
static bool other_key_accept(struct rt_config_extra *extra, const char *key, const char *value,
                             struct rt_why *why) {
    const struct rt_option_table *broker =
        &rt_container_of(extra, struct other_keys, extra)->broker;
    if (rt_config_knows(broker, key) || rt_config_knows(&bookie_options, key)) return true;
    return value[0] && (rt_config_is_near_miss(broker, key, why) ||
                        rt_config_is_near_miss(&bookie_options, key, why));
}

static rt_err config_load(const struct cli_call *call, const char *file,
                          struct standalone_config *config, struct rt_config_report *report) {
    struct other_keys others = {.extra.take = other_key_accept};
    struct rt_config_source source = {.file = file,
                                      .environment = call->environment,
                                      .argc = call->argc,
                                      .argv = call->argv,
                                      .extra = &others.extra};
    broker_node_keys_open(&others.broker);
    rt_err err = rt_config_load(&standalone_options, config, &source, report, NULL, NULL);
    broker_node_keys_close(&others.broker);
    if (err) return err;
    // Setting the address of a port also opens that port.
    if (config->meta_address[0] && !rt_config_is_stated(&standalone_options, &source, "metaPort"))
        config->meta_port = 2181;
    if (config->bookie_address[0] &&
        !rt_config_is_stated(&standalone_options, &source, "bookiePort"))
        config->bookie_port = 3181;
    return RT_OK;
}

static bool is_secure_file(const char *path) {
    char line[sizeof(STANDALONE_SECURE_HEADLINE)] = "";
    FILE *file = fopen(path, "r");
    if (!file) return false;
    // Compares without the line ending, which an editor may have changed.
    bool is_secure = fgets(line, sizeof(line), file) &&
                     strncmp(line, STANDALONE_SECURE_HEADLINE, sizeof(line) - 2) == 0;
    fclose(file);
    return is_secure;
}

// If --config was forgotten, looks for the configuration of a secure standalone, so that its data
// is not served without a login.
static void secure_file_find(struct standalone_config *config) {
    struct rt_buf beside_data = {0};
    rt_buf_print(&beside_data, "%s/../standalone.conf", config->data_dir);
    const char *const paths[] = {(const char *)beside_data.data, "standalone.conf"};
    for (size_t i = 0; i < 2 && !config->file[0]; i++) {
        if (!is_secure_file(paths[i])) continue;
        rt_free(config->file);
        config->file = rt_strdup(paths[i]);
    }
    rt_buf_fini(&beside_data);
}

// Flags and environment may name the file, so they are read twice: once to find the file, and again
// together with it. Returns an exit status.
static int standalone_config_load(struct process *p) {
    rt_err err = config_load(p->call, NULL, &p->config, &p->report);
    if (!err) secure_file_find(&p->config);
    bool has_file = !err && p->config.file[0] != '\0';
    if (err || !has_file) return err ? CLI_USAGE : CLI_OK;
    char *file = rt_strdup(p->config.file);
    rt_config_fini(&standalone_options, &p->config);
    rt_config_report_fini(&p->report);
    err = config_load(p->call, file, &p->config, &p->report);
    rt_free(p->config.file);
    p->config.file = file;
    return err ? CLI_FAILED : CLI_OK;
}

// Reads the keys of broker.conf and bookkeeper.conf from the same file and environment.
static int broker_and_bookie_config_load(struct process *p) {
    struct rt_config_extra extra = {.take = cli_accept_any_key};
    const char *file = p->config.file[0] != '\0' ? p->config.file : NULL;
    struct rt_config_source source = {
        .file = file, .environment = p->call->environment, .extra = &extra};
    rt_err err = broker_node_config_load(&p->broker, &source, &p->report);
    struct rt_option_table bookie_keys;
    standalone_bookie_keys_open(&bookie_keys);
    rt_err bookie_err = rt_config_load(&bookie_keys, &p->bookie, &source, &p->report, NULL, NULL);
    standalone_bookie_keys_close(&bookie_keys);
    p->broker.serves_websockets = p->config.serves_websockets;
    if (err || bookie_err) return CLI_FAILED;
    source.argc = p->call->argc;
    source.argv = p->call->argv;
    if (standalone_listeners_configure(&p->config, &source, &p->broker, &p->report))
        return CLI_FAILED;
    struct rt_why why = {{0}};
    if (cli_broker_login_open(&p->broker, true, &p->report, &why)) {
        rt_buf_print(&p->report.text, "%s\n", why.text);
        p->report.errors++;
        return CLI_FAILED;
    }
    rt_free(p->broker.bind_address);
    p->broker.bind_address = rt_strdup(p->config.bind_address);
    p->broker.process.open_ports = &p->open_ports.all;
    const struct rt_config_source shared = {.file = file, .environment = source.environment};
    cli_changed_defaults_attach(&p->broker, &shared, &p->changed_defaults);
    cli_changed_defaults_list(CLI_DEFAULTS_OF_STANDALONE, &standalone_options, &p->config, &source,
                              &p->changed_defaults);
    p->loaded_memory_bytes = p->config.memory_bytes;
    cli_size_standalone(&p->config, &p->broker, &p->bookie, &source, &p->report);
    return CLI_OK;
}

// STOPPING: closes the node and waits for a reload in progress; then the main thread frees
// everything.

static void end_if_stopped(struct process *p) {
    if (p->node_closed && !p->reload.running) rt_latch_open(p->stopped);
}

static void on_node_closed(struct standalone *node) {
    struct process *p = rt_container_of(node, struct process, node);
    p->node_closed = true;
    rt_log_info(command_name, "stopped signal=%d uptime_ms=%" PRIu64, p->stop_signal,
                standalone_uptime_ns(node) / RT_NS_PER_MS);
    end_if_stopped(p);
}

static void on_stop_signal(struct rt_signals *signals, int signal_number) {
    struct process *p = rt_container_of(signals, struct process, signals);
    if (p->stop_signal) return;
    p->stop_signal = signal_number;
    if (!p->node.closed) standalone_close(&p->node, on_node_closed);
}

// RELOADING

static void reload_start(struct process *p);

static void config_reload_on_worker(struct rt_work *work) {
    struct reload *reload = rt_container_of(work, struct reload, work);
    struct process *p = rt_container_of(reload, struct process, reload);
    rt_log_reopen(p->log);
    const char *file = p->config.file[0] != '\0' ? p->config.file : NULL;
    reload->err = config_load(p->call, file, &reload->fresh, &reload->report);
}

static void on_reload_done(struct rt_work *work) {
    struct reload *reload = rt_container_of(work, struct reload, work);
    struct process *p = rt_container_of(reload, struct process, reload);
    if (!reload->err) {
        if (reload->fresh.memory_bytes == p->loaded_memory_bytes)
            reload->fresh.memory_bytes = p->config.memory_bytes;
        rt_free(reload->fresh.file);
        reload->fresh.file = rt_strdup(p->config.file);
        rt_config_reload(&standalone_options, &p->config, &reload->fresh, &reload->report);
        rt_log_set_level(p->log, (enum rt_log_level)p->config.log_level);
    }
    cli_log_report(&reload->report);
    rt_log_info(command_name, "%s",
                reload->err ? "log reopened, configuration refused and left as it was"
                            : "log reopened, configuration read again");
    rt_config_report_fini(&reload->report);
    rt_config_fini(&standalone_options, &reload->fresh);
    reload->running = false;
    if (reload->again && !p->stop_signal) reload_start(p);
    if (p->stop_signal) end_if_stopped(p);
}

static void reload_start(struct process *p) {
    p->reload.running = true;
    p->reload.again = false;
    rt_work_submit(&p->reload.work, p->node.loop, config_reload_on_worker, on_reload_done,
                   "config reload");
}

static void on_reload_signal(struct rt_signals *signals) {
    struct process *p = rt_container_of(signals, struct process, signals);
    if (p->stop_signal) return;
    p->reload.again = p->reload.running;
    if (!p->reload.running) reload_start(p);
}

// RUNNING

static void started_message_log(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, announce);
    cli_log_report(&p->report);
    rt_log_info(command_name,
                "started version=%s data=%s meta=%s http=%s loops=%u memory_bytes=%" PRIu64,
                cli_version(), p->config.data_dir, p->node.meta_address, p->node.http_url,
                p->machine->loop_count, p->config.memory_bytes);
}

// Returns the plain port, or `usual` if both it and the TLS port would be closed.
static int64_t effective_plaintext_port(int64_t port, int64_t port_tls, int64_t usual) {
    return port < 0 && port_tls < 0 ? usual : port;
}

static struct standalone_options node_options(struct process *p) {
    const struct standalone_config *config = &p->config;
    return (struct standalone_options){
        .data_dir = config->data_dir,
        .bind_address = config->bind_address,
        .advertised_address = config->advertised_address,
        .meta_address = config->meta_address,
        .bookie_address = config->bookie_address,
        .http_port = effective_plaintext_port(config->http_port, p->broker.web_port_tls, 8080),
        .broker_port = effective_plaintext_port(config->broker_port, p->broker.port_tls, 6650),
        .meta_port = config->meta_port,
        .bookie_port = config->bookie_port,
        .bookies = (unsigned)config->bookies,
        .broker = &p->broker,
        .bookie = &p->bookie,
        .version = cli_version(),
        .salvages = config->salvages};
}

// `ports` has the numbers of the four ports.
static void open_ports_list(struct process *p, const struct standalone_options *ports) {
    const struct bookie_values *bookie = &p->bookie;
    const char *address = standalone_inner_address(ports->bookie_address, ports->bind_address);
    cli_broker_ports_add(&p->open_ports, &p->broker,
                         (struct cli_client_port){"broker", ports->broker_port, false},
                         (struct cli_client_port){"HTTP", ports->http_port, true});
    if (!bookie->authorized_roles[0] && !(bookie->tls_client_auth && bookie->requires_tls))
        cli_open_port_add(&p->open_ports, ports->bookies > 1 ? "bookies from" : "bookie",
                          strcmp(address, "lo") == 0 ? "127.0.0.1" : address, ports->bookie_port);
    cli_open_port_add(&p->open_ports, "metadata",
                      standalone_inner_address(ports->meta_address, ports->bind_address),
                      ports->meta_port);
}

static void log_open_ports(struct process *p) {
    const char *address = p->config.bind_address;
    const struct standalone *node = &p->node;
    struct standalone_options ports = node_options(p);
    if (!ports.broker_port) ports.broker_port = broker_node_port(node->broker.node);
    if (!ports.http_port) ports.http_port = broker_admin_port(node->admin);
    if (!ports.bookie_port) ports.bookie_port = standalone_bookie_port(&node->places[0].bookie);
    if (!ports.meta_port) ports.meta_port = meta_node_client_port(node->meta);
    open_ports_list(p, &ports);
    cli_open_ports_log(&p->open_ports, command_name, "see 'geminga init --secure'");
    if (rt_host_is_loopback(address))
        rt_log_info(command_name,
                    "only this computer can connect: --bind-address 0.0.0.0 lets others");
}

// Prints the addresses of all listeners but Pulsar's, which is the first.
static void print_other_listeners(const struct standalone *node) {
    for (const struct broker_address *at = broker_node_addresses(node->broker.node) + 1;
         at->listener; at++) {
        const char *url = at->url ? at->url : at->url_tls;
        if (url) printf(" %s=%s", at->listener, url);
    }
}

static void serving_print(struct process *p) {
    log_open_ports(p);
    printf(
        "geminga standalone is ready broker=%s meta=%s bookie=%s http=%s data=%s pid=%d "
        "start_ms=%" PRIu64,
        p->node.broker_address, p->node.meta_address, p->node.bookie_address, p->node.http_url,
        p->config.data_dir, rt_process_id(), rt_process_age_ms());
    print_other_listeners(&p->node);
}

// Errors of stdout (closed, disk full) are ignored: the log contains the same information.
static void on_node_serving(struct standalone *node) {
    struct process *p = rt_container_of(node, struct process, node);
    if (node->hindrance)
        printf("geminga standalone is ready role=%s meta=%s bookie=%s http=%s data=%s pid=%d",
               node->hindrance, node->meta_address, node->bookie_address, node->http_url,
               p->config.data_dir, rt_process_id());
    else
        serving_print(p);
    putchar('\n');
    fflush(stdout);
    rt_host_report_ready();
    rt_process_code_release();
}

static void close_after_failure(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, fail);
    if (!p->node.closed) standalone_close(&p->node, on_node_closed);
}

static void close_after_salvage(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, salvaged);
    if (!p->node.closed) standalone_close(&p->node, on_node_closed);
}

static void on_salvage_finished(struct standalone *node) {
    struct process *p = rt_container_of(node, struct process, node);
    uint64_t ranges = 0;
    for (unsigned i = 0; i < node->place_count; i++) ranges += node->places[i].bookie.lost_ranges;
    printf("the data is salvaged lost_ranges=%" PRIu64 "; start the standalone without --salvage\n",
           ranges);
    if (ranges)
        printf("consumers stop at lost entries until autoSkipNonRecoverableData=true is set\n");
    fflush(stdout);
    rt_task_init(&p->salvaged, close_after_salvage, "standalone salvaged");
    rt_defer(node->loop, &p->salvaged);
}

// A fatal error, such as a failed disk. The process ends, so that its supervisor (systemd,
// Kubernetes) notices.
static void on_node_failed(struct standalone *node, rt_err err, const char *what) {
    struct process *p = rt_container_of(node, struct process, node);
    const char *text = rt_err_text(err);
    bool is_told = strstr(what, text) != NULL;
    const char *flag = err == RT_EADDRINUSE ? standalone_listeners_flag_of_error(what) : NULL;
    fprintf(stderr, "geminga standalone: %s%s%s%s%s\n", what, is_told ? "" : ": ",
            is_told ? "" : text, flag ? "; stop what listens there, or choose another " : "",
            flag ? flag : "");
    if (p->has_failed) return;
    p->has_failed = true;
    cli_failure_deadline_start();
    rt_task_init(&p->fail, close_after_failure, "standalone fail");
    rt_defer(p->node.loop, &p->fail);
}

static void serve_until_stopped(struct process *p) {
    p->stopped = rt_latch_new();
    p->signals = (struct rt_signals){.on_stop = on_stop_signal, .on_reload = on_reload_signal};
    rt_real_start(p->machine);
    rt_task_init(&p->announce, started_message_log, "standalone announce");
    rt_real_call(p->node.loop, &p->announce);
    rt_signals_start(&p->signals, p->node.loop);
    cli_serve_until(p->stopped, p->machine);
    rt_signals_stop(&p->signals);
    rt_latch_free(p->stopped);
}

// OPENING log, machine and node, in this order

static rt_err node_open(struct process *p, struct rt_why *why) {
    struct standalone_options options = node_options(p);
    options.serving = p->config.salvages ? on_salvage_finished : on_node_serving;
    options.failed = on_node_failed;
    if (!p->call->is_rehearsal) return standalone_open_now(&p->node, p->machine, &options, why);
    rt_err err = standalone_rehearse_now(p->machine, &options, why);
    open_ports_list(p, &options);
    if (!err && p->call->lists_ports) cli_open_ports_print(&p->open_ports);
    return err;
}

static rt_err machine_run(struct process *p, struct rt_why *why) {
    const struct cli_standalone_loops loops =
        cli_standalone_loops(p->config.loops, p->broker.loops, p->bookie.loops, cli_loops(0));
    p->broker.loops = loops.broker;
    p->bookie.loops = loops.bookie;
    struct rt_real_options options = {.loop_count = loops.machine,
                                      .worker_count = cli_bookie_workers(loops.bookie),
                                      .memory_bytes = p->config.memory_bytes,
                                      .log = p->log};
    rt_err err = rt_real_open(&options, &p->machine, why);
    if (err) return rt_why_prefix(why, err, "machine");
    cli_size_state_budget(p->machine, &p->broker, true);
    p->machine_metrics = rt_machine_metrics_new(p->machine);
    p->process_metrics = rt_process_metrics_new(p->machine, cli_version());
    err = node_open(p, why);
    // After an error parts of the node may be open, and closing them needs running loops.
    if (err || p->call->is_rehearsal) return err;
    serve_until_stopped(p);
    rt_process_metrics_free(p->process_metrics);
    rt_machine_metrics_free(p->machine_metrics);
    rt_real_close(p->machine);
    p->machine = NULL;
    return RT_OK;
}

static rt_err log_and_machine_run(struct process *p, struct rt_why *why) {
    bool has_file = p->config.log_file[0] != '\0' && !p->call->is_rehearsal;
    struct rt_log_options options = {.level = (enum rt_log_level)p->config.log_level,
                                     .format = (enum rt_log_format)p->config.log_format,
                                     .path = has_file ? p->config.log_file : NULL};
    rt_err err = rt_log_open(&options, &p->log, why);
    if (err) {
        struct rt_why what = *why;
        return rt_why_set(why, err, "%.400s; choose another --log-file", what.text);
    }
    err = machine_run(p, why);
    if (!p->machine) rt_log_close(p->log);
    return err;
}

static int run_standalone(const struct cli_call *call) {
    rt_signals_block();
    struct process *p = RT_NEW(struct process);
    p->call = call;
    if (!call->is_rehearsal) rt_tls_expiry_collect();
    int status = standalone_config_load(p);
    if (status == CLI_OK) status = broker_and_bookie_config_load(p);
    if (status != CLI_OK) {
        cli_print_report(command_name, &p->report);
    } else {
        struct rt_why why = {{0}};
        if (call->is_rehearsal) cli_print_report(command_name, &p->report);
        rt_err err = log_and_machine_run(p, &why);
        if (err) fprintf(stderr, "geminga standalone: %s\n", why.text);
        if (err || p->has_failed) status = CLI_FAILED;
        if (call->is_rehearsal) return status;
        // If the node did not open, threads may still run. The system frees what is open.
        if (p->machine) quick_exit(status);
    }
    rt_config_report_fini(&p->report);
    rt_config_fini(&standalone_options, &p->config);
    cli_open_ports_fini(&p->open_ports);
    cli_broker_login_close(&p->broker);
    broker_node_config_fini(&p->broker);
    rt_config_fini(&bookie_options, &p->bookie);
    rt_buf_fini(&p->changed_defaults);
    rt_free(p);
    return status;
}

const struct cli_command cli_command_standalone = {
    .name = command_name,
    .summary = "Run metadata service, bookie and broker in one process.",
    .usage = "[FLAGS]",
    .about =
        "By default only this computer can connect. --bind-address 0.0.0.0 lets other computers\n"
        "connect, which a container needs. Prints one line when clients can connect. The log is\n"
        "written to stderr. SIGTERM and SIGINT stop the process. SIGHUP reopens the log file and\n"
        "reads the configuration again.",
    .options = &standalone_options,
    .run = run_standalone,
};
