#include "broker/service/handles/local_session.h"

#include <assert.h>

#include "broker/types/pulsar_codes.h"
#include "runtime/machine.h"

const struct broker_refusal broker_local_expiry = {BROKER_REASON_NOT_AUTHENTICATED,
                                                   "The credentials have expired"};

bool broker_local_has_expired(const struct broker_local *local) {
    uint64_t now_s = rt_machine_wall_ns(rt_loop_machine(local->service->loop)) / RT_NS_PER_S;
    return local->user.expires_s && now_s >= local->user.expires_s;
}

void broker_local_unref(struct broker_local *local) {
    if (--local->refs) return;
    assert(!local->members && rt_list_is_empty(&local->queries));
    rt_defer(local->service->loop, local->closed);
    broker_principal_fini(&local->principal);
    rt_arena_fini(&local->arena);
    rt_free(local);
}

// ANSWERS

void broker_local_send(struct broker_local *local, const struct proto_pulsar_command *command) {
    if (local->client) client_local_receive(local->client, command, (struct rt_slice){0});
}

void broker_local_send_error(struct broker_local *local, uint64_t request,
                             const struct broker_refusal *refusal) {
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_ERROR,
        .error = {.request_id = request,
                  .error = broker_pulsar_error(refusal->reason),
                  .message = rt_bytes_of(refusal->why)}};
    broker_local_send(local, &answer);
}

void broker_local_send_success(struct broker_local *local, uint64_t request) {
    const struct proto_pulsar_command answer = {.type = PROTO_PULSAR_SUCCESS,
                                                .success.request_id = request};
    broker_local_send(local, &answer);
}

struct late_answer {
    struct rt_task task;
    struct broker_local *local;
    uint64_t request;
    const struct broker_refusal *refusal;
};

static void late_reply_send(struct rt_task *task) {
    struct late_answer *answer = rt_container_of(task, struct late_answer, task);
    if (answer->refusal)
        broker_local_send_error(answer->local, answer->request, answer->refusal);
    else
        broker_local_send_success(answer->local, answer->request);
    broker_local_unref(answer->local);
    rt_free(answer);
}

void broker_local_answer_later(struct broker_local *local, uint64_t request,
                               const struct broker_refusal *refusal) {
    struct late_answer *answer = RT_NEW(struct late_answer);
    *answer = (struct late_answer){.local = local, .request = request, .refusal = refusal};
    local->refs++;
    rt_task_init(&answer->task, late_reply_send, "service.local_answer");
    rt_defer(local->service->loop, &answer->task);
}
