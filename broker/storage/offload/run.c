#include "broker/storage/offload/run.h"

#include <inttypes.h>
#include <string.h>

#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/storage/offload/custody.h"
#include "broker/storage/offload/identities.h"
#include "broker/storage/offload/routes.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { COMPLETE_TRIES = 10 };

// An attempt to offload one ledger. It outlives its run if that is canceled while the store is
// busy, so that a topic can be closed at once; then it deletes what it has written.
struct offload_attempt {
    struct offload_run *run;  // NULL: canceled
    const struct managed_context *context;
    const struct offload_settings *settings;
    struct rt_arena arena;
    struct proto_ml_ledger ledger;
    struct offload_turn turn;
    struct managed_source_erase erase;
    struct managed_source_open copy;
    bool has_copy;    // the earlier attempt has written its index, which follows the data
    int64_t entries;  // as the topic's record says
    struct offload_identities identities;
    struct offload_custody_ask custody;
    struct offload_upload upload;
    struct meta_record_op record;
    bool is_waiting, is_uploading;
    bool is_busy;  // with the store; otherwise the topic's record is being changed
};

static int64_t now_ms(const struct managed_context *context) {
    return (int64_t)(rt_machine_wall_ns(rt_loop_machine(context->loop)) / RT_NS_PER_MS);
}

// SELECTING LEDGERS

static bool is_ledger_open_or_empty(const struct proto_ml_ledger *item) {
    return !item->closed_ms || item->entries <= 0;
}

// Calls `take` for each ledger that the thresholds select, from the newest to the oldest. Ledgers
// that were offloaded before count towards the size, too, as in Pulsar.
static void due_ledgers_visit(const struct managed_context *context,
                              const struct managed_ledger *log,
                              const struct offload_settings *settings, void *to,
                              void (*take)(void *to, int64_t ledger)) {
    const struct proto_ml_info *info = managed_ledger_info(log);
    int64_t sum = 0, now = now_ms(context);
    for (size_t i = info->ledger_count; i-- > 0;) {
        const struct proto_ml_ledger *item = &info->ledgers[i];
        if (is_ledger_open_or_empty(item)) continue;
        sum += item->size;
        bool is_much = settings->threshold_size >= 0 && sum > settings->threshold_size;
        bool is_old =
            settings->threshold_s >= 0 && (now - item->closed_ms) / 1000 >= settings->threshold_s;
        if (!item->offload.complete && (is_much || is_old)) take(to, item->ledger);
    }
}

static void due_flag_set(void *to, int64_t ledger) {
    (void)ledger;
    *(bool *)to = true;
}

bool offload_is_due(const struct managed_context *context, const struct managed_ledger *log,
                    const struct offload_settings *settings) {
    bool is_due = false;
    due_ledgers_visit(context, log, settings, &is_due, due_flag_set);
    return is_due;
}

static bool has_unfinished_offload(const struct proto_ml_ledger *item) {
    return item->offload.has_uid_msb && !item->offload.complete;
}

bool offload_has_leftovers(const struct managed_ledger *log) {
    const struct proto_ml_info *info = managed_ledger_info(log);
    for (size_t i = 0; i < info->ledger_count; i++) {
        if (has_unfinished_offload(&info->ledgers[i])) return true;
    }
    return false;
}

static void id_add(void *to, int64_t ledger) {
    rt_buf_append(to, RT_BYTES(&ledger, sizeof(ledger)));
}

static void ids_fill(struct offload_run *run) {
    const struct proto_ml_info *info = managed_ledger_info(run->log);
    if (run->before < 0 && !run->cleans)
        return due_ledgers_visit(run->context, run->log, run->settings, &run->ids, id_add);
    for (size_t i = info->ledger_count; i-- > 0;) {
        const struct proto_ml_ledger *item = &info->ledgers[i];
        bool is_wanted =
            item->ledger < run->before && !is_ledger_open_or_empty(item) && !item->offload.complete;
        if (run->cleans ? has_unfinished_offload(item) : is_wanted) id_add(&run->ids, item->ledger);
    }
}

// THE RECORD

