// A worker takes the keys of one kind in turn: it reads the local value, reconciles it with the
// record, stores the record, and applies it. After applying it reads the key again, which completes
// the work on it.
#include <stdio.h>
#include <string.h>

#include "broker/config/config.h"
#include "broker/service/definitions/settle.h"
#include "broker/service/definitions/state.h"
#include "broker/storage/offload/custody.h"
#include "broker/topic/topic.h"
#include "runtime/backoff.h"

enum phase { IDLE, LISTING, READING, STORING, APPLYING };

struct worker {
    struct broker_definition_worker face;
    const struct broker_definition_kind *kind;
    struct definitions_space *space;  // NULL: the worker is closed, and its operation in flight
    struct rt_list link;
    // Sets of keys. In `noted` the value says whether a user has set the definition.
    json_t *noted, *listed;
    json_t *failed;  // to be tried again: [the reason to report or null, whether a user has set it]
    int64_t noted_ms;  // no change in `noted` was reported before this time
    bool wants_list, has_list_failed;
    bool has_rested;  // it has read all keys of its first listing
    bool knows_all;   // and none had failed, so a value that was never read is new
    const char *listing_name;  // of the record that says so

    enum phase phase;
    char *key;
    bool is_noted, is_explicit, yields;
    struct broker_definition record;  // while it is stored and applied
    enum definition_step step;
    int64_t applied;  // the digest that has just been applied, while the key is read again

    struct rt_task task;
    bool is_deferred;
    struct rt_timer retry;
    unsigned failures;
    struct rt_arena arena;
};

static struct worker *worker_of(struct broker_definition_worker *face) {
    return rt_container_of(face, struct worker, face);
}

static void work_schedule(struct worker *self) {
    if (self->is_deferred || self->phase != IDLE) return;
    self->is_deferred = true;
    rt_defer(self->face.service->loop, &self->task);
}

static void key_enqueue(struct worker *self, const char *key, bool is_explicit) {
    if (!json_object_size(self->noted) && !(self->key && self->is_noted))
        self->noted_ms = definitions_now_ms(self->face.service);
    is_explicit |= json_is_true(json_object_get(self->noted, key));
    json_object_set_new(self->noted, key, json_boolean(is_explicit));
    work_schedule(self);
}

// ENDING THE WORK ON A KEY

// The more keys have failed, the longer the maximum pause.
static void retry_later(struct worker *self) {
    const struct rt_backoff policy =
        rt_backoff_for_many(RT_RETRY_SHORT, json_object_size(self->failed));
    if (!rt_timer_is_armed(&self->retry)) rt_timer_backoff(&self->retry, policy, ++self->failures);
}

// Keeps the key for a retry. If `why` is NULL, the failure is expected, and not reported.
static void failure_record(struct worker *self, const char *why) {
    const json_t *former = json_object_get(self->failed, self->key);
    const char *former_why = json_string_value(json_array_get(former, 0));
    if (why && !former_why && rt_log_allows(&self->face.service->log_limit, "broker"))
        rt_log_warn("broker", "a definition is not replicated namespace=%s kind=%s key=%s why=%s",
                    self->face.space, self->kind->name, self->key, why);
    json_t *reason = why ? rt_json_text(rt_bytes_of(why)) : json_null();
    json_object_set_new(self->failed, self->key, json_pack("[o b]", reason, self->is_explicit));
    retry_later(self);
}

static void key_end(struct worker *self, bool has_failed, const char *why) {
    if (self->space && has_failed) failure_record(self, why);
    if (!has_failed) json_object_del(self->failed, self->key);
    if (!json_object_size(self->failed) && !self->has_list_failed) self->failures = 0;
    broker_definition_fini(&self->record);
    rt_free(self->key);
    self->key = NULL;
    self->applied = 0;
    self->phase = IDLE;
    work_schedule(self);
}

static void retry_fire(struct rt_timer *timer) {
    struct worker *self = rt_container_of(timer, struct worker, retry);
    const char *key;
    json_t *failure;
    json_object_foreach(self->failed, key, failure) {
        if (json_is_true(json_array_get(failure, 1)))
            key_enqueue(self, key, true);
        else
            json_object_set_new(self->listed, key, json_null());
    }
    self->wants_list |= self->has_list_failed;
    work_schedule(self);
}

// STORING AND APPLYING

static void apply_start(struct worker *self) {
    self->phase = APPLYING;
    self->face.value = self->record.value;
    self->face.changed_ms = self->record.changed_ms;
    self->face.takes_back = false;
    self->kind->apply(&self->face);
}

