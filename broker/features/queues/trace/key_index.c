#include "broker/features/queues/trace/key_index.h"

#include "broker/features/features.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/features/queues/trace/history.h"
#include "broker/features/queues/trace/message_keys.h"
#include "broker/topic/topic.h"
#include "runtime/backoff.h"

enum {
    TURN_BYTES = 4 << 20,  // of expanded batches
    // Limits the size of a run, since a new owner of the topic reads the entries of the last run
    // again.
    RUN_BYTES = 128 << 20
};
// A run of this age is written if trimming waits for it.
#define RUN_AGE_NS (3600 * RT_NS_PER_S)

static const char log_kind[] = "index";

static struct trace_key_index *index_of(const struct broker_feature *feature) {
    return feature ? rt_container_of(feature, struct trace_key_index, feature) : NULL;
}

static const struct broker_ledger_list *spans_of(const struct trace_key_index *self) {
    return managed_ledger_spans(self->feature.topic->log);
}

static uint32_t signature_of(const struct trace_key_index *self) {
    return (uint32_t)trace_key_hash(rt_buf_bytes(&self->names));
}

const struct trace_key_index *trace_key_index_of(const struct broker_topic *topic) {
    const struct trace_key_index *self =
        index_of(broker_feature_of(topic, &broker_feature_key_index));
    return self && self->log ? self : NULL;
}

// INDEXING

static void index_catch_up(struct trace_key_index *self);

static void key_run_write(struct trace_key_index *self) {
    struct rt_buf pieces[TRACE_PIECES_MAX] = {0};
    const struct trace_chapter chapter = {
        .signature = signature_of(self),
        .opaque_count = self->run.opaque_count,
        .end_ms = broker_stats_now_ms(self->feature.topic->topics),
        .entries = {.count = 1, .items = {trace_key_run_range(&self->run)}}};
    uint32_t count = trace_key_run_divide(&self->run, pieces);
    trace_log_write_chapter(self->log, &chapter, pieces, count);
    for (uint32_t i = 0; i < count; i++) rt_buf_fini(&pieces[i]);
}

// Returns false if the entry has more keys than a run.
static bool keys_add(struct trace_key_index *self, const struct broker_entry_messages *messages) {
    uint64_t before = 0;
    size_t count = 0;
    for (uint32_t i = 0; i < messages->count; i++) {
        struct trace_keys keys = trace_keys_of(&messages->items[i], rt_buf_bytes(&self->names));
        for (struct rt_bytes key; trace_keys_next(&keys, &key);) {
            uint64_t hash = trace_key_hash(key);
            if (count && hash == before) continue;
            if (++count > TRACE_RUN_KEYS) return false;
            trace_key_run_add(&self->run, before = hash);
        }
    }
    return true;
}

static void entry_add(struct trace_key_index *self, const struct managed_entry *entry,
                      struct broker_entry_messages *messages) {
    struct trace_key_run *run = &self->run;
    size_t keys_before = trace_key_run_keys(run);
    if (!run->entry_count) {
        run->first = entry->position;
        self->run_began_ns = rt_loop_now(self->feature.topic->loop);
    }
    if (broker_entry_messages_read(messages, rt_slice_bytes(entry->payload)) ||
        messages->form == BROKER_ENTRY_OPAQUE || !keys_add(self, messages)) {
        trace_key_run_truncate(run, keys_before);
        run->opaque_count++;
    }
    run->entry_count++;
    run->entry_bytes += entry->payload.size;
    self->next = entry->ordinal + 1;
    self->is_run_complete = trace_key_run_keys(run) >= TRACE_RUN_KEYS ||
                            run->entry_count == TRACE_RUN_ENTRIES || run->entry_bytes >= RUN_BYTES;
}

static struct trace_key_index *index_of_scan(struct managed_scan *scan) {
    return rt_container_of(scan, struct trace_key_index, scan);
}

static void entries_add(struct managed_scan *scan, const struct managed_read *read) {
    struct trace_key_index *self = index_of_scan(scan);
    struct broker_entry_messages messages = {0};
    const struct trace_key_run *run = &self->run;
    size_t bytes = 0;
    for (unsigned i = 0; i < read->count && bytes < TURN_BYTES; i++) {
        const struct managed_entry *entry = &read->entries[i];
        self->is_run_complete |=
            run->entry_count &&
            broker_position_compare(entry->position,
                                    broker_position_next(trace_key_run_range(run).last));
        if (self->is_run_complete) break;
        entry_add(self, entry, &messages);
        bytes += messages.form == BROKER_ENTRY_SINGLE ? 0 : messages.plain_size;
    }
    broker_entry_messages_fini(&messages);
    self->is_read_failing = false;
}

