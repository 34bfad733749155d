// Offsets as a feature of topics: how a topic gets them, stamps, and trimming.
#include "broker/features/offsets/offsets.h"

#include <assert.h>

#include "broker/forms/offset_stamp.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/chunk_ranges.h"
#include "broker/features/offsets/jumps.h"
#include "broker/features/offsets/leap.h"
#include "broker/features/offsets/log_start.h"
#include "broker/features/offsets/paged.h"
#include "broker/features/offsets/record.h"
#include "broker/features/offsets/survey.h"
#include "broker/features/offsets/timestamp_bound.h"
#include "broker/storage/log/managed_rollover.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/managed_trim.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/properties.h"
#include "broker/topic/queue_topic.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum {
    // A log up to this size is counted at once, so that its first offset is 0.
    SMALL_BYTES_MAX = 64 << 20,
    SMALL_ENTRIES_MAX = 200000,
    SMALL_OFFLOADED_MAX_MS = 5000,  // and only for this long, if it has offloaded ledgers
    // Publishes wait while at most this many of the newest entries are counted.
    CATCH_UP_ENTRIES_MAX = 10000,
    CATCH_UP_ROUNDS_MAX = 16,  // or after this many rounds, if producers outrun the count
    PROGRESS_SAVE_MS = 2000,   // of a long count, so that the next owner need not repeat it
    // Polled because no hook runs at the end of a trim, or of an append that is no publish.
    DRAIN_POLL_MS = 5,
    REFINE_MS = 10000  // after a page could not be read
};

struct publish_note {
    int64_t timestamp;
    uint8_t window;
    bool has_stamp;
    // A published marker, which is one of replication. With an offset it would count as lag, since
    // clients commit only the offset behind a record.
    bool takes_none;
    struct broker_tied_chunk chunk;
};

static struct broker_offsets *offsets_of(const struct broker_feature *feature) {
    return rt_container_of(feature, struct broker_offsets, feature);
}

static bool is_shadow(const struct broker_offsets *self) {
    return managed_ledger_is_shadow(self->feature.topic->log);
}

static void advance_soon(struct broker_offsets *self) {
    if (self->feature.topic->state != BROKER_TOPIC_CLOSING && !rt_timer_is_armed(&self->timer))
        rt_timer_after(&self->timer, 0);
}

static bool is_offloaded(const struct broker_offsets *self, int64_t ledger) {
    const struct managed_ledger *log = self->feature.topic->log;
    const struct proto_ml_ledger *row = managed_ledger_row(log, ledger);
    return !is_shadow(self) &&
           (row ? row->offload.complete : managed_ledger_page(log, ledger) != NULL);
}

// THE FIRST OFFSET

static bool is_log_small(const struct broker_topic *topic) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    return !managed_ledger_directory(topic->log)->count &&
           managed_ledger_bytes_behind(topic->log, 0) <= SMALL_BYTES_MAX &&
           broker_ledger_list_last(spans) - broker_ledger_list_first(spans) <= SMALL_ENTRIES_MAX;
}

// During the topic's load, only the names of its cursors are known.
static bool may_have_compacted_ledger(const struct broker_topic *topic) {
    if (topic->state == BROKER_TOPIC_LOADING) {
        const struct meta_record_op *cursors = &topic->loading->record;
        for (size_t i = 0; i < cursors->name_count; i++) {
            if (rt_bytes_equal(cursors->names[i], RT_BYTES_LITERAL(BROKER_COMPACTION_CURSOR)))
                return true;
        }
    }
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_compaction);
    if (!feature) return false;
    const struct broker_compaction *compaction =
        rt_container_of(feature, struct broker_compaction, feature);
    return compaction->named >= 0 || compaction->run;
}

// New entries get their stamps at once, and the present ones are counted backwards.
static void origin_set_at_log_end(struct broker_offsets *self) {
    const struct broker_topic *topic = self->feature.topic;
    struct broker_offset_point end = {broker_ledger_list_last(broker_offsets_spans(self)),
                                      BROKER_OFFSETS_WIDE_GAP};
    // Adds the floor, since the history lost in a restore may have used the same origin, and given
    // out offsets after it.
    end.offset += broker_leap_floor(topic);
    broker_segments_fini(&self->segments);
    self->segments.end = end;
}