static void on_record_stored(void *owner, rt_err err) {
    struct worker *self = owner;
    if (err || !self->space) return key_end(self, true, err == RT_EAGAIN ? NULL : rt_err_text(err));
    self->is_explicit = false;
    if (self->step == DEFINITION_APPLY) return apply_start(self);
    key_end(self, self->step == DEFINITION_WAIT, NULL);
}

static bool records_equal(const struct broker_definition *a, const struct broker_definition *b) {
    const struct broker_definition_here *x = &a->here, *y = &b->here;
    return a->version == b->version && x->base == y->base && x->next == y->next &&
           x->made_ms == y->made_ms && x->period_ms == y->period_ms &&
           x->is_pending == y->is_pending && x->is_shared == y->is_shared && x->is_own == y->is_own;
}

static bool is_key_translated(const struct worker *self, const char *key) {
    return self->kind->is_translated && self->kind->is_translated(key);
}

static bool is_in_conflict(const struct worker *self, const struct broker_definition *record) {
    return record && definition_is_in_conflict(record) &&
           (!is_key_translated(self, record->key) || record->here.is_own);
}

static void record_store(struct worker *self, const struct broker_definition *former) {
    struct definitions_table *table = &self->space->table;
    if (!self->record.version || (former && records_equal(former, &self->record)))
        return on_record_stored(self, RT_OK);
    if (!former && table->count >= DEFINITIONS_MAX)
        return key_end(self, true, "the namespace has too many definitions");
    if (is_in_conflict(self, &self->record) && !is_in_conflict(self, former))
        rt_log_warn("broker",
                    "a definition differs from that of another cluster, and is left alone "
                    "namespace=%s kind=%s key=%s cluster=%s",
                    self->face.space, self->kind->name, self->key, self->record.origin);
    struct definitions_write *write = definitions_write_new(table);
    self->phase = STORING;
    definitions_write_record(write, &self->record);
    definitions_write_start(write, on_record_stored, self);
}

// READING

// Returns the stored record, or NULL, and makes `record` a copy that can be changed.
static const struct broker_definition *record_load(struct worker *self) {
    const struct broker_definition *stored =
        definitions_find(&self->space->table, self->kind->name, self->key);
    broker_definition_fini(&self->record);
    if (stored) {
        broker_definition_copy(&self->record, stored);
        return stored;
    }
    self->record = (struct broker_definition){.kind = rt_strdup(self->kind->name),
                                              .key = rt_strdup(self->key),
                                              .digest = BROKER_DIGEST_ABSENT};
    return NULL;
}

// An event has no local value: it is done when it has been applied. Publishing an empty event
// undoes it.
static void event_record_update(struct worker *self) {
    const struct broker_definition *stored = record_load(self);
    struct broker_definition *record = &self->record;
    const bool is_applied = record->digest == self->applied;
    if (!record->value || is_applied) record->here.is_pending = false;
    if (is_applied && self->face.takes_back) {
        json_t *nothing = json_object();
        rt_log_warn("broker",
                    "ignored a deletion from before this cluster shared it or was adopted "
                    "namespace=%s topic=%s cluster=%s",
                    self->face.space, self->key, record->origin);
        broker_definition_change(record, BROKER_DEFINITION_EVENT, nothing,
                                 definitions_cluster(self->space),
                                 definitions_now_ms(self->face.service));
        json_decref(nothing);
    }
    self->step = record->here.is_pending ? DEFINITION_APPLY : DEFINITION_REST;
    record_store(self, stored);
}

// A restored cluster reads no key until it is adopted, since the restore may be meant to undo a
// deletion.
static void read_start(struct worker *self) {
    if (offload_custody_state(self->face.service->topics->storage->offload) != OFFLOAD_CUSTODY_HELD)
        return key_end(self, true, NULL);
    self->phase = READING;
    self->face.key = self->key;
    self->face.value = NULL;
    self->face.made_ms = 0;
    self->face.is_copy = self->yields = false;
    if (self->kind->read) return self->kind->read(&self->face);
    event_record_update(self);
}

static bool is_record_from_before_sharing(const struct worker *self,
                                          const struct broker_definition *record) {
    return self->kind->has_messages &&
           record->local_ms <
               definitions_sharing_since_ms(self->space, self->kind->has_messages(record->key));
}

// Whether the namespace's keeper has read all keys of the kind in this period.
static bool is_listing_stored(const struct worker *self) {
    const json_t *listing = definitions_json(&self->space->table, self->listing_name);
    return json_integer_value(json_object_get(listing, "periodMs")) ==
           definitions_sharing_since_ms(self->space, true);
}

