#include "tests/sim/system/amqp/connection.h"

#include "proto/amqp/frames.h"
#include "proto/amqp/tables.h"
#include "tests/sim/system/system.h"

enum { CHANNEL = 1, HEARTBEAT_S = 3, SILENCE_S = 2 * HEARTBEAT_S };

static void protocol_check(const struct connection *self, bool holds, const char *what) {
    if (!holds)
        rule_broken("the broker keeps to the protocol", "client %u got %s", self->number, what);
}

static void method_trace(const struct connection *self, const char *verb,
                         const struct proto_amqp_method *method) {
    trace("client %u %s %s tag=%u multiple=%d requeue=%d count=%u", self->number, verb,
          proto_amqp_method_name(method->id), (unsigned)method->delivery_tag, method->multiple,
          method->requeue, method->message_count + method->prefetch_count);
}

static void end(struct connection *self, const char *why) {
    if (self->has_ended) return;
    trace("client %u ends: %s", self->number, why ? why : "by itself");
    self->has_ended = true;
    rt_timer_cancel(&self->heartbeat);
    rt_conn_close(&self->conn, RT_OK);
    self->ended(self, why);
}

void connection_kill(struct connection *self) {
    end(self, NULL);
}

// OUTPUT

static void unsent_flush(struct connection *self) {
    if (!self->is_open || !self->unsent.size) return;
    rt_conn_send(&self->conn, rt_buf_bytes(&self->unsent));
    rt_buf_clear(&self->unsent);
}

static void send_at_once(struct connection *self, const struct proto_amqp_method *method) {
    const size_t size = proto_amqp_method_size(method);
    struct rt_writer w = rt_writer_over(rt_conn_reserve(&self->conn, size), size);
    proto_amqp_method_encode(&w, 0, method);
}

void connection_send(struct connection *self, const struct proto_amqp_method *method) {
    struct rt_writer w = rt_writer_into(&self->unsent);
    if (method->id != PROTO_AMQP_BASIC_PUBLISH) method_trace(self, "sends", method);
    proto_amqp_method_encode(&w, CHANNEL, method);
    unsent_flush(self);
}

void connection_request(struct connection *self, const struct proto_amqp_method *method) {
    rt_buf_append(&self->requests, RT_BYTES(&method->id, sizeof(method->id)));
    connection_send(self, method);
}

void connection_send_content(struct connection *self,
                             const struct proto_amqp_properties *properties, struct rt_bytes body) {
    struct rt_buf encoded = {0};
    struct rt_writer w = rt_writer_into(&encoded);
    proto_amqp_properties_encode(&w, properties);
    w = rt_writer_into(&self->unsent);
    proto_amqp_content_header_encode(&w, CHANNEL, body.size, rt_buf_bytes(&encoded));
    proto_amqp_body_encode(&w, CHANNEL, body, PROTO_AMQP_FRAME_MIN);
    rt_buf_fini(&encoded);
    unsent_flush(self);
}

uint32_t connection_open_request(const struct connection *self) {
    const uint32_t *ids = (const void *)self->requests.data;
    return self->answered < self->requests.size / sizeof(*ids) ? ids[self->answered] : 0;
}

// INPUT

static void log_in(struct connection *self) {
    struct rt_buf properties = {0};
    const size_t begun = proto_amqp_put_begin(&properties, "capabilities", PROTO_AMQP_TABLE);
    proto_amqp_put_bool(&properties, "consumer_cancel_notify", true);
    proto_amqp_put_end(&properties, begun);
    send_at_once(self,
                 METHOD(CONNECTION_START_OK, .properties = rt_buf_bytes(&properties),
                        .mechanism = rt_bytes_of(has_trait(AUTHORIZATION) ? "ANONYMOUS" : "PLAIN"),
                        .response = RT_BYTES_LITERAL("\0guest\0guest"),
                        .locale = rt_bytes_of("en_US")));
    rt_buf_fini(&properties);
}

static void end_by_broker(struct connection *self, const struct proto_amqp_method *method) {
    char why[2 * PROTO_AMQP_SHORT_STRING_MAX];
    snprintf(why, sizeof(why), "%s after %s: %.*s", proto_amqp_method_name(method->id),
             proto_amqp_method_name(method->cause), (int)method->text.size,
             method->text.size ? (const char *)method->text.data : "");
    if (method->id != PROTO_AMQP_CONNECTION_CLOSE)
        self->channel_code = method->code ? method->code : PROTO_AMQP_NOT_FOUND;
    end(self, why);
}

static void reply_check(struct connection *self, uint32_t id) {
    if (id == PROTO_AMQP_BASIC_GET_EMPTY) id = PROTO_AMQP_BASIC_GET_OK;
    protocol_check(self, id == connection_open_request(self) + 1, proto_amqp_method_name(id));
    self->answered++;
}

