#include "broker/listeners/mqtt/link/wire.h"

#include "broker/service/rpc/remote_wire.h"
#include "broker/service/rpc/stream.h"
#include "proto/mqtt/names.h"
#include "proto/mqtt/properties.h"

enum {
    QOS_BITS = 0x03,
    RETAIN_BIT = 0x04,
    DUP_BIT = 0x08,
    OPTIONS_MAX = 0x2f,  // above it are Retain Handling 3 and the reserved bits
    IDENTIFIER_MAX = 0x0fffffff,
    DELIVERY_OVERHEAD = 16,
};

static void reader_require(struct rt_reader *r, bool condition) {
    if (!condition) rt_reader_fail(r);
}

static uint32_t number_read(struct rt_reader *r, uint32_t min, uint32_t max) {
    uint64_t number = rt_read_varint(r);
    reader_require(r, number >= min && number <= max);
    return (uint32_t)number;
}

static bool flag_read(struct rt_reader *r) {
    return number_read(r, 0, 1);
}

// CALLS

void mqtt_link_call_write(struct rt_writer *w, const struct mqtt_link_call *call) {
    rt_write_u8(w, MQTT_LINK_VERSION);
    rt_write_varint(w, call->verb);
    rt_write_be64(w, call->front);
    rt_write_varint(w, call->generation);
    rt_write_varint(w, call->sequence);
    rt_write_bytes(w, call->piece);
}

rt_err mqtt_link_call_read(struct rt_bytes bytes, struct mqtt_link_call *call) {
    struct rt_reader r = rt_reader_over(bytes);
    if (rt_read_u8(&r) != MQTT_LINK_VERSION) return RT_EUNSUPPORTED;
    call->verb = number_read(&r, 0, MQTT_LINK_VERB_COUNT - 1);
    call->front = rt_read_be64(&r);
    call->generation = rt_read_varint(&r);
    call->sequence = rt_read_varint(&r);
    call->piece = rt_read_rest(&r);
    return rt_reader_failed(&r) || !call->front ? RT_EPROTO : RT_OK;
}

void mqtt_link_terms_write(struct rt_writer *w, const struct mqtt_link_terms *terms) {
    rt_write_varint(w, terms->shard_count);
    rt_write_varint(w, terms->piece_max);
    rt_write_u8(w, terms->checks_permissions);
}

bool mqtt_link_terms_read(struct rt_bytes bytes, struct mqtt_link_terms *terms) {
    struct rt_reader r = rt_reader_over(bytes);
    terms->shard_count = number_read(&r, 1, MQTT_LINK_SHARDS_MAX);
    terms->piece_max = number_read(&r, 1, BROKER_STREAM_FRAGMENT_MAX);
    terms->checks_permissions = rt_read_u8(&r) & 1;
    return !rt_reader_failed(&r);
}

void mqtt_link_event_write(struct rt_writer *w, unsigned type, uint64_t connection) {
    rt_write_u8(w, (uint8_t)type);
    rt_write_varint(w, connection);
}

void mqtt_link_stamp_write(struct rt_writer *w, struct mqtt_stamp stamp) {
    rt_write_varint(w, stamp.life_ms);
    rt_write_varint(w, stamp.entry);
}

struct mqtt_stamp mqtt_link_stamp_read(struct rt_reader *r) {
    struct mqtt_stamp stamp = {.life_ms = rt_read_varint(r)};
    stamp.entry = rt_read_varint(r);
    return stamp;
}

// FROM THE FRONT

void mqtt_link_login_write(struct rt_writer *w, const struct mqtt_device_facts *device) {
    rt_write_be64(w, device->password_id);
}

void mqtt_link_login_read(struct rt_reader *r, struct mqtt_device_facts *device) {
    device->password_id = rt_read_be64(r);
}

void mqtt_link_device_write(struct rt_writer *w, const struct mqtt_device_facts *device) {
    broker_sized_write(w, device->space);
    broker_sized_write(w, device->client);
    broker_sized_write(w, device->role);
    broker_sized_write(w, device->role_list);
    broker_sized_write(w, device->address);
    rt_write_varint(w, device->packet_size_max);
    rt_write_varint(w, device->receive_max);
    rt_write_varint(w, device->keep_alive_s);
    rt_write_varint(w, device->version);
}

static struct rt_bytes text_read(struct rt_reader *r) {
    return rt_read_bytes(r, number_read(r, 0, UINT16_MAX));
}

