#include "broker/listeners/pulsar/access.h"

#include <assert.h>
#include <stdio.h>

#include "broker/listeners/pulsar/conn.h"
#include "broker/listeners/pulsar/forwarded_client.h"
#include "broker/service/resolve.h"

enum { NAME_SIZE = 256 };

// AUTHENTICATION

// `name` receives the common name of the client's certificate, unless a gateway has forwarded it.
static struct broker_login login_of(struct broker_conn *conn, struct rt_bytes method,
                                    struct rt_bytes data, char name[NAME_SIZE]) {
    (void)rt_conn_certified_name(&conn->stream, name, NAME_SIZE);
    return (struct broker_login){.method = method,
                                 .data = data,
                                 .certificate = conn->certificate ? conn->certificate : name,
                                 .peer = rt_conn_peer(&conn->stream),
                                 .protocol = "pulsar",
                                 .forgets_credentials = true};
}

static void client_refuse(struct broker_conn *conn, enum proto_pulsar_server_error error,
                          const char *why) {
    if (rt_log_allows(&conn->server->log_limit, "broker"))
        rt_log_warn("broker", "client refused peer=%s why=\"%s\"", rt_conn_peer(&conn->stream),
                    why);
    broker_conn_error(conn, UINT64_MAX, error, why);
    rt_conn_finish(&conn->stream);
}

// Clients give up after AuthenticationError and AuthorizationError, and try again after
// ServiceNotReady.
static void login_fail(struct broker_conn *conn, rt_err err, const char *why) {
    if (err == RT_EACCESS) return client_refuse(conn, PROTO_PULSAR_ERR_AUTHENTICATION_ERROR, why);
    if (err == RT_EREFUSED) return client_refuse(conn, PROTO_PULSAR_ERR_AUTHORIZATION_ERROR, why);
    client_refuse(conn, PROTO_PULSAR_ERR_SERVICE_NOT_READY, why);
}

// Whether the client is another broker. A broker that connects on behalf of a client hides that
// client's address.
static bool client_is_broker(struct rt_bytes client) {
    return rt_bytes_equal(client, RT_BYTES_LITERAL(BROKER_LINK_CLIENT));
}

static void on_login_checked(struct broker_principal *principal, rt_err err, const char *why) {
    struct broker_conn *conn = rt_container_of(principal, struct broker_conn, principal);
    if (client_is_broker(rt_bytes_of(conn->client))) principal->lists.host = (struct rt_ip){0};
    if (err)
        login_fail(conn, err, why);
    else
        conn->logged_in(conn);
    broker_conn_pause_update(conn);
}

void conn_access_authenticate(struct broker_conn *conn,
                              const struct proto_pulsar_connect *connect) {
    char name[NAME_SIZE];
    struct rt_why why = {{0}};
    struct broker_login login = login_of(conn, connect->auth_method_name, connect->auth_data, name);
    login.can_renew = connect->feature_flags.supports_auth_refresh;
    login.original_role = connect->original_principal;
    login.original_method = connect->original_auth_method;
    login.original_data = connect->original_auth_data;
    login.claims_proxy = connect->has_proxy_version;
    login.done = on_login_checked;
    rt_err err = broker_principal_login(&conn->principal, &login, &why);
    if (err == RT_EAGAIN) return broker_conn_pause_update(conn);
    on_login_checked(&conn->principal, err, why.text);
}

// Connections from brokers do not count against the limit. With authorization off, they are
// recognized only by their client name.
bool conn_access_use_tenant(struct broker_conn *conn, struct rt_bytes topic, uint64_t request) {
    const struct broker_service *service = conn->server->service;
    const struct broker_tenant_client client = {.role = conn->principal.role,
                                                .role_list = conn->principal.lists.client,
                                                .key = rt_conn_peer(&conn->stream)};
    struct rt_buf full = {0};
    struct broker_name name;
    const char *why = NULL;
    if (conn->state == CONN_OVER ||
        (!broker_service_authorizes(service) && strcmp(conn->client, BROKER_LINK_CLIENT) == 0))
        return true;
    bool is_admitted = broker_resolve_name(topic, &full, &name, &why) ||
                       broker_name_is_system(&name) ||
                       broker_tenant_use(&conn->tenants, service, name.tenant, &client);
    rt_buf_fini(&full);
    if (!is_admitted)
        broker_conn_error(conn, request, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR,
                          broker_tenant_has_no_connections);
    return is_admitted;
}

// BEHIND A GATEWAY. The first server that gets the client authenticates it and refreshes its
// credentials. The servers of the other loops accept the forwarded identity, and send no PINGs to
// keep the connection alive.

static const char *optional_text(struct broker_conn *conn, bool is_given, struct rt_bytes text) {
    return is_given ? rt_arena_text(&conn->arena, text) : NULL;
}

static struct rt_bytes optional_bytes(const char *text) {
    return rt_bytes_of(text ? text : "");
}

static void role_lists_accept(struct broker_conn *conn,
                              const struct broker_forwarded_client *from) {
    const struct broker_role_lists lists = {
        optional_text(conn, from->has_role_list, from->role_list),
        optional_text(conn, from->has_proxy_list, from->proxy_list),
        broker_host_of(
            optional_text(conn, !from->has_proxy && !client_is_broker(from->client), from->peer))};
    broker_principal_set_role_lists(&conn->principal, lists);
    rt_arena_clear(&conn->arena);
}

