#include "broker/storage/offload/scan.h"

#include <string.h>

#include "broker/storage/log/kept/guard.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/storage/offload/pin.h"
#include "broker/storage/offload/routes.h"
#include "broker/storage/offload/upload.h"
#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/digest/siphash.h"
#include "runtime/backoff.h"

// The number of objects examined concurrently, and the time limit for one page of the store. A
// worker that is under way at the limit goes on for as long as the store retries its request.
enum { WORKERS = 16, PAGE_MS = 20000 };
// A page's orphans wait together for the standby's permit, for at most this many further passes.
enum { PASSES_MAX = 5 };

struct worker {
    struct offload_scan *scan;
    struct offload_scan_object *object;
    struct rt_arena arena;  // for one object
    int64_t uid_msb, uid_lsb;
    bool is_unproven;  // only the cluster's name says that the object is ours
    bool is_needed;    // the topic has the ledger, and no complete attempt for it
    struct object_get get;
    struct broker_ledger_walk walk;
    struct broker_kept_guard guard;
    struct offload_permit permit;
    struct object_delete delete;
};

bool offload_scan_is_orphan(const struct offload_scan_object *object) {
    return object->status == OFFLOAD_SCAN_NO_LEDGER || object->status == OFFLOAD_SCAN_OTHER_ATTEMPT;
}

// ONE OBJECT: its metadata, then the record of its topic, then the deletion

static void next_object_check(struct worker *worker);

static void object_end(struct worker *worker, enum offload_scan_status status, const char *reason) {
    worker->object->status = status;
    worker->object->reason = rt_arena_text(&worker->scan->arena, rt_bytes_of(reason));
    next_object_check(worker);
}

static void on_orphan_deleted(struct object_delete *delete, rt_err err) {
    struct worker *worker = rt_container_of(delete, struct worker, delete);
    struct offload_guard *guard = worker->scan->context->offload->guard;
    if (guard && !err) guard->forget(guard, worker->permit.id);
    worker->object->is_deleted = !err;
    object_end(worker, worker->object->status, err ? delete->why.text : "");
}

static void on_deletion_permit_decided(struct offload_permit *permit, rt_err err) {
    struct worker *worker = rt_container_of(permit, struct worker, permit);
    struct offload_scan_object *object = worker->object;
    object->awaits_standby = err == RT_EBUSY;
    worker->scan->awaits_standby |= object->awaits_standby;
    if (err)
        return object_end(worker, object->status,
                          object->awaits_standby
                              ? "the standby may still name it; try again when it has caught up"
                              : "it cannot be read whether a standby names it");
    worker->delete =
        (struct object_delete){.keys = &object->key, .key_count = 1, .done = on_orphan_deleted};
    object_delete(worker->scan->store, &worker->delete);
}

static void orphan_delete(struct worker *worker) {
    struct offload_guard *guard = worker->scan->context->offload->guard;
    worker->permit =
        (struct offload_permit){.id = rt_siphash(0, 0, rt_bytes_of(worker->object->key)),
                                .done = on_deletion_permit_decided};
    guard ? guard->ask(guard, &worker->permit) : on_deletion_permit_decided(&worker->permit, RT_OK);
}

static bool is_old_enough_to_delete(const struct offload_scan *scan,
                                    const struct offload_scan_object *object) {
    uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(scan->context->loop)) / RT_NS_PER_MS;
    return object->modified_ms && object->modified_ms < now_ms &&
           now_ms - object->modified_ms >= scan->age_min_ms;
}

static bool page_is_wanted(struct broker_ledger_walk *walk, const struct broker_page *page) {
    const struct offload_scan_object *object = rt_container_of(walk, struct worker, walk)->object;
    if (!offload_scan_is_orphan(object)) return false;
    return (page->first_ledger <= object->ledger && object->ledger <= page->last_ledger) ||
           offload_page_borrows(page);
}

static void rows_compare(struct broker_ledger_walk *walk, const struct proto_ml_info *rows) {
    struct worker *worker = rt_container_of(walk, struct worker, walk);
    struct offload_scan_object *object = worker->object;
    const struct proto_ml_ledger *item =
        offload_attempt_find(rows, worker->uid_msb, worker->uid_lsb);
    if (item)
        object->status = item->offload.complete ? OFFLOAD_SCAN_NAMED : OFFLOAD_SCAN_UNFINISHED;
    for (size_t i = 0; i < rows->ledger_count && object->status == OFFLOAD_SCAN_NO_LEDGER; i++) {
        if (rows->ledgers[i].ledger != object->ledger) continue;
        object->status = OFFLOAD_SCAN_OTHER_ATTEMPT;
        worker->is_needed = !rows->ledgers[i].offload.complete;
    }
}

