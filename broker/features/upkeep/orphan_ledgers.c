// The sweep over all ledgers. orphans.h numbers its rules.
#include <inttypes.h>
#include <string.h>

#include "broker/names/internal_clients.h"
#include "broker/features/upkeep/orphans.h"
#include "proto/pulsar/schema_records.h"
#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/log.h"

// Bounds the memory of the id set `named`. Ledgers with higher ids are examined one by one.
enum { NAMED_ID_MAX = INT32_MAX };

#define SCHEMAS_ROOT "/schemas"

void broker_store_id_print(const struct broker_orphans *self, char id[BROKER_STORE_ID_SIZE]) {
    managed_store_id_print(id, self->record.made_ms, self->record.made_zxid, self->are_remote);
}

static void sweep_end(struct broker_orphans *self, rt_err err) {
    struct broker_orphan_ledgers *sweep = &self->ledgers;
    if (err && !self->closed)
        rt_log_warn("orphans", "the search for orphaned ledgers ended early err=%s",
                    rt_err_name(err));
    broker_ordinal_set_clear(&sweep->named);
    broker_suspects_end_sweep(&sweep->suspects);
    self->swept(self);
}

static void next_ledger_check(struct broker_orphans *self);
static bool next_origin_check(struct broker_orphans *self);

// Reads a record. Only the read for a suspect, which can lead to a deletion, needs a sync.
static void record_read(struct broker_orphans *self, const char *path, meta_record_done_fn *done) {
    self->awaits = BROKER_ORPHANS_AT_RECORD;
    (broker_suspects_have(&self->ledgers.suspects, self->ledgers.id) ? meta_record_follow
                                                                     : meta_record_read)(
        self->context->records, &self->record, rt_bytes_of(path), &self->arena, NULL, done);
}

// AN ORPHAN: rules 4 and 5

static void on_orphan_deleted(struct ledger_store_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, op);
    const struct broker_orphan_ledgers *sweep = &self->ledgers;
    if (!err)
        rt_log_info("orphans", "deleted an orphaned ledger ledger=%" PRId64 " record=%s", sweep->id,
                    sweep->origin.path);
    else if (err != RT_ENOTFOUND && !self->closed)
        rt_log_warn("orphans", "could not delete an orphaned ledger ledger=%" PRId64 " err=%s",
                    sweep->id, rt_err_name(err));
    next_ledger_check(self);
}

static void orphan_delete(struct broker_orphans *self) {
    self->awaits = BROKER_ORPHANS_AT_LEDGER;
    ledger_store_delete(self->context->store, &self->op, self->ledgers.id, -1, on_orphan_deleted);
}

// Deletes the ledger last, since it is the only way to find the schema's records.
static void on_schema_folder_deleted(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, record);
    if (self->closed || (err && err != RT_ENOTFOUND && err != RT_EBUSY))
        return next_ledger_check(self);
    orphan_delete(self);
}

static void on_locator_deleted(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, record);
    if (self->closed || (err && err != RT_ENOTFOUND)) return next_ledger_check(self);
    const char *folder = rt_arena_print(&self->arena, SCHEMAS_ROOT "/%s", self->ledgers.space);
    meta_record_delete(self->context->records, op, rt_bytes_of(folder), -1,
                       on_schema_folder_deleted);
}

static void on_topics_root_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, record);
    const struct broker_orphan_ledgers *sweep = &self->ledgers;
    char id[BROKER_STORE_ID_SIZE];
    if (err || self->closed) return sweep_end(self, err);
    broker_store_id_print(self, id);
    if (strcmp(id, self->store_id) != 0) return sweep_end(self, RT_EREFUSED);
    if (!sweep->space) return orphan_delete(self);
    if (sweep->locator_version < 0) return on_locator_deleted(op, RT_OK);
    meta_record_delete(self->context->records, op, rt_bytes_of(sweep->origin.path),
                       sweep->locator_version, on_locator_deleted);
}

