// The horizon is a stored position after which no message has been taken. So after a crash, later
// messages are known to be undelivered. The horizon is raised in large steps before messages are
// taken. It is dropped while the consumer keeps up with the log, and lowered while messages wait.
#include "broker/service/backlogs/state.h"
#include "broker/storage/log/managed_stats.h"

enum { STEP_ENTRIES = 4096, FIRST_REVIEW_MS = 20, REVIEW_MS = 1000 };

static void horizon_store(struct broker_backlog *self, uint64_t wanted) {
    self->horizon.wanted = wanted;
    self->horizon.is_flushing = self->horizon.has_flushed = true;
    backlog_checkpoint_save(self);
    broker_backlog_flush(self, &self->horizon.flush);
}

static void on_horizon_stored(struct broker_backlog_op *op, rt_err err) {
    struct broker_backlog *self = rt_container_of(op, struct broker_backlog, horizon.flush);
    self->horizon.is_flushing = false;
    if (!err) self->horizon.allowed = self->horizon.wanted;
    backlog_mark_changed(self);
}

bool broker_backlog_may_take(struct broker_backlog *backlog, struct broker_backlog_id id) {
    struct backlog_horizon *horizon = &backlog->horizon;
    if (!horizon->is_kept) return true;
    uint64_t ordinal = backlog_key_of(backlog, id).ordinal;
    if (ordinal <= horizon->allowed) {
        if (ordinal > horizon->furthest) horizon->furthest = ordinal;
        return true;
    }
    bool is_near_end = ordinal + STEP_ENTRIES >= broker_ledger_list_last(backlog_spans(backlog));
    if (!horizon->is_flushing)
        horizon_store(backlog, is_near_end ? BACKLOG_NO_HORIZON : ordinal + STEP_ENTRIES);
    return false;
}

static bool is_horizon_too_far_ahead(const struct broker_backlog *self) {
    const struct backlog_horizon *horizon = &self->horizon;
    return horizon->is_kept && !horizon->is_flushing && horizon->allowed > horizon->furthest &&
           broker_ledger_list_last(backlog_spans(self)) > horizon->furthest;
}

// Lowers a horizon that is too far ahead, but first lets the cursor create its ledger while no
// horizon is stored. So no take waits for the metadata service. And the cursor's metadata record,
// the fallback for a lost ledger, never has an outdated horizon.
static void horizon_lowering_fire(struct rt_timer *timer) {
    struct broker_backlog *self = rt_container_of(timer, struct broker_backlog, horizon.review);
    struct backlog_horizon *horizon = &self->horizon;
    struct managed_cursor_stats cursor;
    if (!is_horizon_too_far_ahead(self)) return;
    if (horizon->furthest != horizon->reviewed) return backlog_horizon_advance(self);
    managed_cursor_stats(self->subscription->cursor, &cursor);
    if (cursor.ledger < 0 && !horizon->has_flushed) horizon_store(self, BACKLOG_NO_HORIZON);
    if (cursor.ledger < 0) return;
    horizon->allowed = horizon->furthest;
    horizon_store(self, horizon->furthest);
}

void backlog_horizon_advance(struct broker_backlog *self) {
    struct backlog_horizon *horizon = &self->horizon;
    if (!is_horizon_too_far_ahead(self) || rt_timer_is_armed(&horizon->review)) return;
    horizon->reviewed = horizon->furthest;
    bool has_taken = horizon->furthest > self->checkpoint.delivered;
    rt_timer_after(&horizon->review, (has_taken ? REVIEW_MS : FIRST_REVIEW_MS) * RT_NS_PER_MS);
}

void backlog_horizon_init(struct broker_backlog *self) {
    self->horizon.allowed = self->horizon.wanted = BACKLOG_NO_HORIZON;
    self->horizon.flush.done = on_horizon_stored;
    rt_timer_init(&self->horizon.review, self->loop, horizon_lowering_fire, "backlog.horizon");
}
