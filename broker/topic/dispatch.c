// Dispatch: reads entries for a subscription and sends them to its consumers. It runs at the end of
// a turn, for each subscription that was woken in it.
#include <assert.h>

#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/storage/log/readers/scattered_read.h"
#include "broker/storage/log/thinning.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/chunk_index.h"
#include "broker/topic/deferred_ack.h"
#include "broker/topic/delivery.h"
#include "broker/topic/mixed_keys.h"
#include "broker/topic/oversized.h"
#include "broker/topic/pulsar_form.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"

// LONERS_MAX: if a topic has more subscriptions than this, entries that one of them reads again are
// cached for the others.
enum { READ_COUNT_MAX = 100, GAP_MAX = 8, LONERS_MAX = 8 };
// Most entries of a filtered subscription may need no permit, and each turn costs a write to the
// consumer's connection. The one consumer of a queue has to keep up with many producers.
enum { FAR_COUNT_MAX = 1000 };
// Reading an entry by itself costs as much as reading this many in a row.
enum { SINGLE_READ_COST = 6 };

// MEMORY. Consumers that take no entries must not use up the memory that others need. Read entries
// that no consumer takes for HOLD_MS are released and read again later; after TIGHT_HOLD_MS if
// other reads of the tenant have to wait.
enum { HOLD_MS = 1000, TIGHT_HOLD_MS = 100 };
// A cursor learns that its state has become smaller when it writes it, and wakes no dispatch.
enum { FULL_ACKS_WAIT_MS = 200 };

static bool takes(const struct broker_consumer *consumer) {
    return broker_consumer_block(consumer) == BROKER_GOES_ON;
}

static bool has_room(const struct broker_subscription *subscription) {
    uint64_t max = subscription->topic->settings.subscription_unacked_max;
    return !max || subscription->unacked < max;
}

static uint64_t last_readable(const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    if (topic->held_from && broker_subscription_reads_uncommitted(subscription))
        return broker_ledger_list_last(managed_ledger_spans(topic->log));
    return broker_topic_last_readable(topic);
}

static bool has_keys(const struct broker_subscription *subscription) {
    return subscription->type == BROKER_SUB_KEY_SHARED;
}

static struct broker_consumer *recipient(struct broker_subscription *subscription) {
    if (broker_subscription_is_shared(subscription) && !has_room(subscription)) return NULL;
    return broker_ready_consumers_first(subscription);
}

// Acknowledges an entry that no consumer is to get: a marker, an aborted message, one with an
// unwanted key, or one that cannot be decoded.
static void skip(struct broker_subscription *subscription, const struct managed_entry *entry,
                 rt_err err) {
    if (err)
        rt_log_warn("broker", "an entry makes no sense and is skipped topic=%s entry=%lld:%lld",
                    subscription->topic->full, (long long)entry->position.ledger,
                    (long long)entry->position.entry);
    // An entry without an ordinal is compacted, and no longer in the log.
    if (entry->ordinal) broker_subscription_discard(subscription, entry->ordinal);
}

// Returns true if a rate limit permits no delivery now. The dispatch runs again when it does.
static bool is_throttled(struct broker_subscription *subscription) {
    uint64_t wait_ns = broker_subscription_throttle_ns(subscription);
    if (wait_ns) rt_timer_after(&subscription->throttle, wait_ns);
    return wait_ns != 0;
}

// DELIVERING

// Sends an entry to the consumer of its key, or lets it wait in `keys`. A read for waiting entries
// returns others, too; of these only the next one of each slot is sent.
static void to_owner(struct broker_subscription *subscription, struct broker_delivery *delivery) {
    struct broker_keys *keys = &subscription->keys;
    const struct managed_entry *entry = delivery->entry;
    uint32_t slot = broker_keys_slot(keys, broker_entry_hash(delivery->facts));
    bool has_waited = subscription->reads == BROKER_READS_WAITING;
    if (has_waited && !broker_keys_is_next(keys, slot, entry->ordinal)) return;
    struct broker_member *member = broker_keys_recipient(keys, slot, entry->ordinal);
    struct broker_consumer *consumer =
        member ? rt_container_of(member, struct broker_consumer, member) : NULL;
    if (consumer && has_room(subscription) && takes(consumer) &&
        !broker_consumer_stops_at(consumer, delivery))
        broker_consumer_hand_over(consumer, delivery, slot);
    else if (!has_waited)
        broker_keys_wait(keys, slot, entry->ordinal);
}

