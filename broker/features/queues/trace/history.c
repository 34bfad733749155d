#include "broker/features/queues/trace/history.h"

#include <assert.h>

#include "broker/features/features.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/features/queues/trace/message_keys.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/topic/events.h"

enum {
    WRITE_MS = 1000,
    // Polled because no hook runs at the end of an append that is no publish, such as a
    // transaction's marker.
    CLOSE_POLL_MS = 2,
    CLOSE_WAIT_MS = 500,       // for the last events of a topic that closes
    WRITE_BYTES = 128 << 10,   // events that are written without waiting for the timer
    EVENTS_BYTES = 768 << 10,  // events beyond this are dropped
    CHAPTER_RECORDS = 256,
    CHAPTER_BYTES = 4 << 20,
    CHAPTERS_MAX = 16384,  // bounds the memory of a topic to 4 MiB; older chapters are dropped
    CHAPTER_MS = 3600 * 1000,
    RETENTION_MS = 72 * 3600 * 1000
};
static_assert(EVENTS_BYTES + (64 << 10) <= BROKER_SIDE_RECORD_MAX, "the events fit into a record");

static const char log_kind[] = "history";

static struct trace_history *history_of(const struct broker_feature *feature) {
    return feature ? rt_container_of(feature, struct trace_history, feature) : NULL;
}

static uint64_t now_ms_of(const struct trace_history *self) {
    return broker_stats_now_ms(self->feature.topic->topics);
}

static struct proto_ml_position position_of(const struct trace_history *self, uint64_t ordinal) {
    return broker_position_of(managed_ledger_spans(self->feature.topic->log), ordinal);
}

static struct proto_ml_position newest_position_of(const struct trace_history *self) {
    return broker_ledger_list_end(managed_ledger_spans(self->feature.topic->log));
}

struct trace_history *trace_history_of(const struct broker_topic *topic) {
    struct trace_history *self = history_of(broker_feature_of(topic, &broker_feature_history));
    return self && self->log && topic->state != BROKER_TOPIC_CLOSING ? self : NULL;
}

uint64_t trace_history_retention_ms(const struct broker_topic *topic) {
    if (!broker_queue_flag(topic, NULL, BROKER_QUEUE_TRACE)) return 0;
    uint64_t ms = broker_queue_time_ms(topic, NULL, BROKER_QUEUE_TRACE_RETENTION, RETENTION_MS);
    return ms ? ms : 1;
}

// GAPS

static uint64_t gap_begin_ms(const struct trace_event *gap) {
    return gap->time_ms - gap->count;
}

static struct trace_event gap_event_of(enum trace_event_kind kind, struct trace_range entries,
                                       uint64_t from_ms, uint64_t to_ms) {
    return (struct trace_event){.kind = kind,
                                .entries = entries,
                                .time_ms = to_ms,
                                .count = to_ms > from_ms ? to_ms - from_ms : 0};
}

// Widens the gap that is not recorded yet, so that it includes this one.
static void gap_widen(struct trace_history *self, struct trace_event gap) {
    const struct trace_event *own = &self->gap;
    if (own->kind != TRACE_EVENT_NONE) {
        struct trace_range entries = own->entries;
        if (broker_position_compare(gap.entries.first, entries.first) < 0)
            entries.first = gap.entries.first;
        if (broker_position_compare(gap.entries.last, entries.last) > 0)
            entries.last = gap.entries.last;
        gap = gap_event_of(own->kind, entries,
                           gap_begin_ms(own) < gap_begin_ms(&gap) ? gap_begin_ms(own)
                                                                  : gap_begin_ms(&gap),
                           own->time_ms > gap.time_ms ? own->time_ms : gap.time_ms);
    }
    self->gap = gap;
}

static bool has_unwritten(const struct trace_history *self) {
    return !trace_events_are_empty(&self->events) || self->gap.kind != TRACE_EVENT_NONE;
}

