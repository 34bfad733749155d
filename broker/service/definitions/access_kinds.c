// The users of the cluster and the rules of a namespace, as their tables have them. The key is the
// user's name or the principal.
#include "broker/auth/removals.h"
#include "broker/auth/tables/edit.h"
#include "broker/service/definitions/kinds.h"
#include "broker/service/definitions/state.h"
#include "broker/service/identity.h"
#include "broker/service/manage/management.h"
#include "broker/service/manage/table_edits.h"

struct access {
    struct broker_definition_worker *worker;
    struct broker_tables *tables;
    struct broker_tables_watch watch;
    struct broker_tables_sync sync;
    struct broker_table_edit edit;
    struct broker_table_item item;
    struct broker_manage_request removal;
    struct rt_arena arena;
    int64_t generation;  // of the user that was last read, also a marked one; -1: there was none
    bool is_removing, is_closed;
    bool has_namesake;  // to be stored after the removal
};

static void on_table_changed(struct broker_tables_watch *watch, enum broker_table_kind kind,
                             struct rt_bytes space, struct rt_bytes key) {
    struct access *self = rt_container_of(watch, struct access, watch);
    struct rt_arena arena = {0};
    if (kind != self->edit.kind || (space.size && !rt_bytes_equal(space, self->edit.space))) return;
    if (!key.size) return broker_definition_rescan(self->worker);
    broker_definition_changed(self->worker, rt_arena_text(&arena, key));
    rt_arena_fini(&arena);
}

static void table_keys_list(struct broker_definition_worker *worker) {
    struct access *self = worker->state;
    const struct broker_table *table = NULL;
    const struct broker_entry *entry = NULL;
    rt_err err = broker_tables_get(self->tables, self->edit.kind, self->edit.space, &table);
    while (!err) {
        err = broker_table_next(table, entry ? entry->key : RT_BYTES_LITERAL(""), &entry);
        if (!err) broker_definition_found(worker, (const char *)entry->key.data);
    }
    broker_definition_operation_done(worker, err == RT_ENOTFOUND ? RT_OK : err, NULL);
}

static void user_remove(struct access *self);

static const struct broker_definition *user_record(const struct access *self) {
    return definitions_find(definitions_worker_table(self->worker), definitions_of_users.name,
                            self->worker->key);
}

// Whether the record is of a later user with the same name. Users from before the clusters shared
// them have the form FOUND, and do not count.
static bool is_record_of_newer_namesake(const struct broker_definition *record,
                                        int64_t generation) {
    return record && record->form == BROKER_DEFINITION_SET &&
           broker_user_generation(record->value) > generation;
}

// A local change or removal of a user never overrides a later user of that name from another
// cluster.
//
// A user whose removal has begun counts as absent. If a change from another cluster waits, the
// removal is completed first, so that the name keeps no rights.
static void user_read_end(struct access *self) {
    struct broker_definition_worker *worker = self->worker;
    const struct broker_definition *record = user_record(self);
    const bool is_pending = record && record->here.is_pending;
    struct broker_removal removal;
    const rt_err err = broker_removal_find(self->tables, rt_bytes_of(worker->key), &removal);
    if (err) return broker_definition_operation_done(worker, err, NULL);
    self->generation = worker->value ? broker_user_generation(worker->value) : -1;
    const int64_t last = worker->value ? self->generation : removal.generation - 1;
    if (is_pending && last >= 0 && is_record_of_newer_namesake(record, last))
        definitions_worker_yield(worker);
    if (json_object_get(worker->value, BROKER_REMOVAL_MARK) &&
        !json_object_get(worker->value, "password")) {
        json_decref(worker->value);
        worker->value = NULL;
        if (is_pending) return user_remove(self);
    }
    broker_definition_operation_done(worker, RT_OK, NULL);
}

static void on_tables_synced(struct broker_tables_sync *sync) {
    struct access *self = rt_container_of(sync, struct access, sync);
    const struct broker_entry *entry = NULL;
    rt_err err = broker_tables_find(self->tables, self->edit.kind, self->edit.space,
                                    rt_bytes_of(self->worker->key), &entry);
    if (!err) err = rt_json_parse(entry->text, &self->worker->value, NULL);
    if (err == RT_ENOTFOUND) err = RT_OK;
    if (!err && self->edit.kind == BROKER_TABLE_USERS) return user_read_end(self);
    broker_definition_operation_done(self->worker, err, NULL);
}

// Syncs first, since a former keeper may have applied a change that this broker's copy still lacks.
static void table_value_read(struct broker_definition_worker *worker) {
    struct access *self = worker->state;
    broker_tables_sync(self->tables, &self->sync);
}

static rt_err table_value_replace(struct broker_table_edit *edit, size_t item, json_t **value,
                                  struct rt_why *why) {
    (void)item;
    (void)why;
    json_decref(*value);
    *value = json_deep_copy(rt_container_of(edit, struct access, edit)->worker->value);
    return RT_OK;
}

