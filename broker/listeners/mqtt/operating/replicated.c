// A namespace's rules and permission patterns, as two kinds of definitions that are replicated to
// its other clusters. Each kind has one key: its member's name in the document. Former rules are
// not replicated, since they name positions in this cluster's topics.
#include "broker/listeners/mqtt/operating/job.h"
#include "broker/listeners/mqtt/rules/value.h"
#include "broker/service/definitions/definitions.h"
#include "broker/service/manage/steps.h"

struct operation {
    struct broker_steps steps;
    struct broker_definition_worker *worker;
    struct broker_operator_call call;
    struct rt_arena arena;
};

static void operation_end(struct operation *self, rt_err err, const char *why) {
    self->worker->state = NULL;
    broker_definition_operation_done(self->worker, err, why);
    broker_steps_end(&self->steps);
}

static void on_operation_refused(struct broker_steps *steps, enum broker_manage_error error,
                                 const char *why) {
    (void)error;
    operation_end(rt_container_of(steps, struct operation, steps), RT_EFAILED, why);
}

static struct operation *operation_new(struct broker_definition_worker *worker) {
    struct operation *self = worker->state = RT_NEW(struct operation);
    self->worker = worker;
    broker_steps_open(&self->steps, worker->service, &self->arena, NULL);
    self->steps.refused = on_operation_refused;
    return self;
}

static void worker_close(struct broker_definition_worker *worker) {
    struct operation *self = worker->state;
    if (!self) return;
    if (self->call.abandon) self->call.abandon(&self->call);
    operation_end(self, RT_ECANCELED, NULL);
}

// Returns the members that the key stands for, with null for each member that `document` lacks.
static json_t *document_fields_for_key(const char *key, const json_t *document) {
    json_t *members = json_pack("{sO?}", key, json_object_get(document, key));
    if (strcmp(key, "rules") == 0)
        json_object_set_new(members, "rulesSetBy",
                            json_pack("O?", json_object_get(document, "rulesSetBy")));
    return members;
}

// READING

static void on_document_read(struct broker_steps *steps, rt_err err) {
    struct operation *self = rt_container_of(steps, struct operation, steps);
    if (err) return operation_end(self, err == RT_ENOTFOUND ? RT_OK : err, NULL);
    json_t *document = broker_steps_record(steps);
    if (!document) return;
    if (json_object_get(document, self->worker->key))
        self->worker->value = document_fields_for_key(self->worker->key, document);
    json_decref(document);
    operation_end(self, RT_OK, NULL);
}

// Serves only this kind's own key: rules and patterns are separate kinds, and only one is
// replicated by default.
static void definition_read(struct broker_definition_worker *worker, const char *key) {
    if (strcmp(worker->key, key) != 0)
        return broker_definition_operation_done(worker, RT_ENOTFOUND, NULL);
    struct operation *self = operation_new(worker);
    self->steps.path = rt_arena_print(&self->arena, BROKER_DOCUMENTS_PATH "/%s/" MQTT_DOCUMENT_NAME,
                                      worker->space);
    broker_steps_read_current(&self->steps, on_document_read);
}

// APPLYING. A rule for another tenant's topic is suspended in this cluster, unless the role that
// set it may use the topic.

static void on_definition_stored(struct broker_operator_call *call, enum broker_manage_error error,
                                 const char *why, json_t *answer) {
    json_decref(answer);
    operation_end(rt_container_of(call, struct operation, call), error ? RT_EFAILED : RT_OK, why);
}

static void definition_apply(struct broker_definition_worker *worker) {
    struct operation *self = operation_new(worker);
    self->call = (struct broker_operator_call){
        .operation = "replication", .space = worker->space, .done = on_definition_stored};
    struct mqtt_job *job = mqtt_job_new(worker->context, &self->call);
    mqtt_job_store_document_fields(job, document_fields_for_key(worker->key, worker->value));
}

// THE KINDS

static void definition_key_list(struct broker_definition_worker *worker, const char *key) {
    broker_definition_found(worker, key);
    broker_definition_operation_done(worker, RT_OK, NULL);
}

static void rules_list(struct broker_definition_worker *worker) {
    definition_key_list(worker, "rules");
}

static void rules_read(struct broker_definition_worker *worker) {
    definition_read(worker, "rules");
}

static void permissions_list(struct broker_definition_worker *worker) {
    definition_key_list(worker, "permissions");
}

static void permissions_read(struct broker_definition_worker *worker) {
    definition_read(worker, "permissions");
}

void mqtt_replicated_kinds_register(struct mqtt_server *server) {
    static const struct broker_definition_kind kinds[] = {{.name = MQTT_RULES_KIND,
                                                           .close = worker_close,
                                                           .list = rules_list,
                                                           .read = rules_read,
                                                           .apply = definition_apply},
                                                          {.name = MQTT_PERMISSIONS_KIND,
                                                           .is_optional = true,
                                                           .close = worker_close,
                                                           .list = permissions_list,
                                                           .read = permissions_read,
                                                           .apply = definition_apply}};
    for (size_t i = 0; !server->index && i < sizeof(kinds) / sizeof(kinds[0]); i++)
        broker_definitions_register(server->service, &kinds[i], server);
}
