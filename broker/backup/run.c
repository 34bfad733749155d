#include "broker/backup/run.h"

#include <inttypes.h>

#include "broker/backup/base.h"
#include "broker/backup/fallback.h"
#include "broker/backup/pin.h"
#include "broker/backup/scrub.h"
#include "broker/backup/upload.h"
#include "broker/storage/backup/roster.h"
#include "broker/storage/offload/custody.h"
#include "proto/bookkeeper/underreplication.h"
#include "runtime/log.h"

enum { CUTS_MAX = 5, TICK_MS = 1000 };

// What the run is waiting for. A cancellation must abort this, and also requests to the backup
// place.
enum waiting { AT_OTHER, AT_PIN, AT_INSTANCE, AT_CUT, AT_COUNTER, AT_UPLOAD };

struct backup_run {
    struct backup_host *host;
    struct rt_loop *loop;
    struct backup_run_options options;
    struct rt_arena arena;
    struct backup_place place;
    int64_t number;  // tells this run from others
    uint64_t began_ms;
    const char *phase;
    enum waiting waiting;
    rt_err err;
    struct rt_why why, gaps;
    struct rt_why warning, unpruned;  // about the earlier backups; about the last pruning
    struct rt_why full;               // the error of a write that found no room; "": none has
    struct rt_timer tick;

    struct backup_pin pin;
    void (*confirmed)(struct backup_run *run, rt_err err);
    struct meta_record_op record;
    struct offload_custody_ask custody;
    struct backup_key key;  // of backups (key.h)
    struct backup_base base;
    struct backup_scrub scrub;
    struct backup_cut cut;
    unsigned cuts;
    struct backup_plan plan;
    size_t recovered;
    struct ledger_open recovery;
    struct rt_why unrecovered;  // why a stray stays open; "": none does
    struct ledger_store_op counter;
    struct backup_upload upload;
    struct backup_manifest manifest;
    struct rt_buf encoded;  // a worker writes it
    size_t manifest_size;
    struct backup_save save;
    struct object_get read_back;
    struct object_delete withdrawal;
    bool is_committing, is_stored;
    struct backup_fallback fallback;
    struct backup_manifest planned;  // what a run without room would have used
    struct backup_prune prune;
    size_t deleted_backups;
    struct rt_work work;
    rt_err work_err;
    struct rt_why work_why;
    struct rt_task closing, *closed;
};

static uint64_t wall_ms(const struct backup_run *self) {
    return rt_machine_wall_ns(rt_loop_machine(self->loop)) / RT_NS_PER_MS;
}

json_t *backup_run_describe(const struct backup_run *self) {
    const struct backup_manifest *manifest = &self->manifest;
    uint64_t uploaded = manifest->uploaded_bytes + manifest->snapshot_size + self->manifest_size;
    json_t *value =
        json_pack("{s:I, s:o, s:o, s:I, s:s, s:I, s:I}", "run", (json_int_t)self->number, "broker",
                  rt_json_text(rt_bytes_of(self->host->broker)), "to",
                  rt_json_text(rt_bytes_of(self->options.url)), "beganMs",
                  (json_int_t)self->began_ms, "phase", self->phase, "newBytes",
                  (json_int_t)(self->upload.plan ? self->plan.new_bytes : 0), "readBytes",
                  (json_int_t)self->upload.read_bytes);
    if (self->is_stored)
        json_object_update_new(
            value,
            json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "id", (json_int_t)manifest->id, "cutMs",
                      (json_int_t)manifest->cut_ms, "pauseMs", (json_int_t)self->cut.pause_ms,
                      "ledgers", (json_int_t)manifest->ledger_count, "uploadedBytes",
                      (json_int_t)uploaded, "deletedBackups", (json_int_t)self->deleted_backups));
    if (self->err && !self->is_stored)
        json_object_set_new(value, "error", rt_json_text(rt_bytes_of(self->why.text)));
    else if (self->is_stored && self->gaps.text[0])
        json_object_set_new(value, "error", rt_json_text(rt_bytes_of(self->gaps.text)));
    const char *first = self->warning.text, *second = self->unpruned.text;
    if (self->is_stored && (first[0] || second[0])) {
        struct rt_buf text = {0};
        rt_buf_print(&text, "%s%s%s", first, first[0] && second[0] ? "; " : "", second);
        json_object_set_new(value, "warning", rt_json_text(rt_buf_bytes(&text)));
        rt_buf_fini(&text);
    }
    return value;
}

