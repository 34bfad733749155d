#include "broker/proxy/link.h"

#include <stdio.h>
#include <string.h>

#include "client/auth_params.h"
#include "runtime/proxy_header.h"

enum { OUT_HIGH_BYTES = 256 << 10, OUT_BYTES_MAX = 128 << 20, DIAL_SIZE = PROXY_TARGET_SIZE + 8 };

static struct proxy_link *link_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct proxy_link, conn);
}

static const struct proxy_site *site_of(const struct proxy_link *link) {
    return link->client->shard->site;
}

static void link_fail(struct proxy_link *link, enum proto_pulsar_server_error error,
                      struct rt_bytes why) {
    if (!link->refusal) {
        link->error = error;
        link->refusal = rt_alloc_zero(1, RT_WHY_SIZE);
        if (why.size)
            memcpy(link->refusal, why.data, why.size < RT_WHY_SIZE ? why.size : RT_WHY_SIZE - 1);
    }
    rt_conn_close(&link->conn, RT_EREFUSED);
}

// CREDENTIALS

static struct rt_bytes method_of(const struct proxy_link *link) {
    const char *plugin = site_of(link)->config->shared.client_auth_plugin;
    return rt_bytes_of(client_auth_kind_of(plugin) == CLIENT_AUTH_TLS ? "tls"
                                                                      : link->credentials.method);
}

static struct proto_pulsar_features features_of(const struct proxy_link *link) {
    if (link->events->is_tunnel) return link->client->features;
    return (struct proto_pulsar_features){
        .supports_auth_refresh = true,
        .has_supports_auth_refresh = true,
        .supports_get_partitioned_metadata_without_auto_creation = true,
        .has_supports_get_partitioned_metadata_without_auto_creation = true};
}

static void connect_send(struct proxy_link *link) {
    const struct proxy_client *client = link->client;
    bool is_newer = !link->events->is_tunnel && client->protocol_version > PROTO_PULSAR_VERSION;
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_CONNECT,
        .connect = {.client_version = rt_bytes_of(client->version),
                    .protocol_version = is_newer ? PROTO_PULSAR_VERSION : client->protocol_version,
                    .has_protocol_version = true,
                    .feature_flags = features_of(link),
                    .has_feature_flags = true,
                    .proxy_version = rt_bytes_of(site_of(link)->version),
                    .has_proxy_version = true,
                    .auth_method_name = method_of(link),
                    .has_auth_method_name = true,
                    .auth_data = link->credentials.data,
                    .has_auth_data = true,
                    .original_principal = rt_bytes_of(client->role ? client->role : ""),
                    .has_original_principal = client->role != NULL,
                    .original_auth_method = rt_buf_bytes(&client->method),
                    .has_original_auth_method = client->data.size > 0,
                    .original_auth_data = rt_buf_bytes(&client->data),
                    .has_original_auth_data = client->data.size > 0}};
    proxy_command_send(&link->conn, &command);
}

static void response_send(struct proxy_link *link, struct rt_bytes method, struct rt_bytes data) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_AUTH_RESPONSE,
        .auth_response = {.client_version = rt_bytes_of(link->client->version),
                          .has_client_version = true,
                          .response = {method, data, true, true},
                          .has_response = true,
                          .protocol_version = link->client->protocol_version,
                          .has_protocol_version = true}};
    proxy_command_send(&link->conn, &command);
}

// If the proxy cannot get its own credentials, the client is not at fault, so the client gets a
// retriable error.
static void on_credentials_fetched(struct client_credentials_request *request, rt_err err) {
    struct proxy_link *link = rt_container_of(request, struct proxy_link, credentials);
    link->awaits_credentials = false;
    if (err) {
        proxy_warn(link->client->shard, "the proxy has no credentials why=\"%s\"", request->why);
        return link_fail(link, PROTO_PULSAR_ERR_SERVICE_NOT_READY,
                         RT_BYTES_LITERAL("the proxy has no credentials"));
    }
    if (link->is_connected) return response_send(link, method_of(link), request->data);
    connect_send(link);
}

