// Counts ready messages and their bytes. The cursor counts entries, and the message counter
// corrects that for batches, chunks and delays. It reads only entries that the backlog has not
// appended itself. Until an entry is counted, it is taken as one message of zero bytes.
#include <stdlib.h>

#include "broker/features/delayed/delaying.h"
#include "broker/features/offsets/offsets.h"
#include "broker/service/backlogs/state.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/topic/delivery.h"
#include "runtime/backoff.h"

enum { MEAN_WEIGHT = 8, SIFT_TIERED_BYTES_MAX = 64 << 20, PROGRESS_MS = 10000 };
enum { WAIT_TIMEOUT_MS = 10000 };  // well below the 20 s for which some clients wait for an answer

// The messages at other consumers of the subscription.
static uint64_t other_consumers_unacked(const struct broker_backlog *self) {
    return self->subscription->unacked - self->consumer.unacked;
}

// Returns whether others have changed anything since the last call.
static bool external_changes_detect(struct broker_backlog *self) {
    const struct broker_acks *acks = backlog_acks(self);
    const struct backlog_withdrawals former = self->counter.known;
    const struct backlog_withdrawals now = {
        .acked = acks->done + acks->behind,
        .partial_acks = self->subscription->partial_acks,
        .foreign_unacked = other_consumers_unacked(self),
        .foreign_entrusted = self->subscription->entrusted - self->consumer.entrusted};
    self->counter.known = now;
    return now.acked != former.acked || now.partial_acks != former.partial_acks ||
           now.foreign_unacked != former.foreign_unacked ||
           now.foreign_entrusted != former.foreign_entrusted;
}

// Drops taken messages whose entry was acknowledged by another region, an operator or dispatch, so
// that they are not subtracted from the ready count twice.
static void acked_taken_messages_withdraw(struct broker_backlog *self) {
    uint64_t at = 1;
    while (at && (at = broker_ordinal_set_next(&self->taken.entries, at))) {
        const uint64_t acked = broker_acks_next_acked(backlog_acks(self), at);
        if (acked == at) backlog_taken_withdraw(&self->taken, at);
        at = acked;
    }
    struct backlog_taken_batch *batch, *next;
    HASH_ITER (hh, self->taken.batches, batch, next) {
        const struct broker_batch_acks *left =
            broker_acks_batch(backlog_acks(self), batch->ordinal);
        if (left) backlog_taken_keep_only(&self->taken, batch, left->words, left->word_count);
    }
}

// STARTING AGAIN

// Notes how far entries must be counted before the counts include all batches and bytes.
static void recount_target_set(struct broker_backlog *self) {
    struct backlog_counter *counter = &self->counter;
    const uint64_t last = broker_topic_last_readable(self->topic);
    if (counter->is_irregular || counter->needs_bytes || counter->counted < last)
        counter->owed = last;
}

void backlog_counter_restart(struct broker_backlog *self) {
    struct backlog_counter *counter = &self->counter;
    recount_target_set(self);
    if (counter->counted > counter->recount_end) counter->recount_end = counter->counted;
    if (counter->counted > counter->indexed) counter->indexed = counter->counted;
    if (counter->counted > counter->sifted) counter->sifted = counter->counted;
    acked_taken_messages_withdraw(self);
    counter->counted = backlog_acks(self)->done;
    (void)external_changes_detect(self);
    counter->txn_changes = self->subscription->txn_changes;
    backlog_chains_clear(&counter->chains);
    backlog_weights_clear(&counter->weights);
    counter->is_stale = false;
    counter->surplus = 0;
    counter->bytes = 0;
    counter->has_exact_bytes = true;
    counter->is_irregular = counter->has_delays = counter->may_be_high = counter->may_be_low =
        false;
    backlog_wake(self);
}

// Discards the count and restarts it. Each claim of a message may cause this, so reading pauses if
// it happens often.
static void counts_discard_and_restart(struct broker_backlog *self) {
    struct backlog_counter *counter = &self->counter;
    uint64_t now_ns = rt_loop_now(self->loop), pause_ns = rt_backoff_max_ns(RT_RETRY_NORMAL, 1);
    if (!rt_timer_is_armed(&counter->pause) && counter->restarted_ns &&
        now_ns > counter->restarted_ns && now_ns - counter->restarted_ns < pause_ns)
        rt_timer_after(&counter->pause, pause_ns);
    counter->restarted_ns = now_ns;
    backlog_counter_restart(self);
}