uint64_t broker_features_next(const struct broker_subscription *subscription, uint64_t from) {
    for (struct broker_feature *feature = subscription->topic->features; feature;
         feature = feature->next) {
        if (feature->kind->next_deliverable)
            from = feature->kind->next_deliverable(feature, subscription, from);
    }
    return from;
}

// Whether an entry that was read is to be dispatched. A read may also return entries that are
// acknowledged, delayed, or not to be delivered again.
static bool is_wanted(const struct broker_subscription *subscription,
                      const struct managed_entry *entry) {
    const uint64_t ordinal = entry->ordinal;
    if (subscription->place && broker_place_has_acked(subscription, entry->position)) return false;
    // With readCompacted, trimming the log acknowledges entries that are still to be delivered.
    if (subscription->place &&
        ordinal <= broker_ledger_list_first(managed_ledger_spans(subscription->topic->log)))
        return true;
    if (broker_acks_has(broker_subscription_acks(subscription), ordinal)) return false;
    if (subscription->reads == BROKER_READS_AGAIN)
        return broker_ordinal_set_has(&subscription->again, ordinal);
    return subscription->reads == BROKER_READS_WAITING ||
           !broker_subscription_is_shared(subscription) ||
           broker_features_next(subscription, ordinal) == ordinal;
}

// Asks all features what to do with an entry. The one that has read it from another place has asked
// them before, but the answer of some changes with time.
static enum broker_dispatch_decision features_see(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    bool is_from_feature = subscription->reading->is_from_feature;
    const struct broker_topics *topics = subscription->topic->topics;
    enum broker_dispatch_decision decision = BROKER_DISPATCH_SEND;
    for (uint64_t rows = subscription->seeing_features; rows && !decision; rows &= rows - 1) {
        const struct broker_feature_kind *kind = topics->features[__builtin_ctzll(rows)];
        if (!is_from_feature || kind->filters_compacted)
            decision = kind->filter_entry(subscription, entry, facts);
    }
    return decision;
}

static bool features_hold(const struct broker_subscription *subscription, uint64_t ordinal,
                          const struct broker_batch_acks **left) {
    for (struct broker_feature *feature = subscription->topic->features; feature;
         feature = feature->next) {
        if (feature->kind->is_entry_withheld &&
            feature->kind->is_entry_withheld(feature, subscription, ordinal, left))
            return true;
    }
    return false;
}

// Key_Shared: an entry that waits for the consumer of its key is not to be delivered now.
static void waiting_drop(struct broker_subscription *subscription,
                         const struct managed_entry *entry,
                         const struct broker_entry_facts *facts) {
    struct broker_keys *keys = &subscription->keys;
    if (subscription->reads != BROKER_READS_WAITING) return;
    uint32_t slot = broker_keys_slot(keys, broker_entry_hash(facts));
    if (!broker_keys_is_next(keys, slot, entry->ordinal) ||
        !broker_keys_recipient(keys, slot, entry->ordinal))
        return;
    broker_keys_sent(keys, slot, entry->ordinal);
    broker_keys_returned(keys, slot);
}

// Whether the consumer wants the key of this entry. A consumer that does not share its subscription
// may have selected ranges of hashes.
static bool wants_key(const struct broker_consumer *consumer,
                      const struct broker_entry_facts *facts) {
    if (!consumer->range_count || broker_subscription_is_shared(consumer->subscription))
        return true;
    int32_t slot = (int32_t)(broker_entry_hash(facts) % BROKER_SLOTS);
    size_t low = 0, high = consumer->range_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (consumer->ranges[middle].last < slot)
            low = middle + 1;
        else
            high = middle;
    }
    return low < consumer->range_count && consumer->ranges[low].first <= slot;
}

