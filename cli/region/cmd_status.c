// `geminga region status`: what the loss of this region would cost now.
#include <stdio.h>

#include "cli/region/pair_call.h"
#include "cli/region/pair_view.h"
#include "cli/region/status_view.h"
#include "cli/shared/pulsar_run.h"

static int pair_query_with_key(struct region_run *run, json_t **pair) {
    struct pair_call call = pair_status_call(NULL);
    int status = pair_key_load(run);
    if (status) return status;
    // Not errors: a broker of Geminga 0.4 answers 404, and one without a standby key 412.
    if (!pair_call_send_retrying(run, &call) && call.status != 404 && call.status != 412)
        status = pair_call_complain(run, &call);
    *pair = json_incref(call.value);
    if (*pair) standby_verdict_add(*pair);
    pair_call_fini(&call);
    return status;
}

static int pair_query_with_login(struct region_run *run, json_t **pair) {
    struct admin_session *session = &run->session;
    if (!admin_ask(session, "GET", "region/pair", RT_BYTES("", 0))) return CLI_FAILED;
    if (session->status == 404) return CLI_OK;  // a broker of 0.4
    if (session->status == 200 &&
        !rt_json_parse(RT_BYTES(session->body, session->body_size), pair, NULL))
        return CLI_OK;
    admin_answer_show(session, "GET");
    if (session->status == 503)
        pulsar_complain(session->command, "a standby or a fenced cluster needs --standby-key-file");
    return CLI_FAILED;
}

static bool is_replicated(const json_t *replication) {
    const json_t *spaces = json_object_get(replication, "namespaces");
    for (size_t i = 0; i < json_array_size(spaces); i++) {
        if (json_is_object(json_object_get(json_array_get(spaces, i), "loss"))) return true;
    }
    return false;
}

// Either may be NULL.
static void status_text_render(const json_t *pair, const json_t *replication, struct rt_buf *out) {
    if (!pair) return region_status_print(replication, false, out);
    pair_status_print(pair, out);
    if (!is_replicated(replication)) return;
    rt_buf_print(out, "\n");
    region_status_print(replication, true, out);
}

static void status_print(const struct region_run *run, json_t *pair, json_t *replication) {
    struct rt_buf out = {0};
    if (replication) region_status_sort(replication);
    if (run->flags.is_json) {
        json_t *all = replication ? json_incref(replication) : json_object();
        if (pair) json_object_set(all, "pair", pair);
        rt_json_print(all, &out);
        rt_buf_print(&out, "\n");
        json_decref(all);
    } else {
        status_text_render(pair, replication, &out);
    }
    fwrite(out.data, 1, out.size, stdout);
    rt_buf_fini(&out);
}

// The standby key does not log in to the admin API, so a pair's status may lack geo-replication.
static int status_show(struct region_run *run) {
    json_t *pair = NULL, *replication = NULL;
    int status = run->flags.key_file[0] ? pair_query_with_key(run, &pair)
                                        : pair_query_with_login(run, &pair);
    if (status) return status;
    json_t *shown = standby_status_has_role(pair, "unpaired") ? NULL : pair;
    if (!shown || pair_is(shown, "serves"))
        replication = admin_get(&run->session, "region/status", !shown);
    if (shown && pair_is(shown, "serves") && !replication)
        pulsar_complain(run->session.command,
                        "geo-replication is not shown; it needs the login of "
                        "a superuser, and a broker that serves");
    if (shown || replication) status_print(run, shown, replication);
    if (shown ? *rt_json_text_of(shown, "problem") : !replication) status = CLI_FAILED;
    json_decref(replication);
    json_decref(pair);
    return status;
}

static int run_status(const struct cli_call *call) {
    return region_run(call, 0, 0, status_show);
}

static const struct rt_option options[] = {
    BOOL_OPTION("json", REGION_AT(is_json), "false", "Print one JSON object instead of the table."),
    REGION_KEY_FILE, ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = OPTION_TABLE("region", options);

const struct cli_command region_command_status = {
    .name = "status",
    .summary = "Show what the loss of this region would cost now, and what is not protected.",
    .usage = "[FLAGS]",
    .about =
        "With a standby: the roles, the age of its last complete cut and the bytes behind. The "
        "exit status\n"
        "is 1 if it has no recent cut or another problem. A cluster that serves no clients needs "
        "--standby-key-file.\n"
        "With geo-replication, for each namespace: the messages that no other cluster has, and the "
        "age of the oldest. "
        "~ marks an estimate.",
    .options = &table,
    .run = run_status,
};
