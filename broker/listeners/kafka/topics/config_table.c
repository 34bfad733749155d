#include "broker/listeners/kafka/topics/config_table.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

enum { QUOTED_MAX = 80 };
#define NO_LIMIT "9223372036854775807"

struct config_row {
    const char *key;  // of the property
    enum kafka_config_type type;
    const char *standard;     // NULL: see inherited_value
    int64_t least, most;      // of a number
    const char *choices;      // with commas; NULL: any text
    const char *broker_name;  // NULL: none
    const char *refusal;      // why only the default is accepted; NULL: every value is
};

#define ROW(name, kind, value) \
    .key = BROKER_LOG_CONFIG_PREFIX name, .type = KAFKA_CONFIG_##kind, .standard = value
#define INT(name, value, low, high) ROW(name, INT, value), .least = low, .most = high
#define LONG(name, value, low) ROW(name, LONG, value), .least = low, .most = INT64_MAX
#define FLAG(name) ROW(name, BOOLEAN, "false")

static const struct config_row rows[] = {
    // These take effect.
    {ROW("cleanup.policy", LIST, "delete"), .choices = "compact, delete",
     .broker_name = "log.cleanup.policy"},
    {ROW("compression.type", STRING, "producer"),
     .choices = "producer, uncompressed, gzip, snappy, lz4, zstd",
     .broker_name = "compression.type"},
    {LONG("delete.retention.ms", "86400000", 0), .broker_name = "log.cleaner.delete.retention.ms"},
    {LONG("max.compaction.lag.ms", NO_LIMIT, 1),
     .broker_name = "log.cleaner.max.compaction.lag.ms"},
    {INT("max.message.bytes", NULL, 0, INT32_MAX), .broker_name = "message.max.bytes"},
    {LONG("message.timestamp.after.max.ms", NO_LIMIT, 0),
     .broker_name = "log.message.timestamp.after.max.ms"},
    {LONG("message.timestamp.before.max.ms", NO_LIMIT, 0),
     .broker_name = "log.message.timestamp.before.max.ms"},
    {ROW("message.timestamp.type", STRING, "CreateTime"), .choices = "CreateTime, LogAppendTime",
     .broker_name = "log.message.timestamp.type"},
    {ROW("min.cleanable.dirty.ratio", DOUBLE, "0.5"),
     .broker_name = "log.cleaner.min.cleanable.ratio"},
    {LONG("min.compaction.lag.ms", "0", 0), .broker_name = "log.cleaner.min.compaction.lag.ms"},
    {INT("min.insync.replicas", "1", 1, INT32_MAX), .broker_name = "min.insync.replicas"},
    {ROW("retention.by.timestamps", BOOLEAN, NULL)},  // Kafka has no such config
    {LONG("retention.bytes", NULL, INT64_MIN), .broker_name = "log.retention.bytes"},
    {LONG("retention.ms", NULL, -1), .broker_name = "log.retention.ms"},
    {INT("segment.bytes", NULL, 14, INT32_MAX), .broker_name = "log.segment.bytes"},
    {LONG("segment.ms", NULL, 1), .broker_name = "log.roll.ms"},

    // Tiered storage (tier_configs.h).
    {LONG("local.retention.bytes", "-2", -2)},
    {LONG("local.retention.ms", "-2", -2)},
    {LONG("remote.copy.lag.bytes", "-1", -1)},
    {LONG("remote.copy.lag.ms", "0", -1)},
    {FLAG("remote.log.copy.disable")},
    {FLAG("remote.log.delete.on.disable")},
    {ROW("remote.storage.enable", BOOLEAN, NULL)},

    // These are stored and have no effect, since they tune Kafka's own storage.
    {INT("compression.gzip.level", "-1", -1, 9)},
    {INT("compression.lz4.level", "9", 1, 17)},
    {INT("compression.zstd.level", "3", -131072, 22)},
    {LONG("file.delete.delay.ms", "60000", 0)},
    {LONG("flush.messages", NO_LIMIT, 1)},
    {LONG("flush.ms", NO_LIMIT, 0)},
    {ROW("follower.replication.throttled.replicas", LIST, "")},
    {INT("index.interval.bytes", "4096", 0, INT32_MAX)},
    {ROW("leader.replication.throttled.replicas", LIST, "")},
    {FLAG("preallocate")},
    {INT("segment.index.bytes", "10485760", 4, INT32_MAX)},
    {LONG("segment.jitter.ms", "0", 0)},
    {FLAG("unclean.leader.election.enable"), .broker_name = "unclean.leader.election.enable"},

    // These are refused, since users would miss their effect.
    {FLAG("errors.deadletterqueue.group.enable"),
     .refusal = "share groups have no dead-letter topics"},
    {INT("max.decompressed.message.bytes", "2147483639", 1, INT32_MAX),
     .refusal = "the broker has one limit for all topics"},
};
static_assert(sizeof(rows) / sizeof(rows[0]) == KAFKA_TOPIC_CONFIGS, "the header has their number");

