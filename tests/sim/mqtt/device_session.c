// The session of a simulated device: its requests, and the deliveries that are in flight.
#include "tests/sim/mqtt/device_session.h"

#include <assert.h>
#include <stdio.h>

// From this id on, the server delivers for shared subscriptions. It may give such a message to
// another member when the connection ends.
enum { FIRST_SHARED_ID = 32768 };

static void copy_text(char text[DEVICE_TEXT_SIZE], struct rt_bytes bytes) {
    size_t size = bytes.size < DEVICE_TEXT_SIZE ? bytes.size : DEVICE_TEXT_SIZE - 1;
    if (size) memcpy(text, bytes.data, size);
    text[size] = '\0';
}

static struct device_message message_of(const struct proto_mqtt_packet *packet) {
    struct device_message message = {.qos = packet->publish.qos, .retain = packet->publish.retain};
    message.expiry_s = proto_mqtt_property_number(packet->properties, PROTO_MQTT_MESSAGE_EXPIRY, 0);
    copy_text(message.topic, packet->publish.topic);
    copy_text(message.text, packet->publish.payload);
    message.padding = (unsigned)(packet->publish.payload.size - strlen(message.text));
    return message;
}

// Valid until the next call.
static const char *describe(const char *verb, const struct proto_mqtt_packet *packet) {
    static char text[256];
    struct device_message message = message_of(packet);
    if (packet->type == PROTO_MQTT_PUBLISH)
        snprintf(text, sizeof(text), "%s PUBLISH id %u QoS %u%s%s %s '%s'", verb, packet->id,
                 message.qos, packet->dup ? " DUP" : "", message.retain ? " RETAIN" : "",
                 message.topic, message.text);
    else
        snprintf(text, sizeof(text), "%s %s id %u code %#x%s", verb,
                 proto_mqtt_type_name(packet->type), packet->id, packet->code,
                 packet->session_present ? " present" : "");
    return text;
}

void device_trace(struct device *device, const char *verb, const struct proto_mqtt_packet *packet) {
    if (device->events->traced) device->events->traced(device, describe(verb, packet));
}

static void complain(struct device *device, const char *what,
                     const struct proto_mqtt_packet *packet) {
    device->events->violated(device, DEVICE_PROTOCOL_RULE, describe(what, packet));
}

// SENDING

void device_send(struct device_connection *connection, struct proto_mqtt_packet packet) {
    struct rt_buf buf = {0};
    struct rt_writer w = rt_writer_into(&buf);
    packet.version = connection->version;
    device_trace(connection->device, "sends", &packet);
    proto_mqtt_encode(&w, &packet);
    rt_conn_send(&connection->conn, rt_buf_bytes(&buf));
    rt_buf_fini(&buf);
}

static void send_ack(struct device *device, enum proto_mqtt_type type, uint16_t id) {
    device_send(device->connection, (struct proto_mqtt_packet){type, .id = id});
}

void device_send_publish(struct device_connection *connection, const struct device_message *message,
                         uint16_t id, bool dup) {
    uint8_t properties[DEVICE_PROPERTIES_SIZE];
    struct rt_writer w = rt_writer_over(properties, sizeof(properties));
    if (message->expiry_s) proto_mqtt_put_number(&w, PROTO_MQTT_MESSAGE_EXPIRY, message->expiry_s);
    size_t size = strlen(message->text) + message->padding;
    char *payload = rt_alloc_zero(size + 1, 1);
    snprintf(payload, size + 1, "%s", message->text);
    const struct proto_mqtt_packet packet = {
        PROTO_MQTT_PUBLISH, .id = id, .dup = dup, .properties = RT_BYTES(properties, w.written),
        .publish = {rt_bytes_of(message->topic), RT_BYTES(payload, size), message->qos,
                    message->retain}};
    device_send(connection, packet);
    rt_free(payload);
}

