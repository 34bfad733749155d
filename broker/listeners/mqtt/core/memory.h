// What MQTT charges to the account of a namespace's tenant (runtime/account.h).
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_CORE_MEMORY_H
#define GEMINGA_BROKER_LISTENERS_MQTT_CORE_MEMORY_H

#include "runtime/account.h"
#include "runtime/accounts/quota.h"

// The size of a per-shard or per-link buffer. It is smaller if the budget for in-flight memory is
// small.
enum { MQTT_BUFFER_SHRINK_MAX = 16 };
size_t mqtt_buffer_size(const struct rt_loop *loop, size_t standard);

// USAGES. A usage counts the bytes of many small objects on one loop. It charges the budget in
// steps, so that few changes need an atomic operation. A zeroed usage counts but charges nothing.

enum { MQTT_USAGE_STEP = 4 << 10 };

struct mqtt_usage {
    size_t bytes;  // read-only, as are all
    struct rt_budget *budget;
    struct rt_account *account;
    struct rt_charge charge;
};

// `space` is "tenant/namespace".
void mqtt_usage_open_flight_budget(struct mqtt_usage *usage, struct rt_loop *loop,
                                   struct rt_bytes space);
void mqtt_usage_open_state_budget(struct mqtt_usage *usage, struct rt_loop *loop,
                                  struct rt_bytes space);
void mqtt_usage_close(struct mqtt_usage *usage);

// These never fail, even beyond the budget.
static inline void mqtt_usage_set(struct mqtt_usage *usage, size_t bytes) {
    size_t charged = (bytes + MQTT_USAGE_STEP - 1) / MQTT_USAGE_STEP * MQTT_USAGE_STEP;
    usage->bytes = bytes;
    if (charged != usage->charge.bytes && usage->budget)
        rt_charge_set(&usage->charge, usage->budget, charged);
}

static inline void mqtt_usage_add(struct mqtt_usage *usage, size_t bytes) {
    mqtt_usage_set(usage, usage->bytes + bytes);
}

static inline void mqtt_usage_remove(struct mqtt_usage *usage, size_t bytes) {
    mqtt_usage_set(usage, usage->bytes - bytes);
}

// Changes the caller's charge against the tenant's limit of stored bytes from `*held` to `bytes`.
// The charge must be 0 before the usage closes.
static inline void mqtt_storage_hold(const struct mqtt_usage *usage, uint64_t *held,
                                     uint64_t bytes) {
    if (bytes != *held)
        rt_quota_hold(usage->account, RT_QUOTA_STORED_BYTES, (int64_t)bytes - (int64_t)*held);
    *held = bytes;
}

// RESERVES. Each kind of use, such as sessions, has a guaranteed reserve of memory
// (runtime/budget_reserve.h). So it keeps working when other uses have filled the tenant's share.
// `parts` is the number of shards or loops that divide this reserve.

size_t mqtt_assured_budget_fraction(const struct mqtt_usage *usage, size_t parts);

// Whether the usage may grow by `more`. A refusal is counted.
bool mqtt_usage_admits(const struct mqtt_usage *usage, size_t more, size_t parts);

#endif
