// Finds out from the log how transactions ended. Each has a commit or abort marker after its
// messages.
//
// When a topic loads, its log is read from a stored position at which no transaction was open
// (preparation.c). Transactions with earlier messages have all ended. Their outcomes are read only
// when one of their messages is about to be delivered. Subscriptions wait meanwhile.
#include <stdio.h>
#include <stdlib.h>

#include "broker/features/transactions/buffer.h"
#include "broker/storage/log/thinning.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

static void scan_start(struct broker_txn_buffer *self);

bool broker_txn_outcome_read(const struct proto_ml_property *property, struct broker_txn_id *id,
                             bool *commits) {
    const struct rt_bytes prefix = RT_BYTES_LITERAL(BROKER_TXN_OUTCOME_KEY);
    char text[48], *end;
    if (!rt_bytes_starts_with(property->key, prefix)) return false;
    snprintf(text, sizeof(text), "%.*s", (int)(property->key.size - prefix.size),
             (const char *)property->key.data + prefix.size);
    *id = (struct broker_txn_id){.most = strtoull(text, &end, 10)};
    if (*end == ':') id->least = strtoull(end + 1, NULL, 10);
    *commits = rt_bytes_equal(property->value, RT_BYTES_LITERAL("commit"));
    return true;
}

// Applies the stored outcomes of transactions that ended after the topic was terminated.
static void stored_outcomes_apply(struct broker_txn_buffer *self) {
    const struct managed_ledger *log = self->feature.topic->log;
    const struct proto_ml_info *info = managed_ledger_info(log);
    for (size_t i = 0; i < info->property_count && managed_ledger_is_terminated(log); i++) {
        struct broker_txn_id id;
        bool commits;
        if (!broker_txn_outcome_read(&info->properties[i], &id, &commits)) continue;
        broker_txn_record_end(self, broker_txn_get_or_add(self, &id), commits,
                              broker_ledger_list_last(managed_ledger_spans(log)));
    }
}

// Adjusts the end of the replay. If an unreadable entry leaves an outcome in doubt, the replay goes
// on until it finds the marker, since commits after the range may have been forgotten.
static void replay_end_adjust(struct broker_txn_buffer *self) {
    if (self->end < self->known_from && self->next > self->end) {
        broker_txn_outcomes_narrow(self);
        self->end = broker_ledger_list_last(managed_ledger_spans(self->feature.topic->log));
    }
    if (self->next >= self->known_from && !self->sought) self->end = self->next - 1;
}

static void replay_continue(struct broker_txn_buffer *self) {
    struct broker_topic *topic = self->feature.topic;
    if (self->is_closing) self->next = 0;
    if (self->next && self->known_from) replay_end_adjust(self);
    if (self->next && self->next <= self->end) return scan_start(self);
    if (self->next) self->known_from = self->from;
    if (self->next) self->replayed_ms = broker_stats_now_ms(topic->topics);
    self->next = 0;
    if (self->is_closing) return;
    stored_outcomes_apply(self);
    broker_txn_outcomes_give_up(self);
    broker_txn_buffer_update(self);
    broker_topic_wake(topic);
    self->advance(self);
}

// Skips an entry that cannot be read: it is damaged in all copies, or its whole ledger is in tiered
// storage. If it was a marker, its transaction stays open or has an unknown outcome (outcomes.c)
// until it is ended again.
static void unreadable_entry_skip(struct broker_txn_buffer *self, uint64_t first, rt_err err) {
    const struct broker_ledger_list *spans = managed_ledger_spans(self->feature.topic->log);
    const struct proto_ml_position position = broker_position_of(spans, first);
    const struct broker_ledger_span *span = broker_ledger_list_find(spans, position.ledger);
    if (!self->has_damage)
        rt_log_error("broker",
                     "an entry that may end a transaction cannot be read and is passed by topic=%s "
                     "entry=%lld:%lld err=%s",
                     self->feature.topic->full, (long long)position.ledger,
                     (long long)position.entry, rt_err_name(err));
    self->has_damage = true;
    if (first > self->damaged) self->damaged = first;
    uint64_t last = err == RT_EUNSUPPORTED && span ? span->before + span->entries : first;
    if (err != RT_ECORRUPT || self->feature.topic->topics->skips_lost)
        broker_txn_gap_add(self, first, last);
    if (last > self->unread) self->unread = last;
    self->scan.next = last + 1;
}

