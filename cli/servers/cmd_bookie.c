// `geminga bookie`: a bookie that is configured by a bookkeeper.conf.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bookie/repair/repairer.h"
#include "bookie/server/node/node.h"
#include "cli/bookie/bookie_commands.h"
#include "cli/servers/cmd_autorecovery.h"
#include "cli/servers/changed_defaults.h"
#include "cli/servers/loops.h"
#include "cli/servers/open_ports.h"
#include "cli/servers/process.h"
#include "cli/servers/sizing.h"
#include "cli/shared/command.h"
#include "runtime/address.h"
#include "runtime/config/config_stated.h"
#include "runtime/host.h"
#include "runtime/log.h"

static const char command_name[] = "bookie";

enum { STOP_MS = 2000 };

struct process {
    struct cli_process base;
    struct rt_config_report report;
    struct cli_open_ports open_ports;
    struct bookie_config config;
    char host[RT_HOST_TEXT_SIZE];
    struct bookie_node *node;
    struct ledger_repairer repairer;
    struct cli_recovery *recovery;  // set if autoRecoveryDaemonEnabled, else NULL
    struct rt_http_owner owner;
    struct rt_task closed, recovery_stopped;
    bool recovery_runs, repairer_is_closed;
};

static void end_if_closed(struct process *p) {
    if (p->repairer_is_closed && !p->recovery_runs) cli_process_end(&p->base, true);
}

static void on_repairer_closed(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, closed);
    p->repairer_is_closed = true;
    end_if_closed(p);
}

static void on_recovery_stopped(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, recovery_stopped);
    p->recovery_runs = false;
    end_if_closed(p);
}

// Closing the repairer may have to wait for a metadata service that is away, so it is limited to
// STOP_MS.
static void on_node_closed(struct rt_task *task) {
    struct process *p = rt_container_of(task, struct process, closed);
    rt_log_info("bookie", "stopped");
    cli_process_limit_stop(&p->base, STOP_MS, NULL);
    rt_task_init(&p->closed, on_repairer_closed, "bookie.repairer_closed");
    ledger_repairer_close(&p->repairer, &p->closed);
}

static void shutdown_begin(struct cli_process *base) {
    struct process *p = rt_container_of(base, struct process, base);
    if (p->recovery_runs) {
        rt_task_init(&p->recovery_stopped, on_recovery_stopped, "bookie.recovery_stopped");
        cli_recovery_stop(p->recovery, &p->recovery_stopped);
    }
    rt_task_init(&p->closed, on_node_closed, "bookie.closed");
    bookie_node_close(p->node, &p->closed);
}

// The log contains the reason.
static void on_bookie_failed(struct bookie_node *node, rt_err err, const char *what) {
    struct process *p = rt_container_of(bookie_node_owner(node), struct process, owner);
    if (err == RT_EINVAL)  // `what` names the value and what to do
        fprintf(stderr, "geminga bookie: %s\n", what);
    else
        fprintf(stderr, "geminga bookie: %s: %s\n", what, rt_err_text(err));
    if (cli_process_fail(&p->base)) cli_failure_deadline_start();
}

static void recovery_start(struct process *p) {
    struct rt_why why = {{0}};
    if (!p->recovery || p->base.is_stopping) return;
    p->recovery_runs =
        !cli_recovery_start(p->recovery, bookie_node_id(p->node), p->base.loop, &why);
    if (!p->recovery_runs)
        rt_log_error("bookie", "auto-recovery does not run reason=\"%s\"", why.text);
}

static bool demands_login(const struct bookie_config *config) {
    return config->authorized_roles ||
           (config->values.tls_client_auth && config->values.requires_tls);
}

static rt_err addresses_check(const struct bookie_config *config,
                              const struct rt_config_source *source, struct rt_why *why) {
    if (!demands_login(config) && !config->values.listening_interface[0])
        return cli_missing_address_error("bookiePort", "listeningInterface", why);
    if (config->values.http_enabled &&
        !rt_config_is_stated(&bookie_options, source, "httpServerHost"))
        return cli_missing_address_error("httpServerPort", "httpServerHost", why);
    return RT_OK;
}

