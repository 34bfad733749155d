#include "broker/catalog/policies/defaults.h"

#include "broker/catalog/policies/apply.h"

enum { MINUTE_MS = 60000, MIB_SHIFT = 20 };

static json_t *dispatch_json(const struct broker_rate_limit *limit) {
    return json_pack("{s:I, s:I, s:b, s:I}", "dispatchThrottlingRateInMsg",
                     (json_int_t)limit->messages, "dispatchThrottlingRateInByte",
                     (json_int_t)limit->bytes, "relativeToPublishRate", limit->adds_publishes,
                     "ratePeriodInSecond", (json_int_t)(limit->period_s ? limit->period_s : 1));
}

// Converts a limit to whole units. Rounds up, since 0 would mean that nothing is kept, and caps the
// result, since Java's clients read minutes into 32 bits.
static json_int_t limit_round_up_to_units(int64_t limit, int64_t unit) {
    const int64_t count = limit > 0 ? (limit - 1) / unit + 1 : limit;
    return count < INT32_MAX ? count : INT32_MAX;
}

static json_t *retention_json(const struct broker_settings *settings) {
    return json_pack("{s:I, s:I}", "retentionTimeInMinutes",
                     limit_round_up_to_units(settings->retention_ms, MINUTE_MS),
                     "retentionSizeInMB",
                     limit_round_up_to_units(settings->retention_bytes, INT64_C(1) << MIB_SHIFT));
}

static json_t *quota_json(int64_t bytes, int64_t seconds, enum broker_quota_policy policy) {
    static const char *const names[] = {[BROKER_QUOTA_HOLD] = "producer_request_hold",
                                        [BROKER_QUOTA_REFUSE] = "producer_exception",
                                        [BROKER_QUOTA_EVICT] = "consumer_backlog_eviction"};
    return json_pack("{s:I, s:I, s:I, s:s}", "limit", (json_int_t)bytes, "limitSize",
                     (json_int_t)bytes, "limitTime", (json_int_t)seconds, "policy", names[policy]);
}

// Reports deleteWhileInactive only if deletes_any_idle is set. As a policy it also deletes topics
// that have messages, which the broker's default does not.
static json_t *inactive_json(const struct broker_settings *settings) {
    return json_pack("{s:s, s:I, s:b}", "inactiveTopicDeleteMode",
                     settings->idle_rule == BROKER_IDLE_CAUGHT_UP
                         ? "delete_when_subscriptions_caught_up"
                         : "delete_when_no_subscriptions",
                     "maxInactiveDurationSeconds", (json_int_t)settings->idle_s,
                     "deleteWhileInactive", settings->deletes_idle && settings->deletes_any_idle);
}

static json_t *persistence_json(const struct broker_config *config) {
    return json_pack("{s:I, s:I, s:I, s:f}", "bookkeeperEnsemble", (json_int_t)config->ensemble,
                     "bookkeeperWriteQuorum", (json_int_t)config->write_quorum,
                     "bookkeeperAckQuorum", (json_int_t)config->ack_quorum,
                     "managedLedgerMaxMarkDeleteRate", 1.0);
}

json_t *broker_policy_default(const struct broker_policy *policy,
                              const struct broker_settings *settings,
                              const struct broker_config *config) {
    const void *number = (const char *)settings + policy->offset;
    if (policy->number == BROKER_POLICY_32_BITS) return json_integer(*(const uint32_t *)number);
    if (policy->number == BROKER_POLICY_64_BITS)
        return json_integer((json_int_t) * (const uint64_t *)number);
    if (policy->apply == broker_apply_retention) return retention_json(settings);
    if (policy->apply == broker_apply_persistence) return persistence_json(config);
    if (policy->apply == broker_apply_inactive_topics) return inactive_json(settings);
    if (policy->apply == broker_apply_deduplication) return json_boolean(settings->deduplicates);
    if (policy->apply == broker_apply_dispatch_rate) return dispatch_json(&settings->dispatch);
    if (policy->apply == broker_apply_subscription_rate)
        return dispatch_json(&settings->subscription_dispatch);
    if (policy->apply == broker_apply_subscribe_rate)
        return json_pack("{s:I, s:I}", "subscribeThrottlingRatePerConsumer",
                         (json_int_t)settings->subscribe.messages, "ratePeriodInSecond",
                         (json_int_t)settings->subscribe.period_s);
    if (policy->apply == broker_apply_delayed_delivery)
        return json_pack("{s:I, s:b, s:I}", "tickTime", (json_int_t)settings->delay_tick_ms,
                         "active", settings->delays, "maxDeliveryDelayInMillis",
                         (json_int_t)settings->delay_max_ms);
    if (policy->apply == broker_apply_quotas)
        return json_pack("{s:o, s:o}", "destination_storage",
                         quota_json(settings->quota_bytes, 0, settings->quota_bytes_policy),
                         "message_age",
                         quota_json(-1, settings->quota_s, settings->quota_s_policy));
    return NULL;
}
