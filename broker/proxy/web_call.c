#include "broker/proxy/web_call.h"

#include <assert.h>
#include <string.h>

#include "runtime/http/http_origin.h"

struct proxy_call *proxy_call_new(struct proxy_shard *shard, struct rt_http_request *request,
                                  size_t size) {
    assert(size >= sizeof(struct proxy_call));
    struct proxy_call *call = rt_arena_zero(rt_http_arena(request), 1, size);
    call->shard = shard;
    call->request = request;
    proxy_shard_hold(shard);
    for (const char **header = shard->site->config->headers; *header; header += 2)
        rt_http_reply_header(request, header[0], header[1]);
    return call;
}

struct rt_http_request *proxy_call_end(struct proxy_call *call) {
    proxy_shard_drop(call->shard);
    return call->request;
}

void proxy_call_refuse(struct proxy_call *call, int status, const char *reason) {
    rt_http_reply_reason(proxy_call_end(call), status, reason);
}

// A request with a token or password is exempt, since a web page can send those only if it knows
// them. The proxy has to make this check: brokers see their own name as Host, not the name that the
// page used.
bool proxy_call_check_web_origin(struct proxy_call *call) {
    const struct broker_config *config = &call->shard->site->config->shared;
    const struct rt_http_sites sites = {.is_loopback = rt_host_is_loopback(config->bind_address),
                                        .own_name = config->advertised_address,
                                        .allowed = config->http_allowed_origins};
    bool has_secret =
        call->role && call->has_credentials && strcmp(call->role, config->anonymous_role) != 0;
    const char *reason = has_secret ? NULL : rt_http_site_refusal(call->request, &sites);
    if (!reason) return true;
    proxy_call_refuse(call, 403,
                      rt_arena_print(rt_http_arena(call->request),
                                     "%s; geminga.httpAllowedOrigins lists exceptions", reason));
    return false;
}

static void on_login_checked(struct proxy_login *login, rt_err err,
                             const struct broker_identity *identity, const char *why) {
    struct proxy_call *call = rt_container_of(login, struct proxy_call, login);
    if (err) return proxy_call_refuse(call, err == RT_EACCESS ? 401 : 503, why);
    call->role = rt_arena_optional_text(rt_http_arena(call->request), identity->role);
    if (proxy_call_check_web_origin(call)) call->run(call);
}

void proxy_call_authenticate(struct proxy_call *call, proxy_call_fn *run) {
    bool is_websocket = strncmp(rt_http_matched(call->request)->pattern, "/ws/", 4) == 0;
    call->run = run;
    call->login.done = on_login_checked;
    const struct broker_login given = broker_login_of_http(call->request, is_websocket);
    call->has_credentials = given.method.size > 0;
    proxy_login_start(&call->login, call->shard, given);
}
