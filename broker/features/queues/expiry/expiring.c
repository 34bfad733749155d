#include "broker/features/queues/expiry/expiring.h"

#include "broker/features/features.h"
#include "broker/features/queues/expiry/deadline.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/topic/events.h"

enum {
    // How many live entries the sweeper looks past: NEAR until a first deadline was seen, then FAR.
    NEAR = 16,
    FAR = 10000,
    SLEEP_MIN_MS = 250,    // alarms that are due close to each other share one read
    SLEEP_MAX_MS = 60000,  // the wall clock may be changed
    HELD_MS = 5000,        // until the next look at an entry that a transaction holds
    // The cluster where an entry was published makes its dead letter. Other clusters wait this long
    // for the entry's acknowledgement, whatever their clocks say. If none comes, as when that
    // cluster is lost, they make the dead letter.
    ORIGIN_FIRST_MS = 120000
};

struct expiry_alarm {
    uint64_t ordinal, at_ms;
};

static uint64_t now_ms_of(const struct expiring *self) {
    return broker_stats_now_ms(self->subscription->topic->topics);
}

// JUDGING

// Returns whether an earlier feature withholds the entry, because an open transaction has
// acknowledged it. Also true if the entry has used up its retries and waits as a dead letter,
// unless there are Exclusive or Failover consumers, which would still get it.
static bool is_entry_withheld_elsewhere(const struct broker_subscription *subscription,
                                        uint64_t ordinal) {
    struct broker_feature *feature = subscription->topic->features;
    if ((!subscription->consumer_count || broker_subscription_is_shared(subscription)) &&
        queue_dead_letters_is_pending(subscription, ordinal))
        return true;
    for (; feature->kind != &broker_feature_expiry; feature = feature->next) {
        const struct broker_batch_acks *left =
            broker_acks_batch(broker_subscription_acks(subscription), ordinal);
        if (feature->kind->is_entry_withheld &&
            feature->kind->is_entry_withheld(feature, subscription, ordinal, &left))
            return true;
    }
    return false;
}

// Returns true if the entry is to be acknowledged now, and false if it becomes a dead letter. An
// entry that only the compacted ledger has cannot be one.
static bool entry_expire(struct expiring *self, uint64_t ordinal) {
    struct broker_subscription *subscription = self->subscription;
    self->expired++;
    broker_stats_expired(subscription, 1);
    BROKER_HAPPENED(subscription->topic, BROKER_EVENT_EXPIRED, ordinal, ordinal,
                    .subscription = subscription);
    if (!self->makes_letters || !ordinal) return true;
    if (!self->letters) self->letters = queue_dead_letters_new(subscription, &self->lettering);
    queue_dead_letters_add(self->letters, ordinal);
    return false;
}

// Expires the other live chunks of a message. Dead letters that are added in one turn are moved in
// the order of their ordinals.
static void other_chunks_expire(struct expiring *self, struct expiry_chunked *message,
                                uint64_t own) {
    struct broker_subscription *subscription = self->subscription;
    for (uint64_t ordinal; (ordinal = expiry_chunks_take_live(&self->chunks, message));) {
        if (ordinal == own || queue_dead_letters_have(self->letters, ordinal) ||
            broker_acks_has(broker_subscription_acks(subscription), ordinal) ||
            broker_pending_of(subscription, ordinal) ||
            is_entry_withheld_elsewhere(subscription, ordinal))
            continue;
        if (self->makes_letters) (void)entry_expire(self, ordinal);
    }
}

// Returns whether the entry is expired. `is_sent`: it is about to be sent unless it has expired.
static bool is_expired(struct expiring *self, uint64_t ordinal,
                       const struct broker_entry_facts *facts, uint64_t deadline_ms, bool is_sent) {
    bool is_late = deadline_ms <= now_ms_of(self);
    struct broker_chunk chunk;
    const struct broker_acks *acks = broker_subscription_acks(self->subscription);
    bool is_chunk = broker_chunk_read(facts, &chunk);
    if (is_chunk && deadline_ms == EXPIRY_NEVER) return false;
    struct expiry_chunked *message =
        is_chunk ? expiry_chunks_get(&self->chunks, &chunk.key, acks) : NULL;
    bool knows_earlier =
        self->makes_letters && expiry_chunks_mark_seen(&self->chunks, acks, ordinal);
    if (!message) return is_late;
    message->has_first |= !chunk.index;
    // An earlier owner of the topic may have made the first chunk a dead letter, so the other
    // chunks must follow.
    is_late |= knows_earlier && !message->has_first;
    if (is_late && (!chunk.index || message->fate == EXPIRY_UNDECIDED))
        message->fate = EXPIRY_EXPIRED;
    else if (!chunk.index && (is_sent || message->fate == EXPIRY_EXPIRED))
        message->fate = is_sent ? EXPIRY_SENT : EXPIRY_UNDECIDED;
    if (message->fate == EXPIRY_EXPIRED)
        other_chunks_expire(self, message, ordinal);
    else if (ordinal && self->subscription->cursor)
        expiry_chunks_add_live(&self->chunks, message, ordinal);
    return message->fate == EXPIRY_EXPIRED;
}

