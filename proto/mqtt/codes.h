// The numbers of MQTT: versions, packet types and reason codes.
#ifndef GEMINGA_PROTO_MQTT_CODES_H
#define GEMINGA_PROTO_MQTT_CODES_H

#include <stdbool.h>
#include <stdint.h>

// The protocol level of CONNECT.
enum proto_mqtt_version {
    PROTO_MQTT_NO_VERSION = 0,
    PROTO_MQTT_V31 = 3,
    PROTO_MQTT_V311 = 4,
    PROTO_MQTT_V5 = 5,
};

enum proto_mqtt_type {
    PROTO_MQTT_CONNECT = 1,
    PROTO_MQTT_CONNACK,
    PROTO_MQTT_PUBLISH,
    PROTO_MQTT_PUBACK,
    PROTO_MQTT_PUBREC,
    PROTO_MQTT_PUBREL,
    PROTO_MQTT_PUBCOMP,
    PROTO_MQTT_SUBSCRIBE,
    PROTO_MQTT_SUBACK,
    PROTO_MQTT_UNSUBSCRIBE,
    PROTO_MQTT_UNSUBACK,
    PROTO_MQTT_PINGREQ,
    PROTO_MQTT_PINGRESP,
    PROTO_MQTT_DISCONNECT,
    PROTO_MQTT_AUTH,
};
enum { PROTO_MQTT_TYPE_COUNT = 16 };

// The reason codes of MQTT 5. Callers use them for all versions; the codec translates.
enum proto_mqtt_code {
    PROTO_MQTT_SUCCESS = 0x00,
    PROTO_MQTT_GRANTED_QOS_1 = 0x01,
    PROTO_MQTT_GRANTED_QOS_2 = 0x02,
    PROTO_MQTT_DISCONNECT_WITH_WILL = 0x04,
    PROTO_MQTT_NO_SUBSCRIBERS = 0x10,
    PROTO_MQTT_NO_SUBSCRIPTION = 0x11,
    PROTO_MQTT_CONTINUE_AUTHENTICATION = 0x18,
    PROTO_MQTT_REAUTHENTICATE = 0x19,
    PROTO_MQTT_UNSPECIFIED_ERROR = 0x80,
    PROTO_MQTT_MALFORMED_PACKET = 0x81,
    PROTO_MQTT_PROTOCOL_ERROR = 0x82,
    PROTO_MQTT_IMPLEMENTATION_ERROR = 0x83,
    PROTO_MQTT_UNSUPPORTED_VERSION = 0x84,
    PROTO_MQTT_CLIENT_ID_INVALID = 0x85,
    PROTO_MQTT_BAD_USER_OR_PASSWORD = 0x86,
    PROTO_MQTT_NOT_AUTHORIZED = 0x87,
    PROTO_MQTT_SERVER_UNAVAILABLE = 0x88,
    PROTO_MQTT_SERVER_BUSY = 0x89,
    PROTO_MQTT_BANNED = 0x8a,
    PROTO_MQTT_SHUTTING_DOWN = 0x8b,
    PROTO_MQTT_BAD_AUTH_METHOD = 0x8c,
    PROTO_MQTT_KEEP_ALIVE_TIMEOUT = 0x8d,
    PROTO_MQTT_SESSION_TAKEN_OVER = 0x8e,
    PROTO_MQTT_FILTER_INVALID = 0x8f,
    PROTO_MQTT_TOPIC_NAME_INVALID = 0x90,
    PROTO_MQTT_ID_IN_USE = 0x91,
    PROTO_MQTT_ID_NOT_FOUND = 0x92,
    PROTO_MQTT_RECEIVE_MAXIMUM_EXCEEDED = 0x93,
    PROTO_MQTT_ALIAS_INVALID = 0x94,
    PROTO_MQTT_PACKET_TOO_LARGE = 0x95,
    PROTO_MQTT_MESSAGE_RATE_TOO_HIGH = 0x96,
    PROTO_MQTT_QUOTA_EXCEEDED = 0x97,
    PROTO_MQTT_ADMINISTRATIVE_ACTION = 0x98,
    PROTO_MQTT_PAYLOAD_FORMAT_INVALID = 0x99,
    PROTO_MQTT_RETAIN_NOT_SUPPORTED = 0x9a,
    PROTO_MQTT_QOS_NOT_SUPPORTED = 0x9b,
    PROTO_MQTT_USE_ANOTHER_SERVER = 0x9c,
    PROTO_MQTT_SERVER_MOVED = 0x9d,
    PROTO_MQTT_SHARED_NOT_SUPPORTED = 0x9e,
    PROTO_MQTT_CONNECTION_RATE_EXCEEDED = 0x9f,
    PROTO_MQTT_MAXIMUM_CONNECT_TIME = 0xa0,
    PROTO_MQTT_IDENTIFIERS_NOT_SUPPORTED = 0xa1,
    PROTO_MQTT_WILDCARDS_NOT_SUPPORTED = 0xa2,
};

static inline bool proto_mqtt_code_is_failure(uint8_t code) {
    return code >= PROTO_MQTT_UNSPECIFIED_ERROR;
}

// Static strings, also for unknown numbers: "PUBACK", "not authorized".
const char *proto_mqtt_type_name(enum proto_mqtt_type type);
const char *proto_mqtt_code_text(uint8_t code);

// Whether MQTT 5 has the code for packets of this type.
bool proto_mqtt_code_is_allowed(uint8_t code, enum proto_mqtt_type type);

// Converts a reason code to the return code of a CONNACK before MQTT 5. Returns false if the server
// closes without one, as after a malformed packet.
bool proto_mqtt_code_to_v3(uint8_t code, uint8_t *return_code);
// Returns false for an unknown return code.
bool proto_mqtt_code_from_v3(uint8_t return_code, uint8_t *code);

#endif
