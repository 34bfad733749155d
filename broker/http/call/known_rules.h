// Distinguishes a real denial from unreadable rules. admin_is_denied returns true for both.
#ifndef GEMINGA_BROKER_HTTP_CALL_KNOWN_RULES_H
#define GEMINGA_BROKER_HTTP_CALL_KNOWN_RULES_H

#include "broker/http/call/call.h"

// Checks that the rules for the topic with this full name can be read. Returns false after refusing
// the call with 503.
bool admin_rules_are_known(struct admin_call *call, struct rt_bytes topic);

#endif
