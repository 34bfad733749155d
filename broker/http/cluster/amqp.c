// The routes about AMQP, which its listener answers with the JSON of RabbitMQ's management API.
// Names are in the query, since they may contain slashes and dots.
#include "broker/http/cluster/listener_call.h"

static const char if_absent[] =
    "This broker has no AMQP listener. It needs amqpListeners in broker.conf, or --amqp-port";

static void amqp_listener_forward(struct admin_call *call) {
    static const char *const arguments[] = {
        "name",       "source",       "queue",        "exchange",      "properties_key",
        "connection", "operator",     "use_regex",    "page",          "page_size",
        "sort",       "sort_reverse", "columns",      "disable_stats", "if-empty",
        "if-unused",  "dry-run",      "skip-invalid", "strict-users",  NULL};
    static const struct admin_listener amqp = {"amqp", arguments, if_absent, .parses_bodies = true};
    admin_listener_ask(call, &amqp);
}

static void put_vhost(struct admin_call *call) {
    static const char *const arguments[] = {"vhost", NULL};
    static const struct admin_listener amqp = {"amqp", arguments, if_absent, .parses_bodies = true};
    const char *vhost = admin_query(call, "vhost");
    if (!vhost || !*vhost) return admin_refuse(call, 400, "vhost is missing");
    admin_listener_ask(call, &amqp);
}

#define ROUTE(method, path, need, help)  \
    {method,                             \
     "/admin/v3/amqp/" path,             \
     need,                               \
     amqp_listener_forward,              \
     sizeof(struct admin_listener_call), \
     help}
#define OF_SPACE(method, last, help) \
    ROUTE(method, ":tenant/:namespace/" last, ADMIN_OF_TENANT, help)

static const struct admin_route routes[] = {
    ROUTE("GET", "vhosts", ADMIN_SUPERUSER, "Get the AMQP vhosts with their namespaces"),
    {"PUT", "/admin/v3/amqp/vhost", ADMIN_SUPERUSER, put_vhost, sizeof(struct admin_listener_call),
     "Create an AMQP vhost with its namespace: ?vhost"},
    ROUTE("GET", "consumers", ADMIN_SUPERUSER, "Get the AMQP consumers: ?page, page_size, sort"),
    ROUTE("GET", "definitions", ADMIN_SUPERUSER, "Export the AMQP definitions of all vhosts"),
    ROUTE("POST", "definitions", ADMIN_SUPERUSER,
          "Import RabbitMQ's definitions: ?dry-run, skip-invalid"),
    OF_SPACE("GET", "definitions", "Export the AMQP definitions of a namespace"),
    OF_SPACE("POST", "definitions", "Import the definitions of one vhost: ?dry-run, skip-invalid"),
    OF_SPACE("GET", "overview", "Get the AMQP totals of a namespace"),
    OF_SPACE("GET", "queues", "Get the AMQP queues: ?page, page_size, name, sort"),
    OF_SPACE("GET", "queue", "Get an AMQP queue with its consumers: ?name"),
    OF_SPACE("PUT", "queue", "Declare an AMQP queue: ?name"),
    OF_SPACE("DELETE", "queue", "Delete an AMQP queue: ?name, if-empty, if-unused"),
    OF_SPACE("DELETE", "contents", "Delete the ready messages of an AMQP queue: ?name"),
    OF_SPACE("POST", "get", "Get messages from an AMQP queue: ?name"),
    OF_SPACE("POST", "publish", "Publish a message to an exchange: ?name"),
    OF_SPACE("GET", "exchanges", "Get the exchanges: ?page, page_size, name, sort"),
    OF_SPACE("PUT", "exchange", "Declare an exchange: ?name"),
    OF_SPACE("DELETE", "exchange", "Delete an exchange: ?name, if-unused"),
    OF_SPACE("GET", "bindings", "Get the bindings: ?source, queue, exchange"),
    OF_SPACE("POST", "binding", "Create a binding: ?source, queue or exchange"),
    OF_SPACE("DELETE", "binding", "Delete a binding: ?source, queue or exchange, properties_key"),
    OF_SPACE("GET", "policies", "Get the AMQP policies: ?operator"),
    OF_SPACE("PUT", "policy", "Set an AMQP policy: ?name, operator"),
    OF_SPACE("DELETE", "policy", "Remove an AMQP policy: ?name, operator"),
    OF_SPACE("GET", "connections", "Get the AMQP connections: ?page, page_size, name, sort"),
    OF_SPACE("GET", "channels", "Get the AMQP channels: ?page, page_size, name, sort"),
    OF_SPACE("DELETE", "connection", "Close an AMQP connection: ?connection"),
};
const struct admin_table admin_amqp = ADMIN_TABLE(routes);
