#include <inttypes.h>
#include <stdlib.h>

#include "broker/storage/backup/restore.h"
#include "broker/storage/backup/roster.h"
#include "runtime/mem.h"
#include "runtime/text/time_text.h"

enum { FOLDER_TIMEOUT_MS = 3000 };

// THE END

static void on_fetch_ended(struct rt_task *task) {
    struct backup_restore *self = rt_container_of(task, struct backup_restore, ended);
    self->done(self, self->err);
}

static void store_close(struct backup_restore *self) {
    rt_task_init(&self->ended, on_fetch_ended, "restore.fetched");
    if (self->place.store) return object_store_close(self->place.store, &self->ended);
    rt_defer(self->loop, &self->ended);
}

static void on_backup_hold_deleted(struct object_delete *release, rt_err err) {
    (void)err;  // the hold lapses by itself
    store_close(rt_container_of(release, struct backup_restore, release));
}

// Ends the fetch. `why` is NULL if `self->why` already has the reason.
static void fetch_end(struct backup_restore *self, rt_err err, const struct rt_why *why) {
    self->err = err;
    if (why) self->why = *why;
    if (!err || !self->hold.is_stored) return store_close(self);
    self->release = (struct object_delete){
        .keys = &self->hold.key, .key_count = 1, .done = on_backup_hold_deleted};
    object_delete(self->place.store, &self->release);
}

static void objects_list(struct backup_restore *self, enum backup_kind kind, const char *instance,
                         void (*done)(struct backup_listing *listing, rt_err err)) {
    self->listing = (struct backup_listing){
        .kind = kind, .instance = instance, .arena = &self->arena, .done = done};
    backup_list(&self->place, &self->listing);
}

// THE PACKS

// A pack that the backup needs.
struct needed_pack {
    uint64_t number, size;  // the size at least
    bool is_unusable;
};

static int pack_compare(const void *one, const void *other) {
    const struct needed_pack *a = one, *b = other;
    return (a->number > b->number) - (a->number < b->number);
}

static void needed_packs_collect(struct backup_restore *self) {
    const struct backup_manifest *manifest = &self->manifest;
    for (size_t i = 0; i < manifest->ledger_count; i++) {
        for (size_t k = 0; k < manifest->ledgers[i].piece_count; k++) {
            const struct backup_piece *piece = &manifest->ledgers[i].pieces[k];
            const struct needed_pack pack = {piece->pack, piece->offset + piece->size, false};
            rt_buf_append(&self->needed, RT_BYTES(&pack, sizeof(pack)));
        }
    }
    struct needed_pack *all = (void *)self->needed.data;
    size_t count = self->needed.size / sizeof(*all), distinct = 0;
    if (count) qsort(all, count, sizeof(*all), pack_compare);
    for (size_t i = 0; i < count; i++) {
        if (!distinct || all[distinct - 1].number != all[i].number) all[distinct++] = all[i];
        if (all[distinct - 1].size < all[i].size) all[distinct - 1].size = all[i].size;
    }
    self->needed.size = distinct * sizeof(*all);
}

static bool is_ledger_complete(const struct backup_restore *self,
                               const struct backup_ledger *ledger) {
    for (size_t i = 0; i < ledger->piece_count; i++) {
        const struct needed_pack wanted = {.number = ledger->pieces[i].pack};
        const struct needed_pack *pack =
            bsearch(&wanted, self->needed.data, self->needed.size / sizeof(wanted), sizeof(wanted),
                    pack_compare);
        if (pack->is_unusable) return false;
    }
    return !ledger->is_cut_short;
}

// Fails the fetch if ledgers lack entries, unless `accepts_missing` is set. `why` describes the
// first unusable pack.
static void missing_packs_check(struct backup_restore *self) {
    for (size_t i = 0; i < self->manifest.ledger_count; i++)
        self->incomplete_ledgers += !is_ledger_complete(self, &self->manifest.ledgers[i]);
    if (!self->incomplete_ledgers || self->accepts_missing) return fetch_end(self, RT_OK, NULL);
    struct rt_why why;
    rt_why_write(&why,
                 "%zu ledgers of the backup lack entries: %s, choose an earlier backup with --at, "
                 "or give --allow-missing",
                 self->incomplete_ledgers, self->why.text);
    fetch_end(self, RT_ENOTFOUND, &why);
}

static void next_pack_probe(struct backup_restore *self);

