#include "broker/auth/tables/edit.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/auth/tables/tables_private.h"
#include "broker/names/tenant.h"
#include "broker/names/topic.h"
#include "meta/client/records_commit.h"
#include "runtime/json/json.h"
#include "runtime/utf8.h"

enum {
    WORKERS = 8,  // buckets that are written at a time
    TRIES_MAX = 100,
    CHECK_S = 5,
    SILENT_CHECKS_MAX = 6,  // without progress, while the metadata service is connected
    TENANT_MIB_MAX = 128,
    // Limits the work of merging a bucket in one turn: each item parses and prints its key's whole
    // value.
    MERGED_BYTES_MAX = 2 << 20
};

// The position of an item, for sorting by bucket and key.
struct place {
    unsigned bucket;
    struct rt_bytes key;
    size_t item;
    // The following members are used only in the first place of each key.
    char *written;        // its value in a write that has had a conflict; "": none
    bool deletes_former;  // the record below TABLES_FORMER_USERS_PATH is outdated
};

// The sorted items of one bucket.
struct batch {
    struct place *places;
    size_t count;
    bool is_done;
};

struct worker {
    struct table_editor *editor;
    struct batch *batch;  // NULL: unused
    struct meta_record_op op;
    size_t former_at;
    struct meta_record_arguments changes[2];  // of a write with a condition
};

struct table_editor {
    struct broker_table_edit *edit;
    struct broker_tables *tables;
    struct rt_loop *loop;
    struct rt_list link;
    struct rt_arena arena;
    bool has_begun, has_written;
    rt_err err;
    unsigned tries, silent_checks;
    struct rt_timer check, step;

    const char *space_path;
    struct meta_record_op op;  // on the namespace's record
    bool is_asking;
    char id[BROKER_NAMESPACE_ID_SIZE];
    struct broker_tables_sync sync;

    struct batch *batches;
    size_t batch_count, batch_at, batches_left;
    struct worker workers[WORKERS];
    unsigned worker_count;
    size_t room;  // for how many bytes the table may grow in this attempt
};

// ENDING

// Returns whether two edits must run one after the other: they belong to one tenant, and both have
// items.
static bool must_run_serially(const struct table_editor *a, const struct table_editor *b) {
    return a->batch_count && b->batch_count &&
           rt_bytes_equal(broker_tenant_of(a->edit->space), broker_tenant_of(b->edit->space));
}

static void editor_end(struct table_editor *self) {
    struct broker_table_edit *edit = self->edit;
    rt_err err = self->err;
    rt_list_remove(&self->link);
    rt_list_each (link, &self->tables->editors) {
        struct table_editor *other = rt_container_of(link, struct table_editor, link);
        if (!must_run_serially(self, other)) continue;
        if (!other->has_begun) rt_timer_after(&other->step, 0);
        break;
    }
    rt_timer_cancel(&self->check);
    rt_timer_cancel(&self->step);
    rt_arena_fini(&self->arena);
    rt_free(self);
    edit->editor = NULL;
    edit->done(edit, err);
}

static void editor_fail(struct table_editor *self, rt_err err) {
    if (self->err) return;
    self->err = err;
    broker_tables_sync_cancel(&self->sync);
    if (self->is_asking) meta_record_cancel(&self->op);
    for (unsigned i = 0; i < WORKERS; i++) {
        if (self->workers[i].batch) meta_record_cancel(&self->workers[i].op);
    }
    rt_timer_after(&self->step, 0);
}

void broker_table_edit_cancel(struct broker_table_edit *edit) {
    if (edit->editor) editor_fail(edit->editor, RT_ECANCELED);
}

static void on_timeout_check(struct rt_timer *timer) {
    struct table_editor *self = rt_container_of(timer, struct table_editor, check);
    self->silent_checks += self->has_begun;
    if (!meta_records_are_reachable(self->tables->records, NULL) ||
        self->silent_checks > SILENT_CHECKS_MAX)
        return editor_fail(self, RT_ETIMEDOUT);
    rt_timer_after(timer, CHECK_S * RT_NS_PER_S);
}

