#include "broker/listeners/amqp/session/confirms.h"

#include <stdlib.h>

#include "broker/listeners/amqp/session/pressure.h"

enum { MEMORY_QUEUE_WAIT_MS = 1000, WIDE_TARGETS = 8 };

// The lower half of a completion's cookie is the hash of the queue's name. The upper half has two
// flags, and above them the low bits of the queue's id.
#define COOKIE_STORED (UINT64_C(1) << 32)
#define COOKIE_REPLY (UINT64_C(1) << 33)
#define COOKIE_ID_SHIFT 34

struct publish {
    struct rt_list link;
    struct amqp_conn *conn;
    struct amqp_channel *channel;  // NULL: abandoned
    const struct amqp_message *message;
    uint64_t number;  // 0: it gets no confirm
    uint64_t began_ns;
    size_t awaited, charged_bytes;
    enum amqp_queue_result result;
    bool is_committed;
    bool is_orphan;         // It counts in the connection's `orphans`.
    struct rt_buf deleted;  // the cookies of the targets that were deleted
    struct amqp_vhost_sync sync;
};

static void publish_free(struct publish *publish) {
    amqp_pressure_release(publish->conn, AMQP_MEMORY_UNSTORED, publish->charged_bytes);
    amqp_message_drop(publish->message);
    rt_buf_fini(&publish->deleted);
    rt_free(publish);
}

// Counts an append or sync as pending. These end within a time limit, unlike publishes to a full
// queue in memory.
static void append_begin(struct publish *publish) {
    publish->conn->appends++;
    if (publish->channel) publish->channel->appends++;
}

static void append_end(struct publish *publish) {
    publish->conn->appends--;
    if (publish->channel && --publish->channel->appends == 0) amqp_channel_wake(publish->channel);
}

// FAILURES

// Whether a confirm or the answer to a commit tells the publisher the result.
static bool publish_is_answered(const struct publish *publish) {
    return publish->number || publish->is_committed;
}

// Of the results of several queues, the most severe one counts.
static void publish_fail(struct publish *publish, enum amqp_queue_result result) {
    if (publish->result == AMQP_QUEUE_OK || publish->result == AMQP_QUEUE_REFUSED ||
        result == AMQP_QUEUE_FAILED)
        publish->result = result;
    if (publish->channel && publish->is_committed) publish->channel->answer.result = result;
}

// Reports a lost message by closing the channel or connection, the only way without confirms. As in
// RabbitMQ, a refusal by a queue's x-overflow causes no error.
static void lost_publish_report(const struct publish *publish) {
    struct amqp_channel *channel = publish->channel;
    const char *text =
        "a published message was not stored: its queue has reached a memory limit, "
        "a size limit or a backlog quota, or was deleted and declared again";
    if (publish->result == AMQP_QUEUE_OK || publish->result == AMQP_QUEUE_REFUSED) return;
    if (publish->result == AMQP_QUEUE_FAILED)
        return amqp_conn_fail(publish->conn, PROTO_AMQP_BASIC_PUBLISH, PROTO_AMQP_INTERNAL_ERROR,
                              "a published message could not be stored");
    // A client that is closing its connection ignores channel frames, so the connection fails
    // instead.
    if (!channel || publish->conn->state != AMQP_CONN_OPEN)
        return amqp_conn_fail(publish->conn, PROTO_AMQP_BASIC_PUBLISH, PROTO_AMQP_RESOURCE_ERROR,
                              "%s", text);
    const uint32_t running_id = channel->method_id;
    channel->method_id = PROTO_AMQP_BASIC_PUBLISH;
    amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED, "%s", text);
    channel->method_id = running_id;
}

static void publish_count_down(struct publish *publish) {
    if (--publish->awaited) return;
    if (publish->channel) return amqp_channel_wake(publish->channel);
    if (publish->is_orphan) {
        publish->conn->orphans--;
        lost_publish_report(publish);
    }
    amqp_conn_wake(publish->conn);
    publish_free(publish);
}

// DELETED QUEUES count as confirmed. But another broker may have redeclared the name before the
// publish, which has then missed the new queue.

static int name_hash_compare(const void *left, const void *right) {
    const uint32_t a = (uint32_t) * (const uint64_t *)left,
                   b = (uint32_t) * (const uint64_t *)right;
    return (a > b) - (a < b);
}