static void on_pack_probed(struct object_get *get, rt_err err) {
    struct backup_restore *self = rt_container_of(get, struct backup_restore, probe);
    struct needed_pack *all = (void *)self->needed.data, *pack = &all[self->probed++];
    rt_slice_drop(&get->data);
    if (err && err != RT_ENOTFOUND && err != RT_EUNSUPPORTED)
        return fetch_end(self, err, &get->why);
    pack->is_unusable = err || get->object_size < pack->size;
    if (pack->is_unusable && !self->why.text[0])
        rt_why_write(&self->why, "%s is %s", get->key,
                     err == RT_EUNSUPPORTED
                         ? "in an archive; have the store restore all archived packs"
                         : "missing or cut short; put it back");
    next_pack_probe(self);
}

// Probes the next needed pack that the listing does not show as usable, by reading it. A listing
// may omit a pack, or still report it as archived after the store has restored it.
static void next_pack_probe(struct backup_restore *self) {
    const struct backup_listing *listed = &self->listing;
    const struct needed_pack *all = (const void *)self->needed.data;
    for (; self->probed < self->needed.size / sizeof(*all); self->probed++) {
        const struct needed_pack *pack = &all[self->probed];
        const size_t at = backup_listing_find(listed, pack->number);
        if (at < listed->count && listed->objects[at].size >= pack->size &&
            !listed->objects[at].is_archived)
            continue;
        self->probe = (struct object_get){.key = backup_object_key(&self->place, BACKUP_PACKS,
                                                                   self->chosen.instance,
                                                                   pack->number, &self->arena),
                                          .size = 1,
                                          .done = on_pack_probed};
        return object_get(self->place.store, &self->probe);
    }
    missing_packs_check(self);
}

static void on_packs_listed(struct backup_listing *packs, rt_err err) {
    struct backup_restore *self = rt_container_of(packs, struct backup_restore, listing);
    if (err) return fetch_end(self, err, &packs->list.why);
    self->why.text[0] = '\0';
    needed_packs_collect(self);
    next_pack_probe(self);
}

// MANIFEST AND SNAPSHOT

static rt_err snapshot_check(struct backup_restore *self) {
    struct backup_snapshot_reader reader;
    struct backup_record record;
    rt_err err = backup_snapshot_open(&reader, rt_buf_bytes(&self->load.bytes), &self->key,
                                      self->manifest.instance, self->manifest.id, &self->why);
    while (!err) err = backup_snapshot_next(&reader, &record, &self->why);
    backup_snapshot_reader_fini(&reader);
    return err == RT_ENOTFOUND ? RT_OK : rt_why_prefix(&self->why, err, "%s", self->load.key);
}

static void on_snapshot_loaded(struct backup_load *load, rt_err err) {
    struct backup_restore *self = rt_container_of(load, struct backup_restore, load);
    if (err) return fetch_end(self, err, &load->get.why);
    if ((err = snapshot_check(self))) return fetch_end(self, err, NULL);
    objects_list(self, BACKUP_PACKS, self->chosen.instance, on_packs_listed);
}

static void on_manifest_loaded(struct backup_load *load, rt_err err) {
    struct backup_restore *self = rt_container_of(load, struct backup_restore, load);
    if (err) return fetch_end(self, err, &load->get.why);
    err = backup_manifest_decode_checked(load, &self->chosen, &self->arena, &self->manifest,
                                         &self->why);
    if (err) return fetch_end(self, err, NULL);
    if (!backup_manifest_unlock(&self->manifest, &self->key, &self->arena))
        return fetch_end(self, RT_EACCESS,
                         &(struct rt_why){"the backup was made with another key"});
    self->key = *self->manifest.key;
    if (!self->accepts_missing && backup_manifest_gaps(&self->manifest, &self->why))
        return fetch_end(self,
                         rt_why_prefix(&self->why, RT_ENOTFOUND,
                                       "the backup is incomplete; choose an earlier one with --at, "
                                       "or give --allow-missing"),
                         NULL);
    self->restored.cut_ms = self->manifest.cut_ms;
    load->key = backup_object_key(&self->place, BACKUP_SNAPSHOTS, self->chosen.instance,
                                  self->chosen.number, &self->arena);
    load->done = on_snapshot_loaded;
    backup_load(&self->place, load);
}