// ENDING

static void run_finish(struct backup_run *self) {
    rt_timer_cancel(&self->tick);
    self->waiting = AT_OTHER;
    rt_err err = !self->is_stored ? self->err : self->gaps.text[0] ? RT_ENOTFOUND : RT_OK;
    self->phase = err ? "failed" : "done";
    json_t *result = backup_run_describe(self);
    self->host->ended(self->host, err, result);
    json_decref(result);
}

// Called first after each step. Returns true if the run has ended.
static bool finish_if_failed(struct backup_run *self, rt_err err, const struct rt_why *why) {
    self->waiting = AT_OTHER;
    if (err && !self->err) {
        self->err = err;
        self->why = *why;
    }
    if (!self->err) return false;
    run_finish(self);
    return true;
}

static void run_abort(struct backup_run *self, rt_err err, const char *reason) {
    if (self->err || !rt_timer_is_armed(&self->tick)) return;
    self->err = rt_why_set(&self->why, err, "%s", reason);
    object_store_cancel_all(self->place.store);
    switch (self->waiting) {
    case AT_OTHER: break;
    case AT_PIN: backup_pin_cancel(&self->pin); break;
    case AT_INSTANCE: meta_record_cancel(&self->record); break;
    case AT_CUT: backup_cut_cancel(&self->cut); break;
    case AT_COUNTER: ledger_store_cancel(&self->counter); break;
    case AT_UPLOAD: backup_upload_cancel(&self->upload); break;
    }
}

void backup_run_cancel(struct backup_run *self, const char *reason) {
    run_abort(self, RT_ECANCELED, reason);
}

// Stops the run, unless the manifest is being written. In that case the pin check after the write
// decides the result.
static void on_pin_lost(struct backup_pin *pin) {
    struct backup_run *self = rt_container_of(pin, struct backup_run, pin);
    if (self->is_committing && !self->is_stored) return;
    run_abort(self, RT_ETIMEDOUT, "the pin of the backup has expired with its session");
}

static void tick_fire(struct rt_timer *timer) {
    struct backup_run *self = rt_container_of(timer, struct backup_run, tick);
    rt_timer_after(timer, TICK_MS * RT_NS_PER_MS);
    if (self->err) return object_store_cancel_all(self->place.store);
    json_t *progress = backup_run_describe(self);
    backup_pin_report(&self->pin, progress);
    json_decref(progress);
}

static void on_pin_op_done(struct backup_pin *pin, rt_err err) {
    struct backup_run *self = rt_container_of(pin, struct backup_run, pin);
    self->waiting = AT_OTHER;
    self->confirmed(self, err);
}

static void pin_confirm(struct backup_run *self, void (*confirmed)(struct backup_run *, rt_err)) {
    self->waiting = AT_PIN;
    self->confirmed = confirmed;
    backup_pin_confirm(&self->pin);
    if (self->err) backup_pin_cancel(&self->pin);
}

static void custody_check(struct backup_run *self, bool deletes,
                          void (*done)(struct offload_custody_ask *, rt_err)) {
    self->custody = (struct offload_custody_ask){.storage = self->host->storage->offload,
                                                 .store = self->place.store,
                                                 .prefix = self->place.prefix,
                                                 .deletes = deletes,
                                                 .done = done};
    offload_custody_ask(&self->custody);
}

// PRUNING. Its failure is only a warning.

static void base_scrub_start(struct backup_run *self);

static void run_fail_for_full_store(struct backup_run *self) {
    struct rt_why why;
    rt_why_write(&why, "%s; %zu old backups were deleted to make room%s%s", self->full.text,
                 self->deleted_backups, self->unpruned.text[0] ? "; " : "", self->unpruned.text);
    finish_if_failed(self, RT_ENOSPACE, &why);
}

