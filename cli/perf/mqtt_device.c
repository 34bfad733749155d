// One connection of `geminga perf mqtt`: it connects, subscribes, pings and acknowledges.
#include "cli/perf/mqtt_run.h"
#include "runtime/backoff.h"

enum { LEAVE_S = 5, OUTPUT_HIGH_BYTES = 32 << 10, SUBSCRIBE_ID = 1 };

static struct perf_mqtt_device *device_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct perf_mqtt_device, conn);
}

static enum proto_mqtt_version version_of(const struct perf_mqtt_device *device) {
    return (enum proto_mqtt_version)(PROTO_MQTT_V31 + device->run->config->protocol);
}

static const struct perf_mqtt_server *server_of(const struct perf_mqtt_device *device) {
    return &device->run->servers[device->number % device->run->server_count];
}

static void device_failure_report(struct perf_mqtt_device *device, const char *what,
                                  const char *why) {
    device->run->events->failed(device, what, why);
}

// SENDING

static struct rt_writer packet_begin(struct perf_mqtt_device *device) {
    rt_buf_clear(&device->run->packet);
    return rt_writer_into(&device->run->packet);
}

static void packet_send(struct perf_mqtt_device *device, struct proto_mqtt_packet *packet) {
    struct rt_writer w = packet_begin(device);
    packet->version = version_of(device);
    proto_mqtt_encode(&w, packet);
    rt_conn_send(&device->conn, rt_buf_bytes(w.buf));
}

static void ack_send(struct perf_mqtt_device *device, enum proto_mqtt_type type, uint16_t id) {
    uint8_t bytes[PROTO_MQTT_ACK_SIZE_MAX];
    struct rt_writer w = rt_writer_over(bytes, sizeof(bytes));
    proto_mqtt_encode_ack(&w, version_of(device), type, id, PROTO_MQTT_SUCCESS);
    rt_conn_send(&device->conn, RT_BYTES(bytes, w.written));
}

static void connect_send(struct rt_conn *conn) {
    struct perf_mqtt_device *device = device_of(conn);
    const struct perf_mqtt_config *config = device->run->config;
    uint8_t properties[1 + sizeof(uint32_t)];
    struct rt_writer w = rt_writer_over(properties, sizeof(properties));
    if (device->is_persistent)
        proto_mqtt_put_number(&w, PROTO_MQTT_SESSION_EXPIRY, (uint32_t)config->expiry_s);
    struct proto_mqtt_packet packet = {
        .type = PROTO_MQTT_CONNECT,
        .properties = RT_BYTES(properties, w.written),
        .connect = {.client = rt_bytes_of(device->id),
                    .user = rt_bytes_of(config->user),
                    .password = rt_bytes_of(config->password),
                    .keep_alive_s = (uint16_t)config->keep_alive_s,
                    .clean = !device->is_persistent,
                    .has_user = config->user[0] || config->password[0],
                    .has_password = config->password[0] != '\0'}};
    packet_send(device, &packet);
}

static void subscribe_send(struct perf_mqtt_device *device) {
    uint8_t list[sizeof(uint16_t) + PERF_MQTT_NAME_SIZE + 1];
    struct rt_writer w = rt_writer_over(list, sizeof(list));
    proto_mqtt_put_subscription(&w, rt_bytes_of(device->filter), (uint8_t)device->run->config->qos);
    struct proto_mqtt_packet packet = {
        .type = PROTO_MQTT_SUBSCRIBE, .id = SUBSCRIBE_ID, .list = RT_BYTES(list, w.written)};
    device->state = PERF_MQTT_SUBSCRIBING;
    packet_send(device, &packet);
}

void perf_mqtt_device_publish(struct perf_mqtt_device *device,
                              const struct proto_mqtt_delivery *message,
                              const struct perf_mqtt_stamp *stamp) {
    struct rt_writer w = packet_begin(device);
    proto_mqtt_encode_delivery_head(&w, message, version_of(device));
    rt_write_bytes(&w, RT_BYTES(stamp, sizeof(*stamp)));
    rt_conn_send(&device->conn, rt_buf_bytes(w.buf));
    rt_conn_send(&device->conn, rt_bytes_skip(message->payload, sizeof(*stamp)));
}

