#include "broker/mqtt_front/web.h"

#include "broker/auth/auth.h"
#include "broker/service/identity/logins.h"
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

static void on_scraper_checked(void *request, rt_err err, const struct broker_identity *identity,
                               const char *why) {
    (void)identity;
    if (err)
        rt_http_reply_reason(request, err == RT_EACCESS ? 401 : 503, why);
    else
        rt_metrics_reply(request);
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
    struct broker_login login = broker_login_of_http(request, false);
    login.allows_proxy = true;
    (void)broker_login_check_start(web_of(request)->logins, &login, request, on_scraper_checked);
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
    if (err) return rt_why_prefix(why, err, "webServicePort");
    web->logins = broker_logins_open(web->server->loop, web->server->auth);
    return RT_OK;
}

// The server closes only after answering its last request, so no check is under way.
static void on_http_closed(struct rt_http_closing *closing) {
    struct mqtt_host_web *web = rt_container_of(closing, struct mqtt_host_web, closing);
    broker_logins_close(web->logins, web->closed);
}

void mqtt_host_web_close(struct mqtt_host_web *web, struct rt_task *closed) {
    if (!web->http) return rt_defer(rt_loop_current(), closed);
    web->closed = closed;
    web->closing.closed = on_http_closed;
    rt_http_server_close(web->http, &web->closing);
}
