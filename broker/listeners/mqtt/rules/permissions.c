#include "broker/listeners/mqtt/rules/permissions.h"

#include "broker/listeners/mqtt/rules/value.h"
#include "proto/mqtt/names.h"

static struct broker_role_names role_names_of(const struct mqtt_actor *actor) {
    return (struct broker_role_names){actor->role, actor->role_list};
}

static rt_err access_check(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                           const struct broker_access *access) {
    return broker_document_snapshot_check(&rules->snapshot, role_names_of(actor),
                                          actor->access_cache, access);
}

// BY PATTERNS

// Returns the first pattern that matches the client id and one of the roles, or NULL.
static const struct mqtt_pattern *pattern_find(const struct mqtt_rules *rules,
                                               const struct mqtt_actor *actor,
                                               struct mqtt_variables *variables) {
    variables->client = actor->client;
    for (size_t i = 0; i < rules->document.pattern_count; i++) {
        const struct mqtt_pattern *pattern = &rules->document.patterns[i];
        struct broker_role_names names = role_names_of(actor);
        while (broker_role_names_next(&names, &variables->role)) {
            if (mqtt_template_matches(&pattern->role, variables, variables->role) &&
                mqtt_template_matches(&pattern->client, variables, actor->client))
                return pattern;
        }
    }
    return NULL;
}

// A deny pattern with an unfit variable denies everything, so that no client id can evade it.
static enum broker_verdict patterns_decide(const struct mqtt_rules *rules,
                                           const struct mqtt_actor *actor,
                                           enum broker_operation operation,
                                           struct rt_bytes filter) {
    struct mqtt_variables variables;
    if (!rules->document.has_patterns) return BROKER_RULES_SILENT;
    const struct mqtt_pattern *pattern = pattern_find(rules, actor, &variables);
    if (!pattern) return BROKER_RULES_OMIT;
    if (operation == BROKER_OP_CONNECT) return BROKER_RULES_ALLOW;
    for (size_t i = 0; i < pattern->deny.count; i++) {
        if (mqtt_template_covers(&pattern->deny.filters[i], &variables, filter, false) !=
            MQTT_NOT_COVERED)
            return BROKER_RULES_DENY;
    }
    const struct mqtt_filter_list *allowed =
        operation == BROKER_OP_WRITE ? &pattern->publish : &pattern->subscribe;
    for (size_t i = 0; i < allowed->count; i++) {
        if (mqtt_template_covers(&allowed->filters[i], &variables, filter,
                                 operation == BROKER_OP_SUBSCRIBE) == MQTT_COVERED)
            return BROKER_RULES_ALLOW;
    }
    return BROKER_RULES_OMIT;
}

// BY MQTT'S NAMES

// Returns RT_ENOTFOUND if neither Mosquitto ACL lines nor patterns mention the role. The data
// topics' permissions then decide.
static rt_err name_check(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                         enum broker_operation operation, struct rt_bytes name) {
    const struct broker_access access = {.action = BROKER_LOOKUP,
                                         .space = rules->snapshot.space,
                                         .query = {.resource = BROKER_ON_MQTT,
                                                   .operation = operation,
                                                   .name = name,
                                                   .client = actor->client}};
    const enum broker_verdict lines = broker_document_snapshot_verdict(
        &rules->snapshot, role_names_of(actor), actor->access_cache, &access);
    const enum broker_verdict patterns = patterns_decide(rules, actor, operation, name);
    if (lines == BROKER_RULES_DENY || patterns == BROKER_RULES_DENY) return RT_EACCESS;
    if (lines == BROKER_RULES_UNKNOWN) return RT_EAGAIN;
    if (lines == BROKER_RULES_ALLOW) return RT_OK;
    if (patterns != BROKER_RULES_SILENT)
        return lines == BROKER_RULES_SILENT && patterns == BROKER_RULES_ALLOW ? RT_OK : RT_EACCESS;
    if (lines == BROKER_RULES_SILENT) return RT_ENOTFOUND;
    const struct broker_access manage = {.action = BROKER_MANAGE, .space = rules->snapshot.space};
    return access_check(rules, actor, &manage);
}

// BY DATA TOPICS

// `by_name` is the result of name_check().
static rt_err topic_check(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                          const struct mqtt_rule *rule, enum broker_action action, rt_err by_name) {
    if (by_name && by_name != RT_ENOTFOUND) return by_name;
    if (rule->is_suspended) return RT_EACCESS;
    struct broker_access access = mqtt_rule_access(rule, action);
    access.accepts_any_topic = action == BROKER_LOOKUP;
    access.asks_only_denials = !by_name;
    return access_check(rules, actor, &access);
}

static rt_err expanded_topic_produce_check(const struct mqtt_rules *rules,
                                           const struct mqtt_actor *actor, struct rt_bytes name,
                                           rt_err by_name) {
    struct mqtt_route route = {0};
    struct mqtt_rule rule = {0};
    rt_err err =
        mqtt_rules_route(rules, name, &route) || broker_name_parse(route.topic, &rule.topic)
            ? RT_EACCESS
            : topic_check(rules, actor, &rule, BROKER_PRODUCE, by_name);
    mqtt_route_fini(&route);
    return err;
}

// Skips other tenants' topics: their grants must not admit devices, which could occupy this
// tenant's client ids.
static rt_err any_own_topic_access_check(const struct mqtt_rules *rules,
                                         const struct mqtt_actor *actor) {
    rt_err result = RT_EACCESS;
    for (size_t i = 0; result && i < rules->document.rule_count; i++) {
        const struct mqtt_rule *rule = &rules->document.rules[i];
        if (rule->is_foreign) continue;
        rt_err err = topic_check(rules, actor, rule, BROKER_LOOKUP, RT_ENOTFOUND);
        if (err != RT_EACCESS) result = err;
    }
    return result;
}

