// Finds the entry that crashes its consumers, without counting failures against other entries.
//
// A lost connection makes its consumer's oldest pending entry a suspect. Clients send their
// acknowledgements in groups, so that entry may be an innocent one that was handled just before. If
// a later lost connection involves the same entries again, sixteen times as many become suspects.
//
// A suspect gets a trial: a consumer is reserved until it has answered all its pending entries,
// then gets only the suspect, and stays reserved until it answers. Only a connection lost in that
// state counts as a failure. If a reserved consumer makes no progress for the configured time, its
// application probably waits for more messages, and all unproven suspects are cleared.
//
// The chunks of a message are suspects together, and count as one entry.
#include "broker/features/queues/retries/retrying.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/chunks.h"

enum { WINDOW_FACTOR = 16, WINDOW_MAX = 4096 };

struct trial {
    struct rt_list link;
    struct retrying *retrying;
    struct broker_consumer *consumer;
    uint64_t ordinal;
    bool is_sent;      // false: the consumer still has to answer other entries
    uint64_t unacked;  // of the consumer, when the timer was started
    struct rt_timer timeout;
};

static struct trial *trial_of(struct rt_list *node) {
    return rt_container_of(node, struct trial, link);
}

static struct trial *suspect_trial_find(const struct retrying *self,
                                        const struct broker_consumer *consumer) {
    if (!consumer->is_reserved) return NULL;
    rt_list_each (node, &self->suspects.trials) {
        if (trial_of(node)->consumer == consumer) return trial_of(node);
    }
    return NULL;
}

static void suspect_trial_end(struct trial *trial) {
    struct broker_subscription *subscription = trial->retrying->subscription;
    broker_consumer_release(trial->consumer);
    if (!trial->is_sent && subscription->type == BROKER_SUB_SHARED)
        broker_subscription_mark_due(subscription, trial->ordinal);
    rt_timer_cancel(&trial->timeout);
    rt_list_remove(&trial->link);
    rt_free(trial);
}

// Clears the suspicion of an entry. That is not stored: the next owner of the topic tests the
// remaining entries again.
static void suspect_clear(struct retrying *self, uint64_t ordinal) {
    struct retry_item *item = retry_table_find(&self->table, ordinal);
    if (item) item->is_suspect = false;
}

static void unproven_suspects_clear(struct retrying *self) {
    struct broker_ordinal_set *unproven = &self->suspects.unproven;
    uint64_t ordinal = broker_ordinal_set_next(unproven, 1);
    for (; ordinal; ordinal = broker_ordinal_set_next(unproven, ordinal + 1))
        suspect_clear(self, ordinal);
    broker_ordinal_set_clear(unproven);
}

static void timeout_start(struct trial *trial) {
    trial->unacked = trial->consumer->unacked;
    rt_timer_after(&trial->timeout, trial->retrying->settings.suspect_timeout_ms * RT_NS_PER_MS);
}

static void timeout_fire(struct rt_timer *timer) {
    struct trial *trial = rt_container_of(timer, struct trial, timeout);
    if (trial->consumer->unacked < trial->unacked) return timeout_start(trial);
    unproven_suspects_clear(trial->retrying);
    suspect_clear(trial->retrying, trial->ordinal);
    suspect_trial_end(trial);
}

static void suspect_trial_begin(struct retrying *self, struct broker_consumer *consumer,
                                uint64_t ordinal, bool is_sent) {
    struct trial *trial = RT_NEW(struct trial);
    *trial = (struct trial){
        .retrying = self, .consumer = consumer, .ordinal = ordinal, .is_sent = is_sent};
    rt_timer_init(&trial->timeout, self->subscription->topic->loop, timeout_fire, "broker.suspect");
    rt_list_push_back(&self->suspects.trials, &trial->link);
    broker_consumer_reserve(consumer);
    timeout_start(trial);
}

// DISPATCH

// Returns the consumer that the core would give the entry to now, or NULL.
static struct broker_consumer *next_consumer(struct retrying *self, const struct retry_item *item) {
    struct broker_subscription *subscription = self->subscription;
    struct broker_keys *keys = &subscription->keys;
    if (subscription->type == BROKER_SUB_SHARED) return broker_ready_consumers_first(subscription);
    if (subscription->reads == BROKER_READS_WAITING &&
        !broker_keys_is_next(keys, item->slot, item->ordinal))
        return NULL;
    struct broker_member *member = broker_keys_recipient(keys, item->slot, item->ordinal);
    return member ? rt_container_of(member, struct broker_consumer, member) : NULL;
}

// With Key_Shared the core lets the entry wait for its reserved consumer.
bool retry_suspects_admit(struct retrying *self, const struct retry_item *item) {
    struct broker_consumer *consumer = next_consumer(self, item);
    if (!consumer || !consumer->held || consumer->is_reserved) return true;
    suspect_trial_begin(self, consumer, item->ordinal, false);
    broker_subscription_wake(self->subscription);  // another consumer may be idle
    return self->subscription->type != BROKER_SUB_SHARED;
}

