#include "broker/listeners/amqp/queue/consumers.h"

#include <assert.h>

// THE LINE of consumers is ordered by priority, then round robin. As in RabbitMQ, a consumer
// without capacity leaves the line only when its turn comes. With a single active consumer, the
// line is the order of succession instead.

static bool consumer_precedes(const struct rt_pqueue_node *a, const struct rt_pqueue_node *b) {
    const struct amqp_queue_consumer *x = rt_container_of(a, struct amqp_queue_consumer, node);
    const struct amqp_queue_consumer *y = rt_container_of(b, struct amqp_queue_consumer, node);
    if (x->terms.priority != y->terms.priority) return x->terms.priority > y->terms.priority;
    if (x->is_owed_turn != y->is_owed_turn) return x->is_owed_turn;
    return x->turn < y->turn;
}

static struct amqp_queue_consumer *ready_line_first(const struct amqp_queue *queue) {
    assert(queue->consumers.line.first);
    return rt_container_of(queue->consumers.line.first, struct amqp_queue_consumer, node);
}

static void ready_line_join(struct amqp_queue *queue, struct amqp_queue_consumer *consumer) {
    if (consumer->is_in_line) return;
    consumer->is_in_line = true;
    if (!consumer->is_owed_turn) consumer->turn = ++queue->last_number;
    rt_pqueue_add(&queue->consumers.line, &consumer->node);
}

static void ready_line_leave(struct amqp_queue *queue, struct amqp_queue_consumer *consumer) {
    if (consumer->is_in_line) rt_pqueue_remove(&queue->consumers.line, &consumer->node);
    consumer->is_in_line = false;
}

struct amqp_queue_consumer *amqp_queue_consumers_next(struct amqp_queue *queue) {
    assert(queue->consumers.with_room);
    if (queue->consumers.sole) return queue->consumers.sole;
    struct amqp_queue_consumer *consumer;
    do {
        consumer = ready_line_first(queue);
        ready_line_leave(queue, consumer);
    } while (!consumer->has_room);
    consumer->is_owed_turn = false;
    ready_line_join(queue, consumer);
    return consumer;
}

// Gives a consumer its turn back. Consumers that share a channel's prefetch are each offered all of
// it, and release the deliveries that exceed it. If a released delivery used up a turn, the same
// consumer would always win.
static void consumer_regain_turn(struct amqp_queue *queue, struct amqp_queue_consumer *consumer) {
    if (consumer->role != AMQP_ROLE_SUBSCRIBER || consumer->is_owed_turn ||
        queue->terms->has_single_active_consumer)
        return;
    ready_line_leave(queue, consumer);
    consumer->is_owed_turn = true;
    consumer->turn = ++queue->last_number;
    ready_line_join(queue, consumer);
}

// Only a quorum queue replaces its active consumer by one with a higher priority.
static bool consumer_is_outranked(const struct amqp_queue *queue,
                                  const struct amqp_queue_consumer *consumer) {
    return queue->terms->is_quorum &&
           ready_line_first(queue)->terms.priority > consumer->terms.priority;
}

static bool consumer_has_capacity(const struct amqp_queue *queue,
                                  const struct amqp_queue_consumer *consumer) {
    const struct amqp_consume *terms = &consumer->terms;
    if (consumer->role != AMQP_ROLE_SUBSCRIBER || !consumer->attachment->on_event) return false;
    if (terms->is_claim && !consumer->attachment->has_claimed) return false;
    if (terms->credit.messages <= 0 || terms->credit.bytes <= 0) return false;
    if (terms->prefetch && consumer->held_count + consumer->lost_count >= terms->prefetch)
        return false;
    if (!queue->terms->has_single_active_consumer) return true;
    return consumer == queue->consumers.sole && !consumer_is_outranked(queue, consumer);
}

void amqp_queue_consumer_make_due(struct amqp_queue_consumer *consumer) {
    struct amqp_queue *queue = consumer->attachment->queue;
    if (!rt_list_is_linked(&consumer->due))
        rt_list_push_back(&queue->consumers.due, &consumer->due);
    amqp_queue_wake(queue);
}

static void stream_replay_close(struct amqp_queue_consumer *consumer) {
    if (consumer->replay) broker_replay_close(consumer->replay);
    consumer->replay = NULL;
    rt_list_remove(&consumer->due);
}

static void capacity_update(struct amqp_queue *queue, struct amqp_queue_consumer *consumer) {
    if (consumer->has_room == consumer_has_capacity(queue, consumer)) return;
    consumer->has_room = !consumer->has_room;
    if (!consumer->has_room) {
        queue->consumers.with_room--;
        return;
    }
    if (queue->consumers.with_room++ == 0)
        queue->consumers.room_since_ms = amqp_queue_wall_ms(queue);
    if (consumer->replay) amqp_queue_consumer_make_due(consumer);
    ready_line_join(queue, consumer);
}

