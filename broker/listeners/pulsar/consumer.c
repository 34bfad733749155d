// SUBSCRIBE, deliveries, FLOW and CLOSE_CONSUMER. See docs/protocols/pulsar-wire-behaviour.md, 9 to
// 11.
#include "broker/listeners/pulsar/consumer.h"

#include "broker/forms/version.h"
#include "broker/listeners/pulsar/access.h"
#include "broker/listeners/pulsar/commands.h"
#include "broker/listeners/pulsar/migrated.h"

// THE TABLE

// Also returns a consumer that is still being created.
static struct conn_consumer *consumer_find_any(struct broker_conn *conn, uint64_t id) {
    struct conn_consumer *consumer = NULL;
    HASH_FIND(hh, conn->consumers, &id, sizeof(id), consumer);
    return consumer;
}

struct conn_consumer *conn_consumer_find(struct broker_conn *conn, uint64_t id) {
    struct conn_consumer *consumer = consumer_find_any(conn, id);
    return consumer && service_consumer_is_ready(consumer->attached) ? consumer : NULL;
}

static void consumer_remove(struct conn_consumer *consumer, bool is_lost) {
    HASH_DEL(consumer->conn->consumers, consumer);
    consumer->conn->attached--;
    if (is_lost || consumer->conn->state == CONN_OVER)
        service_consumer_detach_lost(consumer->attached);
    else
        service_consumer_detach(consumer->attached);
}

void conn_consumers_end(struct broker_conn *conn) {
    struct conn_consumer *consumer, *next;
    HASH_ITER (hh, conn->consumers, consumer, next) consumer_remove(consumer, false);
    service_window_free(conn->window);
    conn->window = NULL;
}

void conn_consumers_confirm_alive(struct broker_conn *conn) {
    struct conn_consumer *consumer, *next;
    HASH_ITER (hh, conn->consumers, consumer, next)
        service_consumer_confirm_alive(consumer->attached);
}

// Returns the consumer to serve once the output has room again. Consumers take turns with one read
// of entries each. A consumer interrupted by the full output continues first; otherwise the next
// one follows.
static struct conn_consumer *next_consumer_to_serve(struct broker_conn *conn) {
    uint64_t id = conn->has_waiting ? conn->waits_first : conn->last_served;
    struct conn_consumer *consumer = consumer_find_any(conn, id);
    if (consumer && !conn->has_waiting) consumer = consumer->hh.next;
    conn->has_waiting = false;
    return consumer ? consumer : conn->consumers;
}

// Resumes the consumers in turn. The first one may fill the connection's output again, and would
// otherwise keep the others waiting until it has all its messages.
void conn_consumers_resume(struct broker_conn *conn) {
    struct conn_consumer *first = next_consumer_to_serve(conn), *consumer = first;
    for (; consumer; consumer = consumer->hh.next) service_consumer_resume(consumer->attached);
    for (consumer = conn->consumers; consumer != first; consumer = consumer->hh.next)
        service_consumer_resume(consumer->attached);
}

// DELIVERING. An entry is sent as it was stored, but always with a checksum, because some clients
// drop messages without one. Broker entry metadata is sent only to clients that ask for it, if the
// broker exposes it.

enum { SUM_SIZE = 6 };

