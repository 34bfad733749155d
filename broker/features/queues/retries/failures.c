// Handles an entry that has failed: it is counted and kept back, its record is stored, and then it
// waits until its retry is due or its copy is in the dead-letter topic.

#include "broker/features/queues/retries/retrying.h"
#include "broker/features/replication/replication.h"
#include "broker/topic/chunks.h"

enum {
    TURN_ENTRIES = 4096,  // entries that become due or time out in one turn
    SWEEP_ENTRIES = 32768,
    SWEEP_MS = 500,
    SLEEP_MAX_MS = 60000  // the wall clock may be changed
};

static uint64_t now_ms_of(const struct retrying *self) {
    return broker_stats_now_ms(self->subscription->topic->topics);
}

const char *retry_cause_name(enum retry_cause cause) {
    static const char *const names[] = {[RETRY_REFUSED] = "refused",
                                        [RETRY_TIMED_OUT] = "timedOut",
                                        [RETRY_ABORTED] = "aborted",
                                        [RETRY_CRASHED] = "crashed"};
    return names[cause];
}

// RELEASING AND FORGETTING

// Makes an entry that was kept back deliverable again. Dispatch may have passed it, or have paused
// its key.
static void entry_release(struct retrying *self, const struct retry_item *item) {
    struct broker_subscription *subscription = self->subscription;
    if (!retrying_keeps_order(self))
        return broker_subscription_mark_due(subscription, item->ordinal);
    broker_keys_resume(&subscription->keys, item->slot, item->ordinal);
    broker_subscription_wake(subscription);
}

// Forgets an entry that is acknowledged.
static void entry_forget(struct retrying *self, uint64_t ordinal) {
    const struct retry_item *item = retry_table_find(&self->table, ordinal);
    if (item && broker_ordinal_set_has(&self->table.kept, ordinal)) entry_release(self, item);
    retry_table_remove(&self->table, ordinal);
    (void)broker_ordinal_set_remove(&self->suspects.unproven, ordinal);
}

// Removes the items of acknowledged entries. Acknowledgements come from consumers, transactions,
// operators and expiry, so items are compared with the cursor periodically. One sweep checks at
// most SWEEP_ENTRIES unacknowledged items.
static void sweep_fire(struct rt_timer *timer) {
    struct retrying *self = rt_container_of(timer, struct retrying, sweep);
    const struct broker_acks *acks = broker_subscription_acks(self->subscription);
    unsigned kept = 0, forgotten = 0;
    if (!self->swept && self->swept_acked == acks->done + acks->behind)
        return retry_sweep_arm(self);
    if (!self->swept) self->swept_acked = acks->done + acks->behind;
    while (kept < SWEEP_ENTRIES && forgotten < SWEEP_ENTRIES &&
           (self->swept = broker_ordinal_set_next(&self->table.known, self->swept + 1))) {
        bool is_acked = broker_acks_has(acks, self->swept);
        if (is_acked) entry_forget(self, self->swept);
        forgotten += is_acked;
        kept += !is_acked;
    }
    if (forgotten == SWEEP_ENTRIES) return rt_timer_after(timer, 0);
    retry_sweep_arm(self);
}

void retry_sweep_arm(struct retrying *self) {
    if (rt_timer_is_armed(&self->sweep) || !self->table.known.count) return;
    rt_timer_after(&self->sweep, SWEEP_MS * RT_NS_PER_MS);
}

// WAITING FOR THE TIME

static void due_timer_arm(struct retrying *self, uint64_t at_ms) {
    uint64_t now_ms = now_ms_of(self), wait_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    if (at_ms == UINT64_MAX || (rt_timer_is_armed(&self->due) && self->armed_ms <= at_ms)) return;
    if (wait_ms > SLEEP_MAX_MS) wait_ms = SLEEP_MAX_MS;
    self->armed_ms = now_ms + wait_ms;
    rt_timer_after(&self->due, wait_ms * RT_NS_PER_MS);
}

static void due_fire(struct rt_timer *timer) {
    struct retrying *self = rt_container_of(timer, struct retrying, due);
    uint64_t now_ms = now_ms_of(self), ordinal = 0;
    for (unsigned i = 0; i < TURN_ENTRIES && (ordinal = retry_table_pop_due(&self->table, now_ms));
         i++)
        entry_release(self, retry_table_find(&self->table, ordinal));
    due_timer_arm(self, retry_table_next_ms(&self->table));
}

// DEAD LETTERS

static void dead_letter_cause_get(struct queue_dead_letters_owner *owner, uint64_t ordinal,
                                  struct queue_letter_cause *cause) {
    const struct retrying *self = rt_container_of(owner, struct retrying, letters_owner);
    const struct retry_item *item = retry_table_find(&self->table, ordinal);
    if (!item || !item->is_dead) return;
    *cause = (struct queue_letter_cause){retry_cause_name((enum retry_cause)item->cause),
                                         item->failures};
}

static void on_dead_letter_ended(struct queue_dead_letters_owner *owner, uint64_t ordinal) {
    entry_forget(rt_container_of(owner, struct retrying, letters_owner), ordinal);
}

static void on_item_durable(struct retry_store *store, struct retry_item *item) {
    struct retrying *self = rt_container_of(store, struct retrying, store);
    uint64_t ordinal = item->ordinal;
    retry_sweep_arm(self);
    replication_record_retry(self->subscription, ordinal);
    if (item->is_suspect && item->cause != RETRY_CRASHED)
        (void)broker_ordinal_set_add(&self->suspects.unproven, ordinal);
    if (!item->is_dead) {
        bool is_kept = broker_ordinal_set_has(&self->table.kept, ordinal);
        if (!is_kept && item->due_ms <= now_ms_of(self)) return;  // replayed, and due already
        retry_table_schedule(&self->table, item);
        return due_timer_arm(self, item->due_ms);
    }
    if (!self->letters)
        self->letters = queue_dead_letters_new(self->subscription, &self->letters_owner);
    (void)broker_ordinal_set_add(&self->table.kept, ordinal);
    queue_dead_letters_add(self->letters, ordinal);
}