// WRITING

// Moves the collected events into a record, and into `writing`.
static void record_build(struct trace_history *self, bool is_last, struct rt_buf *record) {
    const struct trace_ranges *entries = &self->events.entries;
    uint64_t now_ms = now_ms_of(self);
    uint64_t began_ms = trace_events_are_empty(&self->events) ? now_ms : self->events_began_ms;
    if (self->gap.kind != TRACE_EVENT_NONE) {
        if (gap_begin_ms(&self->gap) < began_ms) began_ms = gap_begin_ms(&self->gap);
        trace_events_add(&self->events, &self->gap);
        self->gap.kind = TRACE_EVENT_NONE;
    }
    trace_events_flush(&self->events);
    if (!self->chapter.count) self->chapter_began_ms = now_ms;
    for (unsigned i = 0; i < entries->count; i++)
        trace_ranges_add(&self->chapter, entries->items[i]);
    if (entries->count)
        self->writing_gap = gap_event_of(
            TRACE_EVENT_GAP_BY_FAILURE,
            (struct trace_range){entries->items[0].first, entries->items[entries->count - 1].last},
            began_ms, now_ms);
    const struct trace_history_head head = {
        .is_last = is_last,
        .time_ms = now_ms,
        .settled = position_of(self, broker_topic_slowest_durable(self->feature.topic)),
        .newest = newest_position_of(self),
        .chapter = self->chapter};
    trace_history_head_write(&head, record);
    rt_buf_append(record, rt_buf_bytes(&self->events.bytes));
    rt_buf_fini(&self->writing);
    self->writing = self->events.bytes;
    self->events.bytes = (struct rt_buf){0};
    trace_events_clear(&self->events);
}

static bool is_chapter_complete(const struct trace_history *self) {
    struct trace_chapter records = {0};
    uint64_t age_max_ms = self->retention_ms / 4 < CHAPTER_MS ? self->retention_ms / 4 : CHAPTER_MS;
    trace_log_find_open_records(self->log, &records);
    return self->chapter.count && records.body_count &&
           (records.body_count >= CHAPTER_RECORDS || self->chapter_bytes >= CHAPTER_BYTES ||
            now_ms_of(self) >= self->chapter_began_ms + age_max_ms);
}

static void record_write(struct trace_history *self) {
    struct rt_buf record = {0};
    record_build(self, false, &record);
    self->chapter_bytes += record.size;
    self->has_written = true;
    trace_log_write_body(self->log, rt_buf_bytes(&record));
    rt_buf_fini(&record);
}

static void write_next(struct trace_history *self) {
    if (!self->log || !self->log->is_loaded || self->log->is_writing) return;
    if (is_chapter_complete(self)) {
        self->has_written = true;
        trace_log_end_chapter(self->log, &(struct trace_chapter){.end_ms = now_ms_of(self),
                                                                 .entries = self->chapter});
    } else if (has_unwritten(self)) {
        record_write(self);
    }
}

// The first record after a load is written at once, because until then the previous owner's last
// record claims that no event is missing.
static void write_schedule(struct trace_history *self) {
    bool is_urgent = !self->has_written || self->events.bytes.size >= WRITE_BYTES;
    if (self->log->is_writing || !self->log->is_loaded || !has_unwritten(self)) return;
    if (is_urgent && !self->log->is_failing)
        rt_timer_after(&self->timer, 0);
    else if (!rt_timer_is_armed(&self->timer))
        rt_timer_after(&self->timer, WRITE_MS * RT_NS_PER_MS);
}

static void chapters_trim(struct trace_history *self) {
    const struct trace_log *log = self->log;
    size_t count = log->count > CHAPTERS_MAX ? log->count - CHAPTERS_MAX : 0;
    while (count < log->count &&
           log->chapters[count].end_ms + self->retention_ms <= now_ms_of(self))
        count++;
    trace_log_drop(self->log, count);
}

