// Every policy keeps what was given. Each of its members changes the settings of topics, or the
// row says why it need not.
#include <criterion/criterion.h>

#include "broker/catalog/policies/policies.h"

#define RATE                                                             \
    "{'dispatchThrottlingRateInMsg':7,'dispatchThrottlingRateInByte':8," \
    "'relativeToPublishRate':true,'ratePeriodInSecond':9}"
#define QUOTA "{'limitSize':7,'limitTime':8,'policy':'producer_exception'}"

static const struct row {
    const char *path;  // of the namespace's policy, or else of the topic's
    const char *value;
    const char *elsewhere;  // NULL: it changes a setting; else what reads it, or why nothing has to
} rows[] = {
    {"maxProducersPerTopic", "7", NULL},
    {"maxConsumersPerTopic", "7", NULL},
    {"maxConsumersPerSubscription", "7", NULL},
    {"maxSubscriptionsPerTopic", "7", NULL},
    {"maxUnackedMessagesPerConsumer", "7", NULL},
    {"maxUnackedMessagesPerSubscription", "7", NULL},
    {"maxMessageSize", "7", NULL},
    {"publishRate", "{'publishThrottlingRateInMsg':7,'publishThrottlingRateInByte':8}", NULL},
    {"dispatchRate", RATE, NULL},
    {"subscriptionDispatchRate", RATE, NULL},
    {"replicatorDispatchRate", RATE, "broker/features/replication/policy.c"},
    {"subscribeRate", "{'subscribeThrottlingRatePerConsumer':7,'ratePeriodInSecond':8}", NULL},
    {"messageTTL", "7", NULL},
    {"retention", "{'retentionTimeInMinutes':7,'retentionSizeInMB':8}", NULL},
    {"backlogQuotaMap", "{'destination_storage':" QUOTA "}", NULL},
    {"backlogQuota", QUOTA, "it becomes a member of backlogQuotaMap"},
    {"subscriptionExpirationTime", "7", NULL},
    {"inactiveTopicPolicies",
     "{'inactiveTopicDeleteMode':'delete_when_subscriptions_caught_up',"
     "'maxInactiveDurationSeconds':7,'deleteWhileInactive':true}",
     NULL},
    // The rate of mark-deletes is harmless: a cursor is written at most once a second anyway.
    {"persistence",
     "{'bookkeeperEnsemble':5,'bookkeeperWriteQuorum':4,'bookkeeperAckQuorum':3,"
     "'managedLedgerMaxMarkDeleteRate':2.5,'managedLedgerStorageClassName':'bookkeeper'}",
     NULL},
    {"compactionThreshold", "7", NULL},
    {"offloadThreshold", "7", "broker/storage/offload/settings.c"},
    {"offloadThresholdInSeconds", "7", "broker/storage/offload/settings.c"},
    {"offloadDeletionLagMs", "7", "broker/storage/offload/settings.c"},
    {"offloadPolicies", "{'managedLedgerOffloadBucket':'b'}", "broker/storage/offload/settings.c"},
    {"removeOffloadPolicies", "{}", "it only deletes offloadPolicies"},
    {"deduplication", "true", NULL},
    {"deduplicationSnapshotInterval", "7", NULL},
    {"schemaAutoUpdateCompatibilityStrategy", "'ForwardTransitive'", NULL},
    {"schemaCompatibilityStrategy", "'FORWARD_TRANSITIVE'", NULL},
    {"schemaValidationEnforced", "true", NULL},
    {"isAllowAutoUpdateSchema", "false", NULL},
    {"autoSubscriptionCreation", "{'allowAutoSubscriptionCreation':false}", NULL},
    {"subscriptionTypesEnabled", "['Shared']", NULL},
    {"delayedDelivery", "{'tickTime':7,'active':true,'maxDeliveryDelayInMillis':8}", NULL},
    {"dispatcherPauseOnAckStatePersistent", "true", NULL},
    {"entryFilters", "{'entryFilterNames':'jms'}", "this filter is always on; others are refused"},
    {"subscriptionAuthMode", "'Prefix'", "broker/auth/grants.c"},
    {"encryptionRequired", "true", NULL},
    {"autoTopicCreation",
     "{'allowAutoTopicCreation':true,'topicType':'partitioned','defaultNumPartitions':7}", NULL},
    {"maxTopicsPerNamespace", "7", NULL},
    {"allowedClusters", "['a']", "broker/service/manage/policy_rules.c"},
    {"replication", "['a','b']", NULL},
    {"shadowTopics", "['a']", NULL},
    {"properties", "{'a':'b'}", "broker/topic/properties.c"},
    {"resourcegroup", "'a'", "broker/features/groups/groups.c"},
};

