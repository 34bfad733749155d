// Mosquitto 2.0 reads a client's own lines before the patterns, and in each list the denials first.
// So a user's line that allows a name wins against a pattern that denies it.
#include "broker/auth/rules/mosquitto.h"

#include "proto/mqtt/names.h"

#define USER RT_BYTES_LITERAL("%u")
#define CLIENT RT_BYTES_LITERAL("%c")

rt_err broker_mosquitto_check(const struct broker_mosquitto_line *line, struct rt_why *why) {
    if (!line->topic.size) return RT_OK;
    if (line->access == BROKER_MOSQUITTO_CONNECT)
        return rt_why_set(why, RT_EINVAL, "The access connect takes no topic");
    if (!proto_mqtt_filter_is_valid(line->topic))
        return rt_why_set(why, RT_EINVAL, "The topic is not a valid MQTT filter");
    return RT_OK;
}

// Matches a name against a pattern without expanding it, since the user name and client id to
// substitute have no wildcards.
static bool pattern_matches(struct rt_bytes pattern, struct rt_bytes user,
                            const struct broker_request *query) {
    struct rt_bytes name = query->name;
    if (rt_bytes_starts_with(name, RT_BYTES_LITERAL("$")) && strchr("+#", pattern.data[0]))
        return false;
    while (pattern.size) {
        struct rt_bytes text = RT_BYTES(pattern.data, 1);
        size_t taken = 1;
        if (pattern.data[0] == '#') return true;
        if (!name.size && rt_bytes_equal(pattern, RT_BYTES_LITERAL("/#"))) return true;
        if (pattern.data[0] == '+') {
            const uint8_t *slash = name.size ? memchr(name.data, '/', name.size) : NULL;
            text = RT_BYTES(name.data, slash ? (size_t)(slash - name.data) : name.size);
        } else if (rt_bytes_starts_with(pattern, USER) || rt_bytes_starts_with(pattern, CLIENT)) {
            text = pattern.data[1] == 'u' ? user : query->client;
            taken = USER.size;
            if (!text.size) return false;
        }
        if (!rt_bytes_starts_with(name, text)) return false;
        name = rt_bytes_skip(name, text.size);
        pattern = rt_bytes_skip(pattern, taken);
    }
    return !name.size;
}

// Returns whether the line matches the requested name. For a client with a wildcard in its user
// name or id, every denying pattern matches and no allowing one does.
static bool line_matches(const struct broker_mosquitto_line *line, bool is_pattern,
                         const struct broker_subject *subject, const struct broker_request *query) {
    if (!line->topic.size) return true;
    if (!is_pattern) return proto_mqtt_filter_matches(line->topic, query->name);
    if (proto_mqtt_has_wildcard(subject->role) || proto_mqtt_has_wildcard(query->client))
        return line->access == BROKER_MOSQUITTO_DENY;
    return pattern_matches(line->topic, subject->role, query);
}

// Any line lets the client connect and subscribe to any filter, because each message is checked
// later.
static bool line_applies(const struct broker_mosquitto_line *line, bool is_pattern,
                         const struct broker_subject *subject, const struct broker_request *query,
                         enum broker_verdict *verdict) {
    const bool denies = line->access == BROKER_MOSQUITTO_DENY;
    const bool writes = query->operation == BROKER_OP_WRITE;
    if (!writes && query->operation != BROKER_OP_READ) {
        *verdict = denies && !line->topic.size ? BROKER_RULES_DENY : BROKER_RULES_ALLOW;
        return true;
    }
    *verdict = denies ? BROKER_RULES_DENY : BROKER_RULES_ALLOW;
    return (denies || line->access & (writes ? BROKER_MOSQUITTO_WRITE : BROKER_MOSQUITTO_READ)) &&
           line_matches(line, is_pattern, subject, query);
}

// Applies the lines to `ruling`. A denial always replaces it; a permission only if `ruling` has no
// rule yet.
static void lines_evaluate(const struct broker_rules *rules, const struct broker_subject *subject,
                           const struct broker_request *query, struct broker_ruling *ruling) {
    if (!rules) return;
    const struct broker_rule_list *lines = &rules->of[BROKER_RULE_MOSQUITTO];
    const bool is_pattern = rules == subject->everybody;
    if (lines->count && !is_pattern && !ruling->rule) ruling->verdict = BROKER_RULES_OMIT;
    for (size_t i = 0; i < lines->count && ruling->verdict != BROKER_RULES_DENY; i++) {
        const struct broker_rule *rule = &lines->items[i];
        enum broker_verdict verdict;
        if (ruling->rule && rule->line.access != BROKER_MOSQUITTO_DENY) continue;
        if (line_applies(&rule->line, is_pattern, subject, query, &verdict))
            *ruling = (struct broker_ruling){verdict, rules, rule};
    }
}

struct broker_ruling broker_mosquitto_ask(const struct broker_subject *subject,
                                          const struct broker_request *query) {
    struct broker_ruling ruling = {.verdict = BROKER_RULES_SILENT};
    lines_evaluate(subject->own, subject, query, &ruling);
    lines_evaluate(subject->anonymous, subject, query, &ruling);
    if (!ruling.rule) lines_evaluate(subject->everybody, subject, query, &ruling);
    return ruling;
}
