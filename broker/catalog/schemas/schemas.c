#include "broker/catalog/schemas/schemas.h"

#include <stdio.h>
#include <string.h>

#include "broker/catalog/schemas/compatibility.h"
#include "broker/catalog/schemas/schemas_internal.h"
#include "broker/names/staging_topics.h"
#include "runtime/log.h"

// NAMES

void broker_schema_id(const struct broker_name *topic, struct rt_buf *id) {
    static const char partition[] = "-partition-";
    struct rt_bytes local = topic->local;
    if (broker_name_is_staging(topic)) (void)broker_half_role_of(topic, &local);
    if (topic->partition >= 0) {
        size_t end = local.size;
        while (end && local.data[end - 1] != '-') end--;
        local.size = end - (sizeof(partition) - 1);
    }
    rt_buf_append(id, topic->tenant);
    rt_buf_append(id, RT_BYTES_LITERAL("/"));
    // Without the cluster of v1 names, as in Pulsar.
    rt_buf_append(id, broker_namespace_local(topic->space));
    rt_buf_append(id, RT_BYTES_LITERAL("/"));
    broker_name_encode(local, id);
}

// RULES

struct broker_schema_rule broker_schema_rule_of(const struct broker_settings *settings,
                                                const struct broker_name *topic) {
    bool is_system = broker_name_is_system(topic);
    enum broker_schema_strategy strategy = settings->schema_strategy;
    if (!strategy) strategy = is_system ? settings->schema_system : settings->schema_standard;
    return (struct broker_schema_rule){
        .strategy = strategy ? strategy : BROKER_SCHEMA_FULL,
        .updates = settings->updates_schemas || is_system,
        .demands = settings->demands_schemas || settings->always_demands_schemas,
        .is_in_namespace = !broker_namespace_cluster(topic->space).size};
}

// ENDING

void broker_schema_op_fini(struct broker_schema_op *op) {
    rt_arena_fini(&op->kept);
    rt_arena_fini(&op->looks);
    rt_arena_fini(&op->arena);
    rt_buf_fini(&op->bytes);
}

void schema_end(struct broker_schema_op *op, rt_err err) {
    op->schemas = op->found;
    if (err) op->count = 0;
    op->done(op, err);
}

void schema_end_with_version(struct broker_schema_op *op, int64_t version) {
    op->found = rt_arena_zero(&op->kept, 1, sizeof(*op->found));
    op->found->version = version;
    op->count = 1;
    schema_end(op, RT_OK);
}

void schema_end_with_stored_version(struct broker_schema_op *op) {
    schema_end_with_version(op, op->next.version);
}

// Ends the operation, because all necessary versions were read.
static void op_finish_after_reads(struct broker_schema_op *op) {
    if (op->kind >= SCHEMA_FIND) return schema_comparison_finish(op);
    schema_end(op, op->count ? RT_OK : RT_ENOTFOUND);
}

// READING VERSIONS, one after another

static void version_read_next(struct broker_schema_op *op);

static rt_err schema_entry_decode(struct broker_schema_op *op, struct rt_bytes bytes,
                                  struct rt_arena *arena, struct broker_schema *schema) {
    struct proto_schema_entry entry;
    struct proto_schema_info info;
    if (proto_pb_decode(&proto_schema_entry_message, rt_arena_copy(arena, bytes), arena, &entry) ||
        proto_pb_decode(&proto_schema_info_message, entry.info, arena, &info))
        return RT_ECORRUPT;
    *schema = (struct broker_schema){.version = op->locator.versions[op->at].version,
                                     .type = (enum proto_pulsar_schema_type)(info.type - 1),
                                     .definition = info.definition,
                                     .properties = info.properties,
                                     .property_count = info.property_count,
                                     .stored_ms = info.stored_ms};
    return RT_OK;
}

// A version is lost only if its ledger or entry does not exist, or with `forces`. Other errors may
// be temporary.
static bool version_is_lost(const struct broker_schema_op *op, rt_err err) {
    return err == RT_ENOTFOUND || (op->rule.forces && err != RT_ECANCELED && err != RT_ECLOSED);
}

