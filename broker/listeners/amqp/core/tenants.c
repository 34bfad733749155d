#include "broker/listeners/amqp/core/tenants.h"
#include "broker/names/tenant.h"

#include <assert.h>

enum {
    DRIFT_BYTES_MAX = 64 << 10,
    WORKER_BYTES_MIN = 1 << 20,
    // The workers of one kind on all loops take 1/WORKER_DIVISOR of the tenant's memory capacity.
    WORKER_DIVISOR = 4,
    // Polled because other tenants and loops do not report that they have freed memory.
    ROOM_POLL_MS = 10
};

// CHARGES

static void pool_sync_to_budget(struct amqp_tenant *tenant, enum amqp_pool pool) {
    rt_charge_set(&tenant->charges[pool], tenant->budgets[pool], tenant->bytes[pool]);
}

static void pool_sync_if_drifted(struct amqp_tenant *tenant, enum amqp_pool pool) {
    const size_t bytes = tenant->bytes[pool], charged = tenant->charges[pool].bytes;
    if (bytes > charged + DRIFT_BYTES_MAX || charged > bytes + DRIFT_BYTES_MAX)
        pool_sync_to_budget(tenant, pool);
    if (!tenant->settle.queued) rt_flush_later(tenant->server->loop, &tenant->settle);
}

void amqp_tenant_charge(struct amqp_tenant *tenant, enum amqp_pool pool, size_t size) {
    tenant->bytes[pool] += size;
    pool_sync_if_drifted(tenant, pool);
}

void amqp_tenant_release(struct amqp_tenant *tenant, enum amqp_pool pool, size_t size) {
    assert(tenant->bytes[pool] >= size);
    tenant->bytes[pool] -= size;
    pool_sync_if_drifted(tenant, pool);
}

void amqp_tenant_recharge(struct amqp_tenant *tenant, enum amqp_pool pool, size_t *charged,
                          size_t size) {
    if (*charged == size) return;
    tenant->bytes[pool] += size;
    amqp_tenant_release(tenant, pool, *charged);
    *charged = size;
}

// COPIES

static bool worker_has_capacity(const struct amqp_tenant *tenant, size_t bytes) {
    if (bytes < WORKER_BYTES_MIN) return true;
    const struct rt_budget *flight = tenant->budgets[AMQP_POOL_FLIGHT];
    return bytes < rt_budget_room(flight) / WORKER_DIVISOR / tenant->server->service->count &&
           !rt_budget_is_tight(flight);
}

// Wakes the callers whose copies fit. A woken caller might not make its copy, so the timer stays
// armed while others wait.
static void worker_wake(struct amqp_tenant *tenant, struct amqp_copy_worker *worker) {
    for (size_t bytes = worker->bytes; !rt_list_is_empty(&worker->waits);) {
        if (!worker_has_capacity(tenant, bytes))
            return rt_timer_after(&tenant->recheck, ROOM_POLL_MS * RT_NS_PER_MS);
        struct amqp_copy_wait *wait =
            rt_container_of(rt_list_pop_front(&worker->waits), struct amqp_copy_wait, link);
        bytes += wait->size;
        wait->size = 0;
        rt_flush_later(tenant->server->loop, wait->wake);
    }
}

void amqp_copy_wait_cancel(struct amqp_copy_wait *wait) {
    if (wait->size) rt_list_remove(&wait->link);
    wait->size = 0;
}

bool amqp_copy_begin(struct amqp_tenant *tenant, struct amqp_copy_wait *wait, size_t size) {
    struct amqp_copy_worker *worker = &tenant->workers[size > AMQP_LARGE_BYTES];
    assert(size);
    if (wait->size) return false;
    if (!worker_has_capacity(tenant, worker->bytes)) {
        wait->size = size;
        rt_list_push_back(&worker->waits, &wait->link);
        rt_flush_later(tenant->server->loop, &tenant->settle);
        return false;
    }
    worker->bytes += size;
    amqp_tenant_charge(tenant, AMQP_POOL_FLIGHT, size);
    return true;
}

void amqp_copy_end(struct amqp_tenant *tenant, size_t size) {
    tenant->workers[size > AMQP_LARGE_BYTES].bytes -= size;
    amqp_tenant_release(tenant, AMQP_POOL_FLIGHT, size);
}

// THE TENANTS OF A LOOP

static void charges_sync(struct rt_flush *flush) {
    struct amqp_tenant *tenant = rt_container_of(flush, struct amqp_tenant, settle);
    pool_sync_to_budget(tenant, AMQP_POOL_FLIGHT);
    pool_sync_to_budget(tenant, AMQP_POOL_STATE);
    worker_wake(tenant, &tenant->workers[0]);
    worker_wake(tenant, &tenant->workers[1]);
}

static void on_charges_recheck_due(struct rt_timer *timer) {
    charges_sync(&rt_container_of(timer, struct amqp_tenant, recheck)->settle);
}

static struct amqp_tenant *tenant_new(struct amqp_server *server, struct rt_bytes name) {
    struct amqp_tenant *tenant = RT_NEW(struct amqp_tenant);
    tenant->server = server;
    tenant->account = rt_account_get(rt_loop_machine(server->loop), name);
    tenant->budgets[AMQP_POOL_FLIGHT] = rt_flight_budget(server->loop, tenant->account);
    tenant->budgets[AMQP_POOL_STATE] = rt_state_budget(server->loop, tenant->account);
    rt_list_init(&tenant->workers[0].waits);
    rt_list_init(&tenant->workers[1].waits);
    rt_flush_init(&tenant->settle, charges_sync, "amqp.tenant");
    rt_timer_init(&tenant->recheck, server->loop, on_charges_recheck_due, "amqp.tenant");
    HASH_ADD_KEYPTR(hh, server->tenants, rt_account_name(tenant->account), name.size, tenant);
    return tenant;
}

struct amqp_tenant *amqp_tenant_get(struct amqp_server *server, struct rt_bytes space) {
    const struct rt_bytes name = broker_tenant_of(space);
    struct amqp_tenant *tenant;
    HASH_FIND(hh, server->tenants, name.data, name.size, tenant);
    if (!tenant) tenant = tenant_new(server, name);
    tenant->refs++;
    return tenant;
}

void amqp_tenant_drop(struct amqp_tenant *tenant) {
    if (!tenant || --tenant->refs) return;
    for (unsigned pool = 0; pool < AMQP_POOLS; pool++) {
        assert(!tenant->bytes[pool]);
        rt_charge_end(&tenant->charges[pool]);
    }
    HASH_DEL(tenant->server->tenants, tenant);
    rt_flush_forget(tenant->server->loop, &tenant->settle);
    rt_timer_cancel(&tenant->recheck);
    rt_account_drop(tenant->account);
    rt_free(tenant);
}
