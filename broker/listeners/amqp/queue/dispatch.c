#include "broker/listeners/amqp/queue/dispatch.h"

#include "broker/listeners/amqp/queue/consumers.h"
#include "broker/listeners/amqp/queue/dead_letters.h"
#include "broker/listeners/amqp/queue/head.h"
#include "broker/listeners/amqp/queue/inquiries.h"

enum {
    STEPS_MAX = 1024,  // in one turn
    STEPS_UNTIMED = 64,
    REST_MS = 10000,
    DEAD_MAX = 100000  // With so many dead letters waiting, no more messages die at the head.
};

enum step { STEP_DONE, STEP_CALM, STEP_BLOCKED, STEP_READING };

// DEATHS

static uint64_t expiry_ms_of(const struct amqp_queue *queue, const struct amqp_traits *traits) {
    uint64_t ttl_ms = queue->terms->message_ttl_ms;
    if (traits->expiration_ms < ttl_ms) ttl_ms = traits->expiration_ms;
    if (ttl_ms >= AMQP_NEVER - traits->ready_ms) return AMQP_NEVER;
    // Adds 1 ms: the publish time was rounded down, and a message must not expire early.
    return traits->ready_ms + (ttl_ms ? ttl_ms + 1 : 0);
}

// Whether the head was never requeued, and some consumer has had capacity ever since `time_ms`.
static bool had_ready_consumer_since(const struct amqp_queue *queue, const struct amqp_head *head,
                                     uint64_t time_ms) {
    return !head->returned && queue->consumers.with_room &&
           queue->consumers.room_since_ms <= time_ms;
}

static bool head_has_expired(const struct amqp_queue *queue, const struct amqp_head *head,
                             uint64_t now_ms) {
    uint64_t expiry_ms = expiry_ms_of(queue, &head->traits);
    if (expiry_ms > now_ms) return false;
    // Allows time for storing and reading, so a message with TTL 0 can reach a waiting consumer.
    uint64_t allowance_ms = (uint64_t)queue->server->settings->ttl_allowance_ms;
    return now_ms - expiry_ms > allowance_ms || !had_ready_consumer_since(queue, head, expiry_ms);
}

static bool queue_may_drop(const struct amqp_queue *queue) {
    return queue->terms->overflow == AMQP_OVERFLOW_DROP_HEAD && queue->taken.dead < DEAD_MAX;
}

// Whether the queue seems to exceed its length limit. Unlike queue_exceeds_limit, this also counts
// entries that may turn out to hold no ready message.
static bool queue_seems_too_long(const struct amqp_queue *queue) {
    return queue->terms->length_max != AMQP_NO_LIMIT && queue_may_drop(queue) &&
           amqp_queue_counts(queue).ready > queue->terms->length_max;
}

// Whether the head is dropped if the queue exceeds a limit.
static bool head_may_overflow(const struct amqp_queue *queue, const struct amqp_head *head) {
    const struct amqp_queue_terms *terms = queue->terms;
    if (terms->length_max == AMQP_NO_LIMIT && terms->bytes_max == AMQP_NO_LIMIT) return false;
    if (!queue_may_drop(queue)) return false;
    if (had_ready_consumer_since(queue, head, head->traits.ready_ms)) return false;
    return !(head->returned && terms->is_quorum && queue->consumers.with_room);
}

static bool queue_exceeds_limit(const struct amqp_queue *queue) {
    const struct amqp_backlog_counts counts = amqp_queue_counts(queue);
    return counts.ready - counts.unsure > queue->terms->length_max ||
           counts.ready_bytes > queue->terms->bytes_max;
}

// Takes the head as a dead message. Messages die only as fast as their dead-letter copies are
// stored, unless a client waits for a later message.
static enum step head_dead_letter(struct amqp_queue *queue, const struct amqp_head *head,
                                  enum amqp_death_reason reason) {
    bool has_room = amqp_dead_letters_have_capacity(queue);
    bool is_in_the_way = queue->consumers.with_room || !rt_list_is_empty(&queue->gets);
    if (queue->taken.dead >= DEAD_MAX || (!has_room && !is_in_the_way)) return STEP_BLOCKED;
    if (!amqp_head_may_take(queue, head)) return STEP_READING;
    struct amqp_taken *taken = amqp_head_take(queue, head);
    if (!has_room) amqp_taken_drop_body(taken);
    amqp_taken_dead_letter(queue, taken, reason);
    amqp_dead_letters_send(queue);
    return STEP_DONE;
}