static void send_filter(struct device *device, const struct device_request *request) {
    uint8_t list[2 * DEVICE_TEXT_SIZE], options = request->options;
    struct rt_writer w = rt_writer_over(list, sizeof(list));
    struct rt_bytes filter = rt_bytes_of(request->message.topic);
    if (device->connection->version != PROTO_MQTT_V5) options &= PROTO_MQTT_OPTION_QOS;
    if (request->type == PROTO_MQTT_SUBSCRIBE)
        proto_mqtt_put_subscription(&w, filter, options);
    else
        proto_mqtt_put_filter(&w, filter);
    device_send(device->connection, (struct proto_mqtt_packet){request->type, .id = request->id,
                                                               .list = RT_BYTES(list, w.written)});
}

// REQUESTS

static struct device_request *request_at(struct device *device, unsigned number) {
    return &device->requests[number % DEVICE_REQUESTS_MAX];
}

static struct device_request *find_request(struct device *device, uint16_t id) {
    for (unsigned n = device->oldest; n < device->unsent; n++) {
        struct device_request *request = request_at(device, n);
        if (request->id == id && !request->is_finished) return request;
    }
    return NULL;
}

// Takes the lowest free id, so that a server that remembers an id for too long loses a message.
static void send_request(struct device *device, struct device_request *request) {
    bool is_repeated = request->is_sent;
    request->is_sent = true;
    request->is_finished = request->type == PROTO_MQTT_PUBLISH && !request->message.qos;
    for (uint16_t id = 1; !request->id && !request->is_finished; id++)
        if (!find_request(device, id)) request->id = id;
    if (request->message.qos) device->quota--;
    if (!is_repeated && device->events->sent) device->events->sent(device, request);
    if (request->is_answered)
        send_ack(device, PROTO_MQTT_PUBREL, request->id);
    else if (request->type == PROTO_MQTT_PUBLISH)
        device_send_publish(device->connection, &request->message, request->id, is_repeated);
    else
        send_filter(device, request);
}

static enum proto_mqtt_type expected_answer(const struct device_request *request) {
    if (request->type == PROTO_MQTT_SUBSCRIBE) return PROTO_MQTT_SUBACK;
    if (request->type == PROTO_MQTT_UNSUBSCRIBE) return PROTO_MQTT_UNSUBACK;
    if (request->is_answered) return PROTO_MQTT_PUBCOMP;
    return request->message.qos == 1 ? PROTO_MQTT_PUBACK : PROTO_MQTT_PUBREC;
}

static bool overtakes(struct device *device, const struct device_request *request) {
    for (unsigned n = device->oldest; request_at(device, n) != request; n++) {
        const struct device_request *older = request_at(device, n);
        if (!older->is_finished && expected_answer(older) == expected_answer(request)) return true;
    }
    return false;
}

static void handle_answer(struct device *device, const struct proto_mqtt_packet *packet) {
    struct device_request *request = find_request(device, packet->id);
    if (!request || packet->type != expected_answer(request))
        return complain(device, "unexpected", packet);
    if (!request->is_answered) {
        if (overtakes(device, request)) return complain(device, "overtaking", packet);
        request->is_answered = true;
        request->code = packet->list.size ? packet->list.data[0] : packet->code;
        if (device->events->answered) device->events->answered(device, request);
    }
    if (packet->type == PROTO_MQTT_PUBREC && !proto_mqtt_code_is_failure(packet->code))
        return send_ack(device, PROTO_MQTT_PUBREL, packet->id);
    request->is_finished = true;
    if (request->message.qos) device->quota++;
}

// DELIVERIES

static struct device_inbound *find_inbound(struct device *device, uint16_t id) {
    for (unsigned i = 0; i < device->inbound_count; i++)
        if (device->inbound[i].delivery.id == id) return &device->inbound[i];
    return NULL;
}

static void remove_inbound(struct device *device, struct device_inbound *inbound) {
    const struct device_inbound *last = &device->inbound[--device->inbound_count];
    memmove(inbound, inbound + 1, (size_t)(last - inbound) * sizeof(*inbound));
}

