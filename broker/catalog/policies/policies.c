#include "broker/catalog/policies/policies.h"

#include <string.h>

#include "broker/catalog/policies/apply.h"

enum { POST = BROKER_POLICY_POST, PUT = BROKER_POLICY_PUT, DELETE = BROKER_POLICY_DELETE };

#define COUNT(field) \
    .number = BROKER_POLICY_32_BITS, .offset = offsetof(struct broker_settings, field)
#define AMOUNT(field) \
    .number = BROKER_POLICY_64_BITS, .offset = offsetof(struct broker_settings, field)

// A later row takes precedence over an earlier one with the same setting.
static const struct broker_policy policies[] = {
    // Limits of a topic
    {.namespace = {"maxProducersPerTopic", "max_producers_per_topic", POST | DELETE},
     .topic = {"maxProducers", "maxProducerPerTopic", POST | DELETE},
     .value = &broker_value_count,
     COUNT(producers_max)},
    {.namespace = {"maxConsumersPerTopic", "max_consumers_per_topic", POST | DELETE},
     .topic = {"maxConsumers", "maxConsumerPerTopic", POST | DELETE},
     .value = &broker_value_count,
     COUNT(consumers_max)},
    {.namespace = {"maxConsumersPerSubscription", "max_consumers_per_subscription", POST | DELETE},
     .topic = {"maxConsumersPerSubscription", "maxConsumersPerSubscription", POST | DELETE},
     .value = &broker_value_count,
     COUNT(subscription_consumers_max)},
    {.namespace = {"maxSubscriptionsPerTopic", "max_subscriptions_per_topic", POST | DELETE},
     .topic = {"maxSubscriptionsPerTopic", "maxSubscriptionsPerTopic", POST | DELETE},
     .value = &broker_value_count,
     COUNT(subscriptions_max)},
    {.namespace = {"maxUnackedMessagesPerConsumer", "max_unacked_messages_per_consumer",
                   POST | DELETE},
     .topic = {"maxUnackedMessagesOnConsumer", "maxUnackedMessagesOnConsumer", POST | DELETE},
     .value = &broker_value_count,
     AMOUNT(consumer_unacked_max)},
    {.namespace = {"maxUnackedMessagesPerSubscription", "max_unacked_messages_per_subscription",
                   POST | DELETE},
     .topic = {"maxUnackedMessagesOnSubscription", "maxUnackedMessagesOnSubscription",
               POST | DELETE},
     .value = &broker_value_count,
     AMOUNT(subscription_unacked_max)},
    {.topic = {"maxMessageSize", "maxMessageSize", POST | DELETE},
     .value = &broker_value_count,
     .concerns = BROKER_POLICY_MESSAGE_SIZE,
     .apply = broker_apply_message_size},

    // Rates
    {.namespace = {"publishRate", "publishMaxMessageRate", POST | DELETE},
     .is_by_cluster = true,
     .topic = {"publishRate", "publishRate", POST | DELETE},
     .value = &broker_value_publish_rate,
     .apply = broker_apply_publish_rate},
    {.namespace = {NULL, "clusterDispatchRate", 0},
     .is_by_cluster = true,  // of older brokers
     .value = &broker_value_dispatch_rate,
     .apply = broker_apply_dispatch_rate},
    {.namespace = {"dispatchRate", "topicDispatchRate", POST | DELETE},
     .is_by_cluster = true,
     .topic = {"dispatchRate", "dispatchRate", POST | DELETE},
     .value = &broker_value_dispatch_rate,
     .apply = broker_apply_dispatch_rate},
    {.namespace = {"subscriptionDispatchRate", "subscriptionDispatchRate", POST | DELETE},
     .is_by_cluster = true,
     .topic = {"subscriptionDispatchRate", "subscriptionDispatchRate", POST | DELETE},
     .value = &broker_value_dispatch_rate,
     .apply = broker_apply_subscription_rate},
    {.namespace = {"replicatorDispatchRate", "replicatorDispatchRate", POST | DELETE},
     .is_by_cluster = true,
     .topic = {"replicatorDispatchRate", "replicatorDispatchRate", POST | DELETE},
     .value = &broker_value_dispatch_rate},
    {.namespace = {"subscribeRate", "clusterSubscribeRate", POST | DELETE},
     .is_by_cluster = true,
     .topic = {"subscribeRate", "subscribeRate", POST | DELETE},
     .value = &broker_value_subscribe_rate,
     .apply = broker_apply_subscribe_rate},

    // How long messages and topics are kept
    {.namespace = {"messageTTL", "message_ttl_in_seconds", POST | DELETE},
     .topic = {"messageTTL", "messageTTLInSeconds", POST | DELETE},
     .value = &broker_value_count,
     .refusal = "Invalid value for message TTL",
     COUNT(ttl_s)},
    {.namespace = {"retention", "retention_policies", POST | DELETE},
     .topic = {"retention", "retentionPolicies", POST | DELETE},
     .value = &broker_value_retention,
     .apply = broker_apply_retention},
    {.namespace = {"backlogQuotaMap", "backlog_quota_map", 0},
     .unset = "{}",
     .topic = {"backlogQuotaMap", "backLogQuotaMap", 0},
     .value = &broker_value_any,
     .apply = broker_apply_quotas},
    {.namespace = {NULL, "backlog_quota_map", 0},
     .topic = {"backlogQuota", "backLogQuotaMap", POST | DELETE},  // one of the map's quotas
     .value = &broker_value_quota},
    {.namespace = {"subscriptionExpirationTime", "subscription_expiration_time_minutes",
                   POST | DELETE},
     .value = &broker_value_count,
     .refusal = "Invalid value for subscription expiration time",
     COUNT(subscription_expiry_min)},
    {.namespace = {"inactiveTopicPolicies", "inactive_topic_policies", POST | DELETE},
     .topic = {"inactiveTopicPolicies", "inactiveTopicPolicies", POST | DELETE},
     .value = &broker_value_inactive_topics,
     .apply = broker_apply_inactive_topics},
    {.namespace = {"persistence", "persistence", POST | DELETE},
     .topic = {"persistence", "persistence", POST | DELETE},
     .value = &broker_value_persistence,
     .apply = broker_apply_persistence},
    {.namespace = {"compactionThreshold", "compaction_threshold", PUT | DELETE},
     .topic = {"compactionThreshold", "compactionThreshold", POST | DELETE},
     .value = &broker_value_count,
     .refusal = "Invalid value for compactionThreshold",
     AMOUNT(compaction_bytes)},

    // Offload
    {.namespace = {"offloadThreshold", "offload_threshold", PUT},
     .unset = "-1",
     .value = &broker_value_limit,
     .refusal = "Invalid value for offloadThreshold"},
    {.namespace = {"offloadThresholdInSeconds", "offload_threshold_in_seconds", PUT},
     .unset = "-1",
     .value = &broker_value_limit,
     .refusal = "Invalid value for offloadThresholdInSecond"},
    {.namespace = {"offloadDeletionLagMs", "offload_deletion_lag_ms", PUT | DELETE},
     .value = &broker_value_limit},
    {.namespace = {"offloadPolicies", "offload_policies", POST},
     .topic = {"offloadPolicies", "offloadPolicies", POST | DELETE},
     .concerns = BROKER_POLICY_OFFLOAD_PLACE,
     .value = &broker_value_any},
    {.namespace = {"removeOffloadPolicies", "offload_policies", DELETE},
     .value = &broker_value_any},

    // Deduplication and schemas
    {.namespace = {"deduplication", "deduplicationEnabled", POST | DELETE},
     .topic = {"deduplicationEnabled", "deduplicationEnabled", POST | DELETE},
     .value = &broker_value_bool,
     .apply = broker_apply_deduplication},
    {.namespace = {"deduplicationSnapshotInterval", "deduplicationSnapshotIntervalSeconds",
                   POST | DELETE},
     .topic = {"deduplicationSnapshotInterval", "deduplicationSnapshotIntervalSeconds",
               POST | DELETE},
     .value = &broker_value_count,
     COUNT(dedup_snapshot_s)},
    {.namespace = {"schemaAutoUpdateCompatibilityStrategy",
                   "schema_auto_update_compatibility_strategy", PUT},
     .value = &broker_value_schema_update_strategy,
     .apply = broker_apply_schema_update_strategy},
    {.namespace = {"schemaCompatibilityStrategy", "schema_compatibility_strategy", PUT},
     .unset = "\"UNDEFINED\"",
     .topic = {"schemaCompatibilityStrategy", "schemaCompatibilityStrategy", PUT | DELETE},
     .value = &broker_value_schema_strategy,
     .apply = broker_apply_schema_strategy},
    {.namespace = {"schemaValidationEnforced", "schema_validation_enforced", POST},
     .unset = "false",
     .topic = {"schemaValidationEnforced", "schemaValidationEnforced", POST | DELETE},
     .value = &broker_value_bool,
     .apply = broker_apply_schema_validation},
    {.namespace = {"isAllowAutoUpdateSchema", "is_allow_auto_update_schema", POST},
     .unset = "true",
     .value = &broker_value_bool,
     .apply = broker_apply_schema_updates},

    // Subscriptions
    {.namespace = {"autoSubscriptionCreation", "autoSubscriptionCreationOverride", POST | DELETE},
     .topic = {"autoSubscriptionCreation", "autoSubscriptionCreationOverride", POST | DELETE},
     .value = &broker_value_subscription_creation,
     .apply = broker_apply_subscription_creation},
    {.namespace = {"subscriptionTypesEnabled", "subscription_types_enabled", POST | DELETE},
     .unset = "[]",
     .topic = {"subscriptionTypesEnabled", "subscriptionTypesEnabled", POST | DELETE},
     .value = &broker_value_subscription_types,
     .apply = broker_apply_subscription_types},
    {.namespace = {"delayedDelivery", "delayed_delivery_policies", POST | DELETE},
     .topic = {"delayedDelivery", NULL, POST | DELETE},
     .value = &broker_value_delayed_delivery,
     .reserved = BROKER_POLICY_RESERVED_ONCE_SET,
     .apply = broker_apply_delayed_delivery},
    {.namespace = {"dispatcherPauseOnAckStatePersistent",
                   "dispatcherPauseOnAckStatePersistentEnabled", POST | DELETE},
     .unset = "false",
     .topic = {"dispatcherPauseOnAckStatePersistent", "dispatcherPauseOnAckStatePersistentEnabled",
               POST | DELETE},
     .value = &broker_value_bool,
     .apply = broker_apply_ack_state_pause},
    {.namespace = {"entryFilters", "entryFilters", POST | DELETE},
     .topic = {"entryFilters", "entryFilters", POST | DELETE},
     .value = &broker_value_entry_filters},
    {.namespace = {"subscriptionAuthMode", "subscription_auth_mode", POST},
     .unset = "\"None\"",
     .value = &broker_value_auth_mode},

    // Others
    {.namespace = {"encryptionRequired", "encryption_required", POST},
     .unset = "false",
     .value = &broker_value_bool,
     .apply = broker_apply_encryption},
    {.namespace = {"autoTopicCreation", "autoTopicCreationOverride", POST | DELETE},
     .value = &broker_value_topic_creation},
    {.namespace = {"maxTopicsPerNamespace", "max_topics_per_namespace", POST | DELETE},
     .value = &broker_value_count},
    {.namespace = {"allowedClusters", "allowed_clusters", POST},
     .concerns = BROKER_POLICY_ALLOWED_CLUSTERS,
     .unset = "[]",
     .value = &broker_value_texts},
    {.namespace = {NULL, "replication_clusters", 0},
     .topic = {"replication", "replicationClusters", POST | DELETE},
     .value = &broker_value_texts,
     .concerns = BROKER_POLICY_CLUSTERS,
     .apply = broker_apply_clusters},
    {.topic = {"shadowTopics", "shadowTopics", PUT | DELETE},
     .value = &broker_value_texts,
     .apply = broker_apply_shadows},
    {.namespace = {"properties", "properties", PUT | DELETE},
     .unset = "{}",
     .value = &broker_value_text_map},
    {.namespace = {"resourcegroup", "resource_group_name", DELETE},
     .topic = {"resourceGroup", "resourceGroupName", POST | DELETE},
     .reserved = BROKER_POLICY_RESERVED,
     .concerns = BROKER_POLICY_GROUP,
     .value = &broker_value_text},
};
enum { POLICIES = sizeof(policies) / sizeof(policies[0]) };