// Replaces a trial for another suspect, which may have reserved the consumer while this suspect's
// chunks were read.
void retry_suspects_on_send(struct retrying *self, struct broker_consumer *consumer,
                            uint64_t ordinal) {
    struct trial *trial = suspect_trial_find(self, consumer);
    if (trial && trial->is_sent) return;
    if (trial) suspect_trial_end(trial);
    suspect_trial_begin(self, consumer, ordinal, true);
}

// Returns a consumer without pending entries that can take the suspect of a trial, or NULL.
static struct broker_consumer *idle_consumer_find(const struct trial *trial) {
    struct broker_subscription *subscription = trial->retrying->subscription;
    if (!trial->consumer->held) return trial->consumer;
    if (subscription->type != BROKER_SUB_SHARED) return NULL;
    rt_list_each (node, &subscription->consumers) {
        struct broker_consumer *consumer = rt_container_of(node, struct broker_consumer, link);
        if (!consumer->held && consumer->priority <= trial->consumer->priority &&
            broker_consumer_block(consumer) == BROKER_GOES_ON)
            return consumer;
    }
    return NULL;
}

static bool is_pending_at(const struct broker_consumer *consumer, uint64_t ordinal) {
    const struct broker_pending *pending = broker_pending_of(consumer->subscription, ordinal);
    return pending && pending->consumer == consumer;
}

void retry_suspects_check_trials(struct retrying *self) {
    rt_list_each_safe (node, &self->suspects.trials) {
        struct trial *trial = trial_of(node);
        struct broker_consumer *idle = trial->is_sent ? NULL : idle_consumer_find(trial);
        if (idle) broker_consumer_prefer(idle);
        if (idle || (trial->is_sent && !is_pending_at(trial->consumer, trial->ordinal)))
            suspect_trial_end(trial);
    }
}

// LOST CONNECTIONS

static void acked_involved_entries_trim(struct retrying *self) {
    uint64_t done = broker_subscription_acks(self->subscription)->done;
    struct broker_ordinal_set *involved = &self->suspects.involved;
    uint64_t ordinal = broker_ordinal_set_next(involved, 1);
    for (; ordinal && ordinal <= done; ordinal = broker_ordinal_set_next(involved, ordinal + 1))
        (void)broker_ordinal_set_remove(involved, ordinal);
}

static void suspect_mark(struct retrying *self, uint64_t ordinal) {
    struct retry_item *item = retry_table_get_or_add(&self->table, ordinal);
    if (item->is_suspect) return;
    item->is_suspect = true;
    (void)broker_ordinal_set_add(&self->suspects.unproven, ordinal);
    retry_store_mark_changed(&self->store, ordinal);
    retry_sweep_arm(self);
}

static bool is_same_message(const struct retrying *self, uint64_t a, uint64_t b) {
    const struct broker_chunked_message *message = broker_chunked_of(self->subscription, a);
    return message ? message == broker_chunked_of(self->subscription, b) : a == b;
}

static void oldest_pending_mark_suspect(struct retrying *self,
                                        const struct broker_consumer *consumer) {
    struct retry_suspects *suspects = &self->suspects;
    const struct broker_pending *pending = consumer->held;
    while (pending->after) pending = pending->after;
    acked_involved_entries_trim(self);
    bool is_repeated = broker_ordinal_set_has(&suspects->involved, pending->ordinal);
    uint32_t window = is_repeated ? suspects->window * WINDOW_FACTOR : 1;
    suspects->window = window < WINDOW_MAX ? window : WINDOW_MAX;
    for (uint32_t i = 0; pending; pending = pending->before) {
        (void)broker_ordinal_set_add(&suspects->involved, pending->ordinal);
        if (i < suspects->window) suspect_mark(self, pending->ordinal);
        i += pending->before && !is_same_message(self, pending->ordinal, pending->before->ordinal);
    }
}

void retry_suspects_on_consumer_gone(struct retrying *self, struct broker_consumer *consumer) {
    struct trial *trial = suspect_trial_find(self, consumer);
    const struct broker_pending *held = consumer->held;
    bool was_alone = trial && trial->is_sent;
    for (const struct broker_pending *other = held; other && was_alone; other = other->after)
        was_alone = is_same_message(self, trial->ordinal, other->ordinal);
    if (trial) suspect_trial_end(trial);
    if (!consumer->is_lost || !held || !self->settings.suspect_timeout_ms) return;
    if (!was_alone) return oldest_pending_mark_suspect(self, consumer);
    self->suspects.killed = consumer;
    unproven_suspects_clear(self);
}

bool retry_suspects_blame_crash(struct retrying *self, const struct broker_returned *returned) {
    const struct trial *trial = suspect_trial_find(self, returned->consumer);
    if (trial && trial->is_sent && is_same_message(self, trial->ordinal, returned->ordinal))
        return true;
    suspect_mark(self, returned->ordinal);
    return false;
}

// LIFE

void retry_suspects_init(struct retrying *self) {
    self->suspects = (struct retry_suspects){.window = 1};
    rt_list_init(&self->suspects.trials);
}

void retry_suspects_fini(struct retrying *self) {
    rt_list_each_safe (node, &self->suspects.trials) suspect_trial_end(trial_of(node));
    broker_ordinal_set_clear(&self->suspects.unproven);
    broker_ordinal_set_clear(&self->suspects.involved);
}