static bool dispatched(struct broker_subscription *subscription, const struct managed_entry *entry,
                       bool is_owed) {
    if (subscription->place && subscription->reads == BROKER_READS_NEW)
        broker_place_dispatched(subscription, entry, is_owed);
    return true;
}

// Leaves `*consumer` NULL for Key_Shared, where the key decides.
static enum broker_dispatch_decision consumer_choose(struct broker_subscription *subscription,
                                                     struct broker_delivery *delivery,
                                                     struct broker_consumer **consumer) {
    enum broker_dispatch_decision decision = BROKER_DISPATCH_SEND;
    if (features_hold(subscription, delivery->entry->ordinal, &delivery->batch))
        decision = BROKER_DISPATCH_DEFER;
    else if (!has_keys(subscription) && !(*consumer = recipient(subscription)))
        decision = BROKER_DISPATCH_WAIT;
    else if (subscription->is_filtered)
        decision = broker_features_select_consumer(subscription, delivery, consumer);
    if (decision == BROKER_DISPATCH_DEFER)
        waiting_drop(subscription, delivery->entry, delivery->facts);
    return decision;
}

// Gives the entry the ordering key that it has once it is converted (broker/forms/to_pulsar.h).
// Returns false if the dispatch has to pause.
static bool conversion_prepare(struct broker_subscription *subscription,
                               struct broker_entry_facts *facts) {
    uint64_t pause_ns = broker_pulsar_form_pause_ns(subscription->topic);
    facts->has_ordering_key = true;
    facts->ordering_key = rt_bytes_of(subscription->topic->full);
    if (pause_ns) rt_timer_after(&subscription->throttle, pause_ns);
    return !pause_ns;
}

// Returns false if the entry cannot be dispatched now. Then the dispatch stops at it.
static bool entry_dispatch(struct broker_subscription *subscription,
                           const struct managed_entry *entry,
                           struct broker_entry_messages *scratch) {
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    struct broker_entry_facts facts;
    struct broker_consumer *consumer = NULL;
    if (!is_wanted(subscription, entry)) return dispatched(subscription, entry, false);
    rt_err err = broker_entry_facts(rt_slice_bytes(entry->payload), &facts);
    if (facts.needs_conversion && !conversion_prepare(subscription, &facts)) return false;
    bool is_message = !err && !facts.is_marker;
    if (is_message && facts.is_chunk && subscription->reads == BROKER_READS_NEW)
        broker_chunk_index_note(subscription, entry, &facts);
    if (is_message && has_keys(subscription) &&
        !broker_mixed_keys_admit(subscription, entry, &facts, scratch))
        return false;
    enum broker_dispatch_decision decision =
        is_message ? features_see(subscription, entry, &facts) : BROKER_DISPATCH_SKIP;
    struct broker_delivery delivery = {
        .entry = entry, .facts = &facts, .batch = broker_acks_batch(acks, entry->ordinal)};
    if (!decision) decision = consumer_choose(subscription, &delivery, &consumer);
    if (decision == BROKER_DISPATCH_WAIT) return false;
    bool is_unwanted = consumer && !wants_key(consumer, &facts);
    if (!decision && consumer && !is_unwanted && broker_consumer_stops_at(consumer, &delivery))
        return false;
    bool is_skipped = decision == BROKER_DISPATCH_SKIP;
    if (subscription->reads == BROKER_READS_AGAIN)
        (void)broker_ordinal_set_remove(&subscription->again, entry->ordinal);
    if (decision == BROKER_DISPATCH_DEFER) return dispatched(subscription, entry, true);
    is_skipped |= is_unwanted;
    (void)dispatched(subscription, entry, !is_skipped);
    if (is_skipped)
        skip(subscription, entry, err);
    else if (consumer)
        broker_consumer_hand_over(consumer, &delivery, 0);
    else
        to_owner(subscription, &delivery);
    return true;
}

