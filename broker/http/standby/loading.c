#include "broker/http/standby/loading.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/partitions.h"
#include "broker/service/manage/management.h"
#include "runtime/log.h"

enum { RETRY_S = 60, LIST_PATIENCE_MS = 15000 };
// The first check makes the replicators connect again, so a second one follows after this pause.
enum { RECHECK_MS = 1000 };

struct standby_loading {
    struct standby_job job;
    // By namespace: the second of the loop in which a failed loading is repeated, or 0. A namespace
    // is absent until its topics are compared.
    json_t *retries;
    json_t *waiting;           // by namespace: the standby's `resumedBeat`
    json_int_t quiet_until_s;  // about refills that have not ended

    char *space;  // NULL: it is idle
    uint64_t epoch, resumed_beat;
    bool has_checked;
    char failure[600];  // the first one; "": none
    // The current request, to the own admin API.
    struct broker_peer_request request;
    const char *subject;
    struct rt_arena arena;
    bool is_requesting;

    bool is_closing;
    struct rt_task *closed;
};

static struct standby_loading *loading_of(struct standby_job *job) {
    return rt_container_of(job, struct standby_loading, job);
}

static json_int_t now_s(const struct standby_loading *self) {
    return (json_int_t)(rt_loop_now(self->job.site->topics->loop) / RT_NS_PER_S);
}

static bool loads_all(const struct standby_loading *self) {
    return self->resumed_beat && self->resumed_beat != self->job.record.refilled_beat;
}

static void failure_note(struct standby_loading *self, const char *subject, const char *why) {
    if (!self->failure[0]) snprintf(self->failure, sizeof(self->failure), "%s: %s", subject, why);
}

// THE END OF A NAMESPACE

static void loading_free(struct standby_loading *self) {
    rt_defer(self->job.site->topics->loop, self->closed);
    standby_job_fini(&self->job);
    json_decref(self->retries);
    json_decref(self->waiting);
    rt_arena_fini(&self->arena);
    rt_free(self->space);
    rt_free(self);
}

static void space_begin(struct standby_loading *self);

static void wait_report(struct standby_loading *self) {
    if (now_s(self) < self->quiet_until_s) return;
    self->quiet_until_s = now_s(self) + RETRY_S;
    rt_log_warn("broker", "the standby takes no positions until it is refilled namespace=%s why=%s",
                self->space, self->failure);
}

static void space_end(struct standby_job *job) {
    struct standby_loading *self = loading_of(job);
    if (self->is_closing) return loading_free(self);
    if (self->failure[0] && loads_all(self)) {
        wait_report(self);
    } else if (self->failure[0]) {
        rt_log_warn("broker", "the standby may lack topics that no client uses namespace=%s why=%s",
                    self->space, self->failure);
        json_object_set_new(self->retries, self->space, json_integer(now_s(self) + RETRY_S));
    }
    json_decref(job->topics);
    job->topics = NULL;
    rt_free(self->space);
    self->space = NULL;
    space_begin(self);
}

static void on_failed(struct standby_job *job, int status, const char *why) {
    if (status != 404) failure_note(loading_of(job), "the metadata", why);
    space_end(job);
}

static bool is_due(const struct standby_loading *self) {
    return self->job.record.epoch == self->epoch && standby_is_active_here(&self->job) &&
           loads_all(self);
}

// It makes the topics tell their positions again, so the standby has to take them by then.
static void answer_store(struct standby_job *job) {
    struct standby_loading *self = loading_of(job);
    struct broker_standby wanted = job->record;
    wanted.refilled_beat =
        (uint64_t)json_integer_value(json_object_get(job->answer, "refilledBeat"));
    if (job->trouble[0] || !is_due(self) || wanted.refilled_beat != self->resumed_beat)
        return space_end(job);
    standby_store(job, &wanted, answer_store);
}