// FAILING

static uint32_t failures_of(const struct retrying *self, uint64_t ordinal) {
    const struct retry_item *item = retry_table_find(&self->table, ordinal);
    return item ? item->failures : 0;
}

// Returns the state of a message that fails once more.
static struct retry_item failed_item_build(const struct retrying *self, uint32_t failures,
                                           enum retry_cause cause) {
    const struct retry_settings *settings = &self->settings;
    uint64_t random = rt_random_u64(rt_loop_random(self->subscription->topic->loop));
    if (failures < RETRY_FAILURES_MAX) failures++;
    uint64_t delay_ms =
        retry_schedule_delay_ms(&settings->schedule, failures, settings->jitter_percent, random);
    uint64_t due_ms =
        delay_ms ? now_ms_of(self) + 1 + delay_ms : 0;  // the clock cuts off fractions
    return (struct retry_item){.due_ms = due_ms & RETRY_DUE_MAX_MS,
                               .failures = failures & RETRY_FAILURES_MAX,
                               .cause = cause & 3U,
                               .is_suspect = cause == RETRY_CRASHED,
                               .is_dead = failures > settings->limit,
                               .is_unstored = true};
}

// The chunks of a message are returned one by one. They get one failure count and one due time, so
// they become a dead letter together.
void retry_record_failure(struct retrying *self, uint64_t ordinal, enum retry_cause cause) {
    const struct broker_chunked_message *message = broker_chunked_of(self->subscription, ordinal);
    if (!message || !message->returned) {
        uint32_t failures = failures_of(self, ordinal);
        for (uint32_t i = 0; message && i < message->key.count; i++) {
            uint32_t own = failures_of(self, message->chunks[i].ordinal);
            if (own > failures) failures = own;
        }
        self->fate = failed_item_build(self, failures, cause);
        self->failures++;
        self->timeouts += cause == RETRY_TIMED_OUT;
        self->crashes += cause == RETRY_CRASHED;
    }
    struct retry_item *item = retry_table_get_or_add(&self->table, ordinal);
    self->fate.ordinal = item->ordinal;
    self->fate.slot = item->slot;
    *item = self->fate;
    (void)broker_ordinal_set_add(&self->table.kept, ordinal);
    (void)broker_ordinal_set_remove(&self->suspects.unproven, ordinal);
    retry_store_mark_changed(&self->store, ordinal);
    retry_sweep_arm(self);
}

// THE TIME-OUT OF ACKNOWLEDGEMENTS

// Returns the pending entry that times out first. The core's table has them in the order in which
// they were sent. The timeout of a chunked message starts with its last chunk.
static struct broker_pending *oldest_pending(const struct retrying *self) {
    struct broker_pending *pending = self->subscription->pending;
    for (; pending; pending = pending->hh.next) {
        const struct broker_chunked_message *message =
            broker_chunked_of(self->subscription, pending->ordinal);
        if (!message) break;
        if (message->sent == message->key.count && pending->ordinal == broker_chunked_last(message))
            break;
    }
    return pending;
}

static void ack_timeout_fire(struct rt_timer *timer) {
    struct retrying *self = rt_container_of(timer, struct retrying, ack_timeout);
    uint64_t now_ns = rt_loop_now(self->subscription->topic->loop);
    uint64_t timeout_ns = self->settings.ack_timeout_ms * RT_NS_PER_MS;
    struct broker_pending *pending = NULL;
    for (unsigned i = 0; timeout_ns && (pending = oldest_pending(self)); i++) {
        if (i == TURN_ENTRIES || pending->sent_ns + timeout_ns > now_ns)
            return rt_timer_at(timer, pending->sent_ns + timeout_ns);
        broker_pending_time_out(pending);
    }
}

void retry_ack_timeout_arm(struct retrying *self) {
    if (!self->settings.ack_timeout_ms || rt_timer_is_armed(&self->ack_timeout)) return;
    rt_timer_after(&self->ack_timeout, 0);
}

// LIFE

void retry_failures_init(struct retrying *self) {
    static const struct retry_store_events events = {on_item_durable};
    struct rt_loop *loop = self->subscription->topic->loop;
    self->letters_owner =
        (struct queue_dead_letters_owner){dead_letter_cause_get, on_dead_letter_ended};
    self->swept = 0;
    self->swept_acked = UINT64_MAX;
    rt_timer_init(&self->due, loop, due_fire, "broker.retry_due");
    rt_timer_init(&self->sweep, loop, sweep_fire, "broker.retry_sweep");
    rt_timer_init(&self->ack_timeout, loop, ack_timeout_fire, "broker.ack_timeout");
    retry_store_open(&self->store, self->subscription, &self->table, &events);
}

void retry_failures_fini(struct retrying *self, bool releases) {
    uint64_t ordinal = releases ? broker_ordinal_set_next(&self->table.kept, 1) : 0;
    for (; ordinal; ordinal = broker_ordinal_set_next(&self->table.kept, ordinal + 1))
        entry_release(self, retry_table_find(&self->table, ordinal));
    rt_timer_cancel(&self->due);
    rt_timer_cancel(&self->sweep);
    rt_timer_cancel(&self->ack_timeout);
    queue_dead_letters_close(self->letters);
    self->letters = NULL;
    retry_store_close(&self->store);
    retry_table_clear(&self->table);
}
