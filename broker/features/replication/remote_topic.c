#include "broker/features/replication/remote_topic.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/features/features.h"
#include "broker/records/definition.h"
#include "broker/records/partitions.h"
#include "broker/records/topic_identity.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/properties.h"
#include "runtime/log.h"

static void check_end(struct replication_remote_topic *self, const char *why) {
    rt_buf_fini(&self->request.answer);
    rt_arena_fini(&self->arena);
    json_decref(self->identity);
    json_decref(self->deletion);
    self->identity = self->deletion = NULL;
    self->done(self, why);
}

// The path of the topic in the admin API; for a partition that of the partitioned topic.
static void path_print(const struct replication_remote_topic *self, struct rt_buf *path) {
    const struct broker_name *name = &self->topic->name;
    rt_buf_print(path, "/admin/v2/%spersistent/%.*s/%.*s/", name->is_persistent ? "" : "non-",
                 (int)name->tenant.size, (const char *)name->tenant.data, (int)name->space.size,
                 (const char *)name->space.data);
    broker_name_encode(self->partitions ? broker_name_base_local(name) : name->local, path);
}

static void on_reply(struct replication_web_request *request);

static json_t *topic_configs_json(const struct replication_remote_topic *self) {
    const struct broker_log_configs configs = broker_topic_log_configs(self->topic);
    json_t *all = self->has_created ? broker_topic_own_properties(self->topic) : json_object(),
           *value;
    const char *key;
    void *next;
    json_object_foreach_safe(all, next, key, value) {
        if (!rt_bytes_starts_with(rt_bytes_of(key), RT_BYTES_LITERAL(BROKER_LOG_CONFIG_PREFIX)))
            json_object_del(all, key);
    }
    int64_t retention_ms = configs.deletes ? configs.retention_ms : -1;
    if (retention_ms == BROKER_LOG_UNSET) retention_ms = configs.default_retention_ms;
    json_object_set_new(all, BROKER_LOG_SOURCE_RETENTION, json_sprintf("%" PRId64, retention_ms));
    return all;
}

// Prints the body of the creation request. It includes the topic's configs, so that the topic never
// exists there without them.
static void creation_body_print(const struct replication_remote_topic *self, struct rt_buf *body) {
    json_t *all = broker_topic_own_properties(self->topic);
    json_t *value = broker_topic_shared_properties(all);
    if (self->partitions)
        value =
            json_pack("{sI so}", "partitions", (json_int_t)self->partitions, "properties", value);
    rt_json_print(value, body);
    json_decref(value);
    json_decref(all);
}

static void body_print(const struct replication_remote_topic *self, struct rt_buf *body) {
    if (self->step == TOPIC_CREATING && self->knows_identities) {
        creation_body_print(self, body);
    } else if (self->step == TOPIC_CONFIGURING) {
        json_t *configs = topic_configs_json(self);
        rt_json_print(configs, body);
        json_decref(configs);
    } else if (self->partitions && (self->step == TOPIC_CREATING || self->step == TOPIC_GROWING)) {
        rt_buf_print(body, "%u", self->partitions);
    }
    rt_buf_append(body, RT_BYTES("", 1));
}

static void identity_parameter_print(const struct replication_remote_topic *self,
                                     const char *before, const char *member, struct rt_buf *path) {
    rt_buf_print(path, "%s", before);
    broker_name_encode(rt_bytes_of(json_string_value(json_object_get(self->identity, member))),
                       path);
}

static void step_request_send(struct replication_remote_topic *self,
                              enum replication_topic_step step) {
    static const char *const methods[] = {
        [TOPIC_IDENTIFYING] = "GET", [TOPIC_COMPARING] = "GET",       [TOPIC_CREATING] = "PUT",
        [TOPIC_GROWING] = "POST",    [TOPIC_READING_CONFIGS] = "GET", [TOPIC_CONFIGURING] = "PUT"};
    struct rt_buf path = {0}, body = {0};
    self->step = step;
    path_print(self, &path);
    if (step == TOPIC_IDENTIFYING)
        identity_parameter_print(self, "/identity?cluster=", "cluster", &path);
    else if (step >= TOPIC_READING_CONFIGS)
        rt_buf_print(&path, "/properties");
    else if (step == TOPIC_COMPARING || self->partitions)
        rt_buf_print(&path, "/partitions");
    // Without this flag the other cluster would forward the request back to this one.
    if (step == TOPIC_CREATING) rt_buf_print(&path, "?createLocalTopicOnly=true");
    if (step == TOPIC_CREATING && self->knows_identities)
        identity_parameter_print(self, "&copyOf=", "id", &path);
    if (step == TOPIC_GROWING) rt_buf_print(&path, "?updateLocalTopicOnly=true");
    rt_buf_append(&path, RT_BYTES("", 1));
    body_print(self, &body);
    rt_buf_fini(&self->request.answer);
    self->request.done = on_reply;
    replication_web_request(&self->request, self->topic->loop, self->cluster, methods[step],
                            (const char *)path.data, (const char *)body.data);
    rt_buf_fini(&path);
    rt_buf_fini(&body);
}

