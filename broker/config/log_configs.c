#include "broker/config/log_configs.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/config/log_exemption.h"
#include "broker/config/log_origin.h"
#include "broker/records/topic_identity.h"
#include "proto/decimal.h"

enum { DAY_MS = 24 * 3600 * 1000, NUMBER_SIZE = 64, KEY_SIZE = 80 };
#define DIRTY_RATIO 0.5

// VALUES

struct rt_bytes broker_log_value_trim(struct rt_bytes text) {
    while (text.size && text.data[0] <= ' ') text = rt_bytes_skip(text, 1);
    while (text.size && text.data[text.size - 1] <= ' ') text.size--;
    return text;
}

bool broker_log_integer_parse(struct rt_bytes text, int64_t *number) {
    text = broker_log_value_trim(text);
    if (text.size > 1 && text.data[0] == '+' && isdigit(text.data[1]))
        text = rt_bytes_skip(text, 1);
    return proto_decimal_read(text, number);
}

bool broker_log_ratio_parse(struct rt_bytes text, double *ratio) {
    char copy[NUMBER_SIZE] = {0}, *end = NULL;
    text = broker_log_value_trim(text);
    if (!text.size || text.size >= sizeof(copy)) return false;
    memcpy(copy, text.data, text.size);
    double value = strtod(copy, &end);
    bool is_valid = end == copy + text.size && value >= 0 && value <= 1;
    if (is_valid) *ratio = value;
    return is_valid;
}

bool broker_log_list_next(struct rt_bytes *list, struct rt_bytes *item) {
    *list = broker_log_value_trim(*list);
    if (!list->size) return false;
    const uint8_t *comma = memchr(list->data, ',', list->size);
    size_t size = comma ? (size_t)(comma - list->data) : list->size;
    *item = broker_log_value_trim(RT_BYTES(list->data, size));
    *list = rt_bytes_skip(*list, size + 1);
    return true;
}

// CONFIGS

#define INTEGER(name, member) \
    BROKER_LOG_CONFIG_PREFIX name, offsetof(struct broker_log_configs, member)

static const struct integer_config {
    const char *key;
    size_t offset;
    int64_t least, if_unset, if_invalid;
} integers[] = {
    {INTEGER("max.message.bytes", message_bytes_max), 0, BROKER_LOG_UNSET, BROKER_LOG_UNSET},
    {INTEGER("message.timestamp.before.max.ms", timestamp_before_max_ms), 0, INT64_MAX, INT64_MAX},
    {INTEGER("message.timestamp.after.max.ms", timestamp_after_max_ms), 0, INT64_MAX, INT64_MAX},
    {INTEGER("retention.ms", retention_ms), -1, BROKER_LOG_UNSET, -1},
    {INTEGER("retention.bytes", retention_bytes), -1, BROKER_LOG_UNSET, -1},
    {INTEGER("source.retention.ms", source_retention_ms), -1, 0, -1},
    {INTEGER("segment.ms", segment_ms), 1, BROKER_LOG_UNSET, BROKER_LOG_UNSET},
    {INTEGER("segment.bytes", segment_bytes), 1, BROKER_LOG_UNSET, BROKER_LOG_UNSET},
    {INTEGER("delete.retention.ms", tombstone_ms), 0, DAY_MS, INT64_MAX},
    {INTEGER("min.compaction.lag.ms", compaction_lag_min_ms), 0, 0, INT64_MAX},
    {INTEGER("max.compaction.lag.ms", compaction_lag_max_ms), 1, INT64_MAX, INT64_MAX},
    {INTEGER("replication.factor", replicas), 1, BROKER_LOG_UNSET, BROKER_LOG_UNSET},
    {INTEGER("min.insync.replicas", replicas_in_sync), 1, 1, 1},
    {INTEGER("local.retention.ms", local_retention_ms), -2, BROKER_LOG_UNSET, -1},
    {INTEGER("local.retention.bytes", local_retention_bytes), -2, BROKER_LOG_UNSET, -1},
    {INTEGER("remote.copy.lag.ms", copy_lag_ms), -1, 0, 0},
    {INTEGER("remote.copy.lag.bytes", copy_lag_bytes), -1, -1, -1},
};

