// A GET request that a process makes to its own HTTP server, without a connection. It needs no
// address, certificate or credentials. The route must answer with rt_http_reply or
// rt_http_reply_reason, and must not look at the connection.
//
// Loop: the server's.
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_INNER_H
#define GEMINGA_RUNTIME_HTTP_HTTP_INNER_H

#include "runtime/http/http.h"

struct http_inner_conn;

// Owned by the caller, which sets `done`.
struct rt_http_inner {
    // Runs once, in a later turn. `body` is borrowed for the call.
    void (*done)(struct rt_http_inner *inner, int status, struct rt_bytes body);
    struct http_inner_conn *conn;  // private
};

// `target` is the encoded path with the query. The server must stay open until the route has
// answered.
void rt_http_inner_get(struct rt_http_inner *inner, struct rt_http_server *server,
                       const char *target);
// `done` is not called any more, and `inner` may be freed. The route goes on until it answers.
void rt_http_inner_abandon(struct rt_http_inner *inner);
bool rt_http_is_inner(const struct rt_http_request *request);

#endif