rt_err conn_forwarded_client_accept(struct broker_conn *conn, struct rt_bytes packet) {
    struct broker_forwarded_client forwarded_client;
    rt_err err = broker_forwarded_client_decode(packet, &forwarded_client);
    if (err) return err;
    if (conn->is_introduced && conn->state != CONN_READY) return RT_EPROTO;
    role_lists_accept(conn, &forwarded_client);
    if (conn->is_introduced) return RT_OK;
    conn->is_introduced = true;
    rt_conn_speaks_for(&conn->stream, forwarded_client.peer);
    if (forwarded_client.network.size)
        conn->network = rt_strdup(rt_arena_text(&conn->arena, forwarded_client.network));
    conn->certificate = rt_strdup(rt_arena_text(&conn->arena, forwarded_client.certificate));
    if (!forwarded_client.is_authenticated) return RT_OK;
    broker_principal_assume(
        &conn->principal, optional_text(conn, forwarded_client.has_role, forwarded_client.role),
        optional_text(conn, forwarded_client.has_proxy, forwarded_client.proxy));
    conn->principal.protocol = "pulsar";
    snprintf(conn->client, sizeof(conn->client), "%.*s", (int)forwarded_client.client.size,
             (const char *)forwarded_client.client.data);
    conn->version = forwarded_client.version;
    conn->takes_entry_metadata = forwarded_client.takes_entry_metadata;
    conn->expects_sources = forwarded_client.expects_sources;
    conn->state = CONN_READY;
    broker_conn_logged_in(conn, false);
    rt_timer_cancel(&conn->keep_alive);
    return RT_OK;
}

void conn_forwarded_client_send(struct broker_conn *conn) {
    const struct broker_principal *principal = &conn->principal;
    const struct broker_forwarded_client forwarded_client = {
        .is_authenticated = true,
        .peer = rt_bytes_of(rt_conn_peer(&conn->stream)),
        .network = rt_bytes_of(conn->network ? conn->network : ""),
        .certificate = rt_bytes_of(conn->certificate),
        .client = rt_bytes_of(conn->client),
        .role = optional_bytes(principal->role),
        .has_role = principal->role != NULL,
        .proxy = optional_bytes(principal->proxy),
        .has_proxy = principal->proxy != NULL,
        .role_list = optional_bytes(principal->lists.client),
        .has_role_list = principal->lists.client != NULL,
        .proxy_list = optional_bytes(principal->lists.proxy),
        .has_proxy_list = principal->lists.proxy != NULL,
        .takes_entry_metadata = conn->takes_entry_metadata,
        .expects_sources = conn->expects_sources,
        .version = conn->version};
    broker_forwarded_client_encode(&forwarded_client, &conn->out);
    rt_conn_send(&conn->stream, rt_buf_bytes(&conn->out));
}

// REFRESHING. A client whose credentials have expired is asked for new ones, and must send them
// before the next check. This is not possible behind a proxy that does not forward its client's
// credentials.

static void challenge_send(struct broker_conn *conn) {
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_AUTH_CHALLENGE,
        .auth_challenge = {.challenge = {.auth_method_name = RT_BYTES_LITERAL("token"),
                                         .auth_data = RT_BYTES_LITERAL("PulsarAuthRefresh"),
                                         .has_auth_method_name = true,
                                         .has_auth_data = true},
                           .has_challenge = true,
                           .protocol_version = conn->version,
                           .has_protocol_version = true}};
    broker_conn_send(conn, &command);
}

// `grant` is always NULL, since each grant of a producer or consumer has its own callback.
static void on_access_lost(struct broker_principal *principal, enum broker_access_loss loss,
                           struct broker_grant *grant) {
    struct broker_conn *conn = rt_container_of(principal, struct broker_conn, principal);
    assert(!grant);
    if (loss == BROKER_ACCESS_NEEDS_RENEWAL) return challenge_send(conn);
    client_refuse(conn, PROTO_PULSAR_ERR_AUTHENTICATION_ERROR,
                  broker_expiry_reason(&principal->expiry));
}

static void on_reauthenticated(struct broker_principal *principal, rt_err err, const char *why) {
    struct broker_conn *conn = rt_container_of(principal, struct broker_conn, principal);
    if (err)
        login_fail(conn, err, why);
    else if (conn->server->is_shard)
        conn_forwarded_client_send(conn);  // the roles may have changed
}

rt_err on_auth_response(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_auth_data *data = &command->auth_response.response;
    char name[NAME_SIZE];
    struct rt_why why = {{0}};
    if (!conn->principal.is_renewing || broker_principal_is_logging_in(&conn->principal))
        return RT_OK;
    struct broker_login login = login_of(conn, data->auth_method_name, data->auth_data, name);
    login.done = on_reauthenticated;
    rt_err err = broker_principal_renew(&conn->principal, &login, &why);
    if (err != RT_EAGAIN) on_reauthenticated(&conn->principal, err, why.text);
    return RT_OK;
}

void conn_access_init(struct broker_conn *conn, void (*logged_in)(struct broker_conn *conn)) {
    conn->logged_in = logged_in;
    broker_principal_init(&conn->principal, conn->server->service, on_access_lost);
}
