#include "broker/service/net/http_port.h"

#include "broker/config/config.h"
#include "proto/decimal.h"
#include "runtime/address.h"
#include "runtime/http/http_origin.h"

// ANSWERS

void broker_http_audit(const struct broker_http_request *request, int status,
                       struct broker_audit_event event) {
    event.peer = rt_http_peer(request->http);
    event.protocol = "http";
    event.action = request->route->method;
    event.failure = status >= 500 ? rt_http_status_text(status) : NULL;
    broker_service_audit(request->port->listener->service, &event);
}

void broker_http_reply(struct broker_http_request *request, int status, struct rt_bytes body) {
    rt_list_remove(&request->link);
    if (request->check) broker_login_check_abandon(request->check);
    if (status == 401)
        rt_http_reply_header(request->http, "WWW-Authenticate", "Basic realm=\"Geminga\"");
    rt_http_reply_header(request->http, "Cache-Control", "no-cache");
    rt_http_reply_header(request->http, "X-Content-Type-Options", "nosniff");
    rt_http_reply(request->http, status, request->port->content_type, body);
}

// REQUESTS

bool broker_http_find_route(struct broker_http_request *request, const char *path,
                            const char *unknown) {
    const struct broker_http_port *port = request->port;
    const struct rt_http_match match =
        rt_http_router_find(port->router, rt_http_method(request->http), path, request->arena);
    request->route = match.route;
    if (match.status == 405) rt_http_reply_header(request->http, "Allow", match.allow);
    if (match.route)
        request->route_index = (size_t)(match.route - port->routes);
    else
        port->refuse(request, match.status, unknown);
    return match.route != NULL;
}

static void on_login_checked(void *owner, rt_err err, const struct broker_identity *identity,
                             const char *why) {
    struct broker_http_request *request = owner;
    request->check = NULL;
    if (err) return request->port->refuse(request, err == RT_EACCESS ? 401 : 503, why);
    request->port->logged_in(request, identity);
}

// As in SASL/PLAIN, a password may be a token. If no provider takes the password, the certificate
// decides the role.
void broker_http_log_in(struct broker_http_request *request) {
    struct broker_login *login = &request->login;
    *login = broker_login_of_http(request->http, false);
    if (rt_bytes_equal(login->method, RT_BYTES_LITERAL("basic"))) {
        login->user = proto_text_take(&login->data, ':');
        login->password = login->data;
        login->method = login->data = (struct rt_bytes){0};
    }
    request->check = broker_login_check_start(request->port->listener->service->logins, login,
                                              request, on_login_checked);
}

static void on_request(struct rt_http_request *http) {
    struct broker_http_port *port =
        rt_container_of(rt_http_owner(http), struct broker_http_port, owner);
    const struct broker_service *service = port->listener->service;
    struct rt_arena *arena = rt_http_arena(http);
    struct broker_http_request *request = rt_arena_zero(arena, 1, port->request_size);
    *request = (struct broker_http_request){.port = port, .http = http, .arena = arena};
    rt_list_push_back(&port->requests, &request->link);
    if (port->closed || !service->addresses)
        return port->refuse(request, 503, "The broker is starting or stopping");
    // Refuses foreign pages, since a browser adds a remembered password to any page's requests.
    const struct rt_http_sites sites = {.is_loopback =
                                            !service->config->authenticates &&
                                            rt_host_is_loopback(port->listener->bind_address),
                                        .own_name = service->host,
                                        .allowed = service->config->http_allowed_origins};
    const char *refusal = rt_http_site_refusal(http, &sites);
    if (refusal) return port->refuse(request, 403, refusal);
    port->begin(request);
}

// OPENING AND CLOSING

static rt_err server_open(struct broker_http_port *port, bool has_tls, struct rt_why *why) {
    static const struct rt_http_route all = {"*", "/*", on_request, "The API of a listener"};
    const struct broker_listener *listener = port->listener;
    const struct broker_config *config = listener->service->config;
    const struct rt_http_options options = {.owner = &port->owner,
                                            .tls = has_tls ? listener->tls : NULL,
                                            .proxies = {config->web_reads_proxy_header,
                                                        config->web_reads_forwarded_for,
                                                        config->trusted_proxies},
                                            .body_size_max = port->body_size_max};
    const char *host = listener->bind_address;
    int64_t *number = &port->numbers[has_tls];
    char address[RT_ADDRESS_SIZE];
    if (*number < 0) return RT_OK;
    rt_address_print(address, sizeof(address), has_tls ? "tls+tcp" : "tcp", host,
                     (unsigned)*number);
    const rt_err err = rt_http_server_open(listener->service->loop, address, &all, 1, &options,
                                           &port->servers[port->server_count], why);
    if (err) return rt_why_prefix(why, err, "%s", port->keys[has_tls]);
    *number = rt_http_server_port(port->servers[port->server_count++]);
    rt_address_print(address, sizeof(address), has_tls ? "https" : "http", host, (unsigned)*number);
    rt_log_info(port->owner.name, "%s listening address=%s", port->title, address);
    return RT_OK;
}

rt_err broker_http_port_open(struct broker_http_port *port, struct rt_why *why) {
    port->routes = rt_alloc_zero(port->route_count, sizeof(*port->routes));
    for (size_t i = 0; i < port->route_count; i++) {
        const struct rt_http_route route = port->route_at(i);
        port->routes[i] = (struct rt_http_route){route.method, route.pattern, on_request, ""};
    }
    port->router = rt_http_router_new(port->routes, port->route_count);
    port->owner.name = port->listener->kind->name;
    rt_list_init(&port->requests);
    const rt_err err = server_open(port, false, why);
    return err ? err : server_open(port, true, why);
}

static void next_server_close(struct rt_http_closing *closing) {
    struct broker_http_port *port = rt_container_of(closing, struct broker_http_port, closing);
    if (port->server_count)
        return rt_http_server_close(port->servers[--port->server_count], closing);
    rt_http_router_free(port->router);
    rt_free(port->routes);
    rt_defer(port->listener->service->loop, port->closed);
}

void broker_http_port_close(struct broker_http_port *port, struct rt_task *closed) {
    port->closed = closed;
    while (!rt_list_is_empty(&port->requests))
        port->refuse(rt_container_of(port->requests.next, struct broker_http_request, link), 503,
                     "The broker is stopping");
    port->closing.closed = next_server_close;
    next_server_close(&port->closing);
}
