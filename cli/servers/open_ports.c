#include "cli/servers/open_ports.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/node/listener_table.h"
#include "meta/server/node/zoo_config.h"
#include "broker/health/health.h"
#include "runtime/address.h"
#include "runtime/ip.h"
#include "runtime/log.h"
#include "runtime/text/comma_list.h"

void cli_open_ports_fini(struct cli_open_ports *ports) {
    rt_buf_fini(&ports->all);
    rt_buf_fini(&ports->reachable);
}

void cli_open_port_add(struct cli_open_ports *ports, const char *name, const char *address,
                       int64_t port) {
    const bool is_loopback = rt_host_is_loopback(address);
    if (port < 0) return;
    rt_buf_print(&ports->all, "%s%s %" PRId64 "%s", ports->all.size ? ", " : "", name, port,
                 is_loopback ? HEALTH_LOOPBACK_MARK : "");
    if (!is_loopback)
        rt_buf_print(&ports->reachable, "%s%s %" PRId64, ports->reachable.size ? ", " : "", name,
                     port);
}

rt_err cli_missing_address_error(const char *port_key, const char *address_key,
                                 struct rt_why *why) {
    return rt_why_set(why, RT_EINVAL,
                      "%s needs no login and has no address, so every network could use the stored "
                      "data: set %s to an address in the cluster's own network, to 127.0.0.1 for "
                      "this computer alone, or to 0.0.0.0 for all addresses",
                      port_key, address_key);
}

bool cli_demands_certificates(const struct rt_tls *tls) {
    return tls->verify_peer && !tls->cert_optional;
}

rt_err cli_meta_addresses_check(const struct meta_zoo_config *config, struct rt_why *why) {
    const struct meta_zoo_values *values = &config->values;
    if (values->enforce_auth) return RT_OK;
    if (values->client_port >= 0 && !values->client_address[0])
        return cli_missing_address_error("clientPort", "clientPortAddress", why);
    if (values->secure_client_port >= 0 && !values->secure_client_address[0] &&
        !cli_demands_certificates(&config->client_tls))
        return cli_missing_address_error("secureClientPort", "secureClientPortAddress", why);
    return RT_OK;
}

// PORTS FOR CLIENTS

static void client_port_add(struct cli_open_ports *ports, const struct broker_config *config,
                            const char *address, struct cli_client_port port) {
    const bool is_anonymous = !config->authenticates || config->anonymous_role[0];
    char name[64];
    snprintf(name, sizeof(name), "%s%s", is_anonymous ? "" : "/metrics of ", port.name);
    if (is_anonymous || (port.has_metrics && !config->guards_metrics))
        cli_open_port_add(ports, name, address, port.port);
}

void cli_client_port_add(struct cli_open_ports *ports, const struct broker_config *config,
                         struct cli_client_port port) {
    client_port_add(ports, config, config->bind_address, port);
}

// An entry is a port number, or [NAME:]SCHEME://[HOST]:PORT[/PATH]. Socket files are left out.
static void port_or_url_add(struct cli_open_ports *ports, const struct broker_config *config,
                            const char *key, struct rt_bytes entry) {
    struct rt_address address = {0};
    char url[RT_ADDRESS_SIZE];
    snprintf(url, sizeof(url), "%.*s", (int)entry.size, (const char *)entry.data);
    char *place = strstr(url, "://");
    if (place) place[3 + strcspn(place + 3, "/")] = '\0';
    if (place ? strncmp(url, "ipc:", 4) == 0 || rt_address_parse(url, &address, NULL)
              : !rt_port_parse(entry, &address.port))
        return;
    client_port_add(ports, config, address.host[0] ? address.host : config->bind_address,
                    (struct cli_client_port){key, address.port, strstr(url, ":http") != NULL});
}

void cli_listener_ports_add(struct cli_open_ports *ports, const struct broker_config *config,
                            const struct rt_option_table *keys, const void *values) {
    static const char *const names[] = {"bindAddresses",
                                        "kafkaListeners",
                                        "mqttListeners",
                                        "amqpListeners",
                                        "amqpAdminPort",
                                        "geminga.amqpAdminPortTls",
                                        "rocketmqListeners",
                                        "geminga.nngUrl",
                                        "geminga.nngPushUrl",
                                        "geminga.nngSubUrl",
                                        "geminga.schemaRegistryPort",
                                        "geminga.schemaRegistryPortTls"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const struct rt_option *option = rt_config_option(keys, names[i]);
        struct rt_buf value = {0};
        if (option) rt_config_get(option, values, &value);
        rt_buf_append(&value, RT_BYTES("", 1));
        const char *rest = (const char *)value.data;
        for (struct rt_bytes entry; (entry = rt_comma_list_next(&rest)).size;)
            port_or_url_add(ports, config, names[i], entry);
        rt_buf_fini(&value);
    }
}

void cli_broker_ports_add(struct cli_open_ports *ports, const struct broker_config *config,
                          struct cli_client_port pulsar, struct cli_client_port http) {
    const struct cli_client_port own[] = {pulsar,
                                          http,
                                          {"brokerServicePortTls", config->port_tls, false},
                                          {"webServicePortTls", config->web_port_tls, true}};
    struct rt_option_table keys;
    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++)
        cli_client_port_add(ports, config, own[i]);
    broker_node_keys_open(&keys);
    cli_listener_ports_add(ports, config, &keys, config);
    broker_node_keys_close(&keys);
}

// OUTPUT

const char *cli_open_ports_text(const struct cli_open_ports *ports) {
    return ports->all.size ? (const char *)ports->all.data : NULL;
}

void cli_open_ports_print(const struct cli_open_ports *ports) {
    printf("# Ports that need no login: %s\n",
           ports->all.size ? cli_open_ports_text(ports) : "none");
}

void cli_open_ports_log(const struct cli_open_ports *ports, const char *command,
                        const char *advice) {
    if (ports->reachable.size)
        rt_log_warn(command, "other computers can use these ports without authentication: %s; %s",
                    (const char *)ports->reachable.data, advice);
}