// Returns whether the entry comes after a dead letter that is not stored yet, which a cumulative
// acknowledgement would remove.
static bool follows_unstored_dead_letter(const struct expiring *self, uint64_t ordinal) {
    if (!self->letters || broker_subscription_is_shared(self->subscription)) return false;
    uint64_t first = queue_dead_letters_first(self->letters);
    return first && first < ordinal;
}

enum broker_dispatch_decision expiring_filter_entry(struct expiring *self,
                                                    const struct managed_entry *entry,
                                                    const struct broker_entry_facts *facts,
                                                    uint64_t deadline_ms) {
    uint64_t ordinal = entry->ordinal;
    if (deadline_ms != EXPIRY_NEVER) expiring_widen_sweep(self);
    if (queue_dead_letters_have(self->letters, ordinal)) return BROKER_DISPATCH_SEND;
    if (!is_expired(self, ordinal, facts, deadline_ms, true))
        return follows_unstored_dead_letter(self, ordinal) ? BROKER_DISPATCH_WAIT
                                                           : BROKER_DISPATCH_SEND;
    if (is_entry_withheld_elsewhere(self->subscription, ordinal)) return BROKER_DISPATCH_SEND;
    return entry_expire(self, ordinal) ? BROKER_DISPATCH_SKIP : BROKER_DISPATCH_SEND;
}

// Returns whether the chunk is needed for a dead letter. If the message's first chunk was not seen,
// its other chunks expire, because an earlier owner of the topic may have made the first a dead
// letter.
bool expiring_keeps_chunk(struct broker_subscription *subscription,
                          const struct broker_chunk_key *key, uint64_t ordinal) {
    struct expiring *self = expiring_of(subscription);
    if (!self) return false;
    if (self->makes_letters && broker_ordinal_set_has(&self->chunks.live, ordinal)) {
        struct expiry_chunked *message =
            expiry_chunks_get(&self->chunks, key, broker_subscription_acks(subscription));
        if (!message->has_first) {
            message->fate = EXPIRY_EXPIRED;
            other_chunks_expire(self, message, 0);
        }
    }
    return queue_dead_letters_have(self->letters, ordinal);
}

static void on_dead_letter_ended(struct queue_dead_letters_owner *owner, uint64_t ordinal) {
    const struct expiring *self = rt_container_of(owner, struct expiring, lettering);
    (void)ordinal;
    broker_subscription_wake(self->subscription);
    if (self->sweeper) queue_sweeper_wake(self->sweeper);
}

// ALARMS. The sweeper looks at an entry again when its deadline has come.

static void timer_arm(struct expiring *self, uint64_t at_ms) {
    uint64_t now_ms = now_ms_of(self), wait_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    if (wait_ms < SLEEP_MIN_MS) wait_ms = SLEEP_MIN_MS;
    if (wait_ms > SLEEP_MAX_MS) wait_ms = SLEEP_MAX_MS;
    if (rt_timer_is_armed(&self->timer) && self->armed_ms <= now_ms + wait_ms) return;
    self->armed_ms = now_ms + wait_ms;
    rt_timer_after(&self->timer, wait_ms * RT_NS_PER_MS);
}

static void alarms_clear(struct expiring *self) {
    rt_timer_cancel(&self->timer);
    rt_free(self->alarms);
    self->alarms = NULL;
    self->alarm_count = self->alarm_capacity = 0;
    broker_ordinal_set_clear(&self->alarmed);
}

// Removes the alarms of acknowledged entries, and rings alarms that are due by `until_ms`. Returns
// the time of the next one.
static uint64_t alarms_prune_and_fire(struct expiring *self, uint64_t until_ms) {
    const struct broker_acks *acks = broker_subscription_acks(self->subscription);
    uint64_t next_ms = EXPIRY_NEVER;
    size_t kept = 0;
    for (size_t i = 0; i < self->alarm_count; i++) {
        const struct expiry_alarm alarm = self->alarms[i];
        bool is_open = !broker_acks_has(acks, alarm.ordinal);
        if (is_open && alarm.at_ms > until_ms) {
            self->alarms[kept++] = alarm;
            if (alarm.at_ms < next_ms) next_ms = alarm.at_ms;
            continue;
        }
        (void)broker_ordinal_set_remove(&self->alarmed, alarm.ordinal);
        if (is_open) queue_sweeper_revisit(self->sweeper, alarm.ordinal);
    }
    self->alarm_count = kept;
    return next_ms;
}

