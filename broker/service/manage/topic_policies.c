// Policies of single topics, which take precedence over those of the namespace:
// docs/protocols/pulsar-admin.md, 8.
//
// A topic has one set of policies for this cluster and one for all clusters, also if it
// is partitioned.
#include <string.h>

#include "broker/catalog/policies/defaults.h"
#include "broker/catalog/topic_policies/migration.h"
#include "broker/service/manage/operations.h"
#include "broker/service/manage/owner.h"
#include "broker/service/manage/policy_check.h"
#include "broker/service/manage/policy_rules.h"
#include "broker/service/manage/stored_policies.h"
#include "broker/service/manage/topic_walk.h"
#include "broker/storage/log/shadow_record.h"
#include "broker/topic/log_rules.h"
#include "runtime/json/members.h"

struct policy_job {
    struct manage_job job;
    const struct broker_policy *policy;
    json_t *value;  // the new value, borrowed from the request; NULL: read or remove the policy
    bool changes;
    bool reads_global;  // the topic has no such policy for this cluster
    size_t checked;  // how many of the shadow topics in `value` were checked
    // First the next shadow topic to check; later the topic whose owner has to reply.
    struct broker_name name;
};

static struct policy_job *policy_job_of(struct manage_job *job) {
    return rt_container_of(job, struct policy_job, job);
}

static bool is_named(const struct broker_policy *policy, const char *name) {
    return strcmp(policy->topic.path, name) == 0;
}

static const char *quota_kind_of(const struct manage_job *job) {
    return broker_quota_kind(job->request->quota_kind);
}

static void refuse_err(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    const char *why = stored_policies_error_text(job);
    if (why[0])
        manage_refuse(job, BROKER_MANAGE_FAILED, "%s", why);
    else
        broker_steps_refuse_err(steps, err, NULL);
}

// MEMBERS OF THE RECORD. Delayed delivery has three members. Backlog quotas are a map with one for
// size and one for age.

// Returns a new reference, or NULL if the policy is not set.
static json_t *member_get(const struct broker_policy *policy, const json_t *record) {
    if (policy->topic.member) {
        json_t *value = json_object_get(record, policy->topic.member);
        return value && !json_is_null(value) ? json_incref(value) : NULL;
    }
    json_t *all = json_object();
    for (const struct broker_policy_part *part = broker_delay_parts; part->name; part++) {
        json_t *value = json_object_get(record, part->member);
        if (value && !json_is_null(value)) json_object_set(all, part->name, value);
    }
    if (json_object_size(all)) return all;
    json_decref(all);
    return NULL;
}

static void quota_set(struct manage_job *job, json_t *record, json_t *value) {
    json_t *quotas = rt_json_object_ensure(record, "backLogQuotaMap");
    if (value)
        json_object_set(quotas, quota_kind_of(job), value);
    else
        json_object_del(quotas, quota_kind_of(job));
}

static void subscription_set(struct manage_job *job, json_t *record, json_t *value) {
    json_t *all = rt_json_object_ensure(record, "subscriptionPolicies");
    if (value)
        json_object_set_new(all, job->request->subscription,
                            json_pack("{s:O}", "dispatchRate", value));
    else
        json_object_del(all, job->request->subscription);
}

static void delays_set(json_t *record, const json_t *delays) {
    for (const struct broker_policy_part *part = broker_delay_parts; part->name; part++) {
        json_t *value = json_object_get(delays, part->name);
        if (value)
            json_object_set(record, part->member, value);
        else
            json_object_del(record, part->member);
    }
}

static bool policy_change(struct broker_steps *steps, json_t *record) {
    struct manage_job *job = manage_job_of(steps);
    const struct policy_job *own = policy_job_of(job);
    const char *member = own->policy->topic.member;
    json_t *value = own->value;
    if (own->policy->value == &broker_value_quota) {
        quota_set(job, record, value);
    } else if (!member) {
        delays_set(record, value);
    } else if (own->policy == &broker_policy_of_one_subscription) {
        subscription_set(job, record, value);
    } else if (value) {
        json_object_set(record, member, value);
    } else {
        json_object_del(record, member);
    }
    return true;
}

// READING. With `is_applied` a missing policy is replaced by the topic's policy for all clusters,
// or else by the namespace's.

