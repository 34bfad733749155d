#include "broker/listeners/mqtt/rules/rules.h"

#include <assert.h>

#include "broker/listeners/mqtt/rules/value.h"
#include "proto/mqtt/names.h"

// THE VALUE

static rt_err rule_author_access_check(const struct mqtt_rules *rules,
                                       struct broker_role_names setter,
                                       const struct mqtt_rule *rule, enum broker_action action) {
    const struct broker_access access = mqtt_rule_access(rule, action);
    struct broker_access_cache access_cache = {0};
    if (!rules->snapshot.authorizes) return RT_OK;
    rt_err err = broker_document_snapshot_check(&rules->snapshot, setter, &access_cache, &access);
    return broker_document_snapshot_allow_superuser(&rules->snapshot, setter, &access_cache, err);
}

// Fails with RT_EACCESS if the rule is suspended. A rule for the tenant's own topic does not depend
// on the role that set it, since any administrator could have.
static rt_err rule_check(const struct mqtt_rules *rules, struct broker_role_names setter,
                         const struct mqtt_rule *rule) {
    if (!rules->snapshot.space_exists) return RT_EACCESS;
    if (!rule->is_foreign) return RT_OK;
    rt_err err =
        rule->is_read ? rule_author_access_check(rules, setter, rule, BROKER_CONSUME) : RT_OK;
    return err || !rule->is_written ? err
                                    : rule_author_access_check(rules, setter, rule, BROKER_PRODUCE);
}

static rt_err rule_suspensions_update(const struct mqtt_rules *rules) {
    for (size_t i = 0; i <= rules->former_count; i++) {
        const struct mqtt_document *document = mqtt_rules_document(rules, i);
        for (size_t j = 0; j < document->rule_count; j++) {
            rt_err err = rule_check(rules, document->set_by, &document->rules[j]);
            if (err == RT_EAGAIN) return err;
            document->rules[j].is_suspended = err != RT_OK;
        }
    }
    return RT_OK;
}

bool mqtt_rules_are_outdated(const struct mqtt_rules *rules) {
    for (size_t i = 0; i <= rules->former_count; i++) {
        const struct mqtt_document *document = mqtt_rules_document(rules, i);
        for (size_t j = 0; j < document->rule_count; j++) {
            const struct mqtt_rule *rule = &document->rules[j];
            if (rule_check(rules, document->set_by, rule) ==
                (rule->is_suspended ? RT_OK : RT_EACCESS))
                return true;
        }
    }
    return false;
}

rt_err mqtt_rules_check_origin(const struct mqtt_rules *rules, const struct mqtt_rule *origin) {
    const struct mqtt_rule *fallback = &rules->document.rules[rules->document.rule_count - 1];
    if (rt_bytes_equal(origin->topic.tenant, fallback->topic.tenant)) return RT_OK;
    for (size_t i = 0; i <= rules->former_count; i++) {
        const struct mqtt_document *document = mqtt_rules_document(rules, i);
        for (size_t j = 0; j < document->rule_count; j++) {
            if (mqtt_rule_reads(&document->rules[j], origin->topic.full)) return RT_OK;
        }
    }
    const struct rt_bytes space = mqtt_rule_access(origin, BROKER_CONSUME).space;
    rt_err result = RT_EACCESS;
    for (size_t i = 0; result && i < rules->source_count; i++) {
        const struct mqtt_former_source *source = &rules->sources[i];
        if (!json_object_getn(source->spaces, (const char *)space.data, space.size)) continue;
        rt_err err = rule_author_access_check(rules, source->set_by, origin, BROKER_CONSUME);
        if (err != RT_EACCESS) result = err;
    }
    return result;
}

static size_t topic_index(const struct mqtt_rules *rules, struct rt_bytes name) {
    size_t i = 0;
    while (i < rules->topic_count && !rt_bytes_equal(rules->topics[i].name, name)) i++;
    return i;
}

