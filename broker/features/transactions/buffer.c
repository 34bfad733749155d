#include "broker/features/transactions/buffer.h"

struct broker_txn_buffer *broker_txn_buffer_new(void) {
    struct broker_txn_buffer *self = RT_NEW(struct broker_txn_buffer);
    rt_list_init(&self->open);
    rt_list_init(&self->waiting);
    return self;
}

static void txn_forget(struct broker_txn_buffer *self, struct broker_txn *txn) {
    rt_list_remove(&txn->link);
    HASH_DEL(self->items, txn);
    rt_free(txn);
}

void broker_txn_buffer_free(struct broker_txn_buffer *self) {
    struct broker_txn *txn, *next;
    HASH_ITER (hh, self->items, txn, next) txn_forget(self, txn);
    broker_txn_watermarks_free(&self->watermarks);
    broker_txn_watermarks_free(&self->highest_committed);
    broker_txn_watermarks_free(&self->highest_forgotten);
    broker_txn_outcomes_clear(self);
    broker_own_segments_fini(&self->segments);
    rt_buf_fini(&self->start);
    rt_free(self);
}

// TRANSACTIONS

struct broker_txn *broker_txn_find(const struct broker_txn_buffer *self,
                                   const struct broker_txn_id *id) {
    struct broker_txn *txn = NULL;
    HASH_FIND(hh, self->items, id, sizeof(*id), txn);
    return txn;
}

struct broker_txn *broker_txn_get_or_add(struct broker_txn_buffer *self,
                                         const struct broker_txn_id *id) {
    struct broker_txn *txn = broker_txn_find(self, id);
    if (txn) return txn;
    txn = RT_NEW(struct broker_txn);
    txn->id = *id;
    rt_list_init(&txn->link);
    HASH_ADD(hh, self->items, id, sizeof(txn->id), txn);
    return txn;
}

void broker_txn_record_message(struct broker_txn_buffer *self, struct broker_txn *txn,
                               uint64_t ordinal) {
    if (txn->first || txn->state == BROKER_TXN_ABORTED) return;
    txn->first = ordinal;
    txn->age = (struct broker_txn_age){.since_ns = rt_loop_now(self->feature.topic->loop)};
    txn->state = BROKER_TXN_OPEN;
    rt_list_push_back(&self->open, &txn->link);
}

void broker_txn_record_end(struct broker_txn_buffer *self, struct broker_txn *txn, bool commits,
                           uint64_t ordinal) {
    if (commits)
        broker_txn_watermark_raise(&self->highest_committed, txn->id.most, (int64_t)txn->id.least);
    broker_txn_outcome_found(self, &txn->id);
    rt_list_remove(&txn->link);
    txn->state = commits ? BROKER_TXN_COMMITTED : BROKER_TXN_ABORTED;
    txn->first = 0;
    txn->end = ordinal;
}

// If transactions are off on this broker, an open one holds back only its own messages
// (`filter_entry`).
void broker_txn_buffer_update(struct broker_txn_buffer *self) {
    struct broker_topic *topic = self->feature.topic;
    bool has_open = topic->settings.transacts && !rt_list_is_empty(&self->open);
    topic->held_from =
        has_open ? rt_container_of(self->open.next, struct broker_txn, link)->first : 0;
    if (has_open && !self->is_closing) broker_txn_inquiry_arm(topic, &self->inquiry);
}

// A committed transaction is remembered in order to refuse its late messages. A log may have
// millions, so it is forgotten once the coordinator has forgotten it, or LATE_MAX entries have
// followed.
void broker_txn_maybe_forget(struct broker_txn_buffer *self, struct broker_txn *txn) {
    enum { LATE_MAX = 10000 };
    const struct broker_ledger_list *spans = managed_ledger_spans(self->feature.topic->log);
    bool is_old = txn->end <= broker_ledger_list_first(spans);
    bool is_past = txn->end && txn->end + LATE_MAX < broker_ledger_list_last(spans);
    if (txn->sends || txn->marker || txn->first || !self->feature.topic->settings.transacts) return;
    if (txn->state == BROKER_TXN_COMMITTED)
        is_old = is_past || broker_txn_is_over(self->watermarks, &txn->id);
    if (txn->state == BROKER_TXN_COMMITTED && is_past)
        broker_txn_watermark_raise(&self->highest_forgotten, txn->id.most, (int64_t)txn->id.least);
    if (txn->state == BROKER_TXN_OPEN || is_old) txn_forget(self, txn);
}

void broker_txn_buffer_on_trimmed(struct broker_txn_buffer *self) {
    struct broker_txn *txn, *next;
    uint64_t trimmed = broker_ledger_list_first(managed_ledger_spans(self->feature.topic->log));
    HASH_ITER (hh, self->items, txn, next) broker_txn_maybe_forget(self, txn);
    if (!self->next && self->unread <= trimmed) broker_txn_outcomes_clear(self);
}

// LOW WATERMARKS. Numbers of transactions are compared as signed ones: while the first transaction
// of a coordinator is open, the watermark is -1.

static struct broker_txn_watermark *watermark_of(const struct broker_txn_watermark *marks,
                                                 uint64_t coordinator) {
    struct broker_txn_watermark *mark = NULL;
    HASH_FIND(hh, marks, &coordinator, sizeof(coordinator), mark);
    return mark;
}

bool broker_txn_is_over(const struct broker_txn_watermark *marks, const struct broker_txn_id *id) {
    const struct broker_txn_watermark *mark = watermark_of(marks, id->most);
    return mark && (int64_t)id->least <= mark->low;
}

void broker_txn_watermark_raise(struct broker_txn_watermark **marks, uint64_t coordinator,
                                int64_t low) {
    struct broker_txn_watermark *mark = watermark_of(*marks, coordinator);
    if (!mark) {
        mark = RT_NEW(struct broker_txn_watermark);
        *mark = (struct broker_txn_watermark){.coordinator = coordinator, .low = -1};
        HASH_ADD(hh, *marks, coordinator, sizeof(mark->coordinator), mark);
    }
    if (low > mark->low) mark->low = low;
}

void broker_txn_watermarks_free(struct broker_txn_watermark **marks) {
    struct broker_txn_watermark *mark, *next;
    HASH_ITER (hh, *marks, mark, next) {
        HASH_DEL(*marks, mark);
        rt_free(mark);
    }
}
