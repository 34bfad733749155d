// Flushing, parking, purging, and reading a taken message again.
#include <inttypes.h>

#include "broker/features/delayed/delaying.h"
#include "broker/features/queues/shared/parking.h"
#include "broker/features/replication/queue_copies.h"
#include "broker/service/backlogs/placing.h"
#include "broker/service/backlogs/state.h"
#include "broker/topic/chunks.h"
#include "broker/topic/events.h"

enum { PURGE_STEP_ENTRIES = 50000 };

struct operation {
    struct broker_backlog *backlog;
    struct broker_backlog_op *op;
    struct rt_task task;
    struct managed_op flush;
    struct rt_buf value;  // of a property, while it is written
    uint64_t next, last;  // the ordinals that remain to be purged or read

    uint64_t known_delays;  // A purge has left so many more entries out of its count.

    // A fetch.
    struct broker_backlog_id id;
    struct broker_chunk_key chunk_key;  // its count is 0 until the last chunk has been read
    struct rt_buf chunks;
};

static struct operation *operation_new(struct broker_backlog *backlog,
                                       struct broker_backlog_op *op) {
    struct operation *self = RT_NEW(struct operation);
    self->backlog = backlog;
    self->op = op;
    backlog->operations++;
    return self;
}

static void operation_end(struct operation *self, rt_err err) {
    self->op->done(self->op, err);
    backlog_operation_end(self->backlog);
    backlog_chunks_drop(&self->chunks);
    rt_buf_fini(&self->value);
    rt_free(self);
}

static void operation_defer(struct operation *self, void (*run)(struct rt_task *task)) {
    rt_task_init(&self->task, run, "backlog.operation");
    rt_defer(self->backlog->loop, &self->task);
}

static void operation_end_as_closed(struct rt_task *task) {
    operation_end(rt_container_of(task, struct operation, task), RT_ECLOSED);
}

static void operation_end_as_success(struct rt_task *task) {
    operation_end(rt_container_of(task, struct operation, task), RT_OK);
}

// FLUSHING

static void on_flushed(struct managed_op *op, rt_err err) {
    struct operation *self = rt_container_of(op, struct operation, flush);
    if (err) backlog_fail(self->backlog, RT_ECLOSED);
    operation_end(self, err ? RT_ECLOSED : RT_OK);
}

static void flush_start(struct operation *self) {
    if (!self->backlog->topic) return operation_defer(self, operation_end_as_closed);
    managed_cursor_flush(self->backlog->subscription->cursor, &self->flush, on_flushed);
}

void broker_backlog_flush(struct broker_backlog *backlog, struct broker_backlog_op *op) {
    flush_start(operation_new(backlog, op));
}

void broker_backlog_store_end_position(struct broker_backlog *backlog,
                                       struct broker_backlog_op *op) {
    struct operation *self = operation_new(backlog, op);
    if (!backlog->topic) return operation_defer(self, operation_end_as_closed);
    struct managed_ledger *log = backlog->topic->log;
    const struct proto_ml_position end = broker_ledger_list_end(managed_ledger_spans(log));
    rt_buf_print(&self->value, "%" PRId64 ":%" PRId64, end.ledger, end.entry);
    managed_ledger_set_property(log, &self->flush, RT_BYTES_LITERAL(BACKLOG_END_PROPERTY),
                                rt_buf_bytes(&self->value), on_flushed);
}

// PARKING

struct parked {
    struct queue_park park;
    struct operation *operation;
};

static void on_message_parked(struct queue_park *park, rt_err err) {
    struct parked *parked = rt_container_of(park, struct parked, park);
    operation_defer(parked->operation, err ? operation_end_as_closed : operation_end_as_success);
    rt_free(parked);
}