static void on_record_written(struct broker_feature *feature, rt_err err) {
    struct trace_history *self = history_of(feature);
    if (err && self->writing.size) gap_widen(self, self->writing_gap);
    rt_buf_fini(&self->writing);
    if (err || !self->log->ends_chapter) return write_schedule(self);
    self->chapter.count = 0;
    self->chapter_bytes = 0;
    chapters_trim(self);
    record_write(self);  // also without events: its head limits the gap after a crash
}

// SAMPLING. An entry is left out of the history only if this broker saw its key at publish time.

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    const struct trace_history *self = history_of(feature);
    const struct broker_entry_facts *facts = publish->facts;
    bool *is_unsampled = broker_publish_note(feature, publish);
    (void)entry;
    if (!self->log || self->sample <= 1) return BROKER_PUBLISH_CONTINUE;
    uint64_t hash =
        facts->has_partition_key ? trace_key_hash(facts->partition_key) : broker_entry_hash(facts);
    *is_unsampled = hash % self->sample != 0;
    return BROKER_PUBLISH_CONTINUE;
}

static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    struct trace_history *self = history_of(feature);
    const bool *is_unsampled = broker_publish_note(feature, publish);
    if (err || !self->log || !*is_unsampled) return;
    uint64_t ordinal =
        broker_ordinal_of(managed_ledger_spans(feature->topic->log), publish->position);
    if (ordinal) (void)broker_ordinal_set_add(&self->unsampled, ordinal);
    if (!rt_timer_is_armed(&self->timer)) rt_timer_after(&self->timer, WRITE_MS * RT_NS_PER_MS);
}

static void unsampled_trim(struct trace_history *self) {
    if (!self->unsampled.count) return;
    uint64_t slowest = broker_topic_slowest(self->feature.topic);
    for (uint64_t ordinal = broker_ordinal_set_next(&self->unsampled, 1);
         ordinal && ordinal <= slowest;
         ordinal = broker_ordinal_set_next(&self->unsampled, ordinal))
        (void)broker_ordinal_set_remove(&self->unsampled, ordinal);
}

static void timer_fire(struct rt_timer *timer) {
    struct trace_history *self = rt_container_of(timer, struct trace_history, timer);
    unsampled_trim(self);
    write_next(self);
}

// EVENTS

static enum trace_event_kind kind_of(const struct broker_event *event) {
    static const enum trace_event_kind kinds[] = {[BROKER_EVENT_STORED] = TRACE_EVENT_STORED,
                                                  [BROKER_EVENT_SENT] = TRACE_EVENT_SENT,
                                                  [BROKER_EVENT_ACKED] = TRACE_EVENT_ACKED,
                                                  [BROKER_EVENT_SKIPPED] = TRACE_EVENT_SKIPPED,
                                                  [BROKER_EVENT_FILTERED] = TRACE_EVENT_FILTERED,
                                                  [BROKER_EVENT_EXPIRED] = TRACE_EVENT_EXPIRED,
                                                  [BROKER_EVENT_CLEARED] = TRACE_EVENT_CLEARED,
                                                  [BROKER_EVENT_RESET] = TRACE_EVENT_RESET,
                                                  [BROKER_EVENT_MOVED] = TRACE_EVENT_MOVED,
                                                  [BROKER_EVENT_CHECKED] = TRACE_EVENT_CHECKED,
                                                  [BROKER_EVENT_DECIDED] = TRACE_EVENT_DECIDED};
    if (event->kind != BROKER_EVENT_RETURNED)
        return event->kind < sizeof(kinds) / sizeof(kinds[0]) ? kinds[event->kind]
                                                              : TRACE_EVENT_NONE;
    if (event->cause == BROKER_RETURN_REFUSED) return TRACE_EVENT_REFUSED;
    if (event->cause == BROKER_RETURN_TIMED_OUT) return TRACE_EVENT_TIMED_OUT;
    if (event->cause == BROKER_RETURN_ABORTED) return TRACE_EVENT_ABORTED;
    return event->cause == BROKER_RETURN_LEFT ? TRACE_EVENT_ABANDONED : TRACE_EVENT_RETURNED;
}

