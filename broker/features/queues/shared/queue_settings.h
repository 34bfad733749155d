// The settings of queues are properties (broker/topic/properties.h). The admin API refuses an
// invalid value. If one was stored in another way, it is logged, and the default applies.
//
// A feature looks its settings up in the hooks `on_topic_load`, `on_settings_change` and
// `on_subscription_open`, and keeps them. `on_settings_change` runs whenever a property has
// changed.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_QUEUE_SETTINGS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_QUEUE_SETTINGS_H

#include "broker/features/queues/shared/queue_values.h"
#include "runtime/json/json.h"

struct broker_name;
struct broker_subscription;
struct broker_topic;

// The levels at which a setting may be set. Topics inherit the settings of their namespace.
enum broker_queue_level {
    BROKER_QUEUE_OF_TOPICS = 1,
    BROKER_QUEUE_OF_SUBSCRIPTIONS = 2,
    BROKER_QUEUE_OF_BOTH = 3
};

// X(name in C, property, level, check, help). A check is a broker_queue_check_fn of a pure file,
// whose header queue_settings.c includes.
// clang-format off
#define BROKER_QUEUE_KEYS_OF_SPLIT(X) \
    X(MODE, "queue.mode", TOPICS, broker_queue_flag_check, \
      "Store each message of a batch as an entry of its own")

#define BROKER_QUEUE_KEYS_OF_FILTERS(X) \
    X(TAGS, "queue.tags", SUBSCRIPTIONS, filter_tags_check, \
      "Deliver only messages whose property TAGS is one of these, joined by ||") \
    X(FILTER, "queue.filter", SUBSCRIPTIONS, filter_sql_check, \
      "Deliver only messages whose properties meet this SQL condition") \
    X(JMS_FILTERING, "jms.filtering", SUBSCRIPTIONS, broker_queue_flag_check, \
      "Apply jms.selector") \
    X(JMS_SELECTOR, "jms.selector", SUBSCRIPTIONS, filter_jms_check, \
      "Deliver only messages that match this JMS selector")

#define BROKER_QUEUE_KEYS_OF_EXPIRY(X) \
    X(TTL, "queue.ttl", TOPICS, broker_queue_time_check, \
      "Longest time to live of a new message, such as 30s; 0 is no limit") \
    X(EXPIRED, "queue.expired", BOTH, expiry_fate_check, \
      "What happens to an expired message: drop (the default) or deadLetter") \
    X(UNDELIVERABLE, "queue.undeliverable", BOTH, expiry_fate_check, \
      "What AMQP queues and share groups do with a message that they give up and cannot pass " \
      "on: deadLetter (the default) or drop") \
    X(DEAD_LETTER_TOPIC, "queue.deadLetterTopic", BOTH, queue_target_check, \
      "Topic for dead letters, in the same tenant; by default TOPIC-SUBSCRIPTION-DLQ") \
    X(DEAD_LETTER_SUBSCRIPTION, "queue.deadLetterSubscription", TOPICS, \
      queue_target_subscription_check, \
      "Subscription that keeps the dead letters in their topic; by default dead-letters")

#define BROKER_QUEUE_KEYS_OF_RETRIES(X) \
    X(RETRY_DELAYS, "queue.retry.delays", BOTH, retry_delays_check, \
      "Delays before the retries of a message, such as 1s,30s,5m, or rocketmq; the last repeats") \
    X(RETRY_MAX, "queue.retry.max", BOTH, retry_limit_check, \
      "Retries before a message becomes a dead letter; by default no limit, with rocketmq 16") \
    X(RETRY_JITTER, "queue.retry.jitter", BOTH, retry_jitter_check, \
      "Lengthen each delay at random by up to this many percent") \
    X(SUSPECT_TIMEOUT, "queue.retry.suspectTimeout", BOTH, retry_timeout_check, \
      "How long a message that may kill consumers is tried alone; by default 60s, 0 is never") \
    X(ACK_TIMEOUT, "queue.ackTimeout", BOTH, retry_timeout_check, \
      "Time after which a message without an acknowledgement has failed; by default none")

#define BROKER_QUEUE_KEYS_OF_PRIORITIES(X) \
    X(PRIORITY_MAX, "queue.priority.max", TOPICS, priority_level_check, \
      "The highest priority, at most 31; higher ones count as this. Default: 9") \
    X(PRIORITY_DEFAULT, "queue.priority.default", TOPICS, priority_level_check, \
      "The priority of a message that names none. Default: half of the highest, at most 4") \
    X(PRIORITY_FAIRNESS, "queue.priority.fairness", BOTH, priority_fairness_check, \
      "Each n-th delivery is the oldest message, whatever its priority. Default: 0, strict")

