// `geminga autorecovery`: replicates the ledgers of lost bookies to other bookies.
#include <stdio.h>
#include <string.h>

#include "bookie/client/autorecovery/autorecovery.h"
#include "bookie/server/node/bk_config.h"
#include "cli/servers/cmd_autorecovery.h"
#include "cli/servers/open_ports.h"
#include "cli/servers/process.h"
#include "cli/shared/command.h"
#include "runtime/address.h"
#include "runtime/config/option_rows.h"
#include "runtime/host.h"
#include "runtime/http/http.h"
#include "runtime/http/http_gate.h"
#include "runtime/http/metrics_http.h"
#include "runtime/log.h"

static const char command_name[] = "autorecovery";

enum { IDLE_MS = 1000, FAILED_MS = 5000, STOP_MS = 10000, DAY_S = 86400 };

struct settings {
    char *metadata_uri, *zk_servers, *zk_root;
    uint64_t zk_timeout_ms, lost_delay_s, interval_s, check_interval_s, open_grace_ms, bytes_per_s;
    uint64_t failed_grace_ms;
    bool v2, http_enabled, racks_enforced, placement_repaired;
    int64_t racks_min, placement_interval_s, entries_max;
    char *placement_policy, *rack_resolver;
    int64_t http_port;
    char *http_host, *http_allowed_origins;
    char *bookie_id, *advertised_address;
    int64_t bookie_port;
};

#define AT(member) offsetof(struct settings, member)

