// `geminga keeper`: the controller that changes the number of bookies and metadata servers in
// Kubernetes. It keeps nothing: each round reads everything anew and does one step
// (k8s/keeper/plan.h), so it can be ended at any time.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/keeper/keeper_secret.h"
#include "cli/keeper/keeper_tier.h"
#include "cli/servers/serving.h"
#include "cli/shared/command.h"
#include "cli/shared/machine.h"
#include "runtime/config/option_rows.h"
#include "runtime/file.h"
#include "runtime/log.h"

static const char command_name[] = "keeper";

enum { WAITING_MS = 1000, ACTIVE_MS = 100, INTERVAL_MAX_S = 60 };  // between two rounds

#define AT(member) offsetof(struct keeper_options, member)

static const struct rt_option options[] = {
    TEXT_OPTION("bookies", AT(bookies), "",
                "StatefulSet of the bookies. Without it, they are left alone."),
    TEXT_OPTION("metadata", AT(metadata), "",
                "StatefulSet of the metadata servers. Without it, they are left alone."),
    TEXT_OPTION("metadataServiceUri", AT(metadata_uri), "zk+hierarchical://localhost:2181/ledgers",
                "Metadata service and path of the ledgers, as in bookkeeper.conf."),
    TEXT_OPTION("metadataAdmin", AT(metadata_admin), "localhost:8080",
                "host:port for HTTP of any metadata server."),
    TEXT_OPTION("metadataAddress", AT(metadata_address), "POD:2888:3888;2181",
                "Server line of a new metadata server. POD stands for the name of its pod."),
    TEXT_OPTION("metadataTokenFile", AT(metadata_token), "",
                "File with the token that the metadata servers have in geminga.adminTokenFile."),
    TEXT_OPTION(
        "metadataTokenSecret", AT(metadata_secret), "",
        "Secret that this file comes from. If it is empty, the keeper makes its key 'token'."),
    TEXT_OPTION("namespace", AT(namespace), "",
                "Namespace of the StatefulSets. The default is the own one."),
    TEXT_OPTION("apiServer", AT(api_server), "",
                "host:port of the API of Kubernetes. The default is the cluster of this pod."),
    TEXT_OPTION("accountDir", AT(account_dir), KEEPER_ACCOUNT_DIR,
                "Folder with the files token and ca.crt of the service account."),
    BOOL_OPTION("racksFromZones", AT(sets_racks), "true",
                "Set the rack of each bookie and broker to the zone of its node."),
    TEXT_OPTION("brokerPods", AT(broker_pods), "",
                "Label selector of the brokers' pods. Without it, brokers get no racks."),
    TEXT_OPTION("brokerDomain", AT(broker_domain), "",
                "What follows the pod's name and a dot in the advertised address of a broker."),
    INT_OPTION("bookiesMin", AT(bookies_least), "3", 1, KEEPER_SERVERS_MAX,
               "Least number of bookies when it follows the use of their disks."),
    INT_OPTION("bookiesMax", AT(bookies_most), "0", 0, KEEPER_SERVERS_MAX,
               "Largest number of bookies when it follows the use of their disks. 0: it is the one "
               "in geminga.io/replicas."),
    INT_OPTION(
        "diskUsageHigh", AT(disk_high_percent), "80", 1, 100,
        "Add a bookie if fewer than bookiesMin use less than this percentage of their disks."),
    INT_OPTION("diskUsageLow", AT(disk_low_percent), "40", 0, 100,
               "Remove a bookie if all disks are used less than this percentage, and still are "
               "without that bookie."),
    INT_OPTION("bookieHttpPort", AT(bookie_http_port), "8000", 1, 65535,
               "Port for HTTP of the bookies."),
    DURATION_OPTION("diskUsageDelay", AT(disk_delay_s), "600", RT_NS_PER_S, 0, 86400,
                    "Seconds for which disks must ask for another number of bookies."),
    DURATION_OPTION("interval", AT(interval_ms), "5000", RT_NS_PER_MS, 100, 3600000,
                    "Milliseconds between two rounds while nothing is to be done."),
};
static const struct rt_option_table table = OPTION_TABLE("keeper", options);

struct process {
    struct keeper_options options;
    struct rt_log *log;
    struct rt_machine *machine;
    struct rt_signals signals;
    struct keeper_api api;
    struct keeper_ledgers ledgers;
    struct keeper_view bookies, metadata;
};

// Exits at once. The next `geminga keeper` repeats a step that was under way.
static void on_stop(struct rt_signals *signals, int number) {
    (void)signals;
    rt_log_info(command_name, "stopped signal=%d", number);
    quick_exit(CLI_OK);
}

static void on_reload(struct rt_signals *signals) {
    rt_log_reopen(rt_container_of(signals, struct process, signals)->log);
}

// ROUNDS

static enum keeper_progress tier_reconcile(struct keeper_view *view) {
    struct rt_why why = {{0}};
    if (!view->set_name[0]) return KEEPER_IDLE;
    view->is_read = !keeper_view_read(view, &why);
    if (!view->is_read) {
        rt_log_warn(command_name, "%s cannot be checked reason=\"%s\"", view->set_name, why.text);
        return view->tier.replicas == 1 && view->tier.wanted > 1 ? KEEPER_WAITING : KEEPER_IDLE;
    }
    if (view->has_bookies && view->options->sets_racks && keeper_racks_write(view, &why))
        rt_log_warn(command_name, "the racks cannot be set reason=\"%s\"", why.text);
    if (keeper_volumes_grow(view, &why))
        rt_log_warn(command_name, "a volume cannot be enlarged reason=\"%s\"", why.text);
    enum keeper_progress progress = keeper_act(view);
    if (progress == KEEPER_IDLE && keeper_disks_follow(view, &why))
        rt_log_warn(command_name, "the disks cannot be checked reason=\"%s\"", why.text);
    return progress;
}

