#include "broker/listeners/amqp/link/receiver.h"

#include <assert.h>
#include <stdckdint.h>

#include "broker/listeners/amqp/link/link.h"

struct amqp_receiver {
    uint64_t id;
    UT_hash_handle hh;
    struct amqp_link *link;
    const struct amqp_receiver_events *events;
    void *context;
    struct rt_list held;
    uint64_t settled_count;  // of the link, after this receiver's last settlement

    // The consumer's settings, resent to claim it after a move. Their credit is the unused part.
    struct amqp_consume consume;
    struct broker_replay_start former_start;  // in a stream, before the last delivery
    struct amqp_credit unsent_credit;
    struct rt_flush credit_flush;
    struct amqp_request *start, *claim;   // a CONSUME without an answer, or NULL
    bool is_consumer;                     // the queue has accepted it, and has not ended it
    bool is_leaving;                      // the caller has cancelled or closed it
    bool is_closed;

    struct amqp_completion started, cancelled, closed;
    enum amqp_queue_result close_result;
    unsigned refs;  // the caller until the close, and each open request but gets and claims
};

static void claim_request_forget(struct amqp_receiver *receiver) {
    if (receiver->claim) amqp_requests_forget(receiver->link, receiver->claim);
    receiver->claim = NULL;
}

static void receiver_unref(struct amqp_receiver *receiver) {
    const struct amqp_queue_event answer = {.kind = AMQP_EVENT_ANSWER,
                                            .result = receiver->close_result};
    struct amqp_link *link = receiver->link;
    if (--receiver->refs) return;
    claim_request_forget(receiver);
    rt_flush_forget(link->links->server->loop, &receiver->credit_flush);
    HASH_DEL(link->receivers, receiver);
    amqp_link_touch(link);
    amqp_complete(receiver->closed, &answer);
    rt_free(receiver);
}

static struct amqp_request *receiver_request(struct amqp_receiver *receiver,
                                             enum amqp_request_kind kind,
                                             struct amqp_completion completion) {
    const struct amqp_queue_request request = {
        .kind = kind, .consumer = receiver->id, .consume = receiver->consume};
    return amqp_requests_ask(receiver->link, &request, completion);
}

// CREDIT

static int64_t saturated_sum(int64_t a, int64_t b) {
    int64_t sum;
    if (!ckd_add(&sum, a, b)) return sum;
    return b > 0 ? INT64_MAX : INT64_MIN;
}

static void credit_add(struct amqp_credit *credit, struct amqp_credit more) {
    credit->messages = saturated_sum(credit->messages, more.messages);
    credit->bytes = saturated_sum(credit->bytes, more.bytes);
}

static void credit_send(struct rt_flush *flush) {
    struct amqp_receiver *receiver = rt_container_of(flush, struct amqp_receiver, credit_flush);
    const struct amqp_queue_request request = {
        .kind = AMQP_REQUEST_CREDIT, .consumer = receiver->id, .credit = receiver->unsent_credit};
    if (request.credit.messages || request.credit.bytes) amqp_link_send(receiver->link, &request);
    receiver->unsent_credit = (struct amqp_credit){0};
}

void amqp_receiver_credit(struct amqp_receiver *receiver, struct amqp_credit credit) {
    if (receiver->is_leaving || (!receiver->is_consumer && !receiver->start)) return;
    credit_add(&receiver->consume.credit, credit);
    credit_add(&receiver->unsent_credit, credit);
    // Sends a reduction at once, so that a message that the caller releases next does not come back
    // on the old credit.
    if (credit.messages < 0 || credit.bytes < 0) return credit_send(&receiver->credit_flush);
    rt_flush_later(receiver->link->links->server->loop, &receiver->credit_flush);
}

// OPENING AND CONSUMING

struct amqp_receiver *amqp_receiver_open(struct amqp_server *server,
                                         const struct amqp_destination *queue,
                                         const struct amqp_receiver_events *events, void *context) {
    struct amqp_receiver *receiver = RT_NEW(struct amqp_receiver);
    receiver->id = rt_random_between(&server->links->random, 1, INT64_MAX);
    receiver->link = amqp_link_get(server->links, queue->address.id, queue);
    receiver->events = events;
    receiver->context = context;
    receiver->refs = 1;
    rt_list_init(&receiver->held);
    rt_flush_init(&receiver->credit_flush, credit_send, "amqp.link_credit");
    HASH_ADD(hh, receiver->link->receivers, id, sizeof(receiver->id), receiver);
    return receiver;
}