static void beat_store(struct standby_job *job) {
    const struct standby_loading *self = loading_of(job);
    struct broker_standby wanted = job->record;
    if (!is_due(self)) return space_end(job);
    if (wanted.resumed_beat == self->resumed_beat) return standby_tell(job, answer_store);
    wanted.resumed_beat = self->resumed_beat;
    standby_store(job, &wanted, beat_store);
}

// REQUESTS

static void request_next(struct standby_job *job);

static void ask(struct standby_loading *self, const char *method, const char *path,
                void (*done)(struct broker_peer_request *request)) {
    const struct broker_service *service = self->job.site->service;
    const struct broker_management *management = service->management;
    if (self->is_closing || !management->own_urls.web) {
        failure_note(self, self->subject, "the broker does not serve");
        return space_end(&self->job);
    }
    self->request = (struct broker_peer_request){
        .done = done,
        .method = method,
        .url = broker_peer_url(&management->peers, &management->own_urls),
        .path = path};
    self->is_requesting = true;
    broker_peer_request_send(&self->request, &management->peers, service->loop, &self->arena);
}

// A topic that is deleted, or is being deleted, is refused.
static struct standby_loading *request_end(struct broker_peer_request *request) {
    struct standby_loading *self = rt_container_of(request, struct standby_loading, request);
    const char *why = NULL;
    self->is_requesting = false;
    if (broker_peer_is_ok(request) || request->status == 404 || request->status == 409) return self;
    (void)broker_peer_refusal(request, &why);
    failure_note(self, self->subject, why);
    return self;
}

static void on_topic(struct broker_peer_request *request) {
    standby_pause(&request_end(request)->job, 0, request_next);
}

static void on_checked(struct broker_peer_request *request) {
    struct standby_loading *self = request_end(request);
    const char *why = "the answer of a broker cannot be read";
    json_t *findings = NULL;
    if (broker_peer_is_ok(request) && !broker_json_parse(request->body, &findings, NULL))
        why = json_string_value(json_object_get(findings, "objection"));
    const bool repeats = why && !self->has_checked;
    if (why && !repeats) failure_note(self, self->subject, why);
    json_decref(findings);
    self->has_checked = true;
    if (repeats) return standby_pause(&self->job, RECHECK_MS, request_next);
    standby_pause(&self->job, 0, self->failure[0] ? space_end : beat_store);
}

// Asks about the first of these topics, and removes it. Returns false if there is none.
static bool topic_ask(struct standby_loading *self, json_t *names, const char *method,
                      const char *verb) {
    const char *name = json_object_iter_key(json_object_iter(names));
    if (!name) return false;
    self->subject = rt_arena_text(&self->arena, rt_bytes_of(name));
    json_object_del(names, self->subject);
    ask(self, method,
        rt_arena_print(&self->arena, "/admin/v2/persistent/%s/%s/%s", self->space, self->subject,
                       verb),
        on_topic);
    return true;
}

// A question about a topic loads it, and a check loads each topic.
static void request_next(struct standby_job *job) {
    struct standby_loading *self = loading_of(job);
    rt_arena_clear(&self->arena);
    if (topic_ask(self, json_object_get(job->topics, "partitioned"), "POST",
                  "createMissedPartitions"))
        return;
    if (!loads_all(self)) {
        if (!topic_ask(self, json_object_get(job->topics, "logs"), "GET", "subscriptions"))
            space_end(job);
        return;
    }
    self->subject = "the check";
    ask(self, "GET",
        rt_arena_print(&self->arena,
                       "/admin/v2/namespaces/%s/standby/check?check=refilled&barrier=%" PRIu64,
                       self->space, self->resumed_beat),
        on_checked);
}

// CHOOSING THE TOPICS

