// The stored bytes of topics. The search visits one loop after the other.
#include "broker/parts/compaction/compaction.h"
#include "broker/service/survey.h"
#include "broker/storage/log/managed_stats.h"

struct sizes_search {
    struct broker_sizes_query *query;
    struct broker_service *caller, *visited;
    struct rt_task task;
    struct broker_wait wait;
    size_t at;
    int64_t sizes[];
};

static void on_back(struct rt_task *task) {
    struct sizes_search *search = rt_container_of(task, struct sizes_search, task);
    struct broker_service *caller = search->caller;
    search->query->done(search->query, search->sizes);
    rt_free(search);
    broker_service_unref(caller);
}

static void next_topic_measure(struct rt_task *task);

static void loop_visit(struct sizes_search *search, unsigned index) {
    bool is_done = index == search->caller->count;
    search->at = 0;
    search->visited = is_done ? search->caller : search->caller->all[index];
    rt_task_init(&search->task, is_done ? on_back : next_topic_measure, "broker.sizes");
    rt_post(search->visited->loop, &search->task);
}

static void on_topic(struct broker_wait *wait, rt_err err) {
    struct sizes_search *search = rt_container_of(wait, struct sizes_search, wait);
    int64_t *size = &search->sizes[search->at++];
    if (err == RT_ENOTFOUND) *size = 0;
    if (!err)
        *size = (int64_t)(managed_ledger_bytes_behind(wait->topic->log, 0) +
                          broker_compaction_figures(wait->topic).ledger_bytes);
    next_topic_measure(&search->task);
}

static void next_topic_measure(struct rt_task *task) {
    struct sizes_search *search = rt_container_of(task, struct sizes_search, task);
    struct broker_service *service = search->visited;
    bool is_open = !service->is_closing && !broker_service_is_stopping(service);
    for (; is_open && search->at < search->query->count; search->at++) {
        const struct broker_name *name = &search->query->names[search->at];
        if (broker_service_of_topic(service, name) != service) continue;
        search->wait = (struct broker_wait){.done = on_topic, .only_held = true};
        return broker_topic_get(service->topics, name, &search->wait, false);
    }
    loop_visit(search, service->index + 1);
}

void broker_survey_sizes(struct broker_service *service, struct broker_sizes_query *query) {
    struct sizes_search *search =
        rt_alloc_zero(1, sizeof(*search) + query->count * sizeof(int64_t));
    search->query = query;
    search->caller = service;
    for (size_t i = 0; i < query->count; i++) search->sizes[i] = -1;
    broker_service_ref(service);
    loop_visit(search, 0);
}
