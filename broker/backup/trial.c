#include "broker/backup/trial.h"

#include <inttypes.h>
#include <string.h>

#include "broker/backup/fetch.h"
#include "broker/backup/service.h"
#include "broker/config/offload.h"
#include "broker/config/stores.h"
#include "broker/storage/objects/control.h"
#include "broker/storage/offload/storage.h"
#include "runtime/mem.h"
#include "runtime/small_file.h"

#define CONTENT RT_BYTES_LITERAL("A broker has tried this place. This object may be deleted.\n")

enum { TIMEOUT_MS = 2000, STEP_MS = 10000 };
// Polled because a store does not report the follow-up requests of abandoned requests.
enum { GIVEN_UP_POLL_MS = 50 };
enum { OFFLOAD, BACKUPS, PLACES };
static const unsigned kinds[PLACES] = {BROKER_OFFLOAD_PLACE, BROKER_BACKUP_PLACE};

enum step {
    MARK_SEEK,
    WRITE,
    READ,
    DELETE,
    KEY_CHECK,
    WITNESS_WRITE,
    WITNESS_READ,
    WITNESS_DELETE,
    END
};
// The steps of each broker in a trial. Brokers other than the first begin with a read, because a
// write would mark the folder as a store.
static const enum step scripts[][7] = {
    [STORE_TRIAL_FIRST] = {MARK_SEEK, WRITE, READ, DELETE, KEY_CHECK, WITNESS_WRITE, END},
    [STORE_TRIAL_OTHER] = {WITNESS_READ, WRITE, READ, DELETE, END, END, END},
    [STORE_TRIAL_LAST] = {WITNESS_DELETE, END, END, END, END, END, END}};
static const char *const deeds[] = {
    [MARK_SEEK] = "reading",
    [WRITE] = "writing",
    [READ] = "reading",
    [DELETE] = "deleting",
    [KEY_CHECK] = "checking the key",
    [WITNESS_WRITE] = "writing",
    [WITNESS_READ] = "reading what another broker has written there (all must share the place)",
    [WITNESS_DELETE] = "deleting",
    [END] = "opening"};

struct store_trial_state {
    struct store_trial *trial;
    struct rt_arena arena;
    struct broker_config config;
    struct backup_key key;
    struct backup_place places[PLACES];  // one without a driver is not tried
    unsigned at;                         // index of the place
    const enum step *step;
    const char *own, *witness;  // keys of objects
    rt_err err;
    bool is_canceled;
    struct rt_work work;
    struct rt_timer limit;
    struct rt_task closed;
    struct backup_save save;
    struct object_get get;
    struct object_delete delete;
    struct backup_listing listing;
    struct backup_fetch fetch;
};

// THE CHECKS, on a worker

// Fails if the option would have no effect: a driver's own key takes precedence over the general
// one, even if only broker.conf sets it.
static rt_err option_check_not_overridden(const json_t *values, const char *name,
                                          const char *in_effect, struct rt_why *why) {
    const char *wanted = rt_json_text_of(values, name);
    if (!*wanted || strcmp(wanted, in_effect) == 0) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "%s would have no effect, because the driver's own key (s3… or gcs…) is "
                      "'%s'; change that key",
                      name, in_effect);
}

static rt_err offload_check(struct store_trial_state *self, struct rt_machine *machine) {
    const json_t *values = self->trial->values;
    struct rt_why *why = &self->trial->why;
    struct offload_settings settings;
    struct rt_buf text = {0};
    json_t *layer = broker_config_offload(&self->config);
    json_t *merged = offload_layers_merge(&(struct offload_layers){.broker = layer});
    offload_settings_read(merged, &self->arena, &settings);
    json_decref(merged);
    json_decref(layer);
    rt_err err = broker_config_offload_check(&self->config, machine, why);
    if (!err && strcmp(settings.driver, "google-cloud-storage") == 0 &&
        strcmp(settings.endpoint, self->config.offload.endpoint) != 0)
        err = rt_why_set(why, RT_EINVAL,
                         "with this driver, only broker.conf can name an endpoint outside "
                         "googleapis.com");
    if (!err)
        err =
            option_check_not_overridden(values, "managedLedgerOffloadBucket", settings.bucket, why);
    if (!err)
        err =
            option_check_not_overridden(values, "managedLedgerOffloadRegion", settings.region, why);
    if (!err)
        err = option_check_not_overridden(values, "managedLedgerOffloadServiceEndpoint",
                                          settings.endpoint, why);
    if (!err && *settings.key_file)
        err = rt_small_file_read_now(machine, settings.key_file, &text, why);
    rt_buf_fini(&text);
    const bool is_folder = strcmp(settings.driver, "filesystem") == 0;
    if (!err && *settings.driver && (!is_folder || *settings.folder))
        self->places[OFFLOAD] =
            (struct backup_place){.settings = offload_store_settings(&settings), .prefix = ""};
    return err;
}

