#include "cli/region/region.h"

#include "cli/shared/pulsar_run.h"

static const char former_usage[] =
    "this command takes no namespace, and nothing was changed. Standby clusters have replaced "
    "standby namespaces, which are now geo-replicated: both regions accept producers. For a "
    "standby, remove the second region from replication, save what only it has, empty it and "
    "follow docs/failover.md. For brokers of 0.4, use the command of 0.4";

// `word_refusal`, unless NULL, is the error for any positional argument. It is printed even if the
// flags are wrong too.
static int command_run(const struct cli_call *call, size_t words_min, size_t words_max,
                       const char *word_refusal, int (*action)(struct region_run *run)) {
    struct region_run run = {.word_count = 0};
    const char *name = rt_arena_print(&run.arena, "region %s", call->command->name);
    run.words = rt_arena_zero(&run.arena, (size_t)call->argc + 1, sizeof(*run.words));
    int status = pulsar_config_load(call, name, &run.flags, run.words, &run.word_count);
    bool is_loaded = status == CLI_OK;
    if (word_refusal && run.word_count) {
        pulsar_complain(name, "%s", word_refusal);
        status = CLI_USAGE;
    } else if (is_loaded && (run.word_count < words_min || run.word_count > words_max)) {
        pulsar_complain(name, "expected %s; --help says more", call->command->usage);
        status = CLI_USAGE;
    }
    if (!status) status = admin_session_open(&run.session, name, &run.flags.access);
    if (!status) {
        status = action(&run);
        admin_session_close(&run.session);
    }
    if (is_loaded) rt_config_fini(call->command->options, &run.flags);
    rt_arena_fini(&run.arena);
    return status;
}

int region_run(const struct cli_call *call, size_t words_min, size_t words_max,
               int (*action)(struct region_run *run)) {
    return command_run(call, words_min, words_max, NULL, action);
}

int region_run_on_cluster(const struct cli_call *call, int (*action)(struct region_run *run)) {
    return command_run(call, 0, 0, former_usage, action);
}
