#include "broker/topic/log_rules.h"

#include "broker/names/mirrors.h"
#include "broker/storage/log/managed_rollover.h"
#include "broker/topic/properties.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/topic.h"

enum { LEDGER_AGE_MIN_MS = 1000 };

static struct rt_bytes property_of(const void *topic, const char *key) {
    return broker_topic_own_property(topic, key);
}

bool broker_topic_is_read_by_offset(const struct broker_topic *topic) {
    bool is_marked = managed_ledger_property(topic->log, BROKER_OFFSETS_MARK).size ||
                     broker_log_is_marked(property_of, topic) || broker_topic_is_stream(topic);
    return is_marked && topic->name.is_persistent && !broker_topic_is_internal(&topic->name);
}

static int64_t next_limit_parse(struct rt_bytes *limits) {
    int64_t limit;
    return proto_decimal_read(proto_text_take(limits, ','), &limit) && limit >= 0 ? limit : -1;
}

bool broker_stream_limits_read(broker_log_property_fn *property, const void *source,
                               struct broker_stream_limits *limits) {
    struct rt_bytes text = property(source, BROKER_QUEUE_STREAM_PROPERTY);
    if (!text.size || !property(source, BROKER_QUEUE_ID_PROPERTY).size) return false;
    limits->age_ms = next_limit_parse(&text);
    limits->bytes = next_limit_parse(&text);
    limits->segment_bytes = next_limit_parse(&text);
    return true;
}

static struct rt_bytes log_property(const void *log, const char *key) {
    return managed_ledger_property(log, key);
}

struct broker_log_configs broker_topic_log_configs(const struct broker_topic *topic) {
    struct broker_log_layers layers = {
        property_of, topic, broker_namespace_properties(&topic->topics->spaces, &topic->name)};
    if (layers.space_properties && !broker_topic_is_read_by_offset(topic))
        layers.space_properties = NULL;
    struct broker_log_configs configs =
        broker_log_configs_read(broker_log_layered_property, &layers);
    // Keeps the dead letters of a group that reads by offset, since no subscription retains them.
    if (rt_bytes_starts_with(topic->name.local, RT_BYTES_LITERAL(BROKER_GROUP_LETTERS_PREFIX)))
        configs.default_retention_ms = -1;
    struct broker_stream_limits limits;
    if (!broker_topic_is_queue(topic) ||
        !broker_stream_limits_read(log_property, topic->log, &limits))
        return configs;
    configs.compacts = false;
    configs.deletes = true;
    configs.retention_ms = limits.age_ms;
    configs.retention_bytes = limits.bytes;
    if (limits.segment_bytes >= 0) configs.segment_bytes = limits.segment_bytes;
    return configs;
}

struct broker_retention broker_topic_retention(const struct broker_topic *topic) {
    const struct broker_settings *settings = &topic->settings;
    struct broker_retention retention = {settings->retention_ms, settings->retention_bytes};
    if (!broker_topic_is_read_by_offset(topic)) return retention;
    const struct broker_log_configs configs = broker_topic_log_configs(topic);
    if (broker_topic_is_stream(topic))
        return (struct broker_retention){configs.retention_ms, configs.retention_bytes};
    if (!configs.deletes) return (struct broker_retention){-1, -1};
    if (settings->has_own_retention) return retention;
    retention = broker_log_retention_default(retention, &configs);
    if (configs.retention_ms != BROKER_LOG_UNSET) retention.ms = configs.retention_ms;
    if (configs.retention_bytes != BROKER_LOG_UNSET) retention.bytes = configs.retention_bytes;
    return retention;
}

struct ledger_recipe broker_topic_ledger_recipe(const struct broker_topic *topic) {
    const struct broker_settings *settings = &topic->settings;
    struct ledger_recipe recipe = topic->topics->options.recipe;
    if (settings->ensemble)
        recipe.shape =
            (struct ledger_shape){settings->ensemble, settings->write_quorum, settings->ack_quorum};
    recipe.isolation = broker_namespace_isolation(&topic->topics->spaces, &topic->name);
    if (!topic->log) return recipe;
    const struct broker_log_configs configs = broker_topic_log_configs(topic);
    recipe.preference =
        (struct ledger_preference){(unsigned)configs.replicas, (unsigned)configs.replicas_in_sync};
    return recipe;
}

// Lowers the limit to `wanted`, and returns whether it has changed. A negative `wanted` means no
// limit.
static bool limit_lower(uint64_t *limit, int64_t wanted) {
    bool is_lower = wanted >= 0 && (uint64_t)wanted < *limit;
    if (is_lower) *limit = (uint64_t)wanted;
    return is_lower;
}

// Lowers the rollover limits so that no ledger outgrows the retention, since only closed ledgers
// are deleted. To keep the topic's record small, a ledger's minimum age rises with the number of
// ledgers, up to the broker's minimum.
static void rollover_configure(struct broker_topic *topic, struct broker_retention retention) {
    const struct broker_log_configs configs = broker_topic_log_configs(topic);
    struct managed_options limits = topic->topics->options;
    int64_t ledgers = (int64_t)managed_ledger_info(topic->log)->ledger_count;
    bool is_lowered = limit_lower(&limits.age_max_ms, configs.segment_ms);
    is_lowered |= limit_lower(&limits.age_max_ms, retention.ms);
    is_lowered |= limit_lower(&limits.bytes_max, configs.segment_bytes);
    is_lowered |= limit_lower(&limits.bytes_max, retention.bytes);
    if (configs.tiering == BROKER_LOG_TIERED) {
        is_lowered |= limit_lower(&limits.age_max_ms, configs.local_retention_ms);
        is_lowered |= limit_lower(&limits.bytes_max, configs.local_retention_bytes);
    }
    if (configs.compacts)
        is_lowered |= limit_lower(&limits.age_max_ms, configs.compaction_lag_max_ms / 2);
    if (is_lowered) (void)limit_lower(&limits.age_min_ms, LEDGER_AGE_MIN_MS + ledgers * ledgers);
    managed_ledger_set_roll_limits(topic->log, &limits);
}

static bool queue_has_identities_flag(const struct broker_topic *topic) {
    const struct broker_subscription *queue = topic->subscriptions;
    size_t count;
    if (!broker_topic_is_queue(topic)) return false;
    while (queue && !broker_subscription_is_queue(queue)) queue = queue->hh.next;
    if (!queue || !queue->cursor) return false;
    const struct proto_ml_number *numbers =
        managed_cursor_position_properties(queue->cursor, &count);
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(numbers[i].name, RT_BYTES_LITERAL(BROKER_QUEUE_FLAGS_NUMBER)))
            return numbers[i].value & BROKER_QUEUE_HAS_IDENTITIES;
    }
    return false;
}

// Raises the limit to `least`. A negative value means no limit, and stays.
static int64_t limit_at_least(int64_t limit, int64_t least) {
    return limit >= 0 && limit < least ? least : limit;
}

void broker_topic_log_rules_apply(struct broker_topic *topic) {
    const struct broker_retention retention = broker_topic_retention(topic);
    if (queue_has_identities_flag(topic))
        managed_ledger_set_retention(topic->log,
                                     limit_at_least(retention.ms, BROKER_QUEUE_IDENTITY_MS),
                                     limit_at_least(retention.bytes, BROKER_QUEUE_RECALL_BYTES));
    else
        managed_ledger_set_retention(topic->log, retention.ms, retention.bytes);
    const struct ledger_recipe recipe = broker_topic_ledger_recipe(topic);
    managed_ledger_set_replication(topic->log, &recipe);
    if (broker_topic_is_read_by_offset(topic)) rollover_configure(topic, retention);
}