// After a get, expires the messages now at the head, so that the get's reply does not count them.
static void head_messages_expire(struct amqp_queue *queue) {
    uint64_t now_ms = amqp_queue_wall_ms(queue);
    struct amqp_head head;
    for (unsigned i = 0; i < STEPS_MAX; i++) {
        if (amqp_head_find(queue, false, &head) != AMQP_HEAD_FOUND) return;
        if (!head_has_expired(queue, &head, now_ms)) return;
        if (head_dead_letter(queue, &head, AMQP_DEATH_EXPIRED) != STEP_DONE) return;
    }
}

// DELIVERIES

static void head_deliver(struct amqp_queue *queue, const struct amqp_head *head,
                         struct amqp_queue_consumer *consumer, const struct amqp_inquiry *get) {
    struct amqp_taken *taken = amqp_head_take(queue, head);
    const struct amqp_message *message = taken->message;
    struct amqp_queue_event event = {.kind = AMQP_EVENT_DELIVERY,
                                     .consumer = consumer->id,
                                     .delivery = {.id = head->traits.id,
                                                  .message = message,
                                                  .cost = amqp_delivery_cost(message),
                                                  .delivery_count = head->traits.failures,
                                                  .is_redelivered = head->traits.is_redelivered}};
    amqp_taken_move(queue, taken, AMQP_PLACE_NONE);
    if (get) {
        head_messages_expire(queue);
        event.serial = get->asker.serial;
        const struct amqp_backlog_counts counts = amqp_queue_counts(queue);
        event.messages = amqp_count_for_client(amqp_ready_to_show(&counts));
        consumer->open_gets--;
        queue->totals.gotten++;
    } else {
        consumer->terms.credit.messages--;
        consumer->terms.credit.bytes -= event.delivery.cost;
        queue->totals.delivered++;
    }
    amqp_queue_count_load(queue, message->body.size);
    queue->totals.redelivered += head->traits.is_redelivered;
    amqp_attachment_notify(consumer->attachment, &event);
    amqp_queue_consumer_hold(consumer, taken);
    amqp_queue_consumer_review(consumer);
}

// Returns NULL if the get's channel has closed.
static struct amqp_queue_consumer *get_consumer_find(const struct amqp_inquiry *get) {
    struct amqp_queue_consumer *consumer =
        amqp_queue_consumer_find(get->queue, get->request.consumer);
    bool is_open = consumer && consumer->open_gets && consumer->attachment == get->asker.attachment;
    return is_open ? consumer : NULL;
}

// Serves a get. `head` is NULL if the queue is empty. The get's link may have broken.
static void get_serve(struct amqp_queue *queue, struct amqp_inquiry *get,
                      const struct amqp_head *head) {
    struct amqp_queue_consumer *consumer = get_consumer_find(get);
    if (consumer && head && consumer->attachment->on_event) {
        head_deliver(queue, head, consumer, get);
        return amqp_inquiry_forget(get);
    }
    if (consumer) {
        consumer->open_gets--;
        amqp_queue_consumer_review(consumer);
    }
    amqp_inquiry_answer(get, (struct amqp_queue_event){.result = AMQP_QUEUE_EMPTY});
}

static bool may_keep_head(const struct amqp_queue *queue, const struct amqp_head *head) {
    const struct rt_budget *flight = queue->tenant->budgets[AMQP_POOL_FLIGHT];
    if (queue->consumers.count) return !rt_budget_is_tight(flight);
    bool is_polled =
        queue->totals.gotten && amqp_queue_now_ns(queue) - queue->used_ns < RT_NS_PER_S;
    return !rt_budget_is_scarce(flight) && (is_polled || head->traits.size <= AMQP_LARGE_BYTES);
}

