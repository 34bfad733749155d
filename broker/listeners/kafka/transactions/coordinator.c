#include "broker/listeners/kafka/transactions/coordinator.h"

#include "broker/listeners/kafka/core/txn_check.h"
#include "broker/listeners/kafka/transactions/jobs.h"
#include "broker/service/transactions/call_wire.h"
#include "proto/kafka/errors.h"
#include "runtime/tick.h"

enum { SWEEP_MS = 5000, SWEEP_EXPIRIES_MAX = 1000 };

static const struct broker_refusal invalid_call = {BROKER_REASON_OTHER, "The call is invalid"};

// CHECKS of partitions and groups

static enum kafka_txn_verdict verdict_of(int16_t error) {
    switch (error) {
    case PROTO_KAFKA_NONE: return KAFKA_TXN_OPEN;
    case PROTO_KAFKA_INVALID_TXN_STATE: return KAFKA_TXN_NOT_ADDED;
    case PROTO_KAFKA_PRODUCER_FENCED: return KAFKA_TXN_FENCED;
    case PROTO_KAFKA_INVALID_PRODUCER_ID_MAPPING: return KAFKA_TXN_UNKNOWN_PRODUCER;
    case PROTO_KAFKA_POLICY_VIOLATION: return KAFKA_TXN_OVER_LIMIT;
    default: return KAFKA_TXN_UNDECIDED;
    }
}

static void on_member_job_done(void *request, int16_t error,
                               const struct kafka_txn_record *record) {
    kafka_txn_check_answer(request, verdict_of(error), record->txn);
}

static void member_job_start(struct broker_remote_request *request, enum kafka_txn_verb verb) {
    struct kafka_txn_check check = {.adds = verb == KAFKA_VERB_ADD};
    struct rt_arena arena = {0};
    if (!kafka_txn_check_decode(request->bytes, &check))
        return broker_remote_answer(request, &invalid_call, RT_BYTES(NULL, 0));
    struct rt_bytes member =
        check.topic.size ? check.topic : kafka_txn_group_member(check.group, &arena);
    const struct kafka_txn_job job = {.input = {.verb = verb,
                                                .producer = {check.producer_id, check.epoch},
                                                .members = {&member, 1}},
                                      .role = check.role.size ? rt_arena_text(&arena, check.role)
                                                              : NULL,
                                      .is_limited = check.is_limited,
                                      .done = on_member_job_done,
                                      .context = request};
    kafka_txn_job_start(request->state, request->key, &job);
    rt_arena_fini(&arena);
}

static void on_member_check_request(struct broker_remote_request *request) {
    member_job_start(request, KAFKA_VERB_CHECK);
}

static void on_member_add_request(struct broker_remote_request *request) {
    member_job_start(request, KAFKA_VERB_ADD);
}

// OUTCOMES from Pulsar's coordinators

static void on_outcome_job_done(void *request, int16_t error,
                                const struct kafka_txn_record *record) {
    static const struct broker_refusal failure = {
        BROKER_REASON_NOT_READY, "The outcome was not stored, or has not reached a group"};
    (void)record;
    broker_remote_answer(request, error ? &failure : NULL, RT_BYTES(NULL, 0));
}

static void on_txn_outcome_request(struct broker_remote_request *request) {
    struct service_txn_order order;
    struct rt_arena arena = {0};
    bool is_valid = service_txn_order_decode(request->bytes, &arena, &order);
    rt_arena_fini(&arena);
    if (!is_valid) return broker_remote_answer(request, &invalid_call, RT_BYTES(NULL, 0));
    const struct kafka_txn_job job = {
        .input = {.verb = KAFKA_VERB_OUTCOME, .txn = order.txn, .commits = order.commits},
        .done = on_outcome_job_done,
        .context = request};
    kafka_txn_job_start(request->state, request->key, &job);
}

// WITHOUT CLIENTS

static void unused_ids_expire(struct kafka_txn_ids *ids) {
    uint64_t expiry_ms = (uint64_t)ids->server->settings->transactional_id_expiry_ms;
    uint64_t now_ms = kafka_txn_now_ms(ids);
    if (now_ms < expiry_ms) return;
    const struct kafka_txn_job job = {
        .input = {.verb = KAFKA_VERB_EXPIRE, .unchanged_since_ms = now_ms - expiry_ms}};
    unsigned count = 0;
    rt_list_each (node, &ids->idle) {
        const struct kafka_txn_id *id = rt_container_of(node, struct kafka_txn_id, link);
        if (id->state.record.changed_ms > now_ms - expiry_ms || count++ == SWEEP_EXPIRIES_MAX)
            return;
        if (!id->work) kafka_txn_job_start(ids, kafka_txn_id_key(id), &job);
    }
}

