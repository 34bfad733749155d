// basic.publish: checks a message and routes it. Also confirm.select.
#include <inttypes.h>

#include "broker/listeners/amqp/session/methods.h"
#include "broker/listeners/amqp/session/permits.h"

void amqp_do_confirm_select(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (channel->use.is_transactional)
        return amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                                 "cannot switch from tx to confirm mode");
    channel->use.confirms = true;
    amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_CONFIRM_SELECT_OK));
}

static enum proto_amqp_code properties_prepare(const struct amqp_channel *channel,
                                               struct proto_amqp_properties *properties,
                                               struct proto_amqp_error *error) {
    if (proto_amqp_properties_decode(channel->command->properties, properties))
        return proto_amqp_error_set(error, PROTO_AMQP_SYNTAX_ERROR,
                                    "the properties of a message cannot be decoded");
    if (properties->flags & PROTO_AMQP_HAS_USER_ID) {
        const struct rt_bytes user = amqp_conn_user(channel->conn);
        if (!rt_bytes_equal(properties->user_id, user) &&
            !amqp_permits_allow_any_user_id(channel->conn))
            return proto_amqp_error_set(
                error, PROTO_AMQP_PRECONDITION_FAILED,
                "user_id property set to '%.*s' but authenticated user was '%.*s'",
                AMQP_TEXT(properties->user_id), AMQP_TEXT(user));
    }
    if (!rt_bytes_equal(properties->reply_to, RT_BYTES_LITERAL(AMQP_REPLY_TO)))
        return PROTO_AMQP_OK;
    if (!channel->reply_box)
        return proto_amqp_error_set(error, PROTO_AMQP_PRECONDITION_FAILED,
                                    "fast reply consumer does not exist");
    properties->reply_to = amqp_reply_box_address(channel->reply_box);
    return PROTO_AMQP_OK;
}

// A body without a slab is copied, so a message that waits keeps no buffer of the socket.
static const struct amqp_message *message_build(const struct amqp_channel *channel,
                                                const struct proto_amqp_method *method,
                                                struct proto_amqp_error *error) {
    struct proto_amqp_properties properties;
    if (properties_prepare(channel, &properties, error)) return NULL;
    const struct amqp_publication publication = {.exchange = method->exchange,
                                                 .routing_key = method->routing_key,
                                                 .properties = &properties,
                                                 .body = channel->command->body,
                                                 .now_ms = amqp_conn_wall_ms(channel->conn)};
    return amqp_message_from_publish(rt_loop_slabs(channel->conn->server->loop), &publication,
                                     error);
}

static bool exchange_accepts(struct amqp_channel *channel, const struct amqp_route *route,
                             const struct amqp_message *message) {
    struct proto_amqp_error error;
    if (!amqp_route_check(channel->conn->hold.vhost, route, message, &error)) return true;
    if (amqp_channel_knows_vhost(channel, amqp_do_publish)) amqp_channel_refuse(channel, &error);
    return false;
}

// Refuses an invalid message. As in RabbitMQ, an error about the exchange is reported first.
static void message_refuse(struct amqp_channel *channel, struct rt_bytes exchange,
                           const struct proto_amqp_error *error) {
    const struct amqp_route route = {.exchange =
                                         amqp_exchange_find(channel->conn->hold.vhost, exchange)};
    if (exchange_accepts(channel, &route, &(struct amqp_message){.exchange = exchange}))
        amqp_channel_refuse(channel, error);
}

static void publish_count(struct amqp_channel *channel, const struct amqp_route *route,
                          bool is_unroutable) {
    struct amqp_sessions *sessions = channel->conn->sessions;
    channel->use.published++;
    amqp_route_count(route);
    amqp_count(sessions->server, AMQP_STATISTIC_UNROUTABLE, is_unroutable);
    if (!sessions->received++) rt_flush_later(sessions->server->loop, &sessions->tally);
}

static void message_route(struct amqp_channel *channel, const struct amqp_message *message,
                          bool is_mandatory) {
    const struct amqp_route route = amqp_route_message(channel->conn->hold.vhost, message);
    const bool is_reply = amqp_confirms_is_reply(message),
               is_unroutable = !route.count && !is_reply;
    channel->conn->routes_slowly = route.was_slow;
    if (!exchange_accepts(channel, &route, message) ||
        !amqp_permits_allow_route(channel, message, &route, amqp_do_publish))
        return;
    if (route.needs_sync && !is_reply) {
        if (!amqp_channel_has_synced(channel, amqp_do_publish)) return;
        // Without the metadata service it is unknown whether a queue wants the message.
        if (is_unroutable && channel->sync_err && channel->use.confirms)
            return amqp_confirms_refuse(channel);
        if (is_unroutable && !amqp_channel_knows_vhost(channel, amqp_do_publish)) return;
    }
    publish_count(channel, &route, is_unroutable);
    if (channel->use.is_transactional)
        return amqp_transaction_add(channel, message, &route, is_unroutable && is_mandatory);
    if (is_unroutable && is_mandatory) amqp_confirms_return(channel, message);
    amqp_confirms_send(channel, message, route.targets, route.count);
}

static void publish_refuse_as_full(struct amqp_channel *channel) {
    if (channel->use.confirms) return amqp_confirms_refuse(channel);
    amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                      "a queue in memory is full, and this connection has to acknowledge messages "
                      "before it publishes more");
}

void amqp_do_publish(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    const struct amqp_command *command = channel->command;
    struct proto_amqp_error error;
    if (channel->conn->routes_slowly && amqp_conn_should_yield(channel->conn)) {
        channel->next = amqp_do_publish;
        return amqp_channel_wake(channel);
    }
    if (method->immediate)
        return amqp_channel_fail(channel, PROTO_AMQP_NOT_IMPLEMENTED, "immediate=true");
    if (command->body_size != command->body.size)
        return amqp_channel_fail(
            channel, PROTO_AMQP_PRECONDITION_FAILED,
            "message size %" PRIu64
            " is larger than configured max size %zu (geminga.amqpMaxMessageBytes, "
            "geminga.maxEntrySize or maxMessageSize)",
            command->body_size, amqp_body_size_max(channel->conn->server));
    if (!amqp_permits_allow_publish(channel, method->exchange, amqp_do_publish)) return;
    if (channel->conn->sheds) return publish_refuse_as_full(channel);
    const struct amqp_message *message = message_build(channel, method, &error);
    if (!message) return message_refuse(channel, method->exchange, &error);
    message_route(channel, message, method->mandatory);
    amqp_message_drop(message);
}
