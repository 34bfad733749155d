#include "broker/listeners/kafka/topics/tier_configs.h"

#include <inttypes.h>

// Checks the local retention against the total one, by Kafka's rules. `unit` is the suffix of both
// config names.
static rt_err local_retention_check(const struct broker_log_configs *configs, const char *unit,
                                    int64_t local, int64_t whole, struct rt_why *why) {
    if (local == BROKER_LOG_UNSET || local == whole) return RT_OK;
    if (configs->tiering == BROKER_LOG_NOT_TIERED)
        return rt_why_set(why, RT_EINVAL,
                          "With remote.log.copy.disable=true, local.retention.%s must be -2 or "
                          "equal to retention.%s, which is %" PRId64,
                          unit, unit, whole);
    if (whole < 0 || (local >= 0 && local < whole)) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "local.retention.%s must not be more than retention.%s, which is %" PRId64,
                      unit, unit, whole);
}

static rt_err enabled_tiering_check(const struct broker_defaults_query *defaults,
                                    const struct broker_log_configs *configs, struct rt_why *why) {
    struct broker_retention whole = broker_log_retention_default(defaults->retention, configs);
    if (configs->retention_ms != BROKER_LOG_UNSET) whole.ms = configs->retention_ms;
    if (configs->retention_bytes != BROKER_LOG_UNSET) whole.bytes = configs->retention_bytes;
    if (configs->compacts)
        return rt_why_set(why, RT_EINVAL,
                          "A topic with remote.storage.enable=true cannot have the cleanup.policy "
                          "compact: compacted records stay on the bookies");
    rt_err err = local_retention_check(configs, "ms", configs->local_retention_ms, whole.ms, why);
    if (err) return err;
    return local_retention_check(configs, "bytes", configs->local_retention_bytes, whole.bytes,
                                 why);
}

rt_err kafka_tier_configs_check(const struct broker_defaults_query *defaults,
                                const json_t *space_properties, const json_t *present,
                                const json_t *patch, struct rt_why *why) {
    const struct broker_log_patched patched = {present, patch};
    const struct broker_log_configs before = broker_log_configs_read(
        broker_log_layered_property,
        &(struct broker_log_layers){broker_log_json_property, present, space_properties});
    const struct broker_log_configs after = broker_log_configs_read(
        broker_log_layered_property,
        &(struct broker_log_layers){broker_log_patched_property, &patched, space_properties});
    if (after.enables_store && !before.enables_store && !defaults->has_store)
        return rt_why_set(
            why, RT_EINVAL,
            "remote.storage.enable=true needs a store: set managedLedgerOffloadDriver "
            "in broker.conf, or in the offload policy of the namespace");
    if (after.enables_store) return enabled_tiering_check(defaults, &after, why);
    if (!before.enables_store || !after.deletes_on_disable) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "remote.log.delete.on.disable=true is not supported: set it to false, and "
                      "remove offloaded records with DeleteRecords");
}
