#include "broker/listeners/mqtt/front/websocket.h"

#include <stdio.h>

#include "broker/config/config.h"
#include "runtime/address.h"
#include "runtime/http/http_origin.h"
#include "runtime/http/http_parse.h"
#include "runtime/http/websocket_frames.h"

struct mqtt_websocket {
    struct rt_http_parser *request;  // NULL: the handshake has succeeded
    struct websocket_parser frames;
    enum websocket_status status;  // for our close frame
};

struct mqtt_websocket *mqtt_websocket_new(void) {
    struct mqtt_websocket *websocket = RT_NEW(struct mqtt_websocket);
    websocket->request = RT_NEW(struct rt_http_parser);
    rt_http_parser_init(websocket->request, 0);
    websocket->frames = (struct websocket_parser){.message_size_max = SIZE_MAX, .is_stream = true};
    websocket->status = WEBSOCKET_NORMAL;
    return websocket;
}

static void request_free(struct mqtt_websocket *websocket) {
    if (websocket->request) rt_http_parser_fini(websocket->request);
    rt_free(websocket->request);
    websocket->request = NULL;
}

void mqtt_websocket_free(struct mqtt_websocket *websocket) {
    if (!websocket) return;
    request_free(websocket);
    websocket_parser_fini(&websocket->frames);
    rt_free(websocket);
}

size_t mqtt_websocket_handshake_bytes(const struct mqtt_websocket *websocket) {
    if (!websocket || !websocket->request) return 0;
    return sizeof(*websocket->request) + websocket->request->head.capacity;
}

// HANDSHAKE. Every path is served, since clients differ in their defaults.

static const char *subprotocol_of(const struct rt_http_parser *request) {
    const char *offered = rt_http_parser_field(request, "Sec-WebSocket-Protocol");
    if (websocket_list_has(offered, "mqtt")) return "mqtt";
    return websocket_list_has(offered, "mqttv3.1") ? "mqttv3.1" : NULL;
}

static const char *request_problem(const struct rt_http_parser *request,
                                   char accept[WEBSOCKET_ACCEPT_SIZE]) {
    if (request->state == RT_HTTP_FAILED) return request->problem;
    if (strcmp(rt_http_parser_method(request), "GET") != 0 ||
        !websocket_list_has(rt_http_parser_field(request, "Upgrade"), "websocket") ||
        !websocket_list_has(rt_http_parser_field(request, "Connection"), "upgrade"))
        return "this port serves MQTT over WebSocket only";
    if (!websocket_list_has(rt_http_parser_field(request, "Sec-WebSocket-Version"), "13"))
        return "the WebSocket version must be 13";
    if (!websocket_accept_key(rt_http_parser_field(request, "Sec-WebSocket-Key"), accept))
        return "Sec-WebSocket-Key is not valid";
    return subprotocol_of(request) ? NULL : "the client must offer the subprotocol mqtt";
}

// Whether to refuse a web page of another site, since any page can open a WebSocket. Such a page is
// refused if it could log in without a secret of its own, for example with the browser's
// certificate.
static bool must_refuse_cross_site_page(const struct mqtt_conn *conn,
                                        const struct rt_http_parser *request) {
    const struct mqtt_server *server = conn->front->server;
    const struct broker_config *config = server->config;
    const struct rt_bytes bound = broker_net_conn_endpoint(&conn->net)->host;
    char host[RT_HOST_SIZE], certified[RT_HOST_SIZE];
    snprintf(host, sizeof(host), "%.*s", (int)bound.size, (const char *)bound.data);
    const struct rt_http_page page = {.host = rt_http_parser_field(request, "Host"),
                                      .origin = rt_http_parser_field(request, "Origin")};
    const struct rt_http_sites sites = {
        .is_loopback = rt_host_is_loopback(host[0] ? host : server->listener->bind_address),
        .own_name = config->advertised_address,
        .allowed = config->http_allowed_origins,
        .serves_no_pages = true};
    bool needs_secret = config->authenticates && !config->anonymous_role[0] &&
                        !rt_conn_certified_name(&conn->net.stream, certified, sizeof(certified));
    return page.origin && !needs_secret && rt_http_page_refusal(&page, &sites);
}

