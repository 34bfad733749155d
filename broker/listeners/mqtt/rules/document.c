#include "broker/listeners/mqtt/rules/document.h"

#include "proto/mqtt/names.h"
#include "runtime/digest/siphash.h"
#include "runtime/text/comma_list.h"

uint32_t mqtt_document_digest(const struct mqtt_document *document) {
    uint64_t digest = 0;
    for (size_t i = 0; i < document->rule_count; i++) {
        const struct mqtt_rule *rule = &document->rules[i];
        digest = rt_siphash(digest, rule->is_read, rule->filter);
        digest = rt_siphash(digest, rule->is_written, rule->topic.full);
        digest = rt_siphash(digest, 0, RT_BYTES(rule->order_levels, rule->order_level_count));
        if (rule->has_amq_topic) digest = rt_siphash(digest, rule->amq_topic, rule->filter);
    }
    return (uint32_t)digest;
}

const struct mqtt_rule *mqtt_document_rule(const struct mqtt_document *document,
                                           struct rt_bytes name) {
    const struct mqtt_rule *rule = document->rules;
    while (rule->filter.size && !proto_mqtt_filter_matches(rule->filter, name)) rule++;
    return rule;
}

struct broker_access mqtt_rule_access(const struct mqtt_rule *rule, enum broker_action action) {
    struct broker_access access = {.action = action, .topic = &rule->topic};
    access.space = broker_access_space(&access);
    if (rule->has_levels) access.topic = NULL;
    return access;
}

unsigned mqtt_level_reference_parse(struct rt_bytes *rest) {
    struct rt_reader r = rt_reader_over(*rest);
    unsigned level = 0;
    if (rt_read_u8(&r) != '{') return 0;
    for (uint8_t c = rt_read_u8(&r); c != '}'; c = rt_read_u8(&r)) {
        if (c < '0' || c > '9') return 0;
        level = level * 10 + (unsigned)(c - '0');
        if (level > MQTT_RULE_LEVEL_MAX) return 0;
    }
    if (level) *rest = rt_read_rest(&r);
    return level;
}

bool mqtt_topic_can_hold_data(const struct broker_name *topic) {
    static const char mark[] = "-partition-";
    return topic->is_persistent &&
           !memmem(topic->local.data, topic->local.size, mark, strlen(mark)) &&
           !broker_name_is_system(topic) &&
           !rt_bytes_starts_with(topic->local, RT_BYTES_LITERAL("__"));
}

bool mqtt_name_is_bridge_state(struct rt_bytes name) {
    return proto_mqtt_filter_matches(RT_BYTES_LITERAL("$SYS/broker/connection/+/state"), name);
}

bool mqtt_name_is_reserved(struct rt_bytes name) {
    if (name.data[0] != '$' || mqtt_name_is_bridge_state(name)) return false;
    return proto_mqtt_filter_matches(RT_BYTES_LITERAL("$SYS/#"), name) ||
           proto_mqtt_filter_matches(RT_BYTES_LITERAL("$share/#"), name);
}

// JSON

static struct rt_bytes bytes_of(const json_t *text) {
    return RT_BYTES(json_string_value(text), json_string_length(text));
}

// Refuses unknown members, so that a misspelled one, such as for `deny`, is not ignored.
static rt_err members_check(json_t *object, const char *known, struct rt_why *why) {
    if (!json_is_object(object)) return rt_why_set(why, RT_EINVAL, "it must be a JSON object");
    for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at)) {
        const char *key = json_object_iter_key(at);
        if (!rt_comma_list_has(known, rt_bytes_of(key)))
            return rt_why_set(why, RT_EINVAL, "the member '%.60s' is none of %s", key, known);
    }
    return RT_OK;
}

static rt_err text_read(const json_t *value, const char *key, struct rt_bytes *text,
                        struct rt_why *why) {
    *text = bytes_of(value);
    if (text->size && text->size <= MQTT_RULE_TEXT_MAX) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "'%s' needs a text of 1 to %d bytes", key,
                      MQTT_RULE_TEXT_MAX);
}

