#include "broker/features/queues/shared/mover_transfer.h"

#include "broker/features/queues/shared/mover_plan.h"
#include "broker/topic/events.h"
#include "broker/topic/topic.h"
#include "runtime/backoff.h"

enum {
    TURN_ENTRIES = 100000,  // acknowledged entries that leave `waiting` in one turn
    TIMEOUT_S = 10          // without an answer of the cursor, then it counts as trouble
};

// A plan that is under way. An entry that needs no move has the ordinal 0.
struct round {
    struct queue_plan plan;
    struct queue_move *moves;  // one for each position
    unsigned open;             // moves that have not ended
    bool is_given;             // to the mover
};

struct storing {
    struct managed_op op;
    struct queue_transfer *transfer;  // NULL: it was closed
};

struct queue_transfer {
    struct broker_topic *topic;
    struct queue_transfer_owner *owner;
    struct rt_arena texts;
    const char *subscription, *key;
    struct queue_mover *mover;
    struct queue_mover_owner events;
    struct broker_ordinal_set waiting;
    struct round *round;  // NULL: none
    // For the next plan that this transfer makes.
    int64_t series, sequence;
    struct queue_routing routing;
    struct storing *storing;  // NULL: the cursor is not being flushed
    uint64_t unstored_ns;     // since when the plan waits for the cursor; 0: it does not
    struct rt_timer store_again;
    struct rt_timer feed;
};

static struct queue_transfer *transfer_of(struct queue_mover_owner *events) {
    return rt_container_of(events, struct queue_transfer, events);
}

static struct broker_subscription *subscription_of(const struct queue_transfer *self) {
    struct broker_subscription *subscription =
        broker_topic_subscription(self->topic, rt_bytes_of(self->subscription));
    return subscription && subscription->cursor ? subscription : NULL;
}

static bool is_unacked(const struct queue_transfer *self, uint64_t ordinal) {
    const struct broker_subscription *subscription = subscription_of(self);
    return subscription &&
           ordinal > broker_ledger_list_first(managed_ledger_spans(self->topic->log)) &&
           !broker_acks_has(broker_subscription_acks(subscription), ordinal);
}

static void entry_end(struct queue_transfer *self, uint64_t ordinal, const struct client_id *id) {
    struct broker_subscription *subscription = subscription_of(self);
    (void)broker_ordinal_set_remove(&self->waiting, ordinal);
    if (subscription && id)
        BROKER_HAPPENED(self->topic, BROKER_EVENT_MOVED, ordinal, ordinal,
                        .subscription = subscription, .text = queue_mover_target(self->mover),
                        .position = {id->ledger, id->entry});
    if (subscription) (void)broker_subscription_ack(subscription, ordinal, NULL, 0);
    self->owner->ended(self->owner, ordinal, id);
}

// STORING THE PLAN

static void round_submit_moves(struct queue_transfer *self) {
    struct round *round = self->round;
    self->unstored_ns = 0;
    queue_mover_route(self->mover, round->plan.routing);
    for (unsigned i = 0; i < round->plan.count && !round->is_given; i++) {
        if (round->moves[i].ordinal) queue_mover_add(self->mover, &round->moves[i]);
    }
    round->is_given = true;
}

static void on_plan_stored(struct managed_op *op, rt_err err) {
    struct storing *storing = rt_container_of(op, struct storing, op);
    struct queue_transfer *self = storing->transfer;
    rt_free(storing);
    if (!self) return;
    self->storing = NULL;
    if (err) return rt_timer_retry(&self->store_again, RT_RETRY_NORMAL);
    round_submit_moves(self);
}

static void cursor_flush(struct queue_transfer *self) {
    const struct broker_subscription *subscription = subscription_of(self);
    if (!subscription) return;
    self->storing = RT_NEW(struct storing);
    self->storing->transfer = self;
    managed_cursor_flush(subscription->cursor, &self->storing->op, on_plan_stored);
}

