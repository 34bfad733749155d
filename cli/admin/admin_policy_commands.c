// Commands that show, set and remove one policy of a namespace or topic.
#include "cli/admin/admin_commands.h"

#define SPACE "namespaces/{namespace}/"
#define TOPIC "{topic}/"
#define APPLIED "?applied={applied}&isGlobal={global}"
#define GLOBAL "?isGlobal={global}"
#define IS_GLOBAL " --global/-g?"
#define ENABLE "--enable/-e!?"
#define DISABLE "--disable/-d!?"

#define SPACE_GET(name, rest, subject) \
    { "namespaces", "get-" name, "GET", SPACE rest, 0, "namespace", "Show " subject "." }
#define SPACE_SET(name, method, rest, body, flags, subject) \
    { "namespaces", "set-" name, method, SPACE rest, body, "namespace " flags, "Set " subject "." }
#define SPACE_REMOVE(name, rest, subject) \
    { "namespaces", "remove-" name, "DELETE", SPACE rest, 0, "namespace", "Remove " subject "." }
#define SPACE_POLICY(name, rest, body, flags, subject)                                   \
    SPACE_GET(name, rest, subject), SPACE_SET(name, "POST", rest, body, flags, subject), \
        SPACE_REMOVE(name, rest, subject)
// A policy that is on or off.
#define SPACE_SWITCH(name, rest, subject)                                                   \
    SPACE_GET(name, rest, subject), SPACE_SET(name, "POST", rest, "true", ENABLE, subject), \
        SPACE_SET(name, "POST", rest, "false", DISABLE, subject)

#define TOPIC_GET(name, rest, subject)                                          \
    {                                                                           \
        "topicPolicies", "get-" name, "GET", TOPIC rest APPLIED, 0,             \
            "topic --applied/-ap/-a?" IS_GLOBAL, "Show " subject " of a topic." \
    }
#define TOPIC_SET(name, method, rest, body, flags, subject)                                      \
    {                                                                                            \
        "topicPolicies", "set-" name, method, TOPIC rest GLOBAL, body, "topic " flags IS_GLOBAL, \
            "Set " subject " of a topic."                                                        \
    }
#define TOPIC_REMOVE(name, rest, subject)                                                   \
    {                                                                                       \
        "topicPolicies", "remove-" name, "DELETE", TOPIC rest GLOBAL, 0, "topic" IS_GLOBAL, \
            "Remove " subject " of a topic."                                                \
    }
#define TOPIC_POLICY(name, rest, body, flags, subject)                                   \
    TOPIC_GET(name, rest, subject), TOPIC_SET(name, "POST", rest, body, flags, subject), \
        TOPIC_REMOVE(name, rest, subject)
#define TOPIC_SWITCH(name, rest, subject)                                                   \
    TOPIC_GET(name, rest, subject), TOPIC_SET(name, "POST", rest, "true", ENABLE, subject), \
        TOPIC_SET(name, "POST", rest, "false", DISABLE, subject),                           \
        TOPIC_REMOVE(name, rest, subject)

// Both levels have the policy under the same name.
#define POLICY(name, rest, body, flags, subject) \
    SPACE_POLICY(name, rest, body, flags, subject), TOPIC_POLICY(name, rest, body, flags, subject)

#define OFFLOAD_STORE                                                                              \
    "{\"managedLedgerOffloadDriver\":{driver|text},\"managedLedgerOffloadRegion\":{region|text?}," \
    "\"managedLedgerOffloadBucket\":{bucket|text?},"                                               \
    "\"managedLedgerOffloadServiceEndpoint\":{endpoint|text?},"                                    \
    "\"s3ManagedLedgerOffloadCredentialId\":{aws-id|text?},"                                       \
    "\"s3ManagedLedgerOffloadCredentialSecret\":{aws-secret|text?},"                               \
    "\"s3ManagedLedgerOffloadRole\":{s3-role|text?},"                                              \
    "\"s3ManagedLedgerOffloadRoleSessionName\":{s3-role-session-name|text?},"                      \
    "\"managedLedgerOffloadedReadPriority\":{offloadedReadPriority|text?},"