static struct rt_bytes text_of(const char *text) {
    return rt_bytes_of(text ? text : "");
}

static void client_describe(struct trace_event *event, struct rt_bytes name,
                            const struct broker_party *party) {
    event->texts[TRACE_CLIENT] = name;
    event->texts[TRACE_ADDRESS] = text_of(party->address);
    event->texts[TRACE_ROLE] = text_of(party->role);
}

static void on_entry_event(struct broker_feature *feature, const struct broker_event *happened) {
    struct trace_history *self = history_of(feature);
    const struct broker_subscription *subscription = happened->subscription;
    if (!self->log || (subscription && subscription->is_system)) return;
    if (happened->first == happened->last &&
        broker_ordinal_set_has(&self->unsampled, happened->first))
        return;
    struct trace_event event = {
        .kind = kind_of(happened),
        .entries = {position_of(self, happened->first), position_of(self, happened->last)},
        .time_ms = now_ms_of(self),
        .count = happened->count,
        .copy = happened->position,
        .texts = {[TRACE_SUBSCRIPTION] = text_of(subscription ? subscription->name : NULL),
                  [TRACE_DETAIL] = text_of(happened->text)}};
    if (event.kind == TRACE_EVENT_NONE) return;
    // The name and details of a producer that has left are no longer available.
    if (happened->producer && happened->producer->state == BROKER_PRODUCER_IN)
        client_describe(&event, happened->producer->name, &happened->producer->party);
    if (happened->consumer)
        client_describe(&event, happened->consumer->name, &happened->consumer->party);
    if (trace_events_are_empty(&self->events)) self->events_began_ms = event.time_ms;
    if (self->events.bytes.size < EVENTS_BYTES) {
        trace_events_add(&self->events, &event);
    } else {
        gap_widen(self, gap_event_of(TRACE_EVENT_GAP_BY_LOAD, event.entries, event.time_ms,
                                     event.time_ms));
        self->dropped_count++;
    }
    write_schedule(self);
}

// LIFE

static void on_trace_log_loaded(struct broker_feature *feature, struct rt_bytes tail) {
    struct trace_history *self = history_of(feature);
    const struct trace_log *log = self->log;
    struct trace_history_head head;
    if (log->last.ledger < 0) return write_schedule(self);  // the history begins
    if (tail.size && !trace_history_head_read(&tail, &head)) {
        self->chapter = head.chapter;
        self->chapter_began_ms = log->count ? log->chapters[log->count - 1].end_ms : head.time_ms;
    } else {
        head = (struct trace_history_head){
            .time_ms = log->count ? log->chapters[log->count - 1].end_ms : 0,
            .settled = TRACE_NO_POSITION};
    }
    bool was_closed = head.is_last && !log->ends_with_loss;
    const struct trace_range open = {broker_position_next(was_closed ? head.newest : head.settled),
                                     self->opened_at};
    if (broker_position_compare(open.first, open.last) <= 0)
        gap_widen(self,
                  gap_event_of(TRACE_EVENT_GAP_BY_FAILURE, open, head.time_ms, self->opened_ms));
    chapters_trim(self);
    write_schedule(self);
}

static void history_stop(struct trace_history *self) {
    trace_log_close(self->log);
    rt_timer_cancel(&self->timer);
    trace_events_clear(&self->events);
    rt_buf_fini(&self->writing);
    broker_ordinal_set_clear(&self->unsampled);
    self->log = NULL;
    self->gap.kind = TRACE_EVENT_NONE;
    self->chapter.count = 0;
    self->chapter_bytes = 0;
    self->has_written = false;
}