// THE TABLE

void amqp_queue_consumers_init(struct amqp_queue *queue) {
    queue->consumers.line.precedes = consumer_precedes;
    rt_list_init(&queue->consumers.applicants);
    rt_list_init(&queue->consumers.due);
}

void amqp_queue_consumers_fini(struct amqp_queue *queue) {
    struct amqp_queue_consumer *consumer = queue->consumers.by_id;
    HASH_CLEAR(hh, queue->consumers.by_id);
    for (struct amqp_queue_consumer *next; consumer; consumer = next) {
        next = consumer->hh.next;
        stream_replay_close(consumer);
        rt_list_remove(&consumer->link);
        rt_free(consumer);
    }
}

struct amqp_queue_consumer *amqp_queue_consumer_find(const struct amqp_queue *queue, uint64_t id) {
    struct amqp_queue_consumer *consumer;
    HASH_FIND(hh, queue->consumers.by_id, &id, sizeof(id), consumer);
    return consumer;
}

struct amqp_queue_consumer *amqp_queue_consumer_add(struct amqp_attachment *attachment,
                                                    uint64_t id) {
    struct amqp_queue_consumer *consumer = RT_NEW(struct amqp_queue_consumer);
    consumer->id = id;
    consumer->attachment = attachment;
    rt_list_init(&consumer->application);
    rt_list_init(&consumer->due);
    rt_list_init(&consumer->held);
    rt_list_init(&consumer->unclaimed);
    rt_list_push_back(&attachment->consumers, &consumer->link);
    HASH_ADD(hh, attachment->queue->consumers.by_id, id, sizeof(id), consumer);
    return consumer;
}

void amqp_queue_consumer_review(struct amqp_queue_consumer *consumer) {
    struct amqp_queue *queue = consumer->attachment->queue;
    capacity_update(queue, consumer);
    if (consumer->role != AMQP_ROLE_HOLDER || consumer->held_count || consumer->open_gets) return;
    assert(queue->consumers.by_id);
    HASH_DEL(queue->consumers.by_id, consumer);
    rt_list_remove(&consumer->link);
    rt_free(consumer);
}

// SUBSCRIBING

static void activation_notify(const struct amqp_queue_consumer *consumer) {
    const struct amqp_queue_event event = {.kind = AMQP_EVENT_ACTIVATED, .consumer = consumer->id};
    amqp_attachment_notify(consumer->attachment, &event);
}

// Elects the single active consumer. An outranked one gets no more messages, but stays active until
// it has settled all that it holds.
static void active_consumer_elect(struct amqp_queue *queue) {
    struct amqp_queue_consumer *former = queue->consumers.sole;
    if (former) capacity_update(queue, former);
    if (former && (former->held_count || !consumer_is_outranked(queue, former))) return;
    queue->consumers.sole = ready_line_first(queue);
    activation_notify(queue->consumers.sole);
    capacity_update(queue, queue->consumers.sole);
}

static bool exclusive_use_forbids(const struct amqp_queue *queue,
                                  const struct amqp_consume *terms) {
    if (queue->terms->has_single_active_consumer) return terms->is_exclusive;
    return queue->consumers.sole || (terms->is_exclusive && queue->consumers.count);
}

static void consume_request_answer(struct amqp_queue_consumer *consumer,
                                   enum amqp_queue_result result) {
    rt_list_remove(&consumer->application);
    consumer->role = result == AMQP_QUEUE_OK ? AMQP_ROLE_SUBSCRIBER : AMQP_ROLE_HOLDER;
    amqp_asker_answer(amqp_asker_of(consumer->attachment, consumer->serial), result);
}

void amqp_queue_consumer_decide(struct amqp_queue_consumer *consumer) {
    struct amqp_queue *queue = consumer->attachment->queue;
    const struct amqp_consume *terms = &consumer->terms;
    if (exclusive_use_forbids(queue, terms))
        return consume_request_answer(consumer, AMQP_QUEUE_EXCLUSIVE_USE);
    consume_request_answer(consumer, AMQP_QUEUE_OK);
    queue->consumers.count++;
    queue->consumers.has_had_one = true;
    ready_line_join(queue, consumer);

    // An outranked consumer also reports `was_active`, so during the grace time priority breaks the
    // tie.
    struct amqp_queue_consumer *rival = queue->consumers.sole;
    bool is_active = queue->terms->has_single_active_consumer && terms->was_active &&
                     (!rival || (queue->grace.end_ns && terms->priority > rival->terms.priority));
    if (terms->is_exclusive || is_active) queue->consumers.sole = consumer;
    if (rival) capacity_update(queue, rival);
}

