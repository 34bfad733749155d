// What writers (writer.h) and subscribers (subscriber.h) have in common. Both are handles: a
// listener opens one on its own loop for a topic's name, and all callbacks run on that loop, never
// before the call that caused them has returned.
//
// A handle reaches a topic of this broker by posts to the topic's loop, and a topic of another
// broker over Pulsar's protocol, with the credentials of its user. It follows a topic that is
// unloaded or moves. It ends when its user's credentials expire or the permission is revoked.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_HANDLE_H
#define GEMINGA_BROKER_SERVICE_HANDLES_HANDLE_H

#include "broker/service/handles/message.h"
#include "broker/types/messaging.h"
#include "broker/types/roles.h"
#include "runtime/loop.h"

struct broker_service;

// On whose behalf a handle acts. It is copied. Handles with equal users share connections.
struct broker_handle_user {
    const char *role;                // NULL: there is no authentication
    const char *proxy;               // the role of a proxy that acts for `role`; NULL: none
    struct broker_role_lists lists;  // the roles in the tokens of the two
    uint64_t expires_s;              // wall clock; 0: never
    // The credentials that proved the role: "token" or "basic", and their text. They are presented
    // to other brokers. Without them a role can use only the topics of this broker.
    const char *auth_method, *auth_data;
    // The caller has checked the permission, and the handle does not. Topics of this broker only.
    bool is_permitted;
    // The broker itself acts, with is_permitted and without a role, on the topics of any broker.
    // Other brokers are shown the credentials of the brokerClient... keys.
    bool is_broker;
    const char *client;  // the name of the protocol in statistics, such as "nng"
};

enum broker_handle_status {
    BROKER_HANDLE_OK,
    // Nothing was done.
    BROKER_HANDLE_FULL,     // too much is under way; `has_room` follows
    BROKER_HANDLE_TOO_BIG,  // the message is larger than the broker accepts
    BROKER_HANDLE_INVALID,  // the options or names are not valid
    BROKER_HANDLE_NOT_AUTHENTICATED,
    BROKER_HANDLE_NOT_AUTHORIZED,
    BROKER_HANDLE_NOT_FOUND,    // the topic or subscription does not exist
    BROKER_HANDLE_BUSY,         // another producer or consumer is in the way
    BROKER_HANDLE_FENCED,       // another producer has exclusive access
    BROKER_HANDLE_SCHEMA,       // the schema is not compatible
    BROKER_HANDLE_OVERLOADED,   // too many requests
    BROKER_HANDLE_QUOTA,        // the backlog quota is exceeded
    BROKER_HANDLE_TERMINATED,   // the topic takes no more messages
    BROKER_HANDLE_NOT_ALLOWED,  // a policy forbids it
    BROKER_HANDLE_UNAVAILABLE,  // any other failure; a later attempt may succeed
    BROKER_HANDLE_TIMED_OUT,
    BROKER_HANDLE_CLOSED
};

// Valid during the callback.
struct broker_handle_result {
    enum broker_handle_status status;
    const char *why;   // for people; never NULL
    const char *text;  // static, and less exact than `why`
};

// Returns static words for a status.
const char *broker_handle_status_text(enum broker_handle_status status);

// An operation of a handle. Owned by the caller, borrowed until `done` runs, which it does exactly
// once, and before the handle's `closed`.
struct broker_handle_call {
    void (*done)(struct broker_handle_call *call, const struct broker_handle_result *result);
};

#endif