// Stores that all keys were read, so that the namespace's next keeper knows it. A failed write is
// retried when the worker is idle again.
static void listing_complete_mark_store(struct worker *self) {
    if (!self->knows_all || self->kind->has_messages || is_listing_stored(self)) return;
    const json_int_t period_ms = definitions_sharing_since_ms(self->space, true);
    struct definitions_write *write = definitions_write_new(&self->space->table);
    definitions_write_add(write, self->listing_name, json_pack("{sI}", "periodMs", period_ms));
    definitions_write_start(write, NULL, NULL);
}

// Whether the value that has been read is new, and counts as a change.
static bool is_newly_created_value(const struct worker *self, const json_t *value) {
    const bool is_plain = !self->kind->has_messages && !self->face.made_ms;
    return value && is_plain && !self->record.here.base &&
           (self->knows_all || is_listing_stored(self));
}

// A change that the period's first read finds may be older than the period. It counts as made in
// the period only if the kind has reported it since the period began.
static void value_reconcile(struct worker *self, json_t *value, bool lacks_subject) {
    const struct broker_definition *stored = record_load(self);
    const struct broker_definition_here former = self->record.here;
    const int64_t period_ms =
        self->kind->has_messages ? definitions_sharing_since_ms(self->space, true) : 0;
    const bool is_first = former.period_ms != period_ms;
    const bool is_reported = self->is_noted && self->noted_ms >= period_ms;
    const bool is_recent =
        self->record.local_ms >= definitions_sharing_since_ms(self->space, false);
    const bool is_created = is_newly_created_value(self, value);
    const struct definition_view view = {
        .value = value,
        .made_ms = self->face.made_ms,
        .lacks_subject = lacks_subject,
        .is_copy = self->face.is_copy,
        .is_explicit = self->is_explicit || is_created,
        .overwrites = self->kind->is_optional,
        .is_translated = is_key_translated(self, self->key),
        .is_applied = stored && stored->digest == self->applied,
        .publishes = json_array_size(self->face.clusters) > 0,
        .is_late = is_record_from_before_sharing(self, &self->record),
        .is_recent = is_recent,
        .may_be_old = is_first && (!is_reported || former.is_pending),
        .cluster = definitions_cluster(self->space),
        .now_ms = definitions_now_ms(self->face.service)};
    if (value &&
        json_dumpb(value, NULL, 0, JSON_COMPACT | JSON_ENCODE_ANY) > BROKER_DEFINITION_BYTES_MAX)
        return key_end(self, true, "its value is larger than 320 KiB");
    // A value that differs from the last applied one was changed in this cluster, and must not be
    // overwritten.
    if (self->applied) self->record.here.base = self->record.here.next = self->applied;
    if (self->yields) self->record.here.base = broker_definition_digest(value);
    self->step = definition_reconcile(&self->record, &view);
    // Treats a new value like one that was merely found: it must not replace another cluster's
    // unshared value.
    if (is_created && !stored) self->record.first = self->record.digest;
    // Dates a change from when it was reported, since it may have waited for the worker.
    const bool is_published = self->record.version != (stored ? stored->version : 0);
    if (is_published && self->is_noted && self->record.local_ms)
        self->record.local_ms = self->noted_ms;
    self->record.here.period_ms = period_ms;
    self->record.here.is_original = is_first ? value != NULL : former.is_original;
    if (view.is_late && former.is_pending && !stored->value && self->record.value &&
        rt_log_allows(&self->face.service->log_limit, "broker"))
        rt_log_warn("broker",
                    "ignored a deletion from before this cluster shared it or was adopted "
                    "namespace=%s key=%s cluster=%s",
                    self->face.space, self->key, stored->origin);
    record_store(self, stored);
}

static void read_end(struct worker *self, rt_err err, const char *why) {
    json_t *value = self->face.value;
    if (!self->space || (err && err != RT_ENOTFOUND))
        key_end(self, true, why);
    else
        value_reconcile(self, err ? NULL : value, err != RT_OK);
    json_decref(value);
}

static void apply_end(struct worker *self, rt_err err, const char *why) {
    if (err || !self->space) return key_end(self, true, err == RT_ENOTFOUND ? NULL : why);
    self->applied = self->record.digest;
    // Retries the failed keys soon, since one of them may have waited for this key.
    if (json_object_size(self->failed) && self->failures > 1) {
        self->failures = 0;
        rt_timer_cancel(&self->retry);
        retry_later(self);
    }
    self->phase = IDLE;
    work_schedule(self);
}

// LISTING

static void list_end(struct worker *self, rt_err err) {
    self->phase = IDLE;
    self->has_list_failed = err != RT_OK;
    if (err && self->space) retry_later(self);
    work_schedule(self);
}

