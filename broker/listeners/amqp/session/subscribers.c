#include "broker/listeners/amqp/session/subscribers.h"

#include <assert.h>

#include "broker/listeners/amqp/core/streams.h"
#include "broker/listeners/amqp/session/permits.h"

enum {
    WINDOW_BYTES = 512 << 10,  // on their way to one consumer
    SUBSCRIBER_BYTES = 1024,   // with its receiver and its state at the queue
    UNSETTLED_BYTES = 128,     // for the tag and the link's record of a delivery
    IDLE_GETTERS_MAX = 16
};
#define UNLIMITED_CREDIT (INT64_C(1) << 60)
#define TIMEOUT_MS_MAX (UINT64_C(1) << 40)

// ENDING

void amqp_subscriber_unref(struct amqp_subscriber *subscriber) {
    if (--subscriber->refs) return;
    subscriber->channel->closing_subscribers--;
    amqp_channel_wake(subscriber->channel);
    broker_principal_release(&subscriber->channel->conn->principal,
                             SUBSCRIBER_BYTES + subscriber->arguments.size);
    rt_free(subscriber->queue);
    rt_free(subscriber);
}

static void on_receiver_closed(void *context, uint64_t cookie,
                               const struct amqp_queue_event *answer) {
    (void)cookie;
    (void)answer;  // A queue that was not reached requeues the messages by itself.
    amqp_subscriber_unref(context);
}

static void subscriber_unlist(struct amqp_subscriber *subscriber) {
    struct amqp_channel *channel = subscriber->channel;
    if (!subscriber->is_listed) return;
    subscriber->is_listed = false;
    if (subscriber->is_getter) {
        HASH_DEL(channel->getters, subscriber);
        return;
    }
    HASH_DEL(channel->consumers, subscriber);
    channel->conn->consumers--;
    amqp_count(channel->conn->server, AMQP_STATISTIC_CONSUMERS, -1);
}

static void subscriber_close(struct amqp_subscriber *subscriber) {
    struct amqp_channel *channel = subscriber->channel;
    subscriber_unlist(subscriber);
    rt_list_remove(&subscriber->link);
    broker_grant_end(&subscriber->grant);
    channel->closing_subscribers++;
    amqp_tenant_release(channel->conn->tenant, AMQP_POOL_STATE,
                        subscriber->unsettled * UNSETTLED_BYTES);
    if (!subscriber->queue) {
        amqp_reply_box_close(channel->reply_box);
        channel->reply_box = NULL;
        return amqp_subscriber_unref(subscriber);
    }
    amqp_receiver_close(subscriber->receiver, (struct amqp_completion){.done = on_receiver_closed,
                                                                       .context = subscriber});
    subscriber->receiver = NULL;
}

void amqp_subscriber_close_if_idle(struct amqp_subscriber *subscriber) {
    if (subscriber->unsettled || !rt_list_is_linked(&subscriber->link)) return;
    bool is_surplus =
        subscriber->is_getter && HASH_COUNT(subscriber->channel->getters) > IDLE_GETTERS_MAX;
    if (!subscriber->is_listed || is_surplus) subscriber_close(subscriber);
}

void amqp_subscriber_retire(struct amqp_subscriber *subscriber) {
    subscriber_unlist(subscriber);
    amqp_subscriber_close_if_idle(subscriber);
}

// Withdraws all credit first, or one consumer's requeued messages would be delivered to the next.
void amqp_subscribers_close(struct amqp_channel *channel) {
    for (struct amqp_subscriber *at = channel->consumers; at; at = at->hh.next) {
        if (!at->queue) continue;
        amqp_receiver_credit(at->receiver, (struct amqp_credit){.messages = -at->credit.messages});
        channel->has_left_auto_delete |= at->queue->is_auto_delete;
    }
    rt_list_each_safe (node, &channel->subscribers)
        subscriber_close(rt_container_of(node, struct amqp_subscriber, link));
    amqp_tags_fini(&channel->tags);
    channel->prefetched = 0;
}

static void on_cancelled_by_queue(void *context) {
    struct amqp_subscriber *subscriber = context;
    struct amqp_channel *channel = subscriber->channel;
    if (channel->conn->takes_cancels && amqp_channel_is_open(channel))
        amqp_output_method(
            channel->conn, channel->number,
            AMQP_METHOD(PROTO_AMQP_BASIC_CANCEL, .consumer_tag = subscriber->tag, .nowait = true));
    amqp_subscriber_retire(subscriber);
}

// CREDIT. The queue enforces a consumer's own prefetch. Under a channel-wide limit every consumer
// is offered all the free capacity, and excess deliveries are given back. As in RabbitMQ, a
// consumer without acknowledgements uses no capacity, but waits while there is none.

