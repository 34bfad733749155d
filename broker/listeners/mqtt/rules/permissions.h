// What a device may do. Any denial wins: from Mosquitto ACL lines, the namespace's patterns, or a
// Kafka ACL on the data topic. Otherwise the first of these that mentions the role decides:
// Mosquitto ACL lines, the patterns, the ACLs and grants on the data topic. Decisions are
// immediate. Names and filters must be valid.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RULES_PERMISSIONS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RULES_PERMISSIONS_H

#include "broker/listeners/mqtt/core/message.h"
#include "broker/listeners/mqtt/rules/rules.h"
#include "broker/service/documents/snapshot.h"

struct mqtt_actor {
    struct rt_bytes client, role;  // role empty: none
    // The roles of a token that has several, as broker_role_list_bytes() of the principal's
    // `lists.client`. Otherwise empty. A session stores it beside its role.
    struct rt_bytes role_list;
    // NULL in a gateway, where only patterns and grants count, and no stored rule or user.
    struct broker_access_cache *access_cache;
};

// Whether every device may connect, subscribe and receive, because authorization is off.
bool mqtt_rules_allow_all(const struct mqtt_rules *rules);
// Whether the name's rule refuses every device for now, whatever its permissions.
bool mqtt_name_is_suspended(const struct mqtt_rules *rules, struct rt_bytes name);

// Fails with RT_EACCESS if the device is refused. With an access cache, fails with RT_EAGAIN if the
// stored rules are not known.

rt_err mqtt_check_connect(const struct mqtt_rules *rules, const struct mqtt_actor *actor);
// Also used for a will, when it is due. Even without authorization it refuses reserved names
// (document.h), and names that only come from Pulsar.
rt_err mqtt_check_publish(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                          struct rt_bytes name);
// Called at CONNECT. Under Mosquitto ACL lines or patterns every will is accepted, as in Mosquitto.
// A bridge's state message is accepted too, even without the right to publish.
rt_err mqtt_check_will(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                       struct rt_bytes name);
// `filter` may begin with "$share/NAME/". It may match more than the device may receive.
rt_err mqtt_check_subscribe(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                            struct rt_bytes filter);
// Asked before each message is sent: live, from an inbox, retained, or of a shared group. The data
// topic that counts is the message's origin, whatever its name maps to today.
rt_err mqtt_check_delivery(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                           const struct mqtt_message *message);

#endif
