// Erases the schemas of a topic: first the ledgers of all versions, then the locator. If it stops
// half way, it can be repeated.
#include "broker/catalog/schemas/schemas.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "meta/client/records_mount.h"

static struct broker_schema_erasing *erasing_of(struct meta_record_op *record) {
    return rt_container_of(record, struct broker_schema_erasing, record);
}

static void erase_end(struct broker_schema_erasing *op, rt_err err) {
    rt_arena_fini(&op->arena);
    op->done(op, err);
}

static void on_locator_deleted(struct meta_record_op *record, rt_err err) {
    // RT_EAGAIN counts as not found: another broker has erased the locator, and a recreated topic
    // has a new one.
    erase_end(erasing_of(record), err == RT_EAGAIN ? RT_ENOTFOUND : err);
}

static void erase_next(struct broker_schema_erasing *op);

static void on_ledger_deleted(struct ledger_op *ledger, rt_err err) {
    (void)err;  // it may be deleted already, and nothing will refer to it
    erase_next(rt_container_of(ledger, struct broker_schema_erasing, ledger));
}

static void erase_next(struct broker_schema_erasing *op) {
    if (op->at < op->locator.version_count) {
        int64_t id = op->locator.versions[op->at++].position.ledger;
        return ledger_delete(op->context->ledgers, &op->ledger, id, on_ledger_deleted);
    }
    const struct meta_record_arguments deletion = {META_RECORD_DELETE, rt_bytes_of(op->path),
                                                   .version = -1, .made_zxid = op->made_zxid};
    meta_record_change(op->context->records, &op->record, &deletion, on_locator_deleted);
}

// STAGING TOPICS. Their producers and undecided messages refer to the target's schema versions,
// even after the target was deleted as unused.

static void staging_topic_check_next(struct broker_schema_erasing *op);

static void on_staging_log_read(struct meta_record_op *record, rt_err err) {
    struct broker_schema_erasing *op = erasing_of(record);
    if (err == RT_ENOTFOUND) return staging_topic_check_next(op);
    erase_end(op, err);
}

// Appends the log path of the listed staging topic if it uses the schemas that are being erased.
static void staging_log_path_if_sharing(const struct broker_schema_erasing *op,
                                        struct rt_bytes encoded, struct rt_buf *log) {
    struct rt_buf full = {0}, path = {0};
    struct broker_name name;
    if (!broker_name_decode(encoded, &full) && !broker_name_parse(rt_buf_bytes(&full), &name) &&
        !rt_bytes_equal(name.full, rt_bytes_of(op->deleted))) {
        rt_buf_print(&path, "/schemas/");
        broker_schema_id(&name, &path);
        if (rt_bytes_equal(rt_buf_bytes(&path), rt_bytes_of(op->path))) {
            rt_buf_print(log, "/managed-ledgers/");
            broker_name_to_managed_ledger(&name, log);
        }
    }
    rt_buf_fini(&full);
    rt_buf_fini(&path);
}

static void staging_topic_check_next(struct broker_schema_erasing *op) {
    struct rt_buf log = {0};
    while (op->staging_count && !log.size)
        staging_log_path_if_sharing(op, op->staging_topics[--op->staging_count], &log);
    if (!log.size) return erase_next(op);
    meta_record_read(op->context->records, &op->record, rt_buf_bytes(&log), &op->arena, NULL,
                     on_staging_log_read);
    rt_buf_fini(&log);
}

static void on_staging_topics_listed(struct meta_record_op *record, rt_err err) {
    struct broker_schema_erasing *op = erasing_of(record);
    if (err && err != RT_ENOTFOUND) return erase_end(op, err);
    op->staging_topics = record->names;
    op->staging_count = err ? 0 : record->name_count;
    staging_topic_check_next(op);
}

// THE LOCATOR

static void on_locator_read(struct meta_record_op *record, rt_err err) {
    struct broker_schema_erasing *op = erasing_of(record);
    if (err) return erase_end(op, err);
    op->made_zxid = record->made_zxid;
    // If the locator cannot be decoded, the ledgers are unknown and stay.
    if (proto_pb_decode(&proto_schema_locator_message, record->data, &op->arena, &op->locator))
        op->locator.version_count = 0;
    if (!op->deleted) return erase_next(op);
    meta_record_list(op->context->records, &op->record, RT_BYTES_LITERAL(BROKER_HALF_LIST_PATH),
                     &op->arena, NULL, on_staging_topics_listed);
}

static void record_read(struct broker_schema_erasing *op, const char *path,
                        meta_record_done_fn *done) {
    meta_record_read(op->context->records, &op->record, rt_bytes_of(path), &op->arena, NULL, done);
}

static void erasing_init(const struct managed_context *context, struct broker_schema_erasing *op,
                         struct rt_bytes id, broker_schema_erased_fn *done) {
    *op = (struct broker_schema_erasing){.context = context, .done = done};
    op->path = rt_arena_print(&op->arena, "/schemas/%.*s", (int)id.size, (const char *)id.data);
}

void broker_schema_erase(const struct managed_context *context, struct broker_schema_erasing *op,
                         struct rt_bytes id, broker_schema_erased_fn *done) {
    erasing_init(context, op, id, done);
    record_read(op, op->path, on_locator_read);
}

// THE PERSISTENT TWIN of a non-persistent topic, or the target of a staging topic: the record of
// its partitions, then its log

static void on_sharing_topic_read(struct meta_record_op *record, rt_err err) {
    struct broker_schema_erasing *op = erasing_of(record);
    const char *log = op->twin_log;
    if (err != RT_ENOTFOUND) return erase_end(op, err);
    op->twin_log = NULL;
    record_read(op, log ? log : op->path, log ? on_sharing_topic_read : on_locator_read);
}

static void sharing_topic_find(struct broker_schema_erasing *op, struct broker_name twin) {
    struct rt_buf path = {0};
    twin.is_persistent = true;
    rt_buf_print(&path, "/managed-ledgers/");
    broker_name_to_managed_ledger(&twin, &path);
    op->twin_log = rt_arena_text(&op->arena, rt_buf_bytes(&path));
    rt_buf_clear(&path);
    broker_partitions_path(&twin, &path);
    record_read(op, rt_arena_text(&op->arena, rt_buf_bytes(&path)), on_sharing_topic_read);
    rt_buf_fini(&path);
}

void broker_schema_erase_for_topic(const struct managed_context *context,
                                   struct broker_schema_erasing *op,
                                   const struct broker_name *topic, broker_schema_erased_fn *done) {
    struct rt_buf id = {0};
    broker_schema_id(topic, &id);
    erasing_init(context, op, rt_buf_bytes(&id), done);
    rt_buf_fini(&id);
    op->deleted = rt_arena_text(&op->arena, topic->full);
    struct broker_name twin = *topic;
    if (broker_name_is_staging(topic))
        (void)broker_half_role_of(topic, &twin.local);
    else if (topic->is_persistent)
        return record_read(op, op->path, on_locator_read);
    sharing_topic_find(op, twin);
}
