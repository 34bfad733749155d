#include "broker/node/role_guard.h"

#include "broker/standby/role.h"
#include "runtime/backoff.h"

static bool standby_role_allows_writes(struct broker_role_guard *guard,
                                       const struct standby_role *role) {
    if (guard->epoch >= 0 && standby_role_is_promoted_since(role, guard->epoch)) return false;
    guard->epoch = role->epoch;
    return role->state == STANDBY_UNPAIRED || role->state == STANDBY_PRIMARY;
}

static void on_standby_role_read(struct meta_client_op *op, rt_err err,
                                 const struct proto_zk_reply *reply) {
    struct broker_role_guard *guard = rt_container_of(op, struct broker_role_guard, op);
    struct standby_role role = {.state = STANDBY_UNPAIRED};
    guard->is_reading = false;
    if (!guard->access) return;
    if (guard->is_outdated || err == RT_ERESET) return broker_role_guard_check(guard);
    if (err == RT_EACCESS || err == RT_ECLOSED) return;  // the next session is checked
    if (!err) err = standby_role_decode(reply->body.data, &role);
    const bool is_known = !err || op->zk_err == PROTO_ZK_ERR_NONODE;
    const bool is_barred = !is_known || !standby_role_allows_writes(guard, &role);
    meta_client_set_read_only(guard->access->meta, is_barred);
    ledger_store_suspend(guard->access->store, is_barred);
    ledger_access_release(guard->access);
    if (is_barred) rt_timer_retry(&guard->retry, RT_RETRY_NORMAL);
}

static void on_metadata_synced(struct meta_client_op *op, rt_err err,
                               const struct proto_zk_reply *reply) {
    struct broker_role_guard *guard = rt_container_of(op, struct broker_role_guard, op);
    if (err || !guard->access || guard->is_outdated) return on_standby_role_read(op, err, reply);
    meta_client_get(guard->access->meta, op, RT_BYTES_LITERAL(STANDBY_ROLE_PATH), NULL,
                    on_standby_role_read);
}

void broker_role_guard_check(struct broker_role_guard *guard) {
    guard->is_outdated = guard->is_reading;
    if (!guard->access || !guard->access->meta || guard->is_reading) return;
    guard->is_reading = true;
    meta_client_sync(guard->access->meta, &guard->op, RT_BYTES_LITERAL(STANDBY_ROLE_PATH),
                     on_metadata_synced);
}

static void on_retry_timer(struct rt_timer *timer) {
    broker_role_guard_check(rt_container_of(timer, struct broker_role_guard, retry));
}

void broker_role_guard_open(struct broker_role_guard *guard, struct ledger_access *access) {
    *guard = (struct broker_role_guard){.access = access, .epoch = -1};
    rt_timer_init(&guard->retry, access->loop, on_retry_timer, "broker.role_guard");
    ledger_access_hold(access);
    broker_role_guard_check(guard);
}

void broker_role_guard_stop(struct broker_role_guard *guard) {
    if (guard->access) rt_timer_cancel(&guard->retry);
    guard->access = NULL;
}
