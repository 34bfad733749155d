#include "broker/features/dedup/dedup.h"

#include <assert.h>

#include "broker/features/replication/positions/lacks.h"
#include "broker/features/replication/replication.h"
#include "broker/topic/topic.h"
#include "runtime/accounts/quota.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

static const char cursor_name[] = "pulsar.dedup";

// State of each producer and each publish. `sender` is NULL if it is not deduplicated.
struct producer_note {
    struct broker_dedup_producer *sender;
};
struct publish_note {
    struct broker_dedup_producer *sender;
    int64_t ledger, last;  // these are of struct broker_sequence_ids
    struct broker_source_dates dates;
    bool is_counted, is_partial, is_replicated;
    bool is_resuming;  // its history is with the sender: there is no room for it here
};

static struct publish_note publish_state_of(const struct broker_sequence_ids *ids) {
    return (struct publish_note){.ledger = ids->ledger,
                                 .last = ids->last,
                                 .dates = ids->dates,
                                 .is_resuming = ids->is_counted && ids->history.is_known,
                                 .is_counted = ids->is_counted,
                                 .is_partial = ids->is_partial,
                                 .is_replicated = ids->is_replicated};
}

static struct broker_sequence_ids ids_of(const struct publish_note *note) {
    return (struct broker_sequence_ids){.ledger = note->ledger,
                                        .last = note->last,
                                        .dates = note->dates,
                                        .is_counted = note->is_counted,
                                        .is_partial = note->is_partial,
                                        .is_replicated = note->is_replicated};
}

static struct broker_dedup *dedup_of(struct broker_feature *feature) {
    return rt_container_of(feature, struct broker_dedup, feature);
}

static struct producer_note *producer_state_of(const struct broker_dedup *self,
                                               struct broker_producer *producer) {
    return broker_producer_note(&self->feature, producer);
}

static uint64_t now_ms(const struct broker_dedup *self) {
    return rt_loop_now(self->feature.topic->loop) / RT_NS_PER_MS;
}

static struct broker_dedup_work *work_of(struct broker_dedup *self) {
    if (!self->work) self->work = RT_NEW(struct broker_dedup_work);
    self->work->dedup = self;
    return self->work;
}

static void work_state_free(struct broker_dedup *self) {
    rt_free(self->work);
    self->work = NULL;
}

// COMPLETING AN OPERATION

static void configure(struct broker_dedup *self);

static bool is_always_deduped_local(struct rt_bytes name) {
    return broker_dedup_is_always_on(name) && !broker_dedup_is_replicator(name);
}

// Replicators are always deduplicated, or a restart in either cluster would cause duplicates. So
// are the broker's own producers and movers, which forward dead letters.
static bool is_always_deduped(const struct broker_producer *producer) {
    return producer->is_replicator || is_always_deduped_local(producer->name);
}

static bool is_dedup_wanted(const struct broker_dedup *self) {
    if (managed_ledger_is_shadow(self->feature.topic->log)) return false;  // it stores no entries
    return self->feature.topic->settings.deduplicates || self->has_lasting;
}

static void retry_fire(struct rt_timer *timer) {
    struct broker_dedup *self = rt_container_of(timer, struct broker_dedup_work, again)->dedup;
    work_state_free(self);
    self->state = BROKER_DEDUP_OFF;
    configure(self);
    broker_topic_admit(self->feature.topic);
}

// Existing clients continue meanwhile. New producers that need deduplication wait.
static void retry_later(struct broker_dedup *self) {
    struct rt_timer *again = &work_of(self)->again;
    self->state = BROKER_DEDUP_FAILED;
    rt_timer_init(again, self->feature.topic->loop, retry_fire, "broker.dedup_again");
    rt_timer_retry(again, RT_RETRY_NORMAL);
}

static void operation_end(struct broker_dedup *self) {
    struct broker_topic *topic = self->feature.topic;
    bool is_loading = self->is_loading;
    rt_err err = self->err;
    self->is_loading = false;
    self->err = RT_OK;
    if (is_loading && err) broker_topic_fail(topic, err, "its dedup cursor failed");
    if (!is_loading && err && topic->state == BROKER_TOPIC_READY) retry_later(self);
    if (!is_loading) broker_topic_admit(topic);
    broker_topic_drop(topic);
}

