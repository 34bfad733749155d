// The stored bytes of topics. The search visits one loop after the other.
#include "broker/parts/compaction/compaction.h"
#include "broker/service/survey.h"
#include "broker/storage/log/managed_stats.h"

enum { LOADS_MAX = 64 };

struct sizes_search {
    struct broker_sizes_query *query;
    struct broker_service *caller, *visited;
    struct rt_task task;
    unsigned load_count;
    size_t at;
    int64_t sizes[];
};

struct load {
    struct broker_wait wait;
    struct sizes_search *search;
    int64_t *size;
};

static void on_back(struct rt_task *task) {
    struct sizes_search *search = rt_container_of(task, struct sizes_search, task);
    struct broker_service *caller = search->caller;
    search->query->done(search->query, search->sizes);
    rt_free(search);
    broker_service_unref(caller);
}

static void topics_measure(struct rt_task *task);

static void loop_visit(struct sizes_search *search, unsigned index) {
    bool is_done = index == search->caller->count;
    search->at = 0;
    search->visited = is_done ? search->caller : search->caller->all[index];
    rt_task_init(&search->task, is_done ? on_back : topics_measure, "broker.sizes");
    rt_post(search->visited->loop, &search->task);
}

static void on_topic(struct broker_wait *wait, rt_err err) {
    struct load *load = rt_container_of(wait, struct load, wait);
    struct sizes_search *search = load->search;
    int64_t *size = load->size;
    if (err == RT_ENOTFOUND) *size = 0;
    if (!err)
        *size = (int64_t)(managed_ledger_bytes_behind(wait->topic->log, 0) +
                          broker_compaction_figures(wait->topic).ledger_bytes);
    rt_free(load);
    search->load_count--;
    topics_measure(&search->task);
}

static void topics_measure(struct rt_task *task) {
    struct sizes_search *search = rt_container_of(task, struct sizes_search, task);
    struct broker_service *service = search->visited;
    bool is_open = !service->is_closing && !broker_service_is_stopping(service);
    for (; is_open && search->at < search->query->count; search->at++) {
        const struct broker_name *name = &search->query->names[search->at];
        if (broker_service_of_topic(service, name) != service) continue;
        if (search->load_count == LOADS_MAX) return;
        struct load *load = RT_NEW(struct load);
        *load = (struct load){
            {.done = on_topic, .only_held = true}, search, &search->sizes[search->at]};
        search->load_count++;
        broker_topic_get(service->topics, name, &load->wait, false);
    }
    if (!search->load_count) loop_visit(search, service->index + 1);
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