void amqp_queue_consumers_admit(struct amqp_queue *queue) {
    if (queue->grace.end_ns || queue->deletion) return;
    rt_list_each_safe (node, &queue->consumers.applicants) {
        struct amqp_queue_consumer *consumer =
            rt_container_of(node, struct amqp_queue_consumer, application);
        amqp_queue_consumer_decide(consumer);
        amqp_queue_consumer_review(consumer);
    }
    if (queue->terms->has_single_active_consumer && queue->consumers.count)
        active_consumer_elect(queue);
}

void amqp_queue_consumer_subscribe(struct amqp_queue_consumer *consumer,
                                   const struct amqp_queue_request *consume) {
    struct amqp_queue *queue = consumer->attachment->queue;
    bool is_single = queue->terms->has_single_active_consumer;
    consumer->serial = consume->serial;
    if (consumer->role == AMQP_ROLE_SUBSCRIBER) {  // Its link was broken.
        consumer->terms.credit = consume->consume.credit;
        consumer->terms.is_claim = consume->consume.is_claim;
        consume_request_answer(consumer, AMQP_QUEUE_OK);
        if (is_single && consumer == queue->consumers.sole) activation_notify(consumer);
        return;
    }
    consumer->terms = consume->consume;
    if (queue->terms->is_quorum) consumer->terms.is_exclusive = false;  // RabbitMQ ignores it, too.
    if (consumer->terms.is_claim || (!queue->grace.end_ns && !queue->deletion))
        return amqp_queue_consumer_decide(consumer);
    consumer->role = AMQP_ROLE_APPLICANT;
    rt_list_remove(&consumer->application);
    rt_list_push_back(&queue->consumers.applicants, &consumer->application);
}

void amqp_queue_consumer_cancel(struct amqp_queue_consumer *consumer) {
    struct amqp_queue *queue = consumer->attachment->queue;
    if (consumer->role == AMQP_ROLE_APPLICANT) {
        consume_request_answer(consumer, AMQP_QUEUE_OK);
    } else if (consumer->role == AMQP_ROLE_SUBSCRIBER) {
        ready_line_leave(queue, consumer);
        if (queue->consumers.sole == consumer) queue->consumers.sole = NULL;
        queue->consumers.count--;
        queue->used_ns = amqp_queue_now_ns(queue);
    }
    consumer->role = AMQP_ROLE_HOLDER;
    stream_replay_close(consumer);
}

// HELD MESSAGES

void amqp_queue_consumer_hold(struct amqp_queue_consumer *consumer, struct amqp_taken *taken) {
    if (taken->place == AMQP_PLACE_HELD) taken->holder->held_count--;
    amqp_taken_move(consumer->attachment->queue, taken, AMQP_PLACE_HELD);
    amqp_taken_drop_body(taken);
    taken->holder = consumer;
    taken->awaits_claim = false;
    taken->turn = 0;
    rt_list_push_back(&consumer->held, &taken->link);
    if (!consumer->held_count++) consumer->busy_ns = amqp_queue_now_ns(consumer->attachment->queue);
}

static void held_message_settle(struct amqp_taken *taken, enum amqp_outcome outcome) {
    taken->holder->held_count--;
    taken->holder->busy_ns = amqp_queue_now_ns(taken->holder->attachment->queue);
    amqp_taken_settle(taken->holder->attachment->queue, taken, outcome);
}

void amqp_queue_consumer_settle(struct amqp_queue_consumer *consumer, struct amqp_message_id id,
                                enum amqp_outcome outcome) {
    struct amqp_taken *taken = amqp_taken_find(consumer->attachment->queue, id);
    if (outcome == AMQP_OUTCOME_RELEASE)
        consumer_regain_turn(consumer->attachment->queue, consumer);
    if (taken && taken->place == AMQP_PLACE_HELD && taken->holder == consumer)
        held_message_settle(taken, outcome);
    else if (consumer->lost_count)
        consumer->lost_count--;
}

// Marks unclaimed messages as redelivered, since the link may have lost either the delivery or the
// requeue.
void amqp_queue_consumer_release_unclaimed(struct amqp_queue_consumer *consumer) {
    rt_list_each_safe (node, &consumer->unclaimed) {
        struct amqp_taken *taken = rt_container_of(node, struct amqp_taken, link);
        taken->traits.is_redelivered = true;
        held_message_settle(taken, AMQP_OUTCOME_RELEASE);
    }
}

void amqp_queue_consumer_close(struct amqp_queue_consumer *consumer) {
    amqp_queue_consumer_cancel(consumer);
    amqp_queue_consumer_release_unclaimed(consumer);
    rt_list_each_safe (node, &consumer->held) {
        consumer->held_count--;
        amqp_taken_abandon(consumer->attachment->queue,
                           rt_container_of(node, struct amqp_taken, link));
    }
    consumer->open_gets = 0;
}
