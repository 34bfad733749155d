// `geminga migrate plan`: what stands in the way of replacing a Pulsar cluster, and the steps.
#include <stdio.h>
#include <stdlib.h>

#include "cli/migrate/plan.h"
#include "cli/migrate/schemas.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/config/option_rows.h"

static const char command_name[] = "migrate plan";

struct plan_config {
    struct admin_access access;
    char *folder, *files[PLAN_TIERS], *metadata_url;
    bool json;
};

#define AT(member) offsetof(struct plan_config, member)

static const struct rt_option options[] = {
    TEXT_OPTION("confDir", AT(folder), "",
                "Pulsar's folder conf, with broker.conf, bookkeeper.conf and zookeeper.conf."),
    TEXT_OPTION("brokerConf", AT(files[PLAN_BROKER]), "", "broker.conf of the cluster."),
    TEXT_OPTION("bookieConf", AT(files[PLAN_BOOKIE]), "", "bookkeeper.conf of the cluster."),
    TEXT_OPTION("zookeeperConf", AT(files[PLAN_METADATA]), "",
                "zookeeper.conf or zoo.cfg of the cluster."),
    TEXT_OPTION("proxyConf", AT(files[PLAN_PROXY]), "", "proxy.conf, if the cluster has a proxy."),
    TEXT_OPTION("metadataStoreUrl", AT(metadata_url), "",
                "ZooKeeper as HOST:PORT/PATH, if this computer cannot reach the address that the "
                "broker names."),
    BOOL_OPTION("json", AT(json), "false", "Print one JSON object instead of the text."),
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = OPTION_TABLE("migrate plan", options);

// Does not pick up proxy.conf by default, since Pulsar's folder has one even in clusters without a
// proxy.
static void files_choose(struct plan *plan, const struct plan_config *config) {
    static const char *const names[PLAN_TIERS] = {[PLAN_BROKER] = "broker.conf",
                                                  [PLAN_BOOKIE] = "bookkeeper.conf",
                                                  [PLAN_METADATA] = "zookeeper.conf"};
    for (unsigned tier = 0; tier < PLAN_TIERS; tier++) {
        if (config->files[tier][0])
            plan->files[tier] = config->files[tier];
        else if (config->folder[0] && names[tier])
            plan->files[tier] = rt_arena_print(&plan->arena, "%s/%s", config->folder, names[tier]);
    }
}

static int plan_show(struct plan *plan, bool as_json) {
    plan_read_metadata(plan);
    plan_check_files(plan);
    plan_check_settings(plan);
    plan_build_steps(plan);
    if (as_json) {
        json_t *all = plan_json(plan);
        admin_value_print(all);
        json_decref(all);
    } else {
        plan_print(plan);
    }
    return plan_is_clear(plan) ? CLI_OK : CLI_FAILED;
}

static int run_plan(const struct cli_call *call) {
    struct plan_config config;
    struct admin_session session;
    struct plan plan;
    int status = pulsar_config_load(call, command_name, &config, NULL, NULL);
    if (status) return status;
    plan_init(&plan);
    plan.environment = call->environment;
    plan.metadata_url = config.metadata_url;
    files_choose(&plan, &config);
    status = admin_session_open(&session, command_name, &config.access);
    if (!status) {
        bool has_answered = plan_ask_broker(&plan, &session);
        admin_session_close(&session);
        status = has_answered ? plan_show(&plan, config.json) : CLI_FAILED;
    }
    plan_fini(&plan);
    rt_config_fini(&table, &config);
    fflush(stdout);
    quick_exit(status);
}

static const struct cli_command plan_command = {
    .name = "plan",
    .summary = "Print what stands in the way of replacing a running Pulsar cluster, and the steps.",
    .usage = "[--admin-url URL] [--conf-dir FOLDER] [FLAGS]",
    .about =
        "Reads the files, asks a broker as a superuser, and reads the metadata. It changes "
        "nothing\n"
        "and loads no topic. Run it where a broker runs, with the broker's variables: it opens "
        "the\n"
        "keys and certificates that the files name. The exit status is 0 if nothing is in the way\n"
        "and everything was checked.",
    .options = &table,
    .run = run_plan,
};

static const struct cli_command *const parts[] = {&plan_command, &cli_migrate_schemas};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_migrate = {
    .name = "migrate",
    .summary = "Plan the replacement of an Apache Pulsar cluster, or copy a schema registry.",
    .usage = "plan | schemas",
    .about = "",
    .parts = parts,
    .part_count = &part_count,
};