static void exact_bytes_invalidate(struct broker_backlog *self) {
    self->counter.has_exact_bytes = false;
    if (self->counter.needs_bytes) counts_discard_and_restart(self);
}

void backlog_counter_claim(struct broker_backlog *self, uint64_t ordinal) {
    if (!self->counter.keeps_weights) return exact_bytes_invalidate(self);
    (void)broker_ordinal_set_add(&self->counter.weights.unsettled, ordinal);
    self->counter.is_stale = true;
}

void backlog_counter_sync_with_acks(struct broker_backlog *self) {
    struct backlog_counter *counter = &self->counter;
    const bool is_stale =
        counter->is_stale || counter->txn_changes != self->subscription->txn_changes;
    if (!external_changes_detect(self) && !is_stale) return;
    counter->txn_changes = self->subscription->txn_changes;
    counter->is_stale = false;
    acked_taken_messages_withdraw(self);
    if (counter->keeps_weights) {
        if (!backlog_weighing_revise(self)) {
            counts_discard_and_restart(self);
            counter->is_estimating = true;  // each further change may restart the count
        }
        if (backlog_weights_next_to_read(&counter->weights)) backlog_wake(self);
        return;
    }
    counter->has_exact_bytes = false;
    counter->keeps_weights = is_stale || counter->is_irregular || counter->needs_bytes;
    if (counter->keeps_weights) backlog_counter_restart(self);
}

static bool is_counting_paused_at(const struct broker_backlog *self, uint64_t ordinal) {
    const struct backlog_counter *counter = &self->counter;
    return !counter->needs_bytes && !counter->needs_count && !counter->seeks_urgent &&
           managed_ledger_reads_tiered(self->topic->log, ordinal);
}

// Returns whether a count that may be too high has to be redone. Only a limit makes that worth
// reading tiered storage.
static bool needs_recount(const struct broker_backlog *self) {
    return self->counter.may_be_high && !is_counting_paused_at(self, backlog_acks(self)->done + 1);
}

// Restarts the count if necessary. A backlog with delayed entries always restarts, since their
// index may not have been stored.
void backlog_counter_begin(struct broker_backlog *self, bool is_current) {
    struct backlog_counter *counter = &self->counter;
    counter->weights.budget = rt_state_budget(self->loop, self->topic->account);
    (void)external_changes_detect(self);
    recount_target_set(self);
    counter->recount_end = broker_topic_last_readable(self->topic);
    counter->has_exact_bytes &= is_current;
    if (counter->has_delays || (counter->is_irregular && !is_current) || needs_recount(self) ||
        (counter->needs_bytes && !counter->has_exact_bytes))
        backlog_counter_restart(self);
}

void broker_backlog_set_needs(struct broker_backlog *backlog, bool needs_bytes, bool needs_count) {
    if (backlog->topic && needs_count != backlog->counter.needs_count) backlog_wake(backlog);
    backlog->counter.needs_bytes = needs_bytes;
    backlog->counter.needs_count = needs_count;
    if (backlog->subscription && needs_recount(backlog)) backlog_counter_restart(backlog);
    if (backlog->topic && !backlog->counter.has_exact_bytes) exact_bytes_invalidate(backlog);
}

// COUNTING AN ENTRY

static void mean_size_update(struct backlog_counter *counter, size_t size) {
    uint64_t mean = counter->mean_size ? counter->mean_size : size;
    counter->mean_size = (mean * (MEAN_WEIGHT - 1) + size) / MEAN_WEIGHT;
}

// Adds the entry to the index of delayed entries now; dispatch would do so only when it reaches the
// entry.
void backlog_counter_add_delay(struct broker_backlog *self, uint64_t ordinal,
                               int64_t deliver_at_ms) {
    if (!backlog_is_delayed(self, ordinal))
        (void)broker_feature_delayed.filter_entry(
            self->subscription, &(struct managed_entry){.ordinal = ordinal},
            &(struct broker_entry_facts){.deliver_at_ms = deliver_at_ms});
    self->counter.has_delays |= backlog_is_delayed(self, ordinal);
}