#define OFFLOAD_FLAGS                                                                      \
    "--driver/-d! --region/-r= --bucket/-b= --endpoint/-e= --aws-id/-i= --aws-secret/-s= " \
    "--s3-role/--ro/-ro= --s3-role-session-name/-rsn= --offloadedReadPriority/-orp= "

#define DISPATCH_RATE                                               \
    "{\"dispatchThrottlingRateInMsg\":{msg-dispatch-rate|number},"  \
    "\"dispatchThrottlingRateInByte\":{byte-dispatch-rate|number}," \
    "\"ratePeriodInSecond\":{dispatch-rate-period|number},"         \
    "\"relativeToPublishRate\":{relative-to-publish-rate|flag}}"
#define DISPATCH_FLAGS                                        \
    "--msg-dispatch-rate/-md=-1 --byte-dispatch-rate/-bd=-1 " \
    "--dispatch-rate-period/-dt=1 --relative-to-publish-rate/-rp?"
#define PUBLISH_RATE                                             \
    "{\"publishThrottlingRateInMsg\":{msg-publish-rate|number}," \
    "\"publishThrottlingRateInByte\":{byte-publish-rate|number}}"
#define SUBSCRIBE_RATE                                                 \
    "{\"subscribeThrottlingRatePerConsumer\":{subscribe-rate|number}," \
    "\"ratePeriodInSecond\":{subscribe-rate-period|number}}"
#define PERSISTENCE                                                         \
    "{\"bookkeeperEnsemble\":{bookkeeper-ensemble|number},"                 \
    "\"bookkeeperWriteQuorum\":{bookkeeper-write-quorum|number},"           \
    "\"bookkeeperAckQuorum\":{bookkeeper-ack-quorum|number},"               \
    "\"managedLedgerMaxMarkDeleteRate\":{ml-mark-delete-max-rate|decimal}," \
    "\"managedLedgerStorageClassName\":{ml-storage-class|text?}}"
#define INACTIVE(deletes)                                             \
    "{\"inactiveTopicDeleteMode\":{delete-mode|text},"                \
    "\"maxInactiveDurationSeconds\":{max-inactive-duration|seconds}," \
    "\"deleteWhileInactive\":" deletes "}"
#define INACTIVE_FLAGS "--delete-mode/-m! --max-inactive-duration/-t! "
#define INACTIVE_ON "--enable-delete-while-inactive/-e!?"
#define INACTIVE_OFF "--disable-delete-while-inactive/-d!?"
#define DELAY(active)                    \
    "{\"active\":" active                \
    ",\"tickTime\":{time|milliseconds}," \
    "\"maxDeliveryDelayInMillis\":{maxDelay|milliseconds}}"
#define DELAY_FLAGS " --time/-t=1000 --maxDelay/-md=0"
#define RETENTION "{\"retentionTimeInMinutes\":{time|minutes},\"retentionSizeInMB\":{size|mib}}"
#define SNAPSHOTS "the seconds between two snapshots of deduplication"
#define QUOTA \
    "{\"limitSize\":{limit|bytes},\"limitTime\":{limitTime|seconds},\"policy\":{policy|text}}"

