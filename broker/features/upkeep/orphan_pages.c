// The sweep over the pages of topics' records (broker/storage/log/pages/pages.h).
#include "broker/features/upkeep/orphans.h"
#include "broker/storage/log/intent.h"
#include "broker/storage/offload/custody.h"
#include "proto/decimal.h"
#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/digest/siphash.h"
#include "runtime/log.h"

static void next_page_check(struct broker_orphans *self);

static struct broker_orphans *orphans_of(struct meta_record_op *op) {
    return rt_container_of(op, struct broker_orphans, record);
}

static void on_record_deleted(struct meta_record_op *op, rt_err err) {
    (void)err;  // the next sweep tries again
    next_page_check(orphans_of(op));
}

// ONE PAGE OR TABLE that the topic's record does not list

static struct rt_bytes policy_path(struct broker_orphans *self) {
    const struct rt_bytes folder = self->pages.folder;
    return rt_bytes_of(rt_arena_print(&self->arena, "%.*s/" MANAGED_INTENT_POLICY, (int)folder.size,
                                      (const char *)folder.data));
}

static void on_offload_policy_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    if ((err && err != RT_ENOTFOUND) || self->closed) return next_page_check(self);
    if (!err) self->objects.policy = op->data;
    broker_orphan_objects_erase(self);
}

// Keeps pages that are older than the root node of all topics, since they are the remains of lost
// metadata. Compares zxids, not times, since the pages may come from a cluster with another clock.
static void on_topics_root_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    struct broker_orphan_pages *sweep = &self->pages;
    struct broker_orphan_objects *objects = &self->objects;
    if (err || self->closed || op->made_zxid > sweep->made_zxid) return next_page_check(self);
    if (!objects->intent.ledger_count)
        return meta_record_delete(self->context->records, op, objects->path, -1, on_record_deleted);
    objects->topic_path = sweep->topic_path;
    objects->go_on = next_page_check;
    meta_record_read(self->context->records, op, policy_path(self), &self->arena, NULL,
                     on_offload_policy_read);
}

// Whether it is certain that no later write of the topic's record will list the page.
static bool is_page_abandoned(const struct broker_orphan_pages *sweep, int64_t made_zxid) {
    return !sweep->has_topic || sweep->topic_made_zxid > made_zxid ||
           sweep->topic_version > broker_page_id_version(sweep->id);
}

static void topics_root_stat(struct broker_orphans *self) {
    meta_record_stat(self->context->records, &self->record, RT_BYTES_LITERAL(BROKER_TOPICS_ROOT),
                     on_topics_root_read);
}

// Pages of version 0 were imported from another installation's objects. If the import was
// interrupted, no record has listed them, and the next attempt needs their objects. So objects are
// deleted only if the folder's data, one line per page ever listed, has the page.
static void on_page_folder_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    const struct rt_bytes name = rt_bytes_skip(self->objects.path, self->pages.folder.size + 1);
    bool was_named = false;
    if (err || self->closed) return next_page_check(self);
    for (struct rt_bytes lines = op->data; lines.size && !was_named;)
        was_named = rt_bytes_equal(proto_text_take(&lines, '\n'), name);
    if (!was_named) self->objects.intent = (struct proto_ml_info){0};
    topics_root_stat(self);
}

static void on_page_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    struct broker_orphan_pages *sweep = &self->pages;
    struct broker_orphan_objects *objects = &self->objects;
    if (err || self->closed || !is_page_abandoned(sweep, op->made_zxid) ||
        !broker_suspects_add(&sweep->suspects, (int64_t)rt_siphash(0, 0, objects->path)))
        return next_page_check(self);
    bool is_intent = sweep->kind == BROKER_PAGE_ROWS;
    if (is_intent && broker_page_decode(op->data, NULL, &self->arena, &objects->intent)) {
        rt_log_warn("orphans", "a page that no topic names is damaged, and stays record=%.*s",
                    (int)objects->path.size, (const char *)objects->path.data);
        return next_page_check(self);
    }
    sweep->made_zxid = op->made_zxid;
    if (!is_intent || broker_page_id_version(sweep->id) != 0) return topics_root_stat(self);
    meta_record_follow(self->context->records, op, sweep->folder, &self->arena, NULL,
                       on_page_folder_read);
}

// ONE FOLDER. Its topic's record is read after its children.

