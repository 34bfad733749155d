// Commands to transaction coordinators, and those with which a coordinator ends a transaction on a
// topic or subscription: docs/protocols/pulsar-transactions.md, 3 and 4.3.
#include "broker/service/attach/transactions.h"

#include <string.h>

#include "broker/listeners/pulsar/commands.h"
#include "broker/service/transactions/outcomes.h"

struct txn_command {
    struct service_txn_request txn;
    struct broker_conn *conn;
    enum proto_pulsar_type type;
    uint64_t request;
};

static struct txn_command *command_of(const struct service_request *request) {
    return rt_container_of(request, struct txn_command, txn.request);
}

// ANSWERS. The type of a response is that of its command plus one.

static void response_send(const struct txn_command *self, const struct broker_refusal *refusal) {
    struct proto_pulsar_command command = {.type = (enum proto_pulsar_type)(self->type + 1)};
    const enum proto_pulsar_server_error error =
        broker_pulsar_error(refusal ? refusal->reason : BROKER_REASON_OTHER);
    const struct rt_bytes message = rt_bytes_of(refusal ? refusal->why : "");
    if (self->type == PROTO_PULSAR_TC_CLIENT_CONNECT_REQUEST)
        command.tc_connect_response =
            (struct proto_pulsar_tc_connect_response){.request_id = self->request,
                                                      .error = error,
                                                      .has_error = refusal != NULL,
                                                      .message = message,
                                                      .has_message = refusal != NULL};
    else
        command.txn_response =
            (struct proto_pulsar_txn_response){.request_id = self->request,
                                               .txnid_least_bits = self->txn.txn.least,
                                               .has_txnid_least_bits = true,
                                               .txnid_most_bits = self->txn.txn.most,
                                               .has_txnid_most_bits = true,
                                               .error = error,
                                               .has_error = refusal != NULL,
                                               .message = message,
                                               .has_message = refusal != NULL};
    broker_conn_send(self->conn, &command);
}

// Clients repeat a request only after TransactionCoordinatorNotFound.
static void add_to_txn_refuse(struct broker_conn *conn, enum proto_pulsar_type type,
                              uint64_t request, const struct broker_refusal *refusal) {
    struct broker_refusal sent = *refusal;
    if (sent.reason == BROKER_REASON_NO_METADATA) sent.reason = BROKER_REASON_NO_COORDINATOR;
    response_send(&(struct txn_command){.conn = conn, .type = type, .request = request}, &sent);
}

void conn_txn_partition_refuse(struct broker_conn *conn, uint64_t request,
                               const struct broker_refusal *refusal) {
    add_to_txn_refuse(conn, PROTO_PULSAR_ADD_PARTITION_TO_TXN, request, refusal);
}

void conn_txn_subscription_refuse(struct broker_conn *conn, uint64_t request,
                                  const struct broker_refusal *refusal) {
    add_to_txn_refuse(conn, PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN, request, refusal);
}

static void on_request_released(struct service_request *request) {
    struct broker_conn *conn = command_of(request)->conn;
    rt_free(command_of(request));
    broker_conn_drop(conn);
}

static struct txn_command *command_new(struct broker_conn *conn, enum proto_pulsar_type type,
                                       uint64_t request, const struct service_txn_request *txn) {
    struct txn_command *self = RT_NEW(struct txn_command);
    *self = (struct txn_command){*txn, conn, type, request};
    self->txn.request.released = on_request_released;
    broker_conn_hold(conn);
    return self;
}

// COORDINATORS

// Whether to close the connection: Pulsar's Go client looks a coordinator up again only when it has
// lost its connection.
static bool must_reconnect(const struct txn_command *self, const struct broker_refusal *refusal) {
    return refusal->reason == BROKER_REASON_NO_COORDINATOR &&
           self->txn.action != SERVICE_TXN_CONNECT && self->conn->uses_coordinator &&
           strncmp(self->conn->client, "Pulsar Go", 9) == 0;
}

static void on_coordinator_answer(struct service_request *request,
                                  const struct broker_refusal *refusal) {
    const struct txn_command *self = command_of(request);
    struct broker_conn *conn = self->conn;
    response_send(self, refusal);
    if (!refusal)
        conn->uses_coordinator = true;
    else if (must_reconnect(self, refusal) && conn->state == CONN_READY)
        rt_conn_finish(&conn->stream);
}

static bool is_request_still_wanted(const struct service_txn_request *txn) {
    return command_of(&txn->request)->conn->state == CONN_READY;
}