static void on_pruned(struct backup_prune *prune, rt_err err) {
    struct backup_run *self = rt_container_of(prune, struct backup_run, prune);
    self->deleted_backups += prune->deleted_backups;
    self->unpruned.text[0] = '\0';
    if (err)
        rt_why_write(&self->unpruned, "some objects of old backups were not deleted: %s",
                     prune->why.text);
    if (self->is_stored || self->err) return run_finish(self);
    if (self->full.text[0]) return run_fail_for_full_store(self);
    base_scrub_start(self);
}

static void on_pin_confirmed_for_prune(struct backup_run *self, rt_err err) {
    if (err) self->prune.why = self->pin.why;
    backup_prune_continue(&self->prune, err);
}

static void on_custody_checked_for_prune(struct offload_custody_ask *ask, rt_err err) {
    struct backup_run *self = rt_container_of(ask, struct backup_run, custody);
    if (!err) return pin_confirm(self, on_pin_confirmed_for_prune);
    self->prune.why = ask->why;
    backup_prune_continue(&self->prune, err);
}

static void prune_confirm(struct backup_prune *prune) {
    custody_check(rt_container_of(prune, struct backup_run, prune), true,
                  on_custody_checked_for_prune);
}

static void prune_start(struct backup_run *self, const struct backup_manifest *newest,
                        uint64_t spared_up_to, uint64_t fallback) {
    const uint64_t last_whole = self->full.text[0] ? backup_base_last_complete_id(&self->base) : 0;
    self->phase = "pruning";
    self->prune = (struct backup_prune){.place = &self->place,
                                        .instance = self->manifest.instance,
                                        .keeping = self->options.keeping,
                                        .newest = newest,
                                        .spared_up_to = spared_up_to,
                                        .fallback = fallback,
                                        .last_whole = last_whole,
                                        .spares_whole = self->is_stored && self->gaps.text[0],
                                        .failed = self->full.text[0] ? self->manifest.id : 0,
                                        .now_ms = wall_ms(self),
                                        .confirm = prune_confirm,
                                        .done = on_pruned};
    backup_prune_start(&self->prune);
}

// A FULL PLACE

// Prunes to free space, but keeps the last checkpoint and the packs that the plan has taken from
// it.
static void on_fallback_backup_found(struct backup_fallback *fallback, uint64_t id) {
    struct backup_run *self = rt_container_of(fallback, struct backup_run, fallback);
    if (finish_if_failed(self, RT_OK, NULL)) return;
    self->planned = (struct backup_manifest){
        .id = self->base.is_checkpoint ? self->base.manifest->id : self->manifest.id,
        .ledgers = self->plan.ledgers,
        .ledger_count = self->plan.ledger_count};
    prune_start(self, &self->planned, id ? 0 : UINT64_MAX, id);
}

// Called first after each write. Returns true if the run has ended, or will end after pruning a
// full place.
static bool write_failure_handle(struct backup_run *self, rt_err err, const struct rt_why *why) {
    if (err != RT_ENOSPACE || self->err) return finish_if_failed(self, err, why);
    self->waiting = AT_OTHER;
    self->is_committing = false;
    self->phase = "pruning";
    self->full = *why;
    self->fallback = (struct backup_fallback){.place = &self->place,
                                              .manifests = &self->base.manifests,
                                              .key = &self->options.key,
                                              .done = on_fallback_backup_found};
    if (backup_keeping_has_surplus(self->options.keeping, &self->base.manifests))
        backup_fallback_find(&self->fallback);
    else
        on_fallback_backup_found(&self->fallback, 0);
    return true;
}

// THE SNAPSHOT AND THE MANIFEST. If the pin was lost, another run may have deleted the new packs.

static void backup_object_save(struct backup_run *self, enum backup_kind kind,
                               struct rt_bytes bytes, void (*done)(struct backup_save *, rt_err)) {
    const char *key = backup_object_key(&self->place, kind, self->manifest.instance,
                                        self->manifest.id, &self->arena);
    self->save = (struct backup_save){.key = key, .bytes = bytes, .done = done};
    if (kind != BACKUP_MANIFESTS) return backup_save(&self->place, &self->save);
    backup_save_with_roster(&self->place, &self->save, kind, self->manifest.instance);
}

static void on_manifest_withdrawn(struct object_delete *delete, rt_err err) {
    struct backup_run *self = rt_container_of(delete, struct backup_run, withdrawal);
    if (err)
        rt_log_error("backup", "a backup may be incomplete, delete its manifest key=%s err=%s: %s",
                     self->save.key, rt_err_name(err), delete->why.text);
    finish_if_failed(self, RT_ETIMEDOUT, &self->pin.why);
}