bool mqtt_link_space_is_valid(struct rt_bytes space) {
    struct broker_name name;
    struct rt_buf full = {0};
    rt_buf_append(&full, RT_BYTES_LITERAL("persistent://"));
    rt_buf_append(&full, space);
    rt_buf_append(&full, RT_BYTES_LITERAL("/mqtt"));
    bool is_valid = !broker_name_parse(rt_buf_bytes(&full), &name) &&
                    name.tenant.size + 1 + name.space.size == space.size;
    rt_buf_fini(&full);
    return is_valid;
}

void mqtt_link_device_read(struct rt_reader *r, struct mqtt_device_facts *device) {
    device->space = text_read(r);
    device->client = text_read(r);
    device->role = text_read(r);
    device->role_list = text_read(r);
    device->address = text_read(r);
    device->packet_size_max = number_read(r, 0, UINT32_MAX);
    device->receive_max = (uint16_t)number_read(r, 1, UINT16_MAX);
    device->keep_alive_s = (uint16_t)number_read(r, 0, UINT16_MAX);
    device->version = (uint8_t)number_read(r, PROTO_MQTT_V31, PROTO_MQTT_V5);
    reader_require(r, mqtt_link_space_is_valid(device->space));
    reader_require(r, device->client.size && proto_mqtt_string_is_valid(device->client));
}

static void checked_message_read(struct rt_reader *r, struct mqtt_message *message) {
    const char *problem;
    mqtt_message_read(r, message);
    if (rt_reader_failed(r)) return;
    reader_require(r, proto_mqtt_name_is_valid(message->topic));
    reader_require(
        r, !proto_mqtt_check_properties(message->properties, PROTO_MQTT_IN_FORWARDED, &problem));
}

void mqtt_link_connect_write(struct rt_writer *w, const struct mqtt_connect *connect) {
    mqtt_link_device_write(w, &connect->device);
    rt_write_u8(w, connect->clean_start);
    rt_write_varint(w, connect->session_expiry_s);
    rt_write_u8(w, connect->has_will);
    if (!connect->has_will) return;
    rt_write_varint(w, connect->will_delay_s);
    mqtt_message_write(w, &connect->will);
}

void mqtt_link_connect_read(struct rt_reader *r, struct mqtt_connect *connect) {
    *connect = (struct mqtt_connect){0};
    mqtt_link_device_read(r, &connect->device);
    connect->clean_start = flag_read(r);
    connect->session_expiry_s = number_read(r, 0, UINT32_MAX);
    connect->has_will = flag_read(r);
    if (!connect->has_will) return;
    connect->will_delay_s = number_read(r, 0, UINT32_MAX);
    checked_message_read(r, &connect->will);
    connect->will.client = connect->device.client;
    connect->will.role = connect->device.role;
}

static void filters_write(struct rt_writer *w, const struct mqtt_request *request) {
    rt_write_varint(w, request->identifier);
    rt_write_varint(w, request->filter_count);
    for (size_t i = 0; i < request->filter_count; i++) {
        broker_sized_write(w, request->filters[i].filter);
        rt_write_u8(w, request->filters[i].options);
        rt_write_u8(w, request->filters[i].refusal);
    }
}

static bool filter_is_valid(const struct mqtt_filter_request *item) {
    struct rt_bytes group, inner;
    return item->options <= OPTIONS_MAX && (item->options & QOS_BITS) != QOS_BITS &&
           proto_mqtt_filter_split(item->filter, &group, &inner);
}

static void filters_read(struct rt_reader *r, struct rt_buf *scratch,
                         struct mqtt_request *request) {
    request->identifier = number_read(r, 0, IDENTIFIER_MAX);
    request->filter_count = number_read(r, 1, UINT32_MAX);
    rt_buf_clear(scratch);
    for (size_t i = 0; i < request->filter_count && !rt_reader_failed(r); i++) {
        struct mqtt_filter_request item = {.filter = text_read(r)};
        item.options = rt_read_u8(r);
        item.refusal = rt_read_u8(r);
        reader_require(r, item.refusal || filter_is_valid(&item));
        rt_buf_append(scratch, RT_BYTES(&item, sizeof(item)));
    }
    request->filters = (const void *)scratch->data;
}

static void disconnect_write(struct rt_writer *w, const struct mqtt_disconnect *disconnect) {
    rt_write_u8(w, disconnect->code);
    rt_write_u8(w, disconnect->cancels_will);
    rt_write_u8(w, disconnect->has_session_expiry);
    rt_write_varint(w, disconnect->session_expiry_s);
}

