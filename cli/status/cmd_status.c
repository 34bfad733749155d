// `geminga status`: the whole cluster on one screen, as its servers see it.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/names/topic.h"
#include "cli/admin/admin_session.h"
#include "cli/shared/pulsar_run.h"
#include "cli/status/status.h"
#include "cli/status/status_ask.h"

static const char command_name[] = "status";

enum { TIMEOUT_S = 20 };  // for each request, unless --request-timeout is given

struct status_config {
    struct admin_access access;
    bool json, acknowledges;
    char *forgotten;
};

static const struct rt_option options[] = {
    {.name = "json",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct status_config, json),
     .fallback = "false",
     .help = "Print one JSON object instead of the screen."},
    {.name = "acknowledge",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct status_config, acknowledges),
     .fallback = "false",
     .help = "Acknowledge the reports of damaged and lost data that this call shows. They are not "
             "shown again."},
    {.name = "forgetBroker",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct status_config, forgotten),
     .fallback = "",
     .help = "First forget the missing or stopped broker with this id, which will not return."},
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = {
    .name = "status", .options = options, .count = sizeof(options) / sizeof(options[0])};

static void screen_print(const char *url, const struct health_facts *facts,
                         const struct health_findings *findings, struct rt_buf *out) {
    const char *cluster = json_string_value(json_object_get(facts->config, "clusterName"));
    rt_buf_print(out, "cluster %s at %s", cluster ? cluster : "?", url);
    if (facts->busiest) {
        rt_buf_print(out, ", ");
        status_number_print((double)facts->topics, out);
        rt_buf_print(out, facts->topics == 1 ? " topic" : " topics");
    }
    rt_buf_print(out, "\n");
    status_servers_print(facts, out);
    status_memory_print(facts, out);
    status_topics_print(facts, out);
    status_groups_print(facts, out);
    status_findings_print(findings, out);
}

// Returns whether the reports are acknowledged; otherwise an error was printed.
static bool damage_acknowledge(struct admin_session *session, const json_t *damage) {
    const json_t *reports = json_object_get(damage, "reports");
    if (!reports) {
        pulsar_complain(command_name,
                        "nothing was acknowledged: the broker gave no damage reports");
        return false;
    }
    json_t *ids = json_array();
    for (size_t i = 0; i < json_array_size(reports); i++)
        json_array_append(ids, json_object_get(json_array_get(reports, i), "id"));
    json_t *body =
        json_pack("{s:o, s:O?}", "ids", ids, "omitted", json_object_get(damage, "omitted"));
    bool is_done = admin_submit(session, "POST", "bookies/damage/acknowledge", body);
    if (is_done) fprintf(stderr, "damage reports acknowledged: %zu\n", json_array_size(reports));
    json_decref(body);
    return is_done;
}

static bool broker_forget(struct admin_session *session, const char *id) {
    struct rt_buf path = {0};
    rt_buf_print(&path, HEALTH_ABSENT_PATH "/");
    broker_name_encode(rt_bytes_of(id), &path);
    rt_buf_append(&path, RT_BYTES("", 1));
    bool is_done = admin_submit(session, "DELETE", (const char *)path.data, NULL);
    rt_buf_fini(&path);
    return is_done;
}

static int status_show(struct admin_session *session, const struct status_config *config) {
    struct health_facts facts;
    struct health_findings findings;
    struct rt_buf out = {0};
    if (config->forgotten[0] && !broker_forget(session, config->forgotten)) return CLI_FAILED;
    status_ask(session, &facts, &findings);
    if (config->json) {
        json_t *all = status_json(&facts, &findings);
        rt_json_print(all, &out);
        rt_buf_print(&out, "\n");
        json_decref(all);
    } else if (facts.load) {
        screen_print(session->access->url, &facts, &findings, &out);
    } else {
        status_findings_print(&findings, &out);
    }
    if (out.size) fwrite(out.data, 1, out.size, stdout);
    int status = json_array_size(findings.problems) ? CLI_FAILED : CLI_OK;
    // Flushes the output first, so that the operator gets the reports before they are removed.
    if (config->acknowledges)
        status = fflush(stdout) == 0 && !ferror(stdout) && damage_acknowledge(session, facts.damage)
                     ? CLI_OK
                     : CLI_FAILED;
    rt_buf_fini(&out);
    health_findings_fini(&findings);
    health_facts_fini(&facts);
    return status;
}

static int run_status(const struct cli_call *call) {
    struct status_config config, defaults;
    struct admin_session session;
    int status = pulsar_config_load(call, command_name, &config, NULL, NULL);
    if (status) return status;
    rt_config_defaults(&table, &defaults);
    if (config.access.timeout_s == defaults.access.timeout_s) config.access.timeout_s = TIMEOUT_S;
    status = admin_session_open(&session, command_name, &config.access);
    if (!status) {
        status = status_show(&session, &config);
        admin_session_close(&session);
    }
    rt_config_fini(&table, &defaults);
    rt_config_fini(&table, &config);
    return status;
}

const struct cli_command cli_command_status = {
    .name = command_name,
    .summary = "Show the state of a cluster, what is wrong, and what to do about it.",
    .usage = "[FLAGS]",
    .about =
        "Shows metadata servers, brokers, bookies, the busiest topics and the largest backlogs,\n"
        "and the groups and queues of other protocols that lag.\n"
        "The broker judges the cluster, as for the console and the metrics. What it could not ask\n"
        "is a problem. So is damaged and lost data, until it is acknowledged with --acknowledge.\n"
        "The exit status is 0 if there is no problem; notes do not count. With --acknowledge it\n"
        "is 0 if that has succeeded. Without --request-timeout it waits 20 seconds for a "
        "broker.",
    .options = &table,
    .run = run_status,
};
