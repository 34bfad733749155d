#include "broker/http/call/forward.h"

#include "broker/http/call/location.h"

const char *admin_forward_url(const struct admin_call *call, const struct broker_urls *urls) {
    return broker_peer_url(admin_peers(call->admin), urls);
}

static void on_answer(struct broker_peer_request *peer) {
    struct admin_forward *forward = rt_container_of(peer, struct admin_forward, peer);
    forward->call->forward = NULL;
    forward->done(forward);
}

static void forward_send(struct admin_call *call, struct admin_forward *forward,
                         const char *web_url, const char *method, const char *path,
                         struct rt_bytes body) {
    forward->call = call;
    forward->peer = (struct broker_peer_request){
        .done = on_answer,
        .method = method,
        .url = rt_arena_text(call->arena, rt_bytes_of(web_url)),
        .path = rt_arena_text(call->arena, rt_bytes_of(path)),
        .request_body = body,
        .client_authorization = rt_http_header(call->http, "Authorization"),
        .client_principal = rt_http_header(call->http, "X-Original-Principal"),
        .prefers_client = forward->prefers_client};
    if (forward->is_for_client && !admin_is_superuser(call))
        broker_peer_request_narrow(&forward->peer, call->site->auth, call->role, call->proxy,
                                   call->lists);
    call->forward = forward;
    broker_peer_request_send(&forward->peer, admin_peers(call->admin), rt_http_loop(call->http),
                             call->arena);
}

void admin_forward(struct admin_call *call, struct admin_forward *forward, const char *web_url,
                   const char *method, const char *path) {
    forward_send(call, forward, web_url, method, path, rt_http_body(call->http));
}

void admin_forward_refuse(struct admin_forward *forward) {
    const char *why;
    int status = broker_peer_refusal(&forward->peer, &why);
    admin_refuse(forward->call, status, "%s", why);
}

struct post {
    struct admin_forward forward;
    admin_posted_fn *done;
};

static void on_post_answered(struct admin_forward *forward) {
    const struct post *self = rt_container_of(forward, struct post, forward);
    const char *why = NULL;
    if (!admin_forward_is_ok(forward)) (void)broker_peer_refusal(&forward->peer, &why);
    self->done(forward->call, why, forward->peer.body);
}

void admin_post_to(struct admin_call *call, const struct broker_location *location,
                   const char *path, struct rt_bytes body, admin_posted_fn *done) {
    const struct broker_urls urls = {.web = location->web_url, .web_tls = location->web_url_tls};
    struct post *self = rt_arena_alloc(call->arena, sizeof(*self));
    *self =
        (struct post){.forward = {.done = on_post_answered, .is_for_client = true}, .done = done};
    forward_send(call, &self->forward, admin_forward_url(call, &urls), "POST", path, body);
}