static bool channel_accepts_messages(const struct amqp_channel *channel) {
    return amqp_channel_is_open(channel) && rt_conn_is_open(&channel->conn->net.stream);
}

static int64_t consumer_capacity(const struct amqp_subscriber *subscriber) {
    const struct amqp_channel *channel = subscriber->channel;
    size_t limit = channel->use.global_prefetch;
    if (subscriber->is_recalling || subscriber->awaits_memory ||
        channel->conn->state != AMQP_CONN_OPEN)
        return 0;
    if (!channel_accepts_messages(channel) || amqp_output_overflows(channel->conn)) return 0;
    if (!limit || !subscriber->queue) return UNLIMITED_CREDIT;  // a direct reply cannot wait
    if (limit <= channel->prefetched) return 0;
    return subscriber->no_ack ? UNLIMITED_CREDIT : (int64_t)(limit - channel->prefetched);
}

struct amqp_credit amqp_subscriber_take_credit(struct amqp_subscriber *subscriber) {
    struct amqp_credit *given = &subscriber->credit, more = {0};
    int64_t room = consumer_capacity(subscriber);
    if (room != UNLIMITED_CREDIT || given->messages < UNLIMITED_CREDIT / 2)
        more.messages = room - given->messages;
    if (given->bytes <= WINDOW_BYTES / 2 &&
        !rt_conn_is_full(&subscriber->channel->conn->net.stream))
        more.bytes = WINDOW_BYTES - given->bytes;
    given->messages += more.messages;
    given->bytes += more.bytes;
    return more;
}

static void credit_give(struct amqp_subscriber *subscriber) {
    if (subscriber->is_getter || !subscriber->is_listed || !subscriber->receiver) return;
    const struct amqp_credit more = amqp_subscriber_take_credit(subscriber);
    if (more.messages || more.bytes) amqp_receiver_credit(subscriber->receiver, more);
}

void amqp_subscribers_give_credit(struct amqp_channel *channel) {
    channel->needs_credit = false;
    rt_list_each (node, &channel->subscribers)
        credit_give(rt_container_of(node, struct amqp_subscriber, link));
}

static void credit_refresh_request(struct amqp_channel *channel) {
    if (!channel->use.global_prefetch) return;
    channel->needs_credit = true;
    amqp_channel_wake(channel);
}

static void on_credit_recalled(void *context, uint64_t cookie,
                               const struct amqp_queue_event *answer) {
    struct amqp_subscriber *subscriber = context;
    (void)cookie;
    (void)answer;
    subscriber->is_recalling = false;
    credit_give(subscriber);
    amqp_subscriber_unref(subscriber);
}

// Keeps deliveries in flight from overtaking a message that is given back. A STATS request serves
// as a barrier, since its reply arrives after them.
static void recall_begin(struct amqp_subscriber *subscriber) {
    const struct amqp_destination queue = amqp_destination_of(subscriber->queue);
    subscriber->is_recalling = true;
    subscriber->refs++;
    credit_give(subscriber);
    amqp_link_ask(subscriber->channel->conn->server, &queue,
                  &(struct amqp_queue_request){.kind = AMQP_REQUEST_STATS},
                  (struct amqp_completion){.done = on_credit_recalled, .context = subscriber});
}

// DELIVERIES

static void on_memory_available(struct rt_account_wait *wait) {
    struct amqp_conn *conn = rt_container_of(wait, struct amqp_conn, memory_wait);
    conn->memory_turn = conn->tenant->oversized_deliveries + 1;
    for (struct amqp_channel *channel = conn->channels; channel; channel = channel->hh.next) {
        for (struct amqp_subscriber *at = channel->consumers; at; at = at->hh.next)
            at->awaits_memory = false;
        channel->needs_credit = true;
        amqp_channel_wake(channel);
    }
}

// Whether there is memory to copy a message into the output; many connections may do so at once.
// The message itself is not counted, since it may be what makes memory tight. It may never fit
// together with its stored entry, so one connection that has already waited delivers regardless.
static bool output_has_memory(struct amqp_subscriber *subscriber, size_t size) {
    struct amqp_conn *conn = subscriber->channel->conn;
    const struct rt_budget *flight = conn->tenant->budgets[AMQP_POOL_FLIGHT];
    if (size <= AMQP_LARGE_BYTES) return true;
    const bool has_turn = conn->memory_turn > conn->tenant->oversized_deliveries;
    conn->memory_turn = 0;
    if (!rt_budget_is_tight_without(flight, size)) return true;
    if (has_turn) {
        conn->tenant->oversized_deliveries++;
        return true;
    }
    subscriber->awaits_memory = true;
    rt_account_await_memory(conn->tenant->account, conn->server->loop, &conn->memory_wait,
                            on_memory_available);
    return false;
}