static struct proto_ml_ledger *item_find(const struct offload_run *run,
                                         const struct managed_draft *draft) {
    for (size_t i = 0; i < draft->next.ledger_count; i++) {
        if (draft->ledgers[i].ledger == run->attempt->ledger.ledger) return &draft->ledgers[i];
    }
    return NULL;
}

static bool has_same_attempt_id(const struct proto_ml_ledger *item,
                                const struct proto_ml_ledger *attempt) {
    return item->has_offload && item->offload.uid_msb == attempt->offload.uid_msb &&
           item->offload.uid_lsb == attempt->offload.uid_lsb;
}

// Rewrites the record unchanged. Success proves that no earlier change of unknown outcome took
// effect, and that no other broker owns the topic.
static bool record_confirm_by_rewrite(struct managed_op *op, struct managed_draft *draft) {
    struct offload_run *run = rt_container_of(op, struct offload_run, op);
    const struct proto_ml_ledger *item = item_find(run, draft);
    run->is_gone =
        !item || item->offload.complete || !has_same_attempt_id(item, &run->attempt->ledger);
    return true;
}

// Records the new attempt in place of the last one. The ledger may be open again: while the
// metadata service is slow, the record can list a ledger as closed that is still written
// (managed_rollover.c).
static bool attempt_begin(struct managed_op *op, struct managed_draft *draft) {
    struct offload_run *run = rt_container_of(op, struct offload_run, op);
    struct proto_ml_ledger *item = item_find(run, draft);
    run->is_gone = !item || is_ledger_open_or_empty(item) || item->offload.complete;
    if (run->is_gone) return false;
    const struct proto_ml_offload *attempt = &run->attempt->ledger.offload;
    struct proto_ml_offload *offload = &item->offload;
    item->has_offload = true;
    offload->uid_msb = attempt->uid_msb;
    offload->uid_lsb = attempt->uid_lsb;
    offload->driver = attempt->driver;
    offload->has_uid_msb = offload->has_uid_lsb = offload->has_driver = true;
    return true;
}

static bool attempt_complete(struct managed_op *op, struct managed_draft *draft) {
    struct offload_run *run = rt_container_of(op, struct offload_run, op);
    struct proto_ml_ledger *item = item_find(run, draft);
    run->is_gone = !item || !has_same_attempt_id(item, &run->attempt->ledger);
    if (run->is_gone) return false;
    item->offload.complete = item->offload.has_complete = item->offload.has_time_ms = true;
    item->offload.time_ms = now_ms(run->context);
    const struct offload_fine_writer *fine = &run->attempt->upload.fine;
    if (!run->attempt->upload.err)  // otherwise only a part of the ledger was read
        managed_ledger_times_record(draft->arena, item, fine->earliest_ms, fine->latest_ms);
    return true;
}

// ENDING

static void attempt_free(struct offload_attempt *attempt) {
    struct offload_storage *storage = attempt->context->offload;
    offload_turn_end(storage, &attempt->turn);
    rt_arena_fini(&attempt->arena);
    rt_free(attempt);
    offload_storage_drop(storage);
}

static void run_end(struct offload_run *run) {
    rt_buf_fini(&run->ids);
    run->done(run, run->err);
}

static void next_ledger_start(struct offload_run *run);

static void ledger_end(struct offload_run *run) {
    attempt_free(run->attempt);
    run->attempt = NULL;
    next_ledger_start(run);
}

// Records the run's first error. The run goes on with the next ledger, unless `stops` says that it
// would fail for the same reason.
static void error_record(struct offload_run *run, rt_err err, const char *why, bool stops) {
    run->stops |= stops;
    if (run->err) return;
    run->err = err;
    run->failed_ledger = run->attempt->ledger.ledger;
    rt_why_write(&run->why, "%s", why);
}

static void ledger_offload_fail(struct offload_run *run, rt_err err, const char *why) {
    error_record(run, err, why, true);
    ledger_end(run);
}

// Changes the topic's record. The run's owner stays until the change has ended.
static void record_change(struct offload_run *run, managed_edit_fn *edit,
                          managed_op_done_fn *done) {
    run->attempt->is_busy = false;
    managed_ledger_change(run->log, &run->op, edit, done);
}

