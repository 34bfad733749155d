#include "broker/features/upkeep/orphans.h"

#include "runtime/log.h"
#include "runtime/backoff.h"

static void suspects_forget(struct broker_orphans *self) {
    broker_suspects_forget(&self->ledgers.suspects);
    broker_suspects_forget(&self->pages.suspects);
    broker_suspects_forget(&self->side_logs.suspects);
    broker_suspects_forget(&self->spaces.suspects);
}

static bool finish_if_closing(struct broker_orphans *self) {
    self->awaits = BROKER_ORPHANS_IDLE;
    rt_arena_fini(&self->arena);
    if (!self->closed) return false;
    suspects_forget(self);
    broker_kept_guard_fini(&self->guard);
    rt_defer(self->context->loop, self->closed);
    return true;
}

// SWEEPS

static void on_pages_swept(struct broker_orphans *self) {
    if (!finish_if_closing(self)) rt_timer_after(&self->pause, self->interval_ms * RT_NS_PER_MS);
}

static void on_objects_swept(struct broker_orphans *self) {
    if (finish_if_closing(self)) return;
    self->swept = on_pages_swept;
    broker_orphan_pages_sweep(self);
}

static void on_ledgers_swept(struct broker_orphans *self) {
    if (finish_if_closing(self)) return;
    self->swept = on_objects_swept;
    broker_orphan_objects_sweep(self);
}

static void on_side_logs_swept(struct broker_orphans *self) {
    if (finish_if_closing(self)) return;
    self->swept = on_ledgers_swept;
    broker_orphan_ledgers_sweep(self);
}

static void on_namespaces_swept(struct broker_orphans *self) {
    if (finish_if_closing(self)) return;
    self->swept = on_side_logs_swept;
    broker_orphan_side_logs_sweep(self);
}

static void on_kept_guard_ready(struct broker_kept_guard *guard, bool spares) {
    struct broker_orphans *self = rt_container_of(guard, struct broker_orphans, guard);
    (void)spares;
    if (finish_if_closing(self)) return;
    self->swept = on_namespaces_swept;
    broker_orphan_spaces_sweep(self);
}

static void sweep_begin(struct broker_orphans *self) {
    if (!self->leads(self)) {
        suspects_forget(self);
        return on_pages_swept(self);
    }
    self->awaits = BROKER_ORPHANS_AT_RECORD;
    broker_kept_guard_begin(&self->guard, self->context->records, on_kept_guard_ready);
}

// THE IDENTITY OF THE STORE

static void store_id_read(struct broker_orphans *self);

static void store_id_retry(struct broker_orphans *self, rt_err err) {
    rt_log_warn("orphans", "cannot read or create " BROKER_TOPICS_ROOT " err=%s", rt_err_name(err));
    rt_timer_retry(&self->pause, RT_RETRY_LONG);
}

static void on_topics_root_created(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, record);
    if (finish_if_closing(self)) return;
    if (err && err != RT_EEXIST) return store_id_retry(self, err);
    store_id_read(self);
}

static void on_topics_root_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = rt_container_of(op, struct broker_orphans, record);
    if (finish_if_closing(self)) return;
    if (err == RT_ENOTFOUND) {
        self->awaits = BROKER_ORPHANS_AT_RECORD;
        return meta_record_create(self->context->records, op, rt_bytes_of(BROKER_TOPICS_ROOT),
                                  RT_BYTES(NULL, 0), on_topics_root_created);
    }
    if (err) return store_id_retry(self, err);
    broker_store_id_print(self, self->store_id);
    self->store.value = rt_bytes_of(self->store_id);
    if (self->interval_ms) on_pages_swept(self);
}

static void store_id_read(struct broker_orphans *self) {
    self->awaits = BROKER_ORPHANS_AT_RECORD;
    meta_record_stat(self->context->records, &self->record, rt_bytes_of(BROKER_TOPICS_ROOT),
                     on_topics_root_read);
}

// OPENING AND CLOSING

static void on_sweep_or_retry_due(struct rt_timer *timer) {
    struct broker_orphans *self = rt_container_of(timer, struct broker_orphans, pause);
    if (self->store.value.size)
        sweep_begin(self);
    else
        store_id_read(self);
}

void broker_orphans_open(struct broker_orphans *self) {
    rt_timer_init(&self->pause, self->context->loop, on_sweep_or_retry_due, "broker.orphans");
    store_id_read(self);
}

void broker_orphans_close(struct broker_orphans *self, struct rt_loop *loop,
                          struct rt_task *closed) {
    if (!self->context) return rt_defer(loop, closed);
    self->closed = closed;
    rt_timer_cancel(&self->pause);
    broker_kept_guard_cancel(&self->guard);
    if (self->objects.erasure) return broker_orphan_objects_abandon(self);
    if (self->awaits == BROKER_ORPHANS_AT_RECORD) return meta_record_cancel(&self->record);
    if (self->awaits == BROKER_ORPHANS_AT_LEDGER) return ledger_store_cancel(&self->op);
    if (self->awaits == BROKER_ORPHANS_AT_WALK) return broker_ledger_walk_cancel(&self->walk);
    finish_if_closing(self);
}