static const struct rt_option options[] = {
    TEXT_OPTION(
        "metadataServiceUri", AT(metadata_uri), "",
        "Metadata service and path of the ledgers, such as zk+hierarchical://host:2181/ledgers."),
    TEXT_OPTION("zkServers", AT(zk_servers), "localhost:2181",
                "Metadata servers, with commas. Used if metadataServiceUri is not set."),
    TEXT_OPTION(
        "zkLedgersRootPath", AT(zk_root), "/ledgers",
        "Path of the ledgers in the metadata service. Used if metadataServiceUri is not set."),
    DURATION_OPTION("zkTimeout", AT(zk_timeout_ms), "10000", RT_NS_PER_MS, 1, INT32_MAX,
                    "Session timeout with the metadata service."),
    DURATION_OPTION(
        "lostBookieRecoveryDelay", AT(lost_delay_s), "30", RT_NS_PER_S, 0, INT32_MAX,
        "Time to wait for a single lost bookie to return before its entries are replicated again."),
    DURATION_OPTION("auditorPeriodicBookieCheckInterval", AT(interval_s), "86400", RT_NS_PER_S, 1,
                    INT32_MAX, "Interval at which all ledgers are checked for lost bookies."),
    DURATION_OPTION("auditorPeriodicCheckInterval", AT(check_interval_s), "604800", RT_NS_PER_S, 0,
                    INT32_MAX,
                    "Interval at which bookies are asked whether they have the entries of their "
                    "ledgers. 0 disables this check."),
    INT_OPTION("auditorPeriodicPlacementPolicyCheckInterval", AT(placement_interval_s), "0", -1,
               INT32_MAX,
               "Interval at which closed ledgers are checked for replicas in too few racks. 0 and "
               "-1 disable this check.",
               .unit_ns = RT_NS_PER_S),
    BOOL_OPTION("repairedPlacementPolicyNotAdheringBookieEnabled", AT(placement_repaired), "false",
                "Move replicas of ledgers that are in too few racks to other racks."),
    DURATION_OPTION("openLedgerRereplicationGracePeriod", AT(open_grace_ms), "30000", RT_NS_PER_MS,
                    0, INT32_MAX,
                    "Time that the writer of an open ledger has to replace a lost bookie itself."),
    DURATION_OPTION("lockReleaseOfFailedLedgerGracePeriod", AT(failed_grace_ms), "300000",
                    RT_NS_PER_MS, 1, INT32_MAX,
                    "Longest time until the repair of a ledger is tried again after a failure."),
    TEXT_OPTION("ensemblePlacementPolicy", AT(placement_policy),
                "org.apache.bookkeeper.client.RackawareEnsemblePlacementPolicy",
                "Policy that selects bookies for new replicas: RackawareEnsemblePlacementPolicy, "
                "RegionawareEnsemblePlacementPolicy or DefaultEnsemblePlacementPolicy."),
    TEXT_OPTION("reppDnsResolverClass", AT(rack_resolver),
                "org.apache.pulsar.bookie.rackawareness.BookieRackAffinityMapping",
                "Source of the racks of bookies. Pulsar's BookieRackAffinityMapping reads them "
                "from the metadata service. With any other class all bookies are in one rack."),
    INT_OPTION("minNumRacksPerWriteQuorum", AT(racks_min), "2", 1, 1000,
               "Number of racks that the replicas of an entry are spread over, if there are enough "
               "racks."),
    BOOL_OPTION("enforceMinNumRacksPerWriteQuorum", AT(racks_enforced), "false",
                "Create no replica if the entry would have replicas in fewer racks than "
                "minNumRacksPerWriteQuorum."),
    SIZE_OPTION("replicationRateByBytes", AT(bytes_per_s), "0", 0, 0,
                "Maximum number of bytes that are copied per second. 0 is no limit."),
    INT_OPTION("rereplicationEntryBatchSize", AT(entries_max), "1024", 1, INT32_MAX,
               "Maximum number of entries of a ledger that are copied at the same time, up to "
               "1024. 32 ledgers are copied side by side."),
    BOOL_OPTION("useV2WireProtocol", AT(v2), "true",
                "Copy entries with version 2 of the BookKeeper protocol instead of version 3."),
    TEXT_OPTION("bookieId", AT(bookie_id), "",
                "Name of this process in the metadata service, as the auditor and in locks. "
                "Without it this is its address and bookiePort."),
    TEXT_OPTION(
        "advertisedAddress", AT(advertised_address), "",
        "Address in the name of this process. Without it this is an address of this computer."),
    INT_OPTION("bookiePort", AT(bookie_port), "3181", 0, 65535,
               "Port in the name of this process, which opens no such port. BookKeeper's tools "
               "show the auditor as host:port."),
    BOOL_OPTION("httpServerEnabled", AT(http_enabled), "false",
                "Open an HTTP port with /metrics and /heartbeat."),
    INT_OPTION("httpServerPort", AT(http_port), "8080", 0, 65535,
               "Port for HTTP. 0 takes a free port."),
    TEXT_OPTION("httpServerHost", AT(http_host), "0.0.0.0",
                "Address that the HTTP port listens on."),
    TEXT_OPTION("geminga.httpAllowedOrigins", AT(http_allowed_origins), "",
                "Web pages of other sites that may use the HTTP port, and further names of a port "
                "on a loopback address, with commas: origins such as https://app.example:8443, "
                "host names, or *."),
};
enum { OPTION_COUNT = sizeof(options) / sizeof(options[0]) };

static_assert(RECOVERY_DELAY_DEFAULT_MS == 30000, "the default of lostBookieRecoveryDelay");

static const struct rt_option_table table = {
    .name = "autorecovery", .options = options, .count = OPTION_COUNT};

enum { RECOVERER_ID_SIZE = 512 };

// Everything that a process needs to run auto-recovery, alone or beside a bookie.
struct cli_recovery {
    struct settings settings;
    // Fails if the metadata service refuses us. NULL beside a bookie.
    struct cli_process *process;
    struct autorecovery autorecovery;
    struct autorecovery_options options;
    char id[RECOVERER_ID_SIZE];
    char *servers, *root;
};

struct process {
    struct cli_process base;
    struct bookie_config bookie;  // only its TLS, logins and port for metrics are used
    struct cli_recovery *recovery;
    struct rt_task closed;
    struct rt_http_server *http, *metrics_tls;
    struct rt_http_gate http_gate;
    struct rt_http_closing http_closing;
};

// HTTP

static void on_heartbeat_request(struct rt_http_request *request) {
    rt_http_reply(request, 200, "text/plain; charset=utf-8", RT_BYTES_LITERAL("OK\n"));
}

