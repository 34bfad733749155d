#include "broker/listeners/mqtt/front/requests.h"

#include <assert.h>

#include "broker/listeners/mqtt/front/conn.h"
#include "broker/listeners/mqtt/front/output.h"
#include "broker/listeners/mqtt/front/room.h"
#include "broker/listeners/mqtt/rules/conversion.h"
#include "proto/mqtt/names.h"

enum {
    ALIAS_BYTES_MAX = 128 << 10,
    ASSURED_ALIAS_BYTES = 2 << 10,
    IDS_STEP = 16,
    PACKET_FILTERS_MAX = 10000
};

static void request_send(struct mqtt_conn *conn, const struct mqtt_request *request,
                         bool needs_answer) {
    conn->unanswered += needs_answer;
    mqtt_channel_request(conn->channel, request);
    conn->is_throttled = conn->channel && mqtt_channel_is_full(conn->channel);
}

static bool has_too_many_levels(const struct mqtt_conn *conn, struct rt_bytes text) {
    size_t most = (size_t)conn->front->settings->levels_max;
    return text.size >= most && proto_mqtt_level_count(text) > most;
}

static uint8_t denial_reason_code(const struct mqtt_conn *conn) {
    if (mqtt_conn_leave_check(conn)) return 0;
    mqtt_count(conn->front->server, MQTT_STATISTIC_DENIED, 1);
    return PROTO_MQTT_NOT_AUTHORIZED;
}

// Defines the alias, or replaces an empty name. It may end the connection.
static void alias_apply(struct mqtt_conn *conn, uint16_t alias, struct rt_bytes *name) {
    if (alias > conn->front->settings->aliases_max)
        return mqtt_conn_reject(conn, PROTO_MQTT_ALIAS_INVALID, "the alias is above the maximum");
    size_t bytes = name->size ? mqtt_aliases_define(&conn->aliases_in, alias, *name) : 0;
    if (bytes > ALIAS_BYTES_MAX)
        return mqtt_conn_reject(conn, PROTO_MQTT_QUOTA_EXCEEDED,
                                "the names of aliases exceed 128 KiB");
    if (bytes && !mqtt_room_set_alias_bytes(conn, bytes) && bytes > ASSURED_ALIAS_BYTES)
        return mqtt_conn_end_after_answers(conn, PROTO_MQTT_QUOTA_EXCEEDED,
                                           "the tenant's memory is used up");
    *name = mqtt_aliases_name(conn->aliases_in, alias);
    if (!name->size) mqtt_conn_reject(conn, PROTO_MQTT_PROTOCOL_ERROR, "the alias is unknown");
}

// RECEIVE MAXIMUM. Only publishes that wait for the device's PUBREL count against it. Several
// client libraries ignore the limit, and slow storage must not get them disconnected. Instead, the
// channel pauses reading.

static size_t unreleased_id_find(const struct mqtt_conn *conn, uint16_t id) {
    size_t at = 0;
    while (at < conn->unreleased_count && conn->unreleased[at] != id) at++;
    return at;
}

static void unreleased_id_remove(struct mqtt_conn *conn, uint16_t id) {
    size_t at = unreleased_id_find(conn, id);
    if (at < conn->unreleased_count)
        conn->unreleased[at] = conn->unreleased[--conn->unreleased_count];
}

static bool receive_maximum_admits(struct mqtt_conn *conn, uint8_t qos, uint16_t id) {
    size_t count = conn->unreleased_count;
    if (!qos || conn->version != PROTO_MQTT_V5 || unreleased_id_find(conn, id) < count) return true;
    if (count >= (size_t)conn->front->settings->receive_max) return false;
    if (qos == 1) return true;
    if (count % IDS_STEP == 0)
        conn->unreleased = rt_realloc(conn->unreleased, (count + IDS_STEP) * sizeof(uint16_t));
    conn->unreleased[conn->unreleased_count++] = id;
    return true;
}

// PUBLISHING

uint8_t mqtt_publish_refusal(const struct mqtt_conn *conn, const struct mqtt_device_facts *device,
                             const struct mqtt_message *message) {
    struct rt_bytes name = message->topic;
    const struct mqtt_actor actor = mqtt_actor_of_device(device);
    if (has_too_many_levels(conn, name)) return PROTO_MQTT_TOPIC_NAME_INVALID;
    if (mqtt_message_has_too_many_properties(message)) return PROTO_MQTT_QUOTA_EXCEEDED;
    return mqtt_check_publish(mqtt_conn_rules(conn), &actor, name) ? PROTO_MQTT_NOT_AUTHORIZED : 0;
}

// Whether a denied message is acknowledged. It is not if the rule is suspended: such a rule also
// refuses authorized devices, which must keep their messages.
static bool denied_publish_gets_ack(const struct mqtt_conn *conn,
                                    const struct mqtt_request *request) {
    return request->code == PROTO_MQTT_NOT_AUTHORIZED && !conn->front->settings->closes_on_denial &&
           !mqtt_name_is_suspended(mqtt_conn_rules(conn), request->message.topic);
}

