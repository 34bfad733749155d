#include "broker/features/replication/tenant_clusters.h"

#include <string.h>

#include "broker/features/replication/policy.h"
#include "runtime/backoff.h"

struct replication_tenant {
    UT_hash_handle hh;
    struct replication_tenants *tenants;  // NULL: closed; it is freed when its read has ended
    struct broker_topics *topics;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_arena arena;
    struct rt_buf record;  // as it was read last; empty: there is none
    struct rt_timer retry;
    bool is_known, is_reading, reads_again;
    char name[];
};

static void tenant_free(struct replication_tenant *tenant) {
    struct broker_topics *topics = tenant->topics;
    rt_arena_fini(&tenant->arena);
    rt_buf_fini(&tenant->record);
    rt_free(tenant);
    broker_topics_drop(topics);
}

static void record_read(struct replication_tenant *tenant);

// After an error, what was read before stays valid.
static void on_record(struct meta_record_op *op, rt_err err) {
    struct replication_tenant *tenant = rt_container_of(op, struct replication_tenant, op);
    tenant->is_reading = false;
    if (!tenant->tenants) return tenant_free(tenant);
    if (tenant->reads_again) return record_read(tenant);
    if (err && err != RT_ENOTFOUND) return rt_timer_retry(&tenant->retry, RT_RETRY_NORMAL);
    struct rt_bytes record = err ? RT_BYTES(NULL, 0) : op->data;
    if (tenant->is_known && rt_bytes_equal(rt_buf_bytes(&tenant->record), record)) return;
    tenant->is_known = true;
    rt_buf_clear(&tenant->record);
    rt_buf_append(&tenant->record, record);
    tenant->tenants->changed(tenant->tenants, tenant);
}

static void record_read(struct replication_tenant *tenant) {
    struct rt_buf path = {0};
    rt_timer_cancel(&tenant->retry);
    tenant->is_reading = true;
    tenant->reads_again = false;
    rt_arena_clear(&tenant->arena);
    rt_buf_print(&path, "/admin/policies/%s", tenant->name);
    meta_record_follow(tenant->topics->storage->context.records, &tenant->op, rt_buf_bytes(&path),
                       &tenant->arena, &tenant->watch, on_record);
    rt_buf_fini(&path);
}

static void on_changed(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct replication_tenant *tenant = rt_container_of(watch, struct replication_tenant, watch);
    (void)event;  // this also happens when the session has ended
    if (!tenant->tenants) return;
    tenant->reads_again = tenant->is_reading;
    if (!tenant->is_reading) record_read(tenant);
}

static void retry_fire(struct rt_timer *timer) {
    record_read(rt_container_of(timer, struct replication_tenant, retry));
}

const struct replication_tenant *replication_tenant_get(struct replication_tenants *self,
                                                        struct rt_bytes name) {
    struct replication_tenant *tenant = NULL;
    HASH_FIND(hh, self->items, name.data, name.size, tenant);
    if (tenant) return tenant;
    tenant = rt_alloc_zero(1, sizeof(*tenant) + name.size + 1);
    memcpy(tenant->name, name.data, name.size);
    tenant->tenants = self;
    tenant->topics = self->topics;
    tenant->watch.fired = on_changed;
    rt_timer_init(&tenant->retry, self->topics->loop, retry_fire, "broker.replication_tenant");
    HASH_ADD_KEYPTR(hh, self->items, tenant->name, name.size, tenant);
    record_read(tenant);
    return tenant;
}

const char *replication_tenant_refusal_reason(const struct replication_tenant *tenant,
                                              const char *cluster) {
    if (!tenant->is_known) return "the record of the tenant is being read";
    if (replication_tenant_allows(rt_buf_bytes(&tenant->record), cluster)) return NULL;
    return "the tenant may not use this cluster; allow it with 'tenants update', or take it off "
           "the list of the namespace or topic";
}

void replication_tenants_close(struct replication_tenants *self) {
    struct replication_tenant *tenant, *next;
    HASH_ITER (hh, self->items, tenant, next) {
        HASH_DEL(self->items, tenant);
        tenant->tenants = NULL;
        rt_timer_cancel(&tenant->retry);
        meta_records_unwatch(self->topics->storage->context.records, &tenant->watch);
        broker_topics_hold(self->topics);
        if (tenant->is_reading)
            meta_record_cancel(&tenant->op);
        else
            tenant_free(tenant);
    }
}
