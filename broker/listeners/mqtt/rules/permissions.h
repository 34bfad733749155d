// What a device may do: by the namespace's patterns, or without them by the grants on the data
// topics. Decisions are immediate, and keep nothing for a device. Names and filters are valid.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RULES_PERMISSIONS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RULES_PERMISSIONS_H

#include "broker/listeners/mqtt/rules/rules.h"

struct mqtt_actor {
    struct rt_bytes client, role;  // role empty: none
    // broker_role_list_bytes() of the principal's `lists.client`, which a token with several roles
    // has; empty: none. A session stores it beside its role.
    struct rt_bytes role_list;
};

// Whether every device may connect, subscribe and receive, because authorization is off.
bool mqtt_rules_allow_all(const struct mqtt_rules *rules);

// A front asks again for each connection when the rules have changed.
bool mqtt_may_connect(const struct mqtt_rules *rules, const struct mqtt_actor *actor);
// Also for a will, at CONNECT and when it is due. Even without authorization it refuses names below
// $SYS and $share, and names that only come from Pulsar.
bool mqtt_may_publish(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                      struct rt_bytes name);
// Whether the name's rule refuses every device for now, whatever its permissions.
bool mqtt_name_is_suspended(const struct mqtt_rules *rules, struct rt_bytes name);
// `filter` may begin with "$share/NAME/".
bool mqtt_may_subscribe(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                        struct rt_bytes filter);
// Asked before each message is sent: live, from an inbox, retained, or of a shared group.
bool mqtt_may_receive(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                      struct rt_bytes name);

#endif
