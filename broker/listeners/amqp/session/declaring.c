// The classes exchange and queue.
#include "broker/listeners/amqp/session/exclusives.h"
#include "broker/listeners/amqp/session/methods.h"
#include "broker/listeners/amqp/session/permits.h"

// CHANGES OF THE VHOST

static void on_topology_change_done(struct amqp_change *change) {
    amqp_channel_resume(rt_container_of(change, struct amqp_channel, change));
}

static void change_start(struct amqp_channel *channel, struct amqp_change_request request,
                         amqp_step_fn *again, void (*done)(struct amqp_change *change),
                         amqp_step_fn *next) {
    if (!amqp_permits_allow_change(channel, &request, again)) return;
    request.connection = channel->conn->id;
    channel->change = (struct amqp_change){.done = done};
    amqp_channel_await(channel, next);
    if (amqp_change_start(&channel->change, channel->conn->hold.vhost, &request))
        done(&channel->change);
}

static void change_answer(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    uint32_t reply =
        method->id == PROTO_AMQP_EXCHANGE_UNBIND ? PROTO_AMQP_EXCHANGE_UNBIND_OK : method->id + 1;
    if (channel->change.error.code) return amqp_channel_refuse(channel, &channel->change.error);
    amqp_channel_reply(channel, method, AMQP_METHOD(reply));
}

void amqp_do_exchange_declare(struct amqp_channel *channel,
                              const struct proto_amqp_method *method) {
    const struct amqp_change_request request = {.action = AMQP_DECLARE_EXCHANGE,
                                                .name = method->exchange,
                                                .type = method->type,
                                                .arguments = method->arguments,
                                                .is_passive = method->passive,
                                                .is_durable = method->durable,
                                                .is_auto_delete = method->auto_delete,
                                                .is_internal = method->internal};
    change_start(channel, request, amqp_do_exchange_declare, on_topology_change_done,
                 change_answer);
}

void amqp_do_exchange_delete(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    const struct amqp_change_request request = {
        .action = AMQP_DELETE_EXCHANGE, .name = method->exchange, .if_unused = method->if_unused};
    change_start(channel, request, amqp_do_exchange_delete, on_topology_change_done, change_answer);
}

void amqp_do_exchange_binding(struct amqp_channel *channel,
                              const struct proto_amqp_method *method) {
    const struct amqp_change_request request = {
        .action = method->id == PROTO_AMQP_EXCHANGE_BIND ? AMQP_BIND : AMQP_UNBIND,
        .source = method->exchange,
        .name = method->destination,
        .is_to_exchange = true,
        .key = method->routing_key,
        .arguments = method->arguments};
    change_start(channel, request, amqp_do_exchange_binding, on_topology_change_done,
                 change_answer);
}

void amqp_do_queue_binding(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    struct amqp_name room;
    const struct rt_bytes name = amqp_channel_queue_name(channel, method, &room);
    const struct amqp_change_request request = {
        .action = method->id == PROTO_AMQP_QUEUE_BIND ? AMQP_BIND : AMQP_UNBIND,
        .source = method->exchange,
        .name = name,
        .key = method->queue.size || method->routing_key.size ? method->routing_key : name,
        .arguments = method->arguments};
    if (name.size)
        change_start(channel, request, amqp_do_queue_binding, on_topology_change_done,
                     change_answer);
}

// QUEUE.DECLARE

static void queue_request_send(struct amqp_channel *channel,
                               const struct amqp_queue_definition *queue,
                               struct amqp_queue_request request, amqp_step_fn *next) {
    const struct amqp_destination destination = amqp_destination_of(queue);
    amqp_link_ask(channel->conn->server, &destination, &request,
                  amqp_channel_await_answer(channel, next));
}

static void declare_ok_write(struct amqp_channel *channel, const struct proto_amqp_method *method,
                             struct amqp_answer counts) {
    const struct amqp_name *name = &channel->use.last_queue;
    amqp_channel_reply(
        channel, method,
        AMQP_METHOD(PROTO_AMQP_QUEUE_DECLARE_OK, .queue = RT_BYTES(name->data, name->size),
                    .message_count = counts.messages, .consumer_count = counts.consumers));
}

static void queue_declare_finish(struct amqp_channel *channel,
                                 const struct proto_amqp_method *method) {
    if (channel->change.error.code) return amqp_channel_refuse(channel, &channel->change.error);
    if (amqp_channel_has_answer(channel, amqp_do_queue_declare))
        declare_ok_write(channel, method, channel->answer);
}

// `change->queue` is valid only during this call. The first request to the queue also creates its
// topic.
static void declared_queue_ask(struct amqp_change *change, bool needs_no_count) {
    struct amqp_channel *channel = rt_container_of(change, struct amqp_channel, change);
    const struct amqp_queue_definition *queue = change->error.code ? NULL : change->queue;
    if (queue && queue->is_exclusive) amqp_exclusives_add(channel->conn, queue);
    if (queue && amqp_channel_is_open(channel)) {
        amqp_name_strip(queue->address.name, &channel->use.last_queue);
        queue_request_send(channel, queue,
                           (struct amqp_queue_request){.kind = AMQP_REQUEST_DECLARE,
                                                       .declare.needs_no_count = needs_no_count},
                           queue_declare_finish);
    }
    amqp_channel_resume(channel);
}

