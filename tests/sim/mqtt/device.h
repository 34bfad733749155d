// A simulated MQTT device: a client that keeps its session state across connections, repeats what
// the standard tells it to, and checks the server's use of the protocol.
//
// The struct belongs to the test. Its functions may be called from outside the simulator, and take
// effect in the next turn of the device's loop. The node of that loop must not be crashed.
#ifndef GEMINGA_TESTS_SIM_MQTT_DEVICE_H
#define GEMINGA_TESTS_SIM_MQTT_DEVICE_H

#include "proto/mqtt/packets.h"
#include "runtime/stream.h"

enum {
    DEVICE_TEXT_SIZE = 48,
    DEVICE_REQUESTS_MAX = 1024,  // that are unfinished; the memory of older ones is used again
    DEVICE_INBOUND_MAX = 2048,
    DEVICE_HOSTS_MAX = 3,
};

struct device_message {
    char topic[DEVICE_TEXT_SIZE], text[DEVICE_TEXT_SIZE];
    unsigned padding;   // zero bytes behind the text in the payload
    uint32_t expiry_s;  // 0: none
    uint8_t qos;
    bool retain;
};

// A PUBLISH, SUBSCRIBE or UNSUBSCRIBE. It is repeated when the session is resumed, and given up if
// the session has ended after it was sent.
struct device_request {
    enum proto_mqtt_type type;
    struct device_message message;  // the topic is the filter of a subscription
    uint8_t options;
    uint16_t id;
    bool is_sent, is_answered, is_finished;  // QoS 2 is answered by PUBREC and finished by PUBCOMP
    uint8_t code;
    void *context;
};

struct device_delivery {
    struct device_message message;
    uint16_t id;
    bool dup;
};

// One attempt to connect. It is freed behind the event `closed`.
struct device_connection {
    struct rt_conn conn;
    struct device *device;
    enum proto_mqtt_version version;
    uint16_t receive_max, keep_alive_s;
    bool is_accepted, has_pinged;
    void *context;
};

// Each may be NULL, except `violated`. They run on the device's loop.
struct device_events {
    void (*violated)(struct device *device, const char *rule, const char *detail);
    void (*traced)(struct device *device, const char *text);  // each packet
    void (*connecting)(struct device *device);                // may still change the options
    void (*connected)(struct device *device);
    void (*leaving)(struct device *device);  // device->connection ends as device->ending says
    void (*closed)(struct device_connection *connection);
    void (*sent)(struct device *device, struct device_request *request);  // for the first time
    void (*answered)(struct device *device, struct device_request *request);
    // Not called for a repeated message whose id is still in flight.
    void (*received)(struct device *device, const struct device_delivery *delivery);
};

enum device_ending {
    DEVICE_STAYS,        // in `leaving`: the server or the network has ended the connection
    DEVICE_DISCONNECTS,  // with DISCONNECT
    DEVICE_CLOSES,       // without
    DEVICE_ABANDONS,     // leaves the connection open and ignores it, as after a change of networks
};

struct device {
    // Options. Changes apply to the next connection.
    struct rt_loop *loop;
    const struct device_events *events;
    const char *hosts[DEVICE_HOSTS_MAX];  // with port 1883; a failure leads to the next one
    unsigned host;
    char client[DEVICE_TEXT_SIZE];
    enum proto_mqtt_version version;
    bool clean, reconnects;
    uint32_t session_expiry_s, will_delay_s;
    uint16_t keep_alive_s, receive_max;  // 0: none
    uint32_t packet_size_max;            // 0: none
    struct device_message will;          // none without a topic

    // Results.
    struct device_connection *connection;
    bool is_connected, session_present;
    uint8_t code;          // of the last CONNACK or DISCONNECT
    unsigned connections;  // that were accepted

    // Private.
    struct rt_task wake;
    struct rt_timer timer;  // for the pause between attempts, the CONNACK and the keep-alive
    enum device_ending ending;
    bool is_initialized, is_waking, wants_connection, holds_acks;
    unsigned failures, quota;
    unsigned oldest, unsent, request_count;  // numbers of requests
    unsigned inbound_count;
    struct device_request requests[DEVICE_REQUESTS_MAX];
    struct device_inbound {
        struct device_delivery delivery;
        bool is_of_connection, needs_ack;
    } inbound[DEVICE_INBOUND_MAX];
};

// device.c

void device_connect(struct device *device);
// The device stays away until device_connect, which may follow at once.
void device_leave(struct device *device, enum device_ending ending);
// While it is set, the device sends no PUBACK and no PUBREC.
void device_hold_acks(struct device *device, bool holds);

// Requests wait for a connection, and are sent in their order.
struct device_request *device_publish(struct device *device, const struct device_message *message);
struct device_request *device_subscribe(struct device *device, const char *filter, uint8_t options);
struct device_request *device_unsubscribe(struct device *device, const char *filter);
bool device_is_idle(const struct device *device);  // no request or delivery is unfinished

// device_session.c

// Sends a PUBLISH without following it up, also on an abandoned connection. On the loop only.
void device_send_publish(struct device_connection *connection, const struct device_message *message,
                         uint16_t id, bool dup);

#endif