// Leaves permanently unreadable entries out of all runs, so that searches try to read them and
// notice.
static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    index_of_scan(scan)->next = gap.last + 1;
    index_of_scan(scan)->is_read_failing = false;
    return true;
}

static bool is_ready(const struct trace_key_index *self) {
    return self->log && self->log->is_loaded && !self->log->is_writing;
}

// The index may have taken only a part of a read, or have been switched off or begun again.
static bool is_canceled(struct managed_scan *scan) {
    const struct trace_key_index *self = index_of_scan(scan);
    return !is_ready(self) || self->is_run_complete || scan->next != self->next ||
           self->feature.topic->state != BROKER_TOPIC_READY;
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct trace_key_index *self = index_of_scan(scan);
    self->is_reading = false;
    if (err && !is_canceled(scan)) {
        self->is_read_failing = true;
        rt_timer_retry(&self->retry, RT_RETRY_NORMAL);
    }
    index_catch_up(self);
    broker_topic_drop(self->feature.topic);
}

static const struct managed_scan_calls scan_calls = {
    .on_gap = on_gap, .is_canceled = is_canceled, .on_done = on_scanned, .on_entries = entries_add};

static void index_catch_up(struct trace_key_index *self) {
    struct broker_topic *topic = self->feature.topic;
    if (!is_ready(self) || self->is_reading || rt_timer_is_armed(&self->retry) ||
        topic->state != BROKER_TOPIC_READY)
        return;
    if (self->is_run_complete) return key_run_write(self);
    uint64_t first = broker_ledger_list_first(spans_of(self));
    if (self->next <= first) self->next = first + 1;
    if (self->next > broker_ledger_list_last(spans_of(self))) return;
    self->is_reading = true;
    broker_topic_hold(topic);
    managed_scan_start(&self->scan, topic->log, self->next, MANAGED_SCAN_END, &scan_calls);
}

static void retry_fire(struct rt_timer *timer) {
    index_catch_up(rt_container_of(timer, struct trace_key_index, retry));
}

static void on_dispatch_wake(struct broker_feature *feature) {
    index_catch_up(index_of(feature));
}

static void on_key_run_written(struct broker_feature *feature, rt_err err) {
    struct trace_key_index *self = index_of(feature);
    if (err) return rt_timer_retry(&self->retry, RT_RETRY_NORMAL);
    trace_key_run_clear(&self->run);
    self->is_run_complete = false;
    index_catch_up(self);
}

// TRIMMING

static void runs_trim(struct broker_feature *feature) {
    struct trace_key_index *self = index_of(feature);
    if (!is_ready(self)) return;
    const struct broker_ledger_list *spans = spans_of(self);
    uint64_t now_ms = broker_stats_now_ms(feature->topic->topics);
    size_t count = 0;
    for (; count < self->log->count; count++) {
        const struct trace_chapter *chapter = &self->log->chapters[count];
        if (broker_ordinal_upto(spans, chapter->entries.items[0].last) >
                broker_ledger_list_first(spans) ||
            (self->keep_ms && chapter->end_ms + self->keep_ms > now_ms))
            break;
    }
    trace_log_drop(self->log, count);
}

// Keeps entries from being trimmed until their run is stored, unless the index is stuck. If the
// topic has a history, keys must be found even after their entries are gone.
static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    struct trace_key_index *self = index_of(feature);
    if (!self->log || !self->keep_ms || self->log->is_failing || self->is_read_failing) return true;
    const struct broker_ledger_list *spans = spans_of(self);
    const struct trace_key_run *run = &self->run;
    uint64_t stored = self->next - 1 - run->entry_count;
    if (*consumed <= stored) return true;
    *consumed = stored;
    if (!run->entry_count || !spans->count) return true;
    self->is_run_complete |=
        broker_ledger_list_at(spans, spans->count - 1)->ledger != run->first.ledger ||
        rt_loop_now(feature->topic->loop) - self->run_began_ns >= RUN_AGE_NS;
    index_catch_up(self);
    return true;
}

