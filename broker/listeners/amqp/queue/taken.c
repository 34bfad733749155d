#include "broker/listeners/amqp/queue/taken.h"

#include <assert.h>

// With this many requeued messages in memory, no more are requeued behind the backlog.
enum { RETURNED_MAX = 100000 };
enum {
    TAKEN_BYTES = sizeof(struct amqp_taken) + 64,  // with its bucket, and its state in the backlog
    // A queue may always take TAKEN_MIN messages, and up to TAKEN_USUAL while its tenant's memory
    // is tight but not exhausted.
    TAKEN_MIN = 32,
    TAKEN_USUAL = 2000,
    // Polled because the budget for state has no queue of waiters, unlike that for memory in
    // flight.
    ROOM_POLL_MS = 100,
    PREFETCH_IDLE_MS = 1000
};
// A bit in a requeued message's rank that sorts it after the messages requeued to the front.
#define ORDER_AT_END (UINT64_C(1) << 63)

struct fetch {
    struct amqp_backlog_op op;
    struct amqp_queue *queue;
    struct amqp_message_id id;
};

struct amqp_traits amqp_traits_of(const struct amqp_queue *queue,
                                  const struct amqp_backlog_item *item) {
    const struct amqp_message *message = item->message;
    uint8_t priority_max = queue->terms->priority_max;
    return (struct amqp_traits){.id = item->id,
                                .ready_ms = item->ready_ms,
                                .expiration_ms = message->expiration_ms,
                                .size = (uint32_t)message->body.size,
                                .failures = queue->terms->is_quorum ? item->failures : 0,
                                .priority = message->priority < priority_max ? message->priority
                                                                             : priority_max,
                                .is_redelivered = item->was_delivered || item->failures,
                                .may_have_copies = item->was_delivered,
                                .is_judged_elsewhere = item->is_judged_elsewhere};
}

bool amqp_traits_precede(const struct amqp_traits *a, const struct amqp_traits *b) {
    if (a->priority != b->priority) return a->priority > b->priority;
    return a->id.high != b->id.high ? a->id.high < b->id.high : a->id.low < b->id.low;
}

static bool taken_precedes(const struct rt_pqueue_node *a, const struct rt_pqueue_node *b) {
    const struct amqp_taken *x = rt_container_of(a, struct amqp_taken, node);
    const struct amqp_taken *y = rt_container_of(b, struct amqp_taken, node);
    return x->order != y->order ? x->order < y->order : amqp_traits_precede(&x->traits, &y->traits);
}

// THE TABLE

void amqp_taken_init(struct amqp_queue *queue) {
    const struct rt_pqueue empty = {.precedes = taken_precedes};
    queue->taken.returned = queue->taken.prefetched = queue->taken.resting = empty;
    rt_list_init(&queue->taken.unsent);
}

void amqp_taken_fini(struct amqp_queue *queue) {
    struct amqp_taken *taken = queue->taken.by_id;
    HASH_CLEAR(hh, queue->taken.by_id);
    for (enum amqp_pool pool = 0; pool < AMQP_POOLS; pool++)
        amqp_tenant_recharge(queue->tenant, pool, &queue->charged_bytes[pool], 0);
    for (struct amqp_taken *next; taken; taken = next) {
        next = taken->hh.next;
        if (taken->place == AMQP_PLACE_DEAD) rt_free(taken->copies);
        amqp_message_drop(taken->message);
        rt_free(taken);
    }
}

struct amqp_taken *amqp_taken_add(struct amqp_queue *queue, const struct amqp_traits *traits) {
    struct amqp_taken *taken = rt_alloc(sizeof(*taken));
    *taken = (struct amqp_taken){.traits = *traits};
    HASH_ADD(hh, queue->taken.by_id, traits.id, sizeof(traits->id), taken);
    return taken;
}

struct amqp_taken *amqp_taken_find(const struct amqp_queue *queue, struct amqp_message_id id) {
    struct amqp_taken *taken;
    HASH_FIND(hh, queue->taken.by_id, &id, sizeof(id), taken);
    return taken;
}