// Permission on one data topic is enough, because each message is checked again before it is sent.
static rt_err filter_topics_check(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                                  struct rt_bytes filter) {
    rt_err result = RT_EACCESS;
    for (const struct mqtt_rule *rule = rules->document.rules; result; rule++) {
        if (rule->filter.size && !proto_mqtt_filters_overlap(rule->filter, filter)) continue;
        rt_err err = topic_check(rules, actor, rule, BROKER_CONSUME, RT_ENOTFOUND);
        if (err != RT_EACCESS) result = err;
        if (!rule->filter.size || proto_mqtt_filter_covers(rule->filter, filter)) break;
    }
    return result;
}

// ORIGINS

// Returns a rule for the data topic from which the message was read. A message copied by Geminga
// 0.3 has no origin, and gets the rule in force at its publish time.
static const struct mqtt_rule *origin_topic_rule_of(const struct mqtt_rules *rules,
                                                    const struct mqtt_message *message,
                                                    struct mqtt_rule *scratch) {
    const struct mqtt_document *document = &rules->document;
    const struct mqtt_rule *fallback = &document->rules[document->rule_count - 1];
    if (rt_bytes_equal(message->origin, MQTT_DEFAULT_ORIGIN)) return fallback;
    if (!message->origin.size) {
        size_t i = 0;
        while (i < rules->former_count && message->published_ms > rules->former[i].until_ms) i++;
        return mqtt_document_rule(mqtt_rules_document(rules, i), message->topic);
    }
    const struct mqtt_rule *present = mqtt_document_rule(document, message->topic);
    if (mqtt_rule_reads(present, message->origin)) return present;
    *scratch = (struct mqtt_rule){0};
    scratch->is_suspended = broker_name_parse(message->origin, &scratch->topic) != RT_OK;
    return scratch;
}

// DECISIONS

static bool is_superuser(const struct mqtt_rules *rules, const struct mqtt_actor *actor) {
    return broker_document_snapshot_is_superuser(&rules->snapshot, role_names_of(actor));
}

static rt_err superuser_override_apply(const struct mqtt_rules *rules,
                                       const struct mqtt_actor *actor, rt_err err) {
    return broker_document_snapshot_allow_superuser(&rules->snapshot, role_names_of(actor),
                                                    actor->access_cache, err);
}

bool mqtt_rules_allow_all(const struct mqtt_rules *rules) {
    return rules->snapshot.space_exists && !rules->snapshot.authorizes;
}

bool mqtt_name_is_suspended(const struct mqtt_rules *rules, struct rt_bytes name) {
    return mqtt_document_rule(&rules->document, name)->is_suspended;
}

rt_err mqtt_check_connect(const struct mqtt_rules *rules, const struct mqtt_actor *actor) {
    if (!rules->snapshot.space_exists) return RT_EACCESS;
    if (is_superuser(rules, actor)) return RT_OK;
    rt_err err = name_check(rules, actor, BROKER_OP_CONNECT, RT_BYTES(NULL, 0));
    return superuser_override_apply(
        rules, actor, err == RT_ENOTFOUND ? any_own_topic_access_check(rules, actor) : err);
}

rt_err mqtt_check_publish(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                          struct rt_bytes name) {
    const struct mqtt_rule *rule = mqtt_document_rule(&rules->document, name);
    if (!rule->is_written || rule->is_suspended || mqtt_name_is_reserved(name)) return RT_EACCESS;
    if (is_superuser(rules, actor)) return RT_OK;
    const rt_err by_name = name_check(rules, actor, BROKER_OP_WRITE, name);
    rt_err err = topic_check(rules, actor, rule, BROKER_PRODUCE, by_name);
    if (err && rule->has_levels) err = expanded_topic_produce_check(rules, actor, name, by_name);
    return superuser_override_apply(rules, actor, err);
}

rt_err mqtt_check_will(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                       struct rt_bytes name) {
    if (mqtt_name_is_bridge_state(name) ||
        name_check(rules, actor, BROKER_OP_CONNECT, RT_BYTES(NULL, 0)) != RT_ENOTFOUND)
        return RT_OK;
    return mqtt_check_publish(rules, actor, name);
}

rt_err mqtt_check_subscribe(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                            struct rt_bytes filter) {
    struct rt_bytes group, inner;
    if (!rules->snapshot.space_exists) return RT_EACCESS;
    if (is_superuser(rules, actor)) return RT_OK;
    if (!proto_mqtt_filter_split(filter, &group, &inner)) return RT_EACCESS;
    rt_err err = name_check(rules, actor, BROKER_OP_SUBSCRIBE, inner);
    if (err == RT_ENOTFOUND) err = filter_topics_check(rules, actor, inner);
    return superuser_override_apply(rules, actor, err);
}

rt_err mqtt_check_delivery(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                           const struct mqtt_message *message) {
    struct mqtt_rule scratch;
    if (mqtt_rules_allow_all(rules)) return RT_OK;
    const struct mqtt_rule *rule = origin_topic_rule_of(rules, message, &scratch);
    if (!rules->snapshot.space_exists || rule->is_suspended) return RT_EACCESS;
    const rt_err err = rule == &scratch ? mqtt_rules_check_origin(rules, rule) : RT_OK;
    if (err) return err;
    const rt_err by_name = name_check(rules, actor, BROKER_OP_READ, message->topic);
    return superuser_override_apply(rules, actor,
                                    topic_check(rules, actor, rule, BROKER_CONSUME, by_name));
}