bool broker_backlog_park(struct broker_backlog *backlog, struct broker_backlog_id id,
                         const char *reason, struct broker_backlog_op *op) {
    if (backlog->topic && !queue_parking_is_wanted(backlog->subscription)) return false;
    struct operation *self = operation_new(backlog, op);
    const struct backlog_key key = backlog_key_of(backlog, id);
    if (!key.ordinal) {
        operation_defer(self, backlog->topic ? operation_end_as_success : operation_end_as_closed);
        return true;
    }
    const uint64_t distance = id.batch_size || id.index >= key.ordinal ? 0 : id.index;
    struct parked *parked = RT_NEW(struct parked);
    parked->operation = self;
    parked->park = (struct queue_park){.first = key.ordinal - distance,
                                       .last = key.ordinal,
                                       .index = key.index,
                                       .cause = {reason, backlog_failures_of(backlog, key)},
                                       .done = on_message_parked};
    queue_parking_add(backlog->subscription, &parked->park);
    return true;
}

// PURGING. Delayed messages stay, so entries with an unknown delay are read first.

static void entry_purge(struct broker_backlog *backlog, uint64_t ordinal) {
    struct broker_subscription *subscription = backlog->subscription;
    const struct backlog_taken_batch *batch = backlog_taken_batch(&backlog->taken, ordinal);
    if (batch) {
        (void)broker_subscription_ack(subscription, ordinal, batch->words,
                                      backlog_word_count(batch->size));
    } else if (!broker_ordinal_set_has(&backlog->taken.entries, ordinal) &&
               !broker_pending_of(subscription, ordinal)) {
        (void)broker_subscription_ack(subscription, ordinal, NULL, 0);
        BROKER_HAPPENED(backlog->topic, BROKER_EVENT_CLEARED, ordinal, ordinal,
                        .subscription = subscription);
    }
}

static void purge_count_exclude_delayed(struct operation *self) {
    if (self->known_delays)
        self->known_delays--;
    else if (self->op->purged)
        self->op->purged--;
}

static void purge_continue(struct rt_task *task) {
    struct operation *self = rt_container_of(task, struct operation, task);
    struct broker_backlog *backlog = self->backlog;
    for (unsigned i = 0; backlog->topic; i++) {
        self->next = broker_acks_next_open(backlog_acks(backlog), self->next);
        if (self->next > self->last) break;
        if (i == PURGE_STEP_ENTRIES) return operation_defer(self, purge_continue);
        if (backlog_is_delayed(backlog, self->next))
            purge_count_exclude_delayed(self);
        else
            entry_purge(backlog, self->next);
        self->next++;
    }
    backlog->purges--;
    if (backlog->topic) backlog_counter_restart(backlog);
    backlog_mark_changed(backlog);
    flush_start(self);
}

static void on_delays_read(void *context, const struct managed_read *read, rt_err err);

static void purge_prepare(struct operation *self) {
    struct broker_backlog *backlog = self->backlog;
    self->next = backlog_counter_next_unindexed(backlog, self->next);
    if (self->next <= self->last)
        return backlog_read(backlog, self->next, self->last, on_delays_read, self);
    if (!backlog->taken.count && !backlog->subscription->pending &&
        !broker_delaying_count(backlog->topic))
        (void)broker_subscription_skip(backlog->subscription, self->last);
    self->next = 1;
    purge_continue(&self->task);
}

static void on_delays_read(void *context, const struct managed_read *read, rt_err err) {
    struct operation *self = context;
    struct broker_backlog *backlog = self->backlog;
    if (err == RT_ENOTFOUND && read->gone >= self->next) {
        self->next = read->gone + 1;
    } else if (err) {
        backlog->purges--;
        backlog_mark_changed(backlog);
        return operation_end(self, err);
    }
    for (unsigned i = 0; !err && i < read->count; i++) {
        const struct managed_entry *entry = &read->entries[i];
        struct broker_entry_facts facts;
        self->next = entry->ordinal + 1;
        if (!broker_acks_has(backlog_acks(backlog), entry->ordinal) &&
            !broker_entry_facts(rt_slice_bytes(entry->payload), &facts) && facts.deliver_at_ms > 0)
            backlog_counter_add_delay(backlog, entry->ordinal, facts.deliver_at_ms);
    }
    purge_prepare(self);
}