static rt_err list_check(const json_t *list, const char *key, size_t max, struct rt_why *why) {
    if (!list || (json_is_array(list) && json_array_size(list) <= max)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "'%s' must be a JSON array of at most %zu items", key, max);
}

static rt_err filter_read(const json_t *value, const char *key, struct rt_bytes *filter,
                          struct rt_why *why) {
    rt_err err = text_read(value, key, filter, why);
    if (err) return err;
    if (rt_bytes_starts_with(*filter, RT_BYTES_LITERAL("$share/")))
        return rt_why_set(why, RT_EINVAL, "'%s' takes a filter without $share/NAME/", key);
    if (proto_mqtt_filter_is_valid(*filter)) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "'%.100s' is not a topic filter: + and # are whole levels, and # is the last",
                      json_string_value(value));
}

// RULES

static rt_err direction_parse(const json_t *value, struct mqtt_rule *rule, struct rt_why *why) {
    const struct rt_bytes word = bytes_of(value);
    bool is_both = !value || rt_bytes_equal(word, RT_BYTES_LITERAL("both"));
    rule->is_read = is_both || rt_bytes_equal(word, RT_BYTES_LITERAL("from-pulsar"));
    rule->is_written = is_both || rt_bytes_equal(word, RT_BYTES_LITERAL("to-pulsar"));
    if (rule->is_read || rule->is_written) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "'direction' must be both, to-pulsar or from-pulsar");
}

static bool filter_can_have_level(struct rt_bytes filter, json_int_t level) {
    return level >= 1 && level <= MQTT_RULE_LEVEL_MAX &&
           (filter.data[filter.size - 1] == '#' || (size_t)level <= proto_mqtt_level_count(filter));
}

static rt_err topic_levels_parse(struct mqtt_rule *rule, struct rt_why *why) {
    struct rt_bytes rest = rule->topic.full;
    while (rest.size) {
        if (rest.data[0] != '{' && rest.data[0] != '}') {
            rest = rt_bytes_skip(rest, 1);
            continue;
        }
        if (rule->is_read)
            return rt_why_set(why, RT_EINVAL,
                              "only the topic of a to-pulsar rule may contain a level");
        if (rest.data < rule->topic.local.data ||
            !filter_can_have_level(rule->filter, mqtt_level_reference_parse(&rest)))
            return rt_why_set(
                why, RT_EINVAL,
                "'topic' takes a level of the filter, such as {2}, and only behind the namespace");
        rule->has_levels = true;
    }
    return RT_OK;
}

static rt_err topic_parse(struct rt_bytes given, struct rt_bytes space, struct rt_arena *arena,
                          struct mqtt_rule *rule, struct rt_why *why) {
    struct broker_name *topic = &rule->topic;
    struct rt_buf full = {0};
    if (memchr(given.data, '/', given.size))
        broker_name_complete(given, &full);
    else
        rt_buf_print(&full, "persistent://%.*s/%.*s", (int)space.size, (const char *)space.data,
                     (int)given.size, (const char *)given.data);
    const char *text = rt_arena_text(arena, rt_buf_bytes(&full));
    rt_buf_fini(&full);
    if (broker_name_parse(rt_bytes_of(text), topic) ||
        broker_namespace_cluster(topic->space).size || strstr(text, "/./") || strstr(text, "/../"))
        return rt_why_set(why, RT_EINVAL,
                          "'topic' must be NAME or persistent://TENANT/NAMESPACE/NAME");
    if (!mqtt_topic_can_hold_data(topic))
        return rt_why_set(why, RT_EINVAL,
                          "'topic' must be persistent, and neither a partition nor a system topic");
    rule->is_foreign =
        !rt_bytes_starts_with(space, RT_BYTES(topic->tenant.data, topic->tenant.size + 1));
    return topic_levels_parse(rule, why);
}

static rt_err order_by_parse(const json_t *levels, struct mqtt_rule *rule, struct rt_why *why) {
    rt_err err = list_check(levels, "orderBy", MQTT_ORDER_LEVELS_MAX, why);
    for (size_t i = 0; !err && i < json_array_size(levels); i++) {
        json_int_t level = json_integer_value(json_array_get(levels, i));
        if (!filter_can_have_level(rule->filter, level))
            return rt_why_set(why, RT_EINVAL,
                              "'orderBy' takes levels of the filter, counted from 1");
        rule->order_levels[rule->order_level_count++] = (uint8_t)level;
    }
    return err;
}

