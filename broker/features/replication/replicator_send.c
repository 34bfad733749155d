// The sending side of a replicator: handles an entry from the decision to send it until its receipt
// arrives.
#include <stdio.h>

#include "broker/forms/version.h"
#include "broker/features/replication/copy_doubt.h"
#include "broker/features/replication/entry_decision.h"
#include "broker/features/replication/policy.h"
#include "broker/features/replication/positions/group_state.h"
#include "broker/features/replication/replicator_private.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/delivery.h"
#include "broker/topic/pulsar_form.h"
#include "broker/topic/taken_range.h"
#include "runtime/log.h"

// More entries than queue_size may be in flight while together they need less memory than this.
// Otherwise a link of 100 ms would carry no more than 10,000 entries a second.
enum { SMALL_BYTES = 16 << 20 };
enum { GRACE_MS = 1000 };

static void duplicate_doubt_set(struct broker_replicator *self, bool doubts) {
    if (self->doubts_copies == doubts || !self->cursor) return;
    self->doubts_copies = doubts;
    replication_doubt_store(self->cursor->cursor, doubts, self->confirmed);
}

static void unanswered_position_raise(struct broker_replicator *self,
                                      struct proto_ml_position position) {
    struct managed_cursor *cursor = self->cursor->cursor;
    if (broker_position_compare(position, replication_last_offered_position(cursor)) <= 0) return;
    replication_cursor_position_set(cursor, REPLICATION_UNANSWERED_SEND, position);
}

void replicator_unanswered_record(struct broker_replicator *self) {
    const struct replicated_send *last = NULL;
    if (!self->cursor || !self->cursor->cursor) return;
    rt_list_each (node, &self->sends) {
        const struct replicated_send *sent = rt_container_of(node, struct replicated_send, link);
        if (!sent->is_marker && sent->ordinal) last = sent;
    }
    if (last) unanswered_position_raise(self, last->position);
}

// Records in the cursor which ledger is being sent. Sending does not wait for that write, since a
// failing cluster should still send what it can.
static void sending_ledger_store(struct broker_replicator *self, int64_t ledger) {
    if (ledger <= self->sending_ledger) return;
    self->sending_ledger = ledger;
    managed_cursor_set_number(self->cursor->cursor, REPLICATION_SENDING_LEDGER, &ledger);
    replication_cursor_flush(self->cursor->cursor);
}

void replicator_unanswered_recover(struct broker_replicator *self) {
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    self->sending_ledger = -1;
    (void)managed_cursor_number(self->cursor->cursor, REPLICATION_SENDING_LEDGER,
                                &self->sending_ledger);
    const uint64_t end =
        broker_ordinal_upto(spans, (struct proto_ml_position){self->sending_ledger + 1, -1});
    const struct proto_ml_position last = broker_position_of(spans, end);
    if (end > broker_ledger_list_first(spans) && last.ledger == self->sending_ledger)
        unanswered_position_raise(self, last);
}

static void confirmed_position_raise(struct broker_replicator *self,
                                     const struct replicated_send *sent) {
    if (broker_position_compare(sent->position, self->confirmed) <= 0 || !self->cursor) return;
    self->confirmed = sent->position;
    replication_doubt_store(self->cursor->cursor, self->doubts_copies, sent->position);
}

void replicator_entry_ack(struct broker_replicator *self, uint64_t ordinal) {
    // The result is ignored: it is false if an operator has skipped the entry meanwhile.
    if (self->cursor && ordinal) (void)managed_cursor_ack(self->cursor->cursor, ordinal);
}

static void receipt_apply(struct broker_replicator *self, const struct replicated_send *sent) {
    self->progress_ns = rt_loop_now(self->loop);
    if (self->cursor) broker_stats_replicated(self->cursor, &sent->stored);
    replicator_end_stall(self);
    if (sent->position.ledger < 0) return;
    replicator_entry_ack(self, sent->ordinal);
    if (!sent->ordinal && !sent->is_marker && self->cursor && self->state == REPLICATOR_STARTED)
        replication_compacted_confirm(&self->compacted, self->cursor, sent->position);
    if (!sent->is_marker) duplicate_doubt_set(self, false);
    if (!sent->is_marker) confirmed_position_raise(self, sent);
    // Reading stops while the queue is full, and some entries wait until it is empty.
    if (self->state == REPLICATOR_STARTED && (!self->has_entries || !self->in_flight))
        rt_flush_later(self->loop, &self->flush);
}

