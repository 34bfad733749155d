#include <assert.h>
#include <stddef.h>
#include <stdlib.h>

#include "broker/config/config.h"
#include "broker/config/foreign.h"
#include "broker/names/user_input.h"
#include "broker/storage/offload/settings.h"
#include "meta/client/security_options.h"
#include "runtime/loop.h"

#define KIB INT64_C(1024)
#define MIB (KIB * KIB)
#define OPTION(key, field, kind, standard, text)                                  \
    .name = key, .type = (kind), .offset = offsetof(struct broker_config, field), \
    .fallback = standard, .help = text
#define TEXT(key, field, standard, text) \
    { OPTION(key, field, RT_OPTION_TEXT, standard, text) }
#define ROLES(key, field, standard, text) \
    {OPTION(key, field, RT_OPTION_TEXT, standard, text), .check = broker_typed_names_check}
#define DYNAMIC_TEXT(key, field, standard, text) \
    { OPTION(key, field, RT_OPTION_TEXT, standard, text), .reloadable = true }
#define FRACTION(key, field, standard, dynamic, text)                                \
    {                                                                                \
        OPTION(key, field, RT_OPTION_TEXT, standard, text), .reloadable = (dynamic), \
                                                            .check = fraction_check  \
    }
#define BOOL(key, field, standard, dynamic, text) \
    { OPTION(key, field, RT_OPTION_BOOL, standard, text), .reloadable = (dynamic) }
#define INT(key, field, standard, least, most, dynamic, text)                             \
    {                                                                                     \
        OPTION(key, field, RT_OPTION_INT, standard, text), .min = (least), .max = (most), \
                                                           .reloadable = (dynamic)        \
    }
// Options that are whole numbers of a unit, and also accept amounts: bytes 64K, megabytes 2G,
// seconds 1h.
#define SIZE_IN(bytes, key, field, standard, least, most, dynamic, text)                  \
    {                                                                                     \
        OPTION(key, field, RT_OPTION_INT, standard, text),                                \
            .min = (least), .max = (most), .reloadable = (dynamic), .unit_bytes = (bytes) \
    }
#define TIME_IN(unit, key, field, standard, least, most, dynamic, text)               \
    {                                                                                 \
        OPTION(key, field, RT_OPTION_INT, standard, text),                            \
            .min = (least), .max = (most), .reloadable = (dynamic), .unit_ns = (unit) \
    }
#define TIME(key, field, standard, unit, dynamic, text)                  \
    {                                                                    \
        OPTION(key, field, RT_OPTION_DURATION, standard, text),          \
            .unit_ns = (unit), .max = INT32_MAX, .reloadable = (dynamic) \
    }
#define CHOICE(key, field, standard, list, dynamic, text)                             \
    {                                                                                 \
        OPTION(key, field, RT_OPTION_CHOICE, standard, text), .choices = (list),      \
                                                              .reloadable = (dynamic) \
    }
#define MS RT_NS_PER_MS
#define S RT_NS_PER_S
#define MINUTE (60 * RT_NS_PER_S)
#define FIXED false
#define DYNAMIC true

static const char *const topic_types[] = {"non-partitioned", "partitioned", NULL};
static const char *const quota_policies[] = {"producer_request_hold", "producer_exception",
                                             "consumer_backlog_eviction", NULL};
static const char *const idle_switches[] = {"auto", "true", "false", "yes", "no",
                                            "on",   "off",  "1",     "0",   NULL};
static const char *const idle_rules[] = {"delete_when_no_subscriptions",
                                         "delete_when_subscriptions_caught_up", NULL};

const char *const broker_openid_fallbacks[] = {"DISABLED", "KUBERNETES_DISCOVER_TRUSTED_ISSUER",
                                               "KUBERNETES_DISCOVER_PUBLIC_KEYS", NULL};

static const char *const codecs[] = {"NONE", "LZ4", "ZLIB", "ZSTD", "SNAPPY", NULL};

// In the order of enum proto_digest, which begins at 1.
static const char *const digests[] = {"CRC32", "MAC", "CRC32C", "DUMMY", NULL};
static_assert(PROTO_DIGEST_CRC32 == 1 && PROTO_DIGEST_DUMMY == 4, "digests have another order");

// Gigabytes with an optional fraction; 0 and -1 are no limit.
static rt_err gigabytes_check(const struct rt_option *option, const char *value,
                              struct rt_why *why) {
    (void)option;
    int64_t bytes = 0;
    return broker_gigabytes_parse(value, &bytes)
               ? RT_OK
               : rt_why_set(why, RT_EINVAL, "expected gigabytes, such as 10 or 0.5, or -1");
}

static rt_err fraction_check(const struct rt_option *option, const char *value,
                             struct rt_why *why) {
    char *end = NULL;
    (void)option;
    double number = strtod(value, &end);
    bool is_valid = *end == 0 && number >= 0 && number <= 1e6;
    return is_valid ? RT_OK : rt_why_set(why, RT_EINVAL, "expected a number such as 0.9");
}

static rt_err offload_driver_check(const struct rt_option *option, const char *value,
                                   struct rt_why *why) {
    (void)option;
    if (!*value || offload_driver_constant(rt_bytes_of(value))) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "expected aws-s3, S3, google-cloud-storage, azureblob, aliyun-oss or "
                      "filesystem");
}