static void on_consume_answered(void *context, uint64_t cookie,
                                const struct amqp_queue_event *answer) {
    struct amqp_receiver *receiver = context;
    (void)cookie;
    receiver->start = NULL;
    receiver->is_consumer = answer->result == AMQP_QUEUE_OK;
    amqp_complete(receiver->started, answer);
    receiver_unref(receiver);
}

void amqp_receiver_consume(struct amqp_receiver *receiver, const struct amqp_consume *consume,
                           struct amqp_completion completion) {
    const struct amqp_completion own = {.done = on_consume_answered, .context = receiver};
    assert(!receiver->start && !receiver->is_consumer && !receiver->is_leaving);
    receiver->consume = *consume;
    receiver->started = completion;
    receiver->refs++;
    receiver->start = receiver_request(receiver, AMQP_REQUEST_CONSUME, own);
}

void amqp_receiver_get(struct amqp_receiver *receiver, struct amqp_completion completion) {
    receiver_request(receiver, AMQP_REQUEST_GET, completion);
}

// DELIVERIES

// Returns whether the delivery is still expected. One may arrive after a get or a cancel was given
// up.
static bool delivery_is_wanted(const struct amqp_receiver *receiver,
                               const struct amqp_queue_event *event) {
    if (!receiver || receiver->is_closed) return false;
    if (event->serial) return amqp_requests_find(receiver->link, event->serial) != NULL;
    return receiver->is_consumer;
}

static void stream_offset_set(struct amqp_receiver *receiver, int64_t offset) {
    receiver->former_start = receiver->consume.stream.start;
    receiver->consume.stream.start = (struct broker_replay_start){BROKER_REPLAY_REACHED, offset};
}

static void delivery_forward(struct amqp_receiver *receiver, const struct amqp_queue_event *event) {
    struct amqp_held *held = rt_alloc(sizeof(*held));
    *held = (struct amqp_held){.id = event->delivery.id,
                               .consumer = receiver->id,
                               .failures = event->delivery.delivery_count};
    rt_list_push_back(&receiver->held, &held->node);
    credit_add(&receiver->consume.credit, (struct amqp_credit){-1, -(int64_t)event->delivery.cost});
    if (receiver->consume.is_of_stream && held->id.low < INT64_MAX)
        stream_offset_set(receiver, held->id.low + 1);
    receiver->events->delivered(receiver->context, held, event);
}

void amqp_receivers_notify(struct amqp_link *link, const struct amqp_queue_event *event) {
    struct amqp_receiver *receiver;
    HASH_FIND(hh, link->receivers, &event->consumer, sizeof(event->consumer), receiver);
    if (event->kind == AMQP_EVENT_ACTIVATED) {
        if (receiver) receiver->consume.was_active = true;
        return;
    }
    if (event->kind == AMQP_EVENT_PLACED) {
        if (receiver) stream_offset_set(receiver, event->delivery.id.low);
        return;
    }
    if (delivery_is_wanted(receiver, event)) {
        delivery_forward(receiver, event);
    } else {
        const struct amqp_held unseen = {
            .id = event->delivery.id, .consumer = event->consumer, .outcome = AMQP_OUTCOME_RELEASE};
        amqp_held_send(link, &unseen, AMQP_REQUEST_SETTLE);
    }
    if (event->serial) amqp_requests_answer(link, event);
}

void amqp_receiver_settle(struct amqp_receiver *receiver, struct amqp_held *held,
                          enum amqp_outcome outcome) {
    assert(held->consumer == receiver->id);
    rt_list_remove(&held->node);
    held->outcome = outcome;
    if (outcome == AMQP_OUTCOME_RELEASE) receiver->consume.stream.start = receiver->former_start;
    amqp_settlements_add(receiver->link, held);
    receiver->settled_count = receiver->link->settled_count;
}

void amqp_receiver_flush(struct amqp_receiver *receiver, struct amqp_completion completion) {
    amqp_settlements_flush(receiver->link, completion);
}

// MOVES AND DELETIONS

static void consumer_mark_lost(struct amqp_receiver *receiver) {
    bool tells = receiver->is_consumer && !receiver->is_leaving;
    receiver->is_consumer = false;
    if (tells) receiver->events->cancelled(receiver->context);
}

