#include "broker/proxy/session.h"

#include "broker/proxy/admission.h"
#include "broker/proxy/tunnel.h"
#include "runtime/login/login_budget.h"

// Clients of older versions know no proxies.
enum { PROTOCOL_VERSION_MIN = 10, OUT_HIGH_BYTES = 256 << 10 };

struct session {
    struct proxy_client client;
    struct rt_list node;
    struct proxy_admission *admission;
    struct proxy_lookups *lookups;  // It is set while the proxy answers the client's commands.
    struct proxy_tunnel tunnel;
    struct rt_timer keep_alive;
    bool has_connected, awaits_input;
};

static struct session *session_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct session, client.conn);
}

static const struct proxy_config *config_of(const struct session *session) {
    return session->client.shard->site->config;
}

static bool is_relaying(const struct session *session) {
    return session->tunnel.state == PROXY_TUNNEL_RELAYING;
}

// ANSWERING LOOKUPS

static void keep_alive_arm(struct session *session) {
    uint64_t interval_s = config_of(session)->shared.keep_alive_s;
    if (interval_s) rt_timer_after(&session->keep_alive, interval_s * RT_NS_PER_S);
}

// Silence does not count while the proxy does not read from the client.
static void on_keep_alive_timer(struct rt_timer *timer) {
    static const struct proto_pulsar_command ping = {.type = PROTO_PULSAR_PING};
    struct session *session = rt_container_of(timer, struct session, keep_alive);
    keep_alive_arm(session);
    if (session->client.pauses) return;
    if (session->awaits_input) return rt_conn_close(&session->client.conn, RT_ETIMEDOUT);
    session->awaits_input = true;
    proxy_command_send(&session->client.conn, &ping);
}

static void lookups_begin(struct session *session) {
    session->lookups = proxy_lookups_open(&session->client);
    keep_alive_arm(session);
}

static void lookups_end(struct session *session) {
    rt_timer_cancel(&session->keep_alive);
    if (session->lookups) proxy_lookups_close(session->lookups);
    session->lookups = NULL;
}

static void connected_send(struct session *session) {
    struct proxy_client *client = &session->client;
    int32_t version = client->protocol_version;
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_CONNECTED,
        .connected = {
            .server_version = rt_bytes_of(client->shard->site->version),
            .protocol_version = version < PROTO_PULSAR_VERSION ? version : PROTO_PULSAR_VERSION,
            .has_protocol_version = true,
            .max_message_size = (int32_t)config_of(session)->shared.message_size_max,
            .has_max_message_size = config_of(session)->shared.message_size_max > 0,
            .feature_flags = {.has_supports_topic_watchers = true,
                              .supports_get_partitioned_metadata_without_auto_creation = true,
                              .has_supports_get_partitioned_metadata_without_auto_creation = true},
            .has_feature_flags = true}};
    proxy_command_send(&client->conn, &command);
}

// Returns false if only a broker can answer the command.
static bool command_serve(struct session *session, struct proto_pulsar_command *command) {
    static const struct proto_pulsar_command pong = {.type = PROTO_PULSAR_PONG};
    if (command->type == PROTO_PULSAR_PING)
        proxy_command_send(&session->client.conn, &pong);
    else if (command->type == PROTO_PULSAR_AUTH_RESPONSE)
        proxy_client_renew(&session->client, &command->auth_response.response);
    else if (command->type != PROTO_PULSAR_PONG)
        return proxy_lookups_serve(session->lookups, command);
    return true;
}

// `command` is NULL if its type is unknown.
static void command_handle(struct session *session, struct proto_pulsar_command *command,
                           struct rt_bytes frame) {
    if (command && command_serve(session, command)) return;
    if (session->tunnel.state == PROXY_TUNNEL_UNCONFIRMED)
        return proxy_tunnel_confirm_target(&session->tunnel, session->lookups, command, frame);
    proxy_client_refuse(&session->client, PROXY_NO_REQUEST, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR,
                        "the command %s needs a connection to a broker: this is a proxy, and "
                        "CONNECT had no proxy_to_broker_url",
                        command ? proto_pulsar_type_name(command->type) : "of an unknown type");
}

// CONNECT

static void on_logged_in(struct proxy_client *client) {
    struct session *session = rt_container_of(client, struct session, client);
    rt_conn_logged_in(&client->conn);
    if (session->tunnel.state != PROXY_TUNNEL_NONE) return proxy_tunnel_open(&session->tunnel);
    connected_send(session);
    lookups_begin(session);
    proxy_client_pause(client, PROXY_PAUSE_SETUP, false);
}

static void on_tunnel_changed(struct proxy_tunnel *tunnel) {
    struct session *session = rt_container_of(tunnel, struct session, tunnel);
    if (!is_relaying(session)) return lookups_begin(session);
    lookups_end(session);
    proxy_client_pause(&session->client, PROXY_PAUSE_OUTPUT, false);
}

static void connect_handle(struct session *session, const struct proto_pulsar_connect *connect) {
    struct proxy_client *client = &session->client;
    session->has_connected = true;
    if (connect->protocol_version < PROTOCOL_VERSION_MIN)
        return proxy_client_refuse(
            client, PROXY_NO_REQUEST, PROTO_PULSAR_ERR_UNSUPPORTED_VERSION_ERROR,
            "a proxy needs version %d of the protocol", PROTOCOL_VERSION_MIN);
    if (connect->has_proxy_version)
        return proxy_client_refuse(client, PROXY_NO_REQUEST, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR,
                                   "a client of a proxy must not set proxy_version");
    if (connect->has_proxy_to_broker_url)
        proxy_tunnel_prepare(&session->tunnel, client, connect->proxy_to_broker_url);
    proxy_client_pause(client, PROXY_PAUSE_SETUP, true);
    proxy_client_login(client, connect);
}

