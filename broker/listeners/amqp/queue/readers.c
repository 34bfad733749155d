#include "broker/listeners/amqp/queue/readers.h"

#include "broker/listeners/amqp/backlog/backlogs.h"
#include "broker/listeners/amqp/core/streams.h"

enum { STEPS_MAX = 64, ROUNDS_MAX = 64 };  // of one consumer at a time; consumers in one turn

static void on_replay_changed(void *context) {
    amqp_queue_consumer_make_due(context);
}

// A consumer whose link was broken begins anew, since deliveries may have been lost.
void amqp_reader_subscribe(struct amqp_queue_consumer *consumer,
                           const struct amqp_queue_request *consume) {
    struct amqp_queue *queue = consumer->attachment->queue;
    amqp_queue_consumer_cancel(consumer);
    consumer->serial = consume->serial;
    consumer->terms = consume->consume;
    consumer->terms.is_exclusive = false;  // RabbitMQ ignores it, too.
    if (!consumer->terms.is_of_stream)     // The request has no start.
        return amqp_asker_answer(amqp_asker_of(consumer->attachment, consume->serial),
                                 AMQP_QUEUE_FAILED);
    consumer->role = AMQP_ROLE_APPLICANT;
    consumer->busy_ns = amqp_queue_now_ns(queue);  // for the messages that it claims
    consumer->replay =
        broker_replay_open(queue->server->service, queue->definition->topic,
                           consumer->terms.stream.start, on_replay_changed, consumer);
    amqp_queue_consumer_make_due(consumer);
}

void amqp_reader_settle(struct amqp_queue_consumer *consumer, struct amqp_message_id id,
                        enum amqp_outcome outcome) {
    if (consumer->lost_count) consumer->lost_count--;
    consumer->busy_ns = amqp_queue_now_ns(consumer->attachment->queue);
    consumer->attachment->queue->totals.acked += outcome == AMQP_OUTCOME_ACK;
    if (outcome != AMQP_OUTCOME_RELEASE || !consumer->replay) return;
    broker_replay_rewind(consumer->replay, id.low);
    amqp_queue_consumer_make_due(consumer);
}

// Admits a new consumer once its start position is known. One that starts at the next message must
// get everything published after the reply, even if the stream moves before its first delivery.
static void new_reader_admit(struct amqp_queue_consumer *consumer) {
    struct broker_replay_start place;
    if (!broker_replay_get_position(consumer->replay, &place)) return;
    const struct amqp_queue_event placed = {
        .kind = AMQP_EVENT_PLACED, .consumer = consumer->id, .delivery.id.low = place.value};
    if (place.origin == BROKER_REPLAY_REACHED)
        amqp_attachment_notify(consumer->attachment, &placed);
    amqp_queue_consumer_decide(consumer);
    amqp_queue_consumer_review(consumer);
}

static void message_deliver(struct amqp_queue *queue, struct amqp_queue_consumer *consumer,
                            const struct amqp_message *stored, int64_t offset, bool may_be_copy) {
    const struct amqp_message *message =
        amqp_stream_message(rt_loop_slabs(queue->server->loop), stored, offset);
    const struct amqp_queue_event event = {.kind = AMQP_EVENT_DELIVERY,
                                           .consumer = consumer->id,
                                           .delivery = {.id.low = offset,
                                                        .message = message,
                                                        .cost = amqp_delivery_cost(message),
                                                        .is_redelivered = may_be_copy}};
    consumer->terms.credit.messages--;
    consumer->terms.credit.bytes -= event.delivery.cost;
    if (!consumer->lost_count++) consumer->busy_ns = amqp_queue_now_ns(queue);
    queue->totals.delivered++;
    queue->totals.redelivered += may_be_copy;
    amqp_attachment_notify(consumer->attachment, &event);
    amqp_message_drop(message);
    amqp_queue_consumer_review(consumer);
}

static void reader_serve(struct amqp_queue *queue, struct amqp_queue_consumer *consumer) {
    if (consumer->role == AMQP_ROLE_APPLICANT) new_reader_admit(consumer);
    for (unsigned i = 0; consumer->has_room; i++) {
        int64_t offset;
        if (i == STEPS_MAX) return amqp_queue_consumer_make_due(consumer);
        const struct broker_backlog_message *source = broker_replay_next(consumer->replay, &offset);
        if (!source) return;
        const struct amqp_message *message =
            amqp_backlogs_convert(queue->server, queue->definition->address.name, source);
        if (amqp_stream_mask_admits(consumer->terms.stream.mask, message))
            message_deliver(queue, consumer, message, offset, source->was_delivered);
        amqp_message_drop(message);
    }
}

void amqp_readers_serve(struct amqp_queue *queue) {
    struct rt_list *due = &queue->consumers.due;
    if (amqp_queue_is_paused(queue)) return;
    for (unsigned i = 0; i < ROUNDS_MAX && !rt_list_is_empty(due); i++) {
        reader_serve(queue,
                     rt_container_of(rt_list_pop_front(due), struct amqp_queue_consumer, due));
        if (rt_account_should_yield(queue->tenant->account, queue->server->loop)) break;
    }
    if (!rt_list_is_empty(due)) amqp_queue_wake(queue);
}