// READING

// Acknowledges lost entries, also those that consumers hold. If entries before them are not
// acknowledged yet, it does so one by one.
static void lost_skip(struct broker_subscription *subscription, uint64_t first, uint64_t last) {
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    if (broker_acks_next_open(acks, acks->done + 1) >= first) {
        (void)broker_subscription_pass(subscription, last);
        return;
    }
    for (uint64_t ordinal = first; ordinal <= last; ordinal++) {
        if (subscription->cursor)
            (void)managed_cursor_ack(subscription->cursor, ordinal);
        else
            (void)broker_acks_add(subscription->own, ordinal);
        broker_subscription_forget_entry(subscription, ordinal);
    }
}

// Handles entries that are lost for good, because their ledger was deleted or no bookie has them.
// Returns true if they were skipped and the subscription goes on. Otherwise the subscription stops
// here, which is logged once.
static bool lost_pass(struct broker_subscription *subscription, uint64_t first, uint64_t last) {
    struct broker_topic *topic = subscription->topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    bool skips = topic->topics->skips_lost, is_news = !subscription->is_lost;
    struct proto_ml_position position = broker_position_of(spans, first);
    if (last <= broker_ledger_list_first(spans)) {  // trimmed while it was being read
        broker_subscription_skip_trimmed(subscription);
        return true;
    }
    if (managed_ledger_thinned_upto(topic->log, first)) {
        lost_skip(subscription, first, last);
        return true;
    }
    if (is_news) {
        topic->topics->lost_entries += last - first + 1;
        rt_log_error(
            "broker",
            "entries are lost for good topic=%s subscription=%s entry=%lld:%lld "
            "count_at_least=%llu consequence=%s",
            topic->full, subscription->name, (long long)position.ledger, (long long)position.entry,
            (unsigned long long)(last - first + 1),
            skips ? "skipped (autoSkipNonRecoverableData)"
                  : "the subscription stops here; autoSkipNonRecoverableData=true skips them");
    }
    subscription->is_lost = !skips;
    if (skips) lost_skip(subscription, first, last);
    return skips;
}

// The next new entry is this one, or the one behind it.
static void new_begins(struct broker_subscription *subscription, const struct managed_entry *entry,
                       bool is_behind) {
    if (entry->ordinal) subscription->next = entry->ordinal + is_behind;
    if (subscription->place)
        subscription->place->next =
            is_behind ? broker_position_next(entry->position) : entry->position;
}

static void on_read(struct managed_read *read, rt_err err) {
    struct broker_subscription *subscription =
        rt_container_of(read, struct broker_reading, read)->subscription;
    uint64_t first = read->first, gone = err == RT_ENOTFOUND ? read->gone : 0;
    bool is_logged = err && read->withheld;  // once, by the managed ledger
    if (is_logged) {                         // the subscription says why it stops
        err = read->withheld;
        gone = read->withheld_gone;
    }
    subscription->is_reading = false;
    bool is_used = !err && !subscription->is_stale;
    if (is_used && subscription->reads == BROKER_READS_NEW)
        new_begins(subscription, &read->entries[read->count - 1], true);
    subscription->has_entries = is_used;
    subscription->read_at = 0;
    subscription->reading->came_ns = rt_loop_now(subscription->topic->loop);
    if (!is_used) {
        managed_read_fini(read);
        broker_subscription_read_drop(subscription);
    }
    if (err && err != RT_ENOTFOUND && err != RT_ECANCELED && !is_logged)
        rt_log_warn("broker", "reading failed topic=%s subscription=%s err=%s",
                    subscription->topic->full, subscription->name, rt_err_name(err));
    bool retries = err && !subscription->is_stale;
    subscription->is_unreadable = retries && (err == RT_ECORRUPT || err == RT_EUNSUPPORTED);
    subscription->is_stale = false;
    if (subscription->idle) {
        subscription->idle(subscription);
    } else if (retries && !(gone && lost_pass(subscription, first, gone))) {
        broker_topic_retry(subscription->topic);
    } else {
        if (!err) subscription->is_lost = false;
        broker_subscription_wake(subscription);
    }
}

