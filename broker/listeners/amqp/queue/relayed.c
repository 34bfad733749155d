#include "broker/listeners/amqp/queue/relayed.h"

#include "runtime/digest/crc32c.h"

struct amqp_relayed {
    uint64_t key;  // the size and the checksum
    UT_hash_handle hh;
    struct rt_slice body;
    size_t refs;
};

static struct amqp_relayed *relayed_body_get_or_add(struct amqp_tenant *tenant,
                                                    struct rt_slice body) {
    const uint64_t key = (uint64_t)body.size << 32 | rt_crc32c(0, rt_slice_bytes(body));
    struct amqp_relayed *relayed;
    HASH_FIND(hh, tenant->relayed, &key, sizeof(key), relayed);
    if (relayed && rt_bytes_equal(rt_slice_bytes(relayed->body), rt_slice_bytes(body)))
        return relayed;
    relayed = RT_NEW(struct amqp_relayed);
    relayed->key = key;
    relayed->body = rt_slice_hold(body);
    HASH_ADD(hh, tenant->relayed, key, sizeof(key), relayed);
    amqp_tenant_charge(tenant, AMQP_POOL_FLIGHT, body.size);
    return relayed;
}

struct amqp_relayed *amqp_relayed_get(struct amqp_tenant *tenant, struct rt_slice body) {
    const struct amqp_relayed *last = tenant->last_relayed;
    if (!last || last->body.data != body.data)
        tenant->last_relayed = relayed_body_get_or_add(tenant, body);
    tenant->last_relayed->refs++;
    return tenant->last_relayed;
}

struct rt_slice amqp_relayed_body(const struct amqp_relayed *relayed) {
    return relayed->body;
}

void amqp_relayed_drop(struct amqp_tenant *tenant, struct amqp_relayed *relayed) {
    if (!relayed || --relayed->refs) return;
    if (tenant->last_relayed == relayed) tenant->last_relayed = NULL;
    HASH_DEL(tenant->relayed, relayed);
    amqp_tenant_release(tenant, AMQP_POOL_FLIGHT, relayed->body.size);
    rt_slice_drop(&relayed->body);
    rt_free(relayed);
}
