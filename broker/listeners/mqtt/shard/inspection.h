// What operators see of the sessions of one shard, and how they end one.
//
// Loop: the shard's. Views borrow the shard's memory until the calling callback returns. `space` is
// a namespace, "tenant/namespace".
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_SHARD_INSPECTION_H
#define GEMINGA_BROKER_LISTENERS_MQTT_SHARD_INSPECTION_H

#include "runtime/arena.h"
#include "runtime/bytes.h"

struct mqtt_shard;

// Why a session is sent nothing at the moment. The first reason that applies is given.
enum mqtt_hindrance {
    MQTT_HINDRANCE_NONE,             // everything that was routed to it has been sent
    MQTT_HINDRANCE_OFFLINE,          // no device is connected
    MQTT_HINDRANCE_UNCLAIMED,        // the front of its connection has not reached this shard yet
    MQTT_HINDRANCE_WINDOW_FULL,      // the device does not acknowledge
    MQTT_HINDRANCE_SOCKET_FULL,      // the device does not read
    MQTT_HINDRANCE_UNACKNOWLEDGED,   // its window has room, but it has stopped acknowledging
    MQTT_HINDRANCE_SUBSCRIBING,      // a SUBSCRIBE waits for the data topics
    MQTT_HINDRANCE_STORAGE,          // the next message is being stored or read
    MQTT_HINDRANCE_NO_SUBSCRIPTION,  // it has no filter
};

struct mqtt_session_view {
    struct rt_bytes client, role, role_list;
    struct rt_bytes address;     // of the device; empty: not connected
    struct rt_bytes will_topic;  // empty: no will
    bool is_connected;
    uint8_t version;      // the protocol level of the connection; 0: none
    uint32_t expiry_s;    // UINT32_MAX: never
    uint64_t changed_ms;  // wall clock of the last connect or disconnect
    uint32_t subscriptions;
    uint32_t waiting, in_flight, window;  // messages for the device
    uint64_t inbox_bytes;
    uint32_t unreleased;  // QoS 2 messages of the device that wait for its PUBREL
    // The messages that the session did not get, counted since this broker took over the shard.
    uint32_t dropped_full, dropped_slow, dropped_expired, dropped_too_large, dropped_denied;
    enum mqtt_hindrance hindrance;
};

struct mqtt_subscription_view {
    struct rt_bytes filter;  // with "$share/NAME/" if it is shared
    uint32_t identifier;     // 0: none
    uint8_t qos;
    bool no_local, retain_as_published;
    bool is_scanning;  // it has not got all retained messages yet
};

struct mqtt_session_query {
    struct rt_bytes space, prefix;  // of the client id; may be empty
    bool only_connected;
    uint32_t cursor;  // 0: the beginning. Updated by a call; 0 afterwards: the end
};
// Fills at most `capacity` views and returns their number. A call looks at a bounded number of
// sessions, so it may return none before the end. A session that exists during the whole listing is
// given once, also if the shard moves meanwhile.
size_t mqtt_shard_list_sessions(struct mqtt_shard *shard, struct mqtt_session_query *query,
                                struct mqtt_session_view *views, size_t capacity);

enum { MQTT_OVERFLOWS_MAX = 8 };
struct mqtt_full_session {
    struct rt_bytes space;
    struct mqtt_session_view view;
};
// Checks the sessions that most recently dropped a message or were full when the shard loaded.
// Fills `found` with those still full, and returns their number. An empty `space` stands for all
// namespaces.
size_t mqtt_shard_full_sessions(struct mqtt_shard *shard, struct rt_bytes space,
                                struct mqtt_full_session found[MQTT_OVERFLOWS_MAX]);

struct mqtt_session_details {
    struct mqtt_session_view view;
    struct mqtt_subscription_view *subscriptions;  // view.subscriptions of them, in the arena
};
// Returns false if there is no such session.
bool mqtt_shard_describe_session(struct mqtt_shard *shard, struct rt_bytes space,
                                 struct rt_bytes client, struct rt_arena *arena,
                                 struct mqtt_session_details *details);

// Closes the connection with code 0x98, publishes the will and discards the session. Returns false
// if there is no such session. The caller waits for the log before it answers.
bool mqtt_shard_end_session(struct mqtt_shard *shard, struct rt_bytes space,
                            struct rt_bytes client);

struct mqtt_session_totals {
    uint64_t sessions, connected, subscriptions, inbox_messages;
};
// An empty `space` stands for all namespaces.
struct mqtt_session_totals mqtt_shard_session_totals(struct mqtt_shard *shard,
                                                     struct rt_bytes space);

#endif