static void on_pin_checked_after_manifest(struct backup_run *self, rt_err err) {
    if (err && !self->err) {
        self->withdrawal = (struct object_delete){
            .keys = &self->save.key, .key_count = 1, .done = on_manifest_withdrawn};
        return object_delete(self->place.store, &self->withdrawal);
    }
    if (finish_if_failed(self, err, &self->pin.why)) return;
    self->is_stored = true;
    // An incomplete backup may displace only incomplete ones, so all backups up to `last_whole` are
    // kept. `last_whole` may miss a backup that appeared late in the listing.
    prune_start(self, &self->manifest, self->gaps.text[0] ? self->manifest.last_whole : 0, 0);
}

static void on_manifest_saved(struct backup_save *done, rt_err err) {
    struct backup_run *self = rt_container_of(done, struct backup_run, save);
    if (!write_failure_handle(self, err, &done->why))
        pin_confirm(self, on_pin_checked_after_manifest);
}

static void on_pin_checked_before_manifest(struct backup_run *self, rt_err err) {
    if (finish_if_failed(self, err, &self->pin.why)) return;
    self->is_committing = true;
    self->manifest_size = self->encoded.size;
    backup_object_save(self, BACKUP_MANIFESTS, rt_buf_bytes(&self->encoded), on_manifest_saved);
}

static void on_snapshot_read_back(struct object_get *get, rt_err err) {
    struct backup_run *self = rt_container_of(get, struct backup_run, read_back);
    rt_slice_drop(&get->data);
    if (!finish_if_failed(self, err, &get->why)) pin_confirm(self, on_pin_checked_before_manifest);
}

// Reads a byte of the snapshot back, because a bucket may archive each new object.
static void on_snapshot_saved(struct backup_save *done, rt_err err) {
    struct backup_run *self = rt_container_of(done, struct backup_run, save);
    if (write_failure_handle(self, err, &done->why)) return;
    self->read_back =
        (struct object_get){.key = done->key, .size = 1, .done = on_snapshot_read_back};
    object_get(self->place.store, &self->read_back);
}

static void manifest_encode(struct rt_work *work) {
    struct backup_run *self = rt_container_of(work, struct backup_run, work);
    self->work_err = backup_manifest_encode(&self->manifest, &self->encoded);
}

static void on_manifest_encoded(struct rt_work *work) {
    struct backup_run *self = rt_container_of(work, struct backup_run, work);
    if (finish_if_failed(self, self->work_err, &(struct rt_why){"the manifest is too large"}))
        return;
    backup_object_save(self, BACKUP_SNAPSHOTS, rt_buf_bytes(&self->plan.snapshot.out),
                       on_snapshot_saved);
}

static void missing_data_describe(struct backup_run *self) {
    struct backup_manifest *manifest = &self->manifest;
    const struct rt_why *cause = self->upload.gap.text[0] ? &self->upload.gap : &self->unrecovered;
    if (self->plan.damage.text[0]) cause = &self->plan.damage;
    size_t count = backup_manifest_gaps(manifest, NULL);
    manifest->last_whole = count ? backup_base_last_complete_id(&self->base) : manifest->id;
    size_t cut_short = count - (size_t)manifest->lost_lists;
    if (manifest->lost_lists)
        rt_why_write(&self->gaps,
                     "the backup is stored, but lacks %" PRIu64
                     " of the topics' lists of ledgers, and entries of %zu other ledgers: %s",
                     manifest->lost_lists, cut_short, self->plan.loss.text);
    else if (cut_short)
        rt_why_write(&self->gaps, "the backup is stored, but %zu of its ledgers lack entries: %s",
                     cut_short, cause->text);
}

