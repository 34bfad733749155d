#include "broker/features/idempotence/idempotence.h"

#include <assert.h>

#include "broker/forms/form.h"
#include "broker/forms/offset_stamp.h"
#include "broker/features/offsets/offsets.h"
#include "broker/storage/log/cursor.h"
#include "broker/storage/log/managed_rollover.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum {
    // A snapshot is due after this much, which bounds the replay after a crash. A large table waits
    // for more entries, so that snapshots take a bounded share of the work.
    SNAPSHOT_BYTES = 16 << 20,
    SNAPSHOT_ENTRIES = 5000,
    SNAPSHOT_ENTRIES_PER_PRODUCER = 4,
    // A quiet topic takes a snapshot when retention is checked, after this many bytes or this long.
    QUIET_BYTES = 256 << 10,
    QUIET_MS = 3600 * 1000
};

static const char cursor_name[] = "geminga.producers";

// OFF -> OPENING -> REPLAYING -> ON, and back to OFF when the cursor closes or cannot be opened.
enum state { STATE_OFF, STATE_OPENING, STATE_REPLAYING, STATE_ON };

struct idempotence {
    struct broker_feature feature;
    enum state state;
    struct broker_idempotents table;
    struct rt_charge charge;  // for the table and its snapshot
    struct managed_cursor *cursor;
    // Ordinals of the last entry that the table, the last snapshot and the stored snapshot include.
    uint64_t known, saved, kept;
    uint64_t replay_end;  // no later entry is of an idempotent producer until the replay has ended
    uint64_t unsaved_bytes, saved_ms;
    unsigned pending;         // batches that are being stored
    struct keeping *keeping;  // the snapshot that is being stored; NULL: none
    struct rt_timer timer;    // repeats a read, or resumes the batches that wait
    struct rt_task closed;
    bool
        has_failed;  // the last step of the recovery has, so batches are refused instead of waiting
    bool has_undecided;
    bool trims_when_kept, is_trimming;
};

static struct idempotence *idempotence_of(const struct broker_feature *feature) {
    return rt_container_of(feature, struct idempotence, feature);
}

static const struct broker_ledger_list *ledger_list_of(const struct idempotence *self) {
    return managed_ledger_spans(self->feature.topic->log);
}

static uint64_t now_ms(const struct idempotence *self) {
    return broker_stats_now_ms(self->feature.topic->topics);
}

// Returns false if the entry is of no producer that this table follows.
static bool batch_read(const struct broker_entry_facts *facts, struct broker_sequenced *batch) {
    if (facts->is_replicated) return false;
    const struct broker_form_summary summary = broker_form_summarize(&facts->parts);
    *batch = (struct broker_sequenced){
        .producer_id = summary.producer_id,
        .epoch = summary.producer_epoch,
        .has_txn = facts->has_txn,
        .txn = facts->txn,
        .range = {summary.base_sequence, summary.count, -1, summary.max_timestamp}};
    return summary.producer_id >= 0;
}

// SNAPSHOTS

struct keeping {
    struct managed_op op;
    struct idempotence *owner;
    uint64_t ordinal;
};

// Gives the table to the cursor, which stores it soon.
static void snapshot_take(struct idempotence *self) {
    struct rt_arena arena = {0};
    size_t count;
    // Markers of transactions reach the log without a publish.
    if (self->state == STATE_ON && !self->pending)
        self->known = broker_ledger_list_last(ledger_list_of(self));
    if (self->saved == self->known) return;
    const struct proto_ml_number *numbers = broker_idempotents_save(&self->table, &arena, &count);
    (void)managed_cursor_ack_upto(self->cursor, self->known);  // false after a truncation
    managed_cursor_set_position_properties(self->cursor, numbers, count);
    rt_arena_fini(&arena);
    self->saved = self->known;
    self->saved_ms = now_ms(self);
    self->unsaved_bytes = 0;
}

