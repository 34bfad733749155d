#include "cli/status/status_ask.h"

#include <stdlib.h>
#include <string.h>

#include "broker/health/findings.h"
#include "broker/health/survey.h"
#include "broker/names/topic.h"
#include "cli/shared/machine.h"
#include "runtime/arena.h"
#include "runtime/loop.h"

enum { SURVEY_S = 25 };  // a broker ends its survey sooner, also if other servers hang

// A BROKER OF RELEASE 0.4 of Geminga, as met during an upgrade, makes no health report. So the
// command queries all servers itself, relayed through that broker.

static const char *relayed_path(const struct health_request *request, struct rt_arena *arena) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "%s", request->path);
    if (request->broker) {
        rt_buf_print(&path, "%cbroker=", strchr(request->path, '?') ? '&' : '?');
        broker_name_encode(rt_bytes_of(request->broker), &path);
    }
    const char *text = rt_arena_text(arena, rt_buf_bytes(&path));
    rt_buf_fini(&path);
    return text;
}

static void queries_send_via_broker(struct admin_session *session, struct health_survey *survey) {
    struct rt_arena arena = {0};
    struct admin_request *asked = rt_arena_zero(&arena, survey->count, sizeof(*asked));
    if (survey->pause_ms) cli_pause_now(session->machine, survey->pause_ms);
    for (size_t i = 0; i < survey->count; i++)
        asked[i].path = relayed_path(&survey->queries[i], &arena);
    admin_get_all(session, asked, survey->count, HEALTH_TIMEOUT_MS + 1000);
    for (size_t i = 0; i < survey->count; i++) {
        // A relay that has failed answers with 503.
        const bool is_silent = survey->queries[i].broker && asked[i].status == 503;
        survey->queries[i].status = is_silent ? 0 : asked[i].status;
        survey->queries[i].is_late = !asked[i].status;
        survey->queries[i].answer = asked[i].answer;
    }
    rt_arena_fini(&arena);
}

// Gets the health report. A short --request-timeout applies only to a first request, which detects
// a hung broker. The report gets longer, since the broker waits for other servers.
static json_t *health_report_get(struct admin_session *session) {
    const struct admin_access *given = session->access;
    struct admin_access patient = *given;
    if (!admin_ask(session, "GET", "brokers/version", RT_BYTES("", 0))) return NULL;
    if (patient.timeout_s < SURVEY_S) patient.timeout_s = SURVEY_S;
    session->access = &patient;
    session->status = 0;
    json_t *report = admin_get(session, HEALTH_PATH, false);
    session->access = given;
    return report;
}

static json_t *report_fetch(struct admin_session *session) {
    struct health_survey survey;
    json_t *report = health_report_get(session);
    if (report || !session->status) return report;
    if (session->status != 404) {
        (void)admin_answer_show(session, "GET");
        return NULL;
    }
    json_t *probe = admin_get(session, "brokers/load-report", true);
    if (!probe) return NULL;
    json_decref(probe);
    health_survey_init(&survey, NULL);
    while (health_survey_next(&survey)) queries_send_via_broker(session, &survey);
    return health_survey_end(&survey, rt_machine_wall_ns(session->machine) / RT_NS_PER_MS);
}

// A BROKER THAT IS CUT OFF knows less than the others.

// Returns a broker's URL, or NULL if it has no usable one. A session with TLS never gets a plain
// address.
static const char *broker_url_of(const struct admin_session *session, const json_t *load) {
    const char *plain = rt_json_text_of(load, "webServiceUrl");
    const char *secure = rt_json_text_of(load, "webServiceUrlTls");
    if (strncmp(session->access->url, "https:", 6) != 0 && plain[0]) return plain;
    return strncmp(secure, "https:", 6) == 0 ? secure : NULL;
}

// Returns the URL of the broker that sees the fewest faults, if it sees fewer than the broker that
// made the report.
static const char *best_connected_broker_url(const struct admin_session *session,
                                             const json_t *report) {
    const json_t *facts = json_object_get(report, "facts");
    const json_t *loads = json_object_get(json_object_get(facts, "load"), "brokers");
    const char *id = health_text_of(json_object_get(facts, "config"), "brokerId"), *best = NULL;
    json_t *views = json_object_get(facts, "views"), *view;
    size_t fewest = health_view_fault_score(json_object_get(views, id));
    json_object_foreach(views, id, view) {
        const char *url = broker_url_of(session, json_object_get(loads, id));
        if (!url || json_object_size(view) == 0 || health_view_fault_score(view) >= fewest)
            continue;
        fewest = health_view_fault_score(view);
        best = url;
    }
    return best;
}

