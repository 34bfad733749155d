// Visits each loop in turn, notes the sizes of its topics, and enforces the limits there. Meanwhile
// the first loop must not change the table of tenants, `sizes` or `arena`.
#include "broker/features/upkeep/tenant_storage.h"
#include "broker/service/tenants/state.h"
#include "broker/storage/log/managed_stats.h"

enum { TOPICS_A_TURN = 256 };

static struct broker_tenant_meter *meter_of(struct rt_task *task) {
    return rt_container_of(task, struct broker_tenant_meter, visit.task);
}

// A shadow topic counts as 0 bytes, since its ledgers are those of its source.
static void topic_visit(struct broker_tenant_meter *meter, struct broker_topic *topic) {
    if (topic->state != BROKER_TOPIC_READY || !topic->name.is_persistent) return;
    const struct meter_tenant *tenant = meter_tenant_find(meter, topic->name.tenant);
    if (!tenant || !meter_measures(tenant, RT_QUOTA_STORED_BYTES)) return;
    uint64_t bytes =
        managed_ledger_is_shadow(topic->log) ? 0 : managed_ledger_bytes_behind(topic->log, 0);
    meter_stat_add(&meter->sizes, &meter->arena, meter_key_of(topic->name.full), bytes);
    broker_tenant_storage_enforce(topic);
}

static void on_all_loops_visited(struct rt_task *task) {
    struct broker_tenant_meter *meter = meter_of(task);
    meter->then(meter, meter->visit.err);
}

static void on_arrived_on_loop(struct rt_task *task);

static void visit_post(struct broker_tenant_meter *meter, unsigned index) {
    const struct broker_service *home = meter->service;
    bool is_over = index == home->count || meter->visit.err;
    meter->visit.index = index;
    rt_task_init(&meter->visit.task, is_over ? on_all_loops_visited : on_arrived_on_loop,
                 "tenants.visit");
    rt_post(is_over ? home->loop : home->all[index]->loop, &meter->visit.task);
}

static void walk_continue(struct rt_task *task) {
    struct broker_tenant_meter *meter = meter_of(task);
    struct broker_service *service = meter->service->all[meter->visit.index];
    struct broker_walk *walk = &meter->visit.walk;
    for (unsigned i = 0; i < TOPICS_A_TURN && walk->next; i++) {
        struct broker_topic *topic = walk->next;
        walk->next = topic->hh.next;
        topic_visit(meter, topic);
    }
    if (walk->next) return rt_defer(service->loop, task);
    broker_walk_end(service->topics, walk);
    broker_topics_drop(service->topics);
    visit_post(meter, meter->visit.index + 1);
}

static void on_arrived_on_loop(struct rt_task *task) {
    struct broker_tenant_meter *meter = meter_of(task);
    struct broker_service *service = meter->service->all[meter->visit.index];
    if (broker_service_is_stopping(service)) {
        meter->visit.err = RT_ECANCELED;
        return visit_post(meter, meter->visit.index);
    }
    broker_topics_hold(service->topics);
    broker_walk_add(service->topics, &meter->visit.walk);
    meter->visit.walk.next = service->topics->items;
    rt_task_init(task, walk_continue, "tenants.walk");
    walk_continue(task);
}

void meter_loops_visit(struct broker_tenant_meter *meter, meter_step_fn *then) {
    const struct meter_tenant *tenant = meter->tenants;
    while (tenant && !meter_measures(tenant, RT_QUOTA_STORED_BYTES)) tenant = tenant->hh.next;
    if (!tenant) return then(meter, RT_OK);
    meter->then = then;
    meter->visit.err = RT_OK;
    visit_post(meter, 0);
}
