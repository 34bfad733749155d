// Another broker's report of what tenants use. However many brokers report, no sum overflows.
#include <assert.h>

#include "broker/service/tenants/state.h"
#include "tests/fuzz/fuzz.h"

// Returns the use of the tenant "shop" after so many brokers have made the report.
static struct broker_tenant_amounts use_of(struct rt_bytes report, unsigned brokers,
                                           bool is_stale) {
    struct broker_tenant_meter meter = {0};
    struct meter_tenant *tenant = rt_alloc_zero(1, sizeof(*tenant) + sizeof("shop"));
    memcpy(tenant->name, "shop", sizeof("shop"));
    HASH_ADD_KEYPTR(hh, meter.tenants, tenant->name, strlen(tenant->name), tenant);
    while (brokers--) meter_report_read(&meter, report, is_stale);
    for (const struct meter_stat *at = meter.sizes; at; at = at->hh.next)
        meter_use_add(tenant, RT_QUOTA_STORED_BYTES, at->value);
    const struct broker_tenant_amounts used = tenant->used;
    HASH_CLEAR(hh, meter.sizes);
    HASH_CLEAR(hh, meter.tenants);
    rt_arena_fini(&meter.arena);
    rt_free(tenant);
    return used;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct rt_bytes report = RT_BYTES(data, size);
    const struct broker_tenant_amounts one = use_of(report, 1, false);
    const struct broker_tenant_amounts many = use_of(report, 40, false);
    const struct broker_tenant_amounts stale = use_of(report, 1, true);
    for (size_t kind = 0; kind < RT_QUOTA_KINDS; kind++)
        assert(one.of[kind] >= 0 && one.of[kind] <= many.of[kind] &&
               many.of[kind] <= INT64_MAX / 2);
    assert(!many.of[RT_QUOTA_TOPICS] && !stale.of[RT_QUOTA_CONNECTIONS]);
    assert(stale.of[RT_QUOTA_STORED_BYTES] <= one.of[RT_QUOTA_STORED_BYTES]);
    return 0;
}
