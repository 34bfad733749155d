#include "runtime/http/http_forward_fields.h"

#include <string.h>
#include <strings.h>

#include "runtime/http/http_conn.h"

static bool is_among(const char *const *names, const char *name) {
    for (; names && *names; names++) {
        if (strcasecmp(*names, name) == 0) return true;
    }
    return false;
}

// RFC 9110, 7.6.1. `connection` is the value of the field Connection, which names more such fields.
static bool is_hop_by_hop_header(const char *name, struct rt_bytes connection) {
    static const char *const names[] = {
        "Connection",          "Content-Length",   "Keep-Alive", "Proxy-Authenticate",
        "Proxy-Authorization", "Proxy-Connection", "TE",         "Trailer",
        "Transfer-Encoding",   "Upgrade",          NULL};
    return is_among(names, name) || rt_http_list_has(connection, name);
}

static struct rt_bytes field_bytes(const struct rt_http_request *request, const char *name) {
    const char *value = rt_http_header(request, name);
    return rt_bytes_of(value ? value : "");
}

bool rt_http_asks_for_websocket(const struct rt_http_request *request) {
    return rt_http_list_has(field_bytes(request, "Connection"), "upgrade") &&
           rt_http_list_has(field_bytes(request, "Upgrade"), "websocket") &&
           rt_http_body_size(request) == 0;
}

// Servers in Java end a segment's name at a semicolon, and some treat a backslash as a slash.
bool rt_http_path_has_dots(const char *path, struct rt_arena *arena) {
    char *decoded = rt_arena_alloc(arena, strlen(path) + 1);
    decoded[rt_http_unescape(rt_bytes_of(path), false, decoded)] = '\0';
    for (const char *at = decoded; *at; at += strcspn(at, "/\\")) {
        at += strspn(at, "/\\");
        size_t size = strcspn(at, "/\\;");
        if (size && size <= 2 && strspn(at, ".") == size) return true;
    }
    return false;
}

// Returns the host of "host:port" or "[host]:port".
static struct rt_bytes host_of(const char *peer) {
    if (peer[0] == '[') return RT_BYTES(peer + 1, strcspn(peer + 1, "]"));
    const char *colon = strchr(peer, ':');
    bool has_port = colon && colon == strrchr(peer, ':');
    return has_port ? RT_BYTES(peer, (size_t)(colon - peer)) : rt_bytes_of(peer);
}

// The client's own claims about its address are dropped. rt_http_peer() follows them if this
// server was told to believe them.
void http_forward_request_fields(const struct rt_http_request *request,
                                 const struct rt_http_forward_options *options,
                                 struct rt_buf *out) {
    static const char *const replaced[] = {
        "Expect",           "Forwarded",         "Host", "X-Forwarded-For",
        "X-Forwarded-Host", "X-Forwarded-Proto", NULL};
    const struct rt_http_parser *p = &request->parser;
    struct rt_bytes connection = field_bytes(request, "Connection");
    for (unsigned i = 0; i < p->field_count; i++) {
        const char *name = (const char *)p->head.data + p->fields[i].name;
        if (is_hop_by_hop_header(name, connection) || is_among(replaced, name)) continue;
        if (is_among(options->dropped, name)) continue;
        rt_buf_print(out, "%s: %s\r\n", name, (const char *)p->head.data + p->fields[i].value);
    }
    struct rt_bytes client = host_of(rt_http_peer(request));
    const char *host = rt_http_header(request, "Host");
    rt_buf_print(out, "X-Forwarded-For: %.*s\r\nX-Forwarded-Proto: %s\r\nVia: 1.%u geminga\r\n",
                 (int)client.size, (const char *)client.data,
                 rt_http_is_secure(request) ? "https" : "http", p->minor);
    if (host) rt_buf_print(out, "X-Forwarded-Host: %s\r\n", host);
    if (options->headers) rt_buf_print(out, "%s", options->headers);
}

// Control characters need no check here, since the parser of responses has refused them.
void http_forward_reply_fields(struct rt_http_request *request,
                               const struct rt_http_response *response) {
    struct rt_bytes connection = rt_http_response_field(response, "Connection");
    struct rt_bytes rest = rt_buf_bytes(&response->fields);
    while (rest.size) {
        const uint8_t *colon = memchr(rest.data, ':', rest.size);
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        struct rt_bytes line = RT_BYTES(rest.data, (size_t)(end - rest.data));
        const char *name =
            rt_arena_text(&request->arena, RT_BYTES(rest.data, (size_t)(colon - rest.data)));
        rest = rt_bytes_skip(rest, line.size + 1);
        if (!rt_http_is_token(name) || is_hop_by_hop_header(name, connection)) continue;
        if (strcasecmp(name, "Date") == 0) continue;
        rt_buf_append(&request->reply_fields, line);
        rt_buf_append(&request->reply_fields, RT_BYTES_LITERAL("\r\n"));
    }
}
