#include "broker/features/queues/shared/sweeper.h"

#include "broker/features/replication/replication.h"
#include "broker/storage/log/readers/scattered_read.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/delivery.h"

enum {
    READ_COUNT = MANAGED_GATHER_MAX,
    READ_BYTES = 1 << 20,
    LOOK_MAX = 20000,  // ordinals that are looked at to fill one read
    SLICE_US = 2000,
    CLOCK_EVERY = 16,  // entries; one of them may be a compressed batch
    YIELD_MS = 1,
    TICK_MS = 1000  // between looks while the sweeper waits for something
};

struct queue_sweeper {
    struct queue_sweeper_owner *owner;  // NULL: it is closed, and waits for its read
    struct broker_subscription *subscription;
    struct broker_topic *topic;
    uint64_t next;  // all entries before it are judged, acknowledged or in one of the sets
    struct broker_ordinal_set due;     // to be read and judged
    struct broker_ordinal_set passed;  // a consumer had them
    struct managed_read read;
    unsigned read_at;
    bool is_reading, has_entries;
    bool has_waited;  // an earlier row could not tell about the last entry
    bool is_busy;  // the timer is a short pause, or one after a failure, which a wake does not end
    struct rt_timer timer;
    struct rt_flush flush;
};

static const struct broker_acks *acks_of(const struct queue_sweeper *self) {
    return broker_subscription_acks(self->subscription);
}

static void pause_for(struct queue_sweeper *self, uint64_t ms) {
    self->is_busy = true;
    rt_timer_after(&self->timer, ms * RT_NS_PER_MS);
}

static void tick_later(struct queue_sweeper *self) {
    if (!rt_timer_is_armed(&self->timer)) rt_timer_after(&self->timer, TICK_MS * RT_NS_PER_MS);
}

static void entries_drop(struct queue_sweeper *self) {
    if (self->has_entries) managed_read_fini(&self->read);
    self->has_entries = false;
}

// Whether the entry was sent to a consumer that has neither acknowledged nor returned it.
static bool is_at_consumer(const struct broker_subscription *subscription, uint64_t ordinal) {
    if (!subscription->consumer_count) return false;
    if (broker_subscription_is_shared(subscription))
        return broker_pending_of(subscription, ordinal) != NULL;
    return ordinal < broker_subscription_first_new(subscription) &&
           !broker_ordinal_set_has(&subscription->again, ordinal);
}

// Returns whether the entry can be judged now. If not, removes it from `due`, and adds it to
// `passed` if a consumer has it.
static bool entry_admit_or_defer(struct queue_sweeper *self, uint64_t ordinal) {
    bool is_open = !broker_acks_has(acks_of(self), ordinal);
    if (is_open && !is_at_consumer(self->subscription, ordinal)) return true;
    (void)broker_ordinal_set_remove(&self->due, ordinal);
    if (is_open) (void)broker_ordinal_set_add(&self->passed, ordinal);
    return false;
}

// JUDGING

static enum broker_dispatch_decision earlier_features_filter(
    struct queue_sweeper *self, const struct managed_entry *entry,
    const struct broker_entry_facts *facts) {
    const struct broker_feature_kind *const *kind = self->topic->topics->features;
    enum broker_dispatch_decision decision = BROKER_DISPATCH_SEND;
    for (; *kind != self->owner->kind && !decision; kind++) {
        if ((*kind)->filter_entry)
            decision = (*kind)->filter_entry(self->subscription, entry, facts);
    }
    return decision;
}

// Returns false if an earlier feature cannot decide yet. Entries that cannot be decoded are left
// for dispatch to report.
static bool entry_sweep(struct queue_sweeper *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    enum broker_dispatch_decision decision = BROKER_DISPATCH_DEFER;
    if (!broker_ordinal_set_has(&self->due, entry->ordinal) ||
        !entry_admit_or_defer(self, entry->ordinal))
        return true;
    if (!broker_entry_facts(rt_slice_bytes(entry->payload), &facts))
        decision =
            facts.is_marker ? BROKER_DISPATCH_SKIP : earlier_features_filter(self, entry, &facts);
    if (decision == BROKER_DISPATCH_WAIT) return false;
    (void)broker_ordinal_set_remove(&self->due, entry->ordinal);
    if (decision == BROKER_DISPATCH_SKIP ||
        (decision == BROKER_DISPATCH_SEND && self->owner->removes(self->owner, entry, &facts))) {
        const uint64_t done = broker_subscription_acks(self->subscription)->done;
        (void)broker_subscription_ack(self->subscription, entry->ordinal, NULL, 0);
        replication_record_swept(self->subscription, done);
    }
    return true;
}

