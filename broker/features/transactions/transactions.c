// The transaction buffer as a feature of topics: admits messages of transactions, and hides
// uncommitted ones from readers.
//
// TOPICS OF APACHE'S BROKERS have a snapshot (preparation.c). It is read when one of their
// transactions ends, a new one begins, or a message of a transaction is about to be delivered. It
// is also read before the first delivery after a takeover, because a transaction may be open. If
// there is no readable snapshot, the whole log is read.
//
// SHADOW TOPICS have no buffer, because their source ends the transactions (shadow_outcomes.h).
//
// WITHOUT A COORDINATOR (transactionCoordinatorEnabled=false) nothing ends open transactions. Their
// messages stay unacknowledged, because another broker may still end them. All other messages are
// delivered.
#include "broker/features/transactions/transactions.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/features/transactions/buffer.h"
#include "broker/features/transactions/ends.h"
#include "broker/features/transactions/shadow_outcomes.h"
#include "broker/features/transactions/takeover.h"
#include "broker/storage/log/loading_reads.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/trimming.h"
#include "proto/decimal.h"
#include "runtime/log.h"

// A transaction that holds messages back for REPORT_MS is logged once. REPLAY_INTERVAL_MS is the
// pause between replays of entries that are readable only at times.
enum { MOVE_ENTRIES = 10000, REPORT_MS = 60000, REPLAY_INTERVAL_MS = 1000 };

static struct broker_txn_buffer *buffer_of(const struct broker_feature *feature) {
    return rt_container_of(feature, struct broker_txn_buffer, feature);
}

static struct broker_txn_buffer *buffer_find(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_transactions);
    return feature ? buffer_of(feature) : NULL;
}

// TRANSACTIONS THAT STAY OPEN

// Returns NULL if none is open.
static struct broker_txn *oldest_open_txn(const struct broker_txn_buffer *self) {
    if (rt_list_is_empty(&self->open)) return NULL;
    return rt_container_of(self->open.next, struct broker_txn, link);
}

static uint64_t age_ms(const struct broker_txn_buffer *self, const struct broker_txn *txn) {
    return (rt_loop_now(self->feature.topic->loop) - txn->age.since_ns) / RT_NS_PER_MS;
}

static void inquiry_fire(struct rt_timer *timer) {
    struct broker_txn_buffer *self = rt_container_of(timer, struct broker_txn_buffer, inquiry);
    struct broker_topic *topic = self->feature.topic;
    bool has_doubts = self->has_doubts;
    unsigned count = 0;
    self->has_doubts = false;
    if (has_doubts) broker_topic_resume(topic);  // messages that still wait ask again
    const struct broker_txn *oldest = oldest_open_txn(self);
    if (!oldest) return;
    broker_txn_inquiry_arm(topic, timer);
    if (self->next) return;  // the replay may still find their markers
    rt_list_each (node, &self->open) {
        struct broker_txn *txn = rt_container_of(node, struct broker_txn, link);
        // Stops at a transaction that began before a damaged entry, which may be its commit marker.
        if (count++ == BROKER_TXN_INQUIRIES_MAX || txn->first < self->damaged) break;
        if (!txn->marker) broker_txn_inquire_if_due(topic, NULL, &txn->id, &txn->age);
    }
    if (self->reported == oldest->first || age_ms(self, oldest) < REPORT_MS) return;
    self->reported = oldest->first;
    rt_log_warn("broker",
                "an open transaction holds back the messages of a topic topic=%s txn=(%llu,%llu) "
                "seconds=%llu",
                topic->full, (unsigned long long)oldest->id.most,
                (unsigned long long)oldest->id.least,
                (unsigned long long)age_ms(self, oldest) / 1000);
}

void broker_txn_confirm_open(struct broker_topics *topics, const char *name,
                             const struct broker_txn_id *id) {
    struct broker_topic *topic = broker_topic_find(topics, rt_bytes_of(name));
    struct broker_txn_buffer *self = topic ? buffer_find(topic) : NULL;
    if (!self || !self->has_doubts || topic->state != BROKER_TOPIC_READY) return;
    if (broker_txn_find(self, id)) return;
    (void)broker_txn_get_or_add(self, id);
    broker_topic_resume(topic);
}