static void on_cursor_flushed(struct managed_op *op, rt_err err) {
    struct keeping *keeping = rt_container_of(op, struct keeping, op);
    struct idempotence *self = keeping->owner;
    if (!err) self->kept = keeping->ordinal;
    self->keeping = NULL;
    rt_free(keeping);
    self->is_trimming = !err && self->trims_when_kept;
    if (self->is_trimming) broker_topic_trim(self->feature.topic);
    self->is_trimming = self->trims_when_kept = false;
}

static void snapshot_store(struct idempotence *self) {
    if (self->keeping) return;
    snapshot_take(self);
    self->keeping = RT_NEW(struct keeping);
    self->keeping->owner = self;
    self->keeping->ordinal = self->saved;
    managed_cursor_flush(self->cursor, &self->keeping->op, on_cursor_flushed);
}

// The first snapshot costs a ledger, so a quiet partition takes one only if it lets something be
// trimmed.
static bool is_snapshot_useful(const struct idempotence *self) {
    const struct broker_ledger_list *spans = ledger_list_of(self);
    if (self->unsaved_bytes >= QUIET_BYTES || now_ms(self) - self->saved_ms >= QUIET_MS)
        return true;
    return !spans->count || self->kept < broker_ledger_list_at(spans, spans->count - 1)->before ||
           self->kept < broker_topic_last_discarded(self->feature.topic);
}

static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    struct idempotence *self = idempotence_of(feature);
    if (self->state == STATE_OFF) return true;
    bool is_behind = self->kept < broker_ledger_list_last(ledger_list_of(self));
    if (self->state == STATE_ON && is_behind && !self->is_trimming && is_snapshot_useful(self)) {
        self->trims_when_kept = self->kept < *consumed;
        snapshot_store(self);
    }
    if (self->kept < *consumed) *consumed = self->kept;
    return true;
}

static bool save_before_truncate(struct broker_feature *feature, struct managed_op *op,
                                 managed_op_done_fn *done) {
    struct idempotence *self = idempotence_of(feature);
    if (!self->cursor) return false;
    if (self->state == STATE_REPLAYING) {  // the rest of the replay is about to be removed
        broker_idempotents_clear(&self->table);
        self->known = self->replay_end;
    }
    snapshot_take(self);
    managed_cursor_flush(self->cursor, op, done);
    return true;
}

// MEMORY. When the tenant's share is full, producers that have long given up their retries are
// forgotten. A new producer then waits, since forgetting a recent one could store duplicates.

enum { PRODUCER_BYTES = 512, FREE_PRODUCERS = 16, IDLE_MS = 15 * 60 * 1000 };

static struct rt_budget *budget_of(const struct idempotence *self) {
    return rt_state_budget(self->feature.topic->loop, self->feature.topic->account);
}

static void table_memory_charge_update(struct idempotence *self) {
    size_t bytes = broker_idempotents_count(&self->table) * PRODUCER_BYTES;
    if (bytes != self->charge.bytes) rt_charge_set(&self->charge, budget_of(self), bytes);
}

static void table_shrink(struct idempotence *self) {
    if (rt_budget_is_tight(budget_of(self)) && now_ms(self) > IDLE_MS)
        broker_idempotents_forget_idle(&self->table, now_ms(self) - IDLE_MS);
    table_memory_charge_update(self);
}

static bool table_admits(struct idempotence *self, int64_t producer_id) {
    if (broker_idempotents_count(&self->table) < FREE_PRODUCERS ||
        broker_idempotents_have(&self->table, producer_id))
        return true;
    table_shrink(self);
    return rt_charge_try_set(&self->charge, budget_of(self), self->charge.bytes + PRODUCER_BYTES);
}

static void on_periodic_check(struct broker_feature *feature) {
    struct idempotence *self = idempotence_of(feature);
    if (self->state != STATE_ON) return;
    broker_idempotents_expire(&self->table, now_ms(self));
    table_shrink(self);
}

// CLOSING

static void on_cursor_closed(struct rt_task *task) {
    broker_topic_drop(rt_container_of(task, struct idempotence, closed)->feature.topic);
}

