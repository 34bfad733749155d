#include "broker/features/offload/rules.h"

#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/topic/log_rules.h"

// A ledger is closed early if it takes 1/DISK_SHARES of a disk. Smaller ones have to be old enough,
// so that bookies that stay full do not multiply the ledgers of all topics.
enum { DISK_SHARES = 200, LEDGER_BYTES_MIN = 1 << 20, LEDGER_AGE_MIN_MS = 10 * 60 * 1000 };

bool broker_offload_is_forbidden(const struct broker_topic *topic) {
    return broker_topic_log_configs(topic).tiering == BROKER_LOG_NOT_TIERED;
}

// Returns the lower of two limits. A negative one means no limit.
static int64_t lower_limit_of(int64_t a, int64_t b) {
    if (a < 0) return b < 0 ? -1 : b;
    return b >= 0 && b < a ? b : a;
}

json_t *broker_offload_policy_complete(const struct broker_topic *topic, json_t *policy) {
    const struct broker_log_configs configs = broker_topic_log_configs(topic);
    if (configs.tiering != BROKER_LOG_TIERED) return json_incref(policy);
    int64_t ms = lower_limit_of(configs.copy_lag_ms, configs.local_retention_ms);
    int64_t bytes = lower_limit_of(configs.copy_lag_bytes, configs.local_retention_bytes);
    if (ms < 0 && bytes < 0) ms = 0;
    policy = json_is_object(policy) ? json_copy(policy) : json_object();
    json_object_set_new(policy, "managedLedgerOffloadThresholdInSeconds",
                        json_integer(ms < 0 ? -1 : ms / 1000));
    json_object_set_new(policy, "managedLedgerOffloadThresholdInBytes", json_integer(bytes));
    return policy;
}

bool broker_offload_release_plan(const struct broker_topic *topic,
                                 const struct offload_settings *settings,
                                 struct managed_release *release) {
    const struct broker_log_configs configs = broker_topic_log_configs(topic);
    const int64_t ms = configs.local_retention_ms, bytes = configs.local_retention_bytes;
    const bool has_limit = ms >= 0 || bytes >= 0;
    release->lag_ms = has_limit || ms != BROKER_LOG_UNSET ? -1 : settings->lag_ms;
    release->due_upto =
        has_limit ? managed_ledger_last_beyond_age_or_size(topic->log, ms, bytes) : 0;
    return configs.tiering != BROKER_LOG_NOT_TIERED && (has_limit || release->lag_ms >= 0);
}

bool broker_offload_is_worth_a_rollover(const struct broker_topic *topic, uint64_t disk_bytes) {
    struct managed_stats stats;
    managed_ledger_stats(topic->log, &stats);
    bool is_old = broker_stats_now_ms(topic->topics) >= stats.open_since_ms + LEDGER_AGE_MIN_MS;
    return stats.open_bytes > disk_bytes / DISK_SHARES ||
           (is_old && stats.open_bytes >= LEDGER_BYTES_MIN);
}