// LOADING

static struct broker_txn_buffer *buffer_add(struct broker_topic *topic) {
    struct broker_txn_buffer *self = broker_txn_buffer_new();
    broker_feature_add(topic, &self->feature, &broker_feature_transactions);
    const struct rt_bytes restored = managed_ledger_property(topic->log, BROKER_TXN_RESTORED_KEY);
    if (!proto_decimal_read(restored, &self->restored_last)) self->restored_last = -1;
    self->advance = broker_txn_buffer_advance;
    rt_timer_init(&self->inquiry, topic->loop, inquiry_fire, "broker.txn_inquiry");
    broker_txn_replay_init(self);
    broker_txn_preparation_init(self);
    return self;
}

static void on_apache_snapshots_found(struct broker_topic *topic) {
    buffer_add(topic)->is_taken_over = true;
}

// Without a coordinator the buffer is still added, because trim_limit_for_open_txns needs it.
static void markers_protect_from_trim(struct broker_topic *topic) {
    (void)buffer_add(topic);
    broker_txn_shadows_release(topic);
}

static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    uint64_t start;
    (void)has_cursor;
    if (managed_ledger_is_shadow(topic->log)) return;
    if (!topic->settings.transacts && broker_txn_was_used(topic))
        return markers_protect_from_trim(topic);
    if (!topic->settings.transacts && managed_ledger_spans(topic->log)->count > 1)
        broker_txn_takeover_check(topic, markers_protect_from_trim);
    if (!topic->settings.transacts) return;
    if (!broker_txn_start_read(topic, &start))
        return broker_txn_takeover_check(topic, on_apache_snapshots_found);
    struct broker_txn_buffer *self = buffer_add(topic);
    self->is_wanted = self->is_known = self->is_prepared = true;
    self->has_start = self->has_put = true;
    self->saved = start;
    managed_ledger_replay_from(topic->log, start + 1);
    broker_txn_highest_committed_read(self);
    broker_txn_replay(self, start + 1);
}

static void on_settings_change(struct broker_topic *topic) {
    struct broker_txn_buffer *self = buffer_find(topic);
    if (self && self->is_taken_over) broker_txn_buffer_advance(self);
}

static void buffer_add_if_needed(struct broker_topic *topic) {
    if (topic->settings.transacts && !buffer_find(topic)) (void)buffer_add(topic);
}

// PUBLISHING

static struct broker_txn **publish_txn_slot(struct broker_feature *feature,
                                            struct broker_publish *publish) {
    return (struct broker_txn **)broker_publish_note(feature, publish);
}

static enum broker_publish_decision publish_refuse(struct broker_publish *publish,
                                                   const char *why) {
    publish->refusal = (struct broker_refusal){BROKER_REASON_NOT_ALLOWED, why};
    return BROKER_PUBLISH_REJECT;
}

enum broker_txn_presence broker_txn_presence(const struct broker_topic *topic,
                                             const struct broker_txn_id *id) {
    const struct broker_txn_buffer *self = buffer_find(topic);
    if (!self) return BROKER_TXN_ABSENT;
    if (broker_txn_is_over(self->watermarks, id)) return BROKER_TXN_ENDED;
    const struct broker_txn *txn = broker_txn_find(self, id);
    if (!txn) return BROKER_TXN_ABSENT;
    if (txn->marker || txn->state != BROKER_TXN_OPEN) return BROKER_TXN_ENDED;
    return (txn->first || txn->sends) && !self->next ? BROKER_TXN_UNDER_WAY : BROKER_TXN_ABSENT;
}

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct broker_txn_buffer *self = buffer_of(feature);
    const struct broker_entry_facts *facts = publish->facts;
    (void)entry;
    if (!facts->has_txn || !feature->topic->settings.transacts) return BROKER_PUBLISH_CONTINUE;
    if (facts->is_marker)
        return publish_refuse(publish, "Only brokers write markers of transactions");
    if (!self->is_prepared || (self->next && !self->known_from)) {
        self->is_wanted = true;
        broker_txn_buffer_advance(self);
        return BROKER_PUBLISH_WAIT;
    }
    struct broker_txn *txn = broker_txn_find(self, &facts->txn);
    if (broker_txn_presence(feature->topic, &facts->txn) == BROKER_TXN_ENDED)
        return publish_refuse(publish, "The transaction has ended");
    if (!txn && broker_txn_is_over(self->highest_forgotten, &facts->txn) &&
        broker_txn_inquiry_send(feature->topic, NULL, &facts->txn)) {
        self->has_doubts = true;
        broker_txn_inquiry_arm(feature->topic, &self->inquiry);
        return BROKER_PUBLISH_WAIT;
    }
    txn = broker_txn_get_or_add(self, &facts->txn);
    txn->sends++;
    *publish_txn_slot(feature, publish) = txn;
    return BROKER_PUBLISH_CONTINUE;
}