// Batches that are stored from now on are replayed by the next owner.
static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct idempotence *self = idempotence_of(feature);
    rt_timer_cancel(&self->timer);
    if (!self->cursor) return;
    broker_topic_hold(feature->topic);
    rt_task_init(&self->closed, on_cursor_closed, "broker.idempotence_closed");
    if (deletes) {
        managed_cursor_delete(self->cursor, NULL, &self->closed);
    } else {
        snapshot_take(self);
        managed_cursor_close(self->cursor, &self->closed);
    }
    self->cursor = NULL;
    self->state = STATE_OFF;
}

static void destroy(struct broker_feature *feature) {
    struct idempotence *self = idempotence_of(feature);
    assert(self->state == STATE_OFF && !self->pending);
    broker_idempotents_clear(&self->table);
    rt_charge_end(&self->charge);
    rt_free(self->keeping);
    rt_free(self);
}

// REPLAYING the entries after the snapshot. Only batches of idempotent producers wait for the
// replay.

struct replay {
    struct managed_scan scan;
    struct idempotence *owner;
};

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct idempotence *self = rt_container_of(scan, struct replay, scan)->owner;
    struct broker_entry_facts facts;
    struct broker_offset_stamp stamp;
    if (entry->ordinal <= self->known) return;
    self->known = entry->ordinal;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) return;
    struct broker_sequenced batch;
    if (!batch_read(&facts, &batch) || !broker_offset_stamp_read(&facts.parts, &stamp)) return;
    batch.range.offset = stamp.offset;
    broker_idempotents_replay(&self->table, &batch, facts.publish_ms);
}

// Forgets all producers: the lost entries may have been of any of them, whose next batch would then
// seem out of order.
static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct idempotence *self = rt_container_of(scan, struct replay, scan)->owner;
    if (gap.cause == RT_EUNSUPPORTED) return false;
    if (gap.last <= self->known) return true;
    if (self->table.by_id)
        rt_log_warn("broker", "idempotent producers were forgotten, as entries are lost topic=%s",
                    self->feature.topic->full);
    broker_idempotents_clear(&self->table);
    self->known = gap.last;
    return true;
}

static void recovery_fail(struct idempotence *self, rt_err err) {
    if (!self->has_failed)
        rt_log_warn("broker", "idempotent producers could not be recovered topic=%s err=%s",
                    self->feature.topic->full, rt_err_name(err));
    self->has_failed = true;
    broker_topic_resume(self->feature.topic);
}

static bool is_canceled(struct managed_scan *scan) {
    return rt_container_of(scan, struct replay, scan)->owner->state != STATE_REPLAYING;
}

static void on_replay_done(struct managed_scan *scan, rt_err err) {
    struct replay *replay = rt_container_of(scan, struct replay, scan);
    struct idempotence *self = replay->owner;
    if (!err) {
        self->has_failed = false;
        self->unsaved_bytes = QUIET_BYTES;  // their ledger is closed, and may be due for trimming
        rt_timer_after(&self->timer, 0);
    } else if (!is_canceled(scan)) {
        rt_timer_retry(&self->timer, RT_RETRY_NORMAL);
        recovery_fail(self, err);
    }
    rt_free(replay);
    broker_topic_drop(self->feature.topic);
}

static void replay_continue(struct idempotence *self) {
    static const struct managed_scan_calls scan_calls = {.on_entry = on_entry,
                                                         .on_gap = on_gap,
                                                         .is_canceled = is_canceled,
                                                         .on_done = on_replay_done};
    struct broker_topic *topic = self->feature.topic;
    self->state = self->known < self->replay_end ? STATE_REPLAYING : STATE_ON;
    if (self->state == STATE_ON) {
        self->has_failed = false;
        broker_idempotents_expire(&self->table, now_ms(self));
        return broker_topic_resume(topic);
    }
    struct replay *replay = RT_NEW(struct replay);
    replay->owner = self;
    broker_topic_hold(topic);
    managed_scan_start(&replay->scan, topic->log, self->known + 1, MANAGED_SCAN_END, &scan_calls);
    managed_scan_pause(&replay->scan);  // a truncation may end the replay after any read
}

// OPENING

struct opening {
    struct managed_cursor_open open;
    struct idempotence *owner;
};

