#include "broker/service/tenants/state.h"

enum { INTERVAL_MS = 1000, INTERVALS_PER_ROUND = 4, QUERY_MS = 30000 };

// QUERIES

static void query_end(struct broker_tenant_query *query, rt_err err) {
    broker_deadline_stop(&query->deadline);
    rt_list_remove(&query->link);
    query->done(query, err);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    query_end(rt_container_of(deadline, struct broker_tenant_query, deadline), err);
}

static struct broker_tenant_query *query_of(struct rt_list *link) {
    return rt_container_of(link, struct broker_tenant_query, link);
}

// Answers the tenant's queries. Reserved topics are not added to the usage, since the measurement
// has counted the created ones.
static void queries_reply(struct meter_tenant *tenant, rt_err err) {
    rt_list_each_safe (node, &tenant->meter->answering) {
        struct broker_tenant_query *query = query_of(node);
        if (strcmp(query->tenant, tenant->name) != 0) continue;
        query->limits = tenant->limits;
        query->used = tenant->used;
        for (enum rt_quota_kind kind = 0; kind < RT_QUOTA_KINDS; kind++) {
            if (kind != RT_QUOTA_TOPICS)
                query->used.of[kind] += rt_quota_get(tenant->account, kind).held;
        }
        query_end(query, tenant->err ? tenant->err : err);
    }
}

static void meter_hurry(struct broker_tenant_meter *meter) {
    meter->is_hurried = true;
    if (!meter->is_in_round) rt_timer_after(&meter->timer, 0);
}

void broker_tenant_meter_ask(struct broker_tenant_meter *meter, struct broker_tenant_query *query) {
    rt_list_push_back(&meter->queries, &query->link);
    broker_deadline_start(&query->deadline, meter->service, QUERY_MS, on_deadline);
    meter_hurry(meter);
}

// RESULTS

static bool has_limits(const struct meter_tenant *tenant) {
    for (size_t kind = 0; kind < RT_QUOTA_KINDS; kind++) {
        if (tenant->limits.of[kind] != RT_QUOTA_NONE) return true;
    }
    return false;
}

static void claims_expire(struct meter_tenant *tenant) {
    if (tenant->meter->began_ns < tenant->lapsing_ns) return;
    rt_quota_hold(tenant->account, RT_QUOTA_TOPICS, -tenant->lapsing_claims);
    tenant->lapsing_claims = rt_quota_get(tenant->account, RT_QUOTA_TOPICS).held;
    tenant->lapsing_ns = rt_loop_now(tenant->meter->service->loop) + INTERVAL_MS * RT_NS_PER_MS;
}

// If the tenant has become full, starts the next round at once, since a round disconnects the
// producers.
static void tenant_measurement_apply(struct meter_tenant *tenant, rt_err err) {
    const bool was_full = tenant->is_full;
    for (enum rt_quota_kind kind = 0; kind < RT_QUOTA_KINDS; kind++) {
        struct rt_quota quota = rt_quota_get(tenant->account, kind);
        if (!err)
            quota = (struct rt_quota){.measured = tenant->used.of[kind],
                                      .measured_ns = tenant->meter->began_ns};
        quota.limit = tenant->limits.of[kind];
        rt_quota_set(tenant->account, kind, quota);
    }
    if (!err) claims_expire(tenant);
    tenant->is_full = rt_quota_is_reached(tenant->account, RT_QUOTA_STORED_BYTES);
    if (!was_full && tenant->is_full) {
        rt_log_warn("broker", "a tenant has reached its limit of stored bytes tenant=%s",
                    tenant->name);
        meter_hurry(tenant->meter);
    }
    if (tenant->is_asked) queries_reply(tenant, err);
    tenant->is_asked = false;
    if (has_limits(tenant)) return;
    rt_quota_hold(tenant->account, RT_QUOTA_TOPICS,
                  -rt_quota_get(tenant->account, RT_QUOTA_TOPICS).held);
    tenant->lapsing_claims = 0;
    rt_account_drop(tenant->account);
    tenant->account = NULL;
}

// ROUNDS

static void meter_free(struct broker_tenant_meter *meter) {
    struct broker_service *service = meter->service;
    rt_timer_cancel(&meter->timer);
    while (!rt_list_is_empty(&meter->queries))
        query_end(query_of(meter->queries.next), RT_ECANCELED);
    while (meter->tenants) meter_tenant_free(meter->tenants);
    meta_records_unwatch(broker_service_records(service), &meter->list_watch);
    meter_reporters_forget(meter, UINT64_MAX);
    rt_buf_fini(&meter->report);
    rt_free(meter->broker_id);
    rt_free(meter);
    broker_service_unref(service);
}

