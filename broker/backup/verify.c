#include "broker/backup/verify.h"

#include <inttypes.h>
#include <stdlib.h>

#include "runtime/mem.h"

enum { WINDOW_BYTES = 8 << 20 };  // neighbours in a pack are read together
// The budget of a partial check is in bytes, and each request costs REQUEST_BYTES extra.
enum { REQUEST_BYTES = 512 << 10, BUDGET_MIN = 16 << 20 };

struct located {
    uint64_t rank;  // of the pack, in the order of the check
    const struct backup_piece *piece;
    const struct backup_ledger *ledger;
};

static void verify_finish(struct backup_verify *self, rt_err err, const struct rt_why *why) {
    if (err) self->why = *why;
    if (!err && self->damaged_objects)
        err = rt_why_set(&self->why, RT_ECORRUPT, "missing or damaged objects: %zu",
                         self->damaged_objects);
    if (!err && backup_manifest_gaps(self->manifest, &self->why)) err = RT_ECORRUPT;
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->snapshot.bytes);
    rt_buf_fini(&self->pieces);
    rt_buf_fini(&self->plain);
    self->done(self, err);
}

static void damage_report(struct backup_verify *self, const char *key, const char *reason) {
    self->damaged_objects++;
    if (self->damaged) self->damaged(self, key, reason);
}

// Describes a read error that is due to the object itself. Returns NULL for others.
static const char *reason_of(rt_err err) {
    if (err == RT_EUNSUPPORTED) return "it is in an archive";
    return err == RT_ENOTFOUND ? "it does not exist" : NULL;
}

// THE PACKS

static const struct located *located_piece_at(const struct backup_verify *self, size_t index) {
    const struct located *all = (const void *)self->pieces.data;
    return index < self->pieces.size / sizeof(*all) ? &all[index] : NULL;
}

static bool is_piece_intact(struct backup_verify *self, const struct located *item,
                            struct rt_bytes data) {
    const struct backup_piece *piece = item->piece;
    const struct backup_ledger *ledger = item->ledger;
    struct backup_piece_reader reader;
    struct rt_bytes bytes = rt_bytes_skip(data, (size_t)(piece->offset - self->get.offset)),
                    payload;
    if (bytes.size < piece->size) return false;
    if (backup_ledger_piece_open(ledger, piece, RT_BYTES(bytes.data, piece->size), &self->plain,
                                 &reader))
        return false;
    while (backup_piece_next(&reader, &payload)) self->entries++;
    self->checked_bytes += piece->size;
    return piece != &ledger->pieces[ledger->piece_count - 1] || reader.length == ledger->length;
}

static void pack_range_read_next(struct backup_verify *self);

static void on_pack_range_read(struct object_get *get, rt_err err) {
    struct backup_verify *self = rt_container_of(get, struct backup_verify, get);
    const struct located *item = located_piece_at(self, self->next);
    const uint64_t pack = item->piece->pack;
    const char *reason = reason_of(err);
    self->is_interrupted = err && !reason;
    if (self->is_interrupted) return verify_finish(self, err, &get->why);
    for (; !reason && self->next < self->window_end; self->next++) {
        item = located_piece_at(self, self->next);
        if (is_piece_intact(self, item, rt_slice_bytes(get->data))) continue;
        reason = rt_arena_print(&self->arena, "ledger %" PRId64 " is damaged from entry %" PRId64,
                                item->ledger->id, item->piece->first_entry);
    }
    if (!err) rt_slice_drop(&get->data);
    if (reason) damage_report(self, get->key, reason);
    while (reason && (item = located_piece_at(self, self->next)) && item->piece->pack == pack)
        self->next++;
    pack_range_read_next(self);
}

static void pack_range_read_next(struct backup_verify *self) {
    const struct located *item = located_piece_at(self, self->next);
    const bool is_enough = self->is_partial && self->spent >= self->budget;
    if (!item || (is_enough && item->piece->pack != self->pack))
        return verify_finish(self, RT_OK, NULL);
    const struct backup_piece *first = item->piece;
    uint64_t size = first->size;
    self->window_end = self->next + 1;
    for (; (item = located_piece_at(self, self->window_end)); self->window_end++) {
        uint64_t end = item->piece->offset - first->offset + item->piece->size;
        if (item->piece->pack != first->pack || end > WINDOW_BYTES) break;
        if (end > size) size = end;
    }
    self->pack = first->pack;
    self->spent += size + REQUEST_BYTES;
    rt_arena_clear(&self->arena);
    self->get = (struct object_get){.key = backup_object_key(self->place, BACKUP_PACKS,
                                                             self->manifest->instance, first->pack,
                                                             &self->arena),
                                    .offset = first->offset,
                                    .size = (size_t)size,
                                    .done = on_pack_range_read};
    object_get(self->place->store, &self->get);
}