static void alarm_add(struct expiring *self, uint64_t ordinal, uint64_t at_ms) {
    if (!broker_ordinal_set_add(&self->alarmed, ordinal)) return;
    if (self->alarm_count == self->alarm_capacity) {
        (void)alarms_prune_and_fire(self, 0);
        self->alarm_capacity = 2 * self->alarm_count + NEAR;
        self->alarms = rt_realloc(self->alarms, self->alarm_capacity * sizeof(*self->alarms));
    }
    self->alarms[self->alarm_count++] = (struct expiry_alarm){ordinal, at_ms};
    timer_arm(self, at_ms);
}

static void timer_fire(struct rt_timer *timer) {
    struct expiring *self = rt_container_of(timer, struct expiring, timer);
    uint64_t next_ms = alarms_prune_and_fire(self, now_ms_of(self));
    if (self->alarm_count) return timer_arm(self, next_ms);
    alarms_clear(self);
}

static bool sweeper_entry_expire(struct queue_sweeper_owner *owner,
                                 const struct managed_entry *entry,
                                 const struct broker_entry_facts *facts) {
    struct expiring *self = rt_container_of(owner, struct expiring, sweeping);
    uint64_t deadline_ms = expiry_deadline(facts), now_ms = now_ms_of(self);
    if (deadline_ms == EXPIRY_NEVER || queue_dead_letters_have(self->letters, entry->ordinal))
        return false;
    expiring_widen_sweep(self);
    if (self->makes_letters && facts->is_replicated &&
        deadline_ms < EXPIRY_NEVER - ORIGIN_FIRST_MS &&
        broker_subscription_is_replicated(self->subscription))
        deadline_ms += ORIGIN_FIRST_MS;
    if (is_expired(self, entry->ordinal, facts, deadline_ms, false) &&
        !is_entry_withheld_elsewhere(self->subscription, entry->ordinal))
        return entry_expire(self, entry->ordinal);
    alarm_add(self, entry->ordinal, deadline_ms > now_ms ? deadline_ms : now_ms + HELD_MS);
    return false;
}

// LIFE

struct expiring *expiring_of(const struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_feature_expiry);
    return note ? rt_container_of(note, struct expiring, note) : NULL;
}

struct expiring *expiring_new(struct broker_subscription *subscription) {
    struct expiring *self = RT_NEW(struct expiring);
    broker_note_add(&subscription->notes, &self->note, &broker_feature_expiry);
    self->subscription = subscription;
    self->sweeping = (struct queue_sweeper_owner){
        .kind = &broker_feature_expiry, .removes = sweeper_entry_expire, .kept_max = NEAR};
    self->lettering = (struct queue_dead_letters_owner){.ended = on_dead_letter_ended};
    rt_timer_init(&self->timer, subscription->topic->loop, timer_fire, "broker.expiry");
    return self;
}

// Dead letters in flight are still moved when expiry is switched off, because dispatch has passed
// them.
void expiring_configure(struct expiring *self, bool is_on) {
    struct broker_subscription *subscription = self->subscription;
    self->makes_letters = expiry_fate_is_dead_letter(
        broker_queue_text(subscription->topic, subscription, BROKER_QUEUE_EXPIRED));
    queue_dead_letters_configure(self->letters);
    if (is_on && !self->sweeper) self->sweeper = queue_sweeper_new(subscription, &self->sweeping);
    if (is_on) return;
    queue_sweeper_close(self->sweeper);
    self->sweeper = NULL;
    alarms_clear(self);
}

void expiring_widen_sweep(struct expiring *self) {
    self->sweeping.kept_max = FAR;
}

void expiring_restart(struct expiring *self) {
    queue_dead_letters_close(self->letters);
    self->letters = NULL;
    self->chunks.has_forgotten = true;  // the messages whose chunks are skipped or come back
    alarms_clear(self);
    if (self->sweeper) queue_sweeper_rewind(self->sweeper);
}

void expiring_free(struct expiring *self) {
    if (!self) return;
    queue_dead_letters_close(self->letters);
    queue_sweeper_close(self->sweeper);
    alarms_clear(self);
    broker_note_remove(&self->subscription->notes, &self->note);
    expiry_chunks_clear(&self->chunks);
    rt_free(self);
}