static void on_cursor_closed(struct rt_task *task) {
    struct broker_dedup *self = rt_container_of(task, struct broker_dedup_work, closed)->dedup;
    work_state_free(self);
    rt_free(self->keep);  // a pending snapshot has ended with its cursor
    self->keep = NULL;
    self->state = BROKER_DEDUP_OFF;
    self->cursor = NULL;
    broker_dedup_table_clear(&self->sequences);
    if (!self->err) configure(self);  // it may have been switched on again
    operation_end(self);
}

static void cursor_close_or_delete(struct broker_dedup *self, bool deletes) {
    self->state = BROKER_DEDUP_CLOSING;
    struct rt_task *closed = &work_of(self)->closed;
    rt_task_init(closed, on_cursor_closed, "broker.dedup_closed");
    if (deletes)
        managed_cursor_delete(self->cursor, NULL, closed);
    else
        managed_cursor_close(self->cursor, closed);
}

// SNAPSHOTS

static void cursor_flush(struct broker_dedup *self);

static void on_cursor_flushed(struct managed_op *op, rt_err err) {
    struct broker_dedup_keep *kept = rt_container_of(op, struct broker_dedup_keep, op);
    struct broker_dedup *self = kept->dedup;
    uint64_t ordinal = kept->ordinal;
    self->keep = NULL;
    rt_free(kept);
    if (err || self->state != BROKER_DEDUP_ON) return;
    self->kept = ordinal;
    if (self->kept < self->saved) cursor_flush(self);
}

// Stores the last snapshot. Entries up to it must not be trimmed before that has succeeded, because
// the next owner of the topic would have neither them nor the snapshot.
static void cursor_flush(struct broker_dedup *self) {
    if (self->keep) return;
    self->keep = RT_NEW(struct broker_dedup_keep);
    self->keep->dedup = self;
    self->keep->ordinal = self->saved;
    managed_cursor_flush(self->cursor, &self->keep->op, on_cursor_flushed);
}

static void snapshot_store(struct broker_dedup *self) {
    const struct broker_settings *settings = &self->feature.topic->settings;
    uint64_t now = now_ms(self), idle_ms = settings->dedup_inactive_s * UINT64_C(1000);
    struct rt_arena arena = {0};
    size_t count;
    broker_dedup_table_limit(&self->sequences, settings->dedup_producers_max,
                             now > idle_ms ? now - idle_ms : 0);
    const struct proto_ml_number *numbers =
        broker_dedup_table_save(&self->sequences, &arena, &count);
    // The result is ignored: it is false only if the position was acknowledged before.
    (void)managed_cursor_ack_upto(self->cursor, self->known);
    managed_cursor_set_position_properties(self->cursor, numbers, count);
    self->saved = self->known;
    rt_arena_fini(&arena);
    if (self->state == BROKER_DEDUP_ON) cursor_flush(self);
}

static void snapshot_store_if_changed(struct broker_dedup *self) {
    self->saved_ms = now_ms(self);
    if (self->saved != self->known) snapshot_store(self);
}

static bool save_before_truncate(struct broker_feature *feature, struct managed_op *op,
                                 managed_op_done_fn *done) {
    struct broker_dedup *self = dedup_of(feature);
    if (self->state != BROKER_DEDUP_ON) return false;
    snapshot_store_if_changed(self);
    managed_cursor_flush(self->cursor, op, done);
    return true;
}

static void on_periodic_check(struct broker_feature *feature) {
    struct broker_dedup *self = dedup_of(feature);
    if (self->state != BROKER_DEDUP_ON) return;
    if (now_ms(self) - self->saved_ms >= feature->topic->settings.dedup_snapshot_s * UINT64_C(1000))
        snapshot_store_if_changed(self);
}