static int64_t integer_read(const struct integer_config *config, struct rt_bytes text) {
    int64_t value = 0;
    if (!text.data) return config->if_unset;
    bool is_valid = broker_log_integer_parse(text, &value) && value >= config->least;
    return is_valid ? value : config->if_invalid;
}

static void cleanup_policy_read(struct rt_bytes list, struct broker_log_configs *configs) {
    configs->deletes = !list.data;
    for (struct rt_bytes item; broker_log_list_next(&list, &item);) {
        configs->compacts |= rt_bytes_equal(item, RT_BYTES_LITERAL("compact"));
        configs->deletes |= rt_bytes_equal(item, RT_BYTES_LITERAL("delete"));
    }
}

static void replica_counts_clamp(struct broker_log_configs *configs) {
    if (configs->replicas == BROKER_LOG_UNSET) configs->replicas = configs->replicas_in_sync;
    if (configs->replicas > BROKER_LOG_REPLICAS_MAX) configs->replicas = BROKER_LOG_REPLICAS_MAX;
    if (configs->replicas_in_sync > configs->replicas)
        configs->replicas_in_sync = configs->replicas;
}

static bool is_true(struct rt_bytes text) {
    text = broker_log_value_trim(text);
    return text.size == 4 && strncasecmp((const char *)text.data, "true", text.size) == 0;
}

static void tiering_read(broker_log_property_fn *property, const void *source,
                         struct broker_log_configs *configs) {
    struct rt_bytes enable = property(source, BROKER_LOG_CONFIG_PREFIX "remote.storage.enable");
    configs->enables_store = is_true(enable);
    configs->deletes_on_disable =
        is_true(property(source, BROKER_LOG_CONFIG_PREFIX "remote.log.delete.on.disable"));
    if (enable.data)
        configs->tiering = configs->enables_store ? BROKER_LOG_TIERED : BROKER_LOG_NOT_TIERED;
    if (is_true(property(source, BROKER_LOG_CONFIG_PREFIX "remote.log.copy.disable")))
        configs->tiering = BROKER_LOG_NOT_TIERED;
}

// Sets whether retention may go by the records' timestamps. The default retention counts from
// arrival, so that old timestamps alone never delete a record.
static void timestamp_retention_read(broker_log_property_fn *property, const void *source,
                                     struct broker_log_configs *configs) {
    struct rt_bytes request = property(source, BROKER_LOG_CONFIG_PREFIX "retention.by.timestamps");
    configs->may_retain_by_timestamps =
        request.data ? is_true(request)
                     : rt_bytes_starts_with(property(source, BROKER_LOG_NONCE),
                                            RT_BYTES_LITERAL(BROKER_LOG_NONCE_OF_TIMESTAMPS));
    configs->retains_by_timestamps = configs->may_retain_by_timestamps &&
                                     (request.data || configs->retention_ms != BROKER_LOG_UNSET);
}

bool broker_log_is_of_rocketmq(broker_log_property_fn *property, const void *source) {
    const struct rt_bytes prefix = RT_BYTES_LITERAL(BROKER_LOG_NONCE_OF_ROCKETMQ);
    return rt_bytes_starts_with(property(source, BROKER_LOG_NONCE), prefix) ||
           rt_bytes_starts_with(property(source, BROKER_TOPIC_COPY_OF), prefix);
}

struct broker_log_configs broker_log_configs_read(broker_log_property_fn *property,
                                                  const void *source) {
    struct broker_log_configs configs = {.dirty_ratio_min = DIRTY_RATIO};
    struct rt_bytes stamps = property(source, BROKER_LOG_CONFIG_PREFIX "message.timestamp.type");
    struct rt_bytes ratio = property(source, BROKER_LOG_CONFIG_PREFIX "min.cleanable.dirty.ratio");
    for (size_t i = 0; i < sizeof(integers) / sizeof(integers[0]); i++) {
        int64_t value = integer_read(&integers[i], property(source, integers[i].key));
        memcpy((char *)&configs + integers[i].offset, &value, sizeof(value));
    }
    replica_counts_clamp(&configs);
    tiering_read(property, source, &configs);
    cleanup_policy_read(property(source, BROKER_LOG_CONFIG_PREFIX "cleanup.policy"), &configs);
    timestamp_retention_read(property, source, &configs);
    const bool has_three_days = broker_log_is_of_rocketmq(property, source);
    configs.default_retention_ms = has_three_days ? INT64_C(3) * DAY_MS : BROKER_LOG_RETENTION_MS;
    configs.stamps_append_time =
        rt_bytes_equal(broker_log_value_trim(stamps), RT_BYTES_LITERAL("LogAppendTime"));
    (void)broker_log_ratio_parse(ratio, &configs.dirty_ratio_min);  // else the default stays
    return configs;
}

