// The claims on groups and transactional ids (broker/auth/owners.h). The key is "BUCKET/CLUSTER",
// and the value has that cluster's claims in that bucket of the table: {KEY: [role, ms]}. So names
// that come and go leave no tombstones. Only the named cluster changes a value, and each cluster
// finds the same oldest claim of a name.
#include <stdlib.h>
#include <string.h>

#include "broker/auth/owners.h"
#include "broker/auth/tables/edit.h"
#include "broker/auth/tables/neighbours.h"
#include "broker/service/definitions/kinds.h"
#include "broker/service/definitions/state.h"
#include "broker/service/manage/table_edits.h"
#include "runtime/json/json.h"

struct claims {
    struct broker_definition_worker *worker;
    struct broker_tables *tables;
    struct broker_tables_watch watch;
    struct broker_tables_sync sync;
    struct broker_table_edit edit;
    struct rt_arena arena;
    unsigned bucket;  // these two are the key of the operation
    const char *cluster;
    bool is_applying, is_closed;
};

static bool key_parse(struct claims *self) {
    char *end = NULL;
    const unsigned long bucket = strtoul(self->worker->key, &end, 10);
    self->bucket = (unsigned)bucket;
    self->cluster = end + 1;
    return bucket < BROKER_SPACE_TABLE_BUCKETS && *end == '/' && end[1];
}

static const char *local_cluster_key(const struct claims *self, unsigned bucket,
                                     struct rt_arena *arena) {
    return rt_arena_print(arena, "%u/%s", bucket, broker_service_cluster(self->worker->service));
}

static bool is_key_of_local_cluster(const struct claims *self) {
    return strcmp(self->cluster, broker_service_cluster(self->worker->service)) == 0;
}

// Adds the claims of the key to `value`.
static rt_err claims_find(const struct claims *self, json_t *value) {
    const struct broker_table *table = NULL;
    const struct broker_entry *entry;
    rt_err err = broker_tables_get(self->tables, BROKER_TABLE_OWNERS, self->edit.space, &table);
    for (size_t i = 0; !err && !(err = broker_table_bucket_entry(table, self->bucket, i, &entry));
         i++) {
        const struct broker_name_owner *claim = broker_owner_claim_of(entry->value, self->cluster);
        if (claim)
            json_object_set_new(
                value, (const char *)entry->key.data,
                json_pack("[oI]", rt_json_text(claim->role), (json_int_t)claim->ms));
    }
    return err == RT_ENOTFOUND ? RT_OK : err;
}

// READING

static void on_owners_table_changed(struct broker_tables_watch *watch, enum broker_table_kind kind,
                                    struct rt_bytes space, struct rt_bytes key) {
    struct claims *self = rt_container_of(watch, struct claims, watch);
    struct rt_arena arena = {0};
    if (kind != BROKER_TABLE_OWNERS || (space.size && !rt_bytes_equal(space, self->edit.space)))
        return;
    if (!key.size) return broker_definition_rescan(self->worker);
    broker_definition_changed(self->worker,
                              local_cluster_key(self, broker_table_bucket_of(kind, key), &arena));
    rt_arena_fini(&arena);
}

static void claims_list(struct broker_definition_worker *worker) {
    const struct claims *self = worker->state;
    const struct broker_table *table = NULL;
    const struct broker_entry *entry;
    struct rt_arena arena = {0};
    const rt_err err =
        broker_tables_get(self->tables, BROKER_TABLE_OWNERS, self->edit.space, &table);
    for (unsigned bucket = 0; !err && bucket < BROKER_SPACE_TABLE_BUCKETS; bucket++) {
        if (broker_table_bucket_entry(table, bucket, 0, &entry) != RT_ENOTFOUND)
            broker_definition_found(worker, local_cluster_key(self, bucket, &arena));
    }
    rt_arena_fini(&arena);
    broker_definition_operation_done(worker, err, NULL);
}

// After its last claim has ended, the value stays as an empty object, since a removal would not be
// applied.
static void local_claims_read(struct claims *self) {
    struct broker_definition_worker *worker = self->worker;
    json_t *value = json_object();
    const rt_err err = claims_find(self, value);
    worker->is_copy = definitions_find(definitions_worker_table(worker), definitions_of_owners.name,
                                       worker->key) != NULL;
    if (!err && (worker->is_copy || json_object_size(value))) worker->value = json_incref(value);
    json_decref(value);
    broker_definition_operation_done(worker, err, NULL);
}