static const char *name_of(const struct config_row *row) {
    return row->key + strlen(BROKER_LOG_CONFIG_PREFIX);
}

static const struct config_row *row_find(struct rt_bytes name) {
    for (size_t i = 0; i < KAFKA_TOPIC_CONFIGS; i++) {
        if (rt_bytes_equal(name, rt_bytes_of(name_of(&rows[i])))) return &rows[i];
    }
    return NULL;
}

static bool is_word_in_any_case(struct rt_bytes text, const char *word) {
    bool is_same = text.size == strlen(word);
    for (size_t i = 0; is_same && i < text.size; i++) is_same = tolower(text.data[i]) == word[i];
    return is_same;
}

// DESCRIBING

static int64_t inherited_value(const char *name, const struct kafka_config_layers *layers) {
    const struct broker_defaults_query *defaults = layers->defaults;
    const struct broker_log_configs own =
        broker_log_configs_read(broker_log_json_property, layers->properties);
    const struct broker_retention retention =
        broker_log_retention_default(defaults->retention, &own);
    if (strcmp(name, "retention.ms") == 0) return retention.ms;
    if (strcmp(name, "retention.bytes") == 0) return retention.bytes;
    if (strcmp(name, "segment.ms") == 0) return (int64_t)defaults->ledger_age_max_ms;
    uint64_t bytes =
        strcmp(name, "segment.bytes") == 0 ? defaults->ledger_bytes_max : layers->message_bytes_max;
    return bytes < INT32_MAX ? (int64_t)bytes : INT32_MAX;
}

static const char *default_value(const struct config_row *row,
                                 const struct kafka_config_layers *layers, struct rt_arena *arena) {
    if (row->standard) return row->standard;
    if (row->type != KAFKA_CONFIG_BOOLEAN)
        return rt_arena_print(arena, "%" PRId64, inherited_value(name_of(row), layers));
    const struct broker_log_layers both = {broker_log_json_property, layers->properties,
                                           layers->space_properties};
    bool is_on =
        strcmp(name_of(row), "remote.storage.enable") == 0
            ? layers->defaults->offloads
            : broker_log_configs_read(broker_log_layered_property, &both).retains_by_timestamps;
    return is_on ? "true" : "false";
}

// As Java prints a double from 0 to 1: with the fewest digits that tell it from all others.
static const char *ratio_text(double ratio, struct rt_arena *arena) {
    enum { DECIMALS_MAX = 16, PLAIN_EXPONENT_MIN = -3 };
    if (ratio == 0 || ratio == 1) return ratio == 0 ? "0.0" : "1.0";
    int decimals = 0;
    const char *text = rt_arena_print(arena, "%.0e", ratio);
    while (decimals < DECIMALS_MAX && strtod(text, NULL) != ratio)
        text = rt_arena_print(arena, "%.*e", ++decimals, ratio);
    const char *mark = strchr(text, 'e');
    const int exponent = (int)strtol(mark + 1, NULL, 10);
    if (exponent >= PLAIN_EXPONENT_MIN)
        return rt_arena_print(arena, "%.*f", decimals - exponent, ratio);
    return rt_arena_print(arena, "%.*s%sE%d", (int)(mark - text), text, decimals ? "" : ".0",
                          exponent);
}

// Returns the value in normalized form, as Kafka shows it. An invalid one, from Pulsar's admin API,
// stays as it is.
static const char *value_normalize(const struct config_row *row, struct rt_bytes text,
                                   struct rt_arena *arena) {
    int64_t number = 0;
    double ratio = 0;
    bool is_integer = row->type == KAFKA_CONFIG_INT || row->type == KAFKA_CONFIG_LONG;
    text = broker_log_value_trim(text);
    if (is_integer && broker_log_integer_parse(text, &number))
        return rt_arena_print(arena, "%" PRId64, number);
    if (row->type == KAFKA_CONFIG_DOUBLE && broker_log_ratio_parse(text, &ratio))
        return ratio_text(ratio, arena);
    if (row->type == KAFKA_CONFIG_BOOLEAN && is_word_in_any_case(text, "true")) return "true";
    if (row->type == KAFKA_CONFIG_BOOLEAN && is_word_in_any_case(text, "false")) return "false";
    if (text.size > KAFKA_CONFIG_VALUE_MAX) text.size = KAFKA_CONFIG_VALUE_MAX;
    return rt_arena_text(arena, text);
}

