// Pulsar's WebSocket API: producers, consumers and readers for programs without a Pulsar client.
// docs/protocols/pulsar-admin.md, 19, has the messages.
//
// Each WebSocket has a writer or subscriber of broker/service, which acts with the credentials of
// its user. So topics of other brokers work too, and the brokers decide what the user may do.
//
// Loop: that of the HTTP server, which has to be the service's.
#ifndef GEMINGA_BROKER_LISTENERS_WEBSOCKET_WEBSOCKET_H
#define GEMINGA_BROKER_LISTENERS_WEBSOCKET_WEBSOCKET_H

#include "broker/listeners/websocket/connection.h"
#include "broker/service/handles/handle.h"

struct broker_service;
struct broker_websockets;

struct broker_websockets_options {
    struct websocket_limits limits;
    size_t sockets_max;   // of all roles; one role may have half of them
    size_t expanded_max;  // size of a message that is delivered
};

enum broker_websocket_kind {
    BROKER_WEBSOCKET_PRODUCER,
    BROKER_WEBSOCKET_CONSUMER,
    BROKER_WEBSOCKET_READER
};

// What a path names. Borrowed for the call. The other parameters are read from the query.
struct broker_websocket_target {
    enum broker_websocket_kind kind;
    const char *topic;               // full name; NULL: the query names topics or a pattern
    const char *subscription;        // of a consumer
    struct broker_handle_user user;  // as the HTTP server has identified it
    uint64_t password_id;            // as in struct broker_identity
};

struct broker_websockets *broker_websockets_open(struct broker_service *service,
                                                 const struct broker_websockets_options *options);
// Closes all WebSockets with this static text.
void broker_websockets_dismiss(struct broker_websockets *sockets, const char *why);
// Closes all WebSockets and their handles, then posts `closed`.
void broker_websockets_close(struct broker_websockets *sockets, struct rt_task *closed);

// Takes over the request and answers it: with 101, or with an error if the producer or consumer
// cannot be created.
void broker_websocket_serve(struct broker_websockets *sockets, struct rt_http_request *request,
                            const struct broker_websocket_target *target);

#endif
