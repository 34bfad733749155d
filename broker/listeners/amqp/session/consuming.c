// basic.qos, consume, cancel, get, ack, nack, reject and recover.
#include <inttypes.h>

#include "broker/listeners/amqp/core/streams.h"
#include "broker/listeners/amqp/session/methods.h"
#include "broker/listeners/amqp/session/permits.h"
#include "broker/listeners/amqp/session/pressure.h"
#include "broker/listeners/amqp/session/subscribers.h"

enum {
    ARGUMENT_BYTES_MAX = 4096,
    ROLE_SPARE_BYTES = 64 << 10  // Consumers leave their role this much to publish.
};

void amqp_do_qos(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    uint16_t former = channel->use.global_prefetch;
    if (method->prefetch_size)
        return amqp_channel_fail(channel, PROTO_AMQP_NOT_IMPLEMENTED,
                                 "prefetch_size!=0 (%" PRIu32 ")", method->prefetch_size);
    if (!method->global) channel->use.prefetch = method->prefetch_count;
    channel->use.global_prefetch = method->global ? method->prefetch_count : 0;
    amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_BASIC_QOS_OK));
    if (former != channel->use.global_prefetch) amqp_subscribers_give_credit(channel);
}

// Makes the command wait for a queue's reply about the subscriber. `done` must end by calling
// answer_store_and_resume.
static struct amqp_completion answer_await(struct amqp_subscriber *subscriber,
                                           void (*done)(void *, uint64_t,
                                                        const struct amqp_queue_event *),
                                           amqp_step_fn *next) {
    subscriber->refs++;
    amqp_channel_await(subscriber->channel, next);
    return (struct amqp_completion){.done = done, .context = subscriber};
}

static void answer_store_and_resume(struct amqp_subscriber *subscriber,
                                    const struct amqp_queue_event *answer) {
    subscriber->channel->answer.result = answer->result;
    amqp_channel_resume(subscriber->channel);
    amqp_subscriber_unref(subscriber);
}

// CONSUME

static void consume_ok_write(const struct amqp_subscriber *subscriber) {
    const struct amqp_channel *channel = subscriber->channel;
    amqp_output_method(channel->conn, channel->number,
                       AMQP_METHOD(PROTO_AMQP_BASIC_CONSUME_OK, .consumer_tag = subscriber->tag));
}

// Sends consume-ok at once, not in the next step, since the first delivery may follow in this turn.
static void on_consume_answered(void *context, uint64_t nowait,
                                const struct amqp_queue_event *answer) {
    struct amqp_subscriber *subscriber = context;
    if (answer->result != AMQP_QUEUE_OK)
        amqp_subscriber_retire(subscriber);
    else if (!nowait && amqp_channel_is_open(subscriber->channel))
        consume_ok_write(subscriber);
    answer_store_and_resume(subscriber, answer);
}

static void consume_finish(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    struct amqp_name room;
    if (!amqp_channel_has_answer(channel, amqp_do_consume) ||
        channel->answer.result == AMQP_QUEUE_OK)
        return;
    struct rt_bytes name = amqp_channel_queue_name(channel, method, &room);
    amqp_channel_fail(channel, PROTO_AMQP_ACCESS_REFUSED, "queue " AMQP_NAMED " in exclusive use",
                      AMQP_NAME_IN(channel, name));
}

// Returns the name of an argument that is not valid, or NULL.
static const char *arguments_read(struct rt_bytes arguments, struct amqp_consume *consume) {
    struct proto_amqp_value value;
    if (proto_amqp_table_find(arguments, RT_BYTES_LITERAL("x-consumer-timeout"), &value) &&
        (value.kind != PROTO_AMQP_INTEGER || value.integer < 0))
        return "x-consumer-timeout";
    if (!proto_amqp_table_find(arguments, RT_BYTES_LITERAL("x-priority"), &value)) return NULL;
    if (value.kind != PROTO_AMQP_INTEGER) return "x-priority";
    if (value.integer < INT32_MIN) value.integer = INT32_MIN;
    consume->priority = value.integer > INT32_MAX ? INT32_MAX : (int32_t)value.integer;
    return NULL;
}

// Returns the name of an argument that this type of queue does not support, or NULL.
static const char *unsupported_argument_find(struct rt_bytes arguments, bool is_stream) {
    static const char *const of_queues[] = {"x-priority", NULL};
    static const char *const of_streams[] = {AMQP_STREAM_OFFSET, AMQP_STREAM_FILTER,
                                             AMQP_STREAM_MATCH_UNFILTERED, NULL};
    struct proto_amqp_value value;
    const char *const *name = is_stream ? of_queues : of_streams;
    while (*name && !proto_amqp_table_find(arguments, rt_bytes_of(*name), &value)) name++;
    return *name;
}