// Messages that only a compacted ledger still has need offsets below those of the log.
static bool should_count_from_zero(const struct broker_topic *topic) {
    return is_log_small(topic) && !may_have_compacted_ledger(topic);
}

static void counting_origin_choose(struct broker_offsets *self) {
    const struct broker_topic *topic = self->feature.topic;
    const struct broker_ledger_list *spans = broker_offsets_spans(self);
    if (should_count_from_zero(topic))
        self->segments.end = (struct broker_offset_point){broker_ledger_list_first(spans), 0};
    else
        origin_set_at_log_end(self);
    self->has_origin = self->is_unrecorded = true;
}

// Abandons the count from 0. That is safe: no save has begun, so no client or shadow topic knows
// its offsets.
static void on_counting_timeout(struct rt_timer *timer) {
    struct broker_offsets *self = rt_container_of(timer, struct broker_offsets, timeout);
    rt_log_warn("broker", "offloaded messages are slow to read, and are counted backwards topic=%s",
                self->feature.topic->full);
    broker_offsets_count_abandon(self);
    origin_set_at_log_end(self);
    rt_timer_after(&self->timer, 0);
}

// STEPS: count the entries after the last segment, record the result, begin to stamp, and count the
// entries before the first segment.

static void held_publishes_resume(struct broker_offsets *self) {
    if (!self->holds_publishes) return;
    self->holds_publishes = false;
    broker_topic_resume(self->feature.topic);
}

// The caller holds the topic, too.
static void topic_load_hold_release(struct broker_offsets *self) {
    if (!self->holds_load) return;
    self->holds_load = false;
    broker_topic_drop(self->feature.topic);
}

// Pulsar's clients go on meanwhile, and their entries are counted later.
static void failure_retry(struct broker_offsets *self, const char *what, rt_err err) {
    const struct broker_topic *topic = self->feature.topic;
    if (topic->state == BROKER_TOPIC_CLOSING) return;
    if (err != self->last_err)
        rt_log_warn("broker", "offsets could not be %s topic=%s err=%s", what, topic->full,
                    rt_err_name(err));
    self->last_err = err;
    rt_timer_retry(&self->timer, RT_RETRY_NORMAL);
    held_publishes_resume(self);
    topic_load_hold_release(self);
}

static void on_entries_counted(struct broker_offsets *self, rt_err err) {
    struct broker_topic *topic = self->feature.topic;
    if (err == RT_EAGAIN && topic->state == BROKER_TOPIC_LOADING)
        return topic_load_hold_release(self);
    if (err) return failure_retry(self, "counted", err);
    advance_soon(self);
    if (topic->state != BROKER_TOPIC_READY || rt_timer_is_armed(&self->timeout)) return;
    if (rt_loop_now(topic->loop) - self->saved_ns >= PROGRESS_SAVE_MS * RT_NS_PER_MS)
        self->wants_save = true;
    if (!self->is_known) return;
    self->wants_save |= !broker_offsets_lack_start(self);
    broker_topic_wake(topic);
}

static void on_offsets_saved(struct broker_offsets_save *save, rt_err err) {
    struct broker_offsets *self = save->offsets;
    self->save = NULL;
    rt_free(save);
    if (err) return failure_retry(self, "stored", err);
    self->is_unrecorded = false;
    self->wants_save = self->unnoted.is_unsaved;  // a search has ended during the save
    if (self->trims_after_save) broker_topic_trim(self->feature.topic);
    self->trims_after_save = false;
    advance_soon(self);
}

static void save_start(struct broker_offsets *self) {
    held_publishes_resume(self);  // they never wait for the metadata service
    rt_timer_cancel(&self->timeout);
    self->save = RT_NEW(struct broker_offsets_save);
    self->save->done = on_offsets_saved;
    self->unnoted.is_unsaved = false;
    self->saved_ns = rt_loop_now(self->feature.topic->loop);
    broker_offsets_save_start(self, self->save);
}

static void offset_stamping_begin(struct broker_offsets *self) {
    struct broker_topic *topic = self->feature.topic;
    self->is_known = true;
    self->holds_publishes = false;
    self->floor = broker_leap_floor(topic);
    self->next = self->segments.end.offset;
    advance_soon(self);
    if (topic->state != BROKER_TOPIC_READY) return topic_load_hold_release(self);
    broker_topic_admit(topic);
    broker_topic_resume(topic);
    broker_topic_wake(topic);
}

