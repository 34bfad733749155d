#include "broker/features/compaction/stream.h"

#include "broker/forms/offset_stamp.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/offsets/recount.h"
#include "broker/storage/log/thinning.h"

// A megabyte of compressed batches takes up to 100 ms, and no producer can publish during a turn.
// So a turn ends after TURN_MESSAGES.
enum { COUNT_MAX = 1000, BYTES_MAX = 1 << 20, TURN_MESSAGES = 500 };
// Polled because features wake only subscriptions when they have decided about an entry.
enum { DECISION_POLL_MS = 20 };

static void read_next(struct broker_compaction_stream *self);

static void entries_drop(struct broker_compaction_stream *self) {
    if (self->has_entries) managed_read_fini(&self->read);
    self->has_entries = false;
}

static void stream_end(struct broker_compaction_stream *self, rt_err err) {
    entries_drop(self);
    rt_timer_cancel(&self->retry);
    self->ended(self, err);
}

// Asks the features of the topic, as before a delivery.
static enum broker_dispatch_decision decision_of(const struct broker_compaction_stream *self,
                                                 const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    enum broker_dispatch_decision decision = BROKER_DISPATCH_SEND;
    const struct broker_feature_kind *const *kind = self->topic->topics->features;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) || facts.is_marker)
        return BROKER_DISPATCH_SKIP;
    for (; *kind && !decision; kind++) {
        if ((*kind)->filter_entry) decision = (*kind)->filter_entry(self->cursor, entry, &facts);
    }
    return decision;
}

// Sets `offset`, and returns the offset after the entry. Entries that were compacted and trimmed
// before the topic had offsets are counted from 0, far below those of the log.
static int64_t offsets_count(struct broker_compaction_stream *self,
                             const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct broker_offset_stamp stamp;
    int64_t behind = self->next_offset;
    if (!self->counts_offsets || broker_entry_facts(rt_slice_bytes(entry->payload), &facts))
        return behind;
    if (self->index < 0) {
        self->offset = broker_offsets_count_entry(self->topic, entry->ordinal, &facts, &behind);
        return behind;
    }
    self->offset = broker_offset_stamp_read(&facts.parts, &stamp) ? stamp.offset : behind;
    return self->offset + facts.messages;
}

// Returns false if the stream pauses or has ended.
static bool entry_offer(struct broker_compaction_stream *self, const struct managed_entry *entry) {
    bool is_in_log = self->index < 0;
    if (!is_in_log && entry->ordinal >= self->first) return true;  // it is read from the log
    enum broker_dispatch_decision decision =
        is_in_log ? decision_of(self, entry) : BROKER_DISPATCH_SEND;
    if (decision == BROKER_DISPATCH_WAIT) {
        rt_timer_after(&self->retry, DECISION_POLL_MS * RT_NS_PER_MS);
        return false;
    }
    if (decision == BROKER_DISPATCH_DEFER) {
        self->end = entry->ordinal - 1;
        self->ordinal = entry->ordinal;
        entries_drop(self);
        read_next(self);
        return false;
    }
    int64_t behind = offsets_count(self, entry);
    if (decision != BROKER_DISPATCH_SKIP && !self->take(self, entry)) return false;
    self->next_offset = behind;
    return true;
}

void broker_compaction_stream_continue(struct broker_compaction_stream *self) {
    if (self->is_reading || !self->has_entries) return;
    if (self->is_cancelled) return stream_end(self, RT_ECANCELED);
    for (self->taken = 0; self->at < self->read.count; self->at++) {
        if (self->taken >= TURN_MESSAGES) return rt_timer_after(&self->retry, 0);
        if (!entry_offer(self, &self->read.entries[self->at])) return;
    }
    entries_drop(self);
    read_next(self);
}

