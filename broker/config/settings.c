// Converts options to the settings of topics.
#include <stdio.h>
#include <string.h>

#include "broker/config/config.h"
#include "broker/config/log_configs.h"
#include "proto/pulsar/pulsar.h"

enum { MINUTE_MS = 60000, MIB_SHIFT = 20 };

static int64_t scaled(int64_t value, int64_t by) {
    return value > 0 ? value * by : value;  // -1 is no limit, 0 is none
}

static void limits_fill(const struct broker_config *config, struct broker_settings *settings) {
    settings->producers_max = (uint32_t)config->producers_max;
    settings->consumers_max = (uint32_t)config->consumers_max;
    settings->subscription_consumers_max = (uint32_t)config->subscription_consumers_max;
    settings->subscriptions_max = (uint32_t)config->subscriptions_max;
    settings->consumer_unacked_max = (uint64_t)config->consumer_unacked_max;
    settings->subscription_unacked_max = (uint64_t)config->subscription_unacked_max;
    settings->message_size_max = settings->entry_size_max = config->message_size_max;
    if (config->message_size_max >= PROTO_PULSAR_MESSAGE_SIZE_MAX &&
        config->entry_size_max > config->message_size_max)
        settings->entry_size_max = config->entry_size_max;
    settings->publish.messages = config->publish_messages;
    settings->publish.bytes = config->publish_bytes;
    settings->dispatch.messages = config->dispatch_messages;
    settings->dispatch.bytes = config->dispatch_bytes;
    settings->dispatch.adds_publishes = config->dispatch_adds_publishes;
    settings->subscription_dispatch.messages = config->subscription_messages;
    settings->subscription_dispatch.bytes = config->subscription_bytes;
    settings->subscription_dispatch.adds_publishes = config->dispatch_adds_publishes;
    settings->subscribe.messages = config->subscribe_rate;
    settings->subscribe.period_s = (uint32_t)config->subscribe_period_s;
}

// Ignores unknown names. Without any known name, all types are permitted.
static void types_fill(const char *names, struct broker_settings *settings) {
    unsigned types = 0;
    while (*names) {
        names += strspn(names, ", ");
        size_t size = strcspn(names, ", ");
        types |= broker_subscription_type_bit(RT_BYTES(names, size));
        names += size;
    }
    if (types) settings->subscription_types = types;
}

static void keeping_fill(const struct broker_config *config, struct broker_settings *settings) {
    const bool has_time = config->retention_min != BROKER_LOG_UNSET;
    const bool has_size = config->retention_mb != BROKER_LOG_UNSET;
    settings->retention_ms = has_time ? scaled(config->retention_min, MINUTE_MS) : 0;
    settings->retention_bytes =
        has_size ? scaled(config->retention_mb, INT64_C(1) << MIB_SHIFT) : 0;
    // One limit alone retains nothing, so it replaces the default only if it is 0.
    settings->keeps_unclaimed =
        !(has_time && has_size) && config->retention_min && config->retention_mb;
    settings->ttl_s = (uint32_t)config->ttl_s;
    settings->subscription_expiry_min = (uint32_t)config->subscription_expiry_min;
    settings->quota_bytes = broker_config_quota_bytes(config);
    settings->quota_s = config->quota_s;
    settings->quota_bytes_policy = settings->quota_s_policy =
        (enum broker_quota_policy)config->quota_policy;
    settings->deletes_idle = !config->deletes_idle || config->deletes_idle % 2;
    settings->idle_rule = (enum broker_idle_rule)config->idle_rule;
    settings->deletes_any_idle =
        config->deletes_idle || settings->idle_rule == BROKER_IDLE_CAUGHT_UP;
    settings->idle_s = (uint32_t)(config->idle_s ? config->idle_s : config->idle_check_s);
}

bool broker_gigabytes_parse(const char *text, int64_t *bytes) {
    char with_unit[32];
    *bytes = -1;
    if (!text[0] || text[0] == '-') return !text[0] || strcmp(text, "-1") == 0;
    int size = snprintf(with_unit, sizeof(with_unit), "%sG", text);
    uint64_t amount = 0;
    if (size >= (int)sizeof(with_unit) || rt_parse_size(rt_bytes_of(with_unit), &amount))
        return false;
    if (amount > INT64_MAX) return false;
    if (amount) *bytes = (int64_t)amount;
    return true;
}

