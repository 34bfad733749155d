// Gets a free bundle assigned, for clients that cannot follow a redirect. The broker's own client
// looks a topic up as a client of Pulsar's protocol does: at the leader, then at the broker that
// the leader has chosen, which takes the bundle. Private to broker/service/resolve.
//
// Loop: that of any service. The lookup runs on the first.
#ifndef GEMINGA_BROKER_SERVICE_RESOLVE_ASSIGNMENT_H
#define GEMINGA_BROKER_SERVICE_RESOLVE_ASSIGNMENT_H

#include "broker/service/service.h"

// The caller holds a reference to its service until `done`.
struct assignment {
    const char *topic;  // a full name; borrowed
    // Gets RT_ECANCELED if the broker is stopping, RT_EUNSUPPORTED if it has no client of its own,
    // and RT_EIO if the lookup has failed.
    void (*done)(struct assignment *assignment, rt_err err);

    struct broker_service *service;  // private from here
    struct client_topic_request *request;
    struct rt_list link;
    struct rt_task task;
    rt_err err;
};
void assignment_request(struct assignment *assignment, struct broker_service *service);

#endif
