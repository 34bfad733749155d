// AMQP's entry in the table of listeners.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LISTENER_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LISTENER_H

#include "broker/service/listener.h"

extern const struct broker_listener_kind broker_amqp_listener;

#endif
