// The class tx. A commit stores the publishes first and the settlements afterwards, so a crash in
// between repeats messages and loses none. It is not atomic, as in RabbitMQ.
#include <stdlib.h>

#include "broker/listeners/amqp/session/methods.h"
#include "broker/listeners/amqp/session/permits.h"
#include "broker/listeners/amqp/session/pressure.h"
#include "broker/listeners/amqp/session/subscribers.h"
#include "runtime/sort.h"

enum { PUBLISHES_UNTIMED = 16 };

struct uncommitted {
    struct rt_list link;
    const struct amqp_message *message;
    struct rt_buf targets;  // for each the delay (8) and the queue's name as a short string
    size_t charged_bytes;
    size_t chosen_count;  // of the targets if the route has a choice, otherwise 0
    bool is_returned;
};

void amqp_do_tx_select(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (channel->use.confirms)
        return amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                                 "cannot switch from confirm to tx mode");
    channel->use.is_transactional = true;
    amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_TX_SELECT_OK));
}

void amqp_transaction_add(struct amqp_channel *channel, const struct amqp_message *message,
                          const struct amqp_route *route, bool is_returned) {
    struct amqp_conn *conn = channel->conn;
    struct uncommitted *publish = RT_NEW(struct uncommitted);
    struct rt_writer w = rt_writer_into(&publish->targets);
    for (size_t i = 0; i < route->count; i++) {
        rt_write_be64(&w, route->targets[i].delay_ms);
        proto_amqp_write_short(&w, route->targets[i].queue->address.name);
    }
    publish->message = amqp_message_hold(message);
    publish->chosen_count = route->has_choice ? route->count : 0;
    publish->is_returned = is_returned;
    publish->charged_bytes =
        sizeof(*publish) + amqp_message_footprint(message) + publish->targets.capacity;
    const bool has_room = amqp_pressure_admits_state(conn, publish->charged_bytes);
    rt_list_push_back(&channel->uncommitted, &publish->link);
    channel->uncommitted_count++;
    conn->uncommitted_bytes += publish->charged_bytes;
    broker_principal_charge(&conn->principal, publish->charged_bytes);
    if (conn->uncommitted_bytes > (size_t)conn->server->settings->transaction_bytes_max)
        amqp_channel_fail(
            channel, PROTO_AMQP_PRECONDITION_FAILED,
            "the transactions of this connection exceed geminga.amqpMaxTransactionBytes");
    else if (!has_room)
        amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                          "the broker has no memory for this transaction now");
}

static void publish_free(struct amqp_channel *channel, struct uncommitted *publish) {
    struct amqp_conn *conn = channel->conn;
    channel->uncommitted_count--;
    rt_list_remove(&publish->link);
    conn->uncommitted_bytes -= publish->charged_bytes;
    broker_principal_release(&conn->principal, publish->charged_bytes);
    amqp_message_drop(publish->message);
    rt_buf_fini(&publish->targets);
    rt_free(publish);
}

void amqp_transaction_clear(struct amqp_channel *channel) {
    rt_list_each_safe (node, &channel->uncommitted)
        publish_free(channel, rt_container_of(node, struct uncommitted, link));
    rt_buf_fini(&channel->uncommitted_acks);
}

static struct amqp_settlement *settlements_of(const struct amqp_channel *channel, size_t *count) {
    *count = channel->uncommitted_acks.size / sizeof(struct amqp_settlement);
    return (void *)channel->uncommitted_acks.data;
}

static bool channel_has_transaction(struct amqp_channel *channel) {
    if (!channel->use.is_transactional)
        amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED, "channel is not transactional");
    return channel->use.is_transactional;
}

