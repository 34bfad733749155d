// Kafka's entry in the table of listeners, with its keys of broker.conf and its metrics.
#include "broker/listeners/kafka/listener.h"

#include "broker/listeners/kafka/core/endpoints.h"
#include "broker/listeners/kafka/core/server.h"
#include "broker/listeners/kafka/ports.h"
#include "broker/listeners/kafka/settings_check.h"
#include "broker/service/listener_keys.h"
#include "runtime/text/comma_list.h"

#define SETTINGS struct kafka_settings

static const char *const entry_formats[] = {"kafka", "mixed_kafka", "pulsar", NULL};

static const char *const protecting_keys[] = {"saslAllowedMechanisms", "kafkaProtocolMap", NULL};

static const struct rt_option keys[] = {
    // CONNECTIONS
    {TEXT(
        "kafkaListeners", listeners, "",
        "Ports for Kafka's clients, with commas: PLAINTEXT://HOST:PORT, SSL://, SASL_PLAINTEXT://, "
        "SASL_SSL://, or a name of kafkaProtocolMap. An empty host is bindAddress.")},
    {TEXT("kafkaAdvertisedListeners", advertised_listeners, "",
          "The addresses that clients of these listeners are sent to. Without an entry: the "
          "listener's host, or else advertisedAddress.")},
    {TEXT("kafkaProtocolMap", protocol_map, "",
          "The security protocols of listeners with other names: "
          "INSIDE:PLAINTEXT,OUTSIDE:SASL_SSL.")},
    {TEXT("kafkaTenant", tenant, "public", "The tenant of Kafka clients that name none.")},
    {TEXT("kafkaNamespace", space, "default", "The namespace of Kafka clients that name none.")},
    {TEXT("saslAllowedMechanisms", sasl_mechanisms, "",
          "The SASL mechanisms for Kafka clients, with commas. Empty: PLAIN, SCRAM-SHA-256, "
          "SCRAM-SHA-512 and OAUTHBEARER.")},
    {BYTES("geminga.kafkaMaxRequestBytes", request_bytes_max, "100M", 1024, INT32_MAX,
           "Largest request of a Kafka client.")},
    {NUMBER("maxQueuedRequests", queued_requests_max, "500", 1, 10000,
            "A Kafka connection with this many unanswered requests is not read.")},
    {MILLISECONDS("connectionMaxIdleMs", idle_ms, "600000", 1,
                  "A Kafka connection without a request for this time is closed.")},
    {MILLISECONDS("geminga.kafkaMaxLoginMs", login_max_ms, "0", 0,
                  "A Kafka client has to repeat its SASL login within this time. 0: only before "
                  "its token expires.")},

    // TOPICS
    {NUMBER("geminga.kafkaDefaultPartitions", default_partitions, "1", 1, INT32_MAX,
            "Partitions of a topic that a Kafka client creates without a number.")},

    // PRODUCERS
    {BYTES(
        "geminga.kafkaMaxMessageBytes", message_bytes_max, "1048588", 1, INT32_MAX,
        "Largest batch for a topic without max.message.bytes. geminga.maxEntrySize limits both.")},
    {KEY("entryFormat", entry_format, RT_OPTION_CHOICE, "kafka",
         "How batches of Kafka's producers are stored: as they were sent, or converted for "
         "Apache's brokers (pulsar)."),
     .choices = entry_formats},

    // FETCHES
    {NUMBER("geminga.kafkaMaxFetchSessions", fetch_sessions_max, "1000", 0, INT32_MAX,
            "Maximum number of fetch sessions of Kafka's consumers.")},

    // GROUPS
    {NUMBER("offsetsTopicNumPartitions", group_partitions, "16", 1, 1024,
            "Number of coordinators of Kafka's groups. Counts only when their topic is created.")},
    {MILLISECONDS("groupMinSessionTimeoutMs", session_min_ms, "6000", 1,
                  "Shortest session.timeout.ms of a Kafka consumer.")},
    {MILLISECONDS("groupMaxSessionTimeoutMs", session_max_ms, "1800000", 1,
                  "Longest session.timeout.ms of a Kafka consumer.")},
    {MILLISECONDS("groupInitialRebalanceDelayMs", initial_rebalance_delay_ms, "3000", 0,
                  "How long an empty Kafka group waits for further members.")},
    {NUMBER("offsetMetadataMaxSize", offset_metadata_max, "4096", 0, INT16_MAX,
            "Longest text of a committed offset, in characters.")},
    {NUMBER("offsetsRetentionMinutes", offsets_retention_minutes, "10080", 1, INT32_MAX,
            "How long an empty Kafka group keeps its offsets.")},
    {KEY("geminga.kafkaGroupSubscriptions", mirrors_groups, RT_OPTION_BOOL, "true",
         "Show the offsets of each Kafka group as the subscription kafka.GROUP.")},
    {BYTES(
        "geminga.kafkaGroupBytesPerNamespace", group_bytes_max, "32M", 1024, INT64_MAX,
        "Memory for the members and offsets of a namespace's Kafka groups, at each coordinator.")},

    // GROUPS THAT THE BROKER ASSIGNS
    {MILLISECONDS("geminga.kafkaHeartbeatIntervalMs", assigned_heartbeat_ms, "5000", 1,
                  "Interval of heartbeats with group.protocol=consumer and in share groups.")},
    {MILLISECONDS("geminga.kafkaSessionTimeoutMs", assigned_session_ms, "45000", 1,
                  "A member of such a group is removed after this time without a heartbeat.")},
    {NUMBER("geminga.kafkaShareLockMs", share_lock_ms, "30000", 1000, 3600000,
            "Default of a share group's share.record.lock.duration.ms.")},
    {NUMBER("geminga.kafkaShareMaxDeliveries", share_deliveries_max, "5", 2, 25,
            "Default of a share group's share.delivery.count.limit.")},
    {NUMBER("geminga.kafkaShareMaxLocks", share_locks_max, "2000", 100, 10000,
            "Default of a share group's share.partition.max.record.locks.")},

    // TRANSACTIONS
    {KEY("kafkaTransactionCoordinatorEnabled", has_transactions, RT_OPTION_BOOL, "true",
         "Serve Kafka's transactions. A broker with kafkaListeners then serves Pulsar's, too, "
         "whatever transactionCoordinatorEnabled says.")},
    {NUMBER("kafkaTxnLogTopicNumPartitions", transaction_partitions, "16", 1, 1024,
            "Number of coordinators of Kafka's transactional ids. Counts only when their topic is "
            "created.")},
    {MILLISECONDS("geminga.kafkaMaxTransactionTimeoutMs", transaction_timeout_max_ms, "3600000", 1,
                  "Longest transaction.timeout.ms of a Kafka producer.")},
    {MILLISECONDS("kafkaTransactionalIdExpirationMs", transactional_id_expiry_ms, "604800000", 1,
                  "An unused transactional id is forgotten after this time.")},
};

