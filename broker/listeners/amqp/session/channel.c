#include "broker/listeners/amqp/session/channel.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

enum { ATTEMPTS_MAX = 100 };

void amqp_channel_set_state(struct amqp_channel *channel, enum amqp_channel_state state) {
    int more = (state == AMQP_CHANNEL_OPEN) - (channel->state == AMQP_CHANNEL_OPEN);
    channel->state = state;
    channel->conn->open_channels += (size_t)more;
    amqp_count(channel->conn->server, AMQP_STATISTIC_CHANNELS, more);
    if (state != AMQP_CHANNEL_OPEN) amqp_channel_wake(channel);
}

void amqp_channel_reply(struct amqp_channel *channel, const struct proto_amqp_method *request,
                        const struct proto_amqp_method *reply) {
    if (!request->nowait && channel->conn->state != AMQP_CONN_CLOSING)
        amqp_output_method(channel->conn, channel->number, reply);
}

void amqp_channel_refuse(struct amqp_channel *channel, const struct proto_amqp_error *error) {
    struct amqp_conn *conn = channel->conn;
    if (proto_amqp_code_closes_connection(error->code))
        return amqp_conn_refuse(conn, channel->method_id, error);
    if (!amqp_channel_is_open(channel)) return;
    broker_net_conn_log(&conn->net, "closed a channel", error->text, RT_BYTES(NULL, 0));
    amqp_count(conn->server, AMQP_STATISTIC_CHANNEL_ERRORS, 1);
    amqp_output_method(conn, channel->number,
                       AMQP_METHOD(PROTO_AMQP_CHANNEL_CLOSE, .code = (uint16_t)error->code,
                                   .text = rt_bytes_of(error->text), .cause = channel->method_id));
    amqp_channel_set_state(channel, AMQP_CHANNEL_CLOSING);
    channel->next = NULL;
}

void amqp_channel_fail(struct amqp_channel *channel, enum proto_amqp_code code, const char *format,
                       ...) {
    struct proto_amqp_error error;
    char text[sizeof(error.text)];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    proto_amqp_error_set(&error, code, "%s", text);
    amqp_channel_refuse(channel, &error);
}

// WAITING

void amqp_channel_await(struct amqp_channel *channel, amqp_step_fn *next) {
    channel->next = next;
    channel->awaited++;
}

void amqp_channel_resume(struct amqp_channel *channel) {
    assert(channel->awaited > 0);
    if (--channel->awaited == 0) amqp_channel_wake(channel);
}

// Stores a queue's reply. If there are several, a failure is not overwritten.
static void on_queue_answered(void *context, uint64_t cookie,
                              const struct amqp_queue_event *answer) {
    struct amqp_channel *channel = context;
    (void)cookie;
    if (channel->answer.result != AMQP_QUEUE_FAILED)
        channel->answer = (struct amqp_answer){answer->result, answer->messages, answer->consumers};
    amqp_channel_resume(channel);
}

struct amqp_completion amqp_channel_await_answer(struct amqp_channel *channel, amqp_step_fn *next) {
    amqp_channel_await(channel, next);
    return (struct amqp_completion){.done = on_queue_answered, .context = channel};
}

bool amqp_channel_has_answer(struct amqp_channel *channel, amqp_step_fn *again) {
    enum amqp_queue_result result = channel->answer.result;
    if (result != AMQP_QUEUE_DELETED && result != AMQP_QUEUE_FAILED) return true;
    bool has_failed_sync = channel->attempts && channel->sync_err;
    if (result == AMQP_QUEUE_DELETED && !has_failed_sync && ++channel->attempts < ATTEMPTS_MAX)
        amqp_channel_sync(channel, again);
    else
        amqp_channel_fail(channel, PROTO_AMQP_INTERNAL_ERROR,
                          "the queue is not available now; the log of its broker tells why");
    return false;
}

static void on_vhost_synced(struct amqp_vhost_sync *sync, rt_err err) {
    struct amqp_channel *channel = rt_container_of(sync, struct amqp_channel, sync);
    channel->sync_err = err;
    amqp_channel_resume(channel);
}

// One sync serves all commands that have arrived so far.
void amqp_channel_sync(struct amqp_channel *channel, amqp_step_fn *next) {
    channel->synced_number = channel->command_count;
    channel->sync.done = on_vhost_synced;
    amqp_channel_await(channel, next);
    amqp_vhost_sync_start(&channel->sync, channel->conn->hold.vhost);
}

bool amqp_channel_has_synced(struct amqp_channel *channel, amqp_step_fn *again) {
    if (channel->command->number <= channel->synced_number) return true;
    amqp_channel_sync(channel, again);
    return false;
}

bool amqp_channel_knows_vhost(struct amqp_channel *channel, amqp_step_fn *again) {
    if (!amqp_channel_has_synced(channel, again)) return false;
    if (channel->sync_err)
        amqp_channel_fail(channel, PROTO_AMQP_INTERNAL_ERROR, "%s", broker_no_metadata);
    return !channel->sync_err;
}

// QUEUES

struct rt_bytes amqp_channel_queue_name(struct amqp_channel *channel,
                                        const struct proto_amqp_method *method,
                                        struct amqp_name *room) {
    const struct amqp_name *last = &channel->use.last_queue;
    struct rt_bytes name = amqp_name_strip(
        method->queue.size ? method->queue : RT_BYTES(last->data, last->size), room);
    if (!name.size)
        amqp_channel_fail(channel, PROTO_AMQP_NOT_FOUND, "no previously declared queue");
    return name;
}

const struct amqp_queue_definition *amqp_channel_find_queue(struct amqp_channel *channel,
                                                            struct rt_bytes name,
                                                            amqp_step_fn *again) {
    const struct amqp_conn *conn = channel->conn;
    struct proto_amqp_error error;
    const struct amqp_queue_definition *queue =
        amqp_queue_access(conn->hold.vhost, name, conn->id, &error);
    if (!queue && amqp_channel_knows_vhost(channel, again)) amqp_channel_refuse(channel, &error);
    return queue;
}
