// Whether the broker may copy messages to another topic where no client asks for it.
//
// Loop: any; it reads that loop's copy of the rules.
#ifndef GEMINGA_BROKER_AUTH_COPIES_H
#define GEMINGA_BROKER_AUTH_COPIES_H

#include "runtime/bytes.h"

struct broker_auth;

// Returns whether each client that a Deny keeps from reading `source` is also kept from reading
// `target`. Both are full names. An empty `target` is a destination that no Deny can protect. The
// result is false while the rules are not known, and is valid until their generation changes.
bool broker_copy_keeps_denials(const struct broker_auth *auth, struct rt_bytes source,
                               struct rt_bytes target);

#endif