static const struct broker_statistic statistics[KAFKA_STATISTICS] = {
    [KAFKA_STATISTIC_REQUESTS] = {.name = "geminga_kafka_requests_total",
                                  .help = "Requests of Kafka's clients."},
    [KAFKA_STATISTIC_INVALID_REQUESTS] =
        {.name = "geminga_kafka_invalid_requests_total",
         .help = "Requests that were malformed, too large or not supported."},
    [KAFKA_STATISTIC_FAILED_LOGINS] = {.name = "geminga_kafka_failed_logins_total",
                                       .help = "Logins of Kafka's clients that were refused."},
};

static bool settings_are_enabled(const void *values) {
    const char *list = ((const struct kafka_settings *)values)->listeners;
    return list && rt_comma_list_next(&list).size;
}

static bool settings_need_transactions(const void *values) {
    return ((const struct kafka_settings *)values)->has_transactions;
}

const struct broker_listener_kind broker_kafka_listener = {
    .name = KAFKA_LISTENER,
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
    .settings_size = sizeof(struct kafka_settings),
    .protecting_keys = protecting_keys,
    .statistics = statistics,
    .statistic_count = KAFKA_STATISTICS,
    .is_enabled = settings_are_enabled,
    .needs_transactions = settings_need_transactions,
    .check = kafka_settings_check,
    .open = kafka_listener_open,
    .open_loop = kafka_listener_open_loop,
    .listen = kafka_listener_listen,
    .drain = kafka_listener_drain,
    .close = kafka_listener_close,
    .close_loop = kafka_listener_close_loop,
    .destroy = kafka_listener_destroy};
