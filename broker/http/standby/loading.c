#include "broker/http/standby/loading.h"

#include "broker/service/manage/management.h"
#include "runtime/text/suffix.h"

static struct standby_loading *loading_of(struct broker_steps *steps) {
    return rt_container_of(steps, struct standby_loading, steps);
}

// REQUESTS to the own admin API

static void ask(struct standby_loading *self, const char *method, const char *path,
                void (*done)(struct broker_peer_request *request)) {
    const struct broker_service *service = self->job->site->service;
    const struct broker_management *management = service->management;
    if (*self->steps.is_stopping || !management->own_urls.web)
        return self->done(self, "the broker does not serve");
    self->request = (struct broker_peer_request){
        .done = done,
        .method = method,
        .url = broker_peer_url(&management->peers, &management->own_urls),
        .path = path};
    self->is_requesting = true;
    broker_peer_request_send(&self->request, &management->peers, service->loop, &self->arena);
}

static void on_checked(struct broker_peer_request *request) {
    struct standby_loading *self = rt_container_of(request, struct standby_loading, request);
    const char *why = "the answer of a broker cannot be read";
    json_t *findings = NULL;
    self->is_requesting = false;
    if (!broker_peer_is_ok(request))
        (void)broker_peer_refusal(request, &why);
    else if (!broker_json_parse(request->body, &findings, NULL))
        why = json_string_value(json_object_get(findings, "objection"));
    if (!why && self->lacks_partitions) why = "the partitions of a topic cannot be created";
    self->done(self, why);
    json_decref(findings);
}

static void topic_next(struct standby_loading *self);

// A topic that is being deleted is refused.
static void on_created(struct broker_peer_request *request) {
    struct standby_loading *self = rt_container_of(request, struct standby_loading, request);
    self->is_requesting = false;
    self->lacks_partitions |=
        !broker_peer_is_ok(request) && request->status != 404 && request->status != 409;
    topic_next(self);
}

// A check loads each topic that it asks.
static void topic_next(struct standby_loading *self) {
    const char *space = self->job->space;
    const char *name = json_object_iter_key(json_object_iter(self->bare));
    rt_arena_clear(&self->arena);
    if (!name)
        return ask(
            self, "GET",
            rt_arena_print(&self->arena, "/admin/v2/namespaces/%s/standby/check?check=open", space),
            on_checked);
    const char *path = rt_arena_print(
        &self->arena, "/admin/v2/persistent/%s/%s/createMissedPartitions", space, name);
    json_object_del(self->bare, name);
    ask(self, "POST", path, on_created);
}

// FINDING THE TOPICS WITHOUT PARTITIONS. The replicator of any partition creates all.

static void on_logs(struct broker_steps *steps, rt_err err) {
    struct standby_loading *self = loading_of(steps);
    if (err && err != RT_ENOTFOUND) return self->done(self, rt_err_text(err));
    for (size_t i = 0; !err && i < steps->record.name_count; i++) {
        struct rt_bytes name = steps->record.names[i];
        while (name.size && name.data[name.size - 1] >= '0' && name.data[name.size - 1] <= '9')
            name.size--;
        if (rt_bytes_ends_with(name, "-partition-"))
            json_object_deln(self->bare, (const char *)name.data,
                             name.size - strlen("-partition-"));
    }
    topic_next(self);
}

static void on_partitioned(struct broker_steps *steps, rt_err err) {
    struct standby_loading *self = loading_of(steps);
    if (err && err != RT_ENOTFOUND) return self->done(self, rt_err_text(err));
    for (size_t i = 0; !err && i < steps->record.name_count; i++)
        json_object_setn_new(self->bare, (const char *)steps->record.names[i].data,
                             steps->record.names[i].size, json_null());
    if (broker_steps_path(steps, "/managed-ledgers/%s/persistent", self->job->space))
        broker_steps_list(steps, on_logs);
}

static void on_refused(struct broker_steps *steps, enum broker_manage_error error,
                       const char *why) {
    (void)error;
    loading_of(steps)->done(loading_of(steps), why);
}

void standby_loading_start(struct standby_loading *self, struct standby_job *job,
                           standby_loaded_fn *done) {
    standby_loading_fini(self);
    *self = (struct standby_loading){.job = job,
                                     .done = done,
                                     .steps = {.service = job->site->service,
                                               .arena = &self->arena,
                                               .is_stopping = job->steps.is_stopping,
                                               .refused = on_refused},
                                     .bare = json_object()};
    if (broker_steps_path(&self->steps, "/admin/partitioned-topics/%s/persistent", job->space))
        broker_steps_list(&self->steps, on_partitioned);
}

void standby_loading_cancel(struct standby_loading *self) {
    if (self->job) broker_steps_cancel(&self->steps);
    if (self->is_requesting) broker_peer_request_cancel(&self->request);
}

void standby_loading_fini(struct standby_loading *self) {
    json_decref(self->bare);
    rt_arena_fini(&self->arena);
}
