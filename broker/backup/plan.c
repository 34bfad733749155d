#include "broker/backup/plan.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/names/internal_clients.h"
#include "broker/names/topic.h"
#include "broker/records/properties.h"
#include "broker/storage/log/kept/kept.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/types/pulsar_codes.h"
#include "meta/client/records_mount.h"
#include "proto/pulsar/schema_records.h"

#define TOPICS "/managed-ledgers/"
#define SIDE_LOGS "/side-logs/"
#define SCHEMAS "/schemas/"

// A pack is sparse if less than 1/SPARSE_SHARE of it is still needed. Data copied out of sparse
// packs adds at most 1/SPARSE_SHARE to an upload's new bytes.
enum { SPARSE_SHARE = 10 };

// One mention of a ledger in the metadata: its own node, or a topic's record.
struct mention {
    int64_t id;
    const struct backup_node *node;
    const struct proto_ml_ledger *offloaded;
    const char *topic;
    bool is_named;          // by a topic
    const char *needed_by;  // the path of a record that cannot do without the ledger, or NULL
};

struct planning {
    struct backup_plan *plan;
    struct rt_buf nodes;     // const struct backup_node *: those of the snapshot
    struct rt_buf mentions;  // struct mention
    struct rt_buf jobs;      // struct backup_job, one for each ledger
    struct rt_arena scratch, page_scratch;
    struct rt_why *why;
    const char *owner;  // the record whose rows are being noted; NULL: a shadow topic
};

