#include "broker/http/standby/loading.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/partitions.h"
#include "broker/service/manage/management.h"
#include "broker/tenant_name.h"
#include "runtime/log.h"

enum { RETRY_S = 60, LIST_PATIENCE_MS = 15000 };
// The first check makes the replicators connect again, so a second one follows after this pause.
enum { RECHECK_MS = 1000 };

struct standby_loading {
    struct standby_job job;
    // By namespace: the second of the loop in which a failed loading is repeated, or 0. A namespace
    // is absent until its topics are compared.
    json_t *retries;
    json_t *waiting;   // by namespace: [epoch, the standby's `resumedBeat`]
    json_t *reported;  // the namespaces about whose refills the log is quiet
    json_int_t quiet_until_s;

    struct {
        json_t *unchecked;                       // its namespaces, as keys
        json_t *refilled;                        // like `waiting`; they have passed the check
        char peer[BROKER_STANDBY_NAME_MAX + 1];  // "": no tenant is being checked
        bool is_held;                            // one of them may lack messages
        char *unpromoted;  // one whose active cluster is the restored one; or NULL
    } tenant;

    char *space;  // NULL: it is idle
    uint64_t epoch, resumed_beat;
    standby_step *loaded;  // its first step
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
    json_decref(self->reported);
    json_decref(self->tenant.unchecked);
    json_decref(self->tenant.refilled);
    rt_arena_fini(&self->arena);
    rt_free(self->tenant.unpromoted);
    rt_free(self->space);
    rt_free(self);
}

static void space_begin(struct standby_loading *self);

static void wait_report(struct standby_loading *self) {
    if (now_s(self) >= self->quiet_until_s) {
        json_object_clear(self->reported);
        self->quiet_until_s = now_s(self) + RETRY_S;
    }
    if (json_object_get(self->reported, self->space)) return;
    json_object_set_new(self->reported, self->space, json_null());
    rt_log_warn("broker", "the standby takes no positions until it is refilled namespace=%s why=%s",
                self->space, self->failure);
}

static void space_end(struct standby_job *job) {
    struct standby_loading *self = loading_of(job);
    if (self->is_closing) return loading_free(self);
    if (self->failure[0] && (self->tenant.peer[0] || loads_all(self))) {
        self->tenant.is_held |= self->tenant.peer[0] != '\0';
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

// An operator promotes the namespaces of a lost cluster one by one.
static void on_refilled(struct standby_job *job) {
    struct standby_loading *self = loading_of(job);
    if (!self->tenant.unpromoted || job->record.forced_epoch != self->epoch || !is_due(self))
        return beat_store(job);
    failure_note(self, self->tenant.unpromoted, "it needs 'geminga region promote', too");
    space_end(job);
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
    if (!self->failure[0])
        json_object_set_new(
            self->tenant.refilled, self->space,
            json_pack("[II]", (json_int_t)self->epoch, (json_int_t)self->resumed_beat));
    standby_pause(&self->job, 0, space_end);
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

// THE SIBLINGS of a namespace are the other standby namespaces of its tenant.

// The other cluster may get such a namespace much later, or never. A gateway's 404 has no reason.
static bool is_unpaired(const struct standby_job *job) {
    const char *peer = json_string_value(json_object_get(job->answer, "peer"));
    if (job->status == 404) return json_object_get(job->answer, "reason") != NULL;
    return peer && strcmp(peer, job->site->cluster) != 0;
}

static void on_sibling_exchanged(struct standby_job *job) {
    struct standby_loading *self = loading_of(job);
    if (is_unpaired(job)) return space_end(job);
    if (job->trouble[0]) failure_note(self, "its record", job->trouble);
    if (!self->tenant.unpromoted && strcmp(job->record.active, job->peer) == 0 &&
        json_is_true(json_object_get(job->answer, "isRestored")))
        self->tenant.unpromoted = rt_strdup(self->space);
    self->epoch = job->record.epoch;
    self->resumed_beat = (uint64_t)json_integer_value(json_object_get(job->answer, "resumedBeat"));
    if (self->failure[0] || job->record.is_restored || !is_due(self)) return space_end(job);
    json_object_del(self->waiting, self->space);
    standby_list(job, on_listed);
}

static void on_sibling(struct standby_job *job) {
    if (!job->record.active[0] || strcmp(job->peer, loading_of(job)->tenant.peer) != 0)
        return space_end(job);
    standby_exchange(job, on_sibling_exchanged);
}

static const char *tenant_of(struct standby_job *job) {
    return rt_arena_text(&job->arena, broker_tenant_of(rt_bytes_of(job->space)));
}

static void on_siblings(struct broker_steps *steps, rt_err err) {
    struct standby_job *job = rt_container_of(steps, struct standby_job, steps);
    json_t *unchecked = loading_of(job)->tenant.unchecked;
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    const char *tenant = tenant_of(job);
    for (size_t i = 0; i < steps->record.name_count; i++) {
        const struct rt_bytes name = steps->record.names[i];
        const char *space = rt_arena_print(steps->arena, "%s/%.*s", tenant, (int)name.size,
                                           (const char *)name.data);
        if (strcmp(space, job->space) != 0) json_object_set_new(unchecked, space, json_null());
    }
    standby_list(job, on_listed);
}

// THE NAMESPACES, one at a time

static void on_record(struct standby_job *job) {
    struct standby_loading *self = loading_of(job);
    self->epoch = job->record.epoch;
    if (!standby_is_active_here(job) || !job->peer[0]) return space_end(job);
    if (!loads_all(self)) return standby_list(job, on_listed);
    memcpy(self->tenant.peer, job->peer, sizeof(job->peer));
    self->tenant.is_held = false;
    rt_free(self->tenant.unpromoted);
    self->tenant.unpromoted = NULL;
    if (broker_steps_path(&job->steps, BROKER_STANDBY_PATH "/%s", tenant_of(job)))
        broker_steps_list(&job->steps, on_siblings);
}

static void record_load(struct standby_job *job) {
    standby_load(job, loading_of(job)->loaded);
}

// Begins with the first of these namespaces, and removes it. Returns false if there is none.
static bool space_take(struct standby_loading *self, json_t *spaces, standby_step *loaded) {
    const char *space = json_object_iter_key(json_object_iter(spaces));
    if (!space) return false;
    const json_t *noted = json_object_get(spaces, space);
    self->job.space = self->space = rt_strdup(space);
    self->epoch = (uint64_t)json_integer_value(json_array_get(noted, 0));
    self->resumed_beat = (uint64_t)json_integer_value(json_array_get(noted, 1));
    self->loaded = loaded;
    self->failure[0] = '\0';
    self->has_checked = false;
    json_object_del(spaces, self->space);
    standby_pause(&self->job, 0, record_load);
    return true;
}

static void space_begin(struct standby_loading *self) {
    if (self->space || space_take(self, self->tenant.unchecked, on_sibling)) return;
    self->tenant.peer[0] = '\0';
    if (self->tenant.is_held) json_object_clear(self->tenant.refilled);
    if (!space_take(self, self->tenant.refilled, on_refilled))
        (void)space_take(self, self->waiting, on_record);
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
    json_object_set_new(self->waiting, round->space,
                        json_pack("[II]", (json_int_t)round->record.epoch, resumed));
    space_begin(self);
}

struct standby_loading *standby_loading_open(const struct broker_admin_site *site) {
    struct standby_loading *self = RT_NEW(struct standby_loading);
    self->job.failed = on_failed;
    self->retries = json_object();
    self->waiting = json_object();
    self->reported = json_object();
    self->tenant.unchecked = json_object();
    self->tenant.refilled = json_object();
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