// After an error the tenants from `at` on have not been measured.
static void round_end(struct broker_tenant_meter *meter, rt_err err) {
    uint64_t pause_ns = (rt_loop_now(meter->service->loop) - meter->began_ns) * INTERVALS_PER_ROUND;
    bool has_work = meter->is_list_outdated || meter->has_stats_stored;
    for (struct meter_tenant *at = meter->at; at; at = at->hh.next) {
        if (at->account) tenant_measurement_apply(at, err);
    }
    while (!rt_list_is_empty(&meter->answering))
        query_end(query_of(meter->answering.next), err ? err : RT_ENOTFOUND);
    HASH_CLEAR(hh, meter->sizes);
    HASH_CLEAR(hh, meter->partitions);
    rt_arena_fini(&meter->arena);
    rt_arena_fini(&meter->scratch);
    meter->is_in_round = false;
    if (meter->service->is_closing) return meter_free(meter);
    for (const struct meter_tenant *at = meter->tenants; at; at = at->hh.next)
        has_work |= at->account || at->is_outdated;
    // The pause at most doubles, since a round that has waited for the metadata service says
    // nothing about the cost of the next one.
    if (pause_ns > meter->pause_ns * 2) pause_ns = meter->pause_ns * 2;
    meter->pause_ns = pause_ns > INTERVAL_MS * RT_NS_PER_MS ? pause_ns : INTERVAL_MS * RT_NS_PER_MS;
    if (meter->is_hurried || has_work)
        rt_timer_after(&meter->timer, meter->is_hurried ? 0 : meter->pause_ns);
}

static void on_tenant_records_walked(struct broker_tenant_meter *meter, rt_err err);

static void next_tenant_walk(struct broker_tenant_meter *meter) {
    for (; meter->at; meter->at = meter->at->hh.next) {
        if (meter_measures(meter->at, RT_QUOTA_TOPICS) ||
            meter_measures(meter->at, RT_QUOTA_STORED_BYTES))
            return meter_records_walk(meter, on_tenant_records_walked);
        if (meter->at->account) tenant_measurement_apply(meter->at, RT_OK);
    }
    round_end(meter, RT_OK);
}

static void on_tenant_records_walked(struct broker_tenant_meter *meter, rt_err err) {
    if (meter->service->is_closing) return round_end(meter, RT_ECANCELED);
    tenant_measurement_apply(meter->at, err);
    meter->at = meter->at->hh.next;
    next_tenant_walk(meter);
}

static void on_reports_exchanged(struct broker_tenant_meter *meter, rt_err err) {
    if (err) return round_end(meter, err);
    next_tenant_walk(meter);
}

static void on_loops_visited(struct broker_tenant_meter *meter, rt_err err) {
    if (err || meter->service->is_closing) return round_end(meter, RT_ECANCELED);
    meter_reports_exchange(meter, on_reports_exchanged);
}

static void on_tenants_read(struct broker_tenant_meter *meter, rt_err err) {
    struct rt_machine *machine = rt_loop_machine(meter->service->loop);
    bool measures = meter->has_stats_stored;
    for (struct meter_tenant *at = meter->tenants; at; at = at->hh.next) {
        at->used = (struct broker_tenant_amounts){{0}};
        if (!at->account && (at->is_asked || has_limits(at)))
            at->account = rt_account_get(machine, rt_bytes_of(at->name));
        measures |= at->account != NULL;
    }
    meter->at = meter->tenants;
    if (err || !measures) return round_end(meter, err);
    meter_loops_visit(meter, on_loops_visited);
}

static void round_begin(struct rt_timer *timer) {
    struct broker_tenant_meter *meter = rt_container_of(timer, struct broker_tenant_meter, timer);
    meter->is_in_round = true;
    meter->is_hurried = false;
    meter->began_ns = rt_loop_now(timer->loop);
    rt_list_splice(&meter->answering, &meter->queries);
    rt_list_each (node, &meter->answering)
        meter_tenant_get_or_add(meter, rt_bytes_of(query_of(node)->tenant))->is_asked = true;
    meter_tenants_read(meter, on_tenants_read);
}

// OPENING AND CLOSING

static void on_service_closing(struct broker_service_hook *hook) {
    struct broker_tenant_meter *meter = rt_container_of(hook, struct broker_tenant_meter, hook);
    if (!meter->is_in_round) return meter_free(meter);
    meta_record_cancel(&meter->op);
    ledger_store_cancel(&meter->ledger_op);
}

struct broker_tenant_meter *broker_tenant_meter_open(struct broker_service *service,
                                                     const char *broker_id) {
    struct broker_tenant_meter *meter = RT_NEW(struct broker_tenant_meter);
    meter->service = service;
    meter->broker_id = rt_strdup(broker_id);
    meter->is_list_outdated = true;
    meter->hurry = meter_hurry;
    meter->hook.close = on_service_closing;
    rt_list_init(&meter->queries);
    rt_list_init(&meter->answering);
    rt_timer_init(&meter->timer, service->loop, round_begin, "tenants.round");
    broker_service_hook_add(service, &meter->hook);
    broker_service_ref(service);
    meter_hurry(meter);
    return meter;
}
