// Stores a version: writes a ledger with one entry, then adds its position to the locator.
#include <string.h>

#include "broker/catalog/schemas/schemas_internal.h"
#include "broker/storage/log/origin.h"
#include "meta/client/records_mount.h"

// ERRORS. A ledger that no locator refers to is deleted. If that fails, it stays on the bookies.

static void on_unused_ledger_deleted(struct ledger_op *close, rt_err err) {
    struct broker_schema_op *op = rt_container_of(close, struct broker_schema_op, close);
    (void)err;  // nothing refers to the ledger
    if (op->err == RT_EEXIST || op->err == RT_EAGAIN) return schema_begin(op);
    rt_why_write(&op->why, "storing a version of schema %s", op->id);
    schema_end(op, op->err);
}

static void store_abort(struct broker_schema_op *op, rt_err err) {
    op->err = err;
    ledger_delete(op->registry.context->ledgers, &op->close, op->next.position.ledger,
                  on_unused_ledger_deleted);
}

// THE LOCATOR

// Only these errors prove that the locator does not refer to the new ledger. After any other error
// it may do so, and the ledger is kept.
static bool is_refused(rt_err err) {
    return err == RT_EEXIST || err == RT_EAGAIN || err == RT_ETOOBIG;
}

static void on_locator_written(struct meta_record_op *record, rt_err err) {
    struct broker_schema_op *op = rt_container_of(record, struct broker_schema_op, record);
    if (err == RT_ENOTFOUND) err = RT_EAGAIN;  // the schema was erased meanwhile
    if (!err) return schema_end_with_stored_version(op);
    if (is_refused(err)) return store_abort(op, err);
    rt_why_write(&op->why, "cannot tell whether a version of schema %s was stored", op->id);
    schema_end(op, err);
}

static void locator_add_version(struct broker_schema_op *op) {
    struct meta_records *records = op->registry.context->records;
    struct rt_bytes path = rt_bytes_of(op->path);
    size_t count = op->locator.version_count;
    struct proto_schema_version *versions = rt_arena_zero(&op->arena, count + 1, sizeof(*versions));
    if (count) memcpy(versions, op->locator.versions, count * sizeof(*versions));
    versions[count] = op->next;
    const struct proto_schema_locator locator = {
        .latest = op->next, .versions = versions, .version_count = count + 1};
    struct rt_writer w = rt_writer_into(&op->bytes);
    rt_buf_clear(&op->bytes);
    proto_pb_encode(&proto_schema_locator_message, &locator, &w);
    const struct meta_record_arguments change = {
        op->has_node ? META_RECORD_WRITE : META_RECORD_CREATE, path, rt_buf_bytes(&op->bytes),
        op->node_version, .made_zxid = op->node_made_zxid};
    meta_record_change(records, &op->record, &change, on_locator_written);
}

// THE LEDGER

static void on_ledger_closed(struct ledger_op *close, rt_err err) {
    struct broker_schema_op *op = rt_container_of(close, struct broker_schema_op, close);
    ledger_free(op->ledger);
    if (err) return store_abort(op, err);
    locator_add_version(op);
}

static void on_entry_added(struct ledger_add *add, rt_err err) {
    struct broker_schema_op *op = rt_container_of(add, struct broker_schema_op, add);
    if (err) {
        ledger_free(op->ledger);
        return store_abort(op, err);
    }
    op->next.position.entry = add->entry;
    ledger_close(op->ledger, &op->close, on_ledger_closed);
}

static void entry_encode(struct broker_schema_op *op) {
    const struct broker_schema *schema = &op->wanted;
    bool deletes = op->kind == SCHEMA_DELETE;
    struct rt_loop *loop = op->registry.context->loop;
    const struct proto_schema_info info = {
        .id = rt_bytes_of(op->id),
        .type = (int32_t)schema->type + 1,
        .definition = schema->definition,
        .stored_ms = (int64_t)(rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS),
        .is_deleted = deletes,
        .properties = schema->properties,
        .property_count = schema->property_count};
    // As in Pulsar, the first version lists itself, although its position is not known yet.
    const struct proto_schema_version itself = {
        .version = 0, .position = {-1, -1}, .hash = op->next.hash};
    struct rt_buf encoded = {0};
    struct rt_writer inner = rt_writer_into(&encoded), w = rt_writer_into(&op->bytes);
    proto_pb_encode(&proto_schema_info_message, &info, &inner);
    const struct proto_schema_entry entry = {
        .info = rt_buf_bytes(&encoded),
        .versions = op->has_node ? op->locator.versions : &itself,
        .version_count = op->has_node ? op->locator.version_count : 1};
    rt_buf_clear(&op->bytes);
    proto_pb_encode(&proto_schema_entry_message, &entry, &w);
    rt_buf_fini(&encoded);
}

static void on_ledger_created(struct ledger_open *open, rt_err err) {
    struct broker_schema_op *op = rt_container_of(open, struct broker_schema_op, open);
    if (err) {
        rt_why_write(&op->why, "creating a ledger for schema %s", op->id);
        return schema_end(op, err);
    }
    op->ledger = open->ledger;
    op->next.position.ledger = ledger_id(op->ledger);
    entry_encode(op);
    struct rt_slice payload =
        rt_slice_copy(rt_loop_slabs(op->registry.context->loop), NULL, rt_buf_bytes(&op->bytes));
    err = ledger_append(op->ledger, &op->add, payload, on_entry_added);
    rt_slice_drop(&payload);
    if (!err) return;
    ledger_free(op->ledger);
    store_abort(op, err);
}

void schema_store(struct broker_schema_op *op) {
    const struct proto_ledger_custom custom[] = {
        {RT_BYTES_LITERAL("application"), RT_BYTES_LITERAL("pulsar")},
        {RT_BYTES_LITERAL("component"), RT_BYTES_LITERAL("schema")},
        {RT_BYTES_LITERAL("pulsar/schemaId"), rt_bytes_of(op->id)}};
    const int32_t first =
        op->rule.is_in_namespace ? MANAGED_ORIGIN_NO_RECORD : MANAGED_ORIGIN_ANY_VERSION;
    const struct managed_origin origin = {op->path, op->has_node ? op->node_version : first};
    size_t hash_size = op->kind == SCHEMA_DELETE ? 0 : sizeof(op->hash);
    op->next = (struct proto_schema_version){.version = op->locator.latest.version + 1,
                                             .hash = RT_BYTES(op->hash, hash_size)};
    if (op->is_numbered && op->wanted.version > op->next.version)
        op->next.version = op->wanted.version;
    managed_origin_create(op->registry.context->ledgers, &op->open, *op->registry.recipe, custom,
                          sizeof(custom) / sizeof(custom[0]), origin, on_ledger_created);
}