void amqp_taken_raise_failures(struct amqp_queue *queue, struct amqp_message_id id,
                               uint32_t count) {
    struct amqp_backlog *backlog = queue->backlog;
    struct amqp_taken *taken = amqp_taken_find(queue, id);
    if (!queue->terms->is_quorum) return;
    if (backlog->kind->raise_failures) count = backlog->kind->raise_failures(backlog, id, count);
    if (taken && taken->traits.failures < count) taken->traits.failures = count;
}

// The priority is not known yet. Assumes the highest, so that the message is read before any that
// it may outrank.
struct amqp_taken *amqp_taken_claim(struct amqp_queue *queue, struct amqp_message_id id) {
    if (!queue->backlog->kind->claim(queue->backlog, id)) return NULL;
    const struct amqp_traits traits = {.id = id,
                                       .priority = queue->terms->priority_max,
                                       .is_redelivered = true,
                                       .may_have_copies = true};
    struct amqp_taken *taken = amqp_taken_add(queue, &traits);
    taken->is_unread = true;
    amqp_taken_raise_failures(queue, id, 0);
    return taken;
}

// PLACES

static struct rt_pqueue *heap_of_place(struct amqp_queue *queue, enum amqp_place place) {
    if (place == AMQP_PLACE_RESTING) return &queue->taken.resting;
    if (place == AMQP_PLACE_RETURNED) return &queue->taken.returned;
    return place == AMQP_PLACE_PREFETCHED ? &queue->taken.prefetched : NULL;
}

// Adds the message to the sums of its place if `sign` is 1, and subtracts it if that is -1.
static void place_totals_update(struct amqp_queue *queue, const struct amqp_taken *taken,
                                int sign) {
    uint64_t count = (uint64_t)sign, bytes = count * taken->traits.size;
    switch ((enum amqp_place)taken->place) {
    case AMQP_PLACE_HELD:
        queue->taken.held += count;
        queue->taken.held_bytes += bytes;
        break;
    case AMQP_PLACE_PREFETCHED:
        queue->taken.prefetched_bytes += bytes;
        queue->taken.returned_bytes += bytes;
        break;
    case AMQP_PLACE_RETURNED: queue->taken.returned_bytes += bytes; break;
    case AMQP_PLACE_DEAD:
        queue->taken.dead += count;
        queue->taken.dead_bytes += bytes;
        break;
    case AMQP_PLACE_RESTING:
    case AMQP_PLACE_NONE: break;
    }
}

void amqp_taken_move(struct amqp_queue *queue, struct amqp_taken *taken, enum amqp_place place) {
    struct rt_pqueue *from = heap_of_place(queue, taken->place), *to = heap_of_place(queue, place);
    if (from)
        rt_pqueue_remove(from, &taken->node);
    else if (taken->place != AMQP_PLACE_NONE)
        rt_list_remove(&taken->link);
    if (taken->place == AMQP_PLACE_DEAD) rt_free(taken->copies);
    place_totals_update(queue, taken, -1);
    taken->place = (uint8_t)place;
    place_totals_update(queue, taken, 1);
    if (to) rt_pqueue_add(to, &taken->node);
    if (from != &queue->taken.prefetched && to != &queue->taken.prefetched) return;
    queue->taken.prefetch_ns = amqp_queue_now_ns(queue);
    amqp_tenant_recharge(queue->tenant, AMQP_POOL_FLIGHT, &queue->charged_bytes[AMQP_POOL_FLIGHT],
                         queue->taken.prefetched_bytes);
}

// BODIES

static void fetched_body_keep(struct amqp_queue *queue, struct amqp_taken *taken,
                              const struct amqp_backlog_item *item) {
    assert(!taken->message);
    taken->message = amqp_message_compact(rt_loop_slabs(queue->server->loop), item->message);
    taken->traits.is_judged_elsewhere = item->is_judged_elsewhere;
    if (!taken->is_unread || taken->place == AMQP_PLACE_DEAD) return;
    uint32_t failures = taken->traits.failures;
    amqp_taken_move(queue, taken, AMQP_PLACE_NONE);
    taken->traits = amqp_traits_of(queue, item);
    taken->traits.failures = failures;
    taken->traits.is_redelivered = true;
    taken->is_unread = false;
    amqp_taken_move(queue, taken, AMQP_PLACE_PREFETCHED);
}

