// The packets of MQTT 3.1, 3.1.1 and 5.0 in both directions. A decoded packet borrows from the
// input.
#ifndef GEMINGA_PROTO_MQTT_PACKETS_H
#define GEMINGA_PROTO_MQTT_PACKETS_H

#include "proto/mqtt/properties.h"

enum {
    PROTO_MQTT_QOS_MAX = 2,
    PROTO_MQTT_PACKET_SIZE_MAX = 1 + PROTO_MQTT_VARINT_SIZE_MAX + PROTO_MQTT_VARINT_MAX,
    PROTO_MQTT_ACK_SIZE_MAX = 5,
};

#define PROTO_MQTT_NEVER_EXPIRES UINT32_MAX  // as a session expiry

// The byte of options after a filter of SUBSCRIBE.
enum {
    PROTO_MQTT_OPTION_QOS = 0x03,
    PROTO_MQTT_OPTION_NO_LOCAL = 0x04,
    PROTO_MQTT_OPTION_RETAIN_AS_PUBLISHED = 0x08,
    PROTO_MQTT_OPTION_RETAINED_IF_NEW = 0x10,  // Retain Handling 1
    PROTO_MQTT_OPTION_RETAINED_NEVER = 0x20,   // Retain Handling 2
};

// The message of a PUBLISH, or the will of a CONNECT.
struct proto_mqtt_content {
    struct rt_bytes topic;  // a valid name, or empty in a PUBLISH with an alias
    struct rt_bytes payload;
    uint8_t qos;
    bool retain;
};

struct proto_mqtt_connect {
    struct rt_bytes client, user, password;
    struct proto_mqtt_content will;
    struct rt_bytes will_properties;
    uint16_t keep_alive_s;
    bool clean, has_will, has_user, has_password;
    bool is_bridge;  // before MQTT 5: the level has its highest bit set
};

// Fields that the type does not have are zero, and so are those that the version does not have.
struct proto_mqtt_packet {
    enum proto_mqtt_type type;
    enum proto_mqtt_version version;
    uint16_t id;
    uint8_t code;          // as in MQTT 5, also in the CONNACK of an earlier version
    bool dup;              // PUBLISH
    bool session_present;  // CONNACK
    struct rt_bytes properties;
    struct proto_mqtt_content publish;
    struct proto_mqtt_connect connect;
    // SUBSCRIBE and UNSUBSCRIBE: the filters, see below. SUBACK and UNSUBACK: a code for each.
    struct rt_bytes list;
    uint32_t count;       // of the items of `list`; the encoder ignores it
    const char *problem;  // why decoding failed; a static string
};

// DECODING

// Sets *size to that of the packet at the start of `have`, or to 0 if the header is incomplete.
// Fails with RT_EPROTO if the length has more than four bytes, which makes the packet malformed.
rt_err proto_mqtt_measure(struct rt_bytes have, size_t *size);

// Decodes exactly one packet. Returns 0, or the reason code with which the receiver closes.
//
// `version` is PROTO_MQTT_NO_VERSION for the first packet of a connection, which must be CONNECT;
// with a version, CONNECT is refused. After a failure only `problem` and `version` are valid: the
// refusal has the layout of this version, and with PROTO_MQTT_NO_VERSION there is no answer.
//
// All rules that need no state are checked, including those of names, filters and `$share`, the
// alias 0, and an empty client id without a clean session before MQTT 5.
[[nodiscard]] uint8_t proto_mqtt_decode_from_client(struct rt_bytes bytes,
                                                    enum proto_mqtt_version version,
                                                    struct proto_mqtt_packet *packet);
[[nodiscard]] uint8_t proto_mqtt_decode_from_server(struct rt_bytes bytes,
                                                    enum proto_mqtt_version version,
                                                    struct proto_mqtt_packet *packet);

// Read and write the `list` of SUBSCRIBE, and that of UNSUBSCRIBE.
bool proto_mqtt_next_subscription(struct rt_reader *r, struct rt_bytes *filter, uint8_t *options);
bool proto_mqtt_next_filter(struct rt_reader *r, struct rt_bytes *filter);
void proto_mqtt_put_subscription(struct rt_writer *w, struct rt_bytes filter, uint8_t options);
void proto_mqtt_put_filter(struct rt_writer *w, struct rt_bytes filter);

// ENCODING

// Omits fields that packet->version lacks. A failure code that the packet type lacks becomes
// "unspecified error". Before MQTT 5, some packets are expressed by closing the connection; for
// them nothing is written and the size is 0: AUTH, a DISCONNECT with a code, a failing PUBACK or
// PUBREC, and a CONNACK without a return code. A SUBACK of 3.1 fails with 0x80, as in 3.1.1.
void proto_mqtt_encode(struct rt_writer *w, const struct proto_mqtt_packet *packet);
size_t proto_mqtt_encoded_size(const struct proto_mqtt_packet *packet);

// Like proto_mqtt_encode, for a PUBACK, PUBREC, PUBREL or PUBCOMP without properties.
void proto_mqtt_encode_ack(struct rt_writer *w, enum proto_mqtt_version version,
                           enum proto_mqtt_type type, uint16_t id, uint8_t code);

// A PUBLISH whose per-receiver properties are struct members, so that one message can go to many
// receivers without building a property list for each.
struct proto_mqtt_delivery {
    struct rt_bytes topic, payload;
    struct rt_bytes properties;   // other than those below
    const uint32_t *identifiers;  // of subscriptions
    size_t identifier_count;
    uint32_t expiry_s;  // if `expires`
    uint16_t id;
    uint16_t alias;  // 0: none
    uint8_t qos;
    bool retain, dup, expires;
};

// The size of the whole packet. Above PROTO_MQTT_PACKET_SIZE_MAX it cannot be encoded.
size_t proto_mqtt_delivery_size(const struct proto_mqtt_delivery *delivery,
                                enum proto_mqtt_version version);
// Writes everything in front of the payload, which the caller copies or sends by reference.
void proto_mqtt_encode_delivery_head(struct rt_writer *w,
                                     const struct proto_mqtt_delivery *delivery,
                                     enum proto_mqtt_version version);

#endif
