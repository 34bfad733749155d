#include "cli/servers/stateless.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/config/config.h"
#include "cli/servers/broker_login.h"
#include "cli/servers/changed_defaults.h"
#include "cli/servers/sizing.h"
#include "client/auth_params.h"
#include "runtime/address.h"
#include "runtime/config/config_stated.h"
#include "runtime/host.h"
#include "runtime/latch.h"
#include "runtime/metrics/machine_metrics.h"
#include "runtime/metrics/process_metrics.h"
#include "runtime/real/real.h"

// Extra time for closing. Once the shutdown timeout has passed, only a name server or a file system
// can keep a server open.
enum { CLOSING_SPARE_MS = 5000 };

struct process {
    const struct cli_stateless_server *server;
    void *state;
    struct rt_config_report report;
    const struct broker_config *config;
    struct rt_log *log;
    struct rt_machine *machine;
    struct rt_buf addresses;
    struct rt_signals signals;
    struct rt_why why;
    rt_err err;
    struct rt_task start, closed;
    struct rt_timer limit;
    struct rt_latch *stopped;
    bool is_over, is_closed;
};

// STOPPING

// The main thread frees the latch, so it is opened only once.
static void process_end(struct process *p, bool is_closed) {
    if (p->is_over) return;
    p->is_over = true;
    p->is_closed = is_closed;
    rt_latch_open(p->stopped);
}

static void on_closed(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, closed);
    rt_timer_cancel(&p->limit);
    rt_log_info(p->server->name, "stopped");
    process_end(p, true);
}

static void on_stop_timeout(struct rt_timer *timer) {
    struct process *p = rt_container_of(timer, struct process, limit);
    rt_log_warn(p->server->name, "stopped before everything was closed");
    process_end(p, false);
}

static void on_stop(struct rt_signals *signals, int number) {
    struct process *p = rt_container_of(signals, struct process, signals);
    rt_log_info(p->server->name, "stopping signal=%d", number);
    rt_timer_init(&p->limit, p->machine->loops[0], on_stop_timeout, "server.limit");
    rt_timer_after(&p->limit, (p->config->shutdown_ms + CLOSING_SPARE_MS) * RT_NS_PER_MS);
    rt_task_init(&p->closed, on_closed, "server.closed");
    p->server->close(p->state, &p->closed);
}

static void on_reload(struct rt_signals *signals) {
    rt_log_reopen(rt_container_of(signals, struct process, signals)->log);
}

// RUNNING

static void on_start(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, start);
    const struct broker_config *config = p->config;
    const char *host =
        config->advertised_address[0] ? config->advertised_address : config->bind_address;
    char own[RT_HOST_TEXT_SIZE];
    rt_loop_may_block(p->machine->loops[0]);
    if (rt_host_is_wildcard(host)) {
        rt_host_address(own);
        host = own;
    }
    p->err = p->server->listen(p->state, host, &p->addresses, &p->why);
}

static void ready_print(const struct process *p) {
    printf("geminga %s is ready%.*s pid=%d\n", p->server->name, (int)p->addresses.size,
           (const char *)p->addresses.data, rt_process_id());
    fflush(stdout);
}

static rt_err serve(struct process *p) {
    struct rt_machine_metrics *machine = rt_machine_metrics_new(p->machine);
    struct rt_process_metrics *process = rt_process_metrics_new(p->machine, cli_version());
    p->stopped = rt_latch_new();
    p->signals = (struct rt_signals){.on_stop = on_stop, .on_reload = on_reload};
    rt_real_start(p->machine);
    rt_task_init(&p->start, on_start, p->server->name);
    rt_real_call(p->machine->loops[0], &p->start);
    if (p->err) return p->err;
    ready_print(p);
    rt_signals_start(&p->signals, p->machine->loops[0]);
    cli_serve_until(p->stopped, p->machine);
    rt_signals_stop(&p->signals);
    // Skips the exit handlers: loops still run and may use TLS, which those of OpenSSL would free.
    if (!p->is_closed) quick_exit(CLI_OK);
    rt_latch_free(p->stopped);
    rt_process_metrics_free(process);
    rt_machine_metrics_free(machine);
    return RT_OK;
}