static const struct rt_option options[] = {
    TEXT("clusterName", cluster, "",
         "Name of the cluster. Brokers of one cluster have the same name."),
    {OPTION("metadataStoreUrl", metadata, RT_OPTION_TEXT, "",
            "Address of the metadata service: zk:host:2181,host:2181/path, with or without zk: and "
            "the path."),
     .also = "zookeeperServers"},
    {OPTION("configurationMetadataStoreUrl", configuration_store, RT_OPTION_TEXT, "",
            "Metadata service with the tenants and policies of several clusters, in the form of "
            "metadataStoreUrl. If it is empty, they are on metadataStoreUrl."),
     .also = "configurationStoreServers", .old_name = "globalZookeeperServers"},
    TEXT("bookkeeperMetadataServiceUri", ledgers, "",
         "Metadata of the bookies, such as zk+hierarchical://host:2181/ledgers. If it is empty, "
         "/ledgers on metadataStoreUrl is used."),
    TEXT("bindAddress", bind_address, "0.0.0.0",
         "Address that the broker listens on. 0.0.0.0 and :: both are every address of the "
         "computer, in IPv4 and IPv6."),
    TEXT("advertisedAddress", advertised_address, "",
         "Host name or address that clients are sent to. Without it this is the address of the "
         "computer's host name."),
    TEXT("advertisedListeners", listeners, "",
         "Addresses for clients in different networks, with commas: name:pulsar://host:port."),
    TEXT("internalListenerName", internal_listener, "",
         "Listener of advertisedListeners for clients that name none. If it is empty, the first "
         "listener is used."),
#include "broker/config/network_options.inc"
    TEXT("statusFilePath", status_file, "",
         "File that has to exist for /status.html to answer OK. Remove the file to make load "
         "balancers stop sending clients."),
    BOOL("consoleEnabled", has_console, "true", FIXED,
         "Serve the web console for operators at /console/ on the HTTP port."),
    {OPTION("metadataStoreSessionTimeoutMillis", session_timeout_ms, RT_OPTION_DURATION, "30000",
            "Session timeout with the metadata service. After a broker has died, its topics move "
            "to other brokers when its session has expired."),
     .unit_ns = MS, .min = 1000, .max = INT32_MAX, .also = "zooKeeperSessionTimeoutMillis"},
    TIME("keepAliveIntervalSeconds", keep_alive_s, "30", S, FIXED,
         "Interval of pings on client connections. A connection without an answer is closed."),
    INT("brokerServicePort", port, "6650", -1, 65535, FIXED,
        "Port for Pulsar clients. 0 takes a free port. -1 or an empty value closes it if "
        "brokerServicePortTls is set."),
    INT("webServicePort", web_port, "8080", -1, 65535, FIXED,
        "Port for HTTP. 0 takes a free port. -1 or an empty value closes it if webServicePortTls "
        "is set."),
    INT("numIOThreads", loops, "0", 0, 256, FIXED,
        "Number of event loops, each with a thread, that connections and topics are spread over. "
        "0 follows the cores of the machine or pod."),
    TIME("brokerShutdownTimeoutMs", shutdown_ms, "60000", MS, DYNAMIC,
         "Longest time that a broker takes to close its topics when it is told to stop."),
    INT("brokerMaxConnections", connections_max, "0", 0, INT32_MAX, FIXED,
        "Maximum number of client connections of the broker. 0 is no limit."),
    INT("brokerMaxConnectionsPerIp", connections_per_ip_max, "0", 0, INT32_MAX, FIXED,
        "Maximum number of client connections from one IP address. 0 is no limit."),
    {OPTION("maxMessageSize", message_size_max, RT_OPTION_SIZE, "5242880",
            "Maximum size of a message in Pulsar's protocol. Below 5 MiB it limits all protocols."),
     .min = KIB, .max = 64 * MIB},
    {OPTION("geminga.maxEntrySize", entry_size_max, RT_OPTION_SIZE, "64M",
            "Maximum size of a Kafka batch or an AMQP message, whatever their own settings say. At "
            "least maxMessageSize applies."),
     .min = KIB, .max = 64 * MIB},
    INT("bookkeeper_nettyMaxFrameSizeBytes", bookie_frame_size, "5253120", 4096, INT32_MAX, FIXED,
        "The nettyMaxFrameSizeBytes of bookies that do not announce theirs: Apache's, and those "
        "before 0.4."),

    BOOL("allowAutoTopicCreation", creates_topics, "true", DYNAMIC,
         "Create a topic when a producer or consumer uses it for the first time."),
    CHOICE("allowAutoTopicCreationType", creates_partitioned, "non-partitioned", topic_types,
           DYNAMIC, "Type of topics that are created automatically."),
    INT("defaultNumPartitions", partitions_default, "1", 1, 100000, DYNAMIC,
        "Number of partitions of topics that are created automatically, if they are partitioned."),
    INT("maxNumPartitionsPerPartitionedTopic", partitions_max, "0", 0, INT32_MAX, DYNAMIC,
        "Maximum number of partitions of a topic. 0 and values above 100,000 mean 100,000."),
    TIME("activeConsumerFailoverDelayTimeMillis", failover_delay_ms, "1000", MS, FIXED,
         "Time that a new active consumer of a Failover subscription waits for its first message."),
    BOOL("activeConsumerFailoverConsistentHashing", hashes_active, "false", FIXED,
         "Choose the active consumer of a partition by consistent hashing instead of by partition "
         "number."),
    BOOL("allowAutoSubscriptionCreation", creates_subscriptions, "true", DYNAMIC,
         "Create a subscription when a consumer uses it for the first time."),
    BOOL("subscriptionKeySharedUseConsistentHashing", hashes_keys, "true", FIXED,
         "Give each consumer of a Key_Shared subscription points on a hash ring instead of one "
         "range of hashes."),
    INT("defaultNumberOfNamespaceBundles", bundles_default, "4", 1, 65536, FIXED,
        "Number of bundles of a new namespace."),
    INT("maxTenants", tenants_max, "0", 0, INT32_MAX, DYNAMIC,
        "Maximum number of tenants. 0 is no limit."),
    INT("maxNamespacesPerTenant", namespaces_max, "0", 0, INT32_MAX, DYNAMIC,
        "Maximum number of namespaces of a tenant. 0 is no limit."),
    INT("maxTopicsPerNamespace", topics_max, "0", 0, INT32_MAX, DYNAMIC,
        "Maximum number of topics of a namespace. Each partition counts. 0 is no limit."),
    INT("maxProducersPerTopic", producers_max, "0", 0, INT32_MAX, DYNAMIC,
        "Maximum number of producers of a topic. 0 is no limit."),
    INT("maxConsumersPerTopic", consumers_max, "0", 0, INT32_MAX, DYNAMIC,
        "Maximum number of consumers of a topic. 0 is no limit."),
    INT("maxConsumersPerSubscription", subscription_consumers_max, "0", 0, INT32_MAX, DYNAMIC,
        "Maximum number of consumers of a subscription. 0 is no limit."),
    INT("maxSubscriptionsPerTopic", subscriptions_max, "0", 0, INT32_MAX, DYNAMIC,
        "Maximum number of subscriptions of a topic. 0 is no limit."),
    INT("maxUnackedMessagesPerConsumer", consumer_unacked_max, "50000", 0, INT32_MAX, DYNAMIC,
        "Number of unacknowledged messages at which a consumer gets no more. 0 is no limit."),
    INT("maxUnackedMessagesPerSubscription", subscription_unacked_max, "200000", 0, INT32_MAX,
        DYNAMIC,
        "Number of unacknowledged messages at which the consumers of a subscription get no more. 0 "
        "is no limit."),
    INT("keySharedLookAheadMsgInReplayThresholdPerConsumer", consumer_waiting_max, "2000", 0,
        INT32_MAX, DYNAMIC,
        "Messages per consumer that a Key_Shared subscription reads ahead while keys are blocked. "
        "0 "
        "is no limit."),
    INT("keySharedLookAheadMsgInReplayThresholdPerSubscription", waiting_max, "20000", 0, INT32_MAX,
        DYNAMIC,
        "Maximum number of messages that a Key_Shared subscription reads ahead while keys are "
        "blocked. 0 is no limit."),
    {OPTION("subscriptionTypesEnabled", subscription_types, RT_OPTION_TEXT,
            "Exclusive,Shared,Failover,Key_Shared",
            "Subscription types that consumers may use, with commas."),
     .reloadable = true},
    BOOL("forceDeleteNamespaceAllowed", forces_namespaces, "false", DYNAMIC,
         "Allow a namespace to be deleted together with its topics."),
    BOOL("forceDeleteTenantAllowed", forces_tenants, "false", DYNAMIC,
         "Allow a tenant to be deleted together with its namespaces."),

    BOOL("backlogQuotaCheckEnabled", checks_quotas, "true", FIXED, "Enforce backlog quotas."),
    TIME("backlogQuotaCheckIntervalInSeconds", quota_check_s, "60", S, FIXED,
         "Interval at which backlogs are checked for quotas and expired messages."),
    SIZE_IN(1, "backlogQuotaDefaultLimitBytes", quota_bytes, "-1", -1, INT64_MAX, FIXED,
            "Maximum backlog of a topic in bytes. -1 is no limit."),
    {OPTION("backlogQuotaDefaultLimitGB", quota_gb, RT_OPTION_TEXT, "-1",
            "Maximum backlog of a topic in gigabytes. A value above 0 takes precedence over "
            "backlogQuotaDefaultLimitBytes."),
     .check = gigabytes_check},
    TIME_IN(S, "backlogQuotaDefaultLimitSecond", quota_s, "-1", -1, INT32_MAX, FIXED,
            "Maximum age of the oldest message of a backlog. -1 is no limit."),
    CHOICE("backlogQuotaDefaultRetentionPolicy", quota_policy, "producer_request_hold",
           quota_policies, FIXED,
           "What happens when a backlog exceeds its quota: producers wait, producers get an error, "
           "or the oldest messages are dropped."),
    TIME("ttlDurationDefaultInSeconds", ttl_s, "0", S, DYNAMIC,
         "Age at which unacknowledged messages expire. 0 is never."),
    TIME_IN(MINUTE, "defaultRetentionTimeInMinutes", retention_min, "-2", -2, INT32_MAX, FIXED,
            "Time for which acknowledged messages are kept. -1 is for ever. -2 is not set: only "
            "messages that no subscription has had are kept, for 7 days."),
    SIZE_IN(MIB, "defaultRetentionSizeInMB", retention_mb, "-2", -2, INT32_MAX, FIXED,
            "Size up to which acknowledged messages are kept. -1 is no limit. -2 is not set. A "
            "retention other than 0 needs both the time and the size."),
    TIME("retentionCheckIntervalInSeconds", retention_check_s, "120", S, FIXED,
         "Interval at which topics delete ledgers that are no longer needed."),
    TIME_IN(S, "geminga.deletedTopicRetentionSeconds", keeps_deleted_s, "86400", 0, INT32_MAX,
            DYNAMIC,
            "Time for which a deleted topic or queue can be restored. 0 deletes its messages at "
            "once."),
    TIME_IN(S, "geminga.orphanSweepIntervalSeconds", orphan_sweep_s, "21600", 0, INT32_MAX, FIXED,
            "Interval at which the leader looks for ledgers and offloaded objects that no record "
            "refers to. A ledger is deleted when two sweeps in a row have found it. 0 is never."),
    BOOL("geminga.orphanSweepDeletesRemoteLedgers", sweeps_remote_ledgers, "false", FIXED,
         "Delete orphaned ledgers also if bookkeeperMetadataServiceUri names other servers; "
         "otherwise they are only logged. Switch it off before you restore metadataStoreUrl from a "
         "backup: all newer ledgers would be orphans."),
    BOOL("geminga.stepAsideEnabled", steps_aside, "true", FIXED,
         "Leave topics and clients to other brokers while this broker is cut off from bookies, "
         "brokers or the metadata service. Without it, the broker sends no probes and gets none."),
    CHOICE("brokerDeleteInactiveTopicsEnabled", deletes_idle, "auto", idle_switches, DYNAMIC,
           "Delete topics that are not in use. auto: only empty, automatically created topics "
           "without properties, policies, grants or a schema."),
    SIZE_IN(1, "brokerServiceCompactionThresholdInBytes", compaction_bytes, "0", 0, INT64_MAX,
            DYNAMIC,
            "Compact a topic once this much was published since its last compaction. 0: only on "
            "request."),
    TIME("brokerServiceCompactionMonitorIntervalInSeconds", compaction_check_s, "60", S, FIXED,
         "Interval at which topics are checked for compaction."),
    BOOL("topicCompactionRetainNullKey", compacts_keyless, "false", FIXED,
         "Keep messages without a key when a topic is compacted."),
    TEXT("compactionServiceFactoryClassName", compaction_class,
         "org.apache.pulsar.compaction.PulsarCompactionServiceFactory",
         "How topics are compacted. With EventTimeCompactionServiceFactory at the end, the message "
         "with the newest event time of each key is kept, otherwise the last one."),
    SIZE_IN(
        1, "geminga.compactionKeyBytes", compaction_key_bytes, "256M", 1 << 20, INT64_MAX, DYNAMIC,
        "Memory for the keys of topics that are being compacted. A key takes about 22 bytes. If "
        "a topic has more keys, it is read several times."),
    TIME("brokerDeleteInactiveTopicsFrequencySeconds", idle_check_s, "60", S, DYNAMIC,
         "Interval at which topics that are not in use are searched and deleted."),
    TIME("brokerDeleteInactiveTopicsMaxInactiveDurationSeconds", idle_s, "0", S, DYNAMIC,
         "Time without use after which a topic is deleted. 0 is "
         "brokerDeleteInactiveTopicsFrequencySeconds."),
    CHOICE("brokerDeleteInactiveTopicsMode", idle_rule, "delete_when_no_subscriptions", idle_rules,
           DYNAMIC,
           "Which topics count as not in use: those without subscriptions, or also those whose "
           "subscriptions have no backlog."),
    TIME("subscriptionExpirationTimeMinutes", subscription_expiry_min, "0", MINUTE, DYNAMIC,
         "Time without consumers after which a subscription is deleted. 0 is never."),
    INT("subscriptionBacklogScanMaxEntries", scan_entries_max, "10000", 1, INT32_MAX, FIXED,
        "Maximum number of entries that an analysis of a backlog reads."),
    TIME("subscriptionBacklogScanMaxTimeMs", scan_ms, "120000", MS, FIXED,
         "Longest time that an analysis of a backlog takes."),

    INT("maxPublishRatePerTopicInMessages", publish_messages, "0", 0, INT32_MAX, DYNAMIC,
        "Messages per second that may be published to a topic. 0 is no limit."),
    SIZE_IN(1, "maxPublishRatePerTopicInBytes", publish_bytes, "0", 0, INT64_MAX, DYNAMIC,
            "Bytes per second that may be published to a topic. 0 is no limit."),
    INT("dispatchThrottlingRatePerTopicInMsg", dispatch_messages, "0", 0, INT32_MAX, DYNAMIC,
        "Messages per second that a topic sends to its consumers. 0 is no limit."),
    SIZE_IN(1, "dispatchThrottlingRatePerTopicInByte", dispatch_bytes, "0", 0, INT64_MAX, DYNAMIC,
            "Bytes per second that a topic sends to its consumers. 0 is no limit."),
    INT("dispatchThrottlingRatePerSubscriptionInMsg", subscription_messages, "0", 0, INT32_MAX,
        DYNAMIC, "Messages per second that a subscription sends to its consumers. 0 is no limit."),
    SIZE_IN(1, "dispatchThrottlingRatePerSubscriptionInByte", subscription_bytes, "0", 0, INT64_MAX,
            DYNAMIC, "Bytes per second that a subscription sends to its consumers. 0 is no limit."),
    INT("dispatchThrottlingRateInMsg", broker_dispatch_messages, "0", 0, INT32_MAX, DYNAMIC,
        "Messages per second that the whole broker sends to consumers. 0 is no limit."),
    SIZE_IN(1, "dispatchThrottlingRateInByte", broker_dispatch_bytes, "0", 0, INT64_MAX, DYNAMIC,
            "Bytes per second that the whole broker sends to consumers. 0 is no limit."),
    BOOL("dispatchThrottlingRateRelativeToPublishRate", dispatch_adds_publishes, "false", DYNAMIC,
         "Add the publish rate of a topic to its dispatch limit."),
    BOOL("dispatchThrottlingOnNonBacklogConsumerEnabled", limits_all_dispatch, "true", DYNAMIC,
         "Apply dispatch limits also to subscriptions that are less than 1000 entries behind."),
    BOOL("dispatchThrottlingOnBatchMessageEnabled", counts_batches, "false", DYNAMIC,
         "Count a batch as one message for dispatch limits."),
    INT("subscribeThrottlingRatePerConsumer", subscribe_rate, "0", 0, INT32_MAX, DYNAMIC,
        "How often a consumer may subscribe per period. 0 is no limit."),
    TIME("subscribeRatePeriodPerConsumerInSecond", subscribe_period_s, "30", S, DYNAMIC,
         "Period of subscribeThrottlingRatePerConsumer."),

    INT("brokerPublisherThrottlingMaxMessageRate", broker_publish_messages, "0", 0, INT32_MAX,
        DYNAMIC,
        "Messages per second that all producers of the broker may publish. 0 is no limit."),
    SIZE_IN(1, "brokerPublisherThrottlingMaxByteRate", broker_publish_bytes, "0", 0, INT64_MAX,
            DYNAMIC,
            "Bytes per second that all producers of the broker may publish. 0 is no limit."),
    TIME("brokerPublisherThrottlingTickTimeMillis", broker_publish_tick_ms, "50", MS, DYNAMIC,
         "Has no effect: the publish rate of the broker is checked at each message."),

    CHOICE("schemaCompatibilityStrategy", schema_strategy, "FULL", broker_schema_strategies, FIXED,
           "Compatibility that a new schema needs with the earlier schemas of its topic."),
    CHOICE("systemTopicSchemaCompatibilityStrategy", schema_system_strategy, "ALWAYS_COMPATIBLE",
           broker_schema_strategies, FIXED, "Compatibility that schemas of system topics need."),
    BOOL("isAllowAutoUpdateSchemaEnabled", updates_schemas, "true", DYNAMIC,
         "Let producers and consumers register new schemas."),
    BOOL("isSchemaValidationEnforced", demands_schemas, "false", DYNAMIC,
         "Refuse producers without a schema on topics that have one."),

    BOOL("brokerDeduplicationEnabled", deduplicates, "false", FIXED,
         "Drop messages that a producer sends a second time."),
    INT("brokerDeduplicationEntriesInterval", dedup_snapshot_entries, "1000", 1, INT32_MAX, FIXED,
        "Number of entries after which the sequence ids of producers are stored."),
    TIME("brokerDeduplicationSnapshotIntervalSeconds", dedup_snapshot_s, "120", S, FIXED,
         "Time after which the sequence ids of producers are stored."),
    INT("brokerDeduplicationMaxNumberOfProducers", dedup_producers_max, "10000", 1, INT32_MAX,
        FIXED, "Maximum number of producers of a topic whose sequence ids are stored."),
    TIME("brokerDeduplicationProducerInactivityTimeoutMinutes", dedup_inactive_min, "360", MINUTE,
         FIXED, "Time after which the sequence id of a disconnected producer is forgotten."),
    BOOL("transactionCoordinatorEnabled", transacts, "false", FIXED,
         "Serve transactions: messages and acknowledgements that take effect together."),
    BOOL("encryptionRequireOnProducer", requires_encryption, "false", FIXED,
         "Refuse producers that do not encrypt their messages."),
    BOOL("acknowledgmentAtBatchIndexLevelEnabled", acks_batch_indexes, "true", FIXED,
         "Let consumers acknowledge single messages of a batch."),
    BOOL(
        "dispatcherPauseOnAckStatePersistentEnabled", pauses_on_ack_state, "false", FIXED,
        "Give Shared and Key_Shared subscriptions no new messages while their acknowledgements are "
        "almost too large to store."),
    BOOL("delayedDeliveryEnabled", delays, "true", FIXED,
         "Deliver delayed messages at their time. Without it they are delivered at once."),
    TIME("delayedDeliveryTickTimeMillis", delay_tick_ms, "1000", MS, FIXED,
         "Only reported as the policy of topics. Each delayed message is delivered at its own "
         "time."),
    INT("delayedDeliveryMinIndexCountPerBucket", delay_run_entries, "50000", 1, INT32_MAX, FIXED,
        "Number of delayed messages whose delivery times are stored together."),
    TIME("delayedDeliveryMaxDelayInMillis", delay_max_ms, "0", MS, FIXED,
         "Longest delay that producers may ask for. 0 is no limit."),

    TEXT("brokerEntryMetadataInterceptors", entry_interceptors, "",
         "Classes that add metadata to each entry, with commas: "
         "org.apache.pulsar.common.intercept.AppendIndexMetadataInterceptor (message index) and "
         "org.apache.pulsar.common.intercept.AppendBrokerTimestampMetadataInterceptor (broker "
         "time)."),
    BOOL(
        "exposingBrokerEntryMetadataToClientEnabled", exposes_entry_metadata, "false", FIXED,
        "Send the metadata that brokerEntryMetadataInterceptors add to consumers that support it."),

    BOOL("webSocketServiceEnabled", serves_websockets, "false", FIXED,
         "Serve WebSocket clients on the HTTP port."),
    SIZE_IN(1, "webSocketMaxTextFrameSize", websocket_message_max, "1048576", 1, INT32_MAX, FIXED,
            "Maximum size of a WebSocket message, which has its payload in Base64."),
    INT("webSocketPingDurationSeconds", websocket_ping_s, "-1", -1, INT32_MAX, FIXED,
        "Interval of pings to WebSocket clients. -1 sends none."),
    TIME("webSocketSessionIdleTimeoutMillis", websocket_idle_ms, "300000", MS, FIXED,
         "Time without traffic after which a WebSocket is closed."),
    INT("geminga.maxWebSockets", websockets_max, "10000", 1, INT32_MAX, FIXED,
        "Maximum number of WebSockets of a broker. A role that is no superuser may have half."),
    SIZE_IN(1, "geminga.maxExpandedMessageSize", expanded_max, "16M", 1 << 10, 256 << 20, FIXED,
            "Maximum size of a message that the broker uncompresses or joins from chunks, for a "
            "WebSocket or a peek."),
    SIZE_IN(1, "geminga.roleMemoryBytes", role_memory_bytes, "128M", 0, INT64_MAX, FIXED,
            "Memory for the producers, consumers, unacknowledged messages and lists of topics of "
            "one role on each loop. Superusers have no limit. 0 is no limit."),
    SIZE_IN(1, "geminga.stateBytes", state_bytes, "0", 0, INT64_MAX / 4, FIXED,
            "Memory for the topics, sessions and other state of all clients, beyond which new ones "
            "are refused. 0 follows the memory of the machine or pod."),
    INT("maxConsumerMetadataSize", consumer_metadata_max, "1024", 0, INT32_MAX, FIXED,
        "Maximum size of the properties of a consumer, in bytes. One with more is refused."),

// SECURITY
#include "broker/config/security_options.inc"
#include "broker/config/tier_options.inc"

// OPENID CONNECT
#include "broker/config/openid_options.inc"

    INT("managedLedgerDefaultEnsembleSize", ensemble, "2", 1, 64, FIXED,
        "Number of bookies that the entries of a ledger are spread over."),
    INT("managedLedgerDefaultWriteQuorum", write_quorum, "2", 1, 64, FIXED,
        "Number of copies of each entry."),
    INT("managedLedgerDefaultAckQuorum", ack_quorum, "2", 1, 64, FIXED,
        "Number of copies that have to be on disk before a message is acknowledged."),
    INT("managedLedgerMaxEntriesPerLedger", ledger_entries_max, "50000", 1, INT32_MAX, FIXED,
        "Number of entries after which a topic begins a new ledger."),
    SIZE_IN(MIB, "managedLedgerMaxSizePerLedgerMbytes", ledger_mb_max, "2048", 1, INT32_MAX, FIXED,
            "Size after which a topic begins a new ledger."),
    TIME("managedLedgerMinLedgerRolloverTimeMinutes", ledger_age_min_min, "10", MINUTE, FIXED,
         "Minimum age of a ledger before a topic begins a new one because of entries or size."),
    TIME("managedLedgerMaxLedgerRolloverTimeMinutes", ledger_age_max_min, "240", MINUTE, FIXED,
         "Age at which a topic begins a new ledger in any case."),
    TIME_IN(MS, "geminga.rolloverWaitMillis", rollover_wait_ms, "100", 1, 600000, FIXED,
            "Time for which messages wait for the next ledger of their topic. If the metadata "
            "service takes longer, they go into the full ledger."),
    INT("managedLedgerPageLedgers", page_ledgers, "1024", 0, 8192, FIXED,
        "A topic with more than twice this many ledgers lists the oldest in pages of this many, "
        "which Apache's brokers cannot read. 0: no further pages are made."),
    CHOICE("managedLedgerInfoCompressionType", record_codec, "NONE", codecs, FIXED,
           "Compression of the metadata of topics."),
    {OPTION("managedLedgerInfoCompressionThresholdInBytes", record_codec_min, RT_OPTION_SIZE,
            "16384", "Size from which the metadata of a topic is compressed."),
     .max = INT32_MAX},
    CHOICE("managedCursorInfoCompressionType", cursor_codec, "NONE", codecs, FIXED,
           "Compression of the metadata of subscriptions."),
    {OPTION("managedCursorInfoCompressionThresholdInBytes", cursor_codec_min, RT_OPTION_SIZE,
            "16384", "Size from which the metadata of a subscription is compressed."),
     .max = INT32_MAX},
    TEXT("managedLedgerPassword", ledger_password, "",
         "Password of the ledgers that this broker creates and opens."),
    CHOICE("managedLedgerDigestType", ledger_digest, "CRC32C", digests, FIXED,
           "Checksum of the entries of new ledgers."),
    BOOL("autoSkipNonRecoverableData", skips_lost, "false", DYNAMIC,
         "Skip ledgers and entries that are lost on all bookies, instead of stopping there."),
    BOOL("managedLedgerForceRecovery", ledger_force_recovery, "false", DYNAMIC,
         "Open a subscription although the ledger with its acknowledgements cannot be read. It may "
         "get messages again."),
    BOOL("schemaLedgerForceRecovery", schema_force_recovery, "false", DYNAMIC,
         "Open the schemas of a topic although a ledger with schemas cannot be recovered."),
    BOOL("bookkeeperClientRackawarePolicyEnabled", rack_aware, "true", FIXED,
         "Write the copies of an entry to bookies in different racks."),
    BOOL("bookkeeperClientRegionawarePolicyEnabled", region_aware, "false", FIXED,
         "Write the copies of an entry to bookies in different regions."),
    TEXT("bookkeeperClientIsolationGroups", isolation_groups, "",
         "Groups of bookies, with commas, that ledgers are written to. If it is empty, all bookies "
         "are used."),
    TEXT(
        "bookkeeperClientSecondaryIsolationGroups", secondary_isolation_groups, "",
        "Groups of bookies that are used as well while bookkeeperClientIsolationGroups has too few "
        "bookies for a ledger."),
    INT("bookkeeperClientMinNumRacksPerWriteQuorum", racks_min, "2", 1, 1000, FIXED,
        "Minimum number of racks that the copies of an entry are spread over."),
    BOOL("bookkeeperClientEnforceMinNumRacksPerWriteQuorum", racks_enforced, "false", FIXED,
         "Refuse to create a ledger if its copies cannot be spread over "
         "bookkeeperClientMinNumRacksPerWriteQuorum racks."),

    BOOL("createTopicToRemoteClusterForReplication", replication.creates_topics, "true", FIXED,
         "Create topics in the clusters that they are replicated to."),
    TEXT("replicationStartAt", replication.start, "earliest",
         "First message that is sent to a cluster that is new in the list of a topic: earliest for "
         "all that are stored, or latest, with which consumers that move there miss the backlog."),
    INT("replicationProducerQueueSize", replication.queue_size, "1000", 1, 100000, DYNAMIC,
        "Maximum number of entries of a topic that are on their way to another cluster. There may "
        "be more if they need less than 16 MiB of memory."),
    TIME("brokerReplicationInactiveThresholdSeconds", replication.idle_s, "86400", S, DYNAMIC,
         "Time without new messages after which a topic closes its producer in another cluster. "
         "The next message opens it again. 0 keeps it open."),
    INT("dispatchThrottlingRatePerReplicatorInMsg", replication.messages, "0", 0, INT64_MAX, FIXED,
        "Entries per second that a topic sends to another cluster. 0 is no limit."),
    INT("dispatchThrottlingRatePerReplicatorInByte", replication.bytes, "0", 0, INT64_MAX, FIXED,
        "Bytes per second that a topic sends to another cluster. 0 is no limit."),
    BOOL("enableReplicatedSubscriptions", replication.copies_subscriptions, "true", FIXED,
         "Keep the position of replicated subscriptions up to date in other clusters."),
    TIME("replicatedSubscriptionsSnapshotFrequencyMillis", replication.snapshot_ms, "1000", MS,
         FIXED, "Interval at which positions in all clusters are compared."),
    TIME("replicatedSubscriptionsSnapshotTimeoutSeconds", replication.snapshot_timeout_s, "30", S,
         FIXED, "Time after which a comparison without all answers is given up."),
    INT("replicatedSubscriptionsSnapshotMaxCachedPerSubscription", replication.snapshots_max, "30",
        3, 100000, FIXED, "Number of comparisons that a replicated subscription keeps in memory."),

    INT("maxActiveTransactionsPerCoordinator", transactions.active_max, "0", 0, INT64_MAX, FIXED,
        "Maximum number of open transactions of a coordinator. Clients that begin another one wait "
        "until one has ended. 0 is no limit."),
    TIME("geminga.transactionMaxTimeoutSeconds", transactions.timeout_max_s, "604800", S, FIXED,
         "Longest time-out of a transaction that a role which is no superuser may ask for. 0 is no "
         "limit."),
    INT("geminga.transactionMaxOpenPerRole", transactions.role_open_max, "5000", 0, INT64_MAX,
        FIXED,
        "Maximum number of open transactions of such a role at one coordinator. 0 is no limit."),
    INT("geminga.transactionMaxParticipants", transactions.participants_max, "20000", 0, INT64_MAX,
        FIXED,
        "Maximum number of topics and subscriptions in a transaction of such a role. 0 is no "
        "limit."),
    SIZE_IN(1, "geminga.transactionRoleBytes", transactions.role_bytes_max, "4194304", 0, INT64_MAX,
            FIXED,
            "Memory for the topics and subscriptions in all transactions of such a role at one "
            "coordinator. Each takes 90 bytes and its name. 0 is no limit."),
    INT("transactionBufferClientMaxConcurrentRequests", transactions.requests_max, "1000", 1,
        1000000, FIXED,
        "Maximum number of requests that end transactions on topics and subscriptions and are not "
        "answered yet."),
    TIME("transactionBufferClientOperationTimeoutInMills", transactions.request_timeout_ms, "3000",
         MS, FIXED, "Time after which such a request is sent again."),
    INT("transactionBufferSnapshotMaxTransactionCount", transactions.snapshot_count, "1000", 1,
        INT32_MAX, FIXED,
        "Number of transactions that end on a topic until their outcome is stored for brokers of "
        "Apache Pulsar."),
    TIME("transactionBufferSnapshotMinTimeInMillis", transactions.snapshot_ms, "5000", MS, FIXED,
         "Time after which the outcome is stored if fewer have ended."),
    BOOL("transactionLogBatchedWriteEnabled", transactions.coordinator_log.is_on, "false", DYNAMIC,
         "Write several records of the log of a transaction coordinator as one entry. That needs "
         "less CPU if many transactions run at the same time. Counts for logs that are opened "
         "afterwards."),
    INT("transactionLogBatchedWriteMaxRecords", transactions.coordinator_log.records_max, "512", 1,
        1000000, FIXED, "Maximum number of records in such an entry."),
    SIZE_IN(1, "transactionLogBatchedWriteMaxSize", transactions.coordinator_log.bytes_max,
            "4194304", 1, 4 << 20, FIXED, "Maximum size of such an entry."),
    TIME("transactionLogBatchedWriteMaxDelayInMillis", transactions.coordinator_log.delay_ms, "1",
         MS, FIXED, "Longest time that a record waits for others."),
    BOOL("transactionPendingAckBatchedWriteEnabled", transactions.ack_log.is_on, "false", DYNAMIC,
         "Write several records of the log of acknowledgements within transactions as one entry. "
         "That needs less CPU if many transactions run at the same time. Counts for logs that are "
         "opened afterwards."),
    INT("transactionPendingAckBatchedWriteMaxRecords", transactions.ack_log.records_max, "512", 1,
        1000000, FIXED, "Maximum number of records in such an entry."),
    SIZE_IN(1, "transactionPendingAckBatchedWriteMaxSize", transactions.ack_log.bytes_max,
            "4194304", 1, 4 << 20, FIXED, "Maximum size of such an entry."),
    TIME("transactionPendingAckBatchedWriteMaxDelayInMillis", transactions.ack_log.delay_ms, "1",
         MS, FIXED, "Longest time that a record waits for others."),

// FUNCTIONS AND PACKAGES
#include "broker/config/function_options.inc"

// TIERED STORAGE
#include "broker/config/offload_options.inc"

// BACKUPS
#include "broker/config/backup_options.inc"

// LOAD MANAGER
#include "broker/config/load_options.inc"
};