static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    struct broker_dedup *self = dedup_of(feature);
    // A snapshot that could not be read yet may need the entries.
    if (self->state == BROKER_DEDUP_FAILED || self->state == BROKER_DEDUP_OPENING) return false;
    // Takes a snapshot now: a tenant at its storage quota cannot wait minutes for one.
    if (self->state == BROKER_DEDUP_ON && self->saved < *consumed &&
        rt_quota_is_reached(feature->topic->account, RT_QUOTA_STORED_BYTES))
        snapshot_store_if_changed(self);
    if (self->cursor && self->kept < *consumed) *consumed = self->kept;
    return true;
}

// REPLAYING the entries after the snapshot

static void replay_fail(struct broker_dedup *self, rt_err err) {
    rt_log_warn("broker", "deduplication could not begin topic=%s err=%s",
                self->feature.topic->full, rt_err_name(err));
    self->err = err;
    cursor_close_or_delete(self, false);
}

static void replayed_ids_apply(struct broker_dedup *self,
                               struct broker_sequence_ids *sequence_ids) {
    struct rt_buf name = {0};
    bool lasts = sequence_ids->is_replicated || is_always_deduped_local(sequence_ids->producer);
    if (!lasts && !self->feature.topic->settings.deduplicates) return;
    self->has_lasting |= lasts;
    if (sequence_ids->is_replicated) {
        rt_buf_print(&name, REPLICATION_CURSOR_PREFIX "%.*s-->%s", (int)sequence_ids->producer.size,
                     (const char *)sequence_ids->producer.data,
                     self->feature.topic->topics->spaces.cluster);
        sequence_ids->producer = rt_buf_bytes(&name);
    }
    broker_dedup_table_restore(&self->sequences, sequence_ids, now_ms(self));
    rt_buf_fini(&name);
}

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_dedup *self = rt_container_of(scan, struct broker_dedup_work, scan)->dedup;
    struct broker_sequence_ids sequence_ids;
    self->known = entry->ordinal;
    if (!broker_sequence_ids_of(rt_slice_bytes(entry->payload), &sequence_ids))
        replayed_ids_apply(self, &sequence_ids);
}

static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct broker_dedup *self = rt_container_of(scan, struct broker_dedup_work, scan)->dedup;
    if (gap.cause == RT_EUNSUPPORTED) return false;
    if (gap.cause == RT_ECORRUPT)
        rt_log_error("broker", "deduplication passes by a damaged entry topic=%s ordinal=%llu",
                     self->feature.topic->full, (unsigned long long)gap.first);
    self->known = gap.last;
    return true;
}

static bool is_canceled(struct managed_scan *scan) {
    struct broker_dedup *self = rt_container_of(scan, struct broker_dedup_work, scan)->dedup;
    return self->feature.topic->state == BROKER_TOPIC_CLOSING;
}

static void sender_hold(struct broker_dedup *self, struct broker_producer *producer) {
    if (!producer->is_unnumbered &&
        (is_always_deduped(producer) || self->feature.topic->settings.deduplicates))
        producer_state_of(self, producer)->sender =
            broker_dedup_producer_hold(&self->sequences, producer->name);
}

// Starts to deduplicate the messages of producers that were admitted before deduplication was on.
static void senders_hold(struct broker_dedup *self) {
    rt_list_each (node, &self->feature.topic->producers) {
        struct broker_producer *producer = rt_container_of(node, struct broker_producer, link);
        if (producer->state == BROKER_PRODUCER_IN && !producer_state_of(self, producer)->sender)
            sender_hold(self, producer);
    }
}

static void sender_drop(struct broker_dedup *self, struct broker_producer *producer) {
    struct producer_note *note = producer_state_of(self, producer);
    if (note->sender) broker_dedup_producer_drop(&self->sequences, note->sender, now_ms(self));
    note->sender = NULL;
}

// Ends deduplication, except for producers that always have it. Forgets the others' sequence ids,
// because they may restart with lower ones before it is switched on again.
static void senders_drop(struct broker_dedup *self) {
    rt_list_each (node, &self->feature.topic->producers) {
        struct broker_producer *producer = rt_container_of(node, struct broker_producer, link);
        if (!is_always_deduped(producer)) sender_drop(self, producer);
    }
    broker_dedup_table_keep_always_on(&self->sequences);
}