static void rule_activate(struct mqtt_rules *rules, struct mqtt_rule *rule) {
    if (rule->is_suspended || rule->has_levels) return;
    size_t index = topic_index(rules, rule->topic.full);
    struct mqtt_data_topic *topic = &rules->topics[index];
    if (index == rules->topic_count) rules->topic_count++;
    topic->name = rule->topic.full;
    topic->is_read |= rule->is_read;
    topic->is_written |= rule->is_written;
    topic->may_create = !rule->is_foreign;
    rule->listed = topic;
}

rt_err mqtt_rules_new(json_t *snapshot, const struct broker_service *service,
                      struct mqtt_rules **rules, struct rt_why *why) {
    struct mqtt_rules *self = mqtt_rules_hold(RT_NEW(struct mqtt_rules));
    struct mqtt_document *document = &self->document;
    self->source = json_incref(snapshot);
    rt_err err = broker_document_snapshot_parse(snapshot, &self->snapshot)
                     ? rt_why_set(why, RT_EINVAL, "these are not the rules of a namespace")
                     : mqtt_document_parse(self->snapshot.document, self->snapshot.space,
                                           &self->arena, document, why);
    if (!err) {
        self->snapshot.service = service;
        self->former = mqtt_former_rules_parse(self->snapshot.document, self->snapshot.space,
                                               &self->arena, &self->former_count);
        self->sources = mqtt_former_sources_parse(self->snapshot.document, self->snapshot.space,
                                                  &self->arena, &self->source_count);
        err = rule_suspensions_update(self);
    }
    if (err) {
        mqtt_rules_drop(self);
        return err;
    }
    self->topics = rt_arena_zero(&self->arena, document->rule_count, sizeof(*self->topics));
    rule_activate(self, &document->rules[document->rule_count - 1]);
    for (size_t i = 0; i + 1 < document->rule_count; i++) rule_activate(self, &document->rules[i]);
    for (size_t i = 0; i < document->rule_count; i++)
        self->forwards_any |= document->rules[i].amq_topic;
    self->digest = mqtt_document_digest(document);
    *rules = self;
    return RT_OK;
}

struct mqtt_rules *mqtt_rules_hold(struct mqtt_rules *rules) {
    rules->refs++;
    return rules;
}

void mqtt_rules_drop(struct mqtt_rules *rules) {
    if (!rules) return;
    assert(rules->refs);
    if (--rules->refs) return;
    json_decref(rules->source);
    rt_arena_fini(&rules->arena);
    rt_free(rules);
}

void mqtt_rules_encode(const struct mqtt_rules *rules, struct rt_buf *out) {
    rt_json_print(rules->source, out);
}

rt_err mqtt_rules_decode(struct rt_bytes bytes, struct mqtt_rules **rules, struct rt_why *why) {
    json_t *snapshot = NULL;
    rt_err err = rt_json_parse(bytes, &snapshot, why);
    if (!err) err = mqtt_rules_new(snapshot, NULL, rules, why);
    json_decref(snapshot);
    return err;
}

struct rt_bytes mqtt_rules_space(const struct mqtt_rules *rules) {
    return rules->snapshot.space;
}

bool mqtt_rules_space_exists(const struct mqtt_rules *rules) {
    return rules->snapshot.space_exists;
}

uint32_t mqtt_rules_digest(const struct mqtt_rules *rules) {
    return rules->digest;
}

// DATA TOPICS

const struct mqtt_data_topic *mqtt_rules_topics(const struct mqtt_rules *rules, size_t *count) {
    *count = rules->topic_count;
    return rules->topics;
}

const struct mqtt_data_topic *mqtt_rules_find_topic(const struct mqtt_rules *rules,
                                                    struct rt_bytes name) {
    size_t index = topic_index(rules, name);
    return index < rules->topic_count ? &rules->topics[index] : NULL;
}

// The default topic may still have messages of any name from before a rule was set.
bool mqtt_rules_topic_can_match(const struct mqtt_rules *rules, const struct mqtt_data_topic *topic,
                                struct rt_bytes filter) {
    if (topic == rules->topics) return true;
    for (const struct mqtt_rule *rule = rules->document.rules; rule->filter.size; rule++) {
        if (rule->listed == topic && rule->is_read &&
            proto_mqtt_filters_overlap(rule->filter, filter))
            return true;
    }
    return false;
}

