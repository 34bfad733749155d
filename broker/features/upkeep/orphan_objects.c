// The sweep over the intents to delete offloaded ledgers (broker/storage/log/intent.h).
#include <stdlib.h>
#include <string.h>

#include "broker/features/upkeep/orphans.h"
#include "broker/records/properties.h"
#include "broker/storage/log/intent.h"
#include "broker/storage/offload/custody.h"
#include "broker/storage/offload/routes.h"
#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/json/json.h"
#include "runtime/log.h"

enum { EXPIRY_DAYS = 30, DAY_MS = 24 * 3600 * 1000 };

// A deletion of objects. It may outlive the collector.
struct broker_orphan_erasure {
    struct managed_source_erase erase;
    struct broker_orphans *owner;  // NULL: closed
    struct proto_ml_ledger ledger;
    struct rt_arena arena;
};

static struct broker_orphans *orphans_of(struct meta_record_op *op) {
    return rt_container_of(op, struct broker_orphans, record);
}

// DELETING

static void on_intent_deleted(struct meta_record_op *op, rt_err err) {
    (void)err;  // the next sweep tries again
    orphans_of(op)->objects.go_on(orphans_of(op));
}

static void next_ledger_erase(struct broker_orphans *self);

static void on_objects_erased(struct managed_source_erase *erase, rt_err err) {
    struct broker_orphan_erasure *erasure =
        rt_container_of(erase, struct broker_orphan_erasure, erase);
    struct broker_orphans *self = erasure->owner;
    rt_arena_fini(&erasure->arena);
    rt_free(erasure);
    if (!self) return;
    self->objects.erasure = NULL;
    // A deletion that is not permitted yet stays pending and never expires.
    bool is_deferred = err == RT_ELOCKED || err == RT_EBUSY;
    self->objects.is_pending |= is_deferred;
    self->objects.has_failed |= err && err != RT_ENOTFOUND && !is_deferred;
    // Gives up, since the credentials may have been deleted with the namespace.
    self->objects.is_hopeless |= err == RT_EACCESS && self->objects.lacks_namespace;
    next_ledger_erase(self);
}

static void intent_delete_if_done(struct broker_orphans *self) {
    const struct broker_orphan_objects *sweep = &self->objects;
    if (sweep->has_failed)
        rt_log_warn("orphans", "could not delete objects that may be orphans, %s record=%s",
                    sweep->is_hopeless ? "so they stay in their store" : "and will try again",
                    sweep->topic_path);
    if (sweep->is_pending || (sweep->has_failed && !sweep->is_hopeless)) return sweep->go_on(self);
    meta_record_delete(self->context->records, &self->record, sweep->path, -1, on_intent_deleted);
}

static void next_ledger_erase(struct broker_orphans *self) {
    struct broker_orphan_objects *sweep = &self->objects;
    while (sweep->next < sweep->intent.ledger_count && !sweep->has_failed) {
        bool is_named = sweep->is_named[sweep->next];
        const struct proto_ml_ledger *item = &sweep->intent.ledgers[sweep->next++];
        const struct managed_source_kind *tiered = managed_source_tiered(self->context, item);
        if (is_named || !item->offload.has_uid_msb) continue;
        sweep->has_failed = !tiered;
        if (!tiered) break;
        struct broker_orphan_erasure *erasure = RT_NEW(struct broker_orphan_erasure);
        sweep->erasure = erasure;
        erasure->owner = self;
        erasure->ledger = managed_source_copy(&erasure->arena, item);
        erasure->erase = (struct managed_source_erase){self->context, &erasure->ledger,
                                                       sweep->settings, on_objects_erased};
        return tiered->erase(&erasure->erase);
    }
    intent_delete_if_done(self);
}

// THE EVIDENCE

static const char *intent_property(struct broker_orphans *self, const char *key) {
    return rt_arena_text(&self->arena, broker_record_property(&self->objects.intent, key));
}

static struct broker_orphans *orphans_of_walk(struct broker_ledger_walk *walk) {
    return rt_container_of(walk, struct broker_orphans, walk);
}

