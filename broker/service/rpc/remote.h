// Remote calls with opaque bytes, to the machine of a key, the owner of a topic, or a named broker.
// A call within this broker is a post between loops, and needs no credentials. A call to another
// broker uses the credentials of the brokerClient... keys, which must be a superuser's.
//
// A call may run more than once, and may have run even if it is refused. Calls may overtake each
// other. With authorization off any client can make a call, so a handler must validate its bytes.
#ifndef GEMINGA_BROKER_SERVICE_RPC_REMOTE_H
#define GEMINGA_BROKER_SERVICE_RPC_REMOTE_H

#include "broker/service/machines/machines.h"

enum {
    BROKER_REMOTE_BYTES_MAX = 2 << 20,  // of a request, and of an answer
    BROKER_REMOTE_TIMEOUT_MS = 10000,   // for the answer of another broker
    // The size limit and the timeout for the replies of a handler with `is_bulk`.
    BROKER_REMOTE_BULK_BYTES_MAX = 65 << 20,
    BROKER_REMOTE_BULK_TIMEOUT_MS = 20000
};

// THE SIDE THAT ANSWERS. Loop: that of the machine or topic.

// Valid until it is answered. If the machine stops first, the request is refused after the state's
// `close`.
struct broker_remote_request {
    struct broker_service *service;
    void *context;  // of the handler on this loop
    struct rt_bytes key, bytes;
    const struct broker_name *topic;  // of a call to a topic's owner; it may not exist
    struct broker_machine *machine;   // for a handler with machines, like `state`
    void *state;
};
// `refusal` may be NULL. The refusal and the reply are copied.
void broker_remote_answer(struct broker_remote_request *request,
                          const struct broker_refusal *refusal, struct rt_bytes answer);

struct broker_remote_handler {
    const char *name;  // static, and the same in all releases: "kafka.offsets"
    // The machines of this loop; `run` then has the guarantees of broker_machine_call. If NULL,
    // calls go to the owner of a topic, which is not loaded for them.
    struct broker_machines *machines;
    void (*run)(struct broker_remote_request *request);  // answers at once or later
    void *context;
    bool is_of_broker;  // calls go to a named broker, and have neither a machine nor a topic
    // The handler's replies may be large or late, as those of long polls. Its calls have
    // connections of their own, so they hold up no others. A large reply becomes a temporary
    // refusal while memory is short.
    bool is_bulk;
};
// Called on every loop of the broker. The handler is copied, and serves until the broker stops.
void broker_remote_handler_add(struct broker_service *service,
                               const struct broker_remote_handler *handler);
bool broker_remote_has_handler(const struct broker_service *service, const char *name);

// THE SIDE THAT CALLS. Loop: that of any service.

// Owned by the caller. What it points to is copied at the start.
struct broker_remote_call {
    const char *handler;
    struct rt_bytes key;    // selects the machine
    struct rt_bytes topic;  // for a handler without machines: the full name of a partition or topic
    // With `is_of_broker`: the name of a broker (brokers.h), which may be this one. The handler
    // runs there on a loop that `key` selects.
    struct rt_bytes broker;
    struct rt_bytes bytes;
    // Runs once, in a later turn. The arguments are valid during the call. Failures in transit have
    // temporary reasons, except for BROKER_REASON_TOO_LARGE and BROKER_REASON_TOPIC_NAME.
    void (*done)(struct broker_remote_call *call, const struct broker_refusal *refusal,
                 struct rt_bytes answer);
    // To skip the lookup, a caller copies `found` of an answered call into `place` of its next
    // calls to that machine, until one is refused. Such calls need neither the first loop nor the
    // metadata service. For a topic this works only while another broker owns it.
    enum broker_machine_place place, found;
    bool is_unanswered;  // result: another broker was asked, and has not even refused the call
    bool is_bulk;        // result: that of the handler
    bool is_denied;      // result: another broker has refused this broker's credentials or role

    union {  // private; NULL: the call is not under way
        struct broker_remote_route *route;
        void *transport;  // of a process without a service, which sends the call itself
    };
};
void broker_remote_call_start(struct broker_service *service, struct broker_remote_call *call);
// `done` is not called, and the struct may be freed at once. Harmless if it is not under way.
void broker_remote_call_abandon(struct broker_remote_call *call);

// For Pulsar's listener: runs a call that another broker has sent, and never passes it on.
void broker_remote_call_serve(struct broker_service *service, struct broker_remote_call *call);

#endif