// THE CONNECTION

// Before the login a frame must be small. Afterwards one may carry a schema of any allowed size.
static rt_err frame_measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    const struct session *session = session_of(conn);
    *size = proxy_frame_measure(have, is_relaying(session));
    bool may_be_large = session->tunnel.state == PROXY_TUNNEL_UNCONFIRMED;
    return *size > PROXY_PIECE_MAX && !may_be_large ? RT_ETOOBIG : RT_OK;
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct session *session = session_of(conn);
    if (is_relaying(session)) return proxy_relay_from_client(&session->tunnel.relay, frame);
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    struct proto_pulsar_command command;
    struct rt_arena arena = {0};
    rt_err err = proxy_frame_decode(bytes, &arena, &command);
    session->awaits_input = false;
    if (!err && !session->has_connected && command.type == PROTO_PULSAR_CONNECT)
        connect_handle(session, &command.connect);
    else if (session->lookups && (!err || err == RT_EUNSUPPORTED))
        command_handle(session, err ? NULL : &command, bytes);
    else
        rt_conn_close(conn, RT_EPROTO);
    rt_arena_fini(&arena);
}

static void on_peer_address_known(struct rt_conn *conn) {
    struct session *session = session_of(conn);
    session->admission = proxy_admission_begin(&session->client);
}

static void on_full(struct rt_conn *conn) {
    struct session *session = session_of(conn);
    if (!is_relaying(session)) proxy_client_pause(&session->client, PROXY_PAUSE_OUTPUT, true);
}

static void on_drained(struct rt_conn *conn) {
    struct session *session = session_of(conn);
    if (is_relaying(session)) return proxy_relay_on_client_drained(&session->tunnel.relay);
    proxy_client_pause(&session->client, PROXY_PAUSE_OUTPUT, false);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct session *session = session_of(conn);
    rt_log_debug("proxy", "client left peer=%s err=%s", rt_conn_peer(conn), rt_err_name(why));
    lookups_end(session);
    proxy_tunnel_on_client_closed(&session->tunnel);
    proxy_client_forget_credentials(&session->client);
    proxy_client_drop(&session->client);
}

static void on_client_released(struct proxy_client *client) {
    struct session *session = rt_container_of(client, struct session, client);
    struct proxy_shard *shard = client->shard;
    proxy_admission_end(session->admission, shard);
    proxy_tunnel_fini(&session->tunnel);
    proxy_client_fini(client);
    rt_list_remove(&session->node);
    rt_free(session);
    rt_budget_release(&shard->site->connections, 1);
    rt_gauge_add(&shard->site->metrics.connections, -1);
    proxy_shard_drop(shard);
}

static struct session *session_new(struct proxy_shard *shard) {
    struct session *session = RT_NEW(struct session);
    proxy_client_init(&session->client, shard);
    session->client.logged_in = on_logged_in;
    session->client.released = on_client_released;
    session->tunnel.changed = on_tunnel_changed;
    rt_timer_init(&session->keep_alive, shard->loop, on_keep_alive_timer, "proxy.keep_alive");
    rt_list_push_back(&shard->sessions, &session->node);
    rt_gauge_add(&shard->site->metrics.connections, 1);
    proxy_shard_hold(shard);
    return session;
}

void proxy_session_accept(struct proxy_shard *shard, struct rt_incoming *incoming,
                          const struct rt_tls *tls) {
    static const struct rt_conn_events events = {.name = "proxy.client",
                                                 .on_peer = on_peer_address_known,
                                                 .on_frame = on_frame,
                                                 .on_full = on_full,
                                                 .on_drained = on_drained,
                                                 .on_closed = on_closed};
    const struct rt_stream_options options = {
        .framing = RT_FRAMES_MEASURED,
        .measure = frame_measure,
        .frame_size_max = shard->site->config->shared.message_size_max + PROXY_PIECE_MAX,
        .out_high_bytes = OUT_HIGH_BYTES,
        .tls = tls};
    proxy_count(shard, PROXY_CONNECTIONS, 1);
    if (!rt_budget_try_charge(&shard->site->connections, 1)) {
        proxy_count(shard, PROXY_CONNECTIONS_REJECTED, 1);
        proxy_warn(shard, "connection refused peer=%s limit=maxConcurrentInboundConnections",
                   rt_incoming_peer(incoming));
        return rt_incoming_refuse(incoming);
    }
    struct rt_conn *conn = &session_new(shard)->client.conn;
    rt_conn_accept(conn, shard->loop, incoming, &events, &options);
    rt_conn_await_login(conn);
    if (!rt_conn_awaits_peer(conn)) on_peer_address_known(conn);
}

// STOPPING. Connections close in a later turn, so the list does not change meanwhile.

void proxy_sessions_stop(struct proxy_shard *shard) {
    rt_list_each (node, &shard->sessions) {
        struct session *session = rt_container_of(node, struct session, node);
        if (is_relaying(session))
            proxy_relay_stop(&session->tunnel.relay);
        else if (rt_conn_is_open(&session->client.conn))
            rt_conn_finish(&session->client.conn);
        else
            rt_conn_close(&session->client.conn, RT_ECANCELED);
    }
}

void proxy_sessions_abort(struct proxy_shard *shard) {
    rt_list_each (node, &shard->sessions) {
        struct session *session = rt_container_of(node, struct session, node);
        rt_conn_close(&session->client.conn, RT_ECANCELED);
        if (session->tunnel.relay.is_running)
            rt_conn_close(&session->tunnel.relay.link.conn, RT_ECANCELED);
    }
}
