// The steps of docs/from-pulsar.md, with the servers and files of this cluster.
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cli/migrate/plan.h"
#include "runtime/escape.h"

enum { TEXT_SIZE = 1024 };

// Returns the step's list of commands.
static json_t *step_add(struct plan *plan, const char *text) {
    json_t *commands = json_array();
    json_array_append_new(
        plan->steps,
        json_pack("{s:o, s:o}", "text", rt_json_text(rt_bytes_of(text)), "commands", commands));
    return commands;
}

RT_PRINTF(2, 3) static void command_add(json_t *commands, const char *format, ...) {
    char text[TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    json_array_append_new(commands, rt_json_text(rt_bytes_of(text)));
}

static const char *shell_quoted(struct plan *plan, const char *text) {
    struct rt_buf word = {0};
    rt_escape_shell_word(&word, rt_bytes_of(text));
    const char *kept = rt_arena_text(&plan->arena, rt_buf_bytes(&word));
    rt_buf_fini(&word);
    return kept;
}

static const char *config_file_shell_quoted(struct plan *plan, enum plan_tier tier,
                                            const char *usual) {
    return shell_quoted(plan, plan->files[tier] ? plan->files[tier] : usual);
}

static const char *list_text(struct plan *plan, const json_t *ids) {
    size_t i;
    const json_t *id;
    struct rt_buf text = {0};
    json_array_foreach(ids, i, id)
        rt_buf_print(&text, "%s%s", i > 0 ? ", " : "", json_string_value(id));
    const char *kept = rt_arena_text(&plan->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return kept;
}

static void worker_steps_add(struct plan *plan) {
    if (strcmp(plan_setting(plan, "functionsWorkerEnabled"), "true") != 0 ||
        !json_array_size(plan->brokers))
        return;
    json_t *commands = step_add(plan,
                                "The brokers run the workers for functions. Start Apache's worker "
                                "as a process of its own, with the same "
                                "functions_worker.yml, and set functionWorkerWebServiceURL in "
                                "broker.conf.");
    command_add(commands, "pulsar functions-worker");
}

static void broker_steps_add(struct plan *plan) {
    if (!json_array_size(plan->brokers)) return;
    json_t *commands = step_add(
        plan,
        rt_arena_print(&plan->arena,
                       "Replace the brokers one at a time: %s. Stop Apache's with SIGTERM, start "
                       "Geminga's at its address, and wait until it is ready.",
                       list_text(plan, plan->brokers)));
    command_add(commands, "geminga broker --config %s",
                config_file_shell_quoted(plan, PLAN_BROKER, "broker.conf"));
}

static void bookie_steps_add(struct plan *plan) {
    const char *file = config_file_shell_quoted(plan, PLAN_BOOKIE, "bookkeeper.conf");
    size_t i;
    const json_t *id;
    if (!json_array_size(plan->bookies)) return;
    command_add(
        step_add(plan, "Run auto-recovery, which copies the ledgers of a bookie that is drained."),
        "geminga autorecovery --config %s", file);
    json_array_foreach(plan->bookies, i, id) {
        const char *word = shell_quoted(plan, json_string_value(id));
        json_t *commands = step_add(
            plan, rt_arena_print(
                      &plan->arena,
                      "If the bookie %s is Apache's: start a new one, with another "
                      "address and empty directories, drain the old one, stop it, and remove it.",
                      json_string_value(id)));
        command_add(commands, "geminga bookie --config %s", file);
        command_add(commands, "geminga bookie drain %s --wait --config %s", word, file);
        command_add(commands, "geminga bookie decommission %s --config %s", word, file);
    }
}

static void ensemble_steps_add(struct plan *plan, const char *what, const char *servers,
                               const char *file) {
    json_t *commands = step_add(
        plan,
        rt_arena_print(&plan->arena,
                       "Rehearse the copy of %s (%s) on one of its servers, then follow its log "
                       "(docs/from-pulsar.md).",
                       what, servers));
    command_add(commands, "geminga meta import --config %s --check", file);
    command_add(commands, "geminga meta import --config %s --follow &", file);
    commands = step_add(plan,
                        "Stop all of these ZooKeeper servers and prevent their restart. Within the "
                        "sessions' time-out, finish the "
                        "copy with the data of a majority, and start Geminga on each server, with "
                        "the old names and ports.");
    command_add(commands,
                "geminga meta import --config %s --finish --from DATADIR1 --from DATADIR2 ...",
                file);
    command_add(commands, "geminga meta --config %s", file);
}

void plan_build_steps(struct plan *plan) {
    if (!plan_is_clear(plan))
        step_add(plan, "Settle what is in the way or was not checked, and run this command again.");
    worker_steps_add(plan);
    if (plan->files[PLAN_PROXY])
        command_add(step_add(plan, "Replace the proxies one at a time."),
                    "geminga proxy --config %s", config_file_shell_quoted(plan, PLAN_PROXY, ""));
    broker_steps_add(plan);
    bookie_steps_add(plan);
    if (plan->metadata_servers)
        ensemble_steps_add(plan, "the metadata, if it is in ZooKeeper", plan->metadata_servers,
                           config_file_shell_quoted(plan, PLAN_METADATA, "zookeeper.conf"));
    if (plan->ledger_servers)
        ensemble_steps_add(plan, "the ledgers' metadata, if it is another ZooKeeper",
                           plan->ledger_servers, "ZOO.CFG");
    if (plan->shared_servers)
        ensemble_steps_add(plan, "the configuration store, if it is another ZooKeeper",
                           plan->shared_servers, "global_zookeeper.conf");
    command_add(step_add(plan, "Look at the cluster."), "geminga status");
}