static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    struct broker_txn_buffer *self = buffer_of(feature);
    struct broker_txn *txn = *publish_txn_slot(feature, publish);
    if (!txn) return;
    *publish_txn_slot(feature, publish) = NULL;
    txn->sends--;
    if (err) return broker_txn_maybe_forget(self, txn);
    broker_txn_record_message(self, txn, publish->add.ordinal);
    broker_txn_buffer_update(self);
}

void broker_txn_end_on_topic(struct broker_topic *topic, struct broker_txn_end *end) {
    struct broker_txn_buffer *self = buffer_find(topic);
    if (topic->state != BROKER_TOPIC_READY) return broker_txn_end_answer(topic, end, RT_EAGAIN);
    // This is a staging topic, which never has transactions. A broker with transactions off refuses
    // the request.
    if (!self && !topic->settings.transacts) return broker_txn_end_answer(topic, end, RT_OK);
    if (!self) self = buffer_add(topic);  // an Apache broker may have left it open
    broker_txn_buffer_end(self, end);
    broker_txn_buffer_advance(self);
}

// READING

// Only subscriptions with old entries wait while old parts of the log are read.
static bool dispatch_awaits_recovery(const struct broker_feature *feature,
                                     const struct broker_subscription *subscription) {
    const struct broker_txn_buffer *self = buffer_of(feature);
    bool is_behind = subscription->next < self->known_from || subscription->again.count ||
                     subscription->keys.waiting;
    if (self->is_taken_over) return true;
    return (self->next || self->needs_aborts) && (!self->known_from || is_behind);
}

enum broker_dispatch_decision broker_txn_decision(struct broker_topic *topic,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    bool transacts = topic->settings.transacts;
    struct broker_txn_buffer *self = transacts || facts->has_txn ? buffer_find(topic) : NULL;
    if (topic->held_from && entry->ordinal >= topic->held_from) return BROKER_DISPATCH_WAIT;
    if (self && self->is_taken_over) return BROKER_DISPATCH_WAIT;
    if (!facts->has_txn) return BROKER_DISPATCH_SEND;
    if (managed_ledger_is_shadow(topic->log))
        return facts->is_marker ? BROKER_DISPATCH_SEND
                                : broker_txn_shadow_decision(topic, entry->ordinal);
    if (self && broker_txn_gap_has(self, entry->ordinal)) {
        if (self->next ||
            broker_stats_now_ms(topic->topics) - self->replayed_ms < REPLAY_INTERVAL_MS) {
            broker_topic_retry(topic);
            return BROKER_DISPATCH_WAIT;
        }
        broker_txn_gap_reopen(self, entry->ordinal);
    }
    if (!self || entry->ordinal < self->known_from || !self->known_from) {
        if (self && self->next) return BROKER_DISPATCH_WAIT;
        if (!self)
            rt_log_info("broker", "reads how the transactions of a topic ended topic=%s",
                        topic->full);
        if (!self) self = buffer_add(topic);
        if (broker_txn_buffer_seek_snapshot(self)) return BROKER_DISPATCH_WAIT;
        bool needs_all = transacts && !self->known_from;
        broker_txn_replay(self, needs_all ? broker_ledger_list_first(spans) + 1 : entry->ordinal);
        return BROKER_DISPATCH_WAIT;
    }
    const struct broker_txn_id id = broker_txn_id_of(self, entry, facts);
    const struct broker_txn *txn = broker_txn_find(self, &id);
    if (txn && (txn->state == BROKER_TXN_ABORTED || txn->former_abort)) return BROKER_DISPATCH_SKIP;
    if (broker_txn_outcome_unknown_from(self, &id)) {
        if (topic->topics->skips_lost) return BROKER_DISPATCH_SKIP;
        broker_topic_retry(topic);  // the setting is dynamic
        return BROKER_DISPATCH_WAIT;
    }
    return txn || transacts ? BROKER_DISPATCH_SEND : BROKER_DISPATCH_DEFER;
}

