#include "broker/cluster/owners/bundle_ranges.h"

#include <string.h>

#include "broker/names/topic.h"
#include "runtime/log.h"

static void policies_read(struct broker_bundle_ranges_space *space);
static void local_policies_read(struct broker_bundle_ranges_space *space);

// FREEING

static void namespace_free(struct broker_bundle_ranges_space *space) {
    struct broker_bundle_ranges *bounds = space->bounds;
    meta_records_unwatch(bounds->access->records, &space->watch);
    HASH_DEL(bounds->items, space);
    json_decref(space->bundles);
    json_decref(space->standard);
    rt_free(space->group);
    rt_arena_fini(&space->arena);
    rt_free(space);
}

static void close_finish_if_idle(struct broker_bundle_ranges *bounds) {
    struct broker_bundle_ranges_space *space, *next;
    if (!bounds->closed || bounds->busy) return;
    HASH_ITER (hh, bounds->items, space, next) namespace_free(space);
    rt_defer(bounds->loop, bounds->closed);
}

// ANSWERING

static void waiters_notify(struct broker_bundle_ranges_space *space, rt_err err) {
    struct rt_list waiting;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &space->waiting);
    while (!rt_list_is_empty(&waiting)) {
        struct broker_bundle_ranges_wait *wait =
            rt_container_of(rt_list_pop_front(&waiting), struct broker_bundle_ranges_wait, link);
        wait->done(wait, err ? NULL : space, err);
    }
}

static bool is_current(const struct broker_bundle_ranges_space *space) {
    return space->is_known && !space->is_expired;
}

static void on_notify_task(struct rt_task *task) {
    struct broker_bundle_ranges_space *space =
        rt_container_of(task, struct broker_bundle_ranges_space, tell);
    struct broker_bundle_ranges *bounds = space->bounds;
    space->is_telling = false;
    bounds->busy--;
    if (bounds->closed || is_current(space))
        waiters_notify(space, bounds->closed ? RT_ECANCELED : RT_OK);
    close_finish_if_idle(bounds);
}

static void read_complete(struct broker_bundle_ranges_space *space, rt_err err) {
    struct broker_bundle_ranges *bounds = space->bounds;
    space->is_busy = false;
    bounds->busy--;
    if (bounds->closed) err = RT_ECANCELED;
    if (!err && space->reads_again) return policies_read(space);
    space->is_known = !err;
    space->is_expired = false;
    if (err) {
        json_decref(space->bundles);
        space->bundles = NULL;
    }
    // Only success and RT_ENOTFOUND are reported as a change of the bundles.
    bool is_news = (!err || err == RT_ENOTFOUND) && (space->is_told || bounds->tells_first);
    space->is_told |= !err;
    if (is_news && !bounds->closed) bounds->changed(bounds, space);
    waiters_notify(space, err);
    // A missing record has no watch, so the next request has to read it again.
    bool is_over = err == RT_ENOTFOUND && rt_list_is_empty(&space->waiting) && !space->is_busy;
    if (is_over && !space->is_telling && !bounds->closed) namespace_free(space);
    close_finish_if_idle(bounds);
}

// READING the namespace's policies, then its local policies, which are created if they are missing

static struct rt_bytes path_of(struct broker_bundle_ranges_space *space, const char *prefix) {
    return rt_bytes_of(rt_arena_print(&space->arena, "%s/%s", prefix, space->name));
}

static void bundles_set(struct broker_bundle_ranges_space *space, const json_t *given) {
    json_t *bundles = broker_bundles_normalize(given, space->bounds->standard);
    if (!bundles) {
        rt_log_warn("broker", "the bundles of a namespace make no sense namespace=%s", space->name);
        bundles = broker_bundles_new(1);
    }
    json_decref(space->bundles);
    space->bundles = bundles;
}

static void on_local_policies_created(struct meta_record_op *op, rt_err err) {
    struct broker_bundle_ranges_space *space =
        rt_container_of(op, struct broker_bundle_ranges_space, op);
    if (err && err != RT_EEXIST) return read_complete(space, err);
    space->has_made = !err;
    local_policies_read(space);
}

static void local_policies_create(struct broker_bundle_ranges_space *space) {
    struct rt_buf record = {0};
    bundles_set(space, space->standard);
    json_t *value = json_pack("{s:O, s:n, s:n, s:b}", "bundles", space->bundles,
                              "bookieAffinityGroup", "namespaceAntiAffinityGroup", "migrated", 0);
    rt_json_print(value, &record);
    json_decref(value);
    meta_record_create(space->bounds->access->records, &space->op,
                       path_of(space, "/admin/local-policies"), rt_buf_bytes(&record),
                       on_local_policies_created);
    rt_buf_fini(&record);
}

static void on_local_policies_read(struct meta_record_op *op, rt_err err) {
    struct broker_bundle_ranges_space *space =
        rt_container_of(op, struct broker_bundle_ranges_space, op);
    json_t *record = NULL;
    if (space->has_made && !err) space->made_zxid = op->made_zxid;
    space->has_made = false;
    if (err == RT_ENOTFOUND && !space->bounds->closed) return local_policies_create(space);
    if (err) return read_complete(space, err);
    RT_IGNORE(rt_json_parse(op->data, &record, NULL));  // an invalid record counts as empty
    const json_t *own = json_object_get(record, "bundles");
    const char *group = json_string_value(json_object_get(record, "namespaceAntiAffinityGroup"));
    bundles_set(space, json_is_object(own) ? own : space->standard);
    rt_free(space->group);
    space->group = group && *group ? rt_strdup(group) : NULL;
    json_decref(record);
    read_complete(space, RT_OK);
}