static void on_deliver(void *context, const struct service_delivery *delivery) {
    struct conn_consumer *consumer = context;
    struct broker_conn *conn = consumer->conn;
    const struct proto_pulsar_entry *parts = delivery->parts;
    size_t added = parts->has_checksum ? 0 : SUM_SIZE;
    size_t offset = (size_t)(parts->message.data - delivery->entry.data);
    size_t shown = consumer->takes_entry_metadata ? offset : 0;
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_MESSAGE,
        .message = {.consumer_id = consumer->id,
                    .message_id = {.ledger_id = (uint64_t)delivery->position.ledger,
                                   .entry_id = (uint64_t)delivery->position.entry,
                                   .partition = consumer->partition,
                                   .has_partition = true},
                    .redelivery_count = delivery->redeliveries,
                    .has_redelivery_count = true,
                    .ack_set = (const int64_t *)delivery->unacked,
                    .ack_set_count = delivery->unacked_words,
                    .consumer_epoch = consumer->epoch,
                    .has_consumer_epoch = consumer->has_epoch}};
    struct rt_writer w = rt_writer_into(&conn->out);
    conn->last_served = consumer->id;
    rt_buf_clear(&conn->out);
    proto_pulsar_command_encode(&command, shown + parts->message.size + added, &w);
    if (shown) rt_write_bytes(&w, RT_BYTES(delivery->entry.data, shown));
    if (added) proto_pulsar_checksum_encode(parts->summed, &w);
    rt_conn_send(&conn->stream, rt_buf_bytes(&conn->out));
    struct rt_slice rest = rt_slice_sub(delivery->entry, offset, parts->message.size);
    rt_conn_send_slice(&conn->stream, rest);
    rt_slice_drop(&rest);
}

static bool is_output_full(void *context, bool has_entries) {
    const struct conn_consumer *consumer = context;
    struct broker_conn *conn = consumer->conn;
    if (!rt_conn_is_full(&conn->stream)) return false;
    if (!conn->has_waiting && has_entries) {
        conn->waits_first = consumer->id;
        conn->has_waiting = true;
    }
    return true;
}

// THE OTHER EVENTS

static void on_consumer_ready(void *context) {
    struct conn_consumer *consumer = context;
    consumer->partition = service_consumer_partition(consumer->attached);
    broker_conn_success(consumer->conn, consumer->request);
}

static void close_send(struct broker_conn *conn, uint64_t id, struct service_destination owner) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_CLOSE_CONSUMER,
        .close_consumer = {.consumer_id = id,
                           .request_id = UINT64_MAX,
                           .assigned_broker_service_url = owner.url,
                           .has_assigned_broker_service_url = owner.url.size > 0,
                           .assigned_broker_service_url_tls = owner.url_tls,
                           .has_assigned_broker_service_url_tls = owner.url_tls.size > 0}};
    broker_conn_send(conn, &command);
}

// Sends CLOSE_CONSUMER to C++ clients of version 4, from 4.0.1 on. They treat a refused consumer as
// connected, and retry only when it is closed (docs/protocols/pulsar-wire-behaviour.md, 9).
void conn_subscribe_refused(struct broker_conn *conn, uint64_t id) {
    const struct rt_bytes client = rt_bytes_of(conn->client);
    if (rt_bytes_starts_with(client, RT_BYTES_LITERAL("Pulsar-CPP-v4.")) &&
        !rt_bytes_starts_with(client, RT_BYTES_LITERAL("Pulsar-CPP-v4.0.0")) &&
        !consumer_find_any(conn, id))
        close_send(conn, id, (struct service_destination){0});
}

static void on_subscribe_refused(void *context, const struct broker_refusal *refusal) {
    struct conn_consumer *consumer = context;
    struct broker_conn *conn = consumer->conn;
    const uint64_t id = consumer->id;
    broker_conn_refuse(conn, consumer->request, refusal);
    consumer_remove(consumer, false);
    conn_subscribe_refused(conn, id);
}

static void on_active_consumer_change(void *context, bool is_active) {
    const struct conn_consumer *consumer = context;
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_ACTIVE_CONSUMER_CHANGE,
                                           .active_change = {.consumer_id = consumer->id,
                                                             .is_active = is_active,
                                                             .has_is_active = true}};
    broker_conn_send(consumer->conn, &command);
}

// These libraries close their connection at REACHED_END_OF_TOPIC, and would get it again with each
// new one: docs/protocols/pulsar-wire-behaviour.md, 16.1. Python and Node.js use the C++ library.
static bool fails_on_end_of_topic(const struct broker_conn *conn) {
    const struct rt_bytes client = rt_bytes_of(conn->client);
    return rt_bytes_starts_with(client, RT_BYTES_LITERAL("Pulsar-CPP")) ||
           rt_bytes_starts_with(client, RT_BYTES_LITERAL("Pulsar Go")) ||
           rt_bytes_starts_with(client, RT_BYTES_LITERAL("Pulsar-Go"));
}