// MERGING THE ITEMS OF ONE BUCKET

struct merging {
    struct table_editor *editor;
    const struct bucket *bucket;  // NULL: empty
    size_t size;                  // of its record so far
    struct rt_buf text;           // the value of the current key; empty: none
    size_t taken;                 // the memory of this value
    size_t merged_bytes;
    struct rt_buf record;
    bool has_changed;
};

static size_t stored_size(struct rt_bytes key, size_t text_size) {
    return text_size ? key.size + text_size + sizeof("\"\":") : 0;
}

// Validates a value, and sets `bytes` to the memory that its parsed form takes.
static rt_err value_check(const struct table_editor *self, struct rt_bytes key, const json_t *value,
                          size_t *bytes, struct rt_why *why) {
    const struct broker_table_form *form = self->tables->forms[self->edit->kind];
    struct rt_arena arena = {0};
    void *parsed = NULL;
    if (!json_is_object(value)) return rt_why_set(why, RT_EINVAL, "The value is no object");
    if (!form) return RT_OK;
    rt_err err = form->parse(key, value, &arena, &parsed, why);
    *bytes = arena.used_bytes;
    if (!err && form->release) {
        *bytes += form->outside_bytes(parsed);
        form->release(parsed);
    }
    rt_arena_fini(&arena);
    return err;
}

enum { FREE_ORIGINS_BYTES = 4096 };

// Checks the new value against the size and memory limits. `taken` is the memory that it needs.
static rt_err entry_size_admit(struct merging *merging, struct rt_bytes key, size_t text_size,
                               size_t taken, struct rt_why *why) {
    struct table_editor *self = merging->editor;
    size_t old = stored_size(key, merging->text.size), new = stored_size(key, text_size);
    size_t growth = taken > merging->taken ? taken - merging->taken : 0;
    if (new > old &&
        (text_size > BROKER_TABLE_VALUE_BYTES_MAX || merging->size + new - old > BUCKET_BYTES_MAX))
        return rt_why_set(why, RT_ETOOBIG, "The entry or its record would be too large");
    // Small origin entries are exempt from the memory limit: dead letters and replicators block
    // until they are stored, and a topic has only one.
    if (self->edit->kind == BROKER_TABLE_ORIGINS && text_size <= FREE_ORIGINS_BYTES) growth = 0;
    if (growth > self->room)
        return rt_why_set(why, RT_ETOOBIG, "%s",
                          self->edit->space.size
                              ? "The rules and quotas of the tenant have no more memory"
                              : "The broker has no more memory");
    self->room -= growth;
    merging->taken = taken;
    merging->size = merging->size + new - old;
    return RT_OK;
}

// A damaged entry can be replaced or removed.
static rt_err item_merge(struct merging *merging, const struct place *place, struct rt_buf *text,
                         struct rt_why *why) {
    struct broker_table_edit *edit = merging->editor->edit;
    json_t *value = NULL;
    size_t parsed_bytes = 0;
    merging->merged_bytes += merging->text.size;
    if (merging->merged_bytes > MERGED_BYTES_MAX)
        return rt_why_set(why, RT_ETOOBIG, "The request has too many edits of one name; join them");
    rt_err err = rt_json_parse(rt_buf_bytes(&merging->text), &value, why);
    if (merging->text.size && !json_is_object(value)) {
        json_decref(value);
        value = json_object();
    }
    if (!err) err = edit->merge(edit, place->item, &value, why);
    if (!err && value) err = value_check(merging->editor, place->key, value, &parsed_bytes, why);
    if (!err && value) rt_json_print(value, text);
    json_decref(value);
    if (err) return err;
    return entry_size_admit(merging, place->key, text->size,
                            bucket_entry_bytes(place->key, text->size, parsed_bytes), why);
}