static void ping_schedule(struct perf_mqtt_device *device) {
    if (device->keep_alive_s) rt_timer_after(&device->timer, device->keep_alive_s * RT_NS_PER_S);
}

// RECEIVING

static void become_ready(struct perf_mqtt_device *device) {
    device->state = PERF_MQTT_READY;
    device->run->events->ready(device);
}

static void on_connack(struct perf_mqtt_device *device, const struct proto_mqtt_packet *packet) {
    const struct perf_mqtt_config *config = device->run->config;
    if (packet->code == PROTO_MQTT_SERVER_UNAVAILABLE || packet->code == PROTO_MQTT_SERVER_BUSY ||
        packet->code == PROTO_MQTT_CONNECTION_RATE_EXCEEDED) {
        device->run->retries++;
        device->state = PERF_MQTT_PAUSING;
        return rt_conn_close(&device->conn, RT_OK);
    }
    if (packet->code)
        return device_failure_report(device, "was refused", proto_mqtt_code_text(packet->code));
    device->is_resumed = packet->session_present;
    device->window =
        proto_mqtt_property_number(packet->properties, PROTO_MQTT_RECEIVE_MAXIMUM, UINT16_MAX);
    if (device->window > config->window) device->window = (uint32_t)config->window;
    device->keep_alive_s = proto_mqtt_property_number(
        packet->properties, PROTO_MQTT_SERVER_KEEP_ALIVE, (uint32_t)config->keep_alive_s);
    ping_schedule(device);
    if (device->filter[0]) return subscribe_send(device);
    become_ready(device);
}

static void on_suback(struct perf_mqtt_device *device, const struct proto_mqtt_packet *packet) {
    struct rt_reader codes = rt_reader_over(packet->list);
    uint8_t code = rt_read_u8(&codes);
    if (proto_mqtt_code_is_failure(code))
        return device_failure_report(device, "could not subscribe", proto_mqtt_code_text(code));
    if (code < device->run->config->qos)
        return device_failure_report(device, "could not subscribe",
                                     "the server grants less than --qos");
    become_ready(device);
}

static void on_publish(struct perf_mqtt_device *device, const struct proto_mqtt_packet *packet) {
    const struct perf_mqtt_scenario *scenario = device->run->scenario;
    uint8_t qos = packet->publish.qos;
    if (!scenario->message) return;  // the message stays in the session
    if (qos) ack_send(device, qos == 1 ? PROTO_MQTT_PUBACK : PROTO_MQTT_PUBREC, packet->id);
    struct perf_mqtt_stamp stamp;
    if (packet->publish.payload.size < sizeof(stamp)) return;
    memcpy(&stamp, packet->publish.payload.data, sizeof(stamp));
    scenario->message(device, &stamp);
}

static void packet_handle(struct perf_mqtt_device *device, const struct proto_mqtt_packet *packet) {
    const struct perf_mqtt_scenario *scenario = device->run->scenario;
    enum proto_mqtt_type type = packet->type;
    bool is_answer =
        type == PROTO_MQTT_PUBACK || type == PROTO_MQTT_PUBREC || type == PROTO_MQTT_PUBCOMP;
    if (type == PROTO_MQTT_PUBLISH)
        on_publish(device, packet);
    else if (type == PROTO_MQTT_PUBREC && !proto_mqtt_code_is_failure(packet->code))
        ack_send(device, PROTO_MQTT_PUBREL, packet->id);
    else if (is_answer && scenario->answered)
        scenario->answered(device, packet->id, packet->code);
    else if (type == PROTO_MQTT_PUBREL)
        ack_send(device, PROTO_MQTT_PUBCOMP, packet->id);
    else if (type == PROTO_MQTT_CONNACK && device->state == PERF_MQTT_CONNECTING)
        on_connack(device, packet);
    else if (type == PROTO_MQTT_SUBACK && device->state == PERF_MQTT_SUBSCRIBING)
        on_suback(device, packet);
    else if (type == PROTO_MQTT_DISCONNECT)
        device_failure_report(device, "was disconnected", proto_mqtt_code_text(packet->code));
    else if (type != PROTO_MQTT_PINGRESP)
        device_failure_report(device, "got an unexpected packet", proto_mqtt_type_name(type));
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct perf_mqtt_device *device = device_of(conn);
    struct proto_mqtt_packet packet;
    if (device->state == PERF_MQTT_LEAVING) return;
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    if (proto_mqtt_decode_from_server(bytes, version_of(device), &packet))
        return device_failure_report(device, "got no valid packet of this --protocol",
                                     packet.problem);
    packet_handle(device, &packet);
}