// Returns whether to skip entries that are gone for good. That is allowed if they were trimmed
// while no compaction was expected, or if the operator permits their loss. It is not allowed if
// thinning has made a gap after the stream's first entry (compaction.c).
static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    const struct broker_compaction_stream *self =
        rt_container_of(scan, struct broker_compaction_stream, scan);
    const struct managed_ledger *log = self->topic->log;
    if (gap.cause != RT_ENOTFOUND) return false;
    if (!managed_ledger_has_dropped(log, gap.last)) return self->topic->topics->skips_lost;
    return !managed_ledger_has_gap_from(log, self->first);
}

static void on_lost_entries_skipped(void *context, rt_err err, struct broker_offset_point behind) {
    struct broker_compaction_stream *self = context;
    self->is_reading = false;
    if (err || self->is_cancelled) return stream_end(self, self->is_cancelled ? RT_ECANCELED : err);
    self->ordinal = behind.ordinal + 1;
    self->next_offset = behind.offset;
    read_next(self);
}

static void lost_entries_skip(struct broker_compaction_stream *self, uint64_t gone) {
    const struct broker_offset_point loss = {gone, self->next_offset};
    self->is_reading = self->counts_offsets &&
                       broker_offsets_recount(self->topic, loss, on_lost_entries_skipped, self);
    if (!self->is_reading) on_lost_entries_skipped(self, RT_OK, loss);
}

static void on_entries_read(struct managed_read *read, rt_err err) {
    struct broker_compaction_stream *self =
        rt_container_of(read, struct broker_compaction_stream, read);
    self->is_reading = false;
    self->has_entries = true;
    self->at = 0;
    if (self->is_cancelled) return stream_end(self, RT_ECANCELED);
    if (err) return stream_end(self, err);
    if (self->index >= 0)
        self->index += read->count;
    else
        self->ordinal = read->entries[read->count - 1].ordinal + 1;
    broker_compaction_stream_continue(self);
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct broker_compaction_stream *self =
        rt_container_of(scan, struct broker_compaction_stream, scan);
    if (!err && !scan->read.count && !self->is_cancelled)
        return lost_entries_skip(self, scan->next - 1);
    self->read = scan->read;
    on_entries_read(&self->read, err);
}

static const struct managed_scan_calls scan_calls = {
    .on_gap = on_gap, .on_done = on_scanned, .keeps_entries = true};

static void stream_end_run(struct rt_task *task) {
    struct broker_compaction_stream *self =
        rt_container_of(task, struct broker_compaction_stream, task);
    stream_end(self, self->is_cancelled ? RT_ECANCELED : RT_OK);
}

// Reads the next entries. `index` is -1 once the former compacted ledger was read.
static void read_next(struct broker_compaction_stream *self) {
    self->read = (struct managed_read){.count_max = COUNT_MAX, .size_max = BYTES_MAX};
    if (self->index >= 0 && (!self->former || self->index >= self->former->count)) {
        self->index = -1;
        if (self->first_offset > self->next_offset) self->next_offset = self->first_offset;
    }
    if (self->index < 0 && self->ordinal > self->end) {
        rt_task_init(&self->task, stream_end_run, "broker.compaction");
        return rt_defer(self->topic->loop, &self->task);
    }
    self->is_reading = true;
    if (self->index >= 0)
        return broker_compacted_read_at(self->former, &self->read, self->index, on_entries_read);
    managed_scan_once(&self->scan, self->topic->log, self->ordinal, self->end - self->ordinal + 1,
                      &scan_calls);
}

static void retry_fire(struct rt_timer *timer) {
    broker_compaction_stream_continue(
        rt_container_of(timer, struct broker_compaction_stream, retry));
}

void broker_compaction_stream_begin(struct broker_compaction_stream *self) {
    self->index = self->next_offset = 0;
    self->ordinal = self->first;
    self->has_entries = self->is_reading = false;
    rt_timer_init(&self->retry, self->topic->loop, retry_fire, "broker.compaction");
    read_next(self);
}
