#include "broker/cluster/owners/rule_records.h"

#include "runtime/log.h"
#include "runtime/backoff.h"

static void read_all(struct broker_rule_records *records);

// Ends a round of reading the records, which is complete or has failed.
static void read_end(struct broker_rule_records *records, rt_err err) {
    struct broker_isolation *isolation = records->isolation;
    json_t *domains = records->domains;
    bool is_over = !err && !records->reads_again && !records->closed;
    records->is_busy = false;
    records->isolation = NULL;
    records->domains = NULL;
    if (is_over) {
        records->is_current = true;
        return records->changed(records, isolation, domains);
    }
    broker_isolation_free(isolation);
    json_decref(domains);
    if (records->closed) {
        rt_arena_fini(&records->arena);
        return rt_defer(records->loop, records->closed);
    }
    if (records->reads_again) return read_all(records);
    rt_timer_retry(&records->retry, RT_RETRY_NORMAL);
}

static void record_parse(const struct meta_record_op *op, const char *what, json_t **record) {
    if (op->data.size && rt_json_parse(op->data, record, NULL))
        rt_log_warn("broker", "a record cannot be read, and has no effect record=%s", what);
}

// FAILURE DOMAINS: a record for each, with the ids of its brokers

static void failure_domain_read_next(struct broker_rule_records *records);

static void on_failure_domain_read(struct meta_record_op *op, rt_err err) {
    struct broker_rule_records *records = rt_container_of(op, struct broker_rule_records, op);
    struct rt_bytes name = records->names[records->name++];
    json_t *record = NULL, *id;
    size_t i;
    if (err && err != RT_ENOTFOUND) return read_end(records, err);
    if (!err) record_parse(op, "failureDomain", &record);
    json_array_foreach(json_object_get(record, "brokers"), i, id) {
        if (json_is_string(id))
            json_object_set_new(records->domains, json_string_value(id),
                                json_stringn((const char *)name.data, name.size));
    }
    json_decref(record);
    failure_domain_read_next(records);
}

static void failure_domain_read_next(struct broker_rule_records *records) {
    if (records->name == records->name_count) return read_end(records, RT_OK);
    struct rt_bytes name = records->names[records->name];
    const char *path = rt_arena_print(&records->arena, "/admin/clusters/%s/failureDomain/%.*s",
                                      records->cluster, (int)name.size, (const char *)name.data);
    meta_record_read(records->access->records, &records->op, rt_bytes_of(path), &records->arena,
                     &records->watch, on_failure_domain_read);
}

static void on_failure_domains_listed(struct meta_record_op *op, rt_err err) {
    struct broker_rule_records *records = rt_container_of(op, struct broker_rule_records, op);
    if (err && err != RT_ENOTFOUND) return read_end(records, err);
    records->names = op->names;
    records->name_count = err ? 0 : op->name_count;
    records->name = 0;
    failure_domain_read_next(records);
}

static const char *domains_path(struct broker_rule_records *records) {
    return rt_arena_print(&records->arena, "/admin/clusters/%s/failureDomain", records->cluster);
}

// Lists the domains if their parent exists. The parent was read first, because only a read can
// watch a missing record.
static void on_domains_parent_read(struct meta_record_op *op, rt_err err) {
    struct broker_rule_records *records = rt_container_of(op, struct broker_rule_records, op);
    if (err) return read_end(records, err == RT_ENOTFOUND ? RT_OK : err);
    meta_record_list(records->access->records, op, rt_bytes_of(domains_path(records)),
                     &records->arena, &records->watch, on_failure_domains_listed);
}

// ISOLATION POLICIES

static void on_isolation_policies_read(struct meta_record_op *op, rt_err err) {
    struct broker_rule_records *records = rt_container_of(op, struct broker_rule_records, op);
    json_t *record = NULL;
    if (err && err != RT_ENOTFOUND) return read_end(records, err);
    if (!err) record_parse(op, "namespaceIsolationPolicies", &record);
    records->isolation = broker_isolation_open(record);
    json_decref(record);
    if (!records->uses_domains) return read_end(records, RT_OK);
    records->domains = json_object();
    meta_record_follow(records->access->records, op, rt_bytes_of(domains_path(records)),
                       &records->arena, &records->watch, on_domains_parent_read);
}

static void read_all(struct broker_rule_records *records) {
    records->is_busy = true;
    records->reads_again = false;
    meta_records_unwatch(records->access->records, &records->watch);
    rt_arena_clear(&records->arena);
    const char *path = rt_arena_print(
        &records->arena, "/admin/clusters/%s/namespaceIsolationPolicies", records->cluster);
    meta_record_follow(records->access->records, &records->op, rt_bytes_of(path), &records->arena,
                       &records->watch, on_isolation_policies_read);
}

static void on_watch_event(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct broker_rule_records *records = rt_container_of(watch, struct broker_rule_records, watch);
    (void)event;
    records->is_current = false;
    if (records->closed) return;
    records->reads_again = records->is_busy;
    rt_timer_cancel(&records->retry);
    if (!records->is_busy) read_all(records);
}

static void retry_fire(struct rt_timer *timer) {
    read_all(rt_container_of(timer, struct broker_rule_records, retry));
}

// OPENING AND CLOSING

void broker_rule_records_open(struct broker_rule_records *records, struct rt_loop *loop,
                              struct ledger_access *access) {
    records->loop = loop;
    records->access = access;
    records->watch.fired = on_watch_event;
    rt_timer_init(&records->retry, loop, retry_fire, "broker.rule_records");
    read_all(records);
}

void broker_rule_records_close(struct broker_rule_records *records, struct rt_task *closed) {
    records->closed = closed;
    meta_records_unwatch(records->access->records, &records->watch);
    rt_timer_cancel(&records->retry);
    if (records->is_busy) return meta_record_cancel(&records->op);
    rt_arena_fini(&records->arena);
    rt_defer(records->loop, closed);
}