static void policy_forward_to_owner(struct manage_job *job);

static void finish_with_scratch_value(struct manage_job *job) {
    job->result->value = json_incref(job->scratch);
    manage_finish(job);
}

// Returns the retention in effect. For a topic that is read by offset it comes from configs and
// defaults, which are in no policy.
static void finish_with_applied_retention(struct manage_job *job) {
    if (!broker_topic_is_read_by_offset(job->topic)) return finish_with_scratch_value(job);
    const struct broker_retention retention = broker_topic_retention(job->topic);
    const struct broker_settings settings = {.retention_ms = retention.ms,
                                             .retention_bytes = retention.bytes};
    job->result->value =
        broker_policy_default(policy_job_of(job)->policy, &settings, job->service->config);
    manage_finish(job);
}

static void retention_query(struct manage_job *job, json_t *of_policies) {
    static const struct topic_walk_plan plan = {.each = finish_with_applied_retention,
                                                .elsewhere = policy_forward_to_owner,
                                                .last = finish_with_scratch_value};
    json_decref(job->scratch);
    job->scratch = of_policies;
    if (job->partitions) job->partitions = 1;  // the first one stands for all
    topic_walk_start(job, &plan);
}

static void finish_with_policy_value(struct manage_job *job, json_t *value) {
    const struct broker_manage_request *request = job->request;
    if (is_named(policy_job_of(job)->policy, "retention") && request->is_applied &&
        !request->is_global)
        return retention_query(job, value);
    bool is_map = is_named(policy_job_of(job)->policy, "backlogQuotaMap");
    job->result->value = !value && is_map ? json_object() : value;
    manage_finish(job);
}

// Returns a schema rule in effect, which does not come from a single member. Returns NULL for any
// other policy.
static json_t *schema_rule_in_force(struct manage_job *job, const json_t *record) {
    const struct broker_policy *policy = policy_job_of(job)->policy;
    struct broker_settings settings = job->service->topics->spaces.settings;
    struct broker_creation creation = {0};
    broker_policies_apply(record, job->service->config->cluster, &settings, &creation);
    if (is_named(policy, "schemaValidationEnforced"))
        return json_boolean(settings.demands_schemas || settings.always_demands_schemas);
    if (!is_named(policy, "schemaCompatibilityStrategy")) return NULL;
    return json_string(
        broker_schema_strategies[settings.schema_strategy ? settings.schema_strategy
                                                          : settings.schema_standard]);
}

static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    const struct broker_policy *policy = policy_job_of(job)->policy;
    if (err) return broker_steps_refuse_err(steps, err, "Namespace does not exist");
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    json_t *value = json_object_get(record, policy->namespace.member);
    if (policy->is_by_cluster) value = json_object_get(value, job->service->config->cluster);
    bool is_set =
        value && !json_is_null(value) && !(json_is_object(value) && !json_object_size(value));
    json_t *rule = schema_rule_in_force(job, record);
    value = rule ? rule : json_incref(is_set ? value : NULL);
    json_decref(record);
    if (!value)
        value = broker_policy_default(policy, &job->service->topics->spaces.settings,
                                      job->service->config);
    finish_with_policy_value(job, value);
}

static void on_policies_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    const struct broker_policy *policy = policy_job_of(job)->policy;
    json_t *value = NULL;
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    if (!err) {
        json_t *record = broker_steps_record(steps);
        if (!record) return;
        value = member_get(policy, record);
        if (policy == &broker_policy_of_one_subscription) {
            json_t *all = value;
            value =
                json_object_get(json_object_get(all, job->request->subscription), "dispatchRate");
            value = json_incref(value);
            json_decref(all);
        }
        json_decref(record);
    }
    if (value || !policy->namespace.member || !job->request->is_applied)
        return finish_with_policy_value(job, value);
    if (!job->request->is_global && !policy_job_of(job)->reads_global) {
        policy_job_of(job)->reads_global = true;
        return stored_policies_read(job, true, on_policies_read);
    }
    if (manage_namespace_path(job)) broker_steps_read(steps, on_namespace_read);
}

// CHANGING

static void topic_overrides_reload(struct manage_job *job) {
    broker_topics_reload_overrides(job->service->topics, &job->name);
}

static void on_policy_changed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return refuse_err(steps, err);
    manage_run_on_all_loops(job, topic_overrides_reload, manage_finish);
}

