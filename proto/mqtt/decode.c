// Decodes packets. The first fault in the order of the bytes decides the reason code.
#include "proto/mqtt/names.h"
#include "proto/mqtt/packets_private.h"

enum sender { CLIENT = 1, SERVER = 2 };

enum {
    VARINT_CONTINUES = 0x80,
    RETAIN_HANDLING = PROTO_MQTT_OPTION_RETAINED_IF_NEW | PROTO_MQTT_OPTION_RETAINED_NEVER,
    OPTIONS_OF_V5 = PROTO_MQTT_OPTION_QOS | PROTO_MQTT_OPTION_NO_LOCAL |
                    PROTO_MQTT_OPTION_RETAIN_AS_PUBLISHED | RETAIN_HANDLING,
};

struct decoder {
    struct rt_reader r;
    struct proto_mqtt_packet *packet;
    enum sender sender;
    unsigned flags;
    uint8_t refusal;
};

rt_err proto_mqtt_measure(struct rt_bytes have, size_t *size) {
    size_t remaining = 0;
    *size = 0;
    for (size_t i = 1; i <= PROTO_MQTT_VARINT_SIZE_MAX; i++) {
        if (i >= have.size) return RT_OK;
        remaining |= (size_t)(have.data[i] & ~VARINT_CONTINUES) << (7 * (i - 1));
        if (have.data[i] & VARINT_CONTINUES) continue;
        *size = 1 + i + remaining;
        return RT_OK;
    }
    return RT_EPROTO;
}

// FIELDS

// Records only the first fault, since a reader that has failed yields zeroes, which would look like
// further faults.
static void refuse(struct decoder *d, uint8_t code, const char *problem) {
    if (rt_reader_failed(&d->r)) return;
    rt_reader_fail(&d->r);
    d->refusal = code;
    d->packet->problem = problem;
}

static void refuse_malformed(struct decoder *d, const char *problem) {
    refuse(d, PROTO_MQTT_MALFORMED_PACKET, problem);
}

static void refuse_protocol_error(struct decoder *d, const char *problem) {
    refuse(d, PROTO_MQTT_PROTOCOL_ERROR, problem);
}

static bool is_v5(const struct decoder *d) {
    return d->packet->version == PROTO_MQTT_V5;
}

static struct rt_bytes read_string(struct decoder *d) {
    struct rt_bytes text = proto_mqtt_read_binary(&d->r);
    if (!proto_mqtt_string_is_valid(text))
        refuse_malformed(d, "a string is not UTF-8 or contains U+0000");
    return text;
}

static void read_id(struct decoder *d) {
    d->packet->id = rt_read_be16(&d->r);
    if (!d->packet->id) refuse_protocol_error(d, "the packet id is 0");
}

static struct rt_bytes read_properties_for(struct decoder *d, unsigned place) {
    if (!is_v5(d)) return RT_BYTES(NULL, 0);
    struct rt_bytes properties = rt_read_bytes(&d->r, proto_mqtt_read_varint(&d->r));
    const char *problem = NULL;
    uint8_t code = properties.size ? proto_mqtt_check_properties(properties, place, &problem) : 0;
    if (code) refuse(d, code, problem);
    return properties;
}

static void read_properties(struct decoder *d) {
    d->packet->properties = read_properties_for(d, d->packet->type);
}

static bool has_property(const struct decoder *d, enum proto_mqtt_key key) {
    return d->packet->properties.size && proto_mqtt_has_property(d->packet->properties, key);
}

static void check_code(struct decoder *d, uint8_t code) {
    if (!proto_mqtt_code_is_allowed(code, d->packet->type))
        refuse_protocol_error(d, "the packet type has no such reason code");
}

// The packet may end before the code, and before the properties.
static void read_optional_reason(struct decoder *d) {
    if (!is_v5(d) || !rt_reader_left(&d->r)) return;
    d->packet->code = rt_read_u8(&d->r);
    check_code(d, d->packet->code);
    if (rt_reader_left(&d->r)) read_properties(d);
}

// CONNECTING

// Mosquitto's bridges set the highest bit of the levels 3 and 4.
static void read_version(struct decoder *d) {
    struct rt_bytes name = proto_mqtt_read_binary(&d->r);
    unsigned level = rt_read_u8(&d->r), plain = level & ~(unsigned)LEVEL_OF_BRIDGE;
    bool has_old_name = rt_bytes_equal(name, protocol_name(PROTO_MQTT_V31));
    if (!has_old_name && !rt_bytes_equal(name, protocol_name(PROTO_MQTT_V5)))
        refuse(d, PROTO_MQTT_UNSUPPORTED_VERSION, "the protocol is not MQTT");
    if (rt_reader_failed(&d->r)) return;
    if (has_old_name)
        d->packet->version = PROTO_MQTT_V31;
    else if (plain < PROTO_MQTT_V5)
        d->packet->version = PROTO_MQTT_V311;
    else
        d->packet->version = PROTO_MQTT_V5;
    d->packet->connect.is_bridge = level != plain;
    if ((is_v5(d) ? level : plain) != d->packet->version)
        refuse(d, PROTO_MQTT_UNSUPPORTED_VERSION, "the version is not 3.1, 3.1.1 or 5.0");
}

