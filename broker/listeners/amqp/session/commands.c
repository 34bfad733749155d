#include "broker/listeners/amqp/session/commands.h"

#include "broker/listeners/amqp/session/methods.h"
#include "broker/listeners/amqp/session/pressure.h"
#include "broker/listeners/amqp/session/subscribers.h"

enum {
    COMMANDS_A_TURN = 1024,
    COMMANDS_UNTIMED = 16,
    CHANNEL_BYTES = sizeof(struct amqp_channel) + 2048  // with its buffers
};

// THE CLASS CHANNEL

static void do_open(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    struct amqp_conn *conn = channel->conn;
    if (channel->state == AMQP_CHANNEL_OPEN)
        return amqp_channel_fail(channel, PROTO_AMQP_CHANNEL_ERROR, "second 'channel.open' seen");
    if (conn->open_channels >= conn->channel_max)
        return amqp_channel_fail(
            channel, PROTO_AMQP_NOT_ALLOWED,
            "number of channels opened (%zu) has reached the negotiated channel_max (%u)",
            conn->open_channels, conn->channel_max);
    if (conn->open_channels && !amqp_pressure_admits_state(conn, 0))
        return amqp_channel_fail(channel, PROTO_AMQP_RESOURCE_ERROR, "%s",
                                 broker_role_memory_used_up);
    channel->use = (struct amqp_channel_use){0};
    amqp_channel_set_state(channel, AMQP_CHANNEL_OPEN);
    amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_CHANNEL_OPEN_OK));
}

static void channel_release(struct amqp_channel *channel) {
    amqp_transaction_clear(channel);
    amqp_subscribers_close(channel);
}

// Whether the publishes are stored, the consumers are gone and their messages are requeued.
static bool channel_try_finish(struct amqp_channel *channel, amqp_step_fn *again) {
    bool is_heard = channel->conn->state < AMQP_CONN_CLOSING && !channel->conn->net.is_closed;
    channel_release(channel);
    if (is_heard && !amqp_confirms_have_arrived(channel, again)) return false;
    amqp_confirms_abandon(channel);
    if (channel->closing_subscribers) {
        channel->next = again;
        return false;
    }
    if (!is_heard || !channel->has_left_auto_delete) return true;
    channel->has_left_auto_delete = false;
    amqp_channel_sync(channel, again);
    return false;
}

static void do_close(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (!channel_try_finish(channel, do_close)) return;
    amqp_channel_set_state(channel, AMQP_CHANNEL_CLOSED);
    if (method->id == PROTO_AMQP_CHANNEL_CLOSE)
        amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_CHANNEL_CLOSE_OK));
}

static void do_flow(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (!method->active)
        return amqp_channel_fail(channel, PROTO_AMQP_NOT_IMPLEMENTED, "active=false");
    amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_CHANNEL_FLOW_OK, .active = true));
}

static void do_access_request(struct amqp_channel *channel,
                              const struct proto_amqp_method *method) {
    amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_ACCESS_REQUEST_OK, .ticket = 1));
}

// RUNNING

