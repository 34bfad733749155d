#include "cli/bookie/bookie_tool.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "bookie/server/node/cookies.h"
#include "bookie/server/node/shard_config.h"
#include "bookie/server/store/view.h"
#include "cli/shared/client_conf_file.h"
#include "cli/shared/machine.h"
#include "cli/zk/zk_words.h"
#include "runtime/file.h"

// ERROR MESSAGES

int bookie_tool_fail(const struct bookie_tool *tool, const char *format, ...) {
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    fflush(stdout);
    fprintf(stderr, "geminga bookie %s: %s\n", tool->command->cli.name, text);
    return CLI_FAILED;
}

int bookie_tool_misused(const struct bookie_tool *tool, const char *fault) {
    const struct cli_command *cli = &tool->command->cli;
    fprintf(stderr, "geminga bookie %s: %s; usage: geminga bookie %s %s\n", cli->name, fault,
            cli->name, cli->usage);
    return CLI_USAGE;
}

int bookie_tool_metadata_error(const struct bookie_tool *tool, const char *about) {
    return bookie_tool_fail(tool, "metadata at %s: %s: %s", tool->config.servers, about,
                            zk_session_error(&tool->session, &tool->answer));
}

bool bookie_tool_parse_id(const struct bookie_tool *tool, const char *text, int64_t *id) {
    if (zk_number_parse(text, id) && *id >= 0) return true;
    fprintf(stderr, "geminga bookie %s: '%.100s' is not a valid id: expected a number from 0\n",
            tool->command->cli.name, text);
    return false;
}

bool bookie_tool_select_shard(struct bookie_tool *tool, unsigned index) {
    unsigned count = bookie_shard_count(&tool->rule);
    if (index >= count) return false;
    tool->shard_index = index;
    bookie_shard_config_derive(&tool->config, index, count, &tool->arena, &tool->shard);
    return true;
}

bool bookie_tool_open_view(struct bookie_tool *tool, struct bookie_view *view) {
    const struct bookie_config *config = &tool->shard;
    struct rt_why why = {{0}};
    if (!bookie_view_open_now(tool->machine, config->ledger_dirs, config->ledger_dir_count,
                              config->index_dir, view, &why))
        return true;
    bookie_tool_fail(tool, "%s", why.text);
    return false;
}

// CONFIGURATION: flags take precedence over the file.

static void config_override_add(struct bookie_tool *tool, const char *key, const char *value,
                                struct rt_config_source *source, const char **keys) {
    if (value && value[0])
        keys[source->argc++] = rt_arena_print(&tool->arena, "--%s=%s", key, value);
}

static rt_err config_load(struct bookie_tool *tool, const struct cli_call *call,
                          struct rt_config_report *report) {
    const struct bookie_flags *flags = &tool->flags;
    const char *keys[4];
    struct rt_config_source source = {.environment = call->environment, .argv = keys};
    if (flags->config && flags->config[0]) source.file = flags->config;
    config_override_add(tool, "metadataServiceUri", flags->metadata_uri, &source, keys);
    config_override_add(tool, "journalDirectories", flags->journal_dirs, &source, keys);
    config_override_add(tool, "ledgerDirectories", flags->ledger_dirs, &source, keys);
    config_override_add(tool, "indexDirectories", flags->index_dirs, &source, keys);
    return bookie_config_load(&source, &tool->config, report);
}

// Whether neither a file, a flag nor a variable has said where the metadata is.
static bool uses_default_metadata(const struct bookie_tool *tool) {
    const struct bookie_values *values = &tool->config.values;
    if (!(tool->command->uses & BOOKIE_USES_METADATA) || tool->flags.local) return false;
    return !(tool->flags.config && tool->flags.config[0]) && !values->metadata_uri[0] &&
           strcmp(values->zk_servers, rt_config_option(&bookie_options, "zkServers")->fallback) ==
               0;
}

static rt_err context_apply(struct bookie_tool *tool, const struct cli_call *call) {
    const char *name = rt_arena_print(&tool->arena, "bookie %s", tool->command->cli.name);
    return client_conf_metadata_servers(name, call->environment, &tool->config.servers) ? RT_EINVAL
                                                                                        : RT_OK;
}

static rt_err flags_load(struct bookie_tool *tool, const struct cli_call *call,
                         struct rt_config_report *report) {
    const struct rt_config_source source = {
        .environment = call->environment, .argc = call->argc, .argv = call->argv};
    tool->arguments = rt_arena_zero(&tool->arena, (size_t)call->argc + 1, sizeof(const char *));
    rt_err err = rt_config_load(tool->command->cli.options, &tool->flags, &source, report,
                                tool->arguments, &tool->argument_count);
    if (!err) err = config_load(tool, call, report);
    return !err && uses_default_metadata(tool) ? context_apply(tool, call) : err;
}

