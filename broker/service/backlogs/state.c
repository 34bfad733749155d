#include "broker/service/backlogs/state.h"

#include <assert.h>

struct reading {
    struct managed_read read;
    struct broker_backlog *backlog;
    struct broker_topic *topic;
    backlog_read_fn *done;
    void *context;
};

void backlog_wake(struct broker_backlog *self) {
    rt_flush_later(self->loop, &self->advance);
}

void backlog_mark_changed(struct broker_backlog *self) {
    self->has_changed = true;
    backlog_wake(self);
}

void backlog_fail(struct broker_backlog *self, rt_err err) {
    if (!self->err) self->err = err;
    backlog_wake(self);
}

void backlog_operation_end(struct broker_backlog *self) {
    assert(self->operations);
    self->operations--;
    backlog_wake(self);
}

// MESSAGES

struct backlog_key backlog_key_of(const struct broker_backlog *self, struct broker_backlog_id id) {
    if (!self->topic || (id.batch_size && id.index >= id.batch_size))
        return (struct backlog_key){0};
    return (struct backlog_key){broker_ordinal_of(backlog_spans(self), id.position),
                                id.batch_size ? id.index : 0, id.batch_size};
}

bool backlog_is_acked(const struct broker_backlog *self, struct backlog_key key) {
    const struct broker_acks *acks = backlog_acks(self);
    if (broker_acks_has(acks, key.ordinal)) return true;
    const struct broker_batch_acks *left =
        key.batch_size ? broker_acks_batch(acks, key.ordinal) : NULL;
    size_t word = key.index / 64;
    return left && (word >= left->word_count || !(left->words[word] >> key.index % 64 & 1));
}

bool backlog_is_ready(const struct broker_backlog *self, struct backlog_key key) {
    return !backlog_is_acked(self, key) && !backlog_taken_has(&self->taken, key);
}

// READING

static void on_memory_available(struct rt_account_wait *wait) {
    backlog_mark_changed(rt_container_of(wait, struct broker_backlog, memory_wait));
}

bool backlog_may_read(struct broker_backlog *self) {
    if (!rt_budget_is_tight(backlog_budget(self))) return true;
    rt_account_await_memory(self->topic->account, self->loop, &self->memory_wait,
                            on_memory_available);
    return false;
}

static void on_entries_read(struct managed_read *read, rt_err err) {
    struct reading *reading = rt_container_of(read, struct reading, read);
    reading->done(reading->context, read, reading->backlog->topic ? err : RT_ECLOSED);
    managed_read_fini(read);
    backlog_operation_end(reading->backlog);
    broker_topic_drop(reading->topic);
    rt_free(reading);
}

void backlog_read(struct broker_backlog *self, uint64_t first, uint64_t last, backlog_read_fn *done,
                  void *context) {
    assert(first && first <= last);
    struct reading *reading = RT_NEW(struct reading);
    uint64_t count = last - first < BACKLOG_READ_COUNT ? last - first + 1 : BACKLOG_READ_COUNT;
    *reading = (struct reading){
        .read = {.first = first, .count_max = (unsigned)count, .size_max = BACKLOG_READ_BYTES},
        .backlog = self,
        .topic = self->topic,
        .done = done,
        .context = context};
    self->operations++;
    broker_topic_hold(self->topic);
    managed_ledger_read(self->topic->log, &reading->read, on_entries_read);
}
