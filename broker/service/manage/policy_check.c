#include "broker/service/manage/policy_check.h"

#include <string.h>

#include "broker/auth/admission.h"
#include "broker/service/manage/offload_policy.h"
#include "broker/service/manage/operations.h"
#include "broker/service/manage/policy_rules.h"

enum policy_way { POLICY_OF_NAMESPACE, POLICY_OF_TOPIC, POLICY_IN_RECORD };

// What the policy values refer to, such as clusters. These are looked up after the values are
// checked. Borrows from the request's value.
struct policy_check {
    enum policy_way way;
    const json_t *clusters[2];  // of replication, and those allowed for it
    const char *group;
    const struct broker_policy *overridden;  // a topic's policy that the namespace's may forbid
    manage_fn *next;
};

// RIGHTS

static bool is_permitted(const struct manage_job *job, const struct broker_policy *policy,
                         enum policy_way way) {
    bool is_open = policy->reserved == BROKER_POLICY_OPEN ||
                   (policy->reserved == BROKER_POLICY_RESERVED_ONCE_SET && way == POLICY_OF_TOPIC);
    return is_open || job->is_superuser;
}

bool policy_check_is_permitted(const struct manage_job *job, const struct broker_policy *policy) {
    return is_permitted(job, policy, POLICY_OF_TOPIC);
}

static bool permission_check(struct manage_job *job, const struct broker_policy *policy) {
    if (is_permitted(job, policy, job->policy_check->way)) return true;
    manage_refuse_non_superuser(job);
    return false;
}

// VALUES

// The error and its wording are those of Pulsar's routes.
static void value_refuse(struct manage_job *job, const struct broker_policy *policy,
                         enum broker_manage_error error, const char *why) {
    enum policy_way way = job->policy_check->way;
    if (way == POLICY_IN_RECORD)
        manage_refuse(job, error, "%s: %s", policy->namespace.member, why);
    else if (way == POLICY_OF_TOPIC)
        manage_refuse(job, error, "%s: %s", policy->topic.path, why);
    else if (policy->refusal && error == BROKER_MANAGE_INVALID)
        manage_refuse(job, error, "%s", policy->refusal);
    else if (policy->value->kind == BROKER_VALUE_INT)
        manage_refuse(job, error, "%s %s", policy->namespace.path, why);
    else
        manage_refuse(job,
                      policy->value == &broker_value_persistence ? BROKER_MANAGE_MALFORMED : error,
                      "%s", why);
}

// Checks the value against the broker's limits. Returns false after refusing the job.
static bool limits_check(struct manage_job *job, const struct broker_policy *policy,
                         json_t *value) {
    const struct broker_config *config = job->service->config;
    const uint32_t partitions_max = broker_partitions_max(config->partitions_max);
    const json_int_t number = json_integer_value(value);
    const char *filters = json_string_value(json_object_get(value, "entryFilterNames"));
    if (policy->number == BROKER_POLICY_32_BITS && number > UINT32_MAX)
        value_refuse(job, policy, BROKER_MANAGE_MALFORMED, "is too large");
    else if (policy->concerns == BROKER_POLICY_MESSAGE_SIZE &&
             (uint64_t)number > config->message_size_max)
        manage_refuse(job, BROKER_MANAGE_INVALID,
                      "topic-level maxMessageSize must be greater than or equal to 0 and must be "
                      "smaller than that in the broker-level");
    else if (policy->value == &broker_value_topic_creation &&
             json_integer_value(json_object_get(value, "defaultNumPartitions")) > partitions_max)
        manage_refuse(job, BROKER_MANAGE_BAD_PARTITIONS,
                      "Number of partitions should be less than or equal to %u", partitions_max);
    else if (policy->value == &broker_value_entry_filters && filters && *filters &&
             strcmp(filters, "jms") != 0)  // its selectors are built in
        manage_refuse(job, BROKER_MANAGE_MALFORMED, "Entry filter '%s' not found",
                      filters);  // this broker has none
    else
        return policy->concerns != BROKER_POLICY_OFFLOAD_PLACE ||
               offload_policy_normalize(job, value);
    return false;
}

// Writes the limit under its old name `limit` and its new name `limitSize`.
static void quota_limit_aliases_set(json_t *quota) {
    json_t *size = json_object_get(quota, "limitSize");
    if (!size) size = json_object_get(quota, "limit");
    size = size ? json_incref(size) : json_integer(-1);
    json_object_set(quota, "limit", size);
    json_object_set_new(quota, "limitSize", size);
}

static void names_collect(struct policy_check *check, const struct broker_policy *policy,
                          const json_t *value) {
    if (policy->concerns == BROKER_POLICY_CLUSTERS) check->clusters[0] = value;
    if (policy->concerns == BROKER_POLICY_ALLOWED_CLUSTERS) check->clusters[1] = value;
    if (policy->concerns == BROKER_POLICY_GROUP && json_string_length(value))
        check->group = json_string_value(value);
}