uint64_t backlog_counter_next_unindexed(const struct broker_backlog *self, uint64_t ordinal) {
    if (ordinal <= self->counter.counted) ordinal = self->counter.counted + 1;
    if (ordinal <= self->counter.indexed) ordinal = self->counter.indexed + 1;
    return broker_acks_next_open(backlog_acks(self),
                                 broker_features_next(self->subscription, ordinal));
}

void backlog_counter_add_appended(struct broker_backlog *self, uint64_t ordinal, size_t size,
                                  int64_t deliver_at_ms) {
    if (deliver_at_ms > 0) backlog_counter_add_delay(self, ordinal, deliver_at_ms);
    if (ordinal == self->counter.sifted + 1) self->counter.sifted = ordinal;
    if (ordinal != self->counter.counted + 1) {
        if (self->counter.needs_bytes && ordinal > self->counter.owed) self->counter.owed = ordinal;
        return;
    }
    self->counter.counted = ordinal;
    if (deliver_at_ms <= 0) mean_size_update(&self->counter, size);
    if (self->counter.keeps_weights)
        backlog_weighing_add(self, backlog_weight_of_appended(ordinal, size, deliver_at_ms > 0));
    else if (deliver_at_ms <= 0)
        self->counter.bytes += size;
}

static void entry_discard(struct broker_backlog *self, uint64_t ordinal) {
    broker_subscription_discard(self->subscription, ordinal);
    self->counter.known.acked++;
}

static void entry_drop_if_marker(struct broker_backlog *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    if (entry->ordinal != self->counter.sifted + 1) return;
    self->counter.sifted++;
    if (!broker_acks_has(backlog_acks(self), entry->ordinal) &&
        !broker_entry_facts(rt_slice_bytes(entry->payload), &facts) && facts.is_marker)
        entry_discard(self, entry->ordinal);
}

// Counts an entry, unless dispatch will skip it: counting it would make a length limit drop a real
// message. Returns false if it is not known yet whether the entry will be delivered.
static bool entry_add_to_counts(struct broker_backlog *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    if (broker_acks_has(backlog_acks(self), entry->ordinal)) return true;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) {
        backlog_weighing_add(self, backlog_weight_new(self->loop, entry, NULL));
        return true;
    }
    enum broker_dispatch_decision decision =
        facts.is_marker
            ? BROKER_DISPATCH_SKIP
            : broker_feature_transactions.filter_entry(self->subscription, entry, &facts);
    if (decision == BROKER_DISPATCH_SEND)
        decision = broker_feature_sent_back.filter_entry(self->subscription, entry, &facts);
    if (decision == BROKER_DISPATCH_SKIP) {
        entry_discard(self, entry->ordinal);
        return true;
    }
    if (decision == BROKER_DISPATCH_WAIT) return false;
    if (facts.deliver_at_ms > 0)
        backlog_counter_add_delay(self, entry->ordinal, facts.deliver_at_ms);
    else if (backlog_entry_is_available(self, entry->ordinal))
        backlog_urgent_add_if_marked(self, entry->ordinal, &facts);
    struct backlog_weight *weight = backlog_weight_new(self->loop, entry, &facts);
    for (uint32_t i = 0; i < weight->size_count; i++)
        mean_size_update(&self->counter, weight->sizes[i]);
    backlog_weighing_add(self, weight);
    return true;
}

// Weights are read ahead of the consumers, as memory for them becomes free.
static void entry_weight_supply(struct broker_backlog *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    if (!broker_ordinal_set_has(&self->counter.weights.unweighed, entry->ordinal)) return;
    const rt_err err = broker_entry_facts(rt_slice_bytes(entry->payload), &facts);
    backlog_weighing_supply(self, backlog_weight_new(self->loop, entry, err ? NULL : &facts));
}

// READING

// Only retries after a read error: dispatch reports it.
static void on_entries_read(void *context, const struct managed_read *read, rt_err err) {
    struct broker_backlog *self = context;
    struct backlog_counter *counter = &self->counter;
    counter->is_reading = false;
    if (!self->topic) return;
    backlog_counter_sync_with_acks(self);
    if (err == RT_ENOTFOUND && read->gone >= read->first) {
        if (read->first == counter->counted + 1) counter->counted = read->gone;
        if (read->first == counter->sifted + 1) counter->sifted = read->gone;
    }
    for (unsigned i = 0; !err && i < read->count; i++) {
        entry_weight_supply(self, &read->entries[i]);
        if (read->entries[i].ordinal != counter->counted + 1)
            entry_drop_if_marker(self, &read->entries[i]);
        else if (entry_add_to_counts(self, &read->entries[i]))
            counter->counted++;
        else
            err = RT_EAGAIN;
    }
    if (err) {
        counter->recount_end = broker_topic_last_readable(self->topic);
        rt_timer_retry(&counter->pause, RT_RETRY_NORMAL);
    }
    backlog_mark_changed(self);
}