static void snapshot_load(struct idempotence *self) {
    size_t count, malformed = 0;
    const struct proto_ml_number *numbers =
        managed_cursor_position_properties(self->cursor, &count);
    for (size_t i = 0; i < count; i++)
        malformed += !broker_idempotents_load(&self->table, &numbers[i]);
    if (malformed)
        rt_log_warn("broker", "idempotent producers could not be decoded topic=%s count=%zu",
                    self->feature.topic->full, malformed);
    self->known = self->saved = self->kept = managed_cursor_acks(self->cursor)->done;
    self->saved_ms = now_ms(self);
}

static void opening_fail(struct idempotence *self, rt_err err) {
    struct broker_topic *topic = self->feature.topic;
    self->state = STATE_OFF;
    if (topic->state == BROKER_TOPIC_LOADING)
        return broker_topic_fail(topic, err, "the cursor of its idempotent producers failed");
    recovery_fail(self, err);
    self->has_failed = false;  // the next batch tries again
}

static void on_cursor_opened(struct managed_cursor_open *open, rt_err err) {
    struct opening *opening = rt_container_of(open, struct opening, open);
    struct idempotence *self = opening->owner;
    struct broker_topic *topic = self->feature.topic;
    if (err) {
        opening_fail(self, err);
    } else {
        self->cursor = open->cursor;
        snapshot_load(self);
        if (topic->state == BROKER_TOPIC_CLOSING)
            on_topic_close(&self->feature, topic->is_deleting);
        if (topic->state == BROKER_TOPIC_READY) replay_continue(self);
    }
    rt_free(opening);
    broker_topic_drop(topic);
}

static void cursor_open(struct idempotence *self) {
    struct broker_topic *topic = self->feature.topic;
    struct opening *opening = RT_NEW(struct opening);
    struct managed_cursor_options options;
    managed_cursor_options_init(&options);
    options.creates = true;
    options.start = self->replay_end = broker_ledger_list_last(ledger_list_of(self));
    options.events = &topic->events;
    opening->owner = self;
    self->state = STATE_OPENING;
    broker_topic_hold(topic);
    managed_cursor_open(topic->log, &opening->open, cursor_name, &options, on_cursor_opened);
}

static void on_timer(struct rt_timer *timer) {
    struct idempotence *self = rt_container_of(timer, struct idempotence, timer);
    self->has_undecided = false;
    if (self->state == STATE_REPLAYING) return replay_continue(self);
    broker_topic_resume(self->feature.topic);
}

static struct idempotence *idempotence_add(struct broker_topic *topic) {
    struct idempotence *self = RT_NEW(struct idempotence);
    broker_feature_add(topic, &self->feature, &broker_feature_idempotence);
    broker_idempotents_init(&self->table);
    rt_timer_init(&self->timer, topic->loop, on_timer, "broker.idempotence");
    return self;
}

static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    if (has_cursor) cursor_open(idempotence_add(topic));
}

// The replay begins when the topic is ready, so that loading does not wait for it.
static void on_settings_change(struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_idempotence);
    struct idempotence *self = feature ? idempotence_of(feature) : NULL;
    if (self && self->cursor && self->state == STATE_OPENING) replay_continue(self);
}

// PRODUCERS AND THEIR BATCHES

static void before_producer_add(struct broker_topic *topic,
                                const struct broker_producer *producer) {
    if (producer->needs_offsets && !broker_feature_of(topic, &broker_feature_idempotence))
        (void)idempotence_add(topic);
}

// Waits for offsets, since each receipt has one. A shadow topic refuses the batches anyway.
static bool is_producer_ready(struct broker_feature *feature,
                              const struct broker_producer *producer) {
    return !producer->needs_offsets || managed_ledger_is_shadow(feature->topic->log) ||
           broker_offsets_require(feature->topic);
}