static void on_kept_guard_verdict(struct broker_kept_guard *guard, bool spares) {
    struct broker_orphans *self = rt_container_of(guard, struct broker_orphans, guard);
    struct broker_orphan_ledgers *sweep = &self->ledgers;
    if (spares) return next_ledger_check(self);
    if (next_origin_check(self)) return;
    if (!broker_suspects_add(&sweep->suspects, sweep->id)) return next_ledger_check(self);
    if (!self->are_remote || self->deletes_remote)
        return meta_record_stat(self->context->records, &self->record,
                                rt_bytes_of(BROKER_TOPICS_ROOT), on_topics_root_read);
    rt_log_info("orphans",
                "an orphaned ledger stays, since geminga.orphanSweepDeletesRemoteLedgers is off "
                "ledger=%" PRId64 " record=%s",
                sweep->id, sweep->origin.path);
    next_ledger_check(self);
}

static void orphan_check_if_kept(struct broker_orphans *self) {
    broker_kept_guard_check(&self->guard, self->ledgers.origin.path, false, on_kept_guard_verdict);
}

// THE RECORD: rules 2 and 3. Each function returns true ("in use") if it cannot tell.

rt_err broker_orphans_decode(struct broker_orphans *self, const struct proto_pb_message *message,
                             void *decoded) {
    struct rt_bytes plain;
    enum proto_ml_compression compression;
    rt_err err = broker_record_decompress(self->record.data, &self->arena, &plain, &compression);
    return err ? err : proto_pb_decode(message, plain, &self->arena, decoded);
}

// A released ledger (managed_ledger_release) does not count as used: its copy on the bookies may
// go.
static void used_ledgers_record(struct broker_orphan_ledgers *sweep,
                                const struct proto_ml_info *rows) {
    for (size_t i = 0; i < rows->ledger_count; i++) {
        const struct proto_ml_ledger *item = &rows->ledgers[i];
        if (item->offload.complete && item->offload.bookkeeper_deleted) continue;
        sweep->is_named |= item->ledger == sweep->id;
        if (item->ledger > sweep->id && item->ledger <= NAMED_ID_MAX)
            (void)broker_ordinal_set_add(&sweep->named, (uint64_t)item->ledger);
    }
}

// Returns whether the topic's record may refer to the ledger. Sets `is_paged` if a page has to be
// read to tell.
static bool topic_uses_ledger(struct broker_orphans *self) {
    struct broker_orphan_ledgers *sweep = &self->ledgers;
    struct broker_log_record record;
    if (broker_record_decode(self->record.data, &self->arena, &record)) return true;
    used_ledgers_record(sweep, &record.info);
    sweep->is_paged = broker_directory_find(&record.directory, sweep->id) != NULL;
    return sweep->is_named || sweep->is_paged;
}

static bool cursor_uses_ledger(struct broker_orphans *self) {
    struct proto_ml_cursor cursor = {0};
    return broker_orphans_decode(self, &proto_ml_cursor_message, &cursor) ||
           cursor.cursor_ledger == self->ledgers.id;
}

static bool locator_uses_ledger(struct broker_orphans *self) {
    struct proto_schema_locator locator = {0};
    if (proto_pb_decode(&proto_schema_locator_message, self->record.data, &self->arena, &locator))
        return true;
    for (size_t i = 0; i < locator.version_count; i++) {
        if (locator.versions[i].position.ledger == self->ledgers.id) return true;
    }
    return locator.latest.position.ledger == self->ledgers.id;
}

// Whether a property of the topic has the id in its list of numbers.
static bool property_uses_ledger(struct broker_orphans *self) {
    struct broker_log_record record;
    if (broker_record_decode(self->record.data, &self->arena, &record)) return true;
    const char *id = rt_arena_print(&self->arena, ",%" PRId64 ",", self->ledgers.id);
    for (size_t i = 0; i < record.info.property_count; i++) {
        struct rt_bytes ids = record.info.properties[i].value;
        if (ids.size &&
            strstr(rt_arena_print(&self->arena, ",%.*s,", (int)ids.size, (const char *)ids.data),
                   id))
            return true;
    }
    return false;
}

