#include "proto/mqtt/codes.h"

#include <stddef.h>

enum {
    CONNACK = 1 << PROTO_MQTT_CONNACK,
    RECEIPTS = 1 << PROTO_MQTT_PUBACK | 1 << PROTO_MQTT_PUBREC,
    RELEASES = 1 << PROTO_MQTT_PUBREL | 1 << PROTO_MQTT_PUBCOMP,
    SUBACK = 1 << PROTO_MQTT_SUBACK,
    UNSUBACK = 1 << PROTO_MQTT_UNSUBACK,
    DISCONNECT = 1 << PROTO_MQTT_DISCONNECT,
    AUTH = 1 << PROTO_MQTT_AUTH,
    CLOSES = CONNACK | DISCONNECT,
    ANSWERS = RECEIPTS | SUBACK | UNSUBACK,
    CODE_COUNT = PROTO_MQTT_WILDCARDS_NOT_SUPPORTED + 1,
};

static const struct {
    const char *text;
    unsigned types;
} codes[CODE_COUNT] = {
    [PROTO_MQTT_SUCCESS] = {"success", CLOSES | ANSWERS | RELEASES | AUTH},
    [PROTO_MQTT_GRANTED_QOS_1] = {"granted QoS 1", SUBACK},
    [PROTO_MQTT_GRANTED_QOS_2] = {"granted QoS 2", SUBACK},
    [PROTO_MQTT_DISCONNECT_WITH_WILL] = {"disconnect with will", DISCONNECT},
    [PROTO_MQTT_NO_SUBSCRIBERS] = {"no subscribers", RECEIPTS},
    [PROTO_MQTT_NO_SUBSCRIPTION] = {"no such subscription", UNSUBACK},
    [PROTO_MQTT_CONTINUE_AUTHENTICATION] = {"continue authentication", AUTH},
    [PROTO_MQTT_REAUTHENTICATE] = {"authenticate again", AUTH},
    [PROTO_MQTT_UNSPECIFIED_ERROR] = {"unspecified error", CLOSES | ANSWERS},
    [PROTO_MQTT_MALFORMED_PACKET] = {"malformed packet", CLOSES},
    [PROTO_MQTT_PROTOCOL_ERROR] = {"protocol error", CLOSES},
    [PROTO_MQTT_IMPLEMENTATION_ERROR] = {"refused by the implementation", CLOSES | ANSWERS},
    [PROTO_MQTT_UNSUPPORTED_VERSION] = {"unsupported protocol version", CONNACK},
    [PROTO_MQTT_CLIENT_ID_INVALID] = {"invalid client id", CONNACK},
    [PROTO_MQTT_BAD_USER_OR_PASSWORD] = {"bad user name or password", CONNACK},
    [PROTO_MQTT_NOT_AUTHORIZED] = {"not authorized", CLOSES | ANSWERS},
    [PROTO_MQTT_SERVER_UNAVAILABLE] = {"server unavailable", CONNACK},
    [PROTO_MQTT_SERVER_BUSY] = {"server busy", CLOSES},
    [PROTO_MQTT_BANNED] = {"banned", CONNACK},
    [PROTO_MQTT_SHUTTING_DOWN] = {"server shutting down", DISCONNECT},
    [PROTO_MQTT_BAD_AUTH_METHOD] = {"bad authentication method", CLOSES},
    [PROTO_MQTT_KEEP_ALIVE_TIMEOUT] = {"keep-alive timed out", DISCONNECT},
    [PROTO_MQTT_SESSION_TAKEN_OVER] = {"session taken over", DISCONNECT},
    [PROTO_MQTT_FILTER_INVALID] = {"invalid topic filter", SUBACK | UNSUBACK | DISCONNECT},
    [PROTO_MQTT_TOPIC_NAME_INVALID] = {"invalid topic name", CLOSES | RECEIPTS},
    [PROTO_MQTT_ID_IN_USE] = {"packet id in use", ANSWERS},
    [PROTO_MQTT_ID_NOT_FOUND] = {"packet id not found", RELEASES},
    [PROTO_MQTT_RECEIVE_MAXIMUM_EXCEEDED] = {"receive maximum exceeded", DISCONNECT},
    [PROTO_MQTT_ALIAS_INVALID] = {"invalid topic alias", DISCONNECT},
    [PROTO_MQTT_PACKET_TOO_LARGE] = {"packet too large", CLOSES},
    [PROTO_MQTT_MESSAGE_RATE_TOO_HIGH] = {"message rate too high", DISCONNECT},
    [PROTO_MQTT_QUOTA_EXCEEDED] = {"quota exceeded", CLOSES | RECEIPTS | SUBACK},
    [PROTO_MQTT_ADMINISTRATIVE_ACTION] = {"administrative action", DISCONNECT},
    [PROTO_MQTT_PAYLOAD_FORMAT_INVALID] = {"invalid payload format", CLOSES | RECEIPTS},
    [PROTO_MQTT_RETAIN_NOT_SUPPORTED] = {"retain not supported", CLOSES},
    [PROTO_MQTT_QOS_NOT_SUPPORTED] = {"QoS not supported", CLOSES},
    [PROTO_MQTT_USE_ANOTHER_SERVER] = {"use another server", CLOSES},
    [PROTO_MQTT_SERVER_MOVED] = {"server moved", CLOSES},
    [PROTO_MQTT_SHARED_NOT_SUPPORTED] = {"shared subscriptions not supported", SUBACK | DISCONNECT},
    [PROTO_MQTT_CONNECTION_RATE_EXCEEDED] = {"connection rate exceeded", CLOSES},
    [PROTO_MQTT_MAXIMUM_CONNECT_TIME] = {"maximum connect time reached", DISCONNECT},
    [PROTO_MQTT_IDENTIFIERS_NOT_SUPPORTED] = {"identifiers not supported", SUBACK | DISCONNECT},
    [PROTO_MQTT_WILDCARDS_NOT_SUPPORTED] = {"wildcards not supported", SUBACK | DISCONNECT},
};

