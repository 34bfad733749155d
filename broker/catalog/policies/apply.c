// Converts the values of policies that are objects or words to settings of topics. Members that are
// absent or invalid keep their setting.
#include "broker/catalog/policies/apply.h"

#include <stdckdint.h>
#include <string.h>

#include "bookie/client/quorum.h"

enum { MINUTE_MS = 60000, MIB_SHIFT = 20 };

static int64_t int_member_or(const json_t *object, const char *name, int64_t fallback) {
    const json_t *value = json_object_get(object, name);
    return json_is_integer(value) ? json_integer_value(value) : fallback;
}

static bool bool_member_or(const json_t *object, const char *name, bool fallback) {
    const json_t *value = json_object_get(object, name);
    return json_is_boolean(value) ? json_is_true(value) : fallback;
}

static bool is_text(const json_t *value, const char *text) {
    const char *found = json_string_value(value);
    return found && strcmp(found, text) == 0;
}

static void uint32_member_apply(const json_t *object, const char *name, uint32_t *count) {
    broker_apply_32_bits(json_object_get(object, name), count);
}

// Caps the number at UINT32_MAX. If a larger one were ignored, an idle topic that is to be kept for
// ever would be deleted after the broker's default time.
void broker_apply_32_bits(const json_t *value, uint32_t *number) {
    json_int_t given = json_is_integer(value) ? json_integer_value(value) : -1;
    if (given >= 0) *number = given < UINT32_MAX ? (uint32_t)given : UINT32_MAX;
}

void broker_apply_64_bits(const json_t *value, uint64_t *number) {
    if (json_is_integer(value) && json_integer_value(value) >= 0)
        *number = (uint64_t)json_integer_value(value);
}

static int64_t multiply_saturating(int64_t value, int64_t by) {
    int64_t result = 0;
    if (value <= 0) return value;
    return ckd_mul(&result, value, by) ? INT64_MAX : result;
}

// RATES

static void dispatch_rate_apply(const json_t *rate, struct broker_rate_limit *limit) {
    if (!json_is_object(rate)) return;
    limit->messages = int_member_or(rate, "dispatchThrottlingRateInMsg", -1);
    limit->bytes = int_member_or(rate, "dispatchThrottlingRateInByte", -1);
    limit->adds_publishes = bool_member_or(rate, "relativeToPublishRate", false);
    uint32_member_apply(rate, "ratePeriodInSecond", &limit->period_s);
    if (limit->period_s == 0) limit->period_s = 1;
}

void broker_apply_dispatch_rate(const json_t *rate, struct broker_settings *settings) {
    dispatch_rate_apply(rate, &settings->dispatch);
}

void broker_apply_subscription_rate(const json_t *rate, struct broker_settings *settings) {
    dispatch_rate_apply(rate, &settings->subscription_dispatch);
}

void broker_apply_publish_rate(const json_t *rate, struct broker_settings *settings) {
    if (!json_is_object(rate)) return;
    settings->publish.messages = int_member_or(rate, "publishThrottlingRateInMsg", -1);
    settings->publish.bytes = int_member_or(rate, "publishThrottlingRateInByte", -1);
}

void broker_apply_subscribe_rate(const json_t *rate, struct broker_settings *settings) {
    if (!json_is_object(rate)) return;
    settings->subscribe.messages = int_member_or(rate, "subscribeThrottlingRatePerConsumer", -1);
    uint32_member_apply(rate, "ratePeriodInSecond", &settings->subscribe.period_s);
}

// HOW LONG MESSAGES AND TOPICS ARE KEPT

static enum broker_quota_policy quota_policy(const json_t *quota) {
    const json_t *policy = json_object_get(quota, "policy");
    if (is_text(policy, "producer_exception")) return BROKER_QUOTA_REFUSE;
    if (is_text(policy, "consumer_backlog_eviction")) return BROKER_QUOTA_EVICT;
    return BROKER_QUOTA_HOLD;
}

void broker_apply_quotas(const json_t *quotas, struct broker_settings *settings) {
    const json_t *size = json_object_get(quotas, "destination_storage");
    const json_t *age = json_object_get(quotas, "message_age");
    if (json_is_object(size)) {
        settings->quota_bytes = int_member_or(size, "limitSize", int_member_or(size, "limit", -1));
        settings->quota_bytes_policy = quota_policy(size);
    }
    if (json_is_object(age)) {
        settings->quota_s = int_member_or(age, "limitTime", -1);
        settings->quota_s_policy = quota_policy(age);
    }
}

void broker_apply_retention(const json_t *retention, struct broker_settings *settings) {
    if (!json_is_object(retention)) return;
    settings->keeps_unclaimed = false;
    settings->retention_ms =
        multiply_saturating(int_member_or(retention, "retentionTimeInMinutes", 0), MINUTE_MS);
    settings->retention_bytes = multiply_saturating(
        int_member_or(retention, "retentionSizeInMB", 0), INT64_C(1) << MIB_SHIFT);
}

void broker_apply_inactive_topics(const json_t *idle, struct broker_settings *settings) {
    const json_t *mode = json_object_get(idle, "inactiveTopicDeleteMode");
    if (!json_is_object(idle)) return;
    settings->deletes_any_idle = true;
    settings->deletes_idle = bool_member_or(idle, "deleteWhileInactive", settings->deletes_idle);
    uint32_member_apply(idle, "maxInactiveDurationSeconds", &settings->idle_s);
    settings->idle_rule = is_text(mode, "delete_when_subscriptions_caught_up")
                              ? BROKER_IDLE_CAUGHT_UP
                              : BROKER_IDLE_NO_SUBSCRIPTIONS;
}