// Before MQTT 5 an acknowledgement cannot report a failure, so a refusal closes the connection. But
// a denied message is acknowledged (MQTT-3.3.5-2), or the device would repeat it for ever and send
// no other.
static void publish_refuse(struct mqtt_conn *conn, struct mqtt_request *request) {
    const char *reason = proto_mqtt_code_text(request->code);
    uint8_t qos = request->message.qos;
    mqtt_conn_log(conn, "refused a message", reason);
    if (qos && conn->version == PROTO_MQTT_V5) return request_send(conn, request, true);
    if (qos && denied_publish_gets_ack(conn, request)) {
        request->code = PROTO_MQTT_NO_SUBSCRIBERS;  // answered in order, and not stored
        return request_send(conn, request, true);
    }
    if (qos || request->code != PROTO_MQTT_NOT_AUTHORIZED)
        mqtt_conn_end_after_answers(conn, request->code, NULL);
}

void mqtt_requests_publish(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet) {
    struct mqtt_front *front = conn->front;
    struct proto_mqtt_content content = packet->publish;
    uint32_t alias = proto_mqtt_property_number(packet->properties, PROTO_MQTT_TOPIC_ALIAS, 0);
    mqtt_front_count(front, &front->received);
    if (alias) alias_apply(conn, (uint16_t)alias, &content.topic);
    if (conn->state != MQTT_CONN_OPEN) return;
    if (!receive_maximum_admits(conn, content.qos, packet->id))
        return mqtt_conn_reject(conn, PROTO_MQTT_RECEIVE_MAXIMUM_EXCEEDED,
                                "too many messages wait for PUBREL");
    struct mqtt_request request = {
        .type = MQTT_REQUEST_PUBLISH,
        .packet_id = packet->id,
        .message = mqtt_message_of(&content, packet->properties, &front->scratch)};
    request.message.published_ms = mqtt_front_wall_ms(front);
    request.code = mqtt_publish_refusal(conn, mqtt_channel_device(conn->channel), &request.message);
    if (request.code == PROTO_MQTT_NOT_AUTHORIZED) request.code = denial_reason_code(conn);
    if (request.code) return publish_refuse(conn, &request);
    request_send(conn, &request, content.qos > 0);
}

void mqtt_requests_release(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet) {
    const struct mqtt_request request = {.type = MQTT_REQUEST_RELEASE, .packet_id = packet->id};
    unreleased_id_remove(conn, packet->id);
    request_send(conn, &request, true);
}

void mqtt_requests_acknowledge(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet) {
    static const enum mqtt_request_type types[] = {[PROTO_MQTT_PUBACK] = MQTT_REQUEST_ACKNOWLEDGE,
                                                   [PROTO_MQTT_PUBREC] = MQTT_REQUEST_RECEIVED,
                                                   [PROTO_MQTT_PUBCOMP] = MQTT_REQUEST_COMPLETE};
    const struct mqtt_request request = {
        .type = types[packet->type], .packet_id = packet->id, .code = packet->code};
    request_send(conn, &request, false);
}

// SUBSCRIBING

// Limits the filters in a packet, since one of three bytes on the wire takes a hundred in memory.
static bool filter_count_fits(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet) {
    if (packet->count <= PACKET_FILTERS_MAX ||
        packet->count <= (size_t)conn->front->settings->filters_max)
        return true;
    mqtt_conn_reject(conn, PROTO_MQTT_QUOTA_EXCEEDED, "a packet has too many filters");
    return false;
}

// Returns the refusal code for a filter, or 0. Limiting `index` bounds the time spent on one
// packet.
static uint8_t filter_refusal(const struct mqtt_conn *conn, struct rt_bytes filter, size_t index) {
    const struct mqtt_actor actor = mqtt_actor_of_device(mqtt_channel_device(conn->channel));
    if (index >= (size_t)conn->front->settings->filters_max) return PROTO_MQTT_QUOTA_EXCEEDED;
    if (has_too_many_levels(conn, filter)) return PROTO_MQTT_FILTER_INVALID;
    return mqtt_check_subscribe(mqtt_conn_rules(conn), &actor, filter) ? denial_reason_code(conn)
                                                                       : 0;
}

static void filters_send(struct mqtt_conn *conn, enum mqtt_request_type type,
                         const struct proto_mqtt_packet *packet,
                         const struct mqtt_filter_request *filters) {
    const struct mqtt_request request = {
        .type = type,
        .packet_id = packet->id,
        .filters = filters,
        .filter_count = packet->count,
        .identifier =
            proto_mqtt_property_number(packet->properties, PROTO_MQTT_SUBSCRIPTION_IDENTIFIER, 0)};
    request_send(conn, &request, true);
}

