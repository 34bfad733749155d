// Checks that the options of proxy.conf fit together, and derives what the proxy works with.
#include "broker/proxy/config.h"

#include <string.h>

#include "broker/config/network.h"
#include "client/auth_params.h"
#include "client/credentials.h"
#include "runtime/http/http_parse.h"
#include "runtime/http/http_url.h"
#include "runtime/ip.h"

static bool starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

// BROKERS

static rt_err url_missing(const char *key, const char *example, struct rt_why *why) {
    return rt_why_set(why, RT_EINVAL,
                      "%s is missing: set it to the brokers, such as %s; the proxy does not find "
                      "them through metadataStoreUrl",
                      key, example);
}

static rt_err services_parse(struct proxy_config *config, struct rt_why *why) {
    bool is_tls = config->shared.client_tls;
    const char *key = is_tls ? "brokerServiceURLTLS" : "brokerServiceURL";
    const char *url = is_tls ? config->service_url_tls : config->service_url;
    const char *scheme = is_tls ? "pulsar+ssl://" : "pulsar://";
    if (!url[0])
        return url_missing(key, is_tls ? "pulsar+ssl://broker:6651" : "pulsar://broker:6650", why);
    bool is_valid = starts_with(url, scheme);
    const char *hosts = is_valid ? url + strlen(scheme) : "";
    struct rt_bytes rest = RT_BYTES(hosts, strcspn(hosts, "/")), item;
    config->services =
        rt_arena_zero(&config->arena, rest.size / 2 + 1, sizeof(config->services[0]));
    while (is_valid && proxy_list_next(&rest, &item)) {
        bool has_port = memchr(item.data, ':', item.size) && item.data[item.size - 1] != ']';
        const char *port = is_tls ? ":6651" : ":6650";
        const char *text = rt_arena_print(&config->arena, "%.*s%s", (int)item.size,
                                          (const char *)item.data, has_port ? "" : port);
        is_valid =
            proxy_target_parse(rt_bytes_of(text), &config->services[config->service_count++]);
    }
    if (is_valid && config->service_count) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "%s: '%.200s' is not %sHOST:PORT", key, url, scheme);
}

// `scheme` is NULL if both schemes are allowed.
static rt_err web_url_check(const char *key, const char *url, const char *scheme,
                            struct rt_why *why) {
    char text[RT_HTTP_ADDRESS_SIZE];
    struct rt_address address;
    bool is_valid = (!scheme || starts_with(url, scheme)) && !url[strcspn(url, " \t\r\n?#")];
    for (unsigned i = 0; is_valid && i < rt_http_url_host_count(url); i++)
        is_valid = rt_http_url_address(url, i, text) && !rt_address_parse(text, &address, NULL);
    if (is_valid) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "%s: '%.200s' is not %sHOST:PORT", key, url,
                      scheme ? scheme : "http://");
}

static rt_err web_urls_choose(struct proxy_config *config, struct rt_why *why) {
    bool is_tls = config->shared.client_tls;
    const char *key = is_tls ? "brokerWebServiceURLTLS" : "brokerWebServiceURL";
    const char *worker_key =
        is_tls ? "functionWorkerWebServiceURLTLS" : "functionWorkerWebServiceURL";
    const char *scheme = is_tls ? "https://" : "http://";
    config->brokers_web = is_tls ? config->web_url_tls : config->web_url;
    config->workers_web = is_tls ? config->worker_url_tls : config->worker_url;
    if (!config->brokers_web[0])
        return url_missing(key, is_tls ? "https://broker:8443" : "http://broker:8080", why);
    rt_err err = web_url_check(key, config->brokers_web, scheme, why);
    if (err || !config->workers_web[0]) return err;
    return web_url_check(worker_key, config->workers_web, scheme, why);
}

// HTTP

static bool path_is_plain(const char *path) {
    static const char allowed[] =
        "/abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~";
    return path[0] == '/' && !path[strspn(path, allowed)] && !strstr(path, "//");
}

static rt_err route_validate(struct proxy_config *config, struct proxy_route *route,
                             struct rt_why *why) {
    const char *key = rt_arena_print(&config->arena, "httpReverseProxy.%.100s", route->name);
    if (!route->path || !route->url)
        return rt_why_set(why, RT_EINVAL, "%s needs both .path and .proxyTo", key);
    if (!path_is_plain(route->path))
        return rt_why_set(why, RT_EINVAL, "%s.path: '%.200s' is not a path such as /ui", key,
                          route->path);
    size_t size = strlen(route->path);
    route->path =
        rt_arena_text(&config->arena, RT_BYTES(route->path, size - (route->path[size - 1] == '/')));
    return web_url_check(rt_arena_print(&config->arena, "%s.proxyTo", key), route->url, NULL, why);
}

// Refuses the headers that describe body and connection, since the HTTP server sets them.
static bool header_is_valid(const char *name, const char *value) {
    static const char reserved[] =
        "Connection, Content-Length, Content-Type, Date, Transfer-Encoding";
    for (const char *at = value; at && *at; at++) {
        if ((uint8_t)*at < ' ' || *at == 0x7f) return false;
    }
    return value && rt_http_is_token(name) && !rt_http_list_has(rt_bytes_of(reserved), name);
}