static json_t *json_of(const char *quoted) {
    char text[512];
    snprintf(text, sizeof(text), "%s", quoted);
    for (char *at = text; (at = strchr(at, '\''));) *at = '"';
    return json_loads(text, JSON_DECODE_ANY, NULL);
}

static const struct row *row_of(const char *path) {
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (strcmp(rows[i].path, path) == 0) return &rows[i];
    }
    cr_assert_fail("the policy %s has no row", path);
    return NULL;
}

struct state {
    struct broker_settings settings;
    struct broker_creation creation;
};

// `value` NULL: the policy is not set.
static void state_with(const struct broker_policy *policy, json_t *value, bool is_of_topic,
                       uint8_t bytes[sizeof(struct state)]) {
    struct state state;
    memset(&state, 0, sizeof(state));
    broker_settings_init(&state.settings);
    state.settings.deletes_idle = state.settings.delays = false;  // so that `true` is a change
    const char *member = is_of_topic ? policy->topic.member : policy->namespace.member;
    json_t *record = policy->is_by_cluster && !is_of_topic
                         ? json_pack("{s:{s:O?}}", member, "here", value)
                         : json_pack("{s:O?}", member, value);
    if (is_of_topic)
        broker_topic_policies_apply(record, &state.settings);
    else
        broker_policies_apply(record, "here", &state.settings, &state.creation);
    json_decref(record);
    memcpy(bytes, &state, sizeof(state));
}

static bool settings_differ(const struct broker_policy *policy, json_t *one, json_t *other,
                            bool is_of_topic) {
    uint8_t first[sizeof(struct state)], second[sizeof(struct state)];
    state_with(policy, one, is_of_topic, first);
    state_with(policy, other, is_of_topic, second);
    return memcmp(first, second, sizeof(first)) != 0;
}

static void expect_effect(const struct broker_policy *policy, const struct row *row, json_t *value,
                          bool is_of_topic) {
    const char *name;
    json_t *member;
    cr_expect_eq(settings_differ(policy, value, NULL, is_of_topic), !row->elsewhere, "%s",
                 row->path);
    json_object_foreach(row->elsewhere ? NULL : value, name, member) {
        json_t *rest = json_copy(value);
        bool is_harmless = strncmp(name, "managedLedger", strlen("managedLedger")) == 0;
        json_object_del(rest, name);
        cr_expect_eq(settings_differ(policy, value, rest, is_of_topic), !is_harmless, "%s", name);
        json_decref(rest);
    }
}

Test(broker_policy_effects, each_policy_is_kept_as_given_and_takes_effect) {
    const struct broker_policy *policy;
    for (size_t i = 0; (policy = broker_policy_at(i)); i++) {
        const char *path = policy->namespace.path ? policy->namespace.path : policy->topic.path;
        if (!path) continue;  // only older brokers write it
        const struct row *row = row_of(path);
        struct rt_why why = {{0}};
        json_t *given = json_of(row->value);
        json_t *kept = broker_value_shape_parse(policy->value, given, &why);
        cr_assert(kept && json_equal(given, kept), "%s: %s", path, why.text);
        if (policy->namespace.member) expect_effect(policy, row, kept, false);
        if (policy->topic.member) expect_effect(policy, row, kept, true);
        json_decref(given);
        json_decref(kept);
    }
}

Test(broker_policy_effects, an_unknown_storage_class_is_refused) {
    struct rt_why why = {{0}};
    json_t *given = json_of(row_of("persistence")->value);
    json_object_set_new(given, "managedLedgerStorageClassName", json_string("s3"));
    cr_expect_null(broker_value_shape_parse(&broker_value_persistence, given, &why));
    json_decref(given);
}

Test(broker_policy_effects, an_idle_time_beyond_32_bits_is_not_replaced_by_the_default) {
    struct broker_settings settings;
    json_t *record = json_of("{'inactiveTopicPolicies':{'maxInactiveDurationSeconds':9999999999}}");
    broker_settings_init(&settings);
    broker_topic_policies_apply(record, &settings);
    cr_expect_eq(settings.idle_s, UINT32_MAX);
    json_decref(record);
}