static const struct rt_http_route routes[] = {
    {"GET", "/heartbeat", on_heartbeat_request, "OK while the process runs"},
    {"GET", "/metrics", rt_metrics_reply, "metrics in the Prometheus text format"},
};

static rt_err http_open(struct process *p) {
    char address[300];
    const struct settings *settings = &p->recovery->settings;
    rt_err err = rt_metrics_port_open_now(&p->bookie.values.metrics_tls, p->base.loop,
                                          &p->metrics_tls, &p->base.why);
    if (err || !settings->http_enabled) return err;
    rt_address_print(address, sizeof(address), "tcp", settings->http_host,
                     (unsigned)settings->http_port);
    p->http_gate = (struct rt_http_gate){.routes = routes,
                                         .route_count = sizeof(routes) / sizeof(routes[0]),
                                         .sites = {.own_name = settings->advertised_address,
                                                   .allowed = settings->http_allowed_origins}};
    err = rt_http_gate_open(&p->http_gate, p->base.loop, address, &p->http, &p->base.why);
    return err ? rt_why_prefix(&p->base.why, err, "httpServerPort") : RT_OK;
}

// STOPPING: waits for the step in progress, but at most STOP_MS.

static void on_all_closed(struct rt_task *task) {
    cli_process_end(&rt_container_of(task, struct process, closed)->base, true);
}

static void next_server_close(struct rt_http_closing *closing) {
    struct process *p = rt_container_of(closing, struct process, http_closing);
    struct rt_http_server **place = p->http ? &p->http : &p->metrics_tls, *server = *place;
    if (!server) return cli_recovery_stop(p->recovery, &p->closed);
    *place = NULL;
    closing->closed = next_server_close;
    rt_http_server_close(server, closing);
}

static void shutdown_begin(struct cli_process *base) {
    struct process *p = rt_container_of(base, struct process, base);
    rt_task_init(&p->closed, on_all_closed, "autorecovery.closed");
    cli_process_limit_stop(base, STOP_MS, "the current operation was complete");
    next_server_close(&p->http_closing);
}

// RUNNING

static rt_err recovery_start(struct cli_process *base) {
    struct process *p = rt_container_of(base, struct process, base);
    p->recovery->process = base;
    return cli_recovery_start(p->recovery, NULL, base->loop, &base->why);
}

static void open_ports_log(const struct process *p, unsigned http_port) {
    struct cli_open_ports ports = {0};
    if (http_port) cli_open_port_add(&ports, "HTTP", p->recovery->settings.http_host, http_port);
    cli_open_ports_log(&ports, command_name, "set httpServerHost");
    cli_open_ports_fini(&ports);
}

static rt_err serve(struct process *p, const struct rt_config_source *source) {
    const struct rt_real_options machine = {.loop_count = 1, .worker_count = 1};
    rt_err err = cli_process_open(&p->base, source, machine);
    if (!err) err = http_open(p);
    if (err) return err;
    const unsigned http_port = p->http ? rt_http_server_port(p->http) : 0;
    err = cli_process_start(&p->base, recovery_start);
    if (err) return err;
    open_ports_log(p, http_port);
    printf("geminga autorecovery is running metadata=%s%s pid=%d http=%u\n", p->recovery->servers,
           p->recovery->root, rt_process_id(), http_port);
    fflush(stdout);
    cli_process_wait(&p->base);
    return RT_OK;
}

// CONFIGURATION: accepts a complete bookkeeper.conf and ignores the keys of the bookie itself.

static bool bookie_key_accept(struct rt_config_extra *extra, const char *key, const char *value,
                              struct rt_why *why) {
    (void)extra, (void)value, (void)why;
    return rt_config_knows(&bookie_options, key);
}

static rt_err settings_load(struct settings *settings, const struct rt_config_source *source,
                            struct rt_config_report *report) {
    struct rt_config_extra extra = {.take = bookie_key_accept};
    struct rt_config_source own = *source;
    struct rt_option_table all = table;
    own.extra = &extra;
    all.foreign = bookie_options.foreign;
    all.foreign_count = bookie_options.foreign_count;
    return rt_config_load(&all, settings, &own, report, NULL, NULL);
}