// Entries after the last segment are trimmed only by a truncation, or by the source of a shadow
// topic. Clients may know their offsets, so a gap is left.
static void trimmed_entries_skip(struct broker_offsets *self) {
    uint64_t first = broker_ledger_list_first(broker_offsets_spans(self));
    broker_offsets_forget_trimmed(self);
    if (self->segments.end.ordinal >= first) return;
    self->segments.end.ordinal = first;
    if (is_shadow(self) || !broker_offsets_are_recorded(self->feature.topic)) return;
    self->segments.end.offset += BROKER_OFFSETS_WIDE_GAP;
    self->is_unrecorded = true;
}

// If the entries are offloaded, only clients that need offsets wait for the count.
static void newer_entries_count_start(struct broker_offsets *self) {
    const struct broker_topic *topic = self->feature.topic;
    uint64_t next = self->segments.end.ordinal + 1;
    if (!is_offloaded(self, broker_position_of(broker_offsets_spans(self), next).ledger))
        return broker_offsets_count_newer(self, on_entries_counted);
    if (topic->state == BROKER_TOPIC_LOADING) return topic_load_hold_release(self);
    if (!self->saved_ns && !broker_offsets_are_recorded(topic) &&
        !rt_timer_is_armed(&self->timeout))
        rt_timer_after(&self->timeout, SMALL_OFFLOADED_MAX_MS * RT_NS_PER_MS);
    broker_offsets_count_newer(self, on_entries_counted);
    held_publishes_resume(self);
}

static void counting_catch_up(struct broker_offsets *self) {
    const struct broker_topic *topic = self->feature.topic;
    uint64_t last = broker_ledger_list_last(broker_offsets_spans(self));
    trimmed_entries_skip(self);
    uint64_t known = self->segments.end.ordinal;
    if (self->wants_save && !self->holds_publishes) return save_start(self);
    if (known < self->survey_goal) return newer_entries_count_start(self);
    if (self->is_unrecorded) return save_start(self);
    struct managed_stats log;
    managed_ledger_stats(topic->log, &log);
    if (known == last && !log.pending_adds) return offset_stamping_begin(self);
    self->holds_publishes |=
        last - known <= CATCH_UP_ENTRIES_MAX || ++self->survey_rounds > CATCH_UP_ROUNDS_MAX;
    self->survey_goal = last;
    rt_timer_after(&self->timer, known == last ? DRAIN_POLL_MS * RT_NS_PER_MS : 0);
}

// A shadow topic learns the offsets from the entries of its source, and stores nothing.
static void shadow_source_follow(struct broker_offsets *self) {
    trimmed_entries_skip(self);
    if (!self->is_known && self->segments.end.ordinal >= self->survey_goal)
        offset_stamping_begin(self);
    else if (self->is_known && broker_offsets_lack_start(self))
        broker_offsets_count_older(self, on_entries_counted);
    else if (self->segments.end.ordinal < broker_ledger_list_last(broker_offsets_spans(self)))
        broker_offsets_count_newer(self, on_entries_counted);
}

static void on_page_done(void *context, rt_err err) {
    struct broker_offsets *self = context;
    self->is_at_page = false;
    if (err) return failure_retry(self, "read from or stored in a page", err);
    advance_soon(self);
}

// After an error the next trim retries. Meanwhile the summary provides the page's bounds. Only
// readers of the page's entries need more, and they get the error themselves.
static void on_summary_refined(void *context, rt_err err) {
    struct broker_offsets *self = context;
    if (err) self->refine_ns = rt_loop_now(self->feature.topic->loop) + REFINE_MS * RT_NS_PER_MS;
    on_page_done(self, RT_OK);
}

// Returns whether it has begun to read or write a page of ledgers.
static bool page_work_start(struct broker_offsets *self) {
    const bool may_refine = rt_loop_now(self->feature.topic->loop) >= self->refine_ns;
    const struct broker_segment *summary =
        may_refine ? broker_offsets_next_summary_to_refine(self) : NULL;
    if (summary) broker_offsets_refine_summary(self, summary, on_summary_refined, self);
    bool may_write = self->is_known && !self->wants_save && !is_shadow(self);
    self->is_at_page = summary || (may_write && broker_offsets_page_save(self, on_page_done));
    return self->is_at_page;
}

