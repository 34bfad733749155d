// The ports of a listener as its key lists them: SCHEME://HOST:PORT, with commas. Pure.
#ifndef GEMINGA_BROKER_SERVICE_NET_ENDPOINTS_H
#define GEMINGA_BROKER_SERVICE_NET_ENDPOINTS_H

#include "runtime/bytes.h"

struct broker_config;

enum { BROKER_ENDPOINTS_MAX = 64 };

struct broker_scheme {
    const char *name;  // "amqps"; NULL ends a table
    bool has_tls, has_websocket;
};

struct broker_endpoint_syntax {
    const struct broker_scheme *schemes;  // NULL: any name; the caller then sets `has_tls`
    const char *advice;                   // for another scheme: "amqp:// or amqps://"
    size_t count_max;                     // at most BROKER_ENDPOINTS_MAX
    bool has_path;                        // "/PATH" may follow the port
};

// Borrows from its list.
struct broker_endpoint {
    struct rt_bytes entry;  // the whole text, for errors
    struct rt_bytes scheme;
    struct rt_bytes host;  // without brackets; empty: bindAddress
    struct rt_bytes path;  // without its first slash
    uint16_t port;
    bool has_tls, has_websocket;

    // The protocol may set the rest before the ports open.
    bool has_sasl;
    const char *space;  // "tenant/namespace" if the port serves only one; for the log
    // The address that clients are sent to. An empty host or port 0 defaults to that of the
    // listening port. A wildcard host means the server's host.
    struct rt_bytes advertised_host;
    uint16_t advertised_port;
};

// `endpoints` has capacity for `count_max`. `why` names the entry; the caller adds the key.
rt_err broker_endpoints_parse(const char *list, const struct broker_endpoint_syntax *syntax,
                              struct broker_endpoint *endpoints, size_t *count, struct rt_why *why);
// Refuses TLS on a server that has no certificate.
rt_err broker_endpoints_check(const struct broker_endpoint *endpoints, size_t count,
                              const struct broker_config *config, struct rt_why *why);

#endif