static bool page_is_wanted(struct broker_ledger_walk *walk, const struct broker_page *page) {
    const struct proto_ml_info *intent = &orphans_of_walk(walk)->objects.intent;
    for (size_t i = 0; i < intent->ledger_count; i++) {
        int64_t id = intent->ledgers[i].ledger;
        if (page->first_ledger <= id && id <= page->last_ledger) return true;
    }
    return offload_page_borrows(page);
}

// Matches objects by UUID, since a topic that was restored from them has other ledger ids.
static void on_topic_ledgers_visited(struct broker_ledger_walk *walk,
                                     const struct proto_ml_info *rows) {
    struct broker_orphan_objects *sweep = &orphans_of_walk(walk)->objects;
    for (size_t i = 0; i < sweep->intent.ledger_count; i++) {
        const struct proto_ml_ledger *item = &sweep->intent.ledgers[i];
        sweep->is_named[i] |=
            offload_attempt_find(rows, item->offload.uid_msb, item->offload.uid_lsb) != NULL;
        sweep->is_pending |= managed_info_has_attempt(rows, item);
    }
}

static void on_kept_guard_verdict(struct broker_kept_guard *guard, bool spares) {
    struct broker_orphans *self = rt_container_of(guard, struct broker_orphans, guard);
    (spares ? self->objects.go_on : next_ledger_erase)(self);
}

static void on_topic_walked(struct broker_ledger_walk *walk, rt_err err) {
    struct broker_orphans *self = orphans_of_walk(walk);
    struct broker_orphan_objects *sweep = &self->objects;
    self->awaits = BROKER_ORPHANS_AT_RECORD;
    if (self->closed || (err && err != RT_ENOTFOUND)) return sweep->go_on(self);
    // A slow broker may still make the change that it has announced, while the record has the
    // intent's version. The version alone is no proof, since a recreated topic counts from 0.
    const char *version = intent_property(self, MANAGED_INTENT_VERSION);
    sweep->is_pending &= *version && walk->version == strtol(version, NULL, 10);
    sweep->has_failed = false;
    sweep->next = 0;
    broker_kept_guard_check(&self->guard, sweep->topic_path, true, on_kept_guard_verdict);
}

// Returns "tenant/namespace" from the path of a topic's record; empty for any other path.
static struct rt_bytes namespace_of(const char *path) {
    static const char root[] = BROKER_TOPICS_ROOT "/", domain[] = "/persistent";
    if (strncmp(path, root, strlen(root)) != 0) return (struct rt_bytes){0};
    const char *space = path + strlen(root), *topic = strrchr(space, '/');
    size_t size = topic ? (size_t)(topic - space) : 0;
    return RT_BYTES(space, size > strlen(domain) ? size - strlen(domain) : 0);
}

// The policy of the topic or namespace may have the credentials. Otherwise the broker's are tried.
static void on_namespace_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    struct broker_orphan_objects *sweep = &self->objects;
    json_t *record = NULL, *policy = NULL;
    if (self->closed) return sweep->go_on(self);
    sweep->lacks_namespace = err == RT_ENOTFOUND;
    if (err || rt_json_parse(op->data, &record, NULL)) record = NULL;
    if (rt_json_parse(sweep->policy, &policy, NULL)) policy = NULL;
    const char *tenant = sweep->topic_path + strlen(BROKER_TOPICS_ROOT "/");
    const struct offload_layers layers = {
        .topic = policy, .space = record, .tenant = RT_BYTES(tenant, strcspn(tenant, "/"))};
    sweep->settings = offload_settings_of(self->context->offload, &layers);
    json_decref(record);
    json_decref(policy);
    sweep->is_named = rt_arena_zero(&self->arena, sweep->intent.ledger_count + 1, sizeof(bool));
    sweep->is_pending = false;
    self->awaits = BROKER_ORPHANS_AT_WALK;
    self->walk = (struct broker_ledger_walk){.records = self->context->records,
                                             .path = sweep->topic_path,
                                             .wants = page_is_wanted,
                                             .visit = on_topic_ledgers_visited,
                                             .done = on_topic_walked};
    broker_ledger_walk_start(&self->walk);
}

