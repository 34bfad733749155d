#include "broker/http/call/bundle_calls.h"

static void next_bundle_visit(struct admin_call *call);

static void on_forwarded(struct admin_forward *forward) {
    if (!admin_forward_is_ok(forward)) return admin_forward_refuse(forward);
    next_bundle_visit(forward->call);
}

// Forwards the request to the owner of one bundle, with the bundle inserted into the path after the
// namespace.
static void bundle_forward_to_owner(struct admin_call *call) {
    struct admin_bundle_calls *shares = call->shares;
    struct rt_bytes space = admin_raw_param(call, "namespace");
    const char *path = rt_http_path(call->http), *rest = (const char *)space.data + space.size;
    const char *query = rt_http_query_text(call->http);
    char bundle[BROKER_RANGE_TEXT_SIZE];
    broker_range_print(&shares->range, bundle);
    const char *target = rt_arena_print(call->arena, "%.*s/%s%s%s%s", (int)(rest - path), path,
                                        bundle, rest, query[0] ? "?" : "", query);
    shares->forward = (struct admin_forward){.done = on_forwarded};
    admin_forward(call, &shares->forward, admin_forward_url(call, &shares->search.ask.urls),
                  rt_http_method(call->http), target);
}

static void owner_search_init(struct admin_call *call) {
    struct admin_bundle_calls *shares = call->shares;
    const char *space = admin_namespace(call);
    shares->search = (struct admin_search){.ask = {.space = rt_bytes_of(space), .only_looks = true},
                                           .here = next_bundle_visit};
}

// Skips this broker's bundles by iteration, not recursion, since there may be very many.
static void next_bundle_visit(struct admin_call *call) {
    struct admin_bundle_calls *shares = call->shares;
    struct broker_ask *ask = &shares->search.ask;
    owner_search_init(call);
    shares->search.elsewhere = bundle_forward_to_owner;
    while (broker_bundle_at(call->body, shares->at++, &shares->range)) {
        ask->hash = shares->range.low;
        if (!broker_owners_own_topic(call->site->owners, call->site->topics->loop, ask))
            return admin_search(call, &shares->search);
    }
    shares->here(call);
}

void admin_bundle_calls(struct admin_call *call, struct admin_bundle_calls *shares,
                        admin_handler *here) {
    call->shares = shares;
    shares->here = here;
    shares->at = 0;
    if (!rt_http_param(call->http, "bundle")) return next_bundle_visit(call);
    if (!admin_bundle_parse(call, &shares->range)) return;
    owner_search_init(call);
    shares->search.here = here;
    shares->search.ask.hash = shares->range.low;
    admin_search(call, &shares->search);
}