// Starts a grace period for the messages that have expired during the write. If they widened the
// removed range, a replicator that lags by the time to live would keep storing its cursor and never
// catch up.
static void on_removed_range_stored(struct managed_op *op, rt_err err) {
    struct broker_replicator *self = rt_container_of(op, struct broker_replicator, taken.op);
    self->taken.is_storing = false;
    self->taken.grace_ns = rt_loop_now(self->loop) + GRACE_MS * RT_NS_PER_MS;
    if (err) self->taken.range = (struct broker_taken){0};
    if (self->state != REPLICATOR_STARTED) return replicator_maybe_free(self);
    if (err) return replicator_stall(self, REPLICATION_LOCAL, REPLICATOR_UNSTORED);
    replicator_continue(self);
}

// Stores the cursor with the range of entries that were removed unsent. Once the other cluster has
// a later message, it confirms removed ones as duplicates. So after a crash only the stored cursor
// shows the gap. Returns false if on_removed_range_stored follows.
static bool removed_range_store(struct broker_replicator *self) {
    if (self->taken.is_storing) return false;
    const struct broker_taken range = broker_taken_load(self->cursor), stored = self->taken.range;
    if (range.last <= range.before || (stored.before <= range.before && range.last <= stored.last))
        return true;
    self->taken.range = range;
    self->taken.is_storing = true;
    self->taken.grace_ns = UINT64_MAX;
    if (!self->in_flight) replicator_timeout_begin(self);
    managed_cursor_flush(self->cursor->cursor, &self->taken.op, on_removed_range_stored);
    return false;
}

// Ends the removed range before `sent`. After a reset, the other cluster drops resent messages if
// it has a later one. Once it stores one, it stores all that follow, unless some have expired
// meanwhile.
static void removed_range_cut(struct broker_replicator *self, const struct replicated_send *sent) {
    if (!self->cursor || sent->ordinal <= self->last_expired || sent->is_marker) return;
    if (sent->ordinal <= broker_subscription_acks(self->cursor)->done ||
        broker_position_compare(sent->position, self->confirmed) <= 0)
        return;
    broker_taken_cut(self->cursor, sent->ordinal - 1);
    if (sent->ordinal <= self->taken.range.last) self->taken.range.last = sent->ordinal - 1;
}

static void on_entry_sent(struct client_send *send, client_result result,
                          const struct client_id *id) {
    struct replicated_send *own = rt_container_of(send, struct replicated_send, send);
    struct broker_replicator *self = own->replicator;
    char why[128];
    self->in_flight--;
    self->in_flight_bytes -= own->stored.bytes + ENTRY_COST;
    rt_list_remove(&own->link);
    const struct replicated_send sent = *own;
    rt_free(own);
    replicator_memory_release(self);
    bool is_stored = sent.position.ledger >= 0;
    bool is_copy = !result && is_stored && !sent.is_marker && id->ledger < 0;
    if (is_copy && (sent.is_new || self->doubts_copies)) {
        duplicate_doubt_set(self, true);
        return replicator_fail(
            self,
            "the other cluster takes new messages for copies, as after a restore or a new "
            "installation here; upgrade Geminga there, or for Apache Pulsar run "
            "'namespaces set-deduplication --disable' there");
    }
    if (!result && !is_copy) removed_range_cut(self, &sent);
    if (!result) return receipt_apply(self, &sent);
    if (!is_stored || self->state != REPLICATOR_STARTED) return;
    snprintf(why, sizeof(why), "the other cluster has refused a message: %s",
             client_result_name(result));
    replicator_fail(self, why);
}

// Returns true, and sets the timer, if the replicator has to wait.
static bool is_throttled(struct broker_replicator *self, bool converts) {
    uint64_t wait_ns = broker_rate_wait(&self->sent, &self->limit, rt_loop_now(self->topic->loop));
    if (!wait_ns && converts) wait_ns = broker_pulsar_form_pause_ns(self->topic);
    if (wait_ns) rt_timer_after(&self->timer, wait_ns);
    return wait_ns != 0;
}

void broker_replicator_set_limit(struct broker_replicator *self,
                                 const struct broker_rate_limit *limit) {
    const uint64_t now_ns = rt_loop_now(self->loop);
    const uint64_t wait_ns = broker_rate_wait(&self->sent, &self->limit, now_ns);
    broker_rate_adapt(&self->sent, &self->limit, limit, now_ns);
    self->limit = *limit;
    if (self->state == REPLICATOR_STARTED && broker_rate_wait(&self->sent, limit, now_ns) < wait_ns)
        rt_flush_later(self->loop, &self->flush);
}

