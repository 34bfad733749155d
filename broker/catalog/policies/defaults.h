// The broker's defaults in the form of policies. They answer requests for the applied policy when
// neither the topic nor its namespace sets one.
#ifndef GEMINGA_BROKER_CATALOG_POLICIES_DEFAULTS_H
#define GEMINGA_BROKER_CATALOG_POLICIES_DEFAULTS_H

#include "broker/catalog/policies/policies.h"
#include "broker/config/config.h"

// Returns the policy's default, or NULL if it has none. `settings` are those of a topic without
// policies.
json_t *broker_policy_default(const struct broker_policy *policy,
                              const struct broker_settings *settings,
                              const struct broker_config *config);

#endif
