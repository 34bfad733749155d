// The meter and the steps of its rounds. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_TENANTS_STATE_H
#define GEMINGA_BROKER_SERVICE_TENANTS_STATE_H

#include "bookie/client/ledger_store.h"
#include "broker/service/tenants/meter.h"
#include "broker/topic/topic.h"
#include "runtime/digest/siphash.h"

struct meter_tenant {
    UT_hash_handle hh;
    struct broker_tenant_meter *meter;
    struct meta_client_watch watch;
    struct broker_tenant_amounts limits;
    struct rt_account *account;  // NULL: it has no limit, and was not asked for in this round
    bool is_outdated;            // its record has to be read
    bool is_full;                // it was at its limit of stored bytes after the last round
    // Reservations for new topics expire at the end of a measurement that began at least a second
    // after them.
    int64_t lapsing_claims;
    uint64_t lapsing_ns;

    bool is_asked;                      // Of the round from here.
    rt_err err;                         // of reading its record
    struct broker_tenant_amounts used;  // without what its account holds
    char name[];
};

// A number for a topic, by the hash of its full name. Items live in the arena of the round.
struct meter_stat {
    UT_hash_handle hh;
    uint64_t key, value;
};

// The report of another broker, as it was last read.
struct meter_reporter {
    UT_hash_handle hh;
    int64_t made_zxid;
    int32_t version;
    uint64_t read_ns;       // the beginning of that round
    uint64_t unchanged_ns;  // without the time in which it could not be read
    char name[];
};

// A step calls this once when it has ended, perhaps before it returns. It ends soon after the
// service has begun to close.
typedef void meter_step_fn(struct broker_tenant_meter *meter, rt_err err);

struct broker_tenant_meter {
    struct broker_service *service;
    struct broker_service_hook hook;
    struct meter_tenant *tenants;  // uthash by name
    struct meta_client_watch list_watch;
    bool is_list_outdated;
    struct rt_list queries, answering;  // for the next round, and of this one
    struct rt_timer timer;
    uint64_t pause_ns;                                 // before the last round
    void (*hurry)(struct broker_tenant_meter *meter);  // asks for a round
    bool is_in_round, is_hurried;
    char *broker_id;
    struct rt_buf report;     // as this broker has stored it
    bool has_stats_stored;    // the stored report may have statistics, which further rounds replace
    struct meter_reporter *reporters;  // uthash by name

    uint64_t began_ns;  // Of the round from here.
    meter_step_fn *then;
    struct meter_tenant *at;
    struct meter_stat *sizes;  // the bytes of the topics that some broker has loaded
    struct meta_record_op op;
    struct ledger_store_op ledger_op;
    struct rt_arena arena, scratch;  // `scratch` is for one operation
    struct meter_visit {
        struct rt_task task;
        struct broker_walk walk;
        unsigned index;
        rt_err err;
    } visit;
    struct meter_reading {
        const struct rt_bytes *names;
        size_t count;
    } reading;
    struct meter_path *paths;         // that the walk over a tenant's records has yet to read
    struct meter_stat *partitions;    // of that tenant's partitioned topics
};

static inline struct broker_tenant_meter *meter_of_op(struct meta_record_op *op) {
    return rt_container_of(op, struct broker_tenant_meter, op);
}

static inline struct meter_tenant *meter_tenant_find(const struct broker_tenant_meter *meter,
                                                     struct rt_bytes name) {
    struct meter_tenant *tenant = NULL;
    if (name.size) HASH_FIND(hh, meter->tenants, name.data, name.size, tenant);
    return tenant;
}

static inline bool meter_measures(const struct meter_tenant *tenant, enum rt_quota_kind kind) {
    return tenant->is_asked || tenant->limits.of[kind] != RT_QUOTA_NONE;
}

// Adds to the tenant's use. The amount comes from a record or a report, so the sum is capped far
// below overflow.
static inline void meter_use_add(struct meter_tenant *tenant, enum rt_quota_kind kind,
                                 uint64_t amount) {
    const uint64_t room = (uint64_t)(INT64_MAX / 2 - tenant->used.of[kind]);
    tenant->used.of[kind] += (int64_t)(amount < room ? amount : room);
}

static inline uint64_t meter_key_of(struct rt_bytes full_name) {
    return rt_siphash(0, 0, full_name);
}

static inline struct meter_stat *meter_stat_find(struct meter_stat *all, uint64_t key) {
    struct meter_stat *statistic = NULL;
    HASH_FIND(hh, all, &key, sizeof(key), statistic);
    return statistic;
}

// Adds a value, unless the key has one already.
static inline void meter_stat_add(struct meter_stat **all, struct rt_arena *arena, uint64_t key,
                                  uint64_t value) {
    if (meter_stat_find(*all, key)) return;
    struct meter_stat *statistic = rt_arena_alloc(arena, sizeof(*statistic));
    *statistic = (struct meter_stat){.key = key, .value = value};
    HASH_ADD(hh, *all, key, sizeof(statistic->key), statistic);
}

// tenant_list.c. meter_tenant_get_or_add finds or adds a tenant. meter_tenant_free ends one, whose
// limits then no longer apply.
struct meter_tenant *meter_tenant_get_or_add(struct broker_tenant_meter *meter,
                                             struct rt_bytes name);
void meter_tenant_free(struct meter_tenant *tenant);

// reports.c. Adds a report to the statistics of the round. Of a stale report only the topics are
// added.
void meter_report_read(struct broker_tenant_meter *meter, struct rt_bytes report, bool is_stale);
// Forgets the brokers whose report was last read before that time.
void meter_reporters_forget(struct broker_tenant_meter *meter, uint64_t before_ns);

// THE STEPS, in their order
void meter_tenants_read(struct broker_tenant_meter *meter, meter_step_fn *then);
void meter_loops_visit(struct broker_tenant_meter *meter, meter_step_fn *then);
void meter_reports_exchange(struct broker_tenant_meter *meter, meter_step_fn *then);
void meter_records_walk(struct broker_tenant_meter *meter, meter_step_fn *then);  // of `at`

#endif
