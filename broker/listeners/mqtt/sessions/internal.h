// Shared by the files of this folder: the numbers of the stored format, which README.md describes,
// and the changes that apply.c makes to the state.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_SESSIONS_INTERNAL_H
#define GEMINGA_BROKER_LISTENERS_MQTT_SESSIONS_INTERNAL_H

#include "broker/listeners/mqtt/core/memory.h"
#include "broker/listeners/mqtt/sessions/records.h"

enum mqtt_session_record {
    MQTT_SESSION_CREATE = 1,
    MQTT_SESSION_CONNECT = 2,
    MQTT_SESSION_DISCONNECT = 3,
    MQTT_SESSION_CLEAR_WILL = 4,
    MQTT_SESSION_END = 5,
    MQTT_SESSION_SUBSCRIBE = 6,
    MQTT_SESSION_UNSUBSCRIBE = 7,
    MQTT_SESSION_SCAN = 8,
    MQTT_SESSION_DELIVER = 9,
    MQTT_SESSION_BEGIN = 10,
    MQTT_SESSION_RELEASE = 11,
    MQTT_SESSION_REMOVE = 12,
    MQTT_SESSION_ADD_ID = 13,
    MQTT_SESSION_REMOVE_ID = 14,
    MQTT_SESSION_BROADCAST = 15,
    MQTT_SESSION_IMAGE = 16,
    MQTT_SESSION_IDS = 17,
    MQTT_SESSION_DOUBTFUL_IDS = 18,
    MQTT_SESSION_RECORD_TYPES
};

enum {
    MQTT_INBOX_EXACTLY_ONCE = 1,
    MQTT_INBOX_RETAIN = 2,
    MQTT_INBOX_RELEASED = 4,
    MQTT_INBOX_IDENTIFIERS = 8,
    MQTT_INBOX_FLAGS = 15
};

enum {
    MQTT_SUBSCRIPTION_OPTIONS_MAX =
        PROTO_MQTT_OPTION_QOS | PROTO_MQTT_OPTION_NO_LOCAL | PROTO_MQTT_OPTION_RETAIN_AS_PUBLISHED
};

// sessions.c
uint32_t mqtt_sessions_unused_slot(struct mqtt_sessions *sessions);
struct mqtt_session *mqtt_sessions_add(struct mqtt_sessions *sessions, uint32_t slot,
                                       struct mqtt_space *space, struct rt_bytes client);
void mqtt_sessions_remove(struct mqtt_sessions *sessions, struct mqtt_session *session);

// session.c
void mqtt_session_free(struct mqtt_sessions *sessions, struct mqtt_session *session);
void mqtt_session_set_connected(struct mqtt_session *session, bool is_connected);
void mqtt_session_set_roles(struct mqtt_session *session, struct rt_bytes role,
                            struct rt_bytes list);
// An empty `message` or `cursor` removes the will or the scan.
void mqtt_session_set_will(struct mqtt_session *session, struct rt_bytes message, uint32_t delay_s);
void mqtt_subscription_set_scan(struct mqtt_subscription *subscription, struct rt_bytes cursor);
struct mqtt_subscription *mqtt_subscription_add(struct mqtt_sessions *sessions,
                                                struct mqtt_session *session,
                                                struct rt_bytes filter);
// Links the subscription at the front of its session's list. It must not be in the list yet.
void mqtt_subscription_put_first(struct mqtt_subscription *subscription);
void mqtt_subscription_remove(struct mqtt_sessions *sessions,
                              struct mqtt_subscription *subscription);
struct mqtt_inbox_item *mqtt_session_push_item(struct mqtt_sessions *sessions,
                                               struct mqtt_session *session,
                                               struct mqtt_payload *payload,
                                               struct mqtt_identifiers identifiers);
void mqtt_session_remove_item(struct mqtt_sessions *sessions, struct mqtt_session *session,
                              uint32_t index);
void mqtt_session_add_id(struct mqtt_session *session, uint16_t id);
void mqtt_session_remove_id(struct mqtt_session *session, uint16_t packet_id);

#endif