#define BROKER_QUEUE_KEYS_OF_HALVES(X) \
    X(HALF_CHECK_AFTER, "queue.half.checkAfter", TOPICS, broker_queue_time_check, \
      "Time from a half message to its first check; 6s by default") \
    X(HALF_CHECK_INTERVAL, "queue.half.checkInterval", TOPICS, broker_queue_time_check, \
      "Time between two checks of a half message; 30s by default") \
    X(HALF_MAX_CHECKS, "queue.half.maxChecks", TOPICS, broker_queue_number_check, \
      "Checks after which a half message is parked; 15 by default") \
    X(HALF_MAX_AGE, "queue.half.maxAge", TOPICS, broker_queue_time_check, \
      "Age at which a half message is parked; 72h by default") \
    X(HALF_MAX_OPEN, "queue.half.maxOpen", TOPICS, broker_queue_number_check, \
      "Undelivered half messages at which new ones wait; 1000000 by default") \
    X(HALF_REMEMBER, "queue.half.remember", TOPICS, broker_queue_time_check, \
      "Time for which the outcome of a half message is kept; 10m by default") \
    X(HALF_HASH, "queue.half.hash", TOPICS, hash_check, \
      "Hash of keys that selects the partition of a half message: java (default) or murmur3")

#define BROKER_QUEUE_KEYS_OF_TRACE(X) \
    X(INDEX, "queue.index", TOPICS, broker_queue_flag_check, \
      "Keep an index of the keys of messages") \
    X(INDEX_PROPERTIES, "queue.index.properties", TOPICS, trace_property_names_check, \
      "Properties whose values count as keys, separated by commas") \
    X(TRACE, "queue.trace", TOPICS, broker_queue_flag_check, \
      "Record what happens to each message") \
    X(TRACE_RETENTION, "queue.trace.retention", TOPICS, broker_queue_time_check, \
      "How long the history of messages is kept; 72h without it") \
    X(TRACE_SAMPLE, "queue.trace.sample", TOPICS, broker_queue_number_check, \
      "Record the history for only one of this many keys")

#define BROKER_QUEUE_KEYS(X) \
    BROKER_QUEUE_KEYS_OF_SPLIT(X) \
    BROKER_QUEUE_KEYS_OF_FILTERS(X) \
    BROKER_QUEUE_KEYS_OF_EXPIRY(X) \
    BROKER_QUEUE_KEYS_OF_RETRIES(X) \
    BROKER_QUEUE_KEYS_OF_PRIORITIES(X) \
    BROKER_QUEUE_KEYS_OF_HALVES(X) \
    BROKER_QUEUE_KEYS_OF_TRACE(X)
// clang-format on

enum broker_queue_key {
#define BROKER_QUEUE_KEY_NAME(name, ...) BROKER_QUEUE_##name,
    BROKER_QUEUE_KEYS(BROKER_QUEUE_KEY_NAME)
#undef BROKER_QUEUE_KEY_NAME
        BROKER_QUEUE_KEY_COUNT
};

struct broker_queue_setting {
    const char *property;
    enum broker_queue_level level;
    broker_queue_check_fn *check;
    const char *help;
};
extern const struct broker_queue_setting broker_queue_settings[BROKER_QUEUE_KEY_COUNT];

// Returns the value in effect, which has passed its check; valid during this turn. Empty: not set,
// or wrong. `subscription` may be NULL. System topics and the compactor have no settings.
struct rt_bytes broker_queue_text(const struct broker_topic *topic,
                                  const struct broker_subscription *subscription,
                                  enum broker_queue_key key);
bool broker_queue_flag(const struct broker_topic *topic,
                       const struct broker_subscription *subscription, enum broker_queue_key key);
uint64_t broker_queue_number(const struct broker_topic *topic,
                             const struct broker_subscription *subscription,
                             enum broker_queue_key key, uint64_t fallback);
uint64_t broker_queue_time_ms(const struct broker_topic *topic,
                              const struct broker_subscription *subscription,
                              enum broker_queue_key key, uint64_t fallback_ms);

// These check what a user wants to store. Empty values and properties that are no setting pass.
// They fail with RT_EINVAL; then `why` names the property, and does not quote its value.
rt_err broker_queue_property_check(struct rt_bytes property, struct rt_bytes value,
                                   enum broker_queue_level level, struct rt_why *why);
// `owner` is the topic, or has only tenant and namespace. It decides which topics may be named.
rt_err broker_queue_properties_check(const struct broker_name *owner, json_t *properties,
                                     enum broker_queue_level level, struct rt_why *why);

#endif
