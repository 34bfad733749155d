// A namespace whose definitions are replicated: which broker is its keeper, and what the keeper
// does when a record changes.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/service/definitions/state.h"
#include "broker/service/rpc/brokers.h"
#include "broker/storage/offload/custody.h"
#include "broker/topic/topic.h"

enum { TICK_MS = 1000, SCAN_MS = 10 * 60 * 1000 };

struct definitions_space *definitions_space_find(const struct broker_definitions *all,
                                                 struct rt_bytes name) {
    struct definitions_space *space = NULL;
    HASH_FIND(hh, all->spaces, name.data, name.size, space);
    return space;
}

// Uses the latest of all times, since the list of clusters and the queue property come from two
// reads that may finish in either order.
int64_t definitions_sharing_since_ms(const struct definitions_space *self, bool since_adoption) {
    const json_t *options = definitions_json(&self->table, BROKER_DEFINITION_OPTIONS);
    const struct offload_storage *storage = self->all->service->topics->storage->offload;
    const int64_t times[] = {self->changed_ms, self->regions.region.sharing.changed_ms,
                             json_integer_value(json_object_get(options, "ms")),
                             since_adoption ? offload_custody_adopted_ms(storage) : 0};
    int64_t latest = 1;
    for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
        if (times[i] > latest) latest = times[i];
    }
    return latest;
}

static void keeper_review_schedule(struct definitions_space *self) {
    rt_flush_later(self->all->service->loop, &self->review);
}

// THE LOCK is an ephemeral record with the keeper's name and a token. A lock with this broker's
// name and another token is left from before a restart; its session may linger. A broker also takes
// the lock from a keeper that has fewer kinds, since that keeper lacks a listener.

static bool holds_lock(const struct definitions_space *self) {
    const json_t *lock = definitions_json(&self->table, DEFINITIONS_LOCK);
    return json_integer_value(json_object_get(lock, "token")) == self->token;
}

static void on_table_written(void *owner, rt_err err) {
    struct definitions_space *self = owner;
    self->is_writing = false;
    if (!err) keeper_review_schedule(self);
}

static void keeper_lock_write(struct definitions_space *self, json_t *lock) {
    struct definitions_write *write = definitions_write_new(&self->table);
    self->is_writing = true;
    definitions_write_add(write, DEFINITIONS_LOCK, lock);
    definitions_write_start(write, on_table_written, self);
}

static void keeper_lock_try(struct definitions_space *self) {
    const struct definitions_entry *lock = definitions_entry(&self->table, DEFINITIONS_LOCK);
    struct rt_buf text = {0};
    broker_remote_own_name(self->all->service, &text);
    json_t *name = rt_json_text(rt_buf_bytes(&text));
    const json_int_t kinds = (json_int_t)self->all->kind_count;
    if (!lock)
        keeper_lock_write(self, json_pack("{sO sI sI}", "broker", name, "token",
                                          (json_int_t)self->token, "kinds", kinds));
    else if (json_equal(json_object_get(lock->json, "broker"), name) ||
             json_integer_value(json_object_get(lock->json, "kinds")) < kinds)
        keeper_lock_write(self, NULL);
    json_decref(name);
    rt_buf_fini(&text);
}

// NOTES of other brokers are records, which the keeper deletes.

static void change_enqueue(struct definitions_space *self, const struct definitions_entry *entry) {
    const char *kind = json_string_value(json_object_get(entry->json, "kind"));
    const char *key = json_string_value(json_object_get(entry->json, "key"));
    if (strncmp(entry->name, DEFINITIONS_NOTE_PREFIX, strlen(DEFINITIONS_NOTE_PREFIX)) != 0) return;
    if (kind && key)
        definitions_workers_notify(self, kind, key,
                                   json_is_true(json_object_get(entry->json, "explicit")));
}

// The notes stay until the workers have read their keys, so that the next keeper finds unfinished
// work.
static void change_notes_delete(struct definitions_space *self) {
    if (!self->table.note_count || self->is_writing || !definitions_workers_are_idle(self)) return;
    struct definitions_write *write = definitions_write_new(&self->table);
    size_t count = 0;
    for (struct definitions_entry *at = self->table.entries; at; at = at->hh.next) {
        if (strncmp(at->name, DEFINITIONS_NOTE_PREFIX, strlen(DEFINITIONS_NOTE_PREFIX)) != 0)
            continue;
        definitions_write_add(write, at->name, NULL);
        if (++count == DEFINITIONS_BATCH_MAX) break;
    }
    self->is_writing = true;
    definitions_write_start(write, on_table_written, self);
}

void definitions_space_notify(struct definitions_space *self, const char *kind, const char *key,
                              bool is_explicit) {
    char name[BROKER_DEFINITION_NAME_SIZE];
    if (self->is_keeper) return definitions_workers_notify(self, kind, key, is_explicit);
    json_t *note = json_pack("{ss ss sb}", "kind", kind, "key", key, "explicit", is_explicit);
    if (!note) return;  // the key is no UTF-8
    struct definitions_write *write = definitions_write_new(&self->table);
    snprintf(name, sizeof(name), DEFINITIONS_NOTE_PREFIX "%016" PRIx64,
             rt_random_u64(rt_loop_random(self->all->service->loop)));
    definitions_write_add(write, name, note);
    definitions_write_start(write, NULL, NULL);
}

