// Passes a request to a listener (broker/service/operator_call.h). The operation is the method and
// the last segment of the path: "GET/stats".
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_LISTENER_CALL_H
#define GEMINGA_BROKER_HTTP_CLUSTER_LISTENER_CALL_H

#include "broker/http/call/call.h"
#include "broker/service/operator_call.h"

struct admin_listener {
    const char *name;
    const char *const *arguments;  // of the query; ends with NULL
    const char *if_absent;         // the refusal of a broker that does not run the listener
    bool parses_bodies;            // It gets only their text.
    bool names_brokers;  // Each broker answers with its own share (admin_brokers_describe).
};

// The state of a call that is passed to a listener. Its size is the route's `call_size`.
struct admin_listener_call {
    struct admin_call call;
    const struct admin_listener *listener;
    struct broker_operator_call passed;
    struct broker_principal principal;
    json_t *arguments;
    struct rt_task canceled;
    bool is_being_deleted;  // the namespace
};

// A namespace in the path has to exist.
void admin_listener_ask(struct admin_call *call, const struct admin_listener *listener);

#endif
