// When a topic is deleted, the queues that read it survive but lose their subscriptions. So a
// producer of an empty topic is admitted only after the listener that knows the queues was asked.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_QUEUE_SEARCH_H
#define GEMINGA_BROKER_SERVICE_ATTACH_QUEUE_SEARCH_H

#include "broker/service/service.h"

struct service_queue_search {
    const struct broker_name *topic;
    // If not 0, the topic's own queue counts only if it has this id in another cluster.
    uint64_t copied_id;
    // Runs once, in a later turn. Fails with RT_EEXIST if the topic is a partition, and a queue's
    // topic has the name of its partitioned topic. With `copied_id`, fails with RT_EUNSUPPORTED if
    // the namespace takes no queues of other clusters. After other errors the queues are not known.
    void (*done)(struct service_queue_search *search, rt_err err);
    bool is_of_queue;     // result: it is the topic of a queue, which has been opened
    struct rt_buf feeds;  // result: the subscriptions of queues that read it; a 0 follows each name
};

// `start` is not called once the service is stopping.
typedef void service_queue_search_fn(void *context, struct service_queue_search *search);
void service_queue_searches_serve(struct broker_service *service, service_queue_search_fn *start,
                                  void *context);

#endif