static void disconnect_read(struct rt_reader *r, struct mqtt_disconnect *disconnect) {
    disconnect->code = rt_read_u8(r);
    disconnect->cancels_will = flag_read(r);
    disconnect->has_session_expiry = flag_read(r);
    disconnect->session_expiry_s = number_read(r, 0, UINT32_MAX);
}

static bool has_filters(const struct mqtt_request *request) {
    return request->type == MQTT_REQUEST_SUBSCRIBE || request->type == MQTT_REQUEST_UNSUBSCRIBE;
}

void mqtt_link_request_write(struct rt_writer *w, const struct mqtt_request *request) {
    rt_write_u8(w, (uint8_t)request->type);
    rt_write_varint(w, request->number);
    if (request->type == MQTT_REQUEST_DISCONNECT) return disconnect_write(w, &request->disconnect);
    rt_write_be16(w, request->packet_id);
    if (request->type == MQTT_REQUEST_PUBLISH) {
        mqtt_message_write(w, &request->message);
        return;
    }
    if (has_filters(request)) return filters_write(w, request);
    rt_write_u8(w, request->code);
    rt_write_varint(w, request->tag);
}

void mqtt_link_request_read(struct rt_reader *r, struct rt_buf *scratch,
                            struct mqtt_request *request) {
    *request = (struct mqtt_request){.type = number_read(r, 0, MQTT_REQUEST_TYPE_COUNT - 1)};
    request->number = rt_read_varint(r);
    if (request->type == MQTT_REQUEST_DISCONNECT) return disconnect_read(r, &request->disconnect);
    request->packet_id = rt_read_be16(r);
    if (request->type == MQTT_REQUEST_PUBLISH) {
        checked_message_read(r, &request->message);
        return reader_require(r, request->packet_id || !request->message.qos);
    }
    reader_require(r, request->packet_id);
    if (has_filters(request)) return filters_read(r, scratch, request);
    request->code = rt_read_u8(r);
    request->tag = rt_read_varint(r);
}

// FROM THE SHARD

void mqtt_link_connected_write(struct rt_writer *w, const struct mqtt_connected *connected) {
    rt_write_u8(w, connected->code);
    rt_write_u8(w, connected->session_present);
    rt_write_varint(w, connected->session_expiry_s);
}

void mqtt_link_connected_read(struct rt_reader *r, struct mqtt_connected *connected) {
    connected->code = rt_read_u8(r);
    connected->session_present = flag_read(r);
    connected->session_expiry_s = number_read(r, 0, UINT32_MAX);
}

void mqtt_link_delivery_write(struct rt_writer *w, const struct mqtt_delivery *delivery) {
    rt_write_u8(w, (uint8_t)(delivery->qos | (delivery->retain ? RETAIN_BIT : 0) |
                             (delivery->dup ? DUP_BIT : 0)));
    if (delivery->qos) {
        rt_write_be16(w, delivery->packet_id);
        rt_write_varint(w, delivery->tag);
    }
    rt_write_varint(w, delivery->identifier_count);
    for (size_t i = 0; i < delivery->identifier_count; i++)
        rt_write_varint(w, delivery->identifiers[i]);
}

void mqtt_link_delivery_read(struct rt_reader *r, struct rt_buf *scratch,
                             struct mqtt_delivery *delivery) {
    uint8_t flags = rt_read_u8(r);
    *delivery = (struct mqtt_delivery){
        .qos = flags & QOS_BITS, .retain = flags & RETAIN_BIT, .dup = flags & DUP_BIT};
    if (delivery->qos) {
        delivery->packet_id = rt_read_be16(r);
        delivery->tag = rt_read_varint(r);
        reader_require(r, delivery->qos != QOS_BITS && delivery->packet_id && delivery->tag);
    }
    delivery->identifier_count = number_read(r, 0, UINT32_MAX);
    if (!delivery->identifier_count) return;
    rt_buf_clear(scratch);
    for (size_t i = 0; i < delivery->identifier_count && !rt_reader_failed(r); i++) {
        uint32_t identifier = number_read(r, 1, IDENTIFIER_MAX);
        rt_buf_append(scratch, RT_BYTES(&identifier, sizeof(identifier)));
    }
    delivery->identifiers = (const void *)scratch->data;
}

size_t mqtt_link_delivery_cost(const struct mqtt_delivery *delivery) {
    const struct mqtt_message *message = delivery->message;
    return DELIVERY_OVERHEAD + message->topic.size + message->properties.size +
           message->payload.size + delivery->identifier_count * sizeof(uint32_t);
}