// Removes a lost version from the list, and starts again without it.
static void lost_version_drop(struct broker_schema_op *op, rt_err err) {
    struct proto_schema_locator *locator = &op->locator;
    struct proto_schema_version *left =
        rt_arena_zero(&op->arena, locator->version_count, sizeof(*left));
    size_t count = 0;
    rt_log_warn("broker",
                "the ledger of a schema version is lost schema=%s version=%lld ledger=%lld err=%s",
                op->id, (long long)locator->versions[op->at].version,
                (long long)locator->versions[op->at].position.ledger, rt_err_name(err));
    for (size_t i = 0; i < locator->version_count; i++) {
        if (i != op->at) left[count++] = locator->versions[i];
    }
    locator->versions = left;
    locator->version_count = count;
    op->at = op->alive;
    op->count = 0;
    op->refusal = RT_OK;
    version_read_next(op);
}

static void version_read_error_handle(struct broker_schema_op *op, rt_err err) {
    if (version_is_lost(op, err)) return lost_version_drop(op, err);
    rt_why_write(&op->why, "reading version %lld of schema %s",
                 (long long)op->locator.versions[op->at].version, op->id);
    schema_end(op, err);
}

static void on_version_entry_read(struct ledger_read *read, rt_err err) {
    struct broker_schema_op *op = rt_container_of(read, struct broker_schema_op, read);
    bool compares = op->kind >= SCHEMA_FIND;  // then the version is not kept
    struct broker_schema seen, *schema = compares ? &seen : &op->found[op->count];
    if (!err)
        err = schema_entry_decode(op, rt_slice_bytes(read->entries[0].payload),
                                  compares ? &op->looks : &op->kept, schema);
    ledger_read_fini(read);
    ledger_free(op->ledger);
    if (err) return version_read_error_handle(op, err);
    if (compares && schema_compare(op, schema)) return;
    rt_arena_clear(&op->looks);
    op->count += !compares;
    op->at++;
    version_read_next(op);
}

static void on_version_ledger_opened(struct ledger_open *open, rt_err err) {
    struct broker_schema_op *op = rt_container_of(open, struct broker_schema_op, open);
    if (err) return version_read_error_handle(op, err);
    op->ledger = open->ledger;
    op->read =
        (struct ledger_read){.first = op->locator.versions[op->at].position.entry, .count_max = 1};
    ledger_read(op->ledger, &op->read, on_version_entry_read);
}

static bool version_must_be_read(const struct broker_schema_op *op, size_t at) {
    bool is_latest = at + 1 == op->locator.version_count;
    if (op->kind >= SCHEMA_FIND) return schema_is_compared(op, at);
    if (op->kind == SCHEMA_LIST) return true;
    if (op->wanted.version == BROKER_SCHEMA_LATEST) return is_latest;
    return op->locator.versions[at].version == op->wanted.version;
}

// A schema with the hash of a stored version was validated when that was stored. Others are
// validated here.
static void compare_begin(struct broker_schema_op *op) {
    rt_err err = op->kind == SCHEMA_CHECK ? RT_OK : broker_schema_validate(&op->wanted, &op->why);
    if (err) return schema_end(op, err);
    op->compares = true;
    op->at = op->alive;
    version_read_next(op);
}

static void version_read_next(struct broker_schema_op *op) {
    while (op->at < op->locator.version_count && !version_must_be_read(op, op->at)) op->at++;
    if (op->at == op->locator.version_count) {
        if (op->kind != SCHEMA_PUT || op->compares) return op_finish_after_reads(op);
        return compare_begin(op);
    }
    ledger_open(op->registry.context->ledgers, &op->open,
                op->locator.versions[op->at].position.ledger, op->registry.recipe->password,
                LEDGER_RECOVER, on_version_ledger_opened);
}

// START: reads the locator, which lists the versions

static void on_locator_read(struct meta_record_op *record, rt_err err) {
    struct broker_schema_op *op = rt_container_of(record, struct broker_schema_op, record);
    struct proto_schema_locator *locator = &op->locator;
    op->has_node = !err;
    op->node_version = record->version;
    op->node_made_zxid = record->made_zxid;
    op->alive = op->count = 0;
    op->compares = false;
    op->refusal = RT_OK;
    *locator = (struct proto_schema_locator){.latest = {.version = -1}};
    if (!err)
        err = proto_pb_decode(&proto_schema_locator_message, record->data, &op->arena, locator);
    if (err && err != RT_ENOTFOUND) {
        err = err == RT_EPROTO ? RT_ECORRUPT : err;
        rt_why_write(&op->why, "reading schema %s", op->id);
        return schema_end(op, err);
    }
    for (size_t i = 0; i < locator->version_count; i++) {
        if (!locator->versions[i].hash.size) op->alive = i + 1;
    }
    op->at = op->alive;
    op->found =
        rt_arena_zero(&op->kept, locator->version_count - op->alive + 1, sizeof(*op->found));
    if (op->kind == SCHEMA_CHECK || op->kind == SCHEMA_TEST) return compare_begin(op);
    if (op->kind != SCHEMA_DELETE) return version_read_next(op);
    if (op->alive == locator->version_count) return schema_end(op, RT_ENOTFOUND);
    schema_store(op);
}

