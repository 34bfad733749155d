// The filters and other settings of replicated subscriptions. The key is "TOPIC/SUBSCRIPTION". The
// owners of the partitions have them, so they are read and set through this cluster's admin API.
#include <string.h>

#include "broker/features/queues/shared/queue_settings.h"
#include "broker/service/definitions/kinds.h"
#include "broker/service/definitions/subject.h"
#include "broker/service/manage/management.h"
#include "broker/storage/log/record_codec.h"

static struct subject *subject_of(struct broker_steps *steps) {
    return rt_container_of(steps, struct subject, steps);
}

static bool is_setting(struct rt_bytes key) {
    for (size_t i = 0; i < BROKER_QUEUE_KEY_COUNT; i++) {
        if (rt_bytes_equal(key, rt_bytes_of(broker_queue_settings[i].property))) return true;
    }
    return false;
}

static const char *name_encode(struct subject *self, struct rt_bytes text) {
    struct rt_buf buf = {0};
    broker_name_encode(text, &buf);
    const char *kept = rt_arena_text(&self->arena, rt_buf_bytes(&buf));
    rt_buf_fini(&buf);
    return kept;
}

static const char *log_path(struct subject *self, bool is_partitioned) {
    return rt_arena_print(&self->arena, "/managed-ledgers/%s/persistent/%s%s", self->worker->space,
                          name_encode(self, self->name.local),
                          is_partitioned ? "-partition-0" : "");
}

// LISTING the cursors with settings, of each topic or its first partition. `scratch` has the names
// of the cursors that are left.

static void next_topic_list(struct subject *self);
static void next_cursor_read(struct subject *self);

static bool has_setting(struct rt_bytes stored) {
    struct rt_arena arena = {0};
    struct proto_ml_cursor cursor;
    enum proto_ml_compression compression;
    struct rt_bytes plain;
    bool has = false;
    if (!broker_record_decompress(stored, &arena, &plain, &compression) &&
        !proto_pb_decode(&proto_ml_cursor_message, plain, &arena, &cursor)) {
        for (size_t i = 0; i < cursor.cursor_property_count; i++)
            has |= is_setting(cursor.cursor_properties[i].key);
    }
    rt_arena_fini(&arena);
    return has;
}

static const char *last_listed_cursor_name(const struct subject *self) {
    return json_string_value(json_array_get(self->scratch, json_array_size(self->scratch) - 1));
}

static void on_listed_cursor_read(struct broker_steps *steps, rt_err err) {
    struct subject *self = subject_of(steps);
    if (err && err != RT_ENOTFOUND) return subject_end(self, err, NULL);
    if (!err && has_setting(steps->record.data))
        broker_definition_found(self->worker,
                                rt_arena_print(&self->arena, "%.*s/%s", (int)self->name.local.size,
                                               (const char *)self->name.local.data,
                                               last_listed_cursor_name(self)));
    json_array_remove(self->scratch, json_array_size(self->scratch) - 1);
    next_cursor_read(self);
}

static void next_cursor_read(struct subject *self) {
    if (!last_listed_cursor_name(self)) return next_topic_list(self);
    self->steps.path =
        rt_arena_print(&self->arena, "%s/%s", log_path(self, self->record.partitions),
                       name_encode(self, rt_bytes_of(last_listed_cursor_name(self))));
    broker_steps_read(&self->steps, on_listed_cursor_read);
}

static void cursors_list(struct subject *self, bool is_partitioned);

static void on_cursors_listed(struct broker_steps *steps, rt_err err) {
    struct subject *self = subject_of(steps);
    if (err == RT_ENOTFOUND && !self->record.partitions) return cursors_list(self, true);
    if (err && err != RT_ENOTFOUND) return subject_end(self, err, NULL);
    json_decref(self->scratch);
    self->scratch = err ? NULL : broker_steps_names(steps);
    next_cursor_read(self);
}

static void cursors_list(struct subject *self, bool is_partitioned) {
    self->record.partitions = is_partitioned;
    self->steps.path = rt_arena_print(&self->arena, "%s", log_path(self, is_partitioned));
    broker_steps_list(&self->steps, on_cursors_listed);
}

static void next_topic_list(struct subject *self) {
    const char *local;
    rt_arena_clear(&self->arena);
    while ((local = json_string_value(json_array_get(self->names, self->at++)))) {
        if (subject_set_topic_name(self, rt_bytes_of(local))) return cursors_list(self, false);
    }
    subject_end(self, RT_OK, NULL);
}

static void subscriptions_list(struct broker_definition_worker *worker) {
    subject_list_topics(subject_new(worker), next_topic_list);
}

// REQUESTS

static struct rt_bytes subscription_of(const struct subject *self) {
    return rt_bytes_of(strchr(self->worker->key, '/') + 1);
}

