#include "broker/node/role_guard.h"

#include "broker/standby/role.h"

enum { RETRY_MS = 1000 };

static void on_role(struct meta_record_op *op, rt_err err) {
    struct broker_role_guard *guard = rt_container_of(op, struct broker_role_guard, op);
    struct standby_role role = {.state = STANDBY_UNPAIRED};
    if (!err) err = standby_role_decode(op->data, &role);
    rt_arena_fini(&guard->arena);
    guard->is_reading = false;
    if (!guard->access) return;
    if (guard->is_outdated) return broker_role_guard_check(guard);
    const bool may_serve = err == RT_ENOTFOUND || role.state == STANDBY_PRIMARY;
    ledger_store_suspend(guard->access->store, !may_serve);
    ledger_store_set_client(guard->access->store, guard->access->meta);
    if (!may_serve) rt_timer_after(&guard->retry, RETRY_MS * RT_NS_PER_MS);
}

void broker_role_guard_check(struct broker_role_guard *guard) {
    guard->is_outdated = guard->is_reading;
    if (!guard->access || guard->is_reading) return;
    guard->is_reading = true;
    meta_record_follow(guard->access->records, &guard->op, RT_BYTES_LITERAL(STANDBY_ROLE_PATH),
                       &guard->arena, NULL, on_role);
}

static void retry_fire(struct rt_timer *timer) {
    broker_role_guard_check(rt_container_of(timer, struct broker_role_guard, retry));
}

void broker_role_guard_open(struct broker_role_guard *guard, struct ledger_access *access) {
    guard->access = access;
    access->holds_store_back = true;
    rt_timer_init(&guard->retry, access->loop, retry_fire, "broker.role_guard");
}

void broker_role_guard_stop(struct broker_role_guard *guard) {
    if (guard->access) rt_timer_cancel(&guard->retry);
    guard->access = NULL;
}
