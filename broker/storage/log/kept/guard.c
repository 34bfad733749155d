#include "broker/storage/log/kept/guard.h"

#include <stdlib.h>

#include "broker/storage/log/kept/kept.h"
#include "broker/storage/log/pages/walk.h"
#include "proto/zookeeper/zookeeper_path.h"

static struct broker_kept_guard *guard_of(struct meta_record_op *op) {
    return rt_container_of(op, struct broker_kept_guard, op);
}

static int hash_compare(const void *one, const void *other) {
    const uint64_t a = *(const uint64_t *)one, b = *(const uint64_t *)other;
    return (a > b) - (a < b);
}

static bool is_path_in_kept_list(const struct broker_kept_guard *guard) {
    const size_t count = guard->counts[guard->of_objects];
    return count && bsearch(&guard->path, guard->paths[guard->of_objects], count,
                            sizeof(guard->path), hash_compare);
}

static void list_forget(struct broker_kept_guard *guard) {
    rt_arena_fini(&guard->arena);
    guard->counts[0] = guard->counts[1] = 0;
    guard->listed_zxid = 0;
}

static void kept_paths_index(struct broker_kept_guard *guard) {
    const struct broker_kept_names names =
        broker_kept_names_parse(guard->op.names, guard->op.name_count, &guard->arena);
    for (size_t list = 0; list < 2; list++) {
        uint64_t *paths = rt_arena_zero(&guard->arena, names.count + 1, sizeof(*paths));
        for (size_t i = 0; i < names.count; i++) {
            if (!list || names.items[i].content == BROKER_KEPT_OBJECTS)
                paths[guard->counts[list]++] = names.items[i].path;
        }
        qsort(paths, guard->counts[list], sizeof(*paths), hash_compare);
        guard->paths[list] = paths;
    }
}

static void on_kept_root_read(struct meta_record_op *op, rt_err err);

static void root_read(struct broker_kept_guard *guard, meta_record_done_fn *done) {
    meta_record_follow(guard->records, &guard->op, RT_BYTES_LITERAL(BROKER_KEPT_ROOT), NULL, NULL,
                       done);
}

// Reads the root again, since a deleted log may have been restored during the listing.
static void on_kept_logs_listed(struct meta_record_op *op, rt_err err) {
    struct broker_kept_guard *guard = guard_of(op);
    if (err) list_forget(guard);
    if (err || guard->is_canceled) {
        guard->listed_zxid = 0;
        return guard->done(guard, true);
    }
    kept_paths_index(guard);
    guard->is_listed = true;
    root_read(guard, on_kept_root_read);
}

static void on_kept_root_read(struct meta_record_op *op, rt_err err) {
    struct broker_kept_guard *guard = guard_of(op);
    if (err || guard->is_canceled)
        return guard->done(guard, guard->is_canceled || err != RT_ENOTFOUND);
    const bool has_returned = op->version != guard->returns;
    guard->returns = op->version;
    // A cached list is good enough for sparing a ledger, even if outdated. So deletions do not
    // cause a listing for each ledger.
    const bool spares = has_returned || is_path_in_kept_list(guard);
    if (spares || guard->is_listed || op->children_zxid == guard->listed_zxid)
        return guard->done(guard, spares);
    list_forget(guard);
    guard->listed_zxid = op->children_zxid;
    meta_record_list(guard->records, op, RT_BYTES_LITERAL(BROKER_KEPT_ROOT), &guard->arena, NULL,
                     on_kept_logs_listed);
}

void broker_kept_guard_check(struct broker_kept_guard *guard, const char *path, bool of_objects,
                             broker_kept_guard_fn *done) {
    const struct rt_bytes own = rt_bytes_of(path), parent = proto_zk_path_parent(own);
    guard->path = broker_kept_hash(broker_record_is_topic(parent) ? parent : own);
    guard->of_objects = of_objects;
    guard->is_listed = guard->is_canceled = false;
    guard->done = done;
    root_read(guard, on_kept_root_read);
}

static void on_initial_root_read(struct meta_record_op *op, rt_err err) {
    if (!err) guard_of(op)->returns = op->version;
    guard_of(op)->done(guard_of(op), err && err != RT_ENOTFOUND);
}

void broker_kept_guard_begin(struct broker_kept_guard *guard, struct meta_records *records,
                             broker_kept_guard_fn *done) {
    list_forget(guard);
    guard->records = records;
    guard->done = done;
    root_read(guard, on_initial_root_read);
}

void broker_kept_guard_cancel(struct broker_kept_guard *guard) {
    guard->is_canceled = true;
    meta_record_cancel(&guard->op);
}

void broker_kept_guard_fini(struct broker_kept_guard *guard) {
    list_forget(guard);
}