static void delivery_write(struct amqp_subscriber *subscriber, const struct amqp_delivery *delivery,
                           uint32_t remaining) {
    struct amqp_channel *channel = subscriber->channel;
    struct amqp_sessions *sessions = channel->conn->sessions;
    const struct proto_amqp_method method = {.id = subscriber->is_getter ? PROTO_AMQP_BASIC_GET_OK
                                                                         : PROTO_AMQP_BASIC_DELIVER,
                                             .consumer_tag = subscriber->tag,
                                             .delivery_tag = ++channel->use.delivery_tag,
                                             .redelivered = delivery->is_redelivered,
                                             .exchange = delivery->message->exchange,
                                             .routing_key = delivery->message->routing_key,
                                             .message_count = remaining};
    amqp_output_message(channel, &method, delivery->message, delivery->delivery_count);
    if (!sessions->sent++) rt_flush_later(sessions->server->loop, &sessions->tally);
}

static void unacked_delivery_add(struct amqp_subscriber *subscriber, struct amqp_held *held) {
    struct amqp_channel *channel = subscriber->channel;
    uint64_t deadline_ns = subscriber->timeout_ms ? amqp_conn_now(channel->conn) +
                                                        subscriber->timeout_ms * RT_NS_PER_MS
                                                  : AMQP_NEVER;
    amqp_tags_add(&channel->tags,
                  (struct amqp_unacked){channel->use.delivery_tag, deadline_ns, held, subscriber});
    if (!subscriber->unsettled++) subscriber->busy_ns = amqp_conn_now(channel->conn);
    amqp_tenant_charge(channel->conn->tenant, AMQP_POOL_STATE, UNSETTLED_BYTES);
    if (deadline_ns < channel->timeout_ns) {
        channel->timeout_ns = deadline_ns;
        amqp_conn_check_by(channel->conn, deadline_ns);
    }
    if (subscriber->is_getter) return;
    channel->prefetched++;
    credit_refresh_request(channel);
    rt_list_remove(&subscriber->link);
    rt_list_push_back(&channel->subscribers, &subscriber->link);
}

static void on_delivered(void *context, struct amqp_held *held,
                         const struct amqp_queue_event *event) {
    struct amqp_subscriber *subscriber = context;
    amqp_permits_check_delivery(subscriber->channel, event->delivery.message);
    bool is_wanted = subscriber->is_getter ? channel_accepts_messages(subscriber->channel)
                                           : consumer_capacity(subscriber) > 0;
    subscriber->credit.messages--;
    subscriber->credit.bytes -= event->delivery.cost;
    if (!is_wanted || !output_has_memory(subscriber, event->delivery.cost)) {
        if (!subscriber->is_getter && !subscriber->is_recalling) recall_begin(subscriber);
        return amqp_receiver_settle(subscriber->receiver, held, AMQP_OUTCOME_RELEASE);
    }
    const bool is_filtered_out =
        subscriber->queue->terms.is_stream &&
        !amqp_stream_filter_admits(subscriber->arguments, event->delivery.message);
    if (!is_filtered_out) delivery_write(subscriber, &event->delivery, event->messages);
    if (subscriber->no_ack || is_filtered_out)
        amqp_receiver_settle(subscriber->receiver, held, AMQP_OUTCOME_ACK);
    else
        unacked_delivery_add(subscriber, held);
    if (is_filtered_out || subscriber->credit.bytes <= WINDOW_BYTES / 2) credit_give(subscriber);
}

static void on_direct_reply(void *context, const struct amqp_message *message) {
    struct amqp_subscriber *subscriber = context;
    if (consumer_capacity(subscriber))
        delivery_write(subscriber, &(struct amqp_delivery){.message = message}, 0);
}

void amqp_subscriber_settle(const struct amqp_settlement *settlement) {
    struct amqp_subscriber *subscriber = settlement->delivery.subscriber;
    assert(subscriber->unsettled > 0);
    amqp_receiver_settle(subscriber->receiver, settlement->delivery.held, settlement->outcome);
    subscriber->unsettled--;
    subscriber->busy_ns = amqp_conn_now(subscriber->channel->conn);
    amqp_tenant_release(subscriber->channel->conn->tenant, AMQP_POOL_STATE, UNSETTLED_BYTES);
    if (subscriber->is_getter) return;
    subscriber->channel->prefetched--;
    credit_refresh_request(subscriber->channel);
}

// OPENING

