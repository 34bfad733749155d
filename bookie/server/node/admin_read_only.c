// The read-only mode over HTTP. As in BookKeeper, a change is answered with the new mode, and only
// once the registration has changed: clients that list the bookies after the reply see it.
#include "bookie/server/node/admin.h"

// In the arena of its request.
struct mode_change {
    struct rt_list in_node;
    struct rt_http_request *request;
};

void bookie_admin_get_read_only(struct rt_http_request *request) {
    json_t *json = json_object();
    rt_json_set_bool(json, "readOnly", bookie_node_is_read_only(bookie_admin_node(request)));
    bookie_admin_reply(request, json);
}

void bookie_node_reply_to_mode_changes(struct bookie_node *node) {
    if (node->phase == BOOKIE_RUNNING && bookie_registrar_is_changing(node->registrar)) return;
    for (struct rt_list *item; (item = rt_list_pop_front(&node->mode_changes));)
        bookie_admin_get_read_only(rt_container_of(item, struct mode_change, in_node)->request);
}

void bookie_admin_put_read_only(struct rt_http_request *request) {
    struct bookie_node *node = bookie_admin_node(request);
    struct bookie_json_flag wanted = {.name = "readOnly"};
    if (!bookie_admin_may_change(request)) return;
    if (!bookie_json_flags(rt_http_body(request), &wanted, 1) || !wanted.is_given)
        return rt_http_reply_reason(
            request, 400, "the request body must be {\"readOnly\": true} or {\"readOnly\": false}");
    if (!bookie_admin_is_running(node))
        return rt_http_reply_reason(request, 503, "the bookie is not running");
    bookie_node_force_read_only(node, wanted.value);
    if (bookie_node_is_read_only(node) != wanted.value)
        return rt_http_reply_reason(
            request, 409,
            "the bookie stays read-only because of full disks, forceReadOnlyBookie or a drain");
    struct mode_change *change = rt_arena_zero(rt_http_arena(request), 1, sizeof(*change));
    change->request = request;
    rt_list_push_back(&node->mode_changes, &change->in_node);
    bookie_node_reply_to_mode_changes(node);
}
