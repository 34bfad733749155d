// Forwards the routes of functions, sources, sinks and workers to Apache's function workers. The
// broker authenticates the client, and the worker decides what the client may do.
#include "broker/http/call/http_server.h"

#include "broker/config/functions.h"
#include "runtime/http/http_forward.h"
#include "runtime/log.h"

// Marks a forwarded request, to detect a forwarding loop, which would use up all connections.
#define FORWARDED_HEADER "X-Geminga-For-Worker"

enum { REPLAY_SIZE_MAX = 5 << 20 };  // as in Pulsar's proxy

struct worker_call {
    struct admin_call call;
    struct rt_http_forward forward;
    struct rt_tls tls;
};

// Returns "" if no worker is configured.
static const char *workers_url(const struct admin_call *call) {
    const struct broker_config *config = call->site->config;
    const char *plain = config->functions.workers_url, *tls = config->functions.workers_url_tls;
    bool prefers_tls = config->client_tls || rt_http_is_secure(call->http) || !plain[0];
    return prefers_tls && tls[0] ? tls : plain;
}

static void on_forwarded(struct rt_http_forward *forward, rt_err err) {
    struct admin_call *call = &rt_container_of(forward, struct worker_call, forward)->call;
    if (err && err != RT_ECANCELED && forward->status / 100 != 4)
        rt_log_warn("admin", "request not forwarded to a function worker worker=%s err=%s",
                    forward->address, rt_err_name(err));
    admin_audit(call, forward->status ? forward->status : 502);
    admin_take_request(call);  // the forward ends the reply
}

static void forward_cancel(struct admin_call *call) {
    rt_http_forward_cancel(&rt_container_of(call, struct worker_call, call)->forward);
}

static void forward_start(struct admin_call *call) {
    struct worker_call *self = rt_container_of(call, struct worker_call, call);
    const struct broker_config *config = call->site->config;
    const char *url = workers_url(call);
    if (!url[0])
        return admin_refuse(call, 409,
                            "Pulsar Function Worker is not enabled: the broker has no "
                            "functionWorkerWebServiceURL");
    if (admin_is_closing(call->admin)) return admin_refuse(call, 503, "The broker is stopping");
    if (rt_http_header(call->http, FORWARDED_HEADER))
        return admin_refuse(call, 502,
                            "functionWorkerWebServiceURL leads to a broker, not to a worker");
    // Sends no client certificate: with the broker's certificate, every client would be a superuser
    // at the worker.
    self->tls = broker_config_client_tls(config, config->tls_believes_anybody);
    self->tls.cert_file = self->tls.key_file = self->tls.key_password = NULL;
    const struct rt_http_forward_options options = {
        .url = url,
        .headers = FORWARDED_HEADER ": true\r\n",
        .tls = &self->tls,
        .first_host = rt_random_u64(rt_loop_random(call->admin->loop)),
        .replay_size_max = REPLAY_SIZE_MAX,
        .follows_redirects = true};
    call->cancel = forward_cancel;
    self->forward.done = on_forwarded;
    rt_http_forward_start(&self->forward, call->http, &options);
}

void admin_workers_warn(const struct broker_config *config) {
    struct rt_why why = {{0}};
    if (broker_worker_check(config, &why))
        rt_log_warn("admin", "no function worker is set: %s", why.text);
}

#define FORWARDED(path, text) \
    { "*", path, ADMIN_KNOWN, forward_start, sizeof(struct worker_call), text }

static const struct admin_route routes[] = {
    FORWARDED("/admin/v3/functions/*", "Functions; forwarded to a worker"),
    FORWARDED("/admin/v3/sources/*", "Sources; forwarded to a worker"),
    FORWARDED("/admin/v3/sinks/*", "Sinks; forwarded to a worker"),
    FORWARDED("/admin/v3/source/*", "Older path of sources"),
    FORWARDED("/admin/v3/sink/*", "Older path of sinks"),
    FORWARDED("/admin/v2/functions/*", "Older path of functions"),
    FORWARDED("/admin/v2/worker/*", "The cluster of workers; forwarded to a worker"),
    FORWARDED("/admin/v2/worker-stats/*", "Statistics of a worker; forwarded to it"),
};
const struct admin_table admin_workers = ADMIN_TABLE(routes);
