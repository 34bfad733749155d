// The service's side of a struct service_request: it makes sure that the caller gets one answer and
// one release, both in a later turn than the start. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_REQUEST_H
#define GEMINGA_BROKER_SERVICE_ATTACH_REQUEST_H

#include "broker/service/attach/attach.h"
#include "broker/service/service.h"
#include "broker/topic/topic.h"

// The first member of the state of each kind of request.
struct open_request {
    struct broker_service *service;
    struct service_request *caller;
    struct broker_topic *topic;  // held until the end; NULL: none
    struct rt_buf subscription;  // a name, for the requests that have one
    struct broker_deadline deadline;
    // Frees what the kind of request holds, after the answer. May be NULL.
    void (*fini)(struct open_request *request);
    bool is_starting, is_answered;  // private from here
    struct broker_refusal refusal;
    struct rt_task task;
};

// Returns `size` zeroed bytes that begin with the request. The function that calls this ends with
// request_mark_started.
void *request_new(size_t size, struct broker_service *service, struct service_request *caller);
void request_mark_started(struct open_request *self);
// Holds the topic of the subscription, and remembers the subscription's name.
void request_hold_subscription(struct open_request *self,
                               const struct broker_subscription *subscription);
// Returns the remembered subscription, or NULL if it has been removed, for example because the
// topic is closing.
struct broker_subscription *request_find_subscription(const struct open_request *self);

// Refuses the request while its work goes on. request_finish has to follow.
void request_refuse_early(struct open_request *self, enum broker_reason reason, const char *why);
// Replies, unless that was done, and frees the request. `refusal` is NULL on success. Before
// request_mark_started the text of the refusal has to be constant.
void request_finish(struct open_request *self, const struct broker_refusal *refusal);
void request_fail(struct open_request *self, enum broker_reason reason, const char *why);

#endif
