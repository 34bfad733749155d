// PRODUCER, SEND and CLOSE_PRODUCER. See docs/protocols/pulsar-wire-behaviour.md, 6 and 7.
//
// Each SEND is answered once, in the order of arrival. If an entry cannot be stored, the producer
// is closed instead. SENDs that the client has sent before it learns that are dropped, and it sends
// all unacknowledged messages again, in order.
#include "broker/service/attach/producer.h"

#include "broker/listeners/pulsar/access.h"
#include "broker/listeners/pulsar/commands.h"
#include "broker/listeners/pulsar/migrated.h"
#include "broker/types/offset_receipts.h"

// A client may close a producer that is still being created, and gets SUCCESS.
enum producer_state {
    PRODUCER_CREATING,
    // The client has its answer. If the broker closes the producer, it stays in this state and in
    // the table, so that SENDs that are still on their way do not count as protocol errors.
    PRODUCER_CREATED,
    PRODUCER_CLOSING,  // it is detached, and CLOSE_PRODUCER waits for the earlier SENDs
    PRODUCER_GONE      // it is detached, and not in the table
};

struct conn_producer {
    uint64_t id;
    UT_hash_handle hh;
    struct broker_conn *conn;
    struct service_producer *attached;
    uint64_t request;  // request id of PRODUCER, later of CLOSE_PRODUCER
    enum producer_state state;
    unsigned pending;  // SENDs without an answer
    bool is_loading;   // it counts in conn->loads
    bool wants_index;  // it is a writer of another broker, and its receipts name the message index
    bool reports_unretained;
    bool may_renumber;  // see last_sequence_of
};

// What is kept with each publish.
struct send_note {
    uint64_t sequence, highest;
    size_t size;  // charged to the connection
    bool has_highest;
    bool is_measured;  // its receipt counts for the latencies
};

// THE TABLE

static struct conn_producer *producer_find(struct broker_conn *conn, uint64_t id) {
    struct conn_producer *producer = NULL;
    HASH_FIND(hh, conn->producers, &id, sizeof(id), producer);
    return producer;
}

static bool is_ready(const struct conn_producer *producer) {
    return service_producer_is_ready(producer->attached);
}

static void producer_remove(struct conn_producer *producer) {
    HASH_DEL(producer->conn->producers, producer);
    producer->conn->attached--;
    if (producer->state != PRODUCER_CLOSING) service_producer_detach(producer->attached);
    producer->state = PRODUCER_GONE;
}

void conn_producers_end(struct broker_conn *conn) {
    struct conn_producer *producer, *next;
    HASH_ITER (hh, conn->producers, producer, next) producer_remove(producer);
}

void conn_producers_confirm_alive(struct broker_conn *conn) {
    struct conn_producer *producer, *next;
    HASH_ITER (hh, conn->producers, producer, next)
        service_producer_confirm_alive(producer->attached);
}

// CLOSE_PRODUCER is answered after all earlier SENDs.
static void close_finish_if_no_pending(struct conn_producer *producer) {
    if (producer->state != PRODUCER_CLOSING || producer->pending) return;
    broker_conn_success(producer->conn, producer->request);
    producer_remove(producer);
}

rt_err on_close_producer(struct broker_conn *conn, struct proto_pulsar_command *command) {
    uint64_t request = command->close_producer.request_id;
    struct conn_producer *producer = producer_find(conn, command->close_producer.producer_id);
    if (!producer || !is_ready(producer)) {
        broker_conn_success(conn, request);
        if (producer) producer_remove(producer);
        return RT_OK;
    }
    producer->request = request;
    producer->state = PRODUCER_CLOSING;
    service_producer_detach(producer->attached);
    close_finish_if_no_pending(producer);
    return RT_OK;
}

// SENDING

// The highest_sequence_id in the receipt for a replicated-subscription marker.
#define MARKER_RECEIPT (UINT64_C(1) << 63)

