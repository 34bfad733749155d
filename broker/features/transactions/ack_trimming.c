#include "broker/features/transactions/ack_trimming.h"

#include <string.h>

enum { STEP_RECORDS = 500 };

static void discard_start(struct broker_ack_trimming *self);

static void cursor_flush(struct broker_ack_trimming *self, struct managed_cursor *cursor,
                         managed_op_done_fn *done) {
    self->is_flushing = true;
    broker_topic_hold(self->log->topic);
    managed_cursor_flush(cursor, &self->flush, done);
}

// Calls `next` unless the log was closed meanwhile.
static void flush_end(struct managed_op *op, rt_err err,
                      void (*next)(struct broker_ack_trimming *self, rt_err err)) {
    struct broker_ack_trimming *self = rt_container_of(op, struct broker_ack_trimming, flush);
    struct broker_topic *topic = self->log->topic;
    self->is_flushing = false;
    if (self->idle) {
        self->idle(self);
    } else if (self->log->state == BROKER_ACK_LOG_READY) {
        next(self, err);
        discard_start(self);
    }
    broker_topic_drop(topic);
}

void broker_ack_trimming_end(struct broker_ack_trimming *self,
                             void (*idle)(struct broker_ack_trimming *self)) {
    if (!self->is_flushing) return idle(self);
    self->idle = idle;
}

// DISCARDING ALL RECORDS

static void discarding_end(struct broker_ack_trimming *self, rt_err err) {
    if (!self->reset) self->discarded(self, err);  // else a later reset has its turn first
}

static void on_discard_stored(struct managed_op *op, rt_err err) {
    flush_end(op, err, discarding_end);
}

static void records_discard(struct broker_ack_trimming *self, rt_err err) {
    if (err) return discarding_end(self, err);
    broker_ack_log_trim(self->log, self->discards);
    cursor_flush(self, self->log->cursor, on_discard_stored);
}

static void on_cursor_reset_stored(struct managed_op *op, rt_err err) {
    flush_end(op, err, records_discard);
}

static void discard_start(struct broker_ack_trimming *self) {
    struct managed_cursor *cursor = self->reset;
    if (!cursor || self->is_flushing) return;
    self->reset = NULL;
    self->discards = self->discards_next;
    cursor_flush(self, cursor, on_cursor_reset_stored);
}

void broker_ack_trimming_discard_all(struct broker_ack_trimming *self,
                                     struct managed_cursor *cursor) {
    const struct broker_ledger_list *spans = managed_ledger_spans(self->log->log);
    self->discards_next = broker_ledger_list_last(spans);
    if (!self->discards_next) return self->discarded(self, RT_OK);
    // Forces a write of the cursor, which fails if the topic has a new owner. The records to
    // discard may be the new owner's.
    size_t count = 0;
    const struct proto_ml_number *numbers = managed_cursor_position_properties(cursor, &count);
    managed_cursor_set_position_properties(cursor, numbers, count);
    self->count = 0;
    self->reset = cursor;
    discard_start(self);
}

// TRIMMING STEP BY STEP

static void log_trim_to_flushed(struct broker_ack_trimming *self, rt_err err) {
    unsigned done = 0;
    while (!err && done < self->count && self->steps[done].entry <= self->flushed) done++;
    if (!done) return;
    broker_ack_log_trim(self->log, self->steps[done - 1].record);
    self->count -= done;
    memmove(self->steps, self->steps + done, self->count * sizeof(self->steps[0]));
}

static void on_cursor_flushed(struct managed_op *op, rt_err err) {
    flush_end(op, err, log_trim_to_flushed);
}

void broker_ack_trimming_update(struct broker_ack_trimming *self, struct managed_cursor *cursor) {
    uint64_t before = self->count ? self->steps[self->count - 1].record
                                  : managed_cursor_acks(self->log->cursor)->done;
    if (self->logged < before + STEP_RECORDS) return;
    if (self->count == BROKER_ACK_STEPS_MAX) {  // keeps every second one
        for (unsigned i = 0; i < BROKER_ACK_STEPS_MAX / 2; i++)
            self->steps[i] = self->steps[2 * i + 1];
        self->count = BROKER_ACK_STEPS_MAX / 2;
    }
    self->steps[self->count].entry = self->highest;
    self->steps[self->count++].record = self->logged;
    if (self->is_flushing || self->steps[0].entry > managed_cursor_acks(cursor)->done) return;
    self->flushed = managed_cursor_acks(cursor)->done;
    cursor_flush(self, cursor, on_cursor_flushed);
}
