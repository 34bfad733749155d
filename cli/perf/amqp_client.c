// One connection of `geminga perf amqp`: its handshake, its frames and its end.
#include "cli/perf/amqp_run.h"
#include "proto/amqp/frames.h"
#include "proto/amqp/properties.h"
#include "proto/amqp/tables.h"

enum { CHANNEL = 1, FRAME_MAX = 128 << 10, OUTPUT_HIGH_BYTES = 256 << 10 };

static struct perf_amqp_client *client_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct perf_amqp_client, conn);
}

static void client_failure_report(struct perf_amqp_client *client, const char *what,
                                  const char *why) {
    client->run->events->failed(client, what, rt_bytes_of(why));
}

// SENDING

static struct rt_writer frames_begin(struct perf_amqp_client *client,
                                     const struct proto_amqp_method *method) {
    bool is_of_connection = proto_amqp_method_class(method->id) == PROTO_AMQP_CLASS_CONNECTION;
    rt_buf_clear(&client->run->frames);
    struct rt_writer w = rt_writer_into(&client->run->frames);
    proto_amqp_method_encode(&w, is_of_connection ? 0 : CHANNEL, method);
    return w;
}

void perf_amqp_client_send(struct perf_amqp_client *client,
                           const struct proto_amqp_method *method) {
    rt_conn_send(&client->conn, rt_buf_bytes(frames_begin(client, method).buf));
}

void perf_amqp_client_publish(struct perf_amqp_client *client, struct rt_bytes exchange,
                              uint64_t sent_ns) {
    static const uint8_t properties[] = {PROTO_AMQP_HAS_DELIVERY_MODE >> 8, 0,
                                         PROTO_AMQP_PERSISTENT};
    struct perf_amqp_run *run = client->run;
    struct perf_amqp_stamp stamp = {.sent_ns = sent_ns, .number = run->started, .run = run->id};
    struct proto_amqp_method publish = {.id = PROTO_AMQP_BASIC_PUBLISH,
                                        .exchange = exchange,
                                        .routing_key = rt_bytes_of(client->queue)};
    rt_buf_clear(&run->body);
    rt_buf_append(&run->body, perf_payloads_next(&run->payloads));
    memcpy(run->body.data, &stamp, sizeof(stamp));
    struct rt_writer w = frames_begin(client, &publish);
    proto_amqp_content_header_encode(&w, CHANNEL, run->body.size,
                                     RT_BYTES(properties, sizeof(properties)));
    proto_amqp_body_encode(&w, CHANNEL, rt_buf_bytes(&run->body), client->frame_max);
    rt_conn_send(&client->conn, rt_buf_bytes(w.buf));
}

static void protocol_header_send(struct rt_conn *conn) {
    rt_conn_send(conn, PROTO_AMQP_PROTOCOL_HEADER);
}

static void login_send(struct perf_amqp_client *client) {
    const struct perf_amqp_config *config = &client->run->config;
    struct rt_buf response = {0}, properties = {0};
    rt_buf_print(&response, "%c%s%c%s", '\0', config->user, '\0', config->password);
    proto_amqp_put_string(&properties, "product", RT_BYTES_LITERAL("geminga perf"));
    size_t begun = proto_amqp_put_begin(&properties, "capabilities", PROTO_AMQP_TABLE);
    proto_amqp_put_bool(&properties, "authentication_failure_close", true);
    proto_amqp_put_bool(&properties, "consumer_cancel_notify", true);
    proto_amqp_put_end(&properties, begun);
    PERF_AMQP_SEND(client, .id = PROTO_AMQP_CONNECTION_START_OK,
                   .properties = rt_buf_bytes(&properties), .mechanism = RT_BYTES_LITERAL("PLAIN"),
                   .response = rt_buf_bytes(&response), .locale = RT_BYTES_LITERAL("en_US"));
    rt_buf_fini(&response);
    rt_buf_fini(&properties);
}

// RECEIVING

static void on_tune(struct perf_amqp_client *client, const struct proto_amqp_method *tune) {
    if (tune->frame_max >= PROTO_AMQP_FRAME_MIN && tune->frame_max < FRAME_MAX)
        client->frame_max = tune->frame_max;
    PERF_AMQP_SEND(client, .id = PROTO_AMQP_CONNECTION_TUNE_OK, .channel_max = CHANNEL,
                   .frame_max = client->frame_max);
    PERF_AMQP_SEND(client, .id = PROTO_AMQP_CONNECTION_OPEN,
                   .vhost = rt_bytes_of(client->run->config.vhost));
}

