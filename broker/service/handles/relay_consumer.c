// The relay of a consumer. Its credits limit the entries that are on their way to the near end.
#include <assert.h>
#include <string.h>

#include "broker/service/handles/relay.h"

// The far loop owns all members except `relay`, `options` and `start`.
struct relay_consumer {
    struct broker_relay relay;
    struct service_consumer_options options;
    struct proto_ml_position start;
    struct service_consumer *consumer;
    uint64_t epoch;
    bool is_abandoned;
    unsigned refs;  // of the consumer, and of each request under way
};

// An order on its way to the far end. Its ids and their words follow it in memory.
struct posted_order {
    struct rt_task task;
    struct service_last_message last;  // all orders use its `request`
    struct relay_consumer *consumer;
    struct broker_relay_order order;
    struct broker_entry_id ids[];
};

static void consumer_unref(struct relay_consumer *self) {
    if (--self->refs == 0) broker_relay_release(&self->relay);
}

// EVENTS OF THE CONSUMER

static void on_consumer_ready(void *context) {
    broker_relay_event_post(broker_relay_event_new(context, RELAY_READY));
}

static void on_closed(void *context, const struct service_closure *closure) {
    broker_relay_event_post(broker_relay_event_closed(context, closure));
}

static void on_deliver(void *context, const struct service_delivery *delivery) {
    struct relay_consumer *self = context;
    struct broker_relay_event *event = broker_relay_event_new(&self->relay, RELAY_DELIVERED);
    event->delivery =
        (struct broker_relay_delivery){.position = delivery->position,
                                       .entry = rt_slice_hold(delivery->entry),
                                       .partition = service_consumer_partition(self->consumer),
                                       .redeliveries = delivery->redeliveries,
                                       .epoch = self->epoch,
                                       .unacked_words = delivery->unacked_words};
    if (delivery->unacked_words) {
        size_t size = delivery->unacked_words * sizeof(delivery->unacked[0]);
        event->delivery.unacked =
            memcpy(rt_arena_alloc(&event->arena, size), delivery->unacked, size);
    }
    broker_relay_event_post(event);
}

static void on_active_consumer_changed(void *context, bool is_active) {
    struct broker_relay_event *event = broker_relay_event_new(context, RELAY_ACTIVATED);
    event->is_active = is_active;
    broker_relay_event_post(event);
}

static void on_end_of_topic(void *context) {
    broker_relay_event_post(broker_relay_event_new(context, RELAY_ENDED));
}

static void on_consumer_released(void *context) {
    consumer_unref(context);
}

// ORDERS

static void on_reply(struct service_request *request, const struct broker_refusal *refusal) {
    struct posted_order *posted = rt_container_of(request, struct posted_order, last.request);
    const struct service_last_message *last = &posted->last;
    bool is_found = posted->order.kind == RELAY_FIND_LAST && !refusal;
    struct broker_relay_event *event = broker_relay_event_new(
        &posted->consumer->relay, is_found ? RELAY_FOUND_LAST : RELAY_ANSWERED);
    if (is_found)
        event->last = (struct broker_relay_last){posted->order.number, last->position, last->acked,
                                                 last->batch_index};
    else
        event->request = posted->order.number;
    if (refusal) broker_relay_event_set_refusal(event, refusal);
    broker_relay_event_post(event);
}

static void on_request_released(struct service_request *request) {
    struct posted_order *posted = rt_container_of(request, struct posted_order, last.request);
    struct relay_consumer *self = posted->consumer;
    rt_free(posted);
    consumer_unref(self);
}

// Returns an error of service_consumer_ack unless the subscription has kept all acknowledgements.
static rt_err acks_apply(struct service_consumer *consumer,
                         const struct broker_relay_order *order) {
    rt_err err = RT_OK;
    for (size_t i = 0; i < order->id_count; i++) {
        rt_err own = RT_OK;
        if (order->ids[i].unacked_words > BROKER_UNACKED_WORDS_MAX)
            own = RT_ETOOBIG;
        else if (order->kind == RELAY_ACK_UP_TO)
            service_consumer_ack_upto(consumer, &order->ids[i]);
        else
            own = service_consumer_ack(consumer, &order->ids[i]);
        if (own) err = own;
    }
    return err;
}

// Starts the order's request. On success the returned refusal has no `why`.
static struct broker_refusal request_start(struct posted_order *posted, bool is_ready) {
    struct relay_consumer *self = posted->consumer;
    if (!is_ready)
        return (struct broker_refusal){BROKER_REASON_NO_CONSUMER, "The consumer was closed"};
    rt_err err = acks_apply(self->consumer, &posted->order);
    if (err)
        return (struct broker_refusal){BROKER_REASON_NOT_ALLOWED,
                                       service_consumer_ack_failure(err)};
    self->refs++;
    if (posted->order.kind == RELAY_UNSUBSCRIBE)
        service_consumer_unsubscribe(self->consumer, false, &posted->last.request);
    else if (posted->order.kind == RELAY_FIND_LAST)
        service_consumer_find_last(self->consumer, &posted->last);
    else
        service_consumer_store_acks(self->consumer, &posted->last.request);
    return (struct broker_refusal){0};
}