static rt_err headers_parse(struct proxy_config *config, struct rt_why *why) {
    json_t *all = NULL, *value = NULL;
    const char *name = NULL;
    size_t count = 0;
    rt_err err = rt_json_parse(rt_bytes_of(config->response_headers), &all, why);
    if (!err && all && !json_is_object(all))
        err = rt_why_set(why, RT_EINVAL, "it is no JSON object");
    config->headers = rt_arena_zero(&config->arena, 2 * json_object_size(all) + 1, sizeof(char *));
    json_object_foreach(all, name, value) {
        if (!header_is_valid(name, json_string_value(value))) {
            err =
                rt_why_set(why, RT_EINVAL, "the header '%.100s' cannot be set to this value", name);
            break;
        }
        config->headers[count++] = rt_arena_optional_text(&config->arena, name);
        config->headers[count++] = rt_arena_optional_text(&config->arena, json_string_value(value));
    }
    json_decref(all);
    return err ? rt_why_prefix(why, err, "proxyHttpResponseHeadersJson") : RT_OK;
}

// PORTS AND TLS

static rt_err ports_check(const struct proxy_config *config, struct rt_why *why) {
    bool has_port = false;
    for (enum proxy_port port = 0; port < PROXY_PORTS; port++) {
        int number = proxy_config_port(config, port);
        has_port |= number >= 0;
        for (enum proxy_port other = 0; number > 0 && other < port; other++) {
            if (proxy_config_port(config, other) == number)
                return rt_why_set(why, RT_EINVAL, "%s and %s are both %d", proxy_port_key(other),
                                  proxy_port_key(port), number);
        }
    }
    return has_port ? RT_OK : rt_why_set(why, RT_EINVAL, "all four ports are empty");
}

static rt_err server_tls_derive(struct proxy_config *config, struct rt_why *why) {
    struct broker_config *shared = &config->shared;
    bool refuses_certificates = config->client_certificates == PROXY_CERTS_NONE;
    if (refuses_certificates && shared->tls_demands_certificates)
        return rt_why_set(
            why, RT_EINVAL,
            "tlsClientAuthMode=NONE contradicts tlsRequireTrustedClientCertOnConnect");
    shared->tls_demands_certificates |= config->client_certificates == PROXY_CERTS_REQUIRE;
    broker_config_tls(shared, &config->tls);
    broker_config_web_tls(shared, &config->web_tls);
    if (refuses_certificates) config->tls.verify_peer = config->web_tls.verify_peer = false;
    bool has_port = config->ports[PROXY_PULSAR_TLS][0] || config->ports[PROXY_WEB_TLS][0];
    if (has_port && !broker_config_has_certificate(shared))
        return rt_why_set(why, RT_EINVAL,
                          "servicePortTls and webServicePortTls need tlsCertificateFilePath, or "
                          "tlsKeyStore with tlsEnabledWithKeyStore");
    if (has_port && shared->tls_demands_certificates && !config->tls.verify_peer)
        return rt_why_set(why, RT_EINVAL,
                          "certificates of clients are required, but cannot be checked: set "
                          "tlsTrustCertsFilePath, and tlsAllowInsecureConnection=false");
    return RT_OK;
}

static void client_tls_derive(struct proxy_config *config) {
    const struct broker_config *shared = &config->shared;
    const char *params = shared->client_auth_params;
    config->client_tls = broker_config_client_tls(shared, shared->tls_believes_anybody);
    if (client_auth_kind_of(shared->client_auth_plugin) != CLIENT_AUTH_TLS) return;
    const char *certificate = client_auth_param_in(&config->arena, params, "tlsCertFile");
    if (!certificate) return;
    config->client_tls.cert_file = certificate;
    config->client_tls.key_file = client_auth_param_in(&config->arena, params, "tlsKeyFile");
    config->client_tls.key_password = NULL;
}

static rt_err targets_check(const struct proxy_config *config, struct rt_why *why) {
    rt_err err = rt_networks_check(config->allowed_addresses, why);
    return err ? rt_why_prefix(why, err, "brokerProxyAllowedIPAddresses") : RT_OK;
}

rt_err proxy_config_finalize(struct proxy_config *config, struct rt_why *why) {
    const struct broker_config *shared = &config->shared;
    rt_err err =
        client_credentials_check(shared->client_auth_plugin, shared->client_auth_params, why);
    if (err) return rt_why_prefix(why, err, "brokerClientAuthenticationPlugin");
    err = services_parse(config, why);
    if (!err) err = web_urls_choose(config, why);
    for (struct proxy_route *route = config->routes; route && !err; route = route->next)
        err = route_validate(config, route, why);
    if (!err) err = headers_parse(config, why);
    if (!err) err = ports_check(config, why);
    if (!err) err = targets_check(config, why);
    if (!err) err = broker_trusted_proxies_check(shared, why);
    if (!err) err = server_tls_derive(config, why);
    if (!err) client_tls_derive(config);
    return err;
}