static void credentials_fetch(struct proxy_link *link) {
    if (link->awaits_credentials) return;
    link->awaits_credentials = true;
    client_credentials_get(link->client->shard->credentials, &link->credentials,
                           on_credentials_fetched);
}

static void on_client_credentials_renewed(struct proxy_renewal *renewal) {
    struct proxy_link *link = rt_container_of(renewal, struct proxy_link, renewal);
    const struct proxy_client *client = link->client;
    if (!link->is_connected) return credentials_fetch(link);
    response_send(link, rt_buf_bytes(&client->method), rt_buf_bytes(&client->data));
}

static void renewal_await(struct proxy_link *link) {
    if (proxy_client_await_renewal(link->client, &link->renewal)) return;
    link_fail(link, PROTO_PULSAR_ERR_SERVICE_NOT_READY,
              RT_BYTES_LITERAL("the client's credentials have expired"));
}

// If the broker has the client's credentials, its challenge is for the client. If it has only the
// proxy's, the proxy answers.
static void challenge_answer(struct proxy_link *link) {
    if (link->client->data.size) return renewal_await(link);
    credentials_fetch(link);
}

// THE HANDSHAKE

static void proxy_header_send(struct proxy_link *link) {
    uint8_t header[RT_PROXY_HEADER_NEEDED_MAX];
    struct rt_writer w = rt_writer_over(header, sizeof(header));
    rt_proxy_header_for_peer(rt_conn_peer(&link->client->conn), rt_conn_peer(&link->conn), &w);
    rt_conn_send(&link->conn, RT_BYTES(header, w.written));
}

// Waits for new credentials if the client's have expired, since a broker would refuse them with an
// error that is final for most clients.
static void handshake_begin(struct rt_conn *conn) {
    struct proxy_link *link = link_of(conn);
    if (link->events->is_tunnel && site_of(link)->config->shared.reads_proxy_header)
        proxy_header_send(link);
    if (link->client->data.size && proxy_client_has_expired(link->client))
        return renewal_await(link);
    credentials_fetch(link);
}

// Starts TLS here so that all links share one TLS context; a dial of tls+tcp:// would create one
// for each link.
static void on_conn_opened(struct rt_conn *conn) {
    struct proxy_link *link = link_of(conn);
    if (!site_of(link)->client_tls) return handshake_begin(conn);
    rt_conn_start_tls(conn, site_of(link)->client_tls, link->host);
}

static void on_handshake_timeout(struct rt_timer *timer) {
    rt_conn_close(&rt_container_of(timer, struct proxy_link, handshake)->conn, RT_ETIMEDOUT);
}

static void handshake_end(struct proxy_link *link, const struct proto_pulsar_command *command,
                          struct rt_bytes frame) {
    if (command->type != PROTO_PULSAR_CONNECTED || link->awaits_credentials ||
        rt_list_is_linked(&link->renewal.link))
        return rt_conn_close(&link->conn, RT_EPROTO);
    link->is_connected = true;
    rt_timer_cancel(&link->handshake);
    link->events->connected(link, &command->connected, frame);
}

// INPUT

static void broker_error_handle(struct proxy_link *link, const struct proto_pulsar_error *error) {
    if (error->error == PROTO_PULSAR_ERR_AUTHENTICATION_ERROR)
        client_credentials_reject(link->client->shard->credentials, &link->credentials);
    // On a connected link the error is retriable: if credentials have expired, the client gets a
    // new link with its next request.
    link_fail(link, link->is_connected ? PROTO_PULSAR_ERR_SERVICE_NOT_READY : error->error,
              error->message);
}

static void command_handle(struct proxy_link *link, struct proto_pulsar_command *command,
                           struct rt_bytes frame) {
    static const struct proto_pulsar_command pong = {.type = PROTO_PULSAR_PONG};
    bool is_error = command->type == PROTO_PULSAR_ERROR;
    if (command->type == PROTO_PULSAR_PING)
        proxy_command_send(&link->conn, &pong);
    else if (is_error && (!link->is_connected || command->error.request_id == PROXY_NO_REQUEST))
        broker_error_handle(link, &command->error);
    else if (!link->is_connected)
        handshake_end(link, command, frame);
    else if (command->type == PROTO_PULSAR_AUTH_CHALLENGE)
        challenge_answer(link);
    else if (command->type != PROTO_PULSAR_PONG)
        link->events->command(link, command);
}