static int located_piece_compare(const void *one, const void *other) {
    const struct located *a = one, *b = other;
    if (a->rank != b->rank) return a->rank < b->rank ? -1 : 1;
    return (a->piece->offset > b->piece->offset) - (a->piece->offset < b->piece->offset);
}

static void pieces_locate(struct backup_verify *self) {
    const struct backup_manifest *manifest = self->manifest;
    for (size_t i = 0; i < manifest->ledger_count; i++) {
        for (size_t k = 0; k < manifest->ledgers[i].piece_count; k++) {
            const struct backup_piece *piece = &manifest->ledgers[i].pieces[k];
            // Unsigned wrap-around sorts the packs from `verified_pack` on last.
            const struct located item = {manifest->verified_pack - 1 - piece->pack, piece,
                                         &manifest->ledgers[i]};
            rt_buf_append(&self->pieces, RT_BYTES(&item, sizeof(item)));
            self->located_bytes += piece->size;
        }
    }
    struct located *all = (void *)self->pieces.data;
    const size_t count = self->pieces.size / sizeof(*all);
    uint64_t cost = self->located_bytes;
    if (count) qsort(all, count, sizeof(*all), located_piece_compare);
    for (size_t i = 0; i < count; i++) {
        if (!i || all[i].rank != all[i - 1].rank) cost += REQUEST_BYTES;
    }
    self->budget = BUDGET_MIN + (uint64_t)((double)cost * self->share);
}

// THE SNAPSHOT

static rt_err snapshot_check(struct backup_verify *self, struct rt_why *why) {
    struct backup_snapshot_reader reader = {0};
    struct backup_record record;
    rt_err err =
        backup_snapshot_open(&reader, rt_buf_bytes(&self->snapshot.bytes), self->manifest->key,
                             self->manifest->instance, self->manifest->id, why);
    while (!err && !(err = backup_snapshot_next(&reader, &record, why)))
        self->nodes += record.kind == BACKUP_RECORD_NODE;
    backup_snapshot_reader_fini(&reader);
    return err == RT_ENOTFOUND ? RT_OK : err;
}

static void prepare_run(struct rt_work *work) {
    struct backup_verify *self = rt_container_of(work, struct backup_verify, work);
    if (!self->manifest->key)
        self->snapshot_err =
            rt_why_set(&self->why, RT_EACCESS, "the backup was made with another key");
    else if (!self->is_partial && !self->damaged_objects)
        self->snapshot_err = snapshot_check(self, &self->why);
    rt_buf_fini(&self->snapshot.bytes);
    pieces_locate(self);
}

static void on_prepared(struct rt_work *work) {
    struct backup_verify *self = rt_container_of(work, struct backup_verify, work);
    const struct rt_why why = self->why;
    if (self->snapshot_err && self->snapshot_err != RT_ECORRUPT)
        return verify_finish(self, self->snapshot_err, &why);
    if (self->snapshot_err) damage_report(self, self->snapshot.key, why.text);
    self->total_bytes = self->located_bytes;
    pack_range_read_next(self);
}

static void prepare_submit(struct backup_verify *self) {
    rt_work_submit(&self->work, rt_loop_current(), prepare_run, on_prepared, "backup.verify");
}

static void on_snapshot_loaded(struct backup_load *load, rt_err err) {
    struct backup_verify *self = rt_container_of(load, struct backup_verify, snapshot);
    if (err && !reason_of(err)) return verify_finish(self, err, &load->get.why);
    if (err) damage_report(self, load->key, reason_of(err));
    prepare_submit(self);
}

void backup_verify_start(struct backup_verify *self) {
    if (self->is_partial) return prepare_submit(self);
    self->snapshot.key = backup_object_key(self->place, BACKUP_SNAPSHOTS, self->manifest->instance,
                                           self->manifest->id, &self->arena);
    self->snapshot.done = on_snapshot_loaded;
    backup_load(self->place, &self->snapshot);
}
