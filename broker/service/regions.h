// What a listener has to know about the other clusters of a namespace: whether it is replicated,
// and what they share.
//
// Loop: the service's.
#ifndef GEMINGA_BROKER_SERVICE_REGIONS_H
#define GEMINGA_BROKER_SERVICE_REGIONS_H

#include "broker/catalog/policies/namespaces.h"
#include "broker/names/topic.h"
#include "broker/service/service.h"

struct broker_region {
    bool is_known;  // A namespace that does not exist is known, and is not replicated.
    bool replicates;
    struct broker_sharing sharing;
};

// Zero-initialized, except for `changed`.
struct broker_region_watch {
    // Called when `region` has become known, or may have changed. It must not start or end a watch.
    // May be NULL.
    void (*changed)(struct broker_region_watch *watch);
    struct broker_region region;

    struct broker_service *service;  // private from here; NULL: it watches nothing
    struct rt_bytes space;
    struct broker_namespace_watch inner;
    struct region_reading *reading;
    struct rt_timer retry;
};
// `space` is "tenant/namespace", and is borrowed. A deletion of the namespace leaves `region` as it
// is. A creation is noticed when this loop next reads the namespace, as it does to find a topic.
void broker_region_watch_start(struct broker_region_watch *watch, struct broker_service *service,
                               struct rt_bytes space);
void broker_region_watch_end(struct broker_region_watch *watch);  // harmless if it watches nothing

// Asks whether a topic is replicated, by its namespace or by its own policy, without loading it.
// Fails at once while the metadata service is unreachable, since a policy may be in a record there.
struct broker_region_ask {
    struct broker_name topic;  // borrowed until `done`
    // Runs in a later turn, within a second. After an error nothing is known.
    void (*done)(struct broker_region_ask *ask, rt_err err);
    bool replicates;  // the result; false in a namespace that does not exist
};
void broker_region_ask(struct broker_service *service, struct broker_region_ask *ask);

#endif
