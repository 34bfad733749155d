// Appends records to the log, and applies them once they are stored.
#include "broker/features/queues/halves/staging.h"
#include "broker/topic/events.h"

enum half_judgement staging_classify_request(const struct broker_halves *self,
                                             const struct half_message *message, uint64_t now_ms,
                                             struct half_record *record) {
    *record = (struct half_record){.kind = HALF_RECORD_LETTER, .at_ms = now_ms};
    if (message->fault) return HALF_STORE;
    record->key = half_key_of(message->id);
    if (message->request == HALF_PREPARE) record->due_ms = now_ms + message->check_after_ms;
    return half_table_classify_request(&self->table, message->request,
                                       self->settings.unfinished_max, record);
}

// SETTLING. Settled records are acknowledged, so backlogs hold only current checks.

static void subscriptions_ack(const struct broker_halves *self, uint64_t ordinal) {
    for (struct broker_subscription *subscription = self->feature.topic->subscriptions;
         subscription; subscription = subscription->hh.next)
        (void)broker_subscription_ack(subscription, ordinal, NULL, 0);
}

void staging_ack_settled(struct broker_halves *self, struct half_settled settled) {
    for (unsigned i = 0; i < settled.count; i++) {
        (void)managed_cursor_ack(self->cursor, settled.ordinals[i]);
        subscriptions_ack(self, settled.ordinals[i]);
    }
}

// OPERATORS' VERDICTS

static void verdict_complete(struct rt_task *task) {
    struct broker_half_verdict *verdict = rt_container_of(task, struct broker_half_verdict, task);
    verdict->done(verdict, verdict->err);
}

void staging_verdict_finish(struct broker_halves *self, struct broker_half_verdict *verdict,
                            rt_err err) {
    verdict->err = err;
    rt_task_init(&verdict->task, verdict_complete, "broker.half_verdict");
    rt_defer(self->feature.topic->loop, &verdict->task);
}

// APPENDS

struct half_append *staging_append_begin(struct broker_halves *self,
                                         const struct half_append *wanted) {
    struct half_append *append = RT_NEW(struct half_append);
    *append = *wanted;
    append->staging = self;
    rt_list_push_back(&self->appends, &append->link);
    half_table_begin_append(&self->table, &append->record, append->is_copy);
    self->copies += append->is_copy;
    return append;
}

// To be called before the record is applied.
static void record_report(struct broker_halves *self, const struct half_append *append,
                          uint64_t ordinal) {
    const struct half_record *record = &append->record;
    struct broker_topic *topic = self->feature.topic;
    bool rolls_back = record->kind == HALF_RECORD_ROLLBACK;
    if (record->kind == HALF_RECORD_PREPARED || record->kind == HALF_RECORD_LATE) {
        self->counts.prepared += !append->is_copy;
    } else if (record->kind == HALF_RECORD_CHECK) {
        self->counts.checks++;
        BROKER_HAPPENED(topic, BROKER_EVENT_CHECKED, ordinal, ordinal, .count = record->checks);
    } else if (record->kind >= HALF_RECORD_COMMIT && record->kind <= HALF_RECORD_ROLLBACK) {
        const struct half_item *item = half_items_find(&self->table.items, record->key);
        uint64_t message = half_item_is_open(item) ? item->message : 0;
        self->counts.unmatched += !message;
        self->counts.rolled_back += message && rolls_back;
        if (message)
            BROKER_HAPPENED(topic, BROKER_EVENT_DECIDED, message, message,
                            .text = rolls_back ? "rollback" : "commit");
    }
}

static void record_apply(struct broker_halves *self, const struct half_append *append,
                         uint64_t ordinal) {
    const struct half_record *record = &append->record;
    if (ordinal) record_report(self, append, ordinal);
    staging_ack_settled(self,
                        half_table_end_append(&self->table, record, append->is_copy, ordinal));
    if (!ordinal) return;
    if (record->kind != HALF_RECORD_CHECK) subscriptions_ack(self, ordinal);
    if (record->kind == HALF_RECORD_LETTER)
        (void)broker_ordinal_set_add(&self->waiting_letters, ordinal);
}

// Called when an append ends. A failed append may still have reached the log, so after one no
// further request can be decided, and the topic is loaded again.
void staging_append_end(struct half_append *append, bool is_appended, uint64_t ordinal,
                        rt_err err) {
    struct broker_halves *self = append->staging;
    rt_list_remove(&append->link);
    self->copies -= append->is_copy;
    if (self->is_serving) {
        self->is_broken = err && is_appended;
        self->is_serving = !self->is_broken;
        self->is_resume_due |= is_appended;
        if (self->is_serving) record_apply(self, append, err ? 0 : ordinal);
        staging_changed(self);
    }
    if (append->verdict && is_appended) staging_verdict_finish(self, append->verdict, err);
    rt_free(append);
}

static void on_record_appended(struct managed_add *add, rt_err err) {
    struct half_append *append = rt_container_of(add, struct half_append, add);
    struct broker_halves *self = append->staging;
    staging_append_end(append, true, add->ordinal, err);
    if (self->is_serving) broker_topic_wake(self->feature.topic);
}

rt_err staging_append(struct broker_halves *self, const struct half_append *wanted,
                      struct rt_bytes entry) {
    struct broker_topic *topic = self->feature.topic;
    struct half_append *append = staging_append_begin(self, wanted);
    struct rt_slice slice = rt_slice_copy(rt_loop_slabs(topic->loop), NULL, entry);
    rt_err err = managed_ledger_append(topic->log, &append->add, slice, on_record_appended);
    rt_slice_drop(&slice);
    if (err) staging_append_end(append, false, 0, err);
    return err;
}