static void check_window(struct device *device, const struct proto_mqtt_packet *packet) {
    unsigned count = 0, most = device->connection->receive_max;
    for (unsigned i = 0; i < device->inbound_count; i++)
        count += device->inbound[i].is_of_connection;
    if (most && count > most) complain(device, "the receive maximum is exceeded by", packet);
}

static void check_repetition(struct device *device, const struct device_inbound *inbound,
                             const struct proto_mqtt_packet *packet) {
    const struct device_message *first = &inbound->delivery.message, again = message_of(packet);
    if (strcmp(first->topic, again.topic) != 0 || strcmp(first->text, again.text) != 0 ||
        first->qos != again.qos)
        device->events->violated(device, "an id in flight names one message",
                                 describe("another", packet));
    else if (inbound->is_of_connection)
        complain(device, "one connection repeats", packet);
    else if (!packet->dup)
        complain(device, "DUP is missing in a repeated", packet);
}

static void handle_publish(struct device *device, const struct proto_mqtt_packet *packet) {
    const struct device_delivery delivery = {message_of(packet), packet->id, packet->dup};
    struct device_inbound *inbound = find_inbound(device, packet->id);
    if (inbound) check_repetition(device, inbound, packet);
    // Only at QoS 2 does a real device drop a message because of its id.
    const bool is_new =
        !inbound || (packet->publish.qos < 2 &&
                     strcmp(inbound->delivery.message.text, delivery.message.text) != 0);
    if (is_new && device->events->received) device->events->received(device, &delivery);
    if (!packet->publish.qos) return;
    assert(device->inbound_count < DEVICE_INBOUND_MAX);
    if (inbound) remove_inbound(device, inbound);
    device->inbound[device->inbound_count++] =
        (struct device_inbound){delivery, .is_of_connection = true, .needs_ack = true};
    check_window(device, packet);
}

static void handle_release(struct device *device, const struct proto_mqtt_packet *packet) {
    struct device_inbound *inbound = find_inbound(device, packet->id);
    if (inbound && inbound->delivery.message.qos != 2)
        return complain(device, "unexpected", packet);
    if (inbound) remove_inbound(device, inbound);
    send_ack(device, PROTO_MQTT_PUBCOMP, packet->id);
}

static void acknowledge_deliveries(struct device *device) {
    for (unsigned i = 0; i < device->inbound_count;) {
        struct device_inbound *inbound = &device->inbound[i];
        bool ends = inbound->needs_ack && inbound->delivery.message.qos == 1;
        if (inbound->needs_ack)
            send_ack(device, ends ? PROTO_MQTT_PUBACK : PROTO_MQTT_PUBREC, inbound->delivery.id);
        inbound->needs_ack = false;
        if (ends)
            remove_inbound(device, inbound);
        else
            i++;
    }
}

// THE SESSION

void device_session_begin(struct device *device) {
    device->unsent = device->oldest;
    for (unsigned n = device->oldest; !device->session_present && n < device->request_count; n++)
        request_at(device, n)->is_finished = request_at(device, n)->is_sent;
    for (unsigned i = device->inbound_count; i--;) {
        struct device_inbound *inbound = &device->inbound[i];
        inbound->is_of_connection = inbound->needs_ack = false;
        if (!device->session_present || inbound->delivery.id >= FIRST_SHARED_ID)
            remove_inbound(device, inbound);
    }
}

void device_session_advance(struct device *device) {
    if (!device->holds_acks) acknowledge_deliveries(device);
    for (; device->unsent < device->request_count; device->unsent++) {
        struct device_request *request = request_at(device, device->unsent);
        if (request->is_finished) continue;
        if (request->message.qos && !device->quota) break;
        send_request(device, request);
    }
    while (device->oldest < device->unsent && request_at(device, device->oldest)->is_finished)
        device->oldest++;
}

void device_session_handle(struct device *device, const struct proto_mqtt_packet *packet) {
    if (packet->type == PROTO_MQTT_PUBLISH)
        handle_publish(device, packet);
    else if (packet->type == PROTO_MQTT_PUBREL)
        handle_release(device, packet);
    else
        handle_answer(device, packet);
}
