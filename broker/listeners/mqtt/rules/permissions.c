#include "broker/listeners/mqtt/rules/permissions.h"

#include "broker/listeners/mqtt/rules/value.h"
#include "proto/mqtt/names.h"

static struct broker_role_names names_of(const struct mqtt_actor *actor) {
    return (struct broker_role_names){actor->role, actor->role_list};
}

static bool is_superuser(const struct mqtt_rules *rules, const struct mqtt_actor *actor) {
    return broker_document_snapshot_is_superuser(&rules->snapshot, names_of(actor));
}

// BY PATTERNS

// Returns the first pattern that matches the client id and one of the roles, or NULL.
static const struct mqtt_pattern *pattern_find(const struct mqtt_rules *rules,
                                               const struct mqtt_actor *actor,
                                               struct mqtt_variables *variables) {
    variables->client = actor->client;
    for (size_t i = 0; i < rules->document.pattern_count; i++) {
        const struct mqtt_pattern *pattern = &rules->document.patterns[i];
        struct broker_role_names names = names_of(actor);
        while (broker_role_names_next(&names, &variables->role)) {
            if (mqtt_template_matches(&pattern->role, variables, variables->role) &&
                mqtt_template_matches(&pattern->client, variables, actor->client))
                return pattern;
        }
    }
    return NULL;
}

// A denial with an unfit value denies everything, so that no choice of a client id escapes it.
static bool patterns_allow(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                           enum broker_action action, struct rt_bytes filter) {
    struct mqtt_variables variables;
    const struct mqtt_pattern *pattern = pattern_find(rules, actor, &variables);
    if (!pattern) return false;
    for (size_t i = 0; i < pattern->deny.count; i++) {
        if (mqtt_template_covers(&pattern->deny.filters[i], &variables, filter) != MQTT_NOT_COVERED)
            return false;
    }
    const struct mqtt_filter_list *allowed =
        action == BROKER_PRODUCE ? &pattern->publish : &pattern->subscribe;
    for (size_t i = 0; i < allowed->count; i++) {
        if (mqtt_template_covers(&allowed->filters[i], &variables, filter) == MQTT_COVERED)
            return true;
    }
    return false;
}

// BY THE GRANTS ON DATA TOPICS

static bool is_granted(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                       const struct mqtt_rule *rule, enum broker_action action) {
    struct broker_access access = mqtt_rule_access(rule, action);
    access.accepts_any_topic = action == BROKER_LOOKUP;
    return !rule->is_suspended &&
           broker_document_snapshot_allows(&rules->snapshot, names_of(actor), &access);
}

static bool may_produce_by_levels(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                                  struct rt_bytes name) {
    struct mqtt_route route = {0};
    struct broker_name topic;
    const struct broker_access access = {.action = BROKER_PRODUCE, .topic = &topic};
    bool may = !mqtt_rules_route(rules, name, &route) && !broker_name_parse(route.topic, &topic) &&
               broker_document_snapshot_allows(&rules->snapshot, names_of(actor), &access);
    mqtt_route_fini(&route);
    return may;
}

// One topic is enough, because each message is checked again before it is sent.
static bool may_consume_any(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                            struct rt_bytes filter) {
    const struct mqtt_rule *rule = rules->document.rules;
    for (; rule->filter.size; rule++) {
        if (!proto_mqtt_filters_overlap(rule->filter, filter)) continue;
        if (is_granted(rules, actor, rule, BROKER_CONSUME)) return true;
        if (proto_mqtt_filter_covers(rule->filter, filter)) return false;
    }
    return is_granted(rules, actor, rule, BROKER_CONSUME);
}

// DECISIONS

bool mqtt_rules_allow_all(const struct mqtt_rules *rules) {
    return rules->snapshot.space_exists && !rules->snapshot.authorizes;
}

bool mqtt_may_connect(const struct mqtt_rules *rules, const struct mqtt_actor *actor) {
    struct mqtt_variables variables;
    if (!rules->snapshot.space_exists) return false;
    if (is_superuser(rules, actor)) return true;
    if (rules->document.has_patterns) return pattern_find(rules, actor, &variables) != NULL;
    // Another tenant's grants must not admit devices, which could occupy this one's client ids.
    for (size_t i = 0; i < rules->document.rule_count; i++) {
        const struct mqtt_rule *rule = &rules->document.rules[i];
        if (!rule->is_foreign && is_granted(rules, actor, rule, BROKER_LOOKUP)) return true;
    }
    return false;
}

bool mqtt_may_publish(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                      struct rt_bytes name) {
    const struct mqtt_rule *rule = mqtt_document_rule(&rules->document, name);
    if (!rule->is_written || rule->is_suspended || mqtt_name_is_reserved(name)) return false;
    if (is_superuser(rules, actor)) return true;
    if (rules->document.has_patterns) return patterns_allow(rules, actor, BROKER_PRODUCE, name);
    return is_granted(rules, actor, rule, BROKER_PRODUCE) ||
           (rule->has_levels && may_produce_by_levels(rules, actor, name));
}

bool mqtt_name_is_suspended(const struct mqtt_rules *rules, struct rt_bytes name) {
    return mqtt_document_rule(&rules->document, name)->is_suspended;
}

bool mqtt_may_subscribe(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                        struct rt_bytes filter) {
    struct rt_bytes group, inner;
    if (!rules->snapshot.space_exists) return false;
    if (is_superuser(rules, actor)) return true;
    if (!proto_mqtt_filter_split(filter, &group, &inner)) return false;
    if (rules->document.has_patterns) return patterns_allow(rules, actor, BROKER_CONSUME, inner);
    return may_consume_any(rules, actor, inner);
}

bool mqtt_may_receive(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                      struct rt_bytes name) {
    if (mqtt_rules_allow_all(rules)) return true;
    const struct mqtt_rule *rule = mqtt_document_rule(&rules->document, name);
    if (rule->is_suspended) return false;
    if (!rules->document.has_patterns) return is_granted(rules, actor, rule, BROKER_CONSUME);
    return patterns_allow(rules, actor, BROKER_CONSUME, name) || is_superuser(rules, actor);
}