// Removes all policies but the resource group, which the client may not change.
static bool all_but_resource_group_remove(struct broker_steps *steps, json_t *record) {
    const char *member = broker_policy_of_topic("resourceGroup")->topic.member;
    json_t *group = json_incref(json_object_get(record, member));
    (void)steps;
    topic_policies_clear(record);
    if (group) json_object_set_new(record, member, group);
    return true;
}

static void all_policies_remove(struct manage_job *job, bool is_global, broker_step_fn *next) {
    bool may = policy_check_is_permitted(job, broker_policy_of_topic("resourceGroup"));
    stored_policies_update(job, is_global, may ? NULL : all_but_resource_group_remove, next);
}

// Removing all policies of a topic also removes those for all clusters.
static void on_local_removed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    all_policies_remove(job, true, on_policy_changed);
}

// Topics read global policies only from __change_events, so storing them in a record would have no
// effect.
static void policy_write(struct manage_job *job) {
    const struct topic_policies *events = job->service->topics->policies;
    if (job->request->is_global && policy_job_of(job)->value && events &&
        topic_policies_keeps_records(events))
        return manage_refuse(job, BROKER_MANAGE_UNSUPPORTED,
                             "With authentication, a global policy needs a login of the brokers: "
                             "set geminga.brokerSecretFile");
    stored_policies_update(job, job->request->is_global, policy_change, on_policy_changed);
}

// Checks that retention exceeds the backlog quota. The job sets one of the two; the other comes
// from the topic's record, or else the namespace's. Returns false if the record just read lacks it.
// Otherwise the job has been continued or refused.
static bool retention_and_quota_compare(struct manage_job *job, rt_err err, bool is_of_topic) {
    const struct policy_job *own = policy_job_of(job);
    bool sets_quota = own->policy->value == &broker_value_quota;
    const struct broker_policy *other =
        broker_policy_of_topic(sets_quota ? "retention" : "backlogQuota");
    if (err == RT_ENOTFOUND) return false;
    if (err) broker_steps_refuse_err(&job->steps, err, NULL);
    json_t *record = err ? NULL : broker_steps_record(&job->steps);
    if (!record) return true;
    const json_t *found =
        json_object_get(record, is_of_topic ? other->topic.member : other->namespace.member);
    json_t *given = json_pack("{s:O}", sets_quota ? quota_kind_of(job) : "", own->value);
    bool has = json_is_object(sets_quota ? found : json_object_get(found, "destination_storage"));
    bool fits =
        sets_quota ? broker_retention_fits(found, given) : broker_retention_fits(own->value, found);
    json_decref(given);
    json_decref(record);
    if (has && fits) policy_write(job);
    if (!fits)
        manage_refuse(job, BROKER_MANAGE_INVALID, "%s",
                      sets_quota
                          ? "Backlog Quota exceeds configured retention quota for topic. "
                            "Please increase retention quota and retry"
                          : "Retention Quota must exceed configured backlog quota for topic. "
                            "Please increase retention quota and retry");
    return has || !fits;
}

static void on_namespace_limits_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (!retention_and_quota_compare(job, err, false)) policy_write(job);
}

static void on_topic_limits_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (!retention_and_quota_compare(job, err, true) && manage_namespace_path(job))
        broker_steps_read(steps, on_namespace_limits_read);
}

static void policy_execute(struct manage_job *job) {
    struct policy_job *own = policy_job_of(job);
    const struct broker_value_shape *shape = own->policy->value;
    if (own->changes && own->policy == &broker_policy_all)
        all_policies_remove(job, false, on_local_removed);
    else if (own->value && (shape == &broker_value_quota || shape == &broker_value_retention))
        stored_policies_read(job, job->request->is_global, on_topic_limits_read);
    else if (own->changes)
        policy_write(job);
    else
        stored_policies_read(job, job->request->is_global, on_policies_read);
}

// THE OWNER of the topic, or of its first partition, handles the request. Otherwise two brokers
// could change different policies of the topic at once, and one change would be lost.

static const char *method_of(struct manage_job *job) {
    if (!policy_job_of(job)->changes) return "GET";
    if (job->request->action == BROKER_MANAGE_REMOVE_POLICY) return "DELETE";
    return policy_job_of(job)->policy->topic.methods & BROKER_POLICY_POST ? "POST" : "PUT";
}

