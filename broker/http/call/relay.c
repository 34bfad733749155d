#include "broker/http/call/relay.h"

#include <string.h>

#include "broker/http/call/forward.h"

struct relay {
    struct admin_forward forward;
    struct admin_call *call;
};

bool admin_is_relayed(const struct admin_call *call) {
    const char *header = rt_http_header(call->http, "x-geminga-relay");
    return header && strcmp(header, "true") == 0;
}

// Returns the value of a header line, or NULL if the line has another header.
static const char *header_value(const char *line, const char *name) {
    size_t size = strlen(name);
    if (strncasecmp(line, name, size) != 0 || line[size] != ':') return NULL;
    return line + size + 1 + strspn(line + size + 1, " ");
}

// Passes on the headers of single messages (docs/protocols/pulsar-admin.md, 7.3), which are part of
// the response. Returns the content type.
static const char *headers_copy(struct relay *relay) {
    const char *line = relay->forward.peer.head, *type = NULL;
    struct rt_arena *arena = relay->call->arena;
    while (*line) {
        size_t size = strcspn(line, "\r\n");
        const char *text = rt_arena_text(arena, RT_BYTES(line, size)), *colon = strchr(text, ':');
        if (header_value(text, "Content-Type")) type = header_value(text, "Content-Type");
        if (colon && strncasecmp(text, "X-Pulsar-", 9) == 0)
            rt_http_reply_header(relay->call->http,
                                 rt_arena_text(arena, RT_BYTES(text, (size_t)(colon - text))),
                                 colon + 1 + strspn(colon + 1, " "));
        line += size + strspn(line + size, "\r\n");
    }
    return type;
}

static void on_answer(struct admin_forward *forward) {
    struct relay *relay = rt_container_of(forward, struct relay, forward);
    if (!forward->peer.status)
        return admin_refuse(relay->call, 503,
                            "The broker at %s did not answer. If it has failed, another broker "
                            "takes over its topics.",
                            forward->peer.url);
    const char *type = headers_copy(relay);
    admin_reply(relay->call, forward->peer.status, forward->peer.body.size ? type : NULL,
                forward->peer.body);
}

static void relay_start(struct admin_call *call) {
    struct relay *relay = rt_arena_zero(call->arena, 1, sizeof(*relay));
    const char *url = call->location;
    call->location = NULL;
    relay->call = call;
    relay->forward.done = on_answer;
    relay->forward.prefers_client = relay->forward.is_for_client = true;
    admin_forward(call, &relay->forward, url, rt_http_method(call->http),
                  strchr(strstr(url, "://") + 3, '/'));
}

void admin_relay(struct admin_call *call) {
    admin_visit(call, 0, relay_start);
}