static void record_change_failure_handle(struct offload_run *run, rt_err err) {
    ledger_offload_fail(run, err, "the topic's record could not be changed");
}

// DELETING what an attempt has left

static void attempt_erase(struct offload_attempt *attempt,
                          void (*done)(struct managed_source_erase *erase, rt_err err)) {
    attempt->is_busy = true;
    attempt->erase = (struct managed_source_erase){.context = attempt->context,
                                                   .ledger = &attempt->ledger,
                                                   .offload = attempt->settings,
                                                   .done = done};
    managed_source_tiered(attempt->context, &attempt->ledger)->erase(&attempt->erase);
}

static void erase_repeat_if_failed(struct offload_attempt *attempt, rt_err err) {
    if (err && err != RT_ENOTFOUND)
        managed_source_tiered(attempt->context, &attempt->ledger)->erase_later(&attempt->erase);
}

// Called after deleting an attempt that was canceled, or that the record no longer names. Other
// deletions may have run before its objects were written, and missed them.
static void on_discarded_attempt_erased(struct managed_source_erase *erase, rt_err err) {
    struct offload_attempt *attempt = rt_container_of(erase, struct offload_attempt, erase);
    erase_repeat_if_failed(attempt, err);
    if (attempt->run)
        ledger_end(attempt->run);
    else
        attempt_free(attempt);
}

static bool has_attempt(const struct proto_ml_info *info, const struct offload_attempt *attempt) {
    for (size_t i = 0; i < info->ledger_count; i++) {
        if (has_same_attempt_id(&info->ledgers[i], &attempt->ledger)) return true;
    }
    return false;
}

// Called after the deletion of a failed upload. While the record names the attempt, the next
// attempt deletes what is left.
static void on_failed_upload_erased(struct managed_source_erase *erase, rt_err err) {
    struct offload_attempt *attempt = rt_container_of(erase, struct offload_attempt, erase);
    if (attempt->run && has_attempt(managed_ledger_info(attempt->run->log), attempt))
        return ledger_end(attempt->run);
    on_discarded_attempt_erased(erase, err);
}

// AFTER THE TOPIC WAS LOST during an attempt's completion, the record tells whether the completion
// was stored. If the record does not name the attempt, no other broker will delete its objects.

static bool is_in_record(struct offload_attempt *attempt, struct rt_bytes data) {
    struct broker_log_record record;
    if (broker_record_decode(data, &attempt->arena, &record) ||
        broker_directory_find(&record.directory, attempt->ledger.ledger))
        return true;  // not known
    return has_attempt(&record.info, attempt);
}

static void on_topic_record_read(struct meta_record_op *op, rt_err err) {
    struct offload_attempt *attempt = rt_container_of(op, struct offload_attempt, record);
    bool is_unnamed = err == RT_ENOTFOUND || (!err && !is_in_record(attempt, op->data));
    if (is_unnamed) return attempt_erase(attempt, on_discarded_attempt_erased);
    on_discarded_attempt_erased(&attempt->erase, RT_OK);
}

static void attempt_compare_with_record(struct offload_attempt *attempt) {
    char *path =
        rt_arena_print(&attempt->arena, "/managed-ledgers/%s", attempt->upload.managed_name);
    attempt->is_busy = true;
    // Reads the latest record, since a stale one would lack the attempt or its completion.
    meta_record_follow(attempt->context->records, &attempt->record, rt_bytes_of(path),
                       &attempt->arena, NULL, on_topic_record_read);
}

// COMPLETING

