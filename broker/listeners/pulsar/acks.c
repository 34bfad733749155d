// ACK and REDELIVER_UNACKNOWLEDGED_MESSAGES. See docs/protocols/pulsar-wire-behaviour.md, 11
// and 12.
#include "broker/listeners/pulsar/commands.h"
#include "broker/listeners/pulsar/consumer.h"
#include "broker/service/attach/transactions.h"

// The result is valid during the current command.
static const struct broker_entry_id *convert_ids(struct broker_conn *conn,
                                                 const struct proto_pulsar_id *ids, size_t count) {
    struct broker_entry_id *converted = rt_arena_zero(&conn->arena, count + 1, sizeof(*converted));
    for (size_t i = 0; i < count; i++) converted[i] = broker_pulsar_entry_id(&ids[i]);
    return converted;
}

// ANSWERS. Only an ACK with a request id gets one.

static struct proto_pulsar_ack_response response_to(const struct proto_pulsar_ack *ack) {
    return (struct proto_pulsar_ack_response){.consumer_id = ack->consumer_id,
                                              .request_id = ack->request_id,
                                              .has_request_id = ack->has_request_id};
}

static void send_response(struct broker_conn *conn, struct proto_pulsar_ack_response response,
                          const struct broker_refusal *refusal) {
    if (!response.has_request_id) return;
    if (refusal) {
        response.error = broker_pulsar_error(refusal->reason);
        response.message = rt_bytes_of(refusal->why);
        response.has_error = response.has_message = true;
    }
    broker_conn_send(conn, &(struct proto_pulsar_command){.type = PROTO_PULSAR_ACK_RESPONSE,
                                                          .ack_response = response});
}

// An ACK whose answer waits for a write to storage.
struct ack_request {
    struct service_request request;
    struct broker_conn *conn;
    struct proto_pulsar_ack_response response;
};

static void on_ack_answered(struct service_request *request, const struct broker_refusal *refusal) {
    const struct ack_request *self = rt_container_of(request, struct ack_request, request);
    send_response(self->conn, self->response, refusal);
}

static void on_ack_request_released(struct service_request *request) {
    struct ack_request *self = rt_container_of(request, struct ack_request, request);
    struct broker_conn *conn = self->conn;
    rt_free(self);
    broker_conn_drop(conn);
}

static struct ack_request *request_new(struct broker_conn *conn,
                                       const struct proto_pulsar_ack *ack) {
    struct ack_request *self = RT_NEW(struct ack_request);
    *self =
        (struct ack_request){{on_ack_answered, on_ack_request_released}, conn, response_to(ack)};
    broker_conn_hold(conn);
    return self;
}

// KINDS OF ACK

static void ack_in_txn(struct conn_consumer *consumer, const struct proto_pulsar_ack *ack) {
    struct ack_request *self = request_new(consumer->conn, ack);
    const struct broker_txn_id txn = {ack->txnid_most_bits, ack->txnid_least_bits};
    self->response.txnid_most_bits = txn.most;
    self->response.txnid_least_bits = txn.least;
    self->response.has_txnid_most_bits = self->response.has_txnid_least_bits = true;
    service_consumer_ack_in_txn(consumer->attached, txn,
                                ack->ack_type != PROTO_PULSAR_ACK_INDIVIDUAL,
                                convert_ids(consumer->conn, ack->message_id, ack->message_id_count),
                                ack->message_id_count, &self->request);
}

// Returns NULL if the ACK has no such property.
static const uint64_t *find_property(const struct proto_pulsar_ack *ack, const char *key) {
    for (size_t i = 0; i < ack->properties_count; i++) {
        if (rt_bytes_equal(ack->properties[i].key, rt_bytes_of(key)))
            return &ack->properties[i].value;
    }
    return NULL;
}

// Returns false unless this is the ACK with which a compactor hands over its ledger.
static bool adopt_compacted_ledger(struct conn_consumer *consumer,
                                   const struct proto_pulsar_ack *ack) {
    const uint64_t *ledger = find_property(ack, BROKER_COMPACTION_NUMBER);
    if (!ledger || ack->ack_type != PROTO_PULSAR_ACK_CUMULATIVE || ack->message_id_count != 1 ||
        !service_consumer_is_compactor(consumer->attached))
        return false;
    service_consumer_adopt_ledger(consumer->attached, (int64_t)*ledger,
                                  broker_pulsar_entry_id(ack->message_id).position,
                                  &request_new(consumer->conn, ack)->request);
    return true;
}

// The reply says "stored" to show that the ACK's property was understood: other brokers ignore the
// property and reply at once.
static void answer_when_stored(struct conn_consumer *consumer, const struct proto_pulsar_ack *ack) {
    struct ack_request *self = request_new(consumer->conn, ack);
    self->response.message = RT_BYTES_LITERAL("stored");
    self->response.has_message = true;
    service_consumer_store_acks(consumer->attached, &self->request);
}

static void ack_without_txn(struct conn_consumer *consumer, const struct proto_pulsar_ack *ack) {
    rt_err err = RT_OK;
    for (size_t i = 0; i < ack->message_id_count; i++) {
        const struct broker_entry_id id = broker_pulsar_entry_id(&ack->message_id[i]);
        rt_err own = RT_OK;
        if (ack->ack_type != PROTO_PULSAR_ACK_INDIVIDUAL)
            service_consumer_ack_upto(consumer->attached, &id);
        else
            own = service_consumer_ack(consumer->attached, &id);
        if (own) err = own;
    }
    if (!ack->has_request_id) return;
    if (!err && find_property(ack, "geminga.stored")) return answer_when_stored(consumer, ack);
    const struct broker_refusal refusal = {BROKER_REASON_OTHER, service_consumer_ack_failure(err)};
    send_response(consumer->conn, response_to(ack), err ? &refusal : NULL);
}

rt_err on_ack(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_ack *ack = &command->ack;
    struct conn_consumer *consumer = conn_consumer_find(conn, ack->consumer_id);
    for (size_t i = 0; i < ack->message_id_count; i++) {
        if (ack->message_id[i].ack_set_count > BROKER_UNACKED_WORDS_MAX) return RT_EPROTO;
    }
    if (!consumer) return RT_OK;
    if (ack->has_txnid_least_bits && ack->has_txnid_most_bits)
        ack_in_txn(consumer, ack);
    else if (!adopt_compacted_ledger(consumer, ack))
        ack_without_txn(consumer, ack);
    return RT_OK;
}

rt_err on_redeliver(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_redeliver *redeliver = &command->redeliver;
    struct conn_consumer *consumer = conn_consumer_find(conn, redeliver->consumer_id);
    size_t count = redeliver->message_ids_count;
    if (!consumer) return RT_OK;
    if (redeliver->has_consumer_epoch) {
        if (consumer->has_epoch && redeliver->consumer_epoch < consumer->epoch) return RT_OK;
        consumer->epoch = redeliver->consumer_epoch;
        consumer->has_epoch = true;
    }
    const struct broker_entry_id *ids = convert_ids(conn, redeliver->message_ids, count);
    if (redeliver->is_lost)
        service_consumer_return_lost(consumer->attached, ids, count);
    else
        service_consumer_redeliver(consumer->attached, ids, count);
    return RT_OK;
}
