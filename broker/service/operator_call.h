// Passes a request of the admin API to a listener, which answers with JSON. The admin API has the
// routes and decides who may use them; only the listener knows what they mean.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_OPERATOR_CALL_H
#define GEMINGA_BROKER_SERVICE_OPERATOR_CALL_H

#include "broker/service/identity.h"
#include "broker/service/manage/errors.h"

// Owned by the caller. What it points to is borrowed until `done` or the abandonment.
struct broker_operator_call {
    const char *operation;
    const char *space;          // an existing "tenant/namespace"; NULL: the whole cluster
    const json_t *arguments;    // an object of texts
    json_t *body;               // NULL: none
    struct rt_bytes text;       // the body as it came
    const char *authorization;  // that header of the request; NULL: none
    const struct broker_principal *principal;
    // Called once, perhaps before the start has returned. Takes `answer`, which may be NULL.
    void (*done)(struct broker_operator_call *call, enum broker_manage_error error, const char *why,
                 json_t *answer);

    // Set by the listener. After `abandon`, `done` is not called.
    void (*abandon)(struct broker_operator_call *call);
    void *state;
};

// Embedded in a listener's state.
struct broker_operator_door {
    const char *listener;
    void (*run)(struct broker_operator_door *door, struct broker_operator_call *call);
    struct rt_list link;  // private
};
void broker_operator_door_open(struct broker_operator_door *door, struct broker_service *service);
void broker_operator_door_close(struct broker_operator_door *door);
// Returns NULL if this broker does not run the listener.
struct broker_operator_door *broker_operator_door_find(struct broker_service *service,
                                                       const char *listener);

// Returns false, and calls nothing, if this broker does not run the listener.
bool broker_operator_call_start(struct broker_operator_call *call, struct broker_service *service,
                                const char *listener);

#endif
