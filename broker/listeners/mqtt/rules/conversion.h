// Converts between MQTT's messages and those of data topics. No I/O.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RULES_CONVERSION_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RULES_CONVERSION_H

#include "broker/listeners/mqtt/core/message.h"
#include "broker/listeners/mqtt/rules/rules.h"
#include "broker/service/handles/message.h"
#include "runtime/arena.h"

// The producers of shards have this name, followed by "tenant/namespace/" and more.
#define MQTT_PRODUCER_PREFIX "geminga.own.mqtt/"

// Memory for results. Zeroed at first, and used for many messages. A result borrows from it, from
// the arguments and from the rules, until the next conversion.
struct mqtt_conversion {  // private
    struct rt_arena arena;
    struct rt_buf properties, name, base64;
};
void mqtt_conversion_fini(struct mqtt_conversion *conversion);

// Feeds cannot read a message with very many properties, so a gateway refuses it.
enum { MQTT_PROPERTIES_MAX = 10000 };
bool mqtt_message_has_too_many_properties(const struct mqtt_message *message);

// `route` is that of the message's name. Sets `is_single`. The caller adds the sequence id.
void mqtt_message_to_broker(struct mqtt_conversion *conversion, const struct mqtt_route *route,
                            const struct mqtt_message *message, struct broker_message *out);

// `partition` is the full name of a partition, or of a non-partitioned data topic. Also accepts a
// message stored under former rules. Returns false if the message has no content, or no name that
// this topic may carry; the caller skips and counts it.
bool mqtt_message_from_broker(struct mqtt_conversion *conversion, const struct mqtt_rules *rules,
                              struct rt_bytes partition, const struct broker_message *message,
                              struct mqtt_message *out);

#endif