struct kafka_config *kafka_topic_configs(const struct kafka_config_layers *layers,
                                         struct rt_arena *arena) {
    struct kafka_config *configs = rt_arena_zero(arena, KAFKA_TOPIC_CONFIGS, sizeof(*configs));
    for (size_t i = 0; i < KAFKA_TOPIC_CONFIGS; i++) {
        const struct config_row *row = &rows[i];
        struct rt_bytes text = broker_log_json_property(layers->properties, row->key);
        configs[i] = (struct kafka_config){
            .name = name_of(row), .source = KAFKA_CONFIG_OF_TOPIC, .type = row->type};
        if (!text.data) {
            text = broker_log_layered_property(
                &(struct broker_log_layers){broker_log_json_property, layers->properties,
                                            layers->space_properties},
                row->key);
            configs[i].source = text.data ? KAFKA_CONFIG_OF_ALL_BROKERS : KAFKA_CONFIG_DEFAULT;
            configs[i].source_name = row->broker_name;
        }
        configs[i].value = rt_bytes_of(text.data ? value_normalize(row, text, arena)
                                                 : default_value(row, layers, arena));
    }
    return configs;
}

const char *kafka_config_name(size_t index) {
    return name_of(&rows[index]);
}

const char *kafka_config_broker_name(size_t index) {
    return rows[index].broker_name;
}

// CHECKING VALUES

static bool list_has(struct rt_bytes list, struct rt_bytes wanted) {
    for (struct rt_bytes item; broker_log_list_next(&list, &item);) {
        if (rt_bytes_equal(item, wanted)) return true;
    }
    return false;
}

// Returns how many bytes at the front are printable ASCII, up to `most`.
static size_t printable_size(struct rt_bytes text, size_t most) {
    size_t size = 0;
    while (size < text.size && size < most && isprint(text.data[size])) size++;
    return size;
}

const char *kafka_config_name_quote(struct rt_bytes name, struct rt_arena *arena) {
    return rt_arena_text(arena, RT_BYTES(name.data, printable_size(name, QUOTED_MAX)));
}

static rt_err type_check(const struct config_row *row, struct rt_bytes value, struct rt_why *why) {
    int64_t number = 0;
    double ratio = 0;
    struct rt_bytes item = value;
    bool is_chosen = true;
    switch (row->type) {
    case KAFKA_CONFIG_BOOLEAN:
        if (is_word_in_any_case(value, "true") || is_word_in_any_case(value, "false")) return RT_OK;
        return rt_why_set(why, RT_EINVAL, "it must be true or false");
    case KAFKA_CONFIG_INT:
    case KAFKA_CONFIG_LONG:
        if (broker_log_integer_parse(value, &number) && number >= row->least && number <= row->most)
            return RT_OK;
        return rt_why_set(why, RT_EINVAL, "it must be an integer from %" PRId64 " to %" PRId64,
                          row->least, row->most);
    case KAFKA_CONFIG_DOUBLE:
        if (broker_log_ratio_parse(value, &ratio)) return RT_OK;
        return rt_why_set(why, RT_EINVAL, "it must be a number from 0 to 1");
    case KAFKA_CONFIG_STRING: is_chosen = list_has(rt_bytes_of(row->choices), item); break;
    case KAFKA_CONFIG_LIST:
        while (row->choices && broker_log_list_next(&value, &item))
            is_chosen &= list_has(rt_bytes_of(row->choices), item);
        break;
    }
    return is_chosen ? RT_OK : rt_why_set(why, RT_EINVAL, "the choices are %s", row->choices);
}

static rt_err value_check(const struct config_row *row, struct rt_bytes value, struct rt_why *why) {
    struct rt_why reason = {{0}};
    rt_err err = printable_size(value, KAFKA_CONFIG_VALUE_MAX) == value.size
                     ? type_check(row, value, &reason)
                     : rt_why_set(&reason, RT_EINVAL, "it must be at most %d characters of ASCII",
                                  KAFKA_CONFIG_VALUE_MAX);
    if (!err && row->refusal && !is_word_in_any_case(value, row->standard))
        err = rt_why_set(&reason, RT_EINVAL, "it is not supported: %s", row->refusal);
    if (!err) return RT_OK;
    return rt_why_set(why, err, "Invalid value %.*s for configuration %s: %s",
                      (int)printable_size(value, QUOTED_MAX), (const char *)value.data,
                      name_of(row), reason.text);
}

