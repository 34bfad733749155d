// The order is: list, confirm, delete manifests, list the holds again, read the kept manifests,
// delete the rest. After a kill at any step the next pruning finishes the work.
#include "broker/backup/prune.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/mem.h"
#include "runtime/sort.h"

#define DAY_MS (24 * 3600 * 1000ULL)

// Packs are listed before manifests, so that the manifest of a backup that ends meanwhile is
// listed, too.
enum { UPLOADS, PACKS, SNAPSHOTS, CHECKPOINTS, MANIFESTS, HOLDS, LISTS };
static_assert(LISTS == sizeof(((struct backup_prune *)0)->lists) / sizeof(struct backup_listing),
              "one for each");

void backup_keeping_mark_kept(struct backup_keeping keeping, const struct backup_listing *manifests,
                              bool *is_kept) {
    const struct backup_object *all = manifests->objects;
    unsigned days = 0;
    assert(keeping.newest > 0);
    for (size_t i = manifests->count; i-- > 0;) {
        bool is_first = i == 0 || all[i - 1].number / DAY_MS != all[i].number / DAY_MS;
        is_kept[i] = (is_first && days++ < keeping.days) || manifests->count - i <= keeping.newest;
    }
}

bool backup_keeping_has_surplus(struct backup_keeping keeping,
                                const struct backup_listing *manifests) {
    bool *is_kept = rt_alloc_zero(manifests->count + 1, sizeof(bool));
    backup_keeping_mark_kept(keeping, manifests, is_kept);
    const bool has_surplus = memchr(is_kept, 0, manifests->count) != NULL;
    rt_free(is_kept);
    return has_surplus;
}

static void error_record(struct backup_prune *self, rt_err err, const struct rt_why *why) {
    if (!err || self->err) return;
    self->err = err;
    if (why) self->why = *why;
}

static void finish(struct backup_prune *self, rt_err err, const struct rt_why *why) {
    error_record(self, err, why);
    rt_arena_fini(&self->arena);
    rt_arena_fini(&self->fetch.arena);
    rt_buf_fini(&self->ids);
    rt_buf_fini(&self->doomed);
    self->done(self, self->err);
}

static void objects_list(struct backup_prune *self, unsigned which,
                         void (*done)(struct backup_listing *, rt_err)) {
    static const enum backup_kind kinds[LISTS] = {BACKUP_PACKS,     BACKUP_PACKS,
                                                  BACKUP_SNAPSHOTS, BACKUP_CHECKPOINTS,
                                                  BACKUP_MANIFESTS, BACKUP_HOLDS};
    self->lists[which] = (struct backup_listing){.kind = kinds[which],
                                                 .instance = self->instance,
                                                 .uploads = which == UPLOADS,
                                                 .arena = &self->arena,
                                                 .done = done};
    backup_list(self->place, &self->lists[which]);
}

static struct backup_prune *prune_of(struct backup_listing *listing) {
    return rt_container_of(listing->arena, struct backup_prune, arena);
}

static bool is_listed(const struct backup_prune *self, unsigned which, uint64_t id) {
    return backup_listing_find(&self->lists[which], id) < self->lists[which].count;
}

static bool is_kept(const struct backup_prune *self, uint64_t id) {
    return self->is_kept[backup_listing_find(&self->lists[MANIFESTS], id)];
}

static bool is_held_by_restore(const struct backup_prune *self, uint64_t id) {
    const struct backup_listing *holds = &self->lists[HOLDS];
    for (size_t i = backup_listing_find(holds, id);
         i < holds->count && holds->objects[i].number == id; i++) {
        const uint64_t written_ms = holds->objects[i].modified_ms;
        if (!written_ms || written_ms + BACKUP_HOLD_MS > self->now_ms) return true;
    }
    return false;
}

// Returns whether this pruning has deleted the manifest, and no restored cluster holds the backup.
static bool is_deleted(const struct backup_prune *self, uint64_t id) {
    return is_listed(self, MANIFESTS, id) && !is_kept(self, id) && !is_held_by_restore(self, id);
}

// DELETING

static void deletion_queue(struct backup_prune *self, const struct backup_object *object) {
    rt_buf_append(&self->doomed, RT_BYTES(&object, sizeof(const struct backup_object *)));
}