// Compares structs that begin with an id.
static int id_compare(const void *a, const void *b) {
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static void sort(struct rt_buf *items, size_t size, int (*compare)(const void *, const void *)) {
    if (items->size) qsort(items->data, items->size / size, size, compare);
}

// THE NODES

static bool is_topic(const char *path) {
    const struct rt_bytes domain = RT_BYTES_LITERAL("/persistent");
    size_t size = (size_t)(strrchr(path, '/') - path);
    return strncmp(path, TOPICS, strlen(TOPICS)) == 0 && size > domain.size &&
           memcmp(path + size - domain.size, domain.data, domain.size) == 0;
}

// Records the ledgers that a topic's record or page lists. They must exist: a ledger is created
// before it is listed, and deleted only after it is unlisted. Only a shadow topic lists ledgers
// that its source has deleted.
static void topic_ledgers_collect(struct planning *self, const char *name,
                                  const struct proto_ml_info *rows) {
    struct rt_arena *arena = &self->plan->arena;
    const char *topic = NULL;
    for (size_t i = 0; i < rows->ledger_count; i++) {
        const struct proto_ml_ledger *ledger = &rows->ledgers[i];
        struct mention mention = {.id = ledger->ledger, .is_named = true};
        if (ledger->ledger >= 0 && (ledger->entries > 0 || !ledger->closed_ms))
            mention.needed_by = self->owner;
        if (ledger->has_offload && ledger->offload.complete && ledger->ledger >= 0) {
            struct proto_ml_ledger *copy = rt_arena_alloc(arena, sizeof(*copy));
            *copy = managed_source_copy(arena, ledger);
            copy->entries = ledger->entries;
            copy->size = ledger->size;
            if (!topic) topic = rt_arena_text(arena, rt_bytes_of(name));
            mention.offloaded = copy;
            mention.topic = topic;
        }
        rt_buf_append(&self->mentions, RT_BYTES(&mention, sizeof(mention)));
    }
}

static void lost_ledger_list_record(struct backup_plan *plan, const char *kind, const char *path,
                                    bool exists) {
    if (!plan->lost_lists++)
        rt_why_write(&plan->loss, "the %s %s is %s", kind, path, exists ? "damaged" : "missing");
}

// Records the ledgers listed in one page of a topic's record. A page missing from the cut is lost:
// a page exists for as long as the record names it, and a cut fails unless the server has answered
// every read.
static void ledger_list_page_scan(struct planning *self, const char *name,
                                  const struct broker_page *page) {
    struct rt_buf path = {0};
    struct proto_ml_info rows;
    rt_arena_clear(&self->page_scratch);
    broker_page_path(rt_bytes_of(name), BROKER_PAGE_ROWS, page->id, &path);
    const char *text = rt_arena_text(&self->page_scratch, rt_buf_bytes(&path));
    rt_buf_fini(&path);
    const struct backup_node *node = backup_tree_find(&self->plan->cut->tree, text);
    if (!node || broker_page_decode(rt_buf_bytes(&node->data), page, &self->page_scratch, &rows))
        return lost_ledger_list_record(self->plan, "page", text, node != NULL);
    topic_ledgers_collect(self, name, &rows);
}

// A record that cannot be decoded is still backed up, as are those of its ledgers that are on
// bookies.
static void log_record_scan(struct planning *self, const struct backup_node *node,
                            const char *name) {
    struct broker_log_record record;
    rt_arena_clear(&self->scratch);
    if (broker_record_decode(rt_buf_bytes(&node->data), &self->scratch, &record)) {
        if (broker_record_is_topic(rt_bytes_of(node->path)))
            lost_ledger_list_record(self->plan, "record", node->path, true);
        return;
    }
    self->owner =
        broker_record_has_property(&record.info, BROKER_SHADOW_SOURCE) ? NULL : node->path;
    topic_ledgers_collect(self, name, &record.info);
    for (size_t i = 0; i < record.directory.count; i++)
        ledger_list_page_scan(self, name, &record.directory.pages[i]);
}

static void needed_ledger_add(struct rt_buf *mentions, int64_t id, const struct backup_node *node) {
    const struct mention mention = {.id = id, .needed_by = node->path};
    if (id >= 0) rt_buf_append(mentions, RT_BYTES(&mention, sizeof(mention)));
}

static struct rt_bytes parent_of(const char *path) {
    return RT_BYTES(path, (size_t)(strrchr(path, '/') - path));
}

static void cursor_scan(struct planning *self, const struct backup_node *node) {
    struct rt_bytes plain;
    struct proto_ml_cursor cursor = {0};
    enum proto_ml_compression compression;
    rt_arena_clear(&self->scratch);
    if (broker_record_decompress(rt_buf_bytes(&node->data), &self->scratch, &plain, &compression) ||
        proto_pb_decode(&proto_ml_cursor_message, plain, &self->scratch, &cursor))
        return;
    needed_ledger_add(&self->mentions, cursor.cursor_ledger, node);
    if (strcmp(strrchr(node->path, '/'), "/" BROKER_COMPACTION_CURSOR) != 0) return;
    for (size_t i = 0; i < cursor.property_count; i++) {
        if (rt_bytes_equal(cursor.properties[i].name, RT_BYTES_LITERAL(BROKER_COMPACTION_NUMBER)))
            needed_ledger_add(&self->mentions, cursor.properties[i].value, node);
    }
}

// `id`: TENANT/NAMESPACE/TOPIC.
static bool has_topic(struct planning *self, const char *root, const char *id) {
    const char *local = strrchr(id, '/');
    if (!local) return false;
    const char *path =
        rt_arena_print(&self->scratch, "%s%.*s/persistent%s", root, (int)(local - id), id, local);
    const struct backup_node *node = backup_tree_find(&self->plan->cut->tree, path);
    return node && node->exists;
}

// Records the ledgers of a topic's schemas. Skips a deleted topic, whose schema ledgers are deleted
// before their locator.
static void schemas_scan(struct planning *self, const struct backup_node *node) {
    const char *id = node->path + strlen(SCHEMAS);
    struct proto_schema_locator locator = {0};
    rt_arena_clear(&self->scratch);
    if ((!has_topic(self, TOPICS, id) && !has_topic(self, "/admin/partitioned-topics/", id)) ||
        proto_pb_decode(&proto_schema_locator_message, rt_buf_bytes(&node->data), &self->scratch,
                        &locator))
        return;
    for (size_t i = 0; i < locator.version_count; i++)
        needed_ledger_add(&self->mentions, locator.versions[i].position.ledger, node);
}

static void record_scan(struct planning *self, const struct backup_node *node) {
    const struct rt_bytes path = rt_bytes_of(node->path);
    if (broker_record_is_topic(parent_of(node->path)))
        cursor_scan(self, node);
    else if (is_topic(node->path))
        log_record_scan(self, node, node->path + strlen(TOPICS));
    else if (rt_bytes_starts_with(path, RT_BYTES_LITERAL(SIDE_LOGS)))
        log_record_scan(self, node, node->path);
    else if (rt_bytes_starts_with(path, RT_BYTES_LITERAL(SCHEMAS)))
        schemas_scan(self, node);
}

static rt_err nodes_classify(struct planning *self) {
    const struct backup_tree *tree = &self->plan->cut->tree;
    const struct rt_bytes root = rt_bytes_of(tree->ledgers_root);
    for (const struct backup_node *node = tree->nodes; node; node = node->hh.next) {
        struct rt_bytes path = rt_bytes_of(node->path), below = rt_bytes_skip(path, root.size);
        struct mention mention = {.node = node};
        if (!node->exists || node->stat.ephemeral_owner ||
            meta_path_is_within(path, RT_BYTES_LITERAL(BACKUP_RECORDS)) ||
            meta_path_is_within(path, RT_BYTES_LITERAL(BROKER_KEPT_ROOT)))
            continue;
        if (!meta_path_is_within(path, root)) {
            rt_buf_append(&self->nodes, RT_BYTES(&node, sizeof(const struct backup_node *)));
            record_scan(self, node);
        } else if (proto_ledger_path_parse(below, &mention.id)) {
            rt_buf_append(&self->mentions, RT_BYTES(&mention, sizeof(mention)));
        } else if (rt_bytes_starts_with(below, RT_BYTES_LITERAL("/L0"))) {
            return rt_why_set(self->why, RT_EUNSUPPORTED,
                              "ledgers in BookKeeper's flat layout cannot be backed up");
        }
    }
    return RT_OK;
}

// THE END OF EACH LEDGER

static void open_ledger_end_find(struct planning *self, const struct mention *mention,
                                 const struct proto_ledger_metadata *metadata,
                                 struct backup_job *job) {
    struct backup_plan *plan = self->plan;
    const struct rt_buf *ends = &plan->cut->ends;
    const struct ledger_cut_end *end =
        ends->size
            ? bsearch(&mention->id, ends->data, ends->size / sizeof(*end), sizeof(*end), id_compare)
            : NULL;
    struct managed_origin origin;
    job->end = end ? *end : (struct ledger_cut_end){mention->id, -1, 0};
    if (end || mention->node->stat.czxid > plan->cut->pause_zxid) return;
    job->lacks_end = !mention->is_named &&
                     !managed_origin_read(metadata, plan->store_id, &self->scratch, &origin);
    job->is_stray = !job->lacks_end && plan->takes_strays;
    job->lacks_end |= job->is_stray;
    if (job->lacks_end) return;
    const struct backup_stray stray = {mention->id,
                                       rt_arena_copy(&plan->arena, metadata->password)};
    rt_buf_append(&plan->strays, RT_BYTES(&stray, sizeof(stray)));
}

// Returns whether the backup place still has all pieces of the ledger.
static bool has_all_pieces(const struct backup_plan *plan, const struct backup_ledger *ledger) {
    for (size_t i = 0; i < ledger->piece_count; i++) {
        const struct backup_piece *piece = &ledger->pieces[i];
        size_t at = backup_listing_find(plan->packs, piece->pack);
        if (at == plan->packs->count || plan->is_unusable[at] ||
            plan->packs->objects[at].size < piece->offset + piece->size)
            return false;
    }
    return true;
}

// Reuses the pieces that the previous backup has of this ledger. A ledger without metadata is
// recognised by its last entry and length.
static void base_pieces_reuse(const struct backup_plan *plan, const struct backup_job *job) {
    const struct backup_ledger *old =
        plan->base ? backup_manifest_find(plan->base, job->end.id) : NULL;
    if (!old || !has_all_pieces(plan, old)) return;
    int64_t more = job->end.last_entry + 1 - backup_ledger_entries(old);
    bool is_same = old->identity == job->ledger->identity ||
                   (!job->metadata.size && more == 0 && old->length == job->end.length);
    if (is_same && (more >= 0 || job->lacks_end)) *job->ledger = *old;
    job->ledger->key = plan->key;
    job->ledger->is_cut_short = false;
}

// Decodes the ledger's metadata. Returns false if they are missing or damaged; damaged ones are
// left out of the snapshot.
static bool metadata_decode(struct planning *self, const struct mention *mention,
                            struct proto_ledger_metadata *metadata) {
    struct rt_why why = {{0}};
    if (!mention->node && !mention->offloaded && !self->plan->damage.text[0])
        rt_why_write(&self->plan->damage, "ledger %" PRId64 " of %s has no metadata", mention->id,
                     mention->needed_by);
    if (!mention->node) return false;
    rt_arena_clear(&self->scratch);
    if (!proto_ledger_metadata_decode(rt_buf_bytes(&mention->node->data), &self->scratch, metadata,
                                      &why))
        return true;
    if (!mention->offloaded && !self->plan->damage.text[0])
        rt_why_write(&self->plan->damage, "the metadata of ledger %" PRId64 " at %s: %s",
                     mention->id, mention->node->path, why.text);
    return false;
}

static void ledger_add(struct planning *self, const struct mention *mention) {
    struct backup_plan *plan = self->plan;
    const struct proto_ml_ledger *offloaded = mention->offloaded;
    struct backup_job job = {.ledger = &plan->ledgers[plan->ledger_count++],
                             .offloaded = offloaded,
                             .topic = mention->topic};
    struct proto_ledger_metadata metadata;
    *job.ledger = (struct backup_ledger){.id = mention->id, .key = plan->key};
    if (metadata_decode(self, mention, &metadata)) {
        job.metadata = rt_buf_bytes(&mention->node->data);
        job.version = mention->node->stat.version;
        job.ledger->identity =
            (uint64_t)(metadata.has_ctime ? metadata.ctime_ms : mention->node->stat.ctime_ms);
        job.end = (struct ledger_cut_end){mention->id, metadata.last_entry, metadata.length};
        if (metadata.state != PROTO_LEDGER_CLOSED)
            open_ledger_end_find(self, mention, &metadata, &job);
    } else if (offloaded) {
        job.ledger->identity = (uint64_t)offloaded->offload.uid_lsb;
        job.end = (struct ledger_cut_end){mention->id, offloaded->entries - 1, offloaded->size};
    } else {
        job.end = (struct ledger_cut_end){mention->id, -1, 0};
        job.ledger->is_cut_short = true;
    }
    if (!job.ledger->is_cut_short) base_pieces_reuse(plan, &job);
    rt_buf_append(&self->jobs, RT_BYTES(&job, sizeof(job)));
}

static void ledgers_find(struct planning *self) {
    struct backup_plan *plan = self->plan;
    sort(&self->mentions, sizeof(struct mention), id_compare);
    sort(&plan->cut->ends, sizeof(struct ledger_cut_end), id_compare);
    const struct mention *all = (const void *)self->mentions.data;
    size_t count = self->mentions.size / sizeof(*all);
    plan->ledgers = rt_arena_zero(&plan->arena, count + 1, sizeof(*plan->ledgers));
    for (size_t i = 0; i < count;) {
        struct mention joined = {.id = all[i].id};
        for (; i < count && all[i].id == joined.id; i++) {
            joined.is_named |= all[i].is_named;
            if (all[i].needed_by) joined.needed_by = all[i].needed_by;
            if (all[i].node) joined.node = all[i].node;
            if (all[i].offloaded) joined.offloaded = all[i].offloaded;
            if (all[i].offloaded) joined.topic = all[i].topic;
        }
        if (joined.node || joined.offloaded || joined.needed_by) ledger_add(self, &joined);
    }
}

// WHAT IS UPLOADED

static bool lacks_entries(const struct backup_job *job) {
    return job->lacks_end || backup_ledger_entries(job->ledger) <= job->end.last_entry;
}

// Marks the sparse packs, whose needed pieces are copied. Otherwise the few entries of a topic with
// a long retention would keep whole packs of other topics alive.
static void sparse_packs_find(struct backup_plan *plan) {
    size_t count = plan->packs->count;
    uint64_t *needed = rt_alloc_zero(count + 1, sizeof(*needed));
    uint64_t budget = plan->new_bytes / SPARSE_SHARE;
    for (const struct backup_ledger *ledger = plan->ledgers;
         ledger < plan->ledgers + plan->ledger_count; ledger++) {
        for (size_t i = 0; i < ledger->piece_count; i++)
            needed[backup_listing_find(plan->packs, ledger->pieces[i].pack)] +=
                ledger->pieces[i].size;
    }
    plan->is_sparse = rt_arena_zero(&plan->arena, count + 1, sizeof(bool));
    for (size_t i = 0; i < count; i++) {
        plan->is_sparse[i] =
            needed[i] < plan->packs->objects[i].size / SPARSE_SHARE && needed[i] <= budget;
        if (plan->is_sparse[i]) budget -= needed[i];
    }
    rt_free(needed);
}

static bool has_sparse_pack(const struct backup_plan *plan, const struct backup_ledger *ledger) {
    for (size_t i = 0; i < ledger->piece_count; i++) {
        if (plan->is_sparse[backup_listing_find(plan->packs, ledger->pieces[i].pack)]) return true;
    }
    return false;
}

static void upload_jobs_choose(struct planning *self) {
    struct backup_plan *plan = self->plan;
    struct backup_job *all = (void *)self->jobs.data;
    size_t count = self->jobs.size / sizeof(*all);
    for (size_t i = 0; i < count; i++) {
        if (!lacks_entries(&all[i])) continue;
        if (all[i].end.length > all[i].ledger->length)
            plan->new_bytes += (uint64_t)(all[i].end.length - all[i].ledger->length);
        plan->reads_objects |= all[i].offloaded != NULL;
    }
    sparse_packs_find(plan);
    for (size_t i = 0; i < count; i++) {
        if (!lacks_entries(&all[i]) && !has_sparse_pack(plan, all[i].ledger)) continue;
        all[i].metadata = rt_arena_copy(&plan->arena, all[i].metadata);
        rt_buf_append(&plan->jobs, RT_BYTES(&all[i], sizeof(all[i])));
    }
}

// THE SNAPSHOT

static int path_compare(const void *a, const void *b) {
    return strcmp((*(const struct backup_node *const *)a)->path,
                  (*(const struct backup_node *const *)b)->path);
}

static bool is_acl_open(const struct proto_zk_acls *acl) {
    return !acl || (acl->count == 1 && acl->items->perms == PROTO_ZK_PERM_ALL &&
                    rt_bytes_equal(acl->items->id.scheme, RT_BYTES_LITERAL("world")));
}

static void snapshot_write(struct planning *self) {
    struct backup_plan *plan = self->plan;
    sort(&self->nodes, sizeof(const struct backup_node *), path_compare);
    const struct backup_node *const *nodes = (const void *)self->nodes.data;
    const struct backup_job *jobs = (const void *)self->jobs.data;
    backup_snapshot_begin(&plan->snapshot, plan->key, plan->salt, plan->instance, plan->id);
    for (size_t i = 0; i < self->nodes.size / sizeof(const struct backup_node *); i++) {
        struct backup_record record = {.kind = BACKUP_RECORD_NODE,
                                       .path = rt_bytes_of(nodes[i]->path),
                                       .data = rt_buf_bytes(&nodes[i]->data),
                                       .stat = nodes[i]->stat};
        if (!is_acl_open(nodes[i]->acl)) record.acl = *nodes[i]->acl;
        backup_snapshot_add(&plan->snapshot, &record);
    }
    for (size_t i = 0; i < plan->ledger_count; i++) {
        const struct backup_record record = {
            .kind = BACKUP_RECORD_LEDGER, .ledger = jobs[i].end.id, .data = jobs[i].metadata};
        if (record.data.size) backup_snapshot_add(&plan->snapshot, &record);
    }
    backup_snapshot_end(&plan->snapshot);
}

rt_err backup_plan_make(struct backup_plan *plan, struct rt_why *why) {
    struct planning self = {.plan = plan, .why = why};
    rt_err err = nodes_classify(&self);
    if (!err) ledgers_find(&self);
    if (!err && !plan->strays.size) {
        snapshot_write(&self);
        upload_jobs_choose(&self);
    }
    rt_buf_fini(&self.nodes);
    rt_buf_fini(&self.mentions);
    rt_buf_fini(&self.jobs);
    rt_arena_fini(&self.scratch);
    rt_arena_fini(&self.page_scratch);
    return err;
}

void backup_plan_fini(struct backup_plan *plan) {
    rt_buf_fini(&plan->strays);
    rt_buf_fini(&plan->jobs);
    backup_snapshot_writer_fini(&plan->snapshot);
    rt_arena_fini(&plan->arena);
}
