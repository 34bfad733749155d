// Properties of topics that users set. Those of a partitioned topic are in its own record. Those of
// other topics are in the record of the managed ledger, together with some of the broker's.
#include <string.h>

#include "broker/config/log_configs.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/service/manage/operations.h"
#include "broker/service/manage/owner.h"
#include "broker/service/manage/topic_walk.h"
#include "broker/topic/properties.h"
#include "meta/client/size_limit.h"
#include "runtime/json/members.h"

struct property_job {
    struct manage_job job;
    struct managed_op op;
};

static bool is_removal(const struct manage_job *job) {
    return job->request->action == BROKER_MANAGE_REMOVE_PROPERTY;
}

static const char *key_of(const struct manage_job *job) {
    return job->request->key ? job->request->key : "";
}

// A null value removes a config. One request thus both sets and removes configs, so no mix of old
// and new ones can delete data.
static bool is_removed_config(const char *key, const json_t *value) {
    return json_is_null(value) &&
           (rt_bytes_starts_with(rt_bytes_of(key), RT_BYTES_LITERAL(BROKER_LOG_CONFIG_PREFIX)) ||
            rt_bytes_starts_with(rt_bytes_of(key), RT_BYTES_LITERAL("queue.")));
}

static void refuse_internal(struct manage_job *job, const char *key) {
    manage_refuse(job, BROKER_MANAGE_INVALID,
                  "The broker needs the property %s: it cannot be changed", key);
}

// If `job` is NULL, the broker's own properties count, too.
static size_t properties_size(const struct manage_job *job, json_t *properties, json_t *except) {
    enum { PAIR_BYTES = 8 };  // around a key and a value
    const char *key;
    json_t *value;
    size_t size = 0;
    json_object_foreach(properties, key, value) {
        if (!(job && manage_property_is_internal(job, key)) && !json_object_get(except, key))
            size += PAIR_BYTES + strlen(key) + json_string_length(value);
    }
    return size;
}

// Properties may take 1/RECORD_SHARE of a topic's record; the rest is for its ledgers. Properties
// above the limit may still shrink.
static bool properties_fit(struct manage_job *job, json_t *stored) {
    enum { RECORD_SHARE = 8 };
    json_t *given = job->request->value;
    size_t size = properties_size(job, stored, given) + properties_size(NULL, given, NULL);
    size_t size_max =
        meta_records_size_max(broker_service_records(job->service), RT_BYTES_LITERAL("/")) /
        RECORD_SHARE;
    if (size <= size_max || size <= properties_size(job, stored, NULL)) return true;
    manage_refuse(job, BROKER_MANAGE_INVALID,
                  "The properties of a topic may have %zu bytes; these would have %zu", size_max,
                  size);
    return false;
}

bool manage_settings_are_valid(struct manage_job *job) {
    struct rt_why why = {{0}};
    if (job->request->action != BROKER_MANAGE_SET_PROPERTIES && !properties_fit(job, NULL))
        return false;
    if (!broker_queue_properties_check(&job->name, job->request->value, BROKER_QUEUE_OF_TOPICS,
                                       &why))
        return true;
    manage_refuse(job, BROKER_MANAGE_INVALID, "%s", why.text);
    return false;
}

// Returns an internal property that the job would change, or NULL. Setting one to its current value
// is allowed, so that clients can write back what they have read. A shadow topic's source must
// never change: new partitions would show another topic's messages, and existing ones would lose
// theirs.
static const char *changed_internal_property(const struct manage_job *job,
                                             const json_t *properties) {
    const char *key;
    json_t *value;
    json_object_foreach(job->request->value, key, value) {
        if (manage_property_is_internal(job, key) &&
            !json_equal(json_object_get(properties, key), value))
            return key;
    }
    return NULL;
}

// PROPERTIES OF THE MANAGED LEDGER

static json_t *log_properties(const struct manage_job *job) {
    const struct proto_ml_info *info = managed_ledger_info(job->topic->log);
    json_t *all = json_object();
    for (size_t i = 0; i < info->property_count; i++)
        json_object_set_new(all, rt_arena_text(job->arena, info->properties[i].key),
                            rt_json_text(info->properties[i].value));
    return all;
}

static void own_properties_hide(json_t *all) {
    json_t *value;
    const char *key;
    void *next;
    json_object_foreach_safe(all, next, key, value) {
        if (strncmp(key, "geminga.", 8) == 0) json_object_del(all, key);
    }
}

static void log_props_get(struct manage_job *job) {
    job->result->value = log_properties(job);
    own_properties_hide(job->result->value);
    manage_finish(job);
}

