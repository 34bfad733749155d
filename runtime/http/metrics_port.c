#include "runtime/http/metrics_port.h"

#include "runtime/address.h"
#include "runtime/http/metrics_http.h"
#include "runtime/tls.h"

enum { ADDRESS_SIZE = 300 };

static const char port_key[] = "geminga.metricsTlsPort";

static struct rt_tls tls_of(const struct rt_metrics_port *port) {
    return (struct rt_tls){.cert_file = port->cert,
                           .key_file = port->key[0] ? port->key : NULL,
                           .ca_file = port->ca,
                           .verify_peer = true};
}

rt_err rt_metrics_port_check_now(const struct rt_metrics_port *port, struct rt_why *why) {
    if (!port->number) return RT_OK;
    if (!port->cert[0] || !port->ca[0])
        return rt_why_set(why, RT_EINVAL,
                          "%s needs geminga.metricsTlsCertificate and geminga.metricsTlsTrustStore",
                          port_key);
    const struct rt_tls tls = tls_of(port);
    return rt_tls_server_check_now(&tls, port_key, why);
}

rt_err rt_metrics_port_open_now(const struct rt_metrics_port *port, struct rt_loop *loop,
                                struct rt_http_server **server, struct rt_why *why) {
    static const struct rt_http_route route = {"GET", "/metrics", rt_metrics_reply,
                                               "metrics in the Prometheus text format"};
    char address[ADDRESS_SIZE];
    rt_err err = rt_metrics_port_check_now(port, why);
    if (err || !port->number) return err;
    const struct rt_tls tls = tls_of(port);
    const struct rt_http_options options = {.tls = &tls};
    rt_address_print(address, sizeof(address), "tls+tcp", port->address, (unsigned)port->number);
    err = rt_http_server_open(loop, address, &route, 1, &options, server, why);
    return err ? rt_why_prefix(why, err, "%s", port_key) : RT_OK;
}