static void open_ports_list(struct process *p) {
    const struct bookie_values *values = &p->config.values;
    struct cli_open_ports *ports = &p->open_ports;
    if (!demands_login(&p->config))
        cli_open_port_add(ports, "bookiePort", values->listening_interface, values->port);
    if (values->http_enabled)
        cli_open_port_add(ports, "httpServerPort", values->http_address, values->http_port);
    if (values->statistics && values->stats_http &&
        strstr(values->stats_provider, "PrometheusMetricsProvider"))
        cli_open_port_add(ports, "prometheusStatsHttpPort", values->stats_address,
                          values->stats_port);
}

// Errors of stdout (closed, disk full) are ignored: the line is only informative.
static void on_bookie_serving(struct bookie_node *node) {
    struct process *p = rt_container_of(bookie_node_owner(node), struct process, owner);
    printf("geminga bookie is ready port=%u http=%u id=%s data=%s pid=%d start_ms=%" PRIu64 "\n",
           bookie_node_port(node), bookie_node_http_port(node), bookie_node_id(node),
           p->config.ledger_dirs[0], rt_process_id(), rt_process_age_ms());
    fflush(stdout);
    cli_open_ports_log(&p->open_ports, command_name,
                       "set listeningInterface and httpServerHost to an address of the cluster's "
                       "own network");
    recovery_start(p);
}

// Replaces the name of a network interface by its address. The host name is built like
// BookKeeper's: the address, or with useHostNameAsBookieID the canonical name of that address.
static rt_err host_name_resolve(struct process *p, struct rt_why *why) {
    struct bookie_values *values = &p->config.values;
    char address[RT_HOST_TEXT_SIZE];
    if (rt_host_is_wildcard(values->listening_interface)) {
        rt_host_address(address);
    } else {
        rt_err err = rt_host_listen_address(values->listening_interface, address, why);
        if (err) return rt_why_prefix(why, err, "listeningInterface");
        rt_free(values->listening_interface);
        values->listening_interface = rt_strdup(address);
    }
    snprintf(p->host, sizeof(p->host), "%s", address);
    // A forbidden loopback address is not resolved to a name, so that the node can see and refuse
    // it.
    bool is_loopback = rt_host_is_loopback(address);
    if (!values->use_host_name || (is_loopback && !values->allow_loopback)) return RT_OK;
    rt_host_canonical_name(address, p->host);
    if (values->use_short_host_name) p->host[strcspn(p->host, ".")] = '\0';
    return RT_OK;
}

static rt_err node_run(struct process *p, struct rt_why *why) {
    const struct ledger_repairer_options repairer = {
        .servers = p->config.servers,
        .root = p->config.root,
        .security = p->config.security,
        .bookie_tls = bookie_config_client_tls(&p->config),
        .session_timeout_ms = p->config.values.zk_timeout_ms};
    unsigned shards = bookie_shards_advised(&p->config, p->base.machine->loop_count);
    const struct bookie_node_options options = {.config = &p->config,
                                                .version = cli_version(),
                                                .host = p->host,
                                                .open_ports = cli_open_ports_text(&p->open_ports),
                                                .has_own_process = true,
                                                .shards_advised = shards,
                                                .repairer = &p->repairer.base,
                                                .failed = on_bookie_failed,
                                                .serving = on_bookie_serving,
                                                .owner = &p->owner};
    cli_process_add_metrics(&p->base);
    ledger_repairer_init(&p->repairer, p->base.loop, &repairer);
    rt_err err = bookie_node_open_now(p->base.machine, &options, &p->node, why);
    if (err) return err;
    rt_real_start(p->base.machine);
    cli_process_wait(&p->base);
    return RT_OK;
}

static rt_err machine_open(struct process *p, const struct rt_config_source *source) {
    unsigned loop_count = cli_loops(p->config.values.loops);
    struct rt_real_options machine = {
        .loop_count = loop_count,
        .worker_count = cli_bookie_workers(loop_count),
        .no_accept_keepalive = !p->config.values.server_keepalive,
        .no_dial_keepalive = !p->config.values.client_keepalive,
    };
    return cli_process_open(&p->base, source, machine);
}

// AUTO-RECOVERY beside the bookie reads the same file and environment, and those flags that concern
// it.