static void offsets_advance(struct broker_offsets *self) {
    const struct broker_topic *topic = self->feature.topic;
    if (self->survey || self->save || self->is_at_page) return;
    if (!self->has_origin && is_shadow(self)) broker_offsets_record_read(self);
    if (!self->has_origin) return topic_load_hold_release(self);
    if (topic->state == BROKER_TOPIC_LOADING && !self->holds_load) return;
    if (page_work_start(self)) return;
    if (is_shadow(self)) return shadow_source_follow(self);
    // Waits for the trim: the first count must not include a ledger that is being dropped
    // (thinning.h).
    if (topic->trimming && !broker_offsets_are_recorded(topic))
        return rt_timer_after(&self->timer, DRAIN_POLL_MS * RT_NS_PER_MS);
    if (!self->is_known) return counting_catch_up(self);
    if (self->wants_save) return save_start(self);
    if (broker_offsets_lack_start(self)) broker_offsets_count_older(self, on_entries_counted);
}

static void on_timer(struct rt_timer *timer) {
    struct broker_offsets *self = rt_container_of(timer, struct broker_offsets, timer);
    struct broker_topic *topic = self->feature.topic;
    broker_topic_hold(topic);
    offsets_advance(self);
    broker_topic_drop(topic);
}

// BEGINNING AND ENDING

static struct broker_offsets *offsets_add(struct broker_topic *topic) {
    struct broker_offsets *self = RT_NEW(struct broker_offsets);
    broker_feature_add(topic, &self->feature, &broker_feature_offsets);
    rt_list_init(&self->queries);
    rt_timer_init(&self->timer, topic->loop, on_timer, "broker.offsets");
    rt_timer_init(&self->timeout, topic->loop, on_counting_timeout, "broker.offsets_timeout");
    self->saved_ledger = self->stored_ledger = self->stored_timestamp = -1;
    self->began_ms = (int64_t)broker_stats_now_ms(topic->topics);
    self->noted_from = INT64_MAX;
    self->survey_goal = broker_ledger_list_last(broker_offsets_spans(self));
    if (broker_offsets_are_recorded(topic))
        broker_offsets_record_read(self);
    else if (!is_shadow(self))
        counting_origin_choose(self);
    if (!is_shadow(self) && !broker_topic_is_internal(&topic->name))
        broker_topic_set_offsets_mark(topic);
    advance_soon(self);
    return self;
}

static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    (void)has_cursor;  // it has none
    if (managed_ledger_is_shadow(topic->log)) return;
    struct broker_offsets *self = broker_offsets_of(topic);
    if (!self && !broker_offsets_are_recorded(topic) && !broker_topic_is_read_by_offset(topic))
        return;
    if (!self) self = offsets_add(topic);
    self->holds_load = true;
    broker_topic_hold(topic);
}

static void on_settings_change(struct broker_topic *topic) {
    struct broker_offsets *self = broker_offsets_of(topic);
    if (self)
        advance_soon(self);
    else if (broker_topic_is_read_by_offset(topic))
        (void)offsets_add(topic);
}

bool broker_offsets_require(struct broker_topic *topic) {
    struct broker_offsets *self = broker_offsets_of(topic);
    assert(topic->name.is_persistent);
    return (self ? self : offsets_add(topic))->is_known;
}

void broker_offsets_on_offload(struct broker_topic *topic) {
    struct broker_offsets *self = broker_offsets_of(topic);
    if (!self || !self->is_known || !is_offloaded(self, self->saved_ledger)) return;
    self->wants_save = true;
    advance_soon(self);
}

static void on_dispatch_wake(struct broker_feature *feature) {
    struct broker_offsets *self = offsets_of(feature);
    if (is_shadow(self)) advance_soon(self);
    rt_list_each (node, &self->queries)
        rt_flush_later(feature->topic->loop,
                       &rt_container_of(node, struct broker_offsets_waiter, link)->step);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    (void)deletes;
    rt_timer_cancel(&offsets_of(feature)->timer);
    rt_timer_cancel(&offsets_of(feature)->timeout);
    on_dispatch_wake(feature);
}

