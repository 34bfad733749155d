// The configs that a topic can have: their types, limits and defaults. They are stored as
// properties (broker/config/log_configs.h). Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_CONFIG_TABLE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_CONFIG_TABLE_H

#include "broker/listeners/kafka/topics/config_resources.h"
#include "broker/service/survey.h"

enum { KAFKA_CONFIG_VALUE_MAX = 4096, KAFKA_TOPIC_CONFIGS = 38 };

// From where a topic gets its configs.
struct kafka_config_layers {
    size_t message_bytes_max;  // of the broker
    const struct broker_defaults_query *defaults;
    const json_t *properties, *space_properties;  // each may be NULL
};
// Returns KAFKA_TOPIC_CONFIGS items.
struct kafka_config *kafka_topic_configs(const struct kafka_config_layers *layers,
                                         struct rt_arena *arena);
// Returns the name of the broker config that holds this config's default, or NULL if there is none.
const char *kafka_config_broker_name(size_t index);
const char *kafka_config_name(size_t index);
// Returns as much of a client's config name as an error message may quote.
const char *kafka_config_name_quote(struct rt_bytes name, struct rt_arena *arena);

// Puts the properties that the changes set into `patch`, and JSON's null for those that they
// remove. `properties` are the present ones; they and `space_properties` may be NULL. On RT_EINVAL,
// `why` has a text for the client.
rt_err kafka_configs_patch(const json_t *space_properties, const json_t *properties,
                           const struct kafka_config_change *changes, size_t count, json_t *patch,
                           struct rt_why *why);
void kafka_configs_patch_remove_all(json_t *patch);

#endif
