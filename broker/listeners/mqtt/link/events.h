// What a gateway and a shard tell each other about a connection. README.md says what is repeated
// after a link has broken. All memory is borrowed, and codes are the reason codes of MQTT 5.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_EVENTS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_EVENTS_H

#include "broker/listeners/mqtt/core/message.h"

// Names a connection in the whole cluster and for ever. Neither member is 0.
struct mqtt_connection_id {
    uint64_t front, number;
};

// A stored position in a shard's log, or zero for none. The gateway keeps each connection's latest
// stamp, and sends it when it claims the connection over a new link. So a shard notices if its log
// was restored from a backup.
struct mqtt_stamp {
    uint64_t life_ms;  // when the shard was loaded, by the wall clock
    uint64_t entry;
};

// FROM THE FRONT

// What stays the same while a device is connected.
struct mqtt_device_facts {
    struct rt_bytes space;   // "tenant/namespace"
    struct rt_bytes client;  // never empty: the front assigns ids
    struct rt_bytes role, address;
    struct rt_bytes role_list;  // of a token with several roles; empty: none
    uint64_t password_id;       // of the cluster's user that has logged in; 0: another login
    uint32_t packet_size_max;   // 0: no limit
    uint16_t receive_max;       // never 0
    uint16_t keep_alive_s;
    uint8_t version;  // 3, 4 or 5
};

struct mqtt_connect {
    struct mqtt_device_facts device;
    bool clean_start, has_will;
    bool needs_checks;  // as in mqtt_channel_leave_checks_to_shard(); the shard does not see it
    uint32_t session_expiry_s;  // UINT32_MAX: never. The front translates Clean Session.
    uint32_t will_delay_s;
    struct mqtt_message will;
    // Set by the link: how long the CONNECT has waited at the gateway, or 0 if it was sent at once.
    uint32_t age_ms;
    bool is_repeated;  // set by the link: this shard or its predecessor may have accepted it
};

// The memory of a filter, besides its text, while a shard works on its request.
enum { MQTT_FILTER_REQUEST_BYTES = 64 };

struct mqtt_filter_request {
    struct rt_bytes filter;  // as the device wrote it, with "$share/NAME/"
    uint8_t options;         // the byte of MQTT 5
    uint8_t refusal;         // not 0: the shard only puts this code into its answer
};

enum mqtt_request_type {
    MQTT_REQUEST_PUBLISH,
    MQTT_REQUEST_RELEASE,  // PUBREL
    MQTT_REQUEST_SUBSCRIBE,
    MQTT_REQUEST_UNSUBSCRIBE,
    MQTT_REQUEST_ACKNOWLEDGE,  // PUBACK
    MQTT_REQUEST_RECEIVED,     // PUBREC
    MQTT_REQUEST_COMPLETE,     // PUBCOMP
    MQTT_REQUEST_DISCARD,      // the front could not send a delivery, which counts as finished
    MQTT_REQUEST_DISCONNECT,   // the connection has ended in any way; always the last request
    MQTT_REQUEST_TYPE_COUNT
};

struct mqtt_disconnect {
    bool cancels_will, has_session_expiry;
    uint32_t session_expiry_s;
    uint8_t code;  // the reason, for operators
};

struct mqtt_request {
    enum mqtt_request_type type;
    uint16_t packet_id;
    // The reason code of PUBACK, PUBREC and PUBCOMP. A PUBLISH with a code was refused by the
    // gateway: it does not reach the shard, and is answered with this code in its turn.
    uint8_t code;
    struct mqtt_message message;  // PUBLISH; the link sets `client` and `role`
    const struct mqtt_filter_request *filters;  // SUBSCRIBE and UNSUBSCRIBE
    size_t filter_count;
    uint32_t identifier;  // SUBSCRIBE; 0: none
    struct mqtt_disconnect disconnect;

    // The link sets the rest.
    uint64_t number;  // grows within a connection, from 1 on and with gaps
    // The tag of the acknowledged delivery, or 0 if the id is not in flight on this connection.
    uint64_t tag;
    bool is_repeated;  // this shard or its predecessor may have applied the request
};

// FROM THE SHARD

struct mqtt_connected {
    uint8_t code;  // from 0x80 on: refused
    bool session_present;
    uint32_t session_expiry_s;  // as granted
};

// The reply to a PUBLISH with QoS 1 or 2, a PUBREL, a SUBSCRIBE or an UNSUBSCRIBE.
struct mqtt_answer {
    enum mqtt_request_type type;
    uint16_t packet_id;
    uint8_t qos;            // of a PUBLISH
    struct rt_bytes codes;  // one, or one for each filter
};

// A gateway copies a payload of up to this size for each device. Its devices share a larger one.
enum { MQTT_COPIED_PAYLOAD_MAX = 4 << 10 };

struct mqtt_delivery {
    // The message's own `qos` and `retain` are ignored, and its `client` and `role` do not reach
    // the gateway.
    const struct mqtt_message *message;
    uint8_t qos;
    bool retain, dup;
    uint16_t packet_id;  // with QoS 1 and 2, like `tag`
    // Not 0. Tells apart the deliveries to a session that have the same packet id, under all owners
    // of the shard. A delivery that is sent again keeps its tag.
    uint64_t tag;
    const uint32_t *identifiers;
    size_t identifier_count;
};

#endif