static void destroy(struct broker_feature *feature) {
    struct broker_offsets *self = offsets_of(feature);
    assert(!self->survey && !self->save && rt_list_is_empty(&self->queries));
    broker_segments_fini(&self->segments);
    rt_buf_fini(&self->jumps);
    broker_chunk_ranges_free(self);
    rt_free(self->probes);
    rt_free(self);
}

// STAMPS

static struct broker_tied_chunk earlier_pending_chunk_of(const struct broker_feature *feature,
                                                         struct broker_publish *publish) {
    const uint32_t key = broker_tied_chunk_of(publish->facts).key;
    const struct rt_list *all = &publish->producer->publishes;
    struct broker_tied_chunk found = {0};
    for (struct rt_list *at = all->prev; at != all && !found.is_first; at = at->prev) {
        const struct publish_note *note =
            broker_publish_note(feature, rt_container_of(at, struct broker_publish, link));
        if (note->has_stamp && note->chunk.key == key) found = note->chunk;
    }
    return found;
}

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    (void)entry;
    if (offsets_of(feature)->holds_publishes) return BROKER_PUBLISH_WAIT;
    if (publish->facts->messages > BROKER_ENTRY_OFFSETS_MAX) {
        publish->refusal =
            (struct broker_refusal){BROKER_REASON_NOT_ALLOWED, "The batch has too many messages"};
        return BROKER_PUBLISH_REJECT;
    }
    if (!publish->facts->is_chunk || is_shadow(offsets_of(feature))) return BROKER_PUBLISH_CONTINUE;
    return broker_chunk_ranges_check_publish(offsets_of(feature), publish,
                                             earlier_pending_chunk_of(feature, publish));
}

static struct broker_offset_stamp stamp_assign(struct broker_offsets *self, uint32_t count) {
    if (count && self->next < self->floor) self->next = self->floor;
    struct broker_offset_stamp stamp = {self->next, self->stored_timestamp, !count,
                                        self->has_stamped_chunk,
                                        broker_chunk_ranges_await_replicated(self)};
    for (unsigned i = 0; i < 2; i++) {
        const struct broker_timestamp_window *window = &self->windows[i];
        if (window->count && window->timestamp > stamp.timestamp_bound)
            stamp.timestamp_bound = window->timestamp;
    }
    self->next += count;
    return stamp;
}

static void before_append(struct broker_feature *feature, struct broker_publish *publish,
                          struct broker_append *append) {
    struct broker_offsets *self = offsets_of(feature);
    struct publish_note *note = broker_publish_note(feature, publish);
    if (!self->is_known) return;
    if (!self->windows[!self->window].count) self->window = !self->window;
    *note = (struct publish_note){broker_timestamp_bound(publish), (uint8_t)self->window, true,
                                  publish->facts->is_marker, broker_tied_chunk_of_publish(publish)};
    if (note->chunk.key) self->has_stamped_chunk = true;
    if (note->chunk.is_copy) self->copy_end = self->next + 1;
    struct broker_timestamp_window *window = &self->windows[self->window];
    if (!window->count++ || note->timestamp > window->timestamp)
        window->timestamp = note->timestamp;
    struct broker_offset_stamp stamp =
        stamp_assign(self, note->takes_none ? 0 : publish->facts->messages);
    publish->offset = stamp.offset;
    broker_offset_stamp_write(&stamp, &append->metadata);
}

static void on_entry_stored(struct broker_offsets *self, int64_t offset,
                            struct broker_segment entry) {
    const bool has_jumped = broker_jumps_record(self, offset);
    if (entry.ledger != self->stored_ledger || entry.timestamp_bound > self->stored_timestamp)
        self->stored_timestamp = entry.timestamp_bound;
    self->stored_ledger = entry.ledger;
    broker_segments_extend(&self->segments, entry, false);
    if (entry.ledger == self->saved_ledger && !has_jumped) return;
    self->wants_save = true;
    if (!self->save && !self->survey) advance_soon(self);
}

// An append that has failed may still be found by the next owner, so its offsets stay unused.
static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    struct broker_offsets *self = offsets_of(feature);
    struct publish_note *note = broker_publish_note(feature, publish);
    if (!note->has_stamp) return;
    note->has_stamp = false;
    self->windows[note->window].count--;
    if (!publish->is_appended) self->next = publish->offset;
    if (err) return;
    if (note->chunk.key) broker_chunk_ranges_record(self, note->chunk, publish->add.ordinal);
    int64_t end = publish->offset + (note->takes_none ? 0 : publish->stored.messages);
    on_entry_stored(self, publish->offset,
                    (struct broker_segment){.ledger = publish->add.position.ledger,
                                            .end = {publish->add.ordinal, end},
                                            .timestamp_bound = note->timestamp});
}