// Returns the options that a bridge gets implicitly, since MQTT 3 cannot ask for them. A shared
// subscription cannot have No Local.
static uint8_t bridge_implied_options(const struct mqtt_conn *conn, struct rt_bytes filter) {
    if (!conn->is_bridge || rt_bytes_starts_with(filter, RT_BYTES_LITERAL("$share/"))) return 0;
    return PROTO_MQTT_OPTION_NO_LOCAL | PROTO_MQTT_OPTION_RETAIN_AS_PUBLISHED;
}

void mqtt_requests_subscribe(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet) {
    if (!filter_count_fits(conn, packet)) return;
    struct mqtt_filter_request *filters = rt_alloc_zero(packet->count, sizeof(*filters));
    struct rt_reader r = rt_reader_over(packet->list);
    for (size_t i = 0; i < packet->count; i++) {
        proto_mqtt_next_subscription(&r, &filters[i].filter, &filters[i].options);
        filters[i].options |= bridge_implied_options(conn, filters[i].filter);
        filters[i].refusal = filter_refusal(conn, filters[i].filter, i);
    }
    filters_send(conn, MQTT_REQUEST_SUBSCRIBE, packet, filters);
    rt_free(filters);
}

void mqtt_requests_unsubscribe(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet) {
    if (!filter_count_fits(conn, packet)) return;
    struct mqtt_filter_request *filters = rt_alloc_zero(packet->count, sizeof(*filters));
    struct rt_reader r = rt_reader_over(packet->list);
    for (size_t i = 0; i < packet->count; i++) proto_mqtt_next_filter(&r, &filters[i].filter);
    filters_send(conn, MQTT_REQUEST_UNSUBSCRIBE, packet, filters);
    rt_free(filters);
}

// DISCONNECTING

void mqtt_requests_disconnect(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet) {
    struct rt_bytes properties = packet->properties;
    const struct mqtt_disconnect disconnect = {
        .code = packet->code,
        .cancels_will = packet->code == PROTO_MQTT_SUCCESS,
        .has_session_expiry = proto_mqtt_has_property(properties, PROTO_MQTT_SESSION_EXPIRY),
        .session_expiry_s = proto_mqtt_property_number(properties, PROTO_MQTT_SESSION_EXPIRY, 0)};
    if (disconnect.session_expiry_s && !conn->session_expiry_s)
        return mqtt_conn_reject(conn, PROTO_MQTT_PROTOCOL_ERROR,
                                "a session expiry of 0 cannot be raised");
    mqtt_conn_close_channel_and_stream(conn, &disconnect);
}

// ANSWERS

static void publish_answer(struct mqtt_conn *conn, const struct mqtt_answer *answer) {
    uint8_t code = answer->codes.data[0];
    // With this code a shard acknowledges an MQTT 3 message that it has denied.
    if (code == PROTO_MQTT_NO_SUBSCRIBERS && conn->front->settings->closes_on_denial)
        code = PROTO_MQTT_NOT_AUTHORIZED;
    if (proto_mqtt_code_is_failure(code)) {
        if (conn->version != PROTO_MQTT_V5)
            return mqtt_conn_end_with_code(conn, code, proto_mqtt_code_text(code));
        unreleased_id_remove(conn, answer->packet_id);
    }
    mqtt_output_ack(conn, answer->qos == 1 ? PROTO_MQTT_PUBACK : PROTO_MQTT_PUBREC,
                    answer->packet_id, code);
}

static void filters_answer(struct mqtt_conn *conn, const struct mqtt_answer *answer) {
    struct proto_mqtt_packet packet = {
        .type = answer->type == MQTT_REQUEST_SUBSCRIBE ? PROTO_MQTT_SUBACK : PROTO_MQTT_UNSUBACK,
        .id = answer->packet_id,
        .list = answer->codes};
    if (!mqtt_output_packet(conn, &packet, 0))
        mqtt_conn_end_with_code(conn, PROTO_MQTT_PACKET_TOO_LARGE,
                                "the answer exceeds the client's maximum packet size");
}

void mqtt_requests_on_answered(void *owner, const struct mqtt_answer *answer) {
    struct mqtt_conn *conn = owner;
    assert(conn->unanswered > 0);
    conn->unanswered--;
    if (answer->type == MQTT_REQUEST_PUBLISH)
        publish_answer(conn, answer);
    else if (answer->type == MQTT_REQUEST_RELEASE)
        mqtt_output_ack(conn, PROTO_MQTT_PUBCOMP, answer->packet_id, answer->codes.data[0]);
    else
        filters_answer(conn, answer);
    if (conn->state == MQTT_CONN_FINISHING && !conn->unanswered)
        mqtt_conn_end_with_code(conn, conn->end_code, conn->end_reason);
}
