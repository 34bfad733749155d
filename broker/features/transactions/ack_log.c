#include "broker/features/transactions/ack_log.h"

#include "broker/topic/log_rules.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

static const char cursor_name[] = "__pending_ack_state";

static void close_continue(struct broker_ack_log *self);

// Reports a failure to the owner, or else logs it and retries opening the log later.
static void fail(struct broker_ack_log *self, rt_err err, const char *why) {
    if (self->events->failed) return self->events->failed(self, err);
    rt_log_warn("broker",
                "the log of acknowledgements within transactions cannot be opened, and the "
                "subscription waits log=%s err=%s why=%s",
                (const char *)self->name.data, rt_err_name(err), why);
    rt_timer_backoff(&self->retry, RT_RETRY_SHORT, ++self->failures);
}

// Called when an operation has ended. Returns false if the log is being closed.
static bool op_end_and_check_open(struct broker_ack_log *self) {
    self->is_busy = false;
    if (self->state != BROKER_ACK_LOG_CLOSED) return true;
    close_continue(self);
    return false;
}

static void open_complete(struct broker_ack_log *self, enum broker_ack_log_state state) {
    self->state = state;
    self->failures = 0;
    self->recovered_ms = broker_stats_now_ms(self->topic->topics);
    self->events->opened(self);
}

// REPLAY

static void damage_report(struct broker_ack_log *self, uint64_t ordinal, rt_err err) {
    if (!self->has_damage)
        rt_log_error(
            "broker",
            "a record of acknowledgements within transactions cannot be read and is passed "
            "by log=%s ordinal=%llu err=%s",
            (const char *)self->name.data, (unsigned long long)ordinal, rt_err_name(err));
    self->has_damage = true;
}

static void on_replay_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_ack_log *self = rt_container_of(scan, struct broker_ack_log, scan);
    struct broker_ack_records records = broker_ack_records_of(rt_slice_bytes(entry->payload));
    struct broker_ack_record record;
    rt_err err;
    if (broker_acks_has(managed_cursor_acks(self->cursor), entry->ordinal)) return;
    while (!(err = broker_ack_records_next(&records, &self->arena, &record)))
        self->events->record(self, &record);
    if (err != RT_ENOTFOUND) damage_report(self, entry->ordinal, err);
    rt_arena_clear(&self->arena);
}

static bool on_replay_gap(struct managed_scan *scan, struct managed_gap gap) {
    damage_report(rt_container_of(scan, struct broker_ack_log, scan), gap.first, gap.cause);
    return true;
}

static bool is_canceled(struct managed_scan *scan) {
    return rt_container_of(scan, struct broker_ack_log, scan)->state == BROKER_ACK_LOG_CLOSED;
}

static void on_replay_done(struct managed_scan *scan, rt_err err) {
    struct broker_ack_log *self = rt_container_of(scan, struct broker_ack_log, scan);
    self->next = scan->next;
    if (!op_end_and_check_open(self)) return;
    if (err) return fail(self, err, "its records cannot be read");
    open_complete(self, BROKER_ACK_LOG_READY);
}

static void replay_start(struct broker_ack_log *self) {
    static const struct managed_scan_calls scan_calls = {.on_entry = on_replay_entry,
                                                         .on_gap = on_replay_gap,
                                                         .is_canceled = is_canceled,
                                                         .on_done = on_replay_done};
    self->is_busy = true;
    managed_scan_start(&self->scan, self->log, self->next, MANAGED_SCAN_END, &scan_calls);
}

// OPENING

static void on_cursor_opened(struct managed_cursor_open *open, rt_err err) {
    struct broker_ack_log *self = rt_container_of(open, struct broker_ack_log, cursor_open);
    self->cursor = err ? NULL : open->cursor;
    if (!op_end_and_check_open(self)) return;
    if (err) return fail(self, err, open->why.text);
    self->next = managed_cursor_acks(self->cursor)->done + 1;
    replay_start(self);
}

static void open_cursor(struct broker_ack_log *self) {
    struct managed_cursor_options options;
    managed_cursor_options_init(&options);
    options.creates = true;
    self->is_busy = true;
    managed_cursor_open(self->log, &self->cursor_open, cursor_name, &options, on_cursor_opened);
}

