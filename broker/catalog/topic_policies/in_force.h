// The policies in force for a topic that need not be loaded: those of its record in the metadata
// and of __change_events (migration.h).
#ifndef GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_IN_FORCE_H
#define GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_IN_FORCE_H

#include "broker/catalog/topic_policies/topic_policies.h"

// As topic_policies_get with TOPIC_POLICIES_BOTH, but first reads the topic's record, and fails if
// that fails. The caller sets only `done`.
void topic_policies_get_in_force(struct topic_policies *policies, struct rt_loop *loop,
                                 const struct broker_name *topic, struct topic_policies_ask *ask);

#endif
