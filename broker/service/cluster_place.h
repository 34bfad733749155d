// Which other clusters have, or may have had, the data of a namespace: for a listener that gives
// out numbers which they must not give out, too.
//
// Loop: the service's.
#ifndef GEMINGA_BROKER_SERVICE_CLUSTER_PLACE_H
#define GEMINGA_BROKER_SERVICE_CLUSTER_PLACE_H

#include "broker/service/service.h"

struct broker_cluster_place {
    // The namespace has never been replicated, and the cluster was never restored or copied.
    bool is_alone;
    unsigned rank, count;  // of this cluster among the namespace's, by name; `count` is at least 1
};

// For the start of such a listener: lets the cluster note where its metadata is, so that a copy in
// another place is not alone (broker/storage/offload/custody.h).
void broker_place_note(struct broker_service *service);

struct broker_place_query {
    // Called once in a later turn. RT_ENOTFOUND: the namespace does not exist, or is being deleted.
    // After any other error nothing is known. It waits while the metadata service is away.
    void (*done)(struct broker_place_query *query, rt_err err);
    struct broker_cluster_place place;  // result
    struct place_search *search;        // private; zeroed at first
};
// `space` is a valid "tenant/namespace", and is copied.
void broker_place_query_start(struct broker_place_query *query, struct broker_service *service,
                              const char *space);
void broker_place_query_abandon(struct broker_place_query *query);  // harmless if it has ended

// When the cluster's history last went back (broker/records/recovery.h), since 1970; 0: never.
int64_t broker_service_recovered_ms(const struct broker_service *service);

#endif
