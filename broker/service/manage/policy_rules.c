#include "broker/service/manage/policy_rules.h"

#include <string.h>

// subscriptionPolicies maps the name of a subscription to {"dispatchRate": ...}.
const struct broker_policy broker_policy_of_one_subscription = {
    .topic = {"dispatchRate", "subscriptionPolicies", BROKER_POLICY_POST | BROKER_POLICY_DELETE},
    .value = &broker_value_dispatch_rate};
const struct broker_policy broker_policy_all = {.topic = {"policies", "", BROKER_POLICY_DELETE},
                                                .value = &broker_value_any};

const struct broker_policy *broker_topic_policy_find(const char *name, bool is_of_subscription) {
    const struct broker_policy *special =
        is_of_subscription ? &broker_policy_of_one_subscription : &broker_policy_all;
    if (!name) return NULL;
    if (strcmp(name, special->topic.path) == 0) return special;
    return is_of_subscription ? NULL : broker_policy_of_topic(name);
}

const char *broker_quota_kind(const char *name) {
    if (!name || strcmp(name, "destination_storage") == 0) return "destination_storage";
    return strcmp(name, "message_age") == 0 ? "message_age" : NULL;
}

bool broker_retention_fits(const json_t *retention, const json_t *quotas) {
    const json_t *quota = json_object_get(quotas, "destination_storage");
    int64_t minutes = json_integer_value(json_object_get(retention, "retentionTimeInMinutes"));
    int64_t mb = json_integer_value(json_object_get(retention, "retentionSizeInMB"));
    int64_t bytes = json_integer_value(json_object_get(quota, "limitSize"));
    int64_t seconds = json_integer_value(json_object_get(quota, "limitTime"));
    return (mb <= 0 || bytes >> 20 < mb) && (minutes <= 0 || seconds / 60 < minutes);
}

const char *broker_first_not_allowed(const json_t *list, const json_t *allowed) {
    size_t i;
    const json_t *item;
    json_array_foreach(list, i, item) {
        if (!json_is_string(item)) return "";
        if (!rt_json_has_text(allowed, json_string_value(item))) return json_string_value(item);
    }
    return NULL;
}

bool broker_namespace_allows_clusters(struct broker_steps *steps, const char *tenant,
                                      const char *space, const json_t *record,
                                      const json_t *clusters) {
    const json_t *allowed = json_object_get(record, "allowed_clusters");
    const char *refused =
        json_array_size(allowed) ? broker_first_not_allowed(clusters, allowed) : NULL;
    if (!refused) return true;
    broker_steps_refuse(
        steps, BROKER_MANAGE_FORBIDDEN,
        "Cluster [%s] is not in the list of allowed clusters list for namespace [%s/%s]", refused,
        tenant, space);
    return false;
}