static enum broker_dispatch_decision entry_filter_by_txn_outcome(
    struct broker_subscription *subscription, const struct managed_entry *entry,
    const struct broker_entry_facts *facts) {
    if (broker_subscription_reads_uncommitted(subscription)) return BROKER_DISPATCH_SEND;
    return broker_txn_decision(subscription->topic, entry, facts);
}

// Whether the subscription has stopped at a message of a transaction with an unknown outcome.
static bool awaits_outcome(const struct broker_txn_buffer *self,
                           const struct broker_subscription *subscription,
                           struct broker_txn_id *id) {
    struct broker_entry_facts facts;
    if (!self->unknown || !subscription->has_entries) return false;
    const struct managed_read *read = &subscription->reading->read;
    if (subscription->read_at >= read->count ||
        broker_entry_facts(rt_slice_bytes(read->entries[subscription->read_at].payload), &facts))
        return false;
    *id = broker_txn_id_of(self, &read->entries[subscription->read_at], &facts);
    return facts.has_txn && broker_txn_outcome_unknown_from(self, id);
}

static bool blocked_reason_get(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why) {
    const struct broker_topic *topic = feature->topic;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(topic->log));
    struct broker_txn_buffer *self = buffer_of(feature);
    struct broker_txn_id id;
    if (awaits_outcome(self, subscription, &id)) {
        snprintf(self->detail, sizeof(self->detail), "(%" PRIu64 ",%" PRIu64 ")", id.most,
                 id.least);
        *why =
            (struct broker_blocked_reason){.block = BROKER_BLOCK_OUTCOME, .detail = self->detail};
        return true;
    }
    *why = (struct broker_blocked_reason){.block = BROKER_BLOCK_TRANSACTION};
    if (topic->held_from) why->count = last - topic->held_from + 1;
    return topic->held_from != 0;
}

// UPKEEP

static void on_ledger_rollover(struct broker_topic *topic) {
    struct broker_txn_buffer *self = buffer_find(topic);
    if (!self || !self->has_start) return;
    self->moves_start = true;
    broker_txn_buffer_advance(self);
}

static void on_periodic_check(struct broker_feature *feature) {
    struct broker_txn_buffer *self = buffer_of(feature);
    broker_txn_buffer_on_trimmed(self);
    // Makes a snapshot due, which deletes the segments of trimmed transactions.
    if (self->segmented_from &&
        self->segmented_from <= broker_ledger_list_first(managed_ledger_spans(feature->topic->log)))
        self->changes++;
    if (self->has_start && broker_topic_last_readable(feature->topic) > self->saved + MOVE_ENTRIES)
        self->moves_start = true;
    broker_txn_buffer_advance(self);
}

// Limits trimming while the start of an open transaction may be unknown, since any later ledger may
// be needed. Otherwise ties between entries keep the markers of retained messages (ending.c,
// replay.c).
static bool trim_limit_for_open_txns(struct broker_feature *feature, uint64_t *consumed) {
    const struct broker_txn_buffer *self = buffer_of(feature);
    if (feature->topic->settings.transacts && self->is_known && !self->unread) return true;
    uint64_t done = broker_topic_trimmable(feature->topic);
    if (done < *consumed) *consumed = done;
    return true;
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct broker_txn_buffer *self = buffer_of(feature);
    if (deletes) broker_txn_snapshot_remove(self);
    self->is_closing = true;
    rt_timer_cancel(&self->inquiry);
    rt_timer_cancel(&self->retry);
    rt_timer_cancel(&self->preparation);
    broker_txn_preparation_end(self);
    broker_txn_ends_fail(self);
}