static void local_policies_read(struct broker_bundle_ranges_space *space) {
    meta_record_read(space->bounds->access->records, &space->op,
                     path_of(space, "/admin/local-policies"), &space->arena, &space->watch,
                     on_local_policies_read);
}

static void on_local_policies_deleted(struct meta_record_op *op, rt_err err) {
    struct broker_bundle_ranges_space *space =
        rt_container_of(op, struct broker_bundle_ranges_space, op);
    (void)err;  // the sweep for orphans deletes a record that stays
    space->reads_again = true;
    read_complete(space, RT_OK);
}

// Deletes the record that this broker created, unless it has changed: the namespace may have been
// recreated.
static void own_local_policies_delete(struct broker_bundle_ranges_space *space) {
    space->op = (struct meta_record_op){.made_zxid = space->made_zxid};
    space->made_zxid = 0;
    space->is_expired = true;
    meta_record_delete_read(space->bounds->access->records, &space->op,
                            path_of(space, "/admin/local-policies"), on_local_policies_deleted);
}

static void on_policies_read(struct meta_record_op *op, rt_err err) {
    struct broker_bundle_ranges_space *space =
        rt_container_of(op, struct broker_bundle_ranges_space, op);
    json_t *record = NULL;
    bool is_missing = err == RT_ENOTFOUND && !space->bounds->closed &&
                      broker_namespace_needs_no_record(rt_bytes_of(strchr(space->name, '/') + 1));
    if (is_missing) return local_policies_read(space);
    if (err == RT_ENOTFOUND && space->made_zxid && !space->bounds->closed)
        return own_local_policies_delete(space);
    if (err) return read_complete(space, err);
    RT_IGNORE(rt_json_parse(op->data, &record, NULL));
    bool is_deleted = json_is_true(json_object_get(record, "deleted"));
    json_decref(space->standard);
    space->standard = json_incref(json_object_get(record, "bundles"));
    json_decref(record);
    if (!is_deleted) return local_policies_read(space);
    json_decref(space->bundles);
    space->bundles = NULL;
    read_complete(space, RT_OK);
}

static void policies_read(struct broker_bundle_ranges_space *space) {
    space->is_busy = true;
    space->reads_again = false;
    space->bounds->busy++;
    rt_arena_clear(&space->arena);
    meta_record_read(space->bounds->access->records, &space->op, path_of(space, "/admin/policies"),
                     &space->arena, &space->watch, on_policies_read);
}

static void read_again(struct broker_bundle_ranges_space *space) {
    space->reads_again = space->is_busy;
    if (!space->is_busy) policies_read(space);
}

static void on_watch_event(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct broker_bundle_ranges_space *space =
        rt_container_of(watch, struct broker_bundle_ranges_space, watch);
    (void)event;  // this also happens when the session has ended; the bundles are then unknown
    if (!space->bounds->closed) read_again(space);
}

// REQUESTS

void broker_bundle_ranges_open(struct broker_bundle_ranges *bounds, struct rt_loop *loop,
                               struct ledger_access *access) {
    bounds->loop = loop;
    bounds->access = access;
}

static struct broker_bundle_ranges_space *namespace_ensure(struct broker_bundle_ranges *bounds,
                                                           struct rt_bytes name) {
    struct broker_bundle_ranges_space *space = NULL;
    HASH_FIND(hh, bounds->items, name.data, name.size, space);
    if (space) return space;
    space = rt_alloc_zero(1, sizeof(*space) + name.size + 1);
    memcpy(space->text, name.data, name.size);
    space->name = space->text;
    space->bounds = bounds;
    space->watch.fired = on_watch_event;
    rt_list_init(&space->waiting);
    rt_task_init(&space->tell, on_notify_task, "broker.bounds");
    HASH_ADD_KEYPTR(hh, bounds->items, space->name, name.size, space);
    return space;
}

void broker_bundle_ranges_get(struct broker_bundle_ranges *bounds, struct rt_bytes name,
                              struct broker_bundle_ranges_wait *wait) {
    struct broker_bundle_ranges_space *space = namespace_ensure(bounds, name);
    rt_list_push_back(&space->waiting, &wait->link);
    if (space->is_telling || (space->is_busy && !is_current(space))) return;
    if (!is_current(space)) return policies_read(space);
    space->is_telling = true;
    bounds->busy++;
    rt_defer(bounds->loop, &space->tell);
}

const struct broker_bundle_ranges_space *broker_bundle_ranges_get_cached(
    const struct broker_bundle_ranges *bounds, struct rt_bytes name) {
    struct broker_bundle_ranges_space *space = NULL;
    HASH_FIND(hh, bounds->items, name.data, name.size, space);
    return space && is_current(space) ? space : NULL;
}

void broker_bundle_ranges_follow(struct broker_bundle_ranges *bounds, struct rt_bytes name) {
    struct broker_bundle_ranges_space *space = namespace_ensure(bounds, name);
    if (!space->is_known && !space->is_busy && !bounds->closed) policies_read(space);
}

void broker_bundle_ranges_expire(struct broker_bundle_ranges *bounds, struct rt_bytes name) {
    struct broker_bundle_ranges_space *space = NULL;
    HASH_FIND(hh, bounds->items, name.data, name.size, space);
    if (!space || bounds->closed || !(space->is_known || space->is_busy)) return;
    space->is_expired = true;
    read_again(space);
}

void broker_bundle_ranges_close(struct broker_bundle_ranges *bounds, struct rt_task *closed) {
    struct broker_bundle_ranges_space *space, *next;
    bounds->closed = closed;
    HASH_ITER (hh, bounds->items, space, next) {
        if (space->is_busy) meta_record_cancel(&space->op);
    }
    close_finish_if_idle(bounds);
}