static bool is_relaying_raw_bytes(const struct proxy_link *link) {
    return link->is_connected && link->events->is_tunnel;
}

static rt_err frame_measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    *size = proxy_frame_measure(have, is_relaying_raw_bytes(link_of(conn)));
    return RT_OK;
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct proxy_link *link = link_of(conn);
    link->heard_ns = rt_loop_now(link->client->shard->loop);
    if (is_relaying_raw_bytes(link)) return link->events->bytes(link, frame);
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    struct proto_pulsar_command command;
    struct rt_arena arena = {0};
    if (proxy_frame_decode(bytes, &arena, &command))
        rt_conn_close(conn, RT_EPROTO);
    else
        command_handle(link, &command, bytes);
    rt_arena_fini(&arena);
}

// LIFE

static void on_drained(struct rt_conn *conn) {
    struct proxy_link *link = link_of(conn);
    if (link->events->drained) link->events->drained(link);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct proxy_link *link = link_of(conn);
    struct proxy_client *client = link->client;
    char address[PROXY_TARGET_SIZE], text[RT_WHY_SIZE + PROXY_TARGET_SIZE + 64];
    const char *reason = why ? rt_dial_err_text(why) : "it has closed the connection";
    rt_address_print(address, sizeof(address), NULL, link->host, link->port);
    snprintf(text, sizeof(text), "the proxy's connection to the broker %s failed: %s", address,
             link->refusal ? link->refusal : reason);
    rt_timer_cancel(&link->handshake);
    client_credentials_cancel(&link->credentials);
    rt_list_remove(&link->renewal.link);
    rt_free(link->refusal);
    rt_free(link->host);
    link->host = link->refusal = NULL;
    link->events->closed(link, link->error, text);
    proxy_client_drop(client);
}

// A broker may stop reading for as long as it likes, to throttle producers.
void proxy_link_open(struct proxy_link *link, struct proxy_client *client,
                     const struct proxy_target *broker, const char *ip,
                     const struct proxy_link_events *events) {
    static const struct rt_conn_events conn_events = {.name = "proxy.link",
                                                      .on_open = on_conn_opened,
                                                      .on_secure = handshake_begin,
                                                      .on_frame = on_frame,
                                                      .on_drained = on_drained,
                                                      .on_closed = on_closed};
    const struct proxy_config *config = client->shard->site->config;
    const struct rt_stream_options options = {
        .framing = RT_FRAMES_MEASURED,
        .measure = frame_measure,
        .frame_size_max = config->shared.message_size_max + PROXY_PIECE_MAX,
        .out_high_bytes = OUT_HIGH_BYTES,
        .out_bytes_max = OUT_BYTES_MAX,
        .open_timeout_ms = config->connect_ms ? config->connect_ms : RT_NO_TIMEOUT,
        .stall_timeout_ms = RT_NO_TIMEOUT};
    char address[DIAL_SIZE];
    *link = (struct proxy_link){.client = client,
                                .events = events,
                                .host = rt_strdup(broker->host),
                                .port = broker->port,
                                .renewal.renewed = on_client_credentials_renewed,
                                .error = PROTO_PULSAR_ERR_SERVICE_NOT_READY};
    proxy_client_hold(client);
    rt_list_init(&link->renewal.link);
    rt_timer_init(&link->handshake, client->shard->loop, on_handshake_timeout, "proxy.handshake");
    if (config->connect_ms) rt_timer_after(&link->handshake, config->connect_ms * RT_NS_PER_MS);
    rt_address_print(address, sizeof(address), "tcp", ip ? ip : broker->host, broker->port);
    rt_conn_dial(&link->conn, client->shard->loop, address, &conn_events, &options);
}
