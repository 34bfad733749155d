// Decides whether the broker may, on its own initiative, copy messages to another topic.
//
// Loop: any; it reads that loop's copy of the rules.
#ifndef GEMINGA_BROKER_AUTH_COPIES_H
#define GEMINGA_BROKER_AUTH_COPIES_H

#include "runtime/bytes.h"

struct broker_auth;

// Returns whether every client that a Deny bars from reading `source` is also barred from reading
// `target`. Both are full topic names. An empty `target` is a destination that no Deny can protect.
// Returns false while the rules are not known. The result is valid until the rules' generation
// changes.
bool broker_copy_keeps_denials(const struct broker_auth *auth, struct rt_bytes source,
                               struct rt_bytes target);

#endif
