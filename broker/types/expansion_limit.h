// How far a compressed entry of a Pulsar producer may expand when it is converted for Kafka
// clients.
#ifndef GEMINGA_BROKER_TYPES_EXPANSION_LIMIT_H
#define GEMINGA_BROKER_TYPES_EXPANSION_LIMIT_H

#include "runtime/account.h"

// For `pulsar_plain_max` of broker_form_scratch. A conversion has the payload about three times,
// for one callback. The budget of state is the one that grows with the machine.
static inline size_t broker_expansion_max(const struct rt_loop *loop) {
    return rt_budget_room(rt_state_budget(loop, NULL)) / 3;
}

#endif
