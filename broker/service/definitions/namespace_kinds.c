// Definitions in the record of a namespace: its settings of queues, and its grants.
#include <string.h>

#include "broker/config/log_configs.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/records/follower.h"
#include "broker/service/definitions/kinds.h"
#include "broker/service/manage/management.h"
#include "broker/service/manage/steps.h"
#include "runtime/json/members.h"

// Where the definitions of a kind are in the record.
struct layout {
    json_t *(*flatten)(json_t *record);  // returns them by key
    rt_err (*put)(json_t *record, const struct broker_definition_worker *worker,
                  struct rt_why *why);
};

struct view {
    struct broker_definition_worker *worker;
    const struct layout *layout;
    struct broker_follower *follower;
    json_t *flat;                     // of the record as it was last read; NULL: it has to be read
    json_t *reported;                 // as it was when the worker last heard of changes
    void (*then)(struct view *self);  // NULL: no operation is in flight
    struct broker_steps steps;
    struct rt_arena arena;
    bool is_closed, is_outdated;
};

// THE RECORD

static void view_free(struct view *self) {
    json_decref(self->flat);
    json_decref(self->reported);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static void operation_end(struct view *self, rt_err err, const char *why) {
    self->then = NULL;
    broker_definition_operation_done(self->worker, err, why);
    if (self->is_closed) view_free(self);
}

static void on_record_access_failed(struct broker_steps *steps, enum broker_manage_error error,
                                    const char *why) {
    (void)error;
    operation_end(rt_container_of(steps, struct view, steps), RT_EFAILED, why);
}

static void changed_keys_report(struct view *self, json_t *some, const json_t *others) {
    const char *key;
    json_t *value;
    json_object_foreach(some, key, value) {
        if (!json_equal(value, json_object_get(others, key)))
            broker_definition_changed(self->worker, key);
    }
}

static void on_namespace_record_changed(void *owner, const struct meta_record_op *op) {
    struct view *self = owner;
    json_t *record = NULL;
    if (!op || rt_json_parse(op->data, &record, NULL)) return;
    json_t *flat = self->layout->flatten(record);
    self->is_outdated = true;
    changed_keys_report(self, flat, self->reported);
    changed_keys_report(self, self->reported, flat);
    json_decref(self->reported);
    self->reported = flat;
    json_decref(record);
}

// A missing namespace is an error. It must not look like a removal of each of its definitions.
static void on_namespace_record_read(struct broker_steps *steps, rt_err err) {
    struct view *self = rt_container_of(steps, struct view, steps);
    if (err) return broker_steps_refuse_err(steps, err, "Namespace does not exist");
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    self->flat = self->layout->flatten(record);
    json_decref(record);
    self->then(self);
}

static void record_access_prepare(struct view *self, void (*then)(struct view *self)) {
    rt_arena_clear(&self->arena);
    self->steps.path = rt_arena_print(&self->arena, "/admin/policies/%s", self->worker->space);
    self->then = then;
    self->is_outdated = false;
    json_decref(self->flat);
    self->flat = NULL;
}

static void flattened_record_load(struct view *self, void (*then)(struct view *self)) {
    if (self->flat && !self->is_outdated) return then(self);
    record_access_prepare(self, then);
    broker_steps_read_current(&self->steps, on_namespace_record_read);
}

// THE OPERATIONS

static void keys_report(struct view *self) {
    const char *key;
    json_t *value;
    json_object_foreach(self->flat, key, value) broker_definition_found(self->worker, key);
    operation_end(self, RT_OK, NULL);
}

static void definition_keys_list(struct broker_definition_worker *worker) {
    flattened_record_load(worker->state, keys_report);
}

static void value_report(struct view *self) {
    self->worker->value = json_incref(json_object_get(self->flat, self->worker->key));
    operation_end(self, RT_OK, NULL);
}

static void definition_read(struct broker_definition_worker *worker) {
    flattened_record_load(worker->state, value_report);
}

static bool definition_put_into_record(struct broker_steps *steps, json_t *record) {
    struct view *self = rt_container_of(steps, struct view, steps);
    struct rt_why why = {{0}};
    rt_err err = self->layout->put(record, self->worker, &why);
    if (err) operation_end(self, err, why.text);
    return !err;
}

static void on_namespace_record_written(struct broker_steps *steps, rt_err err) {
    if (err) return broker_steps_refuse_err(steps, err, "Namespace does not exist");
    operation_end(rt_container_of(steps, struct view, steps), RT_OK, NULL);
}

static void definition_apply(struct broker_definition_worker *worker) {
    struct view *self = worker->state;
    record_access_prepare(self, value_report);
    broker_steps_update(&self->steps, definition_put_into_record, false,
                        on_namespace_record_written);
}

static void view_open(struct broker_definition_worker *worker, const struct layout *layout) {
    struct view *self = worker->state = RT_NEW(struct view);
    self->worker = worker;
    self->layout = layout;
    self->steps = (struct broker_steps){.service = worker->service,
                                        .arena = &self->arena,
                                        .is_stopping = &self->is_closed,
                                        .refused = on_record_access_failed};
    record_access_prepare(self, NULL);
    const struct broker_follower_options options = {.loop = worker->service->loop,
                                                    .records =
                                                        broker_service_records(worker->service),
                                                    .retry = RT_RETRY_NORMAL,
                                                    .owner = self,
                                                    .changed = on_namespace_record_changed};
    self->follower = broker_follower_start(&options, self->steps.path, "");
}

static void view_close(struct broker_definition_worker *worker) {
    struct view *self = worker->state;
    self->is_closed = true;
    broker_follower_stop(self->follower);
    if (self->then) return broker_steps_cancel(&self->steps);
    view_free(self);
}

static void member_put(json_t *object, const char *name, json_t *value) {
    if (value)
        json_object_set(object, name, value);
    else
        json_object_del(object, name);
}

// SETTINGS. The key is the property.

static bool is_setting(const char *key) {
    return strncmp(key, "queue.", 6) == 0 ||
           strncmp(key, BROKER_LOG_DEFAULT_PREFIX, strlen(BROKER_LOG_DEFAULT_PREFIX)) == 0;
}

static json_t *settings_flatten(json_t *record) {
    json_t *flat = json_object(), *value;
    const char *key;
    json_object_foreach(json_object_get(record, "properties"), key, value) {
        if (is_setting(key) && json_is_string(value)) json_object_set(flat, key, value);
    }
    return flat;
}

static rt_err setting_put(json_t *record, const struct broker_definition_worker *worker,
                          struct rt_why *why) {
    size_t tenant_size = strcspn(worker->space, "/");
    const struct broker_name space = {.tenant = RT_BYTES(worker->space, tenant_size),
                                      .space = rt_bytes_of(worker->space + tenant_size + 1)};
    if (!is_setting(worker->key) || (worker->value && !json_is_string(worker->value)))
        return rt_why_set(why, RT_EINVAL, "it is no setting of queues, and no default of Kafka");
    json_t *pair = json_pack("{sO*}", worker->key, worker->value);
    rt_err err = broker_queue_properties_check(&space, pair, BROKER_QUEUE_OF_TOPICS, why);
    json_decref(pair);
    if (!err) member_put(rt_json_object_ensure(record, "properties"), worker->key, worker->value);
    return err;
}

static void settings_open(struct broker_definition_worker *worker) {
    static const struct layout layout = {settings_flatten, setting_put};
    view_open(worker, &layout);
}

const struct broker_definition_kind definitions_of_namespaces = {.name = "settings",
                                                                 .is_in_shared_store = true,
                                                                 .open = settings_open,
                                                                 .close = view_close,
                                                                 .list = definition_keys_list,
                                                                 .read = definition_read,
                                                                 .apply = definition_apply};

// GRANTS. Each is a definition of its own, so that a revocation is not undone by a grant to the
// same role elsewhere. The key is a JSON array of texts, and the value is true:
//
//   ["namespace_auth", ROLE, ACTION]    ["destination_auth", TOPIC, ROLE, ACTION]
//   ["subscription_auth_roles", SUBSCRIPTION, ROLE]

static void lists_flatten(json_t *lists, const char *member, const char *topic, json_t *flat) {
    struct rt_buf text = {0};
    const char *name;
    json_t *list;
    json_object_foreach(lists, name, list) {
        for (size_t i = 0; i < json_array_size(list); i++) {
            json_t *key = json_pack("[s s* s O]", member, topic, name, json_array_get(list, i));
            text.size = 0;
            rt_json_print(key, &text);
            rt_buf_append(&text, RT_BYTES("", 1));
            json_object_set_new(flat, (const char *)text.data, json_true());
            json_decref(key);
        }
    }
    rt_buf_fini(&text);
}

static json_t *grants_flatten(json_t *record) {
    json_t *auth = json_object_get(record, "auth_policies"), *flat = json_object(), *roles;
    const char *topic;
    lists_flatten(json_object_get(auth, "namespace_auth"), "namespace_auth", NULL, flat);
    lists_flatten(json_object_get(auth, "subscription_auth_roles"), "subscription_auth_roles", NULL,
                  flat);
    json_object_foreach(json_object_get(auth, "destination_auth"), topic, roles) {
        lists_flatten(roles, "destination_auth", topic, flat);
    }
    return flat;
}

// An empty list is not kept.
static void list_put(json_t *lists, const char *name, const char *item, bool is_granted) {
    json_t *list = json_array(), *former = json_object_get(lists, name);
    for (size_t i = 0; i < json_array_size(former); i++) {
        const char *text = json_string_value(json_array_get(former, i));
        if (!text || strcmp(text, item) != 0) json_array_append(list, json_array_get(former, i));
    }
    if (is_granted) json_array_append_new(list, json_string(item));
    member_put(lists, name, json_array_size(list) ? list : NULL);
    json_decref(list);
}

static rt_err grant_put(json_t *record, const struct broker_definition_worker *worker,
                        struct rt_why *why) {
    const char *member = "", *topic = NULL, *name = NULL, *item = NULL;
    json_t *key = NULL;
    RT_IGNORE(rt_json_parse(rt_bytes_of(worker->key), &key, NULL));  // it is refused below
    bool is_valid = json_array_size(key) == 4
                        ? !json_unpack(key, "[ssss!]", &member, &topic, &name, &item) &&
                              strcmp(member, "destination_auth") == 0
                        : key && !json_unpack(key, "[sss!]", &member, &name, &item) &&
                              (strcmp(member, "namespace_auth") == 0 ||
                               strcmp(member, "subscription_auth_roles") == 0);
    is_valid = is_valid && (!worker->value || json_is_true(worker->value));
    if (is_valid) {
        json_t *outer =
            rt_json_object_ensure(rt_json_object_ensure(record, "auth_policies"), member);
        json_t *lists = topic ? rt_json_object_ensure(outer, topic) : outer;
        list_put(lists, name, item, worker->value != NULL);
        if (topic && !json_object_size(lists)) json_object_del(outer, topic);
    }
    json_decref(key);
    return is_valid ? RT_OK : rt_why_set(why, RT_EINVAL, "it is no grant");
}

static void grants_open(struct broker_definition_worker *worker) {
    static const struct layout layout = {grants_flatten, grant_put};
    view_open(worker, &layout);
}

const struct broker_definition_kind definitions_of_grants = {.name = BROKER_KIND_GRANTS,
                                                             .is_optional = true,
                                                             .is_in_shared_store = true,
                                                             .open = grants_open,
                                                             .close = view_close,
                                                             .list = definition_keys_list,
                                                             .read = definition_read,
                                                             .apply = definition_apply};
