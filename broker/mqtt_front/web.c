#include "broker/mqtt_front/web.h"

#include "broker/auth/auth.h"
#include "broker/auth/http_credentials.h"
#include "runtime/address.h"
#include "runtime/http/http_origin.h"
#include "runtime/http/metrics_http.h"

static struct mqtt_host_web *web_of(const struct rt_http_request *request) {
    return rt_container_of(rt_http_owner(request), struct mqtt_host_web, owner);
}

static void get_status(struct rt_http_request *request) {
    rt_http_reply(request, 200, "text/plain", RT_BYTES_LITERAL("OK"));
}

static void get_ready(struct rt_http_request *request) {
    struct mqtt_host_web *web = web_of(request);
    const char *reason = web->unreadiness(web);
    if (reason) return rt_http_reply_reason(request, 503, reason);
    get_status(request);
}

// METRICS

struct scrape {
    struct rt_http_request *request;
    struct broker_credentials credentials;
    struct broker_key_wait wait;
};

static void scrape_identify(struct broker_key_wait *wait) {
    struct scrape *self = rt_container_of(wait, struct scrape, wait);
    const struct broker_auth *auth = web_of(self->request)->server->auth;
    struct broker_identity identity = {0};
    struct rt_why why = {{0}};
    rt_err err = broker_auth_identify(auth, &self->credentials, rt_http_arena(self->request),
                                      &identity, &why);
    if (!err) return rt_metrics_reply(self->request);
    if (err != RT_EAGAIN)
        return rt_http_reply_reason(self->request, err == RT_EACCESS ? 401 : 503, why.text);
    self->credentials.has_waited = true;
    broker_auth_await_keys(auth, wait, self->credentials.data, scrape_identify);
}

static void get_metrics(struct rt_http_request *request) {
    const struct mqtt_server *server = web_of(request)->server;
    const struct broker_config *config = server->config;
    const struct rt_http_sites sites = {.is_loopback = rt_host_is_loopback(config->bind_address),
                                        .own_name = config->advertised_address,
                                        .allowed = config->http_allowed_origins};
    const char *refusal = rt_http_site_refusal(request, &sites);
    if (refusal) return rt_http_reply_reason(request, 403, refusal);
    if (!broker_auth_guards_metrics(server->auth)) return rt_metrics_reply(request);
    struct scrape *scrape = rt_arena_zero(rt_http_arena(request), 1, sizeof(*scrape));
    scrape->request = request;
    scrape->credentials = broker_http_credentials(request, false);
    scrape_identify(&scrape->wait);
}

static const struct rt_http_route routes[] = {
    {"GET", "/status.html", get_status, "Answers OK while the process runs"},
    {"GET", "/ready", get_ready, "Answers OK while load balancers may send devices"},
    {"GET", "/metrics", get_metrics, "Metrics for Prometheus"},
    {"GET", "/metrics/", get_metrics, "Metrics for Prometheus"},
};

rt_err mqtt_host_web_listen(struct mqtt_host_web *web, struct rt_why *why) {
    const struct broker_config *config = web->server->config;
    const struct rt_http_options options = {.owner = &web->owner};
    char address[RT_ADDRESS_SIZE];
    if (config->web_port < 0) return RT_OK;
    web->owner.name = "mqtt-front";
    rt_address_print(address, sizeof(address), "tcp", config->bind_address,
                     (unsigned)config->web_port);
    rt_err err = rt_http_server_open(web->server->loop, address, routes,
                                     sizeof(routes) / sizeof(routes[0]), &options, &web->http, why);
    return err ? rt_why_prefix(why, err, "webServicePort") : RT_OK;
}
