// How far a compressed entry of a Pulsar producer may expand when it is converted for Kafka
// clients.
#ifndef GEMINGA_BROKER_TYPES_EXPANSION_LIMIT_H
#define GEMINGA_BROKER_TYPES_EXPANSION_LIMIT_H

#include "runtime/account.h"

// Returns the limit for `pulsar_plain_max` of broker_form_scratch. A conversion holds about three
// copies of the payload, during one callback. The state budget is used because it grows with the
// machine.
static inline size_t broker_expansion_max(const struct rt_loop *loop) {
    return rt_budget_room(rt_state_budget(loop, NULL)) / 3;
}

#endif
