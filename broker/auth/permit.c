// A permit is one permission check: it reads the records of the tenant and the namespace, and
// passes them to decision.c.
#include "broker/auth/audit.h"
#include "broker/auth/auth.h"
#include "broker/auth/grant_records.h"
#include "broker/auth/owners.h"
#include "broker/auth/rule_index.h"
#include "broker/names/tenant.h"
#include "broker/records/partitions.h"
#include "broker/storage/log/shadow_record.h"
#include "runtime/log.h"

enum { SOURCES_MAX = 8 };  // of a shadow of a shadow, and so on

// A record is empty if it was only created as the parent of another one.
rt_err broker_auth_record_parse(struct rt_bytes data, json_t **record) {
    struct rt_why why = {{0}};
    *record = NULL;
    if (!data.size || !rt_json_parse(data, record, &why)) return RT_OK;
    rt_log_warn("broker", "could not read a record with permissions why=\"%s\"", why.text);
    return RT_ECORRUPT;
}

// THE AUDIT LOG

static void resource_print(const struct broker_access_request *access_request, struct rt_buf *out) {
    const struct broker_request *query = &access_request->query;
    if (query->resource <= BROKER_ON_TOPIC)
        return rt_buf_append(out, access_request->topic ? access_request->topic->full
                                                        : access_request->space);
    rt_buf_print(out, "%s ", broker_resource_name(query->resource));
    rt_buf_append(out, query->name);
    if (query->key.size) rt_buf_print(out, " ");
    rt_buf_append(out, query->key);
    rt_buf_print(out, query->name.size || query->key.size ? " in " : "of ");
    rt_buf_append(out, access_request->topic ? broker_name_namespace(access_request->topic)
                                             : access_request->space);
}

void broker_auth_audit_denial(const struct broker_auth *auth, const struct broker_asking *asking,
                              const struct broker_decision *decision, const char *protocol) {
    const struct broker_authority by = broker_auth_authority(auth);
    const struct broker_access_request *access_request = asking->access_request;
    const enum broker_operation operation = access_request->query.operation;
    const struct rt_bytes tenant = access_request->topic ? access_request->topic->tenant
                                                         : broker_tenant_of(access_request->space);
    struct rt_buf resource = {0}, detail = {0};
    char host[RT_IP_TEXT_SIZE];
    rt_ip_print(&asking->lists.host, host);
    resource_print(access_request, &resource);
    broker_decision_print(&by, asking, decision, &detail);
    rt_buf_append(&detail, RT_BYTES("", 1));
    const bool is_owned = decision->ground == BROKER_BY_CLAIM && !decision->ruling.rule;
    if ((is_owned || broker_access_shows_groups(access_request)) &&
        rt_log_allows(&by.index->log_limit, "broker"))
        rt_log_warn("broker",
                    "refused what belongs to another role role=%s resource=\"%.*s\" why=\"%s\"",
                    asking->roles[0], (int)resource.size, (const char *)resource.data,
                    (const char *)detail.data);
    const struct broker_audit_event event = {
        .kind = BROKER_AUDIT_DENIED,
        .user = asking->roles[0],
        .proxy = asking->roles[1],
        .peer = broker_host_is_known(&asking->lists.host) ? host : NULL,
        .protocol = protocol,
        .action = operation ? broker_operation_name(operation)
                            : broker_action_name(access_request->action),
        .tenant = tenant,
        .resource = rt_buf_bytes(&resource),
        .detail = (const char *)detail.data};
    broker_audit(auth, &event);
    rt_buf_fini(&resource);
    rt_buf_fini(&detail);
}

// DECIDING

static void permit_end(struct broker_permit *permit, rt_err err) {
    json_t *tenant = permit->tenant_record, *space = permit->space_record;
    rt_arena_fini(&permit->arena);
    permit->done(permit, err);
    json_decref(tenant);
    json_decref(space);
}

static void shadow_source_find(struct broker_permit *permit);

// Decides anew after each step towards a shadow topic's source, since the rules may have changed.
static void permit_decide(struct broker_permit *permit, bool may_have_source) {
    const struct broker_authority by = broker_auth_authority(permit->auth);
    const struct broker_asking asking = {{permit->roles[0], permit->roles[1]},
                                         permit->lists,
                                         permit->tenant_record,
                                         permit->space_record,
                                         &permit->access_request};
    struct broker_decision *decision = &permit->decision;
    *decision = broker_decide(&by, &asking);
    if (!decision->err && permit->source_count) {
        struct broker_asking of_source = asking;
        of_source.access_request = &(struct broker_access_request){
            .action = BROKER_CONSUME, .topic = &permit->source, .asks_only_denials = true};
        const struct broker_decision denial = broker_decide(&by, &of_source);
        if (denial.err) *decision = denial;
    }
    if (!decision->err && may_have_source && broker_may_be_denied(&by, &asking)) {
        *decision = (struct broker_decision){0};  // its rule does not outlast the turn
        return shadow_source_find(permit);
    }
    if (permit->reason) broker_decision_print(&by, &asking, decision, permit->reason);
    if (decision->err == RT_EACCESS && permit->is_audited)
        broker_auth_audit_denial(permit->auth, &asking, decision, permit->protocol);
    permit_end(permit, decision->err);
}

// THE SOURCE OF A SHADOW TOPIC is stored in its partitioned topic's record, or else in its log's
// record. The topic of a queue with x-pulsar-topic counts as a shadow of the topic named there.

static void shadow_source_apply(struct broker_permit *permit, struct rt_bytes given) {
    struct rt_buf full = {0};
    struct broker_name source = {0};
    broker_name_complete(given, &full);
    const bool is_shadow =
        given.size &&
        !broker_name_parse(rt_arena_copy(&permit->arena, rt_buf_bytes(&full)), &source);
    rt_buf_fini(&full);
    if (is_shadow) permit->source = source;
    permit->source_count += is_shadow;
    if (permit->source_count > SOURCES_MAX) return permit_end(permit, RT_ECORRUPT);
    permit_decide(permit, is_shadow);
}

