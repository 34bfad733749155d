#include "cli/backup/opened_backup.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/client/archive.h"
#include "bookie/client/racks.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/types/pulsar_codes.h"
#include "cli/shared/machine.h"

static const char *const roots[] = {
    BROKER_TOPICS_ROOT "/", BROKER_PAGES_ROOT "/",        "/schemas/",
    "/admin/policies/",     "/admin/partitioned-topics/", "/admin/topic-policies/"};

// THE STORE, on the machine's first loop

static struct opened_backup *backup_of_task(struct rt_task *task) {
    return rt_container_of(task, struct opened_backup, task);
}

static void loop_call_end(struct opened_backup *self, rt_err err) {
    self->err = err;
    rt_latch_open(self->ended);
}

static rt_err loop_call_now(struct opened_backup *self, void (*begin)(struct rt_task *task)) {
    cli_run_and_wait(rt_machine_loop(self->machine, 0), &self->task, begin, &self->ended);
    return self->err;
}

static void on_backup_fetched(struct backup_restore *restore, rt_err err) {
    struct opened_backup *self = rt_container_of(restore, struct opened_backup, restore);
    self->why = restore->why;
    if (!err) err = backup_place_parse(restore->from, &self->arena, &self->place, &self->why);
    if (!err)
        err = object_store_open(rt_loop_current(), &self->place.settings, &self->place.store,
                                &self->why);
    loop_call_end(self, err);
}

static void backup_fetch_begin(struct rt_task *task) {
    backup_restore_fetch(&backup_of_task(task)->restore, rt_loop_current());
}

static void on_object_fetched(struct object_get *get, rt_err err) {
    struct opened_backup *self = rt_container_of(get, struct opened_backup, get);
    rt_buf_clear(&self->found);
    rt_buf_append(&self->found, rt_slice_bytes(get->data));
    rt_slice_drop(&get->data);
    if (err) self->why = get->why;
    loop_call_end(self, err);
}

static void object_get_begin(struct rt_task *task) {
    object_get(backup_of_task(task)->place.store, &backup_of_task(task)->get);
}

static void on_store_closed(struct rt_task *task) {
    loop_call_end(backup_of_task(task), RT_OK);
}

static void on_backup_hold_released(struct object_delete *release, rt_err err) {
    struct opened_backup *self = rt_container_of(release, struct opened_backup, release);
    (void)err;  // the hold lapses by itself
    rt_task_init(&self->task, on_store_closed, "restore.topics");
    object_store_close(self->place.store, &self->task);
}

static void backup_hold_release_begin(struct rt_task *task) {
    struct opened_backup *self = backup_of_task(task);
    self->release = (struct object_delete){
        .keys = &self->restore.hold.key, .key_count = 1, .done = on_backup_hold_released};
    if (!self->restore.hold.is_stored) return on_backup_hold_released(&self->release, RT_OK);
    object_delete(self->place.store, &self->release);
}

// THE SNAPSHOT

static void metadata_node_collect(struct opened_backup *self, const struct backup_record *record) {
    for (size_t i = 0; i < sizeof(roots) / sizeof(roots[0]); i++) {
        if (!rt_bytes_starts_with(record->path, rt_bytes_of(roots[i]))) continue;
        const struct opened_node node = {rt_arena_text(&self->arena, record->path),
                                         rt_arena_copy(&self->arena, record->data),
                                         record->stat.version};
        rt_buf_append(&self->found, RT_BYTES(&node, sizeof(node)));
    }
}

// Remembers a ledger's quorums and isolation. If its metadata cannot be decoded, the broker's
// defaults apply.
static void ledger_placement_collect(struct opened_backup *self,
                                     const struct backup_record *record) {
    const struct backup_manifest *manifest = &self->restore.manifest;
    const struct backup_ledger *ledger = backup_manifest_find(manifest, record->ledger);
    struct proto_ledger_metadata metadata;
    struct rt_arena scratch = {0};
    if (ledger && !proto_ledger_metadata_decode(record->data, &scratch, &metadata, &self->why)) {
        struct opened_placement *placement = &self->placements[ledger - manifest->ledgers];
        const struct rt_bytes isolation = managed_custom_value(&metadata, BOOKIE_ISOLATION_KEY);
        placement->preference =
            ledger_is_archived(&metadata)
                ? backup_note_preference(ledger_archive_note(&metadata))
                : (struct ledger_preference){metadata.write_quorum, metadata.ack_quorum};
        if (isolation.size) placement->isolation = rt_arena_text(&self->arena, isolation);
    }
    rt_arena_fini(&scratch);
}

