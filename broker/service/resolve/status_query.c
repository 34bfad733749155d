// What the first loop knows from memory about this broker's place in the cluster. These queries
// read nothing, so they also end while the metadata service is unavailable.
#include "broker/service/survey.h"
#include "broker/topic/topic.h"

static void first_loop_task_post(struct broker_survey_trip *trip, struct broker_service *service,
                                 void (*run)(struct rt_task *task)) {
    trip->caller = service;
    broker_service_ref(service);
    rt_task_init(&trip->task, run, "broker.status");
    rt_post(service->all[0]->loop, &trip->task);
}

// Returns NULL if the broker is stopping.
static struct broker_owners *first_loop_owners(const struct broker_survey_trip *trip) {
    const struct broker_service *first = trip->caller->all[0];
    return first->is_closing || broker_service_is_stopping(first) ? NULL : first->topics->owners;
}

static void caller_loop_task_post(struct broker_survey_trip *trip,
                                  void (*run)(struct rt_task *task)) {
    rt_task_init(&trip->task, run, "broker.status_known");
    rt_post(trip->caller->loop, &trip->task);
}

static void on_epochs_returned(struct rt_task *task) {
    struct broker_epochs_query *query =
        rt_container_of(task, struct broker_epochs_query, trip.task);
    struct broker_service *caller = query->trip.caller;
    query->done(query);
    broker_service_unref(caller);
}

static void epochs_find(struct rt_task *task) {
    struct broker_epochs_query *query =
        rt_container_of(task, struct broker_epochs_query, trip.task);
    const struct broker_owners *owners = first_loop_owners(&query->trip);
    for (size_t i = 0; i < query->count; i++) {
        struct broker_ask ask = {0};
        broker_ask_set_topic(&ask, &query->names[i]);
        query->epochs[i] = owners ? broker_owners_own_epoch(owners, &ask) : 0;
    }
    caller_loop_task_post(&query->trip, on_epochs_returned);
}

void broker_survey_own_epochs(struct broker_service *service, struct broker_epochs_query *query) {
    first_loop_task_post(&query->trip, service, epochs_find);
}
