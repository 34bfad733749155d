// Pulsar's binary protocol as an entry in the table of listeners. It is always on, and its keys are
// among Pulsar's own in broker/config.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_FRONT_ROW_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_FRONT_ROW_H

#include "broker/service/listener.h"

extern const struct broker_listener_kind broker_pulsar_listener;

#endif