static rt_err ask_coordinator(struct broker_conn *conn, enum proto_pulsar_type type,
                              uint64_t request, const struct service_txn_request *txn) {
    static const struct broker_refusal
        off = {BROKER_REASON_NOT_ALLOWED,
               "Transaction manager is not started, please enable 'transactionCoordinatorEnabled'"},
        too_many = {BROKER_REASON_NOT_ALLOWED, "A command may name 1000 topics or subscriptions"};
    if (!service_has_transactions(conn->server->service)) {
        broker_conn_refuse(conn, request, &off);
    } else if (txn->topic_count + txn->subscription_count > CONN_TXN_JOIN_MAX) {
        add_to_txn_refuse(conn, type, request, &too_many);
    } else {
        struct txn_command *self = command_new(conn, type, request, txn);
        self->txn.request.answered = on_coordinator_answer;
        self->txn.is_wanted = is_request_still_wanted;
        self->txn.connection = conn->serial;
        service_txn_submit(conn->server->service, &conn->principal, &self->txn);
    }
    return RT_OK;
}

rt_err on_tc_connect(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_tc_connect *connect = &command->tc_connect;
    const struct service_txn_request txn = {.action = SERVICE_TXN_CONNECT,
                                            .txn.most = connect->tc_id};
    return ask_coordinator(conn, command->type, connect->request_id, &txn);
}

rt_err on_new_txn(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_new_txn *begin = &command->new_txn;
    const struct service_txn_request txn = {
        .action = SERVICE_TXN_BEGIN, .txn.most = begin->tc_id, .timeout_ms = begin->txn_ttl_millis};
    return ask_coordinator(conn, command->type, begin->request_id, &txn);
}

rt_err on_add_partition_to_txn(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_add_partition_to_txn *add = &command->add_partition_to_txn;
    const struct service_txn_request txn = {.action = SERVICE_TXN_JOIN,
                                            .txn = {add->txnid_most_bits, add->txnid_least_bits},
                                            .topics = add->partitions,
                                            .topic_count = add->partitions_count};
    return ask_coordinator(conn, command->type, add->request_id, &txn);
}

rt_err on_add_subscription_to_txn(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_add_subscription_to_txn *add = &command->add_subscription_to_txn;
    const struct service_txn_request txn = {.action = SERVICE_TXN_JOIN,
                                            .txn = {add->txnid_most_bits, add->txnid_least_bits},
                                            .subscriptions = add->subscription,
                                            .subscription_count = add->subscription_count};
    return ask_coordinator(conn, command->type, add->request_id, &txn);
}

rt_err on_end_txn(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_end_txn *end = &command->end_txn;
    const struct service_txn_request txn = {.action = SERVICE_TXN_END,
                                            .txn = {end->txnid_most_bits, end->txnid_least_bits},
                                            .commits = end->txn_action == PROTO_PULSAR_TXN_COMMIT};
    return ask_coordinator(conn, command->type, end->request_id, &txn);
}

// PARTICIPANTS

static void on_participant_txn_ended(struct service_request *request,
                                     const struct broker_refusal *refusal) {
    response_send(command_of(request), refusal);
}

static rt_err end_on_participant(struct broker_conn *conn, enum proto_pulsar_type type,
                                 uint64_t request, const struct service_txn_outcome *outcome) {
    static const struct broker_refusal invalid = {BROKER_REASON_NOT_READY,
                                                  "The topic cannot end the transaction now"};
    const struct service_txn_request txn = {.request.answered = on_participant_txn_ended,
                                            .txn = outcome->txn};
    struct txn_command *self = command_new(conn, type, request, &txn);
    if (!service_txn_deliver(conn->server->service, &conn->principal, outcome, &self->txn.request))
        return RT_OK;
    response_send(self, &invalid);
    on_request_released(&self->txn.request);
    return RT_EPROTO;
}

rt_err on_end_txn_on_partition(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_end_txn_on_partition *end = &command->end_txn_on_partition;
    bool has_low = end->has_txnid_least_bits_of_low_watermark;
    const struct service_txn_outcome outcome = {
        .txn = {end->txnid_most_bits, end->txnid_least_bits},
        .commits = end->txn_action == PROTO_PULSAR_TXN_COMMIT,
        .low_watermark = has_low ? (int64_t)end->txnid_least_bits_of_low_watermark : -1,
        .topic = end->topic};
    return end_on_participant(conn, command->type, end->request_id, &outcome);
}

rt_err on_end_txn_on_subscription(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_end_txn_on_subscription *end = &command->end_txn_on_subscription;
    bool has_low = end->has_txnid_least_bits_of_low_watermark;
    const struct service_txn_outcome outcome = {
        .txn = {end->txnid_most_bits, end->txnid_least_bits},
        .commits = end->txn_action == PROTO_PULSAR_TXN_COMMIT,
        .low_watermark = has_low ? (int64_t)end->txnid_least_bits_of_low_watermark : -1,
        .topic = end->subscription.topic,
        .subscription = &end->subscription.subscription};
    return end_on_participant(conn, command->type, end->request_id, &outcome);
}