static rt_err backups_check(struct store_trial_state *self, struct rt_machine *machine) {
    const struct broker_config_backup *backup = &self->config.backup;
    struct backup_place *place = &self->places[BACKUPS];
    struct rt_why *why = &self->trial->why;
    rt_err err = backup_config_read_now(machine, &self->config, &self->key, why);
    if (err || !*backup->url) return err;
    err = backup_place_parse(backup->url, &self->arena, place, why);
    if (*backup->key_id) {
        place->settings.key_id = backup->key_id;
        place->settings.key_secret = backup->key_secret;
    }
    return err;
}

static void checks_run(struct rt_work *work) {
    struct store_trial_state *self = rt_container_of(work, struct store_trial_state, work);
    struct store_trial *trial = self->trial;
    struct rt_machine *machine = rt_loop_machine(trial->loop);
    self->config.locations = trial->files->locations;
    self->err = broker_stores_apply_now(machine, trial->files, trial->values, trial->kinds,
                                        &self->config, &trial->why);
    if (!self->err && (trial->kinds & BROKER_OFFLOAD_PLACE))
        self->err = offload_check(self, machine);
    if (!self->err && (trial->kinds & BROKER_BACKUP_PLACE))
        self->err = backups_check(self, machine);
    const uint8_t has[PLACES] = {self->places[OFFLOAD].settings.driver != NULL,
                                 self->places[BACKUPS].settings.driver != NULL};
    const struct backup_key print = backup_key_derive(&self->key, "trial", RT_BYTES(has, PLACES));
    trial->print = 0;
    for (size_t i = 0; i < sizeof(trial->print); i++)
        trial->print = trial->print << 8 | print.bytes[i];
}

// THE STEPS at one place

static void next_store_try(struct store_trial_state *self);
static void store_request_send(struct store_trial_state *self);

static void on_store_closed(struct rt_task *task) {
    struct store_trial_state *self = rt_container_of(task, struct store_trial_state, closed);
    self->at++;
    next_store_try(self);
}

static void error_record(struct store_trial_state *self, enum step step, rt_err err,
                         const struct rt_why *why) {
    if (!err || self->err) return;
    self->err = rt_why_set(&self->trial->why, err, "%s, %s: %s",
                           self->at == OFFLOAD ? "the offload store" : "the place of backups",
                           deeds[step], err == RT_ECANCELED ? "there is no answer" : why->text);
}

// After a failed read, still deletes the object that was written.
static void step_end(struct store_trial_state *self, rt_err err, const struct rt_why *why) {
    const enum step step = *self->step++;
    error_record(self, step, err, why);
    const bool goes_on = !self->err || (step == READ && err != RT_ECANCELED);
    if (goes_on && *self->step != END && !self->is_canceled) return store_request_send(self);
    rt_timer_cancel(&self->limit);
    rt_task_init(&self->closed, on_store_closed, "backup.trial_store_closed");
    object_store_close(self->places[self->at].store, &self->closed);
}

static void on_test_object_saved(struct backup_save *save, rt_err err) {
    step_end(rt_container_of(save, struct store_trial_state, save), err, &save->why);
}

static void on_object_read(struct object_get *get, rt_err err) {
    struct store_trial_state *self = rt_container_of(get, struct store_trial_state, get);
    if (*self->step == MARK_SEEK && err == RT_ENOTFOUND) return step_end(self, RT_OK, NULL);
    if (err) return step_end(self, err, &get->why);
    if (!rt_bytes_equal(rt_slice_bytes(get->data), CONTENT))
        err = rt_why_set(&get->why, RT_ECORRUPT, "%s differs from what was written", get->key);
    rt_slice_drop(&get->data);
    step_end(self, err, &get->why);
}

static void on_test_object_deleted(struct object_delete *delete, rt_err err) {
    step_end(rt_container_of(delete, struct store_trial_state, delete), err, &delete->why);
}

static void on_manifest_fetched(struct backup_fetch *fetch, rt_err err) {
    if (!err && !fetch->manifest.key)
        err = rt_why_set(&fetch->why, RT_EINVAL,
                         "its backups were made with another key. Give the new key together with a "
                         "new geminga.backupUrl, and keep the old key for the old backups");
    step_end(rt_container_of(fetch, struct store_trial_state, fetch), err, &fetch->why);
}