// Returns false if the sweeper pauses.
static bool entries_sweep(struct queue_sweeper *self) {
    struct rt_loop *loop = self->topic->loop;
    uint64_t until_ns = rt_loop_clock(loop) + SLICE_US * RT_NS_PER_US;
    while (self->read_at < self->read.count) {
        if (!entry_sweep(self, &self->read.entries[self->read_at])) {
            // The first pause is short, since the feature may only have used up its time of this
            // turn. A second one is long.
            if (self->has_waited) entries_drop(self);
            pause_for(self, self->has_waited ? TICK_MS : YIELD_MS);
            self->has_waited = true;
            return false;
        }
        self->has_waited = false;
        if (++self->read_at % CLOCK_EVERY == 0 && rt_loop_clock(loop) >= until_ns) {
            pause_for(self, YIELD_MS);
            return false;
        }
    }
    entries_drop(self);
    return true;
}

// READING

static void sweeper_free(struct queue_sweeper *self) {
    entries_drop(self);
    broker_ordinal_set_clear(&self->due);
    broker_ordinal_set_clear(&self->passed);
    rt_free(self);
}

// Lost entries are left to dispatch, which reports them.
static void read_error_handle(struct queue_sweeper *self, rt_err err) {
    uint64_t gone = err == RT_ENOTFOUND ? self->read.gone : 0;
    if (err == RT_ECORRUPT) gone = self->read.first;
    for (uint64_t ordinal;
         (ordinal = broker_ordinal_set_next(&self->due, self->read.first)) && ordinal <= gone;)
        (void)broker_ordinal_set_remove(&self->due, ordinal);
    if (gone >= self->next) self->next = gone + 1;
    pause_for(self, gone ? YIELD_MS : TICK_MS);
}

static void sweep_continue(struct queue_sweeper *self);

static void on_entries_read(struct managed_read *read, rt_err err) {
    struct queue_sweeper *self = rt_container_of(read, struct queue_sweeper, read);
    struct broker_topic *topic = self->topic;
    self->is_reading = false;
    self->has_entries = !err;
    self->read_at = 0;
    if (err && self->owner) read_error_handle(self, err);
    if (err) managed_read_fini(read);
    if (!self->owner)
        sweeper_free(self);
    else if (!err)
        sweep_continue(self);
    broker_topic_drop(topic);
}

static bool may_advance(const struct queue_sweeper *self) {
    const struct broker_acks *acks = acks_of(self);
    uint64_t settled = acks->done + acks->behind, kept_max = self->owner->kept_max;
    // Acknowledged entries that the sweeper has not reached yet count as if it had passed them.
    return !kept_max || self->next <= settled + self->passed.count + kept_max;
}

// Makes new entries due, as many as one read takes. Returns false if it has stopped only because it
// has looked at LOOK_MAX entries.
static bool due_entries_extend(struct queue_sweeper *self) {
    uint64_t last = broker_topic_last_readable(self->topic);
    for (unsigned looked = 0; looked < LOOK_MAX; looked++) {
        self->next = broker_acks_next_open(acks_of(self), self->next);
        if (self->next > last || self->due.count >= READ_COUNT || !may_advance(self)) return true;
        bool is_skipped = self->owner->skips && self->owner->skips(self->owner, self->next);
        if (!is_skipped && entry_admit_or_defer(self, self->next))
            (void)broker_ordinal_set_add(&self->due, self->next);
        self->next++;
    }
    return false;
}

static unsigned ordinals_collect(struct queue_sweeper *self, uint64_t last,
                                 uint64_t ordinals[READ_COUNT]) {
    uint64_t ordinal = 0;
    unsigned count = 0;
    for (unsigned looked = 0; looked < LOOK_MAX && count < READ_COUNT; looked++) {
        ordinal = broker_ordinal_set_next(&self->due, ordinal + 1);
        if (!ordinal || ordinal > last) break;
        if (entry_admit_or_defer(self, ordinal)) ordinals[count++] = ordinal;
    }
    return count;
}

// Once there are no consumers, makes the entries due again that were skipped because a consumer had
// them.
static void passed_entries_requeue(struct queue_sweeper *self) {
    bool is_alone = !self->subscription->consumer_count;
    for (uint64_t ordinal = 0; (ordinal = broker_ordinal_set_next(&self->passed, ordinal + 1));) {
        bool is_open = !broker_acks_has(acks_of(self), ordinal);
        if (is_open && !is_alone) return;
        (void)broker_ordinal_set_remove(&self->passed, ordinal);
        if (is_open) (void)broker_ordinal_set_add(&self->due, ordinal);
    }
}

// Whether dispatch is reading, or is about to go on with the entries that it has read.
static bool is_dispatch_busy(struct broker_subscription *subscription) {
    return subscription->is_reading ||
           (subscription->has_entries && broker_ready_consumers_first(subscription) &&
            !broker_subscription_throttle_ns(subscription));
}