static void on_settings_change(struct broker_topic *topic) {
    static const struct trace_log_events log_events = {on_trace_log_loaded, on_record_written};
    struct trace_history *self = history_of(broker_feature_of(topic, &broker_feature_history));
    if (!topic->name.is_persistent || topic->state == BROKER_TOPIC_CLOSING) return;
    uint64_t retention_ms = trace_history_retention_ms(topic);
    if (!retention_ms) {
        if (self) history_stop(self);
        return trace_log_delete(topic, log_kind);
    }
    if (!self) {
        self = RT_NEW(struct trace_history);
        broker_feature_add(topic, &self->feature, &broker_feature_history);
        rt_timer_init(&self->timer, topic->loop, timer_fire, "broker.history");
    }
    self->retention_ms = retention_ms;
    self->sample = broker_queue_number(topic, NULL, BROKER_QUEUE_TRACE_SAMPLE, 1);
    if (self->log) return;
    self->opened_ms = now_ms_of(self);
    self->opened_at = newest_position_of(self);
    self->log = trace_log_open(&self->feature, log_kind, &log_events);
}

static void on_periodic_check(struct broker_feature *feature) {
    struct trace_history *self = history_of(feature);
    if (!self->log || !self->log->is_loaded) return;
    unsampled_trim(self);
    if (!self->log->is_writing) chapters_trim(self);
    write_next(self);
}

static void history_finish(struct trace_history *self) {
    bool has_grown = broker_position_compare(newest_position_of(self), self->opened_at) > 0;
    if (!self->has_written && !has_unwritten(self) && !has_grown) return history_stop(self);
    if (!self->log->is_loaded) {
        trace_log_write_loss(self->log);
    } else {
        struct rt_buf record = {0};
        // No clean close is claimed if a write's result is still unknown.
        record_build(self, !self->writing.size, &record);
        trace_log_write_last_body(self->log, rt_buf_bytes(&record));
        rt_buf_fini(&record);
    }
    history_stop(self);
}

// Returns whether closing has to wait. Entries in flight are still stored when the topic closes,
// and a log that is being loaded takes no events yet.
static bool must_delay_close(const struct trace_history *self) {
    struct managed_stats stats;
    if (self->log->is_failing || self->closing_ms >= CLOSE_WAIT_MS) return false;
    managed_ledger_stats(self->feature.topic->log, &stats);
    return stats.pending_adds || (!self->log->is_loaded && has_unwritten(self));
}

static void closing_fire(struct rt_timer *timer) {
    struct trace_history *self = rt_container_of(timer, struct trace_history, closing);
    self->closing_ms += CLOSE_POLL_MS;
    if (must_delay_close(self)) return rt_timer_after(timer, CLOSE_POLL_MS * RT_NS_PER_MS);
    history_finish(self);
    broker_topic_drop(self->feature.topic);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct trace_history *self = history_of(feature);
    if (!self->log || deletes) return history_stop(self);
    if (!must_delay_close(self)) return history_finish(self);
    broker_topic_hold(feature->topic);
    rt_timer_init(&self->closing, feature->topic->loop, closing_fire, "broker.history_close");
    rt_timer_after(&self->closing, CLOSE_POLL_MS * RT_NS_PER_MS);
}

static void destroy(struct broker_feature *feature) {
    rt_free(history_of(feature));
}

static void add_stats(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *statistics) {
    const struct trace_history *self = history_of(feature);
    if (!subscription && self->log)
        broker_stat_add(statistics, BROKER_STAT_TRACE_DROPPED, self->dropped_count);
}

const struct broker_feature_kind broker_feature_history = {
    .name = "history",
    .publish_bytes = sizeof(uint64_t),
    .on_settings_change = on_settings_change,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_periodic_check = on_periodic_check,
    .check_publish = check_publish,
    .on_append_done = on_append_done,
    .on_entry_event = on_entry_event,
    .add_stats = add_stats,
};
