// `geminga meta`: a metadata server that is configured by a zoo.cfg. meta_commands.c has the
// administrative commands for a running one.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/servers/meta_commands.h"
#include "cli/servers/open_ports.h"
#include "cli/servers/process.h"
#include "cli/servers/sizing.h"
#include "cli/shared/command.h"
#include "meta/server/node/node.h"
#include "runtime/address.h"
#include "runtime/host.h"
#include "runtime/log.h"
#include "runtime/tls/tls_expiry.h"

static const char command_name[] = "meta";

// SERVING

struct process {
    struct cli_process base;
    struct rt_config_report report;
    struct cli_open_ports open_ports;
    struct meta_zoo_config config;
    struct meta_node *node;
    struct rt_http_owner owner;
    struct rt_task closed;
    bool starts_again;
};

static void on_node_closed(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, closed);
    rt_log_info("meta", "stopped");
    cli_process_end(&p->base, true);
}

static void shutdown_begin(struct cli_process *base) {
    struct process *p = rt_container_of(base, struct process, base);
    rt_task_init(&p->closed, on_node_closed, "meta.closed");
    meta_node_close(p->node, &p->closed);
}

static void on_stop_signal(struct rt_signals *signals, int number) {
    rt_container_of(signals, struct process, base.signals)->starts_again = false;
    cli_process_on_signal(signals, number);
}

// The log contains the reason. A server that changes its cluster (RT_EAGAIN) starts again by
// itself.
static void on_node_failed(struct meta_node *node, rt_err err, const char *what) {
    struct process *p = rt_container_of(meta_node_owner(node), struct process, owner);
    fprintf(stderr, "geminga meta: %s: %s\n", what, rt_err_text(err));
    if (!cli_process_fail(&p->base)) return;
    p->starts_again = err == RT_EAGAIN;
    if (!p->starts_again) cli_failure_deadline_start();
}

// As in ZooKeeper, the peer port listens on the address in this server's own server line. The
// exception is a name that resolves to loopback here (127.0.1.1 in Debian's /etc/hosts), which
// would shut the other servers out.
static void peer_host_choose(struct meta_zoo_config *config) {
    struct meta_server_line line;
    char address[RT_HOST_TEXT_SIZE];
    struct rt_why why = {{0}};
    for (unsigned i = 0; i < config->member_count && !config->values.listen_on_all; i++) {
        const struct meta_member *member = &config->members[i];
        if (member->id != config->node_id) continue;
        rt_err err = meta_server_line_parse(rt_bytes_of(member->address), &line, &why);
        if (!err) err = rt_host_listen_address(line.host, address, &why);
        if (err)
            rt_log_warn(command_name, "listens for other servers on all addresses reason=\"%s\"",
                        why.text);
        else if (!rt_host_is_loopback(address) || rt_host_is_loopback(line.host))
            snprintf(config->peer_host, sizeof(config->peer_host), "%s", address);
    }
}

static void open_ports_list(struct process *p) {
    const struct meta_zoo_config *config = &p->config;
    const struct meta_zoo_values *values = &config->values;
    struct cli_open_ports *ports = &p->open_ports;
    struct meta_server_line line;
    if (!values->enforce_auth)
        cli_open_port_add(ports, "clientPort", values->client_address, values->client_port);
    if (!values->enforce_auth && !cli_demands_certificates(&config->client_tls))
        cli_open_port_add(ports, "secureClientPort", values->secure_client_address,
                          values->secure_client_port);
    bool guards_peers = values->ssl_quorum && !values->unifies_peer_port &&
                        cli_demands_certificates(&config->peer_tls);
    for (size_t i = 0; i < config->member_count && !guards_peers; i++) {
        if (config->members[i].id == config->node_id &&
            !meta_server_line_parse(rt_bytes_of(config->members[i].address), &line, NULL))
            cli_open_port_add(ports, "port for other servers", config->peer_host, line.peer_port);
    }
    if (values->admin_enabled)
        cli_open_port_add(ports, "admin.serverPort", values->admin_address, values->admin_port);
    if (strstr(values->metrics_class, "Prometheus"))
        cli_open_port_add(ports, "metricsProvider.httpPort", values->metrics_address,
                          values->metrics_port);
}

static void log_open_ports(const struct process *p) {
    const struct meta_zoo_values *values = &p->config.values;
    const struct {
        const char *name, *address;
        unsigned port;
    } ports[] = {
        {"clientPort", values->client_address, meta_node_client_port(p->node)},
        {"secureClientPort", values->secure_client_address, meta_node_secure_port(p->node)},
        {"port for other servers", p->config.peer_host, meta_node_peer_port(p->node)},
        {"admin.serverPort", values->admin_address, meta_node_admin_port(p->node)},
        {"metricsProvider.httpPort", values->metrics_address, meta_node_metrics_port(p->node)},
        {"geminga.metricsTlsPort", values->metrics_tls.address,
         (unsigned)values->metrics_tls.number},
    };
    const size_t count = sizeof(ports) / sizeof(ports[0]);
    for (size_t i = 0; i < count; i++)
        if (ports[i].port)
            rt_log_info(command_name, "port is open name=\"%s\" address=%s port=%u", ports[i].name,
                        ports[i].address[0] ? ports[i].address : "0.0.0.0", ports[i].port);
    cli_open_ports_log(&p->open_ports, command_name,
                       "set clientPortAddress, secureClientPortAddress, admin.serverAddress, "
                       "metricsProvider.httpHost and the server lines to addresses of the "
                       "cluster's own network");
}

