// The HTTP ports of a listener that serves another product's REST API, one without and one with
// TLS. They refuse requests from foreign web pages, find the route and check the login. The
// listener words the answers.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_NET_HTTP_PORT_H
#define GEMINGA_BROKER_SERVICE_NET_HTTP_PORT_H

#include "broker/service/audit.h"
#include "broker/service/identity/logins.h"
#include "broker/service/listener.h"
#include "runtime/http/http_route.h"

// The first member of the listener's request, which starts zeroed in the arena of `http`.
struct broker_http_request {
    struct broker_http_port *port;
    struct rt_http_request *http;
    struct rt_arena *arena;
    const struct rt_http_route *route;  // set by broker_http_find_route, like its index
    size_t route_index;
    struct broker_login login;

    struct rt_list link;  // private from here
    struct broker_login_check *check;
};

// Embedded in the listener's state, which sets the public members.
struct broker_http_port {
    const struct broker_listener *listener;
    const char *title;    // for the log line "TITLE listening"
    const char *keys[2];  // of broker.conf, without and with TLS
    int64_t numbers[2];   // their values. -1: no port. The opening replaces 0 by a free port
    const char *content_type;
    size_t request_size, body_size_max, route_count;
    struct rt_http_route (*route_at)(size_t index);  // returns its method and pattern
    void (*begin)(struct broker_http_request *request);
    void (*logged_in)(struct broker_http_request *request, const struct broker_identity *identity);
    // Abandons what the request waits for, and calls broker_http_reply. May come without `begin`.
    void (*refuse)(struct broker_http_request *request, int status, const char *why);

    struct rt_http_owner owner;  // private from here
    struct rt_http_route *routes;
    struct rt_http_router *router;
    struct rt_http_server *servers[2];
    size_t server_count;
    struct rt_list requests;
    struct rt_http_closing closing;
    struct rt_task *closed;
};

// The port must be closed also after an error.
rt_err broker_http_port_open(struct broker_http_port *port, struct rt_why *why);
// Refuses open requests with 503, and defers `closed` when the ports are closed.
void broker_http_port_close(struct broker_http_port *port, struct rt_task *closed);

// Returns false after refusing the request with the text `unknown`, if no route matches.
bool broker_http_find_route(struct broker_http_request *request, const char *path,
                            const char *unknown);
void broker_http_log_in(struct broker_http_request *request);  // ends in `logged_in` or `refuse`
// Adds the peer, the method and the failure to the event, and writes it to the audit log.
void broker_http_audit(const struct broker_http_request *request, int status,
                       struct broker_audit_event event);
// Ends the request.
void broker_http_reply(struct broker_http_request *request, int status, struct rt_bytes body);

#endif