// Returns the lowest ordinal in `again`, or 0. Removes entries that were acknowledged meanwhile.
static uint64_t next_again(struct broker_subscription *subscription) {
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    uint64_t ordinal = broker_ordinal_set_next(&subscription->again, 1);
    for (; ordinal && broker_acks_has(acks, ordinal);
         ordinal = broker_ordinal_set_next(&subscription->again, ordinal))
        (void)broker_ordinal_set_remove(&subscription->again, ordinal);
    return ordinal;
}

// Returns how many entries to read from `first` on, so that one read returns several entries of
// `again`. It includes small gaps of other entries.
static unsigned again_count(const struct broker_subscription *subscription, uint64_t first) {
    uint64_t last = first, next = first;
    while (next && next - last <= GAP_MAX && next - first < READ_COUNT_MAX) {
        last = next;
        next = broker_ordinal_set_next(&subscription->again, next + 1);
    }
    return (unsigned)(last - first + 1);
}

// Returns the ordinal of a waiting entry whose consumer has permits, or 0. Removes entries that
// were acknowledged meanwhile.
static uint64_t next_waiting(struct broker_subscription *subscription) {
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    for (struct broker_member *member; (member = broker_keys_owed_first(&subscription->keys));) {
        struct broker_consumer *consumer = rt_container_of(member, struct broker_consumer, member);
        uint64_t ordinal = broker_keys_next(&consumer->member);
        for (; ordinal && broker_acks_has(acks, ordinal);
             ordinal = broker_keys_next(&consumer->member))
            broker_keys_next_drop(&subscription->keys, &consumer->member);
        if (ordinal && takes(consumer)) return ordinal;
        broker_keys_owed_remove(member);
    }
    return 0;
}

// The most that a read from this ordinal on returns. Finding the size of a long backlog would cost
// a walk over its ledgers.
static size_t read_size_bound(const struct broker_topic *topic, uint64_t ordinal) {
    uint64_t last = broker_topic_last_readable(topic);
    if (!ordinal || ordinal > last) return 1;
    if (last - ordinal >= READ_COUNT_MAX) return BROKER_READ_BYTES_MAX;
    uint64_t bytes = managed_ledger_bytes_behind(topic->log, ordinal - 1);
    return bytes < BROKER_READ_BYTES_MAX ? (size_t)bytes + 1 : BROKER_READ_BYTES_MAX;
}

static bool waits_for_memory(struct broker_subscription *subscription, uint64_t ordinal) {
    const struct broker_topic *topic = subscription->topic;
    if (managed_ledger_is_in_tail(topic->log, ordinal)) return false;
    if (broker_subscription_awaits_memory(subscription, ordinal)) return true;
    const struct broker_consumer *consumer = recipient(subscription);
    return consumer && consumer->window &&
           !broker_read_window_enter(consumer->window, &subscription->window_place,
                                     read_size_bound(topic, ordinal));
}

static struct managed_read *reading_new(struct broker_subscription *subscription,
                                        enum broker_reads reads) {
    subscription->is_reading = true;
    subscription->has_memory_turn = false;
    subscription->reads = reads;
    struct broker_reading *reading = subscription->reading = RT_NEW(struct broker_reading);
    reading->subscription = subscription;
    reading->read.size_max = BROKER_READ_BYTES_MAX;
    return &reading->read;
}

// A filter or a queue reads far ahead by itself, so the log's cache is only of use to other
// subscriptions.
static bool needs_cache(const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    if (HASH_COUNT(topic->subscriptions) > LONERS_MAX) return true;
    for (const struct broker_subscription *other = topic->subscriptions; other;
         other = other->hh.next) {
        if (other != subscription && other->consumer_count) return true;
    }
    return false;
}