// Handles a head that was read only to check its expiry. If it takes too much memory, it is
// released and not read again for a while.
static enum step head_leave_queued(struct amqp_queue *queue, const struct amqp_head *head,
                                   uint64_t now_ms) {
    const uint64_t expiry_ms = expiry_ms_of(queue, &head->traits);
    if (expiry_ms != AMQP_NEVER) amqp_queue_wake_after(queue, expiry_ms - now_ms);
    if (queue_seems_too_long(queue) && amqp_queue_counts(queue).unsure) return STEP_READING;
    if (may_keep_head(queue, head)) return STEP_CALM;
    const uint64_t rest_ms = expiry_ms - now_ms < REST_MS ? expiry_ms - now_ms : REST_MS;
    queue->rest_end_ns = amqp_queue_now_ns(queue) + rest_ms * RT_NS_PER_MS;
    queue->backlog->kind->release(queue->backlog);
    return STEP_CALM;
}

static bool is_dispatch_resting(struct amqp_queue *queue) {
    const struct amqp_backlog_counts counts = amqp_queue_counts(queue);
    return counts.ready <= queue->terms->length_max &&
           counts.ready_bytes <= queue->terms->bytes_max &&
           !amqp_queue_is_due_or_arm(queue, queue->rest_end_ns);
}

static enum step dispatch_step(struct amqp_queue *queue, uint64_t now_ms) {
    struct amqp_inquiry *get = rt_list_is_empty(&queue->gets)
                                   ? NULL
                                   : rt_container_of(queue->gets.next, struct amqp_inquiry, link);
    bool is_wanted = get || queue->consumers.with_room;
    if (queue->rest_end_ns && !is_wanted && is_dispatch_resting(queue)) return STEP_CALM;
    queue->rest_end_ns = 0;
    struct amqp_head head;
    enum amqp_head_state state = amqp_head_find(queue, is_wanted, &head);
    if (state == AMQP_HEAD_UNREAD) return STEP_READING;
    if (state == AMQP_HEAD_NONE) {
        if (!get) return STEP_CALM;
        get_serve(queue, get, NULL);
        return STEP_DONE;
    }

    if (head.traits.failures > queue->terms->delivery_limit)
        return head_dead_letter(queue, &head, AMQP_DEATH_DELIVERY_LIMIT);
    if (head_has_expired(queue, &head, now_ms))
        return head_dead_letter(queue, &head, AMQP_DEATH_EXPIRED);
    const bool may_overflow = head_may_overflow(queue, &head);
    if (may_overflow && queue_exceeds_limit(queue))
        return head_dead_letter(queue, &head, AMQP_DEATH_MAXLEN);
    if (!is_wanted) return head_leave_queued(queue, &head, now_ms);

    if (get && amqp_inquiry_awaits_count(get)) {
        if (!queue->consumers.with_room) return STEP_READING;
        get = NULL;
    }
    if (may_overflow && amqp_queue_awaits_count(queue) && !amqp_queue_counts(queue).is_estimate)
        return STEP_READING;
    if (!head.message || !amqp_head_may_take(queue, &head)) return STEP_READING;
    if (get && (!queue->consumers.with_room || get->deadline_ns <= amqp_queue_now_ns(queue)))
        get_serve(queue, get, &head);
    else
        head_deliver(queue, &head, amqp_queue_consumers_next(queue), NULL);
    return STEP_DONE;
}

bool amqp_queue_dispatch(struct amqp_queue *queue) {
    queue->drops_after_read = false;
    // After an orderly move the queue is not calm yet: claims will change the counts in a moment.
    if (queue->grace.end_ns) return queue->grace.missing > queue->grace.noted.holders;
    if (amqp_queue_is_paused(queue)) return !queue->is_purging;
    uint64_t now_ms = amqp_queue_wall_ms(queue);
    for (unsigned i = 0; i < STEPS_MAX; i++) {
        enum step step = dispatch_step(queue, now_ms);
        if (step == STEP_READING) queue->drops_after_read = queue_seems_too_long(queue);
        if (step != STEP_DONE) return step == STEP_CALM;
        if ((i + 1) % STEPS_UNTIMED == 0 &&
            rt_account_should_yield(queue->tenant->account, queue->server->loop))
            break;
    }
    amqp_queue_wake(queue);
    return false;
}
