// The feature `retries`: follows the settings of each durable subscription, and connects its state
// to the hooks of dispatch.
#include "broker/features/queues/retries/retries.h"

#include "broker/features/features.h"
#include "broker/features/queues/retries/retrying.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/topic/blocked_reason.h"

enum { SUSPECT_TIMEOUT_MS = 60000 };

static struct retrying *retrying_of(const struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_feature_retries);
    return note ? rt_container_of(note, struct retrying, note) : NULL;
}

// Returns NULL for Exclusive and Failover: they promise the order of all entries, so nothing is
// kept back from them.
static struct retrying *shared_retrying_of(const struct broker_subscription *subscription) {
    return broker_subscription_is_shared(subscription) ? retrying_of(subscription) : NULL;
}

// SETTINGS

// Returns false if the subscription has no retries.
static bool settings_read(const struct broker_subscription *subscription,
                          struct retry_settings *settings) {
    const struct broker_topic *topic = subscription->topic;
    *settings = (struct retry_settings){.schedule.limit = RETRY_UNLIMITED};
    bool has_delays = retry_schedule_parse(
        broker_queue_text(topic, subscription, BROKER_QUEUE_RETRY_DELAYS), &settings->schedule);
    settings->limit = (uint32_t)broker_queue_number(topic, subscription, BROKER_QUEUE_RETRY_MAX,
                                                    settings->schedule.limit);
    settings->ack_timeout_ms =
        broker_queue_time_ms(topic, subscription, BROKER_QUEUE_ACK_TIMEOUT, 0);
    if (!has_delays && settings->limit == RETRY_UNLIMITED && !settings->ack_timeout_ms)
        return false;
    settings->jitter_percent =
        (uint32_t)broker_queue_number(topic, subscription, BROKER_QUEUE_RETRY_JITTER, 0);
    settings->suspect_timeout_ms =
        broker_queue_time_ms(topic, subscription, BROKER_QUEUE_SUSPECT_TIMEOUT, SUSPECT_TIMEOUT_MS);
    return true;
}

static struct retrying *retrying_new(struct broker_subscription *subscription) {
    struct broker_topic *topic = subscription->topic;
    struct retrying *self = RT_NEW(struct retrying);
    if (!broker_feature_of(topic, &broker_feature_retries))
        broker_feature_add(topic, RT_NEW(struct broker_feature), &broker_feature_retries);
    self->subscription = subscription;
    broker_note_add(&subscription->notes, &self->note, &broker_feature_retries);
    retry_suspects_init(self);
    retry_failures_init(self);
    return self;
}

static void retrying_free(struct retrying *self, bool releases) {
    retry_suspects_fini(self);
    retry_failures_fini(self, releases);
    broker_note_remove(&self->subscription->notes, &self->note);
    rt_free(self);
}

// Applies the retry settings. Waiting entries keep their due time when the settings change.
static void subscription_configure(struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    struct retrying *self = retrying_of(subscription);
    struct retry_settings settings;
    if (topic->state != BROKER_TOPIC_READY || !topic->name.is_persistent || !subscription->cursor)
        return;
    if (!settings_read(subscription, &settings)) {
        if (self) retrying_free(self, true);
        if (self) broker_subscription_wake(subscription);
        return retry_store_delete(subscription);
    }
    if (!self) self = retrying_new(subscription);
    self->settings = settings;
    queue_dead_letters_configure(self->letters);
    rt_timer_cancel(&self->ack_timeout);
    retry_ack_timeout_arm(self);
}

// LIFE

static void on_settings_change(struct broker_topic *topic) {
    struct broker_subscription *subscription = topic->subscriptions;
    for (; subscription; subscription = subscription->hh.next) subscription_configure(subscription);
}

static void on_subscription_open(struct broker_subscription *subscription) {
    if (!broker_subscription_is_reserved(subscription->topic->topics,
                                         rt_bytes_of(subscription->name)))
        subscription_configure(subscription);
}

static void before_subscription_close(struct broker_subscription *subscription, bool deletes) {
    struct retrying *self = retrying_of(subscription);
    (void)deletes;  // the row `side_logs` deletes the log
    if (self) retrying_free(self, false);
}

static void on_cursor_reset(struct broker_subscription *subscription) {
    struct retrying *self = retrying_of(subscription);
    if (!self) return;
    retry_suspects_fini(self);
    retry_failures_fini(self, false);
    retry_store_delete(subscription);
    retry_suspects_init(self);
    retry_failures_init(self);
}

static void destroy(struct broker_feature *feature) {
    rt_free(feature);
}

// ENTRIES THAT COME BACK

static void before_consumer_remove(struct broker_feature *feature,
                                   struct broker_consumer *consumer) {
    struct retrying *self = retrying_of(consumer->subscription);
    (void)feature;
    if (self) retry_suspects_on_consumer_gone(self, consumer);
}

