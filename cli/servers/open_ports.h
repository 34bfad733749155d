// The ports of a server that clients can use without a login, for its log, `geminga config check`
// and `geminga status`.
#ifndef GEMINGA_CLI_SERVERS_OPEN_PORTS_H
#define GEMINGA_CLI_SERVERS_OPEN_PORTS_H

#include "runtime/config/config.h"

struct broker_config;
struct meta_zoo_config;
struct rt_tls;

// Texts such as "bookiePort 3181, httpServerPort 8082 (loopback)". Zeroed at first.
struct cli_open_ports {
    struct rt_buf all;
    struct rt_buf reachable;  // without the ports on loopback addresses
};
void cli_open_ports_fini(struct cli_open_ports *ports);

// Adds a port. An empty `address` means all addresses. A negative port is closed, and is left out.
void cli_open_port_add(struct cli_open_ports *ports, const char *name, const char *address,
                       int64_t port);

// Refuses a start because `address_key` is not set, so the port would expose stored data to every
// network without a login. Loopback is not the default, since it would cut a cluster's servers off
// from each other.
rt_err cli_missing_address_error(const char *port_key, const char *address_key, struct rt_why *why);
rt_err cli_meta_addresses_check(const struct meta_zoo_config *config, struct rt_why *why);
bool cli_demands_certificates(const struct rt_tls *tls);

// A port of a broker, proxy or gateway. It counts as open if clients or /metrics need no login.
struct cli_client_port {
    const char *name;
    int64_t port;
    bool has_metrics;
};
void cli_client_port_add(struct cli_open_ports *ports, const struct broker_config *config,
                         struct cli_client_port port);
// Adds the ports of listeners and of bindAddresses. `values` is the struct that contains `config`,
// and `keys` is its option table.
void cli_listener_ports_add(struct cli_open_ports *ports, const struct broker_config *config,
                            const struct rt_option_table *keys, const void *values);
// Adds all ports of a broker. The caller passes the names and numbers of the `pulsar` and `http`
// ports.
void cli_broker_ports_add(struct cli_open_ports *ports, const struct broker_config *config,
                          struct cli_client_port pulsar, struct cli_client_port http);

const char *cli_open_ports_text(const struct cli_open_ports *ports);  // of `all`; NULL: none
// For `geminga config check`: prints a comment to stdout.
void cli_open_ports_print(const struct cli_open_ports *ports);
// Warns of the ports that other computers reach. `advice` says how to close them.
void cli_open_ports_log(const struct cli_open_ports *ports, const char *command,
                        const char *advice);

#endif
