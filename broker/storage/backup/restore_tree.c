#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/client/archive.h"
#include "broker/names/topic.h"
#include "broker/records/properties.h"
#include "broker/records/recovery.h"
#include "broker/storage/backup/jump.h"
#include "broker/storage/backup/restore.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/storage/offload/custody.h"
#include "meta/client/records_mount.h"
#include "proto/zookeeper/zookeeper_limit.h"

#define OFFLOAD_FOLDERS "/admin/offload-folders"

// Nodes that are not restored, because they describe the former cluster, not its data.
static const char *const left_out[] = {"/zookeeper",
                                       "/admin/backup",
                                       "/admin/ledger-instance",
                                       "/admin/offload-deletions",
                                       "/loadbalance/geminga-brokers",
                                       BACKUP_RESTORED_PATH};

struct kept_page {
    struct rt_bytes path, data;
};

// What the snapshot says about one ledger of the manifest.
struct ledger_use {
    struct managed_origin origin;  // the record of a topic that lists it
    unsigned topics;               // how many list it, without shadow topics
    bool is_settled;               // it has its node
};

struct tree {
    struct backup_restore *restore;
    const struct backup_manifest *manifest;
    struct backup_tree_sink *sink;
    struct rt_why *why;
    struct rt_arena arena;  // for one node
    struct rt_buf data;
    int64_t seconds;           // since the cut, with the margin
    struct proto_zk_acls acl;  // of new nodes: that of the topics' root
    struct rt_bytes custody;
    struct broker_recovery earlier;  // of the cluster that was backed up
    struct rt_buf pages;  // struct kept_page, in the order of their paths
    struct rt_arena page_arena;
    struct ledger_use *uses;               // for each ledger of the manifest
    char store_id[MANAGED_STORE_ID_SIZE];  // empty: the snapshot has no root of topics
};

static rt_err node_add(struct tree *self, struct rt_bytes path, struct rt_bytes data,
                       const struct proto_zk_stored_stat *stat, const struct proto_zk_acls *acl) {
    const char *chroot = self->manifest->chroot;
    if (chroot[0])
        path = rt_bytes_of(rt_arena_print(&self->arena, "%s%.*s", chroot,
                                          path.size > 1 ? (int)path.size : 0, path.data));
    return self->sink->add(self->sink, path, data, stat, acl, self->why);
}

static rt_err new_node_add(struct tree *self, const char *parent, const char *rest,
                           struct rt_bytes data, int32_t creates) {
    const int64_t zxid = (int64_t)self->manifest->zxid;
    const int64_t now_ms = (int64_t)self->restore->restored.restored_ms;
    const struct proto_zk_stored_stat stat = {.czxid = zxid,
                                              .mzxid = zxid,
                                              .pzxid = zxid,
                                              .ctime_ms = now_ms,
                                              .mtime_ms = now_ms,
                                              .creates = creates};
    return node_add(self, rt_bytes_of(rt_arena_print(&self->arena, "%s%s", parent, rest)), data,
                    &stat, &self->acl);
}

static bool is_below(struct rt_bytes path, const char *root) {
    return meta_path_is_within(path, rt_bytes_of(root));
}

static struct ledger_use *use_of(const struct tree *self, const struct backup_ledger *ledger) {
    return &self->uses[ledger - self->manifest->ledgers];
}

// TOPICS

// `info` has all rows of the topic, also those of its pages.
static void ledger_uses_record(struct tree *self, const struct backup_record *node,
                               const struct proto_ml_info *info) {
    if (!info->ledger_count || broker_record_has_property(info, BROKER_SHADOW_SOURCE)) return;
    const struct managed_origin origin = {rt_arena_text(&self->restore->arena, node->path),
                                          node->stat.version};
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct backup_ledger *ledger =
            backup_manifest_find(self->manifest, info->ledgers[i].ledger);
        if (!ledger) continue;
        use_of(self, ledger)->origin = origin;
        use_of(self, ledger)->topics++;
    }
}

static void offloads_drop(struct tree *self, struct proto_ml_info *info) {
    struct proto_ml_ledger *ledgers =
        rt_arena_zero(&self->arena, info->ledger_count + 1, sizeof(*ledgers));
    for (size_t i = 0; i < info->ledger_count; i++) {
        struct proto_ml_ledger *ledger = &ledgers[i];
        *ledger = info->ledgers[i];
        if (!backup_manifest_find(self->manifest, ledger->ledger)) continue;
        ledger->has_offload = false;
        ledger->offload = (struct proto_ml_offload){0};
    }
    info->ledgers = ledgers;
}