static rt_err name_parse(const json_t *value, struct mqtt_rule *rule, struct rt_why *why) {
    if (!value) return RT_OK;
    if (rule->is_written) return rt_why_set(why, RT_EINVAL, "only a from-pulsar rule has a 'name'");
    rt_err err = text_read(value, "name", &rule->name, why);
    if (err || (proto_mqtt_name_is_valid(rule->name) && !mqtt_name_is_reserved(rule->name)))
        return err;
    return rt_why_set(why, RT_EINVAL,
                      "'name' must have no wildcard, and not lie below $SYS or $share");
}

static rt_err amq_topic_parse(const json_t *value, struct mqtt_rule *rule, struct rt_why *why) {
    rule->has_amq_topic = value != NULL;
    rule->amq_topic = json_is_true(value);
    if (!value || (json_is_boolean(value) && rule->is_written)) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "'amqTopic' must be true or false, and not in a from-pulsar rule");
}

static rt_err rule_parse(json_t *value, struct rt_bytes space, struct rt_arena *arena,
                         struct mqtt_rule *rule, struct rt_why *why) {
    const json_t *batches = json_object_get(value, "batches");
    struct rt_bytes topic = {0};
    rt_err err =
        members_check(value, "filter, topic, direction, orderBy, name, batches, amqTopic", why);
    if (!err) err = filter_read(json_object_get(value, "filter"), "filter", &rule->filter, why);
    if (!err) err = direction_parse(json_object_get(value, "direction"), rule, why);
    if (!err) err = text_read(json_object_get(value, "topic"), "topic", &topic, why);
    if (!err) err = topic_parse(topic, space, arena, rule, why);
    if (!err) err = order_by_parse(json_object_get(value, "orderBy"), rule, why);
    if (!err) err = name_parse(json_object_get(value, "name"), rule, why);
    if (!err && batches && !json_is_boolean(batches))
        err = rt_why_set(why, RT_EINVAL, "'batches' must be true or false");
    rule->allows_batches = json_is_true(batches);
    return err ? err : amq_topic_parse(json_object_get(value, "amqTopic"), rule, why);
}

static rt_err conflicts_check(const struct mqtt_document *document, const struct mqtt_rule *rule,
                              struct rt_why *why) {
    for (size_t i = 0; i < document->rule_count; i++) {
        const struct mqtt_rule *other = &document->rules[i];
        if (other < rule && proto_mqtt_filter_covers(other->filter, rule->filter))
            return rt_why_set(why, RT_EINVAL, "it never applies, because rule %zu matches first",
                              i + 1);
        if (!rule->is_read && other->is_read && rt_bytes_equal(rule->topic.full, other->topic.full))
            return rt_why_set(why, RT_EINVAL,
                              "a to-pulsar rule cannot use the topic '" MQTT_DEFAULT_TOPIC
                              "', or that of a rule with another direction");
    }
    if (rule->name.size && mqtt_document_rule(document, rule->name) != rule)
        return rt_why_set(why, RT_EINVAL, "'name' must match this filter and no earlier one");
    return RT_OK;
}

static rt_err rules_parse(const json_t *list, struct rt_bytes space, struct rt_arena *arena,
                          struct mqtt_document *document, struct rt_why *why) {
    size_t count = json_array_size(list);
    rt_err err = list_check(list, "rules", MQTT_RULES_MAX, why);
    if (err) return err;
    struct mqtt_rule *rules = document->rules = rt_arena_zero(arena, count + 1, sizeof(*rules));
    document->rule_count = count + 1;
    rules[count].is_read = rules[count].is_written = true;
    if (topic_parse(RT_BYTES_LITERAL(MQTT_DEFAULT_TOPIC), space, arena, &rules[count], NULL))
        return rt_why_set(why, RT_EINVAL, "this namespace cannot have MQTT's topics");
    for (size_t i = 0; i < count; i++) {
        err = rule_parse(json_array_get(list, i), space, arena, &rules[i], why);
        if (err) return rt_why_prefix(why, err, "rule %zu", i + 1);
    }
    for (size_t i = 0; i < count; i++) {
        err = conflicts_check(document, &rules[i], why);
        if (err) return rt_why_prefix(why, err, "rule %zu", i + 1);
    }
    return RT_OK;
}