// `copy` supplies the schema version and time.
static client_result entry_send(struct broker_replicator *self, const struct managed_entry *entry,
                                const struct broker_entry_facts *facts, struct client_entry copy) {
    copy =
        (struct client_entry){.bytes = entry->payload,
                              .ledger = entry->position.ledger,
                              .entry = entry->position.entry,
                              .ledger_ms = replication_entry_date_ms(self, entry),
                              .replicated_from = rt_bytes_of(self->topic->topics->spaces.cluster),
                              .schema_version = copy.schema_version,
                              .time_us = copy.time_us};
    if (entry->ordinal && self->confirmed.ledger >= 0 && (facts->is_marker || !self->has_resumed))
        replication_entry_history_add(self, &copy);
    struct replicated_send *sent = RT_NEW(struct replicated_send);
    sent->position = entry->position;
    sent->replicator = self;
    sent->ordinal = entry->ordinal;
    sent->published_ms = facts->publish_ms;
    sent->is_marker = facts->is_marker;
    sent->is_new = entry->ordinal > self->offered;
    sent->stored = (struct broker_stored){entry->payload.size, facts->messages, facts->is_chunk};
    client_result result =
        client_producer_send_entry(self->producer, &copy, &sent->send, on_entry_sent);
    if (result) {
        rt_free(sent);
        return result;
    }
    rt_list_push_back(&self->sends, &sent->link);
    if (entry->ordinal && !facts->is_marker) sending_ledger_store(self, entry->position.ledger);
    self->has_resumed |= !facts->is_marker;
    if (sent->is_new) self->offered = entry->ordinal;
    if (!self->in_flight) replicator_timeout_begin(self);
    self->in_flight++;
    self->in_flight_bytes += sent->stored.bytes + ENTRY_COST;
    self->busy_ns = rt_loop_now(self->loop);
    broker_dispatch_rate_charge(self->topic, &self->sent, &self->limit, 1, entry->payload.size);
    return CLIENT_OK;
}

// Reports an entry that cannot be sent. Waits for earlier receipts first, so that the entry is
// first in the backlog when an operator skips it.
static void unsendable_entry_report(struct broker_replicator *self,
                                    const struct managed_entry *entry, client_result result) {
    char why[256];
    if (self->in_flight) return;
    snprintf(why, sizeof(why),
             "entry %lld:%lld cannot be sent: %s; 'topics skip -s pulsar.repl.%s -n 1' passes it",
             (long long)entry->position.ledger, (long long)entry->position.entry,
             client_result_text(result), self->cluster);
    if (result == CLIENT_TOO_BIG || result == CLIENT_INVALID)
        replicator_stall(self, result == CLIENT_TOO_BIG ? REPLICATION_REMOTE : REPLICATION_LOCAL,
                         why);
    else
        replicator_fail(self, client_result_text(result));
}

// Reports an entry of an open transaction. Later entries wait, too, because the other cluster must
// get them in order.
static void open_txn_entry_report(struct broker_replicator *self,
                                  const struct managed_entry *entry) {
    char why[256];
    if (self->in_flight) return;
    snprintf(why, sizeof(why),
             "entry %lld:%lld is of an open transaction; set transactionCoordinatorEnabled=true, "
             "or 'topics skip -s pulsar.repl.%s -n 1' passes it",
             (long long)entry->position.ledger, (long long)entry->position.entry, self->cluster);
    replicator_stall(self, REPLICATION_LOCAL, why);
}

// Returns false if the entry has to be sent again.
static bool send_result_check(struct broker_replicator *self, const struct managed_entry *entry,
                              client_result result) {
    if (result && result != CLIENT_QUEUE_FULL) unsendable_entry_report(self, entry, result);
    return !result;  // has_room follows a full queue
}

static client_result entry_copy_and_send(struct broker_replicator *self,
                                         const struct managed_entry *entry,
                                         struct broker_entry_facts facts,
                                         struct client_entry labels, bool keeps_form) {
    struct managed_entry copy = *entry;
    copy.payload = replication_entry_copy(self, entry, keeps_form, &facts);
    if (!copy.payload.size) replicator_entry_ack(self, entry->ordinal);
    client_result result = copy.payload.size ? entry_send(self, &copy, &facts, labels) : CLIENT_OK;
    rt_slice_drop(&copy.payload);
    return result;
}

// ENTRIES OF THE TOPIC