static void on_body_fetched(struct amqp_backlog_op *op, rt_err err) {
    struct fetch *fetch = rt_container_of(op, struct fetch, op);
    struct amqp_queue *queue = fetch->queue;
    struct amqp_taken *taken = amqp_taken_find(queue, fetch->id);
    if (taken) {
        taken->is_fetching = false;
        if (err == RT_ENOTFOUND)
            taken->is_missing = true;
        else if (err)
            amqp_queue_end(queue, AMQP_QUEUE_MOVED);
        else if (taken->place == AMQP_PLACE_PREFETCHED ||
                 (taken->place == AMQP_PLACE_DEAD && !taken->is_parking))
            fetched_body_keep(queue, taken, op->item);
    }
    amqp_queue_wake(queue);
    rt_free(fetch);
}

void amqp_taken_fetch(struct amqp_queue *queue, struct amqp_taken *taken) {
    assert(taken->place == AMQP_PLACE_PREFETCHED || taken->place == AMQP_PLACE_DEAD);
    if (taken->message || taken->is_fetching || taken->is_missing) return;
    struct fetch *fetch = rt_alloc(sizeof(*fetch));
    *fetch = (struct fetch){.op.done = on_body_fetched, .queue = queue, .id = taken->traits.id};
    const struct amqp_backlog_item *item =
        queue->backlog->kind->fetch(queue->backlog, fetch->id, &fetch->op);
    taken->is_fetching = !item;
    if (!item) return;
    fetched_body_keep(queue, taken, item);
    rt_free(fetch);
}

void amqp_taken_drop_body(struct amqp_taken *taken) {
    amqp_message_drop(taken->message);
    taken->message = NULL;
}

// MEMORY

bool amqp_taken_have_capacity(struct amqp_queue *queue) {
    const struct rt_budget *state = queue->tenant->budgets[AMQP_POOL_STATE];
    const size_t count = HASH_COUNT(queue->taken.by_id);
    if (count < TAKEN_MIN || !rt_budget_is_tight(state)) return true;
    if (count < TAKEN_USUAL && rt_budget_admits(state, TAKEN_BYTES)) return true;
    amqp_queue_wake_after(queue, ROOM_POLL_MS);
    return false;
}

// Frees prefetched bodies, up to the first one that is still being fetched.
static void prefetched_bodies_free(struct amqp_queue *queue) {
    for (struct amqp_taken *taken;
         (taken = amqp_taken_first(&queue->taken.prefetched)) && taken->message;) {
        amqp_taken_drop_body(taken);
        amqp_taken_move(queue, taken, AMQP_PLACE_RETURNED);
    }
}

void amqp_taken_review(struct amqp_queue *queue) {
    const uint64_t idle_ns = queue->taken.prefetch_ns + PREFETCH_IDLE_MS * RT_NS_PER_MS;
    amqp_tenant_recharge(queue->tenant, AMQP_POOL_STATE, &queue->charged_bytes[AMQP_POOL_STATE],
                         HASH_COUNT(queue->taken.by_id) * (size_t)TAKEN_BYTES);
    if (!queue->taken.prefetched.count) return;
    if (amqp_tenant_is_tight(queue->tenant, AMQP_POOL_FLIGHT) ||
        amqp_queue_is_due_or_arm(queue, idle_ns))
        prefetched_bodies_free(queue);
}

// OUTCOMES

void amqp_taken_ack(struct amqp_queue *queue, struct amqp_taken *taken) {
    assert(queue->state == AMQP_STATE_OPEN);
    queue->backlog->kind->ack(queue->backlog, taken->traits.id);
    amqp_taken_move(queue, taken, AMQP_PLACE_NONE);
    assert(queue->taken.by_id);
    HASH_DEL(queue->taken.by_id, taken);
    amqp_message_drop(taken->message);
    rt_free(taken);
}

