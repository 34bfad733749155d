// LOOKUP: tells a client which broker serves a topic, or which broker to ask next.
#include "broker/listeners/pulsar/commands.h"
#include "broker/service/resolve.h"
#include "runtime/address.h"

struct lookup_request {
    struct broker_owner_query query;
    struct broker_conn *conn;
    uint64_t request;
    struct rt_buf network;  // the advertised listener that the client names
};

static void failure_send(struct broker_conn *conn, uint64_t request,
                         enum proto_pulsar_server_error error, struct rt_bytes why) {
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_LOOKUP_RESPONSE,
        .lookup_response = {.request_id = request,
                            .response = PROTO_PULSAR_LOOKUP_FAILED,
                            .has_response = true,
                            .error = error,
                            .has_error = true,
                            .message = why,
                            .has_message = true}};
    broker_conn_send(conn, &answer);
}

void conn_lookup_refuse(struct broker_conn *conn, uint64_t request,
                        const struct broker_refusal *refusal) {
    failure_send(conn, request, broker_pulsar_error(refusal->reason), rt_bytes_of(refusal->why));
}

// The C++ client knows this text, and gives up instead of trying again.
static void missing_network_send(struct broker_conn *conn, uint64_t request,
                                 struct rt_bytes network) {
    struct rt_buf why = {0};
    rt_buf_print(&why, "the broker do not have %.*s listener", (int)network.size,
                 (const char *)network.data);
    failure_send(conn, request, PROTO_PULSAR_ERR_SERVICE_NOT_READY, rt_buf_bytes(&why));
    rt_buf_fini(&why);
}

// A standalone in a container listens on all addresses and advertises a loopback address, which is
// wrong behind a mapped port and in other containers. As with Pulsar's standalone, the client is
// told to keep the address that it has connected to.
static bool client_must_keep_service_url(const struct broker_conn *conn, struct rt_bytes network) {
    const struct broker_listener *listener = conn->server->listener;
    return listener->is_standalone && !network.size &&
           rt_host_is_wildcard(listener->bind_address) &&
           rt_host_is_loopback(listener->service->host);
}

static void location_send(struct broker_conn *conn, uint64_t request, struct rt_bytes network,
                          const struct broker_location *location) {
    if (!location->has_listener) return missing_network_send(conn, request, network);
    const bool keeps_url = client_must_keep_service_url(conn, network);
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_LOOKUP_RESPONSE,
        .lookup_response = {.request_id = request,
                            .response = location->kind == BROKER_LOCATION_ASK_THERE
                                            ? PROTO_PULSAR_LOOKUP_REDIRECT
                                            : PROTO_PULSAR_LOOKUP_CONNECT,
                            .has_response = true,
                            .broker_service_url = rt_bytes_of(location->url),
                            .has_broker_service_url = location->url[0] != '\0',
                            .broker_service_url_tls = rt_bytes_of(location->url_tls),
                            .has_broker_service_url_tls = location->url_tls[0] != '\0',
                            .proxy_through_service_url = keeps_url,
                            .has_proxy_through_service_url = keeps_url,
                            .authoritative = location->is_authoritative,
                            .has_authoritative = true}};
    broker_conn_send(conn, &answer);
}

// After MetadataError, clients ask again on the same connection.
static enum proto_pulsar_server_error error_of(rt_err err) {
    if (err == RT_EINVAL) return PROTO_PULSAR_ERR_INVALID_TOPIC_NAME;
    return err == RT_ECANCELED ? PROTO_PULSAR_ERR_SERVICE_NOT_READY
                               : PROTO_PULSAR_ERR_METADATA_ERROR;
}

static void on_owner_found(struct broker_owner_query *query, rt_err err) {
    struct lookup_request *self = rt_container_of(query, struct lookup_request, query);
    struct broker_conn *conn = self->conn;
    if (err)
        failure_send(conn, self->request, error_of(err), rt_bytes_of(query->why));
    else
        location_send(conn, self->request, rt_buf_bytes(&self->network), &query->location);
    rt_buf_fini(&self->network);
    rt_free(self);
    broker_conn_drop(conn);
}

static void owner_find(struct broker_conn *conn, const struct proto_pulsar_lookup *lookup,
                       const struct broker_name *name) {
    struct broker_service *service = conn->server->service;
    const struct rt_bytes named = lookup->advertised_listener_name;
    bool follows_port = !named.size && conn->network;
    const struct broker_owner_query query = {.network =
                                                 follows_port ? rt_bytes_of(conn->network) : named,
                                             .is_authoritative = lookup->authoritative,
                                             .done = on_owner_found};
    if (broker_resolve_is_here(service, name)) {
        const struct broker_location here = broker_resolve_here(service, &query, &conn->arena);
        return location_send(conn, lookup->request_id, query.network, &here);
    }
    struct lookup_request *self = RT_NEW(struct lookup_request);
    *self = (struct lookup_request){.query = query, .conn = conn, .request = lookup->request_id};
    rt_buf_append(&self->network, query.network);
    broker_conn_hold(conn);
    broker_resolve_owner(service, name, &self->query);
}

rt_err on_lookup(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_lookup *lookup = &command->lookup;
    struct broker_name name;
    struct rt_buf full = {0};
    const char *why = NULL;
    rt_err err = broker_resolve_name(lookup->topic, &full, &name, &why);
    if (err)
        failure_send(conn, lookup->request_id, conn_name_error(err), rt_bytes_of(why));
    else
        owner_find(conn, lookup, &name);
    rt_buf_fini(&full);
    return RT_OK;
}
