// The keys of broker.conf for load balancers and further ports: docs/networking.md.
//
// bindAddresses has entries of the form name:scheme://host:port, separated by commas. Each opens a
// port. A lookup on that port that names no listener gets the addresses of the advertised listener
// `name`.
#ifndef GEMINGA_BROKER_CONFIG_NETWORK_H
#define GEMINGA_BROKER_CONFIG_NETWORK_H

#include "broker/config/config.h"
#include "runtime/address.h"

enum { BROKER_BINDS_MAX = 16, BROKER_PORTS_MAX = BROKER_BINDS_MAX + 3 };

struct broker_port_plan {
    const char *address;  // "tcp://0.0.0.0:6650"
    const char *network;  // a name of advertisedListeners; "": none
    bool uses_tls;
};

struct broker_port_plans {
    size_t count;
    struct broker_port_plan at[BROKER_PORTS_MAX];
};

// Lists the ports of the binary protocol, or of HTTP: `listen` and `listen_tls` unless they are
// NULL, then those of bindAddresses. An entry with the address of one of the first two gives that
// port its name. `config` may be NULL. The texts are copied into the arena.
void broker_ports_plan(const struct broker_config *config, bool is_web, const char *listen,
                       const char *listen_tls, struct rt_arena *arena,
                       struct broker_port_plans *plans);

// Checks geminga.trustedProxyNetworks, which every option that reads a client's address requires.
rt_err broker_trusted_proxies_check(const struct broker_config *config, struct rt_why *why);
// Checks bindAddresses, the certificates of its ports, and geminga.trustedProxyNetworks. Blocks.
rt_err broker_network_check_now(const struct broker_config *config, struct rt_why *why);

#endif
