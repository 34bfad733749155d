#include "runtime/http/http_gate.h"

#include <string.h>

// Whether a browser on this computer sent the request. Routes trust local requests even on a port
// that listens on all addresses, and a page whose name resolves to 127.0.0.1 must not get that
// trust. On such a port only browsers have their Host checked, since local proxies pass on foreign
// host names too.
static bool is_local_browser(const struct rt_http_request *request) {
    static const char browser[] = "Mozilla/";
    const char *agent = rt_http_header(request, "User-Agent");
    return agent && strncmp(agent, browser, strlen(browser)) == 0 && rt_http_is_local(request);
}

static void request_admit(struct rt_http_request *request) {
    const struct rt_http_gate *gate =
        rt_container_of(rt_http_owner(request), struct rt_http_gate, base);
    struct rt_http_sites sites = gate->sites;
    sites.is_loopback |= is_local_browser(request);
    const char *reason = rt_http_site_refusal(request, &sites);
    if (!reason) return rt_http_hand_over(request, gate->owner, gate->routes, gate->route_count);
    rt_http_reply_reason(request, 403,
                         rt_arena_print(rt_http_arena(request),
                                        "%s; geminga.httpAllowedOrigins lists exceptions", reason));
}

rt_err rt_http_gate_open(struct rt_http_gate *gate, struct rt_loop *loop, const char *address,
                         struct rt_http_server **server, struct rt_why *why) {
    static const struct rt_http_route all = {"*", "/*", request_admit, "the routes of the gate"};
    const struct rt_http_options options = {.owner = &gate->base};
    gate->base.name = "http.gate";
    gate->sites.is_loopback = rt_http_listens_on_loopback(address);
    return rt_http_server_open(loop, address, &all, 1, &options, server, why);
}