// Returns false if it has failed the channel.
static bool terms_read(struct amqp_channel *channel, const struct proto_amqp_method *method,
                       const struct amqp_queue_definition *queue, struct amqp_consume *consume) {
    const struct rt_bytes name = queue->address.name;
    const bool is_stream = queue->terms.is_stream;
    const uint64_t wall_ns = rt_machine_wall_ns(rt_loop_machine(channel->conn->server->loop));
    const char *invalid = arguments_read(method->arguments, consume);
    const char *foreign = unsupported_argument_find(method->arguments, is_stream);
    if (is_stream && !amqp_stream_consume_read(method->arguments, wall_ns / RT_NS_PER_MS, consume))
        invalid = AMQP_STREAM_OFFSET;
    if (invalid)
        amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                          "invalid arg '%s' for queue " AMQP_NAMED, invalid,
                          AMQP_NAME_IN(channel, name));
    else if (foreign)
        amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                          "invalid arg '%s' for queue " AMQP_NAMED " of queue type rabbit_%s_queue",
                          foreign, AMQP_NAME_IN(channel, name),
                          amqp_queue_type_name(&queue->terms));
    else if (is_stream && !channel->use.prefetch)
        amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                          "consumer prefetch count is not set for stream queue " AMQP_NAMED,
                          AMQP_NAME_IN(channel, name));
    else if (is_stream && method->no_ack)
        amqp_channel_fail(channel, PROTO_AMQP_NOT_IMPLEMENTED,
                          "automatic acknowledgement not supported by stream queue " AMQP_NAMED,
                          AMQP_NAME_IN(channel, name));
    else if ((is_stream || queue->terms.is_quorum) && channel->use.global_prefetch)
        amqp_channel_fail(channel, PROTO_AMQP_NOT_IMPLEMENTED,
                          "queue " AMQP_NAMED " does not support global qos",
                          AMQP_NAME_IN(channel, name));
    else
        return true;
    return false;
}

static void queue_consume(struct amqp_channel *channel, const struct proto_amqp_method *method,
                          struct rt_bytes tag) {
    const struct amqp_queue_definition *queue =
        amqp_permits_readable_queue(channel, method, amqp_do_consume);
    struct amqp_consume consume = {.is_exclusive = method->exclusive};
    if (!queue || !terms_read(channel, method, queue, &consume)) return;
    struct amqp_subscriber *subscriber = amqp_subscriber_for_consume(channel, queue, method, tag);
    struct amqp_completion completion =
        answer_await(subscriber, on_consume_answered, consume_finish);
    completion.cookie = method->nowait;
    consume.prefetch = subscriber->prefetch;
    consume.credit = amqp_subscriber_take_credit(subscriber);
    amqp_receiver_consume(subscriber->receiver, &consume, completion);
}

static void replies_consume(struct amqp_channel *channel, const struct proto_amqp_method *method,
                            struct rt_bytes tag) {
    if (channel->reply_box)
        return amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                                 "reply consumer already set");
    if (!method->no_ack)
        return amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                                 "reply consumer cannot acknowledge");
    const struct amqp_subscriber *subscriber =
        amqp_subscriber_for_consume(channel, NULL, method, tag);
    if (!method->nowait) consume_ok_write(subscriber);
}

void amqp_do_consume(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    const struct amqp_server *server = channel->conn->server;
    struct rt_bytes tag = method->consumer_tag;
    struct amqp_name room;
    if (!amqp_confirms_have_arrived(channel, amqp_do_consume)) return;
    if (!tag.size) tag = amqp_name_generate(rt_loop_machine(server->loop), "amq.ctag-", &room);
    if (amqp_subscriber_find(channel, tag))
        amqp_channel_fail(channel, PROTO_AMQP_NOT_ALLOWED, "attempt to reuse consumer tag '%.*s'",
                          AMQP_TEXT(tag));
    else if (channel->conn->consumers >= (size_t)server->settings->consumers_max)
        amqp_channel_fail(channel, PROTO_AMQP_NOT_ALLOWED,
                          "reached maximum (%zu) of consumers per connection",
                          channel->conn->consumers);
    else if (!amqp_pressure_admits_state(channel->conn, ROLE_SPARE_BYTES))
        amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED, "%s",
                          broker_role_memory_used_up);
    else if (method->arguments.size > ARGUMENT_BYTES_MAX)
        amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                          "the arguments of a consumer may have %d bytes", ARGUMENT_BYTES_MAX);
    else if (rt_bytes_equal(method->queue, RT_BYTES_LITERAL(AMQP_REPLY_TO)))
        replies_consume(channel, method, tag);
    else
        queue_consume(channel, method, tag);
}

// CANCEL

static void cancel_finish(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (channel->has_left_auto_delete) {
        channel->has_left_auto_delete = false;
        return amqp_channel_sync(channel, cancel_finish);
    }
    amqp_channel_reply(
        channel, method,
        AMQP_METHOD(PROTO_AMQP_BASIC_CANCEL_OK, .consumer_tag = method->consumer_tag));
}