static const char *argument_count_error(const struct bookie_tool *tool) {
    if (tool->argument_count < tool->command->arguments_min) return "an argument is missing";
    if (tool->argument_count > tool->command->arguments_max) return "too many arguments";
    return NULL;
}

// OPENING WHAT A COMMAND USES

// A running bookie holds these locks.
static rt_err dir_lock(struct bookie_tool *tool, const char *path, struct rt_why *why) {
    bool is_there = false;
    rt_err err = rt_path_exists_now(tool->machine, path, &is_there);
    if (!err && !is_there) err = RT_ENOTFOUND;
    if (err) return rt_why_set(why, err, "%s: %s", path, rt_err_text(err));
    err = rt_dir_lock_now(tool->machine, path, &tool->locks[tool->lock_count], why);
    if (!err) tool->lock_count++;
    return err == RT_ELOCKED ? rt_why_prefix(why, err, "the bookie has to be stopped first") : err;
}

static bool is_among(const char *const *paths, unsigned count, const char *path) {
    for (unsigned i = 0; i < count; i++) {
        if (strcmp(paths[i], path) == 0) return true;
    }
    return false;
}

static rt_err disks_lock(struct bookie_tool *tool, struct rt_why *why) {
    const struct bookie_config *config = &tool->config;
    rt_err err = bookie_config_directories_check(config, why);
    for (unsigned i = 0; i < config->ledger_dir_count && !err; i++)
        err = dir_lock(tool, config->ledger_dirs[i], why);
    for (unsigned i = 0; i < config->journal_count && !err; i++) {
        if (!is_among(config->ledger_dirs, config->ledger_dir_count, config->journal_dirs[i]))
            err = dir_lock(tool, config->journal_dirs[i], why);
    }
    if (err) return err;
    bool is_elsewhere =
        !is_among(config->ledger_dirs, config->ledger_dir_count, config->index_dir) &&
        !is_among(config->journal_dirs, config->journal_count, config->index_dir);
    return is_elsewhere ? dir_lock(tool, config->index_dir, why) : RT_OK;
}

static rt_err needed_resources_open(struct bookie_tool *tool, struct rt_why *why) {
    rt_err err = RT_OK;
    if (tool->uses & BOOKIE_USES_METADATA) {
        tool->session_options = (struct zk_session_options){.servers = tool->config.servers,
                                                            .timeout_ms = tool->flags.timeout_ms,
                                                            .auth = "",
                                                            .security = tool->config.security};
        err = zk_session_open(&tool->session, &tool->session_options, why);
        tool->machine = tool->session.machine;
    } else if (tool->uses) {
        err = cli_machine_open(&tool->machine, why);
    }
    if (err || !(tool->uses & BOOKIE_USES_DISKS)) return err;
    err = disks_lock(tool, why);
    return err ? err
               : bookie_cookies_rule_now(tool->machine, &tool->config, &tool->rule,
                                         &tool->damaged_cookie, why);
}

static void needed_resources_close(struct bookie_tool *tool) {
    while (tool->lock_count) rt_dir_unlock(tool->locks[--tool->lock_count]);
    zk_answer_fini(&tool->answer);
    if (tool->uses & BOOKIE_USES_METADATA) {
        zk_session_close(&tool->session);
    } else if (tool->machine) {
        rt_real_close(tool->machine);
    }
}

// If opening fails, the process ends and the system frees what was opened.
static int tool_run(struct bookie_tool *tool) {
    struct rt_why why = {{0}};
    const char *fault = argument_count_error(tool);
    if (fault) return bookie_tool_misused(tool, fault);
    int checked = tool->command->check ? tool->command->check(tool) : CLI_OK;
    if (checked) return checked;
    tool->uses = tool->flags.local ? BOOKIE_USES_DISKS : tool->command->uses;
    if (needed_resources_open(tool, &why)) return bookie_tool_fail(tool, "%s", why.text);
    int status = tool->command->run(tool);
    fflush(stdout);
    needed_resources_close(tool);
    return status;
}

int bookie_tool_main(const struct cli_call *call) {
    struct bookie_tool *tool = RT_NEW(struct bookie_tool);
    struct rt_config_report report = {0};
    char name[64];
    tool->command = rt_container_of(call->command, const struct bookie_command, cli);
    snprintf(name, sizeof(name), "bookie %s", call->command->name);
    rt_err err = flags_load(tool, call, &report);
    cli_print_report(name, &report);
    rt_config_report_fini(&report);
    int status = err ? CLI_USAGE : tool_run(tool);
    bookie_config_fini(&tool->config);
    rt_config_fini(call->command->options, &tool->flags);
    rt_arena_fini(&tool->arena);
    rt_free(tool);
    return status;
}