// The claims of another cluster read as missing, so they are never sent back.
static void claims_read(struct broker_definition_worker *worker) {
    struct claims *self = worker->state;
    if (!key_parse(self) || !is_key_of_local_cluster(self))
        return broker_definition_operation_done(worker, RT_OK, NULL);
    self->is_applying = false;
    broker_tables_sync(self->tables, &self->sync);
}

static bool is_always_translated(const char *key) {
    (void)key;
    return true;
}

// APPLYING

static rt_err claim_merge(struct broker_table_edit *edit, size_t item, json_t **value,
                          struct rt_why *why) {
    const struct claims *self = rt_container_of(edit, struct claims, edit);
    const json_t *claim =
        json_object_get(self->worker->value, (const char *)edit->items[item].key.data);
    (void)why;
    broker_owner_claim_set(value, self->cluster, json_string_value(json_array_get(claim, 0)),
                           (uint64_t)json_integer_value(json_array_get(claim, 1)));
    return RT_OK;
}

static void edit_item_add(struct claims *self, const char *key) {
    self->edit.items[self->edit.count++].key =
        rt_bytes_of(rt_arena_text(&self->arena, rt_bytes_of(key)));
}

// After a restore, a cluster gets its own claims back. Those are only added here; its sweeps remove
// them.
static void claim_differences_store(struct claims *self) {
    json_t *wanted = self->worker->value, *known = json_object(), *claim;
    const char *key;
    const rt_err err = claims_find(self, known);
    rt_arena_clear(&self->arena);
    self->edit.count = 0;
    self->edit.items =
        rt_arena_zero(&self->arena, json_object_size(wanted) + json_object_size(known) + 1,
                      sizeof(*self->edit.items));
    json_object_foreach(wanted, key, claim) {
        if (!json_equal(claim, json_object_get(known, key)) &&
            broker_table_bucket_of(BROKER_TABLE_OWNERS, rt_bytes_of(key)) == self->bucket)
            edit_item_add(self, key);
    }
    json_object_foreach(known, key, claim) {
        if (!json_object_get(wanted, key) && !is_key_of_local_cluster(self))
            edit_item_add(self, key);
    }
    json_decref(known);
    if (err || !self->edit.count) return broker_definition_operation_done(self->worker, err, NULL);
    broker_table_edit_start(&self->edit, self->tables);
}

static void claims_apply(struct broker_definition_worker *worker) {
    struct claims *self = worker->state;
    if (!key_parse(self))
        return broker_definition_operation_done(worker, RT_EINVAL, "its name is invalid");
    self->is_applying = true;
    broker_tables_sync(self->tables, &self->sync);
}

// THE WORKER

// A former keeper may have made a change that this broker's copy still lacks.
static void on_tables_synced(struct broker_tables_sync *sync) {
    struct claims *self = rt_container_of(sync, struct claims, sync);
    if (self->is_applying) return claim_differences_store(self);
    local_claims_read(self);
}

static void claims_free(struct claims *self) {
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static void on_owners_table_edited(struct broker_table_edit *edit, rt_err err) {
    struct claims *self = rt_container_of(edit, struct claims, edit);
    const char *why = NULL;
    for (size_t i = 0; !err && i < edit->count; i++) {
        err = edit->items[i].err;
        why = edit->items[i].why;
    }
    broker_definition_operation_done(self->worker, err, why);
    if (self->is_closed) claims_free(self);
}

static void claims_open(struct broker_definition_worker *worker) {
    struct claims *self = worker->state = RT_NEW(struct claims);
    self->worker = worker;
    self->tables = broker_service_tables(worker->service);
    self->watch.changed = on_owners_table_changed;
    self->sync.done = on_tables_synced;
    self->edit = (struct broker_table_edit){.kind = BROKER_TABLE_OWNERS,
                                            .space = rt_bytes_of(worker->space),
                                            .arena = &self->arena,
                                            .merge = claim_merge,
                                            .done = on_owners_table_edited};
    broker_tables_watch(self->tables, &self->watch);
}

static void claims_close(struct broker_definition_worker *worker) {
    struct claims *self = worker->state;
    self->is_closed = true;
    broker_tables_unwatch(&self->watch);
    if (self->edit.editor) return broker_table_edit_cancel(&self->edit);
    if (broker_tables_sync_cancel(&self->sync))
        broker_definition_operation_done(worker, RT_ECANCELED, NULL);
    claims_free(self);
}

const struct broker_definition_kind definitions_of_owners = {.name = "owners",
                                                             .is_in_shared_store = true,
                                                             .is_translated = is_always_translated,
                                                             .open = claims_open,
                                                             .close = claims_close,
                                                             .list = claims_list,
                                                             .read = claims_read,
                                                             .apply = claims_apply};