static void on_replay_done(struct managed_scan *scan, rt_err err) {
    struct broker_dedup *self = rt_container_of(scan, struct broker_dedup_work, scan)->dedup;
    if (is_canceled(scan)) return cursor_close_or_delete(self, self->feature.topic->is_deleting);
    if (err) return replay_fail(self, err);
    // Deletes an unwanted cursor only after the replay: all entries of replicators may lie after
    // the last snapshot.
    if (!is_dedup_wanted(self)) return cursor_close_or_delete(self, true);
    self->state = BROKER_DEDUP_ON;
    self->saved_ms = now_ms(self);
    work_state_free(self);
    senders_hold(self);
    operation_end(self);
}

static const struct managed_scan_calls scan_calls = {
    .on_entry = on_entry, .on_gap = on_gap, .is_canceled = is_canceled, .on_done = on_replay_done};

// OPENING

static void on_cursor_opened(struct managed_cursor_open *open, rt_err err) {
    struct broker_dedup *self = rt_container_of(open, struct broker_dedup_work, open)->dedup;
    size_t count;
    if (err) {
        rt_log_warn("broker", "no dedup cursor topic=%s err=%s why=%s", self->feature.topic->full,
                    rt_err_name(err), open->why.text);
        self->state = BROKER_DEDUP_OFF;
        self->err = err;
        work_state_free(self);
        return operation_end(self);
    }
    self->cursor = open->cursor;
    self->state = BROKER_DEDUP_REPLAYING;
    self->known = self->saved = self->kept = managed_cursor_acks(self->cursor)->done;
    const struct proto_ml_number *numbers =
        managed_cursor_position_properties(self->cursor, &count);
    broker_dedup_table_load(&self->sequences, numbers, count, now_ms(self));
    broker_dedup_table_fill_dates(&self->sequences,
                                  broker_stats_now_ms(self->feature.topic->topics));
    if (!self->feature.topic->settings.deduplicates)
        broker_dedup_table_keep_always_on(&self->sequences);
    for (size_t i = 0; i < count; i++)
        self->has_lasting |= broker_dedup_is_always_on(numbers[i].name);
    managed_scan_start(&self->work->scan, self->feature.topic->log, self->known + 1,
                       MANAGED_SCAN_END, &scan_calls);
}

static void cursor_open_start(struct broker_dedup *self) {
    struct broker_topic *topic = self->feature.topic;
    struct managed_cursor_options options;
    managed_cursor_options_init(&options);
    options.creates = true;
    options.start = broker_ledger_list_last(managed_ledger_spans(topic->log));
    options.events = &topic->events;
    broker_topic_hold(topic);
    self->state = BROKER_DEDUP_OPENING;
    managed_cursor_open(topic->log, &work_of(self)->open, cursor_name, &options, on_cursor_opened);
}

static struct broker_dedup *dedup_new(struct broker_topic *topic) {
    struct broker_dedup *self = RT_NEW(struct broker_dedup);
    broker_feature_add(topic, &self->feature, &broker_feature_dedup);
    return self;
}

static void before_producer_add(struct broker_topic *topic,
                                const struct broker_producer *producer) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_dedup);
    if (!is_always_deduped(producer) || !topic->name.is_persistent) return;
    if (managed_ledger_is_shadow(topic->log)) return;  // it stores no entries, so none is doubled
    struct broker_dedup *self = feature ? dedup_of(feature) : dedup_new(topic);
    self->has_lasting = true;
    configure(self);
}

// If deduplication is off now, the cursor that was found is deleted once it is open.
static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    if (!topic->settings.deduplicates && !has_cursor) return;
    struct broker_dedup *self = dedup_new(topic);
    self->is_loading = true;
    cursor_open_start(self);
}

// SETTINGS