// FINDING

static bool is_text(const char *name, const char *wanted) {
    return name && strcmp(name, wanted) == 0;
}

const struct broker_policy *broker_policy_at(size_t index) {
    return index < POLICIES ? &policies[index] : NULL;
}

const struct broker_policy *broker_policy_of_namespace(const char *path) {
    for (size_t i = 0; i < POLICIES; i++) {
        if (is_text(policies[i].namespace.path, path)) return &policies[i];
    }
    return NULL;
}

const struct broker_policy *broker_policy_of_topic(const char *path) {
    for (size_t i = 0; i < POLICIES; i++) {
        if (is_text(policies[i].topic.path, path)) return &policies[i];
    }
    return NULL;
}

const struct broker_policy *broker_policy_of_member(const char *member) {
    for (size_t i = 0; i < POLICIES; i++) {
        const struct broker_policy *policy = &policies[i];
        if (is_text(policy->namespace.member, member) && policy->apply != broker_apply_quotas)
            return policy;
    }
    return NULL;
}

// APPLYING

static void policy_apply(const struct broker_policy *policy, const json_t *value,
                         struct broker_settings *settings) {
    void *number = (char *)settings + policy->offset;
    if (!value || json_is_null(value)) return;
    if (policy->apply) policy->apply(value, settings);
    if (policy->number == BROKER_POLICY_32_BITS) broker_apply_32_bits(value, number);
    if (policy->number == BROKER_POLICY_64_BITS) broker_apply_64_bits(value, number);
}

