// The token bucket of topics, for listeners that limit the rates of clients. Pure.
#ifndef GEMINGA_BROKER_SERVICE_RATES_H
#define GEMINGA_BROKER_SERVICE_RATES_H

#include "broker/topic/rate.h"

#endif
