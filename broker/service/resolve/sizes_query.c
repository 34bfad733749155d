// The stored bytes of topics. The search visits one loop after the other, while the bookies are
// asked about their disks.
#include "bookie/client/space.h"
#include "broker/features/compaction/compaction.h"
#include "broker/service/survey.h"
#include "broker/storage/log/managed_stats.h"

enum { LOADS_MAX = 64, DISKS_CHECKS_MAX = 200 };
// Polled because the bookies' answers about their disks only update the client's table.
enum { DISKS_POLL_MS = 5 };

struct sizes_search {
    struct broker_sizes_query *query;
    struct broker_service *caller, *visited;
    struct rt_task task;
    struct rt_timer disks_check;
    unsigned load_count, disks_checks;
    size_t at;
    int64_t sizes[];
};

struct load {
    struct broker_wait wait;
    struct sizes_search *search;
    int64_t *size;
};

// Returns NULL if the broker is stopping.
static struct ledger_client *ledgers_of(const struct broker_service *service) {
    if (service->is_closing || broker_service_is_stopping(service)) return NULL;
    return service->topics->storage->context.ledgers;
}

static void disks_check(struct rt_timer *timer) {
    struct sizes_search *search = rt_container_of(timer, struct sizes_search, disks_check);
    struct broker_service *caller = search->caller;
    struct ledger_disks disks = {0};
    if (ledgers_of(caller)) disks = ledger_client_disks(ledgers_of(caller));
    if (disks.is_awaited && search->disks_checks++ < DISKS_CHECKS_MAX)
        return rt_timer_after(timer, DISKS_POLL_MS * RT_NS_PER_MS);
    search->query->disk_bytes = disks.total_bytes ? (int64_t)disks.total_bytes : -1;
    search->query->free_disk_bytes = disks.total_bytes ? (int64_t)disks.free_bytes : -1;
    search->query->done(search->query, search->sizes);
    rt_free(search);
    broker_service_unref(caller);
}

static void on_all_loops_visited(struct rt_task *task) {
    disks_check(&rt_container_of(task, struct sizes_search, task)->disks_check);
}

static void topics_measure(struct rt_task *task);

static void loop_visit(struct sizes_search *search, unsigned index) {
    bool is_done = index == search->caller->count;
    search->at = 0;
    search->visited = is_done ? search->caller : search->caller->all[index];
    rt_task_init(&search->task, is_done ? on_all_loops_visited : topics_measure, "broker.sizes");
    rt_post(search->visited->loop, &search->task);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct load *load = rt_container_of(wait, struct load, wait);
    struct sizes_search *search = load->search;
    int64_t *size = load->size;
    if (err == RT_ENOTFOUND) *size = 0;
    if (!err)
        *size = (int64_t)(managed_ledger_bytes_behind(wait->topic->log, 0) +
                          broker_compaction_stats(wait->topic).ledger_bytes);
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
            {.done = on_topic_loaded, .only_held = true}, search, &search->sizes[search->at]};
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
    rt_timer_init(&search->disks_check, service->loop, disks_check, "broker.disks");
    if (ledgers_of(service)) ledger_client_ask_space(ledgers_of(service));
    loop_visit(search, 0);
}