static void on_queue_declared(struct amqp_change *change) {
    declared_queue_ask(change, false);
}

static void on_queue_declared_nowait(struct amqp_change *change) {
    declared_queue_ask(change, true);
}

static void reply_queue_declare_finish(struct amqp_channel *channel,
                                       const struct proto_amqp_method *method) {
    if (channel->answer.result == AMQP_QUEUE_DELETED)
        return amqp_channel_fail(channel, PROTO_AMQP_NOT_FOUND, "no queue " AMQP_NAMED,
                                 AMQP_NAME_IN(channel, method->queue));
    if (!amqp_channel_has_answer(channel, amqp_do_queue_declare)) return;
    amqp_name_strip(method->queue, &channel->use.last_queue);
    declare_ok_write(channel, method, (struct amqp_answer){.consumers = 1});
}

void amqp_do_queue_declare(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    struct amqp_conn *conn = channel->conn;
    const struct amqp_change_request request = {.action = AMQP_DECLARE_QUEUE,
                                                .name = method->queue,
                                                .arguments = method->arguments,
                                                .is_passive = method->passive,
                                                .is_durable = method->durable,
                                                .is_auto_delete = method->auto_delete,
                                                .is_exclusive = method->exclusive};
    if (rt_bytes_equal(method->queue, RT_BYTES_LITERAL(AMQP_REPLY_TO)))
        return reply_queue_declare_finish(channel, method);
    if (amqp_reply_is_address(method->queue))
        return amqp_reply_send(conn->server, rt_buf_bytes(&conn->space), method->queue, NULL,
                               amqp_channel_await_answer(channel, reply_queue_declare_finish));
    if (!amqp_confirms_have_arrived(channel, amqp_do_queue_declare)) return;
    change_start(channel, request, amqp_do_queue_declare,
                 method->nowait ? on_queue_declared_nowait : on_queue_declared,
                 queue_declare_finish);
}

// QUEUE.PURGE AND QUEUE.DELETE

static void message_count_reply(struct amqp_channel *channel,
                                const struct proto_amqp_method *method) {
    amqp_channel_reply(channel, method,
                       AMQP_METHOD(method->id + 1, .message_count = channel->answer.messages));
}

static void queue_purge_finish(struct amqp_channel *channel,
                               const struct proto_amqp_method *method) {
    if (amqp_channel_has_answer(channel, amqp_do_queue_purge)) message_count_reply(channel, method);
}

void amqp_do_queue_purge(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (!amqp_confirms_have_arrived(channel, amqp_do_queue_purge)) return;
    const struct amqp_queue_definition *queue =
        amqp_permits_readable_queue(channel, method, amqp_do_queue_purge);
    if (queue && queue->terms.is_stream)
        amqp_channel_fail(channel, PROTO_AMQP_NOT_IMPLEMENTED,
                          "queue.purge not supported by stream queues queue " AMQP_NAMED,
                          AMQP_NAME_IN(channel, queue->address.name));
    else if (queue)
        queue_request_send(channel, queue, (struct amqp_queue_request){.kind = AMQP_REQUEST_PURGE},
                           queue_purge_finish);
}

static void queue_delete_finish(struct amqp_channel *channel,
                                const struct proto_amqp_method *method) {
    struct amqp_name room;
    const struct rt_bytes name = amqp_channel_queue_name(channel, method, &room);
    if (!amqp_channel_has_answer(channel, amqp_do_queue_delete)) return;
    if (channel->answer.result != AMQP_QUEUE_OK)
        return amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED, "queue " AMQP_NAMED " %s",
                                 AMQP_NAME_IN(channel, name),
                                 channel->answer.result == AMQP_QUEUE_IN_USE ? "in use"
                                                                             : "not empty");
    // If another broker has removed the record, this one may not have heard of it yet.
    if (amqp_queue_find(channel->conn->hold.vhost, name))
        return amqp_channel_sync(channel, message_count_reply);
    message_count_reply(channel, method);
}

void amqp_do_queue_delete(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    const struct amqp_queue_request request = {
        .kind = AMQP_REQUEST_DELETE,
        .deletion = {.if_unused = method->if_unused, .if_empty = method->if_empty}};
    struct amqp_name room;
    const struct rt_bytes name = amqp_channel_queue_name(channel, method, &room);
    if (!name.size || !amqp_confirms_have_arrived(channel, amqp_do_queue_delete)) return;
    const struct amqp_queue_definition *queue = amqp_queue_find(channel->conn->hold.vhost, name);
    if (!amqp_permits_allow_deletion(channel, name, queue, amqp_do_queue_delete)) return;
    if (!queue) {
        if (amqp_channel_knows_vhost(channel, amqp_do_queue_delete))
            message_count_reply(channel, method);
        return;
    }
    queue = amqp_channel_find_queue(channel, name, amqp_do_queue_delete);
    if (queue) queue_request_send(channel, queue, request, queue_delete_finish);
}