// Returns the completed value as a new reference, or NULL after refusing the job.
static json_t *value_check(struct manage_job *job, const struct broker_policy *policy,
                           const json_t *given) {
    struct rt_why why = {{0}};
    json_t *value = broker_value_shape_parse(policy->value, given, &why);
    if (!value) {
        int status = broker_value_shape_http_status(policy->value, given);
        value_refuse(job, policy, broker_manage_error_of_status(status), why.text);
        return NULL;
    }
    const char *word = json_string_value(value);
    if (policy->value == &broker_value_auth_mode && word && strcmp(word, "Prefix") == 0 &&
        broker_grants_check_enabled(job->service->config, &why)) {
        json_decref(value);
        value_refuse(job, policy, BROKER_MANAGE_INVALID, why.text);
        return NULL;
    }
    if (!limits_check(job, policy, value)) {
        json_decref(value);
        return NULL;
    }
    if (policy->value == &broker_value_quota) quota_limit_aliases_set(value);
    names_collect(job->policy_check, policy, value);
    return value;
}

// NAMES in the values are checked against the tenant's clusters, the existing clusters and resource
// groups, and for a topic its namespace's rules

static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    const struct policy_check *check = job->policy_check;
    if (err == RT_ENOTFOUND) return check->next(job);  // the topic is not found either
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    bool is_set = check->overridden &&
                  json_is_object(json_object_get(record, check->overridden->namespace.member));
    bool may = !is_set && broker_namespace_allows_clusters(steps, job->tenant, job->space, record,
                                                           check->clusters[0]);
    if (is_set) manage_refuse_non_superuser(job);
    if (may) manage_check_queue_clusters(job, record, check->clusters[0], check->next);
    json_decref(record);
}

static void namespace_check(struct manage_job *job) {
    const struct policy_check *check = job->policy_check;
    if (check->way != POLICY_OF_TOPIC || (!check->clusters[0] && !check->overridden))
        return check->next(job);
    if (manage_namespace_path(job)) broker_steps_read(&job->steps, on_namespace_read);
}

static void on_resource_group_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ENOTFOUND)
        return manage_refuse(job, BROKER_MANAGE_INVALID, "ResourceGroup does not exist");
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    namespace_check(job);
}

static void resource_group_check(struct manage_job *job) {
    const char *group = job->policy_check->group;
    if (!group) return namespace_check(job);
    if (broker_steps_path(&job->steps, "/admin/resourcegroups/%s", group))
        broker_steps_read(&job->steps, on_resource_group_read);
}

static const char *first_disallowed_cluster(const struct policy_check *check,
                                            const json_t *allowed) {
    const char *refused = broker_first_not_allowed(check->clusters[0], allowed);
    return refused ? refused : broker_first_not_allowed(check->clusters[1], allowed);
}

// The tenant's list may still name a cluster that was deleted.
static void on_clusters_listed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    json_t *known = err ? json_array() : broker_steps_names(steps);
    json_array_append_new(known, json_string(job->service->config->cluster));
    const char *unknown = first_disallowed_cluster(job->policy_check, known);
    json_decref(known);
    if (unknown)
        return manage_refuse(job, BROKER_MANAGE_FORBIDDEN, "Invalid cluster id: %s", unknown);
    resource_group_check(job);
}

static void on_tenant_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err) return broker_steps_refuse_err(steps, err, "Tenant does not exist");
    json_t *tenant = broker_steps_record(steps);
    if (!tenant) return;
    const char *refused =
        first_disallowed_cluster(job->policy_check, json_object_get(tenant, "allowedClusters"));
    json_decref(tenant);
    if (refused)
        return manage_refuse(
            job, BROKER_MANAGE_FORBIDDEN,
            "Cluster [%s] is not in the list of allowed clusters list for tenant [%s]", refused,
            job->tenant);
    if (broker_steps_path(steps, "/admin/clusters")) broker_steps_list(steps, on_clusters_listed);
}

static void names_check(struct manage_job *job) {
    const struct policy_check *check = job->policy_check;
    if (rt_json_has_text(check->clusters[0], "global"))
        return manage_refuse(job, BROKER_MANAGE_INVALID,
                             "Cannot specify global in the list of replication clusters");
    if (rt_json_has_text(check->clusters[1], "global"))
        return manage_refuse(job, BROKER_MANAGE_INVALID,
                             "Cannot specify global in the list of allowed clusters");
    if (!check->clusters[0] && !check->clusters[1]) return resource_group_check(job);
    if (manage_tenant_path(job)) broker_steps_read(&job->steps, on_tenant_read);
}

// ONE POLICY

static void check_begin(struct manage_job *job, enum policy_way way, manage_fn *next) {
    job->policy_check = rt_arena_zero(job->arena, 1, sizeof(struct policy_check));
    job->policy_check->way = way;
    job->policy_check->next = next;
}