// Returns the consumer timeout: the consumer's argument, or else the queue's, or else the broker's
// setting.
static uint64_t timeout_of(const struct amqp_subscriber *subscriber) {
    struct proto_amqp_value value;
    uint64_t timeout_ms = subscriber->queue->terms.consumer_timeout_ms;
    if (timeout_ms == AMQP_NO_LIMIT)
        timeout_ms = (uint64_t)subscriber->channel->conn->server->settings->consumer_timeout_ms;
    if (proto_amqp_table_find(subscriber->arguments, RT_BYTES_LITERAL("x-consumer-timeout"),
                              &value) &&
        value.kind == PROTO_AMQP_INTEGER)
        timeout_ms = (uint64_t)value.integer;
    return timeout_ms > TIMEOUT_MS_MAX ? 0 : timeout_ms;
}

static struct amqp_subscriber *subscriber_new(struct amqp_channel *channel, struct rt_bytes tag,
                                              struct rt_bytes arguments) {
    struct amqp_subscriber *subscriber = rt_alloc(sizeof(*subscriber) + tag.size + arguments.size);
    *subscriber = (struct amqp_subscriber){
        .channel = channel,
        .refs = 1,
        .is_listed = true,
        .tag = RT_BYTES(subscriber->memory, tag.size),
        .arguments = RT_BYTES(subscriber->memory + tag.size, arguments.size)};
    struct rt_writer w = rt_writer_over(subscriber->memory, tag.size + arguments.size);
    rt_write_bytes(&w, tag);
    rt_write_bytes(&w, arguments);
    broker_principal_charge(&channel->conn->principal, SUBSCRIBER_BYTES + arguments.size);
    rt_list_push_back(&channel->subscribers, &subscriber->link);
    return subscriber;
}

static void receiver_open(struct amqp_subscriber *subscriber,
                          const struct amqp_queue_definition *queue) {
    static const struct amqp_receiver_events events = {.delivered = on_delivered,
                                                       .cancelled = on_cancelled_by_queue};
    const struct amqp_destination destination = amqp_destination_of(queue);
    struct amqp_queue_definition brief = *queue;
    brief.arguments = RT_BYTES(NULL, 0);
    subscriber->queue = amqp_queue_definition_copy(&brief);
    subscriber->timeout_ms = timeout_of(subscriber);
    amqp_permits_watch(subscriber);
    subscriber->receiver =
        amqp_receiver_open(subscriber->channel->conn->server, &destination, &events, subscriber);
}

struct amqp_subscriber *amqp_subscriber_for_consume(struct amqp_channel *channel,
                                                    const struct amqp_queue_definition *queue,
                                                    const struct proto_amqp_method *method,
                                                    struct rt_bytes tag) {
    struct amqp_conn *conn = channel->conn;
    struct amqp_subscriber *subscriber = subscriber_new(channel, tag, method->arguments);
    unsigned hash = amqp_conn_hash(conn, tag);
    subscriber->no_ack = method->no_ack;
    subscriber->is_exclusive = method->exclusive;
    subscriber->prefetch = method->no_ack ? 0 : channel->use.prefetch;
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, channel->consumers, subscriber->tag.data, tag.size, hash,
                                subscriber);
    conn->consumers++;
    amqp_count(conn->server, AMQP_STATISTIC_CONSUMERS, 1);
    if (queue)
        receiver_open(subscriber, queue);
    else
        channel->reply_box = amqp_reply_box_open(conn->server, rt_buf_bytes(&conn->space),
                                                 on_direct_reply, subscriber);
    return subscriber;
}

struct amqp_subscriber *amqp_subscriber_for_get(struct amqp_channel *channel,
                                                const struct amqp_queue_definition *queue) {
    struct amqp_subscriber *subscriber;
    HASH_FIND(hh, channel->getters, &queue->address.id, sizeof(uint64_t), subscriber);
    if (subscriber && !subscriber->grant.entry) amqp_permits_watch(subscriber);
    if (subscriber) return subscriber;
    subscriber = subscriber_new(channel, RT_BYTES(NULL, 0), RT_BYTES(NULL, 0));
    subscriber->is_getter = true;
    receiver_open(subscriber, queue);
    HASH_ADD_KEYPTR(hh, channel->getters, &subscriber->queue->address.id, sizeof(uint64_t),
                    subscriber);
    return subscriber;
}

struct amqp_subscriber *amqp_subscriber_find(const struct amqp_channel *channel,
                                             struct rt_bytes tag) {
    struct amqp_subscriber *subscriber;
    unsigned hash = amqp_conn_hash(channel->conn, tag);
    HASH_FIND_BYHASHVALUE(hh, channel->consumers, tag.data, tag.size, hash, subscriber);
    return subscriber;
}
