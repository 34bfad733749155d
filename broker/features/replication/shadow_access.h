// A shadow topic whose source belongs to another tenant reads with the permission of the role that
// has created it (BROKER_SHADOW_ROLE). While this role may not consume from the source, the shadow
// topic is closed, and is loaded only to be deleted. Its subscriptions stay as they are.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_SHADOW_ACCESS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_SHADOW_ACCESS_H

#include "broker/auth/auth.h"
#include "broker/topic/topic.h"

// Called once, before the first topic is loaded. `auth` is borrowed while the topics exist.
void broker_shadow_access_start(struct broker_topics *topics, const struct broker_auth *auth);
// Returns the `auth` of broker_shadow_access_start, or NULL if it was not given.
const struct broker_auth *broker_topics_auth(const struct broker_topics *topics);

#endif
