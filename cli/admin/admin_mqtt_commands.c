// The commands of the group `mqtt`. For a command that admin_mqtt.c runs, `body` holds the request
// path.
#include "cli/admin/admin_commands.h"

#define AT "/admin/v3/mqtt/{namespace}/"

const struct admin_verb admin_mqtt_verbs[] = {
    {"mqtt", "stats", "GET", AT "stats", 0, "namespace",
     "Show the totals, data topics and problems of a namespace."},
    {"mqtt", "list-sessions", 0, "mqtt-sessions",
     AT "sessions?prefix={prefix|query}&connected={connected|flag}",
     "namespace --prefix= --connected? --limit=100 --json?", "List the sessions of devices."},
    {"mqtt", "get-session", "GET", AT "session?clientId={client-id|path}", 0,
     "namespace --client-id/-c!", "Show a session with its subscriptions."},
    {"mqtt", "end-session", "DELETE", AT "session", "{\"clientId\":{client-id|text}}",
     "namespace --client-id/-c!",
     "Disconnect a device, publish its will, and discard its subscriptions and waiting messages."},
    {"mqtt", "why", 0, "mqtt-why",
     AT "why?clientId={client-id|path}&topic={topic|query}&role={role|query}",
     "namespace --client-id/-c! --topic/-t= --role= --json?", "Say why a device gets no messages."},
    {"mqtt", "list-retained", 0, "mqtt-retained", AT "retained?filter={filter|path}",
     "namespace --filter=# --limit=100 --json?", "List the retained messages."},
    {"mqtt", "delete-retained", "DELETE", AT "retained", "{\"topic\":{topic|text}}",
     "namespace --topic/-t!", "Delete the retained message of an MQTT topic."},
    {"mqtt", "get-rules", 0, "mqtt-list", AT "rules", "namespace",
     "Show the rules that map MQTT topics to topics."},
    {"mqtt", "set-rules", "PUT", AT "rules", "{filename|raw}", "namespace --filename/-f!",
     "Replace the rules that map MQTT topics to topics."},
    {"mqtt", "remove-rules", "DELETE", AT "rules", 0, "namespace",
     "Map all MQTT topics to the topic 'mqtt' again."},
    {"mqtt", "get-permissions", 0, "mqtt-list", AT "permissions", "namespace",
     "Show the permission patterns of devices."},
    {"mqtt", "set-permissions", "PUT", AT "permissions", "{filename|raw}",
     "namespace --filename/-f!", "Replace the permission patterns of devices."},
    {"mqtt", "remove-permissions", "DELETE", AT "permissions", 0, "namespace",
     "Let the grants on the data topics decide again."},
    {"mqtt", "shards", 0, "mqtt-shards", "/admin/v3/mqtt/shards", "--json?",
     "List the shards that keep the sessions, with their brokers."},
};
const size_t admin_mqtt_verb_count = sizeof(admin_mqtt_verbs) / sizeof(admin_mqtt_verbs[0]);
