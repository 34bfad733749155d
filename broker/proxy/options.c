// The table of proxy.conf, and loading it.
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/names/user_input.h"
#include "broker/proxy/config.h"
#include "runtime/ip.h"

#define OPTION(key, field, kind, standard, text)                                 \
    .name = key, .type = (kind), .offset = offsetof(struct proxy_config, field), \
    .fallback = standard, .help = text
#define TEXT(key, field, standard, text) \
    { OPTION(key, field, RT_OPTION_TEXT, standard, text) }
#define CHECKED(key, field, standard, checker, text) \
    { OPTION(key, field, RT_OPTION_TEXT, standard, text), .check = (checker) }
#define BOOL(key, field, standard, text) \
    { OPTION(key, field, RT_OPTION_BOOL, standard, text) }
#define COUNT(key, field, standard, most, text) \
    { OPTION(key, field, RT_OPTION_INT, standard, text), .max = (most) }
#define TIME(key, field, standard, unit, text) \
    { OPTION(key, field, RT_OPTION_DURATION, standard, text), .unit_ns = (unit), .max = INT32_MAX }
#define SIZE(key, field, standard, text) \
    { OPTION(key, field, RT_OPTION_SIZE, standard, text), .max = INT32_MAX / 2 }

static rt_err port_check(const struct rt_option *option, const char *value, struct rt_why *why) {
    uint16_t port;
    (void)option;
    if (!value[0] || rt_port_parse(rt_bytes_of(value), &port)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "is neither empty nor a port from 0 to 65535");
}

static rt_err ports_check(const struct rt_option *option, const char *value, struct rt_why *why) {
    (void)option;
    if (proxy_ports_are_valid(value)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "is not a list of ports with commas, or *");
}

static rt_err rate_check(const struct rt_option *option, const char *value, struct rt_why *why) {
    char *end = NULL;
    double rate = strtod(value, &end);
    (void)option;
    if (!*end && rate >= 1 && rate <= 1e9) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "is not a number from 1 to 1000000000");
}

// In the order of enum proxy_client_certificates.
static const char *const certificate_modes[] = {"OPTIONAL", "NONE", "REQUIRE", NULL};