// Goes on even if the hold could not be written, so that a read-only location can be restored from.
static void on_backup_hold_saved(struct backup_save *hold, rt_err err) {
    struct backup_restore *self = rt_container_of(hold, struct backup_restore, hold);
    if (err) rt_why_write(&self->unheld, "%s (%s)", hold->why.text, rt_err_name(err));
    self->load = (struct backup_load){.key = self->chosen.key, .done = on_manifest_loaded};
    backup_load(&self->place, &self->load);
}

// CHOOSING THE BACKUP

static rt_err instances_refuse(struct backup_restore *self, const struct backup_listing *all) {
    struct rt_buf text = {0};
    char time[RT_TIME_TEXT_SIZE];
    for (size_t i = 0; i < all->count; i++) {
        const struct backup_object *object = &all->objects[i];
        if (i + 1 == all->count || strcmp(object->instance, object[1].instance) != 0)
            rt_buf_print(&text, "%s%s (until %s)", text.size ? ", " : "", object->instance,
                         rt_time_print(object->number, time));
    }
    rt_why_write(&self->why,
                 "there are backups of several clusters; choose one with --instance: %.*s",
                 (int)text.size, (const char *)text.data);
    rt_buf_fini(&text);
    return RT_EINVAL;
}

static rt_err backup_choose(struct backup_restore *self, const struct backup_listing *all) {
    char time[RT_TIME_TEXT_SIZE];
    size_t count = all->count;
    if (!count)
        return rt_why_set(&self->why, RT_ENOTFOUND, "there is no backup%s at %s",
                          self->instance ? " of that instance" : "", self->from);
    if (strcmp(all->objects[0].instance, all->objects[count - 1].instance) != 0)
        return instances_refuse(self, all);
    while (count && self->at_ms && all->objects[count - 1].number > self->at_ms) count--;
    if (!count)
        return rt_why_set(&self->why, RT_ENOTFOUND, "no backup is that old; the oldest is of %s",
                          rt_time_print(all->objects[0].number, time));
    self->chosen = all->objects[count - 1];
    return RT_OK;
}

static const char *instance_id_generate(struct backup_restore *self) {
    uint32_t words[4];
    rt_machine_entropy(rt_loop_machine(self->loop), words, sizeof(words));
    return rt_arena_print(
        &self->arena,
        "%08" PRIx32 "-%04" PRIx32 "-%04" PRIx32 "-%04" PRIx32 "-%04" PRIx32 "%08" PRIx32, words[0],
        words[1] >> 16, words[1] & 0xffff, words[2] >> 16, words[2] & 0xffff, words[3]);
}

static void on_manifests_listed(struct backup_listing *all, rt_err err) {
    struct backup_restore *self = rt_container_of(all, struct backup_restore, listing);
    if (err) return fetch_end(self, err, &all->list.why);
    if ((err = backup_choose(self, all))) return fetch_end(self, err, NULL);
    self->restored = (struct backup_restored){
        .from = self->from,
        .instance = self->chosen.instance,
        .new_instance = instance_id_generate(self),
        .problem = "",
        .backup = self->chosen.number,
        .restored_ms = rt_machine_wall_ns(rt_loop_machine(self->loop)) / RT_NS_PER_MS};
    self->hold =
        (struct backup_save){.key = backup_hold_key(&self->place, &self->restored, &self->arena),
                             .done = on_backup_hold_saved};
    backup_save_with_roster(&self->place, &self->hold, BACKUP_HOLDS, self->restored.instance);
}

void backup_restore_fetch(struct backup_restore *self, struct rt_loop *loop) {
    self->loop = loop;
    self->restored.from = self->from;
    rt_err err =
        backup_restored_place(&self->restored, self->login, &self->arena, &self->place, &self->why);
    if (!err && self->instance && !backup_instance_is_valid(self->instance))
        err = rt_why_set(&self->why, RT_EINVAL, "an instance id has letters, digits and hyphens");
    // Limits the wait, since an empty folder looks like an unmounted share and would be retried for
    // a long time.
    if (!err && self->place.settings.folder)
        self->place.settings.wait_timeout_ms = FOLDER_TIMEOUT_MS;
    if (!err) err = object_store_open(loop, &self->place.settings, &self->place.store, &self->why);
    if (err) return fetch_end(self, err, NULL);
    objects_list(self, BACKUP_MANIFESTS, self->instance, on_manifests_listed);
}

void backup_restore_fini(struct backup_restore *self) {
    rt_buf_fini(&self->load.bytes);
    rt_buf_fini(&self->losses);
    rt_buf_fini(&self->needed);
    rt_arena_fini(&self->arena);
}
