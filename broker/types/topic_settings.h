// Settings of a topic: the broker's configuration, overridden by the namespace's policies,
// overridden by the topic's own. A plain value. Each topic has a copy and reads it whenever it
// needs a setting, so a change takes effect at once (broker_topic_configure).
//
// Names and defaults are those of broker.conf: docs/protocols/pulsar-broker.md, 7, 8 and 18.
#ifndef GEMINGA_BROKER_TYPES_TOPIC_SETTINGS_H
#define GEMINGA_BROKER_TYPES_TOPIC_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "runtime/bytes.h"

// 0 or less: no limit.
struct broker_rate_limit {
    int64_t messages, bytes;
    uint32_t period_s;    // [1]
    bool adds_publishes;  // relativeToPublishRate
};

enum broker_quota_policy { BROKER_QUOTA_HOLD, BROKER_QUOTA_REFUSE, BROKER_QUOTA_EVICT };

enum broker_idle_rule { BROKER_IDLE_NO_SUBSCRIPTIONS, BROKER_IDLE_CAUGHT_UP };

// How a new schema must relate to the existing schemas of a topic (schemaCompatibilityStrategy).
enum broker_schema_strategy {
    BROKER_SCHEMA_UNDEFINED,  // inherit: topic from namespace, namespace from broker
    BROKER_SCHEMA_NEVER,      // ALWAYS_INCOMPATIBLE
    BROKER_SCHEMA_ALWAYS,
    BROKER_SCHEMA_BACKWARD,  // the new schema can read data written with the latest one
    BROKER_SCHEMA_FORWARD,   // the latest schema can read data written with the new one
    BROKER_SCHEMA_FULL,
    // ..._TRANSITIVE: checked against all versions, not only the latest
    BROKER_SCHEMA_BACKWARD_ALL,
    BROKER_SCHEMA_FORWARD_ALL,
    BROKER_SCHEMA_FULL_ALL
};
extern const char *const broker_schema_strategies[];  // Pulsar's names; ends with NULL

// Keep this struct small: there may be very many topics, and one more byte may cost each of them
// 128 bytes, since allocation sizes are rounded up.
struct broker_settings {
    // Limits; 0: none.
    uint32_t producers_max, consumers_max, subscription_consumers_max, subscriptions_max;
    uint64_t consumer_unacked_max;      // [50000] messages
    uint64_t subscription_unacked_max;  // [200000]
    struct broker_rate_limit publish, dispatch, subscription_dispatch;
    struct broker_rate_limit subscribe;  // messages: subscribeThrottlingRatePerConsumer
    size_t message_size_max;             // [5 MiB]
    size_t entry_size_max;               // [5 MiB] the same for producers with `has_own_size_limit`

    // Flags and small enums, side by side to save memory.
    bool deletes_idle : 1;  // [true] brokerDeleteInactiveTopicsEnabled
    bool requires_encryption : 1;
    bool deduplicates : 1;            // [false] brokerDeduplicationEnabled
    bool updates_schemas : 1;         // [true] isAllowAutoUpdateSchemaEnabled
    bool demands_schemas : 1;         // [false] schema_validation_enforced, of topic or namespace
    bool always_demands_schemas : 1;  // [false] isSchemaValidationEnforced
    bool creates_subscriptions : 1;   // [true] allowAutoSubscriptionCreation
    // [false] the inverse of subscriptionKeySharedUseConsistentHashing
    bool halves_keys : 1;
    bool acks_batch_indexes : 1;   // [true here] acknowledgmentAtBatchIndexLevelEnabled
    bool pauses_on_ack_state : 1;  // [false] dispatcherPauseOnAckStatePersistentEnabled
    bool delays : 1;               // [true] delayedDeliveryEnabled
    bool hashes_active : 1;        // [false] activeConsumerFailoverConsistentHashing
    bool replicates : 1;           // [false] other clusters get its messages
    bool has_shadows : 1;          // [false] shadow topics of this cluster get its messages
    bool ignores_quotas : 1;       // [false] the inverse of backlogQuotaCheckEnabled
    // [false] brokerEntryMetadataInterceptors: what is stored with each entry
    bool adds_broker_times : 1, adds_indexes : 1;
    bool transacts : 1;         // [false] transactionCoordinatorEnabled
    bool compacts_keyless : 1;  // [false] topicCompactionRetainNullKey: keep messages without key
    bool compacts_by_event_time : 1;  // [false] keep the newest event of each key
    bool has_own_retention : 1;       // a policy of the topic sets it, and overrides its configs
    enum broker_quota_policy quota_bytes_policy : 2, quota_s_policy : 2;
    enum broker_idle_rule idle_rule : 1;
    enum broker_schema_strategy schema_strategy : 4;  // [undefined] the topic's or namespace's
    enum broker_schema_strategy schema_standard : 4;  // [FULL] the broker's default
    enum broker_schema_strategy schema_system : 4;    // [ALWAYS] for system topics
    bool keeps_unclaimed : 1;   // [true] no retention is stated (broker/topic/unclaimed.h)
    bool deletes_any_idle : 1;  // [false] a policy for inactive topics is stated

    // Deduplication.
    uint32_t dedup_snapshot_entries;  // [1000]
    uint32_t dedup_snapshot_s;        // [120]
    uint32_t dedup_producers_max;     // [10000]
    uint32_t dedup_inactive_s;        // [21600]

    // Subscriptions.
    unsigned subscription_types;  // [all] subscriptionTypesEnabled: one bit per type
    uint32_t delay_run_entries;   // [50000] delayedDeliveryMinIndexCountPerBucket
    uint32_t failover_delay_ms;   // [1000] activeConsumerFailoverDelayTimeMillis
    uint64_t delay_tick_ms;       // [1000]
    uint64_t delay_max_ms;        // [0] none

    // Retention of acknowledged messages. -1: no limit; 0: none. See broker_topic_retention.
    int64_t retention_ms, retention_bytes;
    uint32_t ttl_s;  // 0: none
    uint32_t subscription_expiry_min;
    int64_t quota_bytes, quota_s;  // -1: none
    uint32_t idle_s;               // [60]
    // [0: off] the backlog at which the topic is compacted
    // (brokerServiceCompactionThresholdInBytes)
    uint64_t compaction_bytes;

    // Replication of new ledgers.
    unsigned ensemble, write_quorum, ack_quorum;  // 0: the broker's default
};

void broker_settings_init(struct broker_settings *settings);
// Returns the bit for "Exclusive", "Shared", "Failover" or "Key_Shared", and 0 for any other name.
unsigned broker_subscription_type_bit(struct rt_bytes name);

#endif
