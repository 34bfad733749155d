#include "broker/cluster/placement/isolation.h"

#include <stdlib.h>
#include <string.h>

#include "runtime/log.h"
#include "runtime/mem.h"
#include "runtime/text/pattern.h"

struct patterns {
    struct rt_pattern **items;
    size_t count;
};

struct broker_isolation_policy {
    struct patterns namespaces, primary, secondary;
    long primaries_min;
};

struct broker_isolation {
    size_t count;
    struct broker_isolation_policy policies[];
};

// PATTERNS

static void patterns_open(const json_t *texts, const char *policy, struct patterns *patterns) {
    size_t i;
    const json_t *item;
    patterns->items = rt_alloc_zero(json_array_size(texts) + 1, sizeof(*patterns->items));
    json_array_foreach(texts, i, item) {
        const char *text = json_string_value(item);
        struct rt_why why = {{0}};
        if (text && !rt_pattern_open(text, &patterns->items[patterns->count], &why))
            patterns->count++;
        else
            rt_log_warn("broker", "a pattern of an isolation policy is ignored policy=%s why=%s",
                        policy, why.text);
    }
}

static void patterns_free(struct patterns *patterns) {
    for (size_t i = 0; i < patterns->count; i++) rt_pattern_free(patterns->items[i]);
    rt_free(patterns->items);
}

static bool patterns_match(const struct patterns *patterns, struct rt_bytes name) {
    for (size_t i = 0; i < patterns->count; i++) {
        if (rt_pattern_matches(patterns->items[i], name)) return true;
    }
    return false;
}

bool broker_isolation_is_pattern(const char *pattern, struct rt_why *why) {
    struct rt_pattern *opened = NULL;
    bool is_valid = !rt_pattern_open(pattern, &opened, why);
    rt_pattern_free(opened);
    return is_valid;
}

bool broker_isolation_matches(const char *pattern, struct rt_bytes name) {
    struct rt_pattern *opened = NULL;
    struct rt_why why = {{0}};
    bool matches = !rt_pattern_open(pattern, &opened, &why) && rt_pattern_matches(opened, name);
    rt_pattern_free(opened);
    return matches;
}

// READING THE RECORD

// Parameters are texts in Pulsar's records.
static long number_of(const json_t *value) {
    if (json_is_integer(value)) return (long)json_integer_value(value);
    return json_is_string(value) ? strtol(json_string_value(value), NULL, 10) : 0;
}

struct broker_isolation *broker_isolation_open(const json_t *record) {
    size_t count = json_object_size(record);
    const char *name;
    const json_t *data;
    if (!count) return NULL;
    struct broker_isolation *isolation =
        rt_alloc_zero(1, sizeof(*isolation) + count * sizeof(isolation->policies[0]));
    json_object_foreach((json_t *)record, name, data) {
        struct broker_isolation_policy *policy = &isolation->policies[isolation->count++];
        const json_t *failover = json_object_get(data, "auto_failover_policy");
        const json_t *parameters = json_object_get(failover, "parameters");
        patterns_open(json_object_get(data, "namespaces"), name, &policy->namespaces);
        patterns_open(json_object_get(data, "primary"), name, &policy->primary);
        patterns_open(json_object_get(data, "secondary"), name, &policy->secondary);
        policy->primaries_min = number_of(json_object_get(parameters, "min_limit"));
    }
    return isolation;
}

void broker_isolation_free(struct broker_isolation *isolation) {
    for (size_t i = 0; isolation && i < isolation->count; i++) {
        patterns_free(&isolation->policies[i].namespaces);
        patterns_free(&isolation->policies[i].primary);
        patterns_free(&isolation->policies[i].secondary);
    }
    rt_free(isolation);
}

// ASKING

const struct broker_isolation_policy *broker_isolation_find(
    const struct broker_isolation *isolation, struct rt_bytes space) {
    for (size_t i = 0; isolation && i < isolation->count; i++) {
        if (patterns_match(&isolation->policies[i].namespaces, space))
            return &isolation->policies[i];
    }
    return NULL;
}

static struct rt_bytes host_of(const char *id) {
    const char *colon = strrchr(id, ':');
    return colon ? RT_BYTES(id, (size_t)(colon - id)) : rt_bytes_of(id);
}

enum broker_isolation_role broker_isolation_role(const struct broker_isolation_policy *policy,
                                                 const char *id) {
    if (patterns_match(&policy->primary, host_of(id))) return BROKER_ISOLATION_PRIMARY;
    return patterns_match(&policy->secondary, host_of(id)) ? BROKER_ISOLATION_SECONDARY
                                                           : BROKER_ISOLATION_NONE;
}

bool broker_isolation_is_primary(const struct broker_isolation *isolation, const char *id) {
    for (size_t i = 0; isolation && i < isolation->count; i++) {
        if (patterns_match(&isolation->policies[i].primary, host_of(id))) return true;
    }
    return false;
}

bool broker_isolation_needs_failover(const struct broker_isolation_policy *policy,
                                     unsigned primaries) {
    return (long)primaries < policy->primaries_min;
}