bool backlog_counter_is_paused(const struct broker_backlog *self) {
    return is_counting_paused_at(self, self->counter.counted + 1);
}

// Skips a large stretch in tiered storage, since a count is not worth the download. Dispatch
// discards the markers in that stretch later.
static void marker_scan_skip_offloaded(struct broker_backlog *self) {
    const struct managed_ledger *log = self->topic->log;
    const uint64_t sifted = self->counter.sifted;
    const uint64_t end = managed_ledger_next_local(log, sifted + 1) - 1;
    if (end > sifted && managed_ledger_bytes_behind(log, sifted) >
                            managed_ledger_bytes_behind(log, end) + SIFT_TIERED_BYTES_MAX)
        self->counter.sifted = end;
}

// Returns the ordinal after which the counter reads next. Replication keeps adding markers, which
// would be counted as messages. So a replicated queue reads each new entry once to find them, even
// while the message counter is paused.
static uint64_t read_start_choose(struct broker_backlog *self, uint64_t last) {
    const uint64_t unweighed = backlog_weights_next_to_read(&self->counter.weights);
    if (unweighed && !is_counting_paused_at(self, unweighed)) return unweighed - 1;
    if (self->counter.counted >= last) return UINT64_MAX;
    if (!backlog_counter_is_paused(self)) return self->counter.counted;
    if (!self->topic->settings.replicates) return UINT64_MAX;
    marker_scan_skip_offloaded(self);
    return self->counter.sifted;
}

static bool is_count_behind(const struct broker_backlog *self) {
    const struct backlog_counter *counter = &self->counter;
    return (counter->needs_bytes || counter->needs_count) && counter->counted < counter->owed &&
           counter->counted < broker_topic_last_readable(self->topic);
}

static int64_t counted_lead_over_acks(const struct broker_backlog *self) {
    return (int64_t)self->counter.counted - (int64_t)backlog_acks(self)->done;
}

static void progress_timer_arm(struct broker_backlog *self) {
    self->counter.furthest = counted_lead_over_acks(self);
    rt_timer_after(&self->counter.progress, PROGRESS_MS * RT_NS_PER_MS);
}

// Stops waiting for a count that makes no progress. An unreadable entry, or repeated restarts, must
// not block publishers for good.
static void on_progress_check_due(struct rt_timer *timer) {
    struct broker_backlog *self = rt_container_of(timer, struct broker_backlog, counter.progress);
    if (counted_lead_over_acks(self) > self->counter.furthest) return progress_timer_arm(self);
    self->counter.is_awaited = false;
    self->counter.is_overdue = true;
    backlog_mark_changed(self);
}

bool broker_backlog_awaits_count(struct broker_backlog *backlog) {
    if (!backlog->topic) return false;
    backlog_counter_sync_with_acks(backlog);
    if (!is_count_behind(backlog) || backlog->counter.is_overdue) return false;
    if (backlog->counter.is_awaited) return true;
    backlog->counter.is_awaited = true;
    progress_timer_arm(backlog);
    backlog_wake(backlog);
    return true;
}

static uint64_t first_uncounted(const struct broker_backlog *self) {
    return broker_acks_next_open(backlog_acks(self), self->counter.counted + 1);
}

// Whether the counter has yet to read an entry up to `end`.
static bool has_to_count_up_to(const struct broker_backlog *self, uint64_t end) {
    if (self->counter.counted >= end) return false;
    const uint64_t first = first_uncounted(self);
    return first <= end && first <= broker_topic_last_readable(self->topic) &&
           !is_counting_paused_at(self, first);
}