// PAGES of topics (broker/storage/log/pages) are rebuilt, since their ledgers are no longer
// offloaded. In the snapshot they come before the topics.

static bool is_page_of_topic(struct rt_bytes path) {
    const struct rt_bytes root = RT_BYTES_LITERAL(BROKER_PAGES_ROOT "/");
    if (!rt_bytes_starts_with(path, root) || path.size == root.size) return false;
    struct rt_bytes rest = rt_bytes_skip(path, root.size);
    return rest.data[0] != ',' && memchr(rest.data, '/', rest.size);
}

static void page_keep(struct tree *self, const struct backup_record *record) {
    const struct kept_page page = {rt_arena_copy(&self->page_arena, record->path),
                                   rt_arena_copy(&self->page_arena, record->data)};
    rt_buf_append(&self->pages, RT_BYTES(&page, sizeof(page)));
}

static int page_compare(const void *one, const void *other) {
    const struct kept_page *a = one, *b = other;
    return rt_bytes_compare(a->path, b->path);
}

static const char *page_path(struct tree *self, struct rt_bytes topic, enum broker_page_kind kind,
                             uint64_t id) {
    rt_buf_clear(&self->data);
    broker_page_path(broker_record_name(topic), kind, id, &self->data);
    return rt_arena_text(&self->arena, rt_buf_bytes(&self->data));
}

// Copies a row without its location in tiered storage, which makes up most of its bytes.
static struct proto_ml_ledger row_copy(struct rt_arena *arena, struct proto_ml_ledger row) {
    struct proto_ml_property *properties =
        rt_arena_zero(arena, row.property_count + 1, sizeof(*properties));
    for (size_t i = 0; i < row.property_count; i++)
        properties[i] = (struct proto_ml_property){rt_arena_copy(arena, row.properties[i].key),
                                                   rt_arena_copy(arena, row.properties[i].value)};
    row.properties = properties;
    row.has_offload = false;
    row.offload = (struct proto_ml_offload){0};
    return row;
}

// Marks the row as followed by a gap, unless it is marked. row_copy has reserved a slot for the
// property.
static void row_mark_before_gap(struct rt_arena *arena, struct proto_ml_ledger *copy) {
    if (broker_page_summarize(copy, 1, arena).before_gap >= 0) return;
    ((struct proto_ml_property *)copy->properties)[copy->property_count++] =
        (struct proto_ml_property){RT_BYTES_LITERAL(BROKER_BEFORE_GAP_KEY),
                                   RT_BYTES_LITERAL("true")};
}

// Returns false if the page is missing or damaged.
static bool page_rows_copy(struct tree *self, const char *path, const struct broker_page *page,
                           struct proto_ml_ledger *copies) {
    const struct kept_page wanted = {.path = rt_bytes_of(path)};
    const struct kept_page *kept =
        self->pages.size ? bsearch(&wanted, self->pages.data, self->pages.size / sizeof(wanted),
                                   sizeof(wanted), page_compare)
                         : NULL;
    struct rt_arena scratch = {0};
    struct proto_ml_info rows = {0};
    bool is_whole = kept && !broker_page_decode(kept->data, page, &scratch, &rows);
    for (size_t i = 0; is_whole && i < rows.ledger_count; i++)
        copies[i] = row_copy(&self->arena, rows.ledgers[i]);
    rt_arena_fini(&scratch);
    return is_whole;
}

// Moves the rows of all pages into the record.
static rt_err pages_flatten(struct tree *self, struct rt_bytes topic,
                            struct broker_log_record *record) {
    const struct broker_directory *directory = &record->directory;
    struct proto_ml_info *info = &record->info;
    size_t count = info->ledger_count, at = 0;
    for (size_t i = 0; i < directory->count; i++) count += directory->pages[i].count;
    struct proto_ml_ledger *all = rt_arena_zero(&self->arena, count, sizeof(*all));
    for (size_t i = 0; i < directory->count; i++) {
        const struct broker_page *page = &directory->pages[i];
        const char *path = page_path(self, topic, BROKER_PAGE_ROWS, page->id);
        bool is_lost = !page_rows_copy(self, path, page, all + at);
        if (is_lost && !self->restore->accepts_missing)
            return rt_why_set(self->why, RT_ECORRUPT, "the page %s is missing or damaged", path);
        if (is_lost)
            rt_buf_print(&self->restore->losses,
                         "%.*s lacks %" PRIu64 " entries of the ledgers %" PRId64 " to %" PRId64
                         ", whose page was missing or damaged\n",
                         (int)topic.size, (const char *)topic.data, page->entries,
                         page->first_ledger, page->last_ledger);
        else
            at += page->count;
        // A gap after the last ledger of a page may be recorded only in the directory.
        if (at && (is_lost || page->before_gap == page->last_ledger))
            row_mark_before_gap(&self->arena, &all[at - 1]);
    }
    for (size_t i = 0; i < info->ledger_count; i++) all[at++] = info->ledgers[i];
    info->ledgers = all;
    info->ledger_count = at;
    return RT_OK;
}

