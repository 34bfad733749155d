// proxy.conf: Pulsar's keys, with Pulsar's defaults. The keys of TLS, authentication and the PROXY
// protocol are those of broker.conf, and their rows are taken from its table.
#ifndef GEMINGA_BROKER_PROXY_CONFIG_H
#define GEMINGA_BROKER_PROXY_CONFIG_H

#include "broker/config/config.h"
#include "broker/proxy/target.h"
#include "runtime/arena.h"

enum proxy_port { PROXY_PULSAR, PROXY_PULSAR_TLS, PROXY_WEB, PROXY_WEB_TLS, PROXY_PORTS };
enum proxy_client_certificates { PROXY_CERTS_OPTIONAL, PROXY_CERTS_NONE, PROXY_CERTS_REQUIRE };

// The two keys httpReverseProxy.NAME.path and .proxyTo.
struct proxy_route {
    struct proxy_route *next;
    const char *name, *path, *url;  // `path` has no slash at its end, so the root is "".
};

// A limit of 0 is no limit.
struct proxy_config {
    struct broker_config shared;  // The first member, so that its rows keep their offsets.
    char *ports[PROXY_PORTS];     // An empty text stands for a closed port.
    char *service_url, *service_url_tls, *web_url, *web_url_tls, *worker_url, *worker_url_tls;
    char *allowed_names, *allowed_addresses, *allowed_ports;
    bool confirms_brokers;  // checkActiveBrokers
    bool splices, forwards_credentials, serves_stats, limits_requests;
    int client_certificates;  // enum proxy_client_certificates
    uint64_t connect_ms, read_ms, forward_ms, web_idle_ms, replay_bytes;
    int64_t lookups_max, web_connections_max, web_requests_max;
    char *requests_per_s, *response_headers;

    // The rest is derived from the options.
    struct rt_config_extra extra;
    struct rt_arena arena;
    struct proxy_route *routes;
    struct proxy_target *services;  // The hosts of the service URL that is used.
    unsigned service_count;
    const char *brokers_web, *workers_web;  // The URLs that are used; `workers_web` may be empty.
    const char **headers;  // The names and values of response_headers in turn, ended by NULL.
    struct rt_tls tls, web_tls, client_tls;
};

// The proxy's own rows. proxy_keys_open() makes the whole table.
extern const struct rt_option_table proxy_options, proxy_unsupported_keys;
void proxy_keys_open(struct rt_option_table *keys);
void proxy_keys_close(struct rt_option_table *keys);
const char *proxy_port_key(enum proxy_port port);
// Returns the number of the port, or -1 if it is closed.
int proxy_config_port(const struct proxy_config *config, enum proxy_port port);

// The caller zeroes `config` first, and calls proxy_config_fini() even after an error.
rt_err proxy_config_load(struct proxy_config *config, const struct rt_config_source *source,
                         struct rt_config_report *report);
void proxy_config_fini(struct proxy_config *config);
// Checks that the options fit together and fills in the derived members. Reads no file.
rt_err proxy_config_finalize(struct proxy_config *config, struct rt_why *why);

#endif
