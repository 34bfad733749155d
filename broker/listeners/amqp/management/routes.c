#include "broker/listeners/amqp/management/routes.h"

#include "broker/listeners/amqp/management/operations.h"

#define TO_QUEUE "/api/bindings/:vhost/e/:source/q/:queue"
#define TO_EXCHANGE "/api/bindings/:vhost/e/:source/e/:exchange"
// clang-format off
#define PERMISSION_ROUTES(kind)                                         \
    {"GET", "/api/" kind, &amqp_list_permissions, NULL},                \
    {"GET", "/api/vhosts/:vhost/" kind, &amqp_list_permissions, NULL},  \
    {"GET", "/api/users/:user/" kind, &amqp_list_permissions, NULL},    \
    {"GET", "/api/" kind "/:vhost/:user", &amqp_show_permission, NULL}, \
    {"PUT", "/api/" kind "/:vhost/:user", &amqp_put_permission, NULL},  \
    {"DELETE", "/api/" kind "/:vhost/:user", &amqp_delete_permissions, NULL}
// clang-format on

const struct amqp_api_route amqp_api_routes[] = {
    {"GET", "/api/overview", &amqp_show_overview, "GET/overview"},
    {"GET", "/api/whoami", &amqp_show_caller, NULL},
    {"GET", "/api/cluster-name", &amqp_show_cluster, NULL},
    {"GET", "/api/version", &amqp_show_version, NULL},
    {"GET", "/api/feature-flags", &amqp_list_features, NULL},
    {"GET", "/api/global-parameters", &amqp_list_global_parameters, NULL},
    {"GET", "/api/vhost-limits", &amqp_list_limits, NULL},
    {"GET", "/api/vhost-limits/:vhost", &amqp_list_limits, NULL},
    {"GET", "/api/user-limits", &amqp_list_limits, NULL},
    {"GET", "/api/nodes", &amqp_list_nodes, NULL},
    {"GET", "/api/aliveness-test/:vhost", &amqp_check_health, NULL},
    {"GET", "/api/healthchecks/node", &amqp_check_health, NULL},
    {"GET", "/api/health/checks/alarms", &amqp_check_health, NULL},
    {"GET", "/api/health/checks/local-alarms", &amqp_check_health, NULL},
    {"GET", "/api/health/checks/virtual-hosts", &amqp_check_health, NULL},
    {"GET", "/api/health/checks/is-in-service", &amqp_check_health, NULL},
    {"GET", "/api/health/checks/ready-to-serve-clients", &amqp_check_health, NULL},
    {"GET", "/api/health/checks/metadata-store/initialized", &amqp_check_health, NULL},
    // Always healthy: brokers hold no replicas of queues, so stopping one costs no queue its
    // quorum.
    {"GET", "/api/health/checks/node-is-quorum-critical", &amqp_check_health, NULL},
    {"GET", "/api/health/checks/port-listener/:name", &amqp_check_port, NULL},
    {"GET", "/api/health/checks/protocol-listener/:name", &amqp_check_protocols, NULL},

    {"GET", "/api/definitions", &amqp_export, NULL},
    {"POST", "/api/definitions", &amqp_import, NULL},
    {"GET", "/api/definitions/:vhost", &amqp_export, "GET/definitions"},
    {"POST", "/api/definitions/:vhost", &amqp_import, "POST/definitions"},

    {"GET", "/api/vhosts", &amqp_list_vhosts, "GET/vhosts"},
    {"GET", "/api/vhosts/:vhost", &amqp_show_vhost, NULL},
    {"PUT", "/api/vhosts/:vhost", &amqp_put_vhost, "PUT/vhost"},
    {"DELETE", "/api/vhosts/:vhost", &amqp_delete_vhost, NULL},

    {"GET", "/api/users", &amqp_list_users, NULL},
    {"GET", "/api/users/without-permissions", &amqp_list_idle_users, NULL},
    {"POST", "/api/users/bulk-delete", &amqp_delete_users, NULL},
    {"GET", "/api/users/:user", &amqp_show_user, NULL},
    {"PUT", "/api/users/:user", &amqp_put_user, NULL},
    {"DELETE", "/api/users/:user", &amqp_delete_users, NULL},
    PERMISSION_ROUTES("permissions"),
    PERMISSION_ROUTES("topic-permissions"),
    {"DELETE", "/api/topic-permissions/:vhost/:user/:exchange", &amqp_delete_permissions, NULL},

    {"GET", "/api/queues", &amqp_list_queues, NULL},
    {"GET", "/api/queues/detailed", &amqp_list_queues, NULL},
    {"GET", "/api/queues/:vhost", &amqp_list_queues, "GET/queues"},
    {"GET", "/api/queues/:vhost/:name", &amqp_show_queue, "GET/queue"},
    {"PUT", "/api/queues/:vhost/:name", &amqp_put_queue, "PUT/queue"},
    {"DELETE", "/api/queues/:vhost/:name", &amqp_delete_queue, "DELETE/queue"},
    {"DELETE", "/api/queues/:vhost/:name/contents", &amqp_purge_queue, "DELETE/contents"},
    {"POST", "/api/queues/:vhost/:name/get", &amqp_get_messages, "POST/get"},

    {"GET", "/api/exchanges", &amqp_list_exchanges, NULL},
    {"GET", "/api/exchanges/:vhost", &amqp_list_exchanges, "GET/exchanges"},
    {"GET", "/api/exchanges/:vhost/:name", &amqp_show_exchange, NULL},
    {"PUT", "/api/exchanges/:vhost/:name", &amqp_put_exchange, "PUT/exchange"},
    {"DELETE", "/api/exchanges/:vhost/:name", &amqp_delete_exchange, "DELETE/exchange"},
    {"POST", "/api/exchanges/:vhost/:name/publish", &amqp_publish_message, "POST/publish"},

    {"GET", "/api/bindings", &amqp_list_bindings, NULL},
    {"GET", "/api/bindings/:vhost", &amqp_list_bindings, "GET/bindings"},
    {"GET", "/api/queues/:vhost/:queue/bindings", &amqp_list_bindings, NULL},
    {"GET", "/api/exchanges/:vhost/:source/bindings/source", &amqp_list_bindings, NULL},
    {"GET", "/api/exchanges/:vhost/:exchange/bindings/destination", &amqp_list_bindings, NULL},
    {"GET", TO_QUEUE, &amqp_list_bindings, NULL},
    {"POST", TO_QUEUE, &amqp_post_binding, "POST/binding"},
    {"GET", TO_QUEUE "/:properties_key", &amqp_show_binding, NULL},
    {"DELETE", TO_QUEUE "/:properties_key", &amqp_delete_binding, "DELETE/binding"},
    {"GET", TO_EXCHANGE, &amqp_list_bindings, NULL},
    {"POST", TO_EXCHANGE, &amqp_post_binding, NULL},
    {"GET", TO_EXCHANGE "/:properties_key", &amqp_show_binding, NULL},
    {"DELETE", TO_EXCHANGE "/:properties_key", &amqp_delete_binding, NULL},

    {"GET", "/api/policies", &amqp_list_policies, NULL},
    {"GET", "/api/policies/:vhost", &amqp_list_policies, "GET/policies"},
    {"GET", "/api/policies/:vhost/:name", &amqp_show_policy, NULL},
    {"PUT", "/api/policies/:vhost/:name", &amqp_put_policy, "PUT/policy"},
    {"DELETE", "/api/policies/:vhost/:name", &amqp_delete_policy, "DELETE/policy"},
    {"GET", "/api/operator-policies", &amqp_list_policies, NULL},
    {"GET", "/api/operator-policies/:vhost", &amqp_list_policies, NULL},
    {"GET", "/api/operator-policies/:vhost/:name", &amqp_show_policy, NULL},
    {"PUT", "/api/operator-policies/:vhost/:name", &amqp_put_policy, NULL},
    {"DELETE", "/api/operator-policies/:vhost/:name", &amqp_delete_policy, NULL},

    {"GET", "/api/connections", &amqp_list_connections, NULL},
    {"GET", "/api/vhosts/:vhost/connections", &amqp_list_connections, "GET/connections"},
    {"GET", "/api/connections/:connection", &amqp_show_connection, NULL},
    {"DELETE", "/api/connections/:connection", &amqp_close_connection, "DELETE/connection"},
    {"GET", "/api/channels", &amqp_list_channels, NULL},
    {"GET", "/api/channels/:name", &amqp_show_channel, NULL},
    {"GET", "/api/vhosts/:vhost/channels", &amqp_list_channels, "GET/channels"},
    {"GET", "/api/connections/:connection/channels", &amqp_list_channels, NULL},
    {"GET", "/api/consumers", &amqp_list_consumers, "GET/consumers"},
    {"GET", "/api/consumers/:vhost", &amqp_list_consumers, NULL},
};
const size_t amqp_api_route_count = sizeof(amqp_api_routes) / sizeof(amqp_api_routes[0]);
