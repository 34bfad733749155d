#include "broker/topic/deferred_ack.h"

#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/cursor_positions.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/chunk_index.h"
#include "broker/topic/delivery.h"
#include "broker/topic/events.h"
#include "broker/topic/topic.h"
#include "runtime/backoff.h"
#include "runtime/log.h"

enum { READ_COUNT_MAX = 1000 };

// The names of a position among the cursor's numbers, in the form that a restore renumbers.
struct position_names {
    const char *ledger, *entry;
};
static const struct position_names upto_names = {"geminga.deferredAckLedger",
                                                 "geminga.deferredAckEntry"};
// The first unacknowledged entry. Brokers before 0.5 keep all numbers through a seek, so a deferred
// acknowledgement counts only while this position is true.
static const struct position_names from_names = {"geminga.deferredFromLedger",
                                                 "geminga.deferredFromEntry"};

struct deferred_ack {
    struct broker_note note;
    struct broker_subscription *subscription;
    struct proto_ml_position upto;
    struct index_read *reading;  // NULL: no read is under way
    struct rt_timer retry;
    unsigned failures;
};

struct index_read {
    struct managed_scan scan;  // of the log
    struct managed_read read;  // served by a feature
    struct broker_topic *topic;
    struct proto_ml_position from;
    struct deferred_ack *ack;  // NULL: it was freed
};

static const struct broker_feature_kind note_kind = {.name = "deferred_ack"};

static const struct broker_ledger_list *ledger_list_of(
    const struct broker_subscription *subscription) {
    return managed_ledger_spans(subscription->topic->log);
}

static struct proto_ml_position earlier_of(struct proto_ml_position a, struct proto_ml_position b) {
    return broker_position_compare(a, b) < 0 ? a : b;
}

// STORING

// `position` NULL removes the numbers.
static void position_store(struct managed_cursor *cursor, const struct position_names *names,
                           const struct proto_ml_position *position) {
    managed_cursor_set_number(cursor, names->ledger, position ? &position->ledger : NULL);
    managed_cursor_set_number(cursor, names->entry, position ? &position->entry : NULL);
}

static bool position_load(const struct managed_cursor *cursor, const struct position_names *names,
                          struct proto_ml_position *position) {
    return managed_cursor_number(cursor, names->ledger, &position->ledger) &&
           managed_cursor_number(cursor, names->entry, &position->entry);
}

static struct proto_ml_position first_unacked(const struct broker_subscription *subscription) {
    return broker_position_of(ledger_list_of(subscription),
                              broker_subscription_acks(subscription)->done + 1);
}

// LIFE

static struct deferred_ack *deferred_of(const struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &note_kind);
    return note ? rt_container_of(note, struct deferred_ack, note) : NULL;
}

static void retry_fire(struct rt_timer *timer) {
    broker_subscription_wake(rt_container_of(timer, struct deferred_ack, retry)->subscription);
}

static void ack_defer(struct broker_subscription *subscription, struct proto_ml_position upto) {
    struct deferred_ack *self = deferred_of(subscription);
    const struct proto_ml_position from = first_unacked(subscription);
    if (!self) {
        self = RT_NEW(struct deferred_ack);
        self->subscription = subscription;
        rt_timer_init(&self->retry, subscription->topic->loop, retry_fire, "broker.deferred_ack");
        broker_note_add(&subscription->notes, &self->note, &note_kind);
        broker_subscription_wake(subscription);
    }
    self->upto = upto;
    position_store(subscription->cursor, &upto_names, &upto);
    position_store(subscription->cursor, &from_names, &from);
}

void broker_deferred_ack_free(struct broker_subscription *subscription) {
    struct deferred_ack *self = deferred_of(subscription);
    if (!self) return;
    if (self->reading) self->reading->ack = NULL;
    rt_timer_cancel(&self->retry);
    broker_note_remove(&subscription->notes, &self->note);
    rt_free(self);
}

void broker_deferred_ack_cancel(struct broker_subscription *subscription) {
    if (!deferred_of(subscription)) return;
    position_store(subscription->cursor, &upto_names, NULL);
    position_store(subscription->cursor, &from_names, NULL);
    broker_deferred_ack_free(subscription);
    broker_subscription_wake(subscription);
}

// Limits a position to the entries that exist, so that later ones are not acknowledged. Without
// ledgers they are in the compacted ledger, whose end is not known here.
static bool position_limit(const struct broker_subscription *subscription,
                           struct proto_ml_position *position) {
    const struct broker_ledger_list *spans = ledger_list_of(subscription);
    if (spans->count) *position = earlier_of(*position, broker_ledger_list_end(spans));
    return (spans->count || subscription->place) && position->ledger >= 0 &&
           position->ledger < INT64_MAX && position->entry >= -1 && position->entry < INT64_MAX;
}

