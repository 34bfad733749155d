// Endpoints for load balancers, probes and browsers: health, readiness, the index page.
#include <inttypes.h>

#include "broker/http/call/http_server.h"
#include "broker/service/reach/reach.h"
#include "runtime/file.h"
#include "runtime/work.h"

static bool is_ready(const struct admin_call *call) {
    return call->site && !admin_is_closing(call->admin) &&
           !broker_reach_problem(call->site->service);
}

// A standby's broker is healthy though not ready, since the other cluster has to reach it.
static bool is_healthy(const struct admin_call *call) {
    return is_ready(call) || call->admin->hindrance;
}

static const char *state_of(const struct admin_call *call) {
    if (is_ready(call)) return "ok";
    if (call->admin->hindrance) return call->admin->hindrance;
    if (admin_is_closing(call->admin)) return "stopping";
    return call->site ? "stepped aside" : "starting";
}

static void get_health(struct admin_call *call) {
    uint64_t uptime_ms = admin_uptime_ms(call->admin);
    int status = is_healthy(call) ? 200 : 503;
    const char *body = rt_arena_print(
        call->arena, "{\"status\":\"%s\",\"uptimeSeconds\":%" PRIu64 ".%03u,\"version\":\"%s\"}\n",
        state_of(call), uptime_ms / 1000, (unsigned)(uptime_ms % 1000), admin_version(call->admin));
    rt_http_reply(admin_take_request(call), status, "application/json", rt_bytes_of(body));
}

// The status endpoint of Pulsar, used by load balancers and charts. The answer must be exactly
// "OK". Operators take a broker out of rotation by removing its statusFilePath.
struct status_call {
    struct admin_call call;
    struct rt_work work;
    const char *path;
    bool is_there;
};

static void status_file_check(struct rt_work *work) {
    struct status_call *self = rt_container_of(work, struct status_call, work);
    if (rt_path_exists_now(rt_loop_machine(work->loop), self->path, &self->is_there))
        self->is_there = false;
}

static void on_status_file_checked(struct rt_work *work) {
    struct status_call *self = rt_container_of(work, struct status_call, work);
    if (self->is_there) return admin_reply_text(&self->call, 200, "OK");
    admin_refuse(&self->call, 404, "The file of statusFilePath does not exist");
}

static void get_status(struct admin_call *call) {
    struct status_call *self = rt_container_of(call, struct status_call, call);
    if (!is_ready(call)) return admin_reply_text(call, 503, state_of(call));
    if (!call->site->config->status_file[0]) return admin_reply_text(call, 200, "OK");
    self->path = rt_arena_text(call->arena, rt_bytes_of(call->site->config->status_file));
    rt_work_submit(&self->work, rt_http_loop(call->http), status_file_check, on_status_file_checked,
                   "admin.status");
}

static void get_ready(struct admin_call *call) {
    const char *text =
        rt_arena_print(call->arena, "%s\n", is_ready(call) ? "ready" : state_of(call));
    admin_reply_text(call, is_healthy(call) ? 200 : 503, text);
}

// `geminga bookie gc`, `compact` and `readonly` use this path.
static void bookie_request_forward(struct admin_call *call) {
    struct broker_admin_guest *guest = admin_guest(call->admin);
    if (!guest) return admin_refuse(call, 404, "There is no bookie in this process");
    guest->answer(guest, admin_take_request(call));
}

// The standby module checks its shared key itself, since a standby has no users yet.
static void standby_request_forward(struct admin_call *call) {
    struct broker_admin_guest *pair = call->admin->pair;
    if (!pair && call->admin->has_standby_key)
        return admin_refuse(call, 503, "The broker is starting or stopping");
    if (!pair) return admin_refuse(call, 412, "This broker has no geminga.standbyKeyFile");
    pair->answer(pair, admin_take_request(call));
}

static void route_links_print(struct rt_buf *page, const struct admin_table *table) {
    for (size_t i = 0; i < table->count; i++) {
        const struct admin_route *route = &table->routes[i];
        rt_buf_print(page, "<li><a href=\"%s\">%s</a>: %s</li>\n", route->pattern, route->pattern,
                     route->help);
    }
}

static void get_index(struct admin_call *call) {
    struct rt_buf page = {0};
    rt_buf_print(&page,
                 "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">"
                 "<title>Geminga</title></head>\n<body><h1>Geminga %s</h1>\n<ul>\n",
                 admin_version(call->admin));
    route_links_print(&page, &admin_plain);
    route_links_print(&page, &admin_console);
    route_links_print(&page, &admin_metrics);
    rt_buf_print(&page, "</ul></body></html>\n");
    rt_http_reply(admin_take_request(call), 200, "text/html; charset=utf-8", rt_buf_bytes(&page));
    rt_buf_fini(&page);
}

static const struct admin_route routes[] = {
    {"GET", "/", ADMIN_ANYBODY, get_index, .help = "This page"},
    {"GET", "/health", ADMIN_ANYBODY, get_health, .help = "Get status, uptime and version as JSON"},
    {"GET", "/ready", ADMIN_ANYBODY, get_ready,
     .help = "Answers 200 while the broker serves requests or is a standby's, otherwise 503"},
    {"GET", "/status.html", ADMIN_ANYBODY, get_status, sizeof(struct status_call),
     "Answers OK while load balancers may send requests to this broker"},
    {"*", "/api/v1/bookie/*", ADMIN_SUPERUSER, bookie_request_forward,
     .help = "Admin API of the bookie that runs in the same process"},
    {"*", "/admin/v2/standby/*", ADMIN_ANYBODY, standby_request_forward,
     .help = "The link to a standby cluster, and its role; needs geminga.standbyKeyFile"},
};
const struct admin_table admin_plain = ADMIN_TABLE(routes);