// Errors of stdout (closed, disk full) are ignored: the line is only informative.
static void on_node_serving(struct meta_node *node) {
    struct process *p = rt_container_of(meta_node_owner(node), struct process, owner);
    log_open_ports(p);
    printf("geminga meta is ready client=%u secure=%u admin=%u id=%" PRIu64
           " data=%s pid=%d start_ms=%" PRIu64 "\n",
           meta_node_client_port(node), meta_node_secure_port(node), meta_node_admin_port(node),
           p->config.node_id, p->config.values.data_dir, rt_process_id(), rt_process_age_ms());
    fflush(stdout);
    rt_process_code_release();
}

static rt_err node_run(struct process *p, struct rt_why *why) {
    const struct meta_node_options options = {.config = &p->config,
                                              .version = cli_version(),
                                              .open_ports = cli_open_ports_text(&p->open_ports),
                                              .failed = on_node_failed,
                                              .serving = on_node_serving,
                                              .owner = &p->owner};
    cli_process_add_metrics(&p->base);
    rt_err err = meta_node_open_now(p->base.machine, &options, &p->node, why);
    if (err) return err;
    p->base.signals.on_stop = on_stop_signal;
    rt_real_start(p->base.machine);
    cli_process_wait(&p->base);
    return RT_OK;
}

static rt_err certificates_check(const struct meta_zoo_config *config, struct rt_why *why) {
    rt_err err = rt_metrics_port_check_now(&config->values.metrics_tls, why);
    if (!err && config->has_client_tls)
        err = rt_tls_server_check_now(&config->client_tls, "secureClientPort", why);
    if (!err && config->values.ssl_quorum && !config->peer_tls.verify_peer &&
        !config->peer_tls.any_server_name)
        err = rt_why_set(why, RT_EINVAL,
                         "the host names of other servers cannot be checked without trusted "
                         "certificates: set ssl.quorum.trustStore.location, or "
                         "ssl.quorum.hostnameVerification=false");
    if (!err && config->has_peer_tls)
        err = rt_tls_server_check_now(&config->peer_tls, "sslQuorum", why);
    return err;
}

static int meta_server_run_once(const struct rt_config_source *source, bool *starts_again) {
    struct process *p = RT_NEW(struct process);
    p->base = (struct cli_process){.name = command_name, .stop = shutdown_begin};
    struct rt_why *why = &p->base.why;
    rt_signals_block();
    p->owner.name = "meta";
    rt_err err = cli_process_open(&p->base, source, (struct rt_real_options){.loop_count = 1});
    if (err) return cli_process_refuse(&p->base);
    err = meta_zoo_config_load(p->base.machine, source, &p->config, &p->report);
    if (err) {
        cli_print_report(command_name, &p->report);
        return CLI_USAGE;
    }
    cli_size_meta(&p->config.values, source, &p->report);
    err = certificates_check(&p->config, why);
    if (!err) err = cli_meta_addresses_check(&p->config, why);
    peer_host_choose(&p->config);
    open_ports_list(p);
    if (!err && cli_is_rehearsal(source)) {
        cli_print_report(command_name, &p->report);
        if (cli_should_list_ports(source)) cli_open_ports_print(&p->open_ports);
        return CLI_OK;
    }
    cli_log_report(&p->report);
    if (!err) err = node_run(p, why);
    if (err) return cli_process_refuse(&p->base);
    const int status = cli_process_close(&p->base);
    *starts_again = p->starts_again;
    meta_zoo_config_fini(&p->config);
    cli_open_ports_fini(&p->open_ports);
    rt_config_report_fini(&p->report);
    rt_free(p);
    return status;
}

static int meta_process_run(const struct rt_config_source *source) {
    for (;;) {
        bool starts_again = false;
        int status = meta_server_run_once(source, &starts_again);
        if (!starts_again) return status;
        rt_tls_expiry_collect();
    }
}

static int run_meta(const struct cli_call *call) {
    int status = CLI_OK;
    return meta_command_run(call, &status) ? status : cli_serve_from_file(call, meta_process_run);
}

static const struct cli_command *const parts[] = {&cli_command_meta_import,
                                                  &cli_command_meta_export};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_meta = {
    .name = command_name,
    .summary = "Run a metadata server for ZooKeeper clients, or manage a metadata cluster.",
    .usage = "[--config] ZOO.CFG [FLAGS] | VERB [ARGUMENTS] [--admin HOST:PORT] [--auth AUTH]",
    .about =
        "Reads zoo.cfg; every key of the file is a flag, too. Prints one line when clients can\n"
        "connect. The verbs send a request to the HTTP port of a running server\n"
        "(admin.serverPort):\n"
        "  status               show the role, log positions and connected members\n"
        "  members              list the members of the cluster\n"
        "  dump                 list the sessions and their ephemeral nodes\n"
        "  add ID ADDRESS       add a member, host:peerPort:electionPort[:observer][;clientPort]\n"
        "  remove ID            remove a member\n"
        "  transfer [ID]        make another member the leader (only on the leader)\n"
        "  snapshot             take a snapshot now\n"
        "\n"
        "'add' and 'remove' work on every member and return when the change is complete. A new\n"
        "member gets its vote when it has caught up, and a leader hands leadership over before it\n"
        "is removed. What would lose the majority is refused. Repeat a command that was\n"
        "interrupted: it continues. They print a line of JSON and return 0 when the cluster is as\n"
        "asked, 1 if that took longer than --timeout SECONDS (300) or no server answered,\n"
        "and 3 if the cluster refused. --admin may list several servers, separated by commas.\n"
        "\n"
        "Verbs that change something or show znodes need --auth digest:USER:PASSWORD if they are\n"
        "sent from another computer, and add and remove also if a super user is configured. The\n"
        "user needs write permission on /zookeeper/config.",
    .options = &meta_zoo_options,
    .has_log_flags = true,
    .run = run_meta,
    .parts = parts,
    .part_count = &part_count,
};
