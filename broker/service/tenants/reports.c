// Each broker has an ephemeral record /loadbalance/geminga-tenants/BROKER. Its numbers are varints,
// unless a size is given:
//
//   u8 version (1)
//   for each tenant with limits: size of the name, name, connections, bytes outside of topics
//   0
//   for each loaded topic of a tenant with a limit of bytes: be64 hash of the full name, bytes
//
// A report of another version, or an invalid one, counts as far as it can be read.
//
// The clients and shards of a killed broker come to the others long before its session ends. So a
// report with connections or bytes outside of topics is written in every round, and these do not
// count once it is stale, or its broker is known to be dead.
#include "broker/cluster/owners/peers.h"
#include "broker/service/tenants/state.h"

#define ROOT "/loadbalance/geminga-tenants"

// Topics that do not fit into REPORT_BYTES_MAX are counted by their records, without their open
// ledgers.
enum { VERSION = 1, EMPTY_REPORT_SIZE = 2, REPORT_BYTES_MAX = 900 << 10, HELD_BITS_MAX = 56 };
enum { STALE_PAUSES = 3 };

// Returns whether the report has statistics that go stale.
static bool report_write(const struct broker_tenant_meter *meter, struct rt_buf *report) {
    struct rt_writer w = rt_writer_into(report);
    bool goes_stale = false;
    rt_write_u8(&w, VERSION);
    for (const struct meter_tenant *at = meter->tenants; at; at = at->hh.next) {
        if (!at->account) continue;
        const int64_t connections = rt_quota_get(at->account, RT_QUOTA_CONNECTIONS).held;
        const int64_t bytes = rt_quota_get(at->account, RT_QUOTA_STORED_BYTES).held;
        goes_stale |= connections || bytes;
        rt_write_varint(&w, strlen(at->name));
        rt_write_bytes(&w, rt_bytes_of(at->name));
        rt_write_varint(&w, (uint64_t)connections);
        rt_write_varint(&w, (uint64_t)bytes);
    }
    rt_write_varint(&w, 0);
    for (const struct meter_stat *at = meter->sizes; at && report->size < REPORT_BYTES_MAX;
         at = at->hh.next) {
        rt_write_be64(&w, at->key);
        rt_write_varint(&w, at->value);
    }
    return goes_stale;
}

void meter_report_read(struct broker_tenant_meter *meter, struct rt_bytes report, bool is_stale) {
    struct rt_reader r = rt_reader_over(report);
    if (rt_read_u8(&r) != VERSION) return;
    for (uint64_t size; (size = rt_read_varint(&r));) {
        struct meter_tenant *tenant = meter_tenant_find(meter, rt_read_bytes(&r, size));
        uint64_t connections = rt_read_varint(&r), bytes = rt_read_varint(&r);
        if (rt_reader_failed(&r) || (connections | bytes) >> HELD_BITS_MAX) return;
        if (!tenant || is_stale) continue;
        meter_use_add(tenant, RT_QUOTA_CONNECTIONS, connections);
        meter_use_add(tenant, RT_QUOTA_STORED_BYTES, bytes);
    }
    while (rt_reader_left(&r)) {
        uint64_t key = rt_read_be64(&r), bytes = rt_read_varint(&r);
        if (rt_reader_failed(&r) || bytes >> HELD_BITS_MAX) return;
        meter_stat_add(&meter->sizes, &meter->arena, key, bytes);
    }
}

static struct rt_bytes path_of(struct broker_tenant_meter *meter, struct rt_bytes name) {
    rt_arena_clear(&meter->scratch);
    return rt_bytes_of(
        rt_arena_print(&meter->scratch, ROOT "/%.*s", (int)name.size, (const char *)name.data));
}

// READING THE OTHERS

// Returns whether a report has been unchanged for too long. A long gap between two reads counts as
// only one pause, since no broker can renew its report while the metadata service is unreachable.
static bool report_staleness_update(struct broker_tenant_meter *meter, struct rt_bytes name,
                                    const struct meta_record_op *read) {
    struct meter_reporter *known = NULL;
    HASH_FIND(hh, meter->reporters, name.data, name.size, known);
    const bool is_unchanged =
        known && known->made_zxid == read->made_zxid && known->version == read->version;
    if (!known) {
        known = rt_alloc_zero(1, sizeof(*known) + name.size);
        memcpy(known->name, name.data, name.size);
        HASH_ADD_KEYPTR(hh, meter->reporters, known->name, name.size, known);
    }
    const uint64_t gap_ns = meter->began_ns - known->read_ns, pause_ns = meter->pause_ns;
    known->unchanged_ns += gap_ns < pause_ns ? gap_ns : pause_ns;
    if (!is_unchanged) known->unchanged_ns = 0;
    known->made_zxid = read->made_zxid;
    known->version = read->version;
    known->read_ns = meter->began_ns;
    return is_unchanged && known->unchanged_ns >= STALE_PAUSES * pause_ns;
}