static void dead_letter_enqueue(struct amqp_queue *queue, struct amqp_taken *taken,
                                enum amqp_death_reason reason) {
    taken->reason = (uint8_t)reason;
    if (!queue->terms->has_dead_letter_exchange && !amqp_taken_awaits_region(taken) &&
        !amqp_taken_may_park(queue, taken))
        return amqp_taken_ack(queue, taken);
    amqp_taken_move(queue, taken, AMQP_PLACE_DEAD);
    taken->has_died = true;
    taken->copies = NULL;
    rt_list_push_back(&queue->taken.unsent, &taken->link);
    queue->taken.unsent_total++;
}

void amqp_taken_dead_letter(struct amqp_queue *queue, struct amqp_taken *taken,
                            enum amqp_death_reason reason) {
    uint64_t *const totals[] = {[AMQP_DEATH_REJECTED] = &queue->totals.rejected,
                                [AMQP_DEATH_EXPIRED] = &queue->totals.expired,
                                [AMQP_DEATH_MAXLEN] = &queue->totals.overflowed,
                                [AMQP_DEATH_DELIVERY_LIMIT] = &queue->totals.exhausted};
    ++*totals[reason];
    // Only these reasons are stored. The next owner detects the other reasons by itself.
    bool needs_note = reason == AMQP_DEATH_REJECTED ||
                      (reason == AMQP_DEATH_MAXLEN && !taken->traits.is_judged_elsewhere);
    const struct amqp_backlog_death death = {taken->traits.id, reason, taken->traits.size};
    if (needs_note && queue->terms->has_dead_letter_exchange && queue->backlog->kind->note_death)
        queue->backlog->kind->note_death(queue->backlog, death);
    dead_letter_enqueue(queue, taken, reason);
}

static void dead_letter_restore(void *context, struct amqp_backlog_death death) {
    struct amqp_taken *taken = amqp_taken_claim(context, death.id);
    if (!taken) return;
    taken->traits.size = death.size;
    dead_letter_enqueue(context, taken, death.reason);
}

void amqp_taken_restore_dead(struct amqp_queue *queue) {
    if (queue->taken.has_restored || !queue->backlog->kind->visit_deaths) return;
    queue->taken.has_restored = true;
    queue->backlog->kind->visit_deaths(queue->backlog, dead_letter_restore, queue);
}

void amqp_taken_keep_dead(struct amqp_queue *queue) {
    if (queue->backlog->kind->keep_deaths) queue->backlog->kind->keep_deaths(queue->backlog);
}

static uint64_t retry_delay_ms(const struct amqp_queue_terms *terms, enum amqp_outcome outcome,
                               uint32_t failures) {
    unsigned kind = outcome == AMQP_OUTCOME_FAIL ? AMQP_RETRY_FAILED : AMQP_RETRY_RETURNED;
    if (!(terms->retries & kind)) return 0;
    uint64_t max_ms =
        terms->retry_max_ms < AMQP_EXPIRATION_MS_MAX ? terms->retry_max_ms : AMQP_EXPIRATION_MS_MAX;
    return terms->retry_min_ms > max_ms / failures ? max_ms : terms->retry_min_ms * failures;
}

// Whether a requeued message goes to the end of the queue. Without a delivery limit, a message that
// its consumer always refuses would otherwise block the queue.
static bool requeues_to_end(const struct amqp_queue *queue) {
    return queue->terms->delivery_limit == AMQP_NO_LIMIT &&
           queue->taken.returned.count < RETURNED_MAX;
}

