// Acts on the results of broker/service/resolve.h: redirects the call, or posts to the other
// broker.
#ifndef GEMINGA_BROKER_HTTP_CALL_LOCATION_H
#define GEMINGA_BROKER_HTTP_CALL_LOCATION_H

#include "broker/http/call/call.h"
#include "broker/service/resolve.h"

// Redirects the call to another broker, as admin_redirect does.
void admin_redirect_to(struct admin_call *call, const struct broker_location *location);

// `refusal` is NULL on success. After a refusal, the other broker may still have done the work.
typedef void admin_posted_fn(struct admin_call *call, const char *refusal, struct rt_bytes answer);
// Posts a part of the client's request to another broker, which grants it the rights of the client.
// `body` is borrowed until `done`. A call can have one request under way.
void admin_post_to(struct admin_call *call, const struct broker_location *location,
                   const char *path, struct rt_bytes body, admin_posted_fn *done);

#endif
