#include "broker/http/cluster/judgement.h"

#include "broker/cluster/owners/owners.h"
#include "broker/http/call/http_server.h"
#include "broker/http/cluster/survey_run.h"

enum { PAUSE_S = 1, VALID_S = 300 };  // from the end of a survey for the metric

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

static void on_surveyed(struct admin_survey *survey, json_t *report) {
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
    if (admin->is_closing || !owners || !broker_peers_lead(broker_owners_peers(owners))) return;
    if (!admin->health) admin->health = RT_NEW(struct admin_health);
    struct admin_health *self = admin->health;
    const uint64_t age_s = (rt_loop_now(admin->loop) - self->ended_ns) / RT_NS_PER_S;
    health_metrics_print(age_s < VALID_S ? self->report : NULL, admin->site->cluster, out);
    if (self->is_running || (self->report && age_s < PAUSE_S)) return;
    self->is_running = true;
    self->survey = (struct admin_survey){.admin = admin, .done = on_surveyed};
    admin_survey_start(&self->survey);
}

// THE ROUTE

struct health_call {
    struct admin_call call;
    struct admin_survey survey;
};

static void on_judged(struct admin_survey *survey, json_t *report) {
    struct admin_call *call = &rt_container_of(survey, struct health_call, survey)->call;
    if (!report) return admin_refuse(call, 503, "The broker is stopping");
    admin_reply_json(call, report);
}

static void health_cancel(struct admin_call *call) {
    admin_survey_cancel(&rt_container_of(call, struct health_call, call)->survey);
}

static void get_health(struct admin_call *call) {
    struct admin_survey *survey = &rt_container_of(call, struct health_call, call)->survey;
    *survey = (struct admin_survey){.admin = call->admin,
                                    .authorization = rt_http_header(call->http, "Authorization"),
                                    .principal = rt_http_header(call->http, "X-Original-Principal"),
                                    .done = on_judged};
    call->cancel = health_cancel;
    admin_survey_start(survey);
}

static const struct admin_route routes[] = {
    {"GET", HEALTH_PATH, ADMIN_MONITOR, get_health, sizeof(struct health_call),
     "Get what is wrong with the cluster, what to do, and the facts behind it"},
};
const struct admin_table admin_judgement = ADMIN_TABLE(routes);