bool broker_backlog_has_counted(struct broker_backlog *backlog, uint64_t end) {
    struct backlog_counter *counter = &backlog->counter;
    if (!backlog->topic) return false;
    backlog_counter_sync_with_acks(backlog);
    if (counter->is_estimating || !has_to_count_up_to(backlog, end)) return true;
    if (!counter->wanted) backlog_wake(backlog);
    if (!counter->wanted || end < counter->wanted) counter->wanted = end;
    return false;
}

static int64_t open_entries_up_to(const struct broker_backlog *self, uint64_t ordinal) {
    const struct broker_acks *acks = backlog_acks(self);
    return (int64_t)ordinal - (int64_t)(acks->done + acks->behind);
}

static void on_wait_timeout(struct rt_timer *timer) {
    struct broker_backlog *self =
        rt_container_of(timer, struct broker_backlog, counter.wait_timeout);
    self->counter.is_estimating = true;
    backlog_mark_changed(self);
}

// A count can take minutes, and never ends at an unreadable entry. So the time for which it holds
// clients up is limited for the backlog as a whole, not for each request.
static void wait_review(struct broker_backlog *self) {
    struct backlog_counter *counter = &self->counter;
    const bool is_partial = has_to_count_up_to(self, counter->recount_end);
    if (!is_partial)
        counter->former =
            (struct backlog_total){open_entries_up_to(self, counter->counted), counter->surplus};
    if (!is_partial && !counter->wanted && !is_count_behind(self)) {
        counter->is_estimating = false;
        rt_timer_cancel(&counter->wait_timeout);
    } else if (!counter->is_estimating && !rt_timer_is_armed(&counter->wait_timeout)) {
        rt_timer_after(&counter->wait_timeout, WAIT_TIMEOUT_MS * RT_NS_PER_MS);
    }
}

// An awaited count reads even without free memory, which the waiting publishes may have used up.
void backlog_counter_advance(struct broker_backlog *self) {
    struct backlog_counter *counter = &self->counter;
    uint64_t last = broker_topic_last_readable(self->topic);
    backlog_counter_sync_with_acks(self);
    bool is_blank = counter->has_exact_bytes && !counter->bytes && !counter->is_irregular &&
                    !counter->has_delays;
    if ((!is_blank || counter->may_be_high) && backlog_acks(self)->done >= counter->counted)
        backlog_counter_restart(self);
    counter->counted = first_uncounted(self) - 1;
    if (counter->counted > counter->sifted) counter->sifted = counter->counted;
    counter->sifted = broker_acks_next_open(backlog_acks(self), counter->sifted + 1) - 1;
    if ((counter->is_awaited || counter->is_overdue) && !is_count_behind(self)) {
        counter->is_awaited = counter->is_overdue = false;
        rt_timer_cancel(&counter->progress);
        self->has_changed = true;
    }
    if (counter->wanted && !has_to_count_up_to(self, counter->wanted)) {
        counter->wanted = 0;
        self->has_changed = true;
    }
    wait_review(self);
    if (counter->is_reading || self->purges || rt_timer_is_armed(&counter->pause)) return;
    const uint64_t passed = read_start_choose(self, last);
    if (passed >= last || (!counter->is_awaited && !counter->wanted && !backlog_may_read(self)))
        return;
    counter->is_reading = true;
    backlog_read(self, passed + 1, last, on_entries_read, self);
}

static void on_pause_over(struct rt_timer *timer) {
    backlog_wake(rt_container_of(timer, struct broker_backlog, counter.pause));
}

void backlog_counter_init(struct broker_backlog *self) {
    rt_timer_init(&self->counter.pause, self->loop, on_pause_over, "backlog.count");
    rt_timer_init(&self->counter.progress, self->loop, on_progress_check_due, "backlog.progress");
    rt_timer_init(&self->counter.wait_timeout, self->loop, on_wait_timeout, "backlog.wait");
}

// THE RESULT

// The offsets of a stream have gaps, so its entries are counted.
static struct broker_backlog_counts stream_counts(struct broker_backlog *self) {
    const struct broker_ledger_list *spans = backlog_spans(self);
    const uint64_t deleted = broker_offsets_last_deleted(self->topic);
    uint64_t first = broker_ledger_list_first(spans);
    if (deleted > first) first = deleted;
    if (self->stream.below_start > first) first = self->stream.below_start;
    backlog_stream_locate_start(self);
    return (struct broker_backlog_counts){.ready = broker_ledger_list_last(spans) - first,
                                          .ready_bytes =
                                              managed_ledger_bytes_behind(self->topic->log, first)};
}

