// Lookups of topics over HTTP.
#include "broker/http/call/location.h"
#include "broker/http/topics/topic_bundle.h"

// Returns the listener that the client names, or else that of its port; "": none.
static const char *listener_of(struct admin_call *call) {
    const char *name = admin_query(call, "listenerName");
    if (!name || !name[0]) name = rt_http_header(call->http, "x-pulsar-listenername");
    return name && name[0] ? name : rt_http_label(call->http);
}

struct lookup_call {
    struct admin_call call;
    struct broker_owner_query query;
    struct broker_name name;
};
static struct lookup_call *lookup_of(struct admin_call *call) {
    return rt_container_of(call, struct lookup_call, call);
}

// Redirects the client to the chosen broker if that is not the owner yet.
static void location_reply(struct admin_call *call, const struct broker_location *location) {
    bool is_here = location->kind == BROKER_LOCATION_HERE;
    if (location->kind == BROKER_LOCATION_ASK_THERE) return admin_redirect_to(call, location);
    if (!location->has_listener)
        return admin_refuse(call, 500, "the broker do not have %s listener", listener_of(call));
    const char *web = is_here ? admin_web_url(call->admin) : location->web_url;
    const char *web_tls = is_here ? admin_web_tls_url(call->admin) : location->web_url_tls;
    json_t *value =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "brokerUrl", location->url, "brokerUrlTls",
                  location->url_tls, "httpUrl", web, "httpUrlTls", web_tls, "nativeUrl",
                  location->url, "brokerUrlSsl", location->url_tls);
    admin_reply_json(call, value);
}

static void on_owner_found(struct broker_owner_query *query, rt_err err) {
    struct admin_call *call = &rt_container_of(query, struct lookup_call, query)->call;
    if (err) return admin_refuse_err(call, query->cause, NULL);
    location_reply(call, &query->location);
}

// Unlike the service, this route refuses a topic whose namespace does not exist.
static void on_namespace_read(struct admin_call *call, rt_err err) {
    struct lookup_call *self = lookup_of(call);
    struct broker_service *service = call->site->service;
    err = admin_namespace_err(call, err);
    if (err) return admin_refuse_err(call, err, "Namespace not found");
    self->query = (struct broker_owner_query){.network = rt_bytes_of(listener_of(call)),
                                              .is_authoritative =
                                                  admin_query_is_true(call, "authoritative", false),
                                              .done = on_owner_found};
    if (!broker_resolve_is_here(service, &self->name))
        return broker_resolve_owner(service, &self->name, &self->query);
    const struct broker_location here = broker_resolve_here(service, &self->query, call->arena);
    location_reply(call, &here);
}

static void get_lookup(struct admin_call *call) {
    if (!admin_topic_require(call, &lookup_of(call)->name)) return;
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}

static const struct admin_route routes[] = {
    {"GET", "/lookup/v2/topic/:domain/:tenant/:namespace/:topic", ADMIN_LOOKUP, get_lookup,
     sizeof(struct lookup_call), "Look up the broker that owns a topic"},
    {"GET", "/lookup/v2/topic/:domain/:tenant/:namespace/:topic/bundle", ADMIN_GET_BUNDLE,
     admin_get_topic_bundle, .help = "Get the bundle of a topic"},
};
const struct admin_table admin_lookup = ADMIN_TABLE(routes);
