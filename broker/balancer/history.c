#include "broker/balancer/history.h"

#include <stdlib.h>
#include <string.h>

#include "broker/cluster/owners/bundles.h"
#include "broker/cluster/placement/averages.h"

static const char bundles_root[] = "/loadbalance/bundle-data",
                  brokers_root[] = "/loadbalance/broker-time-average";

// Steps run one after the other. A step with a record writes it. A step without one lists the
// children of its path, and adds a step for each. A path without children is a record.
struct broker_load_history_step {
    struct broker_load_history_step *next;
    const char *path;
    struct rt_bytes record;  // no data: list the path
};

static void step_run_next(struct broker_load_history *history);

static void record_step_push(struct broker_load_history *history, const char *path,
                             struct rt_bytes record) {
    struct broker_load_history_step *step = rt_arena_zero(&history->arena, 1, sizeof(*step));
    step->path = path;
    step->record = record;
    step->next = history->steps;
    history->steps = step;
}

static void pass_end(struct broker_load_history *history) {
    rt_arena_fini(&history->arena);
    history->steps = NULL;
    history->is_busy = false;
    if (history->closed) rt_defer(history->loop, history->closed);
}

static struct broker_load_history *history_of(struct meta_record_op *op) {
    return rt_container_of(op, struct broker_load_history, op);
}

// A single record that cannot be read or written is skipped.
static void on_step_done(struct meta_record_op *op, rt_err err) {
    (void)err;
    step_run_next(history_of(op));
}

// WRITING

static void on_record_written(struct meta_record_op *op, rt_err err) {
    struct broker_load_history *history = history_of(op);
    const struct broker_load_history_step *step = history->step;
    if (err != RT_ENOTFOUND || history->closed) return step_run_next(history);
    meta_record_create(history->peers->access->records, op, rt_bytes_of(step->path), step->record,
                       on_step_done);
}

// READING AND DELETING

// Returns the name of the bundle or broker in `path`, or NULL if the path is not below `root`.
static const char *name_below_root(const char *path, const char *root) {
    size_t size = strlen(root);
    return strncmp(path, root, size) == 0 && path[size] == '/' ? path + size + 1 : NULL;
}

static void current_record_delete(struct broker_load_history *history) {
    meta_record_delete(history->peers->access->records, &history->op,
                       rt_bytes_of(history->step->path), -1, on_step_done);
}

// Returns whether the namespace's policies show that the bundle has been split. Returns false if
// they cannot be parsed.
static bool is_split(struct rt_bytes policies, const char *path) {
    struct broker_range range;
    json_t *record = NULL;
    if (rt_json_parse(policies, &record, NULL)) return false;
    const json_t *bundles = json_object_get(record, "bundles");
    bool is_gone = broker_bundles_count(bundles) &&
                   broker_range_parse(strrchr(path, '/') + 1, &range) &&
                   !broker_bundles_have(bundles, &range);
    json_decref(record);
    return is_gone;
}

// Deletes the bundle's record if it was split or its namespace is gone. A namespace has local
// policies from its first lookup until its deletion.
static void on_local_policies_read(struct meta_record_op *op, rt_err err) {
    struct broker_load_history *history = history_of(op);
    bool is_gone = err ? err == RT_ENOTFOUND : is_split(op->data, history->step->path);
    if (is_gone && !history->closed) return current_record_delete(history);
    step_run_next(history);
}

// Deletes the record of a bundle or broker that is gone. An unowned bundle stays in memory for an
// hour, and each new leader that reads its record restarts that hour. So only its namespace's
// policies tell whether it still exists.
static void record_delete_if_stale(struct broker_load_history *history, const char *path) {
    const struct broker_load_cluster *cluster = &history->peers->cluster;
    const char *bundle = name_below_root(path, bundles_root),
               *broker = name_below_root(path, brokers_root);
    struct broker_load_bundle *found = NULL;
    if (bundle) HASH_FIND_STR(cluster->bundles, bundle, found);
    if ((bundle && !found) || (broker && !broker_load_member_find(cluster, broker)))
        return current_record_delete(history);
    if (!found || found->at) return step_run_next(history);
    path = rt_arena_print(&history->arena, "/admin/local-policies/%s", found->space->name);
    meta_record_read(history->peers->access->records, &history->op, rt_bytes_of(path),
                     &history->arena, NULL, on_local_policies_read);
}

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_load_history *history = history_of(op);
    const char *bundle = name_below_root(history->step->path, bundles_root);
    json_t *record = NULL;
    if (!err && bundle && !rt_json_parse(op->data, &record, NULL))
        broker_load_averages_restore(&history->peers->cluster, bundle, record,
                                     rt_loop_now(history->loop));
    json_decref(record);
    step_run_next(history);
}