// Apache's brokers read the value of messageTTL from the query.
static void policy_forward_to_owner(struct manage_job *job) {
    const struct policy_job *own = policy_job_of(job);
    const struct broker_manage_request *request = job->request;
    struct rt_buf rest = {0};
    if (request->subscription)
        rt_buf_print(&rest, "/%s", manage_encode_subscription(job, request->subscription));
    rt_buf_print(&rest, "/%s?isGlobal=%s&applied=%s", own->policy->topic.path,
                 request->is_global ? "true" : "false", request->is_applied ? "true" : "false");
    if (own->policy->value == &broker_value_quota)
        rt_buf_print(&rest, "&backlogQuotaType=%s", quota_kind_of(job));
    if (own->value && is_named(own->policy, "messageTTL"))
        rt_buf_print(&rest, "&messageTTL=%lld", (long long)json_integer_value(own->value));
    const char *text = rt_arena_text(job->arena, rt_buf_bytes(&rest));
    rt_buf_fini(&rest);
    manage_owner_hand_over(job, method_of(job), text, own->value);
}

static void policy_route(struct manage_job *job) {
    struct broker_name *first = &policy_job_of(job)->name;
    if (!manage_partition_name(job, 0, first)) return policy_execute(job);
    manage_owner_find(job, first, false, policy_execute, policy_forward_to_owner);
}

// Policies can be set only for topics that exist.

static void on_log_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (!err) return policy_route(job);
    broker_steps_refuse_err(steps, err, "Topic not found");
}

static void on_partitions_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (!err) {
        job->partitions = broker_partitions_read(steps->record.data).count;
        return policy_route(job);
    }
    if (err != RT_ENOTFOUND) return refuse_err(steps, err);
    if (manage_log_path(job, -1)) broker_steps_read(steps, on_log_read);
}

// A change reads the current record, since the topic may just have been created at another broker.
static void topic_find(struct manage_job *job) {
    if (!manage_partitions_path(job)) return;
    (policy_job_of(job)->changes ? broker_steps_read_current
                                 : broker_steps_read)(&job->steps, on_partitions_read);
}

// SHADOW TOPICS that the policy names have to be shadows of this topic. The refusal does not say
// whether another topic has the name, since it may be that of another tenant.

static void shadows_check(struct manage_job *job);

static void shadow_source_verify(struct manage_job *job, rt_err err, struct rt_bytes source) {
    struct policy_job *own = policy_job_of(job);
    const json_t *item = json_array_get(own->value, own->checked);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(&job->steps, err, NULL);
    if (!shadow_source_is(source, job->name.full))
        return manage_refuse(job, BROKER_MANAGE_INVALID,
                             "Shadow topic [%s] not exists. Create it with create-shadow-topic and "
                             "this topic as its source",
                             json_string_value(item));
    own->checked++;
    shadows_check(job);
}

static void on_shadow_log_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    struct rt_bytes source = {0};
    if (!err) err = shadow_source_of_log(steps->record.data, job->arena, &source);
    shadow_source_verify(job, err, source);
}

static void on_shadow_partitions_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    struct rt_buf path = {0};
    if (err != RT_ENOTFOUND) {
        struct rt_buf source = {0};
        if (!err) broker_partitions_shadow_source(steps->record.data, -1, &source);
        shadow_source_verify(job, err, rt_buf_bytes(&source));
        return rt_buf_fini(&source);
    }
    broker_name_to_managed_ledger(&policy_job_of(job)->name, &path);
    if (broker_steps_path(steps, "/managed-ledgers/%.*s", (int)path.size, (const char *)path.data))
        broker_steps_read(steps, on_shadow_log_record_read);
    rt_buf_fini(&path);
}