// Returns false if the entry has not failed.
static bool failure_cause_of(struct retrying *self, const struct broker_returned *returned,
                             enum retry_cause *cause) {
    switch (returned->cause) {
    case BROKER_RETURN_REFUSED:
        *cause = returned->consumer->is_lost ? RETRY_CRASHED : RETRY_REFUSED;
        return *cause == RETRY_REFUSED || !self->settings.suspect_timeout_ms ||
               retry_suspects_blame_crash(self, returned);
    case BROKER_RETURN_TIMED_OUT: *cause = RETRY_TIMED_OUT; return true;
    case BROKER_RETURN_ABORTED:
        *cause = RETRY_ABORTED;
        if (!self->store.is_ready) return false;  // a new count would replace the stored one
        // Skips an entry that had timed out before the transaction acknowledged it.
        return !broker_ordinal_set_has(&self->table.kept, returned->ordinal);
    case BROKER_RETURN_LEFT:
        if (self->suspects.killed != returned->consumer) return false;
        if (!returned->consumer->held) self->suspects.killed = NULL;
        *cause = RETRY_CRASHED;
        return true;
    default: return false;
    }
}

static bool intercept_redelivery(struct broker_feature *feature,
                                 const struct broker_returned *returned) {
    struct retrying *self = retrying_of(returned->subscription);
    enum retry_cause cause = RETRY_REFUSED;
    (void)feature;
    if (!self) return false;
    // Drops the core's own redelivery count, which would take more memory than the whole state of a
    // retry.
    broker_subscription_forget_entry(returned->subscription, returned->ordinal);
    if (failure_cause_of(self, returned, &cause))
        retry_record_failure(self, returned->ordinal, cause);
    return !retrying_keeps_order(self) &&
           broker_ordinal_set_has(&self->table.kept, returned->ordinal);
}

// DISPATCH

static bool is_dispatch_paused(const struct broker_feature *feature,
                               const struct broker_subscription *subscription) {
    struct retrying *self = retrying_of(subscription);
    (void)feature;
    if (!self) return false;
    retry_suspects_check_trials(self);
    return !self->store.is_ready;
}

static uint64_t next_deliverable(struct broker_feature *feature,
                                 const struct broker_subscription *subscription, uint64_t from) {
    const struct retrying *self = retrying_of(subscription);
    (void)feature;
    if (!self || retrying_keeps_order(self)) return from;
    return broker_ordinal_set_next_free(&self->table.kept, from);
}

static enum broker_dispatch_decision filter_entry(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    struct retrying *self = subscription->notes ? shared_retrying_of(subscription) : NULL;
    if (!self) return BROKER_DISPATCH_SEND;
    struct retry_item *item = retry_table_find(&self->table, entry->ordinal);
    if (!item) return BROKER_DISPATCH_SEND;
    if (subscription->type == BROKER_SUB_KEY_SHARED)
        item->slot = (uint16_t)broker_keys_slot(&subscription->keys, broker_entry_hash(facts));
    if (broker_ordinal_set_has(&self->table.kept, entry->ordinal)) {
        if (retrying_keeps_order(self))
            broker_keys_pause(&subscription->keys, item->slot, entry->ordinal);
        return BROKER_DISPATCH_SEND;
    }
    bool is_tried = item->is_suspect && self->settings.suspect_timeout_ms;
    return !is_tried || retry_suspects_admit(self, item) ? BROKER_DISPATCH_SEND
                                                         : BROKER_DISPATCH_DEFER;
}

static bool is_entry_withheld(struct broker_feature *feature,
                              const struct broker_subscription *subscription, uint64_t ordinal,
                              const struct broker_batch_acks **left) {
    const struct retrying *self = shared_retrying_of(subscription);
    (void)feature;
    (void)left;
    return self && !retrying_keeps_order(self) &&
           broker_ordinal_set_has(&self->table.kept, ordinal);
}

// With Key_Shared, later entries of the key wait until the consumer has answered the retry.
static void before_send(struct broker_feature *feature, struct broker_consumer *consumer,
                        struct broker_delivery *delivery) {
    const uint64_t ordinal = delivery->entry->ordinal;
    struct broker_subscription *subscription = consumer->subscription;
    struct retrying *self = retrying_of(subscription);
    const struct retry_item *item = self ? retry_table_find(&self->table, ordinal) : NULL;
    (void)feature;
    if (item) delivery->redeliveries = item->failures;
    if (!self || !broker_subscription_is_shared(subscription)) return;
    retry_ack_timeout_arm(self);
    if (!item) delivery->redeliveries = 0;  // the core's own count is not stored
    if (!item) return;
    if (item->failures && retrying_keeps_order(self))
        broker_keys_await_answers(&subscription->keys, item->slot);
    if (item->is_suspect && self->settings.suspect_timeout_ms)
        retry_suspects_on_send(self, consumer, ordinal);
}

// REPORTING

static uint64_t waiting_count(const struct retrying *self) {
    uint64_t kept = self->table.kept.count, dead = queue_dead_letters_count(self->letters);
    return kept > dead ? kept - dead : 0;
}

