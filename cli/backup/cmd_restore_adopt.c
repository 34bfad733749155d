// `geminga restore adopt`: a copy of a cluster takes the place of its original. `geminga restore
// finish`: declares that the copy has all its subscriptions again.
#include <stdio.h>

#include "cli/admin/admin_session.h"
#include "cli/backup/restore_online.h"
#include "cli/shared/pulsar_run.h"

static const char command_name[] = "restore adopt";

struct adopt_config {
    struct admin_access access;
    bool is_forced;
};

static const struct rt_option options[] = {
    {.name = "force",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct adopt_config, is_forced),
     .fallback = "false",
     .help = "Adopt although the object storage does not show that the original has been silent "
             "for 3 minutes."},
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = {
    .name = "restore", .options = options, .count = sizeof(options) / sizeof(options[0])};
static const struct rt_option_table access_table = {
    .name = "restore", .options = options + 1, .count = sizeof(options) / sizeof(options[0]) - 1};

static int adopt_request(struct admin_session *session, bool is_forced) {
    const char *path = is_forced ? "restore/adopt?force=true" : "restore/adopt";
    if (!admin_ask(session, "POST", path, RT_BYTES(NULL, 0))) return CLI_FAILED;
    if (session->status == 204) {
        puts("This cluster is the original now: it deletes objects, replicates and takes backups.");
        return CLI_OK;
    }
    (void)admin_answer_show(session, "POST");  // it is an error
    if (session->status == 409)
        pulsar_complain(command_name,
                        "an adopted copy deletes objects that the original needs; if that is gone "
                        "for good, add --force");
    return CLI_FAILED;
}

static int finish_request(struct admin_session *session, bool is_forced) {
    (void)is_forced;
    if (!admin_ask(session, "POST", "restore/finish", RT_BYTES(NULL, 0))) return CLI_FAILED;
    if (session->status != 204) return admin_answer_show(session, "POST");
    puts("The positions of subscriptions that are created from now on are not held back.");
    return CLI_OK;
}

static int session_run(const struct cli_call *call, const char *name,
                       int (*ask)(struct admin_session *session, bool is_forced)) {
    struct adopt_config config = {0};
    struct admin_session session;
    int status = pulsar_config_load(call, name, &config, NULL, NULL);
    if (status) return status;
    status = admin_session_open(&session, name, &config.access);
    if (!status) {
        status = ask(&session, config.is_forced);
        admin_session_close(&session);
    }
    rt_config_fini(call->command->options, &config);
    return status;
}

static int run_adopt(const struct cli_call *call) {
    return session_run(call, command_name, adopt_request);
}

static int run_finish(const struct cli_call *call) {
    return session_run(call, "restore finish", finish_request);
}

const struct cli_command restore_command_adopt = {
    .name = "adopt",
    .summary = "Let a restored or copied cluster take the place of its original.",
    .usage = "[FLAGS]",
    .about =
        "Until then the copy deletes and offloads nothing in object storage, replicates nothing "
        "and takes no backups. Afterwards it also deletes what it has put off. Never adopt a "
        "rehearsal: it would delete objects that the original needs.",
    .options = &table,
    .run = run_adopt,
};

const struct cli_command restore_command_finish = {
    .name = "finish",
    .summary = "Say that an adopted cluster has all its replicated subscriptions again.",
    .usage = "[FLAGS]",
    .about =
        "Regions of Apache Pulsar or of Geminga before 0.4 cannot tell what a restored cluster "
        "lacks, so its subscriptions keep their positions from them. Subscriptions that are "
        "created after this command count as new ones, and are not held back.",
    .options = &access_table,
    .run = run_finish,
};
