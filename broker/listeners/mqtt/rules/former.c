#include "broker/listeners/mqtt/rules/former.h"

#include "broker/json.h"
#include "runtime/mem.h"

#define FORMER_RULES "formerRules"

enum { RECENT = 8 };  // lists that get room first, because a feed may not have read their messages

static uint64_t until_of(const json_t *item) {
    return (uint64_t)json_integer_value(json_object_get(item, "until"));
}

struct mqtt_former_rules *mqtt_former_rules_parse(const json_t *document, struct rt_bytes space,
                                                  struct rt_arena *arena, size_t *count) {
    const json_t *list = json_object_get(document, FORMER_RULES);
    struct mqtt_former_rules *all = rt_arena_zero(arena, json_array_size(list), sizeof(*all));
    *count = 0;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        struct mqtt_former_rules former = {.until_ms = until_of(item),
                                           .ends = json_object_get(item, "ends")};
        if (!mqtt_document_parse(item, space, arena, &former.document, NULL))
            all[(*count)++] = former;
    }
    return all;
}

// A producer chooses its publish time, so that counts only where the end is not known.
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
    if (!json_is_array(json_object_get(document, FORMER_RULES)))
        json_object_set_new(document, FORMER_RULES, json_array());
    json_array_append(json_object_get(document, FORMER_RULES), item);
    return item;
}

void mqtt_former_rules_set_ends(json_t *document, const json_t *item, json_t *ends) {
    const json_t *list = json_object_get(document, FORMER_RULES);
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *stored = json_array_get(list, i);
        if (json_equal(stored, item)) json_object_set(stored, "ends", ends);
    }
}

// Adds the item's topics that may lie in another namespace, each with the item's setter, to the
// keys of `origins`. Returns whether one is new.
static bool origins_add(const json_t *item, json_t *origins) {
    const json_t *rules = json_object_get(item, "rules");
    const json_t *setter = json_object_get(item, "rulesSetBy");
    const size_t known = json_object_size(origins);
    struct rt_buf key = {0};
    for (size_t i = 0; i < json_array_size(rules); i++) {
        const json_t *rule = json_array_get(rules, i);
        const char *topic = json_string_value(json_object_get(rule, "topic")),
                   *direction = json_string_value(json_object_get(rule, "direction"));
        if (!topic || !strchr(topic, '/') || (direction && strcmp(direction, "to-pulsar") == 0))
            continue;
        rt_buf_clear(&key);
        if (json_is_object(setter)) broker_json_print(setter, &key);
        rt_buf_append(&key, rt_bytes_of(topic));
        json_object_setn_new(origins, (const char *)key.data, key.size, json_null());
    }
    rt_buf_fini(&key);
    return json_object_size(origins) > known;
}

static size_t item_drop(json_t *list, size_t index) {
    const size_t bytes = json_dumpb(json_array_get(list, index), NULL, 0, JSON_COMPACT);
    json_array_remove(list, index);
    return bytes;
}

// A session may hold a message for any time, and its origin in another namespace can be judged only
// while some list names it. So the last such list stays while there is room.
size_t mqtt_former_rules_trim(json_t *document, size_t bytes_max) {
    json_t *list = json_object_get(document, FORMER_RULES), *origins = json_object();
    const size_t count = json_array_size(list);
    size_t bytes = json_dumpb(document, NULL, 0, JSON_COMPACT), kept = 0;
    bool *has_origin = rt_alloc_zero(count + 1, sizeof(*has_origin));
    for (size_t i = count; i-- > 0;) has_origin[i] = origins_add(json_array_get(list, i), origins);
    for (size_t i = 0; i + (bytes > bytes_max ? RECENT : MQTT_FORMER_RULES_MAX) < count; i++) {
        if (has_origin[i])
            kept++;
        else
            bytes -= item_drop(list, kept);
    }
    rt_free(has_origin);
    json_decref(origins);
    while (bytes > bytes_max && json_array_size(list)) bytes -= item_drop(list, 0);
    const size_t left = json_array_size(list);
    if (!left) json_object_del(document, FORMER_RULES);
    return count - left;
}
