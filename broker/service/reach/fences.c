#include "broker/service/reach/fences.h"

#include "broker/storage/log/fencing.h"
#include "broker/topic/topic.h"

// A task that visits one loop after the other.
struct fence_search {
    struct reach_fences *fences;  // belongs to the first loop; NULL: the result is not wanted
    struct broker_service *first;
    unsigned index;
    bool has_fenced;
    struct rt_task task;
};

static void on_returned(struct rt_task *task) {
    struct fence_search *search = rt_container_of(task, struct fence_search, task);
    struct broker_service *first = search->first;
    if (search->fences) {
        search->fences->has_fenced = search->has_fenced;
        search->fences->search = NULL;
    }
    rt_free(search);
    broker_service_unref(first);
}

static bool has_fenced_topic(const struct broker_service *service) {
    if (broker_service_is_stopping(service)) return false;
    for (const struct broker_topic *topic = service->topics->items; topic; topic = topic->hh.next) {
        if (topic->state == BROKER_TOPIC_READY && managed_ledger_is_fenced(topic->log)) return true;
    }
    return false;
}

static void loop_visit(struct rt_task *task) {
    struct fence_search *search = rt_container_of(task, struct fence_search, task);
    const struct broker_service *first = search->first;
    search->has_fenced = has_fenced_topic(first->all[search->index++]);
    bool is_over = search->has_fenced || search->index == first->count;
    rt_task_init(task, is_over ? on_returned : loop_visit, "broker.fence_search");
    rt_post(first->all[is_over ? 0 : search->index]->loop, task);
}

void reach_fences_fini(struct reach_fences *self) {
    if (self->search) self->search->fences = NULL;
    self->search = NULL;
    self->has_fenced = false;
}

void reach_fences_tick(struct reach_fences *self, bool searches) {
    if (!searches) return reach_fences_fini(self);
    if (self->search || self->has_fenced) return;
    self->search = RT_NEW(struct fence_search);
    *self->search = (struct fence_search){.fences = self, .first = self->first};
    broker_service_ref(self->first);
    loop_visit(&self->search->task);
}
