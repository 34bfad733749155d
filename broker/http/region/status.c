// Reports what would be lost with this region, in the admin API and as metrics.
//
// A scrape cannot wait for a survey, so it gets the last result and starts the next survey. Only
// the leader of the brokers has these metrics. They count what geo-replication lacks; a standby
// has its own (broker/standby/report.c).
#include <inttypes.h>

#include "broker/http/call/fields.h"
#include "broker/http/call/http_server.h"
#include "broker/http/region/region.h"
#include "broker/http/region/survey.h"
#include "broker/http/region/topics.h"
#include "runtime/metrics/metrics.h"

// The time between the starts of surveys for metrics is at least PERIOD_MIN_S, and at least
// PERIOD_FACTOR times the last survey's duration.
enum { PERIOD_MIN_S = 15, PERIOD_FACTOR = 10 };

struct admin_region {
    struct region_survey_request request;
    json_t *status;  // NULL: there is none yet
    uint64_t begun_ns, due_ns, status_ns;
};

static struct admin_region *region_ensure(struct broker_admin *admin) {
    if (!admin->region) admin->region = RT_NEW(struct admin_region);
    return admin->region;
}

static void status_cache(struct broker_admin *admin, json_t *status) {
    struct admin_region *self = region_ensure(admin);
    json_decref(self->status);
    self->status = json_incref(status);
    self->status_ns = rt_loop_now(admin->loop);
}

void admin_region_close(struct broker_admin *admin) {
    struct admin_region *self = admin->region;
    if (!self) return;
    if (self->request.survey) return region_survey_cancel(&self->request);
    json_decref(self->status);
    rt_free(self);
    admin->region = NULL;
}

// METRICS

static void on_status_refreshed(struct region_survey_request *request, json_t *status, rt_err err) {
    struct broker_admin *admin = request->admin;
    struct admin_region *self = admin->region;
    uint64_t period_ns = (rt_loop_now(admin->loop) - self->begun_ns) * PERIOD_FACTOR;
    if (period_ns < PERIOD_MIN_S * RT_NS_PER_S) period_ns = PERIOD_MIN_S * RT_NS_PER_S;
    // Retries a failure after the minimum period, or the metrics would keep their old values for
    // the whole period.
    self->due_ns = self->begun_ns + (err ? PERIOD_MIN_S * RT_NS_PER_S : period_ns);
    if (!err && !admin->is_closing) status_cache(admin, status);
    json_decref(status);
    if (!admin->is_closing) return;
    admin_region_close(admin);
    admin_call_ended(admin);
}

static void status_refresh(struct broker_admin *admin) {
    struct admin_region *self = region_ensure(admin);
    uint64_t now_ns = rt_loop_now(admin->loop);
    if (self->request.survey || now_ns < self->due_ns) return;
    self->begun_ns = now_ns;
    self->request = (struct region_survey_request){
        .admin = admin, .site = admin->site, .needs_peer = true, .done = on_status_refreshed};
    region_survey_start(&self->request);
}

// null is printed as NaN. `label` may be NULL.
static void sample_print(struct rt_buf *out, const char *name, const json_t *status,
                         const json_t *space, const char *label, const char *text,
                         const json_t *value) {
    struct rt_buf labels = {0};
    rt_metric_label(&labels, "cluster", rt_bytes_of(rt_json_text_of(status, "cluster")));
    if (space) rt_metric_label(&labels, "namespace", rt_bytes_of(rt_json_text_of(space, "name")));
    if (label) rt_metric_label(&labels, label, rt_bytes_of(text));
    rt_buf_print(out, "geminga_region_%s{%s} ", name, (const char *)labels.data);
    if (json_is_integer(value))
        rt_buf_print(out, "%" JSON_INTEGER_FORMAT "\n", json_integer_value(value));
    else
        rt_buf_print(out, "NaN\n");
    rt_buf_fini(&labels);
}

static void header_print(struct rt_buf *out, const char *name, const char *help) {
    rt_buf_print(out, "# HELP geminga_region_%s %s\n# TYPE geminga_region_%s gauge\n", name, help,
                 name);
}

static void gaps_print(struct rt_buf *out, const json_t *status, const json_t *space) {
    const json_t *gaps = json_object_get(space ? space : status, "gaps");
    for (size_t i = 0; i < json_array_size(gaps); i++) {
        const json_t *gap = json_array_get(gaps, i);
        sample_print(out, "unprotected", status, space, "kind", rt_json_text_of(gap, "kind"),
                     json_object_get(gap, "count"));
    }
    if (space && json_is_false(json_object_get(space, "isReplicated")))
        sample_print(out, "unprotected", status, space, "kind", "topics",
                     json_object_get(space, "topics"));
}

