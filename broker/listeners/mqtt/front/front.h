// The front's interface to its host, which is a broker or the standalone front. The host fills in a
// struct mqtt_server for each loop, and gives each loop the rules of the ports' namespaces.
//
// From the server's `listener` the front uses the bind address, the certificate, the metrics and
// the connection limits. It never uses the server's `service`.
//
// Loop: the first, unless a function says otherwise.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_FRONT_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_FRONT_H

#include "broker/listeners/mqtt/core/server.h"
#include "broker/listeners/mqtt/link/caller.h"
#include "broker/listeners/mqtt/rules/rules.h"
#include "broker/service/net/net.h"

// Checks mqttListeners against the other keys.
rt_err mqtt_front_check(const struct broker_config *config, const struct mqtt_settings *settings,
                        struct rt_why *why);

// The ports and connections of all servers. The host listens, drains, closes and frees.
struct broker_net *mqtt_front_net_new(struct mqtt_server *servers);

// These three run on the server's loop. The close follows broker_net_close().
void mqtt_front_open(struct mqtt_server *server, const struct mqtt_caller *caller);
void mqtt_front_set_rules(struct mqtt_server *server, struct mqtt_rules *rules);  // holds them
void mqtt_front_close(struct mqtt_server *server);

#endif