static const struct backup_object *queued_deletion_at(const struct backup_prune *self,
                                                      size_t index) {
    const void *data = self->doomed.data;
    const struct backup_object *const *all = (const struct backup_object *const *)data;
    return index < self->doomed.size / sizeof(const struct backup_object *) ? all[index] : NULL;
}

static void queued_object_delete_next(struct backup_prune *self);
static void on_manifests_deleted(struct backup_prune *self);

static void on_deletion_candidate_read(struct backup_fetch *fetch, rt_err err) {
    struct backup_prune *self = rt_container_of(fetch, struct backup_prune, fetch);
    if (err == RT_ECANCELED || err == RT_EUNREACHABLE) return finish(self, err, &fetch->why);
    if (err ? err == RT_ENOTFOUND : backup_manifest_gaps(&fetch->manifest, NULL) > 0)
        return object_delete(self->place->store, &self->delete);
    self->is_kept[fetch->object - self->lists[MANIFESTS].objects] = true;
    self->next_doomed++;
    queued_object_delete_next(self);
}

static void queued_object_delete_next(struct backup_prune *self) {
    const struct backup_object *object = queued_deletion_at(self, self->next_doomed);
    if (!object) {
        rt_buf_clear(&self->doomed);
        return self->deleted(self);
    }
    self->delete.keys = &object->key;
    if (self->deleted != on_manifests_deleted || !self->spares_whole)
        return object_delete(self->place->store, &self->delete);
    self->fetch.object = object;
    self->fetch.done = on_deletion_candidate_read;
    backup_fetch(self->place, &self->fetch);
}

static void on_object_deleted(struct object_delete *delete, rt_err err) {
    struct backup_prune *self = rt_container_of(delete, struct backup_prune, delete);
    const struct backup_object *object = queued_deletion_at(self, self->next_doomed++);
    if (err == RT_ECANCELED || err == RT_EUNREACHABLE) return finish(self, err, &delete->why);
    error_record(self, err, &delete->why);
    if (self->deleted == on_manifests_deleted) {
        self->is_kept[object - self->lists[MANIFESTS].objects] = err != RT_OK;
        self->deleted_backups += !err;
    }
    queued_object_delete_next(self);
}

static void queued_objects_delete(struct backup_prune *self, bool uploads,
                                  void (*deleted)(struct backup_prune *self)) {
    self->deleted = deleted;
    self->next_doomed = 0;
    self->delete =
        (struct object_delete){.key_count = 1, .uploads = uploads, .done = on_object_deleted};
    queued_object_delete_next(self);
}

static void on_all_deleted(struct backup_prune *self) {
    finish(self, RT_OK, NULL);
}

static void unreferenced_queue_deletion(struct backup_prune *self, unsigned which) {
    for (size_t i = 0; i < self->lists[which].count; i++) {
        if (!self->is_named[which][i]) deletion_queue(self, &self->lists[which].objects[i]);
    }
}

// Deleting an unfinished upload also deletes the object of its name.
static void uploads_delete(struct backup_prune *self) {
    unreferenced_queue_deletion(self, UPLOADS);
    queued_objects_delete(self, true, on_all_deleted);
}

static void unreferenced_delete(struct backup_prune *self) {
    const struct backup_listing *snapshots = &self->lists[SNAPSHOTS];
    const struct backup_listing *checkpoints = &self->lists[CHECKPOINTS];
    for (size_t i = 0; i < snapshots->count; i++) {
        if (is_deleted(self, snapshots->objects[i].number))
            deletion_queue(self, &snapshots->objects[i]);
    }
    for (size_t i = 0; i < checkpoints->count; i++) {
        uint64_t id = checkpoints->objects[i].number;
        bool is_needed = id == self->failed || (self->newest && id == self->newest->id);
        if (!is_needed || is_kept(self, id)) deletion_queue(self, &checkpoints->objects[i]);
    }
    unreferenced_queue_deletion(self, PACKS);
    queued_objects_delete(self, false, uploads_delete);
}

// THE PACKS THAT STAY

static void object_mark_referenced(struct backup_prune *self, unsigned which, size_t at) {
    if (at == self->lists[which].count || self->is_named[which][at]) return;
    self->is_named[which][at] = true;
    self->unnamed--;
}