static void on_completion_recorded(struct managed_op *op, rt_err err) {
    struct offload_run *run = rt_container_of(op, struct offload_run, op);
    struct offload_attempt *attempt = run->attempt;
    bool is_lost = err == RT_ELOCKED || err == RT_ECLOSED;
    if (err && !is_lost && ++run->tries < COMPLETE_TRIES && !run->is_canceled) {
        return rt_timer_backoff(&run->again, RT_RETRY_NORMAL, run->tries);
    }
    if (is_lost) error_record(run, err, "another broker owns the topic now", true);
    if (is_lost) return attempt_compare_with_record(attempt);
    if (err) return record_change_failure_handle(run, err);
    if (run->is_gone) return attempt_erase(attempt, on_discarded_attempt_erased);
    struct offload_counts *counts = &run->context->offload->counts;
    run->offloaded++;
    run->last_ledger = attempt->ledger.ledger;
    counts->uploads++;
    counts->uploaded_bytes += attempt->upload.size;
    rt_log_info("offload",
                "ledger offloaded topic=%s ledger=%" PRId64 " bytes=%" PRIu64 " object=%s",
                managed_ledger_name(run->log), attempt->ledger.ledger, attempt->upload.size,
                attempt->upload.keys.data);
    ledger_end(run);
}

// From now on a standby's cut may list the attempt as complete, so deleting it needs a permit
// (pin.h).
static void record_complete(struct offload_run *run) {
    run->attempt->ledger.offload.complete = true;
    record_change(run, attempt_complete, on_completion_recorded);
}

// UPLOADING

static void on_ledger_uploaded(struct offload_upload *upload, rt_err err) {
    struct offload_attempt *attempt = rt_container_of(upload, struct offload_attempt, upload);
    struct offload_run *run = attempt->run;
    struct offload_counts *counts = &attempt->context->offload->counts;
    attempt->is_uploading = false;
    if (run && !err) {
        run->tries = 0;
        return record_complete(run);
    }
    counts->upload_errors += run != NULL;
    counts->write_errors += upload->is_of_store;
    if (run) error_record(run, err, upload->why.text, upload->is_of_store);
    attempt_erase(attempt, on_failed_upload_erased);
}

static void upload_prepare(struct offload_run *run,
                           void (*done)(struct offload_upload *upload, rt_err err)) {
    struct offload_attempt *attempt = run->attempt;
    const struct proto_ml_ledger *ledger = &attempt->ledger;
    struct offload_upload *upload = &attempt->upload;
    *upload = (struct offload_upload){
        .storage = run->context->offload,
        .ledgers = run->context->ledgers,
        .ledger = ledger->ledger,
        .entries_min = attempt->entries,
        .password = rt_arena_copy(&attempt->arena, run->password),
        .managed_name = rt_arena_text(&attempt->arena, rt_bytes_of(managed_ledger_name(run->log))),
        .instance = attempt->identities.cluster,
        .block_max = run->settings->block_max,
        .done = done};
    offload_keys_build(&upload->keys, ledger->offload.uid_msb, ledger->offload.uid_lsb,
                       ledger->ledger);
}

static void on_attempt_recorded(struct managed_op *op, rt_err err) {
    struct offload_run *run = rt_container_of(op, struct offload_run, op);
    struct offload_attempt *attempt = run->attempt;
    struct offload_upload *upload = &attempt->upload;
    if (err) return record_change_failure_handle(run, err);
    if (run->is_gone || run->is_canceled) return ledger_end(run);
    run->spare_attempt = attempt->ledger.offload.uid_lsb;
    upload_prepare(run, on_ledger_uploaded);
    const struct object_mark mark = {.id = *attempt->identities.folder ? attempt->identities.folder
                                                                       : NULL};
    err =
        offload_store_for(run->context->offload, run->settings, mark, &upload->store, &upload->why);
    if (err) return ledger_offload_fail(run, err, upload->why.text);
    attempt->is_busy = attempt->is_uploading = true;
    offload_upload_start(upload);
}

// BEGINNING

// Goes on even if the store's claim cannot be read, rather than keep ledgers on the bookies: new
// objects overwrite nothing.
static void on_custody_checked(struct offload_custody_ask *ask, rt_err err) {
    struct offload_attempt *attempt = rt_container_of(ask, struct offload_attempt, custody);
    const struct offload_identities *identities = &attempt->identities;
    struct offload_run *run = attempt->run;
    if (!run) return attempt_free(attempt);
    if (err == RT_ELOCKED) return ledger_offload_fail(run, err, ask->why.text);
    struct rt_random *random = rt_loop_random(run->context->loop);
    uint64_t msb = rt_random_u64(random), lsb = rt_random_u64(random);
    attempt->ledger.has_offload = true;
    attempt->ledger.offload = (struct proto_ml_offload){
        // A random UUID (version 4).
        .uid_msb = (int64_t)((msb & ~UINT64_C(0xf000)) | 0x4000),
        .uid_lsb = (int64_t)((lsb & ~(UINT64_C(3) << 62)) | UINT64_C(2) << 62),
        .driver = offload_place_build(run->context->offload, run->settings, identities->folder,
                                      &attempt->arena)};
    record_change(run, attempt_begin, on_attempt_recorded);
}

