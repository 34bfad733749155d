// The feature `holders` protects the holder: the subscription in a mover's target topic that
// retains the copies. Without it the copies would be trimmed, although their originals are
// acknowledged.
//
// A mover is connected only while its holder exists. If the holder is deleted, the mover must
// reconnect, which recreates it. A holder of dead letters is marked by a numeric cursor property,
// because it may have no consumer for months. On a replicated topic it is replicated.
//
// Loop: the target's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_HOLDERS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_HOLDERS_H

#include "broker/topic/subscription.h"

// Whether the subscription is the one that keeps the dead letters of its topic, if there are any.
bool queue_holds_dead_letters(const struct broker_subscription *subscription);
// Whether the durable subscription holds dead letters, or a mover may add a copy at any time. Then
// it must not be deleted as unused.
bool queue_holder_is_needed(const struct broker_subscription *subscription);

#endif
