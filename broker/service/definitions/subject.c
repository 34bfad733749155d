#include "broker/service/definitions/subject.h"

#include "broker/service/queue_names.h"
#include "broker/topic/topic.h"

static void on_record_access_failed(struct broker_steps *steps, enum broker_manage_error error,
                                    const char *why) {
    (void)error;
    subject_end(rt_container_of(steps, struct subject, steps), RT_EFAILED, why);
}

struct subject *subject_new(struct broker_definition_worker *worker) {
    struct subject *self = worker->state = RT_NEW(struct subject);
    self->worker = worker;
    self->steps = (struct broker_steps){.service = worker->service,
                                        .arena = &self->arena,
                                        .is_stopping = &self->is_canceled,
                                        .refused = on_record_access_failed};
    broker_principal_init(&self->principal, worker->service, NULL);
    broker_principal_assume_broker(&self->principal);
    return self;
}

void subject_end(struct subject *self, rt_err err, const char *why) {
    self->worker->state = NULL;
    broker_definition_operation_done(self->worker, err, why);
    broker_manage_fini(&self->request);
    broker_principal_fini(&self->principal);
    json_decref(self->record.properties);
    json_decref(self->names);
    json_decref(self->scratch);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

void subject_cancel(struct broker_definition_worker *worker) {
    struct subject *self = worker->state;
    if (!self) return;
    self->is_canceled = true;
    broker_steps_cancel(&self->steps);
    if (self->is_asking) broker_peer_request_cancel(&self->http);
}

// MANAGING

static void on_manage_request_done(struct broker_manage_request *request) {
    struct subject *self = rt_container_of(request, struct subject, request);
    self->next(self);
}

static void manage_request_start(struct subject *self, struct broker_manage_request request,
                                 void (*done)(struct broker_manage_request *request)) {
    broker_manage_fini(&self->request);
    self->request = request;
    self->request.topic = self->name.full;
    self->request.is_vouched = true;
    self->request.done = done;
    if (self->is_canceled) return subject_end(self, RT_ECANCELED, NULL);
    broker_manage_start(&self->request, &self->principal);
}

void subject_start_manage_request(struct subject *self, struct broker_manage_request request,
                                  subject_fn *next) {
    self->next = next;
    manage_request_start(self, request, on_manage_request_done);
}

// LISTING

static void on_topics_listed(struct broker_wholes_query *query, rt_err err,
                             const struct rt_bytes *locals, size_t count) {
    struct subject *self = rt_container_of(query, struct subject, wholes);
    if (err) return subject_end(self, err, NULL);
    self->names = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(self->names,
                              json_stringn((const char *)locals[i].data, locals[i].size));
    self->next(self);
}

void subject_list_topics(struct subject *self, subject_fn *next) {
    self->next = next;
    self->wholes.done = on_topics_listed;
    broker_survey_topic_names(self->worker->service, self->worker->space, &self->wholes);
}

// READING: the record, then the list of clusters in the topic's local or else global policies

bool subject_set_topic_name(struct subject *self, struct rt_bytes local) {
    const char *full = rt_arena_print(&self->arena, "persistent://%s/%.*s", self->worker->space,
                                      (int)local.size, (const char *)local.data);
    return !broker_name_parse(rt_bytes_of(full), &self->name) &&
           rt_bytes_equal(self->name.local, local) && self->name.partition < 0 &&
           !broker_topic_is_internal(&self->name);
}

static void policies_read(struct subject *self, bool is_global);

static void on_topic_policies_read(struct broker_manage_request *request) {
    struct subject *self = rt_container_of(request, struct subject, request);
    const json_t *listed = json_object_get(request->result.value, "replicationClusters");
    if (request->result.error) return subject_end(self, RT_EFAILED, request->result.why);
    if (!json_array_size(listed) && !request->is_global) return policies_read(self, true);
    self->is_apart = !broker_definition_list_covers(listed, self->worker->clusters);
    self->next(self);
}

static void policies_read(struct subject *self, bool is_global) {
    const struct broker_manage_request request = {.action = BROKER_MANAGE_READ_POLICIES,
                                                  .is_global = is_global};
    manage_request_start(self, request, on_topic_policies_read);
}

static void on_topic_record_read(struct broker_record_watch *watch, rt_err err,
                                 const struct broker_topic_record *record) {
    struct subject *self = rt_container_of(watch, struct subject, watch);
    broker_record_watch_end(watch);
    if (err && err != RT_ENOTFOUND) return subject_end(self, err, NULL);
    self->exists = !err;
    if (err) return self->next(self);
    self->record = *record;
    json_incref(record->properties);
    self->is_apart = broker_queue_deletion_refusal(record->properties) != NULL;
    if (self->is_apart) return self->next(self);
    policies_read(self, false);
}

void subject_read_topic(struct subject *self, subject_fn *next) {
    self->next = next;
    self->watch.read = on_topic_record_read;
    broker_record_watch_start(&self->watch, self->worker->service, &self->name);
}
