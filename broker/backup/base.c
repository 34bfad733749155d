#include "broker/backup/base.h"

#include "runtime/log.h"

static void base_search_fail(struct backup_base *self, rt_err err, const struct rt_why *why) {
    self->why = *why;
    self->done(self, err);
}

static void latest_manifest_fetch(struct backup_base *self);

static void on_manifest_fetched(struct backup_fetch *done, rt_err err) {
    struct backup_base *self = rt_container_of(done, struct backup_base, fetch);
    if (err && err != RT_ECORRUPT && err != RT_EUNSUPPORTED && err != RT_ENOTFOUND)
        return base_search_fail(self, err, &done->why);
    if (err)
        rt_log_warn("backup", "entries may be uploaded again, since this cannot be used: %s",
                    done->why.text);
    self->is_reusable = !err && done->manifest.is_sealed && done->manifest.key;
    if (self->is_checkpoint && !self->is_reusable) {
        self->is_checkpoint = false;
        return latest_manifest_fetch(self);
    }
    self->manifest = err ? NULL : &done->manifest;
    self->done(self, RT_OK);
}

// Fetches the newest checkpoint or manifest. A checkpoint suffices, because it lists all pieces of
// the previous backup that are still needed.
static void latest_manifest_fetch(struct backup_base *self) {
    const struct backup_listing *from = self->is_checkpoint ? &self->checkpoints : &self->manifests;
    if (!from->count) return self->done(self, RT_OK);
    self->fetch.object = &from->objects[from->count - 1];
    self->fetch.key = self->key;
    self->fetch.done = on_manifest_fetched;
    backup_fetch(self->place, &self->fetch);
}

static void objects_list(struct backup_base *self, struct backup_listing *listing,
                         enum backup_kind kind, void (*done)(struct backup_listing *, rt_err)) {
    *listing = (struct backup_listing){
        .kind = kind, .instance = self->instance, .arena = self->arena, .done = done};
    backup_list(self->place, listing);
}

static void on_checkpoints_listed(struct backup_listing *listing, rt_err err) {
    struct backup_base *self = rt_container_of(listing, struct backup_base, checkpoints);
    if (err) return base_search_fail(self, err, &listing->list.why);
    self->is_checkpoint = backup_listing_last(listing) > backup_listing_last(&self->manifests);
    latest_manifest_fetch(self);
}

static void on_packs_listed(struct backup_listing *listing, rt_err err) {
    struct backup_base *self = rt_container_of(listing, struct backup_base, packs);
    if (err) return base_search_fail(self, err, &listing->list.why);
    const uint64_t unfinished = backup_listing_unfinished(&self->packs, &self->manifests);
    self->next_id = (unfinished ? unfinished : backup_listing_last(&self->manifests)) + 1;
    if (!unfinished) return latest_manifest_fetch(self);
    objects_list(self, &self->checkpoints, BACKUP_CHECKPOINTS, on_checkpoints_listed);
}

static void on_manifests_listed(struct backup_listing *listing, rt_err err) {
    struct backup_base *self = rt_container_of(listing, struct backup_base, manifests);
    if (err) return base_search_fail(self, err, &listing->list.why);
    objects_list(self, &self->packs, BACKUP_PACKS, on_packs_listed);
}

void backup_base_find(struct backup_base *self) {
    objects_list(self, &self->manifests, BACKUP_MANIFESTS, on_manifests_listed);
}

// Without a usable manifest, returns the newest listed id, because that backup may be complete.
uint64_t backup_base_last_complete_id(const struct backup_base *self) {
    return self->manifest ? self->manifest->last_whole : backup_listing_last(&self->manifests);
}

void backup_base_fini(struct backup_base *self) {
    rt_arena_fini(&self->fetch.arena);
}