static uint64_t next_due_ms(struct retrying *self) {
    uint64_t at_ms = retry_table_next_ms(&self->table);
    return at_ms == UINT64_MAX ? 0 : at_ms;
}

static bool get_blocked_reason(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why) {
    struct retrying *self = retrying_of(subscription);
    (void)feature;
    if (!self) return false;
    if (!self->store.is_ready || self->store.is_failing) {
        *why = (struct broker_blocked_reason){.block = BROKER_BLOCK_RETRY_LOG};
        return true;
    }
    if (queue_dead_letters_get_blocked_reason(self->letters, why)) return true;
    if (!broker_subscription_is_shared(subscription) || !waiting_count(self)) return false;
    *why = (struct broker_blocked_reason){
        .block = BROKER_BLOCK_RETRY, .count = waiting_count(self), .until_ms = next_due_ms(self)};
    return true;
}

static void add_stats(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *stats) {
    struct retrying *self = subscription ? retrying_of(subscription) : NULL;
    (void)feature;
    if (!self) return;
    broker_stat_add(stats, BROKER_STAT_RETRY_WAITING, waiting_count(self));
    if (next_due_ms(self)) broker_stat_add(stats, BROKER_STAT_RETRY_DUE, next_due_ms(self));
    broker_stat_add(stats, BROKER_STAT_RETRY_FAILURES, self->failures);
    broker_stat_add(stats, BROKER_STAT_RETRY_TIMEOUTS, self->timeouts);
    broker_stat_add(stats, BROKER_STAT_RETRY_CRASHES, self->crashes);
    broker_stat_add(stats, BROKER_STAT_RETRY_SUSPECTS, self->suspects.unproven.count);
    broker_stat_add(stats, BROKER_STAT_RETRY_BYTES, retry_table_bytes(&self->table));
    queue_dead_letters_stats(self->letters, stats);
}

bool broker_retries_get_status(const struct broker_subscription *subscription, uint64_t ordinal,
                               struct broker_retry_status *status) {
    const struct retrying *self = retrying_of(subscription);
    const struct retry_item *item = self ? retry_table_find(&self->table, ordinal) : NULL;
    if (!item || broker_acks_has(broker_subscription_acks(subscription), ordinal)) return false;
    bool waits = !item->is_dead && broker_ordinal_set_has(&self->table.kept, ordinal);
    *status = (struct broker_retry_status){
        .failures = item->failures,
        .cause = item->failures ? retry_cause_name((enum retry_cause)item->cause) : NULL,
        .cause_code = (uint8_t)item->cause,
        .due_ms = waits ? item->due_ms : 0,
        .is_suspect = item->is_suspect,
        .is_dead = item->is_dead};
    return item->failures || item->is_suspect;
}

// OTHER CLUSTERS

uint64_t broker_retries_next_ordinal(const struct broker_subscription *subscription,
                                     uint64_t from) {
    const struct retrying *self = retrying_of(subscription);
    return self ? broker_ordinal_set_next(&self->table.known, from) : 0;
}

// An adopted entry does not become a dead letter: the cluster where it last failed makes that.
bool broker_retries_adopt_remote_status(struct broker_subscription *subscription, uint64_t ordinal,
                                        const struct broker_retry_status *status) {
    struct retrying *self = retrying_of(subscription);
    if (!self || broker_pending_of(subscription, ordinal)) return true;
    if (!self->store.is_ready) return false;
    const struct retry_item *own = retry_table_find(&self->table, ordinal);
    uint32_t failures =
        status->failures < RETRY_FAILURES_MAX ? status->failures : RETRY_FAILURES_MAX;
    if (own ? own->is_dead || own->failures >= failures : !failures) return true;
    struct retry_item *item = retry_table_get_or_add(&self->table, ordinal);
    item->failures = failures & RETRY_FAILURES_MAX;
    item->cause = status->cause_code & 3U;
    item->due_ms = status->due_ms & RETRY_DUE_MAX_MS;
    item->is_unstored = true;
    (void)broker_ordinal_set_add(&self->table.kept, ordinal);
    retry_store_mark_changed(&self->store, ordinal);
    retry_sweep_arm(self);
    return true;
}

const struct broker_feature_kind broker_feature_retries = {
    .name = "retries",
    .on_settings_change = on_settings_change,
    .on_subscription_open = on_subscription_open,
    .before_subscription_close = before_subscription_close,
    .on_cursor_reset = on_cursor_reset,
    .filter_entry = filter_entry,
    .destroy = destroy,
    .is_dispatch_paused = is_dispatch_paused,
    .next_deliverable = next_deliverable,
    .is_entry_withheld = is_entry_withheld,
    .before_consumer_remove = before_consumer_remove,
    .intercept_redelivery = intercept_redelivery,
    .before_send = before_send,
    .get_blocked_reason = get_blocked_reason,
    .add_stats = add_stats,
};