// Returns the largest data size that a broker can both write to this path and read back.
static size_t size_max_at(const struct tree *self, struct rt_bytes path) {
    size_t frame = self->restore->request_size_max;
    size_t overhead = PROTO_ZK_DATA_REPLY_OVERHEAD + strlen(self->manifest->chroot) + path.size;
    if (!frame || frame > PROTO_ZK_PULSAR_FRAME_SIZE_MAX) frame = PROTO_ZK_PULSAR_FRAME_SIZE_MAX;
    return frame > overhead ? frame - overhead : 0;
}

static rt_err size_check(struct tree *self, struct rt_bytes path, size_t size) {
    if (size <= size_max_at(self, path)) return RT_OK;
    return rt_why_set(self->why, RT_ETOOBIG,
                      "raise jute.maxbuffer of the metadata servers: a record of %zu bytes is too "
                      "large for them at %.*s",
                      size, (int)path.size, (const char *)path.data);
}

static rt_err pages_rebuild(struct tree *self, const struct backup_record *node,
                            struct broker_log_record *record) {
    struct broker_built_record built;
    rt_err err = RT_OK;
    broker_record_build(&record->info, BROKER_PAGE_LEDGERS, size_max_at(self, node->path),
                        broker_page_id(node->stat.version, 1), &self->arena, &built);
    for (const struct broker_built_page *page = built.pages;
         !err && page < built.pages + built.count; page++) {
        const char *path = page_path(self, node->path, page->kind, page->id);
        err = size_check(self, rt_bytes_of(path), page->stored.size);
        if (!err) err = new_node_add(self, path, "", page->stored, 0);
    }
    record->info = built.record.info;
    record->directory = built.record.directory;
    return err;
}

// THE RECORDS OF TOPICS

// Rewrites a topic's record for the restore. A record that cannot be decoded stays as it is, and
// its topic reports the damage when it is loaded.
static rt_err topic_record_rewrite(struct tree *self, const struct backup_record *node,
                                   struct rt_bytes *changed) {
    struct broker_log_record record;
    struct proto_ml_info *info = &record.info;
    if (broker_record_decode(node->data, &self->arena, &record)) {
        rt_buf_print(&self->restore->losses, "%.*s is damaged, and its topic cannot be loaded\n",
                     (int)node->path.size, (const char *)node->path.data);
        return RT_OK;
    }
    offloads_drop(self, info);
    backup_jump_topic(node->path, info, self->seconds, &self->arena);
    rt_err err = record.directory.count ? pages_flatten(self, node->path, &record) : RT_OK;
    if (err) return err;
    ledger_uses_record(self, node, info);
    if (record.directory.count) err = pages_rebuild(self, node, &record);
    broker_record_encode(&record, &(struct broker_record_codec){0}, &self->data);
    if (self->data.size > size_max_at(self, node->path))
        broker_record_encode(&record, &(struct broker_record_codec){.compression = PROTO_ML_ZSTD},
                             &self->data);
    *changed = rt_buf_bytes(&self->data);
    return err ? err : size_check(self, node->path, changed->size);
}

// THE NODES OF THE SNAPSHOT