void broker_apply_persistence(const json_t *persistence, struct broker_settings *settings) {
    int64_t ensemble = int_member_or(persistence, "bookkeeperEnsemble", 0);
    int64_t writes = int_member_or(persistence, "bookkeeperWriteQuorum", 0);
    int64_t acks = int_member_or(persistence, "bookkeeperAckQuorum", 0);
    if (acks <= 0 || acks > writes || writes > ensemble || ensemble > LEDGER_ENSEMBLE_MAX) return;
    settings->ensemble = (unsigned)ensemble;
    settings->write_quorum = (unsigned)writes;
    settings->ack_quorum = (unsigned)acks;
}

// SCHEMAS

// The older update-strategy policy has its own names for strategies.
void broker_apply_schema_update_strategy(const json_t *name, struct broker_settings *settings) {
    static const struct {
        const char *name;
        enum broker_schema_strategy strategy;
    } older[] = {
        {"AutoUpdateDisabled", BROKER_SCHEMA_NEVER},
        {"Backward", BROKER_SCHEMA_BACKWARD},
        {"Forward", BROKER_SCHEMA_FORWARD},
        {"Full", BROKER_SCHEMA_FULL},
        {"AlwaysCompatible", BROKER_SCHEMA_ALWAYS},
        {"BackwardTransitive", BROKER_SCHEMA_BACKWARD_ALL},
        {"ForwardTransitive", BROKER_SCHEMA_FORWARD_ALL},
        {"FullTransitive", BROKER_SCHEMA_FULL_ALL},
    };
    for (size_t i = 0; i < sizeof(older) / sizeof(older[0]); i++) {
        if (is_text(name, older[i].name)) settings->schema_strategy = older[i].strategy;
    }
}

void broker_apply_schema_strategy(const json_t *name, struct broker_settings *settings) {
    for (enum broker_schema_strategy i = BROKER_SCHEMA_NEVER; broker_schema_strategies[i]; i++) {
        if (is_text(name, broker_schema_strategies[i])) settings->schema_strategy = i;
    }
}

void broker_apply_schema_validation(const json_t *value, struct broker_settings *settings) {
    if (json_is_boolean(value)) settings->demands_schemas = json_is_true(value);
}

void broker_apply_schema_updates(const json_t *value, struct broker_settings *settings) {
    if (json_is_boolean(value)) settings->updates_schemas = json_is_true(value);
}

// OTHERS

void broker_apply_deduplication(const json_t *value, struct broker_settings *settings) {
    if (json_is_boolean(value)) settings->deduplicates = json_is_true(value);
}

// A namespace cannot switch off encryption that the broker requires, as in Pulsar.
void broker_apply_encryption(const json_t *value, struct broker_settings *settings) {
    settings->requires_encryption |= json_is_true(value);
}

void broker_apply_subscription_creation(const json_t *value, struct broker_settings *settings) {
    settings->creates_subscriptions =
        bool_member_or(value, "allowAutoSubscriptionCreation", settings->creates_subscriptions);
}

// An empty list allows all types that the broker allows.
void broker_apply_subscription_types(const json_t *names, struct broker_settings *settings) {
    unsigned types = 0;
    size_t i = 0;
    const json_t *name;
    json_array_foreach(names, i, name) {
        if (json_is_string(name))
            types |= broker_subscription_type_bit(rt_bytes_of(json_string_value(name)));
    }
    if (types) settings->subscription_types = types;
}

void broker_apply_delayed_delivery(const json_t *delays, struct broker_settings *settings) {
    settings->delays = bool_member_or(delays, "active", settings->delays);
    broker_apply_64_bits(json_object_get(delays, "tickTime"), &settings->delay_tick_ms);
    broker_apply_64_bits(json_object_get(delays, "maxDeliveryDelayInMillis"),
                         &settings->delay_max_ms);
}

// Ignores `false`: the policy can only be switched on, and removing it may leave `false` in the
// record.
void broker_apply_ack_state_pause(const json_t *value, struct broker_settings *settings) {
    settings->pauses_on_ack_state |= json_is_true(value);
}

// Turns replication on for more than one cluster, whatever their names. broker/features/replication
// reads the names.
void broker_apply_clusters(const json_t *names, struct broker_settings *settings) {
    settings->replicates = json_array_size(names) > 1;
}

// broker/features/replication/shadows.c reads the names.
void broker_apply_shadows(const json_t *names, struct broker_settings *settings) {
    settings->has_shadows = json_array_size(names) > 0;
}

// A topic can only lower the broker's limit.
void broker_apply_message_size(const json_t *value, struct broker_settings *settings) {
    json_int_t size = json_integer_value(value);
    if (size > 0 && (uint64_t)size < settings->message_size_max)
        settings->message_size_max = (size_t)size;
    if (size > 0 && (uint64_t)size < settings->entry_size_max)
        settings->entry_size_max = (size_t)size;
}

void broker_apply_topic_creation(const json_t *record, struct broker_creation *creation) {
    const json_t *given = json_object_get(record, "autoTopicCreationOverride");
    uint32_member_apply(record, "max_topics_per_namespace", &creation->topics_max);
    if (!json_is_object(given)) return;
    creation->is_allowed = bool_member_or(given, "allowAutoTopicCreation", creation->is_allowed);
    creation->partitions = 0;
    if (is_text(json_object_get(given, "topicType"), "partitioned"))
        uint32_member_apply(given, "defaultNumPartitions", &creation->partitions);
}