static void manifest_packs_mark_referenced(struct backup_prune *self,
                                           const struct backup_manifest *manifest) {
    for (size_t i = 0; i < manifest->ledger_count; i++) {
        for (size_t k = 0; k < manifest->ledgers[i].piece_count; k++) {
            const uint64_t pack = manifest->ledgers[i].pieces[k].pack;
            for (unsigned which = UPLOADS; which <= PACKS; which++)
                object_mark_referenced(self, which, backup_listing_find(&self->lists[which], pack));
        }
    }
}

// Keeps all packs that the backups from `first` to `last` have written.
static void backup_range_mark_referenced(struct backup_prune *self, uint64_t first, uint64_t last) {
    for (unsigned which = UPLOADS; which <= PACKS; which++) {
        for (size_t i = 0; i < self->lists[which].count; i++) {
            const uint64_t id = BACKUP_OF_PACK(self->lists[which].objects[i].number);
            if (first <= id && id <= last) object_mark_referenced(self, which, i);
        }
    }
}

static bool has_unreferenced_pack(const struct backup_prune *self, uint64_t id) {
    const struct backup_listing *packs = &self->lists[PACKS];
    for (size_t i = backup_listing_lower_bound(packs, BACKUP_PACK(id, 0));
         i < packs->count && BACKUP_OF_PACK(packs->objects[i].number) == id; i++) {
        if (!self->is_named[PACKS][i]) return true;
    }
    return false;
}

// THE MANIFESTS THAT STAY, from the newest, which usually names most packs

static void manifest_fetch_next(struct backup_prune *self);

static void fetched_packs_mark(struct rt_work *work) {
    struct backup_prune *self = rt_container_of(work, struct backup_prune, work);
    manifest_packs_mark_referenced(self, &self->fetch.manifest);
}

static void on_packs_marked(struct rt_work *work) {
    manifest_fetch_next(rt_container_of(work, struct backup_prune, work));
}

static void on_manifest_fetched(struct backup_fetch *fetch, rt_err err) {
    struct backup_prune *self = rt_container_of(fetch, struct backup_prune, fetch);
    const struct backup_listing *snapshots = &self->lists[SNAPSHOTS];
    const uint64_t id = self->manifest.number;
    if (err == RT_ECANCELED) return finish(self, err, &fetch->why);
    if (!err)
        return rt_work_submit(&self->work, rt_loop_current(), fetched_packs_mark, on_packs_marked,
                              "backup.prune");
    if (err == RT_ENOTFOUND && !is_held_by_restore(self, id) && !is_kept(self, id)) {
        const size_t at = backup_listing_find(snapshots, id);
        if (at < snapshots->count) deletion_queue(self, &snapshots->objects[at]);
        return manifest_fetch_next(self);
    }
    if (err == RT_ENOTFOUND && is_held_by_restore(self, id))
        rt_why_write(&fetch->why, "a restored cluster still reads the deleted backup %s",
                     self->manifest.key);
    error_record(self, err, &fetch->why);
    backup_range_mark_referenced(self, 0, id);
    unreferenced_delete(self);
}

static bool needs_manifest(const struct backup_prune *self, uint64_t id) {
    if (!is_listed(self, MANIFESTS, id))
        return is_listed(self, SNAPSHOTS, id) || is_held_by_restore(self, id) ||
               has_unreferenced_pack(self, id);
    // A checkpoint (it has no snapshot) does not list all packs of the manifest with the same id.
    const bool is_noted = self->newest && self->newest->id == id && self->newest->snapshot_size;
    return self->unnamed && !is_deleted(self, id) && !is_noted;
}

static void manifest_fetch_next(struct backup_prune *self) {
    const uint64_t *ids = (const void *)self->ids.data;
    while (self->ids.size) {
        self->ids.size -= sizeof(*ids);
        const uint64_t id = ids[self->ids.size / sizeof(*ids)];
        if (id == self->manifest.number || !needs_manifest(self, id)) continue;
        self->manifest =
            (struct backup_object){.key = backup_object_key(self->place, BACKUP_MANIFESTS,
                                                            self->instance, id, &self->arena),
                                   .instance = self->instance,
                                   .number = id};
        self->fetch.object = &self->manifest;
        self->fetch.done = on_manifest_fetched;
        return backup_fetch(self->place, &self->fetch);
    }
    unreferenced_delete(self);
}