static void on_children_listed(struct meta_record_op *op, rt_err err) {
    struct broker_load_history *history = history_of(op);
    const char *path = history->step->path;
    struct meta_records *records = history->peers->access->records;
    if (err || history->closed) return step_run_next(history);
    for (size_t i = 0; i < op->name_count; i++)
        record_step_push(history,
                         rt_arena_print(&history->arena, "%s/%.*s", path, (int)op->names[i].size,
                                        (const char *)op->names[i].data),
                         RT_BYTES(NULL, 0));
    if (op->name_count) return step_run_next(history);
    if (history->sweeps) return record_delete_if_stale(history, path);
    meta_record_read(records, op, rt_bytes_of(path), &history->arena, NULL, on_record_read);
}

// STEPS

static void step_run_next(struct broker_load_history *history) {
    struct broker_load_history_step *step = history->steps;
    struct meta_records *records = history->peers->access->records;
    if (!step || history->closed) return pass_end(history);
    history->steps = step->next;
    history->step = step;
    if (step->record.data)
        meta_record_write(records, &history->op, rt_bytes_of(step->path), step->record, -1,
                          on_record_written);
    else
        meta_record_list(records, &history->op, rt_bytes_of(step->path), &history->arena, NULL,
                         on_children_listed);
}

static bool pass_begin(struct broker_load_history *history, bool sweeps) {
    if (history->is_busy || history->closed) return false;
    history->is_busy = true;
    history->sweeps = sweeps;
    return true;
}

void broker_load_history_read(struct broker_load_history *history) {
    if (!pass_begin(history, false)) return;
    record_step_push(history, bundles_root, RT_BYTES(NULL, 0));
    step_run_next(history);
}

static int traffic_compare(const void *a, const void *b) {
    const struct broker_load_bundle *x = *(const struct broker_load_bundle *const *)a;
    const struct broker_load_bundle *y = *(const struct broker_load_bundle *const *)b;
    double more = broker_load_bytes(&x->recent.traffic),
           less = broker_load_bytes(&y->recent.traffic);
    return (more < less) - (more > less);
}

static void bundle_writes_queue(struct broker_load_history *history) {
    struct broker_load_cluster *cluster = &history->peers->cluster;
    struct rt_arena *arena = &history->arena;
    size_t count = 0, most = history->settings->stored_bundles * HASH_COUNT(cluster->members);
    const struct broker_load_bundle *bundle = cluster->bundles,
                                    **all = rt_arena_zero(arena, HASH_COUNT(bundle) + 1,
                                                          sizeof(struct broker_load_bundle *));
    for (; bundle; bundle = bundle->hh.next) {
        if (bundle->at && bundle->usual.samples) all[count++] = bundle;
    }
    if (count) qsort((void *)all, count, sizeof(struct broker_load_bundle *), traffic_compare);
    for (size_t i = 0; i < count && (!most || i < most); i++) {
        struct rt_buf record = {0};
        broker_load_averages_print(all[i], &record);
        record_step_push(history, rt_arena_print(arena, "%s/%s", bundles_root, all[i]->name),
                         rt_arena_copy(arena, rt_buf_bytes(&record)));
        rt_buf_fini(&record);
    }
}

void broker_load_history_write(struct broker_load_history *history) {
    const struct broker_load_cluster *cluster = &history->peers->cluster;
    const struct broker_load_member *member = cluster->members;
    if (!pass_begin(history, true)) return;
    record_step_push(history, bundles_root, RT_BYTES(NULL, 0));
    record_step_push(history, brokers_root, RT_BYTES(NULL, 0));
    for (; member; member = member->hh.next) {
        struct rt_buf record = {0};
        broker_load_averages_sum(cluster, member, &record);
        record_step_push(history,
                         rt_arena_print(&history->arena, "%s/%s", brokers_root, member->id),
                         rt_arena_copy(&history->arena, rt_buf_bytes(&record)));
        rt_buf_fini(&record);
    }
    bundle_writes_queue(history);
    step_run_next(history);
}

// OPENING AND CLOSING

void broker_load_history_open(struct broker_load_history *history, struct rt_loop *loop) {
    history->loop = loop;
}

void broker_load_history_close(struct broker_load_history *history, struct rt_task *closed) {
    history->closed = closed;
    if (!history->is_busy) return pass_end(history);
    meta_record_cancel(&history->op);
}