// THE KEEPER

static void keeper_role_set(struct definitions_space *self, bool is_keeper) {
    bool is_new = is_keeper && !self->is_keeper;
    self->is_keeper = is_keeper;
    definitions_workers_update(self);
    definitions_peers_update(self);
    for (struct definitions_entry *at = self->table.entries; is_new && at; at = at->hh.next)
        change_enqueue(self, at);
}

static void on_keeper_review_due(struct rt_flush *flush) {
    struct definitions_space *self = rt_container_of(flush, struct definitions_space, review);
    if (!self->table.is_loaded || !self->regions.region.is_known) return;
    keeper_role_set(self, holds_lock(self));
    if (!self->is_keeper && !self->is_writing) return keeper_lock_try(self);
    if (self->is_keeper) change_notes_delete(self);
}

static void on_table_entry_changed(struct definitions_table *table,
                                   const struct definitions_entry *entry, bool is_new) {
    struct definitions_space *self = rt_container_of(table, struct definitions_space, table);
    keeper_review_schedule(self);
    if (!entry || !self->is_keeper) return;
    const struct broker_definition *record = &entry->record;
    if (!record->version) return change_enqueue(self, entry);
    if (is_new && record->here.is_pending)
        definitions_workers_notify(self, record->kind, record->key, false);
    if (is_new && strcmp(record->origin, definitions_cluster(self)) == 0)
        definitions_peers_send(self, entry->name);
}

static void tombstones_drop(struct definitions_space *self) {
    struct definitions_write *write = definitions_write_new(&self->table);
    size_t count = 0;
    for (struct definitions_entry *at = self->table.entries; at; at = at->hh.next) {
        if (!definitions_has_expired(&self->table, &at->record)) continue;
        definitions_write_add(write, at->name, NULL);
        if (++count % DEFINITIONS_BATCH_MAX) continue;
        definitions_write_start(write, NULL, NULL);
        write = definitions_write_new(&self->table);
    }
    definitions_write_start(write, NULL, NULL);
}

// The scan finds changes whose notes were lost.
static void on_tick(struct rt_timer *timer) {
    struct definitions_space *self = rt_container_of(timer, struct definitions_space, tick);
    uint64_t now_ns = rt_loop_now(self->all->service->loop);
    rt_timer_after(timer, TICK_MS * RT_NS_PER_MS);
    keeper_review_schedule(self);
    if (!self->is_keeper || now_ns - self->scanned_ns < SCAN_MS * RT_NS_PER_MS) return;
    self->scanned_ns = now_ns;
    definitions_workers_rescan(self);
    tombstones_drop(self);
}

// OPENING AND CLOSING

static struct definitions_space *space_open(struct broker_definitions *all, const char *name) {
    struct rt_loop *loop = all->service->loop;
    struct definitions_space *self = rt_alloc_zero(1, sizeof(*self) + strlen(name) + 1);
    memcpy(self->name, name, strlen(name));
    HASH_ADD_KEYPTR(hh, all->spaces, self->name, strlen(name), self);
    self->all = all;
    self->clusters = json_array();
    self->token = (int64_t)(rt_random_u64(rt_loop_random(loop)) >> 1 | 1);
    self->scanned_ns = rt_loop_now(loop);
    self->table.changed = on_table_entry_changed;
    rt_list_init(&self->workers);
    rt_list_init(&self->peers);
    rt_flush_init(&self->review, on_keeper_review_due, "definitions.review");
    rt_timer_init(&self->tick, loop, on_tick, "definitions.tick");
    rt_timer_after(&self->tick, TICK_MS * RT_NS_PER_MS);
    definitions_table_open(&self->table, all->service, name);
    broker_region_watch_start(&self->regions, all->service, rt_bytes_of(self->name));
    return self;
}

void definitions_space_set(struct broker_definitions *all, const char *name, json_t *clusters,
                           int64_t changed_ms) {
    struct definitions_space *self = definitions_space_find(all, rt_bytes_of(name));
    if (!self) self = space_open(all, name);
    if (!json_equal(self->clusters, clusters)) definitions_workers_rescan(self);
    self->changed_ms = changed_ms;
    json_array_clear(self->clusters);
    json_array_extend(self->clusters, clusters);
    json_decref(clusters);
    keeper_review_schedule(self);
}

void definitions_space_close(struct definitions_space *self) {
    keeper_role_set(self, false);
    if (holds_lock(self)) keeper_lock_write(self, NULL);
    definitions_table_close(&self->table);
    broker_region_watch_end(&self->regions);
    rt_timer_cancel(&self->tick);
    rt_flush_forget(self->all->service->loop, &self->review);
    HASH_DEL(self->all->spaces, self);
    json_decref(self->clusters);
    rt_free(self);
}
