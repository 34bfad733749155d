#include "broker/listeners/amqp/queue/head.h"

enum { PREFETCHED_MAX = 64, PREFETCHED_BYTES_MAX = 1 << 20 };

static bool requeued_body_prefetch(struct amqp_queue *queue, struct amqp_taken *taken) {
    if (!amqp_queue_may_read(queue)) return false;
    amqp_taken_move(queue, taken, AMQP_PLACE_PREFETCHED);
    amqp_taken_fetch(queue, taken);
    return true;
}

// Fetches the bodies of requeued messages. Waits until half of the fetched ones are used, so that
// the backlog gets its reads in batches.
static void requeued_prefetch_refill(struct amqp_queue *queue) {
    if (queue->taken.prefetched.count > PREFETCHED_MAX / 2) return;
    while (queue->taken.returned.count && queue->taken.prefetched.count < PREFETCHED_MAX &&
           queue->taken.prefetched_bytes < PREFETCHED_BYTES_MAX) {
        if (!requeued_body_prefetch(queue, amqp_taken_first(&queue->taken.returned))) return;
    }
}

static struct amqp_taken *first_requeued_message(struct amqp_queue *queue, bool wants_bodies) {
    const struct rt_pqueue *returned = &queue->taken.returned;
    const struct rt_pqueue *prefetched = &queue->taken.prefetched;
    if (wants_bodies) requeued_prefetch_refill(queue);
    while (returned->count || prefetched->count) {
        bool is_prefetched =
            !returned->count ||
            (prefetched->count && returned->precedes(prefetched->first, returned->first));
        struct amqp_taken *first = amqp_taken_first(is_prefetched ? prefetched : returned);
        bool needs_body = !is_prefetched && (wants_bodies || first->is_unread);
        if (first->is_missing)
            amqp_taken_ack(queue, first);
        else if (!needs_body || !requeued_body_prefetch(queue, first))
            return first;
    }
    return NULL;
}

// Whether this requeued message's body is the only reason that memory is tight. The backlog's first
// message then cannot be read to compare priorities.
static bool body_makes_memory_tight(const struct amqp_queue *queue,
                                    const struct amqp_taken *returned) {
    const struct rt_budget *flight = queue->tenant->budgets[AMQP_POOL_FLIGHT];
    const size_t size = returned && returned->message ? returned->message->body.size : 0;
    return size > AMQP_LARGE_BYTES && rt_budget_is_tight(flight) &&
           !rt_budget_is_tight_without(flight, size);
}

enum amqp_head_state amqp_head_find(struct amqp_queue *queue, bool wants_bodies,
                                    struct amqp_head *head) {
    struct amqp_backlog *backlog = queue->backlog;
    struct amqp_taken *returned = first_requeued_message(queue, wants_bodies);
    if (returned && returned->is_unread) return AMQP_HEAD_UNREAD;
    if (returned && returned->turn > queue->taken.head_total &&
        backlog->kind->counts(backlog).ready)
        returned = NULL;
    bool is_returned_first = returned && queue->terms->is_quorum;

    const struct amqp_backlog_item *item = backlog->kind->peek(backlog);
    if (item && !is_returned_first) {
        *head = (struct amqp_head){.traits = amqp_traits_of(queue, item), .message = item->message};
        if (!returned || amqp_traits_precede(&head->traits, &returned->traits))
            return AMQP_HEAD_FOUND;
    } else if (!is_returned_first && backlog->kind->counts(backlog).ready &&
               !body_makes_memory_tight(queue, returned)) {
        return AMQP_HEAD_UNREAD;
    }
    if (!returned)
        return backlog->kind->counts(backlog).may_have_more ? AMQP_HEAD_UNREAD : AMQP_HEAD_NONE;
    *head = (struct amqp_head){returned->traits, returned, returned->message};
    return AMQP_HEAD_FOUND;
}

bool amqp_head_may_take(struct amqp_queue *queue, const struct amqp_head *head) {
    struct amqp_backlog *backlog = queue->backlog;
    if (head->returned) return true;
    return amqp_taken_have_capacity(queue) &&
           (!backlog->kind->may_take || backlog->kind->may_take(backlog, head->traits.id));
}

struct amqp_taken *amqp_head_take(struct amqp_queue *queue, const struct amqp_head *head) {
    if (head->returned) return head->returned;
    struct amqp_taken *taken = amqp_taken_add(queue, &head->traits);
    taken->message = amqp_message_hold(head->message);
    queue->backlog->kind->take(queue->backlog);
    queue->taken.head_total++;
    return taken;
}
