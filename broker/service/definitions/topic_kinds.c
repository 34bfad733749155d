// The configs and settings of topics, and their deletions. The key is the topic's local name. All
// configs of a topic are one value, since a mix of old and new ones could delete messages.
#include "broker/config/config.h"
#include "broker/records/topic_identity.h"
#include "broker/service/definitions/kinds.h"
#include "broker/service/definitions/state.h"
#include "broker/service/definitions/subject.h"

static void topic_read(struct broker_definition_worker *worker, subject_fn *next) {
    struct subject *self = subject_new(worker);
    if (subject_set_topic_name(self, rt_bytes_of(worker->key)))
        return subject_read_topic(self, next);
    subject_end(self, RT_ENOTFOUND, NULL);
}

static void on_manage_request_done(struct subject *self) {
    const struct broker_manage_result *result = &self->request.result;
    rt_err err = result->error == BROKER_MANAGE_NOT_FOUND ? RT_ENOTFOUND : RT_EFAILED;
    subject_end(self, result->error ? err : RT_OK, result->why);
}

// CONFIGS

// Returns whether this cluster has its own configs of the topic. A configuration store of several
// clusters has one record of a partitioned topic for all of them.
static bool has_own_configs(const struct subject *self) {
    return self->exists && !self->is_apart &&
           !(self->record.partitions && self->worker->service->config->locations.shared);
}

static void on_topics_listed(struct subject *self) {
    for (size_t i = 0; i < json_array_size(self->names); i++)
        broker_definition_found(self->worker, json_string_value(json_array_get(self->names, i)));
    subject_end(self, RT_OK, NULL);
}

static void topics_list(struct broker_definition_worker *worker) {
    subject_list_topics(subject_new(worker), on_topics_listed);
}

static void configs_report(struct subject *self) {
    struct broker_definition_worker *worker = self->worker;
    if (!has_own_configs(self)) return subject_end(self, RT_ENOTFOUND, NULL);
    worker->value = broker_topic_shared_properties(self->record.properties);
    worker->made_ms = self->record.made_ms;
    worker->is_copy = json_object_get(self->record.properties, BROKER_TOPIC_COPY_OF) != NULL;
    subject_end(self, RT_OK, NULL);
}

static void configs_read(struct broker_definition_worker *worker) {
    topic_read(worker, configs_report);
}

static void configs_set(struct subject *self) {
    json_t *wanted = broker_topic_shared_properties(self->worker->value), *value;
    const char *key;
    self->scratch = wanted;
    if (!has_own_configs(self)) return subject_end(self, RT_ENOTFOUND, NULL);
    if (!json_equal(wanted, self->worker->value))
        return subject_end(self, RT_EINVAL, "the value is no set of configs");
    json_t *changes = broker_topic_shared_properties(self->record.properties);
    json_object_foreach(changes, key, value) json_object_set_new(changes, key, json_null());
    json_object_update(changes, wanted);
    const struct broker_manage_request request = {.action = BROKER_MANAGE_SET_PROPERTIES,
                                                  .value = json_deep_copy(changes)};
    json_decref(changes);
    subject_start_manage_request(self, request, on_manage_request_done);
}

static void configs_apply(struct broker_definition_worker *worker) {
    topic_read(worker, configs_set);
}

const struct broker_definition_kind definitions_of_topics = {.name = BROKER_KIND_TOPICS,
                                                             .is_one_way = true,
                                                             .close = subject_cancel,
                                                             .list = topics_list,
                                                             .read = configs_read,
                                                             .apply = configs_apply};

// DELETIONS

static void on_topic_deleted(struct subject *self) {
    enum broker_manage_error error = self->request.result.error;
    if (error != BROKER_MANAGE_NOT_FOUND && error != BROKER_MANAGE_WRONG_KIND &&
        error != BROKER_MANAGE_EXISTS) {
        if (!error)
            rt_log_info("broker", "deleted a topic that another cluster has deleted topic=%.*s",
                        (int)self->name.full.size, (const char *)self->name.full.data);
        return on_manage_request_done(self);
    }
    subject_end(self, RT_OK, NULL);
}

// Declines another cluster's deletion. The topic is then replicated again, unless its messages
// could end up in a new topic of the same name there.
static void deletion_decline(struct subject *self) {
    struct broker_definition_worker *worker = self->worker;
    const struct broker_definition *configs =
        definitions_find(definitions_worker_table(worker), BROKER_KIND_TOPICS, worker->key);
    worker->takes_back = !configs || !configs->value;
    subject_end(
        self, worker->takes_back ? RT_OK : RT_EREFUSED,
        "another cluster has deleted it before this one shared that or was adopted, and may have "
        "created it again; save its messages, and delete it here with 'geminga admin topics'");
}

// Deletes even a topic that reads as missing, as a partitioned one does after an interrupted
// deletion. The request checks the identity again when it marks the record.
static void topic_delete(struct subject *self) {
    const char *cluster = broker_service_cluster(self->worker->service);
    self->scratch = broker_topic_identity(self->record.properties, self->record.made_ms, cluster);
    if (self->exists &&
        (self->is_apart || !broker_deletion_covers(self->worker->value, self->scratch)))
        return subject_end(self, RT_OK, NULL);
    if (self->is_canceled) return subject_end(self, RT_ECANCELED, NULL);
    if (self->exists && broker_definition_state(self->worker, self->worker->key).is_late)
        return deletion_decline(self);
    bool is_plain = self->exists && !self->record.partitions;
    const struct broker_manage_request request = {
        .action = is_plain ? BROKER_MANAGE_DELETE_PLAIN : BROKER_MANAGE_DELETE_PARTITIONED,
        .value = json_deep_copy(self->worker->value),
        .is_forced = true};
    subject_start_manage_request(self, request, on_topic_deleted);
}

static void deletion_apply(struct broker_definition_worker *worker) {
    topic_read(worker, topic_delete);
}

static bool always_has_messages(const char *key) {
    (void)key;
    return true;
}

const struct broker_definition_kind definitions_of_deletions = {.name = BROKER_KIND_DELETIONS,
                                                                .has_messages = always_has_messages,
                                                                .close = subject_cancel,
                                                                .apply = deletion_apply};
