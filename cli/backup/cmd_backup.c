// `geminga backup`: asks a broker for a backup, and follows it. broker/backup does the work.
#include <inttypes.h>
#include <stdio.h>

#include "broker/standby/token.h"
#include "broker/storage/backup/snapshot.h"
#include "cli/admin/admin_session.h"
#include "cli/backup/backup_parts.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "cli/shared/standby_key.h"
#include "cli/status/status.h"
#include "runtime/config/option_rows.h"
#include "runtime/json/base64_text.h"
#include "runtime/json/json.h"
#include "runtime/json/members.h"
#include "runtime/text/time_text.h"

// Behind a load balancer, a broker may not have seen the run yet, so polling goes on for UNSEEN_MS.
enum { POLL_FIRST_MS = 20, PROGRESS_MS = 2000, UNSEEN_MS = 5000 };
// Polled because the backup runs in a broker, whose REST API has no call that waits.
enum { POLL_MS = 500 };

struct backup_flags {
    struct admin_access access;
    char *to, *key_file, *standby_key_file;
    uint64_t every_s;
    bool is_json;
};

#define AT(member) offsetof(struct backup_flags, member)
static const struct rt_option options[] = {
    TEXT_OPTION("to", AT(to), "",
                "s3://BUCKET/PREFIX, gs://, azure://, oss://, or the absolute path of a folder on "
                "the broker's machine. Without it: the broker's geminga.backupUrl."),
    TEXT_OPTION("keyFile", AT(key_file), "",
                "File with the key, which is sent to the broker. Without it: the broker's "
                "geminga.backupKeyFile."),
    TEXT_OPTION("standbyKeyFile", AT(standby_key_file), "",
                "File with the key of geminga.standbyKeyFile. With it, a standby cluster saves its "
                "last complete cut."),
    DURATION_OPTION("every", AT(every_s), "0", RT_NS_PER_S, 0, INT32_MAX,
                    "Keep running, and begin a backup at this interval, such as 5m."),
    BOOL_OPTION("json", AT(is_json), "false", "Print the result as JSON."),
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = OPTION_TABLE("backup", options);

static uint64_t now_ms(const struct admin_session *session) {
    return rt_loop_clock(rt_machine_loop(session->machine, 0)) / RT_NS_PER_MS;
}

static const char *backups_route(const struct admin_session *session) {
    return session->own_headers ? STANDBY_ROUTES "backups" : "backups";
}

static void progress_print(const json_t *run) {
    struct rt_buf line = {0};
    rt_buf_print(&line, "%s", rt_json_text_of(run, "phase"));
    if (rt_json_count_of(run, "newBytes")) {
        rt_buf_print(&line, ": ");
        status_size_print((double)rt_json_count_of(run, "readBytes"), &line);
        rt_buf_print(&line, " of ");
        status_size_print((double)rt_json_count_of(run, "newBytes"), &line);
    }
    fprintf(stderr, "%.*s\n", (int)line.size, (const char *)line.data);
    rt_buf_fini(&line);
}

static int result_print(const json_t *run, bool is_json) {
    struct rt_buf line = {0};
    char time[RT_TIME_TEXT_SIZE];
    if (json_object_get(run, "error") || !rt_json_count_of(run, "id")) {
        pulsar_complain("backup", "%s", rt_json_text_of(run, "error"));
        return CLI_FAILED;
    }
    if (rt_json_text_of(run, "warning")[0])
        pulsar_complain("backup", "warning: %s", rt_json_text_of(run, "warning"));
    if (is_json) {
        rt_json_print(run, &line);
    } else {
        rt_buf_print(&line, "the backup of %s is in %s: %" PRIu64 " ledgers, ",
                     rt_time_print(rt_json_count_of(run, "cutMs"), time),
                     rt_json_text_of(run, "to"), rt_json_count_of(run, "ledgers"));
        status_size_print((double)rt_json_count_of(run, "uploadedBytes"), &line);
        rt_buf_print(&line, " uploaded");
    }
    printf("%.*s\n", (int)line.size, (const char *)line.data);
    fflush(stdout);
    rt_buf_fini(&line);
    return CLI_OK;
}

static const json_t *result_find(const json_t *status, uint64_t number) {
    const json_t *runs = json_object_get(status, "runs");
    for (size_t i = 0; i < json_array_size(runs); i++) {
        if (rt_json_count_of(json_array_get(runs, i), "run") == number)
            return json_array_get(runs, i);
    }
    return NULL;
}

// Polls the backup run. Returns only after the run has released its pin (broker/backup/pin.h), so
// that the next one can begin.
static int backup_follow(struct admin_session *session, const struct backup_flags *flags,
                         uint64_t number) {
    uint64_t seen_ms = now_ms(session), shown_ms = seen_ms, pause_ms = POLL_FIRST_MS;
    for (; now_ms(session) - seen_ms < UNSEEN_MS;
         pause_ms += pause_ms < POLL_MS ? pause_ms / 4 : 0) {
        cli_pause_now(session->machine, pause_ms);
        json_t *status = admin_get(session, backups_route(session), true);
        if (!status) return CLI_FAILED;
        const json_t *running = json_object_get(status, "running");
        const json_t *result = result_find(status, number);
        bool is_running = rt_json_count_of(running, "run") == number;
        int exit_status = result && !is_running ? result_print(result, flags->is_json) : -1;
        if (is_running) seen_ms = now_ms(session);
        if (is_running && seen_ms - shown_ms >= PROGRESS_MS) {
            shown_ms = seen_ms;
            progress_print(running);
        }
        json_decref(status);
        if (exit_status >= 0) return exit_status;
    }
    pulsar_complain("backup", "the broker has stopped during the backup; repeat the command");
    return CLI_FAILED;
}

// Stops sending the standby token if the cluster is not a standby. The key may be left in the
// environment or a context after the cluster has become the primary.
static bool standby_token_drop_if_primary(struct admin_session *session) {
    json_t *status = NULL;
    if (!session->own_headers) return true;
    if (!admin_ask(session, "GET", STANDBY_ROUTES "status", RT_BYTES(NULL, 0))) return false;
    if (rt_json_parse(RT_BYTES(session->body, session->body_size), &status, NULL)) status = NULL;
    const bool has_no_key = session->status == 404 || session->status == 412;
    if (has_no_key || json_is_true(json_object_get(status, "serves"))) session->own_headers = NULL;
    json_decref(status);
    return true;
}

static int backup_request(struct admin_session *session, const struct backup_flags *flags,
                          struct rt_bytes body) {
    json_t *run = NULL;
    if (!standby_token_drop_if_primary(session) ||
        !admin_ask(session, "POST", backups_route(session), body))
        return CLI_FAILED;
    const struct rt_bytes answer = RT_BYTES(session->body, session->body_size);
    if (session->status == 404 && !session->own_headers) {
        pulsar_complain("backup", "this broker takes no backups: it needs Geminga 0.4");
        return CLI_FAILED;
    }
    if (session->status != 200) return admin_answer_show(session, "POST");
    if (rt_json_parse(answer, &run, NULL)) run = NULL;
    uint64_t number = rt_json_count_of(run, "run");
    json_decref(run);
    if (number) return backup_follow(session, flags, number);
    pulsar_complain("backup", "the broker's answer names no backup");
    return CLI_FAILED;
}

static int body_build(struct admin_session *session, const struct backup_flags *flags,
                      struct rt_buf *body) {
    struct backup_key key;
    struct rt_why why = {{0}};
    if (flags->key_file[0] && backup_key_read_now(session->machine, flags->key_file, &key, &why)) {
        pulsar_complain("backup", "%s", why.text);
        return CLI_FAILED;
    }
    json_t *value = json_object();
    if (flags->to[0]) json_object_set_new(value, "to", rt_json_text(rt_bytes_of(flags->to)));
    if (flags->key_file[0])
        json_object_set_new(value, "keySha256",
                            rt_json_base64(RT_BYTES(key.bytes, sizeof(key.bytes))));
    rt_json_print(value, body);
    json_decref(value);
    return CLI_OK;
}

// `header` gets the token of a standby, and has to last as long as the session is used.
static int token_header_build(struct admin_session *session, const struct backup_flags *flags,
                              struct rt_buf *header) {
    struct standby_tokens tokens;
    if (!flags->standby_key_file[0]) return CLI_OK;
    const int status =
        cli_standby_key_load(session->machine, "backup", flags->standby_key_file, &tokens);
    if (status) return status;
    rt_buf_print(header, STANDBY_TOKEN_HEADER ": %s\r\n%c", tokens.request, 0);
    session->own_headers = (const char *)header->data;
    return CLI_OK;
}

// With an interval, only a failure of the first backup ends the command.
static int backups_take(struct admin_session *session, const struct backup_flags *flags) {
    struct rt_buf body = {0}, header = {0};
    uint64_t due_ms = now_ms(session);
    int status = token_header_build(session, flags, &header);
    if (!status) status = body_build(session, flags, &body);
    if (!status) status = backup_request(session, flags, rt_buf_bytes(&body));
    while (!status && flags->every_s) {
        uint64_t at_ms = now_ms(session);
        due_ms += flags->every_s * 1000;
        if (due_ms < at_ms) due_ms = at_ms;
        cli_pause_now(session->machine, due_ms - at_ms);
        backup_request(session, flags, rt_buf_bytes(&body));
    }
    rt_buf_fini(&body);
    rt_buf_fini(&header);
    return status;
}

static int run_backup(const struct cli_call *call) {
    struct backup_flags flags = {0};
    struct admin_session session;
    const char **words = rt_alloc_zero((size_t)call->argc + 1, sizeof(*words));
    size_t word_count = 0;
    int status = pulsar_config_load(call, "backup", &flags, words, &word_count);
    bool is_loaded = status == CLI_OK;
    if (is_loaded && word_count) {
        pulsar_complain("backup", "'%s' is no command; the place follows --to", words[0]);
        status = CLI_USAGE;
    }
    if (!status) status = admin_session_open(&session, "backup", &flags.access);
    if (!status) {
        status = backups_take(&session, &flags);
        admin_session_close(&session);
    }
    if (is_loaded) rt_config_fini(&table, &flags);
    rt_free(words);
    return status;
}

static const struct cli_command *const parts[] = {&backup_command_list, &backup_command_verify};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_backup = {
    .name = "backup",
    .summary = "Back up a running standalone or cluster to a bucket or a folder.",
    .usage = "[--to URL] [--key-file FILE] [--every TIME] [FLAGS]",
    .about =
        "A broker takes the backup, with its own credentials for a bucket, and uploads only what\n"
        "the place lacks. Then it deletes the backups there that geminga.backupsKept and\n"
        "geminga.backupDaysKept do not keep. It goes on if this command is interrupted.\n"
        "Example:\n"
        "  head -c 32 /dev/urandom | base64 > backup.key\n"
        "  geminga backup --to /mnt/backups --key-file backup.key",
    .options = &table,
    .run = run_backup,
    .parts = parts,
    .part_count = &part_count,
};