static void on_order_arrived(struct rt_task *task) {
    struct posted_order *posted = rt_container_of(task, struct posted_order, task);
    struct relay_consumer *self = posted->consumer;
    const struct broker_relay_order *order = &posted->order;
    bool is_ready = self->consumer && service_consumer_is_ready(self->consumer);
    if (order->kind == RELAY_ACK_AND_STORE || order->kind == RELAY_UNSUBSCRIBE ||
        order->kind == RELAY_FIND_LAST) {
        const struct broker_refusal refusal = request_start(posted, is_ready);
        if (!refusal.why) return;
        on_reply(&posted->last.request, &refusal);
    } else if (is_ready && order->kind == RELAY_ADD_CREDITS) {
        service_consumer_add_credits(self->consumer, (uint32_t)order->number);
    } else if (is_ready && order->kind == RELAY_REDELIVER) {
        if (!order->id_count) self->epoch = order->number;
        service_consumer_redeliver(self->consumer, order->ids, order->id_count);
    } else if (is_ready && order->kind == RELAY_RETURN_LOST) {
        service_consumer_return_lost(self->consumer, order->ids, order->id_count);
    } else if (order->kind == RELAY_ABANDON) {
        self->is_abandoned = true;
    } else if (is_ready) {
        (void)acks_apply(self->consumer, order);  // what is not kept is delivered again
    }
    rt_free(posted);
}

void broker_relay_send_order(struct broker_relay *relay, const struct broker_relay_order *order) {
    size_t word_count = 0;
    assert(!relay->is_detached);
    for (size_t i = 0; i < order->id_count; i++) word_count += order->ids[i].unacked_words;
    struct posted_order *posted =
        rt_alloc_zero(1, sizeof(*posted) + order->id_count * sizeof(posted->ids[0]) +
                             word_count * sizeof(uint64_t));
    uint64_t *words = (uint64_t *)(posted->ids + order->id_count);
    for (size_t i = 0; i < order->id_count; i++) {
        const struct broker_entry_id *id = &order->ids[i];
        posted->ids[i] = *id;
        if (!id->unacked_words) continue;
        posted->ids[i].unacked = memcpy(words, id->unacked, id->unacked_words * sizeof(*words));
        words += id->unacked_words;
    }
    posted->consumer = (struct relay_consumer *)relay;
    posted->order = *order;
    posted->order.ids = posted->ids;
    posted->last.request = (struct service_request){on_reply, on_request_released};
    rt_task_init(&posted->task, on_order_arrived, "service.relay_order");
    rt_post(relay->far->loop, &posted->task);
}

// ATTACHING

static void consumer_attach(struct broker_relay *relay) {
    struct relay_consumer *self = (struct relay_consumer *)relay;
    self->refs = 1;
    self->consumer = service_consumer_attach(relay->far, &self->options);
}

static void consumer_detach(struct broker_relay *relay) {
    const struct relay_consumer *self = (struct relay_consumer *)relay;
    if (self->is_abandoned)
        service_consumer_detach_lost(self->consumer);
    else
        service_consumer_detach(self->consumer);
}

struct broker_relay *broker_relay_consume(struct broker_service *service,
                                          const struct broker_handle_user *user,
                                          const struct service_consumer_options *options,
                                          uint64_t epoch, struct broker_relay_owner *owner) {
    static const struct broker_relay_kind kind = {consumer_attach, consumer_detach};
    static const struct service_consumer_events events = {.ready = on_consumer_ready,
                                                          .refused = broker_relay_post_refusal,
                                                          .closed = on_closed,
                                                          .deliver = on_deliver,
                                                          .released = on_consumer_released,
                                                          .activated = on_active_consumer_changed,
                                                          .ended = on_end_of_topic};
    struct relay_consumer *self = RT_NEW(struct relay_consumer);
    assert(!options->window && !options->range_count);
    self->relay.kind = &kind;
    self->options = *options;
    self->options.events = &events;
    self->options.subscription = rt_arena_copy(&self->relay.arena, options->subscription);
    if (options->start) {
        self->start = *options->start;
        self->options.start = &self->start;
    }
    self->epoch = epoch;
    broker_relay_start(&self->relay, service, user, &self->options.attachment, owner);
    return &self->relay;
}
