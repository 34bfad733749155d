// What the handlers of the admin HTTP endpoints share.
#include "bookie/server/node/admin.h"

struct bookie_node *bookie_admin_node(const struct rt_http_request *request) {
    return rt_container_of(rt_http_owner(request), struct bookie_node, http_owner);
}

void bookie_admin_reply(struct rt_http_request *request, json_t *json) {
    struct rt_buf text = {0};
    rt_json_print_indented(json, &text);
    json_decref(json);
    rt_http_reply(request, 200, "application/json", rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

void bookie_admin_reply_string(struct rt_http_request *request, const char *text) {
    bookie_admin_reply(request, rt_json_text(rt_bytes_of(text)));
}

void *bookie_admin_visit_new(struct rt_http_request *request, size_t size,
                             void (*at_shard)(struct bookie_visit *visit,
                                              struct bookie_shard *shard),
                             void (*done)(struct bookie_visit *visit)) {
    struct bookie_admin_visit *self = rt_arena_zero(rt_http_arena(request), 1, size);
    self->visit = (struct bookie_visit){.at_shard = at_shard, .done = done};
    self->request = request;
    return self;
}

bool bookie_admin_may_change(struct rt_http_request *request) {
    const struct bookie_node *node = bookie_admin_node(request);
    if (rt_http_is_local(request) || node->options.config->values.http_remote_changes) return true;
    rt_http_reply_reason(request, 403,
                         "only the computer of this bookie may change it; "
                         "geminga.httpAllowRemoteChanges=true in bookkeeper.conf allows it to "
                         "every computer that reaches this port");
    return false;
}