// Returns the topic that the log records as its owner. Empty if the log's name is unambiguous, or
// no owner is recorded yet.
static struct rt_bytes claiming_topic_of(const struct broker_ack_log *self) {
    return managed_ledger_property(self->log, BROKER_ACK_LOG_CLAIM_KEY);
}

static bool is_claimed_by_other_topic(const struct broker_ack_log *self) {
    return claiming_topic_of(self).size &&
           !rt_bytes_equal(claiming_topic_of(self), self->topic->name.local);
}

static void on_claim_stored(struct managed_op *op, rt_err err) {
    struct broker_ack_log *self = rt_container_of(op, struct broker_ack_log, op);
    if (!op_end_and_check_open(self)) return;
    if (err) return fail(self, err, "its topic cannot be stored");
    open_cursor(self);
}

static void on_other_topics_log_closed(struct rt_task *task) {
    struct broker_ack_log *self = rt_container_of(task, struct broker_ack_log, closing);
    self->log = self->writer.ledger = NULL;
    if (op_end_and_check_open(self))
        fail(self, RT_EEXIST, "another topic has claimed it meanwhile");
}

static void log_claim_for_topic(struct broker_ack_log *self) {
    if (is_claimed_by_other_topic(self)) {
        self->is_busy = true;
        rt_task_init(&self->closing, on_other_topics_log_closed, "broker.ack_log");
        return managed_ledger_close(self->log, &self->closing);
    }
    if (claiming_topic_of(self).size || self->search.is_separate ||
        !broker_ack_log_is_ambiguous(self->topic, self->search.subscription))
        return open_cursor(self);
    self->is_busy = true;
    managed_ledger_set_property(self->log, &self->op, RT_BYTES_LITERAL(BROKER_ACK_LOG_CLAIM_KEY),
                                self->topic->name.local, on_claim_stored);
}

static void on_log_opened(struct managed_open *open, rt_err err) {
    struct broker_ack_log *self = rt_container_of(open, struct broker_ack_log, open);
    self->log = self->writer.ledger = err ? NULL : open->ledger;
    if (!op_end_and_check_open(self)) return;
    if (err == RT_ENOTFOUND && !self->creates) return open_complete(self, BROKER_ACK_LOG_NONE);
    if (err) return fail(self, err, open->why.text);
    log_claim_for_topic(self);
}

// Another broker has taken over the log, so it owns the topic, too.
static void on_log_ownership_lost(struct managed_events *events, rt_err err) {
    struct broker_ack_log *self = rt_container_of(events, struct broker_ack_log, lost);
    (void)err;
    broker_topic_close(self->topic);
}

static void log_name_set(struct broker_ack_log *self) {
    rt_buf_clear(&self->name);
    broker_ack_log_name(self->topic, self->search.subscription, self->search.is_separate,
                        &self->name);
    rt_buf_append(&self->name, RT_BYTES("", 1));
}

static void on_log_search_done(struct broker_ack_log_search *search, rt_err err) {
    struct broker_ack_log *self = rt_container_of(search, struct broker_ack_log, search);
    struct managed_options options = self->topic->topics->options;
    if (!op_end_and_check_open(self)) return;
    if (err) return fail(self, err, "its record cannot be read");
    if (!search->exists && !self->creates) return open_complete(self, BROKER_ACK_LOG_NONE);
    log_name_set(self);
    options.recipe = broker_topic_ledger_recipe(self->topic);
    options.creates = self->creates;
    options.events = &self->lost;
    options.retention_ms = options.retention_bytes = 0;
    self->is_busy = true;
    managed_ledger_open(&self->topic->topics->storage->context, &self->open,
                        (const char *)self->name.data, &options, on_log_opened);
}

static void open_log(struct broker_ack_log *self) {
    self->state = BROKER_ACK_LOG_OPENING;
    self->is_busy = true;
    broker_ack_log_search(&self->search);
}

static void retry_fire(struct rt_timer *timer) {
    struct broker_ack_log *self = rt_container_of(timer, struct broker_ack_log, retry);
    if (!self->log) return open_log(self);
    if (!self->cursor) return log_claim_for_topic(self);
    replay_start(self);
}

