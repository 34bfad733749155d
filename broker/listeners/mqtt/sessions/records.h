// The changes of sessions. Each function adds a record to the shard's log, which applies it within
// the call. The arguments are valid, and the caller has checked the limits. README.md has the
// format.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_SESSIONS_RECORDS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_SESSIONS_RECORDS_H

#include "broker/listeners/mqtt/sessions/sessions.h"

enum { MQTT_STANDBY_STATE_RECORD = 64 };  // ../shard/migration.c applies this type

// Changes the state by a record or an image. After RT_ECORRUPT the state is only fit to be freed.
rt_err mqtt_sessions_apply(struct mqtt_sessions *sessions, uint8_t type, struct rt_bytes body);

// THE LIFE OF A SESSION

struct mqtt_session_connect {
    struct mqtt_connection_id id;
    uint64_t time_ms;
    uint64_t owner_since_ms;  // as in struct mqtt_session
    uint32_t expiry_s, will_delay_s;
    bool was_present;
    struct rt_bytes role, role_list;
    struct rt_bytes will;  // an encoded message; empty: none
};

struct mqtt_session *mqtt_record_create(struct mqtt_sessions *sessions, struct mqtt_space *space,
                                        struct rt_bytes client);
void mqtt_record_connect(struct mqtt_sessions *sessions, struct mqtt_session *session,
                         const struct mqtt_session_connect *connect);
// Writes the open connection's record again, with `was_present` set.
void mqtt_record_presence(struct mqtt_sessions *sessions, struct mqtt_session *session);
void mqtt_record_disconnect(struct mqtt_sessions *sessions, struct mqtt_session *session,
                            uint64_t time_ms, uint32_t expiry_s);
void mqtt_record_clear_will(struct mqtt_sessions *sessions, struct mqtt_session *session);
// Frees the session.
void mqtt_record_discard(struct mqtt_sessions *sessions, struct mqtt_session *session);

// SUBSCRIPTIONS

// A subscription that exists gets the new values, and keeps its address and its scan.
void mqtt_record_subscribe(struct mqtt_sessions *sessions, struct mqtt_session *session,
                           struct rt_bytes filter, uint8_t options, uint32_t identifier);
void mqtt_record_unsubscribe(struct mqtt_sessions *sessions, struct mqtt_session *session,
                             struct rt_bytes filter);
// Begins or moves the scan of a subscription. An empty cursor ends it.
void mqtt_record_scan(struct mqtt_sessions *sessions, struct mqtt_session *session,
                      struct rt_bytes filter, struct rt_bytes cursor);

// MESSAGES FOR THE DEVICE

struct mqtt_recipient {
    struct mqtt_session *session;
    struct mqtt_identifiers identifiers;
    uint8_t qos;
    bool retain;
};

// Appends the message to the inbox of each recipient whose QoS is not 0.
void mqtt_record_deliver(struct mqtt_sessions *sessions, const struct mqtt_payload *payload,
                         const struct mqtt_recipient *recipients, size_t count);
void mqtt_record_count_with_packet_ids(struct mqtt_sessions *sessions, struct mqtt_session *session,
                                       uint32_t begun);
void mqtt_record_release(struct mqtt_sessions *sessions, struct mqtt_session *session,
                         uint32_t index);
void mqtt_record_remove(struct mqtt_sessions *sessions, struct mqtt_session *session,
                        uint32_t index);
void mqtt_record_doubtful_ids(struct mqtt_sessions *sessions, struct mqtt_session *session,
                              struct mqtt_doubtful_ids ids);
void mqtt_record_broadcast(struct mqtt_sessions *sessions, struct mqtt_broadcast broadcast);

// MESSAGES OF QOS 2 FROM THE DEVICE

void mqtt_record_add_id(struct mqtt_sessions *sessions, struct mqtt_session *session, uint16_t id);
void mqtt_record_remove_id(struct mqtt_sessions *sessions, struct mqtt_session *session,
                           uint16_t packet_id);
void mqtt_record_remove_all_ids(struct mqtt_sessions *sessions, struct mqtt_session *session);

// IMAGES

void mqtt_image_write_session(struct mqtt_sessions *sessions, const struct mqtt_session *session);
void mqtt_image_write_broadcast(struct mqtt_sessions *sessions);

#endif
