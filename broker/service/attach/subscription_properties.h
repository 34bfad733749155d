// The properties that a consumer names for its subscription. As in Pulsar they are stored with a
// new subscription, and change no existing one. There is one exception: an existing subscription
// without properties and consumers takes properties with a setting of queues. It may have been made
// by geo-replication, or just before a crash. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_SUBSCRIPTION_PROPERTIES_H
#define GEMINGA_BROKER_SERVICE_ATTACH_SUBSCRIPTION_PROPERTIES_H

#include "broker/topic/subscription.h"

// A zeroed struct has no properties.
struct subscription_properties {
    struct proto_ml_property *pairs;
    size_t count;
    bool has_setting;  // of queues
    struct rt_arena arena;
};

// Fails with RT_EINVAL if the properties are too large, are not valid UTF-8, or have an invalid
// queue setting.
rt_err subscription_properties_check(const struct proto_pulsar_property *pairs, size_t count,
                                     struct rt_why *why);
void subscription_properties_copy(struct subscription_properties *self,
                                  const struct proto_pulsar_property *pairs, size_t count);
void subscription_properties_fini(struct subscription_properties *self);
// Returns false if the properties name another filter than the subscription has.
bool subscription_properties_apply(const struct subscription_properties *self,
                                   struct broker_subscription *subscription, bool is_new);

#endif
