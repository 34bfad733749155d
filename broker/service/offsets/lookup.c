#include "broker/service/offsets/lookup.h"

#include "broker/features/offsets/offsets.h"
#include "broker/service/mirrors/log_start.h"
#include "broker/service/offsets/topic_access.h"
#include "broker/topic/log_rules.h"

enum { LOOKUP_MAX_MS = 25000 };  // below the time after which clients give a request up

// A visit may outlive its lookup, since loading cannot be canceled.
struct visit {
    struct broker_service *near, *far;
    struct broker_offset_lookup *lookup;  // NULL: answered. Only the near loop uses it.
    struct broker_deadline deadline;
    struct rt_task travel;
    struct rt_buf full_name;
    struct broker_wait wait;
    struct broker_offset_query query;
    enum broker_offset_outcome outcome;
    bool only_looks;
};

// ON THE CALLER'S LOOP

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    struct visit *visit = rt_container_of(deadline, struct visit, deadline);
    struct broker_offset_lookup *lookup = visit->lookup;
    visit->lookup = NULL;
    lookup->done(lookup, err == RT_ETIMEDOUT ? BROKER_OFFSETS_NOT_KNOWN : BROKER_OFFSETS_NOT_HERE);
}

static void on_back_on_caller_loop(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, travel);
    struct broker_service *near = visit->near;
    broker_deadline_stop(&visit->deadline);
    if (visit->lookup) {
        visit->lookup->answer = visit->query.answer;
        visit->lookup->done(visit->lookup, visit->outcome);
    }
    rt_buf_fini(&visit->full_name);
    rt_free(visit);
    broker_service_unref(near);
}

// ON THE TOPIC'S LOOP

static void visit_return(struct visit *visit, enum broker_offset_outcome outcome) {
    visit->outcome = outcome;
    rt_task_init(&visit->travel, on_back_on_caller_loop, "service.offsets_found");
    rt_post(visit->near->loop, &visit->travel);
}

static void on_query_done(struct broker_offset_query *query, rt_err err) {
    struct visit *visit = rt_container_of(query, struct visit, query);
    bool deletes = query->query.subject == BROKER_OFFSET_DELETE_BELOW;
    if (deletes && err == RT_EINVAL) return visit_return(visit, BROKER_OFFSETS_OUT_OF_RANGE);
    if (deletes && err == RT_EUNSUPPORTED) return visit_return(visit, BROKER_OFFSETS_READ_ONLY);
    visit_return(visit, service_offsets_query_outcome(err));
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct visit *visit = rt_container_of(wait, struct visit, wait);
    struct broker_offset_bounds bounds;
    if (err) return visit_return(visit, service_offsets_load_outcome(err));
    if (visit->only_looks && !broker_topic_is_read_by_offset(wait->topic) &&
        !broker_offsets_bounds(wait->topic, &bounds))
        return visit_return(visit, BROKER_OFFSETS_NONE);
    if (visit->query.query.subject == BROKER_OFFSET_DELETE_BELOW)
        return broker_log_start_raise(visit->far, wait->topic, &visit->query);
    broker_offsets_query(wait->topic, &visit->query);
}

static void on_arrived_on_topic_loop(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, travel);
    if (!service_offsets_topic_get(visit->far, rt_buf_bytes(&visit->full_name), &visit->wait))
        visit_return(visit, BROKER_OFFSETS_NOT_HERE);
}

// STARTING

void broker_offset_lookup_start(struct broker_service *service, const struct broker_name *name,
                                struct broker_offset_lookup *lookup) {
    struct visit *visit = RT_NEW(struct visit);
    visit->near = service;
    visit->far = broker_service_of_topic(service, name);
    visit->lookup = lookup;
    visit->only_looks = lookup->only_looks;
    visit->wait.done = on_topic_loaded;
    visit->query = (struct broker_offset_query){.query = lookup->query, .done = on_query_done};
    rt_buf_append(&visit->full_name, name->full);
    broker_service_ref(service);
    broker_deadline_start(&visit->deadline, service, LOOKUP_MAX_MS, on_deadline);
    rt_task_init(&visit->travel, on_arrived_on_topic_loop, "service.offsets_lookup");
    rt_post(visit->far->loop, &visit->travel);
}