static void arrival_take(struct connection *self, const struct arrival *arrival) {
    const struct proto_amqp_method *method = &arrival->method;
    if (method->id == PROTO_AMQP_BASIC_DELIVER || method->id == PROTO_AMQP_BASIC_GET_OK)
        protocol_check(self, method->delivery_tag == ++self->last_tag,
                       "a delivery tag out of order");
    switch (method->id) {
    case PROTO_AMQP_CONNECTION_START: log_in(self); return;
    case PROTO_AMQP_CONNECTION_TUNE:
        send_at_once(self, METHOD(CONNECTION_TUNE_OK, .channel_max = CHANNEL,
                                  .frame_max = PROTO_AMQP_FRAME_MIN, .heartbeat = HEARTBEAT_S));
        send_at_once(self, METHOD(CONNECTION_OPEN, .vhost = rt_bytes_of(SPACE)));
        return;
    case PROTO_AMQP_CONNECTION_OPEN_OK:
        self->is_open = true;
        unsent_flush(self);
        return;
    case PROTO_AMQP_CONNECTION_CLOSE_OK: end(self, NULL); return;
    case PROTO_AMQP_CONNECTION_CLOSE:
    case PROTO_AMQP_CHANNEL_CLOSE:
    case PROTO_AMQP_BASIC_CANCEL: end_by_broker(self, method); return;
    case PROTO_AMQP_CHANNEL_CLOSE_OK:
        self->answered = self->requests.size / sizeof(method->id);
        send_at_once(self, METHOD(CONNECTION_CLOSE, .code = PROTO_AMQP_REPLY_SUCCESS));
        break;
    case PROTO_AMQP_BASIC_DELIVER:
    case PROTO_AMQP_BASIC_RETURN:
    case PROTO_AMQP_BASIC_ACK:
    case PROTO_AMQP_BASIC_NACK: break;
    default: reply_check(self, method->id);
    }
    if (!arrival->body.size) method_trace(self, "gets", method);
    self->arrived(self, arrival);
}

static void frame_collect(struct connection *self, const struct proto_amqp_frame *frame) {
    struct proto_amqp_content_header header;
    if (!self->method.size) {
        protocol_check(self, frame->type == PROTO_AMQP_FRAME_METHOD, "content without a method");
        rt_buf_append(&self->method, frame->payload);
    } else if (!self->properties.size) {
        const rt_err err = proto_amqp_content_header_decode(frame->payload, &header);
        protocol_check(self, !err && frame->type == PROTO_AMQP_FRAME_HEADER, "no content header");
        rt_buf_append(&self->properties, header.properties);
        self->body_size = header.body_size;
    } else {
        protocol_check(self, frame->type == PROTO_AMQP_FRAME_BODY, "too short a body");
        rt_buf_append(&self->body, frame->payload);
    }
}

static bool has_content(uint32_t id) {
    return id == PROTO_AMQP_BASIC_PUBLISH || id == PROTO_AMQP_BASIC_RETURN ||
           id == PROTO_AMQP_BASIC_DELIVER || id == PROTO_AMQP_BASIC_GET_OK;
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *received) {
    struct connection *self = rt_container_of(conn, struct connection, conn);
    struct proto_amqp_frame frame;
    const rt_err err = proto_amqp_frame_decode(rt_frame_bytes(received, 0, received->size), &frame);
    protocol_check(self, !err && received->size <= PROTO_AMQP_FRAME_MIN, "a bad frame");
    self->heard_ns = now_ns();
    if (frame.type == PROTO_AMQP_FRAME_HEARTBEAT || self->has_ended) return;
    frame_collect(self, &frame);

    struct arrival arrival = {.body = rt_buf_bytes(&self->body)};
    protocol_check(self, !proto_amqp_method_decode(rt_buf_bytes(&self->method), &arrival.method),
                   "a bad method");
    if (has_content(arrival.method.id)) {
        if (!self->properties.size || self->body.size < self->body_size) return;
        protocol_check(
            self,
            !proto_amqp_properties_decode(rt_buf_bytes(&self->properties), &arrival.properties),
            "bad properties");
    }
    arrival_take(self, &arrival);
    rt_buf_clear(&self->method);
    rt_buf_clear(&self->properties);
    rt_buf_clear(&self->body);
}

// THE SOCKET

static rt_err frame_measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    (void)conn;
    *size = proto_amqp_frame_measure(have);
    return RT_OK;
}

static void on_open(struct rt_conn *conn) {
    rt_conn_send(conn, PROTO_AMQP_PROTOCOL_HEADER);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    end(rt_container_of(conn, struct connection, conn), rt_err_text(why ? why : RT_ECLOSED));
}

static void on_heartbeat(struct rt_timer *timer) {
    struct connection *self = rt_container_of(timer, struct connection, heartbeat);
    struct rt_writer w = rt_writer_into(&self->unsent);
    proto_amqp_heartbeat_encode(&w);
    unsent_flush(self);
    rt_timer_after(timer, SECONDS(HEARTBEAT_S) / 2);
    if (now_ns() > self->heard_ns + SECONDS(SILENCE_S)) end(self, "no heartbeat");
}

void connection_open(struct connection *self, const char *host) {
    static const struct rt_conn_events events = {
        .name = "test.amqp", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    static const struct rt_stream_options options = {.framing = RT_FRAMES_MEASURED,
                                                     .measure = frame_measure};
    char address[64];
    snprintf(address, sizeof(address), "tcp://%s:5672", host);
    rt_conn_dial(&self->conn, rt_loop_current(), address, &events, &options);
    self->heard_ns = now_ns();
    rt_timer_init(&self->heartbeat, rt_loop_current(), on_heartbeat, "test.heartbeat");
    rt_timer_after(&self->heartbeat, SECONDS(HEARTBEAT_S) / 2);
    connection_request(self, METHOD(CHANNEL_OPEN, .nowait = false));
}
