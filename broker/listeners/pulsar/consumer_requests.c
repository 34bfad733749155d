// SEEK, GET_LAST_MESSAGE_ID, UNSUBSCRIBE and CONSUMER_STATS. See
// docs/protocols/pulsar-wire-behaviour.md, 14 to 16.
#include "broker/listeners/pulsar/commands.h"
#include "broker/listeners/pulsar/consumer.h"

// C++ clients, and those built on them, crash if the answer to UNSUBSCRIBE comes quickly: a
// consumer of several topics sends it for each of them in a loop, and the last answer frees memory
// that the loop still uses (MultiTopicsConsumerImpl::unsubscribeAsync, seen in versions 3.2
// to 4.2). These clients get the answer after this time at the earliest, and all others at once.
enum { UNSUBSCRIBE_ANSWER_MS = 10 };

struct consumer_request {
    struct service_last_message last;  // the other commands use only its `request`
    struct broker_conn *conn;
    uint64_t id;
    int32_t partition;
    uint64_t due_ns;  // SUCCESS is not sent before this time
    struct rt_timer delay;
};

static struct consumer_request *request_of(struct service_request *request) {
    return rt_container_of(request, struct consumer_request, last.request);
}

static void on_request_released(struct service_request *request) {
    struct consumer_request *self = request_of(request);
    struct broker_conn *conn = self->conn;
    if (rt_timer_is_armed(&self->delay)) return;
    rt_free(self);
    broker_conn_drop(conn);
}

// Sends the delayed answer and frees the request, which the service has already released.
static void on_delayed_success_due(struct rt_timer *timer) {
    struct consumer_request *self = rt_container_of(timer, struct consumer_request, delay);
    broker_conn_success(self->conn, self->id);
    on_request_released(&self->last.request);
}

static void on_request_answered(struct service_request *request,
                                const struct broker_refusal *refusal) {
    struct consumer_request *self = request_of(request);
    if (refusal)
        broker_conn_refuse(self->conn, self->id, refusal);
    else if (rt_loop_now(self->conn->server->loop) < self->due_ns)
        rt_timer_at(&self->delay, self->due_ns);
    else
        broker_conn_success(self->conn, self->id);
}

static struct consumer_request *request_new(const struct conn_consumer *consumer, uint64_t id) {
    struct consumer_request *self = RT_NEW(struct consumer_request);
    self->last.request = (struct service_request){on_request_answered, on_request_released};
    self->conn = consumer->conn;
    self->id = id;
    self->partition = consumer->partition;
    rt_timer_init(&self->delay, self->conn->server->loop, on_delayed_success_due,
                  "broker.unsubscribed");
    broker_conn_hold(self->conn);
    return self;
}

// Returns NULL after refusing the request.
static struct conn_consumer *require_consumer(struct broker_conn *conn, uint64_t id,
                                              uint64_t request) {
    static const struct broker_refusal refusal = {BROKER_REASON_NO_CONSUMER, "Consumer not found"};
    struct conn_consumer *consumer = conn_consumer_find(conn, id);
    if (!consumer) broker_conn_refuse(conn, request, &refusal);
    return consumer;
}

rt_err on_seek(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_seek *seek = &command->seek;
    const struct broker_entry_id id = broker_pulsar_entry_id(&seek->message_id);
    struct conn_consumer *consumer = require_consumer(conn, seek->consumer_id, seek->request_id);
    if (!consumer) return RT_OK;
    if (!seek->has_message_id && !seek->has_message_publish_time) {
        broker_conn_error(conn, seek->request_id, PROTO_PULSAR_ERR_METADATA_ERROR,
                          "Message id and message publish time were not present");
        return RT_OK;
    }
    if (id.unacked_words > BROKER_UNACKED_WORDS_MAX) return RT_EPROTO;
    // Java clients send a time before 1970 to seek to the beginning. It arrives as a huge number.
    uint64_t time_ms = seek->message_publish_time > INT64_MAX ? 0 : seek->message_publish_time;
    service_consumer_seek(consumer->attached, seek->has_message_id ? &id : NULL, time_ms,
                          &request_new(consumer, seek->request_id)->last.request);
    return RT_OK;
}