// A receipt for a replicator names the position that the entry has in the source topic, because
// sequence ids of different producers may be equal.
static void receipt_set_origin(const struct service_receipt *receipt,
                               struct proto_pulsar_send_receipt *answer) {
    if (receipt->origin == SERVICE_FROM_CLIENT) return;
    answer->has_highest_sequence_id = true;
    answer->highest_sequence_id = MARKER_RECEIPT;
    if (receipt->origin == SERVICE_REPLICATED_MARKER) return;
    answer->sequence_id = (uint64_t)receipt->source.ledger;
    answer->highest_sequence_id = (uint64_t)receipt->source.entry;
}

static void send_receipt(const struct conn_producer *producer,
                         const struct service_receipt *receipt) {
    const struct send_note *note = receipt->note;
    struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_SEND_RECEIPT,
        .send_receipt = {.producer_id = producer->id,
                         .sequence_id = note->sequence,
                         .highest_sequence_id = note->highest,
                         .has_highest_sequence_id = note->has_highest,
                         .message_id = {.ledger_id = (uint64_t)receipt->position.ledger,
                                        .entry_id = (uint64_t)receipt->position.entry},
                         .has_message_id = true}};
    if (producer->wants_index && receipt->index >= 0) {
        answer.send_receipt.message_id.ack_set = &receipt->index;
        answer.send_receipt.message_id.ack_set_count = 1;
    }
    receipt_set_origin(receipt, &answer.send_receipt);
    broker_conn_send(producer->conn, &answer);
}

// The C++ library, and with it those for Python and Node.js, fails a single message only at a
// ChecksumError. At any other error it reconnects and sends the message again, for ever
// (docs/protocols/pulsar-wire-behaviour.md, 7.2).
static enum proto_pulsar_server_error send_error_of(const struct broker_conn *conn,
                                                    enum broker_reason reason) {
    if (reason == BROKER_REASON_TOO_LARGE &&
        rt_bytes_starts_with(rt_bytes_of(conn->client), RT_BYTES_LITERAL("Pulsar-CPP")))
        return PROTO_PULSAR_ERR_CHECKSUM_ERROR;
    return broker_pulsar_error(reason);
}

static void send_error(const struct conn_producer *producer, uint64_t sequence, uint64_t highest,
                       const struct broker_refusal *refusal) {
    struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_SEND_ERROR,
        .send_error = {.producer_id = producer->id,
                       .sequence_id = highest > sequence ? highest : sequence,
                       .error = send_error_of(producer->conn, refusal->reason),
                       .message = rt_bytes_of(refusal->why)}};
    broker_conn_send(producer->conn, &answer);
}

static void on_published(void *context, const struct service_receipt *receipt) {
    struct conn_producer *producer = context;
    struct broker_conn *conn = producer->conn;
    const struct send_note *note = receipt->note;
    bool is_wanted = is_ready(producer) || producer->state == PRODUCER_CLOSING;
    producer->pending--;
    if (is_wanted && receipt->err == RT_EREFUSED)
        send_error(producer, note->sequence, note->highest, &receipt->refusal);
    if (is_wanted && !receipt->err) send_receipt(producer, receipt);
    if (note->is_measured && !receipt->err)
        send_latency_record_answer(&conn->server->latency, receipt->began_ns);
    broker_conn_release(conn, note->size);
    close_finish_if_no_pending(producer);
}