void amqp_do_tx_rollback(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    size_t count;
    const struct amqp_settlement *settlements = settlements_of(channel, &count);
    if (!channel_has_transaction(channel)) return;
    for (size_t i = 0; i < count; i++) {
        const struct amqp_unacked delivery = settlements[i].delivery;
        amqp_tags_add(&channel->tags, delivery);
        if (delivery.deadline_ns < channel->timeout_ns) channel->timeout_ns = delivery.deadline_ns;
    }
    if (count) amqp_tags_sort(&channel->tags);
    amqp_conn_check_by(channel->conn, channel->timeout_ns);
    amqp_transaction_clear(channel);
    amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_TX_ROLLBACK_OK));
}

// COMMIT

static void commit_end(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (channel->answer.result != AMQP_QUEUE_OK && channel->answer.result != AMQP_QUEUE_DELETED)
        return amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED, "partial tx completion");
    amqp_channel_reply(channel, method, AMQP_METHOD(PROTO_AMQP_TX_COMMIT_OK));
}

static void commit_send_settlements(struct amqp_channel *channel,
                                    const struct proto_amqp_method *method) {
    size_t count;
    const struct amqp_settlement *settlements = settlements_of(channel, &count);
    if (channel->publish_count) {
        channel->next = commit_send_settlements;
        return;
    }
    if (!count || channel->answer.result != AMQP_QUEUE_OK) return commit_end(channel, method);
    for (size_t i = 0; i < count; i++) settlements[i].delivery.subscriber->committing++;
    for (size_t i = 0; i < count; i++) {
        struct amqp_subscriber *subscriber = settlements[i].delivery.subscriber;
        amqp_subscriber_settle(&settlements[i]);
        if (--subscriber->committing) continue;
        amqp_receiver_flush(subscriber->receiver, amqp_channel_await_answer(channel, commit_end));
        amqp_subscriber_close_if_idle(subscriber);
    }
    rt_buf_fini(&channel->uncommitted_acks);
}

// Sends ahead of the publishes only the settlements for target queues that are in memory and full,
// since those may be waiting for this commit.
static void commit_settle_targets_first(struct amqp_channel *channel,
                                        const struct proto_amqp_method *method) {
    size_t count, kept = 0;
    struct amqp_settlement *settlements = settlements_of(channel, &count);
    if (!amqp_confirms_have_arrived(channel, commit_settle_targets_first)) return;
    if (!channel->publish_count || channel->answer.result != AMQP_QUEUE_OK)
        return commit_send_settlements(channel, method);
    for (size_t i = 0; i < count; i++) {
        if (settlements[i].makes_room) {
            amqp_subscriber_settle(&settlements[i]);
            amqp_subscriber_close_if_idle(settlements[i].delivery.subscriber);
        } else {
            settlements[kept++] = settlements[i];
        }
    }
    channel->uncommitted_acks.size = kept * sizeof(*settlements);
    commit_send_settlements(channel, method);
}

// Reads the next target whose queue still exists.
static bool target_next(const struct amqp_channel *channel, struct rt_reader *r,
                        struct amqp_route_target *target) {
    while (rt_reader_left(r)) {
        target->delay_ms = rt_read_be64(r);
        target->queue = amqp_queue_find(channel->conn->hold.vhost, proto_amqp_read_short(r));
        if (target->queue) return true;
    }
    return false;
}

// Sets `makes_room` of the uncommitted settlements.
static void target_queue_settlements_mark(struct amqp_channel *channel) {
    size_t count;
    struct amqp_settlement *settlements = settlements_of(channel, &count);
    struct rt_buf ids = {0};
    if (!count) return;
    rt_list_each (node, &channel->uncommitted) {
        const struct uncommitted *publish = rt_container_of(node, struct uncommitted, link);
        struct rt_reader r = rt_reader_over(rt_buf_bytes(&publish->targets));
        for (struct amqp_route_target target; target_next(channel, &r, &target);) {
            if (!target.queue->topic.size)
                rt_buf_append(&ids, RT_BYTES(&target.queue->address.id, sizeof(uint64_t)));
        }
    }
    if (!ids.data) return;
    const size_t id_count = ids.size / sizeof(uint64_t);
    qsort(ids.data, id_count, sizeof(uint64_t), rt_order_u64);
    for (size_t i = 0; i < count; i++) {
        const uint64_t id = settlements[i].delivery.subscriber->queue->address.id;
        settlements[i].makes_room =
            bsearch(&id, ids.data, id_count, sizeof(id), rt_order_u64) != NULL;
    }
    rt_buf_fini(&ids);
}

