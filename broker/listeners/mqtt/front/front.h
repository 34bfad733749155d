// The front as its host sees it. The host is a broker or the front that runs alone. It fills in a
// struct mqtt_server for each loop, and tells each loop the rules of the ports' namespaces.
//
// Of `listener` the front uses the bind address, the certificate, the metrics and the limits of
// connections. It never uses `service`.
//
// Loop: the first, unless a function says otherwise.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_FRONT_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_FRONT_H

#include "broker/listeners/mqtt/core/server.h"
#include "broker/listeners/mqtt/link/caller.h"
#include "broker/listeners/mqtt/rules/rules.h"

struct mqtt_ports;

// Checks mqttListeners against the other keys.
RT_CHECK
rt_err mqtt_front_check(const struct broker_config *config, const struct mqtt_settings *settings,
                        struct rt_why *why);

// These three run on the server's loop. The close follows the stop of the ports.
void mqtt_front_open(struct mqtt_server *server, const struct mqtt_caller *caller);
void mqtt_front_set_rules(struct mqtt_server *server, struct mqtt_rules *rules);  // holds them
void mqtt_front_close(struct mqtt_server *server, struct rt_task *closed);

struct mqtt_ports *mqtt_ports_new(struct mqtt_server *servers);
// Opens the endpoints, which may block. `address` gets the first port and the URLs of all, with
// `host` for a wildcard; its texts live as long as the ports. A stop follows an error, too.
RT_CHECK
rt_err mqtt_ports_listen(struct mqtt_ports *ports, const char *host, struct broker_address *address,
                         struct rt_why *why);
// Closes the ports and the connections of all loops, and then defers `stopped`. A gradual stop
// spreads the closes over time, and answers requests in flight first. Another stop may follow.
void mqtt_ports_stop(struct mqtt_ports *ports, bool is_gradual, struct rt_task *stopped);
void mqtt_ports_free(struct mqtt_ports *ports);

#endif