static void open_ports_report(const struct process *p, bool is_rehearsal) {
    struct cli_open_ports ports = {0};
    p->server->list_open_ports(p->state, &ports);
    if (is_rehearsal)
        cli_open_ports_print(&ports);
    else
        cli_open_ports_log(&ports, p->server->name,
                           "set authenticationEnabled and authenticateMetricsEndpoint, or "
                           "bindAddress");
    cli_open_ports_fini(&ports);
}

static bool has_credentials(const struct broker_config *config) {
    return client_auth_kind_of(config->client_auth_plugin) != CLIENT_AUTH_NONE ||
           (config->client_tls && broker_config_client_tls(config, true).cert_file);
}

// Refuses a server with credentials but no authentication, unless that is set explicitly: brokers
// give a client without a login the rights of the server that it comes through.
static rt_err lending_check(struct process *p, const struct rt_config_source *source) {
    struct rt_option_table keys = {0};
    if (p->config->authenticates || !has_credentials(p->config)) return RT_OK;
    bool is_wanted = rt_config_is_stated(cli_keys_open(p->server->options, &keys), source,
                                         "authenticationEnabled");
    cli_keys_close(&keys);
    if (is_wanted) return RT_OK;
    return rt_why_set(&p->why, RT_EINVAL,
                      "this server has credentials for the brokers, and would lend them to clients "
                      "without a login: set authenticationEnabled=true and "
                      "authenticationProviders, or state authenticationEnabled=false to allow it");
}

// The state of each server begins with its configuration.
static void changed_defaults_log(const struct process *p, const struct rt_config_source *source) {
    struct rt_option_table keys = {0};
    cli_changed_defaults_log(CLI_DEFAULTS_OF_STATELESS, cli_keys_open(p->server->options, &keys),
                             p->state, source);
    cli_keys_close(&keys);
}

static rt_err server_run(struct process *p, const struct rt_config_source *source) {
    rt_err err = p->server->settle(p->state, &p->config, &p->why);
    if (!err) err = lending_check(p, source);
    if (!err) err = cli_log_open(source, &p->log, &p->why);
    if (err) return err;
    const struct rt_real_options machine = {.loop_count = (unsigned)p->config->loops,
                                            .log = p->log};
    err = rt_real_open(&machine, &p->machine, &p->why);
    if (err) return err;
    cli_size_state(p->machine, p->config, false);
    cli_unused_logins_report(p->config, &p->report);
    if (cli_is_rehearsal(source)) {
        cli_print_report(p->server->name, &p->report);
    } else {
        cli_log_report(&p->report);
        changed_defaults_log(p, source);
    }
    err = p->server->open(p->state, p->machine, &p->why);
    if (!err && (!cli_is_rehearsal(source) || cli_lists_ports(source)))
        open_ports_report(p, cli_is_rehearsal(source));
    return err || cli_is_rehearsal(source) ? err : serve(p);
}

// If opening fails half-way, the process exits at once and the system frees what was opened.
int cli_serve_stateless(const struct cli_stateless_server *server,
                        const struct rt_config_source *source) {
    struct process *p = RT_NEW(struct process);
    p->server = server;
    p->state = rt_alloc_zero(1, server->state_size);
    rt_signals_block();
    if (server->load(p->state, source, &p->report)) {
        cli_print_report(p->server->name, &p->report);
        return CLI_USAGE;
    }
    if (server_run(p, source)) {
        fprintf(stderr, "geminga %s: %s\n", server->name, p->why.text);
        return CLI_FAILED;
    }
    if (cli_is_rehearsal(source)) return CLI_OK;
    rt_real_close(p->machine);
    server->fini(p->state);
    rt_free(p->state);
    rt_buf_fini(&p->addresses);
    rt_config_report_fini(&p->report);
    rt_log_close(p->log);
    rt_free(p);
    return CLI_OK;
}
