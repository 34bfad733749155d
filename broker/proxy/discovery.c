#include "broker/proxy/discovery.h"

#include <stdio.h>
#include <string.h>

enum { REQUEST_MS = 2000, BROKERS_MAX = 1000, URL_SIZE = PROXY_TARGET_SIZE + 16 };

struct query {
    struct rt_list link;
    struct proxy_discovery *discovery;
    struct rt_http_client http;
    // Returns false if the answer does not have the expected form.
    bool (*parse)(struct proxy_discovery *discovery, json_t *answer);
};

static void discovery_end(struct proxy_discovery *discovery) {
    rt_buf_fini(&discovery->headers);
    discovery->done(discovery, discovery->err);
}

static rt_err reply_parse(struct query *query) {
    const struct rt_http_response *response = &query->http.response;
    json_t *answer = NULL;
    if (response->status == 401 || response->status == 403) return RT_EACCESS;
    if (response->status != 200 || rt_json_parse(rt_buf_bytes(&response->body), &answer, NULL))
        return RT_EPROTO;
    bool is_valid = query->parse(query->discovery, answer);
    json_decref(answer);
    return is_valid ? RT_OK : RT_EPROTO;
}

static void on_reply(struct rt_http_client *http, rt_err err) {
    struct query *query = rt_container_of(http, struct query, http);
    struct proxy_discovery *discovery = query->discovery;
    if (!err) err = discovery->err == RT_ECANCELED ? RT_ECANCELED : reply_parse(query);
    if (err)
        rt_log_debug("proxy", "census failed server=%s err=%s", http->address, rt_err_name(err));
    if (!discovery->err) discovery->err = err;
    rt_http_response_fini(&http->response);
    rt_list_remove(&query->link);
    rt_free(query);
    if (rt_list_is_empty(&discovery->requests)) discovery_end(discovery);
}

static void admin_api_get(struct proxy_discovery *discovery, const char *url, const char *path,
                          bool (*parse)(struct proxy_discovery *, json_t *)) {
    struct proxy_shard *shard = discovery->shard;
    const struct rt_http_client_request request = {.method = "GET",
                                                   .url = url,
                                                   .target = path,
                                                   .headers = (const char *)discovery->headers.data,
                                                   .tls = &shard->site->config->client_tls,
                                                   .first_host =
                                                       rt_random_u64(rt_loop_random(shard->loop)),
                                                   .timeout_ms = REQUEST_MS};
    struct query *query = RT_NEW(struct query);
    query->discovery = discovery;
    query->parse = parse;
    query->http.done = on_reply;
    rt_list_push_back(&discovery->requests, &query->link);
    rt_http_client_start(&query->http, shard->loop, &request);
}

static bool broker_url_report_found(struct proxy_discovery *discovery, const json_t *url) {
    struct proxy_target broker;
    if (!json_is_string(url) || !proxy_target_parse(rt_bytes_of(json_string_value(url)), &broker))
        return false;
    discovery->found(discovery, &broker);
    return true;
}

// Lookups name the addresses of the broker's internal listener, if it has listeners.
static bool load_report_parse(struct proxy_discovery *discovery, json_t *report) {
    bool is_tls = discovery->shard->site->config->shared.client_tls;
    const char *name = NULL;
    json_t *listener = NULL;
    bool has_address = broker_url_report_found(
        discovery, json_object_get(report, is_tls ? "pulsarServiceUrlTls" : "pulsarServiceUrl"));
    json_object_foreach(json_object_get(report, "advertisedListeners"), name, listener) {
        has_address |= broker_url_report_found(
            discovery,
            json_object_get(listener, is_tls ? "brokerServiceUrlTls" : "brokerServiceUrl"));
    }
    return has_address;
}

// A broker's id names its plain HTTP port if it has one. A proxy that uses TLS must not send its
// credentials there, so it tries the port of brokerWebServiceURLTLS instead.
static bool broker_url_print(const struct proxy_config *config, const char *id,
                             char url[URL_SIZE]) {
    struct proxy_target broker;
    struct rt_address service;
    char text[RT_HTTP_ADDRESS_SIZE];
    if (!id || !proxy_target_parse(rt_bytes_of(id), &broker)) return false;
    bool is_tls = config->shared.client_tls;
    if (is_tls && rt_http_url_address(config->brokers_web, 0, text) &&
        !rt_address_parse(text, &service, NULL))
        broker.port = service.port;
    rt_address_print(url, URL_SIZE, is_tls ? "https" : "http", broker.host, broker.port);
    return true;
}

static bool broker_list_parse(struct proxy_discovery *discovery, json_t *ids) {
    char url[URL_SIZE];
    size_t count = json_array_size(ids);
    for (size_t i = 0; i < count && i < BROKERS_MAX; i++) {
        const char *id = json_string_value(json_array_get(ids, i));
        if (!broker_url_print(discovery->shard->site->config, id, url)) return false;
        admin_api_get(discovery, url, "/admin/v2/broker-stats/load-report", load_report_parse);
    }
    return count > 0 && count <= BROKERS_MAX;
}

static void on_credentials_fetched(struct client_credentials_request *request, rt_err err) {
    struct proxy_discovery *discovery =
        rt_container_of(request, struct proxy_discovery, credentials);
    if (!discovery->err) discovery->err = err;
    if (discovery->err) return discovery_end(discovery);
    client_credentials_print_header(request, &discovery->headers);
    rt_buf_append(&discovery->headers, RT_BYTES("", 1));
    admin_api_get(discovery, discovery->shard->site->config->brokers_web, "/admin/v2/brokers",
                  broker_list_parse);
}

void proxy_discovery_start(struct proxy_discovery *discovery, struct proxy_shard *shard) {
    discovery->shard = shard;
    discovery->err = RT_OK;
    rt_list_init(&discovery->requests);
    client_credentials_get(shard->credentials, &discovery->credentials, on_credentials_fetched);
}

void proxy_discovery_cancel(struct proxy_discovery *discovery) {
    discovery->err = RT_ECANCELED;
    rt_list_each (node, &discovery->requests)
        rt_http_client_cancel(&rt_container_of(node, struct query, link)->http);
}