static void on_upload_done(struct backup_upload *upload, rt_err err) {
    struct backup_run *self = rt_container_of(upload, struct backup_run, upload);
    struct backup_manifest *manifest = &self->manifest;
    const struct backup_plan *plan = &self->plan;
    if (write_failure_handle(self, err, &upload->why)) return;
    manifest->cut_ms = self->cut.wall_ms;
    manifest->zxid = (uint64_t)self->cut.zxid;
    manifest->ledgers = plan->ledgers;
    manifest->ledger_count = plan->ledger_count;
    manifest->lost_lists = plan->lost_lists;
    manifest->snapshot_size = plan->snapshot.out.size;
    manifest->uploaded_bytes = upload->uploaded_bytes;
    missing_data_describe(self);
    rt_work_submit(&self->work, self->loop, manifest_encode, on_manifest_encoded,
                   "backup.manifest");
}

static void upload_start(struct backup_run *self, int64_t next_ledger) {
    self->manifest.next_ledger = (uint64_t)next_ledger;
    if (!self->plan.reads_objects) backup_pin_release_objects(&self->pin);
    self->phase = "uploading";
    self->waiting = AT_UPLOAD;
    self->upload = (struct backup_upload){.context = &self->host->storage->context,
                                          .policies = self->host->policies,
                                          .place = &self->place,
                                          .plan = &self->plan,
                                          .last_whole = backup_base_last_complete_id(&self->base),
                                          .verified_pack = self->manifest.verified_pack,
                                          .bytes_per_s = self->options.bytes_per_s,
                                          .done = on_upload_done};
    backup_upload_start(&self->upload);
}

static void on_next_ledger_id_read(struct ledger_store_op *op, rt_err err) {
    struct backup_run *self = rt_container_of(op, struct backup_run, counter);
    rt_why_write(&self->work_why, "reading the counter of ledger ids: %s", rt_err_text(err));
    if (!finish_if_failed(self, err, &self->work_why)) upload_start(self, op->ledger);
}

// Reads the counter of ledger ids, because cursors may name deleted ledgers with far higher ids
// than any ledger that exists.
static void next_ledger_id_read(struct backup_run *self) {
    if (self->cut.next_ledger) return upload_start(self, self->cut.next_ledger);
    self->waiting = AT_COUNTER;
    ledger_store_next_id(self->host->storage->context.store, &self->counter,
                         on_next_ledger_id_read);
}

// THE CUT AND THE PLAN

static void cut_start(struct backup_run *self);
static void stray_ledger_recover_next(struct backup_run *self);

static void on_stray_ledger_recovered(struct ledger_open *open, rt_err err) {
    struct backup_run *self = rt_container_of(open, struct backup_run, recovery);
    if (!err) ledger_free(open->ledger);
    if (err && err != RT_ENOTFOUND)
        rt_why_write(&self->unrecovered, "recovering a ledger that no broker writes: %s",
                     open->why.text);
    if (!finish_if_failed(self, RT_OK, NULL)) stray_ledger_recover_next(self);
}

static void stray_ledger_recover_next(struct backup_run *self) {
    const struct backup_stray *strays = (const void *)self->plan.strays.data;
    if (self->recovered == self->plan.strays.size / sizeof(*strays)) return cut_start(self);
    const struct backup_stray *stray = &strays[self->recovered++];
    ledger_open(self->host->storage->context.ledgers, &self->recovery, stray->id, stray->password,
                LEDGER_RECOVER, on_stray_ledger_recovered);
}

static void plan_build(struct rt_work *work) {
    struct backup_run *self = rt_container_of(work, struct backup_run, work);
    if (!self->work_err) self->work_err = backup_plan_make(&self->plan, &self->work_why);
    backup_cut_fini(&self->cut);
}

static void on_planned(struct rt_work *work) {
    struct backup_run *self = rt_container_of(work, struct backup_run, work);
    if (finish_if_failed(self, self->work_err, &self->work_why)) return;
    if (!self->plan.strays.size) return next_ledger_id_read(self);
    rt_why_write(&self->work_why, "each of %d cuts had ledgers that no broker writes", CUTS_MAX);
    if (finish_if_failed(self, self->cuts == CUTS_MAX ? RT_EAGAIN : RT_OK, &self->work_why)) return;
    self->recovered = 0;
    stray_ledger_recover_next(self);
}