void meter_reporters_forget(struct broker_tenant_meter *meter, uint64_t before_ns) {
    struct meter_reporter *at, *next;
    HASH_ITER (hh, meter->reporters, at, next) {
        if (at->read_ns >= before_ns) continue;
        HASH_DEL(meter->reporters, at);
        rt_free(at);
    }
}

static bool is_of_dead_broker(const struct broker_service *service,
                              const struct meta_record_op *read) {
    return !service->is_closing && !broker_service_is_stopping(service) &&
           broker_liveness_is_dead(&broker_owners_peers(service->topics->owners)->liveness,
                                   read->session);
}

static void next_report_read(struct broker_tenant_meter *meter);

static void on_report_read(struct meta_record_op *op, rt_err err) {
    struct broker_tenant_meter *meter = meter_of_op(op);
    if (err && err != RT_ENOTFOUND) return meter->then(meter, err);
    const struct rt_bytes name = meter->reading.names[meter->reading.count];
    if (!err)
        meter_report_read(meter, op->data,
                          report_staleness_update(meter, name, op) ||
                              is_of_dead_broker(meter->service, op));
    next_report_read(meter);
}

static void next_report_read(struct broker_tenant_meter *meter) {
    struct meter_reading *reading = &meter->reading;
    if (meter->service->is_closing) return meter->then(meter, RT_ECANCELED);
    if (!reading->count) {
        meter_reporters_forget(meter, meter->began_ns);
        return meter->then(meter, RT_OK);
    }
    const struct rt_bytes name = reading->names[--reading->count];
    if (rt_bytes_equal(name, rt_bytes_of(meter->broker_id))) return next_report_read(meter);
    meta_record_read(broker_service_records(meter->service), &meter->op, path_of(meter, name),
                     &meter->scratch, NULL, on_report_read);
}

// WRITING THIS BROKER'S REPORT. A record from an earlier session is overwritten, and recreated once
// it is gone.

static void on_own_report_stored(struct meta_record_op *op, rt_err err) {
    struct broker_tenant_meter *meter = meter_of_op(op);
    meter->has_stats_stored = err || meter->report.size > EMPTY_REPORT_SIZE;
    if (err) rt_buf_clear(&meter->report);
    next_report_read(meter);
}

static void on_reports_listed(struct meta_record_op *op, rt_err err) {
    struct broker_tenant_meter *meter = meter_of_op(op);
    struct meta_records *records = broker_service_records(meter->service);
    const struct rt_bytes own = rt_bytes_of(meter->broker_id);
    struct rt_buf report = {0};
    bool has_own = false;
    if (meter->service->is_closing) err = RT_ECANCELED;
    if (err && err != RT_ENOTFOUND) return meter->then(meter, err);
    meter->reading = (struct meter_reading){op->names, err ? 0 : op->name_count};
    for (size_t i = 0; i < meter->reading.count; i++) has_own |= rt_bytes_equal(op->names[i], own);
    const bool goes_stale = report_write(meter, &report);
    bool is_same = rt_bytes_equal(rt_buf_bytes(&report), rt_buf_bytes(&meter->report));
    rt_buf_fini(&meter->report);
    meter->report = report;
    if (has_own && is_same && !goes_stale) return next_report_read(meter);
    if (has_own)
        meta_record_write(records, op, path_of(meter, own), rt_buf_bytes(&report), -1,
                          on_own_report_stored);
    else
        meta_record_create_ephemeral(records, op, path_of(meter, own), rt_buf_bytes(&report),
                                     on_own_report_stored);
}

void meter_reports_exchange(struct broker_tenant_meter *meter, meter_step_fn *then) {
    meter->then = then;
    meta_record_list(broker_service_records(meter->service), &meter->op, RT_BYTES_LITERAL(ROOT),
                     &meter->arena, NULL, on_reports_listed);
}
