// Follows the list of tenants and the record of each, with watches.
#include "broker/auth/auth.h"
#include "broker/service/tenants/state.h"

#define ROOT "/admin/policies"

static void on_tenant_changed(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct meter_tenant *tenant = rt_container_of(watch, struct meter_tenant, watch);
    (void)event;
    tenant->is_outdated = true;
    tenant->meter->hurry(tenant->meter);
}

static void on_list_changed(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct broker_tenant_meter *meter =
        rt_container_of(watch, struct broker_tenant_meter, list_watch);
    (void)event;
    meter->is_list_outdated = true;
    meter->hurry(meter);
}

struct meter_tenant *meter_tenant_get_or_add(struct broker_tenant_meter *meter,
                                             struct rt_bytes name) {
    struct meter_tenant *tenant = meter_tenant_find(meter, name);
    if (tenant) return tenant;
    tenant = rt_alloc_zero(1, sizeof(*tenant) + name.size + 1);
    memcpy(tenant->name, name.data, name.size);
    tenant->meter = meter;
    tenant->watch.fired = on_tenant_changed;
    tenant->limits = broker_tenant_limits_read(NULL);
    tenant->is_outdated = true;
    HASH_ADD_KEYPTR(hh, meter->tenants, tenant->name, name.size, tenant);
    return tenant;
}

void meter_tenant_free(struct meter_tenant *tenant) {
    struct broker_tenant_meter *meter = tenant->meter;
    for (enum rt_quota_kind kind = 0; tenant->account && kind < RT_QUOTA_KINDS; kind++)
        rt_quota_set(tenant->account, kind, (struct rt_quota){.limit = RT_QUOTA_NONE});
    rt_account_drop(tenant->account);
    meta_records_unwatch(broker_service_records(meter->service), &tenant->watch);
    HASH_DEL(meter->tenants, tenant);
    rt_free(tenant);
}

// THE RECORDS

static void next_tenant_read(struct broker_tenant_meter *meter);

// An invalid record is read again only after its next change.
static void on_tenant_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_tenant_meter *meter = meter_of_op(op);
    struct meter_tenant *tenant = meter->at;
    json_t *record = NULL;
    meter->at = tenant->hh.next;
    tenant->is_outdated |= err != RT_OK;
    tenant->err = err ? err : broker_auth_record_parse(op->data, &record);
    if (!tenant->err) tenant->limits = broker_tenant_limits_read(record);
    json_decref(record);
    if (err == RT_ENOTFOUND) meter_tenant_free(tenant);
    next_tenant_read(meter);
}

// A query has to see a change that its client has just made, so that read syncs first.
static void next_tenant_read(struct broker_tenant_meter *meter) {
    while (meter->at && !meter->at->is_outdated && !meter->at->is_asked)
        meter->at = meter->at->hh.next;
    struct meter_tenant *tenant = meter->at;
    if (meter->service->is_closing) return meter->then(meter, RT_ECANCELED);
    if (!tenant) return meter->then(meter, RT_OK);
    tenant->is_outdated = false;
    rt_arena_clear(&meter->scratch);
    const char *path = rt_arena_print(&meter->scratch, ROOT "/%s", tenant->name);
    (tenant->is_asked ? meta_record_follow : meta_record_read)(
        broker_service_records(meter->service), &meter->op, rt_bytes_of(path), &meter->scratch,
        &tenant->watch, on_tenant_record_read);
}

static void records_read(struct broker_tenant_meter *meter) {
    meter->at = meter->tenants;
    next_tenant_read(meter);
}

// THE LIST

static void on_tenants_root_read(struct meta_record_op *op, rt_err err) {
    struct broker_tenant_meter *meter = meter_of_op(op);
    meter->is_list_outdated |= err != RT_ENOTFOUND;
    records_read(meter);
}

// A failed listing sets no watch, so a missing root is watched until it is created.
static void on_tenants_listed(struct meta_record_op *op, rt_err err) {
    struct broker_tenant_meter *meter = meter_of_op(op);
    if (err == RT_ENOTFOUND && !meter->service->is_closing)
        return meta_record_follow(broker_service_records(meter->service), op,
                                  RT_BYTES_LITERAL(ROOT), &meter->scratch, &meter->list_watch,
                                  on_tenants_root_read);
    meter->is_list_outdated |= err != RT_OK;
    for (size_t i = 0; !err && i < op->name_count; i++)
        (void)meter_tenant_get_or_add(meter, op->names[i]);
    records_read(meter);
}

void meter_tenants_read(struct broker_tenant_meter *meter, meter_step_fn *then) {
    meter->then = then;
    if (!meter->is_list_outdated) return records_read(meter);
    meter->is_list_outdated = false;
    meter->list_watch.fired = on_list_changed;
    meta_record_list(broker_service_records(meter->service), &meter->op, RT_BYTES_LITERAL(ROOT),
                     &meter->scratch, &meter->list_watch, on_tenants_listed);
}
