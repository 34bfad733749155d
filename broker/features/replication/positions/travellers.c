// The state of each subscription whose position is replicated: what it has to report, and the
// commits that a mirror needs.
#include "broker/features/queues/retries/retries.h"
#include "broker/features/replication/positions/state.h"
#include "broker/features/replication/replication.h"
#include "broker/features/replication/replicator_private.h"
#include "broker/topic/mirror.h"

enum {
    REPEATED_MAX = 100000,  // entries in front of the position that are told again
    RENEWAL_S = 3600  // a group with members is told so often, so that its copies do not expire
};

enum report_class positions_report_class_of(const struct broker_subscription *subscription) {
    if (subscription->is_mirror) return REPORT_OF_MIRROR;
    return replication_is_group(subscription) ? REPORT_OF_SHARE_GROUP : REPORT_OF_PULSAR;
}

// An idle replicator counts, too, since it reconnects when a report is written.
bool positions_have_peer(struct positions *self) {
    bool is_connected = false, has_new = false, rests = false;
    for (struct broker_subscription *at = self->feature.topic->cursors; at; at = at->hh.next) {
        const struct broker_replicator *replicator = broker_replicator_of(at);
        if (!replicator) continue;
        is_connected |= replicator->state == REPLICATOR_STARTED;
        has_new |= broker_replicator_has_additions(replicator);
        rests |= replicator->is_idle;
    }
    if (is_connected) self->has_only_old_partners = !has_new && !rests;
    return has_new || (rests && !self->has_only_old_partners);
}

bool positions_await_peer(const struct positions *self) {
    for (struct broker_subscription *at = self->feature.topic->cursors; at; at = at->hh.next) {
        const struct broker_replicator *replicator = broker_replicator_of(at);
        if (replicator && replicator->state != REPLICATOR_STARTED && !replicator->is_idle &&
            !replicator->standstill.why[0])
            return !self->has_only_old_partners;
    }
    return false;
}

void positions_tick_later(struct positions *self) {
    if (rt_timer_is_armed(&self->tick) || self->feature.topic->state == BROKER_TOPIC_CLOSING)
        return;
    rt_timer_after(&self->tick, self->tick_ms * RT_NS_PER_MS);
}

// WHAT THERE IS TO TELL

bool replication_position_was_reported(const struct broker_subscription *subscription) {
    return replication_cursor_position(subscription->cursor, POSITIONS_TOLD).ledger >= 0;
}

void replication_position_withhold(struct broker_subscription *subscription, uint64_t ordinal) {
    struct managed_cursor *cursor = subscription->cursor;
    const struct proto_ml_position position =
        broker_position_of(managed_ledger_spans(subscription->topic->log), ordinal);
    if (broker_position_compare(position, replication_cursor_position(cursor, POSITIONS_WITHHELD)) >
        0)
        replication_cursor_position_set(cursor, POSITIONS_WITHHELD, position);
}

static void batch_acks_record(struct traveller *self) {
    const struct broker_batch_acks *batch = broker_subscription_acks(self->subscription)->batches;
    for (; batch; batch = batch->hh.next)
        (void)broker_ordinal_set_add(&self->partials, batch->ordinal);
}

static void report_state_init(struct traveller *self) {
    const struct broker_subscription *subscription = self->subscription;
    const struct proto_ml_position told =
        replication_cursor_position(subscription->cursor, POSITIONS_TOLD);
    uint64_t upto = told.ledger < 0
                        ? 0
                        : broker_ordinal_upto(managed_ledger_spans(subscription->topic->log), told);
    self->done = broker_subscription_acks(subscription)->done;
    broker_acks_init(&self->told, upto < self->done ? upto : self->done);
    if (!replication_mirror_is_past_trusted(subscription))
        replication_mirror_trust(self->subscription);
    self->is_active = replication_is_group(subscription) &&
                      !(replication_group_load(subscription).flags & REPLICATION_GROUP_IS_COPY);
    traveller_repeat_report(self);
}

