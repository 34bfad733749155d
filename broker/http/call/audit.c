// Writes the audit log's lines for requests. It omits bodies, and refusal reasons, which may quote
// a body. Failed logins are logged where credentials are checked.
#include "broker/auth/audit.h"

#include "broker/http/call/call.h"

// Returns whether the audit log treats the route as no change: it only reads, even if it has a
// body, or it only moves messages.
static bool changes_nothing(const struct admin_route *route) {
    static const char *const ends[] = {
        "/topic-summaries", "/topicSummaries", "/compatibility", "/version",
        "/analyzeBacklog",  "/commit",         "/rollback",      NULL};
    if (strcmp(route->method, "GET") == 0 || strcmp(route->method, "HEAD") == 0) return true;
    for (const char *const *end = ends; *end; end++) {
        if (strcmp(strrchr(route->pattern, '/'), *end) == 0) return true;
    }
    return strncmp(route->pattern, "/topics/", 8) == 0;
}

// Returns the path with a setting's value masked, plus the query parameters that identify the
// resource.
static const char *resource_of(struct admin_call *call) {
    static const char *const names[] = {"name",       "source",   "queue", "exchange",
                                        "connection", "clientId", "topic", "force",
                                        "dry-run",    "dryRun",   NULL};
    const char *path = rt_http_path(call->http);
    struct rt_bytes value = admin_raw_param(call, "value");
    if (value.size)
        path = rt_arena_print(call->arena, "%.*s***", (int)((const char *)value.data - path), path);
    char separator = '?';
    for (const char *const *name = names; *name; name++) {
        const char *given = admin_query(call, *name);
        if (!given) continue;
        path = rt_arena_print(call->arena, "%s%c%s=%s", path, separator, *name, given);
        separator = '&';
    }
    return path;
}

void admin_audit(struct admin_call *call, int status) {
    bool is_denied = status == 403 || (status == 401 && call->is_identified);
    // A server error counts as a change too, because the change may have been made. A refusal does
    // not.
    bool is_change =
        (status < 300 || status >= 500) && call->is_identified && !changes_nothing(call->route);
    if (!call->site || !(is_denied || is_change)) return;
    const char *tenant = rt_http_param(call->http, "tenant");
    const struct broker_audit_event event = {
        .kind = is_denied ? BROKER_AUDIT_DENIED : BROKER_AUDIT_CHANGED,
        .user = call->role,
        .proxy = call->proxy,
        .peer = rt_http_peer(call->http),
        .protocol = strncmp(call->route->pattern, "/ws/", 4) == 0 ? "websocket" : "http",
        .action = rt_http_method(call->http),
        .tenant = rt_bytes_of(tenant ? tenant : ""),
        .resource = rt_bytes_of(resource_of(call)),
        .detail = call->audit_detail,
        .failure = status >= 500 ? rt_http_status_text(status) : NULL};
    broker_audit(call->site->auth, &event);
}