static void store_again_fire(struct rt_timer *timer) {
    cursor_flush(rt_container_of(timer, struct queue_transfer, store_again));
}

static void plan_store(struct queue_transfer *self) {
    const struct broker_subscription *subscription = subscription_of(self);
    if (subscription) queue_plan_set(subscription->cursor, self->key, &self->round->plan);
    self->unstored_ns = rt_loop_now(self->topic->loop) + 1;
    cursor_flush(self);
}

// ROUNDS

static void round_free(struct round *round) {
    rt_free(round->moves);
    rt_free(round);
}

// Ends the round. The cursor keeps the first `kept` entries of the plan, unless it has another plan
// by now.
static void round_end(struct queue_transfer *self, unsigned kept) {
    const struct broker_subscription *subscription = subscription_of(self);
    struct queue_plan *plan = &self->round->plan;
    int64_t series = plan->series, first = plan->first;
    if (subscription && queue_plan_find(subscription->cursor, self->key, plan) &&
        plan->series == series && plan->first == first && kept < plan->count) {
        plan->count = kept;
        queue_plan_set(subscription->cursor, self->key, plan);
    }
    round_free(self->round);
    self->round = NULL;
}

// Returns false if no entry of the plan needs a move.
static bool moves_build(struct queue_transfer *self, struct round *round, bool may_be_stored) {
    const struct queue_plan *plan = &round->plan;
    if (!plan->count) return false;
    round->moves = rt_realloc(round->moves, plan->count * sizeof(*round->moves));
    for (unsigned i = 0; i < plan->count; i++) {
        uint64_t ordinal =
            broker_ordinal_of(managed_ledger_spans(self->topic->log), plan->positions[i]);
        round->moves[i] = (struct queue_move){.ordinal = is_unacked(self, ordinal) ? ordinal : 0,
                                              .number = (uint64_t)plan->first + i,
                                              .order = {plan->series, plan->first + i},
                                              .may_be_stored = may_be_stored};
        if (!round->moves[i].ordinal) continue;
        (void)broker_ordinal_set_remove(&self->waiting, ordinal);
        round->open++;
    }
    return round->open > 0;
}

// Returns whether more entries may wait.
static bool plan_build(struct queue_transfer *self, struct queue_plan *plan) {
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    uint64_t ordinal = 0;
    plan->series = self->series;
    plan->first = self->sequence;
    plan->routing = self->routing;
    plan->count = 0;
    for (unsigned looked = 0; looked < TURN_ENTRIES && plan->count < QUEUE_PLAN_MAX; looked++) {
        ordinal = self->owner->next ? self->owner->next(self->owner)
                                    : broker_ordinal_set_next(&self->waiting, ordinal + 1);
        if (!ordinal) break;
        if (is_unacked(self, ordinal))
            plan->positions[plan->count++] = broker_position_of(spans, ordinal);
        else
            entry_end(self, ordinal, NULL);
    }
    self->sequence += plan->count;
    return ordinal != 0;
}

static void round_begin_later(struct queue_transfer *self) {
    if (!rt_timer_is_armed(&self->feed)) rt_timer_after(&self->feed, 0);
}

static void round_begin_fire(struct rt_timer *timer) {
    struct queue_transfer *self = rt_container_of(timer, struct queue_transfer, feed);
    const struct broker_subscription *subscription = subscription_of(self);
    if (self->round || !(self->waiting.count || self->owner->next) || !subscription) return;
    bool has_more = false;
    struct round *round = RT_NEW(struct round);
    if (!queue_plan_find(subscription->cursor, self->key, &round->plan) ||
        !moves_build(self, round, true)) {
        has_more = plan_build(self, &round->plan);
        (void)moves_build(self, round, false);
    }
    self->round = round;
    if (round->open) return plan_store(self);
    round_end(self, 0);
    if (has_more || self->waiting.count) round_begin_later(self);
}

// EVENTS OF THE MOVER

