// A namespace's earlier rules, which still apply to the messages stored under them. README.md has
// the format. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RULES_FORMER_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RULES_FORMER_H

#include "broker/listeners/mqtt/rules/document.h"
#include "broker/service/handles/message.h"

enum { MQTT_FORMER_RULES_MAX = 64 };

struct mqtt_former_rules {
    struct mqtt_document document;
    uint64_t until_ms;
    const json_t *ends;  // may be NULL
};

// Returns the valid former rules of a stored document, oldest first. They borrow from the document
// and the arena.
struct mqtt_former_rules *mqtt_former_rules_parse(const json_t *document, struct rt_bytes space,
                                                  struct rt_arena *arena, size_t *count);
// Whether the message was stored before these rules were replaced.
bool mqtt_former_rules_cover(const struct mqtt_former_rules *former, struct rt_bytes topic,
                             uint32_t partition, const struct broker_message *message);

// Adds the document's present rules to its former ones, and returns a reference to the new item.
json_t *mqtt_former_rules_add(json_t *document, uint64_t now_ms);
// Finds the document's copy of `item`, if it still has one, and sets its `ends`.
void mqtt_former_rules_set_ends(json_t *document, const json_t *item, json_t *ends);
// Drops the oldest items, but keeps their sources, until the document is within its limits or no
// item is left. Returns how many it dropped.
size_t mqtt_former_rules_trim(json_t *document, struct rt_bytes space, size_t bytes_max);

// What remains of the dropped former rules that one role had set.
struct mqtt_former_source {
    struct broker_role_names set_by;
    json_t *spaces;  // its keys are the other namespaces that the items read; may be NULL
};
// Like mqtt_former_rules_parse().
struct mqtt_former_source *mqtt_former_sources_parse(const json_t *document, struct rt_bytes space,
                                                     struct rt_arena *arena, size_t *count);

#endif