// The most frequent methods come first. A method without a step is ignored: close-ok arrives when
// both sides close at once, and some clients answer the broker's basic.cancel.
static const struct {
    uint32_t id;
    amqp_step_fn *step;
} methods[] = {
    {PROTO_AMQP_BASIC_PUBLISH, amqp_do_publish},
    {PROTO_AMQP_BASIC_ACK, amqp_do_settle},
    {PROTO_AMQP_BASIC_NACK, amqp_do_settle},
    {PROTO_AMQP_BASIC_REJECT, amqp_do_settle},
    {PROTO_AMQP_BASIC_GET, amqp_do_get},
    {PROTO_AMQP_BASIC_QOS, amqp_do_qos},
    {PROTO_AMQP_BASIC_CONSUME, amqp_do_consume},
    {PROTO_AMQP_BASIC_CANCEL, amqp_do_cancel},
    {PROTO_AMQP_BASIC_CANCEL_OK, NULL},
    {PROTO_AMQP_BASIC_RECOVER, amqp_do_recover},
    {PROTO_AMQP_BASIC_RECOVER_ASYNC, amqp_do_recover},
    {PROTO_AMQP_CHANNEL_OPEN, do_open},
    {PROTO_AMQP_CHANNEL_CLOSE, do_close},
    {PROTO_AMQP_CHANNEL_CLOSE_OK, NULL},
    {PROTO_AMQP_CHANNEL_FLOW, do_flow},
    {PROTO_AMQP_QUEUE_DECLARE, amqp_do_queue_declare},
    {PROTO_AMQP_QUEUE_BIND, amqp_do_queue_binding},
    {PROTO_AMQP_QUEUE_UNBIND, amqp_do_queue_binding},
    {PROTO_AMQP_QUEUE_PURGE, amqp_do_queue_purge},
    {PROTO_AMQP_QUEUE_DELETE, amqp_do_queue_delete},
    {PROTO_AMQP_EXCHANGE_DECLARE, amqp_do_exchange_declare},
    {PROTO_AMQP_EXCHANGE_DELETE, amqp_do_exchange_delete},
    {PROTO_AMQP_EXCHANGE_BIND, amqp_do_exchange_binding},
    {PROTO_AMQP_EXCHANGE_UNBIND, amqp_do_exchange_binding},
    {PROTO_AMQP_CONFIRM_SELECT, amqp_do_confirm_select},
    {PROTO_AMQP_TX_SELECT, amqp_do_tx_select},
    {PROTO_AMQP_TX_COMMIT, amqp_do_tx_commit},
    {PROTO_AMQP_TX_ROLLBACK, amqp_do_tx_rollback},
    {PROTO_AMQP_ACCESS_REQUEST, do_access_request},
};

static void command_begin(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    const uint32_t id = method->id;
    channel->attempts = 0;
    channel->has_checked_rights = false;
    channel->answer = (struct amqp_answer){0};
    if (channel->state == AMQP_CHANNEL_CLOSING) {
        if (id == PROTO_AMQP_CHANNEL_CLOSE || id == PROTO_AMQP_CHANNEL_CLOSE_OK)
            do_close(channel, method);
        return;
    }
    if (channel->state == AMQP_CHANNEL_CLOSED && id != PROTO_AMQP_CHANNEL_OPEN &&
        id != PROTO_AMQP_CHANNEL_CLOSE_OK)
        return amqp_channel_fail(channel, PROTO_AMQP_CHANNEL_ERROR, "expected 'channel.open'");
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        if (methods[i].id != id) continue;
        if (methods[i].step) methods[i].step(channel, method);
        return;
    }
    amqp_channel_fail(channel, PROTO_AMQP_COMMAND_INVALID, "unimplemented method");
}

bool amqp_commands_decode(struct amqp_conn *conn, struct rt_bytes payload,
                          struct proto_amqp_method *method) {
    rt_err err = proto_amqp_method_decode(payload, method);
    if (err == RT_EUNSUPPORTED)
        amqp_conn_fail(conn, 0, PROTO_AMQP_COMMAND_INVALID, "unknown method %u.%u",
                       proto_amqp_method_class(method->id), (uint16_t)method->id);
    else if (err)
        amqp_conn_fail(conn, method->id,
                       err == RT_EINVAL ? PROTO_AMQP_SYNTAX_ERROR : PROTO_AMQP_FRAME_ERROR,
                       "cannot decode '%s'", proto_amqp_method_name(method->id));
    return !err;
}

// Runs the next step of the command, and returns whether the command is over.
static bool command_advance(struct amqp_channel *channel, const struct amqp_command *command) {
    amqp_step_fn *step = channel->next ? channel->next : command_begin;
    struct proto_amqp_method method;
    channel->next = NULL;
    if (channel->conn->state == AMQP_CONN_CLOSING) return true;
    if (!amqp_commands_decode(channel->conn, command->payload, &method)) return true;
    channel->command = command;
    channel->method_id = method.id;
    step(channel, &method);
    channel->command = NULL;
    channel->method_id = 0;
    return !channel->next;
}

static size_t command_size(const struct amqp_command *command) {
    return sizeof(*command) + command->payload.size + command->properties.size + command->body.size;
}

static void bytes_copy_and_repoint(struct rt_writer *w, struct rt_bytes *bytes) {
    rt_write_bytes(w, *bytes);
    bytes->data = w->at - bytes->size;
}

