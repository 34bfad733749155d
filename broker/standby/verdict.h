// What the status of a pair (README.md) means for an operator. Pure.
#ifndef GEMINGA_BROKER_STANDBY_VERDICT_H
#define GEMINGA_BROKER_STANDBY_VERDICT_H

#include "runtime/json/json.h"

// Changes three members of the status. `cut` becomes null unless a standby can be promoted at it.
// `bytesBehind` becomes null while the partner is silent. `problem` stays empty only if there is no
// pair, or a standby follows, has a recent cut, and lacks no bookie.
void standby_verdict_add(json_t *status);

bool standby_status_has_role(const json_t *status, const char *role);  // also of `partner`

#endif
