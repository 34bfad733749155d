// The connections of a simulated device.
#include <assert.h>
#include <stdio.h>

#include "tests/sim/mqtt/device_session.h"

enum { DIAL_MS = 2000, CONNACK_MS = 20000, PAUSE_MS = 50, DOUBLINGS_MAX = 5, MS_PER_S = 1000 };

static struct device_connection *connection_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct device_connection, conn);
}

static void set_timer(struct device *device, unsigned ms) {
    rt_timer_cancel(&device->timer);
    if (ms) rt_timer_after(&device->timer, (uint64_t)ms * RT_NS_PER_MS);
}

static void detach(struct device *device) {
    if (device->events->leaving) device->events->leaving(device);
    device->connection = NULL;
    device->is_connected = false;
    set_timer(device, 0);
}

static void on_open(struct rt_conn *conn) {
    struct device_connection *connection = connection_of(conn);
    struct device *device = connection->device;
    if (connection != device->connection) return rt_conn_close(conn, RT_OK);
    if (device->events->connecting) device->events->connecting(device);
    connection->version = device->version;
    connection->keep_alive_s = device->keep_alive_s;
    connection->receive_max = device->version == PROTO_MQTT_V5 ? device->receive_max : 0;

    uint8_t own[DEVICE_PROPERTIES_SIZE], of_will[DEVICE_PROPERTIES_SIZE];
    struct rt_writer w = rt_writer_over(own, sizeof(own));
    struct rt_writer will = rt_writer_over(of_will, sizeof(of_will));
    proto_mqtt_put_number(&w, PROTO_MQTT_SESSION_EXPIRY, device->session_expiry_s);
    if (device->receive_max)
        proto_mqtt_put_number(&w, PROTO_MQTT_RECEIVE_MAXIMUM, device->receive_max);
    if (device->packet_size_max)
        proto_mqtt_put_number(&w, PROTO_MQTT_MAXIMUM_PACKET_SIZE, device->packet_size_max);
    proto_mqtt_put_number(&will, PROTO_MQTT_WILL_DELAY, device->will_delay_s);
    if (device->will.expiry_s)
        proto_mqtt_put_number(&will, PROTO_MQTT_MESSAGE_EXPIRY, device->will.expiry_s);
    const struct proto_mqtt_connect connect = {.client = rt_bytes_of(device->client),
                                               .will = {rt_bytes_of(device->will.topic),
                                                        rt_bytes_of(device->will.text),
                                                        device->will.qos, device->will.retain},
                                               .will_properties = RT_BYTES(of_will, will.written),
                                               .keep_alive_s = device->keep_alive_s,
                                               .clean = device->clean,
                                               .has_will = device->will.topic[0] != '\0'};
    device_send(connection, (struct proto_mqtt_packet){PROTO_MQTT_CONNECT, .connect = connect,
                                                       .properties = RT_BYTES(own, w.written)});
    set_timer(device, CONNACK_MS);
}

static void handle_connack(struct device *device, const struct proto_mqtt_packet *packet) {
    device->code = packet->code;
    if (packet->code) return rt_conn_close(&device->connection->conn, RT_OK);
    device->is_connected = device->connection->is_accepted = true;
    device->session_present = packet->session_present;
    device->connections++;
    device->failures = 0;
    device->quota =
        proto_mqtt_property_number(packet->properties, PROTO_MQTT_RECEIVE_MAXIMUM, UINT16_MAX);
    set_timer(device, device->connection->keep_alive_s * (unsigned)MS_PER_S);
    device_session_begin(device);
    if (device->events->connected) device->events->connected(device);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct device_connection *connection = connection_of(conn);
    struct device *device = connection->device;
    struct proto_mqtt_packet packet;
    if (connection != device->connection || device->ending) return;
    if (proto_mqtt_decode_from_server(rt_frame_bytes(frame, 0, frame->size), connection->version,
                                      &packet))
        return device->events->violated(device, DEVICE_PROTOCOL_RULE, packet.problem);
    device_trace(device, "gets", &packet);
    if ((packet.type == PROTO_MQTT_CONNACK) == connection->is_accepted)
        return device->events->violated(device, DEVICE_PROTOCOL_RULE, "CONNACK is out of place");
    connection->has_pinged = false;
    if (packet.type == PROTO_MQTT_CONNACK)
        handle_connack(device, &packet);
    else if (packet.type == PROTO_MQTT_DISCONNECT)
        device->code = packet.code;
    else if (packet.type != PROTO_MQTT_PINGRESP)
        device_session_handle(device, &packet);
    if (device->is_connected) device_session_advance(device);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct device_connection *connection = connection_of(conn);
    struct device *device = connection->device;
    if (connection == device->connection) {
        if (device->events->traced)
            device->events->traced(device, why ? rt_err_text(why) : "is closed");
        detach(device);
        if (!device->ending) device->wants_connection &= device->reconnects;
        if (device->reconnects) device->host++;
        if (device->failures < DOUBLINGS_MAX) device->failures++;
        set_timer(device, (unsigned)PAUSE_MS << device->failures);
    }
    if (device->events->closed) device->events->closed(connection);
    rt_free(connection);
}

