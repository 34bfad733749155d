// The beginning and end of a writer or subscriber. Private to broker/service/handles.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_LIFETIME_H
#define GEMINGA_BROKER_SERVICE_HANDLES_LIFETIME_H

#include "broker/service/handles/links.h"

// Embedded in a handle, which sets the two callbacks.
struct broker_handle_lifetime {
    // Called if the handle got no client. The handle reports this to its owner.
    void (*refused)(struct broker_handle_lifetime *lifetime,
                    const struct broker_handle_result *result);
    void (*destroy)(struct broker_handle_lifetime *lifetime);
    bool is_closing;

    struct rt_loop *loop;  // private from here
    struct broker_link *link;
    struct rt_timer timer;
    struct rt_task released, *closed;
};

// Returns the client on which the handle opens its producer or consumer. If it returns NULL,
// `refused` follows.
struct client *broker_handle_begin(struct broker_handle_lifetime *lifetime,
                                   struct broker_service *service,
                                   const struct broker_handle_user *user);
// Returns the task that the caller posts when its producer or consumer has closed. `closed` is
// posted after that task, or after 5 seconds if the topic's broker does not answer.
struct rt_task *broker_handle_end(struct broker_handle_lifetime *lifetime, struct rt_task *closed);

#endif