// True if the cursor has its own ledger, since the record may lag behind that ledger.
static bool compaction_cursor_uses_ledger(struct broker_orphans *self) {
    struct proto_ml_cursor cursor = {0};
    if (broker_orphans_decode(self, &proto_ml_cursor_message, &cursor) || cursor.cursor_ledger >= 0)
        return true;
    for (size_t i = 0; i < cursor.property_count; i++) {
        if (cursor.properties[i].value == self->ledgers.id) return true;
    }
    return false;
}

static bool ledger_has_component(const struct broker_orphans *self, const char *name) {
    return rt_bytes_equal(managed_custom_value(self->ledgers.metadata, "component"),
                          rt_bytes_of(name));
}

static bool record_uses_ledger(struct broker_orphans *self) {
    const struct broker_orphan_ledgers *sweep = &self->ledgers;
    if (ledger_has_component(self, "delayed-index-bucket") ||
        ledger_has_component(self, "compacted-ledger"))
        return property_uses_ledger(self);
    if (sweep->origin.version == MANAGED_ORIGIN_ANY_VERSION) return true;
    if (ledger_has_component(self, "schema")) return locator_uses_ledger(self);
    if (!ledger_has_component(self, "managed-ledger")) return true;
    return managed_custom_value(sweep->metadata, "pulsar/cursor").size ? cursor_uses_ledger(self)
                                                                       : topic_uses_ledger(self);
}

// FURTHER RECORDS: a page, and the records that concern a compacted ledger or a schema's first
// version

static struct broker_orphans *orphans_of_walk(struct broker_ledger_walk *walk) {
    return rt_container_of(walk, struct broker_orphans, walk);
}

static bool page_is_wanted(struct broker_ledger_walk *walk, const struct broker_page *page) {
    int64_t id = orphans_of_walk(walk)->ledgers.id;
    return page->first_ledger <= id && id <= page->last_ledger;
}

static void on_topic_ledgers_visited(struct broker_ledger_walk *walk,
                                     const struct proto_ml_info *rows) {
    used_ledgers_record(&orphans_of_walk(walk)->ledgers, rows);
}

static void on_topic_pages_walked(struct broker_ledger_walk *walk, rt_err err) {
    struct broker_orphans *self = orphans_of_walk(walk);
    self->awaits = BROKER_ORPHANS_AT_RECORD;
    if (err || self->closed || self->ledgers.is_named) return next_ledger_check(self);
    orphan_check_if_kept(self);
}

static void pages_walk_start(struct broker_orphans *self) {
    self->awaits = BROKER_ORPHANS_AT_WALK;
    self->walk = (struct broker_ledger_walk){.records = self->context->records,
                                             .path = self->ledgers.origin.path,
                                             .wants = page_is_wanted,
                                             .visit = on_topic_ledgers_visited,
                                             .done = on_topic_pages_walked};
    broker_ledger_walk_start(&self->walk);
}

static void on_compaction_cursor_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, record);
    if (self->closed || (err ? err != RT_ENOTFOUND : compaction_cursor_uses_ledger(self)))
        return next_ledger_check(self);
    orphan_check_if_kept(self);
}

static const char *policies_path(struct broker_orphans *self) {
    return rt_arena_print(&self->arena, "/admin/policies/%s", self->ledgers.space);
}

static void on_namespace_policies_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, record);
    if (err != RT_ENOTFOUND || self->closed ||
        !meta_records_are_current(self->context->records, rt_bytes_of(policies_path(self))))
        return next_ledger_check(self);
    orphan_check_if_kept(self);
}

static void on_topics_folder_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, record);
    if (err != RT_ENOTFOUND || self->closed) return next_ledger_check(self);
    record_read(self, policies_path(self), on_namespace_policies_read);
}

