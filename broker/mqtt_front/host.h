// The host of a front that runs alone, on all loops of a machine.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_MQTT_FRONT_HOST_H
#define GEMINGA_BROKER_MQTT_FRONT_HOST_H

#include "broker/mqtt_front/config.h"
#include "runtime/machine.h"

struct mqtt_host;

// Reads the authentication keys, which blocks. `config` has passed mqtt_host_config_resolve(), and
// is borrowed.
rt_err mqtt_host_open(struct rt_machine *machine, const struct mqtt_host_config *config,
                      struct mqtt_host **opened, struct rt_why *why);
// Opens the ports. `name` and `address` are as `host` and `address` of mqtt_ports_listen().
rt_err mqtt_host_listen(struct mqtt_host *host, const char *name, struct broker_address *address,
                        struct rt_why *why);
uint16_t mqtt_host_web_port(const struct mqtt_host *host);  // 0: none
// Called after mqtt_host_listen(). Closes the connections gradually, and defers `closed` when the
// host is freed.
void mqtt_host_close(struct mqtt_host *host, struct rt_task *closed);

#endif
