#include "broker/listeners/kafka/assigned/config_values.h"

#include <ctype.h>

enum { SECOND_MS = 1000, MINUTE_MS = 60000, HOUR_MS = 3600000, DAY_MS = 86400000, DIGITS_MAX = 10 };

static const struct row {
    const char *name;
    enum kafka_config_type type;
    int64_t min, max, standard;
    const char *words[2];  // for `min` and `max`, in place of numbers
} rows[KAFKA_GROUP_SETTINGS] = {
    [KAFKA_CONSUMER_HEARTBEAT_MS] = {"consumer.heartbeat.interval.ms", KAFKA_CONFIG_INT, 50,
                                     .max = MINUTE_MS},
    [KAFKA_CONSUMER_SESSION_MS] = {"consumer.session.timeout.ms", KAFKA_CONFIG_INT, SECOND_MS,
                                   .max = HOUR_MS},
    [KAFKA_SHARE_HEARTBEAT_MS] = {"share.heartbeat.interval.ms", KAFKA_CONFIG_INT, 50,
                                  .max = MINUTE_MS},
    [KAFKA_SHARE_SESSION_MS] = {"share.session.timeout.ms", KAFKA_CONFIG_INT, SECOND_MS,
                                .max = HOUR_MS},
    [KAFKA_SHARE_LOCK_MS] = {"share.record.lock.duration.ms", KAFKA_CONFIG_INT, SECOND_MS,
                             .max = HOUR_MS},
    [KAFKA_SHARE_DELIVERIES_MAX] = {"share.delivery.count.limit", KAFKA_CONFIG_INT, 2, .max = 25},
    [KAFKA_SHARE_LOCKS_MAX] = {"share.partition.max.record.locks", KAFKA_CONFIG_INT, 100,
                               .max = 10000},
    [KAFKA_SHARE_RENEWS] =
        {"share.renew.acknowledge.enable", KAFKA_CONFIG_BOOLEAN, 0, 1, 1, {"false", "true"}},
    [KAFKA_SHARE_READS_COMMITTED] = {"share.isolation.level",
                                     KAFKA_CONFIG_STRING,
                                     0,
                                     1,
                                     0,
                                     {"read_uncommitted", "read_committed"}},
    [KAFKA_SHARE_START] = {"share.auto.offset.reset",
                           KAFKA_CONFIG_STRING,
                           KAFKA_SHARE_START_EARLIEST,
                           KAFKA_SHARE_START_LATEST,
                           KAFKA_SHARE_START_LATEST,
                           {"earliest", "latest"}},
};

// PARSING. Each `take` removes what it has recognized from the front of the text.

static bool word_consume(struct rt_bytes *text, const char *word) {
    size_t size = strlen(word);
    for (size_t i = 0; i < size; i++) {
        if (i == text->size || tolower(text->data[i]) != word[i]) return false;
    }
    *text = rt_bytes_skip(*text, size);
    return true;
}

// Returns the number of digits.
static size_t number_consume(struct rt_bytes *text, int64_t *number) {
    size_t size = 0;
    for (*number = 0; size < text->size && size < DIGITS_MAX && isdigit(text->data[size]); size++)
        *number = *number * 10 + (text->data[size] - '0');
    *text = rt_bytes_skip(*text, size);
    return size;
}

static bool amount_consume(struct rt_bytes *text, const char *unit, int64_t unit_ms,
                           int64_t *sum_ms) {
    struct rt_bytes rest = *text;
    int64_t whole, fraction = 0;
    if (!number_consume(&rest, &whole)) return false;
    size_t digits = word_consume(&rest, ".") ? number_consume(&rest, &fraction) : 0;
    if (!word_consume(&rest, unit)) return false;
    for (fraction *= unit_ms; digits; digits--) fraction /= 10;
    *sum_ms += whole * unit_ms + fraction;
    *text = rest;
    return true;
}