static void on_identities_found(struct offload_identities *identities, rt_err err) {
    struct offload_attempt *attempt =
        rt_container_of(identities, struct offload_attempt, identities);
    struct offload_run *run = attempt->run;
    if (!run) return attempt_free(attempt);
    struct offload_storage *storage = run->context->offload;
    const struct object_mark mark = {.id = *identities->folder ? identities->folder : NULL};
    attempt->custody = (struct offload_custody_ask){.storage = storage, .done = on_custody_checked};
    if (!err)
        err = offload_store_at(storage, run->settings, mark, &attempt->custody.store,
                               &identities->why);
    storage->counts.upload_errors += err != RT_OK;
    if (err) return ledger_offload_fail(run, err, identities->why.text);
    offload_custody_ask(&attempt->custody);
    offload_custody_follow(storage, attempt->custody.store);
}

static void attempt_new(struct offload_run *run) {
    struct offload_attempt *attempt = run->attempt;
    const struct proto_ml_info places = managed_ledger_places(run->log, &attempt->arena);
    attempt->is_busy = true;
    attempt->identities =
        (struct offload_identities){.storage = run->context->offload,
                                    .settings = run->settings,
                                    .is_used = offload_folder_is_inherited(run->settings, &places),
                                    .done = on_identities_found};
    offload_identities_find(&attempt->identities);
}

// THE EARLIER ATTEMPT that the record names

// Starts a new attempt even if the deletion has failed: leftover objects only take space, while
// ledgers that are not offloaded fill the bookies.
static void on_previous_attempt_erased(struct managed_source_erase *erase, rt_err err) {
    struct offload_attempt *attempt = rt_container_of(erase, struct offload_attempt, erase);
    if (!attempt->run) return attempt_free(attempt);
    bool cleans = attempt->run->cleans;
    if (cleans && (!err || err == RT_ENOTFOUND)) return ledger_end(attempt->run);
    if (cleans || err == RT_ELOCKED || err == RT_EBUSY)  // the record goes on naming them
        return ledger_offload_fail(attempt->run, err,
                                   "the objects of the last attempt may not be deleted yet");
    erase_repeat_if_failed(attempt, err);
    attempt_new(attempt->run);
}

static void on_bookies_read(struct offload_upload *upload, rt_err err) {
    struct offload_attempt *attempt = rt_container_of(upload, struct offload_attempt, upload);
    struct offload_run *run = attempt->run;
    attempt->is_uploading = false;
    if (!run) return attempt_free(attempt);
    if (!err) {
        run->spare_attempt = attempt->ledger.offload.uid_lsb;
        return attempt_erase(attempt, on_previous_attempt_erased);
    }
    if (err == RT_ENOTFOUND && attempt->has_copy) {
        rt_log_warn("offload",
                    "the bookies lack a ledger, so its unfinished offload counts as complete "
                    "topic=%s ledger=%" PRId64,
                    managed_ledger_name(run->log), attempt->ledger.ledger);
        run->tries = 0;
        return record_complete(run);
    }
    rt_why_prepend(&upload->why, err, "the objects of the last attempt may be the only copy");
    error_record(run, err, upload->why.text, false);
    ledger_end(run);
}

// Reads all entries from the bookies. Only that proves that they have the ledger, since each bookie
// drops a deleted ledger at its own time.
static void on_copy_opened(struct managed_source_open *open, rt_err err) {
    struct offload_attempt *attempt = rt_container_of(open, struct offload_attempt, copy);
    if (!err) open->source->kind->release(open->source);
    if (!attempt->run) return attempt_free(attempt);
    if (err == RT_ENOTFOUND) return attempt_erase(attempt, on_previous_attempt_erased);
    attempt->has_copy = !err;
    attempt->is_uploading = true;
    upload_prepare(attempt->run, on_bookies_read);
    offload_upload_start(&attempt->upload);
}