// Missing entries that were not trimmed are lost, and so are any markers among them.
static bool on_replay_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct broker_txn_buffer *self = rt_container_of(scan, struct broker_txn_buffer, scan);
    if (gap.cause != RT_ENOTFOUND) {
        unreadable_entry_skip(self, gap.first, gap.cause);
    } else if (!managed_ledger_has_dropped(self->feature.topic->log, gap.last)) {
        broker_txn_gap_add(self, gap.first, gap.last);
        if (gap.last > self->unread) self->unread = gap.last;
    }
    return true;
}

// Messages before `known_from` belong to transactions that have ended, so they open none.
static void on_replay_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_txn_buffer *self = rt_container_of(scan, struct broker_txn_buffer, scan);
    struct broker_entry_facts facts;
    bool is_early = self->known_from != 0;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) || !facts.has_txn) return;
    facts.txn = broker_txn_id_of(self, entry, &facts);
    bool commits = facts.marker == BROKER_TXN_COMMIT_MARKER;
    bool is_end = commits || facts.marker == BROKER_TXN_ABORT_MARKER;
    bool is_message = !facts.is_marker && self->feature.topic->settings.transacts;
    if (is_end) broker_txn_outcome_found(self, &facts.txn);
    if (is_early && entry->ordinal >= self->known_from) return;
    if (is_end) {
        struct broker_txn *txn = broker_txn_get_or_add(self, &facts.txn);
        if (!is_early || !txn->end) broker_txn_record_end(self, txn, commits, entry->ordinal);
        broker_txn_maybe_forget(self, txn);
    } else if (is_message && !is_early) {
        broker_txn_record_message(self, broker_txn_get_or_add(self, &facts.txn), entry->ordinal);
    } else if (is_message) {
        const struct broker_txn *txn = broker_txn_find(self, &facts.txn);
        if (!txn || (!txn->end && !txn->former_abort))
            broker_txn_outcome_seek(self, &facts.txn, entry->ordinal);
    }
}

static void on_replay_scan_done(struct managed_scan *scan, rt_err err) {
    struct broker_txn_buffer *self = rt_container_of(scan, struct broker_txn_buffer, scan);
    struct broker_topic *topic = self->feature.topic;
    self->next = scan->next;
    if (err && topic->state == BROKER_TOPIC_LOADING)
        broker_topic_fail(topic, err, "its transactions could not be read");
    else if (err && !self->is_closing)
        rt_timer_retry(&self->retry, RT_RETRY_NORMAL);
    else
        replay_continue(self);
    broker_topic_drop(topic);
}

static void scan_start(struct broker_txn_buffer *self) {
    static const struct managed_scan_calls scan_calls = {
        .on_entry = on_replay_entry, .on_gap = on_replay_gap, .on_done = on_replay_scan_done};
    broker_topic_hold(self->feature.topic);
    managed_scan_start(&self->scan, self->feature.topic->log, self->next, MANAGED_SCAN_END,
                       &scan_calls);
    managed_scan_pause(&self->scan);  // the entries of each read may change the range
}

static void retry_fire(struct rt_timer *timer) {
    replay_continue(rt_container_of(timer, struct broker_txn_buffer, retry));
}

void broker_txn_replay_init(struct broker_txn_buffer *self) {
    rt_timer_init(&self->retry, self->feature.topic->loop, retry_fire, "broker.transactions");
}

void broker_txn_replay(struct broker_txn_buffer *self, uint64_t first) {
    struct broker_topic *topic = self->feature.topic;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(topic->log));
    self->from = self->next = first;
    self->replay_began_ms = broker_stats_now_ms(topic->topics);
    self->has_damage = false;
    self->end = self->known_from ? self->known_from - 1 : last;
    // Ties these entries together for trimming: a former owner's marker may end any earlier
    // transaction.
    managed_ledger_link_chunks(topic->log, 1, self->end);
    replay_continue(self);
}