static void on_manifests_listed(struct backup_listing *listing, rt_err err) {
    struct store_trial_state *self = rt_container_of(listing, struct store_trial_state, listing);
    if (err || !listing->count) return step_end(self, err, &listing->list.why);
    self->fetch.object = &listing->objects[listing->count - 1];
    self->fetch.key = &self->key;
    self->fetch.done = on_manifest_fetched;
    backup_fetch(&self->places[BACKUPS], &self->fetch);
}

static void store_request_send(struct store_trial_state *self) {
    struct store_trial *trial = self->trial;
    const struct backup_place *place = &self->places[self->at];
    const enum step step = *self->step;
    const char *const *key = step >= WITNESS_WRITE ? &self->witness : &self->own;
    const bool needs_mark =
        (trial->used & kinds[self->at]) && strcmp(place->settings.driver, "filesystem") == 0;
    if ((step == MARK_SEEK && !needs_mark) ||
        (step == KEY_CHECK && (self->at != BACKUPS || !trial->instance)))
        return step_end(self, RT_OK, NULL);
    rt_timer_after(&self->limit, STEP_MS * RT_NS_PER_MS);
    if (step == WITNESS_WRITE) trial->witnessed |= kinds[self->at];
    if (step == WRITE || step == WITNESS_WRITE) {
        self->save =
            (struct backup_save){.key = *key, .bytes = CONTENT, .done = on_test_object_saved};
        backup_save(place, &self->save);
    } else if (step == DELETE || step == WITNESS_DELETE) {
        self->delete =
            (struct object_delete){.keys = key, .key_count = 1, .done = on_test_object_deleted};
        object_delete(place->store, &self->delete);
    } else if (step == KEY_CHECK) {
        self->listing = (struct backup_listing){.kind = BACKUP_MANIFESTS,
                                                .instance = trial->instance,
                                                .arena = &self->arena,
                                                .done = on_manifests_listed};
        backup_list(place, &self->listing);
    } else {
        self->get =
            (struct object_get){.key = *key, .size = CONTENT.size + 1, .done = on_object_read};
        object_get(place->store, &self->get);
    }
}

// Rearms the timeout, because a step may have several requests.
static void step_timeout_fire(struct rt_timer *timer) {
    struct store_trial_state *self = rt_container_of(timer, struct store_trial_state, limit);
    rt_timer_after(timer, GIVEN_UP_POLL_MS * RT_NS_PER_MS);
    object_store_cancel_all(self->places[self->at].store);
}

// THE PLACES

static void trial_finish(struct store_trial_state *self) {
    struct store_trial *trial = self->trial;
    const rt_err err =
        self->is_canceled ? rt_why_set(&trial->why, RT_ECANCELED, "the broker stops") : self->err;
    rt_config_fini(&broker_options, &self->config);
    rt_arena_fini(&self->fetch.arena);
    rt_arena_fini(&self->arena);
    rt_free(self);
    trial->state = NULL;
    trial->done(trial, err);
}

static void next_store_try(struct store_trial_state *self) {
    struct store_trial *trial = self->trial;
    struct rt_why why = {{0}};
    while (self->at < PLACES && !self->places[self->at].settings.driver) self->at++;
    if (self->at >= PLACES || self->err || self->is_canceled || trial->is_of_copy)
        return trial_finish(self);
    struct backup_place *place = &self->places[self->at];
    place->settings.wait_timeout_ms = TIMEOUT_MS;
    error_record(self, END, object_store_open(trial->loop, &place->settings, &place->store, &why),
                 &why);
    if (self->err) return trial_finish(self);
    self->witness =
        rt_arena_print(&self->arena, "%sgeminga-trial-%016" PRIx64, place->prefix, trial->witness);
    self->own = rt_arena_print(&self->arena, "%s-%016" PRIx64, self->witness,
                               rt_random_u64(rt_loop_random(trial->loop)));
    self->step = scripts[trial->part];
    store_request_send(self);
}

static void on_config_checked(struct rt_work *work) {
    next_store_try(rt_container_of(work, struct store_trial_state, work));
}

void store_trial_start(struct store_trial *trial) {
    struct store_trial_state *self = trial->state = RT_NEW(struct store_trial_state);
    self->trial = trial;
    rt_config_defaults(&broker_options, &self->config);
    rt_timer_init(&self->limit, trial->loop, step_timeout_fire, "backup.trial_limit");
    rt_work_submit(&self->work, trial->loop, checks_run, on_config_checked, "backup.trial");
}

void store_trial_cancel(struct store_trial *trial) {
    struct store_trial_state *self = trial->state;
    if (!self) return;
    self->is_canceled = true;
    if (rt_timer_is_armed(&self->limit)) rt_timer_after(&self->limit, 0);
}