static void on_cut_closed(struct rt_task *task) {
    struct backup_run *self = rt_container_of(task, struct backup_run, closing);
    struct backup_cut *done = &self->cut;
    if (self->manifest.id < done->wall_ms) self->manifest.id = done->wall_ms;
    if (!self->work_err && self->host->has_cut) self->host->has_cut(self->host, done);
    backup_plan_fini(&self->plan);
    self->plan =
        (struct backup_plan){.cut = done,
                             .store_id = rt_arena_copy(&self->arena, *self->host->store_id),
                             .base = self->scrub.base,
                             .packs = &self->base.packs,
                             .is_unusable = self->scrub.is_unusable,
                             .key = &self->key,
                             .instance = self->manifest.instance,
                             .id = self->manifest.id,
                             .takes_strays = self->unrecovered.text[0] != '\0'};
    rt_machine_entropy(rt_loop_machine(self->loop), self->plan.salt, sizeof(self->plan.salt));
    rt_work_submit(&self->work, self->loop, plan_build, on_planned, "backup.plan");
}

static void on_cut_taken(struct backup_cut *done, rt_err err) {
    struct backup_run *self = rt_container_of(done, struct backup_run, cut);
    self->waiting = AT_OTHER;
    self->work_err = err;
    self->work_why = done->why;
    rt_task_init(&self->closing, on_cut_closed, "backup.cut_closed");
    backup_cut_close(done, &self->closing);
}

static void cut_start(struct backup_run *self) {
    self->phase = "cutting";
    self->waiting = AT_CUT;
    self->cuts++;
    self->cut = (struct backup_cut){.loop = self->loop,
                                    .session = &self->host->storage->access.sessions.options,
                                    .ledgers_root = self->manifest.ledgers_root,
                                    .broker = self->host->broker,
                                    .alone_since_ms = self->host->alone_since_ms,
                                    .derive = self->host->derive,
                                    .done = on_cut_taken};
    backup_cut_open(&self->cut);
    backup_cut_take(&self->cut);
}

// WHAT THE PLACE HAS

static void on_base_scrubbed(struct backup_scrub *done) {
    struct backup_run *self = rt_container_of(done, struct backup_run, scrub);
    self->manifest.verified_pack = done->verified_pack;
    self->warning = done->warning;
    if (!finish_if_failed(self, RT_OK, NULL)) cut_start(self);
}

static void base_scrub_start(struct backup_run *self) {
    if (self->base.manifest && !self->base.manifest->key)
        rt_why_write(&self->warning,
                     "the backup before was made with another key, so all entries "
                     "were uploaded again; keep that key for the earlier backups");
    if (!self->base.is_reusable) return cut_start(self);
    self->phase = "verifying";
    self->scrub = (struct backup_scrub){.place = &self->place,
                                        .base = self->base.manifest,
                                        .is_checkpoint = self->base.is_checkpoint,
                                        .packs = &self->base.packs,
                                        .now_ms = wall_ms(self),
                                        .done = on_base_scrubbed};
    backup_scrub_start(&self->scrub);
}

static void on_base_backup_found(struct backup_base *base, rt_err err) {
    struct backup_run *self = rt_container_of(base, struct backup_run, base);
    if (finish_if_failed(self, err, &base->why)) return;
    self->manifest.id = base->next_id;  // becomes the time of the cut, unless clocks differ
    // Prunes the packs of failed runs, so that repeated failures do not fill the place. No backup
    // is deleted here.
    if (backup_listing_unfinished(&base->packs, &base->manifests))
        return prune_start(self, base->manifest, UINT64_MAX, 0);
    base_scrub_start(self);
}

static void on_custody_checked(struct offload_custody_ask *ask, rt_err err) {
    struct backup_run *self = rt_container_of(ask, struct backup_run, custody);
    if (finish_if_failed(self, err, &ask->why)) return;
    self->base = (struct backup_base){.place = &self->place,
                                      .instance = self->manifest.instance,
                                      .key = &self->options.key,
                                      .arena = &self->arena,
                                      .done = on_base_backup_found};
    backup_base_find(&self->base);
}

static void on_instance_id_read(struct meta_record_op *op, rt_err err) {
    struct backup_run *self = rt_container_of(op, struct backup_run, record);
    self->manifest.instance = err ? "" : rt_arena_text(&self->arena, op->data);
    if (!err && !backup_instance_is_valid(self->manifest.instance)) err = RT_EINVAL;
    rt_why_write(&self->work_why, "the cluster's id at %s/INSTANCEID: %s",
                 self->manifest.ledgers_root, rt_err_text(err));
    if (!finish_if_failed(self, err, &self->work_why))
        custody_check(self, false, on_custody_checked);
}

