#include "broker/http/call/redirect.h"

#include <string.h>

#include "broker/http/call/location.h"
#include "broker/http/call/relay.h"

// LOCATION: path and query of the request, with a new value of `authoritative`

static bool is_named(const char *parameter, const char *name) {
    size_t size = strlen(name);
    return strncmp(parameter, name, size) == 0 && parameter[size] == '=';
}

static void query_print(const char *query, bool is_authoritative, const char *without,
                        struct rt_buf *out) {
    rt_buf_print(out, "?authoritative=%s", is_authoritative ? "true" : "false");
    while (*query) {
        size_t size = strcspn(query, "&");
        bool is_left_out =
            is_named(query, "authoritative") || (without && is_named(query, without));
        if (size && !is_left_out) rt_buf_print(out, "&%.*s", (int)size, query);
        query += query[size] ? size + 1 : size;
    }
}

// Addresses come from records of other brokers and may be invalid.
static bool is_printable_url(const struct rt_buf *location) {
    for (size_t i = 0; i < location->size; i++) {
        if (location->data[i] <= ' ' || location->data[i] >= 0x7f) return false;
    }
    return true;
}

void admin_redirect(struct admin_call *call, const struct broker_urls *urls, bool is_authoritative,
                    const char *without) {
    bool is_secure = urls->web_tls[0] && (rt_http_is_secure(call->http) || !urls->web[0]);
    const char *base = is_secure ? urls->web_tls : urls->web;
    struct rt_buf location = {0};
    size_t size = strlen(base);
    while (size && base[size - 1] == '/') size--;
    rt_buf_print(&location, "%.*s%s", (int)size, base, rt_http_path(call->http));
    query_print(rt_http_query_text(call->http), is_authoritative, without, &location);
    if (!size || !is_printable_url(&location)) {
        rt_buf_fini(&location);
        return admin_refuse(
            call, 503, "The owner broker has no valid HTTP address: check its advertisedAddress");
    }
    call->location = rt_arena_text(call->arena, rt_buf_bytes(&location));
    rt_buf_fini(&location);
    if (admin_is_relayed(call)) return admin_relay(call);
    admin_refuse(call, 307, "Another broker owns it: follow the redirect");
}

void admin_redirect_to(struct admin_call *call, const struct broker_location *location) {
    const struct broker_urls urls = {"", "", location->web_url, location->web_url_tls};
    admin_redirect(call, &urls, location->is_authoritative, NULL);
}

// FINDING THE OWNER

void admin_search_redirect(struct admin_call *call, const struct admin_search *search) {
    const struct broker_ask *ask = &search->ask;
    admin_redirect(call, &ask->urls, ask->owner == BROKER_OWNER_OTHER || ask->is_assigned, NULL);
}

// `here` and `elsewhere` may end the call and free `search`, so its arena is kept until they
// return.
static void on_owner_found(struct broker_ask *ask, rt_err err) {
    struct admin_search *search = rt_container_of(ask, struct admin_search, ask);
    struct admin_call *call = search->call;
    struct rt_arena arena = ask->arena;
    bool is_here = ask->owner == BROKER_OWNER_SELF || ask->owner == BROKER_OWNER_NOBODY;
    ask->arena = (struct rt_arena){0};
    if (err && err != RT_ENOTFOUND)
        admin_refuse_err(call, err, NULL);
    else if (err || is_here)
        search->here(call);
    else if (search->elsewhere)
        search->elsewhere(call);
    else
        admin_search_redirect(call, search);
    rt_arena_fini(&arena);
}

void admin_search(struct admin_call *call, struct admin_search *search) {
    struct broker_owners *owners = call->site->owners;
    struct rt_loop *loop = call->site->topics->loop;
    search->call = call;
    search->ask.done = on_owner_found;
    search->ask.is_authoritative |= admin_query_is_true(call, "authoritative", false);
    if (broker_owners_own_topic(owners, loop, &search->ask)) return search->here(call);
    broker_owners_ask(owners, loop, &search->ask);
}

bool admin_is_for_this_broker(struct admin_call *call) {
    const char *id = admin_query(call, "broker");
    if (!id || strcmp(id, admin_broker_id(call->admin)) == 0) return true;
    const struct broker_peer *peer = broker_peers_find(broker_owners_peers(call->site->owners), id);
    struct broker_urls urls;
    if (peer && broker_urls_read(peer->record, "", call->arena, &urls))
        admin_redirect(call, &urls, false, "broker");
    else
        admin_refuse(call, 404, "No broker with this id is running");
    return false;
}

void admin_brokers_describe(struct admin_call *call, json_t *answer) {
    json_object_set_new(answer, "broker", json_string(admin_broker_id(call->admin)));
    json_object_set_new(answer, "brokers", admin_broker_ids(call));
}