void broker_backlog_purge(struct broker_backlog *backlog, struct broker_backlog_op *op) {
    struct operation *self = operation_new(backlog, op);
    if (!backlog->topic) return operation_defer(self, operation_end_as_closed);
    const struct broker_backlog_counts counts = broker_backlog_counts(backlog);
    op->purged = backlog->purges++ ? 0 : counts.ready + (uint64_t)counts.correction;
    self->known_delays = broker_delaying_count(backlog->topic);
    self->last = broker_topic_last_readable(backlog->topic);
    queue_copies_record_removal(backlog->topic, self->last);
    backlog_intake_release(backlog);
    purge_prepare(self);
}

// FETCHING. For a chunked message the last chunk is read first, and then all entries from the first
// chunk on.

static void fetch_finish(struct operation *self, struct rt_slice entry,
                         const struct broker_entry_facts *facts) {
    const struct backlog_key key = backlog_key_of(self->backlog, self->id);
    struct backlog_unpacking unpacking = {0};
    bool is_plain = backlog_entry_is_plain(facts);
    if (!is_plain)
        backlog_unpacking_open(&unpacking, rt_loop_slabs(self->backlog->loop), &self->chunks,
                               entry);
    const struct broker_backlog_message message = {
        .id = self->id,
        .decoded = unpacking.message,
        .entry = entry,
        .parts = &facts->parts,
        .failures = backlog_failures_of(self->backlog, key),
        .was_delivered = key.ordinal <= self->backlog->checkpoint.delivered};
    self->op->message = &message;
    operation_end(self, RT_OK);
    backlog_unpacking_close(&unpacking);
}

// Returns true if the message is complete with this entry.
static bool fetch_add(struct operation *self, const struct managed_entry *entry,
                      const struct broker_entry_facts *facts) {
    struct broker_chunk chunk;
    bool is_chunk = facts->is_chunk && broker_chunk_read(facts, &chunk);
    if (is_chunk && !self->chunk_key.count && self->id.index < self->last) {
        self->chunk_key = chunk.key;
        self->next = self->last - self->id.index;
        return false;
    }
    if (entry->ordinal == self->last) return true;
    if (is_chunk && memcmp(&chunk.key, &self->chunk_key, sizeof(chunk.key)) == 0 &&
        chunk.index == backlog_chunks_count(&self->chunks))
        backlog_chunks_add(&self->chunks, entry->payload);
    return false;
}

static void on_fetch_entries_read(void *context, const struct managed_read *read, rt_err err) {
    struct operation *self = context;
    if (err == RT_ENOTFOUND && read->gone >= self->next && read->gone < self->last)
        self->next = read->gone + 1;  // entries between the chunks
    else if (err)
        return operation_end(self, err == RT_ENOTFOUND && !read->gone ? RT_EAGAIN : err);
    for (unsigned i = 0; i < read->count && read->entries[i].ordinal == self->next; i++) {
        const struct managed_entry *entry = &read->entries[i];
        struct broker_entry_facts facts;
        self->next++;
        if (!broker_entry_facts(rt_slice_bytes(entry->payload), &facts) &&
            fetch_add(self, entry, &facts))
            return fetch_finish(self, entry->payload, &facts);
    }
    if (self->next > self->last) return operation_end(self, RT_ECORRUPT);
    backlog_read(self->backlog, self->next, self->last, on_fetch_entries_read, self);
}

static void operation_end_as_not_found(struct rt_task *task) {
    operation_end(rt_container_of(task, struct operation, task), RT_ENOTFOUND);
}

void broker_backlog_fetch(struct broker_backlog *backlog, struct broker_backlog_id id,
                          struct broker_backlog_op *op) {
    const struct backlog_key key = backlog_key_of(backlog, id);
    bool is_gone = !key.ordinal || backlog_is_acked(backlog, key);
    if (!is_gone && key.batch_size) return backlog_fetch_in_batch(backlog, key.ordinal, id, op);
    struct operation *self = operation_new(backlog, op);
    if (!backlog->topic) return operation_defer(self, operation_end_as_closed);
    if (is_gone) return operation_defer(self, operation_end_as_not_found);
    self->id = id;
    self->next = self->last = key.ordinal;
    backlog_read(backlog, self->next, self->last, on_fetch_entries_read, self);
}
