// Checks of the configs of tiered storage against each other and the cluster. They take effect in
// broker/features/offload. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_TIER_CONFIGS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_TIER_CONFIGS_H

#include "broker/service/survey.h"

// `present` are the topic's properties, or NULL for a new topic, and `patch` is the result of
// kafka_configs_patch(). On RT_EINVAL, `why` has a text for the client.
rt_err kafka_tier_configs_check(const struct broker_defaults_query *defaults,
                                const json_t *space_properties, const json_t *present,
                                const json_t *patch, struct rt_why *why);

#endif
