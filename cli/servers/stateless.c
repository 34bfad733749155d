#include "cli/servers/stateless.h"

#include <stdio.h>

#include "broker/config/config.h"
#include "cli/servers/broker_login.h"
#include "cli/servers/changed_defaults.h"
#include "cli/servers/process.h"
#include "cli/servers/sizing.h"
#include "client/auth_params.h"
#include "runtime/address.h"
#include "runtime/config/config_stated.h"
#include "runtime/host.h"

// Extra time for closing. After the shutdown timeout, only a hanging DNS lookup or file system can
// delay the close.
enum { CLOSING_SPARE_MS = 5000 };

struct process {
    struct cli_process base;
    const struct cli_stateless_server *server;
    void *state;
    struct rt_config_report report;
    const struct broker_config *config;
    struct rt_buf addresses;
    struct rt_task closed;
};

// STOPPING

static void on_server_closed(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, closed);
    rt_log_info(p->server->name, "stopped");
    cli_process_end(&p->base, true);
}

static void stop(struct cli_process *base) {
    struct process *p = rt_container_of(base, struct process, base);
    cli_process_limit_stop(base, p->config->shutdown_ms + CLOSING_SPARE_MS,
                           "everything was closed");
    rt_task_init(&p->closed, on_server_closed, "server.closed");
    p->server->close(p->state, &p->closed);
}

// RUNNING

static rt_err server_listen(struct cli_process *base) {
    struct process *p = rt_container_of(base, struct process, base);
    const struct broker_config *config = p->config;
    const char *host =
        config->advertised_address[0] ? config->advertised_address : config->bind_address;
    char own[RT_HOST_TEXT_SIZE];
    if (rt_host_is_wildcard(host)) {
        rt_host_address(own);
        host = own;
    }
    return p->server->listen(p->state, host, &p->addresses, &p->base.why);
}

static void ready_print(const struct process *p) {
    printf("geminga %s is ready%.*s pid=%d\n", p->server->name, (int)p->addresses.size,
           (const char *)p->addresses.data, rt_process_id());
    fflush(stdout);
}

static rt_err serve(struct process *p) {
    cli_process_add_metrics(&p->base);
    rt_err err = cli_process_start(&p->base, server_listen);
    if (err) return err;
    ready_print(p);
    cli_process_wait(&p->base);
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

// Refuses to start with credentials for the brokers but without authentication, unless that is set
// explicitly. Brokers would give anonymous clients the rights of this server.
static rt_err credential_lending_check(struct process *p, const struct rt_config_source *source) {
    struct rt_option_table keys = {0};
    if (p->config->authenticates || !has_credentials(p->config)) return RT_OK;
    bool is_wanted = rt_config_is_stated(cli_keys_open(p->server->options, &keys), source,
                                         "authenticationEnabled");
    cli_keys_close(&keys);
    if (is_wanted) return RT_OK;
    return rt_why_set(&p->base.why, RT_EINVAL,
                      "this server has credentials for the brokers, and would lend them to clients "
                      "without a login: set authenticationEnabled=true and "
                      "authenticationProviders, or state authenticationEnabled=false to allow it");
}

// `p->state` can be passed as the configuration, which is its first member.
static void changed_defaults_log(const struct process *p, const struct rt_config_source *source) {
    struct rt_option_table keys = {0};
    cli_changed_defaults_log(CLI_DEFAULTS_OF_STATELESS, cli_keys_open(p->server->options, &keys),
                             p->state, source);
    cli_keys_close(&keys);
}

static rt_err server_run(struct process *p, const struct rt_config_source *source) {
    rt_err err = p->server->settle(p->state, &p->config, &p->base.why);
    if (!err) err = credential_lending_check(p, source);
    if (err) return err;
    err = cli_process_open(&p->base, source,
                           (struct rt_real_options){.loop_count = (unsigned)p->config->loops});
    if (err) return err;
    cli_size_state_budget(p->base.machine, p->config, false);
    cli_unused_logins_report(p->config, &p->report);
    if (cli_is_rehearsal(source)) {
        cli_print_report(p->server->name, &p->report);
    } else {
        cli_log_report(&p->report);
        changed_defaults_log(p, source);
    }
    err = p->server->open(p->state, p->base.machine, &p->base.why);
    if (!err && (!cli_is_rehearsal(source) || cli_should_list_ports(source)))
        open_ports_report(p, cli_is_rehearsal(source));
    return err || cli_is_rehearsal(source) ? err : serve(p);
}

int cli_serve_stateless(const struct cli_stateless_server *server,
                        const struct rt_config_source *source) {
    struct process *p = RT_NEW(struct process);
    p->base = (struct cli_process){.name = server->name, .stop = stop};
    p->server = server;
    p->state = rt_alloc_zero(1, server->state_size);
    rt_signals_block();
    if (server->load(p->state, source, &p->report)) {
        cli_print_report(p->server->name, &p->report);
        return CLI_USAGE;
    }
    if (server_run(p, source)) return cli_process_refuse(&p->base);
    if (cli_is_rehearsal(source)) return CLI_OK;
    const int status = cli_process_close(&p->base);
    server->fini(p->state);
    rt_free(p->state);
    rt_buf_fini(&p->addresses);
    rt_config_report_fini(&p->report);
    rt_free(p);
    return status;
}
