#include "broker/service/transactions/outcomes.h"

#include "broker/service/identity.h"
#include "broker/service/rpc/remote.h"

#define SYSTEM_PREFIX "persistent://pulsar/system/"
#define MACHINE_PREFIX "geminga.machine:"

struct delivery {
    struct broker_remote_call call;
    struct service_request *request;
};

struct proto_pulsar_txn_subscription service_txn_machine_participant(const char *topic,
                                                                     uint32_t partition,
                                                                     struct rt_bytes key,
                                                                     struct rt_arena *arena) {
    const char *name = rt_arena_print(arena, MACHINE_PREFIX "%s", rt_arena_text(arena, key));
    return (struct proto_pulsar_txn_subscription){
        rt_bytes_of(rt_arena_print(arena, "%s-partition-%u", topic, partition)), rt_bytes_of(name)};
}

// Any refusal lets the coordinator look the owner up and try again.
static void on_outcome_delivered(struct broker_remote_call *call,
                                 const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct delivery *self = rt_container_of(call, struct delivery, call);
    struct service_request *request = self->request;
    (void)answer;
    rt_free(self);
    request->answered(
        request, refusal ? &(struct broker_refusal){BROKER_REASON_NOT_READY, refusal->why} : NULL);
    request->released(request);
}

static void machine_notify(struct broker_service *service, const struct broker_name *partition,
                           const struct service_txn_outcome *outcome,
                           struct service_request *request) {
    const struct service_txn_order order = {
        .step = SERVICE_STEP_END_ON_SUBSCRIPTION, .txn = outcome->txn, .commits = outcome->commits};
    struct delivery *self = RT_NEW(struct delivery);
    struct rt_arena arena = {0};
    struct rt_buf bytes = {0};
    service_txn_order_encode(&order, &bytes);
    self->request = request;
    self->call = (struct broker_remote_call){
        .handler = rt_arena_print(&arena, SYSTEM_PREFIX "%s",
                                  rt_arena_text(&arena, broker_name_base_local(partition))),
        .key = rt_bytes_skip(*outcome->subscription, strlen(MACHINE_PREFIX)),
        .bytes = rt_buf_bytes(&bytes),
        .done = on_outcome_delivered};
    broker_remote_call_serve(service, &self->call);
    rt_buf_fini(&bytes);
    rt_arena_fini(&arena);
}

rt_err service_txn_deliver(struct broker_service *service, const struct broker_principal *principal,
                           const struct service_txn_outcome *outcome,
                           struct service_request *request) {
    struct broker_name name;
    bool is_machine =
        outcome->subscription &&
        rt_bytes_starts_with(*outcome->subscription, RT_BYTES_LITERAL(MACHINE_PREFIX)) &&
        rt_bytes_starts_with(outcome->topic, RT_BYTES_LITERAL(SYSTEM_PREFIX)) &&
        !broker_name_parse(outcome->topic, &name);
    if (!is_machine || !broker_principal_is_superuser(principal))
        return service_txn_end(service, principal, outcome, request);
    machine_notify(service, &name, outcome, request);
    return RT_OK;
}