// The keys of the table are read too, since a listing does not show what has been deleted.
static void list_start(struct worker *self) {
    self->wants_list = false;
    for (struct definitions_entry *at = self->space->table.entries; at; at = at->hh.next) {
        const struct broker_definition *record = &at->record;
        bool is_open = record->here.is_pending || record->here.base > BROKER_DIGEST_ABSENT;
        if (record->version && is_open && strcmp(record->kind, self->kind->name) == 0)
            json_object_set_new(self->listed, record->key, json_null());
    }
    if (!self->kind->list || !json_array_size(self->face.clusters)) return list_end(self, RT_OK);
    self->phase = LISTING;
    self->kind->list(&self->face);
}

// WHAT KINDS CALL

void broker_definition_operation_done(struct broker_definition_worker *worker, rt_err err,
                                      const char *why) {
    struct worker *self = worker_of(worker);
    if (err && !why) why = rt_err_text(err);
    if (self->phase == LISTING) return list_end(self, err);
    if (self->phase == READING) return read_end(self, err, why);
    apply_end(self, err, why);
}

void broker_definition_found(struct broker_definition_worker *worker, const char *key) {
    json_object_set_new(worker_of(worker)->listed, key, json_null());
}

void broker_definition_changed(struct broker_definition_worker *worker, const char *key) {
    key_enqueue(worker_of(worker), key, false);
}

void broker_definition_rescan(struct broker_definition_worker *worker) {
    worker_of(worker)->wants_list = true;
    work_schedule(worker_of(worker));
}

const struct definitions_table *definitions_worker_table(struct broker_definition_worker *worker) {
    return &worker_of(worker)->space->table;
}

void definitions_worker_yield(struct broker_definition_worker *worker) {
    worker_of(worker)->yields = true;
}

struct broker_definition_state broker_definition_state(struct broker_definition_worker *worker,
                                                       const char *key) {
    const struct worker *self = worker_of(worker);
    const struct broker_definition *record =
        definitions_find(&self->space->table, self->kind->name, key);
    if (!record || !record->value) return (struct broker_definition_state){0};
    const bool is_copied =
        !record->here.is_original &&
        record->here.period_ms == definitions_sharing_since_ms(self->space, true);
    return (struct broker_definition_state){true, is_record_from_before_sharing(self, record),
                                            is_copied ? record->origin : NULL};
}

// THE LIFE OF A WORKER

static void worker_free(struct worker *self) {
    struct broker_service *service = self->face.service;
    broker_definition_fini(&self->record);
    json_decref(self->noted);
    json_decref(self->listed);
    json_decref(self->failed);
    json_decref((json_t *)(uintptr_t)self->face.clusters);
    rt_arena_fini(&self->arena);
    rt_free(self->key);
    rt_free(self);
    broker_service_unref(service);
}

static bool next_key_pop(struct worker *self) {
    void *next = json_object_iter(json_object_size(self->noted) ? self->noted : self->listed);
    if (!next) return false;
    self->key = rt_strdup(json_object_iter_key(next));
    self->is_noted = json_object_size(self->noted) > 0;
    self->is_explicit = json_is_true(json_object_iter_value(next));
    json_object_del(self->noted, self->key);
    json_object_del(self->listed, self->key);
    return true;
}

static void worker_continue(struct rt_task *task) {
    struct worker *self = rt_container_of(task, struct worker, task);
    self->is_deferred = false;
    if (!self->space) return worker_free(self);
    if (self->key) return read_start(self);
    if (self->wants_list) return list_start(self);
    if (!next_key_pop(self)) {
        self->has_rested = true;
        self->knows_all |= !self->has_list_failed && !json_object_size(self->failed);
        listing_complete_mark_store(self);
        return rt_flush_later(self->face.service->loop, &self->space->review);
    }
    if (!*self->key || strlen(self->key) > BROKER_DEFINITION_KEY_MAX)
        return key_end(self, *self->key, "its name is too long");
    read_start(self);
}

static void worker_open(struct definitions_space *space, const struct registered_kind *row) {
    struct worker *self = RT_NEW(struct worker);
    self->face = (struct broker_definition_worker){
        .service = space->all->service,
        .space = rt_arena_text(&self->arena, rt_bytes_of(space->name)),
        .clusters = json_incref(space->clusters),
        .context = row->context};
    self->kind = row->kind;
    self->listing_name =
        rt_arena_print(&self->arena, DEFINITIONS_LISTED_PREFIX "%s", row->kind->name);
    self->space = space;
    self->noted = json_object();
    self->listed = json_object();
    self->failed = json_object();
    rt_task_init(&self->task, worker_continue, "definitions.worker");
    rt_timer_init(&self->retry, self->face.service->loop, retry_fire, "definitions.retry");
    rt_list_push_back(&space->workers, &self->link);
    broker_service_ref(self->face.service);
    if (self->kind->open) self->kind->open(&self->face);
    broker_definition_rescan(&self->face);
}

