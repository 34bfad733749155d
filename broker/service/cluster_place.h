// Tells which other clusters have, or may have had, a namespace's data. A listener needs this to
// give out numbers that those clusters do not also give out.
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

// Called at the start of a listener that uses these queries. Lets the cluster record where its
// metadata is, so that a copy running elsewhere does not count as alone
// (broker/storage/offload/custody.h).
void broker_place_share_custody(struct broker_service *service);

struct broker_place_query {
    // Called once in a later turn. Fails with RT_ENOTFOUND if the namespace does not exist, or is
    // being deleted. After any other error nothing is known. The query waits while the metadata
    // service is unreachable.
    void (*done)(struct broker_place_query *query, rt_err err);
    struct broker_cluster_place place;  // result
    struct place_search *search;        // private; zeroed at first
};
// `space` is a valid "tenant/namespace", and is copied.
void broker_place_query_start(struct broker_place_query *query, struct broker_service *service,
                              const char *space);
void broker_place_query_abandon(struct broker_place_query *query);  // harmless if it has ended

// Returns when the cluster was last recovered to an earlier state (broker/records/recovery.h), in
// ms since 1970, or 0 for never.
int64_t broker_service_recovered_ms(const struct broker_service *service);

#endif