static void on_cancel_answered(void *context, uint64_t cookie,
                               const struct amqp_queue_event *answer) {
    struct amqp_subscriber *subscriber = context;
    struct amqp_channel *channel = subscriber->channel;
    (void)cookie;
    channel->has_left_auto_delete |=
        subscriber->queue->is_auto_delete &&
        amqp_queue_find(channel->conn->hold.vhost, subscriber->queue->address.name);
    amqp_subscriber_retire(subscriber);
    answer_store_and_resume(subscriber, answer);
}

void amqp_do_cancel(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (!amqp_confirms_have_arrived(channel, amqp_do_cancel)) return;
    struct amqp_subscriber *subscriber = amqp_subscriber_find(channel, method->consumer_tag);
    if (subscriber && subscriber->receiver)
        return amqp_receiver_cancel(subscriber->receiver,
                                    answer_await(subscriber, on_cancel_answered, cancel_finish));
    if (subscriber) amqp_subscriber_retire(subscriber);
    cancel_finish(channel, method);
}

// GET

static void on_get_result(void *context, uint64_t cookie, const struct amqp_queue_event *answer) {
    struct amqp_subscriber *subscriber = context;
    (void)cookie;
    if (subscriber->awaits_memory && subscriber->channel->next)
        subscriber->channel->next = amqp_do_get;
    subscriber->awaits_memory = false;
    (answer->result == AMQP_QUEUE_DELETED ? amqp_subscriber_retire
                                          : amqp_subscriber_close_if_idle)(context);
    answer_store_and_resume(context, answer);
}

static void get_finish(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (!amqp_channel_has_answer(channel, amqp_do_get) || channel->answer.result == AMQP_QUEUE_OK)
        return;
    amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_BASIC_GET_EMPTY));
}

void amqp_do_get(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (channel->conn->net.is_closed || !amqp_confirms_have_arrived(channel, amqp_do_get)) return;
    if (amqp_output_overflows(channel->conn) ||
        rt_account_is_waiting(&channel->conn->memory_wait)) {
        channel->next = amqp_do_get;
        return;
    }
    const struct amqp_queue_definition *queue =
        amqp_permits_readable_queue(channel, method, amqp_do_get);
    if (!queue) return;
    if (queue->terms.is_stream)
        return amqp_channel_fail(channel, PROTO_AMQP_NOT_IMPLEMENTED,
                                 "basic.get not supported by stream queues queue " AMQP_NAMED,
                                 AMQP_NAME_IN(channel, queue->address.name));
    if (HASH_COUNT(channel->getters) > 1 && !amqp_pressure_admits_state(channel->conn, 0))
        return amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED, "%s",
                                 broker_role_memory_used_up);
    struct amqp_subscriber *subscriber = amqp_subscriber_for_get(channel, queue);
    subscriber->no_ack = method->no_ack;
    amqp_receiver_get(subscriber->receiver, answer_await(subscriber, on_get_result, get_finish));
}

// SETTLING

static void delivery_settle(struct amqp_channel *channel, struct amqp_unacked *item,
                            enum amqp_outcome outcome, bool awaits_commit) {
    const struct amqp_settlement settlement = {.delivery = amqp_tags_take(&channel->tags, item),
                                               .outcome = outcome};
    if (awaits_commit)
        return rt_buf_append(&channel->uncommitted_acks, RT_BYTES(&settlement, sizeof(settlement)));
    amqp_subscriber_settle(&settlement);
    amqp_subscriber_close_if_idle(settlement.delivery.subscriber);
}

static enum amqp_outcome outcome_of(const struct proto_amqp_method *method) {
    if (method->id == PROTO_AMQP_BASIC_ACK) return AMQP_OUTCOME_ACK;
    if (!method->requeue) return AMQP_OUTCOME_REJECT;
    return method->id == PROTO_AMQP_BASIC_REJECT ? AMQP_OUTCOME_FAIL : AMQP_OUTCOME_REQUEUE;
}

void amqp_do_settle(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    const uint64_t tag = method->delivery_tag;
    const bool is_all = method->multiple && !tag, awaits_commit = channel->use.is_transactional;
    struct amqp_unacked *item = amqp_tags_find(&channel->tags, tag);
    if (!item && !is_all)
        return amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                                 "unknown delivery tag %" PRIu64, tag);
    if (!method->multiple) return delivery_settle(channel, item, outcome_of(method), awaits_commit);
    while ((item = amqp_tags_oldest(&channel->tags)) && (is_all || item->tag <= tag))
        delivery_settle(channel, item, outcome_of(method), awaits_commit);
}

void amqp_do_recover(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (!method->requeue)
        return amqp_channel_fail(channel, PROTO_AMQP_NOT_IMPLEMENTED, "requeue=false");
    for (struct amqp_unacked *item; (item = amqp_tags_oldest(&channel->tags));)
        delivery_settle(channel, item, AMQP_OUTCOME_REQUEUE, false);
    if (method->id == PROTO_AMQP_BASIC_RECOVER)
        amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_BASIC_RECOVER_OK));
}
