// A broker that authenticates its clients and has no credentials of its own cannot connect to
// itself. The commands that its coordinators would send become calls, which need none.
#include <assert.h>

#include "broker/coordinators/transactions/coordinators.h"
#include "broker/service/transactions/calls.h"
#include "broker/types/pulsar_codes.h"

struct sent_command {
    struct service_txn_call call;
    const struct client_topic_request_events *events;
    void *owner;
};

static struct service_txn_order order_of(const struct proto_pulsar_command *command) {
    if (command->type == PROTO_PULSAR_TC_CLIENT_CONNECT_REQUEST)
        return (struct service_txn_order){.step = SERVICE_STEP_WAKE,
                                          .txn.most = command->tc_connect.tc_id};
    if (command->type == PROTO_PULSAR_ADD_PARTITION_TO_TXN)
        return (struct service_txn_order){.step = SERVICE_STEP_JOIN,
                                          .txn = {command->add_partition_to_txn.txnid_most_bits,
                                                  command->add_partition_to_txn.txnid_least_bits}};
    if (command->type == PROTO_PULSAR_END_TXN_ON_PARTITION) {
        const struct proto_pulsar_end_txn_on_partition *end = &command->end_txn_on_partition;
        return (struct service_txn_order){.step = SERVICE_STEP_END_ON_TOPIC,
                                          .txn = {end->txnid_most_bits, end->txnid_least_bits},
                                          .commits = end->txn_action == PROTO_PULSAR_TXN_COMMIT,
                                          .low_watermark =
                                              (int64_t)end->txnid_least_bits_of_low_watermark,
                                          .participant.topic = end->topic};
    }
    assert(command->type == PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION);
    const struct proto_pulsar_end_txn_on_subscription *end = &command->end_txn_on_subscription;
    return (struct service_txn_order){.step = SERVICE_STEP_END_ON_SUBSCRIPTION,
                                      .txn = {end->txnid_most_bits, end->txnid_least_bits},
                                      .commits = end->txn_action == PROTO_PULSAR_TXN_COMMIT,
                                      .low_watermark =
                                          (int64_t)end->txnid_least_bits_of_low_watermark,
                                      .participant = end->subscription};
}

static void on_txn_call_done(struct service_txn_call *call, const struct broker_refusal *refusal) {
    struct sent_command *self = rt_container_of(call, struct sent_command, call);
    client_result result =
        refusal ? (client_result)(CLIENT_REFUSED + (int)broker_pulsar_error(refusal->reason))
                : CLIENT_OK;
    self->events->done(self->owner, result, refusal ? refusal->why : "", NULL);
    rt_free(self);
}

static void *command_send(void *service, const char *topic,
                          const struct client_topic_request_events *events, void *owner) {
    struct sent_command *self = RT_NEW(struct sent_command);
    struct proto_pulsar_command command;
    (void)topic;  // the command names it, too
    *self = (struct sent_command){.call.done = on_txn_call_done, .events = events, .owner = owner};
    events->fill(owner, 0, &command);
    const struct service_txn_order order = order_of(&command);
    service_txn_call_start(service, &self->call, &order);
    return self;
}

static void command_cancel(void *request) {
    struct sent_command *self = request;
    service_txn_call_abandon(&self->call);
    rt_free(self);
}

void service_txn_keep_in_process(struct broker_service *service) {
    const struct txn_carrier carrier = {command_send, command_cancel, service};
    txn_coordinators_set_carrier(service->topics->coordinators, &carrier);
}
