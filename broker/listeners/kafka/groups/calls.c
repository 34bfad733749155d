#include "broker/listeners/kafka/groups/calls.h"

#include <assert.h>

#include "broker/listeners/kafka/core/memory.h"
#include "broker/service/groups/changes.h"
#include "proto/kafka/errors.h"

int16_t kafka_coordinator_error(const struct broker_refusal *refusal,
                                const struct broker_location *owner) {
    if (!refusal) return 0;
    if (owner || refusal->reason == BROKER_REASON_NOT_READY) return PROTO_KAFKA_NOT_COORDINATOR;
    if (refusal->reason == BROKER_REASON_TOO_MANY_REQUESTS)
        return PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    return PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE;
}

// The progress of a request through its groups. It lives in the request's arena.
struct round {
    struct kafka_group_call call;
    struct broker_machine_call machine_call;
    struct broker_machine_call withdrawal;  // follows the former to its coordinator
    const struct kafka_group_api *api;
    const struct rt_bytes *names;
    const enum kafka_verdict *verdicts;
    size_t count;
    void *handler_state;  // while the permissions are checked
    int16_t error;        // of the call
    unsigned under_way;
    bool lacks_metadata;  // each further call would wait for seconds
};

// ON THE COORDINATOR'S LOOP

void kafka_group_call_fail(struct kafka_group_call *call, int16_t error) {
    struct round *round = rt_container_of(call, struct round, call);
    round->error = error;
    rt_list_remove(&call->link);
    coord_group_check_later(call->group);
    broker_machine_answer(&round->machine_call, NULL);
}

void kafka_group_call_end(struct kafka_group_call *call) {
    kafka_group_call_fail(call, 0);
}

static void on_group_write_done(struct broker_machine_write *write,
                                const struct broker_refusal *refusal) {
    kafka_group_call_fail(rt_container_of(write, struct kafka_group_call, write),
                          kafka_coordinator_error(refusal, NULL));
}

void kafka_group_call_delete(struct kafka_group_call *call) {
    if (coord_group_has_members(call->group))
        return kafka_group_call_fail(call, PROTO_KAFKA_NON_EMPTY_GROUP);
    struct coord_changes *changes = coord_changes_begin(call->group, COORD_CHANGES_EXCLUSIVE);
    coord_changes_remove_group(changes);
    call->write.done = on_group_write_done;
    rt_err err = coord_changes_store(changes, &call->write);
    if (err) kafka_group_call_fail(call, kafka_append_error(err));
}

void kafka_group_calls_fail(struct coord_group *group) {
    while (!rt_list_is_empty(&group->calls))
        kafka_group_call_fail(rt_container_of(group->calls.next, struct kafka_group_call, link),
                              PROTO_KAFKA_NOT_COORDINATOR);
}

static void call_run_on_coordinator(struct broker_machine_call *machine_call,
                                    struct broker_machine *machine, void *state) {
    struct round *round = rt_container_of(machine_call, struct round, machine_call);
    (void)machine;
    round->call.group = coord_group_open(state, machine_call->key);
    assert(round->call.group);
    bool is_former = coord_group_is_of_deleted_namespace(round->call.group);
    if (is_former) coord_group_purge_former_records(round->call.group);
    round->call.write.done = on_group_write_done;
    rt_list_push_back(&round->call.group->calls, &round->call.link);
    if (is_former)
        return kafka_group_call_fail(&round->call, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    if (round->api->operation == BROKER_OP_READ) coord_group_mark_member_seen(round->call.group);
    round->api->run(&round->call);
}

static void call_withdraw_on_coordinator(struct broker_machine_call *withdrawal,
                                         struct broker_machine *machine, void *state) {
    struct round *round = rt_container_of(withdrawal, struct round, withdrawal);
    (void)machine;
    (void)state;
    if (rt_list_is_linked(&round->call.link)) {
        round->api->withdraw(&round->call);
        kafka_group_call_fail(&round->call, PROTO_KAFKA_NOT_COORDINATOR);
    }
    broker_machine_answer(withdrawal, NULL);
}

// ON THE CONNECTION'S LOOP

static void next_group_call(struct round *round);

static void group_call_count_down(struct round *round) {
    if (--round->under_way) return;
    round->call.index++;
    next_group_call(round);
}

static void on_group_call_done(struct broker_machine_call *machine_call,
                               const struct broker_refusal *refusal,
                               const struct broker_location *owner) {
    struct round *round = rt_container_of(machine_call, struct round, machine_call);
    int16_t error = refusal ? kafka_coordinator_error(refusal, owner) : round->error;
    round->call.request->hurry = NULL;
    round->lacks_metadata = refusal && refusal->reason == BROKER_REASON_NO_METADATA;
    if (error) round->api->fail(round->call.request, round->call.index, error);
    group_call_count_down(round);
}

static void on_call_withdrawn(struct broker_machine_call *withdrawal,
                              const struct broker_refusal *refusal,
                              const struct broker_location *owner) {
    (void)refusal;  // the call then ends with its machine, or by its own limit of time
    (void)owner;
    group_call_count_down(rt_container_of(withdrawal, struct round, withdrawal));
}

static void request_withdraw_call(struct kafka_request *request) {
    struct round *round = request->state;
    round->under_way++;
    round->withdrawal = (struct broker_machine_call){.key = round->machine_call.key,
                                                     .run = call_withdraw_on_coordinator,
                                                     .done = on_call_withdrawn};
    broker_machine_call_start(kafka_group_machines(request->server), &round->withdrawal);
}

static int16_t next_group_check(const struct round *round) {
    struct kafka_request *request = round->call.request;
    enum kafka_verdict verdict = round->verdicts[round->call.index];
    size_t size = round->names[round->call.index].size;
    if (verdict == KAFKA_DENIED) return PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (size > COORD_GROUP_NAME_MAX || (!size && !round->api->takes_empty_name))
        return PROTO_KAFKA_INVALID_GROUP_ID;
    if (request->server->is_stopping || (round->call.index && request->conn->is_closed))
        return PROTO_KAFKA_NOT_COORDINATOR;
    if (verdict == KAFKA_UNDECIDED || round->lacks_metadata)
        return PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE;
    return kafka_request_grow_memory(request, 0);
}

static void group_call_start(struct round *round) {
    struct kafka_request *request = round->call.request;
    round->under_way++;
    round->machine_call = (struct broker_machine_call){
        .key =
            coord_group_key(request->conn->space, round->names[round->call.index], &request->arena),
        .run = call_run_on_coordinator,
        .done = on_group_call_done};
    if (round->api->withdraw) request->hurry = request_withdraw_call;
    broker_machine_call_start(kafka_group_machines(request->server), &round->machine_call);
}

static void next_group_call(struct round *round) {
    struct kafka_request *request = round->call.request;
    for (; round->call.index < round->count; round->call.index++) {
        int16_t error = next_group_check(round);
        if (!error) return group_call_start(round);
        round->api->fail(request, round->call.index, error);
    }
    if (round->api->finish) return round->api->finish(request);
    kafka_request_answer(request);
}

static void on_group_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdicts) {
    struct round *round = request->state;
    if (!round->api->withdraw) request->state = round->handler_state;
    round->verdicts = verdicts;
    next_group_call(round);
}