static void refusal_handle(struct replication_remote_topic *self) {
    static const char *const requests[] = {
        [TOPIC_IDENTIFYING] = "identify the topic",  [TOPIC_COMPARING] = "read partitions",
        [TOPIC_CREATING] = "create the topic",       [TOPIC_GROWING] = "add partitions",
        [TOPIC_READING_CONFIGS] = "read properties", [TOPIC_CONFIGURING] = "set properties"};
    int status = self->request.status;
    json_t *answer = NULL;
    RT_IGNORE(rt_json_parse(rt_buf_bytes(&self->request.answer), &answer,
                            NULL));  // then it has no reason
    const char *reason = json_string_value(json_object_get(answer, "reason"));
    if (self->request.lacks_token)
        snprintf(self->why, sizeof(self->why), "there is no token for it; the log says why");
    else if (!status)
        snprintf(self->why, sizeof(self->why), "its admin API does not answer at %s",
                 self->cluster->web_url);
    else if (status == 401 || status == 403)
        snprintf(self->why, sizeof(self->why),
                 "the role of this broker may not %s there; make it a superuser of that cluster",
                 requests[self->step]);
    else
        snprintf(self->why, sizeof(self->why), "its admin API answered %d when asked to %s%s%s",
                 status, requests[self->step], reason ? ": " : "", reason ? reason : "");
    json_decref(answer);
    // Only logs a denied request for the configs. Replication must not need a further permission
    // just because a client has read the topic by offset.
    if (self->step < TOPIC_READING_CONFIGS || (status != 401 && status != 403))
        return check_end(self, self->why);
    rt_log_warn("broker",
                "the other cluster may keep no message for Kafka's clients topic=%s why=%s",
                self->topic->full, self->why);
    check_end(self, NULL);
}

static void configs_check(struct replication_remote_topic *self) {
    if (!self->has_offsets) return check_end(self, NULL);
    step_request_send(self, self->has_created ? TOPIC_CONFIGURING : TOPIC_READING_CONFIGS);
}

// Sends the retention settings only once, so that the clusters may differ afterwards.
static void configs_compare(struct replication_remote_topic *self) {
    json_t *theirs = NULL;
    RT_IGNORE(rt_json_parse(rt_buf_bytes(&self->request.answer), &theirs,
                            NULL));  // Apache's brokers send no body for no properties
    bool is_marked = broker_log_is_marked(broker_log_json_property, theirs);
    json_decref(theirs);
    if (is_marked) return check_end(self, NULL);
    step_request_send(self, TOPIC_CONFIGURING);
}

// The other cluster may have more partitions, since each local one still has its counterpart.
static void partitions_compare(struct replication_remote_topic *self) {
    uint32_t count = broker_partitions_read(rt_buf_bytes(&self->request.answer)).count;
    bool are_alike = (count > 0) == (self->partitions > 0);
    // Fails while this partition is being added. It may already exist in the other cluster, but
    // without the subscriptions.
    const int64_t partition = self->topic->name.partition;
    if (self->partitions && partition >= self->partitions && partition >= count)
        return check_end(self,
                         "the partition is being added; if that has failed, repeat 'topics "
                         "update-partitioned-topic'");
    if (are_alike && count >= self->partitions) return configs_check(self);
    if (are_alike && self->creates) return step_request_send(self, TOPIC_GROWING);
    snprintf(self->why, sizeof(self->why), "the topic has %u partitions there and %u here; %s",
             count, self->partitions,
             are_alike ? "make them equal with 'topics update-partitioned-topic' there"
                       : "stop its producers there and save its messages, then delete it there "
                         "with --force, and it is created as it is here");
    check_end(self, self->why);
}

// Apache's brokers and earlier releases lack this route. Any other refusal recurs at the next step,
// and is handled there.
static void identities_compare(struct replication_remote_topic *self) {
    const int status = self->request.status;
    json_t *answer = NULL;
    if (!status || status >= 500) return refusal_handle(self);
    if (status == 200)
        RT_IGNORE(rt_json_parse(rt_buf_bytes(&self->request.answer), &answer, NULL));  // as above
    const json_t *theirs = json_object_get(answer, "topic");
    bool is_deleted = broker_deletion_covers(json_object_get(answer, "deletion"), self->identity);
    bool is_successor = json_is_true(json_object_get(answer, "followsDeletions")) &&
                        broker_deletion_covers(self->deletion, theirs);
    self->knows_identities = theirs != NULL;
    self->existed = json_is_object(theirs);
    json_decref(answer);
    if (is_deleted) return check_end(self, "the topic was deleted there for all clusters");
    if (is_successor) return check_end(self, "the deleted topic of this name still exists there");
    step_request_send(self, TOPIC_COMPARING);
}