void broker_deferred_ack_load(struct broker_subscription *subscription) {
    struct proto_ml_position upto, from;
    if (!subscription->cursor || !position_load(subscription->cursor, &upto_names, &upto)) return;
    const bool is_valid = position_load(subscription->cursor, &from_names, &from) &&
                          !broker_position_compare(from, first_unacked(subscription)) &&
                          position_limit(subscription, &upto);
    ack_defer(subscription, upto);
    if (!is_valid) broker_deferred_ack_cancel(subscription);
}

// ACKNOWLEDGING

// Acknowledges the entries behind `after` up to `last`, also compacted ones without an ordinal.
static void range_ack(struct broker_subscription *subscription, struct proto_ml_position after,
                      struct proto_ml_position last) {
    const struct broker_ledger_list *spans = ledger_list_of(subscription);
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    const uint64_t end = broker_ordinal_upto(spans, last);
    if (subscription->place) {
        managed_cursor_positions_keep(subscription->cursor, subscription->place->start);
        managed_cursor_positions_add(subscription->cursor, broker_position_next(after),
                                     broker_position_next(last));
    }
    for (uint64_t at = broker_ordinal_upto(spans, after); at < end;) {
        at = broker_acks_next_open(acks, at + 1);
        if (at <= end && managed_cursor_ack(subscription->cursor, at))
            BROKER_HAPPENED(subscription->topic, BROKER_EVENT_ACKED, at, at,
                            .subscription = subscription);
    }
}

static void covered_ack(struct broker_subscription *subscription,
                        const struct broker_coverage *coverage) {
    (void)managed_cursor_ack_upto(
        subscription->cursor, broker_ordinal_upto(ledger_list_of(subscription), coverage->mark));
    for (size_t i = 0; i < coverage->spared_count; i++) {
        const bool is_last = i + 1 == coverage->spared_count;
        range_ack(subscription, coverage->spared[i],
                  is_last ? coverage->last : broker_position_previous(coverage->spared[i + 1]));
    }
    broker_place_ack(subscription, coverage->mark, true);
}

void broker_subscription_ack_sparing(struct broker_subscription *subscription,
                                     struct proto_ml_position upto) {
    const struct deferred_ack *self = deferred_of(subscription);
    if (self && broker_position_compare(upto, self->upto) < 0) upto = self->upto;
    if (!position_limit(subscription, &upto)) {
        if (!ledger_list_of(subscription)->count) broker_deferred_ack_cancel(subscription);
        return;
    }
    const struct proto_ml_position known =
        broker_position_previous(broker_chunk_index_end(subscription));
    struct broker_coverage coverage =
        broker_chunk_index_cover(subscription, earlier_of(upto, known));
    covered_ack(subscription, &coverage);
    rt_free(coverage.spared);
    if (coverage.is_cut || broker_position_compare(upto, known) <= 0)
        broker_deferred_ack_cancel(subscription);
    else
        ack_defer(subscription, upto);
    // Wakes dispatch, which tells the consumers that a terminated topic has ended.
    if (!deferred_of(subscription) &&
        managed_ledger_stored(subscription->topic->log)->has_terminated)
        broker_subscription_wake(subscription);
}

// READING

// Returns NULL if the acknowledgement was freed, or if its subscription has ended and its cursor
// may be closed.
static struct deferred_ack *live_ack_of(const struct index_read *reading) {
    return reading->ack && !reading->ack->subscription->idle ? reading->ack : NULL;
}

static void index_extend(const struct index_read *reading, const struct managed_entry *entries,
                         unsigned count, struct proto_ml_position last) {
    const struct deferred_ack *self = live_ack_of(reading);
    // A rewind may have emptied the index meanwhile.
    if (self &&
        broker_position_compare(reading->from, broker_chunk_index_end(self->subscription)) <= 0)
        broker_chunk_index_extend(self->subscription, entries, count, earlier_of(last, self->upto));
}

static void read_outcome_note(struct deferred_ack *self, rt_err err, rt_err withheld) {
    struct broker_subscription *subscription = self->subscription;
    if (err && err != RT_ECANCELED && !self->failures)
        rt_log_warn("broker",
                    "a cumulative acknowledgement waits, since reading failed topic=%s "
                    "subscription=%s err=%s",
                    subscription->topic->full, subscription->name, rt_err_name(err));
    subscription->is_lost = err && withheld == RT_ENOTFOUND;
    subscription->is_unreadable = err == RT_ECORRUPT || err == RT_EUNSUPPORTED;
    self->failures = err ? self->failures + 1 : 0;
    if (err)
        rt_timer_backoff(&self->retry, RT_RETRY_SHORT, self->failures);
    else
        broker_subscription_wake(subscription);
}