void traveller_repeat_report(struct traveller *self) {
    uint64_t told = self->told.done;
    if (!self->repeats) {
        self->repeated = told;
        self->repeat_from = told > REPEATED_MAX ? told - REPEATED_MAX : 0;
        broker_acks_reset(&self->told, self->repeat_from);
    }
    self->repeats = true;
    self->snapshot = 0;
    self->has_news |= self->is_active;
    if (!self->is_active) return;
    batch_acks_record(self);
    for (uint64_t at = 0; (at = broker_retries_next_ordinal(self->subscription, at + 1));)
        (void)broker_ordinal_set_add(&self->retries, at);
}

// The group's copies in other clusters restart at the start of their logs. The copies of other
// subscriptions do not move.
void traveller_on_cursor_reset(struct traveller *self) {
    bool restarts = replication_is_group(self->subscription);
    self->repeat_from = restarts ? 0 : broker_subscription_acks(self->subscription)->done;
    broker_acks_reset(&self->told, self->repeat_from);
    broker_ordinal_set_clear(&self->retries);
    broker_ordinal_set_clear(&self->partials);
    self->snapshot = self->searched = self->passed = self->sifted = 0;
    self->has_searched = false;
    self->repeats |= restarts;
    self->repeated = UINT64_MAX;
    self->has_news = self->is_active = false;
}

void traveller_mark_changed(struct traveller *self) {
    bool was_active = self->is_active;
    self->is_active = self->has_news = true;
    self->done = broker_subscription_acks(self->subscription)->done;
    if (!was_active && self->repeats) traveller_repeat_report(self);
    if (self->is_noted && replication_is_group(self->subscription)) batch_acks_record(self);
}

// As in Pulsar, an operator's skip is not replicated until a consumer goes on from there.
void traveller_detect_changes(struct traveller *self) {
    const struct broker_subscription *subscription = self->subscription;
    if (subscription->is_mirror) {
        uint64_t age_ns = rt_loop_now(subscription->topic->loop) - self->told_ns;
        self->is_begun |= self->is_active && age_ns > RENEWAL_S * RT_NS_PER_S &&
                          !broker_mirror_state(subscription).is_idle;
        self->has_news |= self->is_active;  // it may have passed a snapshot
    } else if (subscription->consumer_count || self->is_noted ||
               (self->has_news && self->had_consumer) ||
               subscription->times.acked != self->acked_ms) {
        traveller_mark_changed(self);
    } else if (self->done != broker_subscription_acks(subscription)->done) {
        self->is_active = self->has_news = false;
    }
    self->acked_ms = subscription->times.acked;
    self->is_noted = false;
    self->had_consumer = subscription->consumer_count != 0;
}

struct traveller *traveller_get_or_create(struct broker_subscription *subscription) {
    struct traveller *self = traveller_find(subscription);
    if (self) return self;
    self = RT_NEW(struct traveller);
    self->subscription = subscription;
    self->needs_commit = subscription->is_mirror;  // the last owner may have left one
    broker_note_add(&subscription->notes, &self->note,
                    positions_of(subscription->topic)->feature.kind);
    report_state_init(self);
    return self;
}

// COMMITS OF MIRRORS

void traveller_commit_mirror_later(struct traveller *traveller, enum replication_commit commit) {
    bool is_open = traveller->needs_commit || traveller->is_committing;
    if (!is_open || commit > traveller->commit) traveller->commit = commit;
    traveller->needs_commit = true;
    positions_tick_later(positions_of(traveller->subscription->topic));
}

bool positions_commit_mirrors(struct positions *self) {
    const struct positions_common *common = positions_common_of(self->feature.topic->topics);
    bool is_busy = false;
    if (!common || !common->commit) return false;
    for (struct broker_subscription *at = self->feature.topic->subscriptions; at;
         at = at->hh.next) {
        struct traveller *traveller = traveller_find(at);
        if (!traveller) continue;
        if (traveller->needs_commit && !traveller->is_committing) {
            traveller->needs_commit = false;
            traveller->is_committing = common->commit(common->context, at, traveller->commit);
        }
        is_busy |= traveller->is_committing;
    }
    return is_busy;
}