// AMQ.TOPIC

bool mqtt_rules_forward_any(const struct mqtt_rules *rules, bool by_default) {
    return rules->forwards_any || (by_default && !rules->snapshot.authorizes);
}

bool mqtt_name_is_forwarded(const struct mqtt_rules *rules, bool by_default, struct rt_bytes name) {
    const struct mqtt_rule *rule = mqtt_document_rule(&rules->document, name);
    if (mqtt_name_is_bridge_state(name)) return false;
    return rule->has_amq_topic ? rule->amq_topic : by_default && !rules->snapshot.authorizes;
}

// MAPPING

// Levels count from 1. A level that the name lacks is empty.
static struct rt_bytes level_of(struct rt_bytes name, unsigned number) {
    struct proto_mqtt_levels levels = {.rest = name};
    for (struct rt_bytes level; proto_mqtt_next_level(&levels, &level);) {
        if (--number == 0) return level;
    }
    return RT_BYTES_LITERAL("");
}

static bool fits_topic_name(struct rt_bytes level) {
    for (size_t i = 0; i < level.size; i++) {
        uint8_t c = level.data[i], lower = c | ('a' - 'A');
        if (!(lower >= 'a' && lower <= 'z') && !(c >= '0' && c <= '9') && !strchr("-_.=:", c))
            return false;
    }
    return level.size > 0;
}

// The levels of a device's name must not expand to a system topic, a partition or another rule's
// topic.
static rt_err topic_expand(const struct mqtt_rules *rules, struct rt_bytes name,
                           struct mqtt_route *route) {
    struct rt_buf *text = &route->topic_text;
    struct rt_bytes rest = route->rule->topic.full;
    struct broker_name topic;
    rt_buf_clear(text);
    while (rest.size && text->size <= BROKER_NAME_MAX) {
        unsigned number = mqtt_level_reference_parse(&rest);
        const struct rt_bytes piece =
            number ? level_of(name, number)
                   : RT_BYTES(rest.data, strcspn((const char *)rest.data, "{"));
        if (number && !fits_topic_name(piece)) return RT_EINVAL;
        if (!number) rest = rt_bytes_skip(rest, piece.size);
        rt_buf_append(text, piece);
    }
    rt_buf_append(text, RT_BYTES("", 1));
    route->topic = RT_BYTES(text->data, text->size - 1);
    if (broker_name_parse(route->topic, &topic) || !mqtt_topic_can_hold_data(&topic))
        return RT_EINVAL;
    return mqtt_rules_find_topic(rules, route->topic) ? RT_EINVAL : RT_OK;
}

static struct rt_bytes ordering_key_of(struct rt_bytes name, struct mqtt_route *route) {
    const struct mqtt_rule *rule = route->rule;
    if (rule->order_level_count == 0) return name;
    if (rule->order_level_count == 1) return level_of(name, rule->order_levels[0]);
    rt_buf_clear(&route->key_text);
    for (size_t i = 0; i < rule->order_level_count; i++) {
        if (i) rt_buf_append(&route->key_text, RT_BYTES_LITERAL("/"));
        rt_buf_append(&route->key_text, level_of(name, rule->order_levels[i]));
    }
    return rt_buf_bytes(&route->key_text);
}

rt_err mqtt_rules_route(const struct mqtt_rules *rules, struct rt_bytes name,
                        struct mqtt_route *route) {
    const struct mqtt_rule *rule = route->rule = mqtt_document_rule(&rules->document, name);
    if (!rule->is_written || rule->is_suspended || mqtt_name_is_reserved(name)) return RT_EACCESS;
    route->topic = rule->topic.full;
    route->listed = rule->listed;
    route->allows_batches = rule->allows_batches;
    route->has_ordering_key = rule->order_level_count > 0;
    route->ordering_key = ordering_key_of(name, route);
    return rule->has_levels ? topic_expand(rules, name, route) : RT_OK;
}

void mqtt_route_fini(struct mqtt_route *route) {
    rt_buf_fini(&route->topic_text);
    rt_buf_fini(&route->key_text);
}
