// Loads a topic of this broker without attaching to it, and creates none. The caller has found out
// that this broker is the owner (resolve.h), and has checked the permission.
//
// Loop: that of any service, whichever loop the topic has.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_TOPIC_LOAD_H
#define GEMINGA_BROKER_SERVICE_ATTACH_TOPIC_LOAD_H

#include "broker/service/service.h"
#include "broker/types/topic_settings.h"

struct service_topic_load {
    // Called once, in a later turn; it may free the struct. Results are valid during the call.
    //   RT_ENOTFOUND     the topic or its namespace does not exist
    //   RT_EAGAIN        the topic was being closed, and now is: ask for its owner again
    //   RT_ELOCKED       another broker owns it
    //   RT_ECANCELED     the broker is stopping
    //   RT_EUNREACHABLE  the metadata service or the bookies are away
    void (*done)(struct service_topic_load *load, rt_err err);
    const struct broker_settings *settings;  // result: the topic's present settings
    const char *why;                         // result after an error, for people
};
// `name` is a partition, or a topic that is not partitioned. It is copied.
void service_topic_load(struct broker_service *service, const struct broker_name *name,
                        struct service_topic_load *load);

#endif