static void on_autorecovery_refused(struct autorecovery *autorecovery, const char *problem) {
    struct cli_recovery *self = rt_container_of(autorecovery, struct cli_recovery, autorecovery);
    fprintf(stderr, "geminga autorecovery: %s\n", problem);
    if (self->process) cli_process_fail(self->process);
}

static rt_err placement_options_fill(struct cli_recovery *self, struct rt_why *why) {
    const struct settings *settings = &self->settings;
    struct ledger_spread *spread = &self->options.access.ledgers.spread;
    *spread = (struct ledger_spread){
        .racks_min = (unsigned)settings->racks_min,
        .enforces_racks = settings->racks_enforced,
        .ignores_racks = strstr(settings->rack_resolver, "RackAffinityMapping") == NULL};
    if (placement_policy_parse(rt_bytes_of(settings->placement_policy), &spread->policy))
        return RT_OK;
    return rt_why_set(why, RT_EUNSUPPORTED, "ensemblePlacementPolicy: there is no policy %s",
                      settings->placement_policy);
}

// As in BookKeeper, auto-recovery uses the id of the bookie that the same configuration describes.
static void bookie_id_derive(struct cli_recovery *self) {
    const struct settings *settings = &self->settings;
    char host[RT_HOST_TEXT_SIZE];
    rt_host_address(host);
    if (settings->bookie_id[0])
        snprintf(self->id, sizeof(self->id), "%s", settings->bookie_id);
    else
        snprintf(self->id, sizeof(self->id), "%.400s:%d",
                 settings->advertised_address[0] ? settings->advertised_address : host,
                 (int)settings->bookie_port);
}

static void options_fill(struct cli_recovery *self) {
    const struct settings *settings = &self->settings;
    int64_t interval_s = settings->placement_interval_s;
    bookie_id_derive(self);
    self->options = (struct autorecovery_options){
        .access = {.servers = self->servers,
                   .root = self->root,
                   .session_timeout_ms = settings->zk_timeout_ms,
                   .bookies = {.v3_only = !settings->v2}},
        .lost_delay_ms = settings->lost_delay_s * 1000,
        .auditor = {.id = self->id,
                    .interval_ms = settings->interval_s * 1000,
                    .check_interval_ms = settings->check_interval_s * 1000},
        .placement = {.interval_ms = interval_s > 0 ? (uint64_t)interval_s * 1000 : 0,
                      .repairs = settings->placement_repaired},
        .replicator = {.id = self->id,
                       .bytes_per_s = settings->bytes_per_s,
                       .entries_max = (unsigned)settings->entries_max,
                       .open_grace_ms = settings->open_grace_ms,
                       .idle_ms = IDLE_MS,
                       .failed_ms = FAILED_MS,
                       .failed_max_ms = settings->failed_grace_ms},
        .refused = on_autorecovery_refused};
}

// Finds the metadata service in the same keys as bookies do.
static rt_err metadata_address_resolve(struct cli_recovery *self, struct rt_why *why) {
    const struct settings *settings = &self->settings;
    if (settings->metadata_uri[0])
        return bookie_metadata_uri_parse(settings->metadata_uri, &self->servers, &self->root, why);
    self->servers = rt_strdup(settings->zk_servers);
    self->root = rt_strdup(settings->zk_root);
    if (settings->zk_servers[0] && settings->zk_root[0] == '/' && settings->zk_root[1])
        return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "zkServers and zkLedgersRootPath must be given, the path with a slash in "
                      "front");
}

static rt_err recovery_load(const struct rt_config_source *source, struct cli_recovery **recovery,
                            struct rt_config_report *report, struct rt_why *why) {
    struct cli_recovery *self = *recovery = RT_NEW(struct cli_recovery);
    rt_err err = settings_load(&self->settings, source, report);
    if (err) return rt_why_set(why, err, "%.*s", (int)report->text.size, report->text.data);
    err = metadata_address_resolve(self, why);
    if (err) return err;
    options_fill(self);
    return placement_options_fill(self, why);
}