rt_err on_send(struct broker_conn *conn, const struct proto_pulsar_send *send,
               const struct rt_frame *frame, struct rt_bytes entry) {
    struct conn_producer *producer = producer_find(conn, send->producer_id);
    if (!producer || producer->state == PRODUCER_CREATING) return RT_EPROTO;
    const struct broker_txn_id txn = {send->txnid_most_bits, send->txnid_least_bits};
    const struct proto_ml_position shadowed = {(int64_t)send->message_id.ledger_id,
                                               (int64_t)send->message_id.entry_id};
    struct service_publish publish = {
        .entry = rt_frame_slice(frame, frame->size - entry.size, entry.size),
        .txn = send->has_txnid_least_bits && send->has_txnid_most_bits ? &txn : NULL,
        .shadowed = send->has_message_id ? &shadowed : NULL};
    struct broker_refusal refusal;
    void *memory;
    rt_err err = service_producer_publish(producer->attached, &publish, &memory, &refusal);
    rt_slice_drop(&publish.entry);
    if (err == RT_EREFUSED)
        send_error(producer, send->sequence_id, send->highest_sequence_id, &refusal);
    // With RT_ECLOSED the broker has closed the producer, and the client does not know it yet.
    if (err) return err == RT_EPROTO ? err : RT_OK;
    struct send_note *note = memory;
    *note =
        (struct send_note){.sequence = send->sequence_id,
                           .highest = send->highest_sequence_id,
                           .size = entry.size + service_producer_publish_bytes(producer->attached),
                           .has_highest = send->has_highest_sequence_id,
                           .is_measured = send_latency_sample_receive(&conn->server->latency)};
    producer->pending++;
    broker_conn_charge(conn, note->size);
    return RT_OK;
}

// THE OTHER EVENTS

// Until its first receipt, the C++ client takes its next sequence id from this reply, even after a
// reconnect. It would reuse the ids of its pending messages, and deduplication would drop the new
// messages. So the reply has an id beyond the pending ones. This is done only if the broker chose
// the producer's name, so that no application can resume from that id.
static int64_t last_sequence_of(const struct conn_producer *producer, int64_t stored) {
    const int64_t pending_max = UINT32_MAX;
    return producer->may_renumber && stored < INT64_MAX / 2 ? stored + pending_max : stored;
}

static void send_success(const struct conn_producer *producer) {
    const struct service_producer_info info = service_producer_info(producer->attached);
    struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_PRODUCER_SUCCESS,
        .producer_success = {.request_id = producer->request,
                             .producer_name = info.name,
                             .last_sequence_id = last_sequence_of(producer, info.last_sequence),
                             .has_last_sequence_id = true,
                             .schema_version = info.schema_version,
                             .has_schema_version = true,
                             .topic_epoch = info.topic_epoch,
                             .has_topic_epoch = info.has_topic_epoch,
                             .producer_ready = is_ready(producer),
                             .has_producer_ready = true}};
    if (producer->reports_unretained && service_producer_topic_retains_nothing(producer->attached))
        answer.producer_success.is_unretained = answer.producer_success.has_is_unretained = true;
    if (info.is_trusted_replicator) {
        answer.producer_success.replication_level = PROTO_PULSAR_REPLICATION_LEVEL;
        answer.producer_success.has_replication_level = true;
    }
    broker_conn_send(producer->conn, &answer);
}

static void on_producer_ready(void *context) {
    struct conn_producer *producer = context;
    producer->state = PRODUCER_CREATED;
    send_success(producer);
}

static void on_producer_queued(void *context) {
    send_success(context);
}

static void on_producer_refused(void *context, const struct broker_refusal *refusal) {
    struct conn_producer *producer = context;
    broker_conn_refuse(producer->conn, producer->request, refusal);
    producer_remove(producer);
}

// Without an address the client looks the topic up.
static void on_producer_closed(void *context, const struct service_closure *closure) {
    struct conn_producer *producer = context;
    const struct service_destination owner = conn_announce_destination(
        producer->conn, closure, PROTO_PULSAR_MIGRATED_PRODUCER, producer->id);
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_CLOSE_PRODUCER,
        .close_producer = {.producer_id = producer->id,
                           .request_id = UINT64_MAX,
                           .assigned_broker_service_url = owner.url,
                           .has_assigned_broker_service_url = owner.url.size > 0,
                           .assigned_broker_service_url_tls = owner.url_tls,
                           .has_assigned_broker_service_url_tls = owner.url_tls.size > 0}};
    broker_conn_send(producer->conn, &command);
    if (producer->state == PRODUCER_CREATING) producer_remove(producer);
}

