// A definition has the key and the value of a record. Replication never replaces or removes a
// schema, and a record waits until the schemas that it names have arrived.
#include "broker/listeners/registry/replication.h"

#include "broker/listeners/registry/store.h"

struct replica {
    struct broker_definition_worker *worker;
    struct registry_store *store;
    struct registry_wait wait;
    void (*operation)(struct replica *self);  // NULL: none is in flight
};

static void operation_end(struct replica *self, rt_err err, const char *why) {
    registry_store_leave(&self->wait);
    self->operation = NULL;
    broker_definition_operation_done(self->worker, err, why);
}

static void on_store_ready(struct registry_wait *wait, rt_err err) {
    struct replica *self = rt_container_of(wait, struct replica, wait);
    if (err)
        operation_end(self, RT_EAGAIN, NULL);
    else if (json_object_size(self->store->model.damaged))
        operation_end(self, RT_ECORRUPT, "a record of the schema registry cannot be read");
    else
        self->operation(self);
}

static void on_changes_written(struct registry_wait *wait, rt_err err) {
    operation_end(rt_container_of(wait, struct replica, wait), err, err ? rt_err_text(err) : NULL);
}

// LISTING AND READING

static void keys_list(struct replica *self) {
    json_t *records = self->store->model.records;
    for (void *at = json_object_iter(records); at; at = json_object_iter_next(records, at))
        broker_definition_found(self->worker, json_object_iter_key(at));
    operation_end(self, RT_OK, NULL);
}

static void worker_list(struct broker_definition_worker *worker) {
    struct replica *self = worker->state;
    self->operation = keys_list;
    registry_store_sync(self->store, &self->wait);
}

static void key_read(struct replica *self) {
    self->worker->value =
        json_deep_copy(json_object_get(self->store->model.records, self->worker->key));
    operation_end(self, RT_OK, NULL);
}

static void worker_read(struct broker_definition_worker *worker) {
    struct replica *self = worker->state;
    self->operation = key_read;
    registry_store_sync(self->store, &self->wait);
}

// APPLYING

// Fails with RT_EEXIST if the id has another schema here, and with RT_ENOTFOUND if it has none yet.
static rt_err referenced_schema_check(const struct registry_model *model, const json_t *user) {
    if (registry_schema_of(model, user)) return RT_OK;
    return registry_schema_by_id(model, registry_int(user, "id")) ? RT_EEXIST : RT_ENOTFOUND;
}

static void key_apply(struct replica *self) {
    const struct registry_model *model = &self->store->model;
    const char *key = self->worker->key;
    json_t *value = self->worker->value;
    const json_t *local = json_object_get(model->records, key);
    const json_t *references = json_object_get(value, "references");
    const bool keeps_local = registry_has_text(local, "kind", "schema");
    rt_err err = RT_OK;
    if (value && strcmp(registry_key_of(value).text, key) != 0)
        return operation_end(self, RT_EINVAL, "it is no record of this release's schema registry");
    if (value && (keeps_local || registry_has_text(value, "kind", "version")))
        err = referenced_schema_check(model, value);
    for (size_t i = 0; !err && i < json_array_size(references); i++)
        err = referenced_schema_check(model, json_array_get(references, i));
    if (err)
        return operation_end(self, err, "the clusters have different schemas with the same id");
    if (keeps_local || (value ? json_equal(value, local) : !local))
        return operation_end(self, RT_OK, NULL);
    registry_store_write(&self->wait, json_pack("{s:O?}", key, value));
}

static void worker_apply(struct broker_definition_worker *worker) {
    struct replica *self = worker->state;
    self->operation = key_apply;
    registry_store_await_write_turn(self->store, &self->wait);
}

// THE WORKER

static void on_record_changed(void *observer, const char *key) {
    broker_definition_changed(observer, key);
}

static void worker_open(struct broker_definition_worker *worker) {
    struct replica *self = worker->state = RT_NEW(struct replica);
    self->worker = worker;
    self->wait = (struct registry_wait){.ready = on_store_ready, .written = on_changes_written};
    self->store = registry_store_hold(worker->context, worker->space);
    self->store->changed = on_record_changed;
    self->store->observer = worker;
}

static void worker_close(struct broker_definition_worker *worker) {
    struct replica *self = worker->state;
    self->store->changed = NULL;
    if (self->operation) operation_end(self, RT_ECANCELED, NULL);
    registry_store_release(self->store);
    rt_free(self);
}

// Records in topics cannot be read without their schema.
static bool is_needed_to_read_messages(const char *key) {
    (void)key;
    return true;
}

const struct broker_definition_kind registry_definitions = {.name = "schemas",
                                                            .has_messages =
                                                                is_needed_to_read_messages,
                                                            .open = worker_open,
                                                            .close = worker_close,
                                                            .list = worker_list,
                                                            .read = worker_read,
                                                            .apply = worker_apply};
