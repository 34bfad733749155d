// The routes about MQTT, which its listener answers (broker/service/operator_call.h). Client ids
// and MQTT topics are in the query, since they may contain slashes and dots.
#include "broker/http/cluster/listener_call.h"

static void mqtt_listener_forward(struct admin_call *call) {
    static const char *const arguments[] = {"clientId",  "topic",  "role",  "prefix",
                                            "connected", "filter", "limit", "after",
                                            "follows",   "final",  NULL};
    static const struct admin_listener mqtt = {.name = "mqtt",
                                               .arguments = arguments,
                                               .if_absent =
                                                   "This broker has no MQTT listener. It needs "
                                                   "mqttListeners in broker.conf, or --mqtt-port"};
    admin_listener_ask(call, &mqtt);
}

#define OF_SPACE(method, last, help)            \
    {method,                                    \
     "/admin/v3/mqtt/:tenant/:namespace/" last, \
     ADMIN_OF_TENANT,                           \
     mqtt_listener_forward,                     \
     sizeof(struct admin_listener_call),        \
     help}

static const struct admin_route routes[] = {
    {"GET", "/admin/v3/mqtt/shards", ADMIN_SUPERUSER, mqtt_listener_forward,
     sizeof(struct admin_listener_call),
     "Get the shards of MQTT's sessions, with their brokers and problems"},
    OF_SPACE("GET", "stats", "Get the MQTT totals, data topics and problems of a namespace"),
    OF_SPACE("GET", "why", "Get why a device receives nothing: ?clientId, topic, role"),
    OF_SPACE("GET", "rules", "Get the rules that map MQTT topics to topics"),
    OF_SPACE("PUT", "rules", "Replace the rules that map MQTT topics to topics"),
    OF_SPACE("DELETE", "rules", "Remove the rules that map MQTT topics to topics"),
    OF_SPACE("GET", "permissions", "Get the permission patterns of devices"),
    OF_SPACE("PUT", "permissions", "Replace the permission patterns of devices"),
    OF_SPACE("DELETE", "permissions", "Remove the permission patterns of devices"),
    OF_SPACE("GET", "sessions", "Get a page of MQTT sessions: ?prefix, connected, limit, after"),
    OF_SPACE("GET", "session", "Get an MQTT session with its subscriptions: ?clientId"),
    OF_SPACE("DELETE", "session", "Disconnect a device and discard its session: ?clientId"),
    OF_SPACE("GET", "retained", "Get a page of retained messages: ?filter, limit, after"),
    OF_SPACE("GET", "retained-message", "Get the payload of a retained message: ?topic"),
    OF_SPACE("DELETE", "retained", "Delete a retained message: ?topic"),
};
const struct admin_table admin_mqtt = ADMIN_TABLE(routes);
