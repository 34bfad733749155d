// Configs of a topic that is read by offset, with Kafka's names and defaults. The config NAME is
// the property "kafka.NAME" of the partitioned topic, or of a topic that is not partitioned. Its
// default may be the property "kafka.default.NAME" of the namespace. Pure.
#ifndef GEMINGA_BROKER_CONFIG_LOG_CONFIGS_H
#define GEMINGA_BROKER_CONFIG_LOG_CONFIGS_H

#include "runtime/bytes.h"

#define BROKER_LOG_CONFIG_PREFIX "kafka."
#define BROKER_LOG_DEFAULT_PREFIX "kafka.default."
// A property with random text, set on topics created through Kafka's or RocketMQ's protocol.
#define BROKER_LOG_NONCE "geminga.kafkaNonce"
// The nonce's prefix on a topic whose retention.ms uses record timestamps by default. It is not a
// separate property because clusters on Geminga 0.3 would then refuse the topic's copy.
#define BROKER_LOG_NONCE_OF_TIMESTAMPS "t"
// The nonce's prefix on RocketMQ's topics: their default retention is 72 hours, and entries get the
// broker's time.
#define BROKER_LOG_NONCE_OF_ROCKETMQ "r"
// Marks a managed ledger that a client has used by offset, and its partitioned topic.
#define BROKER_OFFSETS_MARK "geminga.offsets"
// Set on a topic that gets its messages from another cluster: the retention in that cluster.
#define BROKER_LOG_SOURCE_RETENTION BROKER_LOG_CONFIG_PREFIX "source.retention.ms"
// The replication factor. It is not a config, so that AlterConfigs leaves it alone.
#define BROKER_LOG_REPLICAS BROKER_LOG_CONFIG_PREFIX "replication.factor"

enum { BROKER_LOG_REPLICAS_MAX = 32 };
enum { BROKER_LOG_UNSET = -2, BROKER_LOG_RETENTION_MS = 7 * 24 * 3600 * 1000 };

// Derived from remote.storage.enable and remote.log.copy.disable.
enum broker_log_tiering { BROKER_LOG_TIERED_BY_POLICY, BROKER_LOG_TIERED, BROKER_LOG_NOT_TIERED };

struct broker_log_configs {
    bool compacts, deletes;      // cleanup.policy
    bool stamps_append_time;     // message.timestamp.type is LogAppendTime
    bool retains_by_timestamps;  // retention.by.timestamps
    bool may_retain_by_timestamps;  // now, or as soon as retention.ms is set
    int64_t message_bytes_max;   // max.message.bytes; BROKER_LOG_UNSET: the listener's default
    // How far a record's timestamp may be from the broker's clock; INT64_MAX: any.
    int64_t timestamp_before_max_ms, timestamp_after_max_ms;
    // With BROKER_LOG_UNSET the namespace or the broker decides. A retention of -1 has no limit.
    int64_t retention_ms, retention_bytes, segment_ms, segment_bytes;
    int64_t source_retention_ms;   // BROKER_LOG_SOURCE_RETENTION; 0: not set
    int64_t default_retention_ms;  // that of the protocol that has created the topic
    int64_t tombstone_ms;          // delete.retention.ms
    int64_t compaction_lag_min_ms, compaction_lag_max_ms;
    double dirty_ratio_min;
    // From 1 to BROKER_LOG_REPLICAS_MAX. Without a replication factor, both are
    // min.insync.replicas.
    int64_t replicas, replicas_in_sync;
    enum broker_log_tiering tiering;
    bool enables_store, deletes_on_disable;  // remote.storage.enable, remote.log.delete.on.disable
    // What the bookies keep of offloaded ledgers. BROKER_LOG_UNSET: the offload policy decides.
    int64_t local_retention_ms, local_retention_bytes;
    int64_t copy_lag_ms, copy_lag_bytes;  // -1: as the local retention
};

// Returns the value of a property; `data` NULL: there is none.
typedef struct rt_bytes broker_log_property_fn(const void *source, const char *key);
// Properties can also be set through Pulsar's admin API, unchecked. An invalid value counts as the
// one that deletes the least.
struct broker_log_configs broker_log_configs_read(broker_log_property_fn *property,
                                                  const void *source);
// Whether the properties are those of a topic that was created, configured or used through Kafka's
// protocol, here or in a cluster that replicates it.
bool broker_log_is_marked(broker_log_property_fn *property, const void *source);
// A broker_log_property_fn for a JSON object, which may be NULL.
struct rt_bytes broker_log_json_property(const void *properties, const char *key);
// A property source of two JSON objects. A member of `patch` overrides that of `properties`, even
// if it is null.
struct broker_log_patched {
    const void *properties, *patch;
};
struct rt_bytes broker_log_patched_property(const void *patched, const char *key);
// A property source that takes what `property` lacks from the defaults among a namespace's
// properties.
struct broker_log_layers {
    broker_log_property_fn *property;
    const void *source;
    const void *space_properties;  // a JSON object, or NULL
};
struct rt_bytes broker_log_layered_property(const void *layers, const char *key);
// Returns the default of the config with the property `key`; `data` NULL: the namespace has none.
struct rt_bytes broker_log_default_property(const void *space_properties, const char *key);

// A limit of -1 means no limit. If either is 0, nothing is kept.
struct broker_retention {
    int64_t ms, bytes;
};
// Returns the retention of a topic without configs: normally the namespace's. If the namespace
// keeps nothing, returns the longer of default_retention_ms and source_retention_ms.
struct broker_retention broker_log_retention_default(struct broker_retention inherited,
                                                     const struct broker_log_configs *configs);

// VALUES. White space around them does not count.

struct rt_bytes broker_log_value_trim(struct rt_bytes text);
bool broker_log_integer_parse(struct rt_bytes text, int64_t *number);
bool broker_log_ratio_parse(struct rt_bytes text, double *ratio);  // from 0 to 1
// Takes the first item off a list with commas. Returns false if it is empty.
bool broker_log_list_next(struct rt_bytes *list, struct rt_bytes *item);

#endif