// Checks the namespace's folder of topics. Missing policies alone prove nothing, since they may be
// in another store.
static void namespace_read(struct broker_orphans *self, int32_t locator_version) {
    static const char schemas[] = SCHEMAS_ROOT "/";
    struct broker_orphan_ledgers *sweep = &self->ledgers;
    if (strncmp(sweep->origin.path, schemas, strlen(schemas)) != 0) return next_ledger_check(self);
    const char *tenant = sweep->origin.path + strlen(schemas), *space = strchr(tenant, '/');
    const char *end = space ? strchr(space + 1, '/') : NULL;
    if (!end) return next_ledger_check(self);
    sweep->space = rt_arena_text(&self->arena, RT_BYTES(tenant, (size_t)(end - tenant)));
    sweep->locator_version = locator_version;
    record_read(self, rt_arena_print(&self->arena, BROKER_TOPICS_ROOT "/%s", sweep->space),
                on_topics_folder_read);
}

static void on_origin_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, record);
    const struct managed_origin *origin = &self->ledgers.origin;
    if (self->closed || (err ? err != RT_ENOTFOUND : op->version == origin->version))
        return next_ledger_check(self);
    bool is_named = !err && record_uses_ledger(self);
    if (self->ledgers.is_paged) return pages_walk_start(self);
    if (origin->version == MANAGED_ORIGIN_NO_RECORD && (err || is_named))
        return namespace_read(self, err ? -1 : op->version);
    if (is_named) return next_ledger_check(self);
    if (err || !ledger_has_component(self, "compacted-ledger")) return orphan_check_if_kept(self);
    record_read(self, rt_arena_print(&self->arena, "%s/" BROKER_COMPACTION_CURSOR, origin->path),
                on_compaction_cursor_read);
}

// THE LEDGER: rule 1

// Returns false if the ledger has no further origin.
static bool next_origin_check(struct broker_orphans *self) {
    struct broker_orphan_ledgers *sweep = &self->ledgers;
    if (!managed_origin_read_at(sweep->metadata, self->store.value, sweep->origins_checked++,
                                &self->arena, &sweep->origin))
        return false;
    sweep->space = NULL;
    sweep->is_named = sweep->is_paged = false;
    if (self->closed || proto_zk_path_check(rt_bytes_of(sweep->origin.path)))
        next_ledger_check(self);
    else
        record_read(self, sweep->origin.path, on_origin_record_read);
    return true;
}

static void on_ledger_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, op);
    self->ledgers.metadata = op->metadata;
    self->ledgers.origins_checked = 0;
    if (err || !next_origin_check(self)) next_ledger_check(self);
}

static void on_ledgers_listed(struct ledger_store_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, op);
    if (err) return sweep_end(self, err);
    self->ledgers.count = op->count;
    self->ledgers.next = 0;
    next_ledger_check(self);
}

static void next_ledger_check(struct broker_orphans *self) {
    struct broker_orphan_ledgers *sweep = &self->ledgers;
    struct ledger_store *store = self->context->store;
    rt_arena_clear(&self->arena);
    if (self->closed) return sweep_end(self, RT_ECANCELED);
    self->awaits = BROKER_ORPHANS_AT_LEDGER;
    while (sweep->next < sweep->count) {
        sweep->id = sweep->page[sweep->next++];
        if (!broker_ordinal_set_has(&sweep->named, (uint64_t)sweep->id))
            return ledger_store_read(store, &self->op, sweep->id, &self->arena, NULL,
                                     on_ledger_metadata_read);
    }
    if (sweep->count < BROKER_ORPHANS_PAGE) return sweep_end(self, RT_OK);
    ledger_store_list(store, &self->op, sweep->id, sweep->page, BROKER_ORPHANS_PAGE,
                      on_ledgers_listed);
}

void broker_orphan_ledgers_sweep(struct broker_orphans *self) {
    self->ledgers.id = -1;
    self->ledgers.next = self->ledgers.count = BROKER_ORPHANS_PAGE;
    next_ledger_check(self);
}
