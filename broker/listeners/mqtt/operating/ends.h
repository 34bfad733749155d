// Finds the last entry of each partition that a list of rules reads.
//
// Loop: that of the service.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_OPERATING_ENDS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_OPERATING_ENDS_H

#include "broker/listeners/mqtt/rules/document.h"
#include "broker/service/service.h"

struct mqtt_ends_search {  // zeroed at first
    json_t *ends;  // the result, as in ../rules/README.md; it lacks what was not found in time

    void (*done)(struct mqtt_ends_search *search);  // private from here
    struct broker_service *service;
    struct ends_topic *topics;
    size_t topic_count, unanswered;
    struct rt_timer deadline;
};

// `done` is called once, in a later turn. The document has to last until then.
void mqtt_ends_search_start(struct mqtt_ends_search *search, struct broker_service *service,
                            const struct mqtt_document *document,
                            void (*done)(struct mqtt_ends_search *search));
void mqtt_ends_search_fini(struct mqtt_ends_search *search);  // at any time

#endif
