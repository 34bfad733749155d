#include "broker/service/resolve/assignment.h"

#include <assert.h>

#include "broker/cluster/owners/aside.h"
#include "broker/service/resolve.h"
#include "broker/topic/topic.h"
#include "client/topic_request.h"

static void on_back_on_caller_loop(struct rt_task *task) {
    struct assignment *assignment = rt_container_of(task, struct assignment, task);
    assignment->done(assignment, assignment->err);
}

// ON THE FIRST LOOP

static void assignment_finish(struct assignment *assignment, rt_err err) {
    rt_list_remove(&assignment->link);
    assignment->err = err;
    rt_task_init(&assignment->task, on_back_on_caller_loop, "broker.assigned");
    rt_post(assignment->service->loop, &assignment->task);
}

static void on_lookup_done(void *owner, client_result result, const char *why,
                           const struct proto_pulsar_command *answer) {
    struct assignment *assignment = owner;
    struct broker_service *first = assignment->service->all[0];
    (void)answer;  // it has Pulsar's address; the owners are asked again for that of the listener
    if (result && rt_log_allows(&first->log_limit, "broker"))
        rt_log_warn("broker", "could not get an owner for a topic topic=%s result=%s why=\"%s\"",
                    assignment->topic, client_result_name(result), why ? why : "");
    assignment_finish(assignment, result ? RT_EIO : RT_OK);
}

static void lookup_start(struct rt_task *task) {
    static const struct client_topic_request_events events = {.done = on_lookup_done};
    struct assignment *assignment = rt_container_of(task, struct assignment, task);
    struct broker_service *first = assignment->service->all[0];
    if (!first->own_client)
        return assignment_finish(assignment,
                                 first->has_had_client ? RT_ECANCELED : RT_EUNSUPPORTED);
    if (broker_owners_have_stepped_aside(first->topics->owners))
        return assignment_finish(assignment, RT_ECANCELED);
    rt_list_push_back(&first->assignments, &assignment->link);
    assignment->request =
        client_topic_request_send(first->own_client, assignment->topic, &events, assignment);
}

void broker_resolve_set_client(struct broker_service *service, struct client *client) {
    assert(service->index == 0);
    service->has_had_client |= client != NULL;
    service->own_client = client;
    while (!rt_list_is_empty(&service->assignments)) {
        struct assignment *assignment =
            rt_container_of(service->assignments.next, struct assignment, link);
        client_topic_request_cancel(assignment->request);
        assignment_finish(assignment, RT_ECANCELED);
    }
}

// ON THE CALLER'S LOOP

void assignment_request(struct assignment *assignment, struct broker_service *service) {
    assignment->service = service;
    rt_list_init(&assignment->link);
    rt_task_init(&assignment->task, lookup_start, "broker.assign");
    rt_post(service->all[0]->loop, &assignment->task);
}