static void security_copy_from_bookie(struct cli_recovery *self,
                                      const struct bookie_config *bookie) {
    self->options.access.security = bookie->security;
    self->options.access.bookie_tls = bookie_config_client_tls(bookie);
}

// A separate auto-recovery process takes TLS and logins from the file and the environment, as a
// bookie does. The file's warnings were already printed when the auto-recovery keys were read.
static rt_err security_load(struct process *p, const struct rt_config_source *source) {
    struct rt_config_extra extra = {.take = cli_accept_any_key};
    const struct rt_config_source keys = {
        .file = source->file, .environment = source->environment, .extra = &extra};
    struct rt_config_report report = {0};
    rt_err err = rt_config_load(&bookie_options, &p->bookie.values, &keys, &report, NULL, NULL);
    if (err) cli_print_report(command_name, &report);
    rt_config_report_fini(&report);
    if (err) return rt_why_set(&p->base.why, err, "the keys for TLS and logins cannot be read");
    p->bookie.root = rt_strdup(p->recovery->root);
    err = bookie_config_security_finish(&p->bookie, &p->base.why);
    if (err) return err;
    security_copy_from_bookie(p->recovery, &p->bookie);
    return bookie_config_client_check_now(&p->bookie, &p->base.why);
}

rt_err cli_recovery_load(const struct rt_config_source *source, const struct bookie_config *bookie,
                         struct cli_recovery **recovery, struct rt_why *why) {
    struct rt_config_report report = {0};
    rt_err err = recovery_load(source, recovery, &report, why);
    if (!err) security_copy_from_bookie(*recovery, bookie);
    rt_config_report_fini(&report);
    return err;
}

rt_err cli_recovery_start(struct cli_recovery *recovery, const char *id, struct rt_loop *loop,
                          struct rt_why *why) {
    if (id) snprintf(recovery->id, sizeof(recovery->id), "%s", id);  // the options refer to it
    return autorecovery_open(&recovery->autorecovery, loop, &recovery->options, why);
}

void cli_recovery_stop(struct cli_recovery *recovery, struct rt_task *stopped) {
    autorecovery_close(&recovery->autorecovery, stopped);
}

void cli_recovery_free(struct cli_recovery *recovery) {
    if (!recovery) return;
    rt_config_fini(&table, &recovery->settings);
    rt_free(recovery->servers);
    rt_free(recovery->root);
    rt_free(recovery);
}

static int autorecovery_process_run(const struct rt_config_source *source) {
    struct process *p = RT_NEW(struct process);
    p->base = (struct cli_process){.name = command_name, .stop = shutdown_begin};
    rt_signals_block();
    struct rt_config_report report = {0};
    rt_err err = recovery_load(source, &p->recovery, &report, &p->base.why);
    bool is_refused = err && report.errors;
    cli_print_report(command_name, &report);
    rt_config_report_fini(&report);
    if (is_refused) return CLI_USAGE;
    if (!err) err = security_load(p, source);
    if (!err) err = serve(p, source);
    if (err) return cli_process_refuse(&p->base);
    const int status = cli_process_close(&p->base);
    cli_recovery_free(p->recovery);
    bookie_config_fini(&p->bookie);
    rt_free(p);
    return status;
}

static int run_autorecovery(const struct cli_call *call) {
    return cli_serve_from_file(call, autorecovery_process_run);
}

const struct cli_command cli_command_autorecovery = {
    .name = command_name,
    .summary = "Replicate the entries of lost bookies to other bookies.",
    .usage = "[--config] [BOOKKEEPER.CONF] [FLAGS]",
    .about =
        "Runs BookKeeper's auto-recovery: an auditor finds ledgers with lost bookies, and a\n"
        "replicator copies their entries. Several of these processes share the work, also with\n"
        "'bookkeeper autorecovery'.",
    .options = &table,
    .has_log_flags = true,
    .run = run_autorecovery,
};
