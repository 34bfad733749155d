#include "broker/listeners/mqtt/rules/former.h"

#define FORMER_RULES "formerRules"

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

size_t mqtt_former_rules_trim(json_t *document, size_t bytes_max) {
    json_t *list = json_object_get(document, FORMER_RULES);
    size_t dropped = 0, bytes = json_dumpb(document, NULL, 0, JSON_COMPACT);
    for (; json_array_size(list) > (bytes > bytes_max ? 0 : MQTT_FORMER_RULES_MAX); dropped++) {
        bytes -= json_dumpb(json_array_get(list, 0), NULL, 0, JSON_COMPACT);
        json_array_remove(list, 0);
    }
    if (!json_array_size(list)) json_object_del(document, FORMER_RULES);
    return dropped;
}