static void on_end_of_topic(void *context) {
    const struct conn_consumer *consumer = context;
    if (fails_on_end_of_topic(consumer->conn)) return;
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_REACHED_END_OF_TOPIC,
                                           .end_of_topic = {.consumer_id = consumer->id}};
    broker_conn_send(consumer->conn, &command);
}

// Without an address the client looks the topic up.
static void on_consumer_closed(void *context, const struct service_closure *closure) {
    struct conn_consumer *consumer = context;
    const struct service_destination owner = conn_announce_destination(
        consumer->conn, closure, PROTO_PULSAR_MIGRATED_CONSUMER, consumer->id);
    if (closure->cause != SERVICE_CLOSED_UNSUBSCRIBED)
        close_send(consumer->conn, consumer->id, owner);
    consumer_remove(consumer, false);
}

static void on_liveness_probe_requested(void *context) {
    broker_conn_probe(((struct conn_consumer *)context)->conn);
}

static void on_topic_loaded(void *context) {
    struct conn_consumer *consumer = context;
    if (consumer->is_loading) broker_conn_count_loads(consumer->conn, -1);
    consumer->is_loading = false;
}

static void on_consumer_released(void *context) {
    struct broker_conn *conn = ((struct conn_consumer *)context)->conn;
    on_topic_loaded(context);
    rt_free(context);
    broker_conn_drop(conn);
}

static const struct service_consumer_events events = {.ready = on_consumer_ready,
                                                      .refused = on_subscribe_refused,
                                                      .closed = on_consumer_closed,
                                                      .deliver = on_deliver,
                                                      .released = on_consumer_released,
                                                      .is_full = is_output_full,
                                                      .activated = on_active_consumer_change,
                                                      .ended = on_end_of_topic,
                                                      .loaded = on_topic_loaded,
                                                      .probed = on_liveness_probe_requested};

// COMMANDS

static void key_shared_options_convert(struct broker_conn *conn,
                                       const struct proto_pulsar_key_shared *keys,
                                       struct service_consumer_options *options) {
    struct broker_slot_range *ranges =
        rt_arena_zero(&conn->arena, keys->hash_ranges_count + 1, sizeof(*ranges));
    for (size_t i = 0; i < keys->hash_ranges_count; i++)
        ranges[i] =
            (struct broker_slot_range){keys->hash_ranges[i].start, keys->hash_ranges[i].end};
    options->is_sticky = keys->key_shared_mode == PROTO_PULSAR_KEY_SHARED_STICKY;
    options->allows_out_of_order = keys->allow_out_of_order_delivery;
    options->ranges = ranges;
    options->range_count = keys->hash_ranges_count;
}

// The Java and Go clients close the connection at a frame above the announced size
// (docs/protocols/pulsar-wire-behaviour.md). Other clients read frames of any size. Java before 3.0
// names only its version.
static uint32_t entry_size_max(const struct broker_conn *conn) {
    enum { COMMAND_ROOM = 64 };
    const struct rt_bytes client = rt_bytes_of(conn->client);
    bool has_limit = rt_bytes_starts_with(client, RT_BYTES_LITERAL("Pulsar-Java")) ||
                     rt_bytes_starts_with(client, RT_BYTES_LITERAL("Pulsar Go")) ||
                     (conn->client[0] >= '0' && conn->client[0] <= '9');
    size_t announced = broker_service_message_size_max(conn->server->service);
    return has_limit ? (uint32_t)(announced + PROTO_PULSAR_FRAME_PADDING - COMMAND_ROOM) : 0;
}