static enum broker_publish_decision publish_refuse(struct broker_publish *publish,
                                                   enum broker_reason reason, const char *why) {
    publish->refusal = (struct broker_refusal){reason, why};
    return BROKER_PUBLISH_REJECT;
}

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct idempotence *self = idempotence_of(feature);
    (void)entry;
    if (!publish->sequenced) return BROKER_PUBLISH_CONTINUE;
    if (self->has_failed)
        return publish_refuse(publish, BROKER_REASON_STORAGE,
                              "The producers of the topic cannot be read");
    if (self->state == STATE_OFF) cursor_open(self);
    if (self->state != STATE_ON) return BROKER_PUBLISH_WAIT;
    if (!table_admits(self, publish->sequenced->producer_id))
        return publish_refuse(publish, BROKER_REASON_TOO_MANY_REQUESTS,
                              "The tenant has no memory for a further idempotent producer");
    self->table.offset_floor = broker_offsets_floor(feature->topic);
    broker_idempotents_admit(&self->table, publish->sequenced);
    table_memory_charge_update(self);
    switch (publish->sequenced->verdict) {
    case BROKER_SEQUENCE_NEXT: self->pending++; return BROKER_PUBLISH_CONTINUE;
    case BROKER_SEQUENCE_DUPLICATE: return BROKER_PUBLISH_DUPLICATE;
    case BROKER_SEQUENCE_UNDECIDED: self->has_undecided = true; return BROKER_PUBLISH_WAIT;
    case BROKER_SEQUENCE_TOO_EARLY:
        return publish_refuse(publish, BROKER_REASON_STORAGE,
                              "The batch before this one was not stored");
    case BROKER_SEQUENCE_OLD_EPOCH:
        return publish_refuse(publish, BROKER_REASON_NOT_ALLOWED, "The producer has a newer epoch");
    case BROKER_SEQUENCE_OUT_OF_ORDER: break;
    }
    return publish_refuse(publish, BROKER_REASON_NOT_ALLOWED,
                          "The sequence number is not the next one");
}

// Renews the demand for `acks_min` replicas right before the append. The demand made when the batch
// arrived may have expired while it waited, and a stored batch gets no further replicas before its
// retry is acknowledged.
static void before_append(struct broker_feature *feature, struct broker_publish *publish,
                          struct broker_append *) {
    if (publish->sequenced && publish->sequenced->acks_min > 1)
        managed_ledger_demand_acks(feature->topic->log, publish->sequenced->acks_min);
}

static void batch_complete(struct idempotence *self, const struct broker_publish *publish,
                           rt_err err) {
    struct broker_sequenced *batch = publish->sequenced;
    self->pending--;
    batch->range.offset = publish->offset;
    if (err)
        broker_idempotents_undo_admit(&self->table, batch);
    else
        broker_idempotents_confirm(&self->table, batch, now_ms(self));
    if (self->has_undecided && publish->is_appended && self->state == STATE_ON)
        rt_timer_after(&self->timer, 0);
}

static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    struct idempotence *self = idempotence_of(feature);
    if (publish->sequenced) batch_complete(self, publish, err);
    if (err || self->state != STATE_ON) return;
    uint64_t producers = HASH_COUNT(self->table.by_id);
    self->known = publish->add.ordinal;
    self->unsaved_bytes += publish->stored.bytes;
    if (self->unsaved_bytes >= SNAPSHOT_BYTES ||
        self->known - self->saved >= SNAPSHOT_ENTRIES + SNAPSHOT_ENTRIES_PER_PRODUCER * producers)
        snapshot_store(self);
}

bool broker_topic_get_idempotent_producers(const struct broker_topic *topic,
                                           const struct broker_idempotents **table) {
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_idempotence);
    const struct idempotence *self = feature ? idempotence_of(feature) : NULL;
    *table = self && self->state == STATE_ON ? &self->table : NULL;
    return *table || !self || self->state == STATE_OFF;
}

const struct broker_feature_kind broker_feature_idempotence = {
    .name = "idempotence",
    .cursor = cursor_name,
    .on_topic_load = on_topic_load,
    .on_settings_change = on_settings_change,
    .before_producer_add = before_producer_add,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_periodic_check = on_periodic_check,
    .limit_trim = limit_trim,
    .save_before_truncate = save_before_truncate,
    .is_producer_ready = is_producer_ready,
    .check_publish = check_publish,
    .before_append = before_append,
    .on_append_done = on_append_done,
};