static void configure(struct broker_dedup *self) {
    struct broker_topic *topic = self->feature.topic;
    if (topic->state != BROKER_TOPIC_READY) return;
    if (is_dedup_wanted(self) && self->state == BROKER_DEDUP_OFF) return cursor_open_start(self);
    if (self->state != BROKER_DEDUP_ON) return;  // it checks the settings at the end of its work
    if (topic->settings.deduplicates) return senders_hold(self);
    if (is_dedup_wanted(self)) return senders_drop(self);
    broker_topic_hold(topic);
    cursor_close_or_delete(self, true);
}

static void on_settings_change(struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_dedup);
    if (!topic->name.is_persistent || (!feature && !topic->settings.deduplicates)) return;
    configure(feature ? dedup_of(feature) : dedup_new(topic));
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct broker_dedup *self = dedup_of(feature);
    if (self->state == BROKER_DEDUP_FAILED) {
        rt_timer_cancel(&self->work->again);
        work_state_free(self);
        self->state = BROKER_DEDUP_OFF;
    }
    // If an operation is under way, it checks the state of the topic at its end.
    if (self->state != BROKER_DEDUP_ON) return;
    snapshot_store_if_changed(self);
    broker_topic_hold(feature->topic);
    cursor_close_or_delete(self, deletes);
}

static void destroy(struct broker_feature *feature) {
    struct broker_dedup *self = dedup_of(feature);
    assert(self->state == BROKER_DEDUP_OFF);
    broker_dedup_table_fini(&self->sequences);
    rt_free(self);
}

// PRODUCERS

// Whether entries of producers that have left are still being written.
static bool has_adds_of_gone_producers(const struct broker_dedup *self) {
    const struct broker_dedup_producer *sender = self->sequences.senders;
    while (sender && !(sender->pending && !sender->users)) sender = sender->hh.next;
    return sender != NULL;
}

static bool is_producer_ready(struct broker_feature *feature,
                              const struct broker_producer *producer) {
    const struct broker_dedup *self = dedup_of(feature);
    // A cursor that closes after a failure does not count as off, since deduplication begins again.
    bool is_off = self->state == BROKER_DEDUP_OFF ||
                  (self->state == BROKER_DEDUP_CLOSING && !is_dedup_wanted(self));
    if (is_off || (!is_always_deduped(producer) && !feature->topic->settings.deduplicates))
        return true;
    const struct broker_dedup_producer *sender =
        broker_dedup_producer_find(&self->sequences, producer->name);
    if (self->state != BROKER_DEDUP_ON || (sender && sender->pending)) return false;
    // Entries of an old replicator (without positions) count for their original producers.
    if (!producer->is_replicator) return true;
    if (has_adds_of_gone_producers(self)) return false;
    if (!sender || !sender->source || sender->stored < 0) return true;
    const struct proto_ml_position last = {sender->stored_ledger, sender->stored};
    const struct broker_source_ledger *ledger =
        broker_source_ledgers_find(&sender->source->ledgers, last.ledger);
    if (ledger)
        return broker_replication_admit_producer(producer, last, ledger->date_ms, ledger->date_ms);
    return broker_replication_admit_producer(producer, last, 0, sender->source->stored.ledger_ms);
}

static void on_producer_added(struct broker_feature *feature, struct broker_producer *producer) {
    struct broker_dedup *self = dedup_of(feature);
    if (self->state != BROKER_DEDUP_ON) return;
    sender_hold(self, producer);
    struct broker_dedup_producer *sender = producer_state_of(self, producer)->sender;
    if (sender && !producer->is_replicator) producer->last_sequence = sender->stored;
    if (!sender || !sender->source) return;
    broker_dedup_producer_connect(sender,
                                  replication_property_of(producer, REPLICATION_LOG_PROPERTY));
}

static void on_producer_removed(struct broker_feature *feature, struct broker_producer *producer) {
    sender_drop(dedup_of(feature), producer);
}

// PUBLISHING. Publishes complete in order, so if the write of the original fails, the client learns
// that before it gets a receipt for the duplicate.