static void read_connect_flags(struct decoder *d, struct proto_mqtt_connect *connect) {
    unsigned flags = rt_read_u8(&d->r);
    connect->clean = flags & CONNECT_CLEAN;
    connect->has_will = flags & CONNECT_WILL;
    connect->has_user = flags & CONNECT_USER;
    connect->has_password = flags & CONNECT_PASSWORD;
    if (connect->has_will) {
        connect->will.qos = flags >> CONNECT_WILL_QOS_SHIFT & QOS_MASK;
        connect->will.retain = flags & CONNECT_WILL_RETAIN;
    }
    if (connect->will.qos > PROTO_MQTT_QOS_MAX) refuse_malformed(d, "the will has QoS 3");
    if (d->packet->version == PROTO_MQTT_V31) return;  // It ignores the bits that are not used.
    if (flags & CONNECT_RESERVED) refuse_malformed(d, "the reserved flag of CONNECT is set");
    if (!connect->has_will && flags & (QOS_MASK << CONNECT_WILL_QOS_SHIFT | CONNECT_WILL_RETAIN))
        refuse_malformed(d, "flags of a will are set without a will");
    if (!is_v5(d) && connect->has_password && !connect->has_user)
        refuse_malformed(d, "a password needs a user name");
}

static void read_will(struct decoder *d, struct proto_mqtt_connect *connect) {
    connect->will_properties = read_properties_for(d, PROTO_MQTT_IN_WILL);
    connect->will.topic = read_string(d);
    connect->will.payload = proto_mqtt_read_binary(&d->r);
    if (!proto_mqtt_name_is_valid(connect->will.topic))
        refuse(d, PROTO_MQTT_TOPIC_NAME_INVALID, "the will topic is empty or has a wildcard");
}

// In 3.1 the packet may end before a user name or password that its flags announce.
static bool v31_credentials_are_omitted(const struct decoder *d) {
    return d->packet->version == PROTO_MQTT_V31 && !rt_reader_left(&d->r);
}

static void read_connect(struct decoder *d) {
    struct proto_mqtt_connect *connect = &d->packet->connect;
    read_connect_flags(d, connect);
    connect->keep_alive_s = rt_read_be16(&d->r);
    read_properties(d);
    connect->client = read_string(d);
    if (connect->has_will) read_will(d, connect);
    if (v31_credentials_are_omitted(d)) connect->has_user = false;
    if (connect->has_user) connect->user = read_string(d);
    if (v31_credentials_are_omitted(d)) connect->has_password = false;
    if (connect->has_password) connect->password = proto_mqtt_read_binary(&d->r);
    bool may_be_empty = is_v5(d) || (d->packet->version == PROTO_MQTT_V311 && connect->clean);
    if (rt_reader_done(&d->r) && !connect->client.size && !may_be_empty)
        refuse(d, PROTO_MQTT_CLIENT_ID_INVALID, "the client id is empty");
}

static void read_connack(struct decoder *d) {
    struct proto_mqtt_packet *packet = d->packet;
    unsigned flags = rt_read_u8(&d->r);
    if (packet->version == PROTO_MQTT_V31) flags = 0;
    if (flags > 1) refuse_malformed(d, "reserved flags of CONNACK are set");
    packet->session_present = flags;
    packet->code = rt_read_u8(&d->r);
    // A server without MQTT 5 refuses a CONNECT of version 5 with a CONNACK in the older layout.
    if (is_v5(d) && (rt_reader_left(&d->r) || !packet->code)) {
        check_code(d, packet->code);
        read_properties(d);
    } else if (!proto_mqtt_code_from_v3(packet->code, &packet->code)) {
        refuse_malformed(d, "the return code is unknown");
    }
    if (packet->code && packet->session_present)
        refuse_protocol_error(d, "a refusal has a session");
}

static void read_disconnect(struct decoder *d) {
    read_optional_reason(d);
    if (d->sender == CLIENT) return;
    if (!is_v5(d)) refuse_protocol_error(d, "only clients send DISCONNECT before MQTT 5");
    if (has_property(d, PROTO_MQTT_SESSION_EXPIRY) ||
        d->packet->code == PROTO_MQTT_DISCONNECT_WITH_WILL)
        refuse_protocol_error(d, "only clients send such a DISCONNECT");
}