// Returns the first ordinal at or after `from` that is neither acknowledged nor withheld.
static uint64_t next_open(const struct broker_subscription *subscription, uint64_t from) {
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    uint64_t ordinal, open = broker_acks_next_open(acks, from);
    if (!broker_subscription_is_shared(subscription)) return open;
    while ((ordinal = broker_features_next(subscription, open)) != open)
        open = broker_acks_next_open(acks, ordinal);
    return open;
}

// Whether so few entries in the range of a read of new entries are open that reading them one by
// one is cheaper. A short read counts as READ_COUNT_MAX entries, because the log reads ahead.
// Tiered storage fetches whole blocks in either case.
static bool is_sparse(const struct broker_subscription *subscription,
                      const struct managed_read *read, uint64_t last) {
    unsigned range = read->count_max > READ_COUNT_MAX ? read->count_max : READ_COUNT_MAX;
    uint64_t ordinal = read->first, end = read->first + range;
    if (subscription->place || last - read->first < READ_COUNT_MAX) return false;
    if (end > last) range = (unsigned)((end = last) - read->first);
    for (unsigned open = 0; open < range / SINGLE_READ_COST && ordinal < end; open++)
        ordinal = next_open(subscription, ordinal + 1);
    return ordinal >= end && !managed_ledger_reads_tiered(subscription->topic->log, read->first);
}

static void sparse_start(struct broker_subscription *subscription, uint64_t count_max,
                         uint64_t last) {
    struct managed_read *read = &subscription->reading->read;
    uint64_t ordinals[MANAGED_GATHER_MAX], ordinal = read->first;
    unsigned count = 0;
    for (; ordinal <= last && count < MANAGED_GATHER_MAX && count < count_max;
         ordinal = next_open(subscription, ordinal + 1))
        ordinals[count++] = ordinal;
    managed_ledger_read_scattered(subscription->topic->log, read, ordinals, count, on_read);
}

// A sparse read leaves out withheld entries. One of them may have become due since, which
// broker_subscription_mark_due ignores until the dispatch has passed it. This is called at that
// moment.
static void gap_pass(struct broker_subscription *subscription) {
    const struct managed_entry *next = &subscription->reading->read.entries[subscription->read_at];
    uint64_t ordinal = next[-1].ordinal;
    if (next->ordinal == ordinal + 1 || subscription->reads != BROKER_READS_NEW ||
        subscription->reading->is_from_feature || !broker_subscription_is_shared(subscription))
        return;
    while ((ordinal = next_open(subscription, ordinal + 1)) < next->ordinal)
        broker_subscription_mark_due(subscription, ordinal);
}

static void read_start(struct broker_subscription *subscription, enum broker_reads reads,
                       uint64_t first, uint64_t count) {
    if (waits_for_memory(subscription, first)) return;
    struct managed_read *read = reading_new(subscription, reads);
    uint64_t last = last_readable(subscription);
    if (first <= last && last - first < count) count = last - first + 1;
    read->first = first;
    bool reads_far = reads == BROKER_READS_NEW &&
                     (subscription->is_filtered || broker_subscription_is_queue(subscription));
    unsigned max = reads_far ? FAR_COUNT_MAX : READ_COUNT_MAX;
    read->count_max = count < max ? (unsigned)count : max;
    read->is_shared = !reads_far || needs_cache(subscription);
    for (struct broker_feature *feature = subscription->topic->features; feature;
         feature = feature->next) {
        bool is_new = reads == BROKER_READS_NEW && feature->kind->override_read;
        subscription->reading->is_from_feature =
            is_new && feature->kind->override_read(feature, subscription, read, on_read);
        if (subscription->reading->is_from_feature) return;
    }
    if (read->first <= last && reads == BROKER_READS_NEW && is_sparse(subscription, read, last))
        return sparse_start(subscription, count, last);
    if (read->first <= last) return managed_ledger_read(subscription->topic->log, read, on_read);
    subscription->is_reading = false;
    broker_subscription_read_drop(subscription);
}