// If a return code has several rows, the first one gives its reason code.
static const struct {
    uint8_t return_code, code;
} return_codes[] = {
    {0, PROTO_MQTT_SUCCESS},
    {1, PROTO_MQTT_UNSUPPORTED_VERSION},
    {2, PROTO_MQTT_CLIENT_ID_INVALID},
    {3, PROTO_MQTT_SERVER_UNAVAILABLE},
    {3, PROTO_MQTT_UNSPECIFIED_ERROR},
    {3, PROTO_MQTT_IMPLEMENTATION_ERROR},
    {3, PROTO_MQTT_SERVER_BUSY},
    {3, PROTO_MQTT_SHUTTING_DOWN},
    {3, PROTO_MQTT_QUOTA_EXCEEDED},
    {3, PROTO_MQTT_USE_ANOTHER_SERVER},
    {3, PROTO_MQTT_SERVER_MOVED},
    {3, PROTO_MQTT_CONNECTION_RATE_EXCEEDED},
    {4, PROTO_MQTT_BAD_USER_OR_PASSWORD},
    {5, PROTO_MQTT_NOT_AUTHORIZED},
    {5, PROTO_MQTT_BANNED},
};

const char *proto_mqtt_type_name(enum proto_mqtt_type type) {
    static const char *const names[PROTO_MQTT_TYPE_COUNT] = {
        "unknown", "CONNECT",  "CONNACK",    "PUBLISH", "PUBACK",      "PUBREC",
        "PUBREL",  "PUBCOMP",  "SUBSCRIBE",  "SUBACK",  "UNSUBSCRIBE", "UNSUBACK",
        "PINGREQ", "PINGRESP", "DISCONNECT", "AUTH"};
    return names[(unsigned)type < PROTO_MQTT_TYPE_COUNT ? type : 0];
}

const char *proto_mqtt_code_text(uint8_t code) {
    return code < CODE_COUNT && codes[code].text ? codes[code].text : "unknown reason";
}

bool proto_mqtt_code_is_allowed(uint8_t code, enum proto_mqtt_type type) {
    return code < CODE_COUNT && codes[code].types & 1u << type;
}

bool proto_mqtt_code_to_v3(uint8_t code, uint8_t *return_code) {
    for (size_t i = 0; i < sizeof(return_codes) / sizeof(*return_codes); i++) {
        if (return_codes[i].code != code) continue;
        *return_code = return_codes[i].return_code;
        return true;
    }
    return false;
}

bool proto_mqtt_code_from_v3(uint8_t return_code, uint8_t *code) {
    for (size_t i = 0; i < sizeof(return_codes) / sizeof(*return_codes); i++) {
        if (return_codes[i].return_code != return_code) continue;
        *code = return_codes[i].code;
        return true;
    }
    return false;
}