// Replaces the report by that of a broker with a better view, if it answers: its address may be
// valid only within the cluster.
static json_t *report_refetch_from_best(struct admin_session *session, json_t *report) {
    struct admin_request second = {.url = best_connected_broker_url(session, report),
                                   .path = HEALTH_PATH};
    if (second.url) admin_get_all(session, &second, 1, SURVEY_S * 1000);
    if (!second.answer) return report;
    admin_session_set_url(session, second.url);
    json_decref(report);
    return second.answer;
}

// WHAT NO BROKER CAN TELL

// Finds a gauge in a page of metrics. `start` is a line break, its name and an opening brace.
static bool gauge_read(const char *page, const char *start, double *value) {
    const char *line = strstr(page, start), *labels_end = line ? strstr(line, "} ") : NULL;
    if (labels_end) *value = strtod(labels_end + 2, NULL);
    return labels_end != NULL;
}

// A standby tells without its key only the metrics of the pair, and only its leading broker has
// them. Returns false if that broker is at none of the addresses.
static bool follower_report(struct admin_session *session, json_t *problems) {
    struct rt_arena arena = {0};
    struct health_follower metrics = {0};
    bool is_known = false;
    const unsigned first = session->first_host;
    for (unsigned i = first; !is_known && i < session->host_count; i++) {
        session->first_host = i;
        if (!admin_ask(session, "GET", "/metrics", RT_BYTES("", 0))) break;
        const char *page = rt_arena_text(&arena, RT_BYTES(session->body, session->body_size));
        is_known = gauge_read(page, "\ngeminga_standby_problem{", &metrics.has_problem) &&
                   gauge_read(page, "\ngeminga_standby_behind_bytes{", &metrics.behind_bytes) &&
                   gauge_read(page, "\ngeminga_standby_cut_age_seconds{", &metrics.cut_age_s);
    }
    session->first_host = first;
    if (is_known) health_follower_add(problems, session->access->url, metrics);
    rt_arena_fini(&arena);
    return is_known;
}

// A broker of a standby is healthy, and refuses the admin API.
static void refusal_explain(struct admin_session *session, json_t *problems) {
    const int status = session->status;
    json_t *health = status == 503 ? admin_get(session, "/health", false) : NULL;
    const char *state = rt_json_text_of(health, "status"), *url = session->access->url;
    if (*state && strcmp(state, "ok") != 0) {
        if (strcmp(state, "standby") != 0 || !follower_report(session, problems))
            health_standby_add(problems, url, state);
    } else {
        health_finding_add(
            problems, "noAnswer", "No broker at %s has given the state of the cluster. %s", url,
            status == 401 || status == 403
                ? "Log in as a superuser, or with a role in metricsRoles."
                : "Check the address, and that the brokers run. `geminga doctor` checks a machine, "
                  "and `geminga meta status` the metadata servers, without which no broker "
                  "starts.");
    }
    json_decref(health);
}

static void silent_brokers_report(const json_t *silent, json_t *problems) {
    const json_t *item;
    size_t i = 0;
    json_array_foreach(silent, i, item) {
        if (json_object_get(item, "certificate"))
            health_finding_add(problems, "certificateRefused",
                               "The broker at %s runs, but its certificate is refused: %s.",
                               health_text_of(item, "host"), health_text_of(item, "certificate"));
        else
            health_finding_add(problems, "brokerDown",
                               "The broker at %s does not answer. Start it, or remove its address "
                               "from --admin-url or the context.",
                               health_text_of(item, "host"));
    }
}

void status_ask(struct admin_session *session, struct health_facts *facts,
                struct health_findings *findings) {
    json_t *silent = admin_silent_hosts(session);
    session->status = 0;
    json_t *report = report_fetch(session);
    if (report) report = report_refetch_from_best(session, report);
    if (!health_report_read(report, facts, findings)) refusal_explain(session, findings->problems);
    silent_brokers_report(silent, findings->problems);
    health_findings_describe(findings);
    json_decref(report);
    json_decref(silent);
}