// A classic queue puts the message back to its old place. A quorum queue counts the failure, and
// delivers returned messages in the order of their return: before the backlog's ready messages, or
// with `is_to_end` after them.
static void taken_requeue(struct amqp_queue *queue, struct amqp_taken *taken,
                          enum amqp_outcome outcome, bool is_to_end) {
    struct amqp_traits *traits = &taken->traits;
    if (taken->is_missing) return amqp_taken_ack(queue, taken);
    traits->is_redelivered = true;
    if (!queue->terms->is_quorum) return amqp_taken_move(queue, taken, AMQP_PLACE_RETURNED);

    if (traits->failures < INT32_MAX)
        amqp_taken_raise_failures(queue, traits->id, traits->failures + 1);
    if (traits->failures > queue->terms->delivery_limit)
        return amqp_taken_dead_letter(queue, taken, AMQP_DEATH_DELIVERY_LIMIT);
    uint64_t delay_ms = retry_delay_ms(queue->terms, outcome, traits->failures);
    taken->order =
        delay_ms ? amqp_queue_now_ns(queue) / RT_NS_PER_MS + 1 + delay_ms : ++queue->last_number;
    if (is_to_end && !delay_ms) {
        taken->order |= ORDER_AT_END;
        taken->turn = queue->taken.head_total + queue->backlog->kind->counts(queue->backlog).ready;
    }
    amqp_taken_move(queue, taken, delay_ms ? AMQP_PLACE_RESTING : AMQP_PLACE_RETURNED);
}

void amqp_taken_settle(struct amqp_queue *queue, struct amqp_taken *taken,
                       enum amqp_outcome outcome) {
    assert(taken->place == AMQP_PLACE_HELD);
    if (taken->has_died && outcome != AMQP_OUTCOME_ACK)
        return dead_letter_enqueue(queue, taken, taken->reason);
    switch (outcome) {
    case AMQP_OUTCOME_ACK: queue->totals.acked++; return amqp_taken_ack(queue, taken);
    case AMQP_OUTCOME_REQUEUE:
    case AMQP_OUTCOME_FAIL: return taken_requeue(queue, taken, outcome, requeues_to_end(queue));
    case AMQP_OUTCOME_REJECT: return amqp_taken_dead_letter(queue, taken, AMQP_DEATH_REJECTED);
    case AMQP_OUTCOME_RELEASE:
        if (taken->is_missing) return amqp_taken_ack(queue, taken);
        return amqp_taken_move(queue, taken, AMQP_PLACE_RETURNED);
    case AMQP_OUTCOME_COUNT: break;
    }
    rt_panic("a settlement has the unknown outcome %d", (int)outcome);
}

void amqp_taken_abandon(struct amqp_queue *queue, struct amqp_taken *taken) {
    assert(taken->place == AMQP_PLACE_HELD);
    if (taken->has_died) return dead_letter_enqueue(queue, taken, taken->reason);
    taken_requeue(queue, taken, AMQP_OUTCOME_FAIL, false);
}

void amqp_taken_retry_due(struct amqp_queue *queue) {
    struct amqp_taken *taken;
    while ((taken = amqp_taken_first(&queue->taken.resting)) &&
           amqp_queue_is_due_or_arm(queue, taken->order * RT_NS_PER_MS)) {
        amqp_taken_move(queue, taken, AMQP_PLACE_NONE);
        taken->order = ++queue->last_number;
        amqp_taken_move(queue, taken, AMQP_PLACE_RETURNED);
    }
}

void amqp_taken_forget_withdrawn(struct amqp_queue *queue) {
    struct amqp_backlog *backlog = queue->backlog;
    struct amqp_taken *taken, *next;
    if (!backlog->kind->is_taken) return;
    const uint64_t withdrawals = backlog->kind->counts(backlog).withdrawals;
    if (withdrawals <= queue->taken.withdrawals) return;
    queue->taken.withdrawals = withdrawals;
    HASH_ITER (hh, queue->taken.by_id, taken, next) {
        if (taken->place == AMQP_PLACE_DEAD || backlog->kind->is_taken(backlog, taken->traits.id))
            continue;
        if (heap_of_place(queue, taken->place))
            amqp_taken_ack(queue, taken);
        else if (taken->place == AMQP_PLACE_HELD)
            taken->is_missing = true;
    }
}

static uint64_t heap_purge(struct amqp_queue *queue, const struct rt_pqueue *heap) {
    uint64_t count = heap->count;
    while (heap->first) amqp_taken_ack(queue, amqp_taken_first(heap));
    return count;
}

uint64_t amqp_taken_purge(struct amqp_queue *queue) {
    uint64_t count = heap_purge(queue, &queue->taken.prefetched);
    count += heap_purge(queue, &queue->taken.returned);
    return count + heap_purge(queue, &queue->taken.resting);
}