static uint64_t queue_cookie_of(const struct amqp_queue_definition *queue) {
    const uint32_t hash = rt_hash(queue->address.name.data, queue->address.name.size);
    return queue->address.id << COOKIE_ID_SHIFT | (queue->topic.size ? COOKIE_STORED : 0) | hash;
}

// Whether the publish has missed a redeclared queue. An in-memory queue's record can also outlast
// its broker; that case gets a nack, but does not close the channel.
static bool publish_has_missed_queue(const struct publish *publish) {
    const struct amqp_route route = amqp_route_message(publish->conn->hold.vhost, publish->message);
    if (route.is_too_costly) return true;
    // Had the exchange known of the deletion, it would have chosen one of the remaining queues.
    if (route.has_choice && publish_is_answered(publish)) return true;
    size_t count = publish->deleted.size / sizeof(uint64_t);
    qsort(publish->deleted.data, count, sizeof(uint64_t), name_hash_compare);
    for (size_t i = 0; i < route.count; i++) {
        const uint64_t cookie = queue_cookie_of(route.targets[i].queue);
        const uint64_t *deleted =
            bsearch(&cookie, publish->deleted.data, count, sizeof(cookie), name_hash_compare);
        if (deleted && (*deleted != cookie || publish_is_answered(publish))) return true;
    }
    return false;
}

static void on_vhost_synced(struct amqp_vhost_sync *sync, rt_err err) {
    struct publish *publish = rt_container_of(sync, struct publish, sync);
    if (err || publish_has_missed_queue(publish))
        publish_fail(publish, err ? AMQP_QUEUE_FAILED : AMQP_QUEUE_NOT_STORED);
    append_end(publish);
    publish_count_down(publish);
}

// SENDING

static void on_queue_answered(void *context, uint64_t cookie,
                              const struct amqp_queue_event *answer) {
    struct publish *publish = context;
    enum amqp_queue_result result = cookie & COOKIE_REPLY ? AMQP_QUEUE_OK : answer->result;
    if (cookie & COOKIE_STORED) append_end(publish);
    if (result == AMQP_QUEUE_DELETED) {
        rt_buf_append(&publish->deleted, RT_BYTES(&cookie, sizeof(cookie)));
    } else if (result != AMQP_QUEUE_OK) {
        publish_fail(publish, result);
    }
    if (publish->awaited > 1 || !publish->deleted.size) return publish_count_down(publish);
    append_begin(publish);
    amqp_vhost_sync_start(&publish->sync, publish->conn->hold.vhost);
}

static void target_send(struct publish *publish, const struct amqp_route_target *target) {
    struct amqp_server *server = publish->conn->server;
    const struct amqp_destination queue = amqp_destination_of(target->queue);
    const struct amqp_completion completion = {on_queue_answered, publish,
                                               queue_cookie_of(target->queue)};
    if (queue.topic.size) append_begin(publish);
    if (!target->delay_ms) return amqp_link_publish(server, &queue, publish->message, completion);
    struct amqp_message draft = *publish->message;
    draft.deliver_at_ms = draft.published_ms + target->delay_ms;
    const struct amqp_message *delayed = amqp_message_new(rt_loop_slabs(server->loop), &draft);
    amqp_link_publish(server, &queue, delayed, completion);
    amqp_message_drop(delayed);
}

bool amqp_confirms_is_reply(const struct amqp_message *message) {
    return !message->exchange.size && amqp_reply_is_address(message->routing_key);
}

// Another broker may get a small message once for each of its queues (queue/relayed.h).
static size_t publish_size(const struct amqp_message *message, size_t targets) {
    const size_t footprint = amqp_message_footprint(message);
    const bool is_copied = targets > WIDE_TARGETS && message->body.size < AMQP_SHARED_BYTES;
    return sizeof(struct publish) + footprint +
           targets * (AMQP_TARGET_BYTES + (is_copied ? footprint : 0));
}

void amqp_confirms_send(struct amqp_channel *channel, const struct amqp_message *message,
                        const struct amqp_route_target *targets, size_t count) {
    struct amqp_conn *conn = channel->conn;
    struct publish *publish = rt_alloc(sizeof(*publish));
    bool is_reply = amqp_confirms_is_reply(message);
    *publish = (struct publish){.conn = conn,
                                .channel = channel,
                                .message = amqp_message_hold(message),
                                .number = channel->use.confirms ? ++channel->use.publish_number : 0,
                                .began_ns = amqp_conn_now(conn),
                                .awaited = count + is_reply,
                                .charged_bytes = publish_size(message, count),
                                .is_committed = channel->use.is_transactional,
                                .sync.done = on_vhost_synced};
    amqp_pressure_charge(conn, AMQP_MEMORY_UNSTORED, publish->charged_bytes);
    rt_list_push_back(&channel->publishes, &publish->link);
    channel->publish_count++;
    for (size_t i = 0; i < count; i++) target_send(publish, &targets[i]);
    if (is_reply)
        amqp_reply_send(conn->server, rt_buf_bytes(&conn->space), message->routing_key, message,
                        (struct amqp_completion){on_queue_answered, publish, COOKIE_REPLY});
    if (!publish->awaited) amqp_channel_wake(channel);
}