static const char *handshake_refuse(struct mqtt_conn *conn, const char *status,
                                    const char *problem) {
    struct rt_buf reply = {0};
    rt_buf_print(&reply,
                 "HTTP/1.1 %s\r\nConnection: close\r\nSec-WebSocket-Version: 13\r\n"
                 "Content-Type: text/plain\r\nContent-Length: %zu\r\n\r\n%s\n",
                 status, strlen(problem) + 1, problem);
    rt_conn_send(&conn->net.stream, rt_buf_bytes(&reply));
    rt_buf_fini(&reply);
    return problem;
}

static const char *handshake_feed(struct mqtt_conn *conn, struct rt_bytes *bytes) {
    struct rt_http_parser *request = conn->websocket->request;
    char accept[WEBSOCKET_ACCEPT_SIZE] = "";
    struct rt_buf reply = {0};
    *bytes = rt_bytes_skip(*bytes, rt_http_parser_feed(request, *bytes));
    if (request->state != RT_HTTP_COMPLETE && request->state != RT_HTTP_FAILED) return NULL;
    const char *problem = request_problem(request, accept);
    if (problem) return handshake_refuse(conn, "400 Bad Request", problem);
    if (must_refuse_cross_site_page(conn, request))
        return handshake_refuse(
            conn, "403 Forbidden",
            "the page belongs to another site; geminga.httpAllowedOrigins lists exceptions");
    rt_buf_print(&reply,
                 "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                 "Sec-WebSocket-Accept: %s\r\nSec-WebSocket-Protocol: %s\r\n\r\n",
                 accept, subprotocol_of(request));
    rt_conn_send(&conn->net.stream, rt_buf_bytes(&reply));
    rt_buf_fini(&reply);
    request_free(conn->websocket);
    return NULL;
}

// FRAMES

static void header_send(struct mqtt_conn *conn, enum websocket_opcode opcode, size_t size) {
    uint8_t header[WEBSOCKET_HEADER_MAX];
    rt_conn_send(&conn->net.stream, RT_BYTES(header, websocket_header_write(opcode, size, header)));
}

void mqtt_websocket_begin_frame(struct mqtt_conn *conn, size_t size) {
    header_send(conn, WEBSOCKET_BINARY, size);
}

void mqtt_websocket_send_close(struct mqtt_conn *conn) {
    const uint16_t status = RT_BIG_ENDIAN(16, (uint16_t)conn->websocket->status);
    if (conn->websocket->request) return;
    header_send(conn, WEBSOCKET_CLOSE, sizeof(status));
    rt_conn_send(&conn->net.stream, RT_BYTES(&status, sizeof(status)));
}

static void control_frame_handle(struct mqtt_conn *conn, const struct websocket_event *event) {
    if (event->opcode == WEBSOCKET_CLOSE) conn->has_left = true;
    if (event->opcode != WEBSOCKET_PING || rt_conn_is_full(&conn->net.stream)) return;
    header_send(conn, WEBSOCKET_PONG, event->data.size);
    rt_conn_send(&conn->net.stream, event->data);
}

static const char *frames_feed(struct mqtt_conn *conn, struct rt_bytes *bytes) {
    struct mqtt_websocket *websocket = conn->websocket;
    struct websocket_event event;
    *bytes = rt_bytes_skip(*bytes, websocket_parser_feed(&websocket->frames, *bytes, &event));
    switch (event.type) {
    case WEBSOCKET_NOTHING: break;
    case WEBSOCKET_MESSAGE: mqtt_conn_keep(conn, event.data); break;
    case WEBSOCKET_CONTROL: control_frame_handle(conn, &event); break;
    case WEBSOCKET_FAILED: websocket->status = event.status; break;
    }
    return event.problem;
}

const char *mqtt_websocket_feed(struct mqtt_conn *conn, struct rt_bytes bytes) {
    const char *problem = NULL;
    while (bytes.size && !conn->has_left) {
        problem = (conn->websocket->request ? handshake_feed : frames_feed)(conn, &bytes);
        if (problem) conn->has_left = true;
    }
    websocket_parser_fini(&conn->websocket->frames);
    return problem;
}