static void backup_ids_collect(struct backup_prune *self) {
    for (unsigned which = PACKS; which < LISTS; which++) {
        uint64_t last = 0;
        for (size_t i = 0; i < self->lists[which].count; i++) {
            const uint64_t number = self->lists[which].objects[i].number;
            const uint64_t id = which == PACKS ? BACKUP_OF_PACK(number) : number;
            if (id != last) rt_buf_append(&self->ids, RT_BYTES(&id, sizeof(id)));
            last = id;
        }
    }
    if (self->ids.size)
        qsort(self->ids.data, self->ids.size / sizeof(uint64_t), sizeof(uint64_t), rt_order_u64);
}

static void newest_packs_mark(struct rt_work *work) {
    struct backup_prune *self = rt_container_of(work, struct backup_prune, work);
    const uint64_t unfinished =
        self->failed ? self->failed
                     : backup_listing_unfinished(&self->lists[PACKS], &self->lists[MANIFESTS]);
    if (unfinished) backup_range_mark_referenced(self, unfinished, UINT64_MAX);
    if (self->newest) manifest_packs_mark_referenced(self, self->newest);
    backup_ids_collect(self);
}

// THE MANIFESTS THAT GO

static void on_holds_relisted(struct backup_listing *listing, rt_err err) {
    struct backup_prune *self = prune_of(listing);
    if (err) return finish(self, err, &listing->list.why);
    for (unsigned which = UPLOADS; which <= PACKS; which++) {
        const size_t count = self->lists[which].count;
        self->is_named[which] = rt_arena_zero(&self->arena, count + 1, sizeof(bool));
        self->unnamed += count;
    }
    rt_work_submit(&self->work, rt_loop_current(), newest_packs_mark, on_packs_marked,
                   "backup.prune");
}

static void on_manifests_deleted(struct backup_prune *self) {
    objects_list(self, HOLDS, on_holds_relisted);
}

// Returns whether the roster (the list of manifests) lacks a stored backup. A place written by
// Geminga 0.4 has no roster until the next backup is stored, and may need pruning to fit that
// backup.
static bool roster_lacks_stored_backup(const struct backup_prune *self) {
    const struct backup_listing *manifests = &self->lists[MANIFESTS];
    const uint64_t newest = self->newest && self->newest->snapshot_size ? self->newest->id : 0;
    if (!manifests->enrolled) return newest > self->spared_up_to;
    return manifests->enrolled < newest || manifests->enrolled < backup_listing_last(manifests);
}

void backup_prune_continue(struct backup_prune *self, rt_err err) {
    const struct backup_listing *manifests = &self->lists[MANIFESTS];
    if (err) return finish(self, err, NULL);
    if (roster_lacks_stored_backup(self)) {
        struct rt_why why;
        rt_why_write(&why, "the roster in %srosters/%s lacks the newest backup",
                     self->place->prefix, self->instance);
        return finish(self, RT_EACCESS, &why);
    }
    self->is_kept = rt_arena_zero(&self->arena, manifests->count + 1, sizeof(bool));
    backup_keeping_mark_kept(self->keeping, manifests, self->is_kept);
    for (size_t i = 0; i < manifests->count; i++) {
        const uint64_t id = manifests->objects[i].number;
        self->is_kept[i] |= id <= self->spared_up_to || id == self->fallback ||
                            id == self->last_whole || is_held_by_restore(self, id);
        if (!self->is_kept[i]) deletion_queue(self, &manifests->objects[i]);
    }
    queued_objects_delete(self, false, on_manifests_deleted);
}

// Tolerates a refused listing of unfinished uploads, because the usual rights for a bucket do not
// include them.
static void on_objects_listed(struct backup_listing *listing, rt_err err) {
    struct backup_prune *self = prune_of(listing);
    if (err && !(listing->uploads && (err == RT_EACCESS || err == RT_EUNSUPPORTED)))
        return finish(self, err, &listing->list.why);
    if (++self->list_count == LISTS) return self->confirm(self);
    objects_list(self, self->list_count, on_objects_listed);
}

void backup_prune_start(struct backup_prune *self) {
    objects_list(self, 0, on_objects_listed);
}