// Pauses at least as long as the last round took, since counting a drain's ledgers is slow in a
// large cluster.
static void reconcile_loop(struct process *p) {
    const uint64_t pauses_ms[] = {[KEEPER_IDLE] = p->options.interval_ms,
                                  [KEEPER_WAITING] = WAITING_MS,
                                  [KEEPER_ACTIVE] = ACTIVE_MS};
    struct rt_loop *loop = p->machine->loops[0];
    bool has_token = !p->options.metadata_secret[0];
    for (;;) {
        uint64_t since_ns = rt_loop_clock(loop);
        struct rt_why why = {{0}};
        if (!has_token) has_token = !keeper_token_generate(&p->api, &p->options, &why);
        if (!has_token) rt_log_warn(command_name, "no token can be made reason=\"%s\"", why.text);
        enum keeper_progress metadata = tier_reconcile(&p->metadata);
        p->bookies.awaits_metadata =
            p->metadata.set_name[0] && !p->metadata.is_read && p->metadata.tier.replicas <= 1;
        enum keeper_progress bookies = tier_reconcile(&p->bookies);
        uint64_t pause_ns = rt_loop_clock(loop) - since_ns;
        uint64_t least_ns = pauses_ms[metadata > bookies ? metadata : bookies] * RT_NS_PER_MS;
        if (pause_ns > INTERVAL_MAX_S * RT_NS_PER_S) pause_ns = INTERVAL_MAX_S * RT_NS_PER_S;
        cli_pause_now(p->machine, (pause_ns > least_ns ? pause_ns : least_ns) / RT_NS_PER_MS);
    }
}

// STARTING

static rt_err namespace_read(struct process *p, struct rt_why *why) {
    char path[KEEPER_PATH_SIZE], text[KEEPER_NAME_SIZE] = "";
    struct rt_file *file;
    size_t size = 0;
    if (p->options.namespace[0]) return RT_OK;
    snprintf(path, sizeof(path), "%s/namespace", p->options.account_dir);
    rt_err err = rt_file_open_now(p->machine, path, RT_FILE_READ, &file, why);
    if (err) return err;
    err = rt_file_read_now(file, 0, text, sizeof(text) - 1, &size);
    rt_file_close_now(file);
    rt_free(p->options.namespace);
    p->options.namespace = rt_strdup(text);
    return err ? rt_why_set(why, err, "%s: %s", path, rt_err_text(err)) : RT_OK;
}

static rt_err clients_open(struct process *p, const struct rt_config_source *source,
                           struct rt_why *why) {
    const struct keeper_options *with = &p->options;
    rt_err err = keeper_api_init(&p->api, p->machine, with->api_server, with->account_dir,
                                 source->environment, why);
    if (!err) err = namespace_read(p, why);
    if (!err && with->bookies[0])
        err = keeper_ledgers_open(&p->ledgers, p->machine->loops[0], with->metadata_uri,
                                  source->environment, why);
    p->bookies = (struct keeper_view){.options = with,
                                      .api = &p->api,
                                      .ledgers = &p->ledgers,
                                      .set_name = with->bookies,
                                      .has_bookies = true};
    p->metadata = (struct keeper_view){.options = with, .api = &p->api, .set_name = with->metadata};
    return err;
}

static int keeper_process_run(const struct rt_config_source *source) {
    struct process *p = RT_NEW(struct process);
    struct rt_config_report report = {0};
    struct rt_why why = {{0}};
    rt_signals_block();
    rt_err err = rt_config_load(&table, &p->options, source, &report, NULL, NULL);
    cli_print_report(command_name, &report);
    if (err) return CLI_USAGE;
    err = cli_log_open(source, &p->log, &why);
    const struct rt_real_options machine = {.loop_count = 1, .worker_count = 1, .log = p->log};
    if (!err) err = rt_real_open(&machine, &p->machine, &why);
    if (!err) {
        rt_real_start(p->machine);
        p->signals = (struct rt_signals){.on_stop = on_stop, .on_reload = on_reload};
        rt_signals_start(&p->signals, p->machine->loops[0]);
        err = clients_open(p, source, &why);
    }
    if (err) {
        fprintf(stderr, "geminga keeper: %s\n", why.text);
        return CLI_FAILED;
    }
    printf("geminga keeper is running namespace=%s bookies=%s metadata=%s\n", p->options.namespace,
           p->options.bookies, p->options.metadata);
    fflush(stdout);
    reconcile_loop(p);
    return CLI_OK;
}

static int run_keeper(const struct cli_call *call) {
    return cli_serve_from_file(call, keeper_process_run);
}

static const struct cli_command *const parts[] = {&keeper_command_secret};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_keeper = {
    .name = command_name,
    .summary = "Change the number of bookies and metadata servers in Kubernetes.",
    .usage = "[--config FILE] [FLAGS]",
    .about =
        "Runs in a pod and brings two StatefulSets to the number of servers in their annotation\n"
        "geminga.io/replicas, one server at a time: a bookie is drained before it leaves, and a\n"
        "metadata server gives up its vote. Volumes of servers that have left are deleted. The\n"
        "annotation geminga.io/keeper shows what is being done. The keeper may be ended at any\n"
        "time; the next one continues.",
    .options = &table,
    .has_log_flags = true,
    .run = run_keeper,
    .parts = parts,
    .part_count = &part_count,
};