// CONNECTING AND LEAVING

// Starts TLS here with the run's shared settings, since a tls+tcp address would read the
// certificates once for each device.
static void on_open(struct rt_conn *conn) {
    const struct perf_mqtt_device *device = device_of(conn);
    if (!server_of(device)->has_tls) return connect_send(conn);
    rt_conn_start_tls(conn, device->run->tls, server_of(device)->host);
}

static void on_drained(struct rt_conn *conn) {
    struct perf_mqtt_device *device = device_of(conn);
    if (device->state == PERF_MQTT_READY && device->run->scenario->drained)
        device->run->scenario->drained(device);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct perf_mqtt_device *device = device_of(conn);
    device->has_conn = false;
    if (device->state == PERF_MQTT_PAUSING) return rt_timer_retry(&device->timer, RT_RETRY_SHORT);
    if (device->state != PERF_MQTT_LEAVING)
        device_failure_report(device,
                              device->state == PERF_MQTT_CONNECTING ? "could not connect"
                                                                    : "lost its connection",
                              why ? rt_dial_err_text(why) : "closed by the server");
    rt_timer_cancel(&device->timer);
    device->run->events->gone(device);
}

static rt_err packet_measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    (void)conn;
    return proto_mqtt_measure(have, size);
}

static void dial(struct perf_mqtt_device *device) {
    static const struct rt_conn_events events = {.name = "mqtt",
                                                 .on_open = on_open,
                                                 .on_secure = connect_send,
                                                 .on_frame = on_frame,
                                                 .on_drained = on_drained,
                                                 .on_closed = on_closed};
    // No stream timeouts, since the run has its own time limit.
    static const struct rt_stream_options options = {.framing = RT_FRAMES_MEASURED,
                                                     .measure = packet_measure,
                                                     .frame_size_max = PROTO_MQTT_PACKET_SIZE_MAX,
                                                     .out_high_bytes = OUTPUT_HIGH_BYTES,
                                                     .open_timeout_ms = RT_NO_TIMEOUT,
                                                     .frame_timeout_ms = RT_NO_TIMEOUT,
                                                     .stall_timeout_ms = RT_NO_TIMEOUT};
    device->state = PERF_MQTT_CONNECTING;
    device->has_conn = true;
    rt_conn_dial(&device->conn, device->run->loop, server_of(device)->address, &events, &options);
}

static void on_timer(struct rt_timer *timer) {
    struct perf_mqtt_device *device = rt_container_of(timer, struct perf_mqtt_device, timer);
    if (device->state == PERF_MQTT_PAUSING) return dial(device);
    if (!device->has_conn) return device->run->events->gone(device);
    if (device->state == PERF_MQTT_LEAVING) return rt_conn_close(&device->conn, RT_OK);
    packet_send(device, &(struct proto_mqtt_packet){.type = PROTO_MQTT_PINGREQ});
    ping_schedule(device);
}

void perf_mqtt_device_open(struct perf_mqtt_device *device) {
    rt_timer_init(&device->timer, device->run->loop, on_timer, "perf mqtt device");
    device->since_ns = rt_loop_now(device->run->loop);
    dial(device);
}

// Sends DISCONNECT and lets the server close first, so that the device's port does not stay in
// TIME_WAIT.
void perf_mqtt_device_leave(struct perf_mqtt_device *device) {
    if (device->state == PERF_MQTT_LEAVING) return;
    bool is_orderly = device->state == PERF_MQTT_READY && device->has_conn;
    device->state = PERF_MQTT_LEAVING;
    if (is_orderly) packet_send(device, &(struct proto_mqtt_packet){.type = PROTO_MQTT_DISCONNECT});
    rt_timer_after(&device->timer, is_orderly ? LEAVE_S * RT_NS_PER_S : 0);
}