static void on_managed_ledger_read(struct meta_record_op *op, rt_err err) {
    struct broker_permit *permit = rt_container_of(op, struct broker_permit, record);
    struct rt_bytes source = RT_BYTES("", 0);
    if (permit->is_canceled) return permit_end(permit, RT_ECANCELED);
    if (!err) err = shadow_origin_of_log(op->data, &permit->arena, &source);
    if (err && err != RT_ENOTFOUND) return permit_end(permit, err);
    shadow_source_apply(permit, source);
}

static void path_read(struct broker_permit *permit, struct rt_buf *path,
                      meta_record_done_fn *done) {
    const struct rt_bytes kept = rt_arena_copy(&permit->arena, rt_buf_bytes(path));
    rt_buf_fini(path);
    meta_record_read(permit->records, &permit->record, kept, &permit->arena, NULL, done);
}

static void on_partition_metadata_read(struct meta_record_op *op, rt_err err) {
    struct broker_permit *permit = rt_container_of(op, struct broker_permit, record);
    struct rt_buf text = {0};
    if (permit->is_canceled) return permit_end(permit, RT_ECANCELED);
    if (err == RT_ENOTFOUND && !broker_partitions_are_current(permit->records))
        err = RT_EUNREACHABLE;
    if (err && err != RT_ENOTFOUND) return permit_end(permit, err);
    if (!err) broker_partitions_shadow_source(op->data, -1, &text);
    if (text.size) {
        shadow_source_apply(permit, rt_buf_bytes(&text));
        return rt_buf_fini(&text);
    }
    rt_buf_print(&text, "/managed-ledgers/");
    broker_name_to_managed_ledger(&permit->source, &text);
    path_read(permit, &text, on_managed_ledger_read);
}

static void shadow_source_find(struct broker_permit *permit) {
    struct rt_buf path = {0};
    if (!permit->source_count) permit->source = *permit->access_request.topic;
    broker_partitions_path(&permit->source, &path);
    path_read(permit, &path, on_partition_metadata_read);
}

// THE RECORDS: the tenant's, then the namespace's

static void grant_record_get_cached(struct broker_permit *permit);

// Owns `record`, which is NULL after an error or if the record is empty.
static void grant_record_apply(struct broker_permit *permit, rt_err err, json_t *record) {
    if (permit->has_tenant) {
        if (err && err != RT_ENOTFOUND) return permit_end(permit, err);
        permit->space_record = record;
        return permit_decide(permit, true);
    }
    permit->has_tenant = true;
    permit->tenant_record = record;
    if (err) return permit_end(permit, err);
    if (!permit->space.size) return permit_decide(permit, true);
    permit->path = rt_arena_print(&permit->arena, "%s/%.*s", permit->path, (int)permit->space.size,
                                  (const char *)permit->space.data);
    grant_record_get_cached(permit);
}

// Looks in the cache first: another check may have parsed this version during the read.
static void on_grant_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_permit *permit = rt_container_of(op, struct broker_permit, record);
    if (permit->is_canceled) return permit_end(permit, RT_ECANCELED);
    json_t *record =
        err ? NULL
            : broker_grant_records_find(broker_auth_grant_records(permit->auth), permit->path, op);
    if (!err && !record) {
        err = broker_auth_record_parse(op->data, &record);
        broker_grants_index(record);
        if (record)
            broker_grant_records_keep(broker_auth_grant_records(permit->auth), permit->path, op,
                                      record);
    }
    grant_record_apply(permit, err, record);
}

static void grant_record_read(struct broker_permit *permit) {
    meta_record_read(permit->records, &permit->record, rt_bytes_of(permit->path), &permit->arena,
                     NULL, on_grant_record_read);
}

static void on_grant_record_version_read(struct meta_record_op *op, rt_err err) {
    struct broker_permit *permit = rt_container_of(op, struct broker_permit, record);
    if (permit->is_canceled) return permit_end(permit, RT_ECANCELED);
    json_t *record =
        err ? NULL
            : broker_grant_records_find(broker_auth_grant_records(permit->auth), permit->path, op);
    if (err || record) return grant_record_apply(permit, err, record);
    grant_record_read(permit);
}

static void grant_record_get_cached(struct broker_permit *permit) {
    if (!broker_grant_records_have(broker_auth_grant_records(permit->auth), permit->path))
        return grant_record_read(permit);
    meta_record_stat(permit->records, &permit->record, rt_bytes_of(permit->path),
                     on_grant_record_version_read);
}

void broker_permit_ask(struct broker_permit *permit, struct meta_records *records,
                       broker_permit_done_fn *done) {
    permit->records = records;
    permit->done = done;
    permit->tenant_record = permit->space_record = NULL;
    permit->has_tenant = permit->is_canceled = false;
    permit->source_count = 0;
    permit->decision = (struct broker_decision){0};
    if (permit->space.size && !permit->access_request.topic)
        permit->access_request.space =
            rt_bytes_of(rt_arena_print(&permit->arena, "%.*s/%.*s", (int)permit->tenant.size,
                                       (const char *)permit->tenant.data, (int)permit->space.size,
                                       (const char *)permit->space.data));
    permit->path = rt_arena_print(&permit->arena, "/admin/policies/%.*s", (int)permit->tenant.size,
                                  (const char *)permit->tenant.data);
    grant_record_get_cached(permit);
}

void broker_permit_cancel(struct broker_permit *permit) {
    permit->is_canceled = true;
    meta_record_cancel(&permit->record);
}