static void item_apply(struct merging *merging, const struct place *place) {
    struct broker_table_edit *edit = merging->editor->edit;
    struct broker_table_item *item = &edit->items[place->item];
    struct rt_why why = {{0}};
    struct rt_buf text = {0};
    item->err = item_merge(merging, place, &text, &why);
    item->why = item->err ? rt_arena_text(edit->arena, rt_bytes_of(why.text)) : NULL;
    item->change = BROKER_ENTRY_UNCHANGED;
    if (item->err || rt_bytes_equal(rt_buf_bytes(&text), rt_buf_bytes(&merging->text)))
        return rt_buf_fini(&text);
    item->change = !text.size           ? BROKER_ENTRY_REMOVED
                   : merging->text.size ? BROKER_ENTRY_CHANGED
                                        : BROKER_ENTRY_CREATED;
    rt_buf_fini(&merging->text);
    merging->text = text;
}

// Applies the items of one key. A successful write looks like a conflict if its reply was lost and
// another write followed. So if the key already has the value written earlier, the items keep their
// earlier results.
static void key_apply(struct merging *merging, struct place *places, size_t count) {
    struct table_editor *self = merging->editor;
    const struct bucket_entry *known = bucket_find(merging->bucket, places->key);
    struct rt_bytes old = known ? known->entry.text : RT_BYTES("", 0);
    bool is_made = places->written && rt_bytes_equal(old, rt_bytes_of(places->written));
    bool has_succeeded = is_made;
    rt_buf_clear(&merging->text);
    rt_buf_append(&merging->text, old);
    merging->taken = known ? known->bytes : 0;
    for (size_t i = 0; !is_made && i < count; i++) {
        item_apply(merging, &places[i]);
        has_succeeded |= !self->edit->items[places[i].item].err;
    }
    struct rt_bytes new = rt_buf_bytes(&merging->text);
    bool has_changed = !rt_bytes_equal(old, new);
    bool stays_former = known && known->is_former && !has_changed;
    if (!is_made) places->written = has_changed ? rt_arena_text(&self->arena, new) : NULL;
    places->deletes_former = self->edit->kind == BROKER_TABLE_USERS && has_succeeded &&
                             !stays_former && tables_has_legacy_user(self->tables, places->key);
    merging->has_changed |= has_changed;
    if (new.size && !stays_former) bucket_print_entry(places->key, new, &merging->record);
}

// Prints the entries before `key`, or all that are left if it is NULL, and skips the entry of
// `key`.
static void unchanged_entries_print(struct merging *merging, size_t *at,
                                    const struct rt_bytes *key) {
    for (; merging->bucket && *at < merging->bucket->count; ++*at) {
        const struct bucket_entry *kept = &merging->bucket->entries[*at];
        int order = key ? rt_bytes_compare(kept->entry.key, *key) : -1;
        if (order > 0) return;
        if (order < 0 && !kept->is_former)
            bucket_print_entry(kept->entry.key, kept->entry.text, &merging->record);
    }
}

static void batch_merge(struct merging *merging, const struct batch *batch) {
    size_t at = 0;
    for (size_t i = 0; merging->bucket && i < merging->bucket->count; i++) {
        const struct broker_entry *entry = &merging->bucket->entries[i].entry;
        merging->size += stored_size(entry->key, entry->text.size);
    }
    for (size_t i = 0, end = 0; i < batch->count; i = end) {
        struct place *places = &batch->places[i];
        while (end < batch->count && rt_bytes_equal(batch->places[end].key, places->key)) end++;
        unchanged_entries_print(merging, &at, &places->key);
        key_apply(merging, places, end - i);
    }
    unchanged_entries_print(merging, &at, NULL);
    bucket_print_end(&merging->record);
    rt_buf_fini(&merging->text);
}

// WRITING

static void worker_end(struct worker *worker, rt_err err) {
    struct table_editor *self = worker->editor;
    worker->batch->is_done = !err;
    self->batches_left -= !err;
    worker->batch = NULL;
    self->worker_count--;
    self->silent_checks = 0;
    if (err && err != RT_EAGAIN) editor_fail(self, err);
    rt_timer_after(&self->step, 0);
}