static void destroy(struct broker_feature *feature) {
    struct broker_txn_buffer *self = buffer_of(feature);
    rt_timer_cancel(&self->retry);
    rt_timer_cancel(&self->preparation);
    rt_timer_cancel(&self->inquiry);
    broker_txn_buffer_free(self);
}

// STATISTICS

void broker_txn_topic_stats(const struct broker_topic *topic, struct broker_txn_stats *stats) {
    const struct broker_txn_buffer *self = buffer_find(topic);
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    *stats = (struct broker_txn_stats){
        .state = "NoSnapshot",
        .last_readable = broker_position_of(spans, broker_topic_last_readable(topic))};
    if (!self) return;
    if (self->is_prepared) stats->state = "Ready";
    if (self->next) stats->state = "Initializing";
    stats->committed = self->committed;
    stats->aborted = self->aborted;
    stats->snapshot_ms = self->snapshot_ms;
    stats->replay_began_ms = self->replay_began_ms;
    stats->replayed_ms = self->replayed_ms;
    stats->watermarks = self->watermarks;
    rt_list_each (node, &self->open) stats->open++;
    if (!stats->open) return;
    stats->oldest = oldest_open_txn(self)->id;
    stats->oldest_ms = age_ms(self, oldest_open_txn(self));
}

bool broker_txn_is_used(const struct broker_topic *topic) {
    return buffer_find(topic) || broker_feature_of(topic, &broker_feature_pending_acks);
}

uint64_t broker_txn_aborted_count(const struct broker_topic *topic) {
    const struct broker_txn_buffer *self = buffer_find(topic);
    uint64_t count = 0;
    for (const struct broker_txn *txn = self ? self->items : NULL; txn; txn = txn->hh.next)
        count += txn->state == BROKER_TXN_ABORTED;
    return count;
}

bool broker_txn_is_on_topic(const struct broker_topic *topic, const struct broker_txn_id *id,
                            struct proto_ml_position *first, bool *is_aborted) {
    const struct broker_txn_buffer *self = buffer_find(topic);
    const struct broker_txn *txn = self ? broker_txn_find(self, id) : NULL;
    uint64_t ordinal = self ? broker_txn_outcome_unknown_from(self, id) : 0;
    if (!ordinal && txn) ordinal = txn->first;
    *first = (struct proto_ml_position){-1, -1};
    *is_aborted = txn && txn->state == BROKER_TXN_ABORTED;
    if (ordinal) *first = broker_position_of(managed_ledger_spans(topic->log), ordinal);
    return txn || ordinal;
}

void broker_txn_snapshots_start(struct broker_topics *topics, const struct broker_config *config,
                                const char *url, const char *url_tls) {
    struct broker_snapshots *self = broker_snapshots_new(topics, config, url, url_tls);
    broker_common_add(topics, &self->common, &broker_feature_transactions);
}

const struct broker_feature_kind broker_feature_transactions = {
    .name = "transactions",
    .on_loop_stop = broker_snapshots_stop,
    .publish_bytes = sizeof(struct broker_txn *),
    .on_topic_load = on_topic_load,
    .on_settings_change = on_settings_change,
    .on_ledger_rollover = on_ledger_rollover,
    .before_txn_publish = buffer_add_if_needed,
    .filter_entry = entry_filter_by_txn_outcome,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_periodic_check = on_periodic_check,
    .limit_trim = trim_limit_for_open_txns,
    .check_publish = check_publish,
    .on_append_done = on_append_done,
    .is_dispatch_paused = dispatch_awaits_recovery,
    .get_blocked_reason = blocked_reason_get,
};