static bool on_move_prepare(struct queue_mover_owner *events, struct queue_move *move,
                            const struct managed_entry *entry, struct rt_arena *arena,
                            struct queue_move_edit *edit) {
    struct queue_transfer *self = transfer_of(events);
    if (!is_unacked(self, move->ordinal)) return false;
    self->owner->prepare(self->owner, entry, arena, edit);
    return true;
}

static void on_move_done(struct queue_mover_owner *events, struct queue_move *move, rt_err err,
                         const struct client_id *id) {
    struct queue_transfer *self = transfer_of(events);
    uint64_t ordinal = move->ordinal;
    move->ordinal = 0;
    self->round->open--;
    entry_end(self, ordinal, err ? NULL : id);
    if (self->round->open) return;
    round_end(self, 0);
    round_begin_later(self);
}

static void on_reroute(struct queue_mover_owner *events, struct queue_routing routing) {
    struct queue_transfer *self = transfer_of(events);
    self->round->plan.routing = self->routing = routing;
    plan_store(self);
}

// LIFE

struct queue_transfer *queue_transfer_new(struct broker_topic *topic,
                                          const struct queue_transfer_options *options,
                                          struct queue_transfer_owner *owner) {
    const struct queue_mover_options moving = {.target = options->target,
                                               .target_id = options->target_id,
                                               .purpose = options->purpose,
                                               .subscription = options->target_subscription,
                                               .deduplicates = true,
                                               .uses_mark = true};
    struct queue_transfer *self = RT_NEW(struct queue_transfer);
    self->topic = topic;
    self->owner = owner;
    self->subscription = rt_arena_text(&self->texts, options->subscription);
    self->key = rt_arena_text(&self->texts, options->key);
    self->series = (int64_t)(rt_random_u64(rt_loop_random(topic->loop)) >> 1);
    self->events = (struct queue_mover_owner){on_move_prepare, on_move_done, on_reroute};
    self->mover = queue_mover_new(topic, &moving, &self->events);
    rt_timer_init(&self->store_again, topic->loop, store_again_fire, "broker.transfer_store");
    rt_timer_init(&self->feed, topic->loop, round_begin_fire, "broker.transfer");
    return self;
}

void queue_transfer_add(struct queue_transfer *transfer, uint64_t ordinal) {
    (void)broker_ordinal_set_add(&transfer->waiting, ordinal);
    round_begin_later(transfer);
}

void queue_transfer_wake(struct queue_transfer *transfer) {
    round_begin_later(transfer);
}

void queue_transfer_probe_target(struct queue_transfer *transfer) {
    queue_mover_probe_target(transfer->mover);
}

void queue_transfer_close(struct queue_transfer *transfer) {
    const struct round *round = transfer->round;
    unsigned kept = round ? round->plan.count : 0;
    queue_mover_close(transfer->mover);
    while (kept && !(round->moves[kept - 1].ordinal && round->moves[kept - 1].may_be_stored))
        kept--;
    if (round) round_end(transfer, kept);
    if (transfer->storing) transfer->storing->transfer = NULL;
    rt_timer_cancel(&transfer->store_again);
    rt_timer_cancel(&transfer->feed);
    broker_ordinal_set_clear(&transfer->waiting);
    rt_arena_fini(&transfer->texts);
    rt_free(transfer);
}

// QUERIES

uint64_t queue_transfer_count(const struct queue_transfer *transfer) {
    return transfer->waiting.count + (transfer->round ? transfer->round->open : 0);
}

const struct queue_mover *queue_transfer_mover(const struct queue_transfer *transfer) {
    return transfer->mover;
}

const char *queue_transfer_stall_reason(const struct queue_transfer *transfer) {
    uint64_t now_ns = rt_loop_now(transfer->topic->loop);
    if (transfer->unstored_ns && now_ns > transfer->unstored_ns + TIMEOUT_S * RT_NS_PER_S)
        return "the cursor of the subscription cannot be stored";
    return queue_mover_stall_reason(transfer->mover);
}