static void consumer_create(struct broker_conn *conn,
                            const struct proto_pulsar_subscribe *request) {
    struct conn_consumer *consumer = RT_NEW(struct conn_consumer);
    const struct broker_entry_id start = broker_pulsar_entry_id(&request->start_message_id);
    if (!conn->window) conn->window = service_window_new(conn->server->service);
    struct service_consumer_options options = {
        .attachment = broker_conn_attachment(conn, request->consumer_id, consumer),
        .events = &events,
        .window = conn->window,
        .subscription = request->subscription,
        .type = broker_pulsar_subscription_type(request->sub_type),
        .is_durable = request->durable,
        .subscription_properties = request->subscription_properties,
        .subscription_property_count = request->subscription_properties_count,
        .starts_at_oldest = request->initial_position != PROTO_PULSAR_INITIAL_LATEST,
        .start = request->has_start_message_id ? &start.position : NULL,
        .start_index = start.batch_index,
        .rollback_s = request->start_message_rollback_duration_sec,
        .priority = request->priority_level,
        .entry_size_max = entry_size_max(conn),
        .reads_compacted = request->read_compacted,
        .is_replicated = request->replicate_subscription_state};
    options.attachment.topic = request->topic;
    options.attachment.creates = request->force_topic_creation;
    options.attachment.name = request->consumer_name;
    options.attachment.schema = request->has_schema ? &request->schema : NULL;
    options.attachment.properties = request->metadata;
    options.attachment.property_count = request->metadata_count;
    if (request->has_key_shared_meta)
        key_shared_options_convert(conn, &request->key_shared_meta, &options);
    *consumer = (struct conn_consumer){.id = request->consumer_id,
                                       .conn = conn,
                                       .request = request->request_id,
                                       .epoch = request->consumer_epoch,
                                       .has_epoch = request->has_consumer_epoch,
                                       .takes_entry_metadata = conn->takes_entry_metadata,
                                       .is_loading = true};
    for (size_t i = 0; i < request->metadata_count; i++)
        consumer->takes_entry_metadata |=
            rt_bytes_equal(request->metadata[i].key, RT_BYTES_LITERAL(BROKER_LABELS_PROPERTY));
    HASH_ADD(hh, conn->consumers, id, sizeof(consumer->id), consumer);
    conn->attached++;
    broker_conn_hold(conn);
    broker_conn_count_loads(conn, 1);
    consumer->attached = service_consumer_attach(conn->server->service, &options);
}

// A client sends SUBSCRIBE again if it got no answer in time. It has then dropped all messages that
// it received, and its permits.
rt_err on_subscribe(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_subscribe *request = &command->subscribe;
    if (!conn_access_use_tenant(conn, request->topic, request->request_id)) {
        conn_subscribe_refused(conn, request->consumer_id);
        return RT_OK;
    }
    struct conn_consumer *old = consumer_find_any(conn, request->consumer_id);
    if (!old) {
        if (!conn_fetch_start(conn, request)) consumer_create(conn, request);
    } else if (service_consumer_is_ready(old->attached)) {
        service_consumer_restart(old->attached);
        broker_conn_success(conn, request->request_id);
    } else {
        broker_conn_error(conn, request->request_id, PROTO_PULSAR_ERR_SERVICE_NOT_READY,
                          "Consumer is already present on the connection");
    }
    return RT_OK;
}

rt_err on_flow(struct broker_conn *conn, struct proto_pulsar_command *command) {
    struct conn_consumer *consumer = conn_consumer_find(conn, command->flow.consumer_id);
    if (!command->flow.message_permits) return RT_EPROTO;
    if (consumer)
        service_consumer_add_credits(consumer->attached, command->flow.message_permits);
    else
        conn_fetch_hurry(conn, command->flow.consumer_id);
    return RT_OK;
}

rt_err on_close_consumer(struct broker_conn *conn, struct proto_pulsar_command *command) {
    struct conn_consumer *consumer = consumer_find_any(conn, command->close_consumer.consumer_id);
    if (consumer) consumer_remove(consumer, command->close_consumer.is_lost);
    conn_fetch_close(conn, command->close_consumer.consumer_id);
    broker_conn_success(conn, command->close_consumer.request_id);
    return RT_OK;
}
