// Lists the staging topics of half messages (broker/names/staging_topics.h) of all namespaces. The
// list may be a moment behind, and has a deleted staging topic for some seconds.
//
// Loop: that of the service.
#ifndef GEMINGA_BROKER_SERVICE_STAGING_TOPICS_H
#define GEMINGA_BROKER_SERVICE_STAGING_TOPICS_H

#include "broker/service/service.h"

// Owned by the caller, and borrowed until `done`.
struct broker_staging_list {
    void (*found)(struct broker_staging_list *list, const struct broker_name *name);
    // Runs once, in a later turn and within 10 seconds. After an error nothing was found.
    void (*done)(struct broker_staging_list *list, rt_err err);
};
void broker_staging_list_start(struct broker_staging_list *list, struct broker_service *service);

#endif