// Deletes the next legacy user record (Geminga 0.3). This comes after the bucket's write, so that
// the user is never missing.
static void legacy_user_delete_next(struct meta_record_op *op, rt_err err) {
    struct worker *worker = rt_container_of(op, struct worker, op);
    struct table_editor *self = worker->editor;
    if (self->err || (err && err != RT_ENOTFOUND)) return worker_end(worker, err ? err : self->err);
    while (!self->edit->is_dry_run && worker->former_at < worker->batch->count) {
        const struct place *place = &worker->batch->places[worker->former_at++];
        struct rt_buf path = {0};
        if (!place->deletes_former) continue;
        rt_buf_print(&path, TABLES_FORMER_USERS_PATH "/");
        broker_name_encode(place->key, &path);
        self->has_written = true;
        meta_record_delete(self->tables->records, op, rt_buf_bytes(&path), -1,
                           legacy_user_delete_next);
        return rt_buf_fini(&path);
    }
    worker_end(worker, RT_OK);
}

static void on_bucket_written(struct meta_record_op *op, rt_err err) {
    if (!err) return legacy_user_delete_next(op, RT_OK);
    bool is_conflict = err == RT_EEXIST || err == RT_ENOTFOUND;
    worker_end(rt_container_of(op, struct worker, op), is_conflict ? RT_EAGAIN : err);
}

// Adds a version check for the bucket of `relied_on`. Returns false if none is needed; a legacy
// user may have no bucket.
static bool version_condition_build(struct worker *worker, const struct broker_table *table) {
    struct table_editor *self = worker->editor;
    const struct broker_table_edit *edit = self->edit;
    if (!table || !edit->relied_on.size) return false;
    const unsigned number = bucket_number(edit->kind, edit->relied_on);
    const struct bucket *bucket = table->buckets[number];
    if (number == worker->batch->places->bucket || !bucket || bucket->version < 0) return false;
    struct rt_buf path = {0};
    bucket_path(edit->kind, edit->space, self->id, number, &path);
    worker->changes[1] = (struct meta_record_arguments){
        META_RECORD_CHECK, rt_arena_copy(&self->arena, rt_buf_bytes(&path)),
        .version = bucket->version};
    rt_buf_fini(&path);
    return true;
}

static void bucket_write(struct worker *worker, const struct broker_table *table,
                         const struct bucket *bucket, struct rt_bytes record) {
    struct table_editor *self = worker->editor;
    struct rt_buf path = {0};
    bucket_path(self->edit->kind, self->edit->space, self->id, worker->batch->places->bucket,
                &path);
    struct meta_record_arguments change = {META_RECORD_CREATE, rt_buf_bytes(&path), record,
                                           .version = -1};
    if (bucket && bucket->version >= 0) {
        change.verb = META_RECORD_WRITE;
        change.version = bucket->version;
        change.made_zxid = bucket->made_zxid;
    }
    self->has_written = true;
    if (version_condition_build(worker, table)) {
        change.path = rt_arena_copy(&self->arena, change.path);
        change.data = rt_arena_copy(&self->arena, change.data);
        worker->changes[0] = change;
        meta_records_commit(self->tables->records, &worker->op, worker->changes, 2,
                            on_bucket_written);
    } else {
        meta_record_change(self->tables->records, &worker->op, &change, on_bucket_written);
    }
    rt_buf_fini(&path);
}

static void batch_start(struct table_editor *self, struct batch *batch) {
    const struct broker_table *table =
        tables_lookup(self->tables->published, self->edit->kind, self->edit->space);
    struct merging merging = {.editor = self};
    struct worker *worker = self->workers;
    if (table && strcmp(table->id, self->id) == 0)
        merging.bucket = table->buckets[batch->places->bucket];
    if ((table && table->is_damaged) || (merging.bucket && merging.bucket->is_damaged))
        return editor_fail(self, RT_ECORRUPT);
    while (worker->batch) worker++;
    *worker = (struct worker){.editor = self, .batch = batch};
    self->worker_count++;
    self->edit->relied_on = RT_BYTES(NULL, 0);
    batch_merge(&merging, batch);
    if (merging.has_changed && !self->edit->is_dry_run)
        bucket_write(worker, table, merging.bucket, rt_buf_bytes(&merging.record));
    else
        legacy_user_delete_next(&worker->op, RT_OK);
    rt_buf_fini(&merging.record);
}