static void on_throttled(void *context, uint64_t wait_ns) {
    broker_conn_throttle(((struct conn_producer *)context)->conn, wait_ns);
}

static void on_liveness_probe_requested(void *context) {
    broker_conn_probe(((struct conn_producer *)context)->conn);
}

static void on_topic_loaded(void *context) {
    struct conn_producer *producer = context;
    if (producer->is_loading) broker_conn_count_loads(producer->conn, -1);
    producer->is_loading = false;
}

static void on_producer_released(void *context) {
    struct broker_conn *conn = ((struct conn_producer *)context)->conn;
    on_topic_loaded(context);
    rt_free(context);
    broker_conn_drop(conn);
}

static const struct service_producer_events events = {.ready = on_producer_ready,
                                                      .refused = on_producer_refused,
                                                      .closed = on_producer_closed,
                                                      .published = on_published,
                                                      .throttled = on_throttled,
                                                      .released = on_producer_released,
                                                      .loaded = on_topic_loaded,
                                                      .queued = on_producer_queued,
                                                      .probed = on_liveness_probe_requested};

// CREATING

static void producer_create(struct broker_conn *conn, const struct proto_pulsar_producer *request) {
    struct conn_producer *producer = RT_NEW(struct conn_producer);
    struct service_producer_options options = {
        .attachment = broker_conn_attachment(conn, request->producer_id, producer),
        .events = &events,
        .note_size = sizeof(struct send_note),
        .access = broker_pulsar_access_mode(request->producer_access_mode),
        .topic_epoch = request->topic_epoch,
        .has_topic_epoch = request->has_topic_epoch,
        .initial_subscription = request->initial_subscription_name,
        .is_encrypted = request->encrypted,
        .names_sources = conn->expects_sources,
        .awaits_new_owner = true};
    options.attachment.topic = request->topic;
    options.attachment.creates = true;
    options.attachment.name = request->producer_name;
    options.attachment.schema = request->has_schema ? &request->schema : NULL;
    options.attachment.properties = request->metadata;
    options.attachment.property_count = request->metadata_count;
    producer->id = request->producer_id;
    producer->conn = conn;
    producer->request = request->request_id;
    producer->is_loading = true;
    producer->may_renumber =
        request->producer_name.size && !request->user_provided_producer_name &&
        rt_bytes_starts_with(rt_bytes_of(conn->client), RT_BYTES_LITERAL("Pulsar-CPP"));
    for (size_t i = 0; i < request->metadata_count; i++) {
        const struct rt_bytes key = request->metadata[i].key;
        producer->wants_index |= rt_bytes_equal(key, RT_BYTES_LITERAL("geminga.receiptIndex")) ||
                                 rt_bytes_equal(key, RT_BYTES_LITERAL(BROKER_OFFSET_RECEIPTS));
        producer->reports_unretained |=
            rt_bytes_equal(key, RT_BYTES_LITERAL(PROTO_PULSAR_REPORT_UNRETAINED));
    }
    HASH_ADD(hh, conn->producers, id, sizeof(producer->id), producer);
    conn->attached++;
    broker_conn_hold(conn);
    broker_conn_count_loads(conn, 1);
    producer->attached = service_producer_attach(conn->server->service, &options);
}

rt_err on_producer(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_producer *request = &command->producer;
    if (!conn_access_use_tenant(conn, request->topic, request->request_id)) return RT_OK;
    struct conn_producer *old = producer_find(conn, request->producer_id);
    if (old && is_ready(old)) {
        old->request = request->request_id;
        send_success(old);
    } else if (old && old->state == PRODUCER_CREATING) {
        broker_conn_error(conn, request->request_id, PROTO_PULSAR_ERR_SERVICE_NOT_READY,
                          "Producer is already present on the connection");
    } else {
        if (old) producer_remove(old);
        producer_create(conn, request);
    }
    return RT_OK;
}