static const char *client_host_of(struct kafka_request *request) {
    const struct rt_bytes host = kafka_conn_host(request->conn);
    return rt_arena_print(&request->arena, "/%.*s", (int)host.size, (const char *)host.data);
}

static const struct broker_access *accesses_of(struct kafka_request *request,
                                               const struct rt_bytes *names, size_t count,
                                               enum broker_operation operation) {
    struct broker_access *accesses = rt_arena_zero(&request->arena, count + 1, sizeof(*accesses));
    for (size_t i = 0; i < count; i++)
        accesses[i] = kafka_group_access(request->conn, names[i], operation);
    return accesses;
}

void kafka_groups_check_operations(struct kafka_request *request, const struct rt_bytes *names,
                                   size_t count, kafka_verdicts_fn *done) {
    kafka_request_check_operations(request, accesses_of(request, names, count, BROKER_OP_DESCRIBE),
                                   count, done);
}

void kafka_group_request_run(struct kafka_request *request, const struct rt_bytes *names,
                             size_t count, const struct kafka_group_api *api) {
    struct round *round = rt_arena_alloc(&request->arena, sizeof(*round));
    assert(api->operation);
    assert(!api->withdraw || (count == 1 && !request->state));
    *round = (struct round){.call = {.request = request, .client_host = client_host_of(request)},
                            .api = api,
                            .names = names,
                            .count = count,
                            .handler_state = request->state};
    rt_list_init(&round->call.link);
    request->state = round;
    kafka_request_check_access(request, accesses_of(request, names, count, api->operation), count,
                               on_group_access_checked);
}

// ALL MACHINES OF THIS BROKER

struct fanout {
    struct broker_machine_call call;
    struct kafka_request *request;
    struct broker_machines *machines;
    void (*visit)(struct kafka_request *request, void *state);
    void (*done)(struct kafka_request *request, int16_t error);
};

static void coordinator_visit(struct broker_machine_call *call, struct broker_machine *machine,
                              void *state) {
    const struct fanout *fanout = rt_container_of(call, struct fanout, call);
    (void)machine;
    fanout->visit(fanout->request, state);
    broker_machine_answer(call, NULL);
}

static void on_coordinator_visited(struct broker_machine_call *call,
                                   const struct broker_refusal *refusal,
                                   const struct broker_location *owner) {
    const struct fanout *fanout = rt_container_of(call, struct fanout, call);
    if (refusal && !owner)
        return fanout->done(fanout->request, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    if (kafka_request_grow_memory(fanout->request, 0))
        return fanout->done(fanout->request, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    if (++call->partition == call->partitions) return fanout->done(fanout->request, 0);
    broker_machine_call_start(fanout->machines, call);
}

void kafka_machines_visit(struct kafka_request *request, struct broker_machines *machines,
                          void (*visit)(struct kafka_request *request, void *state),
                          void (*done)(struct kafka_request *request, int16_t error)) {
    struct fanout *fanout = rt_arena_alloc(&request->arena, sizeof(*fanout));
    *fanout = (struct fanout){
        .call = {.names_partition = true, .run = coordinator_visit, .done = on_coordinator_visited},
        .request = request,
        .machines = machines,
        .visit = visit,
        .done = done};
    broker_machine_call_start(machines, &fanout->call);
}