// ISO 8601 without years and months: PnDTnHnMn.nS.
static bool duration_parse(struct rt_bytes text, int64_t *ms) {
    *ms = 0;
    if (!word_consume(&text, "by_duration:p")) return false;
    bool has_amount = amount_consume(&text, "d", DAY_MS, ms);
    if (word_consume(&text, "t")) {
        has_amount = amount_consume(&text, "h", HOUR_MS, ms);
        has_amount |= amount_consume(&text, "m", MINUTE_MS, ms);
        has_amount |= amount_consume(&text, "s", SECOND_MS, ms);
    }
    return has_amount && !text.size;
}

rt_err kafka_group_setting_parse(enum kafka_group_setting setting, struct rt_bytes text,
                                 int64_t *value, struct rt_why *why) {
    const struct row *row = &rows[setting];
    if (row->type == KAFKA_CONFIG_INT) {
        if (number_consume(&text, value) && !text.size && *value >= row->min && *value <= row->max)
            return RT_OK;
        return rt_why_set(why, RT_EINVAL, "%s must be a number from %lld to %lld", row->name,
                          (long long)row->min, (long long)row->max);
    }
    for (*value = row->min; *value <= row->max; ++*value) {
        struct rt_bytes rest = text;
        if (word_consume(&rest, row->words[*value - row->min]) && !rest.size) return RT_OK;
    }
    bool is_start = setting == KAFKA_SHARE_START;
    if (is_start && duration_parse(text, value)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "%s must be %s or %s%s", row->name, row->words[0],
                      row->words[1], is_start ? ", or by_duration:PnDTnHnMnS" : "");
}

// VALUES

enum kafka_group_setting kafka_group_setting_find(struct rt_bytes name) {
    enum kafka_group_setting setting = 0;
    while (setting < KAFKA_GROUP_SETTINGS && !rt_bytes_equal(name, rt_bytes_of(rows[setting].name)))
        setting++;
    return setting;
}

const char *kafka_group_setting_name(enum kafka_group_setting setting) {
    return rows[setting].name;
}

int64_t kafka_group_setting_value(const struct kafka_settings *settings,
                                  enum kafka_group_setting setting, struct rt_bytes text) {
    struct rt_why why;
    int64_t value;
    if (text.size && !kafka_group_setting_parse(setting, text, &value, &why)) return value;
    if (setting == KAFKA_CONSUMER_HEARTBEAT_MS || setting == KAFKA_SHARE_HEARTBEAT_MS)
        return settings->assigned_heartbeat_ms;
    if (setting == KAFKA_CONSUMER_SESSION_MS || setting == KAFKA_SHARE_SESSION_MS)
        return settings->assigned_session_ms;
    if (setting == KAFKA_SHARE_LOCK_MS) return settings->share_lock_ms;
    if (setting == KAFKA_SHARE_DELIVERIES_MAX) return settings->share_deliveries_max;
    if (setting == KAFKA_SHARE_LOCKS_MAX) return settings->share_locks_max;
    return rows[setting].standard;
}

struct kafka_config kafka_group_setting_describe(const struct kafka_settings *settings,
                                                 enum kafka_group_setting setting,
                                                 struct rt_bytes text, struct rt_arena *arena) {
    const struct row *row = &rows[setting];
    struct kafka_config config = {
        .name = row->name, .value = text, .source = KAFKA_CONFIG_OF_GROUP, .type = row->type};
    if (text.size && row->type == KAFKA_CONFIG_STRING) return config;
    int64_t value = kafka_group_setting_value(settings, setting, text);
    if (!text.size) config.source = KAFKA_CONFIG_DEFAULT;
    config.value = rt_bytes_of(row->words[0] ? row->words[value - row->min]
                                             : rt_arena_print(arena, "%lld", (long long)value));
    return config;
}

int64_t kafka_group_setting(const struct coord_group *group, enum kafka_group_setting setting) {
    return kafka_group_setting_value(kafka_server_of(group)->settings, setting,
                                     coord_group_config(group, rows[setting].name));
}