static void read_auth(struct decoder *d) {
    if (!is_v5(d)) refuse_malformed(d, "AUTH needs MQTT 5");
    read_optional_reason(d);
    uint8_t code = d->packet->code;
    if (code == (d->sender == CLIENT ? PROTO_MQTT_SUCCESS : PROTO_MQTT_REAUTHENTICATE))
        refuse_protocol_error(d, "only the other side sends this reason code");
    if ((code || d->packet->properties.size) && !has_property(d, PROTO_MQTT_AUTH_METHOD))
        refuse_protocol_error(d, "AUTH names no method");
}

// PUBLISHING

static void read_publish(struct decoder *d) {
    struct proto_mqtt_content *publish = &d->packet->publish;
    publish->qos = d->flags >> FLAG_QOS_SHIFT & QOS_MASK;
    publish->retain = d->flags & FLAG_RETAIN;
    d->packet->dup = d->flags & FLAG_DUP;
    if (publish->qos > PROTO_MQTT_QOS_MAX) refuse_malformed(d, "the message has QoS 3");
    if (d->packet->dup && !publish->qos) refuse_malformed(d, "DUP is set with QoS 0");
    publish->topic = read_string(d);
    if (publish->qos) read_id(d);
    read_properties(d);
    if (proto_mqtt_has_wildcard(publish->topic))
        refuse(d, PROTO_MQTT_TOPIC_NAME_INVALID, "the topic name has a wildcard");
    if (!publish->topic.size && !has_property(d, PROTO_MQTT_TOPIC_ALIAS))
        refuse_protocol_error(d, "the topic name is empty");
    if (d->sender == CLIENT && has_property(d, PROTO_MQTT_SUBSCRIPTION_IDENTIFIER))
        refuse_protocol_error(d, "only servers publish with a subscription identifier");
    publish->payload = rt_read_rest(&d->r);
}

static void read_ack(struct decoder *d) {
    read_id(d);
    read_optional_reason(d);
}

// SUBSCRIBING

static void read_subscription_options(struct decoder *d, bool is_shared) {
    unsigned options = rt_read_u8(&d->r);
    unsigned known = is_v5(d) ? (unsigned)OPTIONS_OF_V5 : (unsigned)PROTO_MQTT_OPTION_QOS;
    if (options & ~known) refuse_malformed(d, "reserved options of a subscription are set");
    if ((options & PROTO_MQTT_OPTION_QOS) > PROTO_MQTT_QOS_MAX)
        refuse_protocol_error(d, "a subscription has QoS 3");
    if ((options & RETAIN_HANDLING) == RETAIN_HANDLING)
        refuse_protocol_error(d, "Retain Handling is 3");
    if (is_shared && options & PROTO_MQTT_OPTION_NO_LOCAL)
        refuse_protocol_error(d, "a shared subscription has No Local");
}

static void read_filter(struct decoder *d) {
    struct rt_bytes text = read_string(d), group, filter;
    if (!proto_mqtt_filter_split(text, &group, &filter)) {
        if (proto_mqtt_filter_is_valid(text))
            refuse_protocol_error(d, "a shared subscription must be $share/GROUP/FILTER");
        else
            refuse_malformed(d, "a filter is empty or has a misplaced wildcard");
    }
    if (d->packet->type == PROTO_MQTT_SUBSCRIBE) read_subscription_options(d, group.size > 0);
}

static void read_filter_reason_code(struct decoder *d) {
    uint8_t code = rt_read_u8(&d->r);
    check_code(d, code);
    if (!is_v5(d) && code > PROTO_MQTT_UNSPECIFIED_ERROR)
        refuse_protocol_error(d, "the return code is unknown");
}

static void read_filters_or_reason_codes(struct decoder *d) {
    struct proto_mqtt_packet *packet = d->packet;
    read_id(d);
    read_properties(d);
    if (packet->type == PROTO_MQTT_UNSUBACK && !is_v5(d)) return;
    packet->list = RT_BYTES(d->r.at, rt_reader_left(&d->r));
    for (; rt_reader_left(&d->r); packet->count++) {
        if (d->sender == CLIENT)
            read_filter(d);
        else
            read_filter_reason_code(d);
    }
    if (!packet->count) refuse_protocol_error(d, "the packet concerns no filter");
}

bool proto_mqtt_next_filter(struct rt_reader *r, struct rt_bytes *filter) {
    if (!rt_reader_left(r)) return false;
    *filter = proto_mqtt_read_binary(r);
    return !rt_reader_failed(r);
}