void broker_ack_log_init(struct broker_ack_log *self, struct broker_topic *topic,
                         const char *subscription, const struct broker_ack_log_events *events) {
    rt_buf_append(&self->subscription, rt_bytes_of(subscription));
    rt_buf_append(&self->subscription, RT_BYTES("", 1));
    self->search =
        (struct broker_ack_log_search){.topic = topic,
                                       .subscription = (const char *)self->subscription.data,
                                       .done = on_log_search_done};
    self->events = events;
    self->topic = topic;
    log_name_set(self);
    self->lost.lost = on_log_ownership_lost;
    managed_record_writer_init(&self->writer, topic->loop, &topic->topics->ack_batching);
    rt_timer_init(&self->retry, topic->loop, retry_fire, "broker.ack_log");
}

void broker_ack_log_open(struct broker_ack_log *self, bool creates) {
    self->creates |= creates;
    if (self->state != BROKER_ACK_LOG_NONE) return;
    self->recovered_from_ms = broker_stats_now_ms(self->topic->topics);
    open_log(self);
}

// USE

rt_err broker_ack_log_append(struct broker_ack_log *self, const struct broker_ack_record *record,
                             struct managed_record *stored,
                             void (*done)(struct managed_record *stored, rt_err err)) {
    struct rt_buf bytes = {0};
    broker_ack_record_encode(record, &bytes);
    struct rt_slice entry =
        rt_slice_copy(rt_loop_slabs(self->topic->loop), NULL, rt_buf_bytes(&bytes));
    rt_err err = managed_record_append(&self->writer, stored, entry, done);
    rt_slice_drop(&entry);
    rt_buf_fini(&bytes);
    return err;
}

static void on_log_trimmed(struct managed_op *op, rt_err err) {
    struct broker_ack_log *self = rt_container_of(op, struct broker_ack_log, trim);
    (void)err;  // the next trim deletes them
    self->is_trimming = false;
    if (self->state == BROKER_ACK_LOG_CLOSED) close_continue(self);
}

void broker_ack_log_trim(struct broker_ack_log *self, uint64_t upto) {
    if (self->state != BROKER_ACK_LOG_READY) return;
    (void)managed_cursor_ack_upto(self->cursor, upto);
    if (self->is_trimming) return;
    self->is_trimming = true;
    managed_ledger_trim(self->log, &self->trim, upto, on_log_trimmed);
}

// CLOSING: the cursor, then the log

static void on_cursor_closed(struct rt_task *task) {
    struct broker_ack_log *self = rt_container_of(task, struct broker_ack_log, closing);
    self->cursor = NULL;
    self->is_busy = false;
    close_continue(self);
}

static void on_log_deleted(struct managed_op *op, rt_err err) {
    struct broker_ack_log *self = rt_container_of(op, struct broker_ack_log, op);
    if (err)
        rt_log_warn("broker",
                    "the log of acknowledgements within transactions was not deleted log=%s err=%s",
                    (const char *)self->name.data, rt_err_name(err));
    self->deletion_err = err;
    self->deletes = self->is_busy = false;
    close_continue(self);
}

static void on_log_closed(struct rt_task *task) {
    struct broker_ack_log *self = rt_container_of(task, struct broker_ack_log, closing);
    self->log = NULL;
    self->is_busy = false;
    close_continue(self);
}

static void close_continue(struct broker_ack_log *self) {
    if (self->is_busy || self->is_trimming) return;
    self->is_busy = true;
    rt_task_init(&self->closing, self->cursor ? on_cursor_closed : on_log_closed, "broker.ack_log");
    if (self->cursor && self->deletes)
        return managed_cursor_delete(self->cursor, NULL, &self->closing);
    if (self->cursor) return managed_cursor_close(self->cursor, &self->closing);
    if (self->log && self->deletes && !is_claimed_by_other_topic(self))
        return managed_ledger_delete(self->log, &self->op, on_log_deleted);
    if (self->log) return managed_ledger_close(self->log, &self->closing);
    rt_buf_fini(&self->name);
    rt_buf_fini(&self->subscription);
    rt_arena_fini(&self->arena);
    self->events->closed(self);
}

void broker_ack_log_close(struct broker_ack_log *self, bool deletes) {
    rt_timer_cancel(&self->retry);
    self->state = BROKER_ACK_LOG_CLOSED;
    self->deletes = deletes;
    managed_record_writer_close(&self->writer);
    close_continue(self);
}