static rt_err node_restore(struct tree *self, const struct backup_record *record) {
    const struct proto_zk_stat *seen = &record->stat;
    if (record->kind != BACKUP_RECORD_NODE || is_below(record->path, self->manifest->ledgers_root))
        return RT_OK;
    for (size_t i = 0; i < sizeof(left_out) / sizeof(left_out[0]); i++) {
        if (is_below(record->path, left_out[i])) return RT_OK;
    }
    // Skips the records of offload folders: a folder may have been lost, too, and an empty one
    // would count as an unmounted share.
    if (is_below(record->path, OFFLOAD_FOLDERS)) return RT_OK;
    if (rt_bytes_equal(record->path, RT_BYTES_LITERAL(BROKER_RECOVERY_PATH))) {
        RT_IGNORE(broker_recovery_decode(record->data, &self->earlier));  // a new one replaces it
        return RT_OK;
    }
    if (is_page_of_topic(record->path)) {
        page_keep(self, record);
        return RT_OK;
    }
    if (rt_bytes_equal(record->path, RT_BYTES_LITERAL(OFFLOAD_CUSTODY_PATH)))
        self->custody = rt_arena_copy(&self->restore->arena, record->data);
    if (rt_bytes_equal(record->path, RT_BYTES_LITERAL(BROKER_TOPICS_ROOT))) {
        self->acl = backup_acl_copy(&record->acl, &self->restore->arena);
        managed_store_id_print(self->store_id, seen->ctime_ms, seen->czxid, false);
    }
    const struct proto_zk_stored_stat stat = {
        .czxid = seen->czxid,
        .mzxid = seen->mzxid,
        .pzxid = seen->pzxid,
        .ctime_ms = seen->ctime_ms,
        .mtime_ms = seen->mtime_ms,
        .version = seen->version,
        .aversion = seen->aversion,
        .creates = (int32_t)(((uint32_t)seen->cversion + (uint32_t)seen->children) / 2)};
    struct rt_bytes data = record->data;
    rt_err err =
        broker_record_is_topic(record->path) ? topic_record_rewrite(self, record, &data) : RT_OK;
    if (err) return err;
    return node_add(self, record->path, data, &stat, &record->acl);
}

static rt_err ledger_node_add(struct tree *self, const struct backup_ledger *ledger,
                              struct proto_ledger_metadata metadata) {
    struct backup_restored *restored = &self->restore->restored;
    struct ledger_preference preference = {metadata.write_quorum, metadata.ack_quorum};
    char path[PROTO_LEDGER_PATH_SIZE];
    if (ledger_is_archived(&metadata))
        preference = backup_note_preference(ledger_archive_note(&metadata));
    backup_note_write(preference, ledger, &self->data);
    ledger_archive_metadata_set(&metadata, backup_ledger_entries(ledger), ledger->length,
                                rt_arena_copy(&self->arena, rt_buf_bytes(&self->data)),
                                &self->arena);
    rt_buf_clear(&self->data);
    proto_ledger_metadata_encode(&metadata, &self->data);
    proto_ledger_path(ledger->id, path);
    use_of(self, ledger)->is_settled = true;
    restored->ledgers++;
    restored->bytes += (uint64_t)ledger->length;
    return new_node_add(self, self->manifest->ledgers_root, path, rt_buf_bytes(&self->data), 0);
}

static rt_err ledger_restore(struct tree *self, const struct backup_record *record) {
    struct proto_ledger_metadata metadata;
    if (record->kind != BACKUP_RECORD_LEDGER) return RT_OK;
    const struct backup_ledger *ledger = backup_manifest_find(self->manifest, record->ledger);
    if (!ledger || use_of(self, ledger)->is_settled) return RT_OK;
    rt_err err = proto_ledger_metadata_decode(record->data, &self->arena, &metadata, self->why);
    if (err) return rt_why_prefix(self->why, err, "ledger %" PRId64, ledger->id);
    return ledger_node_add(self, ledger, metadata);
}

static rt_err records_visit(struct tree *self,
                            rt_err (*take)(struct tree *self, const struct backup_record *record)) {
    struct backup_snapshot_reader reader;
    struct backup_record record;
    rt_err taken = RT_OK;
    rt_err err =
        backup_snapshot_open(&reader, rt_buf_bytes(&self->restore->load.bytes), &self->restore->key,
                             self->manifest->instance, self->manifest->id, self->why);
    while (!err && !taken && !(err = backup_snapshot_next(&reader, &record, self->why))) {
        taken = take(self, &record);
        rt_arena_clear(&self->arena);
        rt_buf_clear(&self->data);
    }
    backup_snapshot_reader_fini(&reader);
    return taken ? taken : err == RT_ENOTFOUND ? RT_OK : err;
}

// NEW NODES

// Makes the metadata that a topic gives a ledger. Without the origin, the collector of orphans
// could never delete the ledger. One that several topics list gets none, since no single record can
// prove it unused.
static struct proto_ledger_metadata ledger_metadata_make(struct tree *self,
                                                         const struct ledger_use *use) {
    struct proto_ledger_metadata metadata = {.state = PROTO_LEDGER_CLOSED,
                                             .digest = PROTO_DIGEST_CRC32C,
                                             .has_ctime = true,
                                             .ctime_ms = (int64_t)self->manifest->cut_ms};
    if (use->topics != 1 || !self->store_id[0]) return metadata;
    const struct proto_ledger_custom custom[] = {
        {RT_BYTES_LITERAL("application"), RT_BYTES_LITERAL("pulsar")},
        {RT_BYTES_LITERAL("component"), RT_BYTES_LITERAL("managed-ledger")},
        {RT_BYTES_LITERAL("pulsar/managed-ledger"),
         broker_record_name(rt_bytes_of(use->origin.path))},
        managed_origin_encode(rt_bytes_of(self->store_id), use->origin, &self->arena)};
    metadata.custom = memcpy(rt_arena_alloc(&self->arena, sizeof(custom)), custom, sizeof(custom));
    metadata.custom_count = sizeof(custom) / sizeof(custom[0]);
    return metadata;
}