static void on_claim_answered(void *context, uint64_t cookie,
                              const struct amqp_queue_event *answer) {
    struct amqp_receiver *receiver = context;
    (void)cookie;
    receiver->claim = NULL;
    // A timeout does not end the consumer: the claim is still in flight, or the next pipe repeats
    // it.
    if (answer->result != AMQP_QUEUE_OK && answer->result != AMQP_QUEUE_FAILED)
        consumer_mark_lost(receiver);
}

// Claims a closing consumer, too, because its end may trigger the queue's auto-delete.
static void receiver_claim(struct amqp_receiver *receiver) {
    const struct amqp_completion own = {.done = on_claim_answered, .context = receiver};
    claim_request_forget(receiver);
    receiver->unsent_credit = (struct amqp_credit){0};
    if (receiver->is_leaving) receiver->consume.credit = (struct amqp_credit){0};
    if (receiver->start) receiver->start->request.consume = receiver->consume;
    if (receiver->is_consumer) {
        receiver->consume.is_claim = true;
        receiver->claim = receiver_request(receiver, AMQP_REQUEST_CONSUME, own);
    }
    rt_list_each (node, &receiver->held) {
        const struct amqp_held *held = rt_container_of(node, struct amqp_held, node);
        amqp_held_send(receiver->link, held, AMQP_REQUEST_CLAIM);
    }
}

struct amqp_held *amqp_receiver_adopt(struct amqp_receiver *receiver, struct amqp_message_id id) {
    struct amqp_held *held = rt_alloc(sizeof(*held));
    *held = (struct amqp_held){.id = id, .consumer = receiver->id};
    rt_list_push_back(&receiver->held, &held->node);
    amqp_held_send(receiver->link, held, AMQP_REQUEST_CLAIM);
    return held;
}

void amqp_receivers_claim(struct amqp_link *link) {
    for (struct amqp_receiver *at = link->receivers; at; at = at->hh.next) receiver_claim(at);
}

void amqp_receivers_cancel(struct amqp_link *link) {
    for (struct amqp_receiver *at = link->receivers; at; at = at->hh.next) consumer_mark_lost(at);
}

// CANCELLING AND CLOSING

static void on_cancel_answered(void *context, uint64_t cookie,
                               const struct amqp_queue_event *answer) {
    struct amqp_receiver *receiver = context;
    (void)cookie;
    receiver->is_consumer = false;
    amqp_complete(receiver->cancelled, answer);
    receiver_unref(receiver);
}

void amqp_receiver_cancel(struct amqp_receiver *receiver, struct amqp_completion completion) {
    const struct amqp_completion own = {.done = on_cancel_answered, .context = receiver};
    assert(!receiver->is_leaving);
    receiver->is_leaving = true;
    receiver->cancelled = completion;
    receiver->refs++;
    receiver_request(receiver, AMQP_REQUEST_CANCEL, own);
}

static void on_close_request_answered(void *context, uint64_t kind,
                                      const struct amqp_queue_event *answer) {
    struct amqp_receiver *receiver = context;
    if (kind == AMQP_REQUEST_CLOSE) receiver->is_consumer = false;
    if (answer->result != AMQP_QUEUE_OK) receiver->close_result = answer->result;
    receiver_unref(receiver);
}

// The CLOSE takes over the caller's reference.
void amqp_receiver_close(struct amqp_receiver *receiver, struct amqp_completion completion) {
    struct amqp_link *link = receiver->link;
    const uint64_t settled_count = link->settled_count;
    assert(!receiver->is_closed);
    receiver->is_closed = receiver->is_leaving = true;
    receiver->closed = completion;
    if (receiver->settled_count > link->confirmed_count) {
        receiver->refs++;
        amqp_receiver_flush(receiver, (struct amqp_completion){on_close_request_answered, receiver,
                                                               AMQP_REQUEST_FLUSH});
    }
    receiver_request(
        receiver, AMQP_REQUEST_CLOSE,
        (struct amqp_completion){on_close_request_answered, receiver, AMQP_REQUEST_CLOSE});
    // Counts a failure for each held message. These counts need a FLUSH after the CLOSE, which also
    // keeps the link open until they are confirmed.
    for (struct rt_list *node; (node = rt_list_pop_front(&receiver->held));)
        amqp_settlements_add_abandoned(link, rt_container_of(node, struct amqp_held, node));
    if (link->settled_count > settled_count)
        amqp_settlements_flush(link, (struct amqp_completion){0});
}
