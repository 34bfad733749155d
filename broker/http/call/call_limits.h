// Limits on the calls of roles that are not superusers. They keep connections and memory free for
// probes, metrics and superusers. Private to broker/http.
#ifndef GEMINGA_BROKER_HTTP_CALL_CALL_LIMITS_H
#define GEMINGA_BROKER_HTTP_CALL_CALL_LIMITS_H

#include "broker/http/call/call.h"

// Checks the limits for a call whose role is known. Returns false after refusing it.
bool admin_call_is_within_limits(struct admin_call *call);

#endif