// The result borrows from `targets`.
static struct amqp_route route_of(const struct amqp_channel *channel,
                                  const struct uncommitted *publish, struct rt_buf *targets) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&publish->targets));
    struct amqp_route_target target;
    while (target_next(channel, &r, &target))
        rt_buf_append(targets, RT_BYTES(&target, sizeof(target)));
    return (struct amqp_route){.targets = (const void *)targets->data,
                               .count = targets->size / sizeof(target)};
}

static void publish_send(struct amqp_channel *channel, const struct uncommitted *publish) {
    struct rt_buf targets = {0};
    if (publish->is_returned) return amqp_confirms_return(channel, publish->message);
    const struct amqp_route route = route_of(channel, publish, &targets);
    amqp_confirms_send(channel, publish->message, route.targets, route.count);
    rt_buf_fini(&targets);
}

// The rights to the exchange, the keys and the queues may have been revoked since the publish.
static bool publish_is_permitted(struct amqp_channel *channel, const struct uncommitted *publish) {
    const struct amqp_message *message = publish->message;
    struct rt_buf targets = {0};
    if (channel->conn->needs_no_grants) return true;
    if (!amqp_permits_allow_publish(channel, message->exchange, amqp_do_tx_commit)) return false;
    struct amqp_route route = route_of(channel, publish, &targets);
    route.exchange = amqp_exchange_find(channel->conn->hold.vhost, message->exchange);
    const bool may = amqp_permits_allow_route(channel, message, &route, amqp_do_tx_commit);
    rt_buf_fini(&targets);
    return may;
}

// Whether a queue that an exchange chose for the message has been deleted since. The exchange would
// now choose another queue, which lacks the message.
static bool chosen_queue_is_gone(const struct amqp_channel *channel,
                                 const struct uncommitted *publish) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&publish->targets));
    struct amqp_route_target target;
    size_t count = 0;
    while (count < publish->chosen_count && target_next(channel, &r, &target)) count++;
    return count < publish->chosen_count;
}

// Sends a commit's publishes; a large commit continues as the earlier ones are stored. It does not
// wait here for a full queue in memory, which may need the commit's settlements.
static void commit_publish(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    struct amqp_conn *conn = channel->conn;
    unsigned count = 0;
    rt_list_each_safe (node, &channel->uncommitted) {
        struct uncommitted *publish = rt_container_of(node, struct uncommitted, link);
        const bool waits =
            channel->appends && conn->held_bytes[AMQP_MEMORY_UNSTORED] >=
                                    (size_t)conn->server->settings->publish_bytes_max;
        if (waits || (++count % PUBLISHES_UNTIMED == 0 && amqp_conn_should_yield(conn))) {
            if (!waits) amqp_channel_wake(channel);
            channel->next = commit_publish;
            return;
        }
        publish_send(channel, publish);
        publish_free(channel, publish);
    }
    commit_settle_targets_first(channel, method);
}

void amqp_do_tx_commit(struct amqp_channel *channel, const struct proto_amqp_method *method) {
    if (!channel_has_transaction(channel)) return;
    rt_list_each (node, &channel->uncommitted) {
        const struct uncommitted *publish = rt_container_of(node, struct uncommitted, link);
        if (!publish_is_permitted(channel, publish)) return;
        if (chosen_queue_is_gone(channel, publish))
            return amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                                     "a queue for a message was deleted; nothing was committed");
    }
    target_queue_settlements_mark(channel);
    commit_publish(channel, method);
}