bool proto_mqtt_next_subscription(struct rt_reader *r, struct rt_bytes *filter, uint8_t *options) {
    if (!proto_mqtt_next_filter(r, filter)) return false;
    *options = rt_read_u8(r);
    return !rt_reader_failed(r);
}

// PACKETS

static const struct {
    unsigned senders;
    void (*read_body)(struct decoder *d);  // NULL: the body is empty
} types[PROTO_MQTT_TYPE_COUNT] = {
    [PROTO_MQTT_CONNECT] = {CLIENT, read_connect},
    [PROTO_MQTT_CONNACK] = {SERVER, read_connack},
    [PROTO_MQTT_PUBLISH] = {CLIENT | SERVER, read_publish},
    [PROTO_MQTT_PUBACK] = {CLIENT | SERVER, read_ack},
    [PROTO_MQTT_PUBREC] = {CLIENT | SERVER, read_ack},
    [PROTO_MQTT_PUBREL] = {CLIENT | SERVER, read_ack},
    [PROTO_MQTT_PUBCOMP] = {CLIENT | SERVER, read_ack},
    [PROTO_MQTT_SUBSCRIBE] = {CLIENT, read_filters_or_reason_codes},
    [PROTO_MQTT_SUBACK] = {SERVER, read_filters_or_reason_codes},
    [PROTO_MQTT_UNSUBSCRIBE] = {CLIENT, read_filters_or_reason_codes},
    [PROTO_MQTT_UNSUBACK] = {SERVER, read_filters_or_reason_codes},
    [PROTO_MQTT_PINGREQ] = {CLIENT, NULL},
    [PROTO_MQTT_PINGRESP] = {SERVER, NULL},
    [PROTO_MQTT_DISCONNECT] = {CLIENT | SERVER, read_disconnect},
    [PROTO_MQTT_AUTH] = {CLIENT | SERVER, read_auth},
};

// Returns whether the length has its shortest form.
static bool read_remaining_length(struct decoder *d) {
    size_t left = rt_reader_left(&d->r);
    uint64_t length = rt_read_varint(&d->r);
    size_t width = left - rt_reader_left(&d->r);
    if (width > PROTO_MQTT_VARINT_SIZE_MAX || length != rt_reader_left(&d->r))
        rt_reader_fail(&d->r);
    return width == proto_mqtt_varint_size(length);
}

// The flags are checked after the version is known, so that a CONNECT can be refused in that
// version. 3.1 reserves no flags: its clients set DUP when they repeat a PUBREL or SUBSCRIBE.
static void read_header(struct decoder *d) {
    struct proto_mqtt_packet *packet = d->packet;
    unsigned first = rt_read_u8(&d->r);
    packet->type = first >> TYPE_SHIFT;
    d->flags = first & FLAGS_MASK;
    bool is_shortest = read_remaining_length(d);
    if (!packet->type) refuse_malformed(d, "the packet type is 0");
    if (!(types[packet->type].senders & d->sender))
        refuse_protocol_error(d, "only the other side sends this packet type");
    if ((packet->type == PROTO_MQTT_CONNECT) != (packet->version == PROTO_MQTT_NO_VERSION))
        refuse_protocol_error(d, "CONNECT must be the first packet, and only the first");
    if (packet->type == PROTO_MQTT_CONNECT) read_version(d);
    if (is_v5(d) && !is_shortest)
        refuse_malformed(d, "the remaining length is not in its shortest form");
    if (packet->type == PROTO_MQTT_PUBLISH || packet->version == PROTO_MQTT_V31) return;
    if (d->flags != fixed_flags(packet->type)) refuse_malformed(d, "the reserved flags are wrong");
}

static uint8_t decode(struct rt_bytes bytes, enum proto_mqtt_version version, enum sender sender,
                      struct proto_mqtt_packet *packet) {
    *packet = (struct proto_mqtt_packet){.version = version};
    struct decoder d = {.r = rt_reader_over(bytes), .packet = packet, .sender = sender};
    read_header(&d);
    if (types[packet->type].read_body) types[packet->type].read_body(&d);
    if (d.refusal || rt_reader_done(&d.r)) return d.refusal;
    packet->problem = "the lengths of the packet and its fields do not agree";
    return PROTO_MQTT_MALFORMED_PACKET;
}

uint8_t proto_mqtt_decode_from_client(struct rt_bytes bytes, enum proto_mqtt_version version,
                                      struct proto_mqtt_packet *packet) {
    return decode(bytes, version, CLIENT, packet);
}

uint8_t proto_mqtt_decode_from_server(struct rt_bytes bytes, enum proto_mqtt_version version,
                                      struct proto_mqtt_packet *packet) {
    return decode(bytes, version, SERVER, packet);
}