static void on_kept_topics_checked(struct broker_kept_guard *guard, bool spares) {
    struct worker *worker = rt_container_of(guard, struct worker, guard);
    struct offload_scan *scan = worker->scan;
    if (spares)
        return object_end(worker, OFFLOAD_SCAN_UNKNOWN, "a deleted topic that is kept may need it");
    if (!scan->deletes || !is_old_enough_to_delete(scan, worker->object))
        return object_end(worker, worker->object->status, "");
    if (worker->is_needed)  // metadata that were put back may not know that it left the bookies
        return object_end(worker, worker->object->status,
                          "its ledger is not offloaded, so it may be the only copy");
    if (worker->object->modified_ms < scan->founded_ms)
        return object_end(worker, worker->object->status,
                          "it is older than the metadata of this cluster");
    if (worker->is_unproven && !scan->deletes_older)
        return object_end(worker, worker->object->status,
                          "it is older than the identities of clusters, and may be another's");
    orphan_delete(worker);
}

static void on_topic_ledgers_walked(struct broker_ledger_walk *walk, rt_err err) {
    struct worker *worker = rt_container_of(walk, struct worker, walk);
    if (err == RT_ECORRUPT || (!err && walk->is_blank))
        return object_end(worker, OFFLOAD_SCAN_UNKNOWN, "the topic's record is damaged");
    if (err && err != RT_ENOTFOUND)
        return object_end(worker, OFFLOAD_SCAN_UNKNOWN, "the topic's record cannot be read");
    if (!offload_scan_is_orphan(worker->object))
        return object_end(worker, worker->object->status, "");
    broker_kept_guard_check(&worker->guard, walk->path, true, on_kept_topics_checked);
}

static void on_kept_topics_guard_ready(struct broker_kept_guard *guard, bool spares) {
    struct worker *worker = rt_container_of(guard, struct worker, guard);
    if (spares) return object_end(worker, OFFLOAD_SCAN_UNKNOWN, "the metadata cannot be read");
    broker_ledger_walk_start(&worker->walk);
}

static void topic_walk(struct worker *worker, const char *path) {
    worker->object->status = OFFLOAD_SCAN_NO_LEDGER;
    worker->is_needed = false;
    worker->walk = (struct broker_ledger_walk){.records = worker->scan->context->records,
                                               .path = path,
                                               .wants = page_is_wanted,
                                               .visit = rows_compare,
                                               .done = on_topic_ledgers_walked};
    if (worker->guard.records) return broker_ledger_walk_start(&worker->walk);
    broker_kept_guard_begin(&worker->guard, worker->walk.records, on_kept_topics_guard_ready);
}

// The names come from the metadata of the object, so they may be any text.
static void on_object_metadata_read(struct object_get *get, rt_err err) {
    struct worker *worker = rt_container_of(get, struct worker, get);
    const struct managed_context *context = worker->scan->context;
    if (err == RT_ENOTFOUND) return object_end(worker, OFFLOAD_SCAN_GONE, "");
    if (err) return object_end(worker, OFFLOAD_SCAN_UNKNOWN, get->why.text);
    const char *cluster = object_get_field(get, "pulsarclustername");
    const char *topic = object_get_field(get, "managedledgername");
    if (!cluster || !topic)
        return object_end(worker, OFFLOAD_SCAN_UNKNOWN,
                          "its metadata names no cluster or no topic");
    worker->object->topic = rt_arena_text(&worker->scan->arena, rt_bytes_of(topic));
    const char *instance = object_get_field(get, OFFLOAD_INSTANCE_FIELD);
    worker->object->cluster = rt_arena_text(&worker->scan->arena, rt_bytes_of(cluster));
    if (instance)
        worker->object->instance = rt_arena_text(&worker->scan->arena, rt_bytes_of(instance));
    if (strcmp(cluster, context->offload->cluster) != 0)
        return object_end(worker, OFFLOAD_SCAN_UNKNOWN,
                          rt_arena_print(&worker->arena, "it belongs to the cluster %s", cluster));
    const char *own = worker->scan->identities.cluster;
    worker->is_unproven = !instance && *own;
    if (instance && strcmp(instance, own) != 0 &&
        !offload_custody_inherits(context->offload, rt_bytes_of(instance)))
        return object_end(worker, OFFLOAD_SCAN_UNKNOWN,
                          "it belongs to another cluster or installation of the same name");
    const char *path = rt_arena_print(&worker->arena, "/managed-ledgers/%s", worker->object->topic);
    if (proto_zk_path_check(rt_bytes_of(path)))
        return object_end(worker, OFFLOAD_SCAN_UNKNOWN, "its metadata has no valid topic name");
    topic_walk(worker, path);
}

// WORKERS

static void worker_end(struct offload_scan *scan) {
    if (--scan->workers) return;
    if (scan->awaits_standby && !scan->is_late && scan->passes++ < PASSES_MAX)
        return rt_timer_retry(&scan->again, RT_RETRY_NORMAL);
    rt_timer_cancel(&scan->deadline);
    offload_storage_drop(scan->context->offload);
    scan->done(scan, RT_OK);
}