void schema_begin(struct broker_schema_op *op) {
    rt_arena_clear(&op->arena);
    meta_record_read(op->registry.context->records, &op->record, rt_bytes_of(op->path), &op->arena,
                     NULL, on_locator_read);
}

static void op_init(const struct broker_schemas *registry, struct broker_schema_op *op,
                    struct rt_bytes id, enum schema_kind kind, broker_schema_done_fn *done) {
    *op = (struct broker_schema_op){.registry = *registry, .kind = kind, .done = done};
    op->id = rt_arena_text(&op->kept, id);
    op->path = rt_arena_print(&op->kept, "/schemas/%s", op->id);
}

void broker_schema_get(const struct broker_schemas *registry, struct broker_schema_op *op,
                       struct rt_bytes id, int64_t version, broker_schema_done_fn *done) {
    op_init(registry, op, id, SCHEMA_GET, done);
    op->wanted.version = version;
    schema_begin(op);
}

void broker_schema_list(const struct broker_schemas *registry, struct broker_schema_op *op,
                        struct rt_bytes id, broker_schema_done_fn *done) {
    op_init(registry, op, id, SCHEMA_LIST, done);
    schema_begin(op);
}

static void register_begin(const struct broker_schemas *registry, struct broker_schema_op *op,
                           struct rt_bytes id, const struct broker_schema *schema,
                           const struct broker_schema_rule *rule, enum schema_kind kind,
                           broker_schema_done_fn *done) {
    op_init(registry, op, id, kind, done);
    op->wanted = broker_schema_copy(&op->kept, schema);
    rt_sha256_of(schema->definition, op->hash);
    if (rule) op->rule = *rule;
    schema_begin(op);
}

void broker_schema_find(const struct broker_schemas *registry, struct broker_schema_op *op,
                        struct rt_bytes id, const struct broker_schema *schema,
                        broker_schema_done_fn *done) {
    register_begin(registry, op, id, schema, NULL, SCHEMA_FIND, done);
}

void broker_schema_check_consumer(const struct broker_schemas *registry,
                                  struct broker_schema_op *op, struct rt_bytes id,
                                  const struct broker_schema *schema,
                                  struct broker_schema_rule rule, broker_schema_done_fn *done) {
    register_begin(registry, op, id, schema, &rule, SCHEMA_CHECK, done);
}

void broker_schema_put_dry_run(const struct broker_schemas *registry, struct broker_schema_op *op,
                               struct rt_bytes id, const struct broker_schema *schema,
                               struct broker_schema_rule rule, broker_schema_done_fn *done) {
    register_begin(registry, op, id, schema, &rule, SCHEMA_TEST, done);
}

void broker_schema_put(const struct broker_schemas *registry, struct broker_schema_op *op,
                       struct rt_bytes id, const struct broker_schema *schema,
                       struct broker_schema_rule rule, broker_schema_done_fn *done) {
    register_begin(registry, op, id, schema, &rule, SCHEMA_PUT, done);
}

void broker_schema_restore(const struct broker_schemas *registry, struct broker_schema_op *op,
                           struct rt_bytes id, const struct broker_schema *schema,
                           broker_schema_done_fn *done) {
    const struct broker_schema_rule rule = {
        .strategy = BROKER_SCHEMA_ALWAYS, .updates = true, .is_in_namespace = true};
    register_begin(registry, op, id, schema, &rule, SCHEMA_PUT, done);
    op->is_numbered = true;
}

void broker_schema_delete(const struct broker_schemas *registry, struct broker_schema_op *op,
                          struct rt_bytes id, broker_schema_done_fn *done) {
    op_init(registry, op, id, SCHEMA_DELETE, done);
    schema_begin(op);
}