// ANSWERING

void amqp_confirms_return(struct amqp_channel *channel, const struct amqp_message *message) {
    const struct proto_amqp_method method = {.id = PROTO_AMQP_BASIC_RETURN,
                                             .code = PROTO_AMQP_NO_ROUTE,
                                             .text = RT_BYTES_LITERAL("NO_ROUTE"),
                                             .exchange = message->exchange,
                                             .routing_key = message->routing_key};
    amqp_output_message(channel, &method, message, 0);
}

static void confirm_write(struct amqp_channel *channel, uint32_t id, uint64_t last, size_t count) {
    if (!count || !amqp_channel_is_open(channel)) return;
    amqp_output_method(channel->conn, channel->number,
                       AMQP_METHOD(id, .delivery_tag = last, .multiple = count > 1));
}

// Turns off `multiple` if earlier publishes are open: some clients would let a later ack with
// `multiple` cover this nack.
void amqp_confirms_refuse(struct amqp_channel *channel) {
    if (channel->publish_count) channel->use.confirms_singly = true;
    amqp_count(channel->conn->server, AMQP_STATISTIC_REFUSED, 1);
    confirm_write(channel, PROTO_AMQP_BASIC_NACK, ++channel->use.publish_number, 1);
}

static void failure_report(struct amqp_channel *channel, const struct publish *publish) {
    amqp_count(channel->conn->server, AMQP_STATISTIC_REFUSED, 1);
    if (publish->number)
        confirm_write(channel, PROTO_AMQP_BASIC_NACK, publish->number, 1);
    else if (!publish->is_committed)
        lost_publish_report(publish);
}

void amqp_confirms_flush(struct amqp_channel *channel) {
    uint64_t last = 0;
    size_t count = 0;
    rt_list_each_safe (node, &channel->publishes) {
        struct publish *publish = rt_container_of(node, struct publish, link);
        if (publish->awaited) break;
        if (publish->result != AMQP_QUEUE_OK || channel->use.confirms_singly) {
            confirm_write(channel, PROTO_AMQP_BASIC_ACK, last, count);
            count = 0;
        }
        if (publish->result != AMQP_QUEUE_OK) {
            failure_report(channel, publish);
        } else if (publish->number) {
            last = publish->number;
            count++;
        }
        rt_list_remove(node);
        channel->publish_count--;
        publish_free(publish);
    }
    confirm_write(channel, PROTO_AMQP_BASIC_ACK, last, count);
    if (!channel->publish_count) channel->use.confirms_singly = false;
}

bool amqp_confirms_have_arrived(struct amqp_channel *channel, amqp_step_fn *again) {
    if (!channel->publish_count) return true;
    const struct publish *oldest = rt_container_of(channel->publishes.next, struct publish, link);
    uint64_t limit_ns = oldest->began_ns + MEMORY_QUEUE_WAIT_MS * RT_NS_PER_MS;
    if (!channel->appends && oldest->awaited) {
        if (amqp_conn_now(channel->conn) >= limit_ns) return true;
        amqp_conn_check_by(channel->conn, limit_ns);
    }
    channel->next = again;
    return false;
}

void amqp_confirms_abandon(struct amqp_channel *channel) {
    rt_list_each_safe (node, &channel->publishes) {
        struct publish *publish = rt_container_of(node, struct publish, link);
        if (publish->result != AMQP_QUEUE_OK) failure_report(channel, publish);
        publish->channel = NULL;
        // If an error has closed the channel, that error already reports the failure of its open
        // publishes.
        publish->is_orphan =
            publish->awaited && !publish_is_answered(publish) && amqp_channel_is_open(channel);
        channel->conn->orphans += publish->is_orphan;
        if (!publish->awaited) publish_free(publish);
    }
    rt_list_init(&channel->publishes);
    channel->publish_count = channel->appends = 0;
}