// ATTEMPTS

static size_t memory_left(const struct table_editor *self) {
    const struct tables_copy *copy = self->tables->published;
    struct rt_bytes tenant = broker_tenant_of(self->edit->space);
    struct rt_account *account;
    size_t room = rt_budget_room(tables_budget(self->tables, self->edit->space, &account));
    size_t left = (size_t)TENANT_MIB_MAX << 20;
    rt_account_drop(account);
    for (size_t i = 0; i < copy->count; i++) {
        const struct broker_table *table = copy->tables[i];
        if (rt_bytes_equal(broker_tenant_of(table->space), tenant))
            left -= table->bytes < left ? table->bytes : left;
    }
    return tenant.size && left < room ? left : room;
}

static void on_synced(struct broker_tables_sync *sync) {
    struct table_editor *self = rt_container_of(sync, struct table_editor, sync);
    if (!self->batches_left) return editor_end(self);
    if (++self->tries > TRIES_MAX) return editor_fail(self, RT_EAGAIN);
    self->silent_checks = 0;
    self->batch_at = 0;
    self->room = memory_left(self);
    rt_timer_after(&self->step, 0);
}

static void attempt_start(struct table_editor *self) {
    self->sync.done = on_synced;
    broker_tables_sync(self->tables, &self->sync);
}

// THE NAMESPACE'S ID is stored in its record. If that write fails, the id still stays the same
// unless the record is copied.

static bool reply_accept_unless_failed(struct table_editor *self) {
    self->is_asking = false;
    if (self->err) rt_timer_after(&self->step, 0);
    return !self->err;
}

static void on_read_only_flag_read(struct meta_record_op *op, rt_err err);

static void on_id_written(struct meta_record_op *op, rt_err err) {
    struct table_editor *self = rt_container_of(op, struct table_editor, op);
    if (err == RT_EAGAIN && ++self->tries < TRIES_MAX / 2)
        return on_read_only_flag_read(op, RT_ENOTFOUND);
    if (reply_accept_unless_failed(self)) attempt_start(self);
}

static void namespace_id_write(struct table_editor *self, json_t *record) {
    struct rt_buf text = {0};
    json_object_set_new(record, BROKER_NAMESPACE_ID, json_string(self->id));
    rt_json_print(record, &text);
    const struct meta_record_arguments write = {META_RECORD_WRITE, rt_bytes_of(self->space_path),
                                                rt_buf_bytes(&text), self->op.version,
                                                .made_zxid = self->op.made_zxid};
    self->is_asking = true;
    meta_record_change(self->tables->records, &self->op, &write, on_id_written);
    rt_buf_fini(&text);
}

static void on_namespace_read(struct meta_record_op *op, rt_err err) {
    struct table_editor *self = rt_container_of(op, struct table_editor, op);
    struct rt_why why = {{0}};
    json_t *record = NULL;
    if (!reply_accept_unless_failed(self)) return;
    if (!err && rt_json_parse(op->data, &record, &why)) err = RT_ECORRUPT;
    if (json_is_true(json_object_get(record, "deleted"))) err = RT_ENOTFOUND;
    if (!err) broker_namespace_id(op, record, self->id);
    if (err)
        editor_fail(self, err);
    else if (self->edit->is_dry_run || !self->batch_count || !json_is_object(record) ||
             json_object_get(record, BROKER_NAMESPACE_ID))
        attempt_start(self);
    else
        namespace_id_write(self, record);
    json_decref(record);
}

static void on_read_only_flag_read(struct meta_record_op *op, rt_err err) {
    struct table_editor *self = rt_container_of(op, struct table_editor, op);
    if (!reply_accept_unless_failed(self)) return;
    if (err != RT_ENOTFOUND) return editor_fail(self, err ? err : RT_EREADONLY);
    self->is_asking = true;
    meta_record_follow(self->tables->records, op, rt_bytes_of(self->space_path), &self->arena, NULL,
                       on_namespace_read);
}

