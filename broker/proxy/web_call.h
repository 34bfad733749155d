// An HTTP request to the proxy, from its authentication to the end of its reply.
#ifndef GEMINGA_BROKER_PROXY_WEB_CALL_H
#define GEMINGA_BROKER_PROXY_WEB_CALL_H

#include "broker/proxy/login.h"
#include "runtime/http/http.h"

struct proxy_call;
typedef void proxy_call_fn(struct proxy_call *call);

// A call lies in the request's arena, at the start of its route's struct.
struct proxy_call {
    struct proxy_shard *shard;
    struct rt_http_request *request;
    const char *role;      // NULL: the client was not authenticated.
    bool has_credentials;  // The request has a token or a password.
    // Private
    struct proxy_login login;
    proxy_call_fn *run;
};

// `size` is that of the route's struct. The call holds the shard until it is ended.
struct proxy_call *proxy_call_new(struct proxy_shard *shard, struct rt_http_request *request,
                                  size_t size);
// Calls `run`, now or later, or ends the call with a refusal.
void proxy_call_authenticate(struct proxy_call *call, proxy_call_fn *run);
// Refuses a request that a web page of another site has sent, and returns false then.
bool proxy_call_check_web_origin(struct proxy_call *call);
// Ends the call, and returns the request for its reply.
struct rt_http_request *proxy_call_end(struct proxy_call *call);
// Ends the call with a JSON reason.
void proxy_call_refuse(struct proxy_call *call, int status, const char *reason);

#endif