// CHANGING

struct patched {
    const json_t *space_properties, *properties;
    json_t *patch;
};

static struct rt_bytes property_value_after_patch(const void *source, const char *key) {
    const struct patched *patched = source;
    const struct broker_log_patched own = {patched->properties, patched->patch};
    return broker_log_layered_property(
        &(struct broker_log_layers){broker_log_patched_property, &own, patched->space_properties},
        key);
}

// Appends the items of `list` that neither `out` nor `excluded` has.
static void list_merge(struct rt_bytes list, struct rt_bytes excluded, struct rt_buf *out) {
    for (struct rt_bytes item;
         out->size <= KAFKA_CONFIG_VALUE_MAX && broker_log_list_next(&list, &item);) {
        if (!item.size || list_has(excluded, item) || list_has(rt_buf_bytes(out), item)) continue;
        if (out->size) rt_buf_append(out, RT_BYTES_LITERAL(","));
        rt_buf_append(out, item);
    }
}

static rt_err value_set(const struct config_row *row, struct rt_bytes value, json_t *patch,
                        struct rt_why *why) {
    if (!value.size) value = RT_BYTES_LITERAL("");
    rt_err err = value_check(row, value, why);
    if (!err)
        json_object_set_new(patch, row->key, json_stringn((const char *)value.data, value.size));
    return err;
}

static rt_err list_change(const struct patched *patched, const struct config_row *row,
                          const struct kafka_config_change *change, struct rt_why *why) {
    struct rt_bytes present = property_value_after_patch(patched, row->key), none = {0};
    struct rt_buf list = {0};
    bool subtracts = change->operation == KAFKA_CONFIG_SUBTRACT;
    if (change->value.size > KAFKA_CONFIG_VALUE_MAX) return value_check(row, change->value, why);
    if (change->operation != KAFKA_CONFIG_SET)
        list_merge(present.data ? present : rt_bytes_of(row->standard),
                   subtracts ? change->value : none, &list);
    if (!subtracts) list_merge(change->value, none, &list);
    rt_err err = value_set(row, rt_buf_bytes(&list), patched->patch, why);
    rt_buf_fini(&list);
    return err;
}

static rt_err change_apply(const struct patched *patched, const struct kafka_config_change *change,
                           struct rt_why *why) {
    const struct config_row *row = row_find(change->name);
    if (change->operation == KAFKA_CONFIG_DELETE) {
        if (row) json_object_set_new(patched->patch, row->key, json_null());
        return RT_OK;
    }
    if (!row)
        return rt_why_set(why, RT_EINVAL, "Unknown topic config name: %.*s",
                          (int)printable_size(change->name, QUOTED_MAX),
                          (const char *)change->name.data);
    if (!change->value.data)
        return rt_why_set(why, RT_EINVAL, "The config %s has no value", name_of(row));
    if (row->type == KAFKA_CONFIG_LIST) return list_change(patched, row, change, why);
    if (change->operation != KAFKA_CONFIG_SET)
        return rt_why_set(why, RT_EINVAL,
                          "The config %s is no list, and can only be set or deleted", name_of(row));
    return value_set(row, broker_log_value_trim(change->value), patched->patch, why);
}

rt_err kafka_configs_patch(const json_t *space_properties, const json_t *properties,
                           const struct kafka_config_change *changes, size_t count, json_t *patch,
                           struct rt_why *why) {
    const struct patched patched = {space_properties, properties, patch};
    if (count > KAFKA_TOPIC_CONFIGS)
        return rt_why_set(why, RT_EINVAL, "A topic has only %d configs", KAFKA_TOPIC_CONFIGS);
    for (size_t i = 0; i < count; i++) {
        rt_err err = change_apply(&patched, &changes[i], why);
        if (err) return err;
    }
    const struct broker_log_configs configs =
        broker_log_configs_read(property_value_after_patch, &patched);
    if (configs.compaction_lag_min_ms <= configs.compaction_lag_max_ms) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "min.compaction.lag.ms is above max.compaction.lag.ms");
}

void kafka_configs_patch_remove_all(json_t *patch) {
    for (size_t i = 0; i < KAFKA_TOPIC_CONFIGS; i++)
        json_object_set_new(patch, rows[i].key, json_null());
}