static void on_kept_guard_verdict(struct broker_kept_guard *guard, bool spares) {
    struct broker_orphans *self = rt_container_of(guard, struct broker_orphans, guard);
    if (spares) self->pages.children.count = 0;
    next_page_check(self);
}

static void on_topic_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    struct broker_orphan_pages *sweep = &self->pages;
    struct broker_log_record record = {0};
    sweep->has_topic = !err;
    sweep->topic_version = op->version;
    sweep->topic_made_zxid = op->made_zxid;
    if (!err) err = broker_record_decode(op->data, &sweep->folder_arena, &record);
    if (err && err != RT_ENOTFOUND) sweep->children.count = 0;
    sweep->directory = record.directory;
    if (self->closed) return next_page_check(self);
    broker_kept_guard_check(&self->guard, sweep->topic_path, true, on_kept_guard_verdict);
}

static void on_page_folder_listed(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    struct broker_orphan_pages *sweep = &self->pages;
    struct meta_records *records = self->context->records;
    if (err || self->closed) return next_page_check(self);
    if (!op->name_count)
        return meta_record_delete(records, op, sweep->folder, -1, on_record_deleted);
    if (op->name_count == 1 && rt_bytes_equal(op->names[0], rt_bytes_of(MANAGED_INTENT_POLICY)))
        return meta_record_delete(records, op, policy_path(self), -1, on_record_deleted);
    sweep->children = (struct broker_orphan_names){op->names, op->name_count};
    meta_record_follow(records, op, rt_bytes_of(sweep->topic_path), &sweep->folder_arena, NULL,
                       on_topic_record_read);
}

// Returns false if the folder is not that of a topic.
static bool folder_list(struct broker_orphans *self) {
    struct broker_orphan_pages *sweep = &self->pages;
    struct rt_buf name = {0};
    rt_arena_clear(&sweep->folder_arena);
    broker_pages_folder_parse(sweep->folders.items[sweep->folders.count - 1], &name);
    sweep->topic_path = broker_record_path(rt_buf_bytes(&name), &sweep->folder_arena);
    rt_buf_fini(&name);
    sweep->folder = rt_bytes_of(broker_orphan_path_pop(
        &sweep->folder_arena, RT_BYTES_LITERAL(BROKER_PAGES_ROOT), &sweep->folders));
    if (proto_zk_path_check(rt_bytes_of(sweep->topic_path))) return false;
    meta_record_list(self->context->records, &self->record, sweep->folder, &sweep->folder_arena,
                     NULL, on_page_folder_listed);
    return true;
}

// THE SWEEP

// Returns false if the topic's record lists the child, or it is neither a page nor a table.
static bool unused_page_read(struct broker_orphans *self) {
    struct broker_orphan_pages *sweep = &self->pages;
    struct rt_bytes child = sweep->children.items[sweep->children.count - 1];
    const char *path = broker_orphan_path_pop(&self->arena, sweep->folder, &sweep->children);
    if (!broker_page_name_parse(child, &sweep->kind, &sweep->id) ||
        broker_directory_has_id(&sweep->directory, sweep->id))
        return false;
    self->objects = (struct broker_orphan_objects){.path = rt_bytes_of(path)};
    meta_record_read(self->context->records, &self->record, self->objects.path, &self->arena, NULL,
                     on_page_read);
    return true;
}

static void next_page_check(struct broker_orphans *self) {
    struct broker_orphan_pages *sweep = &self->pages;
    self->awaits = BROKER_ORPHANS_AT_RECORD;
    while (!self->closed && (sweep->children.count || sweep->folders.count)) {
        rt_arena_clear(&self->arena);
        if (sweep->children.count ? unused_page_read(self) : folder_list(self)) return;
    }
    rt_arena_fini(&sweep->listing);
    rt_arena_fini(&sweep->folder_arena);
    broker_suspects_end_sweep(&sweep->suspects);
    self->swept(self);
}

static void on_page_folders_listed(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    self->pages.folders = (struct broker_orphan_names){op->names, err ? 0 : op->name_count};
    next_page_check(self);
}

void broker_orphan_pages_sweep(struct broker_orphans *self) {
    self->pages = (struct broker_orphan_pages){.suspects = self->pages.suspects};
    if (offload_custody_is_denied(self->context->offload)) return next_page_check(self);
    self->awaits = BROKER_ORPHANS_AT_RECORD;
    meta_record_list(self->context->records, &self->record, RT_BYTES_LITERAL(BROKER_PAGES_ROOT),
                     &self->pages.listing, NULL, on_page_folders_listed);
}