static void on_reply(struct replication_web_request *request) {
    struct replication_remote_topic *self =
        rt_container_of(request, struct replication_remote_topic, request);
    bool is_ok = request->status >= 200 && request->status < 300;
    if (self->is_cancelled) return check_end(self, "cancelled");
    if (self->step == TOPIC_IDENTIFYING) return identities_compare(self);
    // A client, or another partition's replicator, has created the remote topic first, perhaps in
    // another form.
    if (self->step == TOPIC_CREATING && request->status == 409 && !self->has_collided) {
        self->has_collided = true;
        return step_request_send(self, TOPIC_COMPARING);
    }
    if (self->step == TOPIC_COMPARING && request->status == 404) {
        if (self->existed) return check_end(self, "the topic has just been deleted there");
        if (self->creates) return step_request_send(self, TOPIC_CREATING);
        return check_end(self,
                         "the topic does not exist there, and "
                         "createTopicToRemoteClusterForReplication is off");
    }
    if (!is_ok) return refusal_handle(self);
    if (self->step == TOPIC_COMPARING) return partitions_compare(self);
    if (self->step == TOPIC_READING_CONFIGS) return configs_compare(self);
    if (self->step == TOPIC_CONFIGURING) return check_end(self, NULL);
    self->has_created = self->step == TOPIC_CREATING;
    configs_check(self);
}

// THE LOCAL RECORDS: the partitioned topic or else the log, then the last deletion

// Returns false if it has ended the check, after a cancellation or an error.
static bool check_continues_after_read(struct replication_remote_topic *self, rt_err err) {
    self->is_asking = false;
    if (self->is_cancelled)
        check_end(self, "cancelled");
    else if (err && err != RT_ENOTFOUND)
        check_end(self, "the partitions here could not be read");
    else
        return true;
    return false;
}

static void on_deletion_read(struct meta_record_op *op, rt_err err) {
    struct replication_remote_topic *self =
        rt_container_of(op, struct replication_remote_topic, record);
    if (!check_continues_after_read(self, err)) return;
    if (!err) self->deletion = broker_deletion_of_record(op->data);
    step_request_send(self, TOPIC_IDENTIFYING);
}

static void deletion_record_read(struct replication_remote_topic *self, json_t *properties) {
    const struct broker_topic *topic = self->topic;
    struct rt_buf path = {0};
    self->identity =
        broker_topic_identity(properties, self->record.made_ms, topic->topics->spaces.cluster);
    json_decref(properties);
    broker_definition_path(broker_name_namespace(&topic->name), BROKER_KIND_DELETIONS,
                           rt_arena_text(&self->arena, broker_name_base_local(&topic->name)),
                           &path);
    self->is_asking = true;
    meta_record_read(topic->topics->storage->context.records, &self->record, rt_buf_bytes(&path),
                     &self->arena, NULL, on_deletion_read);
    rt_buf_fini(&path);
}

static void on_log_read(struct meta_record_op *op, rt_err err) {
    struct replication_remote_topic *self =
        rt_container_of(op, struct replication_remote_topic, record);
    if (!check_continues_after_read(self, err)) return;
    if (err) return check_end(self, "the topic has been deleted");
    deletion_record_read(self, broker_topic_own_properties(self->topic));
}

static void on_partitions_read(struct meta_record_op *op, rt_err err) {
    struct replication_remote_topic *self =
        rt_container_of(op, struct replication_remote_topic, record);
    const struct broker_name *name = &self->topic->name;
    struct rt_buf path = {0};
    if (!check_continues_after_read(self, err)) return;
    if (!err) self->partitions = broker_partitions_read(op->data).count;
    if (broker_topic_is_internal(name) || (name->partition >= 0) != (self->partitions > 0))
        return step_request_send(self, TOPIC_COMPARING);
    if (self->partitions)
        return deletion_record_read(self, broker_topic_own_properties(self->topic));
    rt_buf_print(&path, "/managed-ledgers/");
    broker_name_to_managed_ledger(name, &path);
    self->is_asking = true;
    meta_record_stat(self->topic->topics->storage->context.records, op, rt_buf_bytes(&path),
                     on_log_read);
    rt_buf_fini(&path);
}

static bool has_offsets(const struct broker_topic *topic) {
    return broker_feature_of(topic, &broker_feature_offsets) &&
           !broker_topic_is_internal(&topic->name);
}

bool replication_remote_topic_is_outdated(const struct replication_remote_topic *self) {
    return self->topic && !self->has_offsets && has_offsets(self->topic);
}

void replication_remote_topic_check(struct replication_remote_topic *self,
                                    struct broker_topic *topic,
                                    const struct replication_cluster_data *cluster, bool creates) {
    struct rt_buf path = {0};
    self->topic = topic;
    self->cluster = cluster;
    self->creates = creates;
    self->is_cancelled = self->has_collided = self->has_created = false;
    self->knows_identities = self->existed = false;
    self->has_offsets = has_offsets(topic);
    self->is_asking = true;
    self->partitions = 0;
    broker_partitions_path(&topic->name, &path);
    meta_record_read(topic->topics->storage->context.records, &self->record, rt_buf_bytes(&path),
                     &self->arena, NULL, on_partitions_read);
    rt_buf_fini(&path);
}

void replication_remote_topic_cancel(struct replication_remote_topic *self) {
    self->is_cancelled = true;
    if (self->is_asking)
        meta_record_cancel(&self->record);
    else
        replication_web_request_cancel(&self->request);
}