// LIFE

static void index_stop(struct trace_key_index *self) {
    trace_log_close(self->log);
    self->log = NULL;
    rt_timer_cancel(&self->retry);
    trace_key_run_clear(&self->run);
    self->is_run_complete = self->is_read_failing = false;
    self->next = 1;
}

static void on_trace_log_loaded(struct broker_feature *feature, struct rt_bytes tail);
static const struct trace_log_events log_events = {on_trace_log_loaded, on_key_run_written};

static void index_rebuild(struct trace_key_index *self) {
    index_stop(self);
    trace_log_delete(self->feature.topic, log_kind);
    self->log = trace_log_open(&self->feature, log_kind, &log_events);
}

// Whether the stored runs are in order, and have the properties that are wanted now.
static bool runs_are_valid(const struct trace_key_index *self) {
    struct proto_ml_position before = TRACE_NO_POSITION;
    for (size_t i = 0; i < self->log->count; i++) {
        const struct trace_chapter *chapter = &self->log->chapters[i];
        const struct trace_range range = chapter->entries.items[0];
        if (chapter->signature != signature_of(self) || range.first.ledger != range.last.ledger ||
            broker_position_compare(range.first, before) <= 0)
            return false;
        before = range.last;
    }
    return true;
}

static void on_trace_log_loaded(struct broker_feature *feature, struct rt_bytes tail) {
    struct trace_key_index *self = index_of(feature);
    const struct trace_log *log = self->log;
    (void)tail;  // a piece of a run that was not completed
    if (!runs_are_valid(self)) return index_rebuild(self);
    if (log->count) {
        const struct trace_chapter *last = &log->chapters[log->count - 1];
        self->next = broker_ordinal_upto(spans_of(self), last->entries.items[0].last) + 1;
    }
    runs_trim(feature);
    index_catch_up(self);
}

static struct trace_key_index *index_add(struct broker_topic *topic) {
    struct trace_key_index *self = RT_NEW(struct trace_key_index);
    broker_feature_add(topic, &self->feature, &broker_feature_key_index);
    rt_timer_init(&self->retry, topic->loop, retry_fire, "broker.key_index");
    self->next = 1;
    return self;
}

static void on_settings_change(struct broker_topic *topic) {
    struct trace_key_index *self = index_of(broker_feature_of(topic, &broker_feature_key_index));
    if (!topic->name.is_persistent || topic->state == BROKER_TOPIC_CLOSING) return;
    if (!broker_queue_flag(topic, NULL, BROKER_QUEUE_INDEX)) {
        if (self) index_stop(self);
        return trace_log_delete(topic, log_kind);
    }
    if (!self) self = index_add(topic);
    struct rt_bytes names = broker_queue_text(topic, NULL, BROKER_QUEUE_INDEX_PROPERTIES);
    bool has_changed = !rt_bytes_equal(names, rt_buf_bytes(&self->names));
    rt_buf_clear(&self->names);
    rt_buf_append(&self->names, names);
    self->keep_ms = trace_history_retention_ms(topic);
    if (!self->log)
        self->log = trace_log_open(&self->feature, log_kind, &log_events);
    else if (has_changed)
        index_rebuild(self);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    (void)deletes;  // side logs are deleted with their topic
    index_stop(index_of(feature));
}

static void destroy(struct broker_feature *feature) {
    struct trace_key_index *self = index_of(feature);
    rt_buf_fini(&self->names);
    rt_free(self);
}

static void add_stats(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *stats) {
    const struct trace_key_index *self = index_of(feature);
    if (subscription || !self->log) return;
    uint64_t first = broker_ledger_list_first(spans_of(self));
    uint64_t indexed = self->next > first ? self->next - 1 : first;
    broker_stat_add(stats, BROKER_STAT_INDEX_BACKLOG,
                    broker_ledger_list_last(spans_of(self)) - indexed);
    broker_stat_add(stats, BROKER_STAT_INDEX_RUNS, self->log->count);
}

const struct broker_feature_kind broker_feature_key_index = {
    .name = "key_index",
    .on_settings_change = on_settings_change,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_periodic_check = runs_trim,
    .limit_trim = limit_trim,
    .on_dispatch_wake = on_dispatch_wake,
    .add_stats = add_stats,
};