// Creates metadata for the ledgers that were only in tiered storage, since the snapshot has none
// for them.
static rt_err offloaded_ledgers_add(struct tree *self) {
    rt_err err = RT_OK;
    for (size_t i = 0; !err && i < self->manifest->ledger_count; i++) {
        if (!self->uses[i].is_settled)
            err = ledger_node_add(self, &self->manifest->ledgers[i],
                                  ledger_metadata_make(self, &self->uses[i]));
        rt_arena_clear(&self->arena);
        rt_buf_clear(&self->data);
    }
    return err;
}

static rt_err ledger_counter_add(struct tree *self) {
    const struct backup_manifest *manifest = self->manifest;
    const struct rt_bytes none = {0};
    uint64_t next = manifest->next_ledger;
    if (manifest->ledger_count &&
        next <= (uint64_t)manifest->ledgers[manifest->ledger_count - 1].id)
        next = (uint64_t)manifest->ledgers[manifest->ledger_count - 1].id + 1;
    self->restore->restored.ledgers_below = next;
    const struct backup_counter counter =
        backup_counter_of(backup_jump_ledger(next, self->seconds), &self->arena);
    return new_node_add(self, manifest->ledgers_root, counter.path, none, counter.creates);
}

static rt_err recovery_node_add(struct tree *self) {
    const struct backup_restored *restored = &self->restore->restored;
    const struct broker_recovery recovery =
        backup_jump_recovery(self->earlier, self->seconds, (int64_t)restored->restored_ms,
                             (int64_t)restored->ledgers_below);
    rt_buf_clear(&self->data);
    broker_recovery_encode(recovery, &self->data);
    return new_node_add(self, BROKER_RECOVERY_PATH, "", rt_buf_bytes(&self->data), 0);
}

static rt_err cluster_nodes_add(struct tree *self) {
    struct backup_restored *restored = &self->restore->restored;
    const char *root = self->manifest->ledgers_root;
    proto_layout_encode(&self->data);
    rt_err err = new_node_add(self, root, "/LAYOUT", rt_buf_bytes(&self->data), 0);
    if (!err) err = new_node_add(self, root, "/available/readonly", RT_BYTES(NULL, 0), 0);
    if (!err) err = new_node_add(self, root, "/INSTANCEID", rt_bytes_of(restored->new_instance), 0);
    if (!err) err = ledger_counter_add(self);
    if (!err) err = recovery_node_add(self);
    struct rt_bytes custody = offload_custody_of_restored(
        self->custody, rt_bytes_of(restored->instance), restored->restored_ms, &self->arena);
    if (!err) err = new_node_add(self, OFFLOAD_CUSTODY_PATH, "", custody, 0);
    // At least 1, since a broker has to delete the hold on the backup even if there are no ledgers.
    restored->ledgers_left = restored->ledgers ? restored->ledgers : 1;
    rt_buf_clear(&self->data);
    backup_restored_encode(restored, &self->data);
    return err ? err : new_node_add(self, BACKUP_RESTORED_PATH, "", rt_buf_bytes(&self->data), 0);
}

rt_err backup_restore_tree(struct backup_restore *restore, struct backup_tree_sink *sink,
                           struct rt_why *why) {
    struct backup_restored *restored = &restore->restored;
    struct tree self = {.restore = restore,
                        .manifest = &restore->manifest,
                        .sink = sink,
                        .why = why,
                        .seconds = backup_jump_seconds(restored->cut_ms, restored->restored_ms)};
    self.uses =
        rt_arena_zero(&restore->arena, restore->manifest.ledger_count + 1, sizeof(*self.uses));
    restored->ledgers = restored->bytes = 0;
    rt_buf_clear(&restore->losses);
    rt_err err = records_visit(&self, node_restore);
    if (!err) err = records_visit(&self, ledger_restore);
    if (!err) err = offloaded_ledgers_add(&self);
    if (!err) err = cluster_nodes_add(&self);
    rt_buf_fini(&self.data);
    rt_buf_fini(&self.pages);
    rt_arena_fini(&self.page_arena);
    rt_arena_fini(&self.arena);
    return err;
}