static void next_object_check(struct worker *worker) {
    struct offload_scan *scan = worker->scan;
    rt_arena_fini(&worker->arena);
    worker->arena = (struct rt_arena){0};
    while (scan->at < scan->count) {
        worker->object = &scan->objects[scan->at++];
        if (worker->object->awaits_standby && !scan->is_late) return orphan_delete(worker);
        if (scan->passes) continue;
        bool is_ledger = offload_key_parse(worker->object->key, &worker->uid_msb, &worker->uid_lsb,
                                           &worker->object->ledger);
        worker->object->reason = !is_ledger ? "its name is not that of an offloaded ledger"
                                            : "there was no time to look at it";
        if (!is_ledger || scan->is_late) continue;
        worker->get =
            (struct object_get){.key = worker->object->key, .done = on_object_metadata_read};
        return object_get(scan->store, &worker->get);
    }
    broker_kept_guard_fini(&worker->guard);
    rt_free(worker);
    worker_end(scan);
}

static void workers_start(struct offload_scan *scan) {
    scan->at = 0;
    scan->awaits_standby = false;
    scan->workers = WORKERS + 1;  // held by this function, too
    for (unsigned i = 0; i < WORKERS; i++) {
        struct worker *worker = RT_NEW(struct worker);
        worker->scan = scan;
        next_object_check(worker);
    }
    worker_end(scan);
}

static void next_pass_fire(struct rt_timer *timer) {
    workers_start(rt_container_of(timer, struct offload_scan, again));
}

static void on_deadline(struct rt_timer *timer) {
    rt_container_of(timer, struct offload_scan, deadline)->is_late = true;
}

// THE PAGE

static void scan_fail(struct offload_scan *scan, rt_err err) {
    offload_storage_drop(scan->context->offload);
    scan->done(scan, err);
}

static void on_objects_listed(struct object_list *list, rt_err err) {
    struct offload_scan *scan = rt_container_of(list, struct offload_scan, list);
    scan->why = list->why;
    if (err) return scan_fail(scan, err);
    scan->objects = rt_arena_zero(&scan->arena, list->entry_count + 1, sizeof(*scan->objects));
    scan->next = list->next ? rt_arena_text(&scan->arena, rt_bytes_of(list->next)) : NULL;
    for (size_t i = 0; i < list->entry_count; i++) {
        const struct object_entry *entry = &list->entries[i];
        if (rt_bytes_starts_with(rt_bytes_of(entry->key), RT_BYTES_LITERAL(OFFLOAD_CLAIM_PREFIX)))
            continue;
        scan->objects[scan->count++] = (struct offload_scan_object){
            .key = rt_arena_text(&scan->arena, rt_bytes_of(entry->key)),
            .size = entry->size,
            .modified_ms = entry->modified_ms,
            .ledger = -1,
            .topic = "",
            .cluster = "",
            .instance = "",
            .reason = ""};
    }
    rt_timer_init(&scan->deadline, scan->context->loop, on_deadline, "offload.scan");
    rt_timer_after(&scan->deadline, PAGE_MS * RT_NS_PER_MS);
    rt_timer_init(&scan->again, scan->context->loop, next_pass_fire, "offload.scan_again");
    scan->passes = 0;
    workers_start(scan);
}

static void objects_list(struct offload_scan *scan) {
    scan->list = (struct object_list){.after = scan->after, .done = on_objects_listed};
    object_list(scan->store, &scan->list);
}

static void on_topics_root_read(struct meta_record_op *root, rt_err err) {
    struct offload_scan *scan = rt_container_of(root, struct offload_scan, root);
    if (err) {
        rt_why_write(&scan->why, "the age of the cluster's metadata cannot be read: %s",
                     rt_err_text(err));
        return scan_fail(scan, err);
    }
    scan->founded_ms = (uint64_t)root->made_ms;
    objects_list(scan);
}

static void on_custody_checked(struct offload_custody_ask *ask, rt_err err) {
    struct offload_scan *scan = rt_container_of(ask, struct offload_scan, custody);
    scan->why = ask->why;
    if (err) return scan_fail(scan, err);
    if (scan->deletes_older) return objects_list(scan);
    meta_record_read(scan->context->records, &scan->root, RT_BYTES_LITERAL("/managed-ledgers"),
                     &scan->arena, NULL, on_topics_root_read);
}

static void on_identities_found(struct offload_identities *identities, rt_err err) {
    struct offload_scan *scan = rt_container_of(identities, struct offload_scan, identities);
    struct offload_storage *storage = scan->context->offload;
    scan->why = identities->why;
    if (err) return scan_fail(scan, err);
    if (offload_storage_permits(storage, scan->settings, &scan->why) ||
        offload_store_at(storage, scan->settings, (struct object_mark){0}, &scan->store,
                         &scan->why))
        return scan_fail(scan, RT_EINVAL);
    if (!scan->deletes) return objects_list(scan);
    scan->custody = (struct offload_custody_ask){
        .storage = storage, .store = scan->store, .deletes = true, .done = on_custody_checked};
    offload_custody_ask(&scan->custody);
}

void offload_scan_start(struct offload_scan *scan) {
    struct offload_storage *storage = scan->context->offload;
    offload_storage_hold(storage);
    scan->identities = (struct offload_identities){.storage = storage, .done = on_identities_found};
    offload_identities_find(&scan->identities);
}

void offload_scan_fini(struct offload_scan *scan) {
    rt_arena_fini(&scan->arena);
}