// With `yields`, the sweeper reads no entry that dispatch has still to reach, even if the entry is
// due. Otherwise a backlog would be read and judged twice.
static void read_more(struct queue_sweeper *self, bool yields) {
    uint64_t ordinals[READ_COUNT];
    passed_entries_requeue(self);
    bool is_complete = yields || due_entries_extend(self);
    uint64_t last = broker_topic_last_readable(self->topic);
    uint64_t first_new = broker_subscription_first_new(self->subscription);
    if (yields && first_new && first_new <= last) last = first_new - 1;
    unsigned count = ordinals_collect(self, last, ordinals);
    if (!count && !is_complete) return pause_for(self, YIELD_MS);
    if (count && !broker_topic_lacks_memory(self->topic, ordinals[0])) {
        self->is_reading = true;
        self->read = (struct managed_read){.size_max = READ_BYTES};
        broker_topic_hold(self->topic);
        return managed_ledger_read_scattered(self->topic->log, &self->read, ordinals, count,
                                             on_entries_read);
    }
    if (self->due.count || self->passed.count ||
        self->next <= broker_topic_last_readable(self->topic))
        tick_later(self);
}

// STEPS

static bool has_to_wait(const struct queue_sweeper *self) {
    const struct broker_subscription *subscription = self->subscription;
    if (self->topic->state != BROKER_TOPIC_READY || subscription->is_fenced) return true;
    for (const struct broker_feature *feature = self->topic->features; feature;
         feature = feature->next) {
        if (feature->kind->is_dispatch_paused &&
            feature->kind->is_dispatch_paused(feature, subscription))
            return true;
    }
    return false;
}

static void sweep_continue(struct queue_sweeper *self) {
    struct broker_subscription *subscription = self->subscription;
    if (self->is_reading || self->is_busy) return;
    if (has_to_wait(self)) {
        entries_drop(self);
        return tick_later(self);
    }
    if (self->has_entries && !entries_sweep(self)) return;
    bool yields = is_dispatch_busy(subscription);
    if (yields && !self->due.count) return tick_later(self);
    read_more(self, yields);
}

static void timer_fire(struct rt_timer *timer) {
    struct queue_sweeper *self = rt_container_of(timer, struct queue_sweeper, timer);
    self->is_busy = false;
    sweep_continue(self);
}

static void on_flush(struct rt_flush *flush) {
    sweep_continue(rt_container_of(flush, struct queue_sweeper, flush));
}

// LIFE

struct queue_sweeper *queue_sweeper_new(struct broker_subscription *subscription,
                                        struct queue_sweeper_owner *owner) {
    struct queue_sweeper *self = RT_NEW(struct queue_sweeper);
    self->owner = owner;
    self->subscription = subscription;
    self->topic = subscription->topic;
    rt_timer_init(&self->timer, self->topic->loop, timer_fire, "broker.sweeper");
    rt_flush_init(&self->flush, on_flush, "broker.sweeper");
    queue_sweeper_rewind(self);
    return self;
}

void queue_sweeper_close(struct queue_sweeper *sweeper) {
    if (!sweeper) return;
    sweeper->owner = NULL;
    rt_timer_cancel(&sweeper->timer);
    rt_flush_forget(sweeper->topic->loop, &sweeper->flush);
    if (!sweeper->is_reading) sweeper_free(sweeper);
}

// While a consumer has permits, dispatch judges the new entries.
void queue_sweeper_wake(struct queue_sweeper *sweeper) {
    if (broker_ready_consumers_first(sweeper->subscription) || !may_advance(sweeper))
        tick_later(sweeper);
    else
        rt_flush_later(sweeper->topic->loop, &sweeper->flush);
}

// The sweep begins a moment later, when the consumers that a reset or an unload has disconnected
// are back.
void queue_sweeper_rewind(struct queue_sweeper *sweeper) {
    sweeper->next = acks_of(sweeper)->done + 1;
    broker_ordinal_set_clear(&sweeper->due);
    broker_ordinal_set_clear(&sweeper->passed);
    tick_later(sweeper);
}

void queue_sweeper_revisit(struct queue_sweeper *sweeper, uint64_t ordinal) {
    if (ordinal >= sweeper->next) return;
    (void)broker_ordinal_set_add(&sweeper->due, ordinal);
    rt_flush_later(sweeper->topic->loop, &sweeper->flush);
}

uint64_t queue_sweeper_unexamined(const struct queue_sweeper *sweeper) {
    const struct broker_acks *acks = acks_of(sweeper);
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(sweeper->topic->log));
    uint64_t count = sweeper->due.count, from = broker_acks_next_open(acks, sweeper->next);
    while (from <= last) {
        uint64_t end = broker_acks_next_acked(acks, from);
        if (!end || end > last) end = last + 1;
        count += end - from;
        from = broker_acks_next_open(acks, end);
    }
    return count;
}

uint64_t queue_sweeper_first_unexamined(const struct queue_sweeper *sweeper) {
    const uint64_t due = broker_ordinal_set_next(&sweeper->due, 1);
    return due ? due : sweeper->next;
}
