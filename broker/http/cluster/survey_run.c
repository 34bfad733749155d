#include "broker/http/cluster/survey_run.h"

#include "broker/auth/own_login.h"
#include "broker/http/call/http_server.h"
#include "broker/service/manage/peer_request.h"
#include "runtime/http/http_inner.h"
#include "runtime/machine.h"

struct admin_survey_request {
    struct admin_survey *survey;
    struct health_request *query;
    struct rt_http_inner inner;
    struct broker_peer_request peer;
    bool is_open;
};

static void round_plan(struct admin_survey *self) {
    struct rt_loop *loop = self->admin->loop;
    rt_timer_cancel(&self->timer);
    rt_arena_fini(&self->arena);
    self->arena = (struct rt_arena){0};
    self->requests = NULL;
    if (!self->is_canceled && health_survey_next(&self->plan))
        return rt_timer_after(&self->timer, self->plan.pause_ms * RT_NS_PER_MS);
    json_t *report =
        health_survey_end(&self->plan, rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS);
    if (self->is_canceled) json_decref(report);
    self->done(self, self->is_canceled ? NULL : report);
}

static void request_end(struct admin_survey *self) {
    if (--self->left == 0) round_plan(self);
}

static void reply_store(struct admin_survey_request *request, int status, struct rt_bytes body) {
    request->is_open = false;
    request->query->status = status;
    if (status == 200 && rt_json_parse(body, &request->query->answer, NULL))
        request->query->answer = NULL;
    request_end(request->survey);
}

static void on_local_broker_answer(struct rt_http_inner *inner, int status, struct rt_bytes body) {
    reply_store(rt_container_of(inner, struct admin_survey_request, inner), status, body);
}

static void on_peer_answer(struct broker_peer_request *peer) {
    reply_store(rt_container_of(peer, struct admin_survey_request, peer), peer->status, peer->body);
}

// Returns false if the broker has no address.
static bool peer_query(struct admin_survey *self, struct admin_survey_request *request) {
    const struct broker_peer_client *client = admin_peers(self->admin);
    const json_t *record = request->query->record;
    const struct broker_urls urls = {.web = rt_json_text_of(record, "webServiceUrl"),
                                     .web_tls = rt_json_text_of(record, "webServiceUrlTls")};
    request->peer = (struct broker_peer_request){
        .done = on_peer_answer,
        .method = "GET",
        .url = broker_peer_url(client, &urls),
        .path = request->query->path,
        .client_authorization = self->authorization,
        .client_principal = self->principal,
        .prefers_client = !broker_has_shared_login(self->admin->site->config)};
    if (!request->peer.url[0]) return false;
    broker_peer_request_send(&request->peer, client, self->admin->loop, &self->arena);
    return true;
}

static void round_begin(struct admin_survey *self) {
    self->requests = rt_arena_zero(&self->arena, self->plan.count, sizeof(*self->requests));
    self->left = 1;
    rt_timer_after(&self->timer, HEALTH_TIMEOUT_MS * RT_NS_PER_MS);
    for (size_t i = 0; i < self->plan.count; i++) {
        struct admin_survey_request *request = &self->requests[i];
        request->survey = self;
        request->query = &self->plan.queries[i];
        request->inner.done = on_local_broker_answer;
        if (!request->query->broker)
            rt_http_inner_get(&request->inner, self->admin->ports[0].http, request->query->path);
        request->is_open = !request->query->broker || peer_query(self, request);
        self->left += request->is_open;
    }
    request_end(self);
}

static void round_give_up(struct admin_survey *self) {
    self->left++;
    for (size_t i = 0; i < self->plan.count; i++) {
        struct admin_survey_request *request = &self->requests[i];
        if (!request->is_open) continue;
        request->is_open = false;
        request->query->is_late = true;
        if (request->query->broker) {
            broker_peer_request_cancel(&request->peer);
        } else {
            rt_http_inner_abandon(&request->inner);
            self->left--;
        }
    }
    request_end(self);
}

static void on_round_due_or_timeout(struct rt_timer *timer) {
    struct admin_survey *self = rt_container_of(timer, struct admin_survey, timer);
    if (self->requests)
        round_give_up(self);
    else if (self->is_canceled)
        round_plan(self);
    else
        round_begin(self);
}

void admin_survey_start(struct admin_survey *self) {
    health_survey_init(&self->plan, admin_broker_id(self->admin));
    rt_timer_init(&self->timer, self->admin->loop, on_round_due_or_timeout, "admin.survey");
    round_plan(self);
}

void admin_survey_cancel(struct admin_survey *self) {
    self->is_canceled = true;
    rt_timer_after(&self->timer, 0);
}