// Returns the mark that this topic gave the entry when splitting its batch. A mark that the entry
// arrived with, as in a copy from another topic, is ignored.
static struct broker_piece_mark split_mark_of(const struct broker_publish *publish) {
    if (!publish->pieces) return (struct broker_piece_mark){0};
    struct broker_piece_mark mark = publish->pieces->mark;
    mark.index = (uint32_t)(publish - publish->pieces->publishes);
    return mark;
}

static bool publish_admit(struct broker_dedup_producer *sender,
                          const struct broker_publish *publish,
                          const struct broker_sequence_ids *ids) {
    const struct broker_piece_mark piece = split_mark_of(publish);
    struct broker_sequence_ids whole;
    if (piece.tie == BROKER_PIECE_FREE || piece.index + 1 == piece.count)
        return broker_dedup_producer_admit(sender, ids);
    rt_err err =
        broker_sequence_ids_of(rt_slice_bytes(publish->pieces->entries[piece.count - 1]), &whole);
    assert(!err);
    return broker_dedup_producer_admit_split(sender, ids, &whole);
}

// Older replicators do not name the entry's position in the source topic. As in Pulsar, the
// sequence ids of the original producer are used then, although a local producer may have the same
// name. This is only done if the topic deduplicates: a producer without deduplication may begin
// again with lower sequence ids, and its messages would be lost.
static enum broker_publish_decision old_replicator_publish_check(
    struct broker_dedup *self, const struct broker_publish *publish,
    const struct broker_sequence_ids *ids, struct publish_note *note) {
    if (!self->feature.topic->settings.deduplicates) return BROKER_PUBLISH_CONTINUE;
    struct broker_dedup_producer *sender =
        broker_dedup_producer_hold(&self->sequences, ids->producer);
    bool is_new = publish_admit(sender, publish, ids);
    broker_dedup_producer_drop(&self->sequences, sender, now_ms(self));
    if (is_new) note->sender = sender;  // kept while it is pending
    return is_new ? BROKER_PUBLISH_CONTINUE : BROKER_PUBLISH_DUPLICATE;
}

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct broker_dedup *self = dedup_of(feature);
    struct publish_note *note = broker_publish_note(feature, publish);
    struct broker_dedup_producer *sender = producer_state_of(self, publish->producer)->sender;
    if (self->state == BROKER_DEDUP_OFF || self->state == BROKER_DEDUP_CLOSING ||
        self->state == BROKER_DEDUP_FAILED)
        return BROKER_PUBLISH_CONTINUE;
    // This producer is not deduplicated. Reading sequence ids may mean to decompress a batch.
    if (self->state == BROKER_DEDUP_ON && !sender) return BROKER_PUBLISH_CONTINUE;
    struct broker_sequence_ids ids;
    if (broker_sequence_ids_of(entry, &ids)) return BROKER_PUBLISH_CONTINUE;
    // The entry is not deduplicated if its move mark names another producer, as when a client
    // forwards a dead letter unchanged.
    if (ids.is_moved && !rt_bytes_equal(ids.producer, publish->producer->name))
        ids.is_counted = false;
    *note = publish_state_of(&ids);
    if (!sender || self->state != BROKER_DEDUP_ON) return BROKER_PUBLISH_CONTINUE;
    if (publish->producer->is_replicator && !ids.is_replicated)
        return old_replicator_publish_check(self, publish, &ids, note);
    if (!publish_admit(sender, publish, &ids)) return BROKER_PUBLISH_DUPLICATE;
    note->sender = sender;
    return BROKER_PUBLISH_CONTINUE;
}

// Undoes the admission of an entry that another feature has refused, or for which the log had no
// capacity. Earlier entries still count. The entry is then no duplicate when it comes again; a
// waiting one may do so before the earlier ones are stored.
static void publish_admit_undo(struct broker_topic *topic, struct publish_note *note) {
    struct broker_dedup_producer *sender = note->sender;
    note->sender = NULL;
    if (!sender) return;
    broker_dedup_producer_undo_admit(sender);
    if (!sender->pending && !sender->users) broker_topic_admit(topic);
}