// The ports come first, in the order of enum proxy_port.
static const struct rt_option options[] = {
    CHECKED("servicePort", ports[PROXY_PULSAR], "6650", port_check,
            "Port for Pulsar clients. 0 takes a free port, an empty value is none."),
    CHECKED("servicePortTls", ports[PROXY_PULSAR_TLS], "", port_check,
            "Port for Pulsar clients over TLS."),
    CHECKED("webServicePort", ports[PROXY_WEB], "8080", port_check,
            "Port for HTTP. 0 takes a free port, an empty value is none."),
    CHECKED("webServicePortTls", ports[PROXY_WEB_TLS], "", port_check, "Port for HTTPS."),
    TEXT("bindAddress", shared.bind_address, "0.0.0.0", "Address to listen on."),
    TEXT("advertisedAddress", shared.advertised_address, "",
         "Host name of the proxy. It appears in the line that the proxy prints when it is ready."),
    COUNT(
        "numIOThreads", shared.loops, "0", 256,
        "Number of threads that serve connections. 0 is one for each core that the proxy may use."),
    TEXT("statusFilePath", shared.status_file, "",
         "/status.html answers OK only while this file exists. Empty: always."),
    TIME("geminga.shutdownTimeoutMs", shared.shutdown_ms, "20000", RT_NS_PER_MS,
         "Time that HTTP requests and queued output get when the proxy stops."),

    TEXT(
        "brokerServiceURL", service_url, "",
        "Brokers that answer lookups: pulsar://host:6650. Several hosts have commas between them."),
    TEXT("brokerServiceURLTLS", service_url_tls, "",
         "The same with tlsEnabledWithBroker: pulsar+ssl://host:6651."),
    TEXT("brokerWebServiceURL", web_url, "",
         "Brokers that answer HTTP requests: http://host:8080. Several hosts have commas between "
         "them."),
    TEXT("brokerWebServiceURLTLS", web_url_tls, "",
         "The same with tlsEnabledWithBroker: https://host:8443."),
    TEXT("functionWorkerWebServiceURL", worker_url, "",
         "Workers that answer requests about functions, sources and sinks. Empty: the brokers."),
    TEXT("functionWorkerWebServiceURLTLS", worker_url_tls, "",
         "The same with tlsEnabledWithBroker."),
    BOOL("tlsEnabledWithBroker", shared.client_tls, "false",
         "Connect to brokers and function workers over TLS."),
    CHECKED("brokerProxyAllowedTargetPorts", allowed_ports, "6650,6651", ports_check,
            "Ports of brokers to which clients may open tunnels, with commas, or *."),
    TEXT("brokerProxyAllowedHostNames", allowed_names, "*",
         "Host names to which clients may open tunnels, with commas; * in a name stands for any "
         "text. If this and brokerProxyAllowedIPAddresses are just *, only brokers of the cluster "
         "are allowed."),
    TEXT(
        "brokerProxyAllowedIPAddresses", allowed_addresses, "*",
        "Addresses to which clients may open tunnels, with commas: 10.0.0.0/8, 10.0.0.5-10.0.0.9."),
    BOOL("checkActiveBrokers", confirms_brokers, "false",
         "Allow only brokers of the cluster, even if the two lists above allow more."),
    TIME("brokerProxyConnectTimeoutMs", connect_ms, "10000", RT_NS_PER_MS,
         "Time in which a broker has to accept a connection. 0 is no limit."),
    TIME("brokerProxyReadTimeoutMs", read_ms, "75000", RT_NS_PER_MS,
         "A tunnel is closed if its broker sends nothing for so long. It has to be longer than the "
         "brokers' keepAliveIntervalSeconds. 0 is no limit."),
    TIME("keepAliveIntervalSeconds", shared.keep_alive_s, "30", RT_NS_PER_S,
         "Interval of pings on the connections on which clients look up topics. 0 sends none."),
    BOOL("proxyZeroCopyModeEnabled", splices, "true",
         "Move the bytes of busy tunnels without TLS within the kernel."),
    SIZE("maxMessageSize", shared.message_size_max, "5242880",
         "Maximum size of an answer to a lookup. Messages are limited by the brokers alone."),

    COUNT("maxConcurrentInboundConnections", shared.connections_max, "10000", INT32_MAX,
          "Maximum number of connections of Pulsar clients and WebSockets. 0 is no limit."),
    COUNT("maxConcurrentInboundConnectionsPerIp", shared.connections_per_ip_max, "0", INT32_MAX,
          "Maximum number of connections of Pulsar clients from one address. 0 is no limit."),
    COUNT("maxConcurrentLookupRequests", lookups_max, "50000", INT32_MAX,
          "Maximum number of lookups that wait for brokers. 0 is no limit."),
    COUNT("maxHttpServerConnections", web_connections_max, "2048", INT32_MAX,
          "Maximum number of connections to each HTTP port. 0 is no limit."),
    COUNT("maxConcurrentHttpRequests", web_requests_max, "1024", INT32_MAX,
          "Maximum number of HTTP requests that are being forwarded. More get 503. 0 is no limit."),
    BOOL("httpRequestsLimitEnabled", limits_requests, "false",
         "Answer 429 to forwarded requests beyond httpRequestsMaxPerSecond."),
    CHECKED("httpRequestsMaxPerSecond", requests_per_s, "100.0", rate_check,
            "Number of HTTP requests that are forwarded in a second."),

    TIME("httpProxyTimeout", forward_ms, "300000", RT_NS_PER_MS,
         "An HTTP request fails if neither side makes progress for so long."),
    TIME("httpServerIdleTimeout", web_idle_ms, "30000", RT_NS_PER_MS,
         "Time after which an HTTP connection without a request is closed."),
    SIZE("httpInputMaxReplayBufferSize", replay_bytes, "5242880",
         "Size of a request's body that is kept, to be sent again after a redirect."),
    TEXT("proxyHttpResponseHeadersJson", response_headers, "",
         "Headers that are added to HTTP responses, as a JSON object."),
    BOOL("webSocketServiceEnabled", shared.serves_websockets, "false",
         "Forward WebSockets below /ws to the brokers, which need this key as well."),
    BOOL("enableProxyStatsEndpoints", serves_stats, "true", "Serve /metrics and /proxy-stats."),

    BOOL("authenticateMetricsEndpoint", shared.guards_metrics, "true",
         "Ask for authentication at /metrics as well."),
    CHECKED("superUserRoles", shared.superusers, "", broker_typed_names_check,
            "Roles that may read /proxy-stats, with commas."),
    BOOL("forwardAuthorizationCredentials", forwards_credentials, "false",
         "Pass the credentials of clients to brokers, which can then check and refresh them "
         "(authenticateOriginalAuthData)."),
    {OPTION("tlsClientAuthMode", client_certificates, RT_OPTION_CHOICE, "OPTIONAL",
            "Whether the TLS ports ask clients for a certificate."),
     .choices = certificate_modes},
};

static const char *const protecting[] = {"bindAddress",
                                         "authenticationEnabled",
                                         "authenticationProviders",
                                         "authenticateMetricsEndpoint",
                                         "tokenAudience",
                                         "tokenAudienceClaim",
                                         "servicePortTls",
                                         "webServicePortTls",
                                         "tlsEnabledWithBroker",
                                         "tlsTrustCertsFilePath",
                                         "tlsProtocols",
                                         "tlsCiphers",
                                         "tlsClientAuthMode",
                                         "tlsRequireTrustedClientCertOnConnect",
                                         "tlsHostnameVerificationEnabled",
                                         "brokerClientTrustCertsFilePath",
                                         "brokerProxyAllowedHostNames",
                                         "brokerProxyAllowedIPAddresses",
                                         "brokerProxyAllowedTargetPorts",
                                         "checkActiveBrokers",
                                         NULL};

