// The functions of the listener's table entry (broker/service/listener.h): its ports, start and
// stop.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_PORTS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_PORTS_H

#include "broker/service/listener.h"

rt_err kafka_listener_open(struct broker_listener *listener, struct rt_why *why);
rt_err kafka_listener_open_loop(struct broker_listener *listener, struct broker_service *service,
                                struct rt_why *why);
rt_err kafka_listener_listen(struct broker_listener *listener, struct broker_address *address,
                             struct rt_why *why);
void kafka_listener_drain(struct broker_listener *listener, struct rt_task *drained);
void kafka_listener_close(struct broker_listener *listener, struct rt_task *closed);
void kafka_listener_close_loop(struct broker_listener *listener, struct broker_service *service,
                               struct rt_task *closed);
void kafka_listener_destroy(struct broker_listener *listener);

#endif