static void status_print(const json_t *status, uint64_t age_s, struct rt_buf *out) {
    static const struct {
        const char *name, *member, *help;
    } rows[] = {{"loss_messages", "messages",
                 "Messages that no geo-replicated cluster has; a standby may. NaN: not known"},
                {"loss_seconds", "seconds", "Age of the oldest of these messages; NaN: not known"},
                {"unknown_topics", "unknownTopics", "Replicated topics whose loss is not known"}};
    json_t *spaces = json_object_get(status, "namespaces"), *space;
    json_t *age = json_integer((json_int_t)age_s);
    size_t at = 0;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        header_print(out, rows[i].name, rows[i].help);
        json_array_foreach(spaces, at, space) {
            const json_t *value = json_object_get(json_object_get(space, "loss"), rows[i].member);
            if (value) sample_print(out, rows[i].name, status, space, NULL, NULL, value);
        }
    }
    header_print(out, "unprotected",
                 "What geo-replication does not protect, by kind; a standby may");
    gaps_print(out, status, NULL);
    json_array_foreach(spaces, at, space) gaps_print(out, status, space);
    header_print(out, "status_age_seconds", "Age of the other metrics of the region");
    sample_print(out, "status_age_seconds", status, NULL, NULL, NULL, age);
    json_decref(age);
}

void admin_region_metrics_print(struct admin_call *call, struct rt_buf *out) {
    struct broker_admin *admin = call->admin;
    struct broker_owners *owners = admin->site->owners;
    if (admin->is_closing || !owners || !broker_peers_is_self_leader(broker_owners_peers(owners)))
        return;
    status_refresh(admin);
    const struct admin_region *self = admin->region;
    if (json_array_size(json_object_get(self->status, "namespaces")))
        status_print(self->status, (rt_loop_now(admin->loop) - self->status_ns) / RT_NS_PER_S, out);
}

// ROUTES

struct status_call {
    struct admin_call call;
    struct region_survey_request request;
};

static void on_survey_done(struct region_survey_request *request, json_t *status, rt_err err) {
    struct admin_call *call = &rt_container_of(request, struct status_call, request)->call;
    if (err) return admin_refuse_err(call, err, NULL);
    if (!call->admin->is_closing) status_cache(call->admin, status);
    admin_reply_json(call, status);
}

static void status_cancel(struct admin_call *call) {
    region_survey_cancel(&rt_container_of(call, struct status_call, call)->request);
}

static void get_status(struct admin_call *call) {
    struct status_call *self = rt_container_of(call, struct status_call, call);
    self->request = (struct region_survey_request){
        .admin = call->admin,
        .site = call->site,
        .authorization = rt_http_header(call->http, "Authorization"),
        .principal = rt_http_header(call->http, "X-Original-Principal"),
        .done = on_survey_done};
    call->cancel = status_cancel;
    region_survey_start(&self->request);
}

struct share_call {
    struct admin_call call;
    struct region_visit visit;
};

static void on_loaded_topics_tallied(struct region_visit *visit) {
    admin_reply_json(&rt_container_of(visit, struct share_call, visit)->call, visit->tally);
}

static void get_broker_tally(struct admin_call *call) {
    struct region_visit *visit = &rt_container_of(call, struct share_call, call)->visit;
    *visit = (struct region_visit){
        .site = call->site, .tally = json_object(), .done = on_loaded_topics_tallied};
    region_visit_start(visit);
}

static void get_standby_pair_status(struct admin_call *call) {
    struct broker_admin_guest *pair = call->admin->pair;
    if (pair) return pair->report(pair, admin_take_request(call));
    admin_reply_json(call, json_pack("{s:s}", "role", "unpaired"));
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/region/pair", ADMIN_SUPERUSER, get_standby_pair_status,
     .help = "Get the role of this cluster, and how far its standby is behind"},
    {"GET", "/admin/v2/region/status", ADMIN_SUPERUSER, get_status, sizeof(struct status_call),
     "Get what the loss of this region and any standby would cost, and what is not protected"},
    {"GET", REGION_SHARE_PATH, ADMIN_SUPERUSER, get_broker_tally, sizeof(struct share_call),
     "Get this broker's share of the status of the region, for another broker"},
};
const struct admin_table admin_region_status = ADMIN_TABLE(routes);