// Expires the ids that date from before the namespace's deletion. An id with an open transaction
// expires only after the transaction has timed out.
static void deleted_namespace_ids_expire(struct kafka_txn_ids *ids, struct kafka_txn_space *space) {
    uint64_t end_ms = broker_space_deleted_ms(ids->server->service, space->name);
    unsigned count = 0;
    if (end_ms <= space->outlived_ms) return;
    for (struct kafka_txn_id *id = space->ids; id && count < SWEEP_EXPIRIES_MAX; id = id->hh.next) {
        const struct kafka_txn_job job = {
            .input = {.verb = KAFKA_VERB_EXPIRE,
                      .unchanged_since_ms = id->state.record.changed_ms}};
        if (!id->state.exists || !kafka_txn_id_is_former(id, end_ms)) continue;
        if (!id->work) kafka_txn_job_start(ids, kafka_txn_id_key(id), &job);
        count++;
    }
    if (!count) space->outlived_ms = end_ms;
}

static enum broker_name_state id_state_of(void *context, const char *space, struct rt_bytes name,
                                          uint64_t *idle_since_ms) {
    const struct kafka_txn_ids *ids = context;
    struct rt_arena arena = {0};
    const struct rt_bytes key = kafka_txn_key(space, name, &arena);
    const bool is_here = broker_machine_has_key(ids->machine, key);
    const struct kafka_txn_id *id = is_here ? kafka_txn_id_find(ids, key) : NULL;
    rt_arena_fini(&arena);
    if (!id) return is_here ? BROKER_NAME_HAS_ENDED : BROKER_NAME_ELSEWHERE;
    if (!id->work && !kafka_txn_lacks_outcome(&id->state.record))
        *idle_since_ms = id->state.record.changed_ms;
    return BROKER_NAME_LIVES;
}

static void on_sweep_timer(struct rt_timer *timer) {
    struct kafka_txn_ids *ids = rt_container_of(timer, struct kafka_txn_ids, sweep);
    rt_list_each (node, &ids->open)
        kafka_txn_jobs_resume(ids, rt_container_of(node, struct kafka_txn_id, link));
    unused_ids_expire(ids);
    for (struct kafka_txn_space *space = ids->spaces; space; space = space->hh.next)
        deleted_namespace_ids_expire(ids, space);
    broker_owner_sweep_continue(&ids->owners, ids->server->service);
    rt_timer_at_tick(timer, SWEEP_MS * RT_NS_PER_MS);
}

// THE MACHINE

static void *machine_open(struct broker_machine *machine, void *server) {
    struct kafka_txn_ids *ids = RT_NEW(struct kafka_txn_ids);
    ids->server = server;
    ids->machine = machine;
    rt_list_init(&ids->open);
    rt_list_init(&ids->idle);
    rt_list_init(&ids->works);
    rt_timer_init(&ids->sweep, ids->server->loop, on_sweep_timer, "kafka.transactions");
    return ids;
}

static rt_err machine_apply(void *ids, const struct broker_record *record) {
    return kafka_txn_ids_apply(ids, record->key, record->value);
}

static void machine_start(void *state) {
    struct kafka_txn_ids *ids = state;
    const uint64_t expiry_ms = (uint64_t)ids->server->settings->transactional_id_expiry_ms;
    ids->owners = (struct broker_owner_sweep){
        .kind = BROKER_OWNED_TRANSACTIONAL_ID,
        .grace_ms = expiry_ms < BROKER_OWNER_GRACE_MS ? expiry_ms : BROKER_OWNER_GRACE_MS,
        .state_of = id_state_of,
        .context = ids};
    rt_timer_after(&ids->sweep, 0);
}

static void machine_close(void *state) {
    struct kafka_txn_ids *ids = state;
    rt_timer_cancel(&ids->sweep);
    kafka_txn_jobs_drop(ids);
    kafka_txn_ids_clear(ids);
    rt_free(ids);
}

void kafka_txn_coordinators_open(struct kafka_server *server) {
    struct kafka_transactions *self = server->states[KAFKA_TRANSACTIONS];
    self->kind = (struct broker_machine_kind){
        .topic = KAFKA_TXN_TOPIC,
        .partitions = (uint32_t)server->settings->transaction_partitions,
        .open = machine_open,
        .apply = machine_apply,
        .start = machine_start,
        .close = machine_close};
    struct broker_machines *machines = broker_machines_open(server->service, &self->kind, server);
    const struct broker_remote_handler checks = {
        .name = KAFKA_TXN_CHECK_HANDLER, .machines = machines, .run = on_member_check_request};
    const struct broker_remote_handler adds = {
        .name = KAFKA_TXN_ADD_HANDLER, .machines = machines, .run = on_member_add_request};
    const struct broker_remote_handler outcomes = {
        .name = KAFKA_TXN_TOPIC, .machines = machines, .run = on_txn_outcome_request};
    server->transaction_machines = machines;
    broker_remote_handler_add(server->service, &checks);
    broker_remote_handler_add(server->service, &adds);
    broker_remote_handler_add(server->service, &outcomes);
}