static rt_err measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    (void)conn;
    return proto_mqtt_measure(have, size);
}

static void dial(struct device *device) {
    static const struct rt_conn_events events = {
        .name = "device", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    static const struct rt_stream_options options = {.framing = RT_FRAMES_MEASURED,
                                                     .measure = measure,
                                                     .frame_size_max = 8 << 20,
                                                     .open_timeout_ms = DIAL_MS};
    char address[2 * DEVICE_TEXT_SIZE];
    if (device->host >= DEVICE_HOSTS_MAX || !device->hosts[device->host]) device->host = 0;
    snprintf(address, sizeof(address), "tcp://%s:1883", device->hosts[device->host]);
    device->connection = RT_NEW(struct device_connection);
    device->connection->device = device;
    rt_conn_dial(&device->connection->conn, device->loop, address, &events, &options);
}

static void on_timer(struct rt_timer *timer) {
    struct device *device = rt_container_of(timer, struct device, timer);
    struct device_connection *connection = device->connection;
    if (!connection) {
        if (device->wants_connection) dial(device);
    } else if (!connection->is_accepted || connection->has_pinged) {
        rt_conn_close(&connection->conn, RT_ETIMEDOUT);
    } else {
        connection->has_pinged = true;
        device_send(connection, (struct proto_mqtt_packet){.type = PROTO_MQTT_PINGREQ});
        set_timer(device, connection->keep_alive_s * (unsigned)MS_PER_S);
    }
}

static void end_connection(struct device *device) {
    struct device_connection *connection = device->connection;
    if (!connection->is_accepted) device->ending = DEVICE_CLOSES;
    if (device->ending == DEVICE_DISCONNECTS) {
        device_send(connection, (struct proto_mqtt_packet){.type = PROTO_MQTT_DISCONNECT});
    } else if (device->ending == DEVICE_CLOSES) {
        rt_conn_close(&connection->conn, RT_OK);
    }
    detach(device);
}

static void wake_run(struct rt_task *task) {
    struct device *device = rt_container_of(task, struct device, wake);
    if (!device->is_initialized)
        rt_timer_init(&device->timer, device->loop, on_timer, "test.device");
    device->is_initialized = true;
    device->is_waking = false;
    if (device->ending && device->connection) end_connection(device);
    device->ending = DEVICE_STAYS;
    if (device->is_connected) device_session_advance(device);
    if (device->wants_connection && !device->connection && !rt_timer_is_armed(&device->timer))
        dial(device);
}

static void wake(struct device *device) {
    if (device->is_waking) return;
    device->is_waking = true;
    rt_task_init(&device->wake, wake_run, "test.device");
    rt_post(device->loop, &device->wake);
}

// WHAT TESTS CALL

void device_connect(struct device *device) {
    device->wants_connection = true;
    wake(device);
}

void device_leave(struct device *device, enum device_ending ending) {
    device->wants_connection = device->is_connected = false;
    device->ending = ending;
    wake(device);
}

void device_hold_acks(struct device *device, bool holds) {
    device->holds_acks = holds;
    wake(device);
}

static struct device_request *add_request(struct device *device, enum proto_mqtt_type type,
                                          const char *topic) {
    assert(device->request_count - device->oldest < DEVICE_REQUESTS_MAX);
    struct device_request *request =
        &device->requests[device->request_count++ % DEVICE_REQUESTS_MAX];
    *request = (struct device_request){.type = type};
    snprintf(request->message.topic, DEVICE_TEXT_SIZE, "%s", topic);
    wake(device);
    return request;
}

struct device_request *device_publish(struct device *device, const struct device_message *message) {
    struct device_request *request = add_request(device, PROTO_MQTT_PUBLISH, message->topic);
    request->message = *message;
    return request;
}

struct device_request *device_subscribe(struct device *device, const char *filter,
                                        uint8_t options) {
    struct device_request *request = add_request(device, PROTO_MQTT_SUBSCRIBE, filter);
    request->options = options;
    return request;
}

struct device_request *device_unsubscribe(struct device *device, const char *filter) {
    return add_request(device, PROTO_MQTT_UNSUBSCRIBE, filter);
}

bool device_is_idle(const struct device *device) {
    return device->oldest == device->request_count && !device->inbound_count;
}