bool broker_log_is_marked(broker_log_property_fn *property, const void *source) {
    static const char *const marks[] = {BROKER_OFFSETS_MARK,
                                        BROKER_LOG_NONCE,
                                        (BROKER_LOG_SOURCE_RETENTION),
                                        (BROKER_LOG_CONFIG_PREFIX "cleanup.policy"),
                                        (BROKER_LOG_CONFIG_PREFIX "retention.ms"),
                                        (BROKER_LOG_CONFIG_PREFIX "retention.bytes")};
    for (size_t i = 0; i < sizeof(marks) / sizeof(marks[0]); i++) {
        if (property(source, marks[i]).data) return true;
    }
    return false;
}

struct rt_bytes broker_log_json_property(const void *properties, const char *key) {
    const json_t *value = json_object_get(properties, key);
    return RT_BYTES(json_string_value(value), json_string_length(value));
}

struct rt_bytes broker_log_patched_property(const void *patched, const char *key) {
    const struct broker_log_patched *both = patched;
    return broker_log_json_property(
        json_object_get(both->patch, key) ? both->patch : both->properties, key);
}

struct rt_bytes broker_log_default_property(const void *space_properties, const char *key) {
    const size_t prefix_size = strlen(BROKER_LOG_CONFIG_PREFIX);
    char default_key[KEY_SIZE];
    if (!json_object_size(space_properties) ||
        strncmp(key, BROKER_LOG_CONFIG_PREFIX, prefix_size) != 0)
        return RT_BYTES(NULL, 0);
    snprintf(default_key, sizeof(default_key), BROKER_LOG_DEFAULT_PREFIX "%s", key + prefix_size);
    return broker_log_json_property(space_properties, default_key);
}

static bool decides_on_retention(const char *key) {
    return strcmp(key, BROKER_LOG_CONFIG_PREFIX "cleanup.policy") == 0 ||
           strcmp(key, BROKER_LOG_CONFIG_PREFIX "retention.ms") == 0 ||
           strcmp(key, BROKER_LOG_CONFIG_PREFIX "retention.bytes") == 0;
}

struct rt_bytes broker_log_layered_property(const void *layers, const char *key) {
    const struct broker_log_layers *both = layers;
    struct rt_bytes own = both->property(both->source, key);
    if (own.data) return own;
    const struct rt_bytes inherited = broker_log_default_property(both->space_properties, key);
    const bool is_exempt = inherited.data && decides_on_retention(key) &&
                           both->property(both->source, BROKER_LOG_EXEMPTION).data;
    return is_exempt ? own : inherited;
}

// Returns whether `limit` is lower than `than`. A negative value means no limit.
static bool is_lower(int64_t limit, int64_t than) {
    return limit >= 0 && (than < 0 || limit < than);
}

bool broker_log_needs_retention_exemption(const void *properties, const void *space_properties,
                                          struct broker_retention inherited) {
    if (broker_log_is_marked(broker_log_json_property, properties)) return false;
    const struct broker_log_layers layers = {broker_log_json_property, properties,
                                             space_properties};
    const struct broker_log_configs configs =
        broker_log_configs_read(broker_log_layered_property, &layers);
    return configs.compacts || (inherited.ms && inherited.bytes &&
                                (is_lower(configs.retention_ms, inherited.ms) ||
                                 is_lower(configs.retention_bytes, inherited.bytes)));
}

struct broker_retention broker_log_retention_default(struct broker_retention inherited,
                                                     const struct broker_log_configs *configs) {
    if (inherited.ms && inherited.bytes) return inherited;
    const int64_t source_ms = configs->source_retention_ms, own_ms = configs->default_retention_ms;
    if (own_ms < 0) return (struct broker_retention){-1, -1};
    return (struct broker_retention){source_ms < 0 || source_ms > own_ms ? source_ms : own_ms, -1};
}