static void on_properties_stored(struct managed_op *op, rt_err err) {
    struct manage_job *job = &rt_container_of(op, struct property_job, op)->job;
    if (!err) broker_topic_properties_changed(job->topic);
    if (!err) return manage_finish(job);
    manage_refuse(job, BROKER_MANAGE_FAILED, "Failed to store the properties: %s",
                  rt_err_text(err));
}

static void log_props_remove(struct manage_job *job) {
    if (manage_property_is_internal(job, key_of(job))) return refuse_internal(job, key_of(job));
    managed_ledger_set_property(job->topic->log,
                                &rt_container_of(job, struct property_job, job)->op,
                                rt_bytes_of(key_of(job)), RT_BYTES(NULL, 0), on_properties_stored);
}

static void log_props_set(struct manage_job *job) {
    json_t *given = job->request->value, *stored = log_properties(job), *value;
    const char *key = changed_internal_property(job, stored);
    size_t count = 0;
    bool fits = key || properties_fit(job, stored);
    json_decref(stored);
    if (key) return refuse_internal(job, key);
    if (!fits) return;
    struct proto_ml_property *pairs =
        rt_arena_zero(job->arena, json_object_size(given) + 1, sizeof(*pairs));
    json_object_foreach(given, key, value) {
        if (manage_property_is_internal(job, key)) continue;
        if (!json_is_string(value) && !is_removed_config(key, value)) continue;
        pairs[count++] = (struct proto_ml_property){
            rt_bytes_of(key), RT_BYTES(json_string_value(value), json_string_length(value))};
    }
    if (!count) return manage_finish(job);
    managed_ledger_set_properties(job->topic->log,
                                  &rt_container_of(job, struct property_job, job)->op, pairs, count,
                                  on_properties_stored);
}

static void request_forward_to_owner(struct manage_job *job) {
    if (job->request->action == BROKER_MANAGE_GET_PROPERTIES)
        return manage_owner_hand_over(job, "GET", "/properties", NULL);
    if (!is_removal(job))
        return manage_owner_hand_over(job, "PUT", "/properties", job->request->value);
    const char *rest =
        rt_arena_print(job->arena, "/properties?key=%s", manage_encode(job, key_of(job)));
    manage_owner_hand_over(job, "DELETE", rest, NULL);
}

static void run_on_loaded_topic(struct manage_job *job, manage_fn *each) {
    const struct topic_walk_plan plan = {
        .each = each, .elsewhere = request_forward_to_owner, .last = manage_finish};
    if (job->name.is_persistent) return topic_walk_start(job, &plan);
    manage_refuse(job, BROKER_MANAGE_UNSUPPORTED, "This is not allowed on a non-persistent topic");
}

// PROPERTIES OF A PARTITIONED TOPIC

static void on_partitioned_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ENOTFOUND) return run_on_loaded_topic(job, log_props_get);
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    json_t *properties = json_object_get(record, "properties");
    job->result->value = json_is_object(properties) ? json_incref(properties) : json_object();
    own_properties_hide(job->result->value);
    json_decref(record);
    manage_finish(job);
}

static void properties_update(json_t *properties, json_t *given) {
    const char *key;
    json_t *value;
    json_object_update(properties, given);
    json_object_foreach(given, key, value) {
        if (is_removed_config(key, value)) json_object_del(properties, key);
    }
}

static bool record_change(struct broker_steps *steps, json_t *record) {
    struct manage_job *job = manage_job_of(steps);
    json_t *properties = json_object_get(record, "properties");
    const char *key = key_of(job), *refused = NULL;
    if (!is_removal(job))
        refused = changed_internal_property(job, properties);
    else if (manage_property_is_internal(job, key) && json_object_get(properties, key))
        refused = key;
    if (refused) {
        refuse_internal(job, refused);
        return false;
    }
    if (!is_removal(job) && !properties_fit(job, properties)) return false;
    properties = rt_json_object_ensure(record, "properties");
    if (is_removal(job))
        json_object_del(properties, key);
    else
        properties_update(properties, job->request->value);
    return true;
}

static void on_record_changed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ENOTFOUND)
        return run_on_loaded_topic(job, is_removal(job) ? log_props_remove : log_props_set);
    manage_finish_step(steps, err);
}

static void get_run(struct manage_job *job) {
    if (manage_partitions_path(job)) broker_steps_read(&job->steps, on_partitioned_record_read);
}

static void change_run(struct manage_job *job) {
    if (!is_removal(job) && !json_is_object(job->request->value))
        return manage_refuse(job, BROKER_MANAGE_MALFORMED,
                             "The body must be a JSON object of strings");
    if (!is_removal(job) && !manage_settings_are_valid(job)) return;
    if (manage_partitions_path(job))
        broker_steps_update(&job->steps, record_change, false, on_record_changed);
}

const struct manage_operation manage_get_properties = {.run = get_run};
const struct manage_operation manage_change_properties = {change_run, sizeof(struct property_job),
                                                          NULL};