int64_t broker_offsets_stamp_marker(struct broker_topic *topic, struct rt_buf *entry) {
    struct broker_offsets *self = broker_offsets_of(topic);
    struct rt_buf stamped = {0};
    if (!self || !self->is_known) return -1;
    struct broker_offset_stamp stamp = stamp_assign(self, 1);
    broker_offset_stamp_insert(&stamp, rt_buf_bytes(entry), &stamped);
    rt_buf_fini(entry);
    *entry = stamped;
    return stamp.offset + 1;
}

void broker_offsets_marker_stored(struct broker_topic *topic, int64_t end, uint64_t ordinal) {
    struct broker_offsets *self = broker_offsets_of(topic);
    if (!self || end < 0) return;
    int64_t ledger = broker_position_of(broker_offsets_spans(self), ordinal).ledger;
    on_entry_stored(
        self, end - 1,
        (struct broker_segment){.ledger = ledger, .end = {ordinal, end}, .timestamp_bound = -1});
}

// TRIMMING

// Returns the ordinal up to which the timestamps of all records are older than the retention; 0:
// none. A compacted ledger ages by publish times, and its values must not outlive newer ones.
static uint64_t last_expired(const struct broker_offsets *self) {
    const struct broker_topic *topic = self->feature.topic;
    const struct broker_log_configs configs = broker_topic_log_configs(topic);
    if (!configs.retains_by_timestamps || configs.compacts ||
        broker_compaction_replaces_log(topic) || broker_topic_is_queue(topic) ||
        !broker_topic_is_read_by_offset(topic) || is_shadow(self) || !self->is_known ||
        broker_offsets_lack_start(self))
        return 0;
    const int64_t retention_ms = broker_topic_retention(topic).ms;
    const int64_t now_ms = (int64_t)broker_stats_now_ms(topic->topics);
    uint64_t last = 0;
    for (size_t i = 0; retention_ms >= 0 && i < self->segments.count; i++) {
        const struct broker_segment *segment = &self->segments.items[i];
        // Entries without a stamp never expire by timestamp: they come from other protocols, or are
        // lost.
        if (segment->is_counted || segment->timestamp_bound <= 0 ||
            now_ms - segment->timestamp_bound <= retention_ms)
            break;
        last = segment->end.ordinal;
    }
    return last;
}

// Closes the current ledger if it has expired, since only closed ledgers are deleted. One that a
// cursor still needs is left open.
static void expired_ledger_close(const struct broker_offsets *self, uint64_t consumed) {
    const uint64_t end = self->segments.end.ordinal;
    if (self->segments.count && consumed >= end && last_expired(self) == end &&
        !broker_offsets_end_is_closed(self))
        managed_ledger_roll(self->feature.topic->log);
}

static bool is_expired(const struct broker_topic *topic, const struct broker_ledger_span *span) {
    const struct proto_ml_ledger *row = managed_ledger_row(topic->log, span->ledger);
    const struct broker_page *page = managed_ledger_page(topic->log, span->ledger);
    if (!row && !page) return true;
    const struct broker_retention retention = broker_topic_retention(topic);
    const int64_t closed_ms = row ? row->closed_ms : page->first_closed_ms;
    const int64_t age_ms = closed_ms ? (int64_t)broker_stats_now_ms(topic->topics) - closed_ms : 0;
    const uint64_t left = managed_ledger_bytes_behind(topic->log, span->before + span->entries);
    return !managed_retention_keeps(retention.ms, retention.bytes, age_ms, (int64_t)left);
}

// Returns the ordinal, at most `most`, up to which retention keeps no ledger.
static uint64_t last_unretained_ordinal(const struct broker_offsets *self, uint64_t most) {
    const struct broker_ledger_list *spans = broker_offsets_spans(self);
    const uint64_t expired = last_expired(self);
    for (size_t i = 0; i < spans->count && broker_ledger_list_at(spans, i)->before < most; i++) {
        const struct broker_ledger_span *span = broker_ledger_list_at(spans, i);
        if (span->before + span->entries > expired && !is_expired(self->feature.topic, span))
            return span->before;
    }
    return most;
}