void broker_policies_apply(const json_t *record, const char *cluster,
                           struct broker_settings *settings, struct broker_creation *creation) {
    for (size_t i = 0; i < POLICIES; i++) {
        const struct broker_policy *policy = &policies[i];
        if (!policy->namespace.member) continue;
        const json_t *value = json_object_get(record, policy->namespace.member);
        policy_apply(policy, policy->is_by_cluster ? json_object_get(value, cluster) : value,
                     settings);
    }
    broker_apply_topic_creation(record, creation);
}

const struct broker_policy_part broker_delay_parts[] = {
    {"active", "delayedDeliveryEnabled"},
    {"tickTime", "delayedDeliveryTickTimeMillis"},
    {"maxDeliveryDelayInMillis", "delayedDeliveryMaxDelayInMillis"},
    {0}};

void broker_topic_policies_apply(const json_t *record, struct broker_settings *settings) {
    json_t *delays = json_object();
    for (size_t i = 0; i < POLICIES; i++) {
        if (policies[i].topic.member)
            policy_apply(&policies[i], json_object_get(record, policies[i].topic.member), settings);
    }
    for (const struct broker_policy_part *part = broker_delay_parts; part->name; part++) {
        json_t *value = json_object_get(record, part->member);
        if (value) json_object_set(delays, part->name, value);
    }
    broker_apply_delayed_delivery(delays, settings);
    json_decref(delays);
}

void broker_topic_policies_path(const struct broker_name *topic, struct rt_buf *path) {
    rt_buf_print(path, "/admin/topic-policies/local/%.*s/%.*s/%spersistent/",
                 (int)topic->tenant.size, (const char *)topic->tenant.data, (int)topic->space.size,
                 (const char *)topic->space.data, topic->is_persistent ? "" : "non-");
    broker_name_encode(broker_name_base_local(topic), path);
}

bool broker_subscription_policy_rate(const json_t *record, const char *subscription,
                                     struct broker_rate_limit *limit) {
    const json_t *all = json_object_get(record, "subscriptionPolicies");
    const json_t *rate = json_object_get(json_object_get(all, subscription), "dispatchRate");
    struct broker_settings settings = {.subscription_dispatch = {.period_s = 1}};
    broker_apply_subscription_rate(rate, &settings);
    *limit = settings.subscription_dispatch;
    return limit->messages > 0 || limit->bytes > 0;
}