// PATTERNS

static rt_err glob_parse(const json_t *object, const char *key, unsigned may_use,
                         struct mqtt_template *glob, struct rt_why *why) {
    const json_t *value = json_object_get(object, key);
    struct rt_bytes text;
    rt_err err = text_read(value, key, &text, why);
    if (err) return err;
    if (strchr(json_string_value(value), '*') != strrchr(json_string_value(value), '*'))
        return rt_why_set(why, RT_EINVAL, "'%s' takes one * at most", key);
    if (mqtt_template_parse(text, glob) && !(glob->uses & ~may_use)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "'%s' takes no variable%s", key,
                      may_use ? " but ${role}" : "");
}

static rt_err filters_parse(const json_t *object, const char *key, struct rt_arena *arena,
                            struct mqtt_filter_list *list, struct rt_why *why) {
    const json_t *texts = json_object_get(object, key);
    rt_err err = list_check(texts, key, MQTT_PATTERN_FILTERS_MAX, why);
    if (err) return err;
    list->count = json_array_size(texts);
    list->filters = rt_arena_zero(arena, list->count, sizeof(*list->filters));
    for (size_t i = 0; i < list->count && !err; i++) {
        struct rt_bytes text;
        err = filter_read(json_array_get(texts, i), key, &text, why);
        if (!err && !mqtt_template_parse(text, &list->filters[i]))
            err = rt_why_set(why, RT_EINVAL, "'%s' takes no variables but ${role} and ${clientid}",
                             key);
    }
    return err;
}

static rt_err pattern_parse(json_t *value, struct rt_arena *arena, struct mqtt_pattern *pattern,
                            struct rt_why *why) {
    rt_err err = members_check(value, "role, clientId, publish, subscribe, deny", why);
    pattern->client.text = RT_BYTES_LITERAL("*");
    if (!err) err = glob_parse(value, "role", 0, &pattern->role, why);
    if (!err && json_object_get(value, "clientId"))
        err = glob_parse(value, "clientId", MQTT_USES_ROLE, &pattern->client, why);
    if (!err) err = filters_parse(value, "publish", arena, &pattern->publish, why);
    if (!err) err = filters_parse(value, "subscribe", arena, &pattern->subscribe, why);
    if (!err) err = filters_parse(value, "deny", arena, &pattern->deny, why);
    return err;
}

static rt_err patterns_parse(const json_t *list, struct rt_arena *arena,
                             struct mqtt_document *document, struct rt_why *why) {
    rt_err err = list_check(list, "permissions", MQTT_PATTERNS_MAX, why);
    if (err || !list) return err;
    document->has_patterns = true;
    document->pattern_count = json_array_size(list);
    document->patterns = rt_arena_zero(arena, document->pattern_count, sizeof(*document->patterns));
    for (size_t i = 0; i < document->pattern_count; i++) {
        err = pattern_parse(json_array_get(list, i), arena, &document->patterns[i], why);
        if (err) return rt_why_prefix(why, err, "pattern %zu", i + 1);
    }
    return RT_OK;
}

rt_err mqtt_document_parse(const json_t *value, struct rt_bytes space, struct rt_arena *arena,
                           struct mqtt_document *document, struct rt_why *why) {
    const json_t *set_by = json_object_get(value, "rulesSetBy");
    *document = (struct mqtt_document){.set_by = {bytes_of(json_object_get(set_by, "role")),
                                                  bytes_of(json_object_get(set_by, "roleList"))}};
    rt_err err = rules_parse(json_object_get(value, "rules"), space, arena, document, why);
    return err ? err : patterns_parse(json_object_get(value, "permissions"), arena, document, why);
}