int64_t broker_config_quota_bytes(const struct broker_config *config) {
    int64_t bytes = -1;
    bool has_gigabytes = broker_gigabytes_parse(config->quota_gb, &bytes) && bytes > 0;
    return has_gigabytes ? bytes : config->quota_bytes;
}

enum proto_digest broker_config_digest(const struct broker_config *config) {
    return (enum proto_digest)(config->ledger_digest + PROTO_DIGEST_CRC32);
}

const char *broker_config_ledgers(const struct broker_config *config) {
    return config->locations.ledgers_root ? config->locations.ledgers_root : "/ledgers";
}

// A comma-separated list of class names. Unknown ones are ignored.
static void interceptors_fill(const char *names, struct broker_settings *settings) {
    if (!names) return;
    settings->adds_broker_times = strstr(names, "AppendBrokerTimestampMetadataInterceptor") != NULL;
    settings->adds_indexes = strstr(names, "AppendIndexMetadataInterceptor") != NULL;
}

void broker_config_settings(const struct broker_config *config, struct broker_settings *settings) {
    broker_settings_init(settings);
    limits_fill(config, settings);
    keeping_fill(config, settings);
    types_fill(config->subscription_types, settings);
    settings->creates_subscriptions = config->creates_subscriptions;
    uint64_t delay_ms = config->failover_delay_ms;
    settings->failover_delay_ms = delay_ms < UINT32_MAX ? (uint32_t)delay_ms : UINT32_MAX;
    settings->hashes_active = config->hashes_active;
    settings->halves_keys = !config->hashes_keys;
    settings->requires_encryption = config->requires_encryption;
    settings->acks_batch_indexes = config->acks_batch_indexes;
    settings->pauses_on_ack_state = config->pauses_on_ack_state;
    settings->schema_standard = (enum broker_schema_strategy)config->schema_strategy;
    settings->schema_system = (enum broker_schema_strategy)config->schema_system_strategy;
    settings->updates_schemas = config->updates_schemas;
    settings->always_demands_schemas = config->demands_schemas;
    settings->deduplicates = config->deduplicates;
    settings->transacts = config->transacts;
    settings->dedup_snapshot_entries = (uint32_t)config->dedup_snapshot_entries;
    settings->dedup_snapshot_s = (uint32_t)config->dedup_snapshot_s;
    settings->dedup_producers_max = (uint32_t)config->dedup_producers_max;
    settings->dedup_inactive_s = (uint32_t)config->dedup_inactive_min * 60;
    settings->delays = config->delays;
    settings->delay_tick_ms = config->delay_tick_ms;
    settings->delay_max_ms = config->delay_max_ms;
    settings->delay_run_entries = (uint32_t)config->delay_run_entries;
    settings->ignores_quotas = !config->checks_quotas;
    settings->compaction_bytes = (uint64_t)config->compaction_bytes;
    settings->compacts_keyless = config->compacts_keyless;
    settings->compacts_by_event_time =
        strstr(config->compaction_class, "EventTimeCompactionServiceFactory") != NULL;
    interceptors_fill(config->entry_interceptors, settings);
}

struct broker_listeners broker_config_listeners(const struct broker_config *config) {
    return (struct broker_listeners){config->listeners, config->internal_listener};
}

struct ledger_spread broker_config_spread(const struct broker_config *config) {
    return (struct ledger_spread){.policy = config->region_aware ? PLACEMENT_REGIONAWARE
                                                                 : PLACEMENT_RACKAWARE,
                                  .racks_min = (unsigned)config->racks_min,
                                  .enforces_racks = config->racks_enforced,
                                  .ignores_racks = !config->rack_aware && !config->region_aware,
                                  .isolation_groups = config->isolation_groups,
                                  .secondary_isolation_groups = config->secondary_isolation_groups};
}