bool replicator_entry_is_due(const struct broker_replicator *self,
                             const struct managed_entry *entry) {
    const struct broker_acks *acks = managed_cursor_acks(self->cursor->cursor);
    return entry->ordinal ? !broker_acks_has(acks, entry->ordinal)
                          : acks->done == self->compacted.done;
}

// Returns false if the entry cannot be sent now.
bool replicator_entry_handle(struct broker_replicator *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct rt_bytes schema = {0}, remote = {0};
    if (!replicator_entry_is_due(self, entry)) return true;
    if (self->doubts_copies && self->in_flight) return false;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) {
        rt_log_error("broker", "an unreadable entry is not replicated topic=%s entry=%lld:%lld",
                     self->topic->full, (long long)entry->position.ledger,
                     (long long)entry->position.entry);
        replicator_entry_ack(self, entry->ordinal);
        return true;
    }
    enum broker_dispatch_decision decision =
        replication_entry_decision(self, entry, &facts, &schema);
    if (decision == BROKER_DISPATCH_WAIT) rt_timer_after(&self->timer, WAIT_MS * RT_NS_PER_MS);
    if (decision == BROKER_DISPATCH_WAIT) return false;
    if (decision == BROKER_DISPATCH_SKIP) {
        replicator_entry_ack(self, entry->ordinal);
        return true;
    }
    if (decision == BROKER_DISPATCH_DEFER) {
        open_txn_entry_report(self, entry);
        return false;
    }
    if (!replication_schemas_find(&self->schemas, schema, &remote)) {
        // Waits until nothing is in flight: the schema may be refused, and then this entry has to
        // be the first of the backlog.
        if (self->in_flight || replication_schemas_are_busy(&self->schemas)) return false;
        replicator_timeout_begin(self);
        replication_schemas_copy(&self->schemas, self->producer, schema);
        return false;
    }
    bool keeps_form = facts.needs_conversion && broker_replicator_has_additions(self);
    if (!facts.is_marker && !removed_range_store(self)) return false;
    if (is_throttled(self, facts.needs_conversion && !keeps_form)) return false;
    const struct client_entry labels = {
        .schema_version = remote,
        .time_us = facts.is_marker ? 0 : broker_clock_label_read(&facts.parts)};
    client_result result = entry_copy_and_send(self, entry, facts, labels, keeps_form);
    // Retries with conversion, which compresses a batch that is too large.
    if (result == CLIENT_TOO_BIG && keeps_form)
        result = entry_copy_and_send(self, entry, facts, labels, false);
    return send_result_check(self, entry, result);
}

bool replicator_has_capacity(const struct broker_replicator *self) {
    return self->in_flight < self->queue_size || self->in_flight_bytes < SMALL_BYTES;
}

// Entries for another cluster keep their memory until they are confirmed. While that cluster is
// unreachable, all topics together must leave enough for clients. on_entry_sent resumes reading.
bool replicator_is_memory_scarce(const struct broker_replicator *self) {
    return rt_budget_is_scarce(rt_flight_budget(self->loop, self->topic->account));
}

// As in Pulsar, messages are lost while the producer is not open or its queue is full, and while a
// new schema is registered.
void broker_replicator_forward(struct broker_replicator *self,
                               const struct broker_entry_facts *facts, struct rt_slice entry) {
    const struct managed_entry passing = {.payload = entry, .position = {-1, -1}};
    struct rt_bytes schema = {0}, remote = {0};
    if (!replication_entry_is_for(facts->parts.metadata, self->cluster, &schema)) return;
    if (self->is_idle) {
        self->is_idle = false;
        replicator_start(self);
    }
    bool is_scarce = replicator_is_memory_scarce(self);
    bool is_full = !replicator_has_capacity(self) || (self->in_flight && is_scarce);
    if (self->state != REPLICATOR_STARTED || is_full) {
        self->dropped++;
    } else if (!replication_schemas_find(&self->schemas, schema, &remote)) {
        self->dropped++;
        replication_schemas_copy(&self->schemas, self->producer, schema);
    } else if (is_scarce && !replication_memory_reserve(&self->user, entry.size)) {
        self->dropped++;
    } else {
        client_result result =
            entry_send(self, &passing, facts, (struct client_entry){.schema_version = remote});
        self->dropped += result != CLIENT_OK;
        replicator_memory_release(self);
        if (result && result != CLIENT_QUEUE_FULL)
            replicator_fail(self, client_result_text(result));
    }
}