static void one_policy_check(struct manage_job *job, const struct broker_policy *policy,
                             enum policy_way way, manage_fn *next) {
    check_begin(job, way, next);
    if (!permission_check(job, policy)) return;
    if (policy->reserved != BROKER_POLICY_OPEN && !job->is_superuser)
        job->policy_check->overridden = policy;
    if (job->request->value) {
        json_t *value = value_check(job, policy, job->request->value);
        if (!value) return;
        json_decref(job->request->value);
        job->request->value = value;
    }
    names_check(job);
}

void policy_check_topic(struct manage_job *job, const struct broker_policy *policy,
                        manage_fn *next) {
    one_policy_check(job, policy, POLICY_OF_TOPIC, next);
}

static void checked_value_return(struct manage_job *job) {
    job->result->value = json_incref(job->request->value);
    manage_finish(job);
}

static void namespace_policy_run(struct manage_job *job) {
    one_policy_check(job, job->request->namespace_policy, POLICY_OF_NAMESPACE,
                     checked_value_return);
}

const struct manage_operation manage_check_namespace_policy = {.run = namespace_policy_run};

// THE RECORD OF A NAMESPACE. Members that are no policy are left as they are.

// Rates are maps by cluster, and quotas by kind. Returns false after refusing the job.
static bool map_check(struct manage_job *job, const struct broker_policy *policy, json_t *map) {
    const char *key;
    json_t *item;
    void *next;
    if (!json_is_object(map)) {
        value_refuse(job, policy, BROKER_MANAGE_MALFORMED, "A map is needed");
        return false;
    }
    json_object_foreach_safe(map, next, key, item) {
        if (!policy->is_by_cluster && !broker_quota_kind(key)) {
            value_refuse(job, policy, BROKER_MANAGE_MALFORMED, "Unknown backlogQuotaType");
            return false;
        }
        if (json_is_null(item)) continue;
        json_t *value = value_check(job, policy, item);
        if (!value) return false;
        json_object_set_new(map, key, value);
    }
    return true;
}

static bool member_check(struct manage_job *job, const struct broker_policy *policy,
                         json_t *given) {
    // Clients written in Go send "" for a group that they do not set.
    bool is_empty = json_is_string(given) && !json_string_length(given);
    if (!is_empty && !permission_check(job, policy)) return false;
    if (policy->is_by_cluster || policy->value == &broker_value_quota)
        return map_check(job, policy, given);
    json_t *value = value_check(job, policy, given);
    return value && json_object_set_new(job->request->value, policy->namespace.member, value) == 0;
}

// Whether `grants` are maps within maps, `depth` deep, around lists of this shape.
static bool grants_are_valid(const json_t *grants, unsigned depth,
                             const struct broker_value_shape *shape) {
    struct rt_why why;
    const char *key;
    json_t *item;
    if (!grants || json_is_null(grants)) return true;
    if (!depth) {
        json_t *list = broker_value_shape_parse(shape, grants, &why);
        bool is_valid = list != NULL;
        json_decref(list);
        return is_valid;
    }
    json_object_foreach((json_t *)grants, key, item) {
        if (!grants_are_valid(item, depth - 1, shape)) return false;
    }
    return json_is_object(grants);
}

// Checks the members that have no row in the table of policies, and how policies fit together.
static bool record_check(struct manage_job *job) {
    const json_t *record = job->request->value, *auth = json_object_get(record, "auth_policies");
    struct rt_why why = {{0}};
    if (!grants_are_valid(json_object_get(auth, "namespace_auth"), 1, &broker_value_actions) ||
        !grants_are_valid(json_object_get(auth, "destination_auth"), 2, &broker_value_actions) ||
        !grants_are_valid(json_object_get(auth, "subscription_auth_roles"), 1, &broker_value_texts))
        manage_refuse(job, BROKER_MANAGE_MALFORMED,
                      "auth_policies: Lists of known actions, or of roles, are needed");
    else if (broker_grants_admit_new(job->service->config, auth, &why))
        manage_refuse(job, BROKER_MANAGE_INVALID, "auth_policies: %s", why.text);
    else if (!broker_retention_fits(json_object_get(record, "retention_policies"),
                                    json_object_get(record, "backlog_quota_map")))
        manage_refuse(job, BROKER_MANAGE_INVALID,
                      "Retention Quota must exceed configured backlog quota for namespace.");
    else
        return broker_namespace_allows_clusters(&job->steps, job->tenant, job->space, record,
                                                job->policy_check->clusters[0]);
    return false;
}

static void namespace_check_run(struct manage_job *job) {
    const char *member;
    json_t *given;
    void *behind;
    check_begin(job, POLICY_IN_RECORD, checked_value_return);
    json_object_foreach_safe(job->request->value, behind, member, given) {
        const struct broker_policy *policy = broker_policy_of_member(member);
        if (policy && !member_check(job, policy, given)) return;
    }
    if (record_check(job)) names_check(job);
}

const struct manage_operation manage_check_namespace = {.run = namespace_check_run};