static bool is_autorecovery_flag(const char *flag) {
    static const char *const keys[] = {"metadataServiceUri",
                                       "zkServers",
                                       "zkLedgersRootPath",
                                       "zkTimeout",
                                       "lostBookieRecoveryDelay",
                                       "auditorPeriodicBookieCheckInterval",
                                       "auditorPeriodicCheckInterval",
                                       "auditorPeriodicPlacementPolicyCheckInterval",
                                       "repairedPlacementPolicyNotAdheringBookieEnabled",
                                       "openLedgerRereplicationGracePeriod",
                                       "lockReleaseOfFailedLedgerGracePeriod",
                                       "replicationRateByBytes",
                                       "rereplicationEntryBatchSize",
                                       "useV2WireProtocol",
                                       "ensemblePlacementPolicy",
                                       "reppDnsResolverClass",
                                       "minNumRacksPerWriteQuorum",
                                       "enforceMinNumRacksPerWriteQuorum"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (cli_is_spelling(flag, keys[i])) return true;
    }
    return false;
}

static rt_err recovery_load(struct process *p, const struct rt_config_source *source,
                            struct rt_why *why) {
    const char **flags = rt_alloc_zero((size_t)source->argc + 1, sizeof(flags[0]));
    struct rt_config_source own = *source;
    bool takes = false;  // whether to pass on this argument: a flag, or the value that follows it
    own.argc = 0;
    for (int i = 0; i < source->argc; i++) {
        const char *argument = source->argv[i];
        bool is_flag = strncmp(argument, "--", 2) == 0;
        if (is_flag) takes = is_autorecovery_flag(argument);
        if (takes) flags[own.argc++] = argument;
    }
    own.argv = flags;
    rt_err err = cli_recovery_load(&own, &p->config, &p->recovery, why);
    rt_free(flags);
    if (!err) return RT_OK;
    return rt_why_prefix(why, err, "auto-recovery (autoRecoveryDaemonEnabled=false turns it off)");
}

static int bookie_process_run(const struct rt_config_source *source) {
    struct process *p = RT_NEW(struct process);
    p->base = (struct cli_process){.name = command_name, .stop = shutdown_begin};
    struct rt_why *why = &p->base.why;
    rt_signals_block();
    p->owner.name = command_name;
    if (bookie_config_load(source, &p->config, &p->report)) {
        cli_print_report(command_name, &p->report);
        return CLI_USAGE;
    }
    cli_size_bookie(&p->config.values, source, &p->report);
    rt_err err = bookie_config_directories_check(&p->config, why);
    if (!err) err = host_name_resolve(p, why);
    if (!err && p->config.values.auto_recovery) err = recovery_load(p, source, why);
    if (!err) err = machine_open(p, source);
    if (!err) err = bookie_config_server_check_now(&p->config, why);
    if (!err) err = addresses_check(&p->config, source, why);
    open_ports_list(p);
    if (!err && cli_is_rehearsal(source)) {
        cli_print_report(command_name, &p->report);
        if (cli_should_list_ports(source)) cli_open_ports_print(&p->open_ports);
        return CLI_OK;
    }
    if (!err) {
        cli_log_report(&p->report);
        cli_changed_defaults_log(CLI_DEFAULTS_OF_BOOKIE, &bookie_options, &p->config.values,
                                 source);
        err = node_run(p, why);
    }
    if (err) return cli_process_refuse(&p->base);
    const int status = cli_process_close(&p->base);
    if (p->recovery) cli_recovery_free(p->recovery);
    bookie_config_fini(&p->config);
    cli_open_ports_fini(&p->open_ports);
    rt_config_report_fini(&p->report);
    rt_free(p);
    return status;
}

static int run_bookie(const struct cli_call *call) {
    return cli_serve_from_file(call, bookie_process_run);
}

const struct cli_command cli_command_bookie = {
    .name = command_name,
    .summary = "Run a bookie, which stores entries for BookKeeper clients, or manage bookies.",
    .usage = "[--config] BOOKKEEPER.CONF [FLAGS], or: geminga bookie COMMAND",
    .about =
        "Reads bookkeeper.conf; every key of the file is a flag, too. Prints one line when the\n"
        "bookie is registered. 'geminga init' creates the metadata of a new cluster.",
    .options = &bookie_options,
    .has_log_flags = true,
    .run = run_bookie,
    .parts = bookie_commands,
    .part_count = &bookie_command_count,
};
