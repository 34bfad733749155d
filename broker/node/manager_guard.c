#include "broker/node/manager_guard.h"

#include <string.h>

#include "broker/config/config.h"
#include "runtime/json/json.h"

static void guard_end(struct broker_manager_guard *guard, rt_err err, const char *problem) {
    struct rt_arena names = guard->names, record = guard->record;  // `problem` is in one of them
    guard->names = guard->record = (struct rt_arena){0};
    guard->is_busy = false;
    guard->done(guard, err, problem);
    rt_arena_fini(&names);
    rt_arena_fini(&record);
}

static void next_broker_record_read(struct broker_manager_guard *guard);

const char *broker_manager_problem(struct rt_arena *arena, struct rt_bytes id, const char *manager,
                                   bool is_extensible) {
    return rt_arena_print(
        arena,
        "the broker %.*s has loadManagerClassName=%s and this one %s, so bundles could get two "
        "owners: set the same on all brokers. If that broker is gone for good, delete its record "
        "/loadbalance/brokers/%.*s",
        (int)id.size, (const char *)id.data, manager,
        is_extensible ? BROKER_EXTENSIBLE_MANAGER : BROKER_MODULAR_MANAGER, (int)id.size,
        (const char *)id.data);
}

static const char *problem_of(struct broker_manager_guard *guard, const char *manager) {
    if ((strcmp(manager, BROKER_EXTENSIBLE_MANAGER) == 0) == guard->is_extensible) return NULL;
    return broker_manager_problem(&guard->names, guard->ids[guard->at - 1], manager,
                                  guard->is_extensible);
}

static void on_broker_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_manager_guard *guard = rt_container_of(op, struct broker_manager_guard, op);
    json_t *value = NULL;
    if (err && err != RT_ENOTFOUND) return guard_end(guard, err, NULL);
    if (err || rt_json_parse(op->data, &value, NULL)) return next_broker_record_read(guard);
    const char *manager = json_string_value(json_object_get(value, "loadManagerClassName"));
    const char *problem = manager ? problem_of(guard, manager) : NULL;
    json_decref(value);
    if (problem) return guard_end(guard, RT_OK, problem);
    next_broker_record_read(guard);
}

static void next_broker_record_read(struct broker_manager_guard *guard) {
    if (guard->at < guard->count &&
        rt_bytes_equal(guard->ids[guard->at], rt_bytes_of(guard->own_id)))
        guard->at++;
    if (guard->at == guard->count) return guard_end(guard, RT_OK, NULL);
    const struct rt_bytes id = guard->ids[guard->at++];
    rt_arena_clear(&guard->record);
    const char *path = rt_arena_print(&guard->record, "/loadbalance/brokers/%.*s", (int)id.size,
                                      (const char *)id.data);
    meta_record_read(guard->records, &guard->op, rt_bytes_of(path), &guard->record, NULL,
                     on_broker_record_read);
}

static void on_brokers_listed(struct meta_record_op *op, rt_err err) {
    struct broker_manager_guard *guard = rt_container_of(op, struct broker_manager_guard, op);
    if (err && err != RT_ENOTFOUND) return guard_end(guard, err, NULL);
    guard->ids = op->names;
    guard->count = err ? 0 : op->name_count;
    next_broker_record_read(guard);
}

void broker_manager_guard_begin(struct broker_manager_guard *guard) {
    guard->is_busy = true;
    meta_record_list(guard->records, &guard->op, RT_BYTES_LITERAL("/loadbalance/brokers"),
                     &guard->names, NULL, on_brokers_listed);
}

bool broker_manager_guard_cancel(struct broker_manager_guard *guard) {
    if (guard->is_busy) meta_record_cancel(&guard->op);
    return guard->is_busy;
}