static void on_record_confirmed(struct managed_op *op, rt_err err) {
    struct offload_run *run = rt_container_of(op, struct offload_run, op);
    struct offload_attempt *attempt = run->attempt;
    if (err) return record_change_failure_handle(run, err);
    if (run->is_gone || run->is_canceled) return ledger_end(run);
    if (run->spare_attempt && run->spare_attempt == attempt->ledger.offload.uid_lsb)
        return attempt_erase(attempt, on_previous_attempt_erased);
    attempt->is_busy = true;
    attempt->copy = (struct managed_source_open){.context = run->context,
                                                 .ledger = &attempt->ledger,
                                                 .name = managed_ledger_name(run->log),
                                                 .offload = run->settings,
                                                 .done = on_copy_opened};
    managed_source_tiered(run->context, &attempt->ledger)->open(&attempt->copy);
}

// THE RUN

static void on_turn_granted(struct offload_turn *turn) {
    struct offload_attempt *attempt = rt_container_of(turn, struct offload_attempt, turn);
    struct offload_run *run = attempt->run;
    if (!run) return attempt_free(attempt);
    const struct proto_ml_info *info = managed_ledger_info(run->log);
    const struct proto_ml_ledger *item = NULL;
    for (size_t i = 0; i < info->ledger_count; i++) {
        if (info->ledgers[i].ledger == attempt->ledger.ledger) item = &info->ledgers[i];
    }
    attempt->is_waiting = false;
    if (!item || item->offload.complete) return ledger_end(run);
    attempt->entries = item->entries;
    attempt->ledger = managed_source_copy(&attempt->arena, item);
    if (item->offload.has_uid_msb && managed_source_tiered(run->context, item))
        record_change(run, record_confirm_by_rewrite, on_record_confirmed);
    else if (run->cleans)
        ledger_end(run);
    else
        attempt_new(run);
}

static void next_ledger_start(struct offload_run *run) {
    if (run->stops || run->is_canceled || !run->next) return run_end(run);
    struct offload_attempt *attempt = RT_NEW(struct offload_attempt);
    run->next--;
    memcpy(&attempt->ledger.ledger, run->ids.data + run->next * sizeof(int64_t), sizeof(int64_t));
    attempt->run = run;
    attempt->context = run->context;
    attempt->settings = run->settings;
    attempt->is_busy = attempt->is_waiting = true;
    attempt->turn.begin = on_turn_granted;
    run->attempt = attempt;
    offload_storage_hold(run->context->offload);
    offload_turn_wait(run->context->offload, &attempt->turn);
}

// Begins or ends the run, or tries again to complete an attempt.
static void continue_fire(struct rt_timer *timer) {
    struct offload_run *run = rt_container_of(timer, struct offload_run, again);
    if (run->attempt) return record_complete(run);
    if (run->is_begun || run->is_canceled) return run_end(run);
    run->is_begun = true;
    ids_fill(run);
    run->next = run->ids.size / sizeof(int64_t);
    next_ledger_start(run);
}

void offload_run_start(struct offload_run *run) {
    run->failed_ledger = run->last_ledger = -1;
    rt_timer_init(&run->again, run->context->loop, continue_fire, "offload.run");
    rt_timer_after(&run->again, 0);
}

void offload_run_stop(struct offload_run *run) {
    run->stops = true;
}

void offload_run_cancel(struct offload_run *run) {
    struct offload_attempt *attempt = run->attempt;
    run->is_canceled = true;
    if (!run->err) run->err = RT_ECANCELED;
    if (attempt && attempt->is_busy) {
        run->attempt = NULL;
        attempt->run = NULL;
        if (attempt->is_uploading) offload_upload_cancel(&attempt->upload);
        if (attempt->is_waiting && !attempt->turn.has_place) attempt_free(attempt);
        rt_timer_after(&run->again, 0);
    } else if (rt_timer_is_armed(&run->again)) {
        rt_timer_after(&run->again, 0);
    }
}