static void access_free(struct access *self) {
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static void on_table_edited(struct broker_table_edit *edit, rt_err err) {
    struct access *self = rt_container_of(edit, struct access, edit);
    broker_definition_operation_done(self->worker, err ? err : self->item.err,
                                     err ? NULL : self->item.why);
    if (self->is_closed) access_free(self);
}

static void table_value_apply(struct broker_definition_worker *worker) {
    struct access *self = worker->state;
    rt_arena_clear(&self->arena);
    self->item = (struct broker_table_item){.key = rt_bytes_of(worker->key)};
    broker_table_edit_start(&self->edit, self->tables);
}

static void on_user_removed(struct broker_manage_request *request) {
    struct access *self = rt_container_of(request, struct access, removal);
    const char *why = request->result.why;
    enum broker_manage_error error = request->result.error;
    if (!error) error = broker_edit_error(json_array_get(request->result.value, 0), &why);
    const bool is_gone = !error || error == BROKER_MANAGE_NOT_FOUND;
    why = is_gone ? NULL : rt_arena_optional_text(&self->arena, why);
    broker_manage_fini(request);
    self->is_removing = false;
    self->generation = -1;
    const bool was_closed = self->is_closed, has_namesake = self->has_namesake;
    self->has_namesake = false;
    if (is_gone && has_namesake && !was_closed) return table_value_apply(self->worker);
    broker_definition_operation_done(self->worker, is_gone && !has_namesake ? RT_OK : RT_EAGAIN,
                                     why);
    if (was_closed) access_free(self);
}

// Returns the time at which another cluster removed this cluster's user, or 0 if none did.
static int64_t removal_ms_of(const struct access *self) {
    const struct broker_definition *record = user_record(self);
    if (record && !record->value) return record->changed_ms;
    if (!is_record_of_newer_namesake(record, self->generation)) return 0;
    return json_integer_value(json_object_get(record->value, BROKER_USER_REMOVAL_MS));
}

// Removes the user through a management request, since a user also has rights that only this
// cluster knows.
static void user_remove(struct access *self) {
    struct broker_definition_worker *worker = self->worker;
    struct broker_principal principal;
    rt_arena_clear(&self->arena);
    self->is_removing = true;
    self->removal = (struct broker_manage_request){
        .action = BROKER_MANAGE_EDIT_USERS,
        .value = json_pack("[{ss ss sI}]", "name", worker->key, "action", "remove", "ms",
                           (json_int_t)removal_ms_of(self)),
        .is_global = true,
        .done = on_user_removed};
    broker_principal_init(&principal, worker->service, NULL);
    broker_principal_assume_broker(&principal);
    broker_manage_start(&self->removal, &principal);
    broker_principal_fini(&principal);
}

// Ignores a change to an earlier user of this name, which was removed here. The worker then reads
// the current user as a local change, and sends it again.
static void user_apply(struct broker_definition_worker *worker) {
    struct access *self = worker->state;
    const struct broker_definition *record = user_record(self);
    if (!worker->value) return user_remove(self);
    const int64_t generation = broker_user_generation(worker->value);
    if (self->generation < 0 || generation == self->generation ||
        (record && record->form == BROKER_DEFINITION_FOUND))
        return table_value_apply(worker);
    if (generation < self->generation) return broker_definition_operation_done(worker, RT_OK, NULL);
    self->has_namesake = true;
    user_remove(self);
}

static void table_worker_open(struct broker_definition_worker *worker, enum broker_table_kind kind,
                              const char *space) {
    struct access *self = worker->state = RT_NEW(struct access);
    self->worker = worker;
    self->tables = broker_service_tables(worker->service);
    self->watch.changed = on_table_changed;
    self->sync.done = on_tables_synced;
    self->edit = (struct broker_table_edit){.kind = kind,
                                            .space = rt_bytes_of(space),
                                            .items = &self->item,
                                            .count = 1,
                                            .arena = &self->arena,
                                            .merge = table_value_replace,
                                            .done = on_table_edited};
    broker_tables_watch(self->tables, &self->watch);
}

static void table_worker_close(struct broker_definition_worker *worker) {
    struct access *self = worker->state;
    self->is_closed = true;
    broker_tables_unwatch(&self->watch);
    if (self->is_removing) return;
    if (self->edit.editor) return broker_table_edit_cancel(&self->edit);
    if (broker_tables_sync_cancel(&self->sync))
        broker_definition_operation_done(worker, RT_ECANCELED, NULL);
    access_free(self);
}

static void users_open(struct broker_definition_worker *worker) {
    table_worker_open(worker, BROKER_TABLE_USERS, "");
}

static void rules_open(struct broker_definition_worker *worker) {
    table_worker_open(worker, BROKER_TABLE_RULES, worker->space);
}

const struct broker_definition_kind definitions_of_users = {.name = "users",
                                                            .is_optional = true,
                                                            .open = users_open,
                                                            .close = table_worker_close,
                                                            .list = table_keys_list,
                                                            .read = table_value_read,
                                                            .apply = user_apply};
const struct broker_definition_kind definitions_of_rules = {.name = BROKER_KIND_RULES,
                                                            .is_optional = true,
                                                            .open = rules_open,
                                                            .close = table_worker_close,
                                                            .list = table_keys_list,
                                                            .read = table_value_read,
                                                            .apply = table_value_apply};