void amqp_commands_submit(struct amqp_channel *channel, struct amqp_command command) {
    command.number = ++channel->command_count;
    if (rt_list_is_empty(&channel->commands) && command_advance(channel, &command)) return;
    const size_t size = command_size(&command) - (command.body.slab ? command.body.size : 0);
    struct rt_bytes body = rt_slice_bytes(command.body);
    amqp_pressure_charge(channel->conn, AMQP_MEMORY_WAITING, command_size(&command));
    struct amqp_command *kept = rt_alloc(size);
    struct rt_writer w = rt_writer_over(kept + 1, size - sizeof(*kept));
    *kept = command;
    bytes_copy_and_repoint(&w, &kept->payload);
    bytes_copy_and_repoint(&w, &kept->properties);
    if (!command.body.slab) bytes_copy_and_repoint(&w, &body);
    kept->body = rt_slice_hold((struct rt_slice){command.body.slab, body.data, body.size});
    rt_list_push_back(&channel->commands, &kept->link);
}

static void commands_run(struct amqp_channel *channel) {
    unsigned count = 0;
    rt_list_each_safe (node, &channel->commands) {
        struct amqp_command *command = rt_container_of(node, struct amqp_command, link);
        if (++count > COMMANDS_A_TURN ||
            (count % COMMANDS_UNTIMED == 0 && amqp_conn_should_yield(channel->conn)))
            return amqp_channel_wake(channel);
        if (channel->awaited || !command_advance(channel, command)) return;
        amqp_pressure_release(channel->conn, AMQP_MEMORY_WAITING, command_size(command));
        rt_list_remove(node);
        rt_slice_drop(&command->body);
        rt_free(command);
    }
}

// THE STRUCT OF A CHANNEL

struct amqp_channel *amqp_commands_channel_ensure(struct amqp_conn *conn, uint16_t number) {
    struct amqp_channel *channel = conn->recent_channel;
    if (channel && channel->number == number) return channel;
    unsigned hash = amqp_conn_hash(conn, RT_BYTES(&number, sizeof(number)));
    HASH_FIND_BYHASHVALUE(hh, conn->channels, &number, sizeof(number), hash, channel);
    if (channel) return conn->recent_channel = channel;
    broker_principal_charge(&conn->principal, CHANNEL_BYTES);
    channel = rt_alloc(sizeof(*channel));
    *channel = (struct amqp_channel){.conn = conn, .number = number, .timeout_ns = AMQP_NEVER};
    rt_list_init(&channel->wake_link);
    rt_list_init(&channel->commands);
    rt_list_init(&channel->publishes);
    rt_list_init(&channel->uncommitted);
    rt_list_init(&channel->subscribers);
    HASH_ADD_BYHASHVALUE(hh, conn->channels, number, sizeof(number), hash, channel);
    amqp_channel_wake(channel);
    return conn->recent_channel = channel;
}

static void channel_free(struct amqp_channel *channel) {
    struct amqp_conn *conn = channel->conn;
    if (channel->state == AMQP_CHANNEL_OPEN) amqp_channel_set_state(channel, AMQP_CHANNEL_CLOSED);
    amqp_pressure_clear_incoming(channel);
    broker_principal_release(&conn->principal, CHANNEL_BYTES);
    rt_buf_fini(&channel->incoming.bytes);
    rt_list_remove(&channel->wake_link);
    HASH_DEL(conn->channels, channel);
    conn->recent_channel = NULL;
    rt_free(channel);
}

void amqp_commands_continue(struct amqp_channel *channel) {
    amqp_confirms_flush(channel);
    commands_run(channel);
    if (!amqp_channel_is_open(channel)) channel_release(channel);
    if (channel->needs_credit) amqp_subscribers_give_credit(channel);
    if (channel->awaited || !rt_list_is_empty(&channel->commands)) return;
    bool is_unused =
        channel->state == AMQP_CHANNEL_CLOSED && channel->incoming.expects == AMQP_EXPECTS_METHOD;
    if ((is_unused || channel->conn->state > AMQP_CONN_OPEN) && channel_try_finish(channel, NULL))
        channel_free(channel);
}
