#include "broker/service/transactions/calls.h"

#include <assert.h>

#include "broker/coordinators/transactions/assignment.h"

static void on_reply(struct broker_remote_call *remote, const struct broker_refusal *refusal,
                     struct rt_bytes answer) {
    static const struct broker_refusal invalid = {BROKER_REASON_NOT_READY,
                                                  "The answer of the coordinator is invalid"};
    struct service_txn_call *call = rt_container_of(remote, struct service_txn_call, remote);
    struct rt_reader r = rt_reader_over(answer);
    call->txn.least = rt_read_be64(&r);
    call->done(call, refusal || rt_reader_done(&r) ? refusal : &invalid);
}

static void order_send(struct service_txn_call *call, struct rt_bytes topic) {
    call->remote = (struct broker_remote_call){.handler = SERVICE_TXN_HANDLER,
                                               .topic = topic,
                                               .bytes = rt_buf_bytes(&call->order),
                                               .done = on_reply};
    broker_remote_call_start(call->service, &call->remote);
    rt_buf_fini(&call->order);
}

static void coordinator_call(struct service_txn_call *call, uint64_t coordinator) {
    struct txn_assigned assigned;
    call->txn.most = coordinator;
    txn_assigned_topic(coordinator, &assigned);
    order_send(call, assigned.name.full);
}

static void on_coordinator_count_read(struct broker_partitions_query *query, rt_err err) {
    static const struct broker_refusal unknown = {BROKER_REASON_NO_COORDINATOR,
                                                  "The number of coordinators is not known"};
    struct service_txn_call *call = rt_container_of(query, struct service_txn_call, coordinators);
    if (err || !query->partitions) {
        rt_buf_fini(&call->order);
        return call->done(call, &unknown);
    }
    call->service->coordinator_count = query->partitions;
    coordinator_call(call, call->txn.most % query->partitions);
}

// The number of coordinators never falls, so it is read only once.
static void coordinator_choose(struct service_txn_call *call) {
    uint32_t count = call->service->coordinator_count;
    struct broker_name name;
    if (count) return coordinator_call(call, call->txn.most % count);
    rt_err err = broker_name_parse(RT_BYTES_LITERAL(TXN_ASSIGNMENT_TOPIC), &name);
    assert(!err);
    call->coordinators = (struct broker_partitions_query){.done = on_coordinator_count_read};
    broker_resolve_partitions(call->service, &name, &call->coordinators);
}

void service_txn_call_start(struct broker_service *service, struct service_txn_call *call,
                            const struct service_txn_order *order) {
    struct rt_buf full = {0};
    call->service = service;
    call->txn = order->txn;
    service_txn_order_encode(order, &call->order);
    if (order->step == SERVICE_STEP_BEGIN) return coordinator_choose(call);
    if (order->step < SERVICE_STEP_END_ON_TOPIC) return coordinator_call(call, order->txn.most);
    broker_name_complete(order->participant.topic, &full);
    order_send(call, rt_buf_bytes(&full));
    rt_buf_fini(&full);
}

void service_txn_call_abandon(struct service_txn_call *call) {
    broker_resolve_partitions_abandon(&call->coordinators);
    broker_remote_call_abandon(&call->remote);
    rt_buf_fini(&call->order);
}