static const char *const protecting[] = {"bindAddress",
                                         "encryptionRequireOnProducer",
                                         "authenticationEnabled",
                                         "authenticationProviders",
                                         "authenticateMetricsEndpoint",
                                         "authenticateOriginalAuthData",
                                         "authorizationEnabled",
                                         "tokenAudience",
                                         "tokenAudienceClaim",
                                         "openIDRoleClaim",
                                         "openIDTokenIssuerTrustCertsFilePath",
                                         "proxyRoles",
                                         "tlsEnabledWithKeyStore",
                                         "tlsTrustStore",
                                         "brokerClientTlsEnabledWithKeyStore",
                                         "bookkeeperTLSClientAuthentication",
                                         "metadataStoreConfigPath",
                                         "configurationStoreConfigPath",
                                         META_SECURITY_PROTECTING,
                                         "geminga.replicatorRoles",
                                         "brokerServicePortTls",
                                         "webServicePortTls",
                                         "tlsTrustCertsFilePath",
                                         "tlsProtocols",
                                         "tlsCiphers",
                                         "webServiceTlsProtocols",
                                         "webServiceTlsCiphers",
                                         "tlsRequireTrustedClientCertOnConnect",
                                         "tlsHostnameVerificationEnabled",
                                         "brokerClientTlsEnabled",
                                         "brokerClientTrustCertsFilePath",
                                         NULL};

const struct rt_option_table broker_options = {.name = "broker.conf",
                                               .options = options,
                                               .count = sizeof(options) / sizeof(options[0]),
                                               .env_bare = true,
                                               .java_variables = meta_security_java_variables,
                                               .more = &broker_foreign_serving,
                                               .protecting = protecting};