static void admin_call(struct subject *self, const char *method, const char *rest,
                       const json_t *body, void (*done)(struct broker_peer_request *request)) {
    const struct broker_management *management = self->worker->service->management;
    struct rt_buf text = {0};
    if (self->is_canceled) return subject_end(self, RT_ECANCELED, NULL);
    if (!management->own_urls.web) return subject_end(self, RT_EAGAIN, "the broker is starting");
    if (body) rt_json_print(body, &text);
    self->http = (struct broker_peer_request){
        .done = done,
        .method = method,
        .url = broker_peer_url(&management->peers, &management->own_urls),
        .path = rt_arena_print(
            &self->arena, "/admin/v2/persistent/%s/%s/subscription/%s/%s", self->worker->space,
            name_encode(self, self->name.local),
            name_encode(self, rt_bytes_of(name_encode(self, subscription_of(self)))), rest),
        .request_body = rt_arena_copy(&self->arena, rt_buf_bytes(&text))};
    rt_buf_fini(&text);
    self->is_asking = true;
    broker_peer_request_send(&self->http, &management->peers, self->worker->service->loop,
                             &self->arena);
}

// Parses the reply into `scratch`. On failure it ends the operation and returns NULL.
static struct subject *reply_parse(struct broker_peer_request *request) {
    struct subject *self = rt_container_of(request, struct subject, http);
    const char *why = "the answer of the own admin API cannot be read";
    self->is_asking = false;
    json_decref(self->scratch);
    self->scratch = NULL;
    if (!broker_peer_is_ok(request))
        (void)broker_peer_refusal(request, &why);
    else if (!rt_json_parse(request->body, &self->scratch, NULL))
        return self;
    subject_end(self, broker_peer_lacks_subject(request) ? RT_ENOTFOUND : RT_EFAILED, why);
    return NULL;
}

// READING AND APPLYING: the topic, the cursor's record, whether it is replicated, its properties

static json_t *settings_of(json_t *properties) {
    json_t *settings = json_object(), *value;
    const char *key;
    json_object_foreach(properties, key, value) {
        if (is_setting(rt_bytes_of(key)) && json_string_length(value))
            json_object_set(settings, key, value);
    }
    if (json_object_size(settings)) return settings;
    json_decref(settings);
    return NULL;
}

static void on_settings_set(struct broker_peer_request *request) {
    struct subject *self = reply_parse(request);
    if (self) subject_end(self, RT_OK, NULL);
}

static void settings_set(struct subject *self) {
    json_t *wanted = self->worker->value, *settings = settings_of(wanted);
    bool is_valid = !wanted || json_equal(settings, wanted);
    json_decref(settings);
    if (!is_valid) return subject_end(self, RT_EINVAL, "the value is no set of settings");
    for (size_t i = 0; i < BROKER_QUEUE_KEY_COUNT; i++)
        json_object_del(self->scratch, broker_queue_settings[i].property);
    json_object_update(self->scratch, wanted);
    admin_call(self, "PUT", "properties", self->scratch, on_settings_set);
}

static void on_properties_read(struct broker_peer_request *request) {
    struct subject *self = reply_parse(request);
    if (!self) return;
    if (!json_is_object(self->scratch)) return subject_end(self, RT_EPROTO, NULL);
    if (self->applies) return settings_set(self);
    self->worker->value = settings_of(self->scratch);
    subject_end(self, RT_OK, NULL);
}

// Waits until every partition has the subscription, or settings would be missing on some.
static void on_replication_status_read(struct broker_peer_request *request) {
    struct subject *self = reply_parse(request);
    size_t count = 0;
    const char *partition;
    json_t *is_replicated;
    if (!self) return;
    json_object_foreach(self->scratch, partition, is_replicated) count +=
        json_is_true(is_replicated);
    if (!count || count < self->record.partitions) return subject_end(self, RT_ENOTFOUND, NULL);
    admin_call(self, "GET", "properties", NULL, on_properties_read);
}

static void on_cursor_record_read(struct broker_steps *steps, rt_err err) {
    struct subject *self = subject_of(steps);
    if (err) return subject_end(self, err, NULL);
    self->worker->made_ms = steps->record.made_ms;
    // Settings are sent even before the other cluster has the subscription. They are applied only
    // to a confirmed replicated subscription, so that none come from an unrelated one of that name.
    admin_call(self, "GET",
               self->applies ? "replicatedSubscriptionStatus?confirmed=true"
                             : "replicatedSubscriptionStatus",
               NULL, on_replication_status_read);
}

static void cursor_read(struct subject *self) {
    if (!self->exists || self->is_apart) return subject_end(self, RT_ENOTFOUND, NULL);
    if (broker_steps_path(&self->steps, "%s/%s", log_path(self, self->record.partitions),
                          name_encode(self, subscription_of(self))))
        broker_steps_read(&self->steps, on_cursor_record_read);
}

static void subscription_find(struct broker_definition_worker *worker, bool applies) {
    struct subject *self = subject_new(worker);
    const char *slash = strchr(worker->key, '/');
    self->applies = applies;
    if (slash && slash[1] &&
        subject_set_topic_name(self, RT_BYTES(worker->key, (size_t)(slash - worker->key))))
        return subject_read_topic(self, cursor_read);
    subject_end(self, RT_ENOTFOUND, NULL);
}

static void settings_read(struct broker_definition_worker *worker) {
    subscription_find(worker, false);
}

static void settings_apply(struct broker_definition_worker *worker) {
    subscription_find(worker, true);
}

const struct broker_definition_kind definitions_of_subscriptions = {.name =
                                                                        BROKER_KIND_SUBSCRIPTIONS,
                                                                    .close = subject_cancel,
                                                                    .list = subscriptions_list,
                                                                    .read = settings_read,
                                                                    .apply = settings_apply};
