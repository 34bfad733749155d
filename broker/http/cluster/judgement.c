#include "broker/http/cluster/judgement.h"

#include "broker/cluster/owners/owners.h"
#include "broker/http/call/http_server.h"
#include "broker/http/cluster/survey_run.h"

enum { INTERVAL_MIN_S = 1, VALID_S = 300 };  // from the end of a survey for the metric
enum { SURVEYS_MAX = 4 };                    // that run for requests at once

// THE METRIC

struct admin_health {
    struct admin_survey survey;
    json_t *report;  // NULL: there is none yet
    uint64_t ended_ns;
    bool is_running;
};

void admin_health_close(struct broker_admin *admin) {
    struct admin_health *self = admin->health;
    if (!self) return;
    if (self->is_running) return admin_survey_cancel(&self->survey);
    json_decref(self->report);
    rt_free(self);
    admin->health = NULL;
}

static void on_metrics_report(struct admin_survey *survey, json_t *report) {
    struct broker_admin *admin = survey->admin;
    struct admin_health *self = admin->health;
    json_decref(self->report);
    json_object_del(report, "facts");
    self->report = report;
    self->ended_ns = rt_loop_now(admin->loop);
    self->is_running = false;
    if (!admin->is_closing) return;
    admin_health_close(admin);
    admin_call_ended(admin);
}

void admin_health_metrics_print(struct admin_call *call, struct rt_buf *out) {
    struct broker_admin *admin = call->admin;
    struct broker_owners *owners = admin->site->owners;
    if (admin->is_closing || !owners || !broker_peers_is_self_leader(broker_owners_peers(owners)))
        return;
    if (!admin->health) admin->health = RT_NEW(struct admin_health);
    struct admin_health *self = admin->health;
    const uint64_t age_s = (rt_loop_now(admin->loop) - self->ended_ns) / RT_NS_PER_S;
    health_metrics_print(age_s < VALID_S ? self->report : NULL, admin->site->cluster, out);
    if (self->is_running || (self->report && age_s < INTERVAL_MIN_S)) return;
    self->is_running = true;
    self->survey = (struct admin_survey){.admin = admin, .done = on_metrics_report};
    admin_survey_start(&self->survey);
}

// THE ROUTE

struct health_call {
    struct admin_call call;
    struct admin_survey survey;  // `done` is set while it runs
    struct health_call *next;    // further calls that wait for the same survey
};

static void on_health_report(struct admin_survey *survey, json_t *report) {
    struct health_call *self = rt_container_of(survey, struct health_call, survey);
    struct rt_buf text = {0};
    survey->done = NULL;
    if (report) rt_json_print(report, &text);
    json_decref(report);
    while (self) {
        struct admin_call *call = &self->call;
        self = self->next;
        if (text.size)
            admin_reply(call, 200, "application/json", rt_buf_bytes(&text));
        else
            admin_refuse(call, 503, "The broker is stopping");
    }
    rt_buf_fini(&text);
}

// If SURVEYS_MAX surveys are running, returns the latest one's call, to be joined. Otherwise
// returns NULL.
static struct health_call *running_survey_call_find(struct admin_call *call) {
    unsigned count = 0;
    rt_list_each (node, &call->admin->calls) {
        struct admin_call *other = rt_container_of(node, struct admin_call, link);
        if (other->route != call->route) continue;
        struct health_call *found = rt_container_of(other, struct health_call, call);
        if (found->survey.done && ++count == SURVEYS_MAX) return found;
    }
    return NULL;
}

static void health_cancel(struct admin_call *call) {
    admin_survey_cancel(&rt_container_of(call, struct health_call, call)->survey);
}

static void get_health(struct admin_call *call) {
    struct health_call *self = rt_container_of(call, struct health_call, call);
    struct health_call *joined = running_survey_call_find(call);
    struct admin_survey *survey = &self->survey;
    if (joined) {
        self->next = joined->next;
        joined->next = self;
        return;
    }
    *survey = (struct admin_survey){.admin = call->admin,
                                    .authorization = rt_http_header(call->http, "Authorization"),
                                    .principal = rt_http_header(call->http, "X-Original-Principal"),
                                    .done = on_health_report};
    call->cancel = health_cancel;
    admin_survey_start(survey);
}

static const struct admin_route routes[] = {
    {"GET", HEALTH_PATH, ADMIN_MONITOR, get_health, sizeof(struct health_call),
     "Get what is wrong with the cluster, what to do, and the facts behind it"},
};
const struct admin_table admin_judgement = ADMIN_TABLE(routes);