// An uncounted batch counts as one message, yet all its taken messages are subtracted, so the count
// may be too low.
static bool may_have_uncounted_messages(const struct broker_backlog *self, uint64_t last) {
    const uint64_t counted = self->counter.counted;
    if (last < broker_ledger_list_last(backlog_spans(self))) return true;
    if (backlog_counter_is_provisional(&self->counter)) return true;
    if (counted < last && other_consumers_unacked(self)) return true;
    return self->taken.batches && broker_ordinal_set_next(&self->taken.entries, counted + 1);
}

static bool may_count_too_few(const struct broker_backlog *self, uint64_t last) {
    return self->counter.counted < last || self->counter.may_be_low;
}

// Returns whether there are unread entries, from the state of dispatch and without the message
// counter.
static bool has_unread_entries(const struct broker_backlog *self, uint64_t last) {
    const struct broker_subscription *subscription = self->subscription;
    return self->intake.count || subscription->has_entries || subscription->again.count ||
           broker_acks_next_open(backlog_acks(self), subscription->next) <= last;
}

// Returns the surplus of the last complete count, less an average share for each entry by which the
// backlog has shrunk since. The count under way applies once it has found more.
static int64_t surplus_estimate(const struct broker_backlog *self, uint64_t last) {
    const struct backlog_total former = self->counter.former;
    const int64_t open = open_entries_up_to(self, last);
    int64_t surplus = former.surplus;
    if (open <= 0) return self->counter.surplus;
    if (open < former.entries)
        surplus = (int64_t)((double)surplus * (double)open / (double)former.entries);
    return llabs(surplus) > llabs(self->counter.surplus) ? surplus : self->counter.surplus;
}

// `ready` is the partial count, which may be negative.
static void estimate_add(const struct broker_backlog *self, int64_t ready,
                         struct broker_backlog_counts *counts) {
    const struct backlog_counter *counter = &self->counter;
    int64_t estimate = ready - counter->surplus + surplus_estimate(self, counts->end);
    if (estimate <= 0) estimate = ready > 0;
    counts->correction = estimate - (int64_t)counts->ready;
    const uint64_t bytes = (uint64_t)estimate * counter->mean_size;
    if (bytes > counts->ready_bytes) counts->missing_bytes = bytes - counts->ready_bytes;
}

struct broker_backlog_counts broker_backlog_counts(struct broker_backlog *backlog) {
    const struct backlog_counter *counter = &backlog->counter;
    if (!backlog->topic) return (struct broker_backlog_counts){.is_recounting = true};
    if (backlog_is_stream(backlog)) return stream_counts(backlog);
    backlog_counter_sync_with_acks(backlog);
    const struct broker_acks *acks = backlog_acks(backlog);
    uint64_t last = broker_topic_last_readable(backlog->topic);
    struct broker_backlog_counts counts = {.delayed = broker_delaying_count(backlog->topic),
                                           .withdrawals = backlog->taken.withdrawals,
                                           .end = last};
    counts.is_recounting =
        !counter->is_estimating && has_to_count_up_to(backlog, counter->recount_end);
    counts.is_estimate = counter->is_estimating || counter->may_be_high ||
                         (counter->counted < last && backlog_counter_is_paused(backlog));
    counts.has_withheld = may_have_uncounted_messages(backlog, last);
    uint64_t others = acks->done + acks->behind + backlog->taken.count +
                      other_consumers_unacked(backlog) + counts.delayed;
    int64_t ready = (int64_t)last - (int64_t)others + counter->surplus;
    counts.may_have_more =
        ready <= 0 && may_count_too_few(backlog, last) && has_unread_entries(backlog, last);
    bool is_known = counter->needs_bytes || (counter->has_exact_bytes && counter->counted >= last);
    counts.ready = ready > 0 ? (uint64_t)ready : 0;
    uint64_t uncounted = last > counter->counted ? last - counter->counted : 0;
    counts.unsure = uncounted < counts.ready ? uncounted : counts.ready;
    counts.ready_bytes = is_known && ready > 0 ? counter->bytes : counts.ready * counter->mean_size;
    if (counter->is_estimating && counter->counted < last) estimate_add(backlog, ready, &counts);
    return counts;
}