const struct rt_option_table proxy_options = {.name = "proxy.conf",
                                              .options = options,
                                              .count = sizeof(options) / sizeof(options[0]),
                                              .env_bare = true,
                                              .more = &proxy_unsupported_keys,
                                              .protecting = protecting};

const char *proxy_port_key(enum proxy_port port) {
    return options[port].name;
}

int proxy_config_port(const struct proxy_config *config, enum proxy_port port) {
    uint16_t number;
    return rt_port_parse(rt_bytes_of(config->ports[port]), &number) ? number : -1;
}

// THE ROWS OF BROKER.CONF

static_assert(offsetof(struct proxy_config, shared) == 0, "rows of broker.conf keep their offsets");

static bool is_broker_key(const char *name) {
    static const char patterns[] =
        "tls*, webServiceTls*, sslFactory*, jcaProvider, jsseProvider, brokerClient*, "
        "authentication*, anonymousUserRole, strictAuthMethod, token*, basicAuthConf, openID*, "
        "sasl*, kinitCommand, *InflightSasl*, athenz*, haProxyProtocolEnabled, "
        "webServiceHaProxyProtocolEnabled, webServiceTrustXForwardedFor, "
        "geminga.trustedProxyNetworks, geminga.httpAllowedOrigins, geminga.auditLog*";
    return proxy_names_allow(patterns, name) && !rt_config_knows(&proxy_options, name);
}

void proxy_keys_open(struct rt_option_table *keys) {
    struct rt_buf rows = {0}, foreign = {0};
    rt_buf_append(&rows, RT_BYTES(options, sizeof(options)));
    for (size_t i = 0; i < broker_options.count; i++) {
        struct rt_option row = broker_options.options[i];
        row.reloadable = false;
        if (is_broker_key(row.name)) rt_buf_append(&rows, RT_BYTES(&row, sizeof(row)));
    }
    for (const struct rt_option_table *table = &broker_options; table; table = table->more) {
        for (size_t i = 0; i < table->foreign_count; i++) {
            const struct rt_foreign_key *row = &table->foreign[i];
            if (is_broker_key(row->name)) rt_buf_append(&foreign, RT_BYTES(row, sizeof(*row)));
        }
    }
    *keys = proxy_options;
    keys->options = (const void *)rows.data;
    keys->count = rows.size / sizeof(keys->options[0]);
    keys->foreign = (const void *)foreign.data;
    keys->foreign_count = foreign.size / sizeof(keys->foreign[0]);
}

void proxy_keys_close(struct rt_option_table *keys) {
    rt_free((void *)(uintptr_t)keys->options);
    rt_free((void *)(uintptr_t)keys->foreign);
    *keys = (struct rt_option_table){0};
}

// LOADING

static struct proxy_route *route_get_or_add(struct proxy_config *config, struct rt_bytes name) {
    struct proxy_route **at = &config->routes;
    while (*at && !rt_bytes_equal(rt_bytes_of((*at)->name), name)) at = &(*at)->next;
    if (*at) return *at;
    *at = rt_arena_zero(&config->arena, 1, sizeof(**at));
    (*at)->name = rt_arena_text(&config->arena, name);
    return *at;
}

static bool route_key_parse(struct rt_config_extra *extra, const char *key, const char *value,
                            struct rt_why *why) {
    static const char prefix[] = "httpReverseProxy.";
    struct proxy_config *config = rt_container_of(extra, struct proxy_config, extra);
    if (strncmp(key, prefix, strlen(prefix)) != 0) return false;
    const char *name = key + strlen(prefix), *dot = strrchr(name, '.');
    bool is_path = dot && strcmp(dot, ".path") == 0;
    if (!is_path && !(dot && strcmp(dot, ".proxyTo") == 0)) {
        RT_IGNORE(rt_why_set(why, RT_EINVAL, "a route has the keys NAME.path and NAME.proxyTo"));
        return true;
    }
    struct proxy_route *route = route_get_or_add(config, RT_BYTES(name, (size_t)(dot - name)));
    *(is_path ? &route->path : &route->url) = rt_arena_text(&config->arena, rt_bytes_of(value));
    return true;
}

// The members of `shared` that proxy.conf has no key for get the defaults of broker.conf.
rt_err proxy_config_load(struct proxy_config *config, const struct rt_config_source *source,
                         struct rt_config_report *report) {
    struct rt_config_source with_routes = *source;
    struct rt_option_table keys;
    config->extra.take = route_key_parse;
    with_routes.extra = &config->extra;
    proxy_keys_open(&keys);
    rt_config_defaults(&broker_options, &config->shared);
    rt_config_fini(&keys, config);
    rt_err err = rt_config_load(&keys, config, &with_routes, report, NULL, NULL);
    proxy_keys_close(&keys);
    return err;
}

void proxy_config_fini(struct proxy_config *config) {
    rt_config_fini(&proxy_options, config);
    rt_config_fini(&broker_options, &config->shared);
    rt_arena_fini(&config->arena);
}
