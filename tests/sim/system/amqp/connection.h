// A client's connection with one channel. It checks the order of frames, replies and delivery tags.
//
// Loop: that of the clients.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_AMQP_CONNECTION_H
#define GEMINGA_TESTS_SIM_SYSTEM_AMQP_CONNECTION_H

#include "proto/amqp/methods.h"
#include "proto/amqp/properties.h"
#include "runtime/stream.h"

// A method of the broker, with its content if it has one.
struct arrival {
    struct proto_amqp_method method;
    struct proto_amqp_properties properties;
    struct rt_bytes body;
};

struct connection {
    unsigned number;        // for traces
    uint16_t channel_code;  // with which the broker has closed the channel; 404 for a cancel
    void (*arrived)(struct connection *connection, const struct arrival *arrival);
    // Runs once. `why` is NULL after connection_kill, and after the answer to a close.
    void (*ended)(struct connection *connection, const char *why);

    struct rt_conn conn;  // private from here on
    struct rt_timer heartbeat;
    struct rt_buf unsent, method, properties, body;
    struct rt_buf requests;  // the ids of all methods that get a reply
    size_t answered;
    uint64_t body_size, heard_ns, last_tag;
    bool is_open, has_ended;
};

#define METHOD(name, ...) (&(struct proto_amqp_method){.id = PROTO_AMQP_##name, __VA_ARGS__})

// Methods may be sent at once, and do not wait for earlier replies.
void connection_open(struct connection *self, const char *host);
void connection_send(struct connection *self, const struct proto_amqp_method *method);
void connection_request(struct connection *self, const struct proto_amqp_method *method);
void connection_send_content(struct connection *self,
                             const struct proto_amqp_properties *properties, struct rt_bytes body);
void connection_kill(struct connection *self);
uint32_t connection_open_request(const struct connection *self);  // the oldest; 0: none

#endif