// Leaves the partitioned topics without a partition, since the replicator of any one creates all.
// The logs of transactions are no topics to load.
static void topics_sift(struct standby_loading *self) {
    json_t *logs = json_object_get(self->job.topics, "logs"), *value;
    struct rt_buf full = {0};
    struct broker_name name;
    const char *key;
    void *next;
    json_object_foreach_safe(logs, next, key, value) {
        rt_buf_clear(&full);
        rt_buf_print(&full, "persistent://%s/", self->space);
        if (broker_name_decode(rt_bytes_of(key), &full) ||
            broker_name_parse(rt_buf_bytes(&full), &name) || broker_name_is_of_transactions(&name))
            json_object_del(logs, key);
        else if (name.partition >= 0)
            json_object_deln(json_object_get(self->job.topics, "partitioned"), key,
                             strlen(key) - (name.local.size - broker_partitions_local(&name).size));
    }
    rt_buf_fini(&full);
}

static void names_subtract(json_t *names, json_t *others) {
    const char *key;
    json_t *value;
    json_object_foreach(others, key, value) json_object_del(names, key);
}

static void on_theirs(struct standby_job *job) {
    struct standby_loading *self = loading_of(job);
    json_t *logs = json_object_get(job->topics, "logs"), *value;
    json_t *bare = json_object_get(job->topics, "partitioned");
    const char *key;
    if (job->trouble[0]) {
        failure_note(self, "its list", job->trouble);
        return space_end(job);
    }
    names_subtract(logs, json_object_get(job->answer, "logs"));
    names_subtract(bare, json_object_get(job->answer, "partitioned"));
    json_object_clear(job->answer);
    json_object_foreach(bare, key, value)
        json_object_set_new(logs, rt_arena_print(&self->arena, "%s-partition-0", key), json_null());
    request_next(job);
}

static void on_listed(struct standby_job *job) {
    topics_sift(loading_of(job));
    if (loads_all(loading_of(job))) return request_next(job);
    standby_ask(job, "GET", "/topics", "", LIST_PATIENCE_MS, on_theirs);
}

static void on_record(struct standby_job *job) {
    loading_of(job)->epoch = job->record.epoch;
    if (!standby_is_active_here(job) || !job->peer[0]) return space_end(job);
    standby_list(job, on_listed);
}

static void record_load(struct standby_job *job) {
    standby_load(job, on_record);
}

// THE NAMESPACES, one at a time

static void space_begin(struct standby_loading *self) {
    const char *space = json_object_iter_key(json_object_iter(self->waiting));
    if (self->space || !space) return;
    self->job.space = self->space = rt_strdup(space);
    self->resumed_beat = (uint64_t)json_integer_value(json_object_get(self->waiting, space));
    self->failure[0] = '\0';
    self->has_checked = false;
    json_object_del(self->waiting, self->space);
    standby_pause(&self->job, 0, record_load);
}

void standby_loading_note(struct standby_loading *self, const struct standby_job *round,
                          bool leads) {
    const json_t *retry = json_object_get(self->retries, round->space);
    const json_int_t resumed = json_integer_value(json_object_get(round->answer, "resumedBeat"));
    if (!leads || round->trouble[0] || !standby_is_active_here(round) ||
        round->record.is_restored) {
        json_object_del(self->retries, round->space);
        json_object_del(self->waiting, round->space);
        return;
    }
    if (self->space && strcmp(self->space, round->space) == 0) return;
    const bool has_resumed = resumed && (uint64_t)resumed != round->record.refilled_beat;
    if (retry && !has_resumed &&
        (!json_integer_value(retry) || now_s(self) < json_integer_value(retry)))
        return;
    json_object_set_new(self->retries, round->space, json_integer(0));
    json_object_set_new(self->waiting, round->space, json_integer(resumed));
    space_begin(self);
}

struct standby_loading *standby_loading_open(const struct broker_admin_site *site) {
    struct standby_loading *self = RT_NEW(struct standby_loading);
    self->job.failed = on_failed;
    self->retries = json_object();
    self->waiting = json_object();
    standby_job_init(&self->job, site, &self->is_closing);
    return self;
}

void standby_loading_close(struct standby_loading *self, struct rt_task *closed) {
    self->is_closing = true;
    self->closed = closed;
    if (!self->space) return loading_free(self);
    if (self->is_requesting) broker_peer_request_cancel(&self->request);
    standby_job_cancel(&self->job);
}
