// Deletes the messages of a queue that no longer exists. A topic that has another queue's id, or
// none, is left alone. A removal may be repeated.
//
// Loop: that of the queue's topic.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_REMOVAL_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_REMOVAL_H

#include "broker/service/service.h"

// It is copied.
struct broker_backlog_removal {
    struct rt_bytes topic;  // a full name
    uint64_t queue_id;
    // The subscription that has fed the queue from another topic, on any broker. Empty: none.
    struct rt_bytes source_topic, source_subscription;
    void (*done)(void *context, rt_err err);  // once, in a later turn
    void *context;
};
void broker_backlog_remove(struct broker_service *service,
                           const struct broker_backlog_removal *removal);

// A remote call (rpc/remote.h) to the owner of a topic, before a stream is declared on it. A reply
// that is not empty says that the topic has messages that did not come from queues, which the
// limits of a stream would remove.
#define BROKER_BACKLOG_FOREIGN_HANDLER "backlogs.foreign"

void broker_backlog_removals_serve(struct broker_service *service);  // once on each loop

#endif