static void read_end(struct index_read *reading, rt_err err, rt_err withheld) {
    struct broker_topic *topic = reading->topic;
    if (reading->ack) reading->ack->reading = NULL;
    if (live_ack_of(reading)) read_outcome_note(reading->ack, err, withheld);
    rt_free(reading);
    broker_topic_drop(topic);
}

static void on_log_entries(struct managed_scan *scan, const struct managed_read *read) {
    index_extend(rt_container_of(scan, struct index_read, scan), read->entries, read->count,
                 read->entries[read->count - 1].position);
}

static bool on_log_gap(struct managed_scan *scan, struct managed_gap gap) {
    const struct index_read *reading = rt_container_of(scan, struct index_read, scan);
    if (gap.cause != RT_ENOTFOUND) return false;
    index_extend(reading, NULL, 0,
                 broker_position_of(managed_ledger_spans(reading->topic->log), gap.last));
    return true;
}

static void on_log_scanned(struct managed_scan *scan, rt_err err) {
    read_end(rt_container_of(scan, struct index_read, scan), err, scan->withheld);
}

static void on_feature_read(struct managed_read *read, rt_err err) {
    struct index_read *reading = rt_container_of(read, struct index_read, read);
    if (!err)
        index_extend(reading, read->entries, read->count, read->entries[read->count - 1].position);
    managed_read_fini(read);
    read_end(reading, err, RT_OK);
}

// Offers the read to the features, as that of a reader at this position.
static bool feature_read_start(const struct broker_subscription *subscription,
                               struct index_read *reading) {
    struct broker_place place = {.next = reading->from, .start = reading->from};
    struct broker_subscription view = {
        .topic = subscription->topic, .name = subscription->name, .place = &place};
    rt_list_init(&view.consumers);
    for (struct broker_feature *feature = subscription->topic->features; feature;
         feature = feature->next) {
        if (feature->kind->override_read &&
            feature->kind->override_read(feature, &view, &reading->read, on_feature_read))
            return true;
    }
    return false;
}

// Reads the entries that dispatch would read, from the end of the index on.
static void read_start(struct deferred_ack *self) {
    static const struct managed_scan_calls calls = {
        .on_entries = on_log_entries, .on_gap = on_log_gap, .on_done = on_log_scanned};
    struct broker_subscription *subscription = self->subscription;
    const struct broker_ledger_list *spans = ledger_list_of(subscription);
    const uint64_t last = broker_ordinal_upto(spans, self->upto);
    struct index_read *reading = self->reading = RT_NEW(struct index_read);
    struct managed_read *read = &reading->read;
    reading->topic = subscription->topic;
    reading->from = broker_chunk_index_end(subscription);
    reading->ack = self;
    read->first = broker_ordinal_upto(spans, broker_position_previous(reading->from)) + 1;
    read->count_max = READ_COUNT_MAX;
    read->size_max = BROKER_READ_BYTES_MAX;
    broker_topic_hold(reading->topic);
    if (subscription->place && feature_read_start(subscription, reading)) return;
    if (read->first <= last)
        return managed_scan_once(&reading->scan, reading->topic->log, read->first,
                                 last - read->first + 1, &calls);
    index_extend(reading, NULL, 0, self->upto);
    read_end(reading, RT_OK, RT_OK);
}

bool broker_deferred_ack_continue(struct broker_subscription *subscription, bool is_paused) {
    struct deferred_ack *self = deferred_of(subscription);
    if (!self) return false;
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    const uint64_t done = acks->done, backlog = broker_subscription_backlog(subscription);
    broker_subscription_ack_sparing(subscription, self->upto);
    if (acks->done > done)
        BROKER_HAPPENED(subscription->topic, BROKER_EVENT_ACKED, done + 1, acks->done,
                        .subscription = subscription);
    if (subscription->active && broker_subscription_backlog(subscription) < backlog)
        broker_stats_acked(subscription->active,
                           backlog - broker_subscription_backlog(subscription));
    self = deferred_of(subscription);
    if (!self) return false;
    if (self->reading || rt_timer_is_armed(&self->retry)) return true;
    // The end of a pause wakes only subscriptions that have consumers.
    if (is_paused || subscription->topic->state != BROKER_TOPIC_READY)
        rt_timer_retry(&subscription->throttle, RT_RETRY_NORMAL);
    else
        read_start(self);
    return true;
}
