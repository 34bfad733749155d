// admin_is_denied is also true while the rules cannot be read. This tells the two cases apart.
#ifndef GEMINGA_BROKER_HTTP_CALL_KNOWN_RULES_H
#define GEMINGA_BROKER_HTTP_CALL_KNOWN_RULES_H

#include "broker/http/call/call.h"

// For the topic with this full name. Returns false after refusing the call with 503.
bool admin_rules_are_known(struct admin_call *call, struct rt_bytes topic);

#endif