static void on_pin_acquired(struct backup_run *self, rt_err err) {
    if (finish_if_failed(self, err, &self->pin.why)) return;
    const char *path = rt_arena_print(&self->arena, "%s/INSTANCEID", self->manifest.ledgers_root);
    self->waiting = AT_INSTANCE;
    meta_record_read(self->host->storage->context.records, &self->record, rt_bytes_of(path),
                     &self->arena, NULL, on_instance_id_read);
    if (self->host->pinned) self->host->pinned(self->host);
}

// STARTING AND CLOSING

static void run_free(struct backup_run *self) {
    backup_plan_fini(&self->plan);
    backup_base_fini(&self->base);
    rt_buf_fini(&self->encoded);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static rt_err destination_store_open(struct backup_run *self, struct rt_why *why) {
    const struct backup_run_options *options = &self->options;
    rt_err err = backup_place_parse(options->url, &self->arena, &self->place, why);
    if (err) return err;
    self->place.settings.part_bytes = (size_t)2 * BACKUP_PACK_BYTES;  // one request for a pack
    self->place.settings.key_id = rt_arena_optional_text(&self->arena, options->key_id);
    self->place.settings.key_secret = rt_arena_optional_text(&self->arena, options->key_secret);
    err = object_store_open(self->loop, &self->place.settings, &self->place.store, why);
    if (!err && !options->needs_mark)
        object_store_mark(self->place.store, (struct object_mark){.marking = OBJECT_MARK_CREATED});
    return err;
}

rt_err backup_run_start(struct backup_host *host, const struct backup_run_options *options,
                        struct backup_run **run, struct rt_why *why) {
    const struct ledger_access *access = &host->storage->access;
    const char *chroot = strchr(access->sessions.options.servers, '/');
    struct backup_run *self = RT_NEW(struct backup_run);
    self->host = host;
    self->loop = access->loop;
    self->options = *options;
    self->options.url = rt_arena_optional_text(&self->arena, options->url);
    rt_err err = destination_store_open(self, why);
    if (err) {
        run_free(self);
        return err;
    }
    self->number = (int64_t)rt_random_below(rt_loop_random(self->loop), UINT64_C(1) << 52) + 1;
    self->began_ms = wall_ms(self);
    self->phase = "preparing";
    if (host->derive) rt_why_write(&self->unrecovered, "the cut has no end for an open ledger");
    self->key = backup_key_of_backups(&options->key);
    self->manifest = (struct backup_manifest){.cluster = host->cluster,
                                              .release = host->release,
                                              .chroot = chroot && chroot[1] ? chroot : "",
                                              .ledgers_root = access->root,
                                              .key = &self->key};
    self->pin =
        (struct backup_pin){.loop = self->loop,
                            .path = rt_arena_print(&self->arena, "%s" PROTO_PIN_PATH, access->root),
                            .broker = host->broker,
                            .alone_since_ms = host->alone_since_ms,
                            .done = on_pin_op_done,
                            .lost = on_pin_lost};
    self->waiting = AT_PIN;
    self->confirmed = on_pin_acquired;
    json_t *progress = backup_run_describe(self);
    backup_pin_open(&self->pin, &access->sessions.options, progress);
    json_decref(progress);
    rt_timer_init(&self->tick, self->loop, tick_fire, "backup.progress");
    rt_timer_after(&self->tick, TICK_MS * RT_NS_PER_MS);
    *run = self;
    return RT_OK;
}

static void on_pin_closed(struct rt_task *task) {
    struct backup_run *self = rt_container_of(task, struct backup_run, closing);
    rt_defer(self->loop, self->closed);
    run_free(self);
}

static void on_store_closed(struct rt_task *task) {
    rt_task_init(task, on_pin_closed, "backup.pin_closed");
    backup_pin_close(&rt_container_of(task, struct backup_run, closing)->pin, task);
}

void backup_run_close(struct backup_run *self, struct rt_task *closed) {
    self->closed = closed;
    rt_task_init(&self->closing, on_store_closed, "backup.store_closed");
    object_store_close(self->place.store, &self->closing);
}