static int node_compare(const void *one, const void *other) {
    const struct opened_node *a = one, *b = other;
    return strcmp(a->path, b->path);
}

static rt_err snapshot_read(struct opened_backup *self) {
    const struct backup_manifest *manifest = &self->restore.manifest;
    struct backup_snapshot_reader reader;
    struct backup_record record;
    self->placements =
        rt_arena_zero(&self->arena, manifest->ledger_count + 1, sizeof(*self->placements));
    rt_err err =
        backup_snapshot_open(&reader, rt_buf_bytes(&self->restore.load.bytes), &self->restore.key,
                             manifest->instance, manifest->id, &self->why);
    while (!err && !(err = backup_snapshot_next(&reader, &record, &self->why)))
        (record.kind == BACKUP_RECORD_NODE ? metadata_node_collect
                                           : ledger_placement_collect)(self, &record);
    backup_snapshot_reader_fini(&reader);
    struct opened_node *nodes = rt_arena_alloc(&self->arena, self->found.size + sizeof(*nodes));
    if (self->found.size) memcpy(nodes, self->found.data, self->found.size);
    self->nodes = nodes;
    self->node_count = self->found.size / sizeof(*nodes);
    qsort(nodes, self->node_count, sizeof(*nodes), node_compare);
    return err == RT_ENOTFOUND ? RT_OK : err;
}

rt_err opened_backup_open(struct opened_backup *self, struct rt_machine *machine) {
    self->machine = machine;
    self->restore.accepts_missing = true;  // what other topics lack does not matter
    self->restore.done = on_backup_fetched;
    rt_err err = loop_call_now(self, backup_fetch_begin);
    return err ? err : snapshot_read(self);
}

void opened_backup_close(struct opened_backup *self) {
    if (self->place.store)
        RT_IGNORE(loop_call_now(self, backup_hold_release_begin));  // it cannot fail
    backup_restore_fini(&self->restore);
    rt_buf_fini(&self->found);
    rt_buf_fini(&self->commits);
    for (size_t i = 0; i < BROKER_MIRROR_FAMILIES; i++) json_decref(self->offsets[i]);
    rt_arena_fini(&self->arena);
}

const struct opened_node *opened_backup_nodes(const struct opened_backup *self, const char *prefix,
                                              size_t *count) {
    size_t low = 0, high = self->node_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(self->nodes[middle].path, prefix) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    while (high < self->node_count && strncmp(self->nodes[high].path, prefix, strlen(prefix)) == 0)
        high++;
    *count = high - low;
    return self->nodes + low;
}

const struct opened_node *opened_backup_node(const struct opened_backup *self, const char *path) {
    const struct opened_node wanted = {.path = path};
    return bsearch(&wanted, self->nodes, self->node_count, sizeof(wanted), node_compare);
}

// ENTRIES

rt_err opened_backup_ledger(struct opened_backup *self, int64_t id, int64_t entries_min,
                            struct backup_ledger *ledger) {
    const struct backup_ledger *found = backup_manifest_find(&self->restore.manifest, id);
    *ledger = found ? *found : (struct backup_ledger){.id = id};
    if (!ledger->is_cut_short && backup_ledger_entries(ledger) >= entries_min) return RT_OK;
    return rt_why_set(&self->why, RT_ENOTFOUND, "the backup lacks entries of ledger %" PRId64, id);
}

rt_err opened_backup_piece(struct opened_backup *self, const struct backup_ledger *ledger,
                           size_t index, struct rt_arena *arena,
                           struct backup_piece_reader *reader) {
    const struct backup_piece *piece = &ledger->pieces[index];
    struct rt_buf plain = {0};
    self->get = (struct object_get){.key = backup_object_key(&self->place, BACKUP_PACKS,
                                                             self->restore.manifest.instance,
                                                             piece->pack, arena),
                                    .offset = piece->offset,
                                    .size = piece->size,
                                    .done = on_object_fetched};
    rt_err err = loop_call_now(self, object_get_begin);
    if (err) return err;
    self->read_bytes += self->found.size;
    err = backup_ledger_piece_open(ledger, piece, rt_buf_bytes(&self->found), &plain, reader);
    if (!err) reader->rest = rt_reader_over(rt_arena_copy(arena, rt_read_rest(&reader->rest)));
    rt_buf_fini(&plain);
    if (!err) return RT_OK;
    return rt_why_set(&self->why, err, "%s is damaged at offset %" PRIu64, self->get.key,
                      piece->offset);
}

