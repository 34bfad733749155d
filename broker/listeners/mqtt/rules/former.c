#include "broker/listeners/mqtt/rules/former.h"

#include "runtime/json/json.h"

#define FORMER_RULES "formerRules"
#define FORMER_SOURCES "formerSources"

static json_t *json_list_ensure(json_t *document, const char *key) {
    if (!json_is_array(json_object_get(document, key)))
        json_object_set_new(document, key, json_array());
    return json_object_get(document, key);
}

static uint64_t valid_until_ms_of(const json_t *item) {
    return (uint64_t)json_integer_value(json_object_get(item, "until"));
}

struct mqtt_former_rules *mqtt_former_rules_parse(const json_t *document, struct rt_bytes space,
                                                  struct rt_arena *arena, size_t *count) {
    const json_t *list = json_object_get(document, FORMER_RULES);
    struct mqtt_former_rules *all = rt_arena_zero(arena, json_array_size(list), sizeof(*all));
    *count = 0;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        struct mqtt_former_rules former = {.until_ms = valid_until_ms_of(item),
                                           .ends = json_object_get(item, "ends")};
        if (!mqtt_document_parse(item, space, arena, &former.document, NULL))
            all[(*count)++] = former;
    }
    return all;
}

// Compares publish times only if the partition's end is unknown, since producers choose those
// times.
bool mqtt_former_rules_cover(const struct mqtt_former_rules *former, struct rt_bytes topic,
                             uint32_t partition, const struct broker_message *message) {
    const json_t *ends = json_object_getn(former->ends, (const char *)topic.data, topic.size);
    const json_t *end = json_array_get(ends, partition);
    if (ends && !end) return false;  // the partition was created later
    if (!json_is_array(end)) return message->publish_time_ms <= former->until_ms;
    json_int_t ledger = json_integer_value(json_array_get(end, 0));
    if (message->id.ledger != ledger) return message->id.ledger < ledger;
    return message->id.entry <= json_integer_value(json_array_get(end, 1));
}

json_t *mqtt_former_rules_add(json_t *document, uint64_t now_ms) {
    json_t *item =
        json_pack("{s:O*,s:O*,s:I}", "rules", json_object_get(document, "rules"), "rulesSetBy",
                  json_object_get(document, "rulesSetBy"), "until", (json_int_t)now_ms);
    json_array_append(json_list_ensure(document, FORMER_RULES), item);
    return item;
}

void mqtt_former_rules_set_ends(json_t *document, const json_t *item, json_t *ends) {
    const json_t *list = json_object_get(document, FORMER_RULES);
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *stored = json_array_get(list, i);
        if (json_equal(stored, item)) json_object_set(stored, "ends", ends);
    }
}

// SOURCES

struct mqtt_former_source *mqtt_former_sources_parse(const json_t *document, struct rt_bytes space,
                                                     struct rt_arena *arena, size_t *count) {
    const json_t *list = json_object_get(document, FORMER_SOURCES);
    struct mqtt_former_source *all = rt_arena_zero(arena, json_array_size(list), sizeof(*all));
    *count = 0;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        struct mqtt_document parsed;
        if (!mqtt_document_parse(item, space, arena, &parsed, NULL))
            all[(*count)++] =
                (struct mqtt_former_source){parsed.set_by, json_object_get(item, "namespaces")};
    }
    return all;
}

// Returns the set of namespaces read by the rules that the role `setter` set. `setter` may be NULL.
static json_t *setter_namespaces_ensure(json_t *document, json_t *setter) {
    json_t *list = json_list_ensure(document, FORMER_SOURCES);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *known = json_object_get(json_array_get(list, i), "rulesSetBy");
        json_t *spaces = json_object_get(json_array_get(list, i), "namespaces");
        if (json_is_object(spaces) && (known == setter || json_equal(known, setter))) return spaces;
    }
    json_t *spaces = json_object();
    json_array_append_new(list,
                          json_pack("{s:O*,s:o}", "rulesSetBy", setter, "namespaces", spaces));
    return spaces;
}

// Remembers which namespaces dropped rules read, since a session may hold a message indefinitely.
// To check that message's permission, a shard needs the grants of its source namespace. For another
// tenant's namespace it also needs the role that set the rule.
static void dropped_rules_keep_sources(json_t *document, struct rt_bytes space,
                                       const json_t *item) {
    struct rt_arena arena = {0};
    struct mqtt_document former;
    json_t *spaces = NULL;
    const bool is_valid = !mqtt_document_parse(item, space, &arena, &former, NULL);
    for (size_t i = 0; is_valid && i < former.rule_count; i++) {
        const struct rt_bytes source = mqtt_rule_access(&former.rules[i], BROKER_LOOKUP).space;
        if (!former.rules[i].is_read || rt_bytes_equal(source, space)) continue;
        if (!spaces)
            spaces = setter_namespaces_ensure(document, json_object_get(item, "rulesSetBy"));
        json_object_setn_new(spaces, (const char *)source.data, source.size, json_true());
    }
    rt_arena_fini(&arena);
}

// TRIMMING

static size_t json_size_of(const json_t *value) {
    return json_dumpb(value, NULL, 0, JSON_COMPACT);
}

// Dropping an item can add to the sources, so the size is measured again after each round.
size_t mqtt_former_rules_trim(json_t *document, struct rt_bytes space, size_t bytes_max) {
    json_t *list = json_object_get(document, FORMER_RULES);
    const size_t count = json_array_size(list);
    size_t left = count, bytes;
    while (left && ((bytes = json_size_of(document)) > bytes_max || left > MQTT_FORMER_RULES_MAX)) {
        for (; left && (bytes > bytes_max || left > MQTT_FORMER_RULES_MAX); left--) {
            bytes -= json_size_of(json_array_get(list, 0));
            dropped_rules_keep_sources(document, space, json_array_get(list, 0));
            json_array_remove(list, 0);
        }
    }
    if (!left) json_object_del(document, FORMER_RULES);
    return count - left;
}
