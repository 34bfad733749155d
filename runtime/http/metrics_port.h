// A port that serves only /metrics, over TLS, to clients with a certificate. It trusts a separate
// certificate authority, so that Prometheus' certificate gives access to no other port.
#ifndef GEMINGA_RUNTIME_HTTP_METRICS_PORT_H
#define GEMINGA_RUNTIME_HTTP_METRICS_PORT_H

#include "runtime/config/config.h"

struct rt_http_server;
struct rt_loop;

struct rt_metrics_port {  // the values of its keys
    int64_t number;       // 0: there is no such port
    char *address, *cert, *key, *ca;
};

#define RT_METRICS_PORT_ROW(at, key, field, kind, standard, ...)                          \
    {                                                                                     \
        .name = (key), .type = RT_OPTION_##kind,                                          \
        .offset = (at) + offsetof(struct rt_metrics_port, field), .fallback = (standard), \
        __VA_ARGS__                                                                       \
    }

// `at` is the offset of a struct rt_metrics_port in the table's struct.
#define RT_METRICS_PORT_OPTIONS(at)                                                               \
    RT_METRICS_PORT_ROW(at, "geminga.metricsTlsPort", number, INT, "0", .max = 65535,             \
                        .help =                                                                   \
                            "Port that serves only /metrics, over TLS, to clients with a "        \
                            "certificate. 0 opens none."),                                        \
        RT_METRICS_PORT_ROW(at, "geminga.metricsTlsAddress", address, TEXT, "0.0.0.0",            \
                            .help = "Address that this port listens on."),                        \
        RT_METRICS_PORT_ROW(at, "geminga.metricsTlsCertificate", cert, TEXT, "",                  \
                            .help = "PEM file with the certificate of this port."),               \
        RT_METRICS_PORT_ROW(at, "geminga.metricsTlsKey", key, TEXT, "",                           \
                            .help = "PEM file with its private key, if it is not in that file."), \
        RT_METRICS_PORT_ROW(at, "geminga.metricsTlsTrustStore", ca, TEXT, "",                     \
                            .help =                                                               \
                                "PEM file with the authorities whose certificates may read "      \
                                "/metrics on this port.")

// Both block, and do nothing without a port. The check reads the files as the open does.
rt_err rt_metrics_port_check_now(const struct rt_metrics_port *port, struct rt_why *why);
// The server borrows from `port` until rt_http_server_close.
rt_err rt_metrics_port_open_now(const struct rt_metrics_port *port, struct rt_loop *loop,
                                struct rt_http_server **server, struct rt_why *why);

#endif
