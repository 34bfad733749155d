// What the first loop knows from memory about this broker's place in the cluster. These queries
// read nothing, so they also end while the metadata service is unavailable.
#include <stdlib.h>

#include "broker/service/survey.h"
#include "broker/topic/topic.h"

static void trip_start(struct broker_survey_trip *trip, struct broker_service *service,
                       void (*run)(struct rt_task *task)) {
    trip->caller = service;
    broker_service_ref(service);
    rt_task_init(&trip->task, run, "broker.standing");
    rt_post(service->all[0]->loop, &trip->task);
}

// Returns NULL if the broker is stopping.
static struct broker_owners *trip_owners(const struct broker_survey_trip *trip) {
    const struct broker_service *first = trip->caller->all[0];
    return first->is_closing || broker_service_is_stopping(first) ? NULL : first->topics->owners;
}

static void trip_return(struct broker_survey_trip *trip, void (*run)(struct rt_task *task)) {
    rt_task_init(&trip->task, run, "broker.standing_known");
    rt_post(trip->caller->loop, &trip->task);
}

// EPOCHS

static void epochs_back(struct rt_task *task) {
    struct broker_epochs_query *query =
        rt_container_of(task, struct broker_epochs_query, trip.task);
    struct broker_service *caller = query->trip.caller;
    query->done(query);
    broker_service_unref(caller);
}

static void epochs_find(struct rt_task *task) {
    struct broker_epochs_query *query =
        rt_container_of(task, struct broker_epochs_query, trip.task);
    const struct broker_owners *owners = trip_owners(&query->trip);
    for (size_t i = 0; i < query->count; i++) {
        struct broker_ask ask = {0};
        broker_ask_topic(&ask, &query->names[i]);
        query->epochs[i] = owners ? broker_owners_own_epoch(owners, &ask) : 0;
    }
    trip_return(&query->trip, epochs_back);
}

void broker_survey_own_epochs(struct broker_service *service, struct broker_epochs_query *query) {
    trip_start(&query->trip, service, epochs_find);
}

// RELEASES

// A registration that has not been read yet may be of any release.
static bool peer_may_be_older(const struct broker_peer *peer,
                              const struct broker_release_query *query) {
    if (!peer->is_listed || peer->is_former) return false;
    if (!peer->record) return true;
    if (!json_object_get(json_object_get(peer->record, "protocols"), query->listener)) return false;
    return broker_peer_is_older(peer, query->minor);
}

static void release_back(struct rt_task *task) {
    struct broker_release_query *query =
        rt_container_of(task, struct broker_release_query, trip.task);
    struct broker_service *caller = query->trip.caller;
    query->done(query);
    broker_service_unref(caller);
}

static void release_find(struct rt_task *task) {
    struct broker_release_query *query =
        rt_container_of(task, struct broker_release_query, trip.task);
    struct broker_owners *owners = trip_owners(&query->trip);
    const struct broker_peers *peers = owners ? broker_owners_peers(owners) : NULL;
    query->is_reached = peers && peers->is_known;
    for (const struct broker_peer *peer = peers ? peers->items : NULL; peer; peer = peer->hh.next)
        query->is_reached &= !peer_may_be_older(peer, query);
    trip_return(&query->trip, release_back);
}

void broker_survey_release(struct broker_service *service, struct broker_release_query *query) {
    trip_start(&query->trip, service, release_find);
}