static void method_handle(struct perf_amqp_client *client, const struct proto_amqp_method *method) {
    struct perf_amqp_run *run = client->run;
    if (method->id == PROTO_AMQP_CONNECTION_CLOSE_OK) return rt_conn_close(&client->conn, RT_OK);
    if (run->is_closing) return;
    switch (method->id) {
    case PROTO_AMQP_CONNECTION_START: return login_send(client);
    case PROTO_AMQP_CONNECTION_TUNE: return on_tune(client, method);
    case PROTO_AMQP_CONNECTION_OPEN_OK:
        client->is_open = true;
        return PERF_AMQP_SEND(client, .id = PROTO_AMQP_CHANNEL_OPEN);
    case PROTO_AMQP_CONNECTION_CLOSE:
    case PROTO_AMQP_CHANNEL_CLOSE: return run->events->failed(client, "was closed", method->text);
    case PROTO_AMQP_BASIC_DELIVER:
        if (method->delivery_tag == ++client->delivery_tag) return;
        break;
    default:
        if (run->scenario->method(client, method)) return;
    }
    client_failure_report(client, "got an unexpected method", proto_amqp_method_name(method->id));
}

static rt_err content_handle(struct perf_amqp_client *client,
                             const struct proto_amqp_frame *frame) {
    if (frame->type == PROTO_AMQP_FRAME_HEADER) {
        struct proto_amqp_content_header header;
        rt_err err = proto_amqp_content_header_decode(frame->payload, &header);
        if (err) return err;
        client->body_size = header.body_size;
        client->body_arrived = 0;
        client->stamp = (struct perf_amqp_stamp){0};
    } else {
        if (!client->body_arrived && frame->payload.size >= sizeof(client->stamp))
            memcpy(&client->stamp, frame->payload.data, sizeof(client->stamp));
        client->body_arrived += frame->payload.size;
    }
    if (client->body_arrived > client->body_size) return RT_EPROTO;
    if (client->body_arrived == client->body_size && !client->run->is_closing)
        client->run->scenario->message(client);
    return RT_OK;
}

static rt_err frame_handle(struct perf_amqp_client *client, struct rt_bytes bytes) {
    struct proto_amqp_frame frame;
    struct proto_amqp_method method;
    rt_err err = proto_amqp_frame_decode(bytes, &frame);
    if (err || frame.type == PROTO_AMQP_FRAME_HEARTBEAT) return err;
    if (frame.type != PROTO_AMQP_FRAME_METHOD) return content_handle(client, &frame);
    err = proto_amqp_method_decode(frame.payload, &method);
    if (!err) method_handle(client, &method);
    return err;
}

static void progress_time_update(struct rt_conn *conn) {
    struct perf_amqp_run *run = client_of(conn)->run;
    run->progress_ns = rt_loop_now(run->load.loop);
    rt_flush_later(run->load.loop, &run->advance);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    rt_err err = frame_handle(client_of(conn), rt_frame_bytes(frame, 0, frame->size));
    if (err) return client_failure_report(client_of(conn), "got no valid frame", rt_err_text(err));
    progress_time_update(conn);
}

// CONNECTING AND LEAVING

static void on_open(struct rt_conn *conn) {
    const struct perf_amqp_run *run = client_of(conn)->run;
    if (!run->tls) return protocol_header_send(conn);
    rt_conn_start_tls(conn, run->tls, run->server.host);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct perf_amqp_client *client = client_of(conn);
    client->has_conn = false;
    if (!client->run->is_closing)
        client_failure_report(client, client->is_open ? "lost its connection" : "could not connect",
                              why ? rt_dial_err_text(why) : "closed by the server");
    client->run->events->gone(client);
}

static rt_err frame_measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    (void)conn;
    *size = proto_amqp_frame_measure(have);
    return RT_OK;
}

void perf_amqp_client_open(struct perf_amqp_client *client) {
    static const struct rt_conn_events events = {.name = "amqp",
                                                 .on_open = on_open,
                                                 .on_secure = protocol_header_send,
                                                 .on_frame = on_frame,
                                                 .on_drained = progress_time_update,
                                                 .on_closed = on_closed};
    // No stream timeouts, since the run has its own time limit.
    static const struct rt_stream_options options = {.framing = RT_FRAMES_MEASURED,
                                                     .measure = frame_measure,
                                                     .out_high_bytes = OUTPUT_HIGH_BYTES,
                                                     .open_timeout_ms = RT_NO_TIMEOUT,
                                                     .frame_timeout_ms = RT_NO_TIMEOUT,
                                                     .stall_timeout_ms = RT_NO_TIMEOUT};
    const struct perf_amqp_run *run = client->run;
    char address[RT_ADDRESS_SIZE];
    rt_address_print(address, sizeof(address), "tcp", run->server.host, run->server.port);
    client->frame_max = FRAME_MAX;
    client->has_conn = true;
    rt_conn_dial(&client->conn, run->load.loop, address, &events, &options);
}

void perf_amqp_client_leave(struct perf_amqp_client *client) {
    if (!client->has_conn) return;
    if (!client->is_open || client->run->has_failed) return rt_conn_close(&client->conn, RT_OK);
    client->is_open = false;
    PERF_AMQP_SEND(client, .id = PROTO_AMQP_CONNECTION_CLOSE, .code = PROTO_AMQP_REPLY_SUCCESS);
}