rt_err opened_backup_last_entry(struct opened_backup *self, int64_t id, struct rt_arena *arena,
                                struct rt_bytes *entry) {
    struct backup_ledger ledger;
    struct backup_piece_reader reader;
    rt_err err = opened_backup_ledger(self, id, 1, &ledger);
    if (!err) err = opened_backup_piece(self, &ledger, ledger.piece_count - 1, arena, &reader);
    *entry = (struct rt_bytes){0};
    for (struct rt_bytes next; !err && backup_piece_next(&reader, &next);) *entry = next;
    return err;
}

// RECORDS

static rt_err damage_error(struct opened_backup *self, const char *path) {
    return rt_why_set(&self->why, RT_ECORRUPT, "%s is missing or damaged in the backup", path);
}

// Marks a ledger as followed by a gap. For the last ledger of a page, the gap may so far be
// recorded only in the page directory.
static void ledger_mark_before_gap(struct proto_ml_ledger *row, struct rt_arena *arena) {
    if (broker_page_summarize(row, 1, arena).before_gap >= 0) return;
    struct proto_ml_property *all = rt_arena_zero(arena, row->property_count + 1, sizeof(*all));
    for (size_t i = 0; i < row->property_count; i++) all[i] = row->properties[i];
    all[row->property_count++] = (struct proto_ml_property){RT_BYTES_LITERAL(BROKER_BEFORE_GAP_KEY),
                                                            RT_BYTES_LITERAL("true")};
    row->properties = all;
}

rt_err opened_backup_topic(struct opened_backup *self, const struct opened_node *node,
                           struct rt_arena *arena, struct proto_ml_info *info) {
    struct broker_log_record record;
    if (broker_record_decode(node->data, arena, &record)) return damage_error(self, node->path);
    const struct broker_directory *directory = &record.directory;
    size_t count = record.info.ledger_count, at = 0;
    for (size_t i = 0; i < directory->count; i++) count += directory->pages[i].count;
    struct proto_ml_ledger *all = rt_arena_zero(arena, count + 1, sizeof(*all));
    for (size_t i = 0; i < directory->count; i++) {
        const struct broker_page *page = &directory->pages[i];
        struct proto_ml_info rows;
        rt_buf_clear(&self->found);
        broker_page_path(broker_record_name(rt_bytes_of(node->path)), BROKER_PAGE_ROWS, page->id,
                         &self->found);
        const char *path = rt_arena_text(arena, rt_buf_bytes(&self->found));
        const struct opened_node *stored = opened_backup_node(self, path);
        if (!stored || broker_page_decode(stored->data, page, arena, &rows))
            return damage_error(self, path);
        for (size_t k = 0; k < rows.ledger_count; k++) all[at++] = rows.ledgers[k];
        if (at && page->before_gap == page->last_ledger)
            ledger_mark_before_gap(&all[at - 1], arena);
    }
    for (size_t i = 0; i < record.info.ledger_count; i++) all[at++] = record.info.ledgers[i];
    *info = record.info;
    info->ledgers = all;
    info->ledger_count = at;
    return RT_OK;
}

rt_err opened_backup_cursor(struct opened_backup *self, const struct opened_node *node,
                            struct rt_arena *arena, struct proto_ml_cursor *cursor,
                            struct proto_ml_acks *state) {
    struct rt_bytes bytes;
    enum proto_ml_compression compression;
    if (broker_record_decompress(node->data, arena, &bytes, &compression) ||
        proto_pb_decode(&proto_ml_cursor_message, bytes, arena, cursor))
        return damage_error(self, node->path);
    if (cursor->cursor_ledger >= 0) {
        rt_err err = opened_backup_last_entry(self, cursor->cursor_ledger, arena, &bytes);
        if (err || !proto_pb_decode(&proto_ml_acks_message, bytes, arena, state)) return err;
        return damage_error(self, node->path);
    }
    *state = (struct proto_ml_acks){.mark_delete = cursor->mark_delete,
                                    .ranges = cursor->ranges,
                                    .range_count = cursor->range_count,
                                    .properties = cursor->properties,
                                    .property_count = cursor->property_count,
                                    .batches = cursor->batches,
                                    .batch_count = cursor->batch_count};
    if (!cursor->has_mark_delete_ledger) state->mark_delete = (struct proto_ml_position){-1, -1};
    return RT_OK;
}

int64_t opened_backup_compacted(const struct proto_ml_acks *state) {
    for (size_t i = 0; i < state->property_count; i++) {
        if (rt_bytes_equal(state->properties[i].name, RT_BYTES_LITERAL(BROKER_COMPACTION_NUMBER)))
            return state->properties[i].value;
    }
    return -1;
}