// Logs a replicator's changes. Returns whether there is a new gap, which a replay after a crash
// would miss.
static bool source_changes_report(const struct broker_dedup *self,
                                  struct broker_dedup_producer *sender) {
    struct broker_dedup_source *source = sender ? sender->source : NULL;
    if (!source) return false;
    if (source->has_new_log)
        rt_log_info("broker",
                    "another cluster uses positions again, as after a restore; its messages are "
                    "stored topic=%s producer=%.*s",
                    self->feature.topic->full, (int)sender->name_size, sender->name);
    if (source->gaps.has_overflowed)
        rt_log_warn("broker",
                    "too many gaps in the messages of another cluster; a reset of its cursor may "
                    "miss the oldest gap or store copies topic=%s producer=%.*s",
                    self->feature.topic->full, (int)sender->name_size, sender->name);
    bool has_new_gap = source->has_new_gap;
    source->has_new_gap = source->has_new_log = source->gaps.has_overflowed = false;
    return has_new_gap;
}

// Logs lost messages. Returns whether the last one has now arrived.
static bool missing_messages_check(const struct broker_dedup *self,
                                   struct broker_dedup_producer *sender, bool is_marker) {
    if (!sender || !sender->source) return false;
    bool is_owed = broker_dedup_producer_lacks_messages(sender);
    if (is_owed && !sender->source->has_reported_loss)
        rt_log_warn("broker",
                    "messages of another cluster are missing, as after a restore; positions of "
                    "subscriptions stay here until its cursor is reset topic=%s producer=%.*s",
                    self->feature.topic->full, (int)sender->name_size, sender->name);
    bool is_mended = !is_owed && sender->source->has_reported_loss;
    if (is_mended)
        rt_log_info("broker",
                    "no more messages of another cluster are missing topic=%s producer=%.*s",
                    self->feature.topic->full, (int)sender->name_size, sender->name);
    sender->source->has_reported_loss = is_owed;
    if (is_owed && is_marker) broker_replication_void_snapshot(self->feature.topic);
    return is_mended;
}

static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    struct broker_dedup *self = dedup_of(feature);
    struct publish_note *note = broker_publish_note(feature, publish);
    struct broker_dedup_producer *sender = note->sender;
    if (err && !publish->is_appended) return publish_admit_undo(feature->topic, note);
    bool is_old = publish->producer->is_replicator && !note->is_replicated;
    struct broker_sequence_ids ids = ids_of(note);
    ids.piece = split_mark_of(publish);
    if (note->is_resuming && sender && sender->source) ids.history = sender->source->resuming;
    if (sender) {
        broker_dedup_producer_complete(sender, &ids, !err);
        if (!sender->pending && !sender->users) broker_topic_admit(feature->topic);
    } else if (!err && !is_old && producer_state_of(self, publish->producer)->sender) {
        // The entry was sent before deduplication was switched on.
        broker_dedup_producer_restore(producer_state_of(self, publish->producer)->sender, &ids);
    }
    if (err || self->state != BROKER_DEDUP_ON) return;
    self->known = publish->add.ordinal;
    bool is_mended = missing_messages_check(self, sender, !ids.is_counted && !publish->pieces);
    if (source_changes_report(self, sender) || is_mended ||
        self->known - self->saved >= feature->topic->settings.dedup_snapshot_entries)
        snapshot_store_if_changed(self);
}

const struct broker_feature_kind broker_feature_dedup = {
    .name = "dedup",
    .cursor = cursor_name,
    .producer_bytes = sizeof(struct producer_note),
    .publish_bytes = sizeof(struct publish_note),
    .on_topic_load = on_topic_load,
    .on_settings_change = on_settings_change,
    .before_producer_add = before_producer_add,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_periodic_check = on_periodic_check,
    .limit_trim = limit_trim,
    .save_before_truncate = save_before_truncate,
    .is_producer_ready = is_producer_ready,
    .on_producer_added = on_producer_added,
    .on_producer_removed = on_producer_removed,
    .check_publish = check_publish,
    .on_append_done = on_append_done,
};
