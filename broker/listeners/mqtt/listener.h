// The MQTT listener's table entry (keys.c), and the steps of its life in a broker (listener.c).
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LISTENER_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LISTENER_H

#include "broker/service/listener.h"

extern const struct broker_listener_kind broker_mqtt_listener;

rt_err mqtt_listener_open(struct broker_listener *listener, struct rt_why *why);
rt_err mqtt_listener_open_loop(struct broker_listener *listener, struct broker_service *service,
                               struct rt_why *why);
rt_err mqtt_listener_listen(struct broker_listener *listener, struct broker_address *address,
                            struct rt_why *why);
void mqtt_listener_drain(struct broker_listener *listener, struct rt_task *drained);
void mqtt_listener_close(struct broker_listener *listener, struct rt_task *closed);
void mqtt_listener_close_loop(struct broker_listener *listener, struct broker_service *service,
                              struct rt_task *closed);
void mqtt_listener_destroy(struct broker_listener *listener);

#endif