// Reads unnoted entries (chunk_ranges.h) only if they alone keep a ledger from being deleted.
static void unrecorded_chunks_search(struct broker_offsets *self, uint64_t consumed) {
    const uint64_t start = broker_segments_last_below(&self->segments, self->deleted_below);
    const uint64_t first = broker_ledger_list_first(broker_offsets_spans(self));
    const bool cursor_decides =
        consumed < self->unnoted.last &&
        (consumed < start || last_unretained_ordinal(self, first + 1) > first);
    broker_chunk_ranges_search(self, cursor_decides ? consumed : start);
    if (!self->unnoted.is_unsaved) return;
    self->wants_save = true;  // or each load would begin the wait for more chunks anew
    advance_soon(self);
}

static bool offsets_limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    struct broker_offsets *self = offsets_of(feature);
    broker_offsets_forget_trimmed(self);
    if (broker_offsets_next_summary_to_refine(self)) advance_soon(self);
    if (self->is_known && !is_shadow(self)) unrecorded_chunks_search(self, *consumed);
    const uint64_t unretained = self->ranges ? last_unretained_ordinal(self, *consumed) : *consumed;
    *consumed = broker_chunk_ranges_trim(self, *consumed, unretained);
    expired_ledger_close(self, *consumed);
    if (is_shadow(self) || *consumed <= self->trimmable) return true;
    *consumed = self->trimmable;
    if (!self->is_known || self->trims_after_save) return true;
    struct proto_ml_position end =
        broker_position_of(broker_offsets_spans(self), self->segments.end.ordinal);
    if (end.ledger == self->saved_ledger && !broker_offsets_end_is_closed(self)) return true;
    self->wants_save = self->trims_after_save = true;
    advance_soon(self);
    return false;
}

static uint64_t offsets_last_discardable_entry(const struct broker_feature *feature) {
    const struct broker_offsets *self = offsets_of(feature);
    const uint64_t below = broker_segments_last_below(&self->segments, self->deleted_below);
    const uint64_t deleted = broker_chunk_ranges_limit(self, below), expired = last_expired(self);
    return deleted > expired ? deleted : expired;
}

struct truncation_save {
    struct broker_offsets_save save;
    struct managed_op *op;
    managed_op_done_fn *done;
};

static void on_truncation_saved(struct broker_offsets_save *save, rt_err err) {
    struct truncation_save *truncation = rt_container_of(save, struct truncation_save, save);
    truncation->done(truncation->op, err);
    rt_free(truncation);
}

static bool offsets_save_before_truncate(struct broker_feature *feature, struct managed_op *op,
                                         managed_op_done_fn *done) {
    struct broker_offsets *self = offsets_of(feature);
    if (!self->is_known || is_shadow(self)) return false;
    struct truncation_save *truncation = RT_NEW(struct truncation_save);
    *truncation = (struct truncation_save){
        .save = {.releases_all = true, .done = on_truncation_saved}, .op = op, .done = done};
    // Raises the log start too: the compacted ledger stays, and would bring back values that the
    // log had replaced.
    if (broker_compaction_replaces_log(feature->topic) ||
        broker_topic_log_configs(feature->topic).compacts)
        truncation->save.deleted_below = self->segments.end.offset;
    broker_offsets_save_start(self, &truncation->save);
    return true;
}

const struct broker_feature_kind broker_feature_offsets = {
    .name = "offsets",
    .publish_bytes = sizeof(struct publish_note),
    .on_topic_load = on_topic_load,
    .on_settings_change = on_settings_change,
    .on_subscription_open = broker_log_start_on_subscription_open,
    .on_cursor_reset = broker_offsets_bind_to_start,
    .filter_entry = broker_log_start_filter_entry,
    .filters_compacted = true,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .last_discardable_entry = offsets_last_discardable_entry,
    .limit_trim = offsets_limit_trim,
    .save_before_truncate = offsets_save_before_truncate,
    .check_publish = check_publish,
    .before_append = before_append,
    .on_append_done = on_append_done,
    .on_dispatch_wake = on_dispatch_wake,
};