// Only the logs of topics have offloaded objects.
void broker_orphan_objects_erase(struct broker_orphans *self) {
    struct rt_bytes space = namespace_of(self->objects.topic_path);
    if (!space.size) return intent_delete_if_done(self);
    const char *path = rt_arena_print(&self->arena, "/admin/policies/%.*s", (int)space.size,
                                      (const char *)space.data);
    meta_record_read(self->context->records, &self->record, rt_bytes_of(path), &self->arena, NULL,
                     on_namespace_read);
}

// THE SWEEP, through the folders of intents

static void next_intent_read(struct broker_orphans *self);

// Skips a recent intent. Its broker handles it, and may still be finishing an upload of these
// objects.
static void on_intent_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    struct broker_orphan_objects *sweep = &self->objects;
    uint64_t now_ns = rt_machine_wall_ns(rt_loop_machine(self->context->loop));
    int64_t age_ms = (int64_t)(now_ns / RT_NS_PER_MS) - op->made_ms;
    sweep->intent = (struct proto_ml_info){0};
    if (err || self->closed || age_ms < (int64_t)self->interval_ms ||
        broker_orphans_decode(self, &proto_ml_info_message, &sweep->intent))
        return next_intent_read(self);
    sweep->is_hopeless = age_ms / DAY_MS >= EXPIRY_DAYS;
    sweep->topic_path = intent_property(self, MANAGED_INTENT_RECORD);
    sweep->policy = rt_bytes_of(intent_property(self, MANAGED_INTENT_POLICY));
    if (!namespace_of(sweep->topic_path).size ||
        proto_zk_path_check(rt_bytes_of(sweep->topic_path)))
        return next_intent_read(self);
    broker_orphan_objects_erase(self);
}

static void sweep_end(struct broker_orphans *self) {
    rt_arena_fini(&self->objects.listing);
    self->swept(self);
}

static void on_intents_folder_listed(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    struct broker_orphan_objects *sweep = &self->objects;
    if (err && err != RT_ENOTFOUND && !self->closed)
        rt_log_warn("orphans", "could not list the records below " MANAGED_INTENTS_PATH " err=%s",
                    rt_err_name(err));
    *(sweep->folder.size ? &sweep->intents : &sweep->folders) =
        (struct broker_orphan_names){op->names, err ? 0 : op->name_count};
    next_intent_read(self);
}

const char *broker_orphan_path_pop(struct rt_arena *arena, struct rt_bytes parent,
                                   struct broker_orphan_names *names) {
    struct rt_bytes name = names->items[--names->count];
    return rt_arena_print(arena, "%.*s/%.*s", (int)parent.size, (const char *)parent.data,
                          (int)name.size, (const char *)name.data);
}

static void next_intent_read(struct broker_orphans *self) {
    struct broker_orphan_objects *sweep = &self->objects;
    struct meta_records *records = self->context->records;
    rt_arena_clear(&self->arena);
    if (self->closed || (!sweep->intents.count && !sweep->folders.count)) return sweep_end(self);
    if (sweep->intents.count) {
        sweep->path =
            rt_bytes_of(broker_orphan_path_pop(&self->arena, sweep->folder, &sweep->intents));
        return meta_record_read(records, &self->record, sweep->path, &self->arena, NULL,
                                on_intent_read);
    }
    sweep->folder = rt_bytes_of(broker_orphan_path_pop(
        &sweep->listing, rt_bytes_of(MANAGED_INTENTS_PATH), &sweep->folders));
    meta_record_list(records, &self->record, sweep->folder, &sweep->listing, NULL,
                     on_intents_folder_listed);
}

void broker_orphan_objects_sweep(struct broker_orphans *self) {
    self->objects = (struct broker_orphan_objects){.go_on = next_intent_read};
    if (offload_custody_is_denied(self->context->offload)) return sweep_end(self);
    self->awaits = BROKER_ORPHANS_AT_RECORD;
    meta_record_list(self->context->records, &self->record, rt_bytes_of(MANAGED_INTENTS_PATH),
                     &self->objects.listing, NULL, on_intents_folder_listed);
}

void broker_orphan_objects_abandon(struct broker_orphans *self) {
    self->objects.erasure->owner = NULL;
    self->objects.go_on(self);
}
