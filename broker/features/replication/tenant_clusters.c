#include "broker/features/replication/tenant_clusters.h"

#include <string.h>

#include "broker/features/replication/policy.h"
#include "broker/records/follower.h"

struct replication_tenant {
    UT_hash_handle hh;
    struct replication_tenants *tenants;
    struct broker_follower *follower;
    struct rt_buf record;  // as it was read last; empty: there is none
    bool is_known;
    char name[];
};

// After an error, what was read before stays valid.
static void on_tenant_record_read(void *owner, const struct meta_record_op *read) {
    struct replication_tenant *tenant = owner;
    struct rt_bytes record = read ? read->data : RT_BYTES(NULL, 0);
    if (tenant->is_known && rt_bytes_equal(rt_buf_bytes(&tenant->record), record)) return;
    tenant->is_known = true;
    rt_buf_clear(&tenant->record);
    rt_buf_append(&tenant->record, record);
    tenant->tenants->changed(tenant->tenants, tenant);
}

const struct replication_tenant *replication_tenant_get(struct replication_tenants *self,
                                                        struct rt_bytes name) {
    struct replication_tenant *tenant = NULL;
    HASH_FIND(hh, self->items, name.data, name.size, tenant);
    if (tenant) return tenant;
    tenant = rt_alloc_zero(1, sizeof(*tenant) + name.size + 1);
    memcpy(tenant->name, name.data, name.size);
    tenant->tenants = self;
    HASH_ADD_KEYPTR(hh, self->items, tenant->name, name.size, tenant);
    const struct broker_follower_options options = {.loop = self->topics->loop,
                                                    .records =
                                                        self->topics->storage->context.records,
                                                    .retry = RT_RETRY_NORMAL,
                                                    .owner = tenant,
                                                    .changed = on_tenant_record_read};
    tenant->follower = broker_follower_start(&options, "/admin/policies/", tenant->name);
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
        broker_follower_stop(tenant->follower);
        rt_buf_fini(&tenant->record);
        rt_free(tenant);
    }
}
