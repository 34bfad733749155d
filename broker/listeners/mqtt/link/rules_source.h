// Brokers give the rules of a namespace to fronts that run alone (broker/mqtt_front).
//
// CALL    version, whether the front authenticates (a byte each), the digest of the rules that the
//         front has, how many of their bytes it has (varint), and the namespace
// ANSWER  the digest of the present rules, their size (varint), and a piece of them. The piece
//         follows the front's bytes if the digests are equal, and otherwise is the first one.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_RULES_SOURCE_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_RULES_SOURCE_H

#include "broker/listeners/mqtt/core/server.h"

// The handler's name. It is bound to no state machine, so the owner of any topic answers.
#define MQTT_RULES_HANDLER "mqtt.rules"

void mqtt_rules_source_open(struct mqtt_server *server);
void mqtt_rules_source_close(struct mqtt_server *server);

#endif