rt_err on_unsubscribe(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_unsubscribe *given = &command->unsubscribe;
    struct conn_consumer *consumer = require_consumer(conn, given->consumer_id, given->request_id);
    if (!consumer) return RT_OK;
    struct consumer_request *self = request_new(consumer, given->request_id);
    if (rt_bytes_starts_with(rt_bytes_of(conn->client), RT_BYTES_LITERAL("Pulsar-CPP")))
        self->due_ns = rt_loop_now(conn->server->loop) + UNSUBSCRIBE_ANSWER_MS * RT_NS_PER_MS;
    service_consumer_unsubscribe(consumer->attached, given->force, &self->last.request);
    return RT_OK;
}

// GET_LAST_MESSAGE_ID

static void on_last_message_id_found(struct service_request *request,
                                     const struct broker_refusal *refusal) {
    const struct consumer_request *self = request_of(request);
    const struct service_last_message *last = &self->last;
    if (refusal) return broker_conn_refuse(self->conn, self->id, refusal);
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_GET_LAST_MESSAGE_ID_RESPONSE,
        .last_id_response = {
            .request_id = self->id,
            .last_message_id = {.ledger_id = (uint64_t)last->position.ledger,
                                .entry_id = (uint64_t)last->position.entry,
                                .partition = self->partition,
                                .has_partition = true,
                                .batch_index = last->batch_index,
                                .has_batch_index = true},
            .has_consumer_mark_delete_position = true,
            .consumer_mark_delete_position = {.ledger_id = (uint64_t)last->acked.ledger,
                                              .entry_id = (uint64_t)last->acked.entry}}};
    broker_conn_send(self->conn, &answer);
}

rt_err on_get_last_message_id(struct broker_conn *conn, struct proto_pulsar_command *command) {
    uint64_t request = command->last_id.request_id;
    struct conn_consumer *consumer = require_consumer(conn, command->last_id.consumer_id, request);
    if (!consumer) return RT_OK;
    struct consumer_request *self = request_new(consumer, request);
    self->last.request.answered = on_last_message_id_found;
    service_consumer_find_last(consumer->attached, &self->last);
    return RT_OK;
}

// CONSUMER_STATS

static void fill_stats(struct proto_pulsar_consumer_stats_response *out,
                       const struct conn_consumer *consumer) {
    const struct service_consumer_stats stats = service_consumer_stats(consumer->attached);
    out->consumer_name = stats.name;
    out->available_permits = stats.credits;
    out->unacked_messages = stats.unacked;
    out->address = rt_bytes_of(rt_conn_peer(&consumer->conn->stream));
    out->type = rt_bytes_of(broker_subscription_type_name(stats.type));
    out->msg_backlog = stats.backlog;
    out->msg_rate_out = stats.messages_rate;
    out->msg_throughput_out = stats.bytes_rate;
    out->msg_rate_redeliver = stats.redelivered_rate;
    out->message_ack_rate = stats.acked_rate;
    out->has_consumer_name = out->has_available_permits = out->has_unacked_messages =
        out->has_address = out->has_type = out->has_msg_backlog = out->has_msg_rate_out =
            out->has_msg_throughput_out = out->has_msg_rate_redeliver = out->has_message_ack_rate =
                true;
}

rt_err on_consumer_stats(struct broker_conn *conn, struct proto_pulsar_command *command) {
    struct conn_consumer *consumer = conn_consumer_find(conn, command->consumer_stats.consumer_id);
    struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_CONSUMER_STATS_RESPONSE,
        .consumer_stats_response = {.request_id = command->consumer_stats.request_id}};
    struct proto_pulsar_consumer_stats_response *stats = &answer.consumer_stats_response;
    if (consumer) {
        fill_stats(stats, consumer);
    } else {
        stats->error_code = PROTO_PULSAR_ERR_CONSUMER_NOT_FOUND;
        stats->error_message = RT_BYTES_LITERAL("Consumer not found");
        stats->has_error_code = stats->has_error_message = true;
    }
    broker_conn_send(conn, &answer);
    return RT_OK;
}