static void shadows_check(struct manage_job *job) {
    struct policy_job *own = policy_job_of(job);
    const json_t *item = json_array_get(own->value, own->checked);
    struct rt_buf full = {0}, path = {0};
    if (!item) return topic_find(job);
    broker_name_complete(rt_bytes_of(json_string_value(item)), &full);
    if (broker_name_parse(rt_arena_copy(job->arena, rt_buf_bytes(&full)), &own->name)) {
        manage_refuse(job, BROKER_MANAGE_FORBIDDEN, "Invalid shadow topic name: %s",
                      json_string_value(item));
    } else if (!own->name.is_persistent) {
        manage_refuse(job, BROKER_MANAGE_INVALID,
                      "Only persistent topic can be set as shadow topic");
    } else {
        broker_partitions_path(&own->name, &path);
        if (broker_steps_path(&job->steps, "%.*s", (int)path.size, (const char *)path.data))
            broker_steps_read(&job->steps, on_shadow_partitions_read);
    }
    rt_buf_fini(&full);
    rt_buf_fini(&path);
}

// STARTING

static const struct broker_policy *policy_of(const struct broker_manage_request *request) {
    return broker_topic_policy_find(request->policy, request->subscription != NULL);
}

static bool has_action(const struct broker_policy *policy, enum broker_manage_action action) {
    if (action == BROKER_MANAGE_GET_POLICY) return true;
    if (action == BROKER_MANAGE_REMOVE_POLICY) return policy->topic.methods & BROKER_POLICY_DELETE;
    return policy->topic.methods & (BROKER_POLICY_POST | BROKER_POLICY_PUT);
}

// Quotas are read all at once, as the policy backlogQuotaMap.
static bool names_check(struct broker_manage_request *request, const struct broker_name *topic) {
    const struct broker_policy *policy = policy_of(request);
    bool is_quota = policy && policy->value == &broker_value_quota;
    if (!policy || (is_quota && request->action == BROKER_MANAGE_GET_POLICY))
        return manage_request_refuse(request, BROKER_MANAGE_NOT_FOUND, "There is no such policy");
    if (!topic->is_persistent || !has_action(policy, request->action))
        return manage_request_refuse(request, BROKER_MANAGE_UNSUPPORTED,
                                     "This is not allowed here");
    if (topic->partition >= 0)
        return manage_request_refuse(request, BROKER_MANAGE_BAD_NAME,
                                     "Not allowed to set/get topic policy for a partition");
    if (is_quota && !broker_quota_kind(request->quota_kind))
        return manage_request_refuse(request, BROKER_MANAGE_NOT_FOUND, "Unknown backlogQuotaType");
    return true;
}

static void get_run(struct manage_job *job) {
    policy_job_of(job)->policy = policy_of(job->request);
    topic_find(job);
}

static void on_policy_value_checked(struct manage_job *job) {
    struct policy_job *own = policy_job_of(job);
    struct broker_manage_request *request = job->request;
    own->changes = true;
    own->value = request->value;
    // The admin API of the owner can only switch this policy on, or remove it.
    if (is_named(own->policy, "dispatcherPauseOnAckStatePersistent") && !json_is_true(own->value)) {
        request->action = BROKER_MANAGE_REMOVE_POLICY;
        own->value = NULL;
    }
    if (!is_named(own->policy, "shadowTopics") || request->action == BROKER_MANAGE_REMOVE_POLICY)
        return topic_find(job);
    if (json_array_size(own->value)) return shadows_check(job);
    manage_refuse(job, BROKER_MANAGE_INVALID,
                  "Cannot specify empty shadow topics, please use remove command instead.");
}

static void change_run(struct manage_job *job) {
    struct broker_manage_request *request = job->request;
    if (request->action == BROKER_MANAGE_REMOVE_POLICY) {
        json_decref(request->value);
        request->value = NULL;
    }
    policy_job_of(job)->policy = policy_of(request);
    policy_check_topic(job, policy_job_of(job)->policy, on_policy_value_checked);
}

const struct manage_operation manage_get_policy = {get_run, sizeof(struct policy_job), names_check};
const struct manage_operation manage_change_policy = {change_run, sizeof(struct policy_job),
                                                      names_check};

// ALL POLICIES AS THEY ARE STORED

static void on_stored_policies_read(struct broker_steps *steps, rt_err err) {
    if (err) return manage_finish_step(steps, err == RT_ENOTFOUND ? RT_OK : err);
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    manage_job_of(steps)->result->value = record;
    manage_finish_step(steps, RT_OK);
}

static void read_run(struct manage_job *job) {
    stored_policies_read(job, job->request->is_global, on_stored_policies_read);
}

const struct manage_operation manage_read_policies = {.run = read_run};