const struct admin_verb admin_policy_verbs[] = {
    POLICY("dispatch-rate", "dispatchRate", DISPATCH_RATE, DISPATCH_FLAGS,
           "the maximum rate of delivery"),
    POLICY("replicator-dispatch-rate", "replicatorDispatchRate", DISPATCH_RATE, DISPATCH_FLAGS,
           "the maximum rate of replication"),
    SPACE_POLICY("subscription-dispatch-rate", "subscriptionDispatchRate", DISPATCH_RATE,
                 DISPATCH_FLAGS, "the maximum rate of delivery to a subscription"),
    {"topicPolicies", "get-subscription-dispatch-rate", "GET",
     TOPIC "{subscription|path}/dispatchRate" APPLIED, 0,
     "topic --subscription/-s! --applied/-ap?" IS_GLOBAL,
     "Show the maximum rate of delivery to one subscription."},
    {"topicPolicies", "set-subscription-dispatch-rate", "POST",
     TOPIC "{subscription|path}/dispatchRate" GLOBAL, DISPATCH_RATE,
     "topic --subscription/-s! " DISPATCH_FLAGS IS_GLOBAL,
     "Set the maximum rate of delivery to one subscription."},
    {"topicPolicies", "remove-subscription-dispatch-rate", "DELETE",
     TOPIC "{subscription|path}/dispatchRate" GLOBAL, 0, "topic --subscription/-s!" IS_GLOBAL,
     "Remove the maximum rate of delivery to one subscription."},
    TOPIC_POLICY("subscription-dispatch-rate", "subscriptionDispatchRate", DISPATCH_RATE,
                 DISPATCH_FLAGS, "the maximum rate of delivery to each subscription"),
    POLICY("publish-rate", "publishRate", PUBLISH_RATE,
           "--msg-publish-rate/-m=-1 --byte-publish-rate/-b=-1", "the maximum rate of publishing"),
    POLICY("subscribe-rate", "subscribeRate", SUBSCRIBE_RATE,
           "--subscribe-rate/-sr=-1 --subscribe-rate-period/-st=30",
           "the maximum rate at which a consumer subscribes"),
    POLICY("persistence", "persistence", PERSISTENCE,
           "--bookkeeper-ensemble/-e=2 --bookkeeper-write-quorum/-w=2 "
           "--bookkeeper-ack-quorum/-a=2 --ml-mark-delete-max-rate/-r=0.0 "
           "--ml-storage-class/-c=",
           "the number of copies of each message"),
    SPACE_POLICY("entry-filters", "entryFilters",
                 "{\"entryFilterNames\":{entry-filters-name|text}}", "--entry-filters-name/-efn!",
                 "the entry filters"),
    TOPIC_POLICY("entry-filters-per-topic", "entryFilters",
                 "{\"entryFilterNames\":{entry-filters-name|text}}", "--entry-filters-name/-efn!",
                 "the entry filters"),

    SPACE_GET("inactive-topic-policies", "inactiveTopicPolicies", "the rule for idle topics"),
    SPACE_SET("inactive-topic-policies", "POST", "inactiveTopicPolicies", INACTIVE("true"),
              INACTIVE_FLAGS INACTIVE_ON, "the rule for idle topics"),
    SPACE_SET("inactive-topic-policies", "POST", "inactiveTopicPolicies", INACTIVE("false"),
              INACTIVE_FLAGS INACTIVE_OFF, "the rule for idle topics"),
    SPACE_REMOVE("inactive-topic-policies", "inactiveTopicPolicies", "the rule for idle topics"),
    TOPIC_GET("inactive-topic-policies", "inactiveTopicPolicies", "the rule for inactivity"),
    TOPIC_SET("inactive-topic-policies", "POST", "inactiveTopicPolicies", INACTIVE("true"),
              INACTIVE_FLAGS INACTIVE_ON, "the rule for inactivity"),
    TOPIC_SET("inactive-topic-policies", "POST", "inactiveTopicPolicies", INACTIVE("false"),
              INACTIVE_FLAGS INACTIVE_OFF, "the rule for inactivity"),
    TOPIC_REMOVE("inactive-topic-policies", "inactiveTopicPolicies", "the rule for inactivity"),

    SPACE_GET("delayed-delivery", "delayedDelivery", "the rule for delayed messages"),
    SPACE_SET("delayed-delivery", "POST", "delayedDelivery", DELAY("true"), ENABLE DELAY_FLAGS,
              "the rule for delayed messages"),
    SPACE_SET("delayed-delivery", "POST", "delayedDelivery", DELAY("false"), DISABLE DELAY_FLAGS,
              "the rule for delayed messages"),
    SPACE_REMOVE("delayed-delivery", "delayedDelivery", "the rule for delayed messages"),
    TOPIC_GET("delayed-delivery", "delayedDelivery", "the rule for delayed messages"),
    TOPIC_SET("delayed-delivery", "POST", "delayedDelivery", DELAY("true"), ENABLE DELAY_FLAGS,
              "the rule for delayed messages"),
    TOPIC_SET("delayed-delivery", "POST", "delayedDelivery", DELAY("false"), DISABLE DELAY_FLAGS,
              "the rule for delayed messages"),
    TOPIC_REMOVE("delayed-delivery", "delayedDelivery", "the rule for delayed messages"),

    // Limits
    SPACE_POLICY("max-producers-per-topic", "maxProducersPerTopic",
                 "{max-producers-per-topic|number}", "--max-producers-per-topic/-p!",
                 "the maximum number of producers per topic"),
    SPACE_POLICY("max-consumers-per-topic", "maxConsumersPerTopic",
                 "{max-consumers-per-topic|number}", "--max-consumers-per-topic/-c!",
                 "the maximum number of consumers per topic"),
    POLICY("max-consumers-per-subscription", "maxConsumersPerSubscription",
           "{max-consumers-per-subscription|number}", "--max-consumers-per-subscription/-c!",
           "the maximum number of consumers per subscription"),
    SPACE_POLICY("max-subscriptions-per-topic", "maxSubscriptionsPerTopic",
                 "{max-subscriptions-per-topic|number}", "--max-subscriptions-per-topic/-m!",
                 "the maximum number of subscriptions per topic"),
    SPACE_POLICY("max-topics-per-namespace", "maxTopicsPerNamespace",
                 "{max-topics-per-namespace|number}", "--max-topics-per-namespace/-t!",
                 "the maximum number of topics"),
    SPACE_POLICY("max-unacked-messages-per-consumer", "maxUnackedMessagesPerConsumer",
                 "{max-unacked-messages-per-topic|number}", "--max-unacked-messages-per-topic/-c!",
                 "the maximum number of unacknowledged messages per consumer"),
    SPACE_POLICY("max-unacked-messages-per-subscription", "maxUnackedMessagesPerSubscription",
                 "{max-unacked-messages-per-subscription|number}",
                 "--max-unacked-messages-per-subscription/-c!",
                 "the maximum number of unacknowledged messages per subscription"),
    TOPIC_POLICY("max-producers", "maxProducers", "{max-producers|number}", "--max-producers/-p!",
                 "the maximum number of producers"),
    TOPIC_POLICY("max-consumers", "maxConsumers", "{max-consumers|number}", "--max-consumers/-c!",
                 "the maximum number of consumers"),
    TOPIC_POLICY("max-subscriptions-per-topic", "maxSubscriptionsPerTopic",
                 "{max-subscriptions-per-topic|number}", "--max-subscriptions-per-topic/-s!",
                 "the maximum number of subscriptions"),
    TOPIC_POLICY("max-message-size", "maxMessageSize", "{max-message-size|bytes}",
                 "--max-message-size/-m!", "the maximum size of messages"),
    TOPIC_POLICY("max-unacked-messages-per-consumer", "maxUnackedMessagesOnConsumer",
                 "{maxNum|number}", "--maxNum/-m!",
                 "the maximum number of unacknowledged messages per consumer"),
    TOPIC_POLICY("max-unacked-messages-per-subscription", "maxUnackedMessagesOnSubscription",
                 "{maxNum|number}", "--maxNum/-m!",
                 "the maximum number of unacknowledged messages per subscription"),

    // Storage
    TOPIC_POLICY("retention", "retention", RETENTION, "--size/-s! --time/-t!",
                 "how long acknowledged messages are kept: the retention"),
    TOPIC_GET("message-ttl", "messageTTL", "the message TTL"),
    {"topicPolicies", "set-message-ttl", "POST",
     TOPIC "messageTTL?messageTTL={ttl|seconds}&isGlobal={global}", 0, "topic --ttl/-t!" IS_GLOBAL,
     "Set the age at which unacknowledged messages expire."},
    TOPIC_REMOVE("message-ttl", "messageTTL", "the message TTL"),
    {"topicPolicies", "delete", "DELETE", TOPIC "policies", 0, "topic",
     "Remove all policies of a topic."},
    TOPIC_GET("backlog-quota", "backlogQuotaMap", "the backlog quotas"),
    {"topicPolicies", "set-backlog-quota", "POST",
     TOPIC "backlogQuota?backlogQuotaType={type}&isGlobal={global}", QUOTA,
     "topic --limit/-l=-1 --limitTime/-lt=-1 --policy/-p! --type/-t=destination_storage" IS_GLOBAL,
     "Limit the backlog of a topic, and set what happens above the limit."},
    {"topicPolicies", "remove-backlog-quota", "DELETE",
     TOPIC "backlogQuota?backlogQuotaType={type}&isGlobal={global}", 0,
     "topic --type/-t=destination_storage" IS_GLOBAL, "Remove a backlog quota of a topic."},
    SPACE_GET("compaction-threshold", "compactionThreshold", "the compaction threshold"),
    SPACE_SET("compaction-threshold", "PUT", "compactionThreshold", "{threshold|bytes}",
              "--threshold/-t!", "the backlog size above which topics are compacted"),
    SPACE_REMOVE("compaction-threshold", "compactionThreshold", "the compaction threshold"),
    TOPIC_POLICY("compaction-threshold", "compactionThreshold", "{threshold|bytes}",
                 "--threshold/-t!", "the compaction threshold"),
    SPACE_POLICY("subscription-expiration-time", "subscriptionExpirationTime", "{time|number}",
                 "--time/-t!", "the minutes after which an unused subscription is deleted"),

    // Deduplication and schemas
    SPACE_SWITCH("deduplication", "deduplication", "whether repeated messages are dropped"),
    SPACE_REMOVE("deduplication", "deduplication", "the rule for deduplication"),
    TOPIC_SWITCH("deduplication", "deduplicationEnabled", "the rule for deduplication"),
    SPACE_GET("deduplication-snapshot-interval", "deduplicationSnapshotInterval", SNAPSHOTS),
    SPACE_SET("deduplication-snapshot-interval", "POST", "deduplicationSnapshotInterval",
              "{interval|number}", "--interval/-i!", SNAPSHOTS),
    // Pulsar's brokers have no DELETE for this policy: a POST with an empty body removes it.
    {"namespaces", "remove-deduplication-snapshot-interval", "POST",
     SPACE "deduplicationSnapshotInterval", 0, "namespace", "Remove " SNAPSHOTS "."},
    TOPIC_POLICY("deduplication-snapshot-interval", "deduplicationSnapshotInterval",
                 "{interval|number}", "--interval/-i!", SNAPSHOTS),
    SPACE_SWITCH("is-allow-auto-update-schema", "isAllowAutoUpdateSchema",
                 "whether producers may register new schemas"),
    {"namespaces", "get-schema-validation-enforce", "GET",
     SPACE "schemaValidationEnforced?applied={applied}", 0, "namespace --applied/-ap?",
     "Show whether producers need a schema on topics that have one."},
    SPACE_SET("schema-validation-enforce", "POST", "schemaValidationEnforced", "true", ENABLE,
              "whether producers need a schema on topics that have one"),
    SPACE_SET("schema-validation-enforce", "POST", "schemaValidationEnforced", "false", DISABLE,
              "whether producers need a schema on topics that have one"),
    SPACE_GET("schema-compatibility-strategy", "schemaCompatibilityStrategy",
              "the compatibility that new schemas need"),
    SPACE_SET("schema-compatibility-strategy", "PUT", "schemaCompatibilityStrategy",
              "{compatibility|text}", "--compatibility/-c!",
              "the compatibility that new schemas need"),
    SPACE_GET("schema-autoupdate-strategy", "schemaAutoUpdateCompatibilityStrategy",
              "the compatibility for schemas of producers"),
    SPACE_SET("schema-autoupdate-strategy", "PUT", "schemaAutoUpdateCompatibilityStrategy",
              "{compatibility|auto-update}", "--compatibility/-c!",
              "the compatibility for schemas of producers: Full, Backward, Forward or None"),
    SPACE_SET("schema-autoupdate-strategy", "PUT", "schemaAutoUpdateCompatibilityStrategy",
              "\"AutoUpdateDisabled\"", "--disabled/-d!?",
              "the compatibility for schemas of producers"),
    TOPIC_GET("schema-compatibility-strategy", "schemaCompatibilityStrategy",
              "the compatibility that new schemas need"),
    TOPIC_SET("schema-compatibility-strategy", "PUT", "schemaCompatibilityStrategy",
              "{strategy|text}", "--strategy/-s!", "the compatibility that new schemas need"),
    TOPIC_REMOVE("schema-compatibility-strategy", "schemaCompatibilityStrategy",
                 "the compatibility that new schemas need"),

    // Topics and subscriptions
    SPACE_GET("auto-topic-creation", "autoTopicCreation", "whether clients create topics"),
    SPACE_SET("auto-topic-creation", "POST", "autoTopicCreation",
              "{\"allowAutoTopicCreation\":true,\"topicType\":{type|text},"
              "\"defaultNumPartitions\":{num-partitions|number}}",
              ENABLE " --type/-t! --num-partitions/-n!", "whether clients create topics"),
    SPACE_SET("auto-topic-creation", "POST", "autoTopicCreation",
              "{\"allowAutoTopicCreation\":true,\"topicType\":{type|text}}",
              ENABLE " --type/-t=non-partitioned", "whether clients create topics"),
    SPACE_SET("auto-topic-creation", "POST", "autoTopicCreation",
              "{\"allowAutoTopicCreation\":false,\"topicType\":\"non-partitioned\"}", DISABLE,
              "whether clients create topics"),
    SPACE_REMOVE("auto-topic-creation", "autoTopicCreation", "the rule for creating topics"),
    SPACE_POLICY("auto-subscription-creation", "autoSubscriptionCreation",
                 "{\"allowAutoSubscriptionCreation\":{enable|flag}}", "--enable/-e?",
                 "whether consumers create subscriptions"),
    TOPIC_POLICY("auto-subscription-creation", "autoSubscriptionCreation",
                 "{\"allowAutoSubscriptionCreation\":{enable|flag}}", "--enable/-e?",
                 "the rule for creating subscriptions"),
    POLICY("subscription-types-enabled", "subscriptionTypesEnabled", "{types|list}", "--types/-t!",
           "the allowed subscription types"),
    SPACE_POLICY("dispatcher-pause-on-ack-state-persistent", "dispatcherPauseOnAckStatePersistent",
                 0, "", "whether delivery waits until acknowledgements are stored"),
    TOPIC_POLICY("dispatcher-pause-on-ack-state-persistent", "dispatcherPauseOnAckStatePersistent",
                 0, "", "the rule for waiting until acknowledgements are stored"),
    SPACE_GET("subscription-auth-mode", "subscriptionAuthMode", "the rule for subscription names"),
    SPACE_SET("subscription-auth-mode", "POST", "subscriptionAuthMode",
              "{subscription-auth-mode|text}", "--subscription-auth-mode/-m!",
              "whether subscription names begin with the role: None or Prefix"),
    SPACE_SWITCH("encryption-required", "encryptionRequired", "whether messages must be encrypted"),

    TOPIC_GET("offload-policies", "offloadPolicies", "the offload policies"),
    TOPIC_REMOVE("offload-policies", "offloadPolicies", "the offload policies"),
    TOPIC_SET("offload-policies", "POST", "offloadPolicies",
              OFFLOAD_STORE
              "\"managedLedgerOffloadMaxBlockSizeInBytes\":{maxBlockSizeInBytes|bytes},"
              "\"managedLedgerOffloadReadBufferSizeInBytes\":{readBufferSizeInBytes|bytes},"
              "\"managedLedgerOffloadThresholdInBytes\":{offloadThresholdInBytes|bytes?},"
              "\"managedLedgerOffloadThresholdInSeconds\":{offloadThresholdInSeconds|seconds?},"
              "\"managedLedgerOffloadDeletionLagInMillis\":{offloadDeletionLagInMillis|"
              "milliseconds?}}",
              OFFLOAD_FLAGS "--maxBlockSizeInBytes/-m=67108864 --readBufferSizeInBytes/-rb=1048576 "
                            "--offloadThresholdInBytes/-t= --offloadThresholdInSeconds/-ts= "
                            "--offloadDeletionLagInMillis/-dl=",
              "where and when ledgers are offloaded"),

    // Clusters, groups and properties
    SPACE_GET("clusters", "replication", "the clusters that topics are replicated to"),
    SPACE_SET("clusters", "POST", "replication", "{clusters|list}", "--clusters/-c!",
              "the clusters that topics are replicated to"),
    SPACE_GET("replicated-definitions", "replicatedDefinitions",
              "which kinds of definitions travel to its other clusters"),
    SPACE_SET("replicated-definitions", "POST", "replicatedDefinitions",
              "{\"include\":{include|list},\"exclude\":{exclude|list}}",
              "--include= --exclude=", "which kinds of definitions travel, in this cluster"),
    SPACE_GET("allowed-clusters", "allowedClusters", "the clusters that may serve the namespace"),
    SPACE_SET("allowed-clusters", "POST", "allowedClusters", "{clusters|list}", "--clusters/-c!",
              "the clusters that may serve the namespace"),
    SPACE_GET("properties", "properties", "the properties"),
    {"namespaces", "clear-properties", "DELETE", SPACE "properties", 0, "namespace",
     "Remove all properties."},
    {"namespaces", "set-properties", "PUT", SPACE "properties", "{properties|map}",
     "namespace --properties/-p*", "Set several properties."},
    {"namespaces", "get-property", "GET", SPACE "property/{key}", 0, "namespace --key/-k!",
     "Show one property."},
    {"namespaces", "set-property", "PUT", SPACE "property/{key}/{value}", 0,
     "namespace --key/-k! --value/-v!", "Set one property."},
    {"namespaces", "remove-property", "DELETE", SPACE "property/{key}", 0, "namespace --key/-k!",
     "Remove one property."},
    SPACE_GET("resource-group", "resourcegroup", "the resource group"),
    {"namespaces", "set-resource-group", "POST", SPACE "resourcegroup/{resource-group-name}", 0,
     "namespace --resource-group-name/-rgn!", "Set the resource group."},
    SPACE_REMOVE("resource-group", "resourcegroup", "the resource group"),
    SPACE_GET("offload-threshold", "offloadThreshold",
              "the size above which ledgers are offloaded"),
    SPACE_SET("offload-threshold", "PUT", "offloadThreshold", "{size|bytes}", "--size/-s!",
              "the size above which ledgers are offloaded"),
    SPACE_SET("offload-threshold", "PUT", "offloadThresholdInSeconds", "{time|seconds}",
              "--time/-t!", "the age above which ledgers are offloaded"),
    SPACE_SET("offload-deletion-lag", "PUT", "offloadDeletionLagMs", "{lag|milliseconds}",
              "--lag/-l!", "the delay before offloaded ledgers are deleted from bookies"),
    SPACE_GET("offload-deletion-lag", "offloadDeletionLagMs",
              "the delay before offloaded ledgers are deleted from bookies"),
    SPACE_GET("offload-policies", "offloadPolicies", "the offload policies"),
    SPACE_SET(
        "offload-policies", "POST", "offloadPolicies",
        OFFLOAD_STORE
        "\"managedLedgerOffloadMaxBlockSizeInBytes\":{maxBlockSize|bytes},"
        "\"managedLedgerOffloadReadBufferSizeInBytes\":{readBufferSize|bytes},"
        "\"managedLedgerOffloadThresholdInBytes\":{offloadAfterThreshold|bytes?},"
        "\"managedLedgerOffloadThresholdInSeconds\":{offloadAfterThresholdInSeconds|seconds?},"
        "\"managedLedgerOffloadDeletionLagInMillis\":{offloadAfterElapsed|milliseconds?}}",
        OFFLOAD_FLAGS "--maxBlockSize/-mbs=67108864 --readBufferSize/-rbs=1048576 "
                      "--offloadAfterThreshold/-oat= --offloadAfterThresholdInSeconds/-oats= "
                      "--offloadAfterElapsed/-oae=",
        "where and when ledgers are offloaded"),
    {"namespaces", "remove-offload-policies", "DELETE", SPACE "removeOffloadPolicies", 0,
     "namespace", "Remove the offload policies."},
    {"namespaces", "clear-offload-deletion-lag", "DELETE", SPACE "offloadDeletionLagMs", 0,
     "namespace", "Remove the delay before offloaded ledgers are deleted from bookies."},
    {"namespaces", "scan-offloaded-ledgers", 0, "scan-offloaded", 0,
     "namespace --delete-orphans? --older-than=24h --older-than-metadata? --all/-a?",
     "List the objects in the tiered storage of a namespace that no topic has any more, or delete "
     "those that are older than 24 hours. --older-than-metadata also deletes those that are older "
     "than the metadata of the cluster. --all lists every object."},
};
const size_t admin_policy_verb_count = sizeof(admin_policy_verbs) / sizeof(admin_policy_verbs[0]);
