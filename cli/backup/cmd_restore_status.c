// `geminga restore status`: how far a restored cluster has copied its backup.
#include <stdio.h>

#include "cli/admin/admin_session.h"
#include "cli/backup/restore_online.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "cli/status/status.h"
#include "runtime/json/members.h"
#include "runtime/terminal.h"
#include "runtime/text/time_text.h"

#define NAME "restore status"
// Polled because the restore runs in the brokers, whose REST API has no call that waits.
enum { POLL_MS = 1000 };

struct status_flags {
    struct admin_access access;
    bool waits, is_json;
};

static const struct rt_option options[] = {
    ADMIN_ACCESS_OPTIONS,
    {.name = "wait",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct status_flags, waits),
     .fallback = "false",
     .help = "Print each change, and end when the backup is not needed any more."},
    {.name = "json",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct status_flags, is_json),
     .fallback = "false",
     .help = "Print JSON."},
};
static const struct rt_option_table table = {
    .name = NAME, .options = options, .count = sizeof(options) / sizeof(options[0])};

static void progress_print(const json_t *record) {
    struct rt_buf line = {0};
    char time[RT_TIME_TEXT_SIZE];
    const char *problem = json_string_value(json_object_get(record, "problem"));
    rt_buf_print(&line, "restored to %s: ",
                 rt_time_print((uint64_t)rt_json_integer_of(record, "cutMs"), time));
    if (rt_json_integer_of(record, "ledgersLeft")) {
        status_size_print((double)rt_json_integer_of(record, "bytesCopied"), &line);
        rt_buf_print(&line, " of ");
        status_size_print((double)rt_json_integer_of(record, "bytes"), &line);
        rt_buf_print(&line, " copied, %lld of %lld ledgers left",
                     rt_json_integer_of(record, "ledgersLeft"),
                     rt_json_integer_of(record, "ledgers"));
    } else {
        rt_buf_print(&line, "all ledgers are on the bookies; the backup is not needed any more");
    }
    if (problem && *problem) rt_buf_print(&line, "; last problem: %s", problem);
    rt_terminal_print_inline(stdout, rt_buf_bytes(&line));
    printf("\n");
    rt_buf_fini(&line);
}

static int status_follow(struct admin_session *session, const struct status_flags *flags) {
    json_t *shown = NULL, *record;
    while ((record = admin_get(session, "restore/progress", true))) {
        if (!json_equal(record, shown))
            (flags->is_json ? admin_value_print : progress_print)(record);
        fflush(stdout);
        json_decref(shown);
        shown = record;
        if (!flags->waits || !rt_json_integer_of(record, "ledgersLeft")) break;
        cli_pause_now(session->machine, POLL_MS);
    }
    int status = record ? CLI_OK : CLI_FAILED;
    json_decref(shown);
    return status;
}

static int run_status(const struct cli_call *call) {
    struct status_flags flags = {0};
    struct admin_session session;
    int status = pulsar_config_load(call, NAME, &flags, NULL, NULL);
    if (status) return status;
    status = admin_session_open(&session, NAME, &flags.access);
    if (!status) {
        status = status_follow(&session, &flags);
        admin_session_close(&session);
    }
    rt_config_fini(&table, &flags);
    return status;
}

const struct cli_command restore_command_status = {
    .name = "status",
    .summary = "Show how far a restored cluster has copied its backup to the bookies.",
    .usage = "[--wait] [FLAGS]",
    .about = "Until that is complete, the brokers read the other messages from the backup.",
    .options = &table,
    .run = run_status,
};