static void worker_close(struct worker *self) {
    self->space = NULL;
    rt_list_remove(&self->link);
    rt_timer_cancel(&self->retry);
    if (self->kind->close) self->kind->close(&self->face);
    work_schedule(self);
}

// THE WORKERS OF A SPACE

static struct worker *worker_find(const struct definitions_space *space, const char *kind) {
    rt_list_each (node, &space->workers) {
        struct worker *worker = rt_container_of(node, struct worker, link);
        if (strcmp(worker->kind->name, kind) == 0) return worker;
    }
    return NULL;
}

bool definitions_kind_is_active(const struct definitions_space *space,
                                const struct broker_definition_kind *kind) {
    return definitions_kind_travels(space, kind) &&
           (kind->is_one_way || json_array_size(space->clusters)) &&
           (!kind->is_in_shared_store || !space->all->service->config->locations.shared);
}

void definitions_workers_update(struct definitions_space *space) {
    for (size_t i = 0; i < space->all->kind_count; i++) {
        const struct registered_kind *row = &space->all->kinds[i];
        struct worker *worker = worker_find(space, row->kind->name);
        const bool is_wanted = space->is_keeper && definitions_kind_is_active(space, row->kind);
        if (worker && !is_wanted) worker_close(worker);
        if (!worker && is_wanted) worker_open(space, row);
    }
}

void definitions_workers_rescan(struct definitions_space *space) {
    rt_list_each (node, &space->workers)
        broker_definition_rescan(&rt_container_of(node, struct worker, link)->face);
}

void definitions_workers_notify(struct definitions_space *space, const char *kind, const char *key,
                                bool is_explicit) {
    struct worker *worker = worker_find(space, kind);
    size_t size = strlen(key);
    if (!worker || !size) return;
    key_enqueue(worker, key, is_explicit);
    if (key[size - 1] != '/') return;
    for (const struct definitions_entry *at = space->table.entries; at; at = at->hh.next) {
        const struct broker_definition *record = &at->record;
        if (record->version && strncmp(record->key, key, size) == 0 &&
            strcmp(record->kind, kind) == 0)
            key_enqueue(worker, record->key, false);
    }
}

bool definitions_workers_are_idle(const struct definitions_space *space) {
    rt_list_each (node, &space->workers) {
        const struct worker *worker = rt_container_of(node, struct worker, link);
        if (!worker->has_rested || (worker->key && worker->is_noted) ||
            json_object_size(worker->noted))
            return false;
    }
    return true;
}

static bool has_kind(const struct definitions_space *space, const char *kind) {
    for (size_t i = 0; i < space->all->kind_count; i++) {
        if (strcmp(space->all->kinds[i].kind->name, kind) == 0) return true;
    }
    return false;
}

void definitions_workers_report_gaps(const struct definitions_space *space,
                                     struct broker_gap_report *report) {
    char subject[2 * DEFINITIONS_WHY_SIZE];
    rt_list_each (node, &space->workers) {
        const struct worker *worker = rt_container_of(node, struct worker, link);
        const char *key;
        json_t *failure;
        json_object_foreach(worker->failed, key, failure) {
            const char *why = json_string_value(json_array_get(failure, 0));
            if (!why) continue;
            snprintf(subject, sizeof(subject), "%s %s: %s", worker->kind->name, key, why);
            definitions_gap_add(space, report, BROKER_GAP_DEFINITION, subject, 1);
        }
    }
    for (const struct definitions_entry *at = space->table.entries; at; at = at->hh.next) {
        const struct broker_definition *record = &at->record;
        const struct worker *worker = record->version ? worker_find(space, record->kind) : NULL;
        if (!worker && record->value && record->here.is_pending && !has_kind(space, record->kind)) {
            snprintf(subject, sizeof(subject), "%s %s: no broker here has its listener",
                     record->kind, record->key);
            definitions_gap_add(space, report, BROKER_GAP_DEFINITION, subject, 1);
        }
        if (!worker || !is_in_conflict(worker, record)) continue;
        snprintf(subject, sizeof(subject), "%s %s differs from %s", record->kind, record->key,
                 record->origin);
        definitions_gap_add(space, report, BROKER_GAP_CONFLICT, subject, 1);
    }
}