// Reads entries of `again`. They may be far apart, so each is read individually, unless many
// subscriptions may need them.
static void again_start(struct broker_subscription *subscription, uint64_t first,
                        uint64_t permits) {
    uint64_t ordinals[MANAGED_GATHER_MAX], ordinal = first;
    unsigned count = 0;
    if (HASH_COUNT(subscription->topic->subscriptions) > LONERS_MAX)
        return read_start(subscription, BROKER_READS_AGAIN, first,
                          again_count(subscription, first));
    if (waits_for_memory(subscription, first)) return;
    permits *= subscription->consumer_count;
    for (; ordinal && count < MANAGED_GATHER_MAX && count < permits;
         ordinal = broker_ordinal_set_next(&subscription->again, ordinal + 1))
        ordinals[count++] = ordinal;
    managed_ledger_read_scattered(subscription->topic->log,
                                  reading_new(subscription, BROKER_READS_AGAIN), ordinals, count,
                                  on_read);
}

// Returns whether a feature may have changed `again`.
static bool features_before_read(struct broker_subscription *subscription) {
    bool is_called = false;
    if (!broker_subscription_is_shared(subscription)) return false;
    for (struct broker_feature *feature = subscription->topic->features; feature;
         feature = feature->next) {
        if (!feature->kind->before_shared_read) continue;
        feature->kind->before_shared_read(feature, subscription);
        is_called = true;
    }
    return is_called;
}

static void read_more(struct broker_subscription *subscription, int64_t permits) {
    uint64_t last = last_readable(subscription);
    uint64_t ordinal = has_keys(subscription) ? next_waiting(subscription) : 0;
    if (ordinal)
        return read_start(subscription, BROKER_READS_WAITING, ordinal,
                          subscription->next - ordinal);
    ordinal = next_again(subscription);
    if (features_before_read(subscription)) ordinal = next_again(subscription);
    if (ordinal && ordinal <= last) return again_start(subscription, ordinal, (uint64_t)permits);
    if (subscription->is_filtered) permits = FAR_COUNT_MAX;
    if (has_keys(subscription)) {
        uint64_t max = broker_subscription_waiting_max(subscription),
                 waiting = subscription->keys.waiting;
        if (waiting >= max || broker_mixed_keys_must_wait(subscription)) return;
        if (max - waiting < (uint64_t)permits) permits = (int64_t)(max - waiting);
    }
    subscription->next = next_open(subscription, subscription->next);
    if (subscription->next > last && !subscription->place) return;
    if (broker_subscription_has_full_acks(subscription))
        return rt_timer_after(&subscription->throttle, FULL_ACKS_WAIT_MS * RT_NS_PER_MS);
    read_start(subscription, BROKER_READS_NEW, subscription->next, (uint64_t)permits);
}

static bool has_left(const struct broker_subscription *subscription) {
    return subscription->has_entries && subscription->read_at < subscription->reading->read.count;
}

// Whether to release entries that no consumer takes.
static bool let_go(struct broker_subscription *subscription) {
    const struct broker_reading *reading = subscription->reading;
    const struct broker_topic *topic = subscription->topic;
    uint64_t held_ms = (rt_loop_now(topic->loop) - reading->came_ns) / RT_NS_PER_MS;
    bool holds =
        held_ms < TIGHT_HOLD_MS ||
        (held_ms < HOLD_MS && !rt_budget_is_tight(rt_flight_budget(topic->loop, topic->account)));
    // Merged slots are separated only after their waiting entries were read.
    if (holds && !subscription->keys.separating_ns) {
        if (!rt_timer_is_armed(&subscription->throttle))
            rt_timer_after(&subscription->throttle, TIGHT_HOLD_MS * RT_NS_PER_MS);
        return false;
    }
    new_begins(subscription, &reading->read.entries[subscription->read_at], false);
    return true;
}

static void end_tell(struct broker_subscription *subscription) {
    const struct managed_ledger *log = subscription->topic->log;
    // While the topic is being terminated, its last entries are still being written.
    if (!log || !managed_ledger_stored(log)->has_terminated) return;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(log));
    if (broker_subscription_acks(subscription)->done < last) return;
    rt_list_each (node, &subscription->consumers) {
        struct broker_consumer *consumer = rt_container_of(node, struct broker_consumer, link);
        if (consumer->knows_end || !consumer->events->ended) continue;
        consumer->knows_end = true;
        consumer->events->ended(consumer);
    }
}

