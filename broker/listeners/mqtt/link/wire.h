// The bytes of a link. README.md describes them. Readers check everything that the other end relies
// on, and their results borrow from the reader's bytes and the scratch buffer. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_WIRE_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_WIRE_H

#include "broker/listeners/mqtt/link/events.h"

enum {
    MQTT_LINK_VERSION = 1,
    MQTT_LINK_KEEPS_STAMPS = 0x01,  // always in the first byte of the piece of OPEN: 0.4 reads it
    MQTT_LINK_SHARDS_MAX = 1024,
    MQTT_LINK_BATCH_MAX = 512 << 20,  // twice the largest packet of MQTT
    MQTT_LINK_CREDIT = 256 << 10,     // for the deliveries to one connection
};

bool mqtt_link_space_is_valid(struct rt_bytes space);

// CALLS

enum mqtt_link_verb { MQTT_LINK_OPEN, MQTT_LINK_SEND, MQTT_LINK_POLL, MQTT_LINK_VERB_COUNT };

struct mqtt_link_call {
    enum mqtt_link_verb verb;
    uint64_t front;
    uint64_t generation;  // grows with each link that the front opens
    uint64_t sequence;    // counts the link's calls with this verb, from 0 on
    struct rt_bytes piece;
};
void mqtt_link_call_write(struct rt_writer *w, const struct mqtt_link_call *call);
// Fails with RT_EUNSUPPORTED if the call has another version.
rt_err mqtt_link_call_read(struct rt_bytes bytes, struct mqtt_link_call *call);

// The answer to OPEN.
struct mqtt_link_terms {
    uint32_t shard_count, piece_max;
    bool checks_permissions;
};
void mqtt_link_terms_write(struct rt_writer *w, const struct mqtt_link_terms *terms);
bool mqtt_link_terms_read(struct rt_bytes bytes, struct mqtt_link_terms *terms);

// EVENTS

enum mqtt_front_event {
    MQTT_EVENT_CONNECT,
    MQTT_EVENT_CLAIM,
    MQTT_EVENT_REQUEST,
    MQTT_EVENT_REPEATED_REQUEST,
    MQTT_EVENT_CREDIT,
};

enum mqtt_shard_event {
    MQTT_EVENT_CONNECTED,
    MQTT_EVENT_CONFIRM,
    MQTT_EVENT_MESSAGE,
    MQTT_EVENT_DELIVERY,
    MQTT_EVENT_RELEASE,
    MQTT_EVENT_CLOSE,
    MQTT_EVENT_STAMP,
};

void mqtt_link_event_write(struct rt_writer *w, unsigned type, uint64_t connection);
void mqtt_link_stamp_write(struct rt_writer *w, struct mqtt_stamp stamp);
struct mqtt_stamp mqtt_link_stamp_read(struct rt_reader *r);

// CONNECT and claims end with the device's `password_id`.
void mqtt_link_login_write(struct rt_writer *w, const struct mqtt_device_facts *device);
void mqtt_link_login_read(struct rt_reader *r, struct mqtt_device_facts *device);
// Without `password_id`.
void mqtt_link_device_write(struct rt_writer *w, const struct mqtt_device_facts *device);
void mqtt_link_device_read(struct rt_reader *r, struct mqtt_device_facts *device);
// Without `age_ms`, `is_repeated` and `password_id`.
void mqtt_link_connect_write(struct rt_writer *w, const struct mqtt_connect *connect);
void mqtt_link_connect_read(struct rt_reader *r, struct mqtt_connect *connect);
// Without `is_repeated`.
void mqtt_link_request_write(struct rt_writer *w, const struct mqtt_request *request);
void mqtt_link_request_read(struct rt_reader *r, struct rt_buf *scratch,
                            struct mqtt_request *request);

void mqtt_link_connected_write(struct rt_writer *w, const struct mqtt_connected *connected);
void mqtt_link_connected_read(struct rt_reader *r, struct mqtt_connected *connected);
// Without `message`.
void mqtt_link_delivery_write(struct rt_writer *w, const struct mqtt_delivery *delivery);
void mqtt_link_delivery_read(struct rt_reader *r, struct rt_buf *scratch,
                             struct mqtt_delivery *delivery);

// The credit that a delivery takes.
size_t mqtt_link_delivery_cost(const struct mqtt_delivery *delivery);

#endif