static void editor_begin(struct table_editor *self) {
    struct rt_bytes space = self->edit->space;
    self->has_begun = true;
    if (!bucket_kind_has_namespaces(self->edit->kind)) return attempt_start(self);
    self->space_path = rt_arena_print(&self->arena, "/admin/policies/%.*s", (int)space.size,
                                      (const char *)space.data);
    // Skips the check for frozen policies in two cases. An edit without items only waits for the
    // copy of the tables. And an edit of owners or origins must work, as frozen policies do not
    // forbid new groups or dead letters.
    if (!self->batch_count || self->edit->kind == BROKER_TABLE_OWNERS ||
        self->edit->kind == BROKER_TABLE_ORIGINS)
        return on_read_only_flag_read(&self->op, RT_ENOTFOUND);
    self->is_asking = true;
    meta_record_stat(self->tables->records, &self->op,
                     RT_BYTES_LITERAL("/admin/flags/policies-readonly"), on_read_only_flag_read);
}

// Merges at most one bucket in a turn.
static void edit_advance_fire(struct rt_timer *timer) {
    struct table_editor *self = rt_container_of(timer, struct table_editor, step);
    if (self->err) {
        if (!self->is_asking && !self->worker_count) editor_end(self);
        return;
    }
    if (!self->has_begun) return editor_begin(self);
    while (self->batch_at < self->batch_count && self->batches[self->batch_at].is_done)
        self->batch_at++;
    if (self->batch_at < self->batch_count) {
        if (self->worker_count == WORKERS) return;
        rt_timer_after(timer, 0);
        return batch_start(self, &self->batches[self->batch_at++]);
    }
    if (self->worker_count) return;
    if (self->batches_left || self->has_written) return attempt_start(self);
    editor_end(self);
}

// STARTING

static int place_compare(const void *a, const void *b) {
    const struct place *x = a, *y = b;
    if (x->bucket != y->bucket) return x->bucket < y->bucket ? -1 : 1;
    int order = rt_bytes_compare(x->key, y->key);
    return order ? order : (x->item > y->item) - (x->item < y->item);
}

static bool key_is_valid(struct rt_bytes key) {
    return key.size <= BROKER_TABLE_KEY_BYTES_MAX && rt_utf8_valid_size(key) == key.size &&
           !memchr(key.data, 0, key.size);
}

static void batches_build(struct table_editor *self) {
    const struct broker_table_edit *edit = self->edit;
    struct place *places = rt_arena_zero(&self->arena, edit->count + 1, sizeof(*places));
    size_t count = 0;
    for (size_t i = 0; i < edit->count; i++) {
        struct broker_table_item *item = &edit->items[i];
        if (!item->key.size) continue;
        if (key_is_valid(item->key)) {
            places[count++] =
                (struct place){bucket_number(edit->kind, item->key), item->key, .item = i};
        } else {
            item->err = RT_EINVAL;
            item->why = "The name is too long, or is no text";
        }
    }
    qsort(places, count, sizeof(*places), place_compare);
    self->batches = rt_arena_zero(&self->arena, count + 1, sizeof(*self->batches));
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || places[i].bucket != places[i - 1].bucket)
            self->batches[self->batch_count++].places = &places[i];
        self->batches[self->batch_count - 1].count++;
    }
    self->batches_left = self->batch_count;
}

void broker_table_edit_start(struct broker_table_edit *edit, struct broker_tables *tables) {
    struct table_editor *self = edit->editor = RT_NEW(struct table_editor);
    bool waits = false;
    assert(tables->follower && bucket_kind_has_namespaces(edit->kind) == (edit->space.size > 0));
    *self = (struct table_editor){.edit = edit, .tables = tables, .loop = tables->loops[0].loop};
    batches_build(self);
    rt_list_each (link, &tables->editors)
        waits |= must_run_serially(self, rt_container_of(link, struct table_editor, link));
    rt_list_push_back(&tables->editors, &self->link);
    rt_timer_init(&self->step, self->loop, edit_advance_fire, "tables.edit");
    rt_timer_init(&self->check, self->loop, on_timeout_check, "tables.edit_check");
    rt_timer_after(&self->check, CHECK_S * RT_NS_PER_S);
    if (!waits) rt_timer_after(&self->step, 0);
}