// The metadata of later entries are loaded into the processor's cache meanwhile.
static bool next_dispatch(struct broker_subscription *subscription,
                          struct broker_entry_messages *scratch) {
    enum { AHEAD = 4, LINE = 64 };
    const struct managed_read *read = &subscription->reading->read;
    const struct managed_entry *entry = &read->entries[subscription->read_at];
    if (subscription->read_at + AHEAD < read->count && entry[AHEAD].payload.size > LINE) {
        __builtin_prefetch(entry[AHEAD].payload.data);
        __builtin_prefetch(entry[AHEAD].payload.data + LINE);
    }
    return entry_dispatch(subscription, entry, scratch);
}

static bool features_pause(const struct broker_subscription *subscription) {
    for (const struct broker_feature *feature = subscription->topic->features; feature;
         feature = feature->next) {
        if (feature->kind->is_dispatch_paused &&
            feature->kind->is_dispatch_paused(feature, subscription))
            return true;
    }
    return false;
}

static void dispatch(struct rt_account_wait *turn) {
    struct broker_subscription *subscription =
        rt_container_of(turn, struct broker_subscription, turn_wait);
    if (subscription->notes) broker_subscription_send_chunks(subscription);
    if (subscription->is_reading || subscription->is_fenced) return;
    end_tell(subscription);
    if (subscription->has_oversized) broker_oversized_consumers_recheck(subscription);
    const bool is_paused = features_pause(subscription);
    if ((subscription->notes && broker_deferred_ack_continue(subscription, is_paused)) || is_paused)
        return;
    bool has_rate = broker_subscription_has_rate(subscription);
    struct broker_entry_messages scratch = {0};
    while (has_left(subscription) && !(has_rate && is_throttled(subscription)) &&
           next_dispatch(subscription, &scratch)) {
        subscription->read_at++;
        if (has_left(subscription)) gap_pass(subscription);
    }
    if (has_keys(subscription)) broker_entry_messages_fini(&scratch);
    if (has_left(subscription) && subscription->reads == BROKER_READS_NEW && !let_go(subscription))
        return;  // a consumer or the timer starts the dispatch again
    broker_subscription_read_drop(subscription);
    const struct broker_consumer *consumer = recipient(subscription);
    if (consumer && !(has_rate && is_throttled(subscription)))
        read_more(subscription, consumer->permits);
}

// One entry may wake thousands of subscriptions, so they work within their tenant's turn.
static void dispatch_run(struct rt_flush *flush) {
    struct broker_subscription *subscription =
        rt_container_of(flush, struct broker_subscription, dispatch);
    struct rt_account *account = subscription->topic->account;
    struct rt_loop *loop = subscription->topic->loop;
    bool is_woken = subscription->window_place.is_woken;
    subscription->window_place.is_woken = false;
    if (is_woken || (subscription->is_reading && !subscription->notes))
        return dispatch(&subscription->turn_wait);
    if (!rt_account_work_begin(account, loop))
        return rt_account_await_turn(account, loop, &subscription->turn_wait, dispatch);
    dispatch(&subscription->turn_wait);
    rt_account_work_end(account, loop);
}

uint64_t broker_features_seeing(const struct broker_topics *topics) {
    uint64_t rows = 0;
    for (unsigned i = 0; topics->features[i]; i++) {
        assert(i < 64);
        if (topics->features[i]->filter_entry) rows |= UINT64_C(1) << i;
    }
    return rows;
}

void broker_dispatch_init(struct broker_subscription *subscription) {
    subscription->seeing_features = broker_features_seeing(subscription->topic->topics);
    rt_flush_init(&subscription->dispatch, dispatch_run, "broker.dispatch");
    broker_deferred_ack_load(subscription);
}
