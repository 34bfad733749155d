// Answers the admin API: subjects and their versions for the console, and decoding.h.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_OPERATING_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_OPERATING_H

#include "broker/service/operator_call.h"

void registry_operating_dispatch(struct broker_operator_door *door,
                                 struct broker_operator_call *passed);

#endif
